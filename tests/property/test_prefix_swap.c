// Random packets of both families under random prefix maps. The model builds each packet twice, once with each set of
// addresses, and computes every checksum in full. The swap must turn either one into the other.
#include <string.h>

#include "common/packet/prefix_swap.h"
#include "tests/support/suite.h"

enum { N_ROUNDS = 60000, PAYLOAD_MAX = 120, FRAME_BYTES = 512, NO_CHECKSUM = -1 };

struct address {
	uint8_t sides[2][16]; // before the swap and after it, as the wire has them
	bool is_swapped;
};

struct world {
	unsigned seed;
	bool is_ip6;
	uint32_t n_pairs;
	uint32_t bits[PREFIX_SWAP_PAIRS_MAX];
	uint8_t prefixes[PREFIX_SWAP_PAIRS_MAX][2][16];
	struct prefix_swap swaps[2]; // from this side to the other
};

enum piece { WHOLE, FIRST_FRAGMENT, LATER_FRAGMENT };

struct recipe {
	struct address src, dst;
	uint8_t protocol;
	enum piece piece;
	bool has_options;
	bool lacks_checksum; // of UDP
	uint32_t n_payload;
	uint8_t payload[PAYLOAD_MAX];
};

static unsigned pick(struct world *w, unsigned n)
{
	return (unsigned)rand_r(&w->seed) % n;
}

static void fill(struct world *w, uint8_t *bytes, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		bytes[i] = (uint8_t)pick(w, 256);
}

static void copy_bits(uint8_t *to, const uint8_t *from, uint32_t n_bits)
{
	for (uint32_t i = 0; i < n_bits; i++) {
		const uint8_t bit = (uint8_t)(0x80 >> i % 8);
		to[i / 8] = (uint8_t)((to[i / 8] & ~bit) | (from[i / 8] & bit));
	}
}

static void add_pair(struct world *w, uint32_t i, int side)
{
	uint8_t addrs[2][16] = { { [10] = 0xff, 0xff }, { [10] = 0xff, 0xff } };
	for (int k = 0; k < 2; k++)
		memcpy(addrs[k] + (w->is_ip6 ? 0 : 12), w->prefixes[i][k], w->is_ip6 ? 16 : 4);
	prefix_swap_add(&w->swaps[side], addrs[side], addrs[!side], w->bits[i]);
}

// The first byte keeps the prefixes apart from each other, and from the addresses outside them.
static void make_world(struct world *w)
{
	*w = (struct world){ .seed = w->seed };
	w->is_ip6 = pick(w, 2) == 1;
	w->n_pairs = 1 + pick(w, PREFIX_SWAP_PAIRS_MAX);
	for (uint32_t i = 0; i < w->n_pairs; i++) {
		w->bits[i] = 8 + pick(w, w->is_ip6 ? 57 : 25);
		fill(w, (uint8_t *)w->prefixes[i], sizeof w->prefixes[i]);
		w->prefixes[i][0][0] = (uint8_t)(10 + i);
		w->prefixes[i][1][0] = (uint8_t)(200 - i);
		add_pair(w, i, 0);
		add_pair(w, i, 1);
	}
}

static struct address make_address(struct world *w)
{
	struct address a = { .is_swapped = pick(w, 3) != 0 };
	const uint32_t i = pick(w, w->n_pairs);
	fill(w, a.sides[0], 16);
	a.sides[0][0] = 100;
	memcpy(a.sides[1], a.sides[0], 16);
	for (int side = 0; a.is_swapped && side < 2; side++)
		copy_bits(a.sides[side], w->prefixes[i][side], w->bits[i]);
	return a;
}

static bool is_extension(uint8_t protocol)
{
	return protocol == 0 || protocol == 43 || protocol == 44 || protocol == 60;
}

static struct recipe make_recipe(struct world *w)
{
	static const uint8_t usual[] = { 6, 6, 6, 17, 17, 17, 1, 58, 33, 136, 89, 103, 112, 135, 139, 4, 41, 132 };
	struct recipe r = { .src = make_address(w) };
	r.dst = make_address(w);
	do
		r.protocol = pick(w, 4) == 0 ? (uint8_t)pick(w, 256) : usual[pick(w, sizeof usual)];
	while (w->is_ip6 && is_extension(r.protocol));
	r.piece = pick(w, 3) == 0 ? (enum piece)pick(w, 3) : WHOLE;
	r.has_options = pick(w, 5) == 0;
	r.lacks_checksum = r.protocol == IP_PROTO_UDP && pick(w, 4) == 0;
	r.n_payload = 20 + pick(w, PAYLOAD_MAX - 20);
	fill(w, r.payload, r.n_payload);
	if (ip_protocol_is_icmp(r.protocol))
		r.payload[0] = w->is_ip6 ? ICMP6_ECHO : ICMP_ECHO;
	return r;
}

// Where the protocol has a checksum with a pseudo-header.
static int checksum_at(uint8_t protocol, bool is_ip6)
{
	static const int8_t both[256] = { [6] = 16, [17] = 6, [33] = 6, [136] = 6, [139] = 4 };
	static const int8_t only6[256] = { [58] = 2, [89] = 12, [103] = 2, [112] = 6, [135] = 4 };
	if (both[protocol] != 0)
		return both[protocol];
	return is_ip6 && only6[protocol] != 0 ? only6[protocol] : NO_CHECKSUM;
}

static uint32_t write_ip4(const struct recipe *r, int side, uint8_t *ip)
{
	static const uint16_t fragment[] = { IP4_DONT_FRAGMENT, IP4_MORE_FRAGMENTS, 185 };
	const uint32_t n = r->has_options ? 28 : 20;
	memset(ip, 1, n);
	*(struct ip4_header *)ip = (struct ip4_header){ .version_ihl = (uint8_t)(0x40 | n / 4),
		                                            .total_length = be16_from((uint16_t)(n + r->n_payload)),
		                                            .fragment = be16_from(fragment[r->piece]),
		                                            .ttl = 64,
		                                            .protocol = r->protocol,
		                                            .src = load32(r->src.sides[side]),
		                                            .dst = load32(r->dst.sides[side]) };
	store16(ip + 10, checksum_compute(ip, n));
	return n;
}

static uint32_t write_ip6(const struct recipe *r, int side, uint8_t *ip)
{
	uint32_t n = IP6_BYTES;
	uint8_t *next_header = ip + 6;
	memset(ip, 0, IP6_BYTES + 16);
	ip[0] = 0x60;
	memcpy(ip + 8, r->src.sides[side], 16);
	memcpy(ip + 24, r->dst.sides[side], 16);
	if (r->has_options) {
		*next_header = IP_PROTO_DESTINATION;
		next_header = ip + n;
		n += 8;
	}
	if (r->piece != WHOLE) {
		*next_header = IP_PROTO_FRAGMENT;
		next_header = ip + n;
		store16(ip + n + 2, be16_from(r->piece == FIRST_FRAGMENT ? IP6_MORE_FRAGMENTS : 1480));
		n += 8;
	}
	*next_header = r->protocol;
	store16(ip + 4, be16_from((uint16_t)(n - IP6_BYTES + r->n_payload)));
	return n;
}

static uint32_t write_packet(const struct world *w, const struct recipe *r, int side, uint8_t *ip)
{
	const uint32_t l4_off = w->is_ip6 ? write_ip6(r, side, ip) : write_ip4(r, side, ip);
	const bool is_icmp4 = !w->is_ip6 && r->protocol == IP_PROTO_ICMP;
	const int at = is_icmp4 ? 2 : checksum_at(r->protocol, w->is_ip6);
	uint8_t *l4 = ip + l4_off;
	memcpy(l4, r->payload, r->n_payload);
	if (r->piece == LATER_FRAGMENT || at == NO_CHECKSUM)
		return l4_off + r->n_payload;
	uint32_t sum = be16_from(r->protocol) + (uint32_t)be16_from((uint16_t)r->n_payload);
	sum = w->is_ip6 ? checksum_add(ip + 8, 32, sum) : checksum_add(ip + 12, 8, sum);
	store16(l4 + at, 0);
	be16 checksum = (be16)~checksum_fold(checksum_add(l4, r->n_payload, is_icmp4 ? 0 : sum));
	if (checksum == 0 && (r->protocol == IP_PROTO_UDP || r->protocol == IP_PROTO_UDPLITE))
		checksum = 0xffff;
	store16(l4 + at, r->lacks_checksum ? 0 : checksum);
	return l4_off + r->n_payload;
}

static uint32_t bits_of(const struct recipe *r)
{
	return (r->src.is_swapped ? SWAPPED_SOURCE : 0) | (r->dst.is_swapped ? SWAPPED_DESTINATION : 0);
}

// recipes[side] describes the packet on that side. Padding follows it, and must stay as it is.
static void check_both_ways(struct world *w, const struct recipe recipes[2], uint32_t want)
{
	uint8_t frames[2][FRAME_BYTES];
	uint32_t n = pick(w, 4) == 0 ? pick(w, 30) : 0;
	fill(w, frames[0], FRAME_BYTES);
	store16(frames[0] + 12, be16_from(w->is_ip6 ? ETHER_IP6 : ETHER_IP4));
	memcpy(frames[1], frames[0], FRAME_BYTES);
	n += ETH_BYTES + write_packet(w, &recipes[0], 0, frames[0] + ETH_BYTES);
	(void)write_packet(w, &recipes[1], 1, frames[1] + ETH_BYTES);
	for (int side = 0; side < 2; side++) {
		uint8_t frame[FRAME_BYTES];
		memcpy(frame, frames[side], FRAME_BYTES);
		ck_assert_uint_eq(prefix_swap_frame(&w->swaps[side], frame, n), want);
		ck_assert_msg(memcmp(frame, frames[!side], FRAME_BYTES) == 0, "protocol %u, IPv6 %d, piece %d, from side %d",
		              recipes[0].protocol, w->is_ip6, recipes[0].piece, side);
	}
}

START_TEST(a_swapped_packet_equals_one_that_was_built_with_the_other_addresses)
{
	struct world w = { .seed = test_seed() };
	for (uint32_t i = 0; i < N_ROUNDS; i++) {
		make_world(&w);
		const struct recipe r = make_recipe(&w);
		check_both_ways(&w, (struct recipe[]){ r, r }, bits_of(&r));
	}
}
END_TEST

START_TEST(an_error_has_its_quote_swapped_wherever_that_was_cut)
{
	struct world w = { .seed = test_seed() };
	for (uint32_t i = 0; i < N_ROUNDS; i++) {
		make_world(&w);
		const struct recipe quoted = make_recipe(&w);
		struct recipe errors[2] = { make_recipe(&w) };
		errors[0].protocol = w.is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP;
		errors[0].payload[0] = w.is_ip6 ? ICMP6_PACKET_TOO_BIG : ICMP_TIME_EXCEEDED;
		errors[0].piece = (enum piece)pick(&w, 2);
		errors[0].lacks_checksum = false;
		const uint32_t least = w.is_ip6 ? IP6_BYTES : IP4_BYTES;
		const uint32_t n_quoted = least + 2 * pick(&w, (PAYLOAD_MAX - 8 - least) / 2);
		errors[1] = errors[0];
		for (int side = 0; side < 2; side++) {
			uint8_t packet[FRAME_BYTES];
			const uint32_t n = write_packet(&w, &quoted, side, packet);
			errors[side].n_payload = 8 + (n < n_quoted ? n : n_quoted);
			memcpy(errors[side].payload + 8, packet, errors[side].n_payload - 8);
		}
		check_both_ways(&w, errors, bits_of(&errors[0]) | SWAP_HAS_QUOTE | bits_of(&quoted) * SWAPPED_QUOTED_SOURCE);
	}
}
END_TEST

// Random packets hardly ever have the checksums 0 and 0xffff.
START_TEST(every_udp_checksum_comes_back_and_none_appears_or_disappears)
{
	struct world w = { .seed = test_seed() };
	make_world(&w);
	struct recipe r = make_recipe(&w);
	while (bits_of(&r) == 0 || r.protocol != IP_PROTO_UDP || r.piece != WHOLE)
		r = make_recipe(&w);
	uint8_t frame[FRAME_BYTES];
	store16(frame + 12, be16_from(w.is_ip6 ? ETHER_IP6 : ETHER_IP4));
	const uint32_t n = ETH_BYTES + write_packet(&w, &r, 0, frame + ETH_BYTES);
	uint8_t *field = frame + n - r.n_payload + 6;
	for (uint32_t checksum = 0; checksum <= UINT16_MAX; checksum++) {
		store16(field, (uint16_t)checksum);
		(void)prefix_swap_frame(&w.swaps[0], frame, n);
		ck_assert_int_eq(load16(field) == 0, checksum == 0);
		(void)prefix_swap_frame(&w.swaps[1], frame, n);
		ck_assert_uint_eq(load16(field), checksum);
	}
}
END_TEST

START_TEST(a_single_address_is_swapped_like_a_packets)
{
	struct world w = { .seed = test_seed() };
	for (uint32_t i = 0; i < 1000; i++) {
		make_world(&w);
		const struct address a = make_address(&w);
		const uint32_t n = w.is_ip6 ? 16 : 4;
		uint8_t addr[16] = { [10] = 0xff, 0xff };
		memcpy(addr + 16 - n, a.sides[0], n);
		ck_assert_int_eq(prefix_swap_address(&w.swaps[0], addr), a.is_swapped);
		ck_assert_mem_eq(addr + 16 - n, a.sides[1], n);
	}
}
END_TEST

SUITE_MAIN("property-prefix-swap", a_swapped_packet_equals_one_that_was_built_with_the_other_addresses,
           an_error_has_its_quote_swapped_wherever_that_was_cut,
           every_udp_checksum_comes_back_and_none_appears_or_disappears, a_single_address_is_swapped_like_a_packets)
