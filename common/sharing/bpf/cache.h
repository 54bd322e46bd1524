// The filters' half of the flow cache (common/packet/cache/flow_cache.h). They only read its entries, count, and give
// out tickets.
//
// cache_wrap, cache_unwrap and cache_reply return true if they have done the program's work, and `p` then describes the
// new packet.
// Otherwise the packet is for the program, and has changed only by its ticket.
#pragma once

#include "common/sharing/bpf/rewrite.h"

enum {
	IP4_BYTES = 20,
	IP6_BYTES = 40,
	PADDING_MAX = 24, // behind a short packet in an Ethernet frame
	// As in common/packet/encap.h and hostagent/core/chain/chain.h.
	TUNNEL_TTL = 64,
	MARK_PASSED_PIN = 2,
	MARK_COUNTED = 0x4000,
	MARK_CHAIN = 0x8000,
};

#define FORWARDING_NS 60000000000ull // for which a machine counts as one that forwards

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct cache_head);
} cache_head SEC(".maps");

struct { // the loader sets the size
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct cache_set);
} cache_sets SEC(".maps");

// What the cache needs to know of a packet beyond a struct packet.
struct measure {
	__u32 total; // bytes from the IP header on
	__u32 header_bytes; // which each packet of a large frame repeats
	__u32 position;
	__u8 tos;
};

// The beginning of an IP header of either family.
union ip_start {
	__u8 bytes[8];
	__be16 words[4];
};

static __always_inline struct cache_head *find_head(void)
{
	const __u32 only = 0;
	return settings.n_cache_sets != 0 ? bpf_map_lookup_elem(&cache_head, &only) : NULL;
}

// The entry must be read after its tag, or an arm64 CPU could mix it with the place's previous entry. BPF has no
// load-acquire before Linux 6.15, so the entry's address depends on the tag, which orders the loads just as well.
static __always_inline struct cache_entry *entry_if_tagged(struct cache_set *set, __u32 way, __u16 tag)
{
	const __u64 difference = *(const volatile __u16 *)&set->tags[way] ^ tag;
	__u64 zero = difference;
	asm volatile("" : "+r"(zero)); // hides its value from the compiler
	return difference == 0 ? &set->entries[(way + zero) % CACHE_WAYS] : NULL;
}

static __noinline struct cache_entry *find_entry(const struct packet *p, enum cache_action action)
{
	const struct cache_head *head = find_head();
	if (head == NULL || head->until_ns < bpf_ktime_get_coarse_ns() || p->is_ip6 != addr_is_ip6(&p->src))
		return NULL;
	struct cache_key key = { .ports = p->l4.src_port | (__u32)p->l4.dst_port << 16,
		                     .protocol = p->protocol,
		                     .action = action };
	__builtin_memcpy(key.src, &p->src, sizeof key.src);
	__builtin_memcpy(key.dst, &p->dst, sizeof key.dst);
	const __u64 hash = cache_hash(&key, head->seed);
	const __u32 number = cache_set_of(hash, settings.n_cache_sets);
	struct cache_set *set = bpf_map_lookup_elem(&cache_sets, &number);
#pragma unroll
	for (__u32 way = 0; set != NULL && way < CACHE_WAYS; way++) {
		struct cache_entry *e = entry_if_tagged(set, way, cache_tag_of(hash));
		if (e != NULL && cache_key_equal(&e->key, &key))
			return e;
	}
	return NULL;
}

static __always_inline __u32 ip_bytes(const struct packet *p)
{
	return p->is_ip6 ? IP6_BYTES : IP4_BYTES;
}

static __always_inline __u32 total_of(const union ip_start *ip, const struct packet *p)
{
	return p->is_ip6 ? IP6_BYTES + bpf_ntohs(ip->words[2]) : bpf_ntohs(ip->words[1]);
}

static __always_inline __u8 tos_of(const union ip_start *ip, const struct packet *p)
{
	return p->is_ip6 ? bpf_ntohs(ip->words[0]) >> 4 : ip->bytes[1];
}

// Is it a whole packet without options or extension headers? It begins at `off`.
static __always_inline bool is_plain(const union ip_start *ip, const struct packet *p, __u32 off)
{
	return ip->bytes[0] >> 4 == (p->is_ip6 ? 6 : 4) && p->fragment == WHOLE && p->l4_off == off + ip_bytes(p);
}

// False: the packet is malformed, or begins or ends a connection, or is unusual in another way.
static __noinline bool measure(struct __sk_buff *skb, const struct packet *p, __u32 off, struct measure *m)
{
	union ip_start ip;
	struct segment s;
	if (!LOAD(skb, off, &ip) || !is_plain(&ip, p, off))
		return false;
	*m = (struct measure){ .total = total_of(&ip, p), .header_bytes = ip_bytes(p) + 8, .tos = tos_of(&ip, p) };
	if (p->protocol == IPPROTO_TCP) {
		if (!LOAD(skb, p->l4_off, &s) || s.data_offset >> 4 < 5 || (s.flags & (SYN | FIN | RST)) != 0)
			return false;
		m->header_bytes = ip_bytes(p) + (s.data_offset >> 4) * 4;
		m->position = bpf_ntohl(s.seq) + bpf_ntohl(s.ack);
	} else if (p->is_ip6 && p->l4.echo_sequence == 0) { // where UDP has its checksum
		return false;
	}
	return m->header_bytes <= m->total && skb->len - off - m->total <= (skb->gso_size != 0 ? 0 : PADDING_MAX);
}

// May the filter carry a usual packet? A large frame stands for packets of gso_size.
static __always_inline bool may_carry(const struct __sk_buff *skb, const struct cache_entry *e, const struct measure *m)
{
	const __u32 segment = m->header_bytes + skb->gso_size;
	const __u32 longest = skb->gso_size != 0 && segment < m->total ? segment : m->total;
	return longest <= e->mtu && e->last_ticket == *(const volatile __u32 *)&e->done_ticket;
}

// The flow's later packets follow this one to the program, until the worker has sent them all. So none overtakes
// another.
static __always_inline bool give_ticket(struct __sk_buff *skb, struct cache_entry *e, __u32 mac_off)
{
	const __u32 number = e->last_ticket + 1;
	const __u16 mac[3] = { CACHE_TICKET_MARK, (__u16)number, (__u16)(number >> 16) };
	e->last_ticket = number;
	bpf_skb_store_bytes(skb, mac_off, mac, sizeof mac, 0);
	return false;
}

static __always_inline bool count(const struct __sk_buff *skb, struct cache_entry *e, const struct measure *m)
{
	const __u32 payload = m->total - m->header_bytes;
	const __u32 size = skb->gso_size;
	const __u32 n_more = size != 0 && payload > size ? (payload - 1) / size : 0;
	__sync_fetch_and_add(&e->packets, 1 + n_more);
	__sync_fetch_and_add(&e->bytes, m->total + n_more * m->header_bytes);
	e->position = m->position;
	return true;
}

static __always_inline struct shared_addr addr_of_entry(const struct cache_entry *e)
{
	struct shared_addr addr;
	__builtin_memcpy(&addr, e->addr, sizeof addr);
	return addr;
}

static __noinline void translate(struct __sk_buff *skb, struct packet *p, const struct cache_entry *e, bool is_src)
{
	const struct shared_addr addr = addr_of_entry(e);
	struct shared_addr *changed = is_src ? &p->src : &p->dst;
	if (!addr_equal(changed, &addr))
		fix_l4_checksum(skb, p, write_addr(skb, ETH_HLEN, p, is_src, addr));
	*changed = addr;
	write_ports(skb, p, e->ports);
}

// ---- A mux ----

static __noinline bool put_outer(struct __sk_buff *skb, const struct packet *p, const struct shared_addr *to,
                                 const struct measure *m)
{
	// The kernel must know of the tunnel in order to cut a frame or to fill in a checksum. It never forgets it, though.
	const bool leaves = skb->gso_size != 0 || !addr_equal(to, &settings.own[p->is_ip6 != 0]);
	const __u64 kind = p->is_ip6 ? BPF_F_ADJ_ROOM_ENCAP_L3_IPV6 : BPF_F_ADJ_ROOM_ENCAP_L3_IPV4;
	if (bpf_skb_adjust_room(skb, (int)ip_bytes(p), BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_FIXED_GSO | (leaves ? kind : 0)) !=
	    0)
		return false;
	if (p->is_ip6) {
		struct ipv6hdr ip = { .payload_len = bpf_htons(m->total), .nexthdr = IPPROTO_IPV6, .hop_limit = TUNNEL_TTL };
		const struct shared_addr from = settings.own[1];
		*(__be32 *)&ip = bpf_htonl(6u << 28 | (__u32)m->tos << 20);
		__builtin_memcpy(&ip.saddr, &from, sizeof from);
		__builtin_memcpy(&ip.daddr, to, sizeof *to);
		bpf_skb_store_bytes(skb, ETH_HLEN, &ip, sizeof ip, BPF_F_RECOMPUTE_CSUM);
		return true;
	}
	struct iphdr ip = { .version = 4,
		                .ihl = 5,
		                .tos = m->tos,
		                .tot_len = bpf_htons(IP4_BYTES + m->total),
		                .id = bpf_htons(skb->gso_size != 0 ? MARK_COUNTED : 0),
		                .frag_off = bpf_htons(0x4000), // DF
		                .ttl = TUNNEL_TTL,
		                .protocol = IPPROTO_IPIP,
		                .saddr = settings.own[0].words[3],
		                .daddr = to->words[3] };
	__u32 sum = bpf_csum_diff(NULL, 0, (__be32 *)&ip, sizeof ip, 0);
	sum = (sum & 0xffff) + (sum >> 16);
	ip.check = ~(sum + (sum >> 16));
	bpf_skb_store_bytes(skb, ETH_HLEN, &ip, sizeof ip, 0);
	return true;
}

static __always_inline bool is_large_udp(const struct __sk_buff *skb, const struct packet *p)
{
	return skb->gso_size != 0 && p->protocol == IPPROTO_UDP;
}

static __always_inline bool cache_wrap(struct __sk_buff *skb, struct packet *p)
{
	struct measure m;
	struct cache_entry *e = find_entry(p, CACHE_WRAP);
	if (e == NULL)
		return false;
	const struct shared_addr to = addr_of_entry(e);
	if (!measure(skb, p, ETH_HLEN, &m) || !may_carry(skb, e, &m) || is_large_udp(skb, p) ||
	    m.total + ip_bytes(p) > 0xffff || !put_outer(skb, p, &to, &m))
		return give_ticket(skb, e, ETH_ALEN);
	p->dst = to;
	return count(skb, e, &m);
}

// ---- An agent ----

// A large frame stays marked as a tunnel after cache_unwrap. The machine's own stack and its virtual interfaces do not
// mind, but a NIC that segments tunnels would. So the agent keeps large frames while the machine forwards delivered
// packets to other machines.
static __always_inline void cache_on_forwarded(struct __sk_buff *skb)
{
	struct cache_head *head = find_head();
	__u8 protocol = 0;
	const __u32 off = has_type(skb, ETH_P_IP) ? offsetof(struct iphdr, protocol) : offsetof(struct ipv6hdr, nexthdr);
	if (head != NULL && LOAD(skb, ETH_HLEN + off, &protocol) && protocol == IPPROTO_TCP)
		head->forwards_until_ns = bpf_ktime_get_coarse_ns() + FORWARDING_NS;
}

static __always_inline bool may_be_forwarded(void)
{
	const struct cache_head *head = find_head();
	return head == NULL || head->forwards_until_ns > bpf_ktime_get_coarse_ns();
}

// Does the outer header say nothing that the agent must hear? It would report a detour, and pass on a sign of
// congestion.
static __always_inline bool is_plain_tunnel(const union ip_start *outer, const struct packet *p,
                                            const struct measure *m)
{
	const __u16 mark = bpf_ntohs(p->is_ip6 ? outer->words[1] : outer->words[2]);
	const bool is_detour = (mark & MARK_CHAIN) != 0 || (mark & (MARK_COUNTED | MARK_PASSED_PIN)) == MARK_PASSED_PIN;
	return !is_detour && total_of(outer, p) == ip_bytes(p) + m->total && (tos_of(outer, p) & ~m->tos & 3) == 0;
}

static __always_inline bool cache_unwrap(struct __sk_buff *skb, struct packet *p, bool is_from_mux)
{
	struct measure m;
	union ip_start outer;
	const __u32 off = ETH_HLEN + ip_bytes(p);
	if (p->protocol != (p->is_ip6 ? IPPROTO_IPV6 : IPPROTO_IPIP) || !LOAD(skb, ETH_HLEN, &outer) ||
	    !is_plain(&outer, p, ETH_HLEN) || !parse_ip(skb, off, (int)p->is_ip6, p))
		return false;
	struct cache_entry *e = find_entry(p, CACHE_UNWRAP);
	if (e == NULL)
		return false;
	if (!is_from_mux || !measure(skb, p, off, &m) || !is_plain_tunnel(&outer, p, &m) || !may_carry(skb, e, &m) ||
	    is_large_udp(skb, p) || (skb->gso_size != 0 && may_be_forwarded()) ||
	    bpf_skb_adjust_room(skb, -(int)ip_bytes(p), BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_FIXED_GSO) != 0)
		return give_ticket(skb, e, ETH_ALEN);
	p->l4_off = off;
	translate(skb, p, e, false);
	return count(skb, e, &m);
}

static __always_inline bool cache_reply(struct __sk_buff *skb, struct packet *p)
{
	struct measure m;
	struct cache_entry *e = find_entry(p, CACHE_REPLY);
	if (e == NULL)
		return false;
	if (!measure(skb, p, ETH_HLEN, &m) || !may_carry(skb, e, &m))
		return give_ticket(skb, e, 0);
	translate(skb, p, e, true);
	return count(skb, e, &m);
}
