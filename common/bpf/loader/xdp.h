// Runs a mux's flow cache in the driver of its shared uplink (docs/internals/shared-uplinks.md#xdp).
//
// The interface gets a *hook*, a program that only calls ananta_xdp through a program array. The hook outlives the
// process, because many drivers reset the link when XDP comes or goes, and some also when its program changes. The
// kernel empties the array when the process ends, and the hook then passes every packet to tc.
// Threads: xdp_sample runs on any thread, beside the other functions but never beside xdp_review. Those run on the
// control thread.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/io/node/node_troubles.h"
#include "common/bpf/loader/filter_set.h"

struct xdp;

// Creates a mux's XDP state, with the link's present hook or with a new one that is not attached yet. It borrows `nl`
// and `filter_set`, which is loaded afterwards. It gives up CAP_SYS_ADMIN, so call it before any thread starts.
// Returns NULL if out of memory. All other functions but xdp_start take NULL for a mux that does not want XDP.
struct xdp *xdp_create(struct netlink *nl, const struct filter_set *filter_set, const struct netlink_link *link,
                       bool is_dedicated);
void xdp_destroy(struct xdp *x);

// Returns the flags with which the filter set must load ananta_xdp.
uint32_t xdp_program_flags(const struct xdp *x);
// Makes the first xdp_restore, and removes an earlier hook that it cannot replace and that could drop large frames.
void xdp_start(struct xdp *x);

// Attaches the hook, or notes why tc must carry the packets. The hook calls nothing until `may_forward`.
void xdp_restore(struct xdp *x, bool may_forward, uint32_t *repaired);

// Reads the link's XDP state for xdp_review. No notification announces the end of another program's BPF link, or a
// change at a veth's peer, so the mux must poll.
void xdp_sample(struct xdp *x);
// Begins or ends the trouble no-xdp. Returns true if the last sample shows a change, so that xdp_restore is due.
bool xdp_review(struct xdp *x, struct node_troubles *troubles);

bool xdp_is_active(const struct xdp *x);
// Returns the number of packets that XDP has sent, on all CPUs.
uint64_t xdp_count_packets(const struct xdp *x);

// Detaches the hook of any mux from the link, but not another XDP program. Returns 0 or ERR_IO.
NODISCARD int xdp_remove(struct netlink *nl, uint32_t link_index, struct error *err);
