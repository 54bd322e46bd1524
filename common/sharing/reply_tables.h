// Replaces the small tables of delivered connections (hostagent/bpf/flow_tables.h) with tables of the full size, when
// they begin to fill.
//
// The kernel allocates an LRU map whole, which takes 92 MB for the default max_flows. Many machines never need that.
// A table is never given back. Threads: the control thread.
#pragma once

#include <stdbool.h>

#include "common/base/error.h"
#include "common/bpf/maps.h"

#define REPLY_TABLES_SMALL_SETTLED 32768u
#define REPLY_TABLES_SMALL_DATAGRAMS 131072u // as many as the large table has by default
#define REPLY_TABLES_ALIASED_FLOWS 65536u
#define REPLY_TABLES_GROW_AT 4096 // entries; the rest of a small table must last until the next check

struct bpf_object;

struct reply_tables {
	struct bpf_object *object; // borrowed; NULL: the filters are a mux's, which has no such tables
	uint32_t full_sizes[SHARED_TABLES];
	uint32_t n_spare; // free entries that the CPUs may hoard in an LRU map
	int large_fds[SHARED_TABLES]; // 0: there is none yet
	int aliases_fd; // likewise
	int32_t n_restored[SHARED_TABLES]; // which the filters have not counted
	uint32_t n_at_ports[SHARED_PORT_BINS]; // of those, the datagram flows
};

void reply_tables_fini(struct reply_tables *r); // attached filters keep their tables

// Creates the large tables that are due, which takes tens of milliseconds for each. ERR_IO.
NODISCARD int reply_tables_grow(struct reply_tables *r, struct error *err);

// Creates the table of hostagent/bpf/aliases.h, unless it exists. ERR_IO.
NODISCARD int reply_tables_expect_aliases(struct reply_tables *r, struct error *err);

// Adds a connection that an earlier process has delivered.
void reply_tables_restore(struct reply_tables *r, const struct shared_tuple *tuple, bool is_established);
