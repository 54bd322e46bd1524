// Creates and maps the tables by which an agent's filters recognize the machine's replies: that of the delivered
// connections (common/bpf/cache/records.h), and that of their aliases.
//
// The kernel allocates a map whole, which takes 144 MB for the default max_flows. Many machines never need that, so the
// large part comes only when the small one is crowded. It is never given back. Threads: the control thread.
#pragma once

#include "common/base/error.h"
#include "common/bpf/lib/maps.h"
#include "common/bpf/cache/record_table.h"

#define REPLY_TABLES_ALIASED_FLOWS 65536u

struct bpf_object;

struct reply_tables {
	struct bpf_object *object; // borrowed; NULL: the filters are a mux's, which has no such tables
	struct record_table records;
	uint64_t clock_offset_ns; // how far the program's CLOCK_MONOTONIC is ahead of the kernel's
	uint32_t n_spare; // free entries that the CPUs may hoard in an LRU map
	int aliases_fd; // 0: there is no such table yet
	int large_fd; // 0: there is no large part yet
	bool has_tried_to_grow;
	bool has_grown;
	bool has_no_flows; // the flow table was empty at the start, so only the earlier filters know the connections
	uint32_t n_restored;
	uint8_t port_uses[UINT16_MAX + 1]; // the enum shared_port_use that restored records have given each port
	uint32_t n_at_ports[SHARED_PORT_BINS]; // the restored datagram flows
};

// Chooses the size and the hash seed of the table of records, and writes them to `settings`. Call it before the filters
// are loaded. `max_flows` counts established connections. Returns false and sets errno on failure.
bool reply_tables_configure(struct reply_tables *r, struct shared_settings *settings, uint32_t max_flows);

// Maps the small part of the table and the dirty flags into the process. Call it after the filters are loaded.
// Returns false and sets errno on failure.
bool reply_tables_map(struct reply_tables *r, uint64_t clock_offset_ns);

// Returns the filters' present tick.
uint32_t reply_tables_read_clock(const struct reply_tables *r);

// Unmaps and closes the tables. Attached filters keep theirs.
void reply_tables_fini(struct reply_tables *r);

// Adds the table's large part if it is due at the tick `now`, which takes tens of milliseconds. Returns 0 or ERR_IO.
NODISCARD int reply_tables_grow(struct reply_tables *r, uint32_t now, struct error *err);

// Creates the table of hostagent/bpf/aliases.h, unless it exists. Returns 0 or ERR_IO.
NODISCARD int reply_tables_expect_aliases(struct reply_tables *r, struct error *err);

// Adds a record for a connection that an earlier process has delivered, and returns its place.
uint32_t reply_tables_restore(struct reply_tables *r, const struct shared_tuple *tuple, bool is_established);

// Adds a record that an earlier process's filters have reported in CACHE_RECORD_FORMAT.
void reply_tables_restore_record(struct reply_tables *r, const struct cache_report *report);

// Restores the address from which the machine has called itself in a connection of an earlier process.
// Only an address other than the uplink's needs this.
void reply_tables_restore_caller(const struct reply_tables *r, const struct shared_tuple *tuple, bool is_ip6);

// Applies the report of a packet that an earlier process's filters have carried (unread_reports.h).
// The worker gets it as a dirty record.
void reply_tables_restore_report(struct reply_tables *r, const struct cache_report *report);
