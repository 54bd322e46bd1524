// Notices clients that get no replies, because the machine's route to them passes no filter
// (common/bpf/loader/other_links.h).
#pragma once

#include "common/bpf/lib/routes.h"

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct shared_unanswered);
} unanswered SEC(".maps");

// Counts a SYN and remembers its client, if the machine's route to that client passes no filter.
SUBPROGRAM int note_if_dead_end(const struct packet *p)
{
	struct shared_unanswered *last = bpf_map_lookup_elem(&unanswered, &(__u32){ 0 });
	if (p == nullptr || last == nullptr)
		return 0;
	const struct shared_route *route = routes_lookup(&p->src);
	if (route == nullptr || !route->is_dead_end)
		return 0;
	last->client = p->src;
	last->n_syns++;
	return 0;
}

// Checks for a dead end if a client repeats a SYN that got no answer. `r` is the record of the SYN's tuple.
// Rules that go by marks or ports may still bring the replies to a filter, so a first SYN does not count.
static __always_inline void dead_ends_note_repeat(const struct packet *p, const struct shared_record *r)
{
	if (r->phase == RECORD_OPEN && r->hold == HOLD_LOOSE && !r->was_reset)
		note_if_dead_end(p);
}
