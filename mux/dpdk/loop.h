// A worker of a mux: receives from its queue of the uplink, lets the core decide, sends; sleeps when nothing comes.
//
// One turn is: the node's own traffic from the tap, then a receive batch from the uplink, own traffic of it first, and some
// ten times a second the next hops. What a port does not take is dropped and counted (drop_tx_full), but for the node's own
// frames to the uplink: those wait up to LOOP_OWN_WAIT_US, and are the first to find room. VIP traffic passes the gate (mux/core/path/gate.h)
// before any work; what is beyond max_pps and no VIP's fault yet is dropped as it comes.
// Workers have everything of their own but what workers.h names. The first one also has the tap, and with it all that is the node's own.
// Threads: all functions are the control thread's; the worker runs between loop_start and loop_stop.
#pragma once

#include <stdatomic.h>

#include "common/dpdk/poller.h"
#include "common/io/node/watchdog_counter.h"
#include "common/packet/gateway_set.h"
#include "mux/core/overload/packet_budget.h"
#include "mux/core/overload/samples.h"
#include "mux/core/path/gate.h"
#include "mux/core/path/mux_cache.h"
#include "mux/core/path/pipeline.h"
#include "mux/dpdk/rx_batch.h"
#include "mux/dpdk/side_buffers.h"

#define LOOP_BURST RX_BATCH_BURST
#define LOOP_OWN_WAIT_US 20000u

struct capture_tap;
struct workers;

struct loop {
	struct workers *all;
	uint32_t idx; // of the worker, its queues, and its place in the RCU
	bool is_running;
	struct watchdog_counter *iterations; // the watchdog's, if that is set before the start; else `unwatched`
	struct watchdog_counter unwatched;
	unsigned lcore;
	struct dpdk_poller poller;
	struct rx_source source;
	uint16_t n_own; // the node's own frames that wait for room in the uplink's ring
	struct rte_mbuf *own[LOOP_BURST];
	struct mono_time own_moved; // when the first of them was left over
	bool is_own_waiting;
	struct packet_budget budget;
	struct gate *gate;
	struct samples *samples;
	uint64_t n_missed; // that the port had lost when the gate's last window ended
	uint32_t next_hops_seen;
	struct gateway_list gateways; // empty but for the first worker
	struct pins pins;
	struct pin_stamps stamps;
	size_t n_pin_bytes; // of their sets; 0: there are none
	struct mux_worker worker;
	struct side_buffers side;
	struct mux_cache *cache; // of a shared uplink; NULL: there is none
	struct capture_tap *capture; // of this turn; NULL: none is on
	struct mono_time tended;
	uint64_t real_us_at_tended; // the wall clock then; in between it goes on with the monotonic one
};

struct loop_config {
	const struct mux_settings *settings;
	uint32_t max_pins; // 0: none
	uint64_t max_pps; // 0: no limit
};

// Before the worker is launched. `l` is zeroed but for `all` and `idx`; the ports are open. On failure loop_fini is still due.
NODISCARD int loop_init(struct loop *l, const struct loop_config *config, struct error *err);
void loop_fini(struct loop *l);

// Before the worker is launched: it keeps its pins in this memory, which is all 0, has as many sets, and stays the
// caller's.
void loop_move_pins(struct loop *l, void *sets);

// One turn, as the worker makes one after the other. `now` never goes back, from l->worker.now on. Returns how many frames there were. For
// tests, which have a clock of their own and no worker that runs.
uint32_t loop_turn(struct loop *l, struct mono_time now);

// Starts the worker on an lcore of the EAL. ERR_IO when it is taken.
NODISCARD int loop_start(struct loop *l, unsigned lcore, struct error *err);

// Waits until the worker has ended, which workers_stop tells it. Not started is fine.
void loop_wait_end(struct loop *l);
