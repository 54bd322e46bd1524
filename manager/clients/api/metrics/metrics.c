#include "manager/clients/api/metrics/metrics.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"

struct sample {
	size_t at; // of its line in the text
	size_t n_name; // of its family
	const char *help;
	bool is_part; // of a histogram
};

struct metrics {
	uint32_t n;
	uint32_t capacity;
	struct sample *samples;
	FILE *lines; // writes the text below, which is there once it is flushed
	char *text;
	size_t n_text;
	bool is_short; // of memory
	char *(*rewrite)(void *user, const char *value);
	void *user;
};

struct metrics *metrics_create(void)
{
	struct metrics *m = memory_array(1, sizeof *m);
	if (m == NULL)
		return NULL;
	m->lines = open_memstream(&m->text, &m->n_text);
	if (m->lines != NULL)
		return m;
	memory_free(m);
	return NULL;
}

void metrics_destroy(struct metrics *m)
{
	if (m == NULL)
		return;
	fclose(m->lines);
	free(m->text); // the C library's
	memory_free(m->samples);
	memory_free(m);
}

void metrics_rewrite_labels(struct metrics *m, char *(*rewrite)(void *user, const char *value), void *user)
{
	m->rewrite = rewrite;
	m->user = user;
}

static void put_escaped(FILE *to, const char *value)
{
	for (; *value != '\0'; value++) {
		if (*value == '\n') {
			fputs("\\n", to);
			continue;
		}
		if (*value == '\\' || *value == '"')
			fputc('\\', to);
		fputc(*value, to);
	}
}

static void put_labels(const struct metrics *m, const struct metric_label *labels)
{
	FILE *to = m->lines;
	bool is_first = true;
	for (uint32_t i = 0; i < METRIC_LABELS_MAX; i++) {
		if (labels[i].name == NULL)
			continue;
		fprintf(to, "%s%s=\"", is_first ? "{" : ",", labels[i].name);
		char *rewritten = m->rewrite != NULL ? m->rewrite(m->user, labels[i].value) : NULL;
		put_escaped(to, rewritten != NULL ? rewritten : labels[i].value);
		memory_free(rewritten);
		fputc('"', to);
		is_first = false;
	}
	if (!is_first)
		fputc('}', to);
}

void metrics_add_part(struct metrics *m, const char *name, const char *part, const char *help,
                      const struct metric_label labels[METRIC_LABELS_MAX], double value)
{
	struct sample *samples = m->is_short ? NULL : memory_grow(m->samples, m->n, &m->capacity, sizeof *samples);
	m->is_short = samples == NULL;
	if (m->is_short)
		return;
	m->samples = samples;
	samples[m->n++] = (struct sample){
		.at = (size_t)ftello(m->lines), .n_name = strlen(name), .help = help, .is_part = part[0] != '\0'
	};
	fputs(name, m->lines);
	fputs(part, m->lines);
	put_labels(m, labels);
	fprintf(m->lines, " %.15g\n", value);
}

void metrics_add(struct metrics *m, const char *name, const char *help,
                 const struct metric_label labels[METRIC_LABELS_MAX], double value)
{
	metrics_add_part(m, name, "", help, labels, value);
}

static int compare_names(const struct sample *a, const struct sample *b, const char *text)
{
	size_t n = a->n_name < b->n_name ? a->n_name : b->n_name;
	int order = memcmp(text + a->at, text + b->at, n);
	return order != 0 ? order : (a->n_name > b->n_name) - (a->n_name < b->n_name);
}

// Those of a family as they were added.
static int compare_samples(const void *a, const void *b, void *text)
{
	const struct sample *x = a;
	const struct sample *y = b;
	int order = compare_names(x, y, text);
	return order != 0 ? order : (x->at > y->at) - (x->at < y->at);
}

static void write_head(const struct sample *s, const char *name, FILE *to)
{
	static const char total[] = "_total";
	size_t n_total = sizeof total - 1;
	bool is_counter = s->n_name > n_total && memcmp(name + s->n_name - n_total, total, n_total) == 0;
	const char *type = s->is_part ? "histogram" : "gauge";
	fprintf(to, "# HELP %.*s %s\n# TYPE %.*s %s\n", (int)s->n_name, name, s->help, (int)s->n_name, name,
	        is_counter ? "counter" : type);
}

int metrics_write(struct metrics *m, FILE *to)
{
	if (fflush(m->lines) != 0 || m->is_short)
		return ERR_NO_MEMORY;
	if (m->n > 0)
		qsort_r(m->samples, m->n, sizeof *m->samples, compare_samples, m->text);
	for (uint32_t i = 0; i < m->n; i++) {
		const struct sample *s = &m->samples[i];
		const char *line = m->text + s->at;
		if (i == 0 || compare_names(s - 1, s, m->text) != 0)
			write_head(s, line, to);
		fwrite(line, 1, (size_t)(strchr(line, '\n') + 1 - line), to);
	}
	return fflush(to) == 0 && !ferror(to) ? 0 : ERR_IO;
}
