// The document of the site's settings. docs/reference/vip-document.md has its fields.
//
// A document changes only the settings that it names, and the value "default" resets a setting or a group of them. A
// null counts as omitted, and `"never": []` is the empty list. Unknown fields are refused by name.
// Fuzz target: tests/fuzz/vip_json.
#pragma once

#include <jansson.h>
#include <stddef.h>

#include "common/base/error.h"
#include "common/model/fields.h"
#include "common/model/objects/store.h"

#define SETTINGS_DEFAULT_WORD "default"

// The settings that a document names.
struct settings_patch {
	struct cluster_settings values; // the others have their defaults
	uint64_t named; // a bit for each row of settings_record
};

// Reads a document, and checks its values. The sentence begins with the path of the field, as in
// "snat.never[1]: 10.0.0.1/8 has bits beyond its length".
NODISCARD int settings_json_read(json_t *root, const char *path, struct settings_patch *ret_patch, struct error *err);

// Reads the text of a document, and applies it to the default settings. Syntax errors name the line and the column.
NODISCARD int settings_json_parse(const char *text, size_t n, struct cluster_settings *ret_settings, struct error *err);

// Reads a file ("-": standard input) of at most LIMIT_CONFIG_FILE_BYTES. The sentence begins with the file's name.
// Appends the warnings of fields_json_warn to `warnings`. The caller owns the document.
NODISCARD int settings_json_read_file(const char *path, json_t *warnings, json_t **ret_document, struct error *err);

// Returns true if the keys show a document of settings. Its group "vips" is an object, and that of a bundle is a list.
bool settings_json_is_document(json_t *root);

// Writes "default" for each setting that the document omits, so that it replaces all settings.
void settings_json_reset_omitted(json_t *document);

// Returns the settings that have values of their own, or NULL if out of memory.
json_t *settings_json_make(const struct cluster_settings *settings);

enum settings_reader {
	SETTINGS_FOR_PROGRAM, // it expects a number to be a number, so one without a value is omitted
	SETTINGS_FOR_FILE,
};

// Returns a document that also names the settings that have their defaults, so that applying it later restores them.
json_t *settings_json_make_whole(const struct store *state, enum settings_reader reader);

// Copies the named settings into *settings.
void settings_patch_apply(const struct settings_patch *patch, struct cluster_settings *settings);

// Returns the bit of `named` for a row of settings_record.
static inline uint64_t settings_patch_bit(const struct field *f)
{
	return 1ull << (f - settings_record.fields);
}

// Returns the row of a setting, such as "networks" and "prefixes", or NULL if there is none.
const struct field *settings_lookup_field(const char *group, const char *name);
