// Which routes announce VIPs, and which of them to add and to remove: the difference between those wanted and those there.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/model/ip_addr.h"
#include "common/model/routes/export_policy.h"

#define ROUTE_PREFIXES_MAX 64

// How a route is announced is said by the protocol that the kernel has for it (`ip route ... proto N`), which BIRD reads.
#define ROUTES_PROTOCOL_SERVING 200
#define ROUTES_PROTOCOL_DRAINING 201 // with GRACEFUL_SHUTDOWN (RFC 8326)
#define ROUTES_PROTOCOL_DIVERTED 202 // with the community of who scrubs
#define ROUTES_PROTOCOL_BLACKHOLE 203 // with BLACKHOLE (RFC 7999)
#define ROUTES_PROTOCOL_TAGGED 4 // added in the kernel if a route has a tag, so that filters without tags reject it

enum vip_way {
	VIP_ROUTED, // by its own route, or the prefix that covers it
	VIP_DIVERTED, // by its own route in any case
	VIP_BLACKHOLED, // by none; but where a prefix covers it, by its own that asks routers to discard
};

struct routed_vip {
	struct ip_addr vip;
	enum vip_way way;
	uint8_t bits; // of a VIP that stands for a prefix; else 0
	uint8_t cover_bits; // of the prefix of `networks.prefixes` whose route it shares; 0: none
	bool is_cover; // it is no VIP, and only keeps that route
	struct rule_set rules; // none: the plain rule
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
};

struct route_share {
	struct ip_prefix dst;
	uint32_t rule;
	uint32_t n_vips; // that have this route by this rule; never 0
};

// The covering prefixes and aggregates that are announced.
struct route_shares {
	uint32_t n;
	uint32_t capacity;
	struct route_share *items; // sorted by destination and rule
};

struct vip_route {
	struct ip_prefix dst;
	uint8_t protocol; // says how it is announced
	uint32_t tag; // of the rules
	struct rule_set rules;
};

// What covers VIPs: those inside are announced together. No two overlap, and no bit is set behind a prefix.
struct route_prefixes {
	uint32_t n;
	struct ip_prefix items[ROUTE_PREFIXES_MAX];
};

// The settings that turn VIPs into routes.
struct route_settings {
	const struct route_prefixes *prefixes;
	struct export_policy *policy; // gets the routes' tags; may be NULL if no VIP has rules
};

struct routes_plan {
	uint32_t n_add;
	uint32_t n_remove;
	struct vip_route *add; // also what is there with another protocol or tag, and is replaced
	struct vip_route *remove;
};

// Is the address inside?
bool route_prefix_covers(const struct ip_prefix *prefix, const struct ip_addr *addr);

// ERR_INVALID with the two that overlap, or the one that is none: bits behind it, or of length 0.
NODISCARD int route_prefixes_check(const struct route_prefixes *p, struct error *err);

// The routes for VIPs (without repetition), those of VIP_ROUTED by this protocol, a prefix once. Sorted, in memory of the caller's to
// free. ERR_NO_MEMORY.
NODISCARD int vip_routes_make(const struct routed_vip *vips, uint32_t n_vips, const struct route_settings *settings,
                              uint8_t protocol, struct vip_route **ret_routes, uint32_t *ret_n);

// By destination, for qsort.
int vip_route_compare_items(const void *a, const void *b);

// Both lists are sorted; `wanted` has a destination once. ERR_NO_MEMORY; the plan is the caller's to finish on success.
NODISCARD int routes_plan_make(const struct vip_route *wanted, uint32_t n_wanted, const struct vip_route *present,
                               uint32_t n_present, struct routes_plan *ret_plan);

// Counts these VIPs in (`by` 1) or out (-1). After ERR_NO_MEMORY, the caller must count all VIPs anew.
NODISCARD int route_counts_add(struct route_counts *c, struct route_shares *shares,
                               const struct route_settings *settings, const struct routed_vip *vips, uint32_t n_vips,
                               int by);

bool route_shares_have(const struct route_shares *shares, const struct ip_prefix *dst);

// The plan for a change, with `shares` as they are after it. It adds all routes that the change concerns and that stay,
// and removes the others whatever their protocol.
NODISCARD int routes_plan_change(const struct routed_change *change, const struct route_settings *settings,
                                 const struct route_shares *shares, struct routes_plan *ret_plan);

void routes_plan_fini(struct routes_plan *plan);
