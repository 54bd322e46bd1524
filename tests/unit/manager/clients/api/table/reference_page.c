#include "tests/unit/manager/clients/api/table/reference_page.h"

#include <string.h>

#include "manager/clients/api/table/operations.h"

#define LINE_COLUMNS 130

static const struct argument common_arguments[] = { ARGS_PAGE, ARG_DRY_RUN, ARG_WAIT, ARG_IF_VERSION, { 0 } };

static const char *name_of(const struct argument *a)
{
	return a->place == IN_IF_MATCH ? "If-Match" : a->name;
}

static bool is_common(const struct argument *a)
{
	for (const struct argument *common = common_arguments; common->name != NULL; common++)
		if (strcmp(common->text, a->text) == 0)
			return true;
	return false;
}

static void print_wrapped(FILE *out, const char *text, int column, const char *indent)
{
	for (; *text != '\0'; text++, column++) {
		if (*text == ' ' && column + (int)strcspn(text + 1, " ") > LINE_COLUMNS)
			column = fprintf(out, "\n%s", indent);
		else
			fputc(*text, out);
	}
	fputc('\n', out);
}

static void print_operation(FILE *out, const struct operation *op)
{
	static const char *const places[] = {
		[IN_QUERY] = "query", [IN_PATH] = "path", [IN_BODY] = "in body", [AS_BODY] = "body", [IN_IF_MATCH] = "header"
	};
	fprintf(out, "\n### %s\n\n", op->summary);
	if (op->text != NULL) {
		print_wrapped(out, op->text, 0, "");
		fputc('\n', out);
	}
	fprintf(out, "```\n%s %s", op->method, op->path);
	for (const struct argument *a = op->arguments; a != NULL && a->name != NULL; a++)
		if (is_common(a))
			fprintf(out, " [%s]", name_of(a));
	fputc('\n', out);
	for (const struct argument *a = op->arguments; a != NULL && a->name != NULL; a++) {
		if (is_common(a))
			continue;
		print_wrapped(out, a->text,
		              fprintf(out, "  %-8s %s%s: ", places[a->place], name_of(a), a->is_required ? " (required)" : ""),
		              "           ");
		if (a->shape != NULL)
			print_wrapped(out, a->shape, fprintf(out, "           "), "           ");
	}
	print_wrapped(out, op->result, fprintf(out, "  result   "), "           ");
	fputs("```\n", out);
}

static void print_area(FILE *out, const struct api_area *area)
{
	fprintf(out, "\n## %s\n\n", area->title);
	print_wrapped(out, area->text, 0, "");
	for (const struct operation *op = area->operations; op->name != NULL; op++)
		print_operation(out, op);
	if (area->shapes == NULL)
		return;
	fprintf(out, "\n### %s: results\n\n```\n", area->title);
	for (const struct shape *s = area->shapes; s->name != NULL; s++) {
		print_wrapped(out, s->text, fprintf(out, "%s%s: ", s != area->shapes ? "\n" : "", s->name), "");
		print_wrapped(out, s->notation, fprintf(out, "  "), "   ");
	}
	fputs("```\n", out);
}

void reference_page_print(FILE *out)
{
	fputs("<!-- Edit the rows in manager/clients/api, and run test-api-table --print. -->\n\n# The HTTP API\n\n"
	      "This page lists all operations. [The guide](../guides/api.md) has examples, and [The gateway](gateway.md) "
	      "has errors and limits.\n"
	      "`anantactl help openapi` and `GET /v1/openapi.json` give the same as OpenAPI 3.1.\n\n"
	      "In a result, `?` marks a field that may be missing, and `...Name` stands for the fields of Name. `Page<A>` "
	      "has a list of A in `items`,\n"
	      "and the next page's cursor in `next`. [The VIP document](vip-document.md) describes the documents. Many "
	      "operations share these arguments:\n\n"
	      "| argument | meaning |\n| --- | --- |\n",
	      out);
	for (const struct argument *a = common_arguments; a->name != NULL; a++)
		fprintf(out, "| `%s` | %s |\n", name_of(a), a->text);
	for (const struct api_area *const *area = api_areas; *area != NULL; area++)
		print_area(out, *area);
}
