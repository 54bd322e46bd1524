#include "tests/pair/os/disk.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/text.h"

enum { ENTRIES_MAX = 256, PATH_BYTES = 160, OPEN_DIRECTORIES = 16 };

struct entry {
	char path[PATH_BYTES];
	char kept[32]; // a hard link, which keeps the inode
	struct stat facts;
	size_t n_bytes; // a hole may follow
	void *bytes;
};

struct disk_snapshot {
	uint32_t n;
	struct entry entries[ENTRIES_MAX]; // each directory before its content
};

// nftw passes no argument to its callback.
static struct disk_snapshot *saving;
static const struct disk_snapshot *restoring;
static bool is_present[ENTRIES_MAX];

static int save_entry(const char *path, const struct stat *facts, int type, struct FTW *where)
{
	static uint32_t n_kept;
	CHECK(saving->n < ENTRIES_MAX);
	struct entry *e = &saving->entries[saving->n++];
	CHECK(text_copy(e->path, sizeof e->path, path));
	e->facts = *facts;
	if (type != FTW_F)
		return 0;
	(void)text_format(e->kept, sizeof e->kept, "/kept-%u", n_kept++);
	unlink(e->kept); // of a child that has crashed
	CHECK(link(path, e->kept) == 0);
	const int fd = open(path, O_RDONLY);
	e->n_bytes = facts->st_blocks > 0 ? (size_t)lseek(fd, 0, SEEK_HOLE) : 0;
	CHECK(lseek(fd, (off_t)e->n_bytes, SEEK_DATA) < 0);
	e->bytes = malloc(e->n_bytes + 1);
	CHECK(pread(fd, e->bytes, e->n_bytes, 0) == (ssize_t)e->n_bytes);
	close(fd);
	return 0;
}

struct disk_snapshot *disk_save(const char *root)
{
	saving = calloc(1, sizeof *saving);
	CHECK(saving != NULL && nftw(root, save_entry, OPEN_DIRECTORIES, FTW_PHYS) == 0);
	return saving;
}

static int remove_if_new(const char *path, const struct stat *facts, int type, struct FTW *where)
{
	for (uint32_t i = 0; restoring != NULL && i < restoring->n; i++) {
		const struct entry *e = &restoring->entries[i];
		if (strcmp(e->path, path) != 0 || (type == FTW_F && e->facts.st_ino != facts->st_ino))
			continue;
		is_present[i] = true;
		return 0;
	}
	return remove(path);
}

static void restore_content(const struct entry *e)
{
	const int fd = open(e->kept, O_WRONLY);
	CHECK(write(fd, e->bytes, e->n_bytes) == (ssize_t)e->n_bytes);
	CHECK(ftruncate(fd, (off_t)e->n_bytes) == 0 && ftruncate(fd, e->facts.st_size) == 0);
	CHECK(futimens(fd, (struct timespec[]){ e->facts.st_atim, e->facts.st_mtim }) == 0);
	close(fd);
}

void disk_restore(const struct disk_snapshot *s)
{
	restoring = s;
	memset(is_present, 0, sizeof is_present);
	CHECK(nftw(s->entries[0].path, remove_if_new, OPEN_DIRECTORIES, FTW_PHYS | FTW_DEPTH) == 0);
	for (uint32_t i = 0; i < s->n; i++) {
		const struct entry *e = &s->entries[i];
		if (S_ISDIR(e->facts.st_mode)) {
			CHECK(is_present[i] || mkdir(e->path, e->facts.st_mode) == 0);
		} else {
			CHECK(is_present[i] || link(e->kept, e->path) == 0);
			restore_content(e);
		}
	}
}

void disk_discard(struct disk_snapshot *s)
{
	for (struct entry *e = s->entries; e < s->entries + s->n; e++) {
		unlink(e->kept);
		free(e->bytes);
	}
	free(s);
}

void disk_make_directory(const char *path)
{
	char part[PATH_BYTES];
	for (const char *end = path; *end != '\0';) {
		end = strchrnul(end + 1, '/');
		(void)text_format(part, sizeof part, "%.*s", (int)(end - path), path);
		mkdir(part, 0755);
	}
}

void disk_remove(const char *path)
{
	restoring = NULL;
	nftw(path, remove_if_new, OPEN_DIRECTORIES, FTW_PHYS | FTW_DEPTH);
}
