#include "common/io/os/backup_dir.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "common/base/text.h"
#include "common/io/os/scoped.h"

#define TIME_FORMAT "%Y%m%dT%H%M%SZ"

void backup_list_fini(struct backup_list *list)
{
	memory_free(list->items);
	*list = (struct backup_list){};
}

int backup_list_append(struct backup_list *list, const struct kept_backup *b)
{
	struct kept_backup *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	list->items = items;
	items[list->n++] = *b;
	return 0;
}

const char *backup_kind_name(enum backup_kind kind)
{
	static const char *const names[BACKUP_KINDS] = { "periodic", "before-upgrade", "before-schema", "empty-site" };
	return names[kind];
}

const char *backup_name_format(const struct kept_backup *b, char buf[BACKUP_NAME_BYTES])
{
	char date[24] = "";
	struct tm fields;
	if (gmtime_r(&(time_t){ (time_t)b->time_s }, &fields) != nullptr)
		(void)strftime(date, sizeof date, TIME_FORMAT, &fields);
	text_format(buf, BACKUP_NAME_BYTES, "%s_%08" PRIx32 "_%s_%" PRIu32 "-vips_%s.ananta", date, b->site, b->release,
	            b->n_vips, backup_kind_name(b->kind));
	return buf;
}

bool backup_name_parse(const char *name, struct kept_backup *ret_backup)
{
	struct tm fields = {};
	struct kept_backup b = {};
	const char *rest = strptime(name, TIME_FORMAT, &fields);
	if (rest == nullptr ||
	    sscanf(rest, "_%8" SCNx32 "_%31[0-9A-Za-z.+~-]_%9" SCNu32, &b.site, b.release, &b.n_vips) != 3)
		return false;
	b.time_s = (uint64_t)timegm(&fields);
	for (; b.kind < BACKUP_KINDS; b.kind++) {
		if (strcmp(BACKUP_NAME_TEXT(&b), name) == 0) {
			*ret_backup = b;
			return true;
		}
	}
	return false;
}

static int compare_ages(const void *x, const void *y, void *now_s)
{
	const struct kept_backup *a = x;
	const struct kept_backup *b = y;
	const uint64_t ages[] = { *(uint64_t *)now_s - a->time_s, *(uint64_t *)now_s - b->time_s }; // the future wraps
	if (ages[0] != ages[1])
		return ages[0] < ages[1] ? -1 : 1;
	return (int)a->kind - (int)b->kind;
}

int backup_dir_list(const char *dir, uint64_t now_s, struct backup_list *list, struct error *err)
{
	const uint32_t first = list->n;
	SCOPED_PTR(closedir) DIR *entries = opendir(dir);
	if (entries == nullptr)
		return error_set(err, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "cannot read %s: %s", dir, strerror(errno));
	for (const struct dirent *entry; (entry = readdir(entries)) != nullptr;) {
		struct kept_backup b;
		struct stat file;
		if (!backup_name_parse(entry->d_name, &b) ||
		    fstatat(dirfd(entries), entry->d_name, &file, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(file.st_mode))
			continue;
		b.n_bytes = (uint64_t)file.st_size;
		if (backup_list_append(list, &b) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	if (list->n > first)
		qsort_r(list->items + first, list->n - first, sizeof *list->items, compare_ages, &now_s);
	return 0;
}
