// The routes of a host: its prefixes, and one route for each address outside them.
//
// Routers keep a stopped host's routes for restart_s, and cannot tell them from live ones. So each route of a single
// address has a rank, which BIRD turns into that many prepends of the host's AS. An address that has just arrived has a
// lower rank for restart_s, and so wins against the route that its previous host has left behind. Pure.
#pragma once

#include "common/base/mono.h"
#include "common/model/routes/bird_config.h"
#include "common/model/routes/routes_plan.h"

// They are three apart, since a leaf is two hops nearer to its own hosts than to those of another leaf.
enum route_rank {
	RANK_RETURNED = 0, // taken over, and inside a prefix of this host
	RANK_TAKEN_OVER = 3,
	RANK_NEW = 6,
	RANK_SETTLED = 9,
	RANK_UNCONFIRMED = BIRD_RANK_MAX, // only the saved state says that the address is here, or its VM has just left
};

// A rank rises by one at a time. After a jump, a leaf could briefly prefer the old route through its twin, and loop.
#define RANK_STEP_US 2000000

// A VM's route outlasts its live move for this long. Until the new host's route has spread, a router without any would
// refuse new connections. The old host forwards their packets meanwhile.
#define ROUTE_LINGER_US 2000000

struct host_address {
	struct ip_prefix dst;
	bool is_forwarded; // its port is open
	bool is_taken_over; // it has come from another host without that host's help. Only read when it first appears
	bool is_moving; // a live move of its VM is prepared
	// host_routes_update fills these in.
	bool lingers; // its VM has left
	uint8_t rank;
	struct mono_time rises_at;
	struct mono_time lingers_until;
};

struct host_routes {
	const struct route_prefixes *prefixes; // borrowed
	uint32_t restart_s; // 0: routes have no ranks
	bool omits_unused_prefixes;
	bool is_updated; // the addresses of the first update have been on the host before this process began
	uint32_t n;
	struct host_address *addresses; // sorted
};

// Takes over the ranks of an earlier process, before the first update. `h` takes ownership of `addresses`.
void host_routes_resume(struct host_routes *h, struct host_address *addresses, uint32_t n);

// Replaces the host's addresses and updates their ranks. `addresses` lists all that are attached now. It must come from
// memory_array with room for h->n more, and `h` takes ownership of it.
void host_routes_update(struct host_routes *h, struct host_address *addresses, uint32_t n, struct mono_time now);

// Writes the routes in order, and returns their number. `routes` has room for all addresses and prefixes.
uint32_t host_routes_list(const struct host_routes *h, bool is_confirmed, struct vip_route *routes);

// Returns true if the host has a prefix of the address's family, but none that covers the address.
bool host_routes_is_displaced(const struct host_routes *h, const struct ip_addr *addr);

void host_routes_fini(struct host_routes *h);
