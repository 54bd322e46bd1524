// The connections that the agent has delivered to the machine. Only their replies return to it.
// Each packet moves its connection's record on, whether the worker or a filter carries it. A VM's connection has a
// record only for its permit, and only the packets of a permitted flow move that record on.
// A direct connection to a port that the agent serves has a record, too, which keeps others from its tuple (remaps.h).
//
//   TCP:   HOLD_LOOSE --the handshake ends--> HOLD_SETTLED --the machine's FIN--> HOLD_CALM --the end--> HOLD_LOOSE
#pragma once

#include "hostagent/bpf/busy_ports.h"
#include "hostagent/bpf/dead_ends.h"
#include "hostagent/bpf/remaps.h"

enum { EARLY_BYTES_MAX = 65535 }; // the most bytes that a server sends before the handshake ends (RFC 7413)

#define SAME_PERMIT 2ull // replaces a packet's permit: its flow keeps the one that it has

struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1); // the loader sets the size
	__type(key, struct shared_tuple); // with the datagram's identification as its protocol
	__type(value, __u32);
} fragments SEC(".maps"); // the fragmented replies

// Returns the entry that a permit names, or NULL if the permit has ended. A closed entry keeps its version, so this
// checks the tag, too.
static __always_inline const struct cache_entry *find_entry_of_permit(__u64 permit)
{
	const __u32 place = cache_place_of_permit(permit);
	const struct cache_set *set = find_set(place / CACHE_WAYS);
	if (set == nullptr || *(const volatile __u16 *)&set->tags[place % CACHE_WAYS] < CACHE_FIRST_TAG)
		return nullptr;
	const struct cache_entry *e = &set->entries[place % CACHE_WAYS];
	if (cache_permit(place, e->version) != permit)
		return nullptr;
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

enum arrival { DELIVERED_TO_MACHINE, DELIVERED_TO_VM, DIRECT };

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

// Gives a record to a new flow that no filter has opened. The record keeps any counts that the worker has not read yet.
static __always_inline void start_over(struct shared_record *r, bool is_direct, __u32 remap, bool is_guess)
{
	r->phase = RECORD_OPEN;
	r->hold = r->tuple.protocol == IPPROTO_TCP ? HOLD_LOOSE : hold_of_new_datagram(r->tuple.local_port);
	r->is_direct = is_direct;
	r->remap = remap;
	r->is_guess = is_guess;
	r->is_answered = false;
	r->has_client_fin = false;
	r->was_reset = false;
	r->is_forgotten = false;
	if (is_direct || remap != 0)
		r->permit = 0;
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
	f->record->is_direct = true; // until it has its state
	publish_flow(f, hash);
	return true;
}

static __always_inline void renew_permit(struct shared_record *r, __u64 permit)
{
	if (permit == SAME_PERMIT)
		return;
	const struct cache_entry *e = find_entry_of_permit(permit);
	r->is_forgotten = false;
	if (e != nullptr)
		give_permit(r, e, permit);
	else
		r->permit = 0;
}

// Returns true if a TCP segment from the middle of a connection takes the record of another flow.
static __always_inline bool takes_over(const struct flow *f, bool is_direct)
{
	if (f->record->is_of_vm)
		return true;
	return f->record->is_guess || (!is_direct && !is_alive(f));
}

// Creates or updates the record of a client's packet, which has passed remap_received with the result `remap`.
// The record gets `permit`, unless that is SAME_PERMIT. A VM's replies reach the worker without a record, too.
__noinline int flows_on_received(struct __sk_buff *skb, __u64 permit, enum arrival arrival, __u32 remap)
{
	struct packet p;
	struct shared_tuple t;
	struct segment s = {};
	struct flow f = {};
	const bool is_direct = arrival == DIRECT;
	if (!parse_frame(skb, &p) || !tuple_of(&p, false, &t))
		return 0;
	if (t.protocol == IPPROTO_TCP && !LOAD(skb, p.l4_off, &s))
		return 0;
	if (is_syn(&s) && arrival != DELIVERED_TO_VM && has_open_socket(skb, &p))
		return 0;
	const __u64 hash = hash_tuple(&t);
	const bool has_tag = flow_at(search_records(hash), &f);
	const bool is_known = has_tag && record_has_tuple(f.record, &t);
	const bool continues = is_known && is_record_of(f.record, is_direct, remap);
	if (!continues && (s.flags & TCP_RST) != 0)
		return 0;
	if (!continues && is_known && t.protocol == IPPROTO_TCP && !is_syn(&s) && !takes_over(&f, is_direct))
		return 0;
	if (!is_known && !add_flow(&t, hash, has_tag, arrival == DELIVERED_TO_MACHINE || remap != 0, &f))
		return 0;
	if (continues && is_syn(&s) && !is_direct)
		dead_ends_note_repeat(&p, f.record);
	if (!continues || is_syn(&s) || (t.protocol != IPPROTO_TCP && f.record->is_forgotten))
		start_over(f.record, is_direct, remap, !is_syn(&s));
	else if (t.protocol == IPPROTO_TCP)
		follow_client_segment(f.record, s.flags, bpf_ntohl(s.ack));
	else
		follow_client_datagram(f.record);
	f.record->is_of_vm = arrival == DELIVERED_TO_VM;
	renew_permit(f.record, remap == 0 ? permit : 0);
	renew_hold(&f);
	return 0;
}

// Remaps and records a packet that the worker, or an entry of its flow, delivers to the machine.
// Returns false if the packet must be dropped.
static __always_inline bool flows_on_delivered(struct __sk_buff *skb, __u64 permit)
{
	const int remap = remap_received(skb, false);
	if (remap == REMAP_LATER)
		return false;
	flows_on_received(skb, permit, DELIVERED_TO_MACHINE, remap);
	return true;
}

// Returns true if a packet that comes to the machine directly may meet the tuple of a delivered flow.
static __always_inline bool flows_concern(const struct packet *p)
{
	struct shared_tuple t;
	struct flow f;
	if (!tuple_of(p, false, &t))
		return is_icmp_error(p);
	if (has_ports(p) && is_own(&p->dst))
		return port_use_of(t.local_port) != SHARED_PORT_UNUSED;
	return find_flow(&t, &f);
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
	// With SYN cookies, the machine may have accepted the acknowledgement of an earlier SYN-ACK.
	if (r->phase == RECORD_SYN_SENT && (flags & TCP_SYN) == 0 && end - r->awaited_ack > EARLY_BYTES_MAX)
		r->phase = RECORD_OPEN;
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

// Updates a flow's record for a packet that the machine sends. Returns false if the TCP header is cut short.
static __always_inline bool follow_machine(struct __sk_buff *skb, const struct packet *p, const struct flow *f)
{
	struct segment s;
	if (p->protocol == IPPROTO_TCP) {
		if (!LOAD(skb, p->l4_off, &s))
			return false;
		const __u32 end = bpf_ntohl(s.seq) + skb->len - p->l4_off - (s.data_offset >> 4) * 4;
		if (is_syn(&s)) // the machine begins a connection of its own with this tuple
			start_over(f->record, true, 0, false);
		else
			follow_machine_segment(f->record, s.flags, end);
	} else if (f->record->is_direct || f->record->remap != 0) {
		f->record->is_answered = true;
	}
	renew_hold(f);
	return true;
}

// Returns the place of the record of the client's packet that an ICMP error quotes, or NO_RECORD.
__noinline int find_quoted_record(struct __sk_buff *skb)
{
	struct shared_tuple t;
	struct packet p;
	struct flow f;
	if (!parse_frame(skb, &p) || !parse_ip(skb, p.l4_off + ICMP_BYTES, (int)p.is_ip6, &p))
		return NO_RECORD;
	return tuple_of(&p, false, &t) && find_flow(&t, &f) ? (int)f.place : NO_RECORD;
}

static __always_inline bool answers_delivery(struct __sk_buff *skb, struct packet *p)
{
	struct shared_tuple t;
	struct flow f;
	if (is_icmp_error(p)) {
		if (!flow_at(find_quoted_record(skb), &f))
			return false;
	} else {
		if (!tuple_of(p, true, &t) || !find_flow(&t, &f) || !follow_machine(skb, p, &f))
			return false;
		p->record = 1 + f.place;
	}
	const bool is_direct = f.record->is_direct;
	const __u32 remap = f.record->remap;
	if (remap != 0) {
		remap_client_port(skb, true, remap);
		if (has_ports(p))
			p->l4.dst_port = record_remap_port(p->l4.dst_port, remap);
		if (is_direct)
			skb->tc_index = HAS_ALIAS; // no filter may look the packet up again
	}
	return !is_direct;
}

// Returns true if a packet that the machine sends belongs to a connection that the agent has delivered.
// Unless the packet is an ICMP error or a later fragment, this also updates the connection's record, and names it in
// `p`. The packet of a remapped connection gets its client's own port back.
SUBPROGRAM int flows_on_sent(struct __sk_buff *skb, struct packet *p)
{
	if (p == nullptr)
		return false;
	const bool is_ours = answers_delivery(skb, p);
	if (p->fragment == WHOLE)
		return is_ours;
	const struct shared_tuple datagram = { .local = p->src, .remote = p->dst, .protocol = p->fragment_id };
	if (p->fragment == LATER_FRAGMENT)
		return bpf_map_lookup_elem(&fragments, &datagram) != nullptr;
	if (is_ours)
		bpf_map_update_elem(&fragments, &datagram, &(__u32){ 0 }, BPF_ANY);
	else
		bpf_map_delete_elem(&fragments, &datagram);
	return is_ours;
}
