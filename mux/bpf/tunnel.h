// Chooses the outer source of a tunnel. It is the twin of mux/core/path/encap_sources.c.
#pragma once

#include "mux/bpf/choice.h"

// Returns the parity of 64 bits. The product adds up the parities of all nibbles.
static __always_inline __u32 parity_of(__u64 bits)
{
	const __u64 nibbles = 0x1111111111111111ull;
	bits ^= bits >> 1;
	bits ^= bits >> 2;
	return (bits & nibbles) * nibbles >> 60 & 1;
}

static __always_inline __u32 hash_for_source(const struct cache_sources *s, const struct cache_key *k, bool is_ip6)
{
	const uint64_t(*masks)[CACHE_KEY_WORDS] = k->ports != 0 ? s->masks[1] : s->masks[0];
	__u32 hash = 0;
#pragma unroll
	for (int bit = 0; bit < CACHE_SOURCE_BITS; bit++) {
		const uint64_t *m = masks[bit];
		__u64 bits = (k->src[1] & m[1]) ^ (k->dst[1] & m[3]) ^ (k->ports & m[4]);
		if (is_ip6)
			bits ^= (k->src[0] & m[0]) ^ (k->dst[0] & m[2]);
		hash |= parity_of(bits) << bit;
		OPAQUE(hash); // one bit at a time needs fewer registers
	}
	return hash;
}

// Writes the outer source and the TTL of a flow's tunnel to `t`. Returns false if the source is the machine's address.
SUBPROGRAM int choose_source(const struct cache_key *key, __u32 is_ip6, struct tunnel *t)
{
	const struct cache_control *control = find_control_block();
	if (key == nullptr || t == nullptr || control == nullptr)
		return false;
	const struct cache_sources *s = is_ip6 ? &control->sources[1] : &control->sources[0];
	const struct shared_addr client = addr_of_words(key->src);
	const __u64 n = s->n;
	if (n == 0 || is_own(&client)) { // encap_sources_spread keeps an outer source that equals the inner one
		t->from = of_family(settings.own, is_ip6);
		t->source_number = 0;
		t->ttl = ENCAP_TTL;
		return false;
	}
	const __u32 hash = is_ip6 ? hash_for_source(s, key, true) : hash_for_source(s, key, false);
	const __u64 choice = hash & (n - 1);
	const __u64 words[2] = { s->first[0], s->first[1] | choice << 56 };
	__builtin_memcpy(&t->from, words, sizeof words);
	t->source_number = choice + 1;
	t->ttl = s->ttl;
	return true;
}

// Returns true if the filter may encapsulate a large frame that needs this mark.
// The segments of a large frame count their Identifications up, and so lose a mark over IPv4. That only delays a search
// until the client repeats a segment, and a pin then ends it. A request for a pin must not get lost, though.
static __always_inline bool can_mark_large_frame(const struct packet *p, __u32 mark)
{
	if (mark == 0 || p->is_ip6)
		return true;
	return settings.n_pin_sets != 0 && (mark & ENCAP_PASSED_PIN) == 0;
}
