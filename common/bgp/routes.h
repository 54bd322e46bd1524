// The VIP routes that BIRD announces: "VIP/32 dev <tun> table <table> proto 200" in the kernel, or the prefix that covers the
// VIP; with another proto while the mux drains, and for a VIP that is diverted or black-holed (common/model/routes/routes_plan.h).
//
// The tun belongs to this process and goes with it, however it ends, and with it every route: that is what ties the
// announcement to the mux's life. BIRD learns the table (docs/guides/routers.md has its configuration). The
// kernel's table is the truth: routes_set plans against what is there. A change of the protocol replaces a route: there
// is no moment without it (fib_table_insert and fib6_add swap it under RCU, and send one notification).
// Threads: the control thread.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/io/netlink/netlink.h"
#include "common/model/ip_addr.h"
#include "common/model/routes/routes_plan.h"

struct routes_config {
	char interface[16]; // the tun
	uint32_t table;
	struct route_prefixes prefixes;
	bool is_for_any_daemon; // each route repeats its protocol as its metric, since FRR cannot match a protocol
};

struct routes {
	struct netlink *netlink; // borrowed
	const struct routes_config *config; // likewise
	int tun_fd;
	struct watched_routes watched;
	bool has_had_covers; // a routed_vip with `is_cover`
	struct route_counts counts; // as they were written
	struct route_shares shares;
	struct export_policy *policy; // of the VIPs' rules; borrowed, and NULL on a host
};

// A result of routes_set and routes_change: they have written nothing, because BIRD must first get the policy's new
// tags. routes_set must come next.
#define ROUTES_AWAIT_POLICY 1

// One of `counts`, less what the kernel has lost since. A lost prefix counts as one VIP while other routes are left.
static inline uint32_t routes_present(const struct routes *r, uint32_t n_written)
{
	const uint32_t n_lost = r->watched.n_lost;
	return n_lost >= n_written || (n_lost > 0 && n_lost >= r->counts.n_routes) ? 0 : n_written - n_lost;
}

// Makes the tun; nothing is announced yet. ERR_IO with the kernel's reason (another mux runs here: the name is taken).
NODISCARD int routes_init(struct routes *r, struct netlink *netlink, const struct routes_config *config,
                          struct error *err);

// Withdraws everything, by closing the tun.
void routes_fini(struct routes *r);

// Makes the announced VIPs exactly these (without repetition), those of VIP_ROUTED by routes of this protocol. After
// a failure what could be done is done, and the next call tries again. It also restores a tun that is down or deleted.
NODISCARD int routes_set(struct routes *r, const struct routed_vip *vips, uint32_t n_vips, uint8_t protocol,
                         struct error *err);

// The same for routes that the caller has chosen. They are sorted, and have each destination once.
NODISCARD int routes_replace(struct routes *r, const struct vip_route *wanted, uint32_t n_wanted, struct error *err);

// Changes the routes of some VIPs, at a cost that does not depend on the others. After a failure, routes_set must come next.
NODISCARD int routes_change(struct routes *r, const struct routed_change *change, struct error *err);
