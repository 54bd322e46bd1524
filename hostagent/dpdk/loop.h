// The worker: receives from uplink, tap and VM ports, lets the core decide, sends; sleeps when nothing comes.
//
// One turn is: orders about leases, the host's own traffic (tap), one or more bursts from the uplink, a burst from
// every VM port that is awake, frames whose wait for ports is over, pins to the muxes, reports, and, some hundred times
// a second at most, next hops and what time brings. Packets are sent at the end of each burst, in order, one transmit
// call per port; the uplink comes first, with the messages of Fastpath that the burst gave rise to. What a VM's port
// does not take is dropped and counted (drop_tx_full): a VM that does not read must not stop the others.
// What the uplink does not take waits for its fair turn (core/walls/fair_queue.h), and what exceeds an egress limit for that limit (core/walls/shaper.h).
// VM ports sleep when they have nothing (awake.h). With several workers each has a loop, and a turn also takes what the others have passed it (exchange.h).
// A frame that waits for ports stays in its buffer, in a queue of its DIP (core/snat/hold_queue.h); in one of the main pool where it fits, since VM ports
// receive into few large ones.
// Threads: loop_run on the worker; the rest before it starts, or atomically from the control thread.
#pragma once

#include <stdatomic.h>

#include "common/dpdk/cross_thread_call.h"
#include "common/dpdk/poller.h"
#include "common/dpdk/rcu.h"
#include "common/packet/gateway_set.h"
#include "hostagent/core/path/agent.h"
#include "hostagent/core/snat/hold_queue.h"
#include "hostagent/core/walls/fair_queue.h"
#include "hostagent/dpdk/awake.h"
#include "hostagent/dpdk/captured.h"
#include "hostagent/dpdk/flow_growth.h"
#include "hostagent/dpdk/shards/busy_time.h"
#include "hostagent/dpdk/shards/shards.h"
#include "hostagent/dpdk/snat_rings.h"
#include "hostagent/dpdk/view.h"

struct watchdog_counter;

struct vm_counters {
	uint64_t rx_packets;
	uint64_t tx_packets;
};

struct tx_buffer {
	uint16_t n;
	struct rte_mbuf *frames[AGENT_BURST];
};

struct held_fragment {
	struct rte_mbuf *frame; // NULL: none
	uint16_t port; // the VM port that it came from
};

// An iteration takes further bursts from the uplink until it has so many packets for each VM that gets any, or in all.
#define GATHER_PACKETS_PER_VM 16
#define GATHER_PACKETS_MAX 512

// What a VM sends while its DIP is claimed (core/path/moves/moves.h) waits for that.
#define FIRST_FRAMES_MAX 256u
#define FIRST_FRAMES_US 100000u

struct loop {
	_Atomic(const struct view *) view;
	atomic_bool is_stopping;
	atomic_bool holds_uplink; // its frames wait in the kernel
	atomic_bool has_ended; // the worker's last store: what it wrote before may be read and freed
	_Atomic uint64_t n_flows; // gauge, some ms old
	struct gateway_list gateways; // empty but for HOST_SHARD
	struct gateway_set gateway_set;
	struct dpdk_errands errands; // of the control thread
	atomic_bool has_first_frame[AGENT_PORTS_MAX]; // of a port that stands by; the control thread takes it
	_Atomic(const struct usage_view *) usage_view; // NULL: nothing is counted
	_Atomic(struct capture_tap *) capture_tap; // NULL: no capture is on
	struct watchdog_counter *iterations; // NULL: no watchdog
	struct bgp_book *bgp_book; // NULL: there is none, or another worker or the routed links fill it
	uint32_t idle_sleep_us; // as in struct data_plane_config
	bool has_sharers; // their probes must be on time, so the worker does not sleep that long
	struct dpdk_poller poller;
	struct dpdk_rcu *rcu; // of all workers
	struct shards *shards; // NULL: this is the only one
	bool lacks_queue; // of the uplink; else it has the one with its shard's number
	uint16_t uplink;
	struct frame_port *uplink_frames; // the uplink as a port that takes large frames; NULL: it is `uplink`, of DPDK
	uint16_t tap;
	struct snat_rings rings;
	int vm_events_fd; // where the control thread hears that there is something new of a VM; borrowed
	// Of the worker:
	const struct view *view_now; // of this turn
	const struct usage_view *usage; // likewise
	struct usage_volume delayed; // the packets of one frame that the shaper has taken
	struct captured capture;
	struct agent agent;
	struct flow_growth growth;
	uint64_t generation; // of the view that agent.port_is_open is from
	uint32_t n_macs_told; // of agent.vm_macs
	struct mono_time macs_asked;
	struct mono_time tended;
	struct vm_counters vms[AGENT_PORTS_MAX];
	struct awake_ports awake;
	uint32_t unflushed; // a bit for each shard whose inbox has frames that it cannot see yet
	uint64_t n_handed_over; // frames for other shards; any thread may read it
	struct busy_time busy;
	struct tx_buffer to_uplink;
	uint16_t sender; // of what is in it: 1 + the VM's port, or 0 for the host and the agent
	struct fair_queue backlog; // of the uplink
	struct mono_time uplink_took; // a frame of the backlog, or when that began
	struct refusal_log refusals[AGENT_PORTS_MAX];
	struct tx_buffer to_tap;
	struct tx_buffer to_vm[AGENT_PORTS_MAX];
	uint16_t n_touched; // VM ports with packets in to_vm
	uint16_t touched[AGENT_PORTS_MAX];
	struct rte_mempool *pool;
	struct hold_queue held;
	struct held_frame stream[FASTPATH_HOLD_PACKETS]; // of the flow that waits to go direct
	uint32_t n_stream;
	struct held_frame first_frames[FIRST_FRAMES_MAX];
	uint32_t n_first_frames;
	struct held_fragment fragments[AGENT_FRAGMENT_SLOTS]; // that wait for their datagram's first one
};

static inline bool loop_serves_host(const struct loop *l)
{
	return l->agent.shard.index == HOST_SHARD;
}

static inline struct inbox *loop_inbox(const struct loop *l)
{
	return l->shards->inboxes[l->agent.shard.index];
}

// The body of the worker lcore, for rte_eal_remote_launch; returns after loop_stop.
int loop_run(void *arg);

// One turn, as the worker makes one after the other, at a time that never goes back. Returns how many frames there were, or are kept for a
// moment. For tests, which have a clock of their own and no worker that runs.
uint32_t loop_turn(struct loop *l, struct mono_time now);

void loop_stop(struct loop *l);

// After it has ended: frees what still waits.
void loop_free_held(struct loop *l);

// Gives all workers a view, and returns the one before it when none uses that any more.
const struct view *loop_publish(struct loop *const *loops, uint32_t n, const struct view *view);

// CLOCK_BOOTTIME: goes on over restarts of the process.
struct mono_time loop_now(void);
