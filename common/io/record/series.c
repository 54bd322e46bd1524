#include "common/io/record/series.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/scoped.h"

#define DAY_S 86400u
#define SHORT_LINE_BYTES 4096 // a page ends when it may have no room for such a line
#define OFFSET_BITS 36
#define SCAN_BYTES (16u << 20) // the most that one page scans, so that writing does not wait long

static const char *path_of(const struct series *s, uint64_t number, char *buf)
{
	text_format(buf, PATH_MAX, "%s/%s-%08llu.jsonl", s->dir, s->name, (unsigned long long)number);
	return buf;
}

static FILE *open_file(const struct series *s, uint64_t number)
{
	char path[PATH_MAX];
	return fopen(path_of(s, number, path), "re");
}

static void find_files(struct series *s)
{
	SCOPED_PTR(closedir) DIR *dir = opendir(s->dir);
	const size_t n = strlen(s->name);
	s->first = s->last = 0;
	if (dir == nullptr)
		return;
	for (const struct dirent *e; (e = readdir(dir)) != nullptr;) {
		char *end = nullptr;
		const bool is_ours = strncmp(e->d_name, s->name, n) == 0 && e->d_name[n] == '-';
		const uint64_t number = is_ours ? strtoull(e->d_name + n + 1, &end, 10) : 0;
		if (number == 0 || number > UINT32_MAX || strcmp(end, ".jsonl") != 0)
			continue;
		s->first = s->first == 0 || number < s->first ? number : s->first;
		s->last = number > s->last ? number : s->last;
	}
}

void series_open(struct series *s)
{
	char path[PATH_MAX];
	char *line = nullptr;
	size_t size = 0;
	struct stat facts;
	find_files(s);
	s->last_bytes = 0;
	SCOPED_PTR(fclose) FILE *file = s->last != 0 ? open_file(s, s->last) : nullptr;
	if (file == nullptr)
		return;
	for (ssize_t n; (n = getline(&line, &size, file)) > 0 && line[n - 1] == '\n';)
		s->last_bytes += (uint64_t)n;
	if (fstat(fileno(file), &facts) == 0) {
		const bool is_whole = (uint64_t)facts.st_size == s->last_bytes ||
		                      (feof(file) && truncate(path_of(s, s->last, path), (off_t)s->last_bytes) == 0);
		s->last_day = is_whole ? (uint64_t)facts.st_mtime / DAY_S : 0; // else the next line begins a file
	}
	free(line);
}

void series_drop_first(struct series *s)
{
	char path[PATH_MAX];
	struct stat facts;
	if (stat(path_of(s, s->first, path), &facts) == 0) {
		s->n_bytes -= (uint64_t)facts.st_size < s->n_bytes ? (uint64_t)facts.st_size : s->n_bytes;
		s->dropped_until_s = (uint64_t)facts.st_mtime;
	}
	(void)unlink(path);
	if (++s->first > s->last)
		s->n_bytes = 0;
}

uint64_t series_first_time_s(const struct series *s)
{
	char path[PATH_MAX];
	struct stat facts;
	return stat(path_of(s, s->first, path), &facts) == 0 ? (uint64_t)facts.st_mtime : 0;
}

uint64_t series_prune(struct series *s, uint64_t now_s)
{
	char path[PATH_MAX];
	uint64_t kept = s->last + 1;
	uint64_t expired_s = 0;
	s->n_bytes = 0;
	for (struct stat facts; kept > s->first && kept > 1; kept--) {
		if (stat(path_of(s, kept - 1, path), &facts) != 0)
			continue;
		if ((uint64_t)facts.st_mtime + s->max_age_s < now_s) {
			expired_s = (uint64_t)facts.st_mtime;
			break;
		}
		s->n_bytes += (uint64_t)facts.st_size;
	}
	for (; s->first != 0 && s->first < kept; s->first++)
		(void)unlink(path_of(s, s->first, path));
	return expired_s;
}

static int write_all(int fd, const char *bytes, size_t n)
{
	while (n > 0) {
		const ssize_t n_written = write(fd, bytes, n);
		if (n_written < 0)
			return errno;
		bytes += n_written;
		n -= (size_t)n_written;
	}
	return 0;
}

bool series_is_due(const struct series *s, size_t n, uint64_t now_s)
{
	const bool is_full = s->last_bytes > 0 && s->last_bytes + n > s->file_bytes;
	return s->last == 0 || s->first > s->last || is_full || s->last_day != now_s / DAY_S;
}

int series_append(struct series *s, const char *lines, size_t n, bool syncs, uint64_t now_s, struct error *err)
{
	char path[PATH_MAX];
	if (series_is_due(s, n, now_s)) {
		s->last++;
		s->first = s->first != 0 ? s->first : s->last;
		s->last_bytes = 0;
		s->last_day = now_s / DAY_S;
	}
	if (s->last_bytes == 0)
		(void)mkdir(s->dir, 0700);
	if (!syncs && s->first_unsynced == 0)
		s->first_unsynced = s->last;
	const int fd = open(path_of(s, s->last, path), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
	int reason = write_all(fd, lines, n);
	if (reason == 0 && syncs && fdatasync(fd) != 0)
		reason = errno;
	if (reason == 0)
		s->last_bytes += n;
	else if (ftruncate(fd, (off_t)s->last_bytes) != 0)
		s->last_day = 0; // the next line begins a file
	s->n_bytes += reason == 0 ? n : 0;
	// The file's age decides when it is deleted, and the kernel would date it by the wall clock.
	(void)futimens(fd, (struct timespec[]){ { .tv_nsec = UTIME_OMIT }, { .tv_sec = (time_t)now_s } });
	close(fd);
	return reason == 0 ? 0 : error_set(err, ERR_IO, "%s: %s", path, strerror(reason));
}

bool series_sync(struct series *s)
{
	for (; s->first_unsynced != 0 && s->first_unsynced <= s->last; s->first_unsynced++) {
		SCOPED_PTR(fclose) FILE *file = open_file(s, s->first_unsynced);
		if (file != nullptr && fdatasync(fileno(file)) != 0)
			return false;
	}
	s->first_unsynced = 0;
	return true;
}

char *series_get_line(const struct series *s, uint64_t number, uint64_t offset)
{
	SCOPED_PTR(fclose) FILE *file = open_file(s, number);
	char *line = nullptr;
	size_t size = 0;
	if (file != nullptr && fseeko(file, (off_t)offset, SEEK_SET) == 0 && getline(&line, &size, file) > 0)
		return line;
	free(line);
	return nullptr;
}

bool series_find_last(const struct series *s, const char *text, char *buf, size_t size)
{
	char *line = nullptr;
	size_t line_size = 0;
	bool is_found = false;
	for (uint64_t number = s->last; !is_found && number >= s->first && number > 0; number--) {
		SCOPED_PTR(fclose) FILE *file = open_file(s, number);
		if (file == nullptr)
			continue;
		for (ssize_t n; (n = getline(&line, &line_size, file)) > 0;) {
			line[(size_t)n < size ? (size_t)n : size - 1] = '\0';
			if (strstr(line, text) != nullptr)
				is_found = text_copy(buf, size, line);
		}
	}
	free(line);
	return is_found;
}

// ---- reading ----

static bool is_page_finished(const struct series_reader *r)
{
	return r->n_taken + SHORT_LINE_BYTES > SERIES_PAGE_BYTES || r->n_scanned >= SCAN_BYTES;
}

// Copies a line into the page, without its first n_sent bytes. Returns how many of its bytes have then been sent, or 0
// if all have.
static size_t take_line(const struct series *s, struct series_reader *r, const char *line, size_t n_sent)
{
	SCOPED_PTR(free) char *expanded = r->expand != nullptr ? r->expand(s, line) : nullptr;
	const char *text = expanded != nullptr ? expanded : line;
	const size_t n = strlen(text);
	n_sent = MIN(n_sent, n - 1);
	const size_t n_fitting = MIN(n - n_sent, SERIES_PAGE_BYTES - r->n_taken);
	memcpy(r->lines + r->n_taken, text + n_sent, n_fitting);
	r->n_taken += n_fitting;
	return n_sent + n_fitting < n ? n_sent + n_fitting : 0;
}

static void read_file(const struct series *s, struct series_reader *r, FILE *file)
{
	SCOPED_PTR(free) char *line = nullptr;
	size_t size = 0;
	size_t n_sent = r->offset >> OFFSET_BITS;
	r->offset &= (1ull << OFFSET_BITS) - 1;
	if (fseeko(file, (off_t)r->offset, SEEK_SET) != 0)
		return;
	for (ssize_t n; !is_page_finished(r) && (n = getline(&line, &size, file)) > 0;) {
		const bool is_whole = line[n - 1] == '\n' && strlen(line) == (size_t)n;
		const bool is_wanted = is_whole && (n_sent > 0 || r->is_wanted(line, (size_t)n, r->user));
		n_sent = is_wanted ? take_line(s, r, line, n_sent) : 0;
		r->offset += n_sent > 0 ? (uint64_t)n_sent << OFFSET_BITS : (uint64_t)n;
		r->n_scanned += (size_t)n;
	}
}

bool series_read(const struct series *s, struct series_reader *r)
{
	if (r->file < s->first) {
		r->file = s->first;
		r->offset = 0;
	}
	for (struct stat facts; r->file != 0 && r->file <= s->last; r->file++, r->offset = 0) {
		SCOPED_PTR(fclose) FILE *file = open_file(s, r->file);
		if (file == nullptr || (fstat(fileno(file), &facts) == 0 && (uint64_t)facts.st_mtime < r->since_s))
			continue;
		read_file(s, r, file);
		if (is_page_finished(r))
			return true;
	}
	return false;
}
