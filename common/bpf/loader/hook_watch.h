// Notices changes that no rtnetlink message announces: tcx programs that come and go, and filters that get no packets.
// Threads: hook_watch_sample runs on any thread, hook_watch_review on the control thread, and never both at once.
#pragma once

#include "common/io/node/node_troubles.h"
#include "common/bpf/loader/inspect.h"

#define HOOK_WATCH_PERIOD_MS 5000
// The filters' silence counts only in a period in which the interface receives this many packets.
#define HOOK_WATCH_PKTS_MIN 10

struct hook_watch {
	const char *interface; // borrowed
	uint32_t link_index;
	int activity_fd; // borrowed
	struct tcx_list lists[2]; // ingress and egress
	bool has_new_lists;
	uint64_t period_ends_ms;
	struct activity activity; // at the start of the period
	bool is_bypassed;
};

// Reads the interface's tcx programs, and checks whether its packets reach the ingress filter.
// It can wait long for the kernel's routing lock.
void hook_watch_sample(struct hook_watch *w);

// Begins or ends the trouble filters-bypassed, by the last sample. Returns true if the tcx programs have changed.
bool hook_watch_review(const struct hook_watch *w, struct node_troubles *troubles);
