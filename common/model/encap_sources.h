// The outer source addresses that a mux has beside its own: a small prefix of each address family.
//
// The fabric and the hosts' NICs choose paths and queues by the outer header. With one source, all that a mux sends to
// a DIP is one flow to them; with more, connections are spread. A mux lists its prefixes in its NodeInfo, and agents
// accept all of their addresses.
#pragma once

#include "common/model/ip_addr.h"

#define ENCAP_PREFIXES_MAX 2 // one of each family
#define ENCAP_SOURCES_MAX 16 // addresses of a prefix that count: the first ones

// Returns the number of source addresses that the prefix provides: a power of two, at most ENCAP_SOURCES_MAX.
static inline uint32_t encap_sources_count(const struct ip_prefix *p)
{
	const uint32_t width = ip_addr_is_v4(&p->addr) ? 32 : 128;
	const uint32_t free_bits = p->bits < width ? width - p->bits : 0;
	return free_bits < 4 ? 1u << free_bits : ENCAP_SOURCES_MAX;
}

static inline struct ip_addr encap_source_at(const struct ip_prefix *p, uint32_t i)
{
	struct ip_addr a = p->addr;
	a.bytes[15] = (uint8_t)((a.bytes[15] & ~(encap_sources_count(p) - 1)) | i);
	return a;
}
