#include "manager/clients/documents/document.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/unicode.h"
#include "common/io/os/input_file.h"
#include "common/io/json/json_reader.h"
#include "manager/clients/documents/yaml_tree.h"

static bool ends_with(const char *name, const char *suffix)
{
	const char *dot = strrchr(name, '.');
	return dot != nullptr && strcmp(dot, suffix) == 0;
}

bool document_has_yaml_suffix(const char *name)
{
	return ends_with(name, ".yaml") || ends_with(name, ".yml");
}

bool document_has_suffix(const char *name)
{
	return ends_with(name, ".json") || document_has_yaml_suffix(name);
}

// A text that begins with "/" counts as JSON with a comment in front.
static bool is_yaml(const char *text, size_t n, const char *name)
{
	size_t i = 0;
	while (i < n && (text[i] == ' ' || text[i] == '\t' || text[i] == '\r' || text[i] == '\n'))
		i++;
	return document_has_yaml_suffix(name) || (i < n && strchr("{[/", text[i]) == nullptr);
}

// Refuses a byte order mark inside the text, which `cat` leaves when it joins files. The parsers would blame the text
// after the mark.
static int check_inner_bom(const char *text, size_t n, struct error *err)
{
	const char *mark = memmem(text, n, "\n" UNICODE_BOM, strlen("\n" UNICODE_BOM));
	if (mark == nullptr)
		return 0;
	error_set(err, ERR_INVALID,
	          "a byte order mark inside the file; remove it, or name each file instead of joining them");
	return json_text_locate(text, (size_t)(mark - text) + 2, err);
}

int document_split(const char *text, size_t n, const char *name, document_part_fn take, void *user, struct error *err)
{
	if (check_inner_bom(text, n, err) != 0)
		return ERR_INVALID;
	return is_yaml(text, n, name) ? yaml_tree_parse(text, n, true, take, user, err)
	                              : json_text_split(text, n, take, user, err);
}

struct whole {
	document_fn take;
	void *user;
};

static int take_whole(const struct document_part *part, void *user, struct error *err)
{
	const struct whole *w = user;
	return w->take(part->root, w->user, err);
}

int document_parse(const char *text, size_t n, const char *name, document_fn take, void *user, struct error *err)
{
	if (is_yaml(text, n, name))
		return yaml_tree_parse(text, n, false, take_whole, &(struct whole){ take, user }, err);
	json_auto_t *root = nullptr;
	TRY(json_read_text(text, n, &root, err));
	return take(root, user, err);
}

int document_read_file(const char *path, size_t max_bytes, document_fn take, void *user, struct error *err)
{
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	TRY(input_file_read_document(path, max_bytes, &text, &n, err));
	if (document_parse(text, n, path, take, user, err) != 0)
		return error_prefix(err, "%.200s: ", input_file_name(path));
	return 0;
}
