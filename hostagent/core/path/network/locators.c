#include "hostagent/core/path/network/locators.h"

#include <string.h>

#include "common/packet/address_nat.h"
#include "common/packet/ip_layout.h"
#include "common/packet/parse.h"

// The fixed IP header of a packet.
struct header {
	uint8_t *ip; // NULL: the frame has none
	const uint8_t *src;
	const uint8_t *dst;
	uint32_t n_bytes; // that can be read, from `ip` on
	uint8_t protocol;
	bool is_ip6;
};

static HOT_PATH struct header read_packet(uint8_t *ip, uint32_t n_bytes)
{
	if (n_bytes >= IP4_BYTES && ip[0] >> 4 == 4)
		return (struct header){ ip, ip + 12, ip + 16, n_bytes, ip[9], false };
	if (n_bytes >= IP6_BYTES && ip[0] >> 4 == 6)
		return (struct header){ ip, ip + 8, ip + 24, n_bytes, ip[6], true };
	return (struct header){};
}

static HOT_PATH struct header read_frame(uint8_t *frame, uint32_t n_bytes)
{
	if (n_bytes < ETH_BYTES)
		return (struct header){};
	const struct header h = read_packet(frame + ETH_BYTES, n_bytes - ETH_BYTES);
	if (frame_ether_type(frame) != be16_from(h.is_ip6 ? ETHER_IP6 : ETHER_IP4))
		return (struct header){};
	return h;
}

// Returns what the map has for the header's destination, or 0. An IPv4 address may look like the handle of an IPv6 one.
static HOT_PATH struct addr_ref lookup_dst(const struct agent_config *c, const struct addr_pair_map *map,
                                           const struct header *h)
{
	const struct addr_ref dst = h->is_ip6 ? addr_handles_lookup(c->handles, h->dst) : addr_ref_of_ip4(load32(h->dst));
	if (addr_ref_is_none(dst) || addr_ref_is_handle(dst) != h->is_ip6)
		return ADDR_REF_NONE;
	return addr_pair_lookup(map, dst);
}

static HOT_PATH const uint8_t *bytes_of(const struct agent_config *c, const struct addr_ref *addr)
{
	return addr_ref_is_handle(*addr) ? addr_handle_address(c->handles, *addr) : (const uint8_t *)addr;
}

// A receiver can tell that a stale locator has brought it a member's packet or a tunnel. It cannot tell for other
// senders, such as this host itself, so their packets go to the muxes.
bool locators_to_uplink(const struct agent_config *c, uint8_t *frame, uint32_t n_bytes)
{
	const struct header h = read_frame(frame, n_bytes);
	if (h.ip == nullptr || !c->is_unusual[h.is_ip6][h.dst[0]])
		return false;
	const struct addr_ref locator = lookup_dst(c, &c->locators, &h);
	if (addr_ref_is_none(locator))
		return false;
	if (!agent_config_is_in_networks(c, h.src, h.is_ip6) && !ip_protocol_is_tunnel(h.protocol))
		return false;
	address_nat_rewrite(h.ip, h.n_bytes, NAT_DESTINATION, bytes_of(c, &locator));
	return true;
}

static bool is_from_node(const struct agent_config *c, const struct header *h)
{
	if (!h->is_ip6)
		return agent_config_is_encap_source(c, load32(h->src), ((const struct ip4_header *)h->ip)->ttl);
	const uint8_t hop_limit = ((const struct ip6_header *)h->ip)->hop_limit;
	return agent_config_is_encap_source6(c, h->src, addr_handles_lookup(c->handles, h->src), hop_limit);
}

static uint32_t total_bytes(const struct header *h)
{
	return h->is_ip6 ? IP6_BYTES + be16_to(load16(h->ip + 4)) : be16_to(load16(h->ip + 2));
}

// Returns true if the header is undamaged, has no options, and is no fragment's. An IPv6 one needs no such check.
static bool is_plain_header(const struct header *h)
{
	if (h->is_ip6)
		return true;
	const bool is_piece = (load16(h->ip + 6) & be16_from(IP4_MORE_FRAGMENTS | IP4_OFFSET_MASK)) != 0;
	return h->ip[0] == 0x45 && !is_piece && checksum_fold(checksum_add(h->ip, IP4_BYTES, 0)) == 0xffff;
}

// Returns the packet in a node's tunnel of the same family, if it is addressed to `dst`.
static struct header read_tunnel(const struct agent_config *c, const struct header *outer, const uint8_t *dst)
{
	const uint32_t n = outer->is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
	const struct header inner = read_packet(outer->ip + n, outer->n_bytes - n);
	if (inner.ip == nullptr || inner.is_ip6 != outer->is_ip6)
		return (struct header){};
	if (memcmp(inner.dst, dst, outer->is_ip6 ? IP6_ADDR_BYTES : sizeof(be32)) != 0)
		return (struct header){};
	return is_plain_header(outer) && is_from_node(c, outer) ? inner : (struct header){};
}

// A mux's probe is addressed to the locator inside, too.
static void restore_probe(const struct agent_config *c, const struct header *outer, const uint8_t *dip)
{
	const struct header inner = read_tunnel(c, outer, outer->dst);
	if (inner.ip != nullptr)
		address_nat_rewrite(inner.ip, inner.n_bytes, NAT_DESTINATION, dip);
}

// Makes *h the packet inside, and returns the bytes of the outer header. Returns 0 unless the tunnel holds nothing but
// a packet for this DIP. The core refuses a tunnel with a packet for another DIP, which a mux with a stale locator may
// send. A relayed VRRP packet has a trailer.
static uint32_t leave_relay(const struct agent_config *c, struct header *h, const uint8_t *dip)
{
	const struct header inner = read_tunnel(c, h, dip);
	const uint32_t n = h->is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
	if (inner.ip == nullptr || total_bytes(h) != n + total_bytes(&inner) || !ecn_leave_tunnel(inner.ip, ip_tos(h->ip)))
		return 0;
	memcpy(inner.ip - ETH_BYTES, h->ip - ETH_BYTES, ETH_BYTES);
	*h = inner;
	return n;
}

// A router's error quotes the packet as it travelled, with the locator.
static void restore_quote(const struct agent_config *c, const struct header *h)
{
	const struct ip_layout l = ip_layout_read(h->ip, h->n_bytes);
	const uint32_t end = total_bytes(h) < h->n_bytes ? total_bytes(h) : h->n_bytes;
	const uint32_t off = ip_layout_quote_off(&l, h->ip, end);
	if (off == 0 || !agent_config_is_in_networks(c, h->dst, h->is_ip6))
		return;
	const struct header quoted = read_packet(h->ip + off, end - off);
	if (quoted.ip == nullptr)
		return;
	const struct addr_ref dip = lookup_dst(c, &c->located, &quoted);
	if (!addr_ref_is_none(dip))
		address_nat_rewrite_quoted(h->ip, end, NAT_DESTINATION, bytes_of(c, &dip));
}

uint32_t locators_from_uplink(const struct agent_config *c, uint8_t *frame, uint32_t n_bytes)
{
	struct header h = read_frame(frame, n_bytes);
	uint32_t n_removed = 0;
	if (h.ip == nullptr)
		return 0;
	const struct addr_ref dip = lookup_dst(c, &c->local_locators, &h);
	if (!addr_ref_is_none(dip) && h.protocol == encap_protocol(h.is_ip6)) {
		n_removed = leave_relay(c, &h, bytes_of(c, &dip));
		if (n_removed == 0)
			restore_probe(c, &h, bytes_of(c, &dip));
	}
	if (!addr_ref_is_none(dip) && n_removed == 0)
		address_nat_rewrite(h.ip, h.n_bytes, NAT_DESTINATION, bytes_of(c, &dip));
	if (ip_protocol_is_icmp(h.protocol))
		restore_quote(c, &h);
	return n_removed;
}
