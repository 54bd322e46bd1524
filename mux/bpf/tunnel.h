// Puts a packet into the tunnel to its DIP. It is the twin of mux/core/path/encapsulate.c and encap_sources.c.
#pragma once

#include "common/bpf/addresses.h"
#include "mux/bpf/choice.h"

static __always_inline struct shared_addr choose_source(const struct visit *v, __u32 is_ip6)
{
	const struct cache_board *board = find_board();
	if (board == NULL)
		return of_family(settings.own, is_ip6);
	const struct cache_sources *s = is_ip6 ? &board->sources[1] : &board->sources[0];
	const __u64 n = s->n;
	if (n == 0)
		return of_family(settings.own, is_ip6);
	const struct shared_addr client = addr_of_words(v->key.src);
	if (is_own(&client)) // encap_sources_spread keeps an outer source that equals the inner one
		return client;
	__u32 choice = 0;
#pragma unroll
	for (int bit = 0; bit < CACHE_SOURCE_BITS; bit++) {
		const uint64_t *m = s->masks[bit];
		const __u64 bits = (v->key.src[0] & m[0]) ^ (v->key.src[1] & m[1]) ^ (v->key.dst[0] & m[2]) ^
		                   (v->key.dst[1] & m[3]) ^ (v->key.ports & m[4]);
		choice |= (__builtin_popcountll(bits) & 1) << bit;
	}
	struct shared_addr source = addr_of_words(s->first);
	source.words[3] |= bpf_htonl(choice & (n - 1));
	return source;
}

// The segments of a large frame count their Identifications up, and so lose a mark over IPv4. That only delays a search
// until the client repeats a segment, and a pin then ends it. A request for a pin must not get lost, though.
static __always_inline bool can_mark(const struct __sk_buff *skb, const struct packet *p, __u32 mark)
{
	if (mark == 0)
		return true;
	if (skb->gso_size == 0 || p->is_ip6)
		return true;
	return settings.n_pin_sets != 0 && (mark & ENCAP_PASSED_PIN) == 0;
}

static __always_inline void write_outer6(struct __sk_buff *skb, const struct visit *v, struct shared_addr from,
                                         struct shared_addr to, __u32 mark)
{
	_Alignas(8) __u8 outer[ENCAP6_BYTES];
	encap_write_ip6(outer, (const __u8 *)&from, (const __u8 *)&to, v->total, true, ip6_begin(v->tos, mark));
	bpf_skb_store_bytes(skb, ETH_BYTES, outer, sizeof outer, BPF_F_RECOMPUTE_CSUM);
}

static __always_inline void write_outer4(struct __sk_buff *skb, const struct visit *v, __be32 from, __be32 to,
                                         __u32 mark)
{
	_Alignas(8) __u8 outer[ENCAP_BYTES];
	struct encap_template ends;
	if (skb->gso_size != 0)
		mark = ENCAP_COUNTED;
	encap_template_init(&ends, from, to);
	encap_write_ip4(outer, &ends, ip4_begin(v->tos, v->total), mark);
	bpf_skb_store_bytes(skb, ETH_BYTES, outer, sizeof outer, 0);
}

SUBPROGRAM enum punt_reason put_outer(struct __sk_buff *skb, __u32 is_ip6, const struct visit *v, const struct way *way)
{
	if (v == NULL || way == NULL)
		return PUNT_KERNEL_ERROR;
	// The kernel must know of the tunnel in order to cut a frame or to fill in a checksum. It never forgets it, though.
	__u64 flags = TUNNEL_ROOM_FLAGS;
	if (skb->gso_size != 0 || !is_own(&way->to))
		flags |= is_ip6 ? BPF_F_ADJ_ROOM_ENCAP_L3_IPV6 : BPF_F_ADJ_ROOM_ENCAP_L3_IPV4;
	const int n_bytes = is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
	if (bpf_skb_adjust_room(skb, n_bytes, BPF_ADJ_ROOM_MAC, flags) != 0)
		return PUNT_KERNEL_ERROR;
	const struct shared_addr from = choose_source(v, is_ip6);
	if (is_ip6)
		write_outer6(skb, v, from, way->to, way->mark);
	else
		write_outer4(skb, v, from.words[3], way->to.words[3], way->mark);
	return PUNT_NONE;
}
