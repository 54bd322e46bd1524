#include "manager/cli/documents/document.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/input_file.h"
#include "common/io/json_reader.h"
#include "manager/cli/documents/yaml_tree.h"

static bool ends_with(const char *name, const char *suffix)
{
	const char *dot = strrchr(name, '.');
	return dot != NULL && strcmp(dot, suffix) == 0;
}

bool document_has_yaml_suffix(const char *name)
{
	return ends_with(name, ".yaml") || ends_with(name, ".yml");
}

bool document_has_suffix(const char *name)
{
	return ends_with(name, ".json") || document_has_yaml_suffix(name);
}

// A "/" is a comment that somebody has put before JSON.
static bool is_yaml(const char *text, size_t n, const char *name)
{
	size_t i = 0;
	while (i < n && strchr(" \t\r\n", text[i]) != NULL)
		i++;
	return document_has_yaml_suffix(name) || (i < n && strchr("{[/", text[i]) == NULL);
}

int document_parse(const char *text, size_t n, const char *name, document_fn take, void *user, struct error *err)
{
	json_t *root = NULL;
	const bool reads_yaml = is_yaml(text, n, name);
	int code = reads_yaml ? yaml_tree_read(text, n, &root, err) : json_read_text(text, n, &root, err);
	if (code != 0)
		return code;
	if (json_is_object(root) || json_is_array(root))
		code = take(root, user, err);
	else
		code = error_set(err, ERR_INVALID, "line 1, column 1: is neither a JSON object nor a YAML mapping");
	json_decref(root);
	if (code == ERR_INVALID && reads_yaml)
		yaml_tree_locate(text, n, err);
	return code;
}

int document_read_file(const char *path, size_t max_bytes, document_fn take, void *user, struct error *err)
{
	char *text;
	size_t n;
	int code = input_file_read_text(path, max_bytes, &text, &n, err);
	if (code != 0)
		return code;
	code = document_parse(text, n, path, take, user, err);
	memory_free(text);
	return code == 0 ? 0 : error_prefix(err, "%.200s: ", input_file_name(path));
}
