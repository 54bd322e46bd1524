// Notices clients that get no replies, because the machine's route to them passes no filter
// (common/sharing/other_links.h).
#pragma once

#include "hostagent/bpf/flows.h"

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct shared_unanswered);
} unanswered SEC(".maps");

// For a packet from a dead end. Rules that go by marks or ports may still bring the replies to a filter, so only a
// SYN counts that the client repeats without having been answered.
static __always_inline void dead_ends_note_unanswered(struct __sk_buff *skb, const struct packet *p)
{
	const __u32 only = 0;
	struct shared_tuple t;
	struct segment s;
	if (p->protocol != IPPROTO_TCP || !tuple_of(p, false, &t))
		return;
	if (!LOAD(skb, p->l4_off, &s) || !is_syn(&s))
		return;
	const struct shared_flow *flow = bpf_map_lookup_elem(&loose, &t);
	if (flow == NULL || flow->phase != SHARED_OPEN)
		return;
	struct shared_unanswered *last = bpf_map_lookup_elem(&unanswered, &only);
	if (last == NULL)
		return;
	last->client = p->src;
	last->n_syns++;
}
