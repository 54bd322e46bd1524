#include "common/io/os/input_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/unicode.h"

#define FIRST_BYTES 65536 // of a pipe

const char *input_file_name(const char *path)
{
	return strcmp(path, "-") == 0 ? "standard input" : path;
}

static int too_large(size_t max_bytes, struct error *err)
{
	return error_set(err, ERR_LIMIT, "larger than %zu MiB, the limit for a file", max_bytes >> 20);
}

// Reads the descriptor to its end. The caller frees *bytes, also after a failure.
static int read_all(int fd, size_t max_bytes, char **bytes, size_t *n, struct error *err)
{
	struct stat info;
	const bool has_size = fstat(fd, &info) == 0 && S_ISREG(info.st_mode) && info.st_size > 0;
	if (has_size && (size_t)info.st_size > max_bytes)
		return too_large(max_bytes, err);
	for (size_t capacity = 0; *n <= max_bytes;) {
		if (*n == capacity) {
			const size_t first = has_size ? (size_t)info.st_size + 1 : FIRST_BYTES;
			capacity = capacity == 0 ? first : capacity * 2;
			capacity = capacity <= max_bytes ? capacity : max_bytes + 1;
			char *bigger = memory_resize(*bytes, capacity + 1, 1);
			if (bigger == nullptr)
				return error_set(err, ERR_NO_MEMORY, "out of memory");
			*bytes = bigger;
		}
		const ssize_t got = read(fd, *bytes + *n, capacity - *n);
		if (got < 0 && errno != EINTR)
			return error_set(err, ERR_IO, "cannot be read: %s", strerror(errno));
		*n += got > 0 ? (size_t)got : 0;
		(*bytes)[*n] = '\0';
		if (got == 0)
			return 0;
	}
	return too_large(max_bytes, err);
}

int input_file_read(const char *path, size_t max_bytes, char **ret_bytes, size_t *ret_n, struct error *err)
{
	const bool is_stdin = strcmp(path, "-") == 0;
	const int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
	SCOPED_MEMORY char *bytes = nullptr;
	size_t n = 0;
	int code = read_all(fd, max_bytes, &bytes, &n, err);
	if (!is_stdin)
		close(fd);
	if (code != 0) {
		(void)error_prefix(err, "%s: ", input_file_name(path));
		return code;
	}
	*ret_bytes = TAKE(bytes);
	*ret_n = n;
	return 0;
}

static int read_text(const char *path, size_t max_bytes, bool allows_utf16, char **ret_text, size_t *ret_n,
                     struct error *err)
{
	SCOPED_MEMORY char *text = nullptr;
	size_t n = 0;
	const int code = input_file_read(path, max_bytes, &text, &n, err);
	if (text == nullptr)
		return code;
	n = unicode_remove_bom(text, n);
	const char *problem = nullptr;
	if (strspn(text, " \t\r\n") == n)
		problem = "is empty";
	else if (!allows_utf16 && strlen(text) < n)
		problem = "is UTF-16 or binary; save the file as UTF-8";
	if (problem != nullptr) {
		error_set(err, ERR_INVALID, "%s: %s", input_file_name(path), problem);
		return ERR_INVALID;
	}
	*ret_text = TAKE(text);
	*ret_n = n;
	return 0;
}

int input_file_read_text(const char *path, size_t max_bytes, char **ret_text, size_t *ret_n, struct error *err)
{
	return read_text(path, max_bytes, false, ret_text, ret_n, err);
}

int input_file_read_document(const char *path, size_t max_bytes, char **ret_text, size_t *ret_n, struct error *err)
{
	return read_text(path, max_bytes, true, ret_text, ret_n, err);
}
