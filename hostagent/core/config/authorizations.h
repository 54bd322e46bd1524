// The authorizations in a snapshot (config.h), each of which entitles a DIP to flows. A flow ends with its
// authorization (path/conntrack/review.h).
//
//   any flow              the DIP's VM runs on this host, or moves from or to it
//   through an endpoint   and the endpoint lists the DIP, or has it in a generation and not as gone
//   of SNAT               and the VIP lists the DIP under `snat`, or is the outside address of a host of its move
//   either of these       or the DIP has the VIP as a whole
//
// An authorization also ends when it passes to another owner: a handover. Each snapshot compares owners with the one
// before it, and numbers the handovers.
// Memory: 96 to 192 bytes for each VIP of a DIP of this host, and for each part that it has there. Cost: a few lookups for a flow.
#pragma once

#include "hostagent/core/flows/flow_table.h"

// In the place of an endpoint's protocol. AUTHORIZATION_PAIR entitles to no flow: it keeps the VIP's owner when the DIP
// changes its part in the VIP.
enum { AUTHORIZATION_ALL = 0, AUTHORIZATION_SNAT = IP_PROTO_IPIP, AUTHORIZATION_PAIR = IP_PROTO_IP6 };

struct ground {
	struct addr_ref vip; // the DIP again, in its own authorization
	struct addr_ref dip; // 0: the slot is free
	be16 port; // that names the endpoint; else 0
	uint8_t protocol;
	bool was_whole; // the endpoint has replaced a whole VIP and changes the port, so flows that keep it are not its own
	bool had_no_groups; // of a DIP: its VM may have connections that the agent has not seen begin
	uint32_t handover; // the number of its last one; 0: none since the process began
	uint32_t vm_handover; // of a DIP: likewise of its last one to another VM
	uint32_t max_connections; // of an endpoint, like the next one; 0: no limit
	uint32_t max_client_connections;
	uint64_t tenant; // a seeded hash of the name; 0: none
	union {
		struct { // of a DIP, hashed likewise. A VM keeps its interface when it is renamed, and its name when it moves
			uint32_t vm;
			uint32_t interface;
		};
		struct {
			be16 asked_port; // of an endpoint that follows answers from other ports: the DIP's port; else 0
			be16 earlier_port; // what that was before its last change
			be16 dip_port; // of an endpoint; 0: the VIP's. A guess if the DIP was removed before the process began
			bool as_is; // of the endpoint or `snat`, when it last listed the DIP
		};
	};
};

struct ground_map { // open addressing, at most half full
	uint32_t mask;
	uint32_t n;
	struct ground *slots;
	uint32_t last_handover;
	uint64_t seed; // of names; the same for all snapshots of a process
};

struct agent_config;

// Returns the hash by which the authorizations know a tenant, a VM or an interface. It is 0 for an empty name.
uint64_t agent_config_hash_name(const struct agent_config *c, const char *name);

// Returns true if the DIP may hold `n_wanted` entries of a table that is filled up to its reserve. `c` may be NULL.
bool agent_config_reserve_admits(const struct agent_config *c, struct addr_ref dip, uint32_t capacity,
                                 uint32_t n_wanted);

// Returns the authorization with the key's VIP, DIP, port and protocol, or NULL if there is none.
const struct ground *agent_config_find_authorization(const struct agent_config *c, const struct ground *key);

// Returns the DIP's own authorization, which covers its untranslated flows, or NULL if there is none.
const struct ground *agent_config_authorization_of_dip(const struct agent_config *c, struct addr_ref dip);
// Returns the DIP's authorization for SNAT with this VIP, or NULL if there is none.
const struct ground *agent_config_ground_of_snat(const struct agent_config *c, struct addr_ref dip,
                                                 struct addr_ref vip);
// Returns the authorization that entitles the tuple's DIP to this flow, or NULL if there is none.
const struct ground *agent_config_authorization_of_flow(const struct agent_config *c, const struct flow_tuple *t,
                                                        bool is_begun_by_vm);

// Returns a DIP behind the VM port that has a part in the VIP, or 0 if there is none.
struct addr_ref agent_config_member_at(const struct agent_config *c, uint16_t port, struct addr_ref vip);

// Returns the cache line that agent_config_member_at reads first, if this DIP is the only one of its family behind the
// port.
const void *agent_config_member_line(const struct agent_config *c, struct addr_ref dip, struct addr_ref vip);

// Returns true if the DIP is authorized to have this flow. The DIP may be one that is only expected here; the walls
// evaluate its flows when it has arrived.
static inline bool agent_config_allows_flow(const struct agent_config *c, const struct flow_tuple *t,
                                            bool is_begun_by_vm)
{
	return agent_config_authorization_of_flow(c, t, is_begun_by_vm) != nullptr;
}
