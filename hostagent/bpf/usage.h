// Counts the packets that the filters carry, for the port of their VM or of the machine (docs/internals/usage.md).
#pragma once

#include "common/bpf/cache/usage_layout.h"
#include "common/bpf/lib/flow_info.h"

SHARED_MEMORY(usage_control, struct usage_control_block);
SHARED_MEMORY(usage_counts, struct usage_counts); // by lane and port. The loader sets the size

static __always_inline struct usage_control_block *find_usage_control(void)
{
	if (!has_cache())
		return nullptr;
	return bpf_map_lookup_elem(&usage_control, &(__u32){ 0 });
}

static __always_inline struct usage_counts *find_usage_counts(__u32 lane, __u32 port)
{
	if (!has_cache())
		return nullptr;
	return bpf_map_lookup_elem(&usage_counts, &(__u32){ lane * USAGE_PORTS + port });
}

// Adds a volume to a port's counters. `meter` is twice the port plus the direction, and the two words are the remote
// address. It takes no pointer, so that Linux 5.10 checks the search only once.
__noinline int add_usage(__u32 meter, __u64 remote_start, __u64 remote_end, __u32 n_packets, __u32 n_bytes)
{
	const struct usage_control_block *control = find_usage_control();
	struct usage_counts *counts = find_usage_counts(bpf_get_smp_processor_id() % USAGE_LANES, meter / 2);
	const uint64_t remote[2] = { remote_start, remote_end };
	if (control == nullptr || counts == nullptr)
		return 0;
	const enum usage_zone zone = cache_addr_is_ip6(remote) ? site_table_zone_of(&control->site, remote, true)
	                                                       : site_table_zone_of(&control->site, remote, false);
	struct usage_volume *volume = &counts->of[zone][meter % 2];
	ATOMIC_ADD(&volume->packets, n_packets);
	ATOMIC_ADD(&volume->bytes, n_bytes);
	return 0;
}

// Counts a frame that this entry has carried.
static __always_inline FLATTEN void count_usage(const struct __sk_buff *skb, const struct cache_entry *e,
                                                const struct flow_info *info, const enum usage_direction direction)
{
	const uint64_t *remote = direction == USAGE_IN ? info->key.src : info->key.dst;
	const __u32 n = packets_of(skb, info);
	add_usage(2 * e->port + direction, remote[0], remote[1], n, bytes_of(info, n));
}

// Answers the next agent's request for the counts of one port, and returns true. Returns false if the request is meant
// for other filters. The flow cache ends here, since nobody would read any later counts.
__noinline int answer_usage_request(struct __sk_buff *skb, __u32 port)
{
	const struct usage_control_block *control = find_usage_control();
	struct cache_head *head = find_head();
	struct usage_report report = {};
	if (control == nullptr || head == nullptr || port >= USAGE_PORTS)
		return false;
	if (!LOAD(skb, offsetof(struct cache_request, report), &report.filters_id) ||
	    report.filters_id != control->filters_id)
		return false;
	head->until_ns = 0;
#pragma nounroll
	for (__u32 lane = 0; lane < USAGE_LANES; lane++) {
		const struct usage_counts *counts = find_usage_counts(lane, port);
		if (counts == nullptr)
			break;
		usage_counts_add(&report.counts, counts);
	}
	return bpf_skb_store_bytes(skb, offsetof(struct cache_request, report), &report, sizeof report, 0) == 0;
}
