// Whether a VIP's packets reach the muxes, from the muxes' brief statuses.
//
// A VIP is unused only if every mux says so. A mux that is down may have had its packets, so nothing is claimed then.
// Muxes count from their start, and the managers keep nothing.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"
#include "manager/core/state/addr_list.h"

#define LIMITED_LATELY_S 60

// Of one VIP at all muxes.
struct arrivals_sum {
	bool is_whole; // every mux that is connected has given its totals
	uint64_t n_packets;
	uint64_t n_over_limits;
	uint64_t pps; // 0 unless it is among the top talkers
	bool is_limited; // its limits have dropped packets within LIMITED_LATELY_S
	bool is_over_share; // an overloaded mux is dropping its packets
};

// Replaces *muxes with the brief statuses of all muxes, including the arrivals of this VIP. Fails like
// client_list_nodes, and then leaves the list empty.
NODISCARD int vip_arrivals_ask(struct client *c, const struct ip_addr *vip, struct node_list *muxes, struct error *err);

// Replaces *muxes like vip_arrivals_ask, but the muxes report the faults of all VIPs, and no arrivals.
NODISCARD int vip_arrivals_ask_all(struct client *c, struct node_list *muxes, struct error *err);

// Returns true if one of those requests has failed only because the leader has too many, and then clears the error. A
// read of VIPs goes on without the muxes, so that parallel reads do not fail.
bool vip_arrivals_forgive(struct error *err);

struct arrivals_sum vip_arrivals_sum(const struct node_list *muxes, const struct ip_addr *vip);

struct unused_vips {
	struct addr_list vips; // a set
	bool is_known; // all muxes have answered
	bool may_be_more; // a mux's list was cut
	bool has_routes; // a mux may be announcing routes
	uint32_t counted_s; // since the last mux started
};

// Adds to *u the VIPs that all muxes list as unused. Skips those that `troubled` shows as away or down, because that is
// the better explanation.
void unused_vips_add(struct unused_vips *u, const struct node_list *nodes, const struct store *troubled);

// Asks the muxes which VIPs of `state` are unused. If a query fails, the result lists fewer VIPs.
struct unused_vips unused_vips_fetch(struct client *c, const struct store *state, const struct store *troubled);

bool unused_vips_has(const struct unused_vips *u, const struct ip_addr *vip);
void unused_vips_fini(struct unused_vips *u);

// Returns a list of two sentences about unused VIPs: since when the muxes have been counting, and what to do.
json_t *unused_vips_make_advice(const struct unused_vips *u);
