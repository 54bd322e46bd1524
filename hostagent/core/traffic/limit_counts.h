// Counts the connections that an endpoint's limits apply to, for each backend and for each client at a backend
// (path/conntrack/limits.h). A key is a seeded hash, and has a slot only while it has connections.
//
// Capacity: fixed. A key takes one of LIMIT_WINDOW neighboring slots, so some 100,000 clients fit. The memory stays
// untouched while no endpoint has a limit. Threads: the worker.
#pragma once

#include <stdint.h>

#include "common/base/mono.h"

constexpr uint32_t LIMIT_BACKEND_SLOTS = 1u << 15;
constexpr uint32_t LIMIT_CLIENT_SLOTS = 1u << 18;
constexpr uint32_t LIMIT_WINDOW = 16;
constexpr uint32_t LIMIT_CLOSING_MS = 1000; // that a backend has to close a connection after its client

struct limit_key {
	uint64_t hash;
	bool is_client; // clients have their own slots, so they cannot crowd a backend out
};

struct limit_count {
	uint32_t tag; // the bits of the hash that do not choose the window
	uint32_t n_open; // 0: the slot is free
	uint32_t n_closing; // those among them that the client has closed
	uint32_t closed_ms; // when it last did
};

struct limit_counts {
	uint32_t n_used; // slots
	struct limit_count slots[LIMIT_BACKEND_SLOTS + LIMIT_CLIENT_SLOTS + 2 * LIMIT_WINDOW];
};

void limit_counts_clear(struct limit_counts *t);

// Counts one more connection. Returns false if the key has no slot and finds none.
bool limit_counts_add(struct limit_counts *t, struct limit_key key, bool is_closing, struct mono_time now);
void limit_counts_remove(struct limit_counts *t, struct limit_key key, bool is_closing);

// Returns the connections that count against `limit`. A client that closes one may open the next before the backend has
// closed its side. So up to `limit` closing ones are left out, until LIMIT_CLOSING_MS after the latest.
uint32_t limit_counts_read(const struct limit_counts *t, struct limit_key key, uint32_t limit, struct mono_time now);
