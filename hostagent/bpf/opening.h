// Opens a plain flow with its first packet, by the entry of its port.
#pragma once

#include "common/bpf/lib/buckets.h"
#include "hostagent/bpf/own_calls.h"
#include "hostagent/bpf/decap.h"

// Returns PUNT_NONE if the agent would open a flow for this packet and do nothing else, and otherwise the punt reason.
static __always_inline enum punt_reason check_opening(const struct cache_entry *e, const struct packet *p,
                                                      const struct flow_info *info, __u32 mark)
{
	if (p->protocol == IPPROTO_TCP && (info->flags & (TCP_SYN | TCP_ACK | TCP_FIN | TCP_RST)) != TCP_SYN)
		return PUNT_FLOW_STATE;
	if (!e->may_open)
		return PUNT_NEW_FLOW;
	if (encap_is_marked(mark, ENCAP_STAND_IN))
		return PUNT_OTHER_OWNER;
	if (chain_is_detour(bpf_htons(mark))) // the flow may be at an owner that has not been asked yet
		return PUNT_DETOUR;
	if (is_on_punt_list(p))
		return PUNT_CLIENT;
	if (is_own_call(p) || agent_takes(&p->src))
		return PUNT_CLIENT;
	if (is_denied(e, p))
		return PUNT_FIREWALL;
	if (e->table != 0 && !owner_of(e->table, &info->key, (int)p->is_ip6))
		return PUNT_OTHER_OWNER;
	return PUNT_NONE;
}

// Returns true if the machine has an open TCP connection with the tuple that this packet gets by the entry.
static __always_inline bool meets_open_socket(struct __sk_buff *skb, struct packet *p, const struct flow_info *info,
                                              const struct cache_entry *e)
{
	p->dst = addr_of_words(e->addr);
	p->l4.dst_port = e->ports >> 16;
	const bool is_open = has_open_socket(skb, p);
	p->dst = addr_of_words(info->key.dst);
	p->l4.dst_port = info->key.ports >> 16;
	return is_open;
}

// Takes one of the entries that the worker has set aside in its flow table for new connections. Returns false if none
// is left. An absent worker sets none aside, and only the records limit the connections then.
static __always_inline bool take_opening(void)
{
	struct cache_control *control = find_control_block();
	if (control == nullptr)
		return false;
	if (control->n_spare_openings <= 0)
		return is_agent_away();
	ATOMIC_ADD(&control->n_spare_openings, -1);
	return true;
}

// Gives a new flow its record. It reuses the record of the tuple's previous flow, unless the worker has yet to read
// that. Returns false if no slot is available, or if the flow table may have no room for the connection.
static __always_inline bool open_record(const struct packet *p, const struct cache_entry *e, struct flow *f)
{
	__u32 earlier = 0;
	__u8 serial = 0;
	if (p->protocol == IPPROTO_TCP && !take_opening())
		return false;
	const struct shared_tuple t = tuple_by_entry(e, p);
	const __u64 hash = hash_tuple(&t);
	if (!flow_at(p->record - 1, f) || is_dirty(f)) {
		const int place = claim_slot(hash, false);
		if (place == NO_RECORD)
			return false;
		earlier = p->record;
		if (flow_at(earlier - 1, f)) {
			serial = f->record->serial + 1;
			hide_flow(f);
		}
		if (!flow_at(place, f))
			return false;
	}
	if (e->link == 0)
		raise_port_use(t.local_port, SHARED_PORT_SERVED);
	record_begin(f->record, &t);
	f->record->is_new = true;
	f->record->earlier = earlier;
	f->record->serial = serial;
	if (t.protocol != IPPROTO_TCP)
		f->record->hold = hold_of_new_datagram(t.local_port);
	publish_flow(f, hash);
	return true;
}

// Records the time, header size and sequence number of a flow's first packet. A client repeats no SYN before the worker
// has read the first one, so a copy with another sequence number makes the attempt less credible.
static __always_inline void note_first_packet(struct shared_record *r, const struct packet *p,
                                              const struct flow_info *info)
{
	if (record_count_events(r->events, EVENT_ASKED) == 0) {
		r->asked_us = program_now_us();
		r->syn_bytes = info->header_bytes - ip_bytes(p);
	} else if (r->client_seq != info->seq) {
		r->syn_bytes = 0;
	}
	r->client_seq = info->seq;
}

// Opens a flow for its first packet or a repeated SYN, and decapsulates that packet. `p` names the tuple's record, if
// it has one. Returns the reason to punt the packet, or PUNT_NONE.
static __always_inline enum punt_reason open_flow(struct __sk_buff *skb, struct packet *p, const struct flow_info *info,
                                                  __u32 mark, __u32 entry_place)
{
	const struct cache_entry *e = entry_at(entry_place);
	const __u64 events = record_event_bit(EVENT_ASKED);
	struct flow f = {};
	if (e == nullptr)
		return PUNT_NO_ENTRY;
	const __u64 permit = cache_permit(entry_place, e->version);
	enum punt_reason reason = check_opening(e, p, info, mark);
	if (reason != PUNT_NONE)
		return reason;
	if (p->protocol == IPPROTO_TCP && e->link == 0 && meets_open_socket(skb, p, info, e))
		return PUNT_FLOW_STATE;
	const int mss = read_mss(skb, p, info);
	reason = check_carrying(skb, info, mss, e->mtu, events);
	if (reason != PUNT_NONE)
		return reason;
	if (flow_at(p->record - 1, &f) && is_half_open(f.record)) {
		dead_ends_note_repeat(p, f.record);
		renew_hold(&f);
	} else if (!open_record(p, e, &f)) {
		return PUNT_BACKLOG;
	}
	if (!decap(skb, p, e, e->ports | p->l4.src_port)) {
		f.record->is_new = false;
		return PUNT_KERNEL_ERROR;
	}
	give_permit(f.record, e, permit);
	note_first_packet(f.record, p, info);
	note_carried(skb, info, &f, false, events, clamp_mss(skb, p, mss, e->mss));
	count_usage(skb, e, info, USAGE_IN);
	return PUNT_NONE;
}

// Parses a frame in which decap_known has found a FIRST_PACKET, and calls open_flow for it.
// Returns the reason to punt the packet, or PUNT_NONE.
__noinline enum punt_reason decap_first(struct __sk_buff *skb, __u32 entry_place, __u32 record)
{
	struct packet p;
	struct flow_info info;
	union ip_start outer;
	if (!LOAD(skb, ETH_BYTES, &outer) || !read_inner_flow_info(skb, has_type(skb, ETH_P_IPV6), &p, &info))
		return PUNT_HEADER;
	if (measure(skb, &p, ETH_BYTES + ip_bytes(&p), &info) != PUNT_NONE)
		return PUNT_HEADER;
	p.record = record;
	return open_flow(skb, &p, &info, bpf_ntohs(mark_of(&outer, &p)), entry_place);
}
