// Decides which of the agents' reports of moved flows (common/model/objects/owner_report.h) the leader proposes.
//
// A mux that lacks a change still sends new connections to the earlier owners. So a report replaces a generation only
// if all muxes had its successor before the scan began. Otherwise the generation stays for drain_s, and so it does if
// the agent has forgotten a connection.
// Nothing here outlasts a leadership, since agents repeat their reports. Pure. Threads: one owner.
#pragma once

#include "common/base/mono.h"
#include "common/model/objects/owner_report.h"
#include "common/model/objects/store.h"

constexpr uint32_t OWNER_INTAKE_SAMPLES = 64; // two a second
constexpr uint64_t OWNER_INTAKE_MARGIN_US = 500'000; // for packets in flight, and flows that a worker has yet to read
constexpr uint32_t OWNER_INTAKE_SIZE_MAX = 8192; // of the queue, by bucket_set_size. Further reports are dropped

struct owner_intake {
	struct {
		struct mono_time at;
		uint64_t version; // that all muxes had acknowledged
	} samples[OWNER_INTAKE_SAMPLES];
	uint32_t n_samples;
	struct owner_report_list queue;
	uint32_t size;
};

// Records the version that all muxes of the site have acknowledged, or 0 if one is not connected.
void owner_intake_note_muxes(struct owner_intake *in, uint64_t version, struct mono_time now);

// Queues those reports of a host's agent that are useful. `now_ms` is the state's time.
void owner_intake_take(struct owner_intake *in, const struct store *store, const char *host,
                       const struct owner_reports *reports, struct mono_time now, uint64_t now_ms);

// Returns the queue as the caller's, and leaves it empty.
struct owner_report_list owner_intake_drain(struct owner_intake *in);

void owner_intake_fini(struct owner_intake *in);
