// Decides from Kubernetes' Leases whether other nodes have stopped. Pure.
//
// It compares versions, and measures with this node's monotonic clock, so the nodes' clocks may differ. The Lease of
// this node's own kubelet shows that the API server takes renewals. After any doubt about that, all waits begin again.
#pragma once

#include <stdint.h>

#define LEASE_SILENCE_MS 15000 // a kubelet renews its Lease every 10 s
#define LEASE_GAP_MS 8000 // a longer time between two readings means a slow API server, or that this node was paused
#define LEASE_WATCH_NODES 20

struct lease_reading {
	uint64_t version; // a hash of the name and the resourceVersion
	uint64_t duration_ms; // 0: the Lease cannot be read, which proves nothing
};

struct lease_age {
	uint64_t version;
	uint64_t since_ms;
};

// Zero it after a round without readings.
struct lease_watch {
	struct lease_age ages[LEASE_WATCH_NODES];
	uint64_t began_ms;
	uint64_t read_ms;
	uint32_t n;
};

// Records the Lease's version, and returns the milliseconds for which the Lease has had it.
uint64_t lease_age_note(struct lease_age *age, uint64_t version, uint64_t now_ms);

// Records a reading of 1 to LEASE_WATCH_NODES kubelets' Leases, this node's first. Returns true if all the other
// kubelets have stopped renewing theirs.
bool lease_watch_note(struct lease_watch *w, const struct lease_reading *leases, uint32_t n, uint64_t now_ms);
