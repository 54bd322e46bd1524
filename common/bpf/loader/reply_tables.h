// Creates and maps the tables by which an agent's filters recognize the machine's replies: that of the delivered
// connections (common/bpf/cache/records.h), and that of their aliases.
//
// The kernel allocates a map whole, which takes 144 MB for the default max_flows. Many machines never need that, so the
// large part comes only when the small one is crowded. It is never given back. Threads: the control thread.
#pragma once

#include <stdbool.h>

#include "common/base/error.h"
#include "common/bpf/lib/maps.h"
#include "common/bpf/cache/record_table.h"

#define REPLY_TABLES_ALIASED_FLOWS 65536u

struct bpf_object;

struct reply_tables {
	struct bpf_object *object; // borrowed; NULL: the filters are a mux's, which has no such tables
	struct record_table records;
	uint64_t clock_offset_ns; // by which the program's CLOCK_MONOTONIC is ahead of the kernel's
	uint32_t n_spare; // free entries that the CPUs may hoard in an LRU map
	int aliases_fd; // 0: there is no such table yet
	int large_fd; // likewise
	bool has_tried_to_grow;
	bool has_grown;
	uint32_t n_restored;
	uint32_t n_at_ports[SHARED_PORT_BINS]; // the restored datagram flows
};

// Before the filters are loaded. `max_flows` counts established connections. False: see errno, also for the next one.
bool reply_tables_configure(struct reply_tables *r, struct shared_settings *settings, uint32_t max_flows);

// After that.
bool reply_tables_map(struct reply_tables *r, uint64_t clock_offset_ns);

// Returns the filters' present tick.
uint32_t reply_tables_read_clock(const struct reply_tables *r);

void reply_tables_fini(struct reply_tables *r); // attached filters keep their tables

// Adds the large part if it is due at the tick `now`, which takes tens of milliseconds. ERR_IO.
NODISCARD int reply_tables_grow(struct reply_tables *r, uint32_t now, struct error *err);

// Creates the table of hostagent/bpf/aliases.h, unless it exists. ERR_IO.
NODISCARD int reply_tables_expect_aliases(struct reply_tables *r, struct error *err);

// Adds a connection that an earlier process has delivered.
void reply_tables_restore(struct reply_tables *r, const struct shared_tuple *tuple, bool is_established);

// The same for the address from which the machine has called itself, if that is not the uplink's.
void reply_tables_restore_caller(const struct reply_tables *r, const struct shared_tuple *tuple, bool is_ip6);

// The same for a packet that its filters have carried since (unread_reports.h). The worker gets it as news.
void reply_tables_restore_report(struct reply_tables *r, const struct cache_report *report);
