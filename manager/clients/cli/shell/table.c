#include "manager/clients/cli/shell/table.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/base/unicode.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/terminal.h"

#define COLUMNS_MAX 20

struct table {
	uint32_t n_columns;
	bool is_number[COLUMNS_MAX];
	bool is_optional[COLUMNS_MAX];
	bool has_addresses[COLUMNS_MAX];
	bool has_sentences[COLUMNS_MAX];
	int widths[COLUMNS_MAX]; // of all rows that were ever added, as are the next two
	bool has_value[COLUMNS_MAX];
	bool has_rows;
	bool has_printed_titles;
	const char *members[COLUMNS_MAX]; // table_print_rows; each ends with a space or the text
	uint32_t n_cells; // the titles too
	uint32_t capacity;
	char **cells;
};

static void add_cell(struct table *t, const char *text, size_t n)
{
	if (t->n_cells == t->capacity) {
		t->capacity = t->capacity == 0 ? 64 : t->capacity * 2;
		t->cells = memory_resize(t->cells, t->capacity, sizeof *t->cells);
		CHECK(t->cells != NULL);
	}
	char *cell = memory_array(n + 1, 1);
	CHECK(cell != NULL);
	memcpy(cell, text, n);
	t->cells[t->n_cells++] = cell;
}

struct table *table_create(const char *titles)
{
	struct table *t = memory_array(1, sizeof *t);
	CHECK(t != NULL);
	for (const char *at = titles; *at != '\0';) {
		CHECK(t->n_columns < COLUMNS_MAX);
		t->is_optional[t->n_columns] = *at == '?';
		at += *at == '?';
		t->is_number[t->n_columns] = *at == '<';
		t->has_addresses[t->n_columns] = *at == '@';
		t->has_sentences[t->n_columns] = *at == '~';
		at += strspn(at, "<@~");
		size_t n = strcspn(at, " =");
		add_cell(t, at, n);
		t->widths[t->n_columns] = (int)n;
		t->members[t->n_columns++] = at[n] == '=' ? at + n + 1 : at;
		at += strcspn(at, " ");
		at += *at == ' ';
	}
	return t;
}

void table_destroy(struct table *t)
{
	for (uint32_t i = 0; i < t->n_cells; i++)
		memory_free(t->cells[i]);
	memory_free(t->cells);
	memory_free(t);
}

void table_add(struct table *t, const char *text)
{
	const uint32_t column = t->n_cells % t->n_columns;
	if (t->has_addresses[column])
		text = member_name_of(text);
	else if (t->has_sentences[column])
		text = member_names_in(text);
	const size_t size = UNICODE_ESCAPED_BYTES(strlen(text) + 1);
	char *shown = memory_array(size, 1);
	CHECK(shown != NULL);
	unicode_escape(text[0] == '\0' ? "-" : text, shown, size);
	if ((int)strlen(shown) > t->widths[column])
		t->widths[column] = (int)strlen(shown);
	t->has_value[column] |= strcmp(shown, "-") != 0;
	t->has_rows = true;
	add_cell(t, shown, strlen(shown));
	memory_free(shown);
}

void table_add_u64(struct table *t, uint64_t value)
{
	char text[24];
	(void)text_format(text, sizeof text, "%llu", (unsigned long long)value);
	table_add(t, text);
}

void table_print(const struct table *t, FILE *out)
{
	int widths[COLUMNS_MAX] = { 0 }; // 0: left out
	size_t total = 0;
	uint32_t last = 0;
	for (uint32_t c = 0; c < t->n_columns; c++) {
		if (t->is_optional[c] && !t->has_value[c])
			continue;
		widths[c] = t->widths[c];
		total += (size_t)widths[c] + (c > 0 ? 2 : 0);
	}
	for (uint32_t c = 0; c < t->n_columns; c++) {
		if (total > terminal_width() && c > 0 && t->has_rows && !t->has_value[c])
			widths[c] = 0;
		else if (widths[c] != 0)
			last = c;
	}
	for (uint32_t i = t->has_printed_titles ? t->n_columns : 0; i < t->n_cells; i++) {
		const uint32_t c = i % t->n_columns;
		if (widths[c] == 0)
			continue;
		if (t->is_number[c])
			fprintf(out, "%*s", widths[c], t->cells[i]);
		else
			fprintf(out, "%-*s", c == last ? 0 : widths[c], t->cells[i]);
		fputs(c == last ? "\n" : "  ", out);
	}
}

void table_drop_rows(struct table *t)
{
	while (t->n_cells > t->n_columns)
		memory_free(t->cells[--t->n_cells]);
}

void table_flush(struct table *t, FILE *out)
{
	table_print(t, out);
	table_drop_rows(t);
	t->has_printed_titles = true;
}

// "agent.used" is a member of a member.
static const json_t *find_member(const json_t *row, const char *path)
{
	while (row != NULL && *path != '\0' && *path != ' ') {
		char name[32];
		size_t n = 0;
		for (; *path != '\0' && *path != ' ' && *path != '.' && n + 1 < sizeof name; path++)
			name[n++] = *path == '-' ? '_' : (char)tolower((unsigned char)*path);
		name[n] = '\0';
		path += *path == '.';
		row = json_object_get(row, name);
	}
	return row;
}

static void add_list(struct table *t, const json_t *list)
{
	char *text = NULL;
	size_t size = 0;
	FILE *out = open_memstream(&text, &size);
	for (size_t i = 0; out != NULL && i < json_array_size(list); i++)
		fprintf(out, "%s%s", i > 0 ? "," : "", json_string_value(json_array_get(list, i)));
	table_add(t, out != NULL && fclose(out) == 0 ? text : "");
	free(text);
}

void table_add_row(struct table *t, const json_t *row)
{
	for (uint32_t c = 0; c < t->n_columns; c++) {
		const json_t *value = find_member(row, t->members[c]);
		if (json_is_integer(value))
			table_add_u64(t, (uint64_t)json_integer_value(value));
		else if (json_is_boolean(value))
			table_add(t, json_is_true(value) ? "yes" : "no");
		else if (json_is_array(value))
			add_list(t, value);
		else
			table_add(t, json_is_string(value) ? json_string_value(value) : "");
	}
}

void table_print_rows(const char *titles, json_t *rows)
{
	struct table *t = table_create(titles);
	for (size_t i = 0; i < json_array_size(rows); i++)
		table_add_row(t, json_array_get(rows, i));
	table_print(t, stdout);
	table_destroy(t);
	json_decref(rows);
}
