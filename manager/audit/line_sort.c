#include "manager/audit/line_sort.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"

void line_sort_fini(struct line_sort *s)
{
	for (uint32_t i = 0; i < s->n; i++)
		memory_free(s->lines[i]);
	memory_free(s->lines);
	for (uint32_t i = 0; i < s->n_runs; i++) {
		fclose(s->runs[i].file);
		free(s->runs[i].line);
	}
	*s = (struct line_sort){ .max_bytes = s->max_bytes };
}

static const char *temporary_dir(void)
{
	const char *dir = getenv("TMPDIR");
	return dir != nullptr && dir[0] != '\0' ? dir : "/var/tmp";
}

static int report_file(struct error *err)
{
	return error_set(err, ERR_IO, "cannot sort in %s: %s; set TMPDIR to another directory", temporary_dir(),
	                 strerror(errno));
}

static int read_next_line(struct line_run *run, struct error *err)
{
	if (getdelim(&run->line, &run->size, '\0', run->file) > 0)
		return 0;
	const int code = feof(run->file) ? 0 : report_file(err);
	free(run->line);
	run->line = nullptr;
	return code;
}

static int compare_lines(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

int line_sort_drain(struct line_sort *s, void (*take)(const char *line, void *user), void *user, struct error *err)
{
	int code = 0;
	if (s->n > 0)
		qsort(s->lines, s->n, sizeof *s->lines, compare_lines);
	for (uint32_t next = 0; code == 0;) {
		const char *least = next < s->n ? s->lines[next] : nullptr;
		struct line_run *from = nullptr;
		for (struct line_run *run = s->runs; run < s->runs + s->n_runs; run++) {
			if (run->line != nullptr && (least == nullptr || strcmp(run->line, least) < 0)) {
				least = run->line;
				from = run;
			}
		}
		if (least == nullptr)
			break;
		take(least, user);
		if (from != nullptr)
			code = read_next_line(from, err);
		else
			next++;
	}
	line_sort_fini(s);
	return code;
}

static FILE *create_file(void)
{
	char path[PATH_MAX];
	const int fd = text_format(path, sizeof path, "%s/ananta-XXXXXX", temporary_dir()) ? mkstemp(path) : -1;
	if (fd < 0)
		return nullptr;
	(void)unlink(path);
	FILE *file = fdopen(fd, "w+");
	if (file == nullptr)
		close(fd);
	return file;
}

static void write_line(const char *line, void *file)
{
	fwrite(line, 1, strlen(line) + 1, file);
}

// Moves the lines in memory to a new run. When no run is free, all runs are merged into it.
static int spill_to_file(struct line_sort *s, struct error *err)
{
	FILE *file = create_file();
	if (file == nullptr) {
		s->max_bytes = SIZE_MAX;
		return 0;
	}
	struct line_sort moved = *s;
	s->n_runs %= LINE_SORT_RUNS;
	moved.n_runs -= s->n_runs;
	s->lines = nullptr;
	s->n_bytes = s->n = s->capacity = 0;
	struct line_run *run = &s->runs[s->n_runs++];
	*run = (struct line_run){ .file = file };
	TRY(line_sort_drain(&moved, write_line, file, err));
	return ferror(file) || fseek(file, 0, SEEK_SET) != 0 ? report_file(err) : read_next_line(run, err);
}

int line_sort_add(struct line_sort *s, const char *key, const char *text, struct error *err)
{
	const size_t size = strlen(key) + strlen(text) + 1;
	char **lines = memory_grow(s->lines, s->n, &s->capacity, sizeof *lines);
	if (lines != nullptr)
		s->lines = lines;
	char *line = lines != nullptr ? memory_array(size, 1) : nullptr;
	if (line == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	(void)stpcpy(stpcpy(line, key), text);
	lines[s->n++] = line;
	s->n_bytes += size;
	return s->n_bytes > s->max_bytes ? spill_to_file(s, err) : 0;
}
