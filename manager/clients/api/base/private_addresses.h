// People name a member of a private network as ADDRESS%NETWORK, and everything between input and output works with its
// DIP. These functions translate whole arguments, results and sentences, so no operation has to.
// docs/internals/api.md lists the places that call them. The client may be NULL, and then nothing is translated.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/network_cache.h"

// Replaces each ADDRESS%NETWORK[@TENANT] in a text by its DIP. `tenant` is the default tenant, or "".
// *ret_text is for memory_free. It is NULL if the text names no member, or if the cluster has no private networks.
NODISCARD int private_resolve_text(struct client *c, const char *text, const char *tenant, char **ret_text,
                                   struct error *err);

// ADDRESS%NETWORK, with @TENANT if that is needed to type it back. Returns buf, or NULL for other addresses.
const char *private_format_dip(struct client *c, const struct ip_addr *dip, char buf[MEMBER_TEXT_BYTES]);

// Replaces each DIP in a sentence by that name.
// The result is for memory_free. NULL: the text has no DIP, or memory has run out.
char *private_show_text(struct client *c, const char *text);

// The same for all strings of a result, which it takes. A field `dip` keeps its DIP, and is followed by `address`,
// `network` and `reference`. Cursors, labels, names and documents stay as they are.
json_t *private_show_json(struct client *c, json_t *value);

// With @TENANT in any case, for a name that must not change when another tenant creates a network.
char *private_show_text_in_full(struct client *c, const char *text);

void private_show_error(struct client *c, struct error *err);
