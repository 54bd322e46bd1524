#include "manager/raft/data_dir.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/new_file.h"

static int make_one(const char *path, struct error *err)
{
	if (mkdir(path, 0700) == 0 || errno == EEXIST)
		return 0;
	return error_set(err, ERR_IO, "data_dir: cannot make %s: %s", path, strerror(errno));
}

static int make_with_parents(const char *path, struct error *err)
{
	char part[PATH_MAX];
	if (!text_copy(part, sizeof part, path))
		return error_set(err, ERR_INVALID, "data_dir: the path is too long");
	for (char *slash = strchr(part + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		if (make_one(part, err) != 0)
			return ERR_IO;
		*slash = '/';
	}
	return make_one(part, err);
}

// The file holds the number of the replica whose directory this is.
static int check_owner(int fd, const char *path, uint64_t replica_id, struct error *err)
{
	char text[32] = "";
	uint64_t owner = 0;
	ssize_t n = pread(fd, text, sizeof text - 1, 0);
	if (n < 0)
		return error_set(err, ERR_IO, "data_dir: cannot read %s: %s", path, strerror(errno));
	if (n > 0) {
		text[strcspn(text, "\n")] = '\0';
		if (text_parse_u64(text, 1, UINT64_MAX, &owner) && owner != replica_id)
			return error_set(err, ERR_CONFLICT, "data_dir: belongs to replica %llu, not to %llu; give each its own",
			                 (unsigned long long)owner, (unsigned long long)replica_id);
		return 0;
	}
	(void)text_format(text, sizeof text, "%llu\n", (unsigned long long)replica_id);
	n = (ssize_t)strlen(text);
	if (pwrite(fd, text, (size_t)n, 0) != n || fsync(fd) != 0)
		return error_set(err, ERR_IO, "data_dir: cannot write %s: %s", path, strerror(errno));
	return 0;
}

int data_dir_open(const char *path, uint64_t replica_id, int *ret_lock_fd, struct error *err)
{
	char file[PATH_MAX];
	int code = make_with_parents(path, err);
	if (code != 0)
		return code;
	if (!text_format(file, sizeof file, "%s/replica", path))
		return error_set(err, ERR_INVALID, "data_dir: the path is too long");
	int fd = open(file, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return error_set(err, ERR_IO, "data_dir: cannot open %s: %s", file, strerror(errno));
	if (flock(fd, LOCK_EX | LOCK_NB) != 0)
		code = error_set(err, ERR_CONFLICT, "data_dir: another process runs on %s", path);
	else
		code = check_owner(fd, file, replica_id, err);
	if (code != 0) {
		close(fd);
		return code;
	}
	*ret_lock_fd = fd;
	return 0;
}

// The log's first file; there are two, written in turn.
bool data_dir_is_empty(const char *path)
{
	return !data_dir_has_note(path, "metadata1") && !data_dir_has_note(path, "metadata2");
}

// Each metadata file has four words: format, version, term, vote. A version is written to one of them while the other one stands.
uint64_t data_dir_term(const char *path)
{
	uint64_t term = 0;
	for (int i = 1; i <= 2; i++) {
		char file[PATH_MAX];
		uint64_t words[4] = { 0 };
		int fd = text_format(file, sizeof file, "%s/metadata%d", path, i) ? open(file, O_RDONLY | O_CLOEXEC) : -1;
		if (fd >= 0 && read(fd, words, sizeof words) == sizeof words && le64toh(words[2]) > term)
			term = le64toh(words[2]);
		data_dir_close(fd);
	}
	return term;
}

int data_dir_note(const char *path, const char *name, struct error *err)
{
	char file[PATH_MAX];
	int code = make_with_parents(path, err);
	if (code != 0)
		return code;
	if (!text_format(file, sizeof file, "%s/%s", path, name))
		return error_set(err, ERR_INVALID, "data_dir: the path is too long");
	int fd = open(file, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	int dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 || dir_fd < 0 || fsync(fd) != 0 || fsync(dir_fd) != 0)
		code = error_set(err, ERR_IO, "data_dir: cannot write %s: %s", file, strerror(errno));
	data_dir_close(fd);
	data_dir_close(dir_fd);
	return code;
}

bool data_dir_has_note(const char *path, const char *name)
{
	char file[PATH_MAX];
	return text_format(file, sizeof file, "%s/%s", path, name) && access(file, F_OK) == 0;
}

static int sync_dir(const char *path, struct error *err)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int code = 0;
	if (fd < 0 || fsync(fd) != 0)
		code = error_set(err, ERR_IO, "data_dir: cannot write %s: %s", path, strerror(errno));
	data_dir_close(fd);
	return code;
}

int data_dir_forget(const char *path, const char *name, struct error *err)
{
	char file[PATH_MAX];
	if (!data_dir_has_note(path, name))
		return 0;
	if (!text_format(file, sizeof file, "%s/%s", path, name) || unlink(file) != 0)
		return error_set(err, ERR_IO, "data_dir: cannot remove %s/%s: %s", path, name, strerror(errno));
	return sync_dir(path, err);
}

int data_dir_write(const char *path, const char *name, const struct iovec *parts, int n_parts, struct error *err)
{
	char file[PATH_MAX];
	char new_file[PATH_MAX];
	if (!text_format(file, sizeof file, "%s/%s", path, name) || !text_format(new_file, sizeof new_file, "%s.new", file))
		return error_set(err, ERR_INVALID, "data_dir: the path is too long");
	const int fd = new_file_create(new_file, 0600);
	bool ok = fd >= 0;
	for (int i = 0; ok && i < n_parts; i++)
		ok = new_file_write(fd, parts[i].iov_base, parts[i].iov_len);
	if (ok && fsync(fd) == 0 && rename(new_file, file) == 0) {
		close(fd);
		return sync_dir(path, err);
	}
	error_set(err, ERR_IO, "data_dir: cannot write %s: %s", file, strerror(errno));
	data_dir_close(fd);
	(void)unlink(new_file);
	return ERR_IO;
}

uint64_t data_dir_free_bytes(const char *path)
{
	struct statvfs disk;
	return statvfs(path, &disk) == 0 && disk.f_blocks > 0 ? (uint64_t)disk.f_bavail * disk.f_frsize : UINT64_MAX;
}

// The library's files: metadata1, metadata2, open-N, FIRST-LAST, snapshot-...
static bool is_of_log(const char *name)
{
	return strncmp(name, "metadata", 8) == 0 || strncmp(name, "open-", 5) == 0 || strncmp(name, "snapshot-", 9) == 0 ||
	       (name[0] >= '0' && name[0] <= '9');
}

int data_dir_clear(const char *path, struct error *err)
{
	DIR *dir = opendir(path);
	int code = 0;
	if (dir == NULL)
		return error_set(err, ERR_IO, "data_dir: cannot read %s: %s", path, strerror(errno));
	for (const struct dirent *entry; code == 0 && (entry = readdir(dir)) != NULL;)
		if (is_of_log(entry->d_name) && unlinkat(dirfd(dir), entry->d_name, 0) != 0)
			code = error_set(err, ERR_IO, "data_dir: cannot remove %s/%s: %s", path, entry->d_name, strerror(errno));
	closedir(dir);
	return code != 0 ? code : sync_dir(path, err);
}

void data_dir_close(int lock_fd)
{
	if (lock_fd >= 0)
		close(lock_fd);
}
