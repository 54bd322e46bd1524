#include "manager/clients/cli/site/system.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/child.h"
#include "common/io/os/pod.h"
#include "common/io/os/scoped.h"
#include "common/tls/credentials.h"

#define DROP_IN_DIR "/etc/systemd/system/%s.service.d"
#define LOCK_PATH "/run/ananta-site.lock"

enum { OUTPUT_BYTES = 1 << 20, ASK_MS = 20000, RUN_MS = 620000 }; // a mux may drain for 10 minutes when it stops

int system_run(const char *const *argv, struct error *err)
{
	struct child_output out;
	const int code = child_run(argv, OUTPUT_BYTES, RUN_MS, &out, err);
	memory_free(out.text);
	if (code != 0 || out.status == 0)
		return code;
	if (out.complaint[0] == '\0')
		return error_set(err, ERR_IO, "%s has failed with exit code %d", argv[0], out.status);
	for (char *end; (end = strchr(out.complaint, '\n')) != nullptr;)
		*end = end[1] != '\0' ? ' ' : '\0';
	return error_set(err, ERR_IO, "%s", out.complaint);
}

char *system_ask(const char *const *argv)
{
	struct child_output out;
	if (child_run(argv, OUTPUT_BYTES, ASK_MS, &out, nullptr) == 0 && out.status == 0)
		return out.text;
	memory_free(out.text);
	return nullptr;
}

bool system_says(const char *const *argv, const char *text)
{
	SCOPED_MEMORY char *said = system_ask(argv);
	return said != nullptr && strstr(said, text) != nullptr;
}

int system_make_dir(const char *path, mode_t mode, struct error *err)
{
	char part[PATH_MAX];
	for (const char *end = path; *end != '\0';) {
		end = strchrnul(end + 1, '/');
		text_format(part, sizeof part, "%.*s", (int)(end - path), path);
		if (mkdir(part, *end == '\0' ? mode : 0755) != 0 && errno != EEXIST)
			return error_set(err, ERR_IO, "%s: %s", part, strerror(errno));
	}
	return 0;
}

bool system_is_used(const char *path)
{
	SCOPED_PTR(closedir) DIR *dir = opendir(path);
	if (dir == nullptr)
		return errno != ENOENT;
	for (const struct dirent *e; (e = readdir(dir)) != nullptr;)
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 && strcmp(e->d_name, "lost+found") != 0)
			return true;
	return false;
}

static int remove_at(int parent, const char *name, bool keeps_directory);

// Removes a directory's entries, and closes the descriptor. Returns 0 or an errno, as does remove_at.
static int empty_directory(int fd)
{
	SCOPED_PTR(closedir) DIR *dir = fdopendir(fd);
	int cause = 0;
	if (dir == nullptr) {
		cause = errno;
		close(fd);
		return cause;
	}
	for (const struct dirent *e; cause == 0 && (e = readdir(dir)) != nullptr;)
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
			cause = remove_at(fd, e->d_name, false);
	return cause;
}

// Removes a file or a tree. It uses descriptors, not paths, because the owner of a directory can replace it with a link
// at any time.
static int remove_at(int parent, const char *name, bool keeps_directory)
{
	const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	const int cause = fd >= 0 ? empty_directory(fd) : 0;
	if (cause != 0 || (fd >= 0 && keeps_directory))
		return cause;
	if (unlinkat(parent, name, fd >= 0 ? AT_REMOVEDIR : 0) == 0 || errno == ENOENT)
		return 0;
	return errno == EBUSY && parent == AT_FDCWD ? 0 : errno;
}

// In a pod, a directory is only emptied: other containers hide it behind a mount, which its removal would end.
int system_remove(const char *path, struct error *err)
{
	const int cause = remove_at(AT_FDCWD, path, pod_is_of_site());
	return cause == 0 ? 0 : error_set(err, ERR_IO, "%s: %s", path, strerror(cause));
}

int system_remove_all(const char *const *paths, struct error *err)
{
	for (; *paths != nullptr; paths++)
		TRY(system_remove(*paths, err));
	return 0;
}

bool system_has_drop_in(const char *unit, const char *file)
{
	char path[PATH_MAX];
	text_format(path, sizeof path, DROP_IN_DIR "/%s", unit, file);
	return system_is_used(path);
}

int system_write_drop_in(const char *unit, const char *file, const char *text, struct error *err)
{
	char dir[PATH_MAX];
	text_format(dir, sizeof dir, DROP_IN_DIR, unit);
	TRY(system_make_dir(dir, 0755, err));
	return credentials_write_text(dir, file, text, false, err);
}

int system_remove_drop_in(const char *unit, const char *file, struct error *err)
{
	char path[PATH_MAX];
	text_format(path, sizeof path, DROP_IN_DIR "/%s", unit, file);
	const int code = system_remove(path, err);
	*strrchr(path, '/') = '\0';
	(void)rmdir(path);
	return code;
}

int system_lock(struct error *err)
{
	const int fd = open(LOCK_PATH, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return error_set(err, ERR_IO, LOCK_PATH ": %s", strerror(errno));
	if (flock(fd, LOCK_EX | LOCK_NB) == 0)
		return 0;
	close(fd);
	return error_set(err, ERR_CONFLICT, "another `anantactl` is changing this machine; wait until it has finished");
}
