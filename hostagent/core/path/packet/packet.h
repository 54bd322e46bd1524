// A packet as ingress has read it. The later stages ask this, and do not parse the frame again.
#pragma once

#include "common/base/compiler.h"
#include "common/packet/icmp_error.h"
#include "hostagent/core/config/config.h"

enum packet_origin : uint8_t {
	FROM_MUX, // to a VIP: from a mux or another agent, or to an address that this host announces
	FROM_NETWORK, // from the uplink, to anything else
	FROM_NEIGHBOR, // from another VM of this host, whose own stages it has passed
	FROM_VM,
	FROM_HOST, // from the host's kernel
};

enum packet_kind : uint8_t {
	PACKET_FLOW, // it has the key of a flow
	PACKET_ERROR, // an ICMP error, which belongs to the flow of the packet inside
	PACKET_OTHER, // no translated flow can have it
	PACKET_FRAGMENT, // lookup gives it another kind if it tracks the datagram
	PACKET_LATER_FRAGMENT, // its datagram has a stored decision
	PACKET_MOVED_AWAY, // for a DIP whose VM has left
	PACKET_MOVED_HERE, // forwarded by the host that its VM has left
	PACKET_TOO_BIG, // for the uplink
	PACKET_UNCUT, // a large frame that cannot pass whole
	PACKET_INVALID,
	// The local stage takes the rest.
	PACKET_HOST, // the host's own traffic
	PACKET_ARP,
	PACKET_ND,
	PACKET_DHCP,
	PACKET_GATEWAY_ECHO,
	PACKET_HEALTH_PROBE,
	PACKET_MUX_PROBE,
	PACKET_FASTPATH,
	PACKET_VRRP,
};

// Where a new flow to a VIP goes.
struct packet_target {
	const struct agent_endpoint *endpoint; // NULL: the DIP serves none there
	uint64_t reply_hash;
	be16 dip_port;
};

enum fragment_way {
	FRAGMENT_AS_IT_IS, // outbound: no flow's; inbound: to a VM that has the VIP on its interface
	FRAGMENT_TRANSLATED, // inbound: to the DIP `addr`; outbound: from the VIP `addr`, with the Identification `id`
	FRAGMENT_SENT_ON, // inbound: to the owner `addr`, with the hop mark `id`; outbound: through a tunnel to a member
	FRAGMENT_OF_AS_IS_FLOW, // inbound: unchanged, to the VM of the DIP `addr`
};

struct fragment_decision {
	enum fragment_way way;
	struct addr_ref addr;
	uint32_t id; // as a number
};

struct packet {
	const uint8_t *frame;
	enum packet_origin origin;
	enum packet_kind kind;
	uint8_t status; // enum drop_reason: the parser's result, or why the packet is invalid
	bool is_to_outside; // to the host's outside address, without a mux
	uint16_t n_packets; // that it stands for: more than one in a large frame
	uint16_t header_bytes; // of IP and TCP, in each of those
	uint16_t segment_bytes; // their payload; 0: an ordinary frame
	uint16_t trailer_bytes; // in the tunnel behind the packet: the names of a chain
	uint32_t notes; // enum decision_note: the decision begins with these
	const struct agent_whole *as_is; // a VM sends from this whole VIP on its interface; else NULL
	struct parsed ip; // of the packet inside, where a tunnel ends here
	uint64_t hash; // of its flow's key
	uint32_t candidate; // of the flow table's second stage
	struct addr_ref dip; // the local DIP that it is addressed to, or that sends it
	struct addr_ref peer; // from a VM: the destination's IPv4 address or handle; 0: it has no handle
	uint16_t port; // of that DIP's VM
	be16 mark; // of its tunnel (chain/chain.h)
	union {
		struct packet_target target; // of a SYN to a VIP, if there is no candidate
		struct icmp_error error; // PACKET_ERROR
		struct fragment_decision stored; // PACKET_LATER_FRAGMENT
		const struct agent_move *move; // PACKET_MOVED_AWAY, PACKET_MOVED_HERE
	};
};

static_assert(DROP_REASON_COUNT <= UINT8_MAX, "a reason fits a byte");

static inline enum flow_direction packet_direction(const struct packet *p)
{
	return p->origin == FROM_VM ? FLOW_REPLY : FLOW_INBOUND;
}

// Returns true if a VM's packet has another source than its DIP, such as a whole VIP or one with as_is.
static inline bool packet_is_from_vip(const struct packet *p)
{
	return __builtin_expect(!addr_ref_equal(p->ip.src, p->dip), 0);
}

static inline bool packet_has_outer(const struct packet *p)
{
	return p->ip.l3_off != ETH_BYTES;
}

// Returns the offset in the frame at which the IP packet ends.
static inline uint32_t packet_end(const struct packet *p)
{
	return (uint32_t)p->ip.l3_off + p->ip.l3_bytes;
}

// Returns the IP bytes of all the packets that the frame stands for.
static inline uint32_t packet_all_bytes(const struct packet *p)
{
	return p->ip.l3_bytes + (p->n_packets - 1u) * p->header_bytes;
}

// Returns true if the largest packet that the frame stands for has at most `most_bytes`.
static HOT_PATH bool packet_fits(const struct packet *p, uint32_t most_bytes)
{
	return p->ip.l3_bytes <= most_bytes ||
	       (p->segment_bytes != 0 && (uint32_t)p->header_bytes + p->segment_bytes <= most_bytes);
}

// Returns the 4 or 16 bytes of the source address.
static inline const uint8_t *packet_src(const struct packet *p)
{
	return p->frame + p->ip.l3_off +
	       (p->ip.is_ip6 ? offsetof(struct ip6_header, src) : offsetof(struct ip4_header, src));
}

// Returns the 4 or 16 bytes of the destination address.
static inline const uint8_t *packet_dst(const struct packet *p)
{
	return p->frame + p->ip.l3_off +
	       (p->ip.is_ip6 ? offsetof(struct ip6_header, dst) : offsetof(struct ip4_header, dst));
}

static inline const struct ip4_header *packet_ip4(const struct packet *p)
{
	return (const struct ip4_header *)(p->frame + p->ip.l3_off);
}

static inline const struct tcp_header *packet_tcp(const struct packet *p)
{
	return (const struct tcp_header *)(p->frame + p->ip.l4_off);
}

// Returns true if a TCP segment is an ACK without data, SYN, FIN or RST.
static inline bool packet_is_bare_ack(const struct packet *p)
{
	return (p->ip.tcp_flags & (TCP_SYN | TCP_FIN | TCP_RST | TCP_ACK)) == TCP_ACK &&
	       p->ip.l4_off + (uint32_t)(packet_tcp(p)->data_offset >> 4) * 4 == packet_end(p);
}

// Returns the hash under which a TCP segment counts as a stray (chain/strays.h). A stalled client repeats its
// acknowledgement number, so a late segment of one connection does not start the timeout of the next from its port.
static inline uint64_t packet_stray_hash(const struct packet *p)
{
	return hash_mix64(p->hash ^ packet_tcp(p)->ack);
}

static inline const struct icmp_header *packet_icmp(const struct packet *p)
{
	return (const struct icmp_header *)(p->frame + p->ip.l4_off);
}

// Returns true if the packet is a fragment, or a whole IPv6 packet with a Fragment header.
static inline bool packet_is_piece(const struct packet *p)
{
	return p->status == DROP_FRAGMENT || p->ip.fragment_off != 0;
}

static inline bool packet_may_be_fragmented(const struct packet *p)
{
	return !p->ip.is_ip6 && (packet_ip4(p)->fragment & be16_from(IP4_DONT_FRAGMENT)) == 0;
}

// Returns true if the packet is ICMP of its own family. ICMP of the other family does not count.
static inline bool packet_is_icmp(const struct parsed *ip)
{
	return ip->protocol == (ip->is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP);
}

// Returns true if a packet of another protocol than TCP and UDP has all that a rewrite changes (rewrite.h). UDP-Lite
// and DCCP need the header with their checksum.
static inline bool packet_has_l4(const struct parsed *ip)
{
	bool has_checksum = ip->protocol == IP_PROTO_UDPLITE || ip->protocol == IP_PROTO_DCCP;
	return !has_checksum || (uint32_t)ip->l3_off + ip->l3_bytes >= ip->l4_off + sizeof(struct udp_header);
}

static inline bool packet_has_ports(const struct parsed *ip)
{
	return ip->protocol == IP_PROTO_TCP || ip->protocol == IP_PROTO_UDP;
}
