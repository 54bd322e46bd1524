// Builds the table by which workers and filters tell the site from the Internet (common/bpf/cache/usage_layout.h).
//
// The site consists of the addresses that the Internet does not route, the prefixes that the settings and the hosts
// name, and the nodes and DIPs in the store.
// Cost: one lookup for each node and DIP.
#pragma once

#include "common/bpf/cache/usage_layout.h"
#include "common/model/objects/store.h"

// Replaces the table's contents. Returns how many prefixes and addresses found no room, and so count as the Internet.
uint32_t site_table_build(struct site_table *t, const struct store *store);
