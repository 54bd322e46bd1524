// The schemas before SCHEMA_OLDEST. No site serves at them, but a stored log may hold their entries, and each entry must
// replay by the rules of its own schema. By later rules it would, for example, give SNAT ports to other VMs.
//
// Only the state machine may include this folder, which .ci/check-layers holds. Each comparison is frozen, and
// tests/replay has recorded logs that notice when one changes.
#pragma once

#include <stdint.h>

#include "common/base/error.h"

// Each name says what its schema brought.
enum old_schema : uint32_t {
	SCHEMA_FIRST = 1, // of a state that does not name its schema
	SCHEMA_AFFINITY = 2, // generations may be by client (history.h)
	SCHEMA_ATTACHED = 3, // only attached DIPs are eligible, silent hosts are marked, and endpoints may lack DIPs
	SCHEMA_WALLS = 3, // security groups, policies of DIPs, and the settings of walls
	SCHEMA_SERVICES = 4, // endpoints for more kinds of services
	SCHEMA_TRUST = 4, // what each certificate owns, keys of nodes, revocations and the audit record
	SCHEMA_ADDRESSES = 4, // VIPs of one VM, and outside addresses of hosts
	SCHEMA_MOVES = 4, // DIPs that move from host to host
	SCHEMA_OWNERS = 5, // addresses outlive the runs of their VMs, and rights end with their grounds
	SCHEMA_SCALE = 6, // higher limits, leases as runs, and histories that any number of changes fit into
	SCHEMA_SERVERS = 7, // walls.link_local, and site names in http probes
	SCHEMA_SERVED = 8, // the history of settings, and health as clients experience it
	SCHEMA_SITES = 9, // tokens, pools, servers that are their own DIP, and VIPs on a segment
	SCHEMA_CLUSTERS = 10, // tokens of tenants, and SNAT for DIPs that choose their VIP
	SCHEMA_CALLERS = 11, // access tokens and gateways
	SCHEMA_EVENT_TEXTS = 12, // plainer texts for the events of VIPs and endpoints, which are part of the state
	SCHEMA_STAYS = 13, // private networks. SNAT requests and blocks of outside addresses stay right when a VM moves
	SCHEMA_SEAMS = 14, // policies of undefined domains, `serve`, and the records of deleted VMs
	SCHEMA_EVENT_NAMES = 14, // the state does not take a name in an event's object for an address
	SCHEMA_NAMES = 15, // VMs that are rebuilt under their names
	SCHEMA_RELEASES = 16, // locators, backups, higher limits, and the release that a site behaves as
};

// Returns true if an entry at this schema was written before `step`, and so follows the rules from before it.
static inline bool schema_replays_before(uint32_t schema, enum old_schema step)
{
	return schema < step;
}

// Returns true if the state machine of this store is replaying an entry that was written before `step`.
#define replays_before(store, step) schema_replays_before((store)->schema, step)

// Refuses a command that came before the schema that it needs, as its own release did. Returns ERR_VERSION.
#define replay_refuse(err, cause) \
	error_set(err, ERR_VERSION, cause "; upgrade them, and then run `anantactl cluster finalize`")
