// Divides the packets for a VIP whose address the machine has, too. The mux gets only those that the VIP serves.
#pragma once

#include "common/bpf/lib/sockets.h"
#include "common/bpf/lib/summary.h"
#include "mux/bpf/messages.h"

enum receiver { MACHINE, PROGRAM, BOTH };

struct { // the loader sets the size
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 1);
	__type(key, struct shared_addr);
	__type(value, struct shared_service);
} overlaps SEC(".maps");

struct { // the loader sets the size
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1);
	__type(key, struct shared_tuple); // with the datagram's identification as its protocol
	__type(value, __u32); // the enum receiver of its first fragment
} receivers SEC(".maps");

#define NO_ENDPOINT (-1)

// Looks up a VIP's endpoint for this protocol and port. Returns its enum shared_pass, or NO_ENDPOINT.
// It takes no pointer, so that Linux 5.10 checks the loop only once.
__noinline int find_endpoint(__u64 vip_start, __u64 vip_end, __u32 protocol, __u32 port)
{
	const __u64 vip[2] = { vip_start, vip_end };
	const struct shared_service *service = bpf_map_lookup_elem(&overlaps, vip);
	if (service == nullptr)
		return SHARED_PASS_NOTHING;
	for (__u32 i = 0; i < LIMIT_ENDPOINTS_PER_VIP && i < service->n_endpoints; i++) {
		const struct shared_endpoint *e = &service->endpoints[i];
		if (e->protocol == protocol && e->first_port <= port && port <= e->last_port)
			return e->pass;
	}
	return NO_ENDPOINT;
}

// Returns true if the machine's socket gets this packet to an endpoint's port. `match` is an enum socket_match, and
// `pass` an enum shared_pass.
// A listening socket would reset the VIP's own connections, so it gets only SYNs if there may be any. Otherwise it also
// gets the acknowledgements of its SYN cookies.
SUBPROGRAM int stays_with_machine(struct __sk_buff *skb, const struct packet *p, int match, int pass)
{
	struct segment s;
	if (p == nullptr || match == NO_SOCKET)
		return false;
	if (pass == SHARED_PASS_NOTHING)
		return match == OPEN_SOCKET || match == OPENING_SOCKET;
	if (pass == SHARED_PASS_ALL)
		return true;
	if (match != SERVICE_SOCKET || p->protocol != IPPROTO_TCP)
		return true;
	if (p->l4_off == 0) // an ICMP error quotes the packet
		return false;
	return LOAD(skb, p->l4_off, &s) && is_syn(&s);
}

// Returns true if the VIP serves this packet, and false if the packet is the machine's.
// A connection that the machine has open stays with it, even at an endpoint's port. Leases and a whole VIP's VM cover
// many ports that they do not use, so there the machine's services come first, too.
SUBPROGRAM int is_served(struct __sk_buff *skb, const struct packet *p)
{
	if (p == nullptr || ip_protocol_is_icmp(p->protocol))
		return false;
	__u64 vip[2];
	__builtin_memcpy(vip, &p->dst, sizeof vip);
	const struct shared_service *service = bpf_map_lookup_elem(&overlaps, vip);
	if (service == nullptr) // the machine has lost the address just now
		return true;
	if (!has_ports(p)) {
		const bool is_whole_vip = service->first_spare_port == 0;
		return is_whole_vip || find_endpoint(vip[0], vip[1], SHARED_OTHER_PROTOCOLS, 0) != NO_ENDPOINT;
	}
	const __u16 port = bpf_ntohs(p->l4.dst_port);
	const int pass = find_endpoint(vip[0], vip[1], p->protocol, port);
	if (pass == NO_ENDPOINT && port < service->first_spare_port)
		return false;
	const int match = p->protocol == IPPROTO_TCP ? match_tcp_socket(skb, p) : match_udp_socket(skb, p);
	if (pass == NO_ENDPOINT)
		return match == NO_SOCKET;
	return !stays_with_machine(skb, p, match, pass);
}

// Decides whether the mux or the machine gets a whole packet or a first fragment. An ICMP error goes where an answer to
// the packet that it quotes would go.
static __always_inline enum receiver receiver_of_datagram(struct __sk_buff *skb, const struct packet *p)
{
	struct packet flow;
	if (!parse_quoted(skb, p, &flow))
		return is_served(skb, p) ? PROGRAM : MACHINE;
	const __be16 vip_port = flow.l4.src_port;
	flow.src = flow.dst;
	flow.dst = p->dst;
	flow.l4_off = 0; // it has no TCP header of its own
	flow.l4.src_port = flow.l4.dst_port;
	flow.l4.dst_port = vip_port;
	return is_served(skb, &flow) ? PROGRAM : MACHINE;
}

// Returns true if this is a VIP whose address the machine has, too.
static __always_inline bool is_overlap(const struct shared_addr *vip)
{
	return is_filled(SHARED_OVERLAPS) && bpf_map_lookup_elem(&overlaps, vip) != nullptr;
}

// Decides who gets a packet to a VIP whose address the machine has, too. Later fragments follow the first one, and both
// sides get those that overtake it.
static __noinline enum receiver overlaps_find_receiver(struct __sk_buff *skb, const struct packet *p)
{
	if (is_path_ping(skb, p))
		return PROGRAM;
	const __u32 receiver = p->fragment == LATER_FRAGMENT ? BOTH : receiver_of_datagram(skb, p);
	const struct shared_tuple datagram = { .local = p->dst, .remote = p->src, .protocol = p->fragment_id };
	if (p->fragment == LATER_FRAGMENT) {
		const __u32 *known = bpf_map_lookup_elem(&receivers, &datagram);
		return known != nullptr ? *known : BOTH;
	}
	if (p->fragment == FIRST_FRAGMENT)
		bpf_map_update_elem(&receivers, &datagram, &receiver, BPF_ANY);
	return receiver;
}
