// The workers of a mux, each with a queue of the uplink, and all that they share:
//
//   tables         one snapshot, published by the control thread and swapped by RCU; a worker uses one for a whole turn
//   the tap        the first worker's. What is the node's own the others hand over to it, and fragments to the one that remembers their datagram
//                  (mux/core/path/steering.h), through rings of HANDOVER_MAX; what finds its ring full is dropped (drop_handover_full)
//   next hops      resolved by the first worker, read by the others (mux/core/tables/next_hops.h)
//                  and watched by it: the control thread reads which of them answer
//   pins           taken by the first worker, copied by the others (mux/core/pins/pin_ring.h)
//   probes         of the paths to hosts: the control thread wants them sent, the first worker does that and gives it the answers
//   limits of VIPs counted together (mux/core/path/gate.h)
//
// Counters, pins, samples, fragments, fair shares and limits of answers each worker has for itself; readers sum up what counts in sum.
// Threads: the control thread's, but for what loop.c takes and gives.
#pragma once

#include <assert.h>
#include <string.h>

#include "common/dpdk/cross_thread_call.h"
#include "common/dpdk/port.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/rcu.h"
#include "common/dpdk/tick_clock.h"
#include "common/packet/gateway_set.h"
#include "mux/core/health/path_notes.h"
#include "mux/core/pins/pin_ring.h"
#include "mux/core/segment/segment_ring.h"
#include "mux/core/tables/next_hops.h"
#include "mux/dpdk/loop.h"

#define HANDOVER_MAX 1024 // a power of two

// The control thread's access to the uplink, through the first worker.
struct segment_port {
	struct segment_ring in;
	struct segment_ring out;
	int wake_fd; // an eventfd, which the worker signals when it has added to `in`
	uint32_t n_signalled; // the worker's
};

struct workers {
	uint32_t n;
	struct loop *loops[MUX_WORKERS_MAX];
	struct vip_counts vips; // of them all
	_Atomic(const struct mux_tables *) tables;
	atomic_bool is_stopping;
	struct dpdk_rcu rcu;
	uint16_t uplink;
	struct frame_port *uplink_frames; // NULL: it is `uplink`
	uint16_t tap;
	struct rte_mempool *pool;
	struct tick_clock clock;
	struct bgp_book *bgp_book; // records the node's sessions; may be NULL. Set before the start
	_Atomic uint64_t rx_missed; // as workers_read_uplink has found it
	_Atomic uint64_t max_pps; // of the configuration, or else as nic_limit.h has found it
	atomic_bool spreads_sources; // over encap_sources of the settings: the control thread says when
	struct next_hops next_hops;
	struct pin_ring *pin_ring; // NULL: nobody is to hear of any
	struct path_notes path_probes; // of the control thread, which the first worker sends,
	_Atomic(struct capture_tap *const *) captures; // a tap for each worker while a capture is on, else NULL
	struct path_notes path_answers; // and what came of them: one without an address could not be sent
	struct path_notes backend_reports; // that came with pins
	struct gateway_set gateways;
	struct dpdk_errands errands; // of the control thread to the first worker
	_Atomic(struct segment_port *) segment; // NULL: there are no segment VIPs
	struct mux_punts *punts; // NULL: the uplink is not shared
};

struct workers_config {
	const struct dpdk_port *uplink; // with a queue for each worker
	struct frame_port
		*uplink_frames; // the uplink, of a mux with one worker, where it takes large frames; NULL: it is a port of DPDK
	const struct dpdk_port *tap;
	uint32_t n; // 1 to MUX_WORKERS_MAX
	bool skips_sent; // the uplink also gives what the kernel itself sends there
	struct loop_config loop;
};

// ERR_NO_MEMORY, ERR_IO; workers_fini is due in any case.
NODISCARD int workers_init(struct workers *w, const struct workers_config *config, struct error *err);
void workers_fini(struct workers *w);

// A next hop of either family, before the start.
void workers_add_gateway(struct workers *w, const struct ip_addr *gateway);

// Before the start: they are to be watched.
void workers_watch_gateways(struct workers *w);

// On a shared uplink, before the start and after the gateways: the only worker gets a flow cache, and counts punts.
// It gets no cache if `memory` is NULL. ERR_NO_MEMORY.
NODISCARD int workers_use_cache(struct workers *w, const struct cache_memory *memory, struct error *err);

// Each on an lcore of the EAL. ERR_IO.
NODISCARD int workers_start(struct workers *w, const unsigned *lcores, struct error *err);

// Ends them and waits until they have ended. Not started is fine.
void workers_stop(struct workers *w);

// Publishes tables and returns the ones before, when no worker uses them any longer.
const struct mux_tables *workers_publish(struct workers *w, const struct mux_tables *tables);

// Both return when the flow cache has no entry left that the change has made wrong. They do nothing without a cache.
// `update` is NULL if only the capture has changed.
void workers_review_cache(struct workers *w, const struct tables_update *update);
void workers_review_leases(struct workers *w);

// Gives each worker a tap for a capture; NULL: there is none any more. Returns when no worker uses the ones before.
void workers_set_captures(struct workers *w, struct capture_tap *const *taps);

// Connects the first worker to the port. For NULL, it returns when the worker has let go of it.
static inline void workers_set_segment(struct workers *w, struct segment_port *port)
{
	if (atomic_exchange_explicit(&w->segment, port, memory_order_acq_rel) != NULL && port == NULL)
		dpdk_rcu_synchronize(&w->rcu);
}

// Asks the port, which may be slow, and tells the workers of its losses. DPDK's AF_PACKET driver counts none.
struct port_io_counters workers_read_uplink(struct workers *w);

// How many outer sources are in use; 0: the mux's own only.
static inline uint32_t workers_encap_sources(const struct workers *w)
{
	const struct encap_sources *s = &w->loops[0]->worker.settings.encap_sources;
	return atomic_load_explicit(&w->spreads_sources, memory_order_relaxed) ? s->n4 + s->n6 : 0;
}

static inline struct mux_counters workers_counters(const struct workers *w)
{
	struct mux_counters sum = { 0 };
	for (uint32_t i = 0; i < w->n; i++)
		mux_counters_add(&sum, &w->loops[i]->worker.counters);
	return sum;
}
