// The tables of delivered connections (flows.h).
//
// The settled connections and the datagrams each begin in a small table. When that starts to fill, the agent adds one
// of the full size (reply_tables.h), which takes all further entries. No entry moves, so lookups try both.
// The datagrams of a busy port, such as that of a DNS server, get a large table of their own, and so evict no others.
#pragma once

#include "common/bpf/parse.h"

struct flow_map { // the loader sets the sizes
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1);
	__type(key, struct shared_tuple);
	__type(value, struct shared_flow);
};

// A small table takes memory only as it fills, and evicts nothing. If it is full before the large table exists, further
// flows go to `loose`.
struct small_map {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 1);
	__type(key, struct shared_tuple);
	__type(value, struct shared_flow);
};

struct small_map settled SEC(".maps");
struct small_map datagrams SEC(".maps"); // all protocols but TCP
struct flow_map loose SEC(".maps");
struct flow_map fragments SEC(".maps"); // of replies; the key has the datagram's identification as its protocol

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);
	__uint(max_entries, SHARED_TABLES);
	__type(key, __u32);
	__array(values, struct flow_map);
} large_tables SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, SHARED_TABLES);
	__type(key, __u32);
	__type(value, __s32); // the entries that the filters have added to a small table, less those that they have deleted
} small_counts SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u32); // datagram flows have gone to `loose`, so lookups must try it
} has_spilled SEC(".maps");

// How many datagram flows have begun at the ports of one bin.
struct port_rate {
	__u32 second;
	__u32 n;
	__u32 was_busy; // in the second before
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, SHARED_PORT_BINS);
	__type(key, __u32);
	__type(value, struct port_rate);
} port_rates SEC(".maps");

static __always_inline void *small_table(__u32 table)
{
	return table == SHARED_SETTLED ? &settled : &datagrams;
}

static __always_inline void count_small(__u32 table, __s32 change)
{
	__s32 *n = bpf_map_lookup_elem(&small_counts, &(__u32){ table });
	if (n != NULL)
		__sync_fetch_and_add(n, change);
}

// NULL: there is none yet.
static __always_inline void *large_table(__u32 table)
{
	return bpf_map_lookup_elem(&large_tables, &table);
}

static __always_inline struct shared_flow *large_lookup(__u32 table, const struct shared_tuple *t)
{
	void *large = large_table(table);
	if (large == NULL)
		return NULL;
	return bpf_map_lookup_elem(large, t);
}

static __always_inline bool may_have_spilled(__u32 table)
{
	if (table != SHARED_DATAGRAMS)
		return false;
	const __u32 *is_true = bpf_map_lookup_elem(&has_spilled, &(__u32){ 0 });
	return is_true != NULL && *is_true;
}

static __always_inline struct shared_flow *table_lookup(__u32 table, const struct shared_tuple *t)
{
	struct shared_flow *flow = NULL;
	if (table == SHARED_DATAGRAMS)
		flow = large_lookup(SHARED_BUSY, t);
	if (flow == NULL)
		flow = large_lookup(table, t);
	if (flow == NULL)
		flow = bpf_map_lookup_elem(small_table(table), t);
	if (flow == NULL && may_have_spilled(table))
		flow = bpf_map_lookup_elem(&loose, t);
	return flow;
}

// Counts a new datagram flow. CPUs may miss each other's counts, which does no harm.
static __always_inline bool is_busy_port(__be16 port)
{
	struct port_rate *r = bpf_map_lookup_elem(&port_rates, &(__u32){ port % SHARED_PORT_BINS });
	const __u32 second = coarse_now_ns() / 1000000000;
	if (r == NULL)
		return false;
	if (r->second != second) {
		const bool was_busy = r->second + 1 == second && r->n > settings.n_calm_per_s;
		*r = (struct port_rate){ .second = second, .was_busy = was_busy };
	}
	r->n++;
	return r->n > settings.n_calm_per_s || r->was_busy;
}

static __always_inline void small_put(__u32 table, const struct shared_tuple *t, const struct shared_flow *flow)
{
	if (bpf_map_update_elem(small_table(table), t, flow, BPF_NOEXIST) == 0) {
		count_small(table, 1);
		return;
	}
	if (bpf_map_update_elem(small_table(table), t, flow, BPF_EXIST) == 0)
		return;
	if (table == SHARED_SETTLED) // the connection is in `loose` already
		return;
	bpf_map_update_elem(&has_spilled, &(__u32){ 0 }, &(__u32){ true }, BPF_ANY);
	bpf_map_update_elem(&loose, t, flow, BPF_ANY);
}

static __always_inline void table_put(__u32 table, const struct shared_tuple *t, struct shared_flow flow)
{
	const bool is_busy = table == SHARED_DATAGRAMS && is_busy_port(t->local_port);
	void *large = large_table(is_busy ? SHARED_BUSY : table);
	if (large != NULL)
		bpf_map_update_elem(large, t, &flow, BPF_ANY);
	else
		small_put(table, t, &flow);
}

static __always_inline void delete_settled(const struct shared_tuple *t)
{
	void *large = large_table(SHARED_SETTLED);
	if (bpf_map_delete_elem(&settled, t) == 0)
		count_small(SHARED_SETTLED, -1);
	if (large != NULL)
		bpf_map_delete_elem(large, t);
}
