// Holds a VIP's document to the rule that a protection goes only when the input names it. A document names the removal
// of a list with `allow: []` or `deny: []`, and that of a limit with the word "none".
//
// manager/core/state/protections.h decides whether a change opens anything. Pure.
#pragma once

#include <jansson.h>

#include "common/base/error.h"
#include "common/model/limits.h"
#include "common/model/vip.h"

// The protections about which a document is silent. Each member has a bit for each list or limit.
struct omitted_protections {
	uint8_t endpoints[LIMIT_ENDPOINTS_PER_VIP]; // in the order of the VIP's sorted endpoints
	uint8_t vm;
	uint8_t limits;
};

// `vip` must be the configuration that was read from the document.
struct omitted_protections omitted_protections_find(const json_t *document, const struct vip_config *vip);

// Returns ERR_INVALID if `vip` would drop a protection of `stored` that its document omits. A new port must also name
// the lists that guard the VIP's other ports. `stored` is NULL for a new VIP.
NODISCARD int omitted_protections_check(const struct omitted_protections *omitted, const struct vip_config *stored,
                                        const struct vip_config *vip, struct error *err);

// Returns a warning if the document of a new VIP has `allow: []`, which removes nothing there, and otherwise NULL. A
// template with an empty variable writes that too.
json_t *omitted_protections_warn_of_new(const struct omitted_protections *omitted, const struct vip_config *vip);

// Writes the removals that the original document has named into a document that vip_json_make has made.
void omitted_protections_name_removals(const struct omitted_protections *omitted, json_t *document);

// Returns the value that names the removal of this field, or NULL if the field is no protection.
json_t *omitted_protections_make_removal(const char *field);

// Removes the limits that are "none". It changes only the top level, so the document may be a shallow copy.
void omitted_protections_strip_limits(json_t *document);

// Removes all named removals, so that the document looks as it is stored.
void omitted_protections_strip(json_t *document);

// Gives the document of an endpoint the access lists of one of the `others`: the one with the same port, or else a
// guarded one with the same backend port, or else the first.
void omitted_protections_inherit(const json_t *others, json_t *endpoint);
