// Which connections the VMs of one host may have. It knows no packets; path/filter/ asks it.
//
//   a VM begins one      the infrastructure, unless the service is open  -> DROP_INFRASTRUCTURE
//                        the operator's rules, unless the DIP is exempt  -> DROP_BLOCKED
//                        the DIP's security groups                       -> DROP_GROUP_OUT
//   one comes to a VM    the access lists of the endpoint; to the DIP    -> DROP_ACCESS_DENIED
//                        itself, those of all endpoints on that port,
//                        or else of all its whole VIPs
//                        the DIP's security groups                       -> DROP_GROUP_IN
//                        or, if it is closed, the implicit group         -> DROP_VM_CLOSED
//
// The implicit group has no rules for the way out. It admits the DIP's tenant and private network, the clients of its
// endpoints, and the connections that its floating IPs open.
//
// A member of a private network finds the infrastructure closed, whatever the settings say. Only groups stand between
// the members of one network, and the prefixes in their rules are private ones. path/packet/networks.h has the rest.
//
// Other machines are changed in place (wall_peers.h). The rest is built anew for each change that concerns it.
// Compiled rules and lists that have not changed are shared with the walls before.
// Threads: made by the control thread, read by any. The worker writes the tallies.
#pragma once

#include "common/base/compiler.h"
#include "common/model/access_list.h"
#include "common/model/objects/store.h"
#include "common/model/walls/refusal.h"
#include "common/packet/drop.h"
#include "common/packet/prefix_swap.h"
#include "hostagent/core/flows/flow_table.h"
#include "hostagent/core/walls/ruleset.h"

#define WALLS_GATEWAYS_MAX 32u

// Outlives the walls for as long as the group has a member on this host.
struct group_tally {
	struct group_refusals refusals;
	uint32_t n_users;
};

// Of a DIP of this host.
struct dip_wall {
	struct addr_ref dip; // 0: the slot is free
	bool has_lists; // it serves an endpoint that has some, or has_vm_lists
	bool has_vm_lists; // it has whole VIPs, each with lists that hold at the DIP
	bool has_open_vip; // it has a whole VIP without lists
	bool is_closed; // rules[RULE_IN] has the open ports of its floating IPs, and rules[RULE_OUT] is NULL
	bool is_logged; // its tenant or its floating IP asks for the connection log, so all its connections get flows
	uint64_t tenant; // a seeded hash of the name; 0: none
	const struct prefix_swap *to_vm; // of its network, which the snapshot owns and sets; NULL: it is no member
	struct ruleset *rules[RULE_DIRECTIONS]; // NULL: every connection may begin
	struct ruleset *blocked; // of walls.blocked; NULL: there are no such rules, or the DIP is a server's own
	struct ruleset *exempt; // the exemptions of the site and of its tenant; set with `blocked`
	uint32_t n_tallies;
	struct group_tally **tallies;
	uint64_t packet_price; // of its way out (allowance.h); 0: no limit
	uint64_t bits_price;
};

// The lists of an endpoint, under its VIP and port, and once more under each DIP and port here where they hold, too.
struct wall_list {
	uint64_t key; // several may have the same one
	struct access_list *access; // NULL: the slot is free
	uint64_t tenant; // of the VIP
	uint16_t first_port; // of the key's address that it holds for. A range has port 0 in its key
	uint16_t last_port;
};

// An address of the infrastructure, or a DIP of a tenant.
struct wall_peer {
	struct peer_key key;
	bool is_used;
	uint32_t n_closers; // nodes, managers and gateways that have the address
	uint64_t tenant;
	const uint64_t *groups; // a bit for each of the tenant's groups; NULL: it is no DIP
};

struct walls {
	uint32_t dips_mask; // all three: open addressing, at most half full
	uint32_t lists_mask;
	uint32_t peers_mask;
	uint32_t n_lists;
	struct dip_wall *dips;
	struct wall_list *lists;
	struct wall_peer *peers;
	struct ruleset *closed; // further prefixes of the infrastructure, and the link-local one; NULL: all of that is open
	struct ruleset *closed_to_members; // all of that; NULL without has_members
	struct ruleset *open;
	uint32_t n_tallies;
	struct group_tally **tallies; // by id
	bool has_limits;
	bool has_ranges; // among the lists
	bool closes_machines; // managers, muxes, hosts and gateways
	bool closes_other_addresses; // of those muxes and hosts
	bool has_members; // so it knows those machines in any case
	bool has_gateways;
	bool lacks_rows; // a set of groups is new, and its members are in no group until walls_build
	uint32_t n_peers;
	uint32_t n_sets;
	uint32_t sets_capacity;
	struct group_set **sets; // by their groups
	uint64_t seed; // of the names of tenants
	// May an address be of the infrastructure, or with has_members that of an open service?
	// By two of its bytes, then by walls_network_bit.
	uint8_t networks[UINT16_MAX + 1];
};

// Where these two bytes are: they tell the /24 of IPv4 and the /64 of IPv6.
enum { WALLS_NETWORK_AT4 = 1, WALLS_NETWORK_AT6 = 6 };

// Returns the number of the bit that stands for this address in its byte of walls.networks.
static inline uint32_t walls_network_bit(const uint8_t *addr, bool is_ip6)
{
	return is_ip6 ? 4 : addr[0] % 4;
}

struct walls_source {
	const struct store *store;
	const char *host;
	const struct ip_addr *dips; // among them all that are attached to the host
	uint32_t n_dips;
	bool has_members; // of private networks, among them
	struct addr_handles *handles;
	const struct walls *previous; // or NULL
};

// Builds the host's walls from the store. On entry, *walls is NULL, or walls of the same settings whose peers are up to
// date. Afterwards it is NULL if the host has no walls at all, and after ERR_NO_MEMORY or ERR_LIMIT (a tenant has more
// than LIMIT_GROUPS_PER_TENANT groups).
NODISCARD int walls_build(const struct walls_source *source, struct walls **walls);
// Frees the walls, which may be NULL.
void walls_destroy(struct walls *w);

// Adds the host's gateways, which the store does not know, to the infrastructure. There are at most WALLS_GATEWAYS_MAX.
// Call it before a worker reads the walls. `w` may be NULL.
void walls_add_gateways(struct walls *w, const struct ip_addr *gateways, uint32_t n);

// Evaluates a connection that a remote begins, and returns DROP_NONE or the reason to refuse it. For a connection to
// the DIP itself, `n_endpoints` is the number of endpoints that use that port of the DIP, with lists or without.
enum drop_reason walls_evaluate_in(const struct walls *w, const struct flow_tuple *t, uint32_t n_endpoints);
// Evaluates a connection that a VM begins, and returns DROP_NONE or the reason to refuse it.
enum drop_reason walls_evaluate_out(const struct walls *w, const struct flow_tuple *t);

// Returns true if walls_evaluate_in depends on nothing but one access list, for all clients of this endpoint. *ret_list
// is that list, or NULL if every client may come. The tuple has no remote, and its DIP is no member.
bool walls_need_only_list(const struct walls *w, const struct flow_tuple *t, const struct access_list **ret_list);

// Evaluates a connection like walls_evaluate_in and walls_evaluate_out, for a remote behind a route of the DIP's
// network.
// That remote is neither the machine nor the DIP that may have the same address in the fabric, so only the prefixes in
// the groups' rules apply.
enum drop_reason walls_check_routed(const struct walls *w, const struct flow_tuple *t, enum flow_direction first);

// Returns true if an untranslated connection could be refused in either direction. Only then must a flow remember who
// began it.
bool walls_need_flow(const struct walls *w, const struct flow_tuple *t);

// Returns true if the remote belongs to infrastructure that is closed to the tuple's DIP.
bool walls_is_infrastructure(const struct walls *w, const struct flow_tuple *t);

// Returns true if the operator's rules forbid the tuple's DIP to begin this connection.
bool walls_is_blocked(const struct walls *w, const struct flow_tuple *t);

// Returns true if the remote is a service of `walls.open`. Call it only for walls that close something, or have
// members.
bool walls_is_open(const struct walls *w, const struct flow_tuple *t);

// Returns false if an address, as a packet has it, is certainly not of the infrastructure. This is a quick check ahead
// of walls_is_infrastructure.
static HOT_PATH bool walls_may_be_infrastructure(const struct walls *w, const uint8_t *addr, bool is_ip6)
{
	const uint32_t bits = w->networks[load16(addr + (is_ip6 ? WALLS_NETWORK_AT6 : WALLS_NETWORK_AT4))];
	return bits != 0 && (bits >> walls_network_bit(addr, is_ip6) & 1) != 0;
}

// Returns the 4 or 16 bytes of the remote's address.
static inline const uint8_t *flow_tuple_remote_bytes(const struct flow_tuple *t)
{
	return t->remote6 != nullptr ? t->remote6 : (const uint8_t *)&t->remote;
}

// ---- The tables: each search ends at the key's slot, or at a free one ----

static inline uint32_t walls_start(uint64_t key)
{
	return (uint32_t)flow_mix(key, 0x9e3779b97f4a7c15ULL);
}

static inline struct dip_wall *walls_find_dip(const struct walls *w, struct addr_ref dip)
{
	uint32_t i = walls_start((uint64_t)dip.value << 32) & w->dips_mask;
	while (!addr_ref_equal(w->dips[i].dip, dip) && !addr_ref_is_none(w->dips[i].dip))
		i = (i + 1) & w->dips_mask;
	return &w->dips[i];
}

static inline uint32_t walls_peer_start(struct peer_key key)
{
	return (uint32_t)hash_mix64(key.high ^ key.low * 0x9e3779b97f4a7c15ULL);
}

static inline struct wall_peer *walls_find_peer(const struct walls *w, struct peer_key key)
{
	for (uint32_t i = walls_peer_start(key);; i++) {
		struct wall_peer *p = &w->peers[i & w->peers_mask];
		if (!p->is_used || (p->key.high == key.high && p->key.low == key.low && p->key.is_ip6 == key.is_ip6))
			return p;
	}
}

// Returns the key of the access lists for this address and port. `protocol` is that of an endpoint.
static inline uint64_t walls_list_key(struct addr_ref addr, be16 port, uint8_t protocol)
{
	return (uint64_t)addr.value << 32 | (uint64_t)port << 8 | protocol;
}

// Returns the key of the access lists of a DIP's whole VIPs. No endpoint and no flow has this key.
static inline uint64_t walls_vm_key(struct addr_ref dip)
{
	return walls_list_key(dip, UINT16_MAX, IP_PROTO_IPIP);
}

// Returns the next list with this key from the slot *at on, or a free slot after the last one. *at is walls_start(key)
// at first.
static inline struct wall_list *walls_next_list(const struct walls *w, uint64_t key, uint32_t *at)
{
	for (;;) {
		struct wall_list *l = &w->lists[(*at)++ & w->lists_mask];
		if (l->access == nullptr || l->key == key)
			return l;
	}
}
