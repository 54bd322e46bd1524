// Who reaches a host: its agent's link to the managers, and the muxes' packets to its VMs.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"
#include "common/wire/message.h"

// Returns one word for the host's reachability, or NULL if the host is not gone and no mux has reported on it.
// The word is "reached", "partly-reached" if only some muxes reach the host, "unreached" if none does, or
// "large-packets-lost" if such packets are lost on the way from a mux.
// A gone host is "managers-cut-off" while muxes reach it, "silent" while none does, and "dead" once its connections are
// given up. A host that is present but unreachable in one family is "ipv4-unreached" or "ipv6-unreached". A host can
// also be "never-connected" or "dormant".
const char *host_reach_word(const struct store *state, const struct node_status *host);

#define HOST_REACH_TEXT_BYTES 256
// Describes the host's reachability for people, with the numbers of muxes and the time since when the host is gone.
// `buf` has HOST_REACH_TEXT_BYTES. Returns buf, which is "" where host_reach_word returns NULL.
const char *host_reach_format(const struct store *state, const struct node_status *host, char *buf);

// Adds the host's reachability to a document, as the fields "reach", "muxes" and "gone".
void host_reach_put(json_t *document, const struct store *state, const struct node_status *host);
