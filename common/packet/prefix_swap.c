#include "common/packet/prefix_swap.h"

#include "common/base/check.h"
#include "common/packet/ip_layout.h"

#define MAPPED_IP4_OFF 12

static bool is_mapped_ip4(const uint8_t *addr)
{
	return load64(addr) == 0 && load32(addr + 8) == be32_from(0xffff);
}

void prefix_swap_add(struct prefix_swap *s, const uint8_t *from, const uint8_t *to, uint32_t n_bits)
{
	const bool is_ip6 = !is_mapped_ip4(from);
	CHECK(n_bits > 0 && n_bits <= (is_ip6 ? 64u : 32u) && is_mapped_ip4(from) == is_mapped_ip4(to));
	CHECK(s->pairs[is_ip6][PREFIX_SWAP_PAIRS_MAX - 1].mask == 0);
	struct prefix_pair *pair = s->pairs[is_ip6];
	while (pair->mask != 0)
		pair++;
	const uint64_t mask = __builtin_bswap64(UINT64_MAX << (64 - n_bits));
	const uint64_t old_word = (is_ip6 ? load64(from) : load32(from + MAPPED_IP4_OFF)) & mask;
	const uint64_t new_word = (is_ip6 ? load64(to) : load32(to + MAPPED_IP4_OFF)) & mask;
	*pair = (struct prefix_pair){
		.mask = mask,
		.from = old_word,
		.flip = old_word ^ new_word,
		.delta = checksum_delta(&old_word, &new_word, sizeof old_word),
	};
	if (pair != s->pairs[is_ip6])
		return;
	// Two IPv4 addresses share a word. Those of IPv6 have one each.
	const uint64_t times = is_ip6 ? 1 : (1ull << 32) + 1;
	s->twice[is_ip6] =
		(struct prefix_pair){ mask * times, old_word * times, pair->flip * times, checksum_fold(2u * pair->delta) };
}

bool prefix_swap_address(const struct prefix_swap *s, uint8_t *addr)
{
	const bool is_ip6 = !is_mapped_ip4(addr);
	uint32_t sum = 0;
	return prefix_swap_bytes(s, addr + (is_ip6 ? 0 : MAPPED_IP4_OFF), is_ip6, &sum);
}

static uint32_t swap_headers(const struct prefix_swap *s, const struct ip_layout *l, uint8_t *packet, uint32_t n_bytes)
{
	uint16_t delta;
	const uint32_t swapped = prefix_swap_header(s, packet, l->is_ip6, &delta);
	if (!l->is_ip6)
		store16(packet + 10, checksum_apply(load16(packet + 10), delta));
	ip_layout_update_l4(l, packet, n_bytes, delta);
	return swapped;
}

// The error's checksum covers the quoted packet, in which only the headers change.
static uint32_t swap_quote(const struct prefix_swap *s, uint8_t *icmp, uint8_t *quote, uint32_t n_bytes)
{
	const struct ip_layout l = ip_layout_read(quote, n_bytes);
	const uint32_t headers_end = l.l4_off + (uint32_t)sizeof(struct tcp_header);
	const uint32_t headers_bytes = headers_end < n_bytes ? headers_end : n_bytes;
	const be16 before = checksum_fold(checksum_add(quote, headers_bytes, 0));
	const uint32_t swapped = swap_headers(s, &l, quote, n_bytes);
	if (swapped == 0)
		return SWAP_HAS_QUOTE;
	const be16 after = checksum_fold(checksum_add(quote, headers_bytes, 0));
	store16(icmp + 2, checksum_update16(load16(icmp + 2), before, after));
	return SWAP_HAS_QUOTE | swapped * SWAPPED_QUOTED_SOURCE;
}

// Bytes behind the packet's own length are padding, which an ICMP error's checksum does not cover.
static uint32_t without_padding(const uint8_t *packet, uint32_t n_bytes, bool is_ip6)
{
	const uint32_t total = is_ip6 ? IP6_BYTES + be16_to(load16(packet + 4)) : be16_to(load16(packet + 2));
	return total < n_bytes ? total : n_bytes;
}

uint32_t prefix_swap_packet(const struct prefix_swap *s, uint8_t *packet, uint32_t n_bytes)
{
	if (n_bytes < IP4_BYTES)
		return SWAP_NOT_IP;
	const uint8_t version = packet[0] >> 4;
	if (version != 4 && (version != 6 || n_bytes < IP6_BYTES))
		return SWAP_NOT_IP;
	const struct ip_layout l = ip_layout_read(packet, n_bytes);
	const uint32_t swapped = swap_headers(s, &l, packet, n_bytes);
	const uint32_t end = without_padding(packet, n_bytes, l.is_ip6);
	const uint32_t quote_off = ip_layout_quote_off(&l, packet, end);
	if (quote_off == 0)
		return swapped;
	return swapped | swap_quote(s, packet + l.l4_off, packet + quote_off, end - quote_off);
}

uint32_t prefix_swap_any_frame(const struct prefix_swap *s, uint8_t *frame, uint32_t n_bytes)
{
	if (n_bytes <= ETH_BYTES)
		return SWAP_NOT_IP;
	const uint16_t ether_type = frame[ETH_BYTES] >> 4 == 6 ? ETHER_IP6 : ETHER_IP4;
	if (((const struct eth_header *)frame)->ether_type != be16_from(ether_type))
		return SWAP_NOT_IP;
	return prefix_swap_packet(s, frame + ETH_BYTES, n_bytes - ETH_BYTES);
}
