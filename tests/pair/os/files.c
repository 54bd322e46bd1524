#include "tests/pair/os/files.h"

#include <err.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "tests/pair/os/interpose.h"

#define OWN_DESCRIPTORS "/proc/self/fd/"
#define ON_SERVER(path) prefix_path(path, (char[PATH_BYTES]){ 0 })

enum { PATH_BYTES = 256, ALLOCATED_BYTES_MAX = 4096 };

static const struct process *owners[FIRST_DESCRIPTOR];

void files_isolate(void)
{
	if (unshare(CLONE_NEWNS | CLONE_NEWNET) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0)
		err(2, "cannot create namespaces");
	if (mount("tmpfs", "/tmp", "tmpfs", 0, "size=4g") != 0 || chroot("/tmp") != 0 || chdir("/") != 0)
		err(2, "cannot mount the servers' disks");
}

// ---- Descriptors ----

static int note_owner(int fd)
{
	CHECK(fd < FIRST_DESCRIPTOR);
	if (fd >= 0)
		owners[fd] = current_process;
	return fd;
}

int files_close(int fd)
{
	if (fd >= 0)
		owners[fd] = NULL;
	return REAL(close)(fd);
}

INTERPOSE(FILE *, fdopen, int fd, const char *mode)
{
	owners[fd] = NULL; // fclose does not call our close
	return REAL(fdopen)(fd, mode);
}

void files_close_all(const struct process *p)
{
	for (int fd = 0; fd < FIRST_DESCRIPTOR; fd++)
		if (owners[fd] == p)
			files_close(fd);
}

void files_save_offsets(struct file_offsets *offsets)
{
	for (int fd = 0; fd < FIRST_DESCRIPTOR; fd++)
		if (owners[fd] != NULL)
			offsets->of[fd] = lseek(fd, 0, SEEK_CUR);
}

void files_restore_offsets(const struct file_offsets *offsets)
{
	for (int fd = 0; fd < FIRST_DESCRIPTOR; fd++)
		if (owners[fd] != NULL)
			lseek(fd, offsets->of[fd], SEEK_SET);
}

// Raft's segments then grow as they are written, which keeps the disks small.
INTERPOSE(int, posix_fallocate, int fd, off_t offset, off_t n)
{
	return REAL(posix_fallocate)(fd, offset, MIN(n, ALLOCATED_BYTES_MAX));
}

// A fork must copy the agent's flow table and its counters, so they stay in private memory. Only a boot restarts an
// agent.
INTERPOSE(void *, mmap, void *at, size_t n, int protection, int flags, int fd, off_t offset)
{
	if (flags == (MAP_SHARED | MAP_FIXED))
		return at;
	if (flags == MAP_SHARED && current_process != NULL && (protection & PROT_WRITE) != 0)
		return REAL(mmap)(at, n, protection, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	return REAL(mmap)(at, n, protection, flags, fd, offset);
}

// ---- Paths ----

static const char *prefix_path(const char *path, char *buf)
{
	if (current_process == NULL || path[0] != '/')
		return path;
	CHECK(text_format(buf, PATH_BYTES, "/%s%s", current_process->server->name, path));
	return buf;
}

INTERPOSE(int, open, const char *path, int flags, mode_t mode)
{
	return note_owner(REAL(open)(ON_SERVER(path), flags, mode));
}
INTERPOSE_ALIAS(open64, open);
INTERPOSE_ALIAS(__open_2, open);
INTERPOSE_ALIAS(__open64_2, open);

INTERPOSE(int, faccessat, int dir, const char *path, int mode, int flags)
{
	return REAL(faccessat)(dir, ON_SERVER(path), mode, flags);
}

INTERPOSE(int, rename, const char *from, const char *to)
{
	return REAL(rename)(ON_SERVER(from), ON_SERVER(to));
}

INTERPOSE(int, linkat, int from_dir, const char *from, int to_dir, const char *to, int flags)
{
	const size_t n = strlen(OWN_DESCRIPTORS);
	if (strncmp(from, OWN_DESCRIPTORS, n) == 0)
		return REAL(linkat)((int)strtol(from + n, NULL, 10), "", to_dir, ON_SERVER(to), AT_EMPTY_PATH);
	return REAL(linkat)(from_dir, ON_SERVER(from), to_dir, ON_SERVER(to), flags);
}

// For a function whose first argument is a path. Up to three more stay in their registers.
#define WITH_PATH(name)                                                             \
	INTERPOSE(long, name, const char *path, long a, long b, long c)                 \
	{                                                                               \
		return ((typeof(os_##name) *)(void *)REAL(name))(ON_SERVER(path), a, b, c); \
	}                                                                               \
	typeof(os_##name) os_##name

WITH_PATH(access);
WITH_PATH(chmod);
WITH_PATH(chown);
WITH_PATH(fopen);
WITH_PATH(fopen64);
WITH_PATH(lstat);
WITH_PATH(mkdir);
WITH_PATH(opendir);
WITH_PATH(rmdir);
WITH_PATH(scandir);
WITH_PATH(scandir64);
WITH_PATH(stat);
WITH_PATH(stat64);
WITH_PATH(statvfs);
WITH_PATH(truncate);
WITH_PATH(unlink);
