#include "common/packet/address_nat.h"

#include "common/packet/checksum.h"
#include "common/packet/headers.h"
#include "common/packet/ip_layout.h"

static uint8_t *addr_at(uint8_t *packet, const struct ip_layout *l, enum nat_side side)
{
	return packet + l->addrs_off + (side == NAT_DESTINATION ? l->addr_bytes : 0);
}

static void rewrite_headers(uint8_t *packet, uint32_t n_bytes, const struct ip_layout *l, enum nat_side side,
                            const uint8_t *addr)
{
	uint8_t *old = addr_at(packet, l, side);
	const uint16_t delta = checksum_delta(old, addr, l->addr_bytes);
	memcpy(old, addr, l->addr_bytes);
	if (!l->is_ip6)
		store16(packet + 10, checksum_apply(load16(packet + 10), delta));
	ip_layout_update_l4(l, packet, n_bytes, delta);
}

// The error's checksum covers all of the quoted packet.
void address_nat_rewrite_quoted(uint8_t *packet, uint32_t n_bytes, enum nat_side side, const uint8_t *addr)
{
	uint8_t *icmp = packet + ip_layout_read(packet, n_bytes).l4_off;
	uint8_t *inner = icmp + sizeof(struct icmp_header);
	const uint32_t inner_bytes = n_bytes - (uint32_t)(inner - packet);
	const struct ip_layout quoted = ip_layout_read(inner, inner_bytes);
	const be16 before = checksum_fold(checksum_add(inner, inner_bytes, 0));
	rewrite_headers(inner, inner_bytes, &quoted, side, addr);
	store16(icmp + 2, checksum_update16(load16(icmp + 2), before, checksum_fold(checksum_add(inner, inner_bytes, 0))));
}

// A quoted packet went the other way, and has the old address on its other side.
void address_nat_rewrite(uint8_t *packet, uint32_t n_bytes, enum nat_side side, const uint8_t *addr)
{
	const struct ip_layout l = ip_layout_read(packet, n_bytes);
	const enum nat_side other = side == NAT_SOURCE ? NAT_DESTINATION : NAT_SOURCE;
	const uint32_t quote_off = ip_layout_quote_off(&l, packet, n_bytes);
	if (quote_off != 0 && memcmp(addr_at(packet + quote_off, &l, other), addr_at(packet, &l, side), l.addr_bytes) == 0)
		address_nat_rewrite_quoted(packet, n_bytes, other, addr);
	rewrite_headers(packet, n_bytes, &l, side, addr);
}
