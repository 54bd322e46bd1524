// The names of one private network, as a view of unbound (docs/internals/networks.md). Pure.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"

#define VIEW_NAME_BYTES 33
#define VIEW_TTL_S 5

// Writes the view's name, which is the network's id in hexadecimal. Returns buf.
const char *view_format_name(const struct network *n, char buf[VIEW_NAME_BYTES]);

// Returns {"blocks": [PREFIX], "domain": DOMAIN, "names": {NAME: [RECORD]}}, with the members and private VIPs that the
// store has. A name that DNS cannot hold is left out.
json_t *view_make(const struct store *store, const struct network *n);

// Writes the view in the syntax of unbound.conf.
void view_write(const char *name, json_t *view, FILE *file);
