// Changes single settings by assignments (document_edit.h), and describes how two sets of settings differ.
//
// A value may also be written as `settings show` prints it, and no value is the empty list.
// Fields that only later versions know are kept. Fuzz target: tests/fuzz/vip_json.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"

#define SETTINGS_DEFAULT_REMARK " (this site's default)"

// Applies one assignment to *s. Appends to `warnings` those of fields_json_warn, and one for each element that `-=`
// does not find. On failure, leaves *s unchanged and returns ERR_INVALID or ERR_LIMIT, with a sentence that begins with
// the key.
NODISCARD int settings_edit_apply(struct cluster_settings *s, const char *assignment, json_t *warnings,
                                  struct error *err);

// Returns the settings that differ, as [{"field": "walls.dips", "from": "closed", "to": null}, ..]. Null stands for a
// value that documents omit.
json_t *settings_edit_diff(const struct cluster_settings *from, const struct cluster_settings *to);
