#include "common/io/os/trusted_path.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/base/text.h"

enum { LINKS_MAX = 40 }; // as in the kernel

static bool is_trusted(const struct stat *file)
{
	return file->st_uid == 0 || file->st_uid == geteuid();
}

// In a sticky directory such as /tmp, others cannot replace an entry. But they can link or move somebody's file to a
// name that is free, which they cannot do with a directory.
static int check_directory(const char *passed, bool leads_to_own_directory, struct error *err)
{
	const char *dir = passed[0] != '\0' ? passed : "/";
	struct stat file;
	if (stat(dir, &file) != 0)
		return error_set(err, ERR_IO, "%s: %s", dir, strerror(errno));
	if (!is_trusted(&file))
		return error_set(err, ERR_DENIED, "another user owns %s", dir);
	const bool is_protected = (file.st_mode & S_ISVTX) != 0 && leads_to_own_directory;
	if ((file.st_mode & (S_IWGRP | S_IWOTH)) != 0 && !is_protected) // with an ACL, the group's bits are its mask
		return error_set(err, ERR_DENIED, "others may write %s", dir);
	return 0;
}

// Walks the path from the top, so nobody else can change the part that was already checked. That part, `passed`, has no
// symbolic links.
int trusted_path_check(const char *path, struct error *err)
{
	char passed[PATH_MAX] = ".";
	char rest[PATH_MAX];
	char next[PATH_MAX];
	struct stat entry;
	bool fits = text_copy(rest, sizeof rest, path);
	for (int n_links = 0; fits && n_links <= LINKS_MAX;) {
		if (rest[0] == '/')
			passed[0] = '\0';
		const char *name = rest + strspn(rest, "/");
		const char *end = strchrnul(name, '/');
		if (!text_format(next, sizeof next, "%s/%.*s", passed, (int)(end - name), name))
			break;
		const int cause = lstat(next, &entry) == 0 ? 0 : errno;
		const bool is_own_directory = cause == 0 && *end != '\0' && S_ISDIR(entry.st_mode) && is_trusted(&entry);
		TRY(check_directory(passed, is_own_directory, err));
		if (cause != 0)
			return error_set(err, ERR_IO, "%s: %s", next, strerror(cause));
		end += strspn(end, "/");
		if (S_ISLNK(entry.st_mode)) {
			char target[PATH_MAX] = "";
			if (readlink(next, target, sizeof target - 1) < 0)
				return error_set(err, ERR_IO, "%s: %s", next, strerror(errno));
			fits = text_format(next, sizeof next, "%s/%s", target, end) && text_copy(rest, sizeof rest, next);
			n_links++;
		} else if (*end == '\0') {
			return 0;
		} else {
			memmove(rest, end, strlen(end) + 1);
			memcpy(passed, next, sizeof passed);
		}
	}
	return error_set(err, ERR_IO, "%.80s: too long, or too many links", path);
}
