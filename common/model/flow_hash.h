// The hash that all muxes share (paper section 3.3.2): a pure function of the 5-tuple and the cluster's seed.
//
// The bucket of a flow is flow_bucket(flow_hash_v4(...), table size). With client affinity it is that of its client: of the same
// addresses with ports and protocol 0. The function is part of the protocol between programs: it changes only while no connection
// depends on it.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/bytes.h"
#include "common/base/hash.h"

// Of the 5-tuple as two words: source << 32 | destination, and protocol << 32 | source port << 16 | destination port.
static inline uint64_t flow_hash_words(uint64_t addrs, uint64_t rest, uint64_t seed)
{
	return hash_mix64(hash_mix64(addrs ^ seed) ^ rest);
}

// Ports are 0 for protocols that have none. Addresses and ports as the wire has them.
static inline uint64_t flow_hash_v4(be32 src, be32 dst, be16 src_port, be16 dst_port, uint8_t protocol, uint64_t seed)
{
	uint64_t addrs = ((uint64_t)src << 32) | dst;
	uint64_t rest = ((uint64_t)protocol << 32) | ((uint64_t)src_port << 16) | dst_port;
	return flow_hash_words(addrs, rest, seed);
}

// Multiplies and folds: every bit of both words reaches every bit of the result.
static inline uint64_t flow_hash_fold(uint64_t a, uint64_t b)
{
#ifdef __bpf__ // BPF has no product of 128 bits, so its upper half comes from four of 64
	uint64_t lower = (a >> 32) * (uint32_t)b + ((uint64_t)(uint32_t)a * (uint32_t)b >> 32);
	__asm__("" : "+r"(lower)); // or clang recognises the wide product, and calls a library for it
	const uint64_t middle = (b >> 32) * (uint32_t)a + (uint32_t)lower;
	return a * b ^ ((a >> 32) * (b >> 32) + (lower >> 32) + (middle >> 32));
#else
	unsigned __int128 product = (unsigned __int128)a * b;
	return (uint64_t)product ^ (uint64_t)(product >> 64);
#endif
}

struct flow_hash_key {
	uint64_t seed;
	uint64_t of_identifier; // masks the lower half of a client's IPv6 address
};

// The halves of a client's address are multiplied. Whoever knows the mask of one can make that factor 0, and all his prefixes meet in one
// bucket. So the mask is a secret, unless `security.ip6_hash` is `plain` (store_has_keyed_hash6).
static inline struct flow_hash_key flow_hash_key_of(uint64_t seed, bool is_keyed)
{
	const uint64_t public_mask = 0xa0761d6478bd642fULL;
	return (struct flow_hash_key){ seed, is_keyed ? hash_mix64(seed ^ public_mask) : public_mask };
}

// Four words of addresses as one. `src` and `dst` are 16 bytes each.
static inline uint64_t flow_hash_addrs6(const uint8_t *src, const uint8_t *dst, const struct flow_hash_key *key)
{
	uint64_t from = flow_hash_fold(load64(src) ^ key->seed, load64(src + 8) ^ key->of_identifier);
	uint64_t to =
		flow_hash_fold(load64(dst) ^ key->seed ^ 0xe7037ed1a0b428dbULL, load64(dst + 8) ^ 0x8ebc6af09c88c6e3ULL);
	return from ^ (to << 32 | to >> 32);
}

// The same as flow_hash_v4 over IPv6.
static inline uint64_t flow_hash_ip6(const uint8_t *src, const uint8_t *dst, be16 src_port, be16 dst_port,
                                     uint8_t protocol, const struct flow_hash_key *key)
{
	uint64_t rest = ((uint64_t)protocol << 32) | ((uint64_t)src_port << 16) | dst_port;
	return flow_hash_words(flow_hash_addrs6(src, dst, key), rest, key->seed);
}

// From the seed alone, in a cluster with the keyed hash.
static inline uint64_t flow_hash_v6(const uint8_t *src, const uint8_t *dst, be16 src_port, be16 dst_port,
                                    uint8_t protocol, uint64_t seed)
{
	const struct flow_hash_key key = flow_hash_key_of(seed, true);
	return flow_hash_ip6(src, dst, src_port, dst_port, protocol, &key);
}

static inline uint32_t flow_bucket(uint64_t hash, uint32_t n_slots)
{
	return hash_reduce(hash, n_slots);
}
