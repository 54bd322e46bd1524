// Spreads encapsulated packets over the mux's outer sources (common/model/encap_sources.h), so that the fabric and the hosts' cards
// see many flows and not one.
//
// The scalar path writes all that goes to a DIP with the mux's own address first. This stage comes last, and replaces it: by
// the addresses and ports of the packet inside, so that packets of a connection stay in order. Fragments have no ports and go by addresses.
// Probes, and what the mux says itself, keep its own address.
// Cost: nothing but a question a burst while there are no such sources. Threads: the worker.
#pragma once

#include "common/base/crc32c.h"
#include "common/model/encap_sources.h"
#include "mux/core/path/pipeline.h"

// From the prefixes and the address of IPv4 that packets have until then.
void encap_sources_init(struct encap_sources *s, const struct ip_prefix *prefixes, uint32_t n, be32 own_address);

void encap_sources_spread(const struct encap_sources *s, const struct mux_frame *f);

// Replaces the mux's own address in an outer header with its i-th source. It must have sources of that family.
void encap_sources_set(const struct encap_sources *s, uint8_t *outer, uint32_t i);

// A CRC of the inner packet's addresses, and of its ports where it has any, chooses the source.
static inline uint32_t encap_sources_hash_addrs4(be32 src, be32 dst)
{
	return crc32c_add64(0, src | (uint64_t)dst << 32);
}

static inline uint32_t encap_sources_hash6(const uint8_t *inner)
{
	uint32_t hash = 0;
	for (uint32_t i = 8; i < IP6_BYTES; i += 8)
		hash = crc32c_add64(hash, load64(inner + i));
	return hash;
}

static inline uint32_t encap_sources_hash_ports(uint32_t hash, uint32_t ports)
{
	return crc32c_add64(hash, ports);
}

// Is it an ICMP error to one of these addresses? Then a router or host did not take what the mux has encapsulated: it is counted.
bool encap_sources_take_error(struct mux_worker *w, struct mux_frame *f, const struct parsed *p);
