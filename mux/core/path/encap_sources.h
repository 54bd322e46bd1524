// Spreads encapsulated packets over the mux's outer sources (common/model/encap_sources.h), so that the fabric and the hosts' cards
// see many flows and not one.
//
// The scalar path writes all that goes to a DIP with the mux's own address first. This stage comes last, and replaces it: by
// the addresses and ports of the packet inside, so that packets of a connection stay in order. Fragments have no ports and go by addresses.
// Probes, and what the mux says itself, keep its own address.
// Cost: only one test a burst while there are no such sources. Threads: the worker.
#pragma once

#include "common/base/crc32c.h"
#include "common/model/encap_sources.h"
#include "mux/core/path/pipeline.h"

// Sets up the outer sources from their prefixes. `own_address` is the IPv4 source that packets have before they are
// spread, and `ttl` is the TTL that they have afterwards.
void encap_sources_init(struct encap_sources *s, const struct ip_prefix *prefixes, uint32_t n, be32 own_address,
                        uint8_t ttl);

// Replaces the outer source of an encapsulated frame with the one that its inner packet hashes to. Leaves other frames
// unchanged.
void encap_sources_spread(const struct encap_sources *s, const struct mux_frame *f);

// Replaces the mux's own address in an outer header with its i-th source. It must have sources of that family.
void encap_sources_set(const struct encap_sources *s, uint8_t *outer, uint32_t i);

// Returns the CRC of the inner packet's IPv4 addresses. That CRC, with the ports if there are any, chooses the source.
static inline uint32_t encap_sources_hash_addrs4(be32 src, be32 dst)
{
	return crc32c_add64(0, src | (uint64_t)dst << 32);
}

// Returns the CRC of the addresses in an inner IPv6 header.
static inline uint32_t encap_sources_hash6(const uint8_t *inner)
{
	uint32_t hash = 0;
	for (uint32_t i = 8; i < IP6_BYTES; i += 8)
		hash = crc32c_add64(hash, load64(inner + i));
	return hash;
}

// Adds the inner packet's ports to the CRC of its addresses.
static inline uint32_t encap_sources_hash_ports(uint32_t hash, uint32_t ports)
{
	return crc32c_add64(hash, ports);
}

// Counts and consumes an ICMP error to one of the outer sources, which means that a router or host has rejected an
// encapsulated packet. Returns false for any other packet.
bool encap_sources_take_error(struct mux_worker *w, struct mux_frame *f, const struct parsed *p);
