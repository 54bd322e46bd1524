// The steps for *strays*, which only an address entry decides: pings, fragments of UDP, and packets to closed ports.
// They are the twins of the drops in mux/core/path/snat_path.c, vip_icmp.h, answer.h and fragment_path.c.
#pragma once

#include "common/bpf/lib/flow_info.h"
#include "common/packet/signed/path_probe.h"
#include "mux/bpf/allowances.h"
#include "mux/bpf/choice.h"
#include "mux/bpf/counts.h"

enum packet_kind { KIND_FLOW, KIND_PING, KIND_FIRST_FRAGMENT, KIND_MIDDLE_FRAGMENT, KIND_LAST_FRAGMENT };

static __always_inline bool is_later_fragment(enum packet_kind kind)
{
	return kind == KIND_MIDDLE_FRAGMENT || kind == KIND_LAST_FRAGMENT;
}

// ---- Headers ----

static __always_inline bool is_ping(const struct packet *p)
{
	if (p->fragment != WHOLE || p->l4.code != 0)
		return false;
	if (p->is_ip6)
		return p->protocol == IPPROTO_ICMPV6 && p->l4.type == ICMP6_ECHO;
	return p->protocol == IPPROTO_ICMP && p->l4.type == ICMP_ECHO;
}

// Initializes the flow info of a ping or of a later fragment of UDP, as flow_info_init does for packets with ports.
// Returns false for any other packet.
static __always_inline bool portless_info_init(struct flow_info *info, struct packet *p)
{
	if (!has_cache() || p->is_ip6 != addr_is_ip6(&p->dst))
		return false;
	if (p->fragment == LATER_FRAGMENT && p->protocol == IPPROTO_UDP)
		p->l4.src_port = 1; // the punt list always has port 0
	else if (!is_ping(p))
		return false;
	*info = (struct flow_info){ .key = { .protocol = p->protocol, .action = CACHE_WRAP } };
	__builtin_memcpy(info->key.src, &p->src, sizeof info->key.src);
	__builtin_memcpy(info->key.dst, &p->dst, sizeof info->key.dst);
	info->hash = cache_mix(info->key.src[1], info->key.dst[1]);
	return true;
}

// Completes parse_packet under XDP for an IPv6 packet whose only extension header is a fragment header.
static __always_inline bool parse_fragment6(struct frame f, struct packet *p)
{
	struct extension_header spare;
	const struct extension_header *h = HEADER(f, ETH_BYTES + IP6_BYTES, &spare);
	if (!p->is_ip6 || p->protocol != IPPROTO_FRAGMENT || h == nullptr)
		return false;
	p->protocol = h->next;
	p->l4_off = ETH_BYTES + IP6_BYTES + sizeof *h;
	p->fragment = (h->fragment_offset & bpf_htons(IP6_OFFSET_MASK)) != 0 ? LATER_FRAGMENT : FIRST_FRAGMENT;
	p->fragment_id = h->fragment_id;
	if (p->fragment == FIRST_FRAGMENT)
		load_l4(f, ETH_BYTES + IP6_BYTES + sizeof *h, p);
	return true;
}

// Returns the kind of a UDP fragment with `n_bytes` of its datagram, or KIND_FLOW if only the worker can decide it.
// `field` has the fragment's offset and flags. It takes no pointer, so that Linux 5.10 checks it only once.
__noinline enum packet_kind classify_fragment(__u32 field, __u32 n_bytes, __u32 checksum, __u32 is_ip6)
{
	const bool has_more = (field & (is_ip6 ? IP6_MORE_FRAGMENTS : IP4_MORE_FRAGMENTS)) != 0;
	const __u32 begin = is_ip6 ? field & IP6_OFFSET_MASK : (field & IP4_OFFSET_MASK) * 8;
	if (n_bytes == 0 || (has_more && n_bytes % 8 != 0) || begin + n_bytes + IP4_BYTES > UINT16_MAX)
		return KIND_FLOW;
	if (begin != 0)
		return has_more ? KIND_MIDDLE_FRAGMENT : KIND_LAST_FRAGMENT;
	return has_more && (checksum != 0 || !is_ip6) ? KIND_FIRST_FRAGMENT : KIND_FLOW;
}

static __always_inline enum packet_kind measure_fragment(struct frame f, const struct packet *p, __u32 n_bytes)
{
	__be16 field = 0;
	const __be16 checksum = p->l4.echo_sequence; // they lie in the same place
	const __u32 off =
		p->is_ip6 ? IP6_BYTES + offsetof(struct extension_header, fragment_offset) : offsetof(struct iphdr, frag_off);
	if (p->protocol != IPPROTO_UDP || !LOAD_FROM(f, ETH_BYTES + off, &field))
		return KIND_FLOW;
	return classify_fragment(bpf_ntohs(field), n_bytes, checksum, p->is_ip6);
}

// Checks the headers of a ping or a fragment, and fills in the rest of its flow info, as measure_packet does.
// Returns its kind, or KIND_FLOW if the packet must be punted.
static __always_inline enum packet_kind measure_stray(struct frame f, const struct packet *p, struct flow_info *info)
{
	union ip_start spare;
	const union ip_start *ip = HEADER(f, ETH_BYTES, &spare);
	const __u32 front_bytes = ip_bytes(p) + (p->is_ip6 && p->fragment != WHOLE ? IP6_FRAGMENT_BYTES : 0);
	if (ip == nullptr || ip->bytes[0] >> 4 != (p->is_ip6 ? 6 : 4) || p->l4_off != ETH_BYTES + front_bytes)
		return KIND_FLOW;
	info->total = total_of(ip, p);
	info->tos = ip_tos(ip->bytes);
	if (info->total < front_bytes || frame_bytes(f) - ETH_BYTES - info->total > PADDING_MAX || segment_bytes(f) != 0)
		return KIND_FLOW;
	if (p->fragment != WHOLE)
		return measure_fragment(f, p, info->total - front_bytes);
	if (info->total == path_probe_packet_bytes(p->is_ip6) && p->l4.echo_id == bpf_htons(PATH_PORT)) // perhaps a mux's
		return KIND_FLOW;
	return info->total >= front_bytes + ICMP_BYTES ? KIND_PING : KIND_FLOW;
}

// Returns true if the packet may be a traceroute's last probe, which the worker answers.
static __always_inline bool ends_traceroute(struct frame f, const struct packet *p)
{
	__u8 ttl = 1;
	if (p->protocol != IPPROTO_UDP || p->fragment != WHOLE)
		return false;
	(void)LOAD_FROM(f, ETH_BYTES + (p->is_ip6 ? offsetof(struct ipv6hdr, hop_limit) : offsetof(struct iphdr, ttl)),
	                &ttl);
	return ttl == 1;
}

// ---- Deciding ----

// These facts about a stray fit into a word. The global functions below therefore take no pointer, so that Linux 5.10
// checks them only once.
union stray {
	__u64 word;
	struct {
		__u32 place; // of its address entry
		__u16 port; // 0 in a later fragment
		__u8 kind; // enum packet_kind
		__u8 begins_flow; // it is UDP or a plain SYN, which a VIP that refuses would answer
	};
};

enum stray_verdict { STRAY_FOR_BACKEND, STRAY_ANSWERED, STRAY_DROPPED };

// Returns true if the port map at the arena slot `at` has neither an endpoint nor a lease for this port.
static __always_inline bool is_port_closed(__u32 at, __u32 port)
{
	const __u32 range = read_owner(at, true, port / CACHE_RANGE_PORTS);
	if (range < PORTS_FIRST_LEAF)
		return range == PORTS_CLOSED;
	const __u32 leaf = offsetof(struct cache_port_map, leaves) + (range - PORTS_FIRST_LEAF) * (CACHE_RANGE_PORTS / 8);
	return (read_owner(at, true, leaf + port % CACHE_RANGE_PORTS / 8) >> port % 8 & 1) == 0;
}

static __always_inline __u64 hash_datagram(const struct packet *p)
{
	const struct cache_head *head = find_head();
	__u64 hash = head != nullptr ? head->seed : 0;
#pragma unroll
	for (int i = 0; i < 4; i++)
		hash = cache_absorb(hash, p->addrs[i]);
	return cache_absorb(hash, p->fragment_id);
}

// Returns true if the filters have dropped the first fragment of the datagram with this hash. The next first fragment
// or the last one ends that record, and `is_dropped` begins a new one. No record outlasts its entry.
static __always_inline bool follow_datagram(const struct cache_entry *e, __u64 datagram, enum packet_kind kind,
                                            bool is_dropped)
{
	struct cache_budgets *budgets = find_budgets();
	const __u64 hash = cache_mix(datagram, e->version);
	if (budgets == nullptr)
		return false;
	uint32_t *record = &budgets->refused_datagrams[hash % REFUSED_DATAGRAMS];
	const __u32 tag = (__u32)(hash >> 32) | 1;
	const bool is_known = *record == tag;
	if (is_dropped)
		*record = tag;
	else if (is_known && kind != KIND_MIDDLE_FRAGMENT)
		*record = 0;
	return is_known;
}

// Returns true if the worker has an answer left for this stray, and takes that answer if `pays`.
// CPUs that race only let a few more packets through, and the worker's own budget then decides.
__noinline int has_answer(__u64 word, __u64 now_ns, int pays)
{
	const union stray s = { word };
	const struct cache_entry *e = entry_at(s.place);
	struct cache_budgets *budgets = find_budgets();
	if (e == nullptr || budgets == nullptr)
		return true;
	struct answer_budget *b = s.kind == KIND_PING ? &budgets->echo_replies : &budgets->refusals;
	uint64_t *own = &b->own[(mark_of_table(e->table) & PORT_MAP_SHARE) % ANSWER_SHARES];
	if (!pays)
		return *own <= now_ns + b->burst || b->rest <= now_ns + b->burst;
	if (allowance_take(own, b->own_price, now_ns, b->burst))
		return true;
	return allowance_take(&b->rest, b->rest_price, now_ns, b->burst);
}

// Returns what the worker would do with a stray that has passed the limits. `datagram` is the hash of a fragment's.
__noinline enum stray_verdict evaluate_stray(__u64 word, __u64 datagram, __u64 now_ns)
{
	const union stray s = { word };
	const struct cache_entry *e = entry_at(s.place);
	if (e == nullptr)
		return STRAY_FOR_BACKEND;
	const __u32 mark = mark_of_table(e->table);
	if (s.kind == KIND_PING)
		return has_answer(word, now_ns, false) ? STRAY_ANSWERED : STRAY_DROPPED;
	const bool follows_dropped = s.kind != KIND_FLOW && follow_datagram(e, datagram, s.kind, false);
	if (is_later_fragment(s.kind))
		return follows_dropped || (mark & PORT_MAP_IS_EMPTY) != 0 ? STRAY_DROPPED : STRAY_FOR_BACKEND;
	if (!is_port_closed(e->table, s.port))
		return STRAY_FOR_BACKEND;
	if (s.kind != KIND_FLOW || !s.begins_flow || (mark & PORT_MAP_REFUSES) == 0)
		return STRAY_DROPPED;
	return has_answer(word, now_ns, false) ? STRAY_ANSWERED : STRAY_DROPPED;
}

// Counts a dropped stray, and records the datagram of a first fragment. The result means nothing.
__noinline int count_stray(__u64 word, __u64 datagram, __u32 n_packets, __u32 n_bytes)
{
	const union stray s = { word };
	const struct cache_entry *e = entry_at(s.place);
	if (e == nullptr)
		return 0;
	if (s.kind == KIND_FIRST_FRAGMENT)
		follow_datagram(e, datagram, s.kind, true);
	const bool is_unleased = (mark_of_table(e->table) & PORT_MAP_HAS_SNAT) != 0 && s.port >= CACHE_FIRST_LEASED_PORT;
	count_refused(e->counters, n_packets, n_bytes, is_unleased, is_later_fragment(s.kind));
	return 0;
}
