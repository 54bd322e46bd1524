// Where hosts have keys of their own, a mux vouches for each offer of Fastpath (common/packet/signed/fastpath.h). It knows what the two
// hosts do not: which DIPs serve the endpoint, who has leased the port, and on which hosts these are.
//
// Such an offer goes to port 0, which no endpoint and no lease has, so the paths of tenants' packets do not look for it.
// Threads: the worker.
#pragma once

#include "mux/core/path/encapsulate.h"
#include "mux/core/tables/tables.h"

// Signs a Fastpath offer anew for the lease holder's host and sends it there, or drops it. fastpath_is_for_mux must
// hold for the packet, and `vip` is the own entry of its destination VIP.
void offer_relay_take(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
                      const struct vip_entry *vip);
