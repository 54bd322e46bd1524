// People name a member of a private network as ADDRESS%NETWORK, and everything between input and output works with its
// DIP. These functions translate whole arguments, results and sentences, so no operation has to.
// docs/internals/api.md lists the places that call them. The client may be NULL, and then nothing is translated.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/network_cache.h"

// Replaces each ADDRESS%NETWORK[@TENANT] in a text by its DIP. `tenant` is the default tenant, or "".
// The caller frees *ret_text with memory_free. It is NULL if the text names no member, or if the cluster has no private
// networks.
NODISCARD int private_resolve_text(struct client *c, const char *text, const char *tenant, char **ret_text,
                                   struct error *err);

// Formats a member's DIP as ADDRESS%NETWORK, with @TENANT if the name needs that to be typed back. Returns buf, or NULL
// if the DIP is not in a private network.
const char *private_format_dip(struct client *c, const struct ip_addr *dip, char buf[MEMBER_TEXT_BYTES]);

// Returns a copy of the text in which each member's DIP is replaced by ADDRESS%NETWORK. The caller frees the copy with
// memory_free. Returns NULL if the text has no such DIP, or if out of memory.
char *private_show_text(struct client *c, const char *text);

// Replaces each member's DIP by ADDRESS%NETWORK in all strings of a result. Takes ownership of `value`, and returns the
// translated result. A field `dip` keeps its DIP, and is followed by `address`, `network` and `reference`. Cursors,
// labels, names and documents stay as they are.
json_t *private_show_json(struct client *c, json_t *value);

// Works like private_show_text, but always appends @TENANT, so that a name does not change when another tenant creates
// a network.
char *private_show_text_in_full(struct client *c, const char *text);

// Replaces each member's DIP by ADDRESS%NETWORK in the error's text.
void private_show_error(struct client *c, struct error *err);
