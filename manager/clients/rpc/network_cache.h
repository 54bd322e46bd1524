// The private networks that a client has needed so far, fetched on demand. They turn ADDRESS%NETWORK into a DIP and
// back.
//
// The leader's replies say whether the cluster has `networks.prefixes`. If it has none, showing a DIP asks nothing.
// Otherwise one query gets all networks of a small cluster or a tenant. In a large cluster the client asks for the
// networks that it needs, until so many queries would cost more than one for all.
// A network that these functions return stays valid until the cache is cleared, which operation_run and client_act_for
// may do. The caller's own queries are not disturbed.
#pragma once

#include "common/model/networks/member_name.h"
#include "manager/clients/rpc/client.h"

// Gets the network with this id, and fetches it if it is not cached.
// Returns ERR_NOT_FOUND if the caller sees no such network.
NODISCARD int network_cache_get(struct client *c, const struct ip_addr *id, const struct network **ret_network,
                                struct error *err);

// Gets the network of this name and tenant. The tenant may be "" for any. Returns ERR_NOT_FOUND if there is no such
// network, and ERR_CONFLICT if several tenants have a network of this name.
NODISCARD int network_cache_find(struct client *c, const char *name, const char *tenant,
                                 const struct network **ret_network, struct error *err);

// Translates ADDRESS%NETWORK into its DIP. Returns the errors of network_cache_find, and ERR_INVALID for an address
// outside the subnets.
NODISCARD int network_cache_resolve(struct client *c, const struct member_name *name, struct ip_addr *ret_dip,
                                    struct error *err);

// Adds a copy of a network that the caller has just made or only predicts, in place of the one with the same id.
NODISCARD int network_cache_put(struct client *c, const struct network *network, struct error *err);

// ---- from DIPs to names. These cannot fail: a network that cannot be fetched stays unknown ----

// Fetches the networks of many addresses at once, which need not be DIPs.
void network_cache_prefetch(struct client *c, const struct ip_addr *addrs, uint32_t n);

// Returns the network whose block holds the DIP, or NULL if the caller sees no such network.
const struct network *network_cache_match(struct client *c, const struct ip_addr *dip);

// Makes the blocks that were granted after this version match nothing, so that a past record is shown correctly.
// UINT64_MAX makes all blocks match again.
void network_cache_hide_after(struct client *c, uint64_t version);
// Returns true if the caller sees another tenant's network of the same name. `network` must be one that
// network_cache_match has returned.
bool network_cache_needs_tenant(struct client *c, const struct network *network);

// ---- its life ----

void network_cache_clear(struct client *c);

// Clears a cache that is some seconds old. A program that keeps running calls it between its requests.
void network_cache_expire(struct client *c);
