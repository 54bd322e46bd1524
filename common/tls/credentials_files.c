#include "common/tls/credentials_files.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/base/unicode.h"

#define FILE_MAX_BYTES (256 * 1024)
#define PATH_BYTES 1024
#define READS_MAX 100 // of files whose key changes during each read
#define NEXT_CERTIFICATE "tls.crt.next"
#define NEXT_KEY "tls.key.next"

const char *const credentials_file_names[CREDENTIALS_FILES] = { "ca.crt", "tls.crt", "tls.key" };

static bool mark_equal(const struct credentials_mark *a, const struct credentials_mark *b)
{
	return a->inode == b->inode && a->size == b->size && a->changed.tv_sec == b->changed.tv_sec &&
	       a->changed.tv_nsec == b->changed.tv_nsec;
}

static struct credentials_mark mark_of(const struct stat *s)
{
	return (struct credentials_mark){ .inode = s->st_ino, .size = s->st_size, .changed = s->st_ctim };
}

static int name_file(const char *dir, const char *name, char *path, struct error *err)
{
	if (text_format(path, PATH_BYTES, "%s/%s", dir, name))
		return 0;
	return error_set(err, ERR_INVALID, "%.80s...: the path is too long", dir);
}

// Opens the target of the link `link_fd`, which lies in `dir`, unless the link's owner may not read it.
static int open_target(const char *dir, int link_fd)
{
	char target[PATH_BYTES] = "";
	char path[2 * PATH_BYTES];
	struct stat link;
	struct stat file;
	if (fstat(link_fd, &link) != 0 || readlinkat(link_fd, "", target, sizeof target - 1) < 0)
		return -1;
	text_format(path, sizeof path, "%s/%s", target[0] == '/' ? "" : dir, target);
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || link.st_uid == 0)
		return fd;
	if (fstat(fd, &file) == 0 && (file.st_uid == link.st_uid || (file.st_mode & S_IROTH) != 0))
		return fd;
	close(fd);
	errno = EACCES;
	return -1;
}

// Root copies these files, and a service's user owns their directory. That user must not be able to obtain a secret by
// planting a symbolic link there.
static int open_to_read(const char *dir, const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | (geteuid() == 0 ? O_NOFOLLOW : 0));
	if (fd >= 0 || errno != ELOOP)
		return fd;
	const int link_fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (link_fd < 0)
		return -1;
	const int target_fd = open_target(dir, link_fd);
	close(link_fd);
	return target_fd;
}

static int read_text(const char *dir, const char *name, char **ret_text, size_t *ret_n,
                     struct credentials_mark *ret_mark, struct error *err)
{
	char path[PATH_BYTES];
	struct stat s;
	TRY(name_file(dir, name, path, err));
	const int fd = open_to_read(dir, path);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
	if (fstat(fd, &s) != 0 || s.st_size > FILE_MAX_BYTES) {
		close(fd);
		return error_set(err, ERR_IO, "%s: %s", path, strerror(EFBIG));
	}
	SCOPED_MEMORY char *text = memory_array((size_t)s.st_size + 1, 1);
	const ssize_t n = text != nullptr ? read(fd, text, (size_t)s.st_size) : 0;
	close(fd);
	if (text == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (n < 0)
		return error_set(err, ERR_IO, "%s: %s", path, strerror(EIO));
	const size_t n_text = unicode_remove_bom(text, (size_t)n);
	// If only the end of a file is unreadable, its first certificates still work, and certificate_check_file warns.
	if (strlen(text) < n_text && strstr(text, "-----BEGIN ") == nullptr)
		return error_set(err, ERR_INVALID, "%s: is UTF-16 or binary; save the file as UTF-8, in the PEM format", path);
	*ret_text = TAKE(text);
	*ret_n = n_text;
	*ret_mark = mark_of(&s);
	return 0;
}

int credentials_read_text(const char *dir, const char *name, char **ret_text, struct error *err)
{
	struct credentials_mark mark;
	size_t n;
	return read_text(dir, name, ret_text, &n, &mark, err);
}

bool credentials_find_ignored(const char *dir, struct error *ret_warning)
{
	for (int i = CREDENTIALS_FILE_AUTHORITIES; i <= CREDENTIALS_FILE_CERTIFICATE; i++) {
		struct credentials_mark mark;
		struct certificate first;
		SCOPED_MEMORY char *text = nullptr;
		size_t n = 0;
		if (read_text(dir, credentials_file_names[i], &text, &n, &mark, nullptr) != 0)
			continue;
		if (certificate_check_file(text, n, ret_warning) != 0 && certificate_parse(text, &first, nullptr) == 0) {
			(void)error_prefix(ret_warning, "%s/%s: ", dir, credentials_file_names[i]);
			return true;
		}
	}
	return false;
}

static bool has_file(const char *dir, const char *name)
{
	char path[PATH_BYTES];
	return name_file(dir, name, path, nullptr) == 0 && stat(path, &(struct stat){}) == 0;
}

static void read_file(const char *dir, int file, struct credentials_file *files)
{
	struct credentials_file *f = &files[file];
	struct error why = {};
	size_t n;
	*f = (struct credentials_file){ .text = nullptr };
	const int code = read_text(dir, credentials_file_names[file], &f->text, &n, &f->mark, &why);
	if (code != 0)
		error_set(&f->error, (enum error_code)code, "%s%s", why.text,
		          code == ERR_IO ? "; `anantactl pki issue` makes certificates" : "");
}

// Between the two renames of credentials_replace_files, the certificate for tls.key is in tls.crt.next. That file is
// read first, because it may be renamed to tls.crt at any time.
static void read_certificate(const char *dir, struct credentials_file *files)
{
	SCOPED_MEMORY char *next = nullptr;
	const bool is_between =
		credentials_read_text(dir, NEXT_CERTIFICATE, &next, nullptr) == 0 && !has_file(dir, NEXT_KEY);
	read_file(dir, CREDENTIALS_FILE_CERTIFICATE, files);
	if (is_between) {
		memory_free(files[CREDENTIALS_FILE_CERTIFICATE].text);
		files[CREDENTIALS_FILE_CERTIFICATE].text = TAKE(next);
	}
}

void credentials_read_files(const char *dir, struct credentials_file ret_files[CREDENTIALS_FILES])
{
	const struct credentials_file *key = &ret_files[CREDENTIALS_FILE_KEY];
	for (int n = 1;; n++) {
		read_file(dir, CREDENTIALS_FILE_KEY, ret_files);
		read_certificate(dir, ret_files);
		read_file(dir, CREDENTIALS_FILE_AUTHORITIES, ret_files);
		if (key->text == nullptr || n == READS_MAX ||
		    !credentials_file_has_changed(dir, CREDENTIALS_FILE_KEY, &key->mark))
			return;
		credentials_free_files(ret_files);
	}
}

void credentials_free_files(struct credentials_file files[CREDENTIALS_FILES])
{
	for (int i = 0; i < CREDENTIALS_FILES; i++) {
		if (files[i].text != nullptr)
			OPENSSL_cleanse(files[i].text, strlen(files[i].text));
		memory_free(files[i].text);
	}
}

bool credentials_file_has_changed(const char *dir, int file, const struct credentials_mark *mark)
{
	char path[PATH_BYTES];
	struct stat s;
	struct credentials_mark now = {};
	if (name_file(dir, credentials_file_names[file], path, nullptr) == 0 && stat(path, &s) == 0)
		now = mark_of(&s);
	return !mark_equal(&now, mark);
}

// ---- writing ----

// Renames a file, and returns only when the new name is on the disk.
static int rename_durably(const char *dir, const char *from, const char *to, struct error *err)
{
	const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int code = fd >= 0 && renameat(fd, from, fd, to) == 0 && fsync(fd) == 0
	                     ? 0
	                     : error_set(err, ERR_IO, "%s/%s: %s", dir, to, strerror(errno));
	if (fd >= 0)
		close(fd);
	return code;
}

int credentials_write_text(const char *dir, const char *name, const char *text, bool is_secret, struct error *err)
{
	char new_name[NAME_BYTES];
	char path[PATH_BYTES];
	text_format(new_name, sizeof new_name, "%s.new", name);
	TRY(name_file(dir, new_name, path, err));
	(void)unlink(path);
	const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, is_secret ? 0600 : 0644);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s/%s: %s", dir, name, strerror(errno));
	const size_t n = strlen(text);
	errno = ENOSPC; // a short write sets no errno
	const bool is_written = write(fd, text, n) == (ssize_t)n && fsync(fd) == 0;
	const int code = is_written ? 0 : error_set(err, ERR_IO, "%s/%s: %s", dir, name, strerror(errno));
	close(fd);
	return code != 0 ? code : rename_durably(dir, new_name, name, err);
}

// While tls.key.next exists, the old pair is in place. Once that file has been renamed, tls.crt.next is known to be
// complete.
int credentials_replace_files(const char *dir, const char *chain, const char *key, struct error *err)
{
	TRY(credentials_write_text(dir, NEXT_KEY, key, true, err));
	TRY(credentials_write_text(dir, NEXT_CERTIFICATE, chain, false, err));
	TRY(rename_durably(dir, NEXT_KEY, credentials_file_names[CREDENTIALS_FILE_KEY], err));
	return rename_durably(dir, NEXT_CERTIFICATE, credentials_file_names[CREDENTIALS_FILE_CERTIFICATE], err);
}

void credentials_finish_replacing(const char *dir)
{
	if (has_file(dir, NEXT_CERTIFICATE) && !has_file(dir, NEXT_KEY))
		(void)rename_durably(dir, NEXT_CERTIFICATE, credentials_file_names[CREDENTIALS_FILE_CERTIFICATE], nullptr);
}
