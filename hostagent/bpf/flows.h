// The connections that the agent has delivered to the machine. Only their replies return to it.
// Each packet moves its connection's record on, whether the worker or a filter carries it. A VM's connection has a
// record only for its permit, and only the packets of a permitted flow move that record on.
//
//   TCP:   HOLD_LOOSE --the handshake ends--> HOLD_SETTLED --the machine's FIN--> HOLD_CALM --the end--> HOLD_LOOSE
#pragma once

#include "common/bpf/lib/sockets.h"
#include "hostagent/bpf/busy_ports.h"
#include "hostagent/bpf/dead_ends.h"
#include "hostagent/bpf/records.h"

enum { EARLY_BYTES_MAX = 65535 }; // the most bytes that a server sends before the handshake ends (RFC 7413)

#define SAME_PERMIT 2ull // replaces a packet's permit: its flow keeps the one that it has

struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1); // the loader sets the size
	__type(key, struct shared_tuple); // with the datagram's identification as its protocol
	__type(value, __u32);
} fragments SEC(".maps"); // the fragmented replies

static __always_inline __u8 echo_type(const struct packet *p, bool is_reply)
{
	if (is_reply)
		return p->is_ip6 ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY;
	return p->is_ip6 ? ICMP6_ECHO : ICMP_ECHO;
}

// Fills in the tuple of a packet's connection, as the machine sees it. Returns false if the packet belongs to no
// connection that a client can begin.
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

// Finds the record of a connection that the agent has delivered. Returns false if there is none.
static __always_inline bool find_delivered(const struct shared_tuple *t, struct flow *f)
{
	return find_flow(t, f) && f->record->phase != RECORD_DIRECT;
}

// Marks a record's tuple as one that the machine uses itself, so that its replies no longer go to the agent.
static __always_inline void mark_direct(const struct flow *f)
{
	f->record->phase = RECORD_DIRECT;
	f->record->permit = 0;
	f->record->hold = HOLD_LOOSE;
	renew_hold(f);
}

// Returns true if the machine has an open TCP connection with this packet's tuple. A client can use one port both for a
// VIP and for the machine's own address. The connection that the machine has open keeps the tuple.
static __always_inline bool has_open_socket(struct __sk_buff *skb, const struct packet *p)
{
	return match_tcp_socket(skb, p) == OPEN_SOCKET;
}

// Returns the entry that a permit names, or NULL if the permit has ended. A closed entry keeps its version, so this
// checks the tag, too.
static __always_inline const struct cache_entry *find_entry_of_permit(__u64 permit)
{
	const __u32 place = cache_place_of_permit(permit);
	const struct cache_set *set = find_set(place / CACHE_WAYS);
	if (set == NULL || *(const volatile __u16 *)&set->tags[place % CACHE_WAYS] < CACHE_FIRST_TAG)
		return NULL;
	const struct cache_entry *e = &set->entries[place % CACHE_WAYS];
	if (cache_permit(place, e->version) != permit)
		return NULL;
	return e;
}

static __always_inline void give_permit(struct shared_record *r, const struct cache_entry *e, __u64 permit)
{
	r->vip[0] = e->key.dst[0];
	r->vip[1] = e->key.dst[1];
	r->vip_port = e->key.ports >> 16;
	r->is_of_vm = e->link != 0;
	r->permit = permit;
}

// ---- The client's packets ----

static __always_inline bool ends_handshake(const struct shared_record *r, __u32 ack)
{
	return r->phase == RECORD_SYN_SENT && ack - r->awaited_ack <= EARLY_BYTES_MAX;
}

// Updates a record's phase and hold for a client's TCP segment without SYN.
static __always_inline void follow_client_segment(struct shared_record *r, __u32 flags, __u32 ack)
{
	if ((flags & TCP_RST) != 0) { // if the machine ignores it, its next packet settles the connection again
		r->was_reset = true;
		r->hold = HOLD_LOOSE;
		return;
	}
	if ((flags & TCP_FIN) != 0)
		r->has_client_fin = true;
	if (ends_handshake(r, ack)) {
		r->phase = RECORD_OPEN;
		r->hold = HOLD_SETTLED;
	}
	if (r->phase == RECORD_FIN_SENT && ack == r->awaited_ack)
		r->phase = RECORD_CLOSED;
	if (r->phase == RECORD_CLOSED && r->has_client_fin)
		r->hold = HOLD_LOOSE;
}

static __always_inline void follow_client_datagram(struct shared_record *r)
{
	if (r->hold == HOLD_LOOSE && r->is_answered)
		r->hold = HOLD_BUSY;
}

// Resets a record's state for a flow that the worker has opened. The record keeps any counts that the worker has not
// read yet.
static __always_inline void start_over(struct shared_record *r, bool is_guess)
{
	r->phase = RECORD_OPEN;
	r->hold = r->tuple.protocol == IPPROTO_TCP ? HOLD_LOOSE : hold_of_new_datagram(r->tuple.local_port);
	r->is_guess = is_guess;
	r->is_answered = false;
	r->has_client_fin = false;
	r->was_reset = false;
}

// Adds a record for a tuple, and points `f` at it. Returns false if the tuple gets no slot.
// If `has_rival`, `f` has another tuple's record with the same tag, which is hidden unless it is established. One in a
// hundred million tuples meets another one like that. `is_forced` is as for claim_slot.
static __always_inline bool add_flow(const struct shared_tuple *t, __u64 hash, bool has_rival, bool is_forced,
                                     struct flow *f)
{
	if (has_rival && f->record->hold == HOLD_SETTLED)
		return false;
	if (has_rival)
		hide_flow(f);
	int place = claim_slot(hash, is_forced);
	if (place == NO_RECORD)
		place = claim_slot(hash, is_forced);
	if (!flow_at(place, f))
		return false;
	record_begin(f->record, t);
	f->record->phase = RECORD_DIRECT;
	publish_flow(f, hash);
	return true;
}

static __always_inline void renew_permit(struct shared_record *r, __u64 permit)
{
	if (permit == SAME_PERMIT)
		return;
	const struct cache_entry *e = find_entry_of_permit(permit);
	r->is_forgotten = false;
	if (e != NULL)
		give_permit(r, e, permit);
	else
		r->permit = 0;
}

// Creates or updates the record of a packet that the worker, or an entry of its flow, delivers.
// The record gets `permit`, unless that is SAME_PERMIT. A VM's replies reach the worker without a record, too.
__noinline int flows_on_delivered(struct __sk_buff *skb, __u64 permit, int is_for_vm)
{
	struct packet p;
	struct shared_tuple t;
	struct segment s = { 0 };
	struct flow f = { 0 };
	if (!parse_frame(skb, &p) || !tuple_of(&p, false, &t))
		return 0;
	if (t.protocol == IPPROTO_TCP && !LOAD(skb, p.l4_off, &s))
		return 0;
	if (is_syn(&s) && !is_for_vm && has_open_socket(skb, &p))
		return 0;
	const __u64 hash = hash_tuple(&t);
	const bool has_tag = flow_at(search_records(hash), &f);
	const bool is_known = has_tag && record_has_tuple(f.record, &t);
	if ((s.flags & TCP_RST) != 0 && (!is_known || f.record->phase == RECORD_DIRECT))
		return 0;
	if (!is_known && !add_flow(&t, hash, has_tag, !is_for_vm, &f))
		return 0;
	if (is_syn(&s))
		dead_ends_note_repeat(&p, f.record);
	const bool is_next_datagram_flow = t.protocol != IPPROTO_TCP && f.record->is_forgotten;
	if (is_syn(&s) || f.record->phase == RECORD_DIRECT || is_next_datagram_flow)
		start_over(f.record, !is_syn(&s));
	else if (t.protocol == IPPROTO_TCP)
		follow_client_segment(f.record, s.flags, bpf_ntohl(s.ack));
	else
		follow_client_datagram(f.record);
	f.record->is_of_vm = is_for_vm;
	renew_permit(f.record, permit);
	renew_hold(&f);
	return 0;
}

// Handles a packet that comes to the machine directly, so that its replies do not go to the agent.
// If its tuple has a stale record of a delivered connection, this marks the record as direct.
static __always_inline void flows_on_direct(struct __sk_buff *skb, const struct packet *p)
{
	struct shared_tuple t;
	struct segment s;
	struct flow f;
	if (!tuple_of(p, false, &t) || !find_delivered(&t, &f))
		return;
	if (p->protocol != IPPROTO_TCP) {
		mark_direct(&f);
		return;
	}
	if (!LOAD(skb, p->l4_off, &s))
		return;
	const bool is_stale = is_syn(&s) ? !has_open_socket(skb, p) : f.record->is_guess;
	if (is_stale)
		mark_direct(&f);
}

// ---- The machine's packets ----

// Updates a record's phase and hold for a TCP segment of the machine. `end` is the sequence number behind the segment's
// bytes.
static __always_inline void follow_machine_segment(struct shared_record *r, __u32 flags, __u32 end)
{
	if ((flags & TCP_RST) != 0) {
		if (r->hold != HOLD_LOOSE)
			r->phase = RECORD_CLOSED;
		r->was_reset = true;
		r->hold = HOLD_LOOSE;
		return;
	}
	const bool skips_handshake = r->hold == HOLD_LOOSE && r->phase == RECORD_OPEN && (flags & TCP_SYN) == 0;
	if (r->was_reset || skips_handshake) { // only the worker knows what that means for the flow
		r->was_reset = false;
		r->permit = 0;
	}
	if (r->phase == RECORD_CLOSED)
		return;
	if ((flags & (TCP_SYN | TCP_FIN)) != 0) {
		r->awaited_ack = end + 1;
		r->phase = (flags & TCP_SYN) != 0 ? RECORD_SYN_SENT : RECORD_FIN_SENT;
	}
	if (r->phase != RECORD_SYN_SENT)
		r->hold = r->phase == RECORD_FIN_SENT ? HOLD_CALM : HOLD_SETTLED;
}

// Updates a flow's record for a packet that the machine sends. Returns false if the machine begins a connection of its
// own with this tuple, or if the TCP header is cut short.
static __always_inline bool follow_machine(struct __sk_buff *skb, const struct packet *p, const struct flow *f)
{
	struct segment s;
	if (p->protocol == IPPROTO_TCP) {
		if (!LOAD(skb, p->l4_off, &s))
			return false;
		if (is_syn(&s)) {
			mark_direct(f);
			return false;
		}
		follow_machine_segment(f->record, s.flags, bpf_ntohl(s.seq) + skb->len - p->l4_off - (s.data_offset >> 4) * 4);
	}
	renew_hold(f);
	return true;
}

// Returns true if an ICMP error quotes a packet that the agent has delivered.
SUBPROGRAM int quotes_delivery(struct __sk_buff *skb, const struct packet *p)
{
	struct shared_tuple t;
	struct packet quoted = { 0 };
	struct flow f;
	if (p == NULL || !parse_quoted(skb, p, &quoted))
		return false;
	return tuple_of(&quoted, false, &t) && find_delivered(&t, &f);
}

static __always_inline bool answers_delivery(struct __sk_buff *skb, struct packet *p)
{
	struct shared_tuple t;
	struct flow f;
	if (is_icmp_error(p))
		return quotes_delivery(skb, p);
	if (!tuple_of(p, true, &t) || !find_delivered(&t, &f))
		return false;
	p->record = 1 + f.place;
	return follow_machine(skb, p, &f);
}

// Returns true if a packet that the machine sends belongs to a connection that the agent has delivered.
// Unless the packet is an ICMP error or a later fragment, this also updates the connection's record, and names it in
// `p`.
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
		bpf_map_update_elem(&fragments, &datagram, &(__u32){ 0 }, BPF_ANY);
	else
		bpf_map_delete_elem(&fragments, &datagram);
	return is_ours;
}
