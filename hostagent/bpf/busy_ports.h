// A *busy* port, such as that of a DNS server, gets so many new datagram flows that they would evict those of all other
// ports. So its records get a shorter hold.
#pragma once

#include "common/bpf/lib/parse.h"

// How many datagram flows have begun at the ports of one bin.
struct port_rate {
	__u32 second;
	__u32 n;
	__u32 was_busy; // the bin was busy in the second before
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, SHARED_PORT_BINS);
	__type(key, __u32);
	__type(value, struct port_rate);
} port_rates SEC(".maps");

// Counts a new datagram flow of this port, and returns the enum record_hold for its record.
// It counts only until the port is busy, since all CPUs share the count. They may miss each other's flows, which does
// no harm.
__noinline int hold_of_new_datagram(__u32 port)
{
	struct port_rate *r = bpf_map_lookup_elem(&port_rates, &(__u32){ port % SHARED_PORT_BINS });
	const __u32 second = coarse_now_ns() / 1000000000;
	if (r == nullptr)
		return HOLD_CALM;
	if (second > r->second) {
		const bool was_busy = r->second + 1 == second && r->n >= settings.n_calm_per_s;
		*r = (struct port_rate){ .second = second, .was_busy = was_busy };
	}
	if (r->n >= settings.n_calm_per_s)
		return HOLD_LOOSE;
	r->n++;
	return r->was_busy ? HOLD_LOOSE : HOLD_CALM;
}
