// The objects of the cluster's state, and changes to them. State is a set of objects with one version counter; what is
// replicated, distributed and kept on disk is always a list of `struct change`.
//
// A struct change owns its VIP configuration, history, security group, DIP policy or grant, if it holds one; everything else is plain values.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/text.h"
#include "common/model/encap_sources.h"
#include "common/model/cluster_keys.h"
#include "common/model/history.h"
#include "common/model/ip_addr.h"
#include "common/model/objects/locator.h"
#include "common/model/networks/network.h"
#include "common/model/objects/dip_move.h"
#include "common/model/objects/dip_sharing.h"
#include "common/model/objects/former_dip.h"
#include "common/model/log_position.h"
#include "common/model/objects/outside.h"
#include "common/model/objects/vm_origin.h"
#include "common/model/pools/pool.h"
#include "common/model/settings.h"
#include "common/model/trust/access.h"
#include "common/model/trust/grant.h"
#include "common/model/trust/quota.h"
#include "common/model/trust/revocation.h"
#include "common/model/trust/token.h"
#include "common/model/unknown.h"
#include "common/model/vip.h"
#include "common/model/walls/dip_policy.h"

enum object_kind {
	OBJECT_CLUSTER = 1, // exactly one
	OBJECT_VIP, // key: its address
	OBJECT_MUX, // key: name
	OBJECT_HOST, // key: name
	OBJECT_DIP, // key: its address
	OBJECT_SETTINGS, // at most one
	OBJECT_HISTORY, // key: the VIP's address
	OBJECT_DRAIN, // key: the DIP's address, and the VIP's as text, or "" for all of its VIPs
	OBJECT_UNHEALTHY, // key: the DIP's address, and the endpoint whose probe fails (endpoint_key_format), or "" for its VM's port
	OBJECT_HOST_GONE, // key: name of the host
	OBJECT_MUX_DRAIN, // key: name of the mux
	OBJECT_BINDING, // key: the VIP's address, and the DIP's as text, or "" (cluster_state_bindings.c)
	OBJECT_VIP_DIVERT = 50, // key: the VIP's address, and whose mark it is: VIP_MARK_OF_LEADER, or "" for an operator's
	OBJECT_VIP_BLACKHOLE, // likewise
	OBJECT_MANAGER = 40, // key: its number, as text
	OBJECT_POOL = 42, // key: name
	OBJECT_REST, // key: the address
	OBJECT_TOKEN = 45, // key: its ID
	OBJECT_JOIN, // key: name of the machine
	OBJECT_ACCESS, // key: the ID of the access token
	OBJECT_GATEWAY, // key: name
	OBJECT_KEYS = 20, // at most one
	OBJECT_GROUP = 30, // key: its id
	OBJECT_DIP_POLICY, // key: the DIP's address
	OBJECT_NETWORK, // key: its id
	OBJECT_BLOCK_REST, // key: the block's first address
	OBJECT_FREED_POLICY, // key: its id
	OBJECT_GRANT = 35, // key: identity_id
	OBJECT_STANDING, // likewise
	OBJECT_QUOTA, // key: name of the tenant
	OBJECT_FORMER_DIP, // key: its id
	OBJECT_LOCATOR_REST, // key: the locator
};

// What all programs of one cluster share; made once, when the first leader begins.
struct cluster_info {
	uint64_t cluster_id; // random, never 0
	uint64_t hash_seed; // of flow_hash
	// The site's inherited values (inherited.h). From SCHEMA_EXPLICIT on, they are the same in every site.
	bool began_closed;
	bool began_owned;
	bool began_fully_closed; // never set below SCHEMA_EXPLICIT
	uint8_t began_with; // enum release (common/model/objects/behaviours.h)
	uint8_t behaves_as; // likewise
	struct log_position position; // only nodes set it, in their own copy, so that it is saved with their state
};

// The DIPs of such a host have drains with the cause MOVE_EVACUATION.
enum host_drain {
	HOST_IN_SERVICE,
	HOST_EVACUATED, // the DIPs that it had were drained; it is in service again when one returns
	HOST_DRAINED, // all its DIPs are drained, also later ones, until an operator ends it
};

const char *host_drain_name(uint32_t drain); // NULL: it is in service

#define LIMIT_OTHER_ADDRESSES 16

struct node_info { // a mux, or a host with its agent
	char name[NAME_BYTES];
	struct ip_addr addr; // the outer source of what it encapsulates
	struct ip_addr addr6; // likewise over IPv6, when addr is IPv4; else unspecified
	bool
		answers_probes; // of a host: its agent answers muxes that probe the path to it (common/packet/signed/path_probe.h)
	bool knows_search; // of a host: its agent passes on the search for an owner (common/model/history.h)
	bool knows_stand_ins; // it keeps connections that began while a mux avoided their DIP (docs/internals/failover.md)
	bool guards_private_vips; // of a mux: only members and their tunnels reach them (docs/internals/routes.md)
	bool sends_max_ttl; // of a mux: agents accept its encap_sources only with ENCAP_TTL_MAX (spreading.h)
	bool routes_follow; // of a host: the network stops sending it the packets of a DIP that has left (BGP, proxy ARP)
	bool is_revoked; // follows the node's standing: other nodes accept nothing from it
	bool awaits_agent; // of a host that an operator has added: its agent has not registered yet
	bool is_shared; // its addresses are the machine's own (machine.h)
	uint8_t unproven_family; // of a tenant's host: 4 or 6 if it has only claimed that address (machine.h); else 0
	uint8_t drain; // of a host: enum host_drain; only operators set it
	uint64_t drained_since_ms; // the managers' own
	uint64_t segment_mac; // the source of all frames that it sends for members, as a number; 0: that may vary
	uint64_t
		forwarding_mac; // likewise for MAC forwarding (docs/internals/mac-forwarding.md); 0: the node takes no part
	uint32_t n_encap_sources;
	struct ip_prefix encap_sources[ENCAP_PREFIXES_MAX]; // of a mux: further outer sources
	struct outside outside; // of a host; only operators set it
	uint32_t n_added_prefixes;
	struct ip_prefix added_prefixes[LIMIT_VM_PREFIXES]; // of a host, beside routes.prefixes; no agent sets them
	uint32_t n_prefixes;
	struct ip_prefix prefixes[LIMIT_LOCATOR_PREFIXES]; // of a host: its agent announces them by BGP
	uint32_t n_other_addresses;
	struct ip_prefix other_addresses[LIMIT_OTHER_ADDRESSES]; // single addresses of its machine, such as a login NIC's
	struct unknown_fields unknown;
};

bool node_info_equal(const struct node_info *a, const struct node_info *b);

// A VM's address, which lasts until it is deleted, and its attachment, which lasts while the VM runs. The attachment is `interface`, `mac`,
// `outside_slot` and the other host of a move. Of a stopped VM, `host` is where it ran last.
struct dip_info {
	struct ip_addr dip;
	char host[NAME_BYTES];
	struct ip_addr
		via; // where encapsulated packets for it are sent instead, in the other family; unspecified: to the DIP itself
	struct ip_addr locator; // of a running member, on its host; the managers' own. Unspecified: it has none
	uint8_t locator_stage; // enum locator_stage
	char vm[NAME_BYTES];
	char interface[NAME_BYTES]; // of the VM's port, on the host; or the path of its vhost-user socket
	uint8_t mac[6]; // of the VM; all 0 until its host has seen it (likewise)
	// What DHCP tells the VM beside its address; each may be unspecified.
	struct ip_addr dns[2];
	struct ip_addr gateway; // of IPv4
	uint8_t subnet_bits; // of the subnet that the gateway is in
	uint16_t outside_slot; // the managers' own (outside.h); 0: none
	struct dip_move move; // likewise, but for its step
	// The managers' own:
	bool is_stopped; // it has no attachment
	uint8_t declared_options; // those that the last start with `clears_omitted` named, as bits
	uint32_t rank; // DHCP gives a card its DIP of the lowest rank, which is the oldest
	uint64_t declared; // a hash of the policy that the last start named; 0: it was only attached, never started
	uint64_t last_mac; // of a stopped VM, as a number, by which its NIC is recognised; 0: not known
	struct dip_sharing sharing;
	uint64_t located_version; // since which it has had any locator; 0: it has none
	uint64_t stage_version; // in which `locator` or its stage changed last
	struct vm_origin origin;
	struct unknown_fields unknown;
};

// Address, host, via and locator, which is all that a mux needs of a DIP.
#define DIP_BRIEF_BYTES offsetof(struct dip_info, vm)

static inline bool dip_info_has_via(const struct dip_info *dip)
{
	return !ip_addr_is_unspecified(&dip->via);
}

// Returns true if the DIP's tunnels go to a via or a locator, so that every mux must know it.
static inline bool dip_info_is_reached_elsewhere(const struct dip_info *dip)
{
	return dip_info_has_via(dip) || dip->locator_stage >= LOCATOR_PUBLISHED;
}

// Returns the address to which muxes send the DIP's tunnels: its via, its published locator, or the DIP itself.
struct ip_addr dip_info_tunnel_dst(const struct dip_info *dip);

bool dip_info_has_mac(const struct dip_info *dip);

// Removes from a request for all addresses of a NIC those options that do not fit the family of this address.
void dip_info_keep_options_of_family(struct dip_info *request, const struct ip_addr *addr);

static inline bool dip_info_is_vhost_user(const struct dip_info *dip)
{
	return dip->interface[0] == '/';
}

static inline bool dip_info_is_shared(const struct dip_info *dip)
{
	return dip_sharing_is_on(&dip->sharing);
}

bool dip_info_equal(const struct dip_info *a, const struct dip_info *b);

// Takes the attachment away.
void dip_info_stop(struct dip_info *dip);

// Can both be addresses of one card: have they one VM's name, and no different MACs?
bool dip_info_is_same_card(const struct dip_info *a, const struct dip_info *b);

#define MANAGER_ADDRESS_BYTES 64

struct
	manager_info { // a replica of the managers: who is one is a matter of the state, and Raft's membership follows it
	uint64_t id; // never used again by another one
	char api[MANAGER_ADDRESS_BYTES]; // ADDRESS:PORT
	char raft[MANAGER_ADDRESS_BYTES];
	bool stands_by; // it has joined with a token, and does not become the second of two voters
	struct unknown_fields unknown;
};

bool manager_info_equal(const struct manager_info *a, const struct manager_info *b);

// Marks say something of another object, for as long as they are there:
//   OBJECT_DRAIN      the DIP gets no new connections; those that it has go on
//   OBJECT_UNHEALTHY  the probe of this endpoint fails at the DIP: no new connections of this endpoint. Without an endpoint: the port of
//                     its VM is closed on its host, and the DIP gets no new connections at all
//   OBJECT_HOST_GONE  its agent does not answer: no new connections for the DIPs attached there; more follows when muxes do not
//                     reach the host either (enum host_silence)
//   OBJECT_MUX_DRAIN  the mux asks routers to send its traffic elsewhere (RFC 8326), and withdraws when none comes any more
//   OBJECT_VIP_DIVERT     muxes ask routers to send the VIP's packets to where they are scrubbed (a BGP community)
//   OBJECT_VIP_BLACKHOLE  no mux has a route for the VIP; goes before a divert
//   OBJECT_BINDING        the VIP may use the DIP only while that belongs to the mark's tenant, or to the VIP's (docs/adr/019-owners.md)
#define CAUSE_BYTES 96

// Who has lost a host that is gone.
enum host_silence {
	HOST_REACHED, // the managers; muxes reach it, and its connections go on
	HOST_SILENT, // everyone: packets of a flow that has no SYN are not passed on to it, since they may be the first of a new flow
	HOST_DEAD, // everyone, for settings.host_dead_s: its connections are lost, as if its DIPs were attached nowhere
};

struct mark_info {
	uint64_t since_ms; // by the managers' clock; given by them
	uint64_t until_ms; // of VIP_MARK_OF_LEADER: when it is taken back; else 0
	uint32_t silence; // of OBJECT_HOST_GONE: enum host_silence; else 0
	uint32_t family; // likewise: 4 or 6 where only the DIPs are meant whose packets come over IPv4 or IPv6; 0: all
	char cause[CAUSE_BYTES]; // for people: "tcp 8080: connection refused"; may be ""
	char mux[NAME_BYTES]; // of VIP_MARK_OF_LEADER: the only mux that is told of it; "": all are
	char tenant[NAME_BYTES]; // of OBJECT_BINDING; "": the DIP had none
	bool is_disowned; // likewise: the DIP has another owner, and counts as detached in this VIP
	bool is_of_operator; // of OBJECT_DRAIN: no tenant may end it
	struct unknown_fields unknown;
};

#define VIP_MARK_OF_LEADER "overload"

static inline bool object_is_vip_mark(enum object_kind kind)
{
	return kind == OBJECT_VIP_DIVERT || kind == OBJECT_VIP_BLACKHOLE;
}

static inline bool object_is_mark(enum object_kind kind)
{
	return kind == OBJECT_DRAIN || kind == OBJECT_UNHEALTHY || kind == OBJECT_HOST_GONE || kind == OBJECT_BINDING ||
	       kind == OBJECT_MUX_DRAIN || object_is_vip_mark(kind);
}

static inline bool object_is_of_tenant(enum object_kind kind)
{
	return kind == OBJECT_GROUP || kind == OBJECT_DIP_POLICY;
}

struct object_key {
	enum object_kind kind;
	struct ip_addr addr; // VIP, DIP, history, drain, unhealthy, marks of VIPs; else all 0
	char name[NAME_BYTES]; // mux, host, manager, and marks; else ""
};

struct change {
	struct object_key key;
	bool is_delete; // else the object below is put: made, or replaced as a whole
	union {
		struct cluster_info cluster;
		struct vip_config *vip; // owned
		struct node_info node;
		struct dip_info dip;
		struct cluster_settings settings;
		struct manager_info manager;
		struct cluster_keys keys;
		struct vip_history *history; // owned
		struct mark_info mark;
		struct security_group *group; // owned
		struct dip_policy *policy; // owned
		struct freed_policy *freed_policy; // owned
		struct former_dip *former_dip; // owned
		struct network *network; // owned
		struct grant *grant; // owned
		struct pool *pool; // owned
		struct token *token; // owned
		struct join *join; // owned
		struct access_token *access; // owned
		struct http_gateway *gateway; // owned
		struct pool_rest rest;
		struct block_rest block_rest;
		struct locator_rest locator_rest;
		struct standing standing;
		struct quota quota;
		void *owned; // any of those that are
	};
};

static inline bool change_is_unplaced(const struct change *c)
{
	return c->key.kind == OBJECT_VIP && !c->is_delete && vip_is_unplaced(c->vip);
}

// Does it attach, start, prepare or stop a VM in the network `move.network`? Its address and its key are then a private
// address, or all 0 for the VM's addresses there, and the managers find or allocate the DIPs. A policy may follow with
// the same key.
static inline bool change_names_network(const struct change *c)
{
	return c->key.kind == OBJECT_DIP && !c->is_delete && !ip_addr_is_unspecified(&c->dip.move.network);
}

// In `move.network`, this id stands for the hosts' own prefixes. The request then has no address, and means the plain
// addresses of its VM (manager/core/state/plain_rules.h).
#define NETWORK_PLAIN ((struct ip_addr){ { 0xfe, 0x80, [15] = 1 } })

static inline bool dip_info_asks_for_plain(const struct dip_info *request)
{
	return ip_addr_equal(&request->move.network, &NETWORK_PLAIN);
}

// Returns true for the changes that only the leader proposes: the next stage of a locator, and the end of its rest.
static inline bool change_is_of_locator_plan(const struct change *c)
{
	if (c->key.kind == OBJECT_DIP)
		return !c->is_delete && c->dip.move.step == MOVE_LOCATE;
	return c->key.kind == OBJECT_LOCATOR_REST;
}

// Whichever object it is.
static inline void *change_object(const struct change *c)
{
	return (char *)(uintptr_t)c + offsetof(struct change, cluster);
}

// Which nodes get objects of a kind. manager/core/distribution chooses the objects for each node.
enum object_recipients { SENT_TO_NO_NODE = 1, SENT_TO_MUXES, SENT_TO_AGENTS, SENT_TO_BOTH };

// Who may read an object, beside operators, viewers and managers.
enum object_visibility {
	VISIBLE_TO_NO_OTHER = 1,
	VISIBLE_TO_ALL,
	VISIBLE_TO_TENANT, // the one that the row's `tenant` names
	VISIBLE_WITH_VIP, // the readers of the VIP or group that has its key's address
	VISIBLE_BY_RULE, // manager/core/distribution/visibility.c has a case for the kind
};

// Does a reply with the whole state include the kind? The previous release's clients cannot read a new one, so it is LISTED_NEVER.
enum object_listing { LISTED_ALWAYS = 1, LISTED_ON_REQUEST, LISTED_NEVER };

// The most that a caller may do with an access token instead of a certificate. Its role must allow it, too.
enum object_bearers { BEARERS_BARRED = 1, BEARERS_READ, BEARERS_CHANGE };

enum object_backup { BACKUP_RESTORED = 1, BACKUP_DROPPED };

// The decisions that each kind must make. None is 0, so that test_object_types.c finds a row that omits one.
struct object_handling {
	enum object_recipients recipients;
	enum object_visibility visibility;
	enum object_listing listing;
	enum object_bearers bearers;
	enum object_backup backup;
};

// One row for each kind of objects. CONTRIBUTING.md explains how to add one.
struct object_type {
	const char *name; // in logs and in the audit record
	uint32_t put_field; // the fields of Change in proto/ananta.proto
	uint32_t delete_field; // 0: it is never deleted
	struct object_handling handling;
	uint8_t feature; // its row in schema_features.h, which even a deletion needs; 0: the previous release has the kind
	const struct record *record; // its fields; NULL: common/wire knows them alone
	size_t size; // of its value in a struct change; 0: the change owns the object
	size_t owned_size; // of an object that changes own, and that its record describes completely
	// Where an object that is no mark has its key's address and name. NO_PART: its key has none, or it is a number.
	size_t addr;
	size_t key_name;
	size_t tenant; // of VISIBLE_TO_TENANT: where it has the tenant's name
	bool has_queries; // for all objects, and by key
	int (*validate)(void *object, struct error *err); // checks and normalizes an object from outside; may be NULL
	uint64_t (*hash)(const void *object); // for the tag of an object whose key is a name; NULL: none, or a node's
};

#define NO_PART SIZE_MAX
#define OBJECT_KINDS_END 64 // above every kind

// The row is all 0 for a number that is no kind.
const struct object_type *object_type_of(enum object_kind kind);

bool object_is_for_muxes(enum object_kind kind);
bool object_is_for_agents(enum object_kind kind);

// These say who may do what. Clients get them only on request, or by a query.
bool object_is_of_trust(enum object_kind kind);

// The key of an object that is no mark.
struct object_key object_key_of(enum object_kind kind, const void *object);

struct change_list {
	uint32_t n;
	uint32_t capacity;
	struct change *items;
};

struct object_key object_key_of_addr(enum object_kind kind, const struct ip_addr *addr);
struct object_key object_key_of_name(enum object_kind kind, const char *name);
struct object_key object_key_of_manager(uint64_t id);
struct object_key object_key_of_binding(const struct ip_addr *vip, const struct ip_addr *dip);
struct object_key object_key_of_identity(enum object_kind kind, const struct identity *who);
int object_key_compare(const struct object_key *a, const struct object_key *b); // by kind, address and name
bool object_key_equal(const struct object_key *a, const struct object_key *b);

// Frees an object of a kind that changes own. NULL is fine.
void object_destroy(enum object_kind kind, void *object);

// Frees what a change owns, not the change itself.
void change_fini(struct change *c);

// A copy that owns its own. ERR_NO_MEMORY.
NODISCARD int change_copy(const struct change *c, struct change *ret_copy);

void change_list_fini(struct change_list *list);

// Takes ownership of what *c owns, also on failure. ERR_NO_MEMORY.
NODISCARD int change_list_append(struct change_list *list, struct change *c);

// Appends a change with a copy of an object whose kind has an owned_size. ERR_NO_MEMORY.
NODISCARD int change_list_append_copy(struct change_list *list, enum object_kind kind, const void *object);

// Moves all changes of `from` behind those of `list`; `from` is empty then. ERR_NO_MEMORY: nothing has happened.
NODISCARD int change_list_append_all(struct change_list *list, struct change_list *from);

// Is the i-th change the policy of the DIP that the change before it attaches? Only that way may a host set one.
bool change_is_policy_of_attachment(const struct change_list *list, uint32_t i);

// Asks for a step in the name of this host, for the DIP's VM.
struct change change_of_step(const struct dip_info *dip, const char *host, enum move_step step);
