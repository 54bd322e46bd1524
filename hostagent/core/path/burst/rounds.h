// The order in which a burst goes through its rounds, so that the CPU computes while lines arrive.
//
// A prefetch holds up the instructions behind it until its address is translated. Only prefetches that follow each other closely are translated
// in parallel, and only some twenty lines can be under way. So a burst moves in groups, each round one group behind the one before it.
#pragma once

#include "hostagent/core/path/burst/burst.h"

enum {
	ROUNDS_GROUP = 8,
	ROUNDS_CACHED_METERS = 256, // so few stay in the cache
};

// It takes the packets from `first` up to `end`. `burst` is the direction's own state.
typedef void burst_round(struct agent *a, void *burst, struct agent_packet *first, const struct agent_packet *end);

struct burst_rounds {
	// Reads and hashes. False: all packets have their verdicts already.
	bool (*enter)(struct agent *a, void *burst, struct agent_packet *first, const struct agent_packet *end);
	burst_round *find; // reads the buckets, and prefetches the entries
	burst_round *follow; // prefetches what depends on those lines
	burst_round *finish; // rewrites, and gives the verdicts in order
};

// The lines that a group will read, collected so that they are prefetched together.
struct round_lines {
	size_t n;
	const void **at; // room for ROUNDS_GROUP
};

// Adds the flow table's bucket for this hash to the lines to prefetch.
static HOT_PATH void round_lines_add_bucket(struct round_lines *l, const struct agent *a, uint64_t hash)
{
	l->at[l->n++] = flow_table_bucket(&a->flows, hash);
}

// Stores the packet's bucket in p->bucket, and adds it to the lines to prefetch.
static HOT_PATH void round_lines_add_packet(struct round_lines *l, const struct agent *a, struct agent_packet *p)
{
	p->bucket = flow_table_bucket(&a->flows, p->in.hash);
	l->at[l->n++] = p->bucket;
}

// Prefetches the collected lines. Returns true if there are any.
static HOT_PATH bool round_lines_prefetch(const struct round_lines *l)
{
	if (l->n == ROUNDS_GROUP) // unrolled
		for (size_t i = 0; i < ROUNDS_GROUP; i++)
			__builtin_prefetch(l->at[i]);
	else
		for (size_t i = 0; i < l->n; i++)
			__builtin_prefetch(l->at[i]);
	return l->n > 0;
}

static inline bool rounds_have_many_meters(const struct agent *a)
{
	return a->meters != nullptr && a->meters->n > ROUNDS_CACHED_METERS;
}

// The flow table's arrays, copied so that they stay in registers during a round.
struct round_arrays {
	const struct flow_entry *entries;
	const uint16_t *meters;
	const struct flow_addrs *addrs6;
};

static HOT_PATH struct round_arrays round_arrays_of(const struct agent *a)
{
	return (struct round_arrays){ a->flows.entries, a->flows.meters, a->flows.addrs6 };
}

// Finds the candidate entry of a packet on the burst path, and prefetches it (round 2). Returns false if there is no
// candidate. It has no branch on the family, which could not be predicted.
static HOT_PATH bool rounds_find_flow(const struct agent *a, struct round_arrays arrays, struct agent_packet *p)
{
	const uint32_t place = flow_table_candidate_in(&a->flows, p->bucket, p->in.hash);
	p->in.candidate = place;
	if (__builtin_expect(place == FLOW_NO_CANDIDATE, 0))
		return false;
	__builtin_prefetch(&arrays.meters[place]);
	const struct flow_addrs *addrs = &arrays.addrs6[place];
	__asm__("" : "+r"(addrs)); // or gcc branches
	__builtin_prefetch(&arrays.entries[place]);
	addrs = (p->wait & 1) != 0 ? addrs : (const void *)p; // which is in the cache
	__builtin_prefetch(addrs->remote);
	return true;
}

// Prefetches the Fastpath state of the packet's candidate flow, or its handshake if it has no such state.
[[maybe_unused]] APART static void rounds_follow_rare(const struct agent *a, const struct agent_packet *p,
                                                      enum flow_direction direction)
{
	const uint32_t place = p->in.candidate;
	const struct flow_entry *e = &a->flows.entries[place];
	if (!flow_entry_has_fastpath(e) || a->fastpath == nullptr) {
		metering_prefetch_handshake(a, place);
		return;
	}
	__builtin_prefetch(&a->fastpath->flows[place]);
	__builtin_prefetch(&a->fastpath->flows[place].vip); // the array is not aligned to lines
	if (direction == FLOW_REPLY)
		__builtin_prefetch(&a->fastpath->ways6[place]);
}

// Prefetches the further lines that the packets need, which their entries name once they have arrived (round 3). With
// few meters, only Fastpath over IPv6 needs any.
static HOT_PATH void rounds_follow_flows(const struct agent *a, const struct agent_packet *first,
                                         const struct agent_packet *end, enum flow_direction direction)
{
	const bool has_direct6 = a->fastpath != nullptr && a->fastpath->n_direct != 0 && a->neighbors6.n != 0;
	if (!has_direct6 && !rounds_have_many_meters(a))
		return;
	const struct round_arrays arrays = round_arrays_of(a);
	const struct meter_volumes *volumes = &a->volumes;
	for (const struct agent_packet *p = first; p != end; p++) {
		const uint32_t place = p->in.candidate;
		if (__builtin_expect(p->wait < WAIT_BURST || place == FLOW_NO_CANDIDATE, 0))
			continue;
		const struct flow_entry *e = &arrays.entries[place];
		__builtin_prefetch(volumes->of + arrays.meters[place]);
		if (__builtin_expect(!((int)flow_entry_is_steady(e, direction, 0) | flow_entry_is_packed(e)), 0))
			rounds_follow_rare(a, p, direction);
		if (direction == FLOW_REPLY && __builtin_expect(p->wait >= WAIT_AS_IS, 0))
			__builtin_prefetch(agent_config_member_line(a->config, e->dip, e->vip));
	}
}

// Takes n packets through the four rounds of `r`, in groups of ROUNDS_GROUP.
static HOT_PATH void rounds_run(struct agent *a, void *burst, struct agent_packet *packets, uint32_t n,
                                struct burst_rounds r)
{
	struct agent_packet *const end = packets + n;
	// The groups in the four rounds lie between these. `waiting` has a bit for each that has work left.
	struct agent_packet *at[] = { packets, packets, packets, packets, packets };
	for (uint32_t waiting = 0; at[0] != end || waiting != 0; waiting = waiting << 1 & 15) {
		at[4] = at[3];
		at[3] = at[2];
		at[2] = at[1];
		at[1] = at[0];
		if (at[0] != end) {
			at[0] = end - at[0] > ROUNDS_GROUP ? at[0] + ROUNDS_GROUP : end;
			waiting |= r.enter(a, burst, at[1], at[0]);
		}
		if ((waiting & 2) != 0)
			r.find(a, burst, at[2], at[1]);
		if ((waiting & 4) != 0)
			r.follow(a, burst, at[3], at[2]);
		if ((waiting & 8) != 0)
			r.finish(a, burst, at[4], at[3]);
	}
}
