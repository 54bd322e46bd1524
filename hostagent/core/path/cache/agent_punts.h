// The punts of an agent on a shared uplink (common/bpf/cache/punt.h), in total and for each meter.
//
// A packet's VIP follows from its flow, which the packet may only be about to open. So the worker notes each frame as
// it comes, and counts it at the end of the loop iteration. The packet path itself knows nothing of punts.
// Memory: 512 bytes for each meter in use. Threads: a shard's worker; any thread may call agent_punts_total.
#pragma once

#include "common/bpf/cache/flow_cache.h"
#include "common/bpf/cache/punt_counts.h"
#include "hostagent/core/path/state/state.h"

// Sets a->punts, which the caller frees with memory_free. The agent has its meters, and its cache if it gets one.
// False: out of memory.
NODISCARD bool agent_punts_create(struct agent *a);

// Calls news_on_frame, and notes the punt. A large frame stands for several packets.
void agent_punts_on_frame(struct agent *a, uint8_t *frame, uint32_t n_bytes, enum cache_action action,
                          uint32_t n_packets);

// Counts the noted frames, which the worker has processed by now.
void agent_punts_flush(struct agent *a);

// Without the kernel's share. If there is no cache, all the `n_received` packets have that reason.
struct punt_counts agent_punts_total(const struct agent *a, uint64_t n_received);

// There is a configuration.
struct punt_counts agent_punts_of_meter(const struct agent *a, uint16_t meter);
