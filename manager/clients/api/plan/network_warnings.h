// Warnings about private networks that need more than one document. Each function appends to a list of strings.
// A query that fails only costs its warning.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

// Appends a warning if the VIP gives members an outbound path that bypasses their network's default route. `n` may be
// NULL.
void network_warn_of_bypass(const struct network *n, const struct vip_config *vip, json_t *warnings);

// Appends a warning if a public VIP has an address of its own network's subnet. `n` may be NULL.
void network_warn_of_public_vip(const struct network *n, const struct vip_config *vip, json_t *warnings);

// Returns all warnings about a network that is being created or replaced. The caller frees the list with json_decref.
// `n` may be NULL, and need not have blocks.
json_t *network_warnings_make(struct client *c, const struct cluster_settings *settings, const struct network *n);

// Appends a warning that says how far the servers filter networks.prefixes, if the new settings make that matter. On a
// segment, no router can filter those prefixes.
void network_warn_of_segment(struct client *c, const struct cluster_settings *old,
                             const struct cluster_settings *settings, json_t *warnings);

// Appends a warning that says what the routers must do, if the new settings add to networks.prefixes and have locators.
void network_warn_of_locators(const struct cluster_settings *old, const struct cluster_settings *settings,
                              json_t *warnings);
