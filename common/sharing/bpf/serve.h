// An agent's filters translate the flows of the machine, by the flow cache (hostagent/core/path/cache/agent_cache.h).
//
// cache_unwrap and cache_reply return true if they have done the agent's work, and `p` then describes the new packet.
// Otherwise the packet is for the agent, and has changed only by its ticket.
#pragma once

#include "common/sharing/bpf/cache.h"
#include "common/sharing/bpf/flows.h"

enum { MSS_OPTION = 0x0204 }; // its kind and length

#define FORWARDING_NS 60000000000ull // for which a machine counts as one that forwards
#define AWAY_NS 600000000ull // a worker renews its lease at least twice in this time

// A large frame stays marked as a tunnel after cache_unwrap. The machine's own stack and its virtual interfaces do not
// mind, but a NIC that segments tunnels would. So the agent keeps large frames while the machine forwards delivered
// packets to other machines.
static __always_inline void cache_on_forwarded(struct __sk_buff *skb)
{
	struct cache_head *head = find_head();
	__u8 protocol = 0;
	const __u32 off = has_type(skb, ETH_P_IP) ? offsetof(struct iphdr, protocol) : offsetof(struct ipv6hdr, nexthdr);
	if (head != NULL && LOAD(skb, ETH_HLEN + off, &protocol) && protocol == IPPROTO_TCP)
		head->forwards_until_ns = coarse_now_ns() + FORWARDING_NS;
}

static __always_inline bool may_be_forwarded(void)
{
	const struct cache_head *head = find_head();
	return head == NULL || head->forwards_until_ns > coarse_now_ns();
}

static __always_inline bool is_agent_away(void)
{
	const struct cache_head *head = find_head();
	return head != NULL && head->until_ns + AWAY_NS < coarse_now_ns() + CACHE_LEASE_US * 1000ull;
}

// ---- Rewriting ----

SUBPROGRAM int translate(struct __sk_buff *skb, struct packet *p, const struct shared_addr *addr, __u32 ports,
                         int is_src)
{
	if (p == NULL || addr == NULL)
		return 0;
	struct shared_addr *changed = is_src ? &p->src : &p->dst;
	if (!addr_equal(changed, addr))
		fix_l4_checksum(skb, p, write_addr(skb, ETH_HLEN, p, is_src, *addr));
	*changed = *addr;
	write_ports(skb, p, ports);
	return 0;
}

static __always_inline void translate_by(struct __sk_buff *skb, struct packet *p, const uint64_t *addr, __u32 ports,
                                         bool is_src)
{
	const struct shared_addr copy = addr_of_words(addr);
	translate(skb, p, &copy, ports, is_src);
}

enum { MSS_UNKNOWN = -1 };

// Returns the MSS of a SYN, or 0 for any other packet. Operating systems make it their first option.
static __always_inline int read_mss(struct __sk_buff *skb, const struct packet *p, const struct visit *v)
{
	__be16 option[2];
	if ((v->flags & SYN) == 0 || v->header_bytes == ip_bytes(p) + TCP_BYTES)
		return 0;
	return LOAD(skb, p->l4_off + TCP_BYTES, &option) && option[0] == bpf_htons(MSS_OPTION) ? bpf_ntohs(option[1])
	                                                                                       : MSS_UNKNOWN;
}

// Returns CACHE_CLAMPED or 0.
static __always_inline __u32 clamp_mss(struct __sk_buff *skb, const struct packet *p, int mss, __u16 most)
{
	const __be16 lower = bpf_htons(most);
	if (mss <= most)
		return 0;
	bpf_l4_csum_replace(skb, p->l4_off + TCP_CHECKSUM, bpf_htons(mss), lower, sizeof lower);
	bpf_skb_store_bytes(skb, p->l4_off + TCP_BYTES + 2, &lower, sizeof lower, 0);
	return CACHE_CLAMPED;
}

static __always_inline bool unwrap(struct __sk_buff *skb, struct packet *p, const struct cache_entry *e, __u32 ports)
{
	if (bpf_skb_adjust_room(skb, -(int)ip_bytes(p), BPF_ADJ_ROOM_MAC, TUNNEL_ROOM_FLAGS) != 0)
		return false;
	p->l4_off = ETH_HLEN + ip_bytes(p);
	translate_by(skb, p, e->addr, ports, false);
	return true;
}

// The packets that begin and end a connection change its state, so an entry of a flow never carries them.
static __always_inline bool is_steady(const struct __sk_buff *skb, const struct cache_entry *e, const struct visit *v)
{
	return (v->flags & (SYN | FIN | RST)) == 0 && fits(skb, v, e->mtu) && !must_wait(v);
}

// ---- From a client ----

// Would the agent open a flow for this packet, and do nothing else?
static __always_inline bool may_open(const struct cache_entry *e, const struct packet *p, const struct visit *v,
                                     __u32 mark)
{
	if (!e->may_open || (p->protocol == IPPROTO_TCP && (v->flags & (SYN | ACK | FIN | RST)) != SYN) ||
	    (mark < MARK_COUNTED && (mark & MARK_STAND_IN) != 0) || is_kept(p) || is_own(&p->src) || is_taken(&p->src))
		return false;
	return (e->list == 0 || list_allows(e->list, p)) && (e->table == 0 || owner_of(e->table, &v->key, (int)p->is_ip6));
}

// Returns the grant by which the packet has passed, or 0.
SUBPROGRAM __u64 unwrap_by_port(struct __sk_buff *skb, struct packet *p, const struct visit *v, __u32 mark)
{
	if (p == NULL || v == NULL)
		return 0;
	const __u32 place = find_port_place(&v->key);
	const struct cache_entry *e = entry_at(place);
	if (e == NULL)
		return 0;
	const __u64 grant = cache_grant(place, e->version);
	const struct shared_tuple t = { addr_of_words(e->addr), p->src, e->ports >> 16, p->l4.src_port, p->protocol };
	const bool waits = must_wait(v);
	const int match = flows_match(&t, grant, v->ack, waits);
	const bool opens = match == NEW_TUPLE || (v->flags & SYN) != 0;
	const int mss = read_mss(skb, p, v);
	if (waits || match == NOT_GRANTED || (opens ? !may_open(e, p, v, mark) : match != GOES_ON) || mss == MSS_UNKNOWN ||
	    !fits(skb, v, e->mtu) || !can_report() || !unwrap(skb, p, e, e->ports | p->l4.src_port))
		return 0;
	p->match = match;
	report(skb, p, v, clamp_mss(skb, p, mss, e->mss) | (opens ? CACHE_OPENED : 0));
	return grant;
}

// Does the outer header say nothing that the agent must hear? It would report a detour, and pass on a sign of
// congestion. While it is away, the muxes avoid it, and a detour may be the only way to its connections.
static __always_inline bool is_plain_tunnel(const union ip_start *outer, __u32 mark, const struct packet *p,
                                            const struct visit *v)
{
	const bool is_detour = (mark & MARK_CHAIN) != 0 || (mark & (MARK_COUNTED | MARK_PASSED_PIN)) == MARK_PASSED_PIN;
	if ((tos_of(outer, p) & ~v->tos & 3) != 0)
		return false;
	if (is_detour) // the names of a chain follow the packet
		return total_of(outer, p) >= ip_bytes(p) + v->total && p->protocol == IPPROTO_TCP && (v->flags & SYN) == 0 &&
		       is_agent_away();
	return total_of(outer, p) == ip_bytes(p) + v->total;
}

SUBPROGRAM int cache_unwrap(struct __sk_buff *skb, struct packet *p, int is_from_mux)
{
	struct visit v;
	union ip_start outer;
	if (p == NULL)
		return false;
	const __u32 off = ETH_HLEN + ip_bytes(p);
	if (p->protocol != (p->is_ip6 ? IPPROTO_IPV6 : IPPROTO_IPIP) || !LOAD(skb, ETH_HLEN, &outer) ||
	    !is_plain(&outer, p, ETH_HLEN) || !parse_ip(skb, off, (int)p->is_ip6, p) || !begin_visit(&v, p, CACHE_UNWRAP))
		return false;
	const __u32 mark = bpf_ntohs(p->is_ip6 ? outer.words[1] : outer.words[2]);
	if (!is_from_mux || !has_lease() || !measure(skb, p, off, &v) || !is_plain_tunnel(&outer, mark, p, &v) ||
	    is_large_udp(skb, p) || (skb->gso_size != 0 && may_be_forwarded()))
		return give_ticket(skb, v.hash, ETH_ALEN);
	struct cache_entry *e = find_flow_entry(&v);
	p->grant = e != NULL ? SAME_GRANT : unwrap_by_port(skb, p, &v, mark);
	if (e != NULL ? !is_steady(skb, e, &v) || !unwrap(skb, p, e, e->ports) : p->grant == 0)
		return give_ticket(skb, v.hash, ETH_ALEN);
	if (e != NULL)
		count(skb, e, &v);
	return true;
}

// The grant with which the worker delivers a packet, or 0.
static __always_inline __u64 cache_read_grant(struct __sk_buff *skb, const struct packet *p)
{
	__u64 grant = 0;
	if (settings.n_cache_sets == 0 || bpf_skb_load_bytes(skb, ETH_ALEN, &grant, ETH_ALEN) != 0 || (grant & 1) == 0)
		return 0;
	return is_kept(p) || is_taken(&p->src) ? 0 : grant;
}

// ---- From the machine ----

// A closed entry keeps its version, so its tag counts, too.
static __always_inline const struct cache_entry *find_granter(__u64 grant)
{
	const __u32 place = cache_place_of_grant(grant);
	const struct cache_set *set = bpf_map_lookup_elem(&cache_sets, &(__u32){ place / CACHE_WAYS });
	if (set == NULL || *(const volatile __u16 *)&set->tags[place % CACHE_WAYS] < CACHE_FIRST_TAG)
		return NULL;
	const struct cache_entry *e = &set->entries[place % CACHE_WAYS];
	return cache_grant(place, e->version) == grant ? e : NULL;
}

static __always_inline bool reply_by_port(struct __sk_buff *skb, struct packet *p, const struct visit *v)
{
	const struct cache_entry *e = p->grant != 0 ? find_granter(p->grant) : NULL;
	const int mss = read_mss(skb, p, v);
	if (e == NULL || mss == MSS_UNKNOWN || !fits(skb, v, e->reply_mtu) || !can_report())
		return false;
	if (must_wait(v)) {
		const struct shared_tuple t = { p->src, p->dst, p->l4.src_port, p->l4.dst_port, p->protocol };
		flows_match(&t, 0, 0, true);
		return false;
	}
	translate_by(skb, p, e->key.dst, e->key.ports >> 16 | (__u32)p->l4.dst_port << 16, true);
	report(skb, p, v, clamp_mss(skb, p, mss, e->mss));
	return true;
}

SUBPROGRAM int cache_reply(struct __sk_buff *skb, struct packet *p)
{
	struct visit v;
	if (p == NULL || !begin_visit(&v, p, CACHE_REPLY))
		return false;
	if (!has_lease() || !measure(skb, p, ETH_HLEN, &v))
		return give_ticket(skb, v.hash, 0);
	struct cache_entry *e = find_flow_entry(&v);
	if (e == NULL)
		return reply_by_port(skb, p, &v) || give_ticket(skb, v.hash, 0);
	if (!is_steady(skb, e, &v))
		return give_ticket(skb, v.hash, 0);
	translate_by(skb, p, e->addr, e->ports, true);
	count(skb, e, &v);
	return true;
}

// ---- The next agent ----

// Answers a struct cache_request in place.
static __always_inline void cache_answer(struct __sk_buff *skb)
{
	struct cache_board *board = find_board();
	__u16 format = 0;
	__u64 index = 0;
	if (board != NULL && LOAD(skb, offsetof(struct cache_request, format), &format) &&
	    LOAD(skb, offsetof(struct cache_request, index), &index)) {
		board->is_listening = false;
		const struct cache_report *r = &board->reports[(board->n_read + index) % CACHE_REPORTS];
		if (format == CACHE_REPORT_FORMAT && r->number == board->n_read + index + 1 &&
		    bpf_skb_store_bytes(skb, offsetof(struct cache_request, report), r, sizeof *r, 0) == 0)
			return;
	}
	bpf_skb_store_bytes(skb, offsetof(struct cache_request, format), &(__u16){ 0 }, sizeof format, 0);
}
