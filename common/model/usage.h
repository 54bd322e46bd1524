// Usage: the traffic of VMs and servers, by which tenants are billed (docs/internals/usage.md).
//
// An agent adds a port's traffic to its *open row*. It closes that row at the end of the day at the latest, and sends
// it to the managers until they have stored it. A row may therefore be seen several times, and while it still grows.
// Readers take the largest copy of each `host` and `id`, so nothing counts twice.
#pragma once

#include "common/base/text.h"
#include "common/model/ip_addr.h"
#include "common/model/usage_counts.h"

constexpr uint64_t USAGE_DAY_MS = 86400000;
constexpr uint64_t USAGE_ID_MAX = (1ull << 53) - 1; // the leader cuts a row's id to the bits that all JSON readers keep
constexpr uint32_t USAGE_REPORT_ROWS = 1024; // the most rows in an agent's report, or in an entry of the Raft log
constexpr uint32_t USAGE_PAGE_ROWS = 256; // the most rows in a page of a host's traffic

// Whose traffic a row counts. Addresses get new owners, so each row names its own subject.
struct usage_subject {
	char tenant[NAME_BYTES]; // "": it has none
	char vm[NAME_BYTES]; // "": it has no name
	char address[IP_ADDR_TEXT_BYTES + NAME_BYTES]; // the first one of its NIC, such as "10.0.0.5%prod". "": no subject
};

struct usage_row {
	uint64_t id; // random
	uint64_t since_ms; // since 1970. The row belongs to the day of this time, in UTC
	uint64_t until_ms;
	struct usage_subject subject;
	char host[NAME_BYTES]; // only the leader sets it
	bool is_open;
	struct usage_counts counts;
	struct usage_counts totals; // of an open row: all that this host has counted since the subject came to it
};

struct usage_rows {
	uint32_t n;
	uint32_t capacity;
	struct usage_row *items;
};

// The counters of a port only grow, so a meter remembers how much of them it has added to its rows.
struct usage_meter {
	struct usage_row row;
	struct usage_counts of_workers;
	struct usage_counts of_filters;
};

// An agent's open rows, and the closed ones that the managers have yet to store.
struct usage_ledger {
	char host[NAME_BYTES];
	uint64_t n_saves; // tells which of two saved copies is newer
	uint64_t workers_id; // identify the counters that the meters have read
	uint64_t filters_id;
	uint32_t n_meters;
	struct usage_meter *meters; // by port
	struct usage_rows closed; // oldest first
};
