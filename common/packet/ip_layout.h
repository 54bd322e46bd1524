// Where an IP packet of either family has its addresses and the checksums that cover them, for code that replaces
// addresses (address_nat.h, prefix_swap.h). The packet may be cut short behind its fixed header, as in an ICMP error.
//
// These protocols have a pseudo-header: TCP, UDP, UDP-Lite, DCCP and HIP, and over IPv6 also ICMPv6, OSPF, PIM, VRRP
// and the Mobility header. VRRP over IPv4 is left alone, since only some of its implementations use one.
// Pure; any thread. Nothing is read beyond n_bytes.
#pragma once

#include <stdint.h>

struct ip_layout {
	bool is_ip6;
	uint8_t protocol;
	uint32_t addr_bytes;
	uint32_t addrs_off; // of the source; the destination follows
	uint32_t l4_off; // at most the packet's length, which it is where nothing is known of that header
};

// Returns the packet's protocol, and the offsets of its addresses and its layer-4 header. `packet` must begin with a
// whole IP header.
struct ip_layout ip_layout_read(const uint8_t *packet, uint32_t n_bytes);

// Updates the checksum that covers the pseudo-header, if the packet has one, after the addresses changed by `delta`.
void ip_layout_update_l4(const struct ip_layout *l, uint8_t *packet, uint32_t n_bytes, uint16_t delta);

// Returns the offset of the IP header that an ICMP error quotes. Returns 0 if the packet is not an ICMP error, or
// quotes no whole header.
uint32_t ip_layout_quote_off(const struct ip_layout *l, const uint8_t *packet, uint32_t n_bytes);
