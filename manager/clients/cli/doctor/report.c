#include "manager/clients/cli/doctor/report.h"

#include <limits.h>
#include <string.h>

#include "common/base/text.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/status/status_view.h"

static const struct {
	const char *word; // of JSON
	const char *shown;
	const char *colour;
} words[] = {
	[CHECK_OK] = { "ok", "ok  ", COLOUR_GREEN },
	[CHECK_WARN] = { "warn", "warn", COLOUR_YELLOW },
	[CHECK_FAIL] = { "fail", "FAIL", COLOUR_RED },
};

void report_begin(struct report *r)
{
	*r = (struct report){ .lines = json_array() };
}

void report_add(struct report *r, const char *check, enum check_word word, const char *repair, const char *format, ...)
{
	char text[PATH_MAX];
	va_list args;
	va_start(args, format);
	text_vformat(text, sizeof text, format, args);
	va_end(args);
	json_array_append_new(r->lines,
	                      json_pack("{s:o, s:s, s:o, s:o}", "check", cli_word(check), "result", words[word].word,
	                                "text", json_string(cli_shown(text)), "repair", cli_word(repair)));
	r->n_bad += word != CHECK_OK;
}

static void print_line(const json_t *line, bool has_colours, FILE *out)
{
	const char *result = json_string_value(json_object_get(line, "result"));
	const char *repair = json_string_value(json_object_get(line, "repair"));
	size_t i = 0;
	while (strcmp(words[i].word, result) != 0)
		i++;
	fprintf(out, "%s%s%s  %-13s  %s%s%s\n", has_colours ? words[i].colour : "", words[i].shown,
	        has_colours ? COLOUR_NONE : "", json_string_value(json_object_get(line, "check")),
	        member_names_in_field(line, "text"), repair != nullptr ? ". Repair: " : "",
	        repair != nullptr ? member_names_in(repair) : "");
}

void report_print(const struct report *r, bool has_colours, FILE *out)
{
	for (size_t i = 0; i < json_array_size(r->lines); i++)
		print_line(json_array_get(r->lines, i), has_colours, out);
}

void report_end(struct report *r)
{
	json_decref(r->lines);
}
