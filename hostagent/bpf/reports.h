// Reports the events that no worker has read to the next agent (common/bpf/loader/unread_reports.h). Each event becomes
// the report of a packet.
// A later request gets the records that the next agent cannot derive from its flow table.
#pragma once

#include "hostagent/bpf/records.h"
#include "hostagent/bpf/usage.h"

// The reports come in passes over the table, the most important ones first, since a flood may leave too many.
// A cursor stops in the two passes that begin with END.
enum pass { OF_LASTING, OF_WAITING, OF_FINISHED, END_OF_EVENTS, OF_RECORDS, END_OF_RECORDS };

// After this many reports, only the first pass goes on, so that a flood cannot delay the next agent.
enum { OPTIONAL_REPORTS_MAX = 32768 };

#define HANDOVER_NS 900000000ull // the next agent replaces the filters within this time after it has the records

// A cursor has a pass in its highest bits, and below them a place times CURSOR_EVENTS, plus an event.
enum { CURSOR_EVENTS = EVENT_NONE + 1, CURSOR_PASS_SHIFT = 40, SEEK_STEPS = 512 };

static __always_inline __u64 next_multiple(__u64 cursor, __u64 of)
{
	return cursor - cursor % of + of;
}

static __always_inline enum pass pass_of(const struct shared_record *r)
{
	if (r->hold != HOLD_LOOSE)
		return OF_LASTING;
	return r->is_new && (r->is_answered || record_is_over(r)) ? OF_FINISHED : OF_WAITING;
}

// Returns true if any record in this record's group of slots is dirty.
static __always_inline bool is_group_dirty(const struct flow *f)
{
	const record_word *dirty = (const record_word *)&f->block->dirty[slot_of(f->place) & -RECORD_GROUP_SLOTS];
	__u64 any = 0;
	for (__u32 i = 0; i < RECORD_GROUP_SLOTS / sizeof *dirty; i++)
		any |= dirty[i];
	return any != 0;
}

// Returns true if a flow is alive, and its record does not follow from the flow table: it is remapped or direct, or an
// established connection that the worker has forgotten. A flood leaves no such record. If the next agent has lost the
// flow table, no record follows from it.
static __always_inline bool needs_handover(const struct flow *f)
{
	const struct shared_record *r = f->record;
	const struct handover_state *h = find_handover();
	if (f->block->slots[slot_of(f->place)].tag == 0 || r->is_of_vm || !is_alive(f))
		return false;
	if (r->remap != 0)
		return true;
	if (h != nullptr && h->least_hold != 0 && r->hold >= h->least_hold && !r->is_direct)
		return true;
	return r->hold != HOLD_LOOSE && (r->is_direct || r->is_forgotten);
}

// Advances a cursor by one step towards the next report. Returns the same cursor if it is at one, or at an end.
__noinline __u64 step_to_event(__u64 cursor)
{
	struct flow f;
	const __u32 event = cursor % CURSOR_EVENTS;
	const __u64 pass = cursor >> CURSOR_PASS_SHIFT;
	if (pass == END_OF_EVENTS || pass >= END_OF_RECORDS)
		return cursor;
	if (!flow_at(cursor / CURSOR_EVENTS, &f))
		return next_multiple(cursor, 1ull << CURSOR_PASS_SHIFT);
	if (pass == OF_RECORDS)
		return event == 0 && needs_handover(&f) ? cursor : next_multiple(cursor, CURSOR_EVENTS);
	if (!is_group_dirty(&f))
		return next_multiple(cursor, (__u64)RECORD_GROUP_SLOTS * CURSOR_EVENTS);
	if (!is_dirty(&f) || pass_of(f.record) != pass)
		return next_multiple(cursor, CURSOR_EVENTS);
	if (f.block->slots[slot_of(f.place)].tag == 0) // another connection has its tuple
		return next_multiple(cursor, CURSOR_EVENTS);
	if (event == EVENT_NONE || record_count_events(f.record->events, event) == 0)
		return cursor + 1;
	return cursor;
}

// Defines a function that repeats `step` until the cursor stops, at most SEEK_STEPS times. The verifier follows each
// iteration of a loop, but checks a global function only once. So three short loops nest.
#define DEFINE_SEEK(name, step)                \
	__noinline __u64 name(__u64 cursor)        \
	{                                          \
		for (int i = 0; i < SEEK_STEPS; i++) { \
			const __u64 next = step(cursor);   \
			if (next == cursor)                \
				break;                         \
			cursor = next;                     \
		}                                      \
		return cursor;                         \
	}

DEFINE_SEEK(seek_near_event, step_to_event)
DEFINE_SEEK(seek_far_event, seek_near_event)
DEFINE_SEEK(seek_event, seek_far_event)

static __always_inline void write_ends(const struct shared_record *r, bool is_reply, struct cache_report *report)
{
	const struct shared_tuple *t = &r->tuple;
	report->key.protocol = t->protocol;
	if (is_reply) {
		report->key.action = CACHE_REPLY;
		report->key.ports = join_ports(t->local_port, t->remote_port);
		report->ports = join_ports(r->vip_port, t->remote_port);
		__builtin_memcpy(report->key.src, &t->local, sizeof t->local);
		__builtin_memcpy(report->key.dst, &t->remote, sizeof t->remote);
		__builtin_memcpy(report->addr, r->vip, sizeof r->vip);
	} else {
		report->key.action = CACHE_UNWRAP;
		report->key.ports = join_ports(t->remote_port, r->vip_port);
		report->ports = join_ports(t->remote_port, t->local_port);
		__builtin_memcpy(report->key.src, &t->remote, sizeof t->remote);
		__builtin_memcpy(report->key.dst, r->vip, sizeof r->vip);
		__builtin_memcpy(report->addr, &t->local, sizeof t->local);
	}
}

static __always_inline void write_report(const struct shared_record *r, __u32 event, __u64 now_us,
                                         struct cache_report *report)
{
	const bool is_reply = record_is_event_of_machine(event);
	const __u32 then_us = event == EVENT_ASKED ? r->asked_us : r->completed_us;
	const __u64 volume = r->volumes[event % 2];
	write_ends(r, is_reply, report);
	if (event <= EVENT_ANSWERED && volume >> RECORD_BYTE_BITS <= UINT16_MAX) { // the first report of each direction
		report->n_packets = volume >> RECORD_BYTE_BITS;
		report->bytes = volume;
	}
	if (event <= EVENT_COMPLETED && then_us != 0)
		report->time_ns = (now_us - ((__u32)now_us - then_us)) * 1000;
	report->traits = (event == EVENT_ASKED ? CACHE_OPENED : 0) | (r->is_of_vm ? CACHE_OF_VM : 0);
	report->l4_bytes = sizeof(struct udp_header);
	if (r->tuple.protocol != IPPROTO_TCP)
		return;
	report->l4_bytes = r->syn_bytes > sizeof(struct tcp_header) ? r->syn_bytes : sizeof(struct tcp_header);
	report->tcp_flags = record_tcp_flags(event);
	report->seq = is_reply ? r->awaited_ack - 1 : r->client_seq - (event == EVENT_CLIENT_FIN);
	report->ack = r->awaited_ack;
}

// Writes the next report before the pass `end` into the request frame. Returns false if there is none.
__noinline int put_next_report(struct __sk_buff *skb, __u64 end)
{
	const struct cache_control *control = find_control_block();
	struct handover_state *h = find_handover();
	struct cache_report report = {};
	struct flow f;
	if (h == nullptr)
		return false;
	const __u64 cursor = seek_event(h->cursor);
	if (cursor >> CURSOR_PASS_SHIFT >= end || !flow_at(cursor / CURSOR_EVENTS, &f))
		return false;
	h->cursor = cursor + 1;
	const __u64 now_us = (bpf_ktime_get_boot_ns() + (control != nullptr ? control->boottime_offset_ns : 0)) / 1000;
	write_report(f.record, cursor % CURSOR_EVENTS, now_us, &report);
	if (end == END_OF_RECORDS) {
		report.traits = f.record->is_direct * CACHE_DIRECT | (f.record->hold == HOLD_SETTLED) * CACHE_ESTABLISHED;
		report.remap = f.record->remap;
	}
	return bpf_skb_store_bytes(skb, offsetof(struct cache_request, report), &report, sizeof report, 0) == 0;
}

// Answers a struct cache_request in place. Requests come in the order of their indexes.
static __always_inline void answer_request(struct __sk_buff *skb)
{
	struct cache_control *control = find_control_block();
	struct handover_state *h = find_handover();
	__u16 format = 0;
	__u16 traits = 0;
	__u64 index = 0;
	if (h != nullptr && LOAD(skb, offsetof(struct cache_request, format), &format) &&
	    LOAD(skb, offsetof(struct cache_request, index), &index)) {
		if (format == CACHE_USAGE_FORMAT && answer_usage_request(skb, index))
			return;
		if (control != nullptr && format != CACHE_USAGE_FORMAT)
			control->is_listening = false;
		if (index == 0)
			h->cursor = format == CACHE_RECORD_FORMAT ? (__u64)OF_RECORDS << CURSOR_PASS_SHIFT : 0;
		if (format == CACHE_REPORT_FORMAT &&
		    put_next_report(skb, index < OPTIONAL_REPORTS_MAX ? END_OF_EVENTS : OF_WAITING))
			return;
		if (format == CACHE_RECORD_FORMAT) {
			h->until_ns = coarse_now_ns() + HANDOVER_NS;
			h->least_hold = 0;
			if (LOAD(skb, offsetof(struct cache_request, report.traits), &traits) && (traits & CACHE_ESTABLISHED) != 0)
				h->least_hold = index < OPTIONAL_REPORTS_MAX ? HOLD_LOOSE : HOLD_BUSY;
			if (put_next_report(skb, END_OF_RECORDS))
				return;
		}
	}
	bpf_skb_store_bytes(skb, offsetof(struct cache_request, format), &(__u16){ 0 }, sizeof format, 0);
}
