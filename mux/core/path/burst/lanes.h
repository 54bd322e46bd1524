// The stages of the burst path that handle eight packets at a time. lanes_source.h is compiled once for each instruction set.
#pragma once

#include "mux/core/path/burst/burst.h"
#include "mux/core/path/pipeline.h"

struct lanes {
	// Reads and checks the Ethernet and IP headers, and sets `plain`, `ip6` and `rx_bytes`. The caller then adds what lies further back
	// in IPv6 frames: addresses, ports and l4_checks. No load goes beyond a frame.
	void (*parse)(struct burst *b, uint64_t mac48);

	// Removes frames with a bad TCP or UDP header from `plain`, makes keys and line_words, and sets `listed`.
	void (*key)(struct burst *b, const struct mux_tables *t);

	// As flow_hash_words.
	void (*hash)(struct burst *b, uint64_t seed);

	// Puts the client's hash into bucket_hashes for one set, and into hashes_low for the other.
	void (*hash_clients)(struct burst *b, uint64_t seed, uint32_t for_bucket, uint32_t for_gateway);

	// Make outer headers. They return the frames whose tunnel destination is of that family, and that fit the MTU.
	// The bits of source_hashes under source_mask go into the last byte of the source.
	uint32_t (*encap4)(struct burst *b, uint32_t mtu, be32 source, uint32_t source_mask, uint32_t ttl);
	uint32_t (*encap6)(struct burst *b, uint32_t mtu, uint32_t ttl);
};

extern const struct lanes lanes_avx2;
extern const struct lanes lanes_avx512;

// Compares each stage with the scalar functions on some thousand frames. Fails with ERR_INVALID if they differ, or with
// ERR_NO_MEMORY.
NODISCARD int lanes_check(const struct lanes *lanes);

static inline const struct lanes *lanes_of(enum mux_vectors vectors)
{
	return vectors == MUX_VECTORS_AVX512 ? &lanes_avx512 : &lanes_avx2;
}
