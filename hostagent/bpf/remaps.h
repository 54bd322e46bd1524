// A client can use one port both towards a VIP and towards the machine's own address. After translation, both flows
// would have one tuple. So the machine sees the second one with another client port: that flow is *remapped*.
//
// A record has the tuple that the machine sees, and its `remap` leads back to the client's own port. Only the filters
// know of that, so it needs no worker. A remapped flow gets no permit, so it has entries of its own.
#pragma once

#include "common/bpf/lib/addresses.h"
#include "common/bpf/lib/hooks.h"
#include "common/bpf/lib/sockets.h"
#include "hostagent/bpf/records.h"
#include "hostagent/bpf/rewrite.h"

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, UINT16_MAX + 1);
	__type(key, __u32); // a port of the machine, as on the wire
	__type(value, __u32); // enum shared_port_use
} port_uses SEC(".maps");

static __always_inline enum shared_port_use port_use_of(__u32 port)
{
	const __u32 *use = bpf_map_lookup_elem(&port_uses, &port);
	return use != nullptr ? *use : SHARED_PORT_UNUSED;
}

static __always_inline void raise_port_use(__u32 port, enum shared_port_use least)
{
	__u32 *use = bpf_map_lookup_elem(&port_uses, &port);
	if (use != nullptr && *use < least)
		*use = least;
}

static __always_inline bool is_record_of(const struct shared_record *r, bool is_direct, __u32 remap)
{
	return r->is_direct == is_direct && r->remap == remap;
}

// Returns true if the machine has an open TCP connection with this packet's tuple.
static __always_inline bool has_open_socket(struct __sk_buff *skb, const struct packet *p)
{
	return match_tcp_socket(skb, p) == OPEN_SOCKET;
}

// Parses a frame, or the packet that it quotes if it is an ICMP error. Returns false if that has no ports.
// *ret_icmp_off is the offset of the error, or 0.
static __always_inline bool parse_ports(struct __sk_buff *skb, struct packet *p, __u32 *ret_icmp_off)
{
	if (!parse_frame(skb, p))
		return false;
	*ret_icmp_off = is_icmp_error(p) ? p->l4_off : 0;
	if (*ret_icmp_off != 0 && !parse_ip(skb, p->l4_off + ICMP_BYTES, (int)p->is_ip6, p))
		return false;
	return has_ports(p) && p->fragment != LATER_FRAGMENT;
}

// Swaps the client's port in a frame with its substitute of this number, or back.
__noinline int remap_client_port(struct __sk_buff *skb, int is_from_machine, __u32 remap)
{
	struct packet p;
	__u32 icmp_off;
	if (!parse_ports(skb, &p, &icmp_off))
		return 0;
	const __u32 before = join_ports(p.l4.src_port, p.l4.dst_port);
	const __u32 ports = !is_from_machine == (icmp_off == 0)
	                        ? join_ports(record_remap_port(p.l4.src_port, remap), p.l4.dst_port)
	                        : join_ports(p.l4.src_port, record_remap_port(p.l4.dst_port, remap));
	if (icmp_off == 0) {
		adjust_nic_sum(skb, &p, ports);
		write_ports(skb, &p, ports);
		return 0;
	}
	bpf_l4_csum_replace(skb, icmp_off + ICMP_CHECKSUM, before, ports, sizeof ports);
	bpf_skb_store_bytes(skb, p.l4_off, &ports, sizeof ports, 0);
	return 0;
}

enum tuple_test {
	IS_OURS, // the tuple's record is that of the frame's flow, or of an earlier one from that port by the same way
	IS_STILL_OURS, // that flow is alive, too. Otherwise its record goes
	IS_FREE,
};

// Tests the tuple that a client's frame gets by this remap.
// A socket outweighs a record, which may be lost, or may have believed a forged RST.
__noinline int test_remap(struct __sk_buff *skb, int is_direct, __u32 remap, enum tuple_test test)
{
	struct packet p;
	struct shared_tuple t;
	struct flow f = {};
	__u32 icmp_off;
	if (!parse_ports(skb, &p, &icmp_off) || !tuple_of(&p, icmp_off != 0, &t))
		return false;
	t.remote_port = p.l4.src_port = remap != 0 ? record_remap_port(t.remote_port, remap) : t.remote_port;
	if (t.remote_port == 0 && remap != 0)
		return false;
	const bool is_known = find_flow(&t, &f);
	const bool is_ours = is_known && is_record_of(f.record, is_direct, remap);
	if (test == IS_OURS || (test == IS_STILL_OURS && !is_ours))
		return is_ours;
	if (!is_known && is_direct && remap == 0) // a socket without a record is a direct one
		return true;
	const bool is_used = (is_known && is_alive(&f)) || (t.protocol == IPPROTO_TCP && has_open_socket(skb, &p));
	if (test == IS_FREE)
		return !is_used;
	if (!is_used && is_known)
		hide_flow(&f);
	return is_used;
}

// The traits of a client's frame that matter for remaps, and its port of the machine.
union remap_need {
	struct {
		__u16 port;
		__u8 may_begin; // it is a SYN or a datagram
		__u8 may_be_remapped; // its port has had remapped flows
	};
	__u32 word;
};

// Returns a union remap_need, and notes the port of a delivered frame as served. Only flows to the machine's own
// address can clash. Their client's port stays for an `as_is` VIP.
__noinline __u32 read_remap_need(struct __sk_buff *skb, int is_direct)
{
	struct packet p;
	struct shared_tuple t;
	struct segment s = {};
	__u32 icmp_off;
	if (!parse_ports(skb, &p, &icmp_off) || !tuple_of(&p, icmp_off != 0, &t) || !is_own(&t.local))
		return 0;
	if (!is_direct)
		raise_port_use(t.local_port, SHARED_PORT_SERVED);
	const bool may_begin = icmp_off == 0 && (p.protocol == IPPROTO_UDP || (LOAD(skb, p.l4_off, &s) && is_syn(&s)));
	return (union remap_need){ { t.local_port, may_begin, port_use_of(t.local_port) == SHARED_PORT_REMAPPED } }.word;
}

// Returns the first remap whose tuple passes the test, or 0. Linux 5.10 has no stack for one more call.
static __always_inline int search_remaps(struct __sk_buff *skb, int is_direct, enum tuple_test test)
{
	for (__u32 remap = 1; remap <= RECORD_REMAPS; remap++)
		if (test_remap(skb, is_direct, remap, test))
			return (int)remap;
	return 0;
}

enum { REMAP_LATER = -1 };

// Gives a client's frame the port of its flow at the machine, and returns the number of that remap, or 0.
// A new flow gets a remap if its tuple is taken and a substitute is free. During a handover it must wait, and the
// result is REMAP_LATER.
__noinline int remap_received(struct __sk_buff *skb, int is_direct)
{
	const union remap_need need = { .word = read_remap_need(skb, is_direct) };
	const struct handover_state *h = find_handover();
	if (!need.may_begin && !need.may_be_remapped)
		return 0;
	if (test_remap(skb, is_direct, 0, IS_OURS))
		return 0;
	int remap = need.may_be_remapped ? search_remaps(skb, is_direct, need.may_begin ? IS_STILL_OURS : IS_OURS) : 0;
	if (remap == 0 && need.may_begin && !test_remap(skb, is_direct, 0, IS_FREE)) {
		if (h != nullptr && h->until_ns > coarse_now_ns())
			return REMAP_LATER;
		raise_port_use(need.port, SHARED_PORT_REMAPPED);
		remap = search_remaps(skb, is_direct, IS_FREE);
		struct cache_control *control = find_control_block();
		if (control != nullptr && remap != 0)
			add_in_order(&control->n_remaps, 1);
	}
	if (remap != 0)
		remap_client_port(skb, false, remap);
	return remap;
}
