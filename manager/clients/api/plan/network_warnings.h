// Warnings about private networks that need more than one document. Each function appends to a list of strings.
// A query that fails only costs its warning.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

// The VIP gives members a way out, so they leave their network's default route. `n` may be NULL.
void network_warn_of_bypass(const struct network *n, const struct vip_config *vip, json_t *warnings);

// All warnings about a network that is being created or replaced; for json_decref. `n` may be NULL, and need not have
// blocks.
json_t *network_warnings_make(struct client *c, const struct cluster_settings *settings, const struct network *n);

// No router can filter networks.prefixes on a segment. This says how far the servers do, once the settings make that
// matter.
void network_warn_of_segment(struct client *c, const struct cluster_settings *old,
                             const struct cluster_settings *settings, json_t *warnings);
