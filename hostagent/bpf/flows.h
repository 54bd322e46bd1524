// The connections that the agent has delivered to the machine. Only their replies return to it.
//
//   TCP:   loose --the handshake ends--> settled --a RST, or the machine's FIN is acknowledged--> loose
//
// A full table evicts its least recently used entries. Floods fill only `loose` and `datagrams`, and so evict no
// established connection.
// A connection is in at least one table at any moment, since another CPU may be looking for it.
#pragma once

#include "common/bpf/sockets.h"
#include "hostagent/bpf/flow_tables.h"

enum { EARLY_BYTES_MAX = 65535 }; // that a server sends before the handshake ends (RFC 7413)

#define SAME_PERMIT 2ull // in the place of a packet's permit: its flow keeps the one that it has

static __always_inline __u8 echo_type(const struct packet *p, bool is_reply)
{
	if (is_reply)
		return p->is_ip6 ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY;
	return p->is_ip6 ? ICMP6_ECHO : ICMP_ECHO;
}

// False: the packet belongs to no connection that a client can begin.
static __always_inline bool tuple_of(const struct packet *p, bool is_reply, struct shared_tuple *t)
{
	if (is_reply)
		*t = (struct shared_tuple){ p->src, p->dst, p->l4.src_port, p->l4.dst_port, p->protocol };
	else
		*t = (struct shared_tuple){ p->dst, p->src, p->l4.dst_port, p->l4.src_port, p->protocol };
	if (p->fragment == LATER_FRAGMENT)
		return false;
	if (has_ports(p))
		return true;
	t->local_port = 0;
	t->remote_port = 0;
	if (!ip_protocol_is_icmp(p->protocol))
		return true;
	t->remote_port = p->l4.echo_id;
	return p->l4.type == echo_type(p, is_reply);
}

static __always_inline struct shared_flow *lookup_any_tcp(const struct shared_tuple *t, bool *is_settled)
{
	struct shared_flow *flow = table_lookup(SHARED_SETTLED, t);
	*is_settled = flow != NULL;
	if (flow != NULL)
		return flow;
	return bpf_map_lookup_elem(&loose, t);
}

static __always_inline struct shared_flow *unless_direct(struct shared_flow *flow)
{
	if (flow == NULL || flow->phase == SHARED_DIRECT)
		return NULL;
	return flow;
}

static __always_inline struct shared_flow *lookup_tcp(const struct shared_tuple *t, bool *is_settled)
{
	return unless_direct(lookup_any_tcp(t, is_settled));
}

static __always_inline void put(struct flow_map *map, const struct shared_tuple *t, struct shared_flow flow)
{
	bpf_map_update_elem(map, t, &flow, BPF_ANY);
}

static __always_inline void loosen(const struct shared_tuple *t, const struct shared_flow *flow,
                                   enum shared_phase phase)
{
	put(&loose, t, (struct shared_flow){ flow->awaited_ack, phase, flow->is_guess, flow->permit });
	delete_settled(t);
}

static __always_inline void mark_direct(const struct shared_tuple *t)
{
	put(&loose, t, (struct shared_flow){ .phase = SHARED_DIRECT });
	delete_settled(t);
}

// A client can use one port both for a VIP and for the machine's own address. The connection that the machine has open
// keeps the tuple.
static __always_inline bool has_open_socket(struct __sk_buff *skb, const struct packet *p)
{
	return match_tcp_socket(skb, p) == OPEN_SOCKET;
}

static __always_inline bool ends_handshake(const struct shared_flow *flow, __u32 ack)
{
	return flow->phase == SHARED_SYN_SENT && ack - flow->awaited_ack <= EARLY_BYTES_MAX;
}

static __always_inline void renew_permit(struct shared_flow *flow, const struct packet *p)
{
	if (p->permit != SAME_PERMIT && p->permit != flow->permit)
		flow->permit = p->permit;
}

static __always_inline void on_delivered_tcp(struct __sk_buff *skb, const struct packet *p,
                                             const struct shared_tuple *t)
{
	struct segment s;
	bool is_settled = false;
	if (!LOAD(skb, p->l4_off, &s))
		return;
	struct shared_flow *flow = NULL;
	if (p->match != NEW_TUPLE)
		flow = lookup_tcp(t, &is_settled);
	if (is_syn(&s)) {
		if (has_open_socket(skb, p))
			return;
		put(&loose, t, (struct shared_flow){ .permit = p->permit });
		if (is_settled)
			delete_settled(t);
		return;
	}
	if (flow != NULL)
		renew_permit(flow, p);
	if ((s.flags & TCP_RST) != 0) {
		if (flow != NULL && is_settled) // if the machine ignores the RST, its next packet settles the connection again
			loosen(t, flow, SHARED_OPEN);
	} else if (flow == NULL) {
		put(&loose, t, (struct shared_flow){ .is_guess = true });
	} else if (ends_handshake(flow, bpf_ntohl(s.ack))) {
		table_put(SHARED_SETTLED, t, (struct shared_flow){ .is_guess = flow->is_guess, .permit = flow->permit });
	} else if (flow->phase == SHARED_FIN_SENT && bpf_ntohl(s.ack) == flow->awaited_ack) {
		loosen(t, flow, SHARED_CLOSED);
	}
}

static __always_inline void on_delivered_datagram(const struct packet *p, const struct shared_tuple *t)
{
	struct shared_flow *flow = NULL;
	if (p->match == GOES_ON)
		return;
	if (p->match != NEW_TUPLE)
		flow = table_lookup(SHARED_DATAGRAMS, t);
	const struct shared_flow fresh = { .permit = p->permit };
	if (flow == NULL)
		table_put(SHARED_DATAGRAMS, t, fresh);
	else if (flow->phase == SHARED_DIRECT)
		*flow = fresh;
	else
		renew_permit(flow, p);
}

// The agent delivers this packet to the machine.
static __always_inline void flows_on_delivered(struct __sk_buff *skb, const struct packet *p)
{
	struct shared_tuple t;
	if (!tuple_of(p, false, &t))
		return;
	if (p->protocol == IPPROTO_TCP)
		on_delivered_tcp(skb, p, &t);
	else
		on_delivered_datagram(p, &t);
}

// What the tables know about a client's packet with this acknowledgement. Returns an enum flow_match.
SUBPROGRAM int flows_match(const struct shared_tuple *tuple, __u64 permit, __u32 ack, int ends_permit)
{
	bool is_settled = true;
	if (tuple == NULL)
		return NOT_PERMITTED;
	const struct shared_tuple t = *tuple; // older kernels take keys only from the stack
	struct shared_flow *flow =
		t.protocol == IPPROTO_TCP ? lookup_any_tcp(&t, &is_settled) : table_lookup(SHARED_DATAGRAMS, &t);
	if (flow == NULL)
		return NEW_TUPLE;
	if (ends_permit)
		flow->permit = 0;
	if (flow->permit != permit)
		return NOT_PERMITTED;
	if (is_settled || ends_handshake(flow, ack))
		return GOES_ON;
	if (flow->phase == SHARED_CLOSED && ack == flow->awaited_ack) // a late packet of this connection
		return GOES_ON;
	return MAY_BE_OTHER;
}

// This packet comes to the machine directly, so its replies must not go to the agent.
static __noinline void flows_on_direct(struct __sk_buff *skb, const struct packet *p)
{
	struct shared_tuple t;
	struct segment s;
	bool is_settled;
	if (!tuple_of(p, false, &t))
		return;
	if (p->protocol != IPPROTO_TCP) {
		struct shared_flow *of_datagrams = unless_direct(table_lookup(SHARED_DATAGRAMS, &t));
		if (of_datagrams != NULL)
			*of_datagrams = (struct shared_flow){ .phase = SHARED_DIRECT };
		return;
	}
	const struct shared_flow *flow = lookup_tcp(&t, &is_settled);
	if (flow == NULL || !LOAD(skb, p->l4_off, &s))
		return;
	const bool is_stale = is_syn(&s) ? !has_open_socket(skb, p) : flow->is_guess;
	if (is_stale)
		mark_direct(&t);
}

static __always_inline bool on_sent_tcp(struct __sk_buff *skb, struct packet *p, const struct shared_tuple *t)
{
	struct segment s;
	bool is_settled;
	struct shared_flow *flow = lookup_tcp(t, &is_settled);
	if (flow == NULL || !LOAD(skb, p->l4_off, &s))
		return false;
	if (is_syn(&s)) {
		mark_direct(t);
		return false;
	}
	p->permit = flow->permit;
	if (flow->phase == SHARED_CLOSED)
		return true;
	if ((s.flags & (TCP_SYN | TCP_FIN)) != 0) {
		flow->awaited_ack = bpf_ntohl(s.seq) + skb->len - p->l4_off - (s.data_offset >> 4) * 4 + 1;
		flow->phase = (s.flags & TCP_SYN) != 0 ? SHARED_SYN_SENT : SHARED_FIN_SENT;
	}
	if ((s.flags & TCP_RST) != 0) {
		if (is_settled)
			loosen(t, flow, SHARED_CLOSED);
	} else if (!is_settled && flow->phase != SHARED_SYN_SENT) {
		table_put(SHARED_SETTLED, t, *flow);
	}
	return true;
}

static __always_inline bool answers_delivery(struct __sk_buff *skb, struct packet *p)
{
	struct shared_tuple t;
	struct packet quoted = { 0 };
	bool is_settled;
	const bool is_error = parse_quoted(skb, p, &quoted);
	const bool has_tuple = is_error ? tuple_of(&quoted, false, &t) : tuple_of(p, true, &t);
	if (!has_tuple)
		return false;
	if (t.protocol == IPPROTO_TCP && is_error)
		return lookup_tcp(&t, &is_settled) != NULL;
	if (t.protocol == IPPROTO_TCP)
		return on_sent_tcp(skb, p, &t);
	const struct shared_flow *flow = unless_direct(table_lookup(SHARED_DATAGRAMS, &t));
	if (flow == NULL)
		return false;
	p->permit = flow->permit;
	return true;
}

// The machine sends this packet. True: it belongs to a connection that the agent has delivered, and `p` gets its
// permit.
SUBPROGRAM int flows_on_sent(struct __sk_buff *skb, struct packet *p)
{
	if (p == NULL)
		return false;
	const bool is_ours = answers_delivery(skb, p);
	if (p->fragment == WHOLE)
		return is_ours;
	const struct shared_tuple datagram = { .local = p->src, .remote = p->dst, .protocol = p->fragment_id };
	if (p->fragment == LATER_FRAGMENT)
		return bpf_map_lookup_elem(&fragments, &datagram) != NULL;
	if (is_ours)
		put(&fragments, &datagram, (struct shared_flow){ 0 });
	else
		bpf_map_delete_elem(&fragments, &datagram);
	return is_ours;
}
