// The steps for *strays*, which only an address entry decides: pings, fragments of UDP, and packets to closed ports.
// They are the twins of the drops in mux/core/path/snat_path.c, vip_icmp.h, answer.h and fragment_path.c.
#pragma once

#include "common/bpf/lib/buckets.h"
#include "common/bpf/lib/flow_info.h"
#include "common/packet/signed/path_probe.h"
#include "mux/bpf/allowances.h"

enum packet_kind { KIND_FLOW, KIND_PING, KIND_FIRST_FRAGMENT, KIND_MIDDLE_FRAGMENT, KIND_LAST_FRAGMENT };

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
	if (!p->is_ip6 || p->protocol != IPPROTO_FRAGMENT || h == NULL)
		return false;
	p->protocol = h->next;
	p->l4_off = ETH_BYTES + IP6_BYTES + sizeof *h;
	p->fragment = (h->fragment_offset & bpf_htons(IP6_OFFSET_MASK)) != 0 ? LATER_FRAGMENT : FIRST_FRAGMENT;
	p->fragment_id = h->fragment_id;
	if (p->fragment == FIRST_FRAGMENT)
		load_l4(f, ETH_BYTES + IP6_BYTES + sizeof *h, p);
	return true;
}

// Returns the kind of a fragment with `n_bytes` of its datagram, or KIND_FLOW if only the worker can judge it.
static __always_inline enum packet_kind classify_fragment(struct frame f, const struct packet *p, __u32 n_bytes)
{
	__be16 field = 0;
	const __u32 field_off =
		p->is_ip6 ? IP6_BYTES + offsetof(struct extension_header, fragment_offset) : offsetof(struct iphdr, frag_off);
	if (p->protocol != IPPROTO_UDP || !LOAD_FROM(f, ETH_BYTES + field_off, &field))
		return KIND_FLOW;
	const __u32 bits = bpf_ntohs(field);
	const bool has_more = (bits & (p->is_ip6 ? IP6_MORE_FRAGMENTS : IP4_MORE_FRAGMENTS)) != 0;
	const __u32 begin = p->is_ip6 ? bits & IP6_OFFSET_MASK : (bits & IP4_OFFSET_MASK) * 8;
	if (n_bytes == 0 || (has_more && n_bytes % 8 != 0) || begin + n_bytes + IP4_BYTES > UINT16_MAX)
		return KIND_FLOW;
	if (begin != 0)
		return has_more ? KIND_MIDDLE_FRAGMENT : KIND_LAST_FRAGMENT;
	const __be16 checksum = p->l4.echo_sequence; // they lie in the same place
	return has_more && (checksum != 0 || !p->is_ip6) ? KIND_FIRST_FRAGMENT : KIND_FLOW;
}

// Checks the headers of a ping or a fragment, and fills in the rest of its flow info, as measure_packet does for others.
// Returns its kind, or KIND_FLOW if the packet must be punted.
static __always_inline enum packet_kind measure_stray(struct frame f, const struct packet *p, struct flow_info *info)
{
	union ip_start spare;
	const union ip_start *ip = HEADER(f, ETH_BYTES, &spare);
	const __u32 front_bytes = ip_bytes(p) + (p->is_ip6 && p->fragment != WHOLE ? IP6_FRAGMENT_BYTES : 0);
	if (ip == NULL || ip->bytes[0] >> 4 != (p->is_ip6 ? 6 : 4) || p->l4_off != ETH_BYTES + front_bytes)
		return KIND_FLOW;
	info->total = total_of(ip, p);
	info->tos = ip_tos(ip->bytes);
	if (info->total < front_bytes || frame_bytes(f) - ETH_BYTES - info->total > PADDING_MAX || segment_bytes(f) != 0)
		return KIND_FLOW;
	if (p->fragment != WHOLE)
		return classify_fragment(f, p, info->total - front_bytes);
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

// ---- Closed ports ----

// Returns true if the port map at the arena slot `at` has neither an endpoint nor a lease for this port.
// It takes no pointer, so that Linux 5.10 checks it only once.
__noinline int is_port_closed(__u32 at, __u32 port)
{
	const __u32 range = read_owner(at, true, port / CACHE_RANGE_PORTS);
	if (range < PORTS_FIRST_LEAF)
		return range == PORTS_CLOSED;
	const __u32 leaf = offsetof(struct cache_port_map, leaves) + (range - PORTS_FIRST_LEAF) * (CACHE_RANGE_PORTS / 8);
	return (read_owner(at, true, leaf + port % CACHE_RANGE_PORTS / 8) >> port % 8 & 1) == 0;
}

// ---- Fragments ----

// Returns the hash of a fragment's datagram. It covers the entry's version, so that no record outlasts its entry.
static __always_inline __u64 hash_datagram(const struct packet *p, const struct cache_entry *e)
{
	const struct cache_head *head = find_head();
	__u64 hash = head != NULL ? head->seed : 0;
#pragma unroll
	for (int i = 0; i < 4; i++)
		hash = cache_absorb(hash, p->addrs[i]);
	return cache_mix(hash, (__u64)e->version << 32 | p->fragment_id);
}

// Returns true if the filters have dropped the first fragment of the datagram with this hash. The next first fragment
// or the last one ends that record, and `is_refused` begins a new one.
__noinline int follow_datagram(__u64 hash, enum packet_kind kind, int is_refused)
{
	struct cache_budgets *budgets = find_budgets();
	if (budgets == NULL)
		return false;
	uint32_t *record = &budgets->refused_datagrams[hash % REFUSED_DATAGRAMS];
	const __u32 tag = (__u32)(hash >> 32) | 1;
	const bool is_known = *record == tag;
	if (is_refused)
		*record = tag;
	else if (is_known && kind != KIND_MIDDLE_FRAGMENT)
		*record = 0;
	return is_known;
}

// ---- Answers ----

// Returns true if the worker has an answer left for a VIP with this share, and takes that answer if `pays`.
// CPUs that race only let a few more packets through, and the worker's own budget then decides.
__noinline int has_answer(int is_echo, __u32 share, __u64 now_ns, int pays)
{
	struct cache_budgets *budgets = find_budgets();
	if (budgets == NULL)
		return true;
	struct answer_budget *b = is_echo ? &budgets->echo_replies : &budgets->refusals;
	uint64_t *own = &b->own[share % ANSWER_SHARES];
	if (!pays)
		return *own <= now_ns + b->burst || b->rest <= now_ns + b->burst;
	if (allowance_take(own, b->own_price, now_ns, b->burst))
		return true;
	return allowance_take(&b->rest, b->rest_price, now_ns, b->burst);
}
