// Turns the counters of an agent's ports into rows of usage (common/model/usage.h).
//
// A row closes when its port gets another subject, at the end of its day, and after an hour if it has USAGE_BUSY_BYTES.
// Full: while the managers store no rows, open rows stay open for longer. Only beyond USAGE_CLOSED_MAX is a row lost.
// Threads: the control thread.
#pragma once

#include "common/model/dip_traffic.h"
#include "hostagent/core/config/config.h"

constexpr uint64_t USAGE_BUSY_MS = 3600000;
constexpr uint64_t USAGE_BUSY_BYTES = 100000000;
constexpr uint32_t USAGE_CLOSED_MAX = TRAFFIC_PAGES_MAX * USAGE_PAGE_ROWS - AGENT_PORTS_MAX;

// The time of a change of the ledger, and its results.
struct usage_step {
	uint64_t now_ms; // since 1970
	uint64_t next_id; // the caller begins with a random number
	bool must_save; // a row has closed, or a port has another subject
	uint32_t n_lost; // closed rows that found no room
};

void usage_ledger_fini(struct usage_ledger *l);

// Adds the growth of the counters since *seen to the meter's open row, and updates *seen.
// Returns true if they have grown.
bool usage_meter_read(struct usage_meter *m, struct usage_counts *seen, const struct usage_counts *counters);

// Closes the rows whose time is over.
void usage_ledger_close_due(struct usage_ledger *l, struct usage_step *step);
void usage_ledger_close_all(struct usage_ledger *l, struct usage_step *step);

// Returns true if the configuration has a VM or the server behind this port, and writes its subject. Without a tenant
// of its own, it belongs to the tenant of its VIPs, if they all have the same one.
bool usage_find_subject(const struct agent_config *c, const struct store *store, uint16_t port,
                        struct usage_subject *ret_subject);

// Gives a port its subject, which may be empty. A change closes the port's row, so read its counters first.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int usage_ledger_assign(struct usage_ledger *l, uint16_t port, const struct usage_subject *subject,
                                  struct usage_step *step);

// Moves a subject's row to the port that a new process has given it, so that its totals go on. All rows must be empty.
void usage_ledger_renumber(struct usage_ledger *l, uint16_t port, const struct usage_subject *subject);

// Forgets the n oldest closed rows, which the managers have stored.
void usage_ledger_forget(struct usage_ledger *l, uint32_t n);

// Copies a page of the open and the closed rows into the traffic page. Pages count from 1.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int usage_ledger_fill_page(const struct usage_ledger *l, uint32_t number, struct traffic_page *page);
