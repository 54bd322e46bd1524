// Who reaches a host: its agent's link to the managers, and the muxes' packets to its VMs.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"
#include "common/wire/message.h"

// "reached", "partly-reached" by some muxes, "unreached" by any mux, "large-packets-lost" on the way from a mux; of a host that is gone "managers-cut-off" when muxes reach it,
// else "silent", and "dead" when its connections are given up; "ipv4-unreached" or "ipv6-unreached" when it is there. NULL: it is there, and no mux has said anything.
const char *host_reach_word(const struct store *state, const struct node_status *host);

// The same as a sentence for people, with numbers of muxes and since when a host is gone. "" for NULL.
#define HOST_REACH_TEXT_BYTES 256
const char *host_reach_format(const struct store *state, const struct node_status *host, char *buf);

// Adds "reach", "muxes" and "gone".
void host_reach_put(json_t *document, const struct store *state, const struct node_status *host);
