// The arguments of vip.publish and vip.set that stand for one field of the VIP's document. One row turns such an
// argument into an assignment (document_edit.h). Pure.
#pragma once

#include <jansson.h>

#include "common/base/error.h"

// Returns the name of the first such argument that is given, or NULL. It may look only at those of endpoints.
const char *vip_options_find(const json_t *args, bool only_of_endpoints);

// Returns true if the argument "endpoint" names this endpoint of a document, or is absent.
bool vip_options_choose(const json_t *args, const json_t *endpoint);

// Assigns the arguments to their fields. The caller validates the document.
NODISCARD int vip_options_apply(const json_t *args, json_t *document, struct error *err);
