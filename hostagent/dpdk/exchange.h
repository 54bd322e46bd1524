// How a worker passes frames to other shards, and takes theirs. A frame that finds no room is dropped and counted (drop_handover_full).
// Threads: the worker of the loop, which has `shards`.
#pragma once

#include "hostagent/dpdk/loop.h"

enum handoff_kind {
	HANDOFF_RECEIVED, // from the uplink, untouched
	PARCEL_HANDED_OVER, // AGENT_HAND_OVER
	HANDOFF_TO_VM, // these three are ready to be sent
	HANDOFF_TO_TAP,
	HANDOFF_TO_UPLINK,
	HANDOFF_PINS, // no frame, but an array of struct pin
};

// Queues a frame for another shard, which sees it after exchange_flush. It takes ownership of the frame.
void exchange_put(struct loop *l, uint32_t shard, enum handoff_kind kind, struct rte_mbuf *m);
// Queues all frames of `b` like exchange_put, and empties `b`. `port` is the destination for HANDOFF_TO_VM.
void exchange_put_all(struct loop *l, uint32_t shard, enum handoff_kind kind, uint16_t port, struct tx_buffer *b);
// Makes the queued frames visible to their shards, and wakes those that sleep.
void exchange_flush(struct loop *l);

// Passes on the frames from the uplink that belong to other shards. Returns how many remain, at the front of the array.
uint16_t exchange_steer(struct loop *l, struct rte_mbuf **mbufs, uint16_t n);

// Takes and handles a burst from each other shard, and returns how many frames there were.
uint32_t exchange_turn(struct loop *l);

// Frees the frames that remain in the loop's inbox. Call it after all workers have ended.
void exchange_discard(struct loop *l);

// Returns the shard that sends to the uplink for this one, if this one has no queue.
static inline uint32_t exchange_uplink_shard_of(const struct loop *l)
{
	return l->agent.shard.index % l->shards->n_queues;
}

// Returns true if this shard has no uplink queue, and its uplink shard is behind with its frames. Meanwhile, the frames
// of the shard's VMs are better left in their devices than dropped.
static inline bool exchange_relay_is_behind(const struct loop *l)
{
	return l->lacks_queue && inbox_is_behind(l->shards->inboxes[exchange_uplink_shard_of(l)], l->agent.shard.index);
}
