#include "manager/clients/cli/bundle/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/base/unicode.h"
#include "common/io/os/scoped.h"
#include "manager/clients/cli/bundle/secrets.h"

enum { BLOCK_BYTES = 512, CONTENTS_BYTES = 1 << 20 }; // room is kept for contents.json

struct tar_header {
	char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type, link[100];
	char magic[6], version[2], user[32], group[32], major[8], minor[8], directory[155], padding[12];
};
static_assert(sizeof(struct tar_header) == BLOCK_BYTES, "a header is a block");

static const char zeros[2 * BLOCK_BYTES];

static void put_bytes(struct archive *a, const void *bytes, size_t n)
{
	if (gzfwrite(bytes, 1, n, a->file) != n && a->write_errno == 0)
		a->write_errno = errno;
	a->n_bytes += n;
}

int archive_open(struct archive *a, const char *path, struct error *err)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0 && errno == EEXIST)
		return error_set(err, ERR_CONFLICT, "%s already exists; choose another name", path);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
	const char *extension = strrchr(path, '.');
	const bool is_gzip = extension != nullptr && (strcmp(extension, ".gz") == 0 || strcmp(extension, ".tgz") == 0);
	gzFile file = gzdopen(fd, is_gzip ? "w" : "wT");
	if (file == nullptr) {
		close(fd);
		return error_set(err, ERR_IO, "out of memory");
	}
	*a = (struct archive){ .file = file, .secrets = json_object(), .files = json_array(), .missing = json_array() };
	return 0;
}

static void put_file(struct archive *a, const char *name, const char *text, size_t n)
{
	struct tar_header h = { .mode = "0000600",
		                    .uid = "0000000",
		                    .gid = "0000000",
		                    .type = '0',
		                    .magic = "ustar",
		                    .version = { '0', '0' },
		                    .directory = "ananta-report" };
	unsigned sum = 0;
	text_format(h.name, sizeof h.name, "%s", name);
	text_format(h.size, sizeof h.size, "%011zo", n);
	text_format(h.mtime, sizeof h.mtime, "%011llo", (unsigned long long)time(nullptr));
	memset(h.checksum, ' ', sizeof h.checksum);
	for (size_t i = 0; i < sizeof h; i++)
		sum += ((const unsigned char *)&h)[i];
	text_format(h.checksum, sizeof h.checksum, "%06o", sum);
	put_bytes(a, &h, sizeof h);
	put_bytes(a, text, n);
	put_bytes(a, zeros, -n % BLOCK_BYTES);
}

// Returns a copy that the caller releases with free, or NULL if out of memory.
static char *copy_without_secrets(const struct archive *a, const char *text, size_t *ret_n)
{
	char *clean = nullptr;
	FILE *out = open_memstream(&clean, ret_n);
	if (out == nullptr)
		return nullptr;
	secrets_write_redacted(a->secrets, text, out);
	fclose(out);
	return clean;
}

void archive_note_missing(struct archive *a, const char *name, const char *reason)
{
	char shown[ERROR_TEXT_BYTES] = "out of memory";
	size_t n;
	SCOPED_PTR(free) char *clean = copy_without_secrets(a, reason, &n);
	if (clean != nullptr) {
		clean[strcspn(clean, "\n")] = '\0';
		unicode_escape(clean, shown, sizeof shown);
	}
	json_array_append_new(a->missing, json_pack("{s:s, s:s}", "name", name, "reason", shown));
}

void archive_add(struct archive *a, const char *name, const char *text)
{
	size_t n;
	SCOPED_PTR(free) char *clean = copy_without_secrets(a, text, &n);
	if (clean == nullptr || a->n_bytes + n > ARCHIVE_BYTES_MAX - CONTENTS_BYTES) {
		archive_note_missing(a, name, clean == nullptr ? "out of memory" : "the archive is full");
		return;
	}
	put_file(a, name, clean, n);
	json_array_append_new(a->files, json_pack("{s:s, s:I}", "name", name, "bytes", (json_int_t)n));
}

int archive_close(struct archive *a, struct error *err)
{
	json_auto_t *contents = json_pack("{s:O, s:O}", "files", a->files, "missing", a->missing);
	SCOPED_PTR(free) char *text = json_dumps(contents, JSON_INDENT(2));
	if (text != nullptr)
		put_file(a, "contents.json", text, strlen(text));
	put_bytes(a, zeros, sizeof zeros);
	if (gzflush(a->file, Z_FINISH) != Z_OK && a->write_errno == 0)
		a->write_errno = errno;
	a->n_bytes = (size_t)gzoffset(a->file);
	if (gzclose(a->file) != Z_OK && a->write_errno == 0)
		a->write_errno = errno;
	return a->write_errno == 0 ? 0 : error_set(err, ERR_IO, "cannot write the archive: %s", strerror(a->write_errno));
}

void archive_fini(struct archive *a)
{
	json_decref(a->secrets);
	json_decref(a->files);
	json_decref(a->missing);
}
