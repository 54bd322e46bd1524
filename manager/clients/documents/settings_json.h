// The JSON document of the cluster's settings, and back: what is printed parses back to the same settings. docs/reference/vip-document.md has its fields.
//
// Any field may be left out and is then the default (cluster_settings_default); `"never": []` is none at all. Unknown fields are
// refused by name. Fuzz target: tests/fuzz/vip_json.
#pragma once

#include <jansson.h>
#include <stddef.h>

#include "common/base/error.h"
#include "common/model/settings.h"

// Checked settings (cluster_settings_validate). The sentence begins with the path of the field:
// "snat.never[1]: 10.0.0.1/8 has bits beyond its length"; syntax errors say line and column.
NODISCARD int settings_json_parse(const char *text, size_t n, struct cluster_settings *ret_settings, struct error *err);

// The same from a value that is read already.
NODISCARD int settings_json_read(json_t *root, const char *path, struct cluster_settings *ret_settings,
                                 struct error *err);

// Is it a document of settings, as far as its keys show? Their group "vips" is an object, and a bundle's is a list.
bool settings_json_is_document(json_t *root);

// The settings that `init` chooses for a site, and that a document does not name.
struct settings_omissions {
	bool announce; // vips.announce
	bool link_local; // walls.link_local
	bool snat_to_open; // networks.snat_to_open
};
struct settings_omissions settings_json_find_omissions(const json_t *root);

// From a file ("-": standard input) of at most LIMIT_CONFIG_FILE_BYTES; the sentence begins with its name. Appends to the list
// `warnings` (fields_json_warn). The document has the file's settings and omissions, and is for json_decref.
NODISCARD int settings_json_read_file(const char *path, json_t *warnings, json_t **ret_document, struct error *err);

// The document, for json_decref; NULL when memory is short.
json_t *settings_json_make(const struct cluster_settings *settings);
