// NAT of a known flow: addresses and ports from the entry, checksums by what the entry knows they change by.
//
// RFC 1624: HC' = ~(~HC + ~m + m'). The part ~m + m' is the same for all packets of a flow in one direction, and in the
// other it is its one's complement; so it is computed once, when the flow begins or its handshake ends. The result is that of
// common/packet/nat.h to the bit (tests/unit/hostagent compares them): incremental, and damaged stays damaged.
#pragma once

#include <string.h>

#include "common/base/compiler.h"
#include "common/packet/checksum.h"
#include "common/packet/parse.h"
#include "hostagent/core/flows/flow_table.h"

struct flow_deltas {
	uint16_t ip;
	uint16_t l4;
};

// Of IPv6: its header has no checksum, and all that do cover the addresses.
static inline struct flow_deltas flow_entry_make_deltas6(const struct flow_addrs *a, const struct flow_entry *e)
{
	uint64_t sum = 4ull * UINT32_MAX + UINT16_MAX - e->vip_port + e->dip_port;
#pragma GCC unroll 4
	for (size_t i = 0; i < IP6_ADDR_BYTES; i += 4)
		sum += (uint64_t)load32(a->dip + i) - load32(a->vip + i);
	return (struct flow_deltas){ .l4 = checksum_fold(checksum_join((uint32_t)sum, (uint32_t)(sum >> 32))) };
}

// Of the inbound direction: the VIP becomes the DIP. The checksum of ICMP over IPv4 does not cover addresses.
static inline struct flow_deltas flow_entry_make_vip_deltas(const struct flow_table *t, const struct flow_entry *e)
{
	if (__builtin_expect(flow_entry_is_ip6(e), 0))
		return flow_entry_make_deltas6(flow_table_addrs(t, e), e);
	uint32_t sum = (uint16_t)~e->vip.value + (uint32_t)(uint16_t) ~(e->vip.value >> 16) + (e->dip.value & 0xffff) +
	               (e->dip.value >> 16);
	uint32_t l4_sum = e->protocol == IP_PROTO_ICMP ? 0 : sum;
	return (struct flow_deltas){
		.ip = checksum_fold(sum),
		.l4 = checksum_fold(l4_sum + (uint16_t)~e->vip_port + e->dip_port),
	};
}

// The same with the remote's port, which becomes the shown one where there is one.
static inline struct flow_deltas flow_entry_make_deltas(const struct flow_table *t, const struct flow_entry *e)
{
	struct flow_deltas d = flow_entry_make_vip_deltas(t, e);
	if (__builtin_expect(flow_entry_has_shown_port(e), 0))
		d.l4 = checksum_fold((uint32_t)d.l4 + (uint16_t)~e->remote_port + e->shown_port);
	return d;
}

// The one's-complement sum.
static inline uint16_t delta_join(uint16_t a, uint16_t b)
{
	uint16_t sum;
	const bool carry = __builtin_add_overflow(a, b, &sum);
	return (uint16_t)(sum + carry);
}

// The deltas of what may be packed: TCP and UDP over IPv4. In as few instructions as there can be, since each packet does it.
static inline struct flow_deltas flow_entry_make_deltas4(const struct flow_entry *e)
{
	uint32_t addrs = ~e->vip.value + e->dip.value;
	const uint16_t ip = checksum_fold(addrs + (addrs < e->dip.value)); // with the carry
	return (struct flow_deltas){ .ip = ip, .l4 = delta_join(delta_join((uint16_t)~e->vip_port, e->dip_port), ip) };
}

static inline void flow_entry_put_deltas(struct flow_entry *e, struct flow_deltas d)
{
	e->ip_delta = d.ip;
	e->l4_delta = d.l4;
}

static inline void flow_entry_set_deltas(const struct flow_table *t, struct flow_entry *e)
{
	if (!flow_entry_is_direct(e))
		flow_entry_put_deltas(e, flow_entry_make_deltas(t, e));
}

// Of a flow whose state has them (flow_state_lacks_deltas).
static inline struct flow_deltas flow_entry_deltas(const struct flow_entry *e)
{
	return (struct flow_deltas){ .ip = e->ip_delta, .l4 = e->l4_delta };
}

// Of a flow in any state.
static inline struct flow_deltas flow_entry_any_deltas(const struct flow_table *t, const struct flow_entry *e)
{
	return flow_state_lacks_deltas(flow_entry_state(e)) ? flow_entry_make_deltas(t, e) : flow_entry_deltas(e);
}

enum { L4_SRC_PORT = 0, L4_DST_PORT = 2 }; // where TCP and UDP have them

static HOT_PATH void rewrite_tcp(uint8_t *l4, uint16_t delta, uint32_t port_off, be16 port)
{
	struct tcp_header *tcp = (struct tcp_header *)l4;
	tcp->checksum = checksum_apply(tcp->checksum, delta);
	store16(l4 + port_off, port);
}

// RFC 768: a UDP checksum of 0 means that there is none.
static HOT_PATH void rewrite_udp(uint8_t *l4, uint16_t delta, uint32_t port_off, be16 port)
{
	struct udp_header *udp = (struct udp_header *)l4;
	store16(l4 + port_off, port);
	if (udp->checksum == 0)
		return;
	be16 sum = checksum_apply(udp->checksum, delta);
	udp->checksum = sum == 0 ? 0xffff : sum;
}

// On its way to the VM the remote's port becomes the shown one.
static HOT_PATH void rewrite_shown_port(uint8_t *l4, const struct flow_entry *e, uint16_t delta, uint32_t port_off,
                                        be16 port)
{
	if (port_off == L4_DST_PORT)
		store16(l4 + L4_SRC_PORT, e->shown_port);
	else
		store16(l4 + L4_DST_PORT, e->remote_port);
	if (flow_entry_protocol(e) == IP_PROTO_TCP)
		rewrite_tcp(l4, delta, port_off, port);
	else
		rewrite_udp(l4, delta, port_off, port);
}

// Protocols whose ports are not looked at (they are 0 in the flow): only the addresses change. UDP-Lite (RFC 3828 section 3.1) and
// DCCP (RFC 4340 section 9.1) cover them by their checksum, both at the same place; SCTP, ESP, GRE and others do not. Whoever
// comes here knows that the 8 bytes are there (packet_has_l4).
static HOT_PATH void rewrite_without_ports(uint8_t *l4, uint8_t protocol, uint16_t delta)
{
	if (protocol != IP_PROTO_UDPLITE && protocol != IP_PROTO_DCCP)
		return;
	struct udp_header *header = (struct udp_header *)l4;
	if (protocol == IP_PROTO_UDPLITE && header->checksum == 0)
		return; // not valid, and must not become so
	be16 sum = checksum_apply(header->checksum, delta);
	header->checksum = sum == 0 && protocol == IP_PROTO_UDPLITE ? 0xffff : sum;
}

static HOT_PATH void rewrite_l4_rare(uint8_t *l4, const struct flow_entry *e, uint16_t delta, uint32_t port_off,
                                     be16 port)
{
	if (flow_entry_has_shown_port(e))
		rewrite_shown_port(l4, e, delta, port_off, port);
	else
		rewrite_without_ports(l4, e->protocol, delta);
}

// The identifier of an ICMP echo stands for its port.
static HOT_PATH void rewrite_l4_other(uint8_t *l4, const struct flow_entry *e, uint16_t delta, uint32_t port_off,
                                      be16 port)
{
	if (ip_protocol_is_icmp(e->protocol)) {
		struct icmp_header *icmp = (struct icmp_header *)l4;
		icmp->checksum = checksum_apply(icmp->checksum, delta);
		icmp->id = port;
		return;
	}
	if (__builtin_expect(e->protocol == IP_PROTO_UDP, 1))
		rewrite_udp(l4, delta, port_off, port);
	else
		rewrite_l4_rare(l4, e, delta, port_off, port);
}

static HOT_PATH void rewrite_l4(uint8_t *l4, const struct flow_entry *e, uint16_t delta, uint32_t port_off, be16 port)
{
	if (__builtin_expect(e->protocol == IP_PROTO_TCP, 1))
		rewrite_tcp(l4, delta, port_off, port);
	else
		rewrite_l4_other(l4, e, delta, port_off, port);
}

// An as_is flow keeps its addresses. One of SNAT changes the VM's port.
static HOT_PATH void rewrite_as_is(uint8_t *l4, const struct flow_entry *e, enum flow_direction direction)
{
	if (__builtin_expect(e->dip_port == e->vip_port, 1))
		return;
	const bool is_reply = direction == FLOW_REPLY;
	const be16 from = is_reply ? e->dip_port : e->vip_port;
	const be16 to = is_reply ? e->vip_port : e->dip_port;
	const struct flow_entry unescaped = { .protocol = e->as_is_protocol };
	rewrite_l4(l4, &unescaped, checksum_fold((uint32_t)(uint16_t)~from + to), is_reply ? L4_SRC_PORT : L4_DST_PORT, to);
}

// VIP:port -> DIP:port
static HOT_PATH void rewrite_inbound(uint8_t *frame, const struct parsed *p, const struct flow_entry *e,
                                     struct flow_deltas d)
{
	struct ip4_header *ip = (struct ip4_header *)(frame + p->l3_off);
	ip->checksum = checksum_apply(ip->checksum, d.ip);
	ip->dst = addr_ref_ip4(e->dip);
	rewrite_l4(frame + p->l4_off, e, d.l4, L4_DST_PORT, e->dip_port);
}

// The same over IPv6.
static HOT_PATH void rewrite_inbound6(uint8_t *frame, const struct parsed *p, const struct flow_entry *e,
                                      const uint8_t *dip, struct flow_deltas d)
{
	memcpy(((struct ip6_header *)(frame + p->l3_off))->dst, dip, IP6_ADDR_BYTES);
	rewrite_l4(frame + p->l4_off, e, d.l4, L4_DST_PORT, e->dip_port);
}

// DIP:port -> VIP:port
static HOT_PATH void rewrite_reply(uint8_t *frame, const struct parsed *p, const struct flow_entry *e,
                                   struct flow_deltas d)
{
	struct ip4_header *ip = (struct ip4_header *)(frame + p->l3_off);
	ip->checksum = checksum_apply(ip->checksum, (uint16_t)~d.ip);
	ip->src = addr_ref_ip4(e->vip);
	rewrite_l4(frame + p->l4_off, e, (uint16_t)~d.l4, L4_SRC_PORT, e->vip_port);
}

static HOT_PATH void rewrite_reply6(uint8_t *frame, const struct parsed *p, const struct flow_entry *e,
                                    const uint8_t *vip, struct flow_deltas d)
{
	memcpy(((struct ip6_header *)(frame + p->l3_off))->src, vip, IP6_ADDR_BYTES);
	rewrite_l4(frame + p->l4_off, e, (uint16_t)~d.l4, L4_SRC_PORT, e->vip_port);
}

// The same of either family.
static HOT_PATH void rewrite_inbound_as(const struct flow_table *t, uint8_t *frame, const struct parsed *p,
                                        const struct flow_entry *e, struct flow_deltas d, bool is_ip6)
{
	if (is_ip6)
		rewrite_inbound6(frame, p, e, addr_handle_address(t->handles, e->dip), d);
	else
		rewrite_inbound(frame, p, e, d);
}

static HOT_PATH void rewrite_reply_as(const struct flow_table *t, uint8_t *frame, const struct parsed *p,
                                      const struct flow_entry *e, struct flow_deltas d, bool is_ip6)
{
	if (is_ip6)
		rewrite_reply6(frame, p, e, addr_handle_address(t->handles, e->vip), d);
	else
		rewrite_reply(frame, p, e, d);
}
