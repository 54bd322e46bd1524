// What the agent's data plane knows of the cluster: a snapshot, built from the store, swapped by RCU.
//
// Holds this host's DIPs with the VM port each is behind, the endpoints that these DIPs serve, who may send encapsulated
// packets (every mux and every host), the addresses of the data centre that are known here, and which DIPs are SNATed with
// which VIPs. All of it in flat hash tables; a lookup is one or two cache lines. Beside it, shared with other
// snapshots, who owned the buckets of endpoints whose DIPs have changed (owners.h).
// There are two: the worker reads one, and a change is made in the other (hostagent/io/control/control.c; the mux does likewise). Tables that
// grow with the cluster change in place. The others are made anew when this host or one of its DIPs changes.
//
// Addresses are 32 bits, of both families (common/packet/addr_ref.h): those of IPv6 get handles when a snapshot is built. A handle that
// the packet path looked up is asked for here as an IPv4 address is; 0, which nothing here has, stands for an unknown one.
//
// A VM port is an interface. Its index is a slot of the data plane's port array and stays the same from snapshot to
// snapshot for as long as the interface has a DIP; several DIPs may be behind one interface, with one MAC address.
// Limits: max_ports interfaces. A DIP that cannot be served (no port left, two MAC addresses for one interface) is kept
// with its problem, so that status can name it; the data plane does not know it.
// Threads: made and changed by the control thread, while no worker reads it; read by any.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/hash.h"
#include "common/model/access_list.h"
#include "common/model/flow_hash.h"
#include "common/model/limits.h"
#include "common/model/objects/store.h"
#include "common/packet/addr_handles.h"
#include "common/packet/guest_routes.h"
#include "common/packet/headers.h"
#include "common/packet/encap.h"
#include "hostagent/core/config/config_change.h"
#include "hostagent/core/config/authorizations.h"
#include "hostagent/core/config/networks.h"
#include "hostagent/core/config/owners.h"
#include "hostagent/core/config/shares.h"
#include "hostagent/core/config/wholes.h"
#include "hostagent/core/flows/flow_state.h"
#include "hostagent/core/walls/walls.h"

#define AGENT_PORTS_MAX 1024
#define AGENT_WORKERS_MAX 16
#define AGENT_BLOCK_UNIT 8 // blocks of the outside address begin at multiples of this
#define AGENT_NO_PORT UINT16_MAX
#define KERNEL_INTERFACE_BYTES 16 // with its terminator
#define INTERFACE_BYTES NAME_BYTES // the name of a kernel interface, or the path of a vhost-user socket

enum dip_problem {
	DIP_OK = 0,
	DIP_NO_PORT_LEFT,
	DIP_MAC_CONFLICT,
	DIP_BAD_INTERFACE,
	DIP_UNKNOWN_NETWORK,
	DIP_NETWORK_CONFLICT,
};

struct agent_vm_port {
	char interface[INTERFACE_BYTES]; // "": the slot is unused
	struct mac mac; // of the VM; all 0: not known yet
	bool has_dip; // one that is here or stands by; false: the slot is only kept for the interface
	bool has_ip6; // one of the DIPs behind it is of IPv6
};

struct agent_dip {
	struct ip_addr dip;
	uint16_t port; // AGENT_NO_PORT when there is a problem
	enum dip_problem problem;
	struct addr_ref ref; // these two only if it has a port
	uint32_t next_of_port; // like agent_config.dips_of_port
	uint16_t outside_port; // the first of its block of the outside address, used or not; 0: none
};

// A DIP whose move (common/model/objects/dip_move.h) this host has a part in.
struct agent_move {
	struct addr_ref dip;
	struct addr_ref host[2]; // where it is, over IPv4 and over IPv6; 0: not that way
	uint64_t number;
	bool is_here;
	bool is_incoming; // it is expected here
	bool is_leaving; // it is expected elsewhere
	bool keeps_flows; // although it is not here
	bool has_forwarder; // another host may send its packets here
	bool is_routed_elsewhere; // it is here, and its route may still lead to its first host
	uint8_t wait; // enum move_wait
	uint8_t shard; // placement.h
	uint16_t port; // where its VM is or may come, or AGENT_NO_PORT
	uint16_t outside_port; // the first of the block that it has left behind here; 0: none
};

// What DHCP tells the VM of a DIP.
struct agent_dhcp {
	struct ip_addr address; // the DIP, or a member's private address
	struct ip_addr dns[2]; // unspecified: none, as the next one
	struct ip_addr gateway;
	uint8_t subnet_bits;
	char vm[NAME_BYTES];
	char domain[NETWORK_DOMAIN_BYTES]; // "": `dns` does not have the site's resolvers
	struct ip_addr floating; // a VIP with vm.dhcp, which the VM gets instead of `address`; unspecified: none
	// The rest concerns VMs with several NICs (config_dhcp.c).
	uint16_t first_of_vm; // its first entry of this family, as in dhcp_of_port; 0: it has a single NIC
	bool is_secondary; // another NIC has the default route
	uint32_t rank; // of its DIP
	uint32_t n_routes;
	struct guest_route routes[GUEST_ROUTES_MAX];
};

// One local DIP's part in an endpoint, as the wire has addresses and ports.
struct agent_endpoint {
	struct addr_ref vip;
	struct addr_ref dip;
	be16 vip_port; // of a range the first one
	be16 dip_port; // likewise; but 0 in struct agent_service. In the table by VIP, that of the main instance
	union {
		struct {
			uint32_t protocol : 8;
			uint32_t : 19;
			uint32_t has_limits : 1; // on its connections (path/conntrack/limits.h); not in the table by DIP:port
			uint32_t has_priorities : 1; // its address has instances, or may be fenced; not in the table by DIP:port
			uint32_t balances_load : 1; // the scalar path decides its SYNs; not in the table by DIP:port
			uint32_t as_is : 1; // it does not use the DIP's port, so the table by DIP:port lacks it
			uint32_t
				keeps_clients : 1; // it has client affinity (hostagent/core/flows/client_flows.h); not in the table by DIP:port
		};
		struct {
			uint32_t : 27;
			uint32_t has_scalar_syns : 4; // has_limits, has_priorities, balances_load and as_is, for one comparison
		};
		struct {
			uint32_t : 8;
			// 0: the slot is free. In the table by DIP:port, so many endpoints use it; above 1, which VIPs is not said.
			uint32_t n_users : 24;
		};
	};
};

// The DIP's port for this port of the endpoint. A range keeps the port.
static inline be16 agent_endpoint_dip_port(const struct agent_endpoint *e, be16 vip_port)
{
	return vip_port == e->vip_port ? e->dip_port : vip_port;
}

#define AGENT_ENDPOINT_USERS_MAX 0xffffffu

_Static_assert(LIMIT_VIPS *LIMIT_ENDPOINTS_PER_VIP <= AGENT_ENDPOINT_USERS_MAX,
               "all endpoints may use one port of one DIP");
_Static_assert(sizeof(struct agent_endpoint) == 16, "four fill a cache line");

// The same of an endpoint without connections (UDP, or IP_PROTO_ANY), whose server may speak first; or of one with a range of ports.
struct agent_service {
	struct agent_endpoint endpoint;
	struct access_list *access; // whom it answers; NULL: everybody
	uint16_t last_port; // of a range; 0: it has one port
	bool follows_answers; // that come from another port
};

static inline bool agent_service_has_in_range(const struct agent_service *s, be16 port)
{
	return be16_to(port) >= be16_to(s->endpoint.vip_port) && be16_to(port) <= s->last_port;
}

// The ports of an endpoint that has a range of them, whether it has DIPs here or not.
struct agent_range {
	uint64_t first; // VIP, protocol and port as one number
	uint64_t last;
};

struct agent_ranges {
	uint32_t n;
	uint32_t capacity;
	struct agent_range *list; // ascending
};

struct agent_services {
	uint32_t n;
	uint32_t capacity;
	struct agent_service *list; // ascending by DIP, protocol and the DIP's port
};

// A VIP with which a local DIP is SNATed, and how its ports are leased.
struct agent_snat_vip {
	struct addr_ref vip;
	struct snat_policy policy;
};

// A local DIP that is in `snat` lists: its VIPs, ascending. Or one that has a block of the outside address, which stands for a VIP.
struct agent_snat {
	struct addr_ref dip;
	uint32_t first_vip; // in snat_vips
	uint32_t n_vips;
	uint32_t prealloc_ports; // of all its VIPs together, as what follows
	uint32_t max_ports;
	uint32_t idle_s; // the shortest of its VIPs
	uint16_t block_port; // it is in no list, and has max_ports of the host's outside address from this one on; else 0
};

// A local DIP in the list of a VIP with snat.as_is. Only what it sends from that VIP is translated.
struct agent_source {
	struct agent_snat share; // of this VIP alone, which is not in snat_vips
	struct agent_snat_vip vip;
};

struct source_map { // by DIP and VIP
	uint32_t mask;
	uint32_t n;
	struct agent_source *slots;
};

// The host's outside address of one family.
struct agent_outside {
	struct addr_ref addr; // 0: it has none
	struct addr_ref any_dip; // of that family here; 0: there is none
	uint16_t n_block_ports;
};

struct agent_prefix {
	be32 addr;
	be32 mask;
};

// The same of IPv6, as words of the wire.
struct agent_prefix6 {
	uint64_t addr[2];
	uint64_t mask[2];
};

// Prefixes of both families.
#define AGENT_PREFIXES_MAX (LIMIT_NO_SNAT_PREFIXES + LIMIT_HOST_PREFIXES + LIMIT_NETWORK_PREFIXES)
struct agent_prefixes {
	uint32_t n;
	uint32_t n6;
	struct agent_prefix list[AGENT_PREFIXES_MAX];
	struct agent_prefix6 list6[AGENT_PREFIXES_MAX];
};

// A mux, and how it is reached: over one family or both.
struct agent_mux {
	struct addr_ref addr; // of either family
	struct addr_ref addr6; // over IPv6, when addr is IPv4; else 0
};

struct addr_slot {
	struct addr_ref addr;
	uint16_t value;
	bool is_used;
};

struct addr_map { // open addressing, at most half full
	uint32_t mask;
	uint32_t n;
	struct addr_slot *slots;
};

// Some of the sources that may encapsulate, by their last byte, so that those of a pool of muxes share cache lines.
// The first source that asks for a place gets it. 0: the place is free.
struct usual_sources {
	be32 ip4[256];
	struct ip_addr ip6[256];
};

struct addr_pair_slot {
	struct addr_ref key; // 0: the slot is unused
	union {
		struct addr_ref value;
		uint32_t n_objects; // in `known`, by how many it is named
	};
};

struct addr_pair_map { // open addressing, at most half full
	uint32_t mask;
	uint32_t n;
	struct addr_pair_slot *slots;
};

struct endpoint_map {
	uint32_t mask;
	uint32_t n;
	struct agent_endpoint *slots;
};

struct owners_map { // by VIP, port and protocol
	uint32_t mask;
	uint32_t n;
	struct endpoint_owners **slots; // each holds a reference
};

// The DIPs that involve this host (dip_info_involves).
struct own_dips {
	uint32_t n;
	uint32_t capacity;
	struct ip_addr *list; // ascending
};

// Whose VM is behind a port, and its part of the reserves of the host's tables (common/base/reserve.h).
struct port_tenancy {
	uint64_t vip_tenants; // the sum of the 32-bit hashes of the tenants of its DIPs' VIPs
	uint32_t n_vips;
	uint32_t n_parts; // each of its DIPs has one of so many; 0: the host has no reserves
};

struct agent_config {
	uint64_t version; // of the store it was built from
	uint16_t n_ports; // size of ports[], used or not
	uint16_t machine_port; // of a shared host's own addresses (common/model/objects/machine.h), or AGENT_NO_PORT
	uint32_t n_dips;
	const struct addr_handles *handles; // of the process
	struct agent_vm_port *ports;
	struct agent_dip *dips; // by address
	struct addr_map local_dips; // DIP -> port
	struct addr_pair_map vias; // of all DIPs that have one: DIP -> where what is encapsulated for it is sent
	struct addr_pair_map local_vias; // of those here: via -> DIP
	struct addr_pair_map locators; // of all members that this host knows: DIP -> its published locator
	struct addr_pair_map located; // the reverse
	struct addr_pair_map local_locators; // locator in this host's prefixes -> DIP, which may have moved away
	struct addr_map encap_sources; // muxes and hosts: their addresses of IPv4, and further sources of muxes,
	struct addr_map encap_sources6; // and the handles of those of IPv6, which an IPv4 packet may have for its source
	struct usual_sources usual_sources;
	struct addr_pair_map known; // muxes, hosts, and all DIPs that the store names -> by how many of its objects
	struct endpoint_map by_vip; // (VIP, port, protocol, DIP)
	uint32_t n_limited; // of those, the ones with has_limits
	struct endpoint_map by_dip; // (DIP, port, protocol)
	struct agent_services services; // ranges stand under the DIP's port 0
	struct agent_ranges ranges;
	struct addr_map snat_dips; // DIP -> index in snats
	uint32_t n_snats;
	struct agent_snat *snats;
	struct agent_snat_vip *snat_vips;
	uint32_t n_snat_sources;
	uint32_t snat_sources_capacity;
	struct ip_addr *snat_sources; // these VIPs, ascending
	struct agent_outside outside[2]; // of IPv4, and of IPv6
	struct whole_map wholes;
	uint32_t n_moves;
	struct agent_move *moves;
	struct addr_map move_ways; // DIP or via -> index in moves
	bool may_be_inside[256]; // by the first byte of an IPv4 address; false is certain (agent_config_is_inside)
	struct agent_prefixes no_snat; // destinations that VMs reach with their own address
	struct addr_map fastpath_vips; // of the DIPs here, those that take Fastpath; empty when it is off
	struct agent_prefixes fastpath_peers; // VIPs with which they do
	struct flow_idles idles; // of the VIPs that say how long their flows may be silent
	uint32_t idles_capacity;
	uint32_t snat_gone_s; // without a leader for so long: leases may be somebody else's by now; 0: never
	uint64_t cluster_id; // 0: none has arrived, and there are no owners
	struct flow_hash_key hash; // says in which bucket a flow is
	struct cluster_keys keys; // that pins and Fastpath's messages are signed with
	uint32_t n_muxes;
	struct agent_mux *muxes; // all of the pool: they get pins
	uint32_t n_owners;
	uint32_t n_hashed_owners; // of them, the endpoints that do not balance by load
	struct owners_map owners; // of all endpoints with a history
	struct owners_map present; // of those without: one owner a bucket
	struct walls *walls; // NULL: everything is allowed
	struct ground_map grounds;
	uint64_t serial; // changes when flows must be judged again; never 0
	bool has_egress_limits;
	// A DIP behind the port has security groups, serves a VIP with access lists, or has its connections logged.
	bool has_walls[AGENT_PORTS_MAX];
	bool may_have_whole[AGENT_PORTS_MAX]; // a DIP behind the port has a whole VIP, or had one
	bool has_egress_limit[AGENT_PORTS_MAX]; // of a DIP behind the port
	bool is_standby[AGENT_PORTS_MAX]; // a DIP that is elsewhere may come to the port: nothing passes
	bool hides_loops; // members hear nothing of routing loops that their TCP packets meet (filter/walls.c)
	bool dhcp_is_off;
	struct agent_dhcp *dhcp; // as `dips`
	uint16_t dhcp_of_port[AGENT_PORTS_MAX][2]; // of its lowest DIP of IPv4, and of IPv6: the index + 1; 0: it has none
	uint32_t dips_of_port[AGENT_PORTS_MAX][2]; // begins a list of its DIPs of a family: the index + 1; 0: the end
	uint32_t holder_digest; // changes when a VIP gains or loses stays_at_holder
	uint32_t n_as_is; // such entries of by_vip, and all of as_is_sources
	struct source_map as_is_sources;
	struct own_dips own;
	struct agent_shares shares;
	struct agent_prefixes hosts; // they stand for hosts that the store need not have
	uint32_t n_networks;
	struct agent_network *networks; // those with a port here
	const struct agent_network *network_of_port[AGENT_PORTS_MAX]; // NULL: its DIPs are plain ones
	struct agent_prefixes network_prefixes; // all blocks lie in them
	bool had_routes; // one of `networks` has routes, or had them: flows outlast a route until they are reviewed
	bool translates_open; // as in the settings
	bool has_further_nics; // an entry of `dhcp` has a first_of_vm
	bool may_lease_floating; // a VIP of `wholes` has vm.dhcp, or had it
	uint32_t dhcp_renew_s; // as in the settings
	uint32_t n_resolvers;
	struct site_resolver resolvers[LIMIT_RESOLVERS];
	// By family and first byte: may an address lie in network_prefixes, or in a subnet of `networks`? False is certain.
	// It is also true of martians, so that the burst path asks once for both.
	bool is_unusual[2][256];
	struct addr_map vip_options; // VIP -> enum vip_option, if it has any
	uint32_t n_logged_vips; // that ask for the connection log
	const struct log_table *log_table; // borrowed (connection_log/subjects.h); NULL: no connection is logged
	bool has_reserves; // VMs of several tenants are here
	struct port_tenancy tenancy[AGENT_PORTS_MAX];
	// agent_config_place fills these (placement.h). They are all 0 with one shard.
	uint8_t shard_of_port[AGENT_PORTS_MAX];
	uint8_t shard_of_block[2][(UINT16_MAX + 1) / AGENT_BLOCK_UNIT]; // by family, and port of the outside address
};

// Builds the snapshot for `host`. `names`: of the process, which the calling thread gives. `previous` (or NULL) is the one in use: its interfaces keep their slots.
// Owners whose history did not change are shared with it. ERR_NO_MEMORY, ERR_LIMIT (max_ports beyond AGENT_PORTS_MAX).
NODISCARD int agent_config_create(const struct store *store, const char *host, uint16_t max_ports,
                                  struct addr_handles *handles, const struct agent_config *previous,
                                  struct agent_config **ret_config, struct error *err);

// Brings a snapshot that no worker reads up to the store, where only this is other than when it was made. ERR_NO_MEMORY: it is good for
// agent_config_destroy only.
NODISCARD int agent_config_update(struct agent_config *c, const struct store *store, const char *host,
                                  struct addr_handles *handles, const struct config_change *change,
                                  const struct agent_config *previous);

// May the change concern the VMs of this host: their attachments, the host itself, or another host of their moves? `store` has the change
// already; `c` is from before or after it, or NULL.
bool agent_config_concerns_vms(const struct agent_config *c, const struct store *store, const char *host,
                               const struct config_change *change);

void agent_config_destroy(struct agent_config *c); // NULL is fine

// The store does not know the machine's MAC. Call this before a worker reads the snapshot.
void agent_config_set_machine_mac(struct agent_config *c, const struct mac *mac);

// The next DIP whose flows end: a VM had it in `before`, and another one has it in `now`, or none, or its move is over here; *cursor is 0 at first. 0: there are no more.
struct addr_ref agent_config_next_gone(const struct agent_config *before, const struct agent_config *now,
                                       uint32_t *cursor);

// Is the DIP attached to this host?
bool agent_config_dip_is_local(const struct store *store, const char *host, const struct ip_addr *dip);

// "too-many-interfaces", for status; "ok" for DIP_OK.
const char *dip_problem_name(enum dip_problem problem);

// ---- Lookups of the packet path ----

// One multiplication (Knuth's multiplicative hashing): the keys are the operator's own addresses, not an attacker's.
static inline uint32_t addr_map_start(struct addr_ref addr)
{
	return (uint32_t)((addr.value * 0x9e3779b97f4a7c15ULL) >> 32);
}

static inline const struct addr_slot *addr_map_lookup(const struct addr_map *m, struct addr_ref addr)
{
	for (uint32_t i = addr_map_start(addr) & m->mask; m->slots[i].is_used; i = (i + 1) & m->mask)
		if (addr_ref_equal(m->slots[i].addr, addr))
			return &m->slots[i];
	return NULL;
}

// The value of a key; 0: it has none.
static inline struct addr_ref addr_pair_lookup(const struct addr_pair_map *m, struct addr_ref key)
{
	for (uint32_t i = addr_map_start(key) & m->mask; !addr_ref_is_none(m->slots[i].key); i = (i + 1) & m->mask)
		if (addr_ref_equal(m->slots[i].key, key))
			return m->slots[i].value;
	return ADDR_REF_NONE;
}

// Where what is encapsulated for a DIP is sent: its via, or the DIP itself.
static inline struct addr_ref agent_config_tunnel_dst(const struct agent_config *c, struct addr_ref dip)
{
	struct addr_ref via = __builtin_expect(c->vias.n == 0, 1) ? ADDR_REF_NONE : addr_pair_lookup(&c->vias, dip);
	return addr_ref_is_none(via) ? dip : via;
}

// Returns a member's published locator, or 0.
static inline struct addr_ref agent_config_lookup_locator(const struct agent_config *c, struct addr_ref dip)
{
	return c->locators.n == 0 ? ADDR_REF_NONE : addr_pair_lookup(&c->locators, dip);
}

// Returns the address to which another tenant's host or a mux must send tunnels for a DIP: its locator, its via, or the
// DIP itself. This host's own tunnels go to agent_config_tunnel_dst, and get the locator at the uplink.
static inline struct addr_ref agent_config_public_way_to(const struct agent_config *c, struct addr_ref dip)
{
	const struct addr_ref locator = agent_config_lookup_locator(c, dip);
	return addr_ref_is_none(locator) ? agent_config_tunnel_dst(c, dip) : locator;
}

// The DIP here that has this via; 0: none has.
static inline struct addr_ref agent_config_dip_of_via(const struct agent_config *c, struct addr_ref via)
{
	return __builtin_expect(c->local_vias.n == 0, 1) ? ADDR_REF_NONE : addr_pair_lookup(&c->local_vias, via);
}

// The VM port behind a local DIP; AGENT_NO_PORT when no VM here has it.
static inline uint16_t agent_config_lookup_dip(const struct agent_config *c, struct addr_ref dip)
{
	const struct addr_slot *slot = addr_map_lookup(&c->local_dips, dip);
	return slot == NULL ? AGENT_NO_PORT : slot->value;
}

// Is the DIP an address of this host itself?
static inline bool agent_config_is_machine(const struct agent_config *c, struct addr_ref dip)
{
	return c->machine_port != AGENT_NO_PORT && agent_config_lookup_dip(c, dip) == c->machine_port;
}

static inline bool agent_prefixes_hold(const struct agent_prefixes *p, be32 addr)
{
	for (uint32_t i = 0; i < p->n; i++)
		if ((addr & p->list[i].mask) == p->list[i].addr)
			return true;
	return false;
}

static inline bool agent_prefixes_hold6(const struct agent_prefixes *prefixes, const uint8_t *addr)
{
	for (uint32_t i = 0; i < prefixes->n6; i++) {
		const struct agent_prefix6 *p = &prefixes->list6[i];
		if ((load64(addr) & p->mask[0]) == p->addr[0] && (load64(addr + 8) & p->mask[1]) == p->addr[1])
			return true;
	}
	return false;
}

// Does the address, of 4 or 16 bytes, lie in `networks.prefixes`?
static HOT_PATH bool agent_config_is_in_networks(const struct agent_config *c, const uint8_t *addr, bool is_ip6)
{
	if (__builtin_expect(!c->is_unusual[is_ip6][addr[0]], 1))
		return false;
	return is_ip6 ? agent_prefixes_hold6(&c->network_prefixes, addr)
	              : agent_prefixes_hold(&c->network_prefixes, load32(addr));
}

// The same for a DIP.
bool agent_config_is_member(const struct agent_config *c, const struct ip_addr *dip);

// The network of a local DIP; NULL: it is no member, or is not here.
static inline const struct agent_network *agent_config_network_of(const struct agent_config *c, struct addr_ref dip)
{
	const uint16_t port = c->n_networks == 0 ? AGENT_NO_PORT : agent_config_lookup_dip(c, dip);
	return port == AGENT_NO_PORT ? NULL : c->network_of_port[port];
}

// The longest route of a network to an address. NULL: `n` is NULL, it has no such route, or no route may lead there.
const struct agent_route *agent_config_lookup_route(const struct agent_config *c, const struct agent_network *n,
                                                    const uint8_t *addr, bool is_ip6);

// The route that a local DIP takes to a remote of its family, or NULL. The default route is only for DIPs without SNAT,
// a whole VIP or the outside address.
const struct agent_route *agent_config_route_of_dip(const struct agent_config *c, struct addr_ref dip,
                                                    const uint8_t *remote);

// Does an object of the store name the address?
static inline bool agent_config_is_known(const struct agent_config *c, struct addr_ref addr)
{
	return !addr_ref_is_none(addr_pair_lookup(&c->known, addr));
}

// The same, or is it in the prefixes of hosts or of private networks? `addr6`: its 16 bytes; NULL for IPv4.
static inline bool agent_config_is_of_cluster(const struct agent_config *c, struct addr_ref addr, const uint8_t *addr6)
{
	if (agent_config_is_known(c, addr))
		return true;
	if (addr6 != NULL)
		return agent_prefixes_hold6(&c->hosts, addr6) || agent_config_is_in_networks(c, addr6, true);
	return agent_prefixes_hold(&c->hosts, addr_ref_ip4(addr)) ||
	       agent_config_is_in_networks(c, (const uint8_t *)&addr, false);
}

// `addr` has 4 or 16 bytes. False says nothing: the next two functions know all sources.
static inline bool agent_config_is_usual_source(const struct agent_config *c, const uint8_t *addr, bool is_ip6)
{
	if (is_ip6)
		return memcmp(c->usual_sources.ip6[addr[15]].bytes, addr, IP6_ADDR_BYTES) == 0 && load64(addr) != 0;
	return c->usual_sources.ip4[addr[3]] == load32(addr) && load32(addr) != 0;
}

// A source's value counts the nodes that may send from it with any TTL. This bit says that a mux sends from it with
// ENCAP_TTL_MAX (common/model/objects/spreading.h).
#define SOURCE_HAS_MAX_TTL 0x8000u

static inline bool source_map_accepts(const struct addr_map *sources, struct addr_ref addr, uint8_t ttl)
{
	const struct addr_slot *slot = addr_map_lookup(sources, addr);
	return slot != NULL && (slot->value != SOURCE_HAS_MAX_TTL || ttl == ENCAP_TTL_MAX);
}

// Prefixes do not vouch for an address that the store names: if that is no source by itself, it is a revoked node's or a DIP.
static inline bool agent_config_is_encap_source(const struct agent_config *c, be32 addr, uint8_t ttl)
{
	return __builtin_expect(source_map_accepts(&c->encap_sources, addr_ref_of_ip4(addr), ttl), 1) ||
	       (agent_prefixes_hold(&c->hosts, addr) && !agent_config_is_known(c, addr_ref_of_ip4(addr)));
}

static inline bool agent_config_is_encap_source6(const struct agent_config *c, const uint8_t *addr,
                                                 struct addr_ref handle, uint8_t ttl)
{
	return __builtin_expect(source_map_accepts(&c->encap_sources6, handle, ttl), 1) ||
	       (agent_prefixes_hold6(&c->hosts, addr) && !agent_config_is_known(c, handle));
}

// By DIP or via; NULL: this host has no part in a move of it.
static inline const struct agent_move *agent_config_lookup_move(const struct agent_config *c, struct addr_ref way)
{
	const struct addr_slot *slot = addr_map_lookup(&c->move_ways, way);
	return slot == NULL ? NULL : &c->moves[slot->value];
}

// Does a local DIP have SNAT, a translated floating IP, or its host's outside address?
bool agent_config_has_way_out(const struct agent_config *c, struct addr_ref dip);

// Is it one of networks.resolvers? `addr` has 4 or 16 bytes, here and below.
bool agent_config_is_resolver(const struct agent_config *c, const uint8_t *addr, bool is_ip6);
// Must the member use its way out for an open service at this address? `peer`: its handle, or itself for IPv4.
bool agent_config_translates_open(const struct agent_config *c, struct addr_ref dip, struct addr_ref peer,
                                  const uint8_t *addr);

// Is it a shared address for which this host attracts no packets at the moment (hostagent/core/claims.h)?
bool agent_config_is_yielded(const struct agent_config *c, struct addr_ref dip);

// How a local DIP is SNATed; NULL when it is in no `snat` list.
static inline const struct agent_snat *agent_config_lookup_snat(const struct agent_config *c, struct addr_ref dip)
{
	const struct addr_slot *slot = addr_map_lookup(&c->snat_dips, dip);
	return slot == NULL ? NULL : &c->snats[slot->value];
}

// NULL: the VIP has no snat.as_is, or does not list this DIP. The second takes any DIP behind the VM port.
const struct agent_source *agent_config_lookup_source(const struct agent_config *c, struct addr_ref dip,
                                                      struct addr_ref vip);
const struct agent_source *agent_config_source_at(const struct agent_config *c, uint16_t port, struct addr_ref vip);

// Is it a destination that VMs reach with their own address: an address of the data centre, or inside a no_snat prefix?
bool agent_config_is_inside(const struct agent_config *c, be32 addr);

// The same of an IPv6 address, 16 bytes, and of its handle (0: it has none).
bool agent_config_is_inside6(const struct agent_config *c, const uint8_t *addr, struct addr_ref handle);

enum vip_option {
	VIP_RESETS_STRAYS = 1, // it stays at its holder, and closes connections on failover
	VIP_IS_SELF_SOURCE = 2, // path/network/self_source.h
};

static inline bool agent_config_vip_has(const struct agent_config *c, struct addr_ref vip, enum vip_option option)
{
	const struct addr_slot *slot = addr_map_lookup(&c->vip_options, vip);
	return slot != NULL && (slot->value & option) != 0;
}

// May connections of this VIP, which a DIP here serves or is SNATed with, leave the muxes?
static inline bool agent_config_has_fastpath(const struct agent_config *c, struct addr_ref vip)
{
	return addr_map_lookup(&c->fastpath_vips, vip) != NULL;
}

// May the VIP at the other end, as far as the cluster's settings say? Of an IPv6 address, 16 bytes, the second.
bool agent_config_is_fastpath_peer(const struct agent_config *c, be32 vip);
bool agent_config_is_fastpath_peer6(const struct agent_config *c, const uint8_t *vip);

// The port by which the endpoint of VIP:port is named: the first one of its range, or this one.
be16 agent_config_first_port(const struct agent_config *c, struct addr_ref vip, be16 vip_port, uint8_t protocol);

static inline uint32_t config_endpoint_start(struct addr_ref vip, be16 vip_port, uint8_t protocol, struct addr_ref dip)
{
	return (uint32_t)flow_mix((uint64_t)vip.value << 32 | (uint64_t)vip_port << 8 | protocol,
	                          0x9e3779b97f4a7c15ULL ^ (uint64_t)dip.value << 16);
}

// The endpoint of this name, VIP:port, of which this local DIP is a part, or NULL.
static inline const struct agent_endpoint *agent_config_find_endpoint(const struct agent_config *c, struct addr_ref vip,
                                                                      be16 vip_port, uint8_t protocol,
                                                                      struct addr_ref dip)
{
	const struct endpoint_map *m = &c->by_vip;
	for (uint32_t i = config_endpoint_start(vip, vip_port, protocol, dip) & m->mask; m->slots[i].n_users != 0;
	     i = (i + 1) & m->mask) {
		const struct agent_endpoint *e = &m->slots[i];
		if (addr_ref_equal(e->vip, vip) && e->vip_port == vip_port && e->protocol == protocol &&
		    addr_ref_equal(e->dip, dip))
			return e;
	}
	return NULL;
}

// The same by any of its ports.
static inline const struct agent_endpoint *agent_config_lookup_endpoint(const struct agent_config *c,
                                                                        struct addr_ref vip, be16 vip_port,
                                                                        uint8_t protocol, struct addr_ref dip)
{
	const struct agent_endpoint *e = agent_config_find_endpoint(c, vip, vip_port, protocol, dip);
	if (e != NULL || __builtin_expect(c->ranges.n == 0, 1))
		return e;
	return agent_config_find_endpoint(c, vip, agent_config_first_port(c, vip, vip_port, protocol), protocol, dip);
}

// Where the search for (address, port, protocol) begins.
static inline uint32_t config_service_start(struct addr_ref addr, be16 port, uint8_t protocol)
{
	return (uint32_t)flow_mix((uint64_t)addr.value << 32 | (uint64_t)port << 8 | protocol, 0x9e3779b97f4a7c15ULL);
}

// The endpoint of one port that uses DIP:port, or NULL; n_users says when there are several.
static HOT_PATH const struct agent_endpoint *agent_config_lookup_service(const struct agent_config *c,
                                                                         struct addr_ref dip, be16 dip_port,
                                                                         uint8_t protocol)
{
	const struct endpoint_map *m = &c->by_dip;
	for (uint32_t i = config_service_start(dip, dip_port, protocol) & m->mask; m->slots[i].n_users != 0;
	     i = (i + 1) & m->mask) {
		const struct agent_endpoint *e = &m->slots[i];
		if (addr_ref_equal(e->dip, dip) && e->dip_port == dip_port && e->protocol == protocol)
			return e;
	}
	return NULL;
}

// How many endpoints use DIP:port, those with a range of ports included. If that is one, *ret_endpoint is it, with the ports of this case.
uint32_t agent_config_count_users(const struct agent_config *c, struct addr_ref dip, be16 dip_port, uint8_t protocol,
                                  struct agent_endpoint *ret_endpoint);

// Does any?
static inline bool agent_config_is_served(const struct agent_config *c, struct addr_ref dip, be16 dip_port,
                                          uint8_t protocol)
{
	struct agent_endpoint ignored;
	if (__builtin_expect(c->ranges.n == 0, 1))
		return agent_config_lookup_service(c, dip, dip_port, protocol) != NULL;
	return agent_config_count_users(c, dip, dip_port, protocol, &ignored) > 0;
}

// The endpoints without connections that use DIP:port, *ret_n of them from what is returned on. So many are looked at, where more
// VIPs share one port of a DIP.
#define AGENT_SERVICES_MAX 64u
const struct agent_service *agent_config_find_services(const struct agent_config *c, struct addr_ref dip, be16 dip_port,
                                                       uint8_t protocol, uint32_t *ret_n);

// The same of all UDP endpoints of the DIP, by its port.
const struct agent_service *agent_config_find_udp_services(const struct agent_config *c, struct addr_ref dip,
                                                           uint32_t *ret_n);

// Does the DIP serve any endpoint without connections, or with a range of ports?
bool agent_config_has_service(const struct agent_config *c, struct addr_ref dip);

// Who owns the buckets of an endpoint without history, by its name; and who owned those of one with, by any of its ports.
const struct endpoint_owners *agent_config_find_first_present(const struct agent_config *c, struct addr_ref vip,
                                                              be16 vip_port, uint8_t protocol);
const struct endpoint_owners *agent_config_find_owners(const struct agent_config *c, struct addr_ref vip, be16 vip_port,
                                                       uint8_t protocol);

// Who owns the buckets of the endpoint of this port; NULL: it is no endpoint here, or has a history.
static inline const struct endpoint_owners *agent_config_find_present(const struct agent_config *c, struct addr_ref vip,
                                                                      be16 vip_port, uint8_t protocol)
{
	const struct endpoint_owners *o = agent_config_find_first_present(c, vip, vip_port, protocol);
	if (o != NULL || __builtin_expect(c->ranges.n == 0, 1))
		return o;
	return agent_config_find_first_present(c, vip, agent_config_first_port(c, vip, vip_port, protocol), protocol);
}

// Who owned them; NULL when its DIPs have not changed lately.
static inline const struct endpoint_owners *agent_config_lookup_owners(const struct agent_config *c,
                                                                       struct addr_ref vip, be16 vip_port,
                                                                       uint8_t protocol)
{
	if (__builtin_expect(c->n_owners == 0, 1))
		return NULL;
	return agent_config_find_owners(c, vip, vip_port, protocol);
}
