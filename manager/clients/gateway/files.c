#include "manager/clients/gateway/files.h"

#include <inttypes.h>
#include <libgen.h>
#include <stdcountof.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/siphash.h"
#include "common/io/os/input_file.h"

enum { FILE_NAME_BYTES = 256, FILE_MAX_BYTES = 8 << 20 };

struct kept_file {
	struct kept_file *next;
	char name[FILE_NAME_BYTES];
	struct stat seen;
	struct reply reply;
};

void files_init(struct files *f, const char *dir)
{
	char program[PATH_MAX] = "";
	f->kept = nullptr;
	if (dir[0] == '\0' && readlink("/proc/self/exe", program, sizeof program - 1) > 0)
		text_format(f->dir, sizeof f->dir, "%s/share/ananta/console", dirname(dirname(program)));
	else
		text_copy(f->dir, sizeof f->dir, dir[0] != '\0' ? dir : "/usr/share/ananta/console");
}

void files_fini(struct files *f)
{
	while (f->kept != nullptr) {
		struct kept_file *file = f->kept;
		f->kept = file->next;
		reply_fini(&file->reply);
		memory_free(file);
	}
}

// Returns the media type, or NULL if the name is not served. Each file is served under only one name, which bounds the
// memory.
static const char *find_type(const char *name)
{
	static const char *const types[][2] = {
		{ ".html", "text/html; charset=utf-8" },
		{ ".js", "text/javascript; charset=utf-8" },
		{ ".css", "text/css; charset=utf-8" },
		{ ".svg", "image/svg+xml" },
		{ ".png", "image/png" },
	};
	const char *extension = strrchr(name, '.');
	const size_t n_plain = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-/");
	if (name[0] != '/' || name[n_plain] != '\0' || strstr(name, "/.") != nullptr || strstr(name, "//") != nullptr)
		return nullptr;
	for (size_t i = 0; extension != nullptr && i < countof(types); i++)
		if (strcmp(extension, types[i][0]) == 0)
			return types[i][1];
	return nullptr;
}

static struct kept_file *find_or_add(struct files *f, const char *name)
{
	for (struct kept_file *file = f->kept; file != nullptr; file = file->next)
		if (strcmp(file->name, name) == 0)
			return file;
	struct kept_file *file = memory_array(1, sizeof *file);
	if (file != nullptr) {
		text_copy(file->name, sizeof file->name, name);
		file->next = f->kept;
		f->kept = file;
	}
	return file;
}

void files_prepare(struct reply *r)
{
	static const uint8_t key[SIPHASH_KEY_BYTES];
	if (r->body != nullptr) // the tag is weak because both encodings have it
		text_format(r->etag, sizeof r->etag, "W/\"%016" PRIx64 "\"", siphash24(key, r->body->bytes, r->body->n));
	reply_compress(r);
}

static bool is_unchanged(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_ctim.tv_sec == b->st_ctim.tv_sec &&
	       a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

const struct reply *files_lookup(struct files *f, struct span path)
{
	char name[FILE_NAME_BYTES] = "/index.html";
	char whole[PATH_MAX];
	struct stat now;
	const char *type = span_equals(path, "/") || span_copy(path, name, sizeof name) ? find_type(name) : nullptr;
	if (type == nullptr || !text_format(whole, sizeof whole, "%s%s", f->dir, name) || stat(whole, &now) != 0 ||
	    !S_ISREG(now.st_mode))
		return nullptr;
	struct kept_file *file = find_or_add(f, name);
	if (file != nullptr && file->reply.body != nullptr && is_unchanged(&file->seen, &now))
		return &file->reply;
	char *bytes;
	size_t n;
	if (file == nullptr || input_file_read(whole, FILE_MAX_BYTES, &bytes, &n, &(struct error){}) != 0)
		return nullptr;
	reply_fini(&file->reply);
	file->reply = reply_from_text(type, bytes, n);
	file->seen = now;
	files_prepare(&file->reply);
	return &file->reply;
}
