// Relays packets for members from senders that know no locator, such as resolvers and routers
// (docs/internals/locators.md). The route of `networks.prefixes` brings them here.
//
// Each packet goes to the member's locator in a tunnel, and keeps its own destination inside. So the host can tell if
// this mux has a stale locator. Threads: the worker.
#pragma once

#include "mux/core/path/encapsulate.h"
#include "mux/core/tables/family.h"

// Returns true if `dst` is a member with a locator. A via is always of the other family.
static inline bool relay_is_for_member(const struct mux_tables *t, struct addr_ref dst)
{
	if (__builtin_expect(t->vias.n_locators == 0, 1) || addr_ref_is_none(dst))
		return false;
	return via_is_locator((struct via){ dst, vias_find(&t->vias, dst) });
}

// Sends a packet or a fragment for such a member on.
static inline void relay_take(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                              const struct parsed *p)
{
	if (family_source_is_martian(f->data, p))
		mux_drop(w, f, DROP_BAD_SOURCE);
	else if (encapsulate(w, f, p->dst, family_client_hash(f->data, p, &t->hash), p->l3_bytes))
		w->counters.relayed_packets++;
}
