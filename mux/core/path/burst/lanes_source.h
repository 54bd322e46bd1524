// The stages of lanes.h. Only lanes_avx2.c and lanes_avx512.c include this file.
#pragma once

#include "common/packet/martian.h"
#include "mux/core/path/burst/eight.h"
#include "mux/core/path/burst/lanes.h"

enum {
	FRAME4_BYTES_MIN = ETH_BYTES + IP4_BYTES + 16, // the stages read so far, whatever the protocol
	FRAME6_BYTES_MIN = ETH_BYTES + IP6_BYTES + 16,
};

// ---- parse ----

static HOT_PATH i32x8 read_lengths(const struct mux_frame *f)
{
	u32x8 words[4];
	for (size_t k = 0; k < 4; k++)
		words[k] = (u32x8)_mm256_loadu2_m128i((const __m128i *)&f[k + 4], (const __m128i *)&f[k]);
	eight_transpose(words);
	return (i32x8)words[offsetof(struct mux_frame, len) / 4];
}

// Copies eight frames, with blank data for those that are missing or too short to read.
static HOT_PATH void pad_frames(const struct mux_frame *f, size_t n, struct mux_frame *ret_frames)
{
	static const uint8_t blank[FRAME4_BYTES_MIN];
#pragma GCC unroll 1
	for (size_t k = 0; k < 8; k++) {
		ret_frames[k].len = k < n ? f[k].len : 0;
		ret_frames[k].data = ret_frames[k].len >= FRAME4_BYTES_MIN ? f[k].data : (uint8_t *)blank;
	}
}

static HOT_PATH __m256i read_pair(const struct mux_frame *f, size_t offset)
{
	return _mm256_loadu2_m128i((const __m128i *)(f[4].data + offset), (const __m128i *)(f[0].data + offset));
}

// The 32 bytes of a frame that matter, by their offsets.
struct words {
	u32x8 mac; // 0 to 3
	u32x8 mac_type; // 4, 5, 12, 13
	u32x8 first; // 14 to 17
	u32x8 second; // 18 to 21
	u32x8 third; // 22, 23, and TCP's data offset over IPv4: 46, 47
	u32x8 src4;
	u32x8 dst4;
	u32x8 ports4;
};

static HOT_PATH struct words read_words(const struct mux_frame *f)
{
	u32x8 front[4];
	u32x8 back[4];
	for (size_t k = 0; k < 4; k++) {
		front[k] = (u32x8)_mm256_blend_epi16(read_pair(f + k, 6), read_pair(f + k, 0), 0x07);
		back[k] = (u32x8)_mm256_blend_epi16(read_pair(f + k, 22), _mm256_srli_si256(read_pair(f + k, 32), 12), 0x02);
	}
	eight_transpose(front);
	eight_transpose(back);
	return (struct words){ front[0], front[1], front[2], front[3], back[0], back[1], back[2], back[3] };
}

static HOT_PATH i32x8 is_to(const struct words *x, uint64_t mac48, uint16_t type)
{
	return (x->mac == (uint32_t)mac48) & (x->mac_type == ((uint32_t)(mac48 >> 32) | (uint32_t)be16_from(type) << 16));
}

static HOT_PATH uint32_t parse4(struct burst *b, size_t i, const struct words *x, i32x8 len, uint64_t mac48)
{
	const u32x8 l3_bytes = eight_swap_bytes(x->first) & 0xffff;
	const i32x8 network = (i32x8)(x->src4 & 0xff);
	const i32x8 is_martian = (network == 0) | (network == IP4_HOST_A_END + 1) | (network > IP4_HOST_B_END);
	const i32x8 is_to_handle = (x->dst4 & 0xff) == 0;
	const i32x8 is_cut_short = (i32x8)l3_bytes > len - ETH_BYTES;
	const i32x8 is_whole = (x->second & (uint32_t)be16_from(IP4_MORE_FRAGMENTS | IP4_OFFSET_MASK) << 16) == 0;
	eight_store(&b->first_words[i], x->first);
	eight_store(&b->l3_bytes[i], l3_bytes);
	eight_store(&b->l4_bytes[i], l3_bytes - IP4_BYTES);
	eight_store(&b->l4_checks[i], x->third >> 16 | 0xffff0000);
	eight_store(&b->protocols[i], x->third >> 8 & 0xff);
	eight_store(&b->ports[i], x->ports4);
	eight_store(&b->addrs_high[i], x->src4);
	eight_store(&b->addrs_low[i], x->dst4);
	eight_store(&b->vips[i], x->dst4);
	return eight_to_set(is_to(x, mac48, ETHER_IP4) & ((x->first & 0xff) == 0x45) & is_whole) &
	       ~eight_to_set(is_martian | is_to_handle | is_cut_short);
}

static HOT_PATH void store_where(uint32_t *at, i32x8 condition, u32x8 x)
{
	eight_store(at, eight_select(condition, x, eight_load(at)));
}

// Parses the IPv6 headers of eight frames, and returns the set of valid ones. It leaves out sources in ::/8, fe00::/8
// and ff00::/8, which may be martians, so that the scalar path decides.
static HOT_PATH uint32_t parse6(struct burst *b, size_t i, const struct words *x, i32x8 len, uint64_t mac48)
{
	const u32x8 l4_bytes = eight_swap_bytes(x->second) >> 16;
	const i32x8 network = (i32x8)(x->third & 0xff);
	const i32x8 is_ip6 = is_to(x, mac48, ETHER_IP6) & ((x->first & 0xf0) == 0x60);
	const i32x8 is_cut_short = ((i32x8)l4_bytes + IP6_BYTES > len - ETH_BYTES) | (len < FRAME6_BYTES_MIN);
	store_where(&b->l3_bytes[i], is_ip6, l4_bytes + IP6_BYTES);
	store_where(&b->l4_bytes[i], is_ip6, l4_bytes);
	store_where(&b->protocols[i], is_ip6, x->second >> 16 & 0xff);
	return eight_to_set(is_ip6) & ~eight_to_set(is_cut_short | (network == 0) | (network > 0xfd));
}

static void parse(struct burst *b, uint64_t mac48)
{
	const struct mux_frame *const frames = b->frames;
	const size_t n = b->n;
	u32x8 rx_bytes = {};
	uint32_t ip4 = 0;
	uint32_t ip6 = 0;
	for (size_t i = 0; i < n; i += 8) {
		struct mux_frame padded[8];
		const struct mux_frame *f = frames + i;
		i32x8 len = i + 8 <= n ? read_lengths(f) : (i32x8){ 0 };
		if (__builtin_expect(eight_to_set(len - FRAME4_BYTES_MIN) != 0, 0)) {
			pad_frames(f, n - i, padded);
			f = padded;
			len = read_lengths(f);
		}
		rx_bytes += (u32x8)len;
		const struct words x = read_words(f);
		const uint32_t found = parse4(b, i, &x, len, mac48);
		ip4 |= found << i;
		if (((found ^ 0xff) | ip6) != 0) // once a burst is mixed, this branch stays predictable
			ip6 |= parse6(b, i, &x, len, mac48) << i;
	}
	b->plain = ip4 | ip6;
	b->ip6 = ip6;
	b->rx_bytes = eight_sum(rx_bytes);
}

// ---- key ----

// Returns the set of the eight frames whose TCP or UDP header is valid, as parse_ip6_l4 checks it. A difference is
// negative where something is too short. Port 0 is left out, since the gate takes it for a later fragment.
static HOT_PATH uint32_t check_l4(const struct burst *b, size_t i)
{
	const u32x8 protocol = eight_load(&b->protocols[i]);
	const u32x8 check = eight_load(&b->l4_checks[i]);
	const i32x8 l4_bytes = (i32x8)eight_load(&b->l4_bytes[i]);
	const i32x8 tcp_bytes = (i32x8)(check << 24 >> 28 << 2);
	const i32x8 is_bad_tcp = (tcp_bytes - (int)sizeof(struct tcp_header)) | (l4_bytes - tcp_bytes);
	const i32x8 is_bad_udp = (l4_bytes - (int)sizeof(struct udp_header)) | (check >> 16 == 0);
	return eight_to_set(((protocol == IP_PROTO_TCP) & ~is_bad_tcp) | ((protocol == IP_PROTO_UDP) & ~is_bad_udp)) &
	       ~eight_to_set(eight_load(&b->ports[i]) >> 16 == 0);
}

// Returns the lanes whose destination port is in a bin that no endpoint uses. It uses single loads, because a gather is
// slower on Zen 3 and under Intel's microcode against Downfall.
static HOT_PATH i32x8 is_unlisted(const struct mux_tables *t, const uint32_t *ports)
{
	uint8_t __attribute__((vector_size(16))) is_listed = {};
	for (size_t k = 0; k < 8; k++)
		is_listed[k] = t->endpoint_ports[endpoint_port_bin(load16((const uint8_t *)&ports[k] + 2))];
	return (i32x8)_mm256_cvtepu8_epi32((__m128i)is_listed) == 0;
}

// Computes each frame's lookup key and line, as vip_key, vip_own_key and vip_line_at do.
static void key(struct burst *b, const struct mux_tables *t)
{
	const size_t n = b->n;
	const uint32_t line_shift = t->line_shift;
	uint32_t valid = 0;
	uint32_t unlisted = 0;
	for (size_t i = 0; i < n; i += 8) {
		const u32x8 vip = eight_load(&b->vips[i]);
		const u32x8 family = (u32x8)(vip << 24 == 0) & (uint32_t)(VIP_KEY_IP6 >> 32);
		const u32x8 service = eight_load(&b->ports[i]) >> 16 << 16 | eight_load(&b->protocols[i]);
		const i32x8 is_own = is_unlisted(t, &b->ports[i]);
		const struct u64x8 keys = { vip, eight_select(is_own, eight_of(VIP_KEY_OWN >> 32), service) | family };
		const u32x8 line =
			(eight_swap_bytes(keys.low) * VIP_LINE_ADDR_FACTOR + eight_swap_bytes(keys.high) * VIP_LINE_PORT_FACTOR) >>
			line_shift;
		valid |= check_l4(b, i) << i;
		unlisted |= eight_to_set(is_own) << i;
		eight_store64(&b->keys[i], keys);
		eight_store(&b->line_words[i], line * (uint32_t)(sizeof(struct vip_line) / 8));
	}
	b->plain &= valid;
	b->listed = b->plain & ~unlisted;
}

// ---- hash ----

// Returns x ^ (x >> 33) in each lane.
static HOT_PATH struct u64x8 shift_in(struct u64x8 x)
{
	return (struct u64x8){ x.low ^ x.high >> 1, x.high };
}

// Applies hash_mix64 to two vectors. It alternates between them, since one alone would wait for each of its
// multiplications.
static HOT_PATH void mix(struct u64x8 x[2])
{
	for (size_t k = 0; k < 2; k++)
		x[k] = eight_multiply(shift_in(x[k]), 0xff51afd7ed558ccdULL);
	for (size_t k = 0; k < 2; k++)
		x[k] = shift_in(eight_multiply(shift_in(x[k]), 0xc4ceb9fe1a85ec53ULL));
}

// Mixes the seed and the addresses of two groups of eight frames. The second group repeats the first one if the burst
// ends there.
static HOT_PATH void mix_addrs(const struct burst *b, const size_t at[2], uint64_t seed, struct u64x8 ret_x[2])
{
	for (size_t k = 0; k < 2; k++)
		ret_x[k] = (struct u64x8){ eight_load(&b->addrs_low[at[k]]) ^ (uint32_t)seed,
			                       eight_load(&b->addrs_high[at[k]]) ^ (uint32_t)(seed >> 32) };
	mix(ret_x);
}

static void hash(struct burst *b, uint64_t seed)
{
	for (size_t i = 0, n = b->n; i < n; i += 16) {
		const size_t at[2] = { i, i + 8 < n ? i + 8 : i };
		struct u64x8 x[2];
		mix_addrs(b, at, seed, x);
		for (size_t k = 0; k < 2; k++) {
			const u32x8 ports = eight_load(&b->ports[at[k]]);
			x[k].low ^= ports << 16 | ports >> 16;
			x[k].high ^= eight_load(&b->protocols[at[k]]);
		}
		mix(x);
		for (size_t k = 0; k < 2; k++) {
			eight_store(&b->hashes_low[at[k]], x[k].low);
			eight_store(&b->hashes_high[at[k]], x[k].high);
			eight_store(&b->bucket_hashes[at[k]], x[k].high);
		}
	}
	b->is_hashed = true;
}

static void hash_clients(struct burst *b, uint64_t seed, uint32_t for_bucket, uint32_t for_gateway)
{
	for (size_t i = 0, n = b->n; i < n; i += 16) {
		const size_t at[2] = { i, i + 8 < n ? i + 8 : i };
		struct u64x8 x[2];
		mix_addrs(b, at, seed, x);
		mix(x);
		for (size_t k = 0; k < 2; k++) {
			store_where(&b->bucket_hashes[at[k]], eight_from_set(for_bucket >> at[k]), x[k].high);
			store_where(&b->hashes_low[at[k]], eight_from_set(for_gateway >> at[k]), x[k].low);
		}
	}
}

// ---- encapsulate ----

// What an outer header takes from the packet inside.
struct inner {
	u32x8 tos;
	u32x8 protocol;
};

static HOT_PATH struct inner read_inner(const struct burst *b, size_t i)
{
	const u32x8 first = eight_swap_bytes(eight_load(&b->first_words[i]));
	const i32x8 is_ip6 = (i32x8)(first << 2); // the bit in which versions 4 and 6 differ
	return (struct inner){ eight_select(is_ip6, first << 4, first << 8) >> 24,
		                   eight_select(is_ip6, eight_of(IP_PROTO_IP6), eight_of(IP_PROTO_IPIP)) };
}

static HOT_PATH u32x8 add_halves(u32x8 x)
{
	return (x & 0xffff) + (x >> 16);
}

// Prepares outer IPv4 headers as encap_write_ip4 does. Returns the plain frames that have an IPv4 tunnel destination
// and fit the MTU.
static uint32_t encap4(struct burst *b, uint32_t mtu, be32 source, uint32_t source_mask, uint32_t ttl)
{
	const uint32_t flags = be16_from(IP4_DONT_FRAGMENT);
	uint32_t unsuitable = 0;
	for (size_t i = 0, n = b->n; i < n; i += 8) {
		const struct inner inner = read_inner(b, i);
		const u32x8 n_bytes = eight_load(&b->l3_bytes[i]) + ENCAP_BYTES;
		const u32x8 head = 0x45 | inner.tos << 8 | eight_swap_bytes(n_bytes);
		const u32x8 ttl_protocol = ttl | inner.protocol << 8;
		const u32x8 src = source | (eight_load(&b->source_hashes[i]) & source_mask) << 24;
		const u32x8 dst = eight_load(&b->ways[i]);
		const u32x8 sum = add_halves(head) + flags + ttl_protocol + add_halves(src) + add_halves(dst);
		u32x8 tail[4] = { eight_of(flags << 16), ttl_protocol | ~add_halves(add_halves(sum)) << 16, src, dst };
		unsuitable |= eight_to_set((dst << 24 == 0) | (i32x8)(mtu - n_bytes)) << i;
		eight_store(&b->heads4[i], head);
		eight_transpose(tail);
		for (size_t k = 0; k < 4; k++)
			_mm256_storeu2_m128i(&b->tails4[i + k + 4], &b->tails4[i + k], (__m256i)tail[k]);
	}
	return b->plain & ~unsuitable;
}

// Prepares outer IPv6 headers as encap_write_ip6 does. Returns the plain frames that have an IPv6 tunnel destination
// and fit the MTU.
static uint32_t encap6(struct burst *b, uint32_t mtu, uint32_t ttl)
{
	uint32_t unsuitable = 0;
	for (size_t i = 0, n = b->n; i < n; i += 8) {
		const struct inner inner = read_inner(b, i);
		const u32x8 n_bytes = eight_load(&b->l3_bytes[i]);
		const u32x8 way = eight_load(&b->ways[i]);
		unsuitable |= eight_to_set((way << 24 != 0) | (way == 0) | (i32x8)(mtu - ENCAP6_BYTES - n_bytes)) << i;
		eight_store64(&b->heads6[i], (struct u64x8){ eight_swap_bytes(0x60000000 | inner.tos << 20),
		                                             eight_swap_bytes(n_bytes << 16 | inner.protocol << 8 | ttl) });
	}
	return b->plain & ~unsuitable;
}
