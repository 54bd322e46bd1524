// Which routes announce VIPs, and which of them to add and to remove: the difference between those wanted and those there.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/model/ip_addr.h"

#define ROUTE_PREFIXES_MAX 64

// How a route is announced is said by the protocol that the kernel has for it (`ip route ... proto N`), which BIRD reads.
#define ROUTES_PROTOCOL_SERVING 200
#define ROUTES_PROTOCOL_DRAINING 201 // with GRACEFUL_SHUTDOWN (RFC 8326)
#define ROUTES_PROTOCOL_DIVERTED 202 // with the community of who scrubs
#define ROUTES_PROTOCOL_BLACKHOLE 203 // with BLACKHOLE (RFC 7999)

enum vip_way {
	VIP_ROUTED, // by its own route, or the prefix that covers it
	VIP_DIVERTED, // by its own route in any case
	VIP_BLACKHOLED, // by none; but where a prefix covers it, by its own that asks routers to discard
};

struct routed_vip {
	struct ip_addr vip;
	enum vip_way way;
	uint8_t bits; // of a VIP that stands for a prefix; else 0
};

// Some VIPs as they were announced, and as they are to be; either list may lack a VIP of the other.
struct routed_change {
	uint32_t n_before;
	uint32_t n_after;
	const struct routed_vip *before;
	const struct routed_vip *after;
	uint8_t protocol; // of VIP_ROUTED
};

// What the announced VIPs come to.
struct route_counts {
	uint32_t n_announced; // VIPs
	uint32_t n_routes; // which announce them
	uint32_t n_of_prefix[ROUTE_PREFIXES_MAX]; // VIPs whose route it is
};

struct vip_route {
	struct ip_prefix dst;
	uint8_t protocol; // says how it is announced
};

// What covers VIPs: those inside are announced together. No two overlap, and no bit is set behind a prefix.
struct route_prefixes {
	uint32_t n;
	struct ip_prefix items[ROUTE_PREFIXES_MAX];
};

struct routes_plan {
	uint32_t n_add;
	uint32_t n_remove;
	struct vip_route *add; // also what is there with another protocol, and is replaced
	struct vip_route *remove;
};

// Is the address inside?
bool route_prefix_covers(const struct ip_prefix *prefix, const struct ip_addr *addr);

// ERR_INVALID with the two that overlap, or the one that is none: bits behind it, or of length 0.
NODISCARD int route_prefixes_check(const struct route_prefixes *p, struct error *err);

// The routes for VIPs (without repetition), those of VIP_ROUTED by this protocol, a prefix once. Sorted, in memory of the caller's to
// free. ERR_NO_MEMORY.
NODISCARD int vip_routes_make(const struct routed_vip *vips, uint32_t n_vips, const struct route_prefixes *prefixes,
                              uint8_t protocol, struct vip_route **ret_routes, uint32_t *ret_n);

// By destination, for qsort.
int vip_route_compare_items(const void *a, const void *b);

// Both lists are sorted; `wanted` has a destination once. ERR_NO_MEMORY; the plan is the caller's to finish on success.
NODISCARD int routes_plan_make(const struct vip_route *wanted, uint32_t n_wanted, const struct vip_route *present,
                               uint32_t n_present, struct routes_plan *ret_plan);

// Counts these VIPs in (`by` 1) or out (-1).
void route_counts_add(struct route_counts *c, const struct route_prefixes *prefixes, const struct routed_vip *vips,
                      uint32_t n_vips, int by);

// The plan for a change, with `counts` as they are after it. It adds all routes of `after`, and removes routes whatever their protocol.
NODISCARD int routes_plan_change(const struct routed_change *change, const struct route_prefixes *prefixes,
                                 const struct route_counts *counts, struct routes_plan *ret_plan);

void routes_plan_fini(struct routes_plan *plan);
