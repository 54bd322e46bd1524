// Gathers the facts about a node's gateways, applies gateway_rule.h, and publishes the result.
//
//   neighbor.h: ARP and Neighbor Discovery --+                          +--> is_avoided of each next hop
//   BFD packets on their way to BIRD --------+--> gateway_set_evaluate -+
//   control thread: default routes ----------+                          +--> gateway_set_view
//
// A session of either family speaks for the whole router: for all gateways with its MAC address, or on its routed link.
// If a router has sent default routes of only one family, that one speaks for both.
// Pure; all 0 is the initial state. Threads: the first worker. Any thread may put routes and take views.
#pragma once

#include <stdatomic.h>

#include "common/packet/bfd.h"
#include "common/packet/gateway_rule.h"
#include "common/packet/neighbor.h"

#define GATEWAY_RETURN_US 30000000u // the hold-down after silence, unless BFD or a default route ends it
#define GATEWAY_LONG_LOST_US 10000000u

// The next hops, by is_ip6. Each keeps its position from call to call.
struct gateway_list {
	uint32_t n[2];
	struct neighbor *of[2][NEIGHBOR_MAX];
	bool are_links; // the position is the routed link
};

// What BGP says, with a gateway_bit for each.
struct gateway_routes {
	uint32_t has_default[2]; // by the route's is_ip6
	uint32_t had_default[2]; // now or earlier
	uint32_t drained[2]; // the last default route was marked with GRACEFUL_SHUTDOWN
	uint32_t not_peers;
};

static inline uint32_t gateway_bit(bool is_ip6, uint32_t i)
{
	return 1u << (is_ip6 * NEIGHBOR_MAX + i);
}

// The result for one family.
struct gateway_view {
	uint32_t used; // a bit for each position
	uint32_t drained; // likewise, whatever worse fault the gateway has had since
	enum gateway_state states[NEIGHBOR_MAX];
};

// Returns true if the gateway at this position was drained and has stopped since, while others carry the traffic. That
// is maintenance, and no fault.
static inline bool gateway_view_is_in_maintenance(const struct gateway_view *v, uint32_t at)
{
	const bool is_avoided = v->used != 0 && (v->used >> at & 1) == 0;
	return (v->drained >> at & 1) != 0 && v->states[at] < GATEWAY_RETURNING && is_avoided;
}

struct gateway_history {
	struct mono_time routed_at; // when it last had its default route
	bool expects_bfd;
	uint32_t bfd_rx_us; // the interval that the node has asked for
	struct mono_time bfd_up_until;
	struct mono_time returning_until;
};

struct gateway_set {
	_Atomic uint32_t has_default[2];
	_Atomic uint32_t had_default[2];
	_Atomic uint32_t drained[2];
	_Atomic uint32_t not_peers;
	_Atomic uint64_t views[2];
	_Atomic uint32_t drained_views[2];
	struct gateway_history histories[2][NEIGHBOR_MAX];
};

// A node's sets. With routed links, its core sees only whether any link works, and `links` makes the choice.
struct gateway_sets {
	struct gateway_set *core;
	struct gateway_set *links; // NULL: there is one uplink
};

// Returns the gateways in the neighbor tables of one segment. A table that is not watched contributes none.
struct gateway_list gateway_list_of_segment(struct neighbor_table *ip4, struct neighbor_table *ip6);

// Records a single-hop BFD packet from a gateway. It accepts any frame from the uplink to the node's kernel.
void gateway_set_on_received(struct gateway_set *s, const struct gateway_list *list, const uint8_t *frame, uint32_t len,
                             struct mono_time now);
// Records a single-hop BFD packet to a gateway. It accepts any frame from the node's kernel to the uplink.
void gateway_set_on_sent(struct gateway_set *s, const struct gateway_list *list, const uint8_t *frame, uint32_t len);

// Records a BFD packet from a gateway that the caller has already identified. The address alone may not identify it,
// since the routers of two links may have the same addresses.
void gateway_on_bfd_received(struct gateway_history *h, struct neighbor *n, const uint8_t *frame,
                             const struct bfd_packet *bfd, struct mono_time now);
// Records a BFD packet to a gateway that the caller has already identified.
void gateway_on_bfd_sent(struct gateway_history *h, const struct bfd_packet *bfd);

// Chooses the gateways of both families by gateway_rule.h, and publishes the result. Call it after neighbor_table_step.
void gateway_set_evaluate(struct gateway_set *s, const struct gateway_list *list, struct mono_time now);

void gateway_set_put_routes(struct gateway_set *s, struct gateway_routes routes);
struct gateway_view gateway_set_view(const struct gateway_set *s, bool is_ip6);
