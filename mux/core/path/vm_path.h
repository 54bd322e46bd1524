// The path of packets for a VIP's VM, which has the whole address: the VIP's own entry names the DIP.
//
// All packets between two addresses take the same gateway, so that fragments do not overtake. Threads: the worker.
#pragma once

#include "mux/core/path/encapsulate.h"
#include "mux/core/tables/tables.h"

// Encapsulates any packet or fragment for a floating IP to its VM, and counts it. `vip` is that VIP's own entry.
void vm_send(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
             const struct vip_entry *vip);
