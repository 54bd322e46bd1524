// Relays packets for members from senders that know no locator, such as resolvers and routers
// (docs/internals/locators.md). The route of `networks.prefixes` brings them here.
//
// Each packet goes to the member's locator in a tunnel, and keeps its own destination inside. So the host can tell if
// this mux has a stale locator. Threads: the worker.
#pragma once

#include "mux/core/path/pipeline.h"
#include "mux/core/tables/family.h"

// Returns true if `dst` is a member with a locator. A via is always of the other family.
static inline bool relay_is_for_member(const struct mux_tables *t, struct addr_ref dst)
{
	if (__builtin_expect(t->vias.n_locators == 0, 1) || addr_ref_is_none(dst))
		return false;
	return via_is_locator((struct via){ dst, vias_find(&t->vias, dst) });
}

// Sends a packet or a fragment for such a member on.
void relay_take(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p);

// Tells a member that nobody has the address to which it sends, as a router without a route would. `p` must be for no
// VIP and no member. Returns false, and does nothing, if the site has no locators or the packet is no member's.
bool relay_take_unused(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p);
