// Decapsulates a client's packet from a mux's tunnel, and translates it for the machine or a VM.
//
// Its steps are global functions that take only the frame and numbers, and each parses what it needs. So their stacks
// do not add up, and even Linux 5.10 checks each of them only once.
#pragma once

#include "common/bpf/cache/mac_layout.h"
#include "common/bpf/lib/border.h"
#include "common/bpf/lib/clients.h"
#include "hostagent/bpf/serve.h"
#include "hostagent/core/chain/mark.h"

struct prefix_map muxes SEC(".maps"); // the cache takes only the tunnels from these sources,
struct prefix_map adjacent_muxes SEC(".maps"); // and those from these sources that have passed no router

struct known_mux {
	__u64 addr[2];
	__u64 generation; // 1 + the summary's mux_generation
	__u64 least_ttl;
};

enum { KNOWN_MUX_BITS = 9 };

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1 << KNOWN_MUX_BITS);
	__type(key, __u32);
	__type(value, struct known_mux);
} known_muxes SEC(".maps");

// Returns true if the cache may take a tunnel with this source and TTL, because it is a mux's. Only the border may
// evaluate a source within a private network. A search among prefixes is slow, so each CPU remembers its hits.
static __always_inline bool is_mux(const struct shared_addr *aligned, __u32 ttl)
{
	const record_word *addr = (const record_word *)aligned;
	const __u32 at = cache_absorb(addr[0], addr[1] ^ addr[1] >> 32) >> (64 - KNOWN_MUX_BITS);
	const struct shared_summary *s = find_summary();
	struct known_mux *known = bpf_map_lookup_elem(&known_muxes, &at);
	if (known == nullptr || s == nullptr)
		return false;
	struct known_mux now = { { addr[0], addr[1] }, 1ull + s->mux_generation, MAC_PROBE_TTL + 1 };
	if (known->generation == now.generation && known->addr[0] == now.addr[0] && known->addr[1] == now.addr[1])
		return ttl >= known->least_ttl;
	if (!has(&muxes, aligned)) {
		if (!has(&adjacent_muxes, aligned))
			return false;
		now.least_ttl = ENCAP_TTL_MAX;
	}
	if (is_filled(SHARED_NETWORKS) && has(&networks, aligned))
		return false;
	*known = now;
	return ttl >= now.least_ttl;
}

// Returns true if the agent takes the packets for this address, as it does for those of its VMs.
static inline bool agent_takes(const struct shared_addr *addr)
{
	return !is_own(addr) && has(&addresses, addr);
}

#define FORWARDING_NS 60000000000ull // how long a machine counts as one that forwards

// Notes that the machine forwards a delivered TCP packet to another machine. Large frames are then punted for
// FORWARDING_NS, because they stay marked as a tunnel after decapsulation. The machine's own stack and its virtual
// interfaces do not mind that mark, but a NIC that segments tunnels would.
static __always_inline void cache_on_forwarded(struct __sk_buff *skb)
{
	struct cache_head *head = find_head();
	__u8 protocol = 0;
	const __u32 off = has_type(skb, ETH_P_IP) ? offsetof(struct iphdr, protocol) : offsetof(struct ipv6hdr, nexthdr);
	if (head == nullptr)
		return;
	if (LOAD(skb, ETH_BYTES + off, &protocol) && protocol == IPPROTO_TCP)
		head->forwards_until_ns = coarse_now_ns() + FORWARDING_NS;
}

// Returns true if the machine has forwarded a delivered TCP packet within the last FORWARDING_NS.
static __always_inline bool may_be_forwarded(void)
{
	const struct cache_head *head = find_head();
	return head == nullptr || head->forwards_until_ns > coarse_now_ns();
}

// Returns true if a packet that has passed `measure` lies behind an outer header.
static __always_inline bool is_in_tunnel(const struct packet *p)
{
	return p->l4_off != ETH_BYTES + ip_bytes(p);
}

// Removes any outer header, and gives the packet the entry's address as its destination, and these ports.
// Returns false if the kernel refuses.
static __always_inline bool decap(struct __sk_buff *skb, struct packet *p, const struct cache_entry *e, __u32 ports)
{
	if (is_in_tunnel(p) && bpf_skb_adjust_room(skb, -(int)ip_bytes(p), BPF_ADJ_ROOM_MAC, TUNNEL_ROOM_FLAGS) != 0)
		return false;
	p->l4_off = ETH_BYTES + ip_bytes(p);
	translate_by(skb, p, e->addr, ports, false);
	return true;
}

// Returns true if the worker must see all packets of this client. The flows of such a client never get a permit.
static __always_inline bool needs_worker(const struct packet *p)
{
	return is_on_punt_list(p) || agent_takes(&p->src);
}

// Returns the tuple that the machine will see once the entry has translated this packet.
static __always_inline struct shared_tuple tuple_by_entry(const struct cache_entry *e, const struct packet *p)
{
	return (struct shared_tuple){ addr_of_words(e->addr), p->src, e->ports >> 16, p->l4.src_port, p->protocol };
}

static __always_inline bool is_half_open(const struct shared_record *r)
{
	if (r->is_forgotten || r->is_guess || r->was_reset)
		return false;
	return r->hold == HOLD_LOOSE && r->phase <= RECORD_SYN_SENT;
}

// Returns the sequence number behind a segment's bytes and its FIN.
static __always_inline __u32 end_of_segment(const struct flow_info *info)
{
	return info->seq + info->total - info->header_bytes + (info->flags & TCP_FIN);
}

// Returns true if a segment belongs to the record's connection. Otherwise it may belong to a connection with the same
// tuple at another backend.
static __always_inline bool belongs_here(const struct shared_record *r, const struct flow_info *info)
{
	if (r->was_reset)
		return false;
	if (r->phase >= RECORD_FIN_SENT) {
		if (r->has_client_fin && r->client_seq - end_of_segment(info) > 1) // as metering_is_client_end decides
			return false;
		if (r->phase == RECORD_CLOSED) // only a late packet of this connection has that number
			return info->ack == r->awaited_ack;
	}
	return r->hold != HOLD_LOOSE || ends_handshake(r, info->ack);
}

static __always_inline __u64 events_of_segment(const struct shared_record *r, const struct flow_info *info)
{
	if ((info->flags & TCP_RST) != 0)
		return record_event_bit(EVENT_CLIENT_RST);
	const __u64 events = (info->flags & TCP_FIN) * record_event_bit(EVENT_CLIENT_FIN);
	return ends_handshake(r, info->ack) ? events | record_event_bit(EVENT_COMPLETED) : events;
}

// Decapsulates a later packet of a flow that has a permit, and updates the flow's record.
// Returns the reason to punt the packet, or PUNT_NONE.
static __always_inline enum punt_reason decap_later(struct __sk_buff *skb, struct packet *p,
                                                    const struct flow_info *info, const struct cache_entry *e,
                                                    const struct flow *f)
{
	struct shared_record *r = f->record;
	if (p->protocol == IPPROTO_TCP && !belongs_here(r, info))
		return PUNT_OTHER_OWNER;
	const __u64 events = events_of_segment(r, info);
	const enum punt_reason reason = check_carrying(skb, info, 0, e->mtu, events);
	if (reason != PUNT_NONE)
		return reason;
	if (!decap(skb, p, e, e->ports | p->l4.src_port))
		return PUNT_KERNEL_ERROR;
	if (record_count_events(events, EVENT_COMPLETED) != 0)
		r->completed_us = program_now_us();
	if ((info->flags & (TCP_FIN | TCP_RST)) != 0)
		r->client_seq = end_of_segment(info);
	if (p->protocol == IPPROTO_TCP)
		follow_client_segment(r, info->flags, info->ack);
	else
		follow_client_datagram(r);
	note_carried(skb, info, f, false, events, false);
	count_usage(skb, e, info, USAGE_IN);
	renew_hold(f);
	return PUNT_NONE;
}

// Outcomes in addition to the punt reasons. Among those, PUNT_NONE means that the packet can be delivered.
enum {
	NOT_FOR_CACHE = PUNT_END,
	FIRST_PACKET,
	CARRIED_SPECIAL,
	MAC_PROBE,
	EARLY_PROBE, // its port has no entry, so the packets that would follow it could not stay in the kernel
};

// The result of decap_known, in one word. `record` belongs to FIRST_PACKET.
union finding {
	struct {
		__u32 outcome : 8;
		__u32 entry_place : 24;
		__u32 record; // as in a struct packet
	};
	__u64 word;
};

// Returns true if this is a large frame that must not reach the entry's receiver with the mark of a tunnel.
// `e` may be NULL.
static __always_inline bool refuses_large(const struct __sk_buff *skb, const struct packet *p,
                                          const struct cache_entry *e)
{
	if (skb->gso_size == 0 || !is_in_tunnel(p))
		return false;
	return e != nullptr && e->link != 0 ? (e->traits & CACHE_TAKES_LARGE) == 0 : may_be_forwarded();
}

// Decapsulates a packet by the port entry at `place`, if its flow has a permit. Returns PUNT_NONE if it has done so,
// FIRST_PACKET if the packet may open a flow, and otherwise the punt reason.
static __always_inline __u32 decap_by_port(struct __sk_buff *skb, struct packet *p, const struct flow_info *info,
                                           __u32 place)
{
	struct flow f;
	const struct cache_entry *e = entry_at(place);
	if (refuses_large(skb, p, e))
		return PUNT_LARGE_FRAME;
	if (e == nullptr)
		return PUNT_NO_ENTRY;
	if (awaits_worker(info))
		return PUNT_ORDER;
	const struct shared_tuple t = tuple_by_entry(e, p);
	if (!flow_at(search_records(hash_tuple(&t)), &f))
		return FIRST_PACKET;
	if (!record_has_tuple(f.record, &t))
		return PUNT_FLOW_STATE;
	p->record = 1 + f.place;
	if (f.record->is_forgotten)
		return FIRST_PACKET;
	if (f.record->permit != cache_permit(place, e->version))
		return needs_worker(p) ? PUNT_CLIENT : PUNT_FLOW_STATE;
	if ((info->flags & TCP_SYN) == 0)
		return decap_later(skb, p, info, e, &f);
	return is_half_open(f.record) || record_is_over(f.record) ? FIRST_PACKET : PUNT_FLOW_STATE;
}

// Decapsulates a packet by its flow's own entry. Returns CARRIED_SPECIAL, or the reason to punt the packet.
static __always_inline __u32 decap_by_flow(struct __sk_buff *skb, struct packet *p, const struct flow_info *info,
                                           struct cache_entry *e)
{
	if (refuses_large(skb, p, e))
		return PUNT_LARGE_FRAME;
	const enum punt_reason reason = check_steady(skb, e, info);
	if (reason != PUNT_NONE)
		return reason;
	if (!decap(skb, p, e, e->ports))
		return PUNT_KERNEL_ERROR;
	count_carried(skb, e, info);
	count_usage(skb, e, info, USAGE_IN);
	return CARRIED_SPECIAL;
}

// Returns the mark in a tunnel's outer header: IPv4's Identification, or the low 16 bits of IPv6's flow label.
static __always_inline __be16 mark_of(const union ip_start *outer, const struct packet *p)
{
	__u32 of_ip6 = outer->words[1];
	OPAQUE(of_ip6); // or clang would choose between two addresses, in a way that the verifier refuses
	return p->is_ip6 ? of_ip6 : outer->words[2];
}

// Returns the reason why the worker must see this outer header, or PUNT_NONE. The agent would report a detour, and pass
// on a sign of congestion. While it is away, it renews no pin, and a detour may be the only way to its flows.
static __always_inline enum punt_reason check_tunnel(const union ip_start *outer, const struct packet *p,
                                                     const struct flow_info *info)
{
	const __u32 needed_bytes = ip_bytes(p) + info->total;
	if ((ip_tos(outer->bytes) & ecn_missing(info->tos, ECN_MASK)) != 0)
		return PUNT_CONGESTION;
	if (!chain_is_detour(mark_of(outer, p)))
		return total_of(outer, p) == needed_bytes ? PUNT_NONE : PUNT_HEADER;
	if (total_of(outer, p) < needed_bytes) // the names of a chain follow the packet
		return PUNT_HEADER;
	if ((info->flags & TCP_SYN) != 0 || !is_agent_away())
		return PUNT_DETOUR;
	return PUNT_NONE;
}

// Completes the flow info of a tunnel's inner packet. Returns the reason why no entry may carry it, or PUNT_NONE.
static __always_inline enum punt_reason check_inner(struct __sk_buff *skb, const union ip_start *outer,
                                                    struct packet *p, struct flow_info *info)
{
	enum punt_reason reason = measure(skb, p, ETH_BYTES + ip_bytes(p), info);
	if (reason != PUNT_NONE)
		return reason;
	if (is_cache_expired())
		return PUNT_NO_ENTRY;
	reason = check_tunnel(outer, p, info);
	if (reason != PUNT_NONE)
		return reason;
	return is_large_udp(skb, p) ? PUNT_LARGE_FRAME : PUNT_NONE;
}

// Returns true if a tunnel is no fragment and has no options.
// `p` gets the outer header, which the caller knows to be that of a tunnel.
static __always_inline bool is_plain_tunnel(struct __sk_buff *skb, bool is_ip6, union ip_start *outer, struct packet *p)
{
	if (!parse_ip(skb, ETH_BYTES, is_ip6, p))
		return false;
	if (is_ip6 != addr_is_ip6(&p->src) || is_ip6 != addr_is_ip6(&p->dst)) // mapped, and so no mux's tunnel
		return false;
	return LOAD(skb, ETH_BYTES, outer) && is_plain(outer, p, ETH_BYTES);
}

// Parses a tunnel's inner packet, and initializes its flow info. Returns false if that packet has no key.
static __always_inline bool read_inner_flow_info(struct __sk_buff *skb, bool is_ip6, struct packet *p,
                                                 struct flow_info *info)
{
	return parse_ip(skb, ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES), is_ip6, p) &&
	       flow_info_init(info, p, CACHE_UNWRAP);
}

// Returns true if a flow's own entry holds for a tunnel to this address. A VM that sees the VIP itself, or that has a
// via, does not have the tunnel's destination in its entries.
static __always_inline bool takes_tunnel_to(const struct cache_entry *e, const struct shared_addr *tunnel_dst)
{
	const struct shared_addr at_vm = addr_of_words(e->addr);
	if (e->link == 0)
		return is_own(tunnel_dst);
	return (e->traits & CACHE_IS_BARE) == 0 && (addr_equal(tunnel_dst, &at_vm) || agent_takes(tunnel_dst));
}

// Returns the place of the port entry for a flow's destination and its tunnel's, or NO_PLACE.
SUBPROGRAM int find_serve_place(const struct cache_key *of_flow, const struct shared_addr *tunnel_dst)
{
	const struct cache_head *head = find_head();
	if (of_flow == nullptr || tunnel_dst == nullptr || head == nullptr)
		return NO_PLACE;
	const struct cache_key key = cache_serve_key(of_flow, tunnel_dst);
	return find_place(&key, cache_hash(&key, head->seed));
}

// Carries a packet for this backend by its flow's own entry, or else by its port's. Returns a union finding.
static __always_inline __u64 take_by_entries(struct __sk_buff *skb, struct packet *p, const struct flow_info *info,
                                             const struct shared_addr *tunnel_dst)
{
	__u32 place = find_flow_place(info);
	struct cache_entry *e = place != (__u32)NO_PLACE ? entry_at(place) : nullptr;
	if (e != nullptr && takes_tunnel_to(e, tunnel_dst))
		return (union finding){ { decap_by_flow(skb, p, info, e), place, 0 } }.word;
	place = find_serve_place(&info->key, tunnel_dst);
	const __u32 outcome = decap_by_port(skb, p, info, place);
	return (union finding){ { outcome, place, p->record } }.word;
}

// Decapsulates and translates a packet of a known flow. Any other packet stays as it is. Returns a union finding.
static __always_inline __u64 decap_known(struct __sk_buff *skb, bool is_ip6)
{
	struct packet p;
	struct flow_info info;
	union ip_start outer;
	if (!is_plain_tunnel(skb, is_ip6, &outer, &p))
		return NOT_FOR_CACHE;
	if (!is_mux(&p.src, is_ip6 ? outer.bytes[7] : outer.bytes[8]))
		return PUNT_NOT_FROM_MUX;
	const struct shared_addr tunnel_dst = p.dst;
	if (!read_inner_flow_info(skb, is_ip6, &p, &info))
		return NOT_FOR_CACHE;
	const enum punt_reason reason = check_inner(skb, &outer, &p, &info);
	if (reason != PUNT_NONE)
		return reason;
	return take_by_entries(skb, &p, &info, &tunnel_dst);
}

__noinline __u64 decap_known4(struct __sk_buff *skb)
{
	return decap_known(skb, false);
}

__noinline __u64 decap_known6(struct __sk_buff *skb)
{
	return decap_known(skb, true);
}

// Stamps a punt sequence number on a tunnel's frame, for the flow of its inner packet.
__noinline int stamp_tunnel_punt_seq(struct __sk_buff *skb, enum punt_reason reason)
{
	struct packet p;
	struct flow_info info;
	if (read_inner_flow_info(skb, has_type(skb, ETH_P_IPV6), &p, &info))
		stamp_punt_seq(skb, info.hash, reason, PUNT_SEQ_FROM_WIRE);
	return 0;
}

// Returns the permit with which the worker delivers a packet, or 0.
static __always_inline __u64 cache_read_permit(struct __sk_buff *skb)
{
	__u64 permit = 0;
	if (!has_cache())
		return 0;
	if (bpf_skb_load_bytes(skb, offsetof(struct ethernet, src), &permit, MAC_BYTES) != 0)
		return 0;
	return (permit & 1) != 0 ? permit : 0; // no real source has that bit
}
