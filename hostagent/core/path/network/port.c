#include "hostagent/core/path/network/port.h"

#include "common/packet/address_nat.h"
#include "common/packet/arp.h"
#include "common/packet/ip_layout.h"
#include "common/packet/parse.h"

#define ND_TARGET_OFF 8 // in a neighbor solicitation or advertisement

// One frame's way through the port.
struct crossing {
	const struct agent_config *config;
	const struct agent_network *network;
	const struct prefix_swap *swap;
	bool is_ip6;
};

// May an address that was not swapped pass as it is?
static bool is_public(const struct crossing *x, const uint8_t *addr)
{
	return !agent_config_is_in_networks(x->config, addr, x->is_ip6) &&
	       !agent_network_hides(x->network, addr, x->is_ip6);
}

// Of the two addresses of an IP header. `swapped`: bits of SWAPPED_BOTH.
static bool header_passes(const struct crossing *x, const uint8_t *header, uint32_t swapped)
{
	const uint8_t *src = header + (x->is_ip6 ? 8 : 12);
	const uint8_t *dst = header + (x->is_ip6 ? 24 : 16);
	return ((swapped & SWAPPED_SOURCE) != 0 || is_public(x, src)) &&
	       ((swapped & SWAPPED_DESTINATION) != 0 || is_public(x, dst));
}

// Swaps an address that lies outside of the IP header. False: it may not pass.
static bool swap_address(const struct crossing *x, uint8_t *addr, uint32_t *sum)
{
	return prefix_swap_bytes(x->swap, addr, x->is_ip6, sum) || is_public(x, addr);
}

static bool swap_arp(const struct crossing *x, uint8_t *frame, uint32_t n_bytes)
{
	uint8_t *arp = frame + ETH_BYTES;
	uint32_t ignored = 0;
	if (n_bytes < ARP_FRAME_BYTES || ((const struct eth_header *)frame)->ether_type != be16_from(ETHER_ARP))
		return true; // the core drops it
	return swap_address(x, arp + offsetof(struct arp_packet, sender_ip), &ignored) &&
	       swap_address(x, arp + offsetof(struct arp_packet, target_ip), &ignored);
}

static bool swap_nd_target(const struct crossing *x, uint8_t *packet, uint32_t n_bytes)
{
	uint8_t *icmp = packet + IP6_BYTES;
	uint32_t sum = 0;
	if (!x->is_ip6 || ((const struct ip6_header *)packet)->next_header != IP_PROTO_ICMP6 ||
	    n_bytes < IP6_BYTES + ND_TARGET_OFF + IP6_ADDR_BYTES)
		return true;
	if (icmp[0] != ICMP6_NEIGHBOR_SOLICITATION && icmp[0] != ICMP6_NEIGHBOR_ADVERTISEMENT)
		return true;
	const bool passes = swap_address(x, icmp + ND_TARGET_OFF, &sum);
	store16(icmp + 2, checksum_apply(load16(icmp + 2), checksum_fold(sum)));
	return passes;
}

// A subnet may hide a router of the fabric. Its errors then come from the gateway of that subnet.
static void put_gateway(const struct crossing *x, const struct ip_layout *l, uint8_t *packet, uint32_t n_bytes)
{
	uint8_t *src = packet + l->addrs_off;
	const struct prefix_pair *subnet = prefix_swap_lookup(&x->network->from_vm, src, x->is_ip6);
	uint8_t gateway[IP6_ADDR_BYTES] = {};
	store64(gateway, subnet->from);
	gateway[l->addr_bytes - 1] |= 1;
	const uint16_t delta = checksum_delta(src, gateway, l->addr_bytes);
	memcpy(src, gateway, l->addr_bytes);
	if (!x->is_ip6)
		store16(packet + 10, checksum_apply(load16(packet + 10), delta));
	ip_layout_update_l4(l, packet, n_bytes, delta);
}

static bool error_passes(const struct crossing *x, uint8_t *packet, uint32_t n_bytes, uint32_t swapped)
{
	const struct ip_layout l = ip_layout_read(packet, n_bytes);
	const uint8_t *src = packet + l.addrs_off;
	if (x->swap == &x->network->to_vm && (swapped & SWAPPED_SOURCE) == 0 &&
	    !agent_config_is_in_networks(x->config, src, x->is_ip6) && agent_network_hides(x->network, src, x->is_ip6)) {
		put_gateway(x, &l, packet, n_bytes);
		swapped |= SWAPPED_SOURCE;
	}
	return header_passes(x, packet, swapped) &&
	       header_passes(x, packet + ip_layout_quote_off(&l, packet, n_bytes), swapped / SWAPPED_QUOTED_SOURCE);
}

// Translates between a hidden resolver and its alias, if one of them is the far end of this packet. Returns the bits of
// enum prefix_swapped for the addresses that it has replaced.
static uint32_t swap_resolver(const struct crossing *x, uint8_t *packet, uint32_t n_bytes, uint32_t swapped)
{
	const bool is_to_vm = x->swap == &x->network->to_vm;
	const struct ip_layout l = ip_layout_read(packet, n_bytes);
	const uint32_t far = is_to_vm ? SWAPPED_SOURCE : SWAPPED_DESTINATION;
	const uint32_t quoted_far = is_to_vm ? SWAPPED_QUOTED_DESTINATION : SWAPPED_QUOTED_SOURCE;
	const uint8_t *addr = packet + l.addrs_off + (is_to_vm ? 0 : l.addr_bytes);
	const uint32_t quoted_off = ip_layout_quote_off(&l, packet, n_bytes) + l.addrs_off + (is_to_vm ? l.addr_bytes : 0);
	const bool may_quote = (swapped & (SWAP_HAS_QUOTE | quoted_far)) == SWAP_HAS_QUOTE;
	uint32_t replaced = 0;
	for (const struct resolver_alias *a = x->network->aliases; a < x->network->aliases + x->network->n_aliases; a++) {
		const uint8_t *from = is_to_vm ? a->real : a->alias;
		const uint8_t *to = is_to_vm ? a->alias : a->real;
		if (a->is_ip6 != x->is_ip6)
			continue;
		if (may_quote && memcmp(packet + quoted_off, from, l.addr_bytes) == 0) {
			address_nat_rewrite_quoted(packet, n_bytes, is_to_vm ? NAT_DESTINATION : NAT_SOURCE, to);
			replaced |= quoted_far;
		}
		// An error that quotes a member with the resolver's address would get its quote rewritten too.
		if ((swapped & (far | quoted_far)) == 0 && memcmp(addr, from, l.addr_bytes) == 0) {
			address_nat_rewrite(packet, n_bytes, is_to_vm ? NAT_SOURCE : NAT_DESTINATION, to);
			replaced |= far;
		}
	}
	return replaced;
}

static bool frame_passes(struct crossing *x, uint8_t *frame, uint32_t n_bytes, uint32_t swapped)
{
	if ((swapped & SWAP_NOT_IP) != 0)
		return swap_arp(x, frame, n_bytes);
	uint8_t *packet = frame + ETH_BYTES;
	x->is_ip6 = packet[0] >> 4 == 6;
	if (x->network->n_aliases > 0)
		swapped |= swap_resolver(x, packet, n_bytes - ETH_BYTES, swapped);
	if ((swapped & SWAP_HAS_QUOTE) != 0)
		return error_passes(x, packet, n_bytes - ETH_BYTES, swapped);
	return header_passes(x, packet, swapped) && swap_nd_target(x, packet, n_bytes - ETH_BYTES);
}

enum drop_reason network_port_finish(const struct agent_config *c, const struct agent_network *n,
                                     enum port_direction direction, uint8_t *frame, uint32_t n_bytes, uint32_t swapped)
{
	struct crossing x = { .config = c, .network = n, .swap = direction == PORT_TO_VM ? &n->to_vm : &n->from_vm };
	return frame_passes(&x, frame, n_bytes, swapped) ? DROP_NONE : DROP_OUTSIDE_NETWORK;
}

enum drop_reason network_port_from_vm(const struct agent_config *c, uint16_t port, uint8_t *frame, uint32_t n_bytes)
{
	const struct agent_network *n = c != nullptr ? c->network_of_port[port] : nullptr;
	return n != nullptr ? network_port_swap(c, n, PORT_FROM_VM, frame, n_bytes) : DROP_NONE;
}

enum drop_reason network_port_to_vm(const struct agent_config *c, uint16_t port, uint8_t *frame, uint32_t n_bytes)
{
	const struct agent_network *n = c != nullptr ? c->network_of_port[port] : nullptr;
	return n != nullptr ? network_port_swap(c, n, PORT_TO_VM, frame, n_bytes) : DROP_NONE;
}

// ---- Captures ----

// NULL: the frame is addressed to no member of the networks here.
static const struct agent_network *find_receiver(const struct agent_config *c, const uint8_t *frame, uint32_t n_bytes)
{
	const bool is_ip6 = frame_ether_type(frame) == be16_from(ETHER_IP6);
	for (uint32_t i = 0; i < c->n_networks && n_bytes >= ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES); i++)
		if (agent_network_has(&c->networks[i], frame + ETH_BYTES + (is_ip6 ? 24 : 16), is_ip6))
			return &c->networks[i];
	return nullptr;
}

void network_port_show(const struct agent_config *c, uint16_t port, uint8_t *frame, uint32_t n_bytes)
{
	if (n_bytes < ETH_BYTES)
		return;
	const struct agent_network *n =
		port < AGENT_PORTS_MAX ? c->network_of_port[port] : find_receiver(c, frame, n_bytes);
	if (n == nullptr)
		return;
	const uint32_t swapped = prefix_swap_frame(&n->to_vm, frame, n_bytes);
	(void)network_port_finish(c, n, PORT_TO_VM, frame, n_bytes, swapped);
	if ((swapped & SWAP_NOT_IP) != 0)
		return;
	const struct ip_layout l = ip_layout_read(frame + ETH_BYTES, n_bytes - ETH_BYTES);
	if (ip_protocol_is_tunnel(l.protocol))
		(void)prefix_swap_packet(&n->to_vm, frame + ETH_BYTES + l.l4_off, n_bytes - ETH_BYTES - l.l4_off);
}
