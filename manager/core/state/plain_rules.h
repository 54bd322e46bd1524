// Plain VMs that name no address (NETWORK_PLAIN), and the prefixes from which they get one.
//
// A host's prefixes are those that it has joined with, was given, or announces. A host that has none of these uses the
// prefixes of its grant, as far as no other host has a share in them. The first two addresses of a prefix and its last
// one are never given out, since guests and routers expect the gateway and the broadcast address there.
// Pure.
#pragma once

#include "common/model/objects/query.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/cluster_state.h"

#define PREFIX_NEARLY_FULL_PERCENT 90

// Lists the addresses that a request means. If it attaches a NIC that has none, they are the lowest free address of
// each family in the host's prefixes. `tenant` is the one that the request names, or "".
NODISCARD int plain_rules_list(const struct cluster_state *s, const struct dip_info *request, const char *tenant,
                               struct addr_list *dips, struct error *err);

// Returns the oldest address of this family that the request's NIC has on the request's host, or nullptr.
const struct dip_info *plain_rules_find(const struct cluster_state *s, const struct dip_info *request, bool is_v4);

// Writes the usage of the host's prefixes into the page. With "" as the host, it writes the prefixes of any hosts that
// are nearly full, as many as fit. That costs O(log n) for each host.
void plain_rules_fill_usage(const struct cluster_state *s, const char *host, struct query_page *page);
