#include "manager/cli/bundle/archive.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/base/unicode.h"
#include "manager/cli/bundle/secrets.h"

enum { BLOCK_BYTES = 512, CONTENTS_BYTES = 1 << 20 }; // room is kept for contents.json

struct tar_header {
	char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type, link[100];
	char magic[6], version[2], user[32], group[32], major[8], minor[8], directory[155], padding[12];
};
_Static_assert(sizeof(struct tar_header) == BLOCK_BYTES, "a header is a block");

static const char zeros[2 * BLOCK_BYTES];
static const uint8_t gzip_header[10] = { 0x1f, 0x8b, 8, [9] = 3 }; // deflate, Unix

static void write_bytes(struct archive *a, const void *bytes, size_t n)
{
	if (fwrite(bytes, 1, n, a->file) != n && a->write_errno == 0)
		a->write_errno = errno;
	a->n_bytes += n;
}

// RFC 1951 section 3.2.4. An empty block is the last.
static void write_stored_block(struct archive *a, const uint8_t *bytes, uint16_t n)
{
	const uint16_t lengths[] = { htole16(n), htole16((uint16_t)~n) };
	uint32_t crc = ~a->crc;
	write_bytes(a, &(uint8_t){ n == 0 }, 1);
	write_bytes(a, lengths, sizeof lengths);
	write_bytes(a, bytes, n);
	for (uint32_t i = 0; i < n; i++) {
		crc ^= bytes[i];
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (crc & 1) * 0xedb88320;
	}
	a->crc = ~crc;
	a->n_tar_bytes += n;
}

static void put(struct archive *a, const void *bytes, size_t n)
{
	if (!a->is_gzip)
		write_bytes(a, bytes, n);
	for (size_t at = 0; a->is_gzip && at < n; at += UINT16_MAX)
		write_stored_block(a, (const uint8_t *)bytes + at, (uint16_t)(n - at < UINT16_MAX ? n - at : UINT16_MAX));
}

int archive_open(struct archive *a, const char *path, struct error *err)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0 && errno == EEXIST)
		return error_set(err, ERR_CONFLICT, "%s already exists; choose another name", path);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
	FILE *file = fdopen(fd, "w");
	if (file == NULL) {
		close(fd);
		return error_set(err, ERR_IO, "out of memory");
	}
	*a = (struct archive){ .file = file, .secrets = json_object(), .files = json_array(), .missing = json_array() };
	const char *extension = strrchr(path, '.');
	a->is_gzip = extension != NULL && (strcmp(extension, ".gz") == 0 || strcmp(extension, ".tgz") == 0);
	if (a->is_gzip)
		write_bytes(a, gzip_header, sizeof gzip_header);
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
	(void)text_format(h.name, sizeof h.name, "%s", name);
	(void)text_format(h.size, sizeof h.size, "%011zo", n);
	(void)text_format(h.mtime, sizeof h.mtime, "%011llo", (unsigned long long)time(NULL));
	memset(h.checksum, ' ', sizeof h.checksum);
	for (size_t i = 0; i < sizeof h; i++)
		sum += ((const unsigned char *)&h)[i];
	(void)text_format(h.checksum, sizeof h.checksum, "%06o", sum);
	put(a, &h, sizeof h);
	put(a, text, n);
	put(a, zeros, -n % BLOCK_BYTES);
}

// For free; NULL without memory.
static char *redact(const struct archive *a, const char *text, size_t *ret_n)
{
	char *clean = NULL;
	FILE *out = open_memstream(&clean, ret_n);
	if (out == NULL)
		return NULL;
	secrets_write_redacted(a->secrets, text, out);
	fclose(out);
	return clean;
}

void archive_note_missing(struct archive *a, const char *name, const char *reason)
{
	char shown[ERROR_TEXT_BYTES] = "out of memory";
	size_t n;
	char *clean = redact(a, reason, &n);
	if (clean != NULL) {
		clean[strcspn(clean, "\n")] = '\0';
		unicode_escape(clean, shown, sizeof shown);
	}
	json_array_append_new(a->missing, json_pack("{s:s, s:s}", "name", name, "reason", shown));
	free(clean);
}

void archive_add(struct archive *a, const char *name, const char *text)
{
	size_t n;
	char *clean = redact(a, text, &n);
	if (clean == NULL || a->n_bytes + n > ARCHIVE_BYTES_MAX - CONTENTS_BYTES) {
		archive_note_missing(a, name, clean == NULL ? "out of memory" : "the archive is full");
	} else {
		put_file(a, name, clean, n);
		json_array_append_new(a->files, json_pack("{s:s, s:I}", "name", name, "bytes", (json_int_t)n));
	}
	free(clean);
}

int archive_close(struct archive *a, struct error *err)
{
	json_t *contents = json_pack("{s:O, s:O}", "files", a->files, "missing", a->missing);
	char *text = json_dumps(contents, JSON_INDENT(2));
	if (text != NULL)
		put_file(a, "contents.json", text, strlen(text));
	free(text);
	json_decref(contents);
	put(a, zeros, sizeof zeros);
	if (a->is_gzip) {
		const uint32_t trailer[] = { htole32(a->crc), htole32(a->n_tar_bytes) };
		write_stored_block(a, (const uint8_t *)zeros, 0);
		write_bytes(a, trailer, sizeof trailer);
	}
	if (fclose(a->file) != 0 && a->write_errno == 0)
		a->write_errno = errno;
	return a->write_errno == 0 ? 0 : error_set(err, ERR_IO, "cannot write the archive: %s", strerror(a->write_errno));
}

void archive_fini(struct archive *a)
{
	json_decref(a->secrets);
	json_decref(a->files);
	json_decref(a->missing);
}
