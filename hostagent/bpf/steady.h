// A shortcut for the segments that change nothing about their connection, which are most of a server's packets.
//
// A *steady* segment has no SYN, FIN or RST, and its record says that the connection is established. The other
// files would only count such a segment, translate it and renew its record. This one does the same with one lookup of
// each kind, and leaves any other packet to them unchanged.
#pragma once

#include "common/bpf/lib/mac_peers.h"
#include "hostagent/bpf/serve.h"

// Reads the key and the size of a TCP segment without SYN, FIN and RST, in an IP packet without options. Returns false
// for any other frame.
static __always_inline bool read_steady(struct __sk_buff *skb, const bool is_ip6, struct flow_info *info)
{
	const __u32 l4_off = ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES);
	struct segment spare;
	if (is_ip6) {
		alignas(8) struct ipv6hdr spare_ip;
		const struct ipv6hdr *ip = HEADER(TC_FRAME(skb), ETH_BYTES, &spare_ip);
		if (ip == nullptr || !is_plain_tcp6(ip))
			return false;
		__builtin_memcpy(info->key.src, ANY_ALIGNMENT(&ip->saddr), sizeof info->key.src);
		__builtin_memcpy(info->key.dst, ANY_ALIGNMENT(&ip->daddr), sizeof info->key.dst);
		info->total = IP6_BYTES + bpf_ntohs(ip->payload_len);
		if (!cache_addr_is_ip6(info->key.dst))
			return false;
	} else {
		struct iphdr spare_ip;
		const struct iphdr *ip = HEADER(TC_FRAME(skb), ETH_BYTES, &spare_ip);
		if (ip == nullptr || !is_plain_tcp4(ip))
			return false;
		info->key.src[1] = mapped_word(ip->saddr);
		info->key.dst[1] = mapped_word(ip->daddr);
		info->total = bpf_ntohs(ip->tot_len);
	}
	const struct segment *s = HEADER(TC_FRAME(skb), l4_off, &spare);
	if (s == nullptr || (s->flags & (TCP_SYN | TCP_FIN | TCP_RST)) != 0 || s->data_offset >> 4 < TCP_BYTES / 4)
		return false;
	info->key.ports = s->ports;
	info->key.protocol = IPPROTO_TCP;
	info->header_bytes = l4_off - ETH_BYTES + (s->data_offset >> 4) * 4;
	return check_length(TC_FRAME(skb), ETH_BYTES, info) == PUNT_NONE;
}

// Points `f` at the record of a connection between these ends, and returns true if that connection is established and
// has its client's own port.
static __always_inline bool find_steady(const uint64_t *local, __be16 local_port, const uint64_t *remote,
                                        __be16 remote_port, struct flow *f)
{
	const struct shared_tuple t = { addr_of_words(local), addr_of_words(remote), local_port, remote_port, IPPROTO_TCP };
	if (!find_flow(&t, f))
		return false;
	const struct shared_record *r = f->record;
	if (r->phase != RECORD_OPEN || r->hold != HOLD_SETTLED)
		return false;
	return (r->was_reset | r->is_forgotten | r->remap | r->is_of_vm) == 0;
}

// Sets the flow's hash. Returns true if the flow has no entry of its own, and no packet at the worker.
static __always_inline bool goes_by_port_entry(struct flow_info *info, enum cache_action action)
{
	const struct cache_head *head = find_head();
	const struct cache_control *control = find_control_block();
	if (head == nullptr || control == nullptr || is_cache_expired())
		return false;
	info->key.action = action;
	info->hash = cache_hash(&info->key, head->seed);
	return control->lanes[cache_lane_of(info->hash)].n_entries == 0 && !must_wait(info);
}

static __always_inline void carry_steady(struct __sk_buff *skb, const bool is_ip6, const struct flow_info *info,
                                         const struct flow *f, const struct cache_entry *e, __u32 ports,
                                         const bool is_reply)
{
	struct packet p = { .addrs = { info->key.src[0], info->key.src[1], info->key.dst[0], info->key.dst[1] },
		                .is_ip6 = is_ip6,
		                .protocol = IPPROTO_TCP,
		                .l4_off = ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES),
		                .l4 = { .src_port = (__be16)info->key.ports, .dst_port = info->key.ports >> 16 } };
	note_carried(skb, info, f, is_reply, 0, false);
	count_usage(skb, e, info, is_reply ? USAGE_OUT : USAGE_IN);
	renew_hold(f);
	translate_by(skb, &p, is_reply ? e->key.dst : e->addr, ports, is_reply);
}

// Translates a steady segment that a mux has forwarded by MAC address. Returns false if the frame is none.
static __always_inline FLATTEN bool take_steady(struct __sk_buff *skb, const bool is_ip6)
{
	struct flow_info info = {};
	struct flow f;
	const struct cache_head *head = find_head();
	if (head == nullptr || !read_steady(skb, is_ip6, &info) || !goes_by_port_entry(&info, CACHE_UNWRAP))
		return false;
	if (read_ttl(TC_FRAME(skb), ETH_BYTES, is_ip6) == MAC_PROBE_TTL)
		return false;
	const struct shared_addr own = of_family(settings.own, is_ip6);
	const struct cache_key key = cache_serve_key(&info.key, &own);
	const __u32 place = find_place(&key, cache_hash(&key, head->seed));
	const struct cache_entry *e = entry_at(place);
	if (e == nullptr || e->link != 0 || !fits(skb, &info, e->mtu))
		return false;
	if (!find_steady(e->addr, e->ports >> 16, info.key.src, (__be16)info.key.ports, &f))
		return false;
	if (f.record->permit != cache_permit(place, e->version))
		return false;
	carry_steady(skb, is_ip6, &info, &f, e, e->ports | (__be16)info.key.ports, false);
	return true;
}

// Renews the record of a steady segment that comes to the machine directly. Returns false if the frame is none.
static __always_inline FLATTEN bool follow_steady(struct __sk_buff *skb, const bool is_ip6)
{
	struct flow_info info = {};
	struct flow f;
	if (!read_steady(skb, is_ip6, &info))
		return false;
	if (!find_steady(info.key.dst, info.key.ports >> 16, info.key.src, (__be16)info.key.ports, &f) ||
	    !f.record->is_direct)
		return false;
	renew_hold(&f);
	return true;
}

enum steady_reply { NOT_STEADY, STEADY_DIRECT, STEADY_CARRIED };

// Translates a steady segment of the machine, unless its connection is a direct one.
static __always_inline FLATTEN enum steady_reply send_steady(struct __sk_buff *skb, const bool is_ip6)
{
	struct flow_info info = {};
	struct flow f;
	if (!read_steady(skb, is_ip6, &info))
		return NOT_STEADY;
	const __be16 client_port = info.key.ports >> 16;
	if (!find_steady(info.key.src, (__be16)info.key.ports, info.key.dst, client_port, &f))
		return NOT_STEADY;
	if (f.record->is_direct) {
		const struct shared_addr src = addr_of_words(info.key.src);
		if (!is_own(&src)) // the agent may take it for its source
			return NOT_STEADY;
		renew_hold(&f);
		return STEADY_DIRECT;
	}
	const struct cache_entry *e = f.record->permit != 0 ? find_entry_of_permit(f.record->permit) : nullptr;
	if (e == nullptr || e->link != 0 || !fits(skb, &info, e->reply_mtu) || !goes_by_port_entry(&info, CACHE_REPLY))
		return NOT_STEADY;
	carry_steady(skb, is_ip6, &info, &f, e, join_ports(e->key.ports >> 16, client_port), true);
	return STEADY_CARRIED;
}

__noinline int take_steady4(struct __sk_buff *skb)
{
	return take_steady(skb, false);
}

__noinline int take_steady6(struct __sk_buff *skb)
{
	return take_steady(skb, true);
}

__noinline int follow_steady4(struct __sk_buff *skb)
{
	return follow_steady(skb, false);
}

__noinline int follow_steady6(struct __sk_buff *skb)
{
	return follow_steady(skb, true);
}

__noinline int send_steady4(struct __sk_buff *skb)
{
	return send_steady(skb, false);
}

__noinline int send_steady6(struct __sk_buff *skb)
{
	return send_steady(skb, true);
}
