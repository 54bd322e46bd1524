// Keeps a flow in order when it changes between XDP and tc. A driver holds back both the frames that XDP sends and
// those that it passes on, until the end of its poll. So either kind could overtake the other.
#pragma once

#include "mux/bpf/next_hops.h"

enum {
	XDP_LANES = 256,
	POLL_PACKETS = 64, // a driver's poll has at most this many packets
	POLL_GAP_US = 250, // two packets of one poll are less far apart than this
	PASSED_TIMEOUT_MS = 100, // another filter may take a packet before ours sees it
};

// The flows of one CPU share these lanes by their hash.
struct xdp_lane {
	__u32 sent_number; // the number of the lane's last packet that XDP has sent
	__u32 sent_us; // that packet was sent no later than this
	__u32 passed_flows; // a bit for each flow among the packets of `n_passed`
	__u16 n_passed; // packets on their way to tc
	__u16 passed_ms; // the time since which `n_passed` is not 0
};

struct xdp_lanes {
	struct xdp_lane lanes[XDP_LANES];
};

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct xdp_lanes);
} xdp_lanes SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u64); // the packets that XDP has sent
} xdp_packets SEC(".maps");

static __always_inline struct xdp_lane *find_xdp_lane(const struct flow_info *info)
{
	struct xdp_lanes *all = bpf_map_lookup_elem(&xdp_lanes, &(__u32){ 0 });
	if (all == nullptr)
		return nullptr;
	return &all->lanes[cache_lane_of(info->hash) % XDP_LANES];
}

static __always_inline __u64 *find_xdp_count(void)
{
	return bpf_map_lookup_elem(&xdp_packets, &(__u32){ 0 });
}

// ---- From tc to XDP: once tc has seen all packets of the flow ----

static __always_inline __u32 flow_bit(const struct flow_info *info)
{
	return 1u << (info->hash >> 59);
}

// Returns true if tc has yet to see packets of this lane that XDP has passed on recently.
static __always_inline bool has_passed_any(const struct xdp_lane *lane, __u64 now_ns)
{
	return lane->n_passed != 0 && (__u16)(rough_ms(now_ns) - lane->passed_ms) < PASSED_TIMEOUT_MS;
}

// Returns true if an earlier packet of this flow may still be on its way to tc. `lane` may be NULL.
static __always_inline bool is_behind_passed(const struct xdp_lane *lane, const struct flow_info *info, __u64 now_ns)
{
	return lane != nullptr && has_passed_any(lane, now_ns) && (lane->passed_flows & flow_bit(info)) != 0;
}

// Records that XDP passes a packet on to tc, so that the flow's next packets do not overtake it.
static __always_inline void note_passed_to_tc(const struct flow_info *info)
{
	const __u64 now_ns = coarse_now_ns();
	struct xdp_lane *lane = find_xdp_lane(info);
	if (lane == nullptr)
		return;
	if (!has_passed_any(lane, now_ns))
		*lane = (struct xdp_lane){ lane->sent_number, lane->sent_us, .passed_ms = rough_ms(now_ns) };
	lane->n_passed++;
	lane->passed_flows |= flow_bit(info);
}

// Records that tc has seen `n` packets of this flow, which GRO may have merged into one frame.
static __always_inline void note_seen_by_tc(const struct flow_info *info, __u32 n)
{
	if (!settings.uses_xdp)
		return;
	struct xdp_lane *lane = find_xdp_lane(info);
	if (lane != nullptr)
		lane->n_passed = lane->n_passed > n ? lane->n_passed - n : 0;
}

// ---- From XDP to tc, for a next hop that is due: with the flow's first packet of a poll ----

static __always_inline __u32 rough_us(__u64 ns)
{
	return (__u32)(ns >> 10);
}

// Returns true if XDP cannot have sent a packet of this lane in the driver's present poll.
static __always_inline bool is_first_of_poll(const struct xdp_lane *lane, __u32 number, __u32 now_us)
{
	if (number - lane->sent_number > POLL_PACKETS)
		return true;
	const __u32 remaining_us = lane->sent_us + POLL_GAP_US - now_us;
	return remaining_us > COARSE_LAG_MS * 1000 + POLL_GAP_US;
}

enum xdp_choice {
	SEND_BY_XDP,
	FOLLOW_TO_TC, // an earlier packet of the flow is on its way there
	REFRESH_BY_TC,
};

// Chooses the hook for a packet so that its flow stays in order. `is_due` says that tc should see a packet soon.
static __always_inline enum xdp_choice choose_hook(const struct flow_info *info, bool is_due, __u64 now_ns)
{
	struct xdp_lane *lane = find_xdp_lane(info);
	const __u64 *n_sent = find_xdp_count();
	if (lane == nullptr || n_sent == nullptr || is_behind_passed(lane, info, now_ns))
		return FOLLOW_TO_TC;
	__u32 now_us = rough_us(now_ns) + COARSE_LAG_MS * 1000;
	if (is_due) {
		now_us = rough_us(bpf_ktime_get_ns());
		if (is_first_of_poll(lane, *n_sent, now_us))
			return REFRESH_BY_TC;
	}
	lane->sent_number = *n_sent;
	lane->sent_us = now_us;
	return SEND_BY_XDP;
}

// Returns the next hop to which XDP can send a packet without reordering its flow. Returns NULL if the packet must go
// to tc.
static __always_inline const struct next_hop *recall_hop_in_order(const struct flow_info *info, const struct tunnel *t,
                                                                  bool is_ip6, __u64 now_ns)
{
	const struct next_hop wanted = describe_hop(t, is_ip6, now_ns);
	struct next_hop *hop = find_next_hop(&wanted, now_ns);
	if (hop == nullptr)
		return nullptr;
	const enum xdp_choice choice = choose_hook(info, is_hop_due(hop, now_ns), now_ns);
	if (choice == REFRESH_BY_TC)
		suspect_hop(hop, now_ns); // the kernel may have no route any more
	return choice == SEND_BY_XDP ? hop : nullptr;
}
