// Lets a flow table take memory only as its flows need it. That suits an agent on a machine with other work.
//
// Entries lie in a file, where the first use of a page could raise SIGBUS. The worker therefore asks for their memory
// ahead of need, FLOW_GROWTH_STEP entries at a time. If the kernel refuses, the table's room is its present size, in
// which ended flows give way to new ones.
// The index is anonymous memory, which the kernel supplies at the first use. Only a restart gives memory back.
// Threads: flow_growth_begin before the worker starts, and the rest on the worker.
#pragma once

#include <stdatomic.h>

#include "hostagent/core/flows/flow_table.h"

#define FLOW_GROWTH_STEP 8192u // so many entries are free at the start of each iteration of the loop
#define FLOW_GROWTH_RETRY_US 1000000u

struct flow_growth {
	bool is_on; // never changes after the start
	atomic_bool has_failed; // the last attempt; the control thread reports it
	uint32_t n_usable6; // entries that have memory for addresses of IPv6
	struct mono_time retry_at;
};

// Shrinks the table at the start, and returns to the kernel all memory that its flows do not need.
void flow_growth_begin(struct flow_table *t);

// Grows the table by one step if few entries are free, and sets lacks_room6. Call it before new flows may come.
void flow_growth_step(struct flow_growth *g, struct flow_table *t, bool has_ip6, struct mono_time now);
