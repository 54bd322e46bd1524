// How a worker passes frames to other shards, and takes theirs. A frame that finds no room is dropped and counted (drop_handover_full).
// Threads: the worker of the loop, which has `shards`.
#pragma once

#include "hostagent/dpdk/loop.h"

enum parcel_kind {
	PARCEL_RECEIVED, // from the uplink, untouched
	PARCEL_HANDED_OVER, // AGENT_HAND_OVER
	PARCEL_TO_VM, // these three are ready to be sent
	PARCEL_TO_TAP,
	PARCEL_TO_UPLINK,
	PARCEL_PINS, // no frame, but an array of struct pin
};

// They take the frames, which the other shard sees after exchange_flush. `port`: of PARCEL_TO_VM.
void exchange_put(struct loop *l, uint32_t shard, enum parcel_kind kind, struct rte_mbuf *m);
void exchange_put_all(struct loop *l, uint32_t shard, enum parcel_kind kind, uint16_t port, struct tx_buffer *b);
void exchange_flush(struct loop *l);

// Passes on those frames from the uplink that are for other shards. Returns how many are left, at the front of the array.
uint16_t exchange_steer(struct loop *l, struct rte_mbuf **mbufs, uint16_t n);

// Takes a burst from each other shard, and returns how many frames there were.
uint32_t exchange_turn(struct loop *l);

// Frees what the loop has not taken, after all workers have ended.
void exchange_discard(struct loop *l);

// The shard that sends for one without a queue.
static inline uint32_t exchange_relay_of(const struct loop *l)
{
	return l->agent.shard.index % l->shards->n_queues;
}

// While this is so, the frames of the shard's VMs are better left in their devices than dropped.
static inline bool exchange_relay_is_behind(const struct loop *l)
{
	return l->lacks_queue && inbox_is_behind(l->shards->inboxes[exchange_relay_of(l)], l->agent.shard.index);
}
