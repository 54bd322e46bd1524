// The clients that backends remember after their last connection, like HAProxy's stick table or the templates of IPVS.
//
// The entries of one client at one VIP and DIP lie in one set, and there is one for each endpoint that it has used.
// They hold whole addresses and no pointers, so the next process can go on with the same block.
// Full: the VIP that has the most entries in the set loses its oldest, so a flood of clients evicts its own VIP's.
// Memory: 64 bytes an entry, in the caller's block. Threads: one owner.
#pragma once

#include <stddef.h>

#include "common/model/ip_addr.h"
#include "common/packet/headers.h"

constexpr uint32_t STICK_WAYS = 8;
constexpr uint32_t FLOWS_PER_STICK_ENTRY = 4; // the table's size follows from max_flows

struct stick_key {
	struct ip_addr client;
	struct ip_addr vip;
	struct ip_addr dip;
};

struct stick_entry {
	struct stick_key key;
	uint32_t seen_s; // the client's last packet, by the clock of the flow table
	uint32_t timeout_s; // 0: the entry is free
	be16 vip_port; // of a range the first one
	be16 dip_port; // of the last connection
	uint8_t protocol; // of the endpoint
};

static_assert(sizeof(struct stick_entry) == 64, "an entry is a cache line");

struct stick_table {
	struct stick_entry *entries; // nullptr: there is no table
	uint32_t capacity; // a multiple of STICK_WAYS
	uint64_t seed;
};

// Returns the size of the block for a table of this capacity, which is at least STICK_WAYS.
size_t stick_table_bytes(uint32_t capacity);

// Returns the table in the block. It is empty unless an earlier process has left one with this capacity and seed.
struct stick_table stick_table_attach(void *block, uint32_t capacity, uint64_t seed);

static inline bool stick_entry_is_live(const struct stick_entry *e, uint32_t now_s)
{
	return now_s - e->seen_s < e->timeout_s;
}

// Returns the live entry with this key whose client was seen last, or nullptr.
const struct stick_entry *stick_table_lookup(const struct stick_table *t, const struct stick_key *key, uint32_t now_s);

// Returns the DIP port of the live entry with the key and the endpoint of `like`, or 0 if there is none.
be16 stick_table_find_port(const struct stick_table *t, const struct stick_entry *like, uint32_t now_s);

// Inserts the entry, or renews the one with its key and endpoint. Returns true if that has evicted a live entry.
bool stick_table_insert(struct stick_table *t, const struct stick_entry *entry, uint32_t now_s);

// Removes all entries with this key.
void stick_table_remove(struct stick_table *t, const struct stick_key *key);
