// Endpoints whose port no rule of a DIP's security groups admits, from any client. Probes pass the walls, so such a DIP seems healthy.
//
// Each gets a warning, and an item in the list "blocked_endpoints" of the operation's result:
//   { "vip": .., "endpoint": .., "protocol": .., "port": N, "dips": [ .. ], "rule_names_vip_port": B, "text": .. }
// It is only advice: a query that fails, or a group that the reader may not see, gives no warning. A cluster without groups costs one query.
#pragma once

#include "manager/clients/documents/config_files.h"
#include "manager/clients/rpc/client.h"
#include "manager/core/state/addr_list.h"

// Adds to `document` the blocked endpoints that concern a VIP or group that has just changed. Like all functions
// in this header, it ends the client's last query.
void blocked_endpoints_add(struct client *c, struct object_key changed, json_t *document);

// Adds to `document` the endpoints that would be blocked after applying the documents of `set` and the deletions among
// `changes`.
void blocked_endpoints_add_of_set(struct client *c, const struct config_set *set, const struct change_list *changes,
                                  json_t *document);

// Adds to `document` the endpoints that would be blocked after this change of a VIP or a group.
void blocked_endpoints_add_of_change(struct client *c, const struct change *change, json_t *document);

// Adds to `document` the endpoints that are blocked once these DIPs have the policy's groups. The policy may be NULL.
void blocked_endpoints_add_of_policy(struct client *c, const struct dip_policy *policy, const struct addr_list *dips,
                                     json_t *document);
