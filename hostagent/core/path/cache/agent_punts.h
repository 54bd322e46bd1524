// The punts of an agent on a shared uplink (common/bpf/cache/punt.h), in total and for each meter.
//
// A packet's VIP follows from its flow, which the packet may only be about to open. So the worker notes each frame as
// it comes, and counts it at the end of the loop iteration. The packet path itself knows nothing of punts.
// Memory: 512 bytes for each meter in use. Threads: a shard's worker; any thread may call agent_punts_total.
#pragma once

#include "common/bpf/cache/flow_cache.h"
#include "common/bpf/cache/punt_counts.h"
#include "hostagent/core/path/state/state.h"

// Creates the punt counters in a->punts, which the caller frees with memory_free. The agent must already have its
// meters, and its cache if it gets one. Returns false if out of memory.
NODISCARD bool agent_punts_create(struct agent *a);

// Passes a punted frame to news_on_frame, and notes the punt for agent_punts_flush. A large frame stands for several
// packets.
void agent_punts_on_frame(struct agent *a, uint8_t *frame, uint32_t n_bytes, enum cache_action action,
                          uint32_t n_packets);

// Counts the noted frames by reason and by meter. The worker must have processed them by now.
void agent_punts_flush(struct agent *a);

// Returns the agent's punts by reason, without the packets that the kernel has carried. If there is no cache, all
// `n_received` packets count as PUNT_CACHE_OFF.
struct punt_counts agent_punts_total(const struct agent *a, uint64_t n_received);

// Returns the punts of one meter by reason. The agent must have a configuration.
struct punt_counts agent_punts_of_meter(const struct agent *a, uint16_t meter);
