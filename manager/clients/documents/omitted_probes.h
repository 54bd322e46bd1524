// Decides what an endpoint gets whose document names no health check. Every way of writing a VIP comes through here.
//
//   a stored endpoint                   keeps its check
//   a new one with a single TCP port    gets the probe "tcp", or "eject_after" if it is as_is
//   any other new one                   gets none, since no probe fits every such service
//
// An endpoint counts as stored if the VIP has one of the same protocol and ports. Pure.
#pragma once

#include <jansson.h>

#include "common/model/limits.h"
#include "common/model/vip.h"

// A bit for each of a VIP's sorted endpoints. It is set if the document has neither "probe" nor "eject_after" there.
struct omitted_probes {
	uint64_t bits[LIMIT_ENDPOINTS_PER_VIP / 64];
};

// `vip` must be the configuration that was read from the document.
struct omitted_probes omitted_probes_find(const json_t *document, const struct vip_config *vip);

bool omitted_probes_has_any(const struct omitted_probes *omitted);

// Gives these endpoints their checks. `stored` is NULL for a new VIP. A later call overrules an earlier one.
void omitted_probes_fill(const struct omitted_probes *omitted, const struct vip_config *stored, struct vip_config *vip);

// Removes these endpoints' probes from a document that vip_json_make has made.
void omitted_probes_erase(const struct omitted_probes *omitted, json_t *document);

// Adds the checks that omitted_probes_fill has given `vip` to the document that it was read from.
void omitted_probes_add(const struct vip_config *vip, json_t *document);
