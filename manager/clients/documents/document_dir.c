#include "manager/clients/documents/document_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/input_file.h"
#include "common/io/os/scoped.h"
#include "manager/clients/documents/config_files.h"
#include "manager/clients/documents/document.h"
#include "manager/clients/documents/file_kind.h"

enum { TREE_ENTRIES_MAX = 10000, TREE_LEVELS_MAX = 16, SMALL_FILE_BYTES = 16384 };

// A file that cannot be read counts as a document, so that the reader of documents reports the cause.
static enum file_kind kind_of_yaml(const char *path, const char *name)
{
	struct stat info;
	struct error err = {};
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	if (strncmp(name, "settings.", 9) == 0 || stat(path, &info) != 0 || !S_ISREG(info.st_mode) ||
	    input_file_read(path, LIMIT_CONFIG_SET_BYTES, &text, &n, &err) != 0)
		return FILE_DOCUMENT;
	return file_kind_of_yaml(text, n);
}

static enum file_kind kind_of_other(const char *path, const char *name)
{
	struct error err = {};
	SCOPED_MEMORY char *bytes = nullptr;
	size_t n;
	if (input_file_read(path, LIMIT_CONFIG_SET_BYTES, &bytes, &n, &err) != 0)
		return FILE_DOUBTFUL;
	return file_kind_of_other(name, bytes, n);
}

static int is_visible(const struct dirent *entry)
{
	return entry->d_name[0] != '.';
}

// Counts the documents of a regular file. A pipe can be read only once, so it is left to the reader of documents.
static void count_file(const char *path, bool may_be_foreign, struct census *census)
{
	struct stat info;
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	if (stat(path, &info) != 0 || !S_ISREG(info.st_mode) ||
	    input_file_read_text(path, LIMIT_CONFIG_SET_BYTES, &text, &n, nullptr) != 0)
		return;
	census_add(census, text, n, may_be_foreign);
}

// Counts the documents of a small file with only three system calls, since those take most of the time in a large
// directory. Returns false if the entry is not a small file in UTF-8.
static bool count_small_file(DIR *dir, const struct dirent *e, struct census *census)
{
	char text[SMALL_FILE_BYTES];
	const int fd = e->d_type == DT_REG ? openat(dirfd(dir), e->d_name, O_RDONLY | O_CLOEXEC) : -1;
	if (fd < 0)
		return false;
	const ssize_t n = read(fd, text, sizeof text);
	close(fd);
	if (n <= 0 || n == SMALL_FILE_BYTES || (unsigned char)text[0] > '~' || memchr(text, '\0', (size_t)n) != nullptr)
		return false;
	census_add(census, text, (size_t)n, document_has_yaml_suffix(e->d_name));
	return true;
}

int document_dir_count(const char *path, struct census *census, bool is_new_cluster, struct error *err)
{
	char file[PATH_MAX];
	SCOPED_PTR(closedir) DIR *dir = opendir(path);
	if (dir == nullptr) {
		count_file(path, false, census);
		return census_check(census, is_new_cluster, err);
	}
	uint32_t n = 0;
	for (const struct dirent *e; (e = readdir(dir)) != nullptr;)
		if (is_visible(e) && ++n > DOCUMENT_DIR_ENTRIES_MAX)
			return error_set(err, ERR_LIMIT, "the directory has more than %d entries", DOCUMENT_DIR_ENTRIES_MAX);
	rewinddir(dir);
	for (const struct dirent *e; (e = readdir(dir)) != nullptr;) {
		if (is_visible(e) && document_has_suffix(e->d_name) && !count_small_file(dir, e, census) &&
		    text_format(file, sizeof file, "%s/%s", path, e->d_name))
			count_file(file, document_has_yaml_suffix(e->d_name), census);
		TRY(census_check(census, is_new_cluster, err));
	}
	return 0;
}

int document_dir_visit(const char *dir, document_dir_fn visit, const void *user, struct error *err)
{
	char path[PATH_MAX];
	struct dirent **names;
	const int n = scandir(dir, &names, is_visible, alphasort);
	if (n < 0)
		return error_set(err, ERR_IO, "%.200s: %s", dir, strerror(errno));
	int code = 0;
	for (int i = 0; i < n; i++) {
		const char *name = names[i]->d_name;
		if (code == 0 && !text_format(path, sizeof path, "%s%s%s", dir, dir[strlen(dir) - 1] == '/' ? "" : "/", name))
			code = error_set(err, ERR_INVALID, "%.200s...: the name is too long", path);
		if (code == 0) {
			const bool is_read =
				document_has_yaml_suffix(name) ? kind_of_yaml(path, name) == FILE_DOCUMENT : document_has_suffix(name);
			code = visit(&(struct document_dir_entry){ path, name, is_read }, user, err);
		}
		free(names[i]);
	}
	free((void *)names);
	return code;
}

static bool may_be_document(const FTSENT *e)
{
	const char *slash = strrchr(e->fts_path, '/');
	const char *name = slash != nullptr ? slash + 1 : e->fts_path;
	if (e->fts_info == FTS_D || e->fts_info == FTS_DP || e->fts_info == FTS_DC)
		return e->fts_level >= TREE_LEVELS_MAX;
	if (e->fts_info != FTS_F) // a link that leads nowhere, a pipe, a directory that cannot be read
		return true;
	return (document_has_yaml_suffix(name) ? kind_of_yaml : kind_of_other)(e->fts_path, name) != FILE_FOREIGN;
}

bool document_dir_may_hold_document(const char *path)
{
	char *const roots[] = { (char *)path, nullptr };
	FTS *tree = fts_open(roots, FTS_LOGICAL | FTS_NOCHDIR, nullptr);
	if (tree == nullptr)
		return true;
	bool may_hold = false;
	for (uint32_t n = 0; !may_hold; n++) {
		FTSENT *e = fts_read(tree);
		if (e == nullptr) {
			may_hold = errno != 0;
			break;
		}
		if (e->fts_level > 0 && e->fts_name[0] == '.')
			(void)fts_set(tree, e, FTS_SKIP);
		else
			may_hold = n >= TREE_ENTRIES_MAX || may_be_document(e);
	}
	(void)fts_close(tree);
	return may_hold;
}
