// Takes a client's packet out of a mux's tunnel, and translates it for the machine.
#pragma once

#include "common/bpf/addresses.h"
#include "common/bpf/buckets.h"
#include "common/bpf/clients.h"
#include "hostagent/bpf/serve.h"
#include "hostagent/core/chain/mark.h"

struct prefix_map muxes SEC(".maps"); // the cache takes only the tunnels from these sources

// The addresses of the agent's VMs.
static inline bool agent_takes(const struct shared_addr *addr)
{
	return !is_own(addr) && has(&addresses, addr);
}

#define FORWARDING_NS 60000000000ull // for which a machine counts as one that forwards
#define AWAY_NS 600000000ull // a worker renews the deadline at least twice in this time

// A large frame stays marked as a tunnel after cache_unwrap. The machine's own stack and its virtual interfaces do not
// mind, but a NIC that segments tunnels would. So the agent keeps large frames while the machine forwards delivered
// packets to other machines.
static __always_inline void cache_on_forwarded(struct __sk_buff *skb)
{
	struct cache_head *head = find_head();
	__u8 protocol = 0;
	const __u32 off = has_type(skb, ETH_P_IP) ? offsetof(struct iphdr, protocol) : offsetof(struct ipv6hdr, nexthdr);
	if (head == NULL)
		return;
	if (LOAD(skb, ETH_BYTES + off, &protocol) && protocol == IPPROTO_TCP)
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
	return head != NULL && head->until_ns + AWAY_NS < coarse_now_ns() + CACHE_DEADLINE_US * 1000ull;
}

static __always_inline bool unwrap(struct __sk_buff *skb, struct packet *p, const struct cache_entry *e, __u32 ports)
{
	if (bpf_skb_adjust_room(skb, -(int)ip_bytes(p), BPF_ADJ_ROOM_MAC, TUNNEL_ROOM_FLAGS) != 0)
		return false;
	p->l4_off = ETH_BYTES + ip_bytes(p);
	translate_by(skb, p, e->addr, ports, false);
	return true;
}

// Would the agent open a flow for this packet, and do nothing else?
static __always_inline enum punt_reason check_opening(const struct cache_entry *e, const struct packet *p,
                                                      const struct visit *v, __u32 mark)
{
	if (p->protocol == IPPROTO_TCP && (v->flags & (TCP_SYN | TCP_ACK | TCP_FIN | TCP_RST)) != TCP_SYN)
		return PUNT_FLOW_STATE;
	if (!e->may_open)
		return PUNT_NEW_FLOW;
	if (encap_is_marked(mark, ENCAP_STAND_IN))
		return PUNT_OTHER_OWNER;
	if (is_kept(p))
		return PUNT_CLIENT;
	if (is_own(&p->src) || agent_takes(&p->src))
		return PUNT_CLIENT;
	if (is_denied(e, p))
		return PUNT_FIREWALL;
	if (e->table != 0 && !owner_of(e->table, &v->key, (int)p->is_ip6))
		return PUNT_OTHER_OWNER;
	return PUNT_NONE;
}

// The flows of a client that the worker wants to see never get a permit.
static __always_inline bool needs_worker(const struct packet *p)
{
	return is_kept(p) || agent_takes(&p->src);
}

SUBPROGRAM enum punt_reason unwrap_by_port(struct __sk_buff *skb, struct packet *p, const struct visit *v, __u32 mark)
{
	if (p == NULL || v == NULL)
		return PUNT_NO_ENTRY;
	const __u32 place = find_port_place(&v->key);
	const struct cache_entry *e = entry_at(place);
	if (e == NULL)
		return PUNT_NO_ENTRY;
	const struct shared_tuple t = { addr_of_words(e->addr), p->src, e->ports >> 16, p->l4.src_port, p->protocol };
	const bool waits = must_wait(v);
	p->permit = cache_permit(place, e->version);
	p->match = flows_match(&t, p->permit, v->ack, waits);
	if (waits)
		return PUNT_ORDER;
	if (p->match == NOT_PERMITTED)
		return needs_worker(p) ? PUNT_CLIENT : PUNT_FLOW_STATE;

	const bool opens = p->match == NEW_TUPLE || (v->flags & TCP_SYN) != 0;
	enum punt_reason reason = PUNT_NONE;
	if (opens)
		reason = check_opening(e, p, v, mark);
	else if (p->match != GOES_ON)
		reason = PUNT_OTHER_OWNER;
	if (reason != PUNT_NONE)
		return reason;
	const int mss = read_mss(skb, p, v);
	reason = check_reportable(skb, v, mss, e->mtu);
	if (reason != PUNT_NONE)
		return reason;

	if (!unwrap(skb, p, e, e->ports | p->l4.src_port))
		return PUNT_KERNEL_ERROR;
	__u32 traits = clamp_mss(skb, p, mss, e->mss);
	if (opens)
		traits |= CACHE_OPENED;
	report(skb, p, v, traits);
	return PUNT_NONE;
}

static __always_inline enum punt_reason unwrap_by_flow(struct __sk_buff *skb, struct packet *p, const struct visit *v,
                                                       struct cache_entry *e)
{
	const enum punt_reason reason = check_steady(skb, e, v);
	if (reason != PUNT_NONE)
		return reason;
	if (!unwrap(skb, p, e, e->ports))
		return PUNT_KERNEL_ERROR;
	p->permit = SAME_PERMIT;
	count_carried(skb, e, v);
	return PUNT_NONE;
}

static __always_inline __be16 mark_of(const union ip_start *outer, const struct packet *p)
{
	return p->is_ip6 ? outer->words[1] : outer->words[2];
}

// Does the outer header say anything that the agent must hear? It would report a detour, and pass on a sign of
// congestion. While it is away, the muxes avoid it, and a detour may be the only way to its connections.
static __always_inline enum punt_reason check_tunnel(const union ip_start *outer, const struct packet *p,
                                                     const struct visit *v)
{
	const __u32 needed_bytes = ip_bytes(p) + v->total;
	if ((ip_tos(outer->bytes) & ecn_missing(v->tos, ECN_MASK)) != 0)
		return PUNT_CONGESTION;
	if (!chain_is_detour(mark_of(outer, p)))
		return total_of(outer, p) == needed_bytes ? PUNT_NONE : PUNT_HEADER;
	if (total_of(outer, p) < needed_bytes) // the names of a chain follow the packet
		return PUNT_HEADER;
	if (p->protocol != IPPROTO_TCP || (v->flags & TCP_SYN) != 0)
		return PUNT_DETOUR;
	if (!is_agent_away())
		return PUNT_DETOUR;
	return PUNT_NONE;
}

// `p` is the inner packet of a tunnel from a mux.
static __always_inline enum punt_reason try_unwrap(struct __sk_buff *skb, const union ip_start *outer, struct packet *p,
                                                   struct visit *v)
{
	enum punt_reason reason = measure(skb, p, ETH_BYTES + ip_bytes(p), v);
	if (reason != PUNT_NONE)
		return reason;
	if (is_cache_expired())
		return PUNT_NO_ENTRY;
	reason = check_tunnel(outer, p, v);
	if (reason != PUNT_NONE)
		return reason;
	if (is_large_udp(skb, p))
		return PUNT_LARGE_FRAME;
	if (skb->gso_size != 0 && may_be_forwarded())
		return PUNT_LARGE_FRAME;
	struct cache_entry *e = find_flow_entry(v);
	if (e == NULL)
		return unwrap_by_port(skb, p, v, bpf_ntohs(mark_of(outer, p)));
	return unwrap_by_flow(skb, p, v, e);
}

// `p` is a tunnel. True: the filter has done the agent's work, and `p` describes the new packet. Otherwise the packet
// is for the agent, and has changed only by its ticket.
SUBPROGRAM int cache_unwrap(struct __sk_buff *skb, struct packet *p, int is_from_mux)
{
	struct visit v;
	union ip_start outer;
	if (p == NULL || p->protocol != encap_protocol(p->is_ip6))
		return false;
	if (p->is_ip6 != addr_is_ip6(&p->src) || p->is_ip6 != addr_is_ip6(&p->dst)) // mapped, and so no mux's tunnel
		return false;
	if (!LOAD(skb, ETH_BYTES, &outer) || !is_plain(&outer, p, ETH_BYTES))
		return false;
	if (!parse_ip(skb, ETH_BYTES + ip_bytes(p), (int)p->is_ip6, p))
		return false;
	if (!begin_visit(&v, p, CACHE_UNWRAP))
		return false;
	enum punt_reason reason = PUNT_NOT_FROM_MUX;
	if (is_from_mux)
		reason = try_unwrap(skb, &outer, p, &v);
	if (reason == PUNT_NONE)
		return true;
	give_ticket(skb, v.hash, reason, TICKET_FROM_WIRE);
	return false;
}

// Returns the permit with which the worker delivers a packet, or 0.
static __always_inline __u64 cache_read_permit(struct __sk_buff *skb, const struct packet *p)
{
	__u64 permit = 0;
	if (!has_cache())
		return 0;
	if (bpf_skb_load_bytes(skb, offsetof(struct ethernet, src), &permit, MAC_BYTES) != 0)
		return 0;
	if ((permit & 1) == 0) // it is a real MAC address
		return 0;
	if (needs_worker(p))
		return 0;
	return permit;
}
