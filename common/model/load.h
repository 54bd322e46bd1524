// What VIPs ask of a mux, and what it says to the leader when that is more than it can do.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/ip_addr.h"

#define LOAD_SOURCES_MAX 4 // that are named of a VIP
#define LOAD_TALKERS_MAX 32 // that a mux names when it is asked
#define OVERLOAD_TALKERS_MAX 8 // that are named in a report

struct source_load {
	struct ip_addr addr;
	uint64_t pps; // an estimate, from samples
};

// Packets and bits a second of one VIP at one mux. Offered is all that came for it, whatever became of it.
struct vip_load {
	struct ip_addr vip;
	uint64_t offered_pps; // in the last second,
	uint64_t offered_bps;
	uint64_t long_pps; // and in the last ten
	uint64_t long_bps;
	uint64_t over_share_pps; // dropped, of them: above its fair share of an overloaded mux,
	uint64_t over_limit_pps; // above its own limits,
	uint64_t denied_pps; // and by its access lists
	uint64_t share_pps; // its fair share, while the mux is overloaded; else 0
	uint32_t n_sources;
	struct source_load sources[LOAD_SOURCES_MAX]; // the heaviest first
};

#define UNUSED_VIPS_MAX 1024 // in one status of a mux

#define PUNT_REASONS_MAX 64 // with room for those of later versions

// Packets at a shared uplink, by enum punt_reason (common/bpf/cache/punt.h). The first count is the kernel's own share.
struct punt_counts {
	uint64_t packets[PUNT_REASONS_MAX];
};

// Whether packets for VIPs reach a mux.
struct vip_arrivals {
	bool is_known; // false if the mux has not reported it
	bool has_more_unused; // the status's list of unused VIPs is cut
	uint32_t counted_s; // since the mux started
	struct ip_addr vip; // that was asked for, and that the rest is about; unspecified: the mux has no such VIP
	uint64_t n_packets; // forwarded, or dropped by the VIP's policy
	uint64_t n_denied; // by access lists
	uint64_t n_over_limits;
	uint32_t limited_ago_s; // since the last of those
	bool is_on_segment;
	bool is_held; // this mux answers ARP or ND for it
	bool is_probing; // it still looks for another owner of the address, and has not announced it
	bool is_undelivered; // the routers bring neither this mux's probes nor clients' packets
	bool is_testing; // the first probes of the VIP's route or of its DIPs have no outcome yet
	bool counts_punts; // the node has a shared uplink. A host sets these two as well
	struct punt_counts punts;
	uint32_t n_mac_servers; // the servers to which the mux forwards the VIP's packets by MAC address
	uint32_t n_unanswered_servers; // those that get tunnels, because they answer no probe without one
};

// Sent as soon as overload is noticed, repeatedly while it lasts, and once when it is over.
struct overload_report {
	bool is_overloaded;
	uint64_t lasted_ms;
	uint64_t capacity_pps; // what the VIPs share
	uint64_t offered_pps; // what came for them
	uint64_t missed_pps; // lost in the port's ring, whosever it was
	uint32_t n_talkers;
	struct vip_load talkers[OVERLOAD_TALKERS_MAX]; // the one that is farthest above its share first
};
