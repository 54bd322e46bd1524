// Consecutive addresses of one family. Fuzz target: tests/fuzz/pool_text.
#pragma once

#include "common/model/ip_addr.h"

#define ADDR_COUNT_MAX (1ull << 53) // counts end here, where every reader of JSON is still exact
#define ADDR_RANGE_TEXT_BYTES (2 * IP_ADDR_TEXT_BYTES)

struct addr_range {
	struct ip_addr first;
	struct ip_addr last;
};

// Parses "192.0.2.240/28", "192.0.2.10-192.0.2.19" or "192.0.2.7", or returns ERR_INVALID. A prefix loses an end that
// is special on a segment: .0, .255, and IPv6's subnet-router anycast address (RFC 4291 section 2.6.1).
NODISCARD int addr_range_parse(const char *text, struct addr_range *ret_range, struct error *err);

// Writes the range as "A-B", or as "A" for a single address. Returns `buf`.
const char *addr_range_format(const struct addr_range *r, char buf[ADDR_RANGE_TEXT_BYTES]);
#define ADDR_RANGE_TEXT(r) addr_range_format(r, (char[ADDR_RANGE_TEXT_BYTES]){})

// Returns ERR_INVALID if the range descends, mixes the families, or has an address that no service can have.
NODISCARD int addr_range_check(const struct addr_range *r, struct error *err);

// Returns the range of all addresses of the prefix, including the first and the last.
struct addr_range addr_range_of_prefix(const struct ip_prefix *prefix);
// Returns the number of addresses in the range, capped at ADDR_COUNT_MAX.
uint64_t addr_range_size(const struct addr_range *r);

// Returns the n-th address after the range's first one. It may lie beyond the last.
struct ip_addr addr_range_at(const struct addr_range *r, uint64_t n);

static inline bool addr_range_overlaps(const struct addr_range *a, const struct addr_range *b)
{
	return ip_addr_compare(&a->first, &b->last) <= 0 && ip_addr_compare(&b->first, &a->last) <= 0;
}
