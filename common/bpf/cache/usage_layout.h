// The memory by which an agent's workers and filters count the usage of ports (docs/internals/usage.md). Both are
// compiled with this file, so they agree on what the site is.
#pragma once

#include "common/bpf/cache/layout.h"
#include "common/model/usage_counts.h"

// The filters have counters for each port in each lane, and a CPU uses the lane of its number.
enum { USAGE_PORTS = 1024, USAGE_LANES = 16 };

enum { SITE_PREFIXES = 128, SITE_SLOTS = 8192, SITE_PROBES = 16 };
enum site_share : uint8_t { SITE_HAS_NONE, SITE_HAS_SOME, SITE_HAS_ALL };

// The addresses of the site. All others belong to the Internet. Each array of two has IPv4 first.
struct site_table {
	enum site_share first_bytes[2][256]; // how many of the addresses that begin with this byte belong to the site
	uint32_t n_prefixes[2];
	struct cache_prefix prefixes[2][SITE_PREFIXES];
	uint64_t slots[SITE_SLOTS]; // the site_hash of each single address outside the prefixes. 0: the slot is free
};

struct usage_control_block {
	uint64_t filters_id; // random
	struct site_table site;
};

// The report of an answer to CACHE_USAGE_FORMAT. The request has only the filters_id.
struct usage_report {
	uint64_t filters_id;
	struct usage_counts counts;
};

static_assert(sizeof(struct usage_report) <= sizeof(struct cache_report), "it takes the place of a report");

static inline uint64_t site_hash(const uint64_t addr[2])
{
	return cache_mix(cache_absorb(0, addr[0]), addr[1]) | 1;
}

static inline uint32_t site_slot_of(uint64_t hash, uint32_t probe)
{
	return ((uint32_t)(hash >> 51) + probe * ((uint32_t)(hash >> 38) | 1)) % SITE_SLOTS;
}

static inline bool site_table_search(const struct site_table *t, const uint64_t addr[2], uint32_t is_ip6)
{
	for (uint32_t i = 0; i < SITE_PREFIXES && i < t->n_prefixes[is_ip6]; i++) {
		const struct cache_prefix *p = &t->prefixes[is_ip6][i];
		if ((((addr[0] & p->mask[0]) ^ p->addr[0]) | ((addr[1] & p->mask[1]) ^ p->addr[1])) == 0)
			return true;
	}
	const uint64_t hash = site_hash(addr);
	for (uint32_t probe = 0; probe < SITE_PROBES; probe++) {
		const uint64_t found = t->slots[site_slot_of(hash, probe)];
		if (found == hash || found == 0)
			return found != 0;
	}
	return false;
}

// Returns the zone of an address, which is mapped if it is IPv4. Its first byte decides for most addresses.
static inline enum usage_zone site_table_zone_of(const struct site_table *t, const uint64_t addr[2], uint32_t is_ip6)
{
	const enum site_share share = t->first_bytes[is_ip6][cache_first_byte(addr, is_ip6)];
	if (share == SITE_HAS_SOME)
		return site_table_search(t, addr, is_ip6) ? USAGE_SITE : USAGE_INTERNET;
	return share == SITE_HAS_ALL ? USAGE_SITE : USAGE_INTERNET;
}
