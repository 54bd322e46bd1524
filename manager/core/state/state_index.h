// Everything that is derived from the managers' store alone, so that no command scans it. It is in no snapshot.
//
// Every change of the store goes through state_index_apply. All 0 is the index of an empty store.
// Cost of a change: its lists are sorted, and each entry that differs costs O(log n). Threads: as the store.
#pragma once

#include "common/model/objects/store.h"
#include "manager/core/index/object_index.h"
#include "manager/core/index/addr_index.h"
#include "manager/core/networks/network_facts.h"
#include "manager/core/pools/pool_search.h"
#include "manager/core/state/name_table.h"

// Sums over VIPs and security groups.
struct tenant_usage {
	char tenant[NAME_BYTES];
	struct quota_usage counts;
	uint64_t n_bytes; // share_quota_bytes
	uint64_t n_access; // entries of access lists
	uint64_t n_rules; // of groups
};

#define STATE_INDEX_MOVING "moving"

struct state_index {
	struct addr_index holders; // of a DIP: the VIPs that hold it
	struct addr_index in_history; // of a DIP: the VIPs whose history has it
	struct addr_index attached; // of a host's name: the DIPs attached there, and those whose move it has a part in
	struct addr_index vms; // of a VM's name: its DIPs, attached or stopped
	struct addr_index origins; // of a VM's id in its orchestrator: likewise
	struct addr_index shared; // of a DIP: the addresses that it shares
	struct addr_index moving; // of the name STATE_INDEX_MOVING: the DIPs in which several hosts have a part
	struct addr_index vips; // of a tenant's name, as are the next two
	struct addr_index groups;
	struct addr_index policies;
	struct addr_index members; // of a group's id: its DIPs
	struct addr_index owned; // of an owner's name: its VIPs
	struct addr_index pooled; // of a pool's name: the VIPs that name it
	struct addr_index rested; // likewise: its rests
	struct pool_index pools;
	struct addr_index networks; // of a tenant's name, as is the next one
	struct addr_index block_rests;
	struct addr_index idle_blocks; // of an idle_block_key
	struct addr_index former_dips; // of a DIP: the records of its former VMs, oldest first
	struct addr_index former_vms; // of a vm_identity_hash: the records of that member, likewise
	struct addr_index named_networks; // of a network_id("", name): the networks of that name
	struct addr_index network_vips; // of a network's id: the VIPs that name it
	struct addr_index dependent_networks; // under the key 0: those that depend on a VM (networks/dependencies.h)
	struct block_index blocks;
	struct addr_index expiries; // of a generations_expire_ms: the VIPs whose history changes then
	struct object_index vias; // struct dip_info, by its via and by each of its locators
	struct object_index muxes; // struct node_info, by each of its addresses
	struct object_index hosts; // likewise, with outside addresses
	struct object_index tenant_grants; // struct grant, by each prefix of its DIPs
	struct object_index tenant_bindings; // struct store_mark, by DIP: the bindings that a tenant's certificate made
	struct name_table tenants; // struct tenant_usage, of those that have a VIP or a group
	struct name_table named_tenants; // those that a VIP, a network, a DIP or a grant names: the tenants of the site
	struct tenant_usage total; // of all tenants
	uint32_t n_disowned; // bindings
	uint32_t n_closed_ports;
	uint32_t n_located; // DIPs with a locator on any host
};

static inline struct pool_facts state_index_pool_facts(const struct state_index *x, const struct store *store)
{
	return (struct pool_facts){ store, &x->pools, &x->hosts, &x->muxes, &x->vias, &x->holders };
}

static inline struct network_facts state_index_network_facts(const struct state_index *x, const struct store *store)
{
	return (struct network_facts){ store,       &x->blocks,    &x->networks, &x->block_rests, &x->network_vips,
		                           &x->holders, &x->attached,  &x->vms,      &x->idle_blocks, &x->former_dips,
		                           &x->groups,  &x->former_vms };
}

void state_index_fini(struct state_index *x);

// Applies the change with store_apply, and updates the index. Returns ERR_NO_MEMORY if out of memory, and the store and
// the index can then only be freed.
NODISCARD int state_index_apply(struct state_index *x, struct store *store, struct change *c);

// Returns the tenant's usage, which is all 0 if the tenant has nothing. The result is valid until the next change.
const struct tenant_usage *state_index_usage(const struct state_index *x, const char *tenant);

// Returns the tenant of a VIP or group.
const char *tenant_of_document(enum object_kind kind, const void *document);

// Adds (sign 1) or subtracts (sign -1) a VIP or group. Objects of other kinds do not count.
void tenant_usage_add(struct tenant_usage *usage, enum object_kind kind, const void *document, int sign);
