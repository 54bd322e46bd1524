// The library's files consist of little-endian words of 8 bytes:
//
//   metadata1, metadata2      format, version, term, vote. Each new version replaces the older file
//   snapshot-T-INDEX-MS       the state (padded.h)
//   snapshot-T-INDEX-MS.meta  format, checksum of the rest, index of the members, their length, the members
//   FIRST-LAST                a closed segment: format, batches
//   open-N                    an open segment: the same, and then zeros up to SEGMENT_BYTES
//   a batch                   two checksums, the number of entries, two words about each entry, their contents
#include "manager/raft/log_check.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/log.h"
#include "common/io/os/scoped.h"
#include "manager/raft/padded.h"

#define CLOSED_NAME "%016llu-%016llu"

enum { WORD = 8, DISK_FORMAT = 1, METADATA_BYTES = 4 * WORD, SEGMENT_BYTES = 8 << 20 };

// In the order of the check. Up to 0.6.0, the library added a prefix to a damaged segment's name.
enum file_kind { FILE_OTHER, FILE_CORRUPT, FILE_METADATA, FILE_SNAPSHOT, FILE_CLOSED, FILE_OPEN };

struct log_file {
	char name[NAME_MAX + 1];
	enum file_kind kind;
	unsigned long long order; // among the files of its kind; of a closed segment, its first index
	unsigned long long last; // the last index that it holds
	bool is_dropped;
	bool is_blank;
	size_t cut_at; // 0: it keeps its length
};

struct log_check {
	int dir_fd;
	uint32_t crc_table[256];
	struct log_file *files;
	uint32_t n_files;
	uint8_t *bytes; // of the file that was read last, and one zero
	size_t n_bytes;
	struct error damage; // the first that was found
	uint64_t version; // of the newest whole metadata
	uint64_t term; // likewise
	uint32_t n_metadata; // whole ones
	uint64_t entry_term; // of the first entry of the last segment
	uint64_t snapshot_index;
	uint64_t last_index; // of the segments so far
	bool lacks_anchor; // the file that tells the first index of the open segments is dropped
	bool has_gap; // no further entry can be placed
	const char *unfinished; // an open segment whose last write did not end
	const char *empty; // an open segment of 0 bytes
};

static void log_check_fini(struct log_check *c)
{
	memory_free(c->bytes);
	memory_free(c->files);
}

// ---- reading ----

static bool scan_name(const char *name, const char *format, unsigned long long *ret_a, unsigned long long *ret_b)
{
	int n = 0;
	return sscanf(name, format, ret_a, ret_b, &n) == 2 && n > 0 && name[n] == '\0';
}

static struct log_file identify_file(const char *name)
{
	struct log_file f = { .kind = FILE_OTHER };
	uint64_t counter;
	text_copy(f.name, sizeof f.name, name);
	if (scan_name(name, "corrupt-%*u-%llu-%llu%n", &f.order, &f.last)) {
		f.kind = FILE_CORRUPT;
	} else if (strcmp(name, "metadata1") == 0 || strcmp(name, "metadata2") == 0) {
		f.kind = FILE_METADATA;
	} else if (scan_name(name, "snapshot-%*u-%llu-%llu%n", &f.last, &f.order)) {
		f.kind = FILE_SNAPSHOT;
		f.order = ~f.last; // the newest first
	} else if (scan_name(name, "%llu-%llu%n", &f.order, &f.last)) {
		f.kind = FILE_CLOSED;
	} else if (strncmp(name, "open-", 5) == 0 && text_parse_u64(name + 5, 0, UINT64_MAX, &counter)) {
		f.kind = FILE_OPEN;
		f.order = counter;
	}
	return f;
}

static int compare_files(const void *a, const void *b)
{
	const struct log_file *x = a;
	const struct log_file *y = b;
	if (x->kind != y->kind)
		return x->kind < y->kind ? -1 : 1;
	if (x->order != y->order)
		return x->order < y->order ? -1 : 1;
	return strcmp(x->name, y->name);
}

// This and the following functions that return an int return 0 or an errno.
static int list_files(struct log_check *c, DIR *dir)
{
	uint32_t capacity = 0;
	for (const struct dirent *entry; (entry = readdir(dir)) != nullptr;) {
		struct log_file *files = memory_grow(c->files, c->n_files, &capacity, sizeof *files);
		if (files == nullptr)
			return ENOMEM;
		c->files = files;
		c->files[c->n_files++] = identify_file(entry->d_name);
	}
	if (c->n_files > 0)
		qsort(c->files, c->n_files, sizeof *c->files, compare_files);
	return 0;
}

// Reads a file into c->bytes. Refuses symbolic links, through which the library would write if root runs the manager in
// another user's directory.
static int read_log_file(struct log_check *c, const char *name)
{
	SCOPED_FD const int fd = openat(c->dir_fd, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	struct stat file;
	if (fd < 0 || fstat(fd, &file) != 0)
		return errno;
	memory_free(c->bytes);
	c->bytes = memory_array((size_t)file.st_size + 1, 1);
	if (c->bytes == nullptr)
		return ENOMEM;
	ssize_t n;
	for (c->n_bytes = 0; (n = read(fd, c->bytes + c->n_bytes, (size_t)file.st_size - c->n_bytes)) > 0;)
		c->n_bytes += (size_t)n;
	return n < 0 ? errno : 0;
}

static uint64_t word_at(const struct log_check *c, size_t at)
{
	return load64(c->bytes + at);
}

static bool is_zero_from(const struct log_check *c, size_t at)
{
	return c->bytes[at] == 0 && memcmp(c->bytes + at, c->bytes + at + 1, c->n_bytes - at) == 0;
}

// The library's CRC-32 takes the highest bit first, and inverts nothing.
static void fill_crc_table(uint32_t table[256])
{
	for (uint32_t i = 0; i < 256; i++) {
		table[i] = i << 24;
		for (int bit = 0; bit < 8; bit++)
			table[i] = (table[i] << 1) ^ (table[i] >> 31) * 0x04c11db7u;
	}
}

static bool has_checksum(const struct log_check *c, size_t checksum_at, size_t from, size_t to)
{
	uint32_t crc = 0;
	for (size_t i = from; i < to; i++)
		crc = (crc << 8) ^ c->crc_table[(crc >> 24) ^ c->bytes[i]];
	return crc == load32(c->bytes + checksum_at);
}

// ---- batches ----

enum batch_state { BATCH_WHOLE, BATCH_CUT, BATCH_INVALID };

// If the batch at *at is whole, moves *at past it and adds its entries to *n_entries.
static enum batch_state pass_batch(const struct log_check *c, size_t *at, uint64_t *n_entries)
{
	const size_t header = *at + WORD;
	if (header + WORD > c->n_bytes)
		return BATCH_CUT;
	const uint64_t n = word_at(c, header);
	if (n == 0 || n > SEGMENT_BYTES / (4 * WORD))
		return BATCH_INVALID;
	const size_t contents = header + WORD + n * 2 * WORD;
	if (contents > c->n_bytes)
		return BATCH_CUT;
	size_t end = contents;
	for (size_t entry = header + WORD; entry < contents; entry += 2 * WORD) {
		const uint8_t type = c->bytes[entry + WORD];
		if (type < RAFT_COMMAND || type > RAFT_CHANGE)
			return BATCH_INVALID;
		end += word_at(c, entry + WORD) >> 32;
	}
	if (!has_checksum(c, *at, header, contents))
		return BATCH_INVALID;
	if (end > c->n_bytes)
		return BATCH_CUT;
	if (!has_checksum(c, *at + WORD / 2, contents, end))
		return BATCH_INVALID;
	*at = end;
	*n_entries += n;
	return BATCH_WHOLE;
}

struct whole_part {
	size_t n_bytes;
	uint64_t n_entries;
	enum batch_state next; // of what follows it
};

static struct whole_part find_whole_part(const struct log_check *c)
{
	if (c->n_bytes < WORD)
		return (struct whole_part){ .next = BATCH_CUT };
	if (word_at(c, 0) != DISK_FORMAT)
		return (struct whole_part){ .next = BATCH_INVALID };
	struct whole_part part = { .n_bytes = WORD };
	while (part.next == BATCH_WHOLE)
		part.next = pass_batch(c, &part.n_bytes, &part.n_entries);
	return part;
}

static bool has_batch_after(const struct log_check *c, size_t at)
{
	for (at += WORD; at < c->n_bytes; at += WORD)
		if (pass_batch(c, &at, &(uint64_t){ 0 }) == BATCH_WHOLE)
			return true;
	return false;
}

// ---- each kind of file ----

static void note_damage(struct log_check *c, const char *name, const char *what)
{
	if (c->damage.code == 0)
		error_set(&c->damage, ERR_CONFLICT, "%.64s %s", name, what);
}

static void note_gap(struct log_check *c, const char *name, const char *what)
{
	note_damage(c, name, what);
	c->has_gap = true;
}

static void check_metadata(struct log_check *c, struct log_file *f)
{
	f->is_dropped = c->n_bytes != METADATA_BYTES || word_at(c, 0) != DISK_FORMAT || word_at(c, WORD) == 0;
	if (f->is_dropped && !f->is_blank) // a crash can leave a new file blank, but tears no write within a sector
		note_damage(c, f->name, "is not whole");
	if (f->is_dropped)
		return;
	c->n_metadata++;
	c->version = MAX(c->version, word_at(c, WORD));
	c->term = MAX(c->term, word_at(c, 2 * WORD));
}

// The library ignores the snapshots before the newest whole one, and removes one that lacks either file.
static int check_snapshot(struct log_check *c, struct log_file *f)
{
	char meta[sizeof f->name + sizeof ".meta"];
	const uint8_t *state;
	size_t n;
	const bool has_state = padded_decode(&(struct raft_buffer){ c->bytes, c->n_bytes }, &state, &n);
	text_format(meta, sizeof meta, "%s.meta", f->name);
	const int cause = read_log_file(c, meta);
	if (cause != 0)
		return cause == ENOENT ? 0 : cause;
	const bool has_members = c->n_bytes > METADATA_BYTES && word_at(c, 0) == DISK_FORMAT &&
	                         word_at(c, 3 * WORD) == c->n_bytes - METADATA_BYTES &&
	                         has_checksum(c, WORD, 2 * WORD, c->n_bytes);
	f->is_dropped = !has_state || !has_members;
	c->lacks_anchor |= f->is_dropped;
	if (f->is_dropped)
		note_damage(c, has_state ? meta : f->name, "is not whole");
	else
		c->snapshot_index = f->last;
	return 0;
}

static void keep_whole_part(struct log_check *c, struct log_file *f, const struct whole_part *part)
{
	f->is_dropped = part->n_entries == 0 || c->has_gap;
	if (f->is_dropped)
		return;
	c->last_index += part->n_entries;
	c->entry_term = word_at(c, 3 * WORD);
	f->last = c->last_index;
	if (part->n_bytes < c->n_bytes)
		f->cut_at = part->n_bytes;
}

static void check_closed(struct log_check *c, struct log_file *f)
{
	const struct whole_part part = find_whole_part(c);
	const bool is_whole = part.n_bytes == c->n_bytes && f->order + part.n_entries == f->last + 1;
	c->lacks_anchor = !is_whole;
	if (!is_whole && f->last < c->snapshot_index) { // the snapshot has all that it had
		f->is_dropped = true;
		return;
	}
	const bool follows_snapshot = f->order > c->last_index && f->order <= c->snapshot_index + 1;
	if (f->order != c->last_index + 1 && !follows_snapshot)
		note_gap(c, f->name, "does not continue the log");
	if (!c->has_gap)
		c->last_index = f->order - 1;
	keep_whole_part(c, f, &part);
	if (!is_whole)
		note_gap(c, f->name, "is not whole");
}

// A crash can only tear the last write, which nobody has acknowledged. It never shortens a file, because the library
// allots each one ahead. Only a batch that is larger than a segment makes the file grow.
static void check_open(struct log_check *c, struct log_file *f)
{
	const struct whole_part part = find_whole_part(c);
	if (c->empty != nullptr && c->n_bytes > 0)
		note_gap(c, c->empty, "is cut short");
	if (c->unfinished != nullptr && part.n_entries > 0)
		note_gap(c, c->unfinished, "is not whole");
	if (c->lacks_anchor && part.n_entries > 0)
		note_gap(c, f->name, "does not continue the log");
	if (c->last_index == 0)
		c->last_index = c->snapshot_index;
	keep_whole_part(c, f, &part);

	const size_t n_left = c->n_bytes - part.n_bytes;
	if (c->n_bytes == 0)
		c->empty = f->name;
	else if (n_left == 0 && part.n_entries > 0) // the library cuts off the zeros just before it renames the file
		log_warn("log-ends-early", "file=%s text=\"if this is a copy, it may lack the last entries\"", f->name);
	else if (is_zero_from(c, part.n_bytes) && (part.n_bytes == 0 || n_left >= WORD))
		return;
	else if (part.next == BATCH_CUT && c->n_bytes < SEGMENT_BYTES)
		note_gap(c, f->name, "is cut short");
	else if (has_batch_after(c, part.n_bytes))
		note_gap(c, f->name, "has a damaged entry");
	else
		c->unfinished = f->name;
}

static int check_file(struct log_check *c, struct log_file *f)
{
	if (f->kind == FILE_OTHER || (f->kind == FILE_SNAPSHOT && c->snapshot_index != 0))
		return 0;
	const int cause = read_log_file(c, f->name);
	if (cause != 0)
		return cause;
	f->is_blank = is_zero_from(c, 0);
	if (f->kind == FILE_SNAPSHOT)
		return check_snapshot(c, f);
	if (f->kind == FILE_METADATA) {
		check_metadata(c, f);
	} else if (f->kind == FILE_CLOSED) {
		check_closed(c, f);
	} else if (f->kind == FILE_OPEN) {
		check_open(c, f);
	} else {
		note_damage(c, f->name, "was set aside");
		f->is_dropped = true;
	}
	return 0;
}

// ---- the whole ----

// A segment that loses entries keeps a name that fits them. After damage, the dropped files stay under another name.
static int mend_file(const struct log_check *c, const struct log_file *f)
{
	char name[sizeof f->name + sizeof "damaged-"];
	if (f->is_dropped && (f->is_blank || c->damage.code == 0))
		return unlinkat(c->dir_fd, f->name, 0) == 0 ? 0 : errno;
	if (f->cut_at != 0) {
		const int fd = openat(c->dir_fd, f->name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
		const int cause = fd >= 0 && ftruncate(fd, (off_t)f->cut_at) == 0 && fsync(fd) == 0 ? 0 : errno;
		if (fd >= 0)
			close(fd);
		if (cause != 0)
			return cause;
	}
	if (f->is_dropped)
		text_format(name, sizeof name, "damaged-%s", f->name);
	else if (f->kind == FILE_CLOSED && c->damage.code != 0)
		text_format(name, sizeof name, CLOSED_NAME, f->order, f->last);
	else
		return 0;
	return renameat(c->dir_fd, f->name, c->dir_fd, name) == 0 && fsync(c->dir_fd) == 0 ? 0 : errno;
}

static int set_file_error(const char *data_dir, const char *name, int cause, struct error *err)
{
	if (cause == ENOMEM)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return error_set(err, ERR_IO, "data_dir: cannot check %s/%s: %s", data_dir, name, strerror(cause));
}

static int check_files(struct log_check *c, const char *data_dir, unsigned long long id, bool accepts_loss,
                       struct error *err)
{
	for (struct log_file *f = c->files; f < c->files + c->n_files; f++) {
		const int cause = check_file(c, f);
		if (cause != 0)
			return set_file_error(data_dir, f->name, cause, err);
	}
	// Version 2 makes the second file, and a term is stored before its entries. The older file may lack a vote.
	if (c->n_metadata < 2 && (c->version > 1 || c->term < c->entry_term))
		note_damage(c, "metadata1 or metadata2", "is lost");
	const bool has_state = c->last_index != 0 || c->snapshot_index != 0;
	if (accepts_loss && !has_state)
		return error_set(err, ERR_CONFLICT, "data_dir: %s contains no state to continue from; restore a backup",
		                 data_dir);
	if (c->damage.code != 0 && !accepts_loss)
		return error_set(
			err, ERR_CONFLICT,
			"data_dir: the log is damaged (%s), and manager %llu must not vote with it. If another manager "
			"is left, run `anantactl rejoin` here once that one leads, or `anantactl cluster remove %llu` "
			"and add this one anew. Otherwise start it once with --alone, as the owner of data_dir",
			c->damage.text, id, id);
	if (c->damage.code != 0)
		log_warn("log-damaged", "text=\"%s, so the last changes may be lost\"", c->damage.text);
	else if (c->unfinished != nullptr)
		log_warn("log-unfinished", "file=%s text=\"its last write is not whole, and is dropped\"", c->unfinished);
	for (uint32_t i = c->n_files; i-- > 0;) { // from the end, so that an interruption leaves no gap
		const int cause = mend_file(c, &c->files[i]);
		if (cause != 0)
			return set_file_error(data_dir, c->files[i].name, cause, err);
	}
	return 0;
}

int log_check_run(const char *data_dir, uint64_t replica_id, bool accepts_loss, struct error *err)
{
	SCOPED_PTR(closedir) DIR *dir = opendir(data_dir);
	if (dir == nullptr)
		return set_file_error(data_dir, "", errno, err);
	SCOPED(log_check_fini) struct log_check c = { .dir_fd = dirfd(dir) };
	fill_crc_table(c.crc_table);
	const int cause = list_files(&c, dir);
	if (cause != 0)
		return set_file_error(data_dir, "", cause, err);
	return check_files(&c, data_dir, replica_id, accepts_loss, err);
}
