// A mux's filter sends the plain packets of a port to their DIPs, by that port's entry in the flow cache. It repeats
// mux/core/path/history_path.c and encapsulate.c, and keeps no state about a flow.
#pragma once

#include "common/sharing/bpf/cache.h"

enum {
	TUNNEL_TTL = 64,
	BUCKET_HAD_OTHERS = 1,
	SAMPLE_ODDS = 16,
	REPEAT_MIN_MS = 100, // TCP repeats no segment sooner, except on duplicate acknowledgements, which show a way
	WAITER_IDLE_MS = 10000,
};

enum wrap_outcome { LEFT_TO_MUX, WRAPPED, DENIED };

struct way {
	struct shared_addr to;
	__u32 mark;
	__u32 had_others;
	__u32 is_pinned;
};

// Returns the DIP's ref, or 0. `ret_hint` gets its place in the table, as far as the pin knows.
static __always_inline __u32 follow_pin(const struct visit *v, __u32 is_ip6, __u32 *ret_hint)
{
	const struct cache_board *board = find_board();
	if (settings.n_pin_sets == 0 || board == NULL || !board->has_pins) // Linux 6.1 checks this for an agent, too
		return 0;
	const __u64 hash = hash_flow(&v->key, (int)is_ip6, false);
	struct cache_pins *s = bpf_map_lookup_elem(&cache_pins, &(__u32){ (__u64)(__u32)hash * settings.n_pin_sets >> 32 });
#pragma unroll
	for (__u32 i = 0; s != NULL && i < CACHE_PIN_WAYS; i++) {
		if (s->tags[i] != hash >> 32)
			continue;
		if (s->dips[i] != 0 && (s->used & 1u << i) == 0)
			s->used |= 1u << i;
		*ret_hint = s->hints[i];
		return s->dips[i];
	}
	return 0;
}

// False: only the worker can tell, since a pin must be looked for, passed or moved.
SUBPROGRAM int choose_dip(__u32 at, const struct visit *v, __u32 is_ip6, struct way *way)
{
	const union cache_cell *head = find_cell(at);
	if (v == NULL || way == NULL || head == NULL)
		return false;
	const __u32 owner = owner_of(at, &v->key, (int)is_ip6);
	const union cache_cell *dip = find_cell(at + 1 + owner / 2);
	__u32 hint = 0;
	const __u32 pinned = (owner & BUCKET_HAD_OTHERS) != 0 ? follow_pin(v, is_ip6, &hint) : 0;
	if (dip == NULL)
		return false;
	if (pinned != 0) {
		const bool is_unsettled = head->table.n_dips != head->table.n_pinnable;
		const bool must_move = (v->flags & SYN) != 0 && is_unsettled && dip->dip.ref != pinned;
		dip = find_cell(at + 1 + hint);
		if (must_move || hint >= head->table.n_pinnable || dip == NULL || dip->dip.ref != pinned)
			return false;
	}
	*way = (struct way){ addr_of_words(dip->dip.way), head->table.mark, owner & BUCKET_HAD_OTHERS, pinned != 0 };
	if (owner / 2 >= head->table.n_pinnable)
		way->mark |= MARK_STAND_IN | (pinned != 0 ? 0 : MARK_PASSED_PIN);
	return true;
}

// Does the connection stay with a server that answers no probes, since its agent may only be restarting? It does until
// its client repeats a segment. New connections go where the present table says.
SUBPROGRAM int stays_with_server(__u32 earlier_table, __u32 awaited, const struct visit *v, __u32 is_ip6)
{
	struct cache_board *board = find_board();
	__u32 hint;
	if (v == NULL || board == NULL)
		return false;
	const union cache_cell *owner = find_cell(earlier_table + 1 + owner_of(earlier_table, &v->key, (int)is_ip6) / 2);
	const __u32 pinned = follow_pin(v, is_ip6, &hint);
	if (owner == NULL || (pinned != 0 ? pinned : owner->dip.ref) != awaited)
		return false;
	struct cache_waiter *w = &board->waiters[(v->hash >> 40) % CACHE_WAITERS];
	const __u32 position = v->seq + v->ack + v->total - v->header_bytes;
	const __u32 now_ms = coarse_now_ns() / 1000000;
	const bool is_known = w->tag == (__u32)v->hash;
	const bool is_repeated = is_known && w->position == position && now_ms - w->seen_ms >= REPEAT_MIN_MS;
	const bool had_left = is_known && w->has_left && now_ms - w->seen_ms < WAITER_IDLE_MS;
	const bool has_left = (v->flags & SYN) != 0 || is_repeated || had_left;
	*w = (struct cache_waiter){ (__u32)v->hash, position, now_ms, has_left };
	return !has_left;
}

// As mux/core/path/encap_sources.c.
static __always_inline struct shared_addr choose_source(const struct visit *v, __u32 is_ip6)
{
	const struct cache_board *board = find_board();
	const struct cache_sources *s = board == NULL ? NULL : is_ip6 ? &board->sources[1] : &board->sources[0];
	const __u64 n = s != NULL ? s->n : 0;
	if (n == 0)
		return is_ip6 ? settings.own[1] : settings.own[0];
	__u32 choice = 0;
#pragma unroll
	for (int bit = 0; bit < CACHE_SOURCE_BITS; bit++) {
		const uint64_t *m = s->masks[bit];
		const __u64 bits = (v->key.src[0] & m[0]) ^ (v->key.src[1] & m[1]) ^ (v->key.dst[0] & m[2]) ^
		                   (v->key.dst[1] & m[3]) ^ (v->key.ports & m[4]);
		choice |= (__builtin_popcountll(bits) & 1) << bit;
	}
	struct shared_addr source = addr_of_words(s->first);
	source.words[3] |= bpf_htonl(choice & (n - 1));
	return source;
}

// The segments of a large frame count their Identifications up, and so lose a mark over IPv4. That only delays a search
// until the client repeats a segment, and a pin then ends it. A request for a pin must not get lost, though.
static __always_inline bool can_mark(const struct __sk_buff *skb, const struct packet *p, __u32 mark)
{
	return mark == 0 || skb->gso_size == 0 || p->is_ip6 || (settings.n_pin_sets != 0 && (mark & MARK_PASSED_PIN) == 0);
}

SUBPROGRAM int put_outer(struct __sk_buff *skb, __u32 is_ip6, const struct visit *v, const struct way *way)
{
	if (v == NULL || way == NULL)
		return false;
	// The kernel must know of the tunnel in order to cut a frame or to fill in a checksum. It never forgets it, though.
	const bool leaves = skb->gso_size != 0 || !is_own(&way->to);
	const __u64 kind = is_ip6 ? BPF_F_ADJ_ROOM_ENCAP_L3_IPV6 : BPF_F_ADJ_ROOM_ENCAP_L3_IPV4;
	const __u64 flags = TUNNEL_ROOM_FLAGS | (leaves ? kind : 0);
	if (bpf_skb_adjust_room(skb, is_ip6 ? IP6_BYTES : IP4_BYTES, BPF_ADJ_ROOM_MAC, flags) != 0)
		return false;
	const struct shared_addr from = choose_source(v, is_ip6);
	if (is_ip6) {
		struct ipv6hdr ip = { .payload_len = bpf_htons(v->total), .nexthdr = IPPROTO_IPV6, .hop_limit = TUNNEL_TTL };
		*(__be32 *)&ip = bpf_htonl(6u << 28 | (__u32)v->tos << 20 | way->mark);
		__builtin_memcpy(&ip.saddr, &from, sizeof from);
		__builtin_memcpy(&ip.daddr, &way->to, sizeof way->to);
		bpf_skb_store_bytes(skb, ETH_HLEN, &ip, sizeof ip, BPF_F_RECOMPUTE_CSUM);
		return true;
	}
	struct iphdr ip = { .version = 4,
		                .ihl = 5,
		                .tos = v->tos,
		                .tot_len = bpf_htons(IP4_BYTES + v->total),
		                .id = bpf_htons(skb->gso_size != 0 ? MARK_COUNTED : way->mark),
		                .frag_off = bpf_htons(0x4000), // DF
		                .ttl = TUNNEL_TTL,
		                .protocol = IPPROTO_IPIP,
		                .saddr = from.words[3],
		                .daddr = way->to.words[3] };
	__u32 sum = bpf_csum_diff(NULL, 0, (__be32 *)&ip, sizeof ip, 0);
	sum = (sum & 0xffff) + (sum >> 16);
	ip.check = ~(sum + (sum >> 16));
	bpf_skb_store_bytes(skb, ETH_HLEN, &ip, sizeof ip, 0);
	return true;
}

static __always_inline bool find_way(const struct cache_entry *e, const struct packet *p, const struct visit *v,
                                     struct way *ret_way)
{
	*ret_way = (struct way){ .to = addr_of_words(e->addr) };
	if (e->table == 0 || (e->earlier_table != 0 && stays_with_server(e->earlier_table, e->awaited, v, p->is_ip6)))
		return true;
	return choose_dip(e->table, v, p->is_ip6, ret_way) && addr_is_ip6(&ret_way->to) == p->is_ip6;
}

static __always_inline void sample(struct __sk_buff *skb, const struct packet *p, const struct visit *v)
{
	if ((skb->gso_size != 0 || bpf_get_prandom_u32() % SAMPLE_ODDS == 0) && can_report())
		report(skb, p, v, 0);
}

// Returns an enum wrap_outcome. p->dst becomes the destination of a packet's tunnel.
SUBPROGRAM int cache_wrap(struct __sk_buff *skb, struct packet *p)
{
	struct visit v;
	struct way way;
	if (p == NULL || !begin_visit(&v, p, CACHE_WRAP))
		return LEFT_TO_MUX;
	struct cache_entry *e = has_lease() ? entry_at(find_port_place(&v.key)) : NULL;
	if (e == NULL || !measure(skb, p, ETH_HLEN, &v) || is_kept(p))
		return give_ticket(skb, v.hash, ETH_ALEN);
	if (e->list != 0 && !list_allows(e->list, p)) {
		const __u32 n = packets_of(skb, &v);
		__sync_fetch_and_add(&e->counts.denied, n);
		__sync_fetch_and_add(&e->counts.denied_bytes, bytes_of(&v, n));
		sample(skb, p, &v);
		return DENIED;
	}
	if (((v.flags & SYN) != 0 && !e->may_open) || !fits(skb, &v, e->mtu) || is_large_udp(skb, p) || must_wait(&v) ||
	    !find_way(e, p, &v, &way) || !can_mark(skb, p, way.mark) || !put_outer(skb, p->is_ip6, &v, &way))
		return give_ticket(skb, v.hash, ETH_ALEN);
	const __u32 n = count(skb, e, &v);
	if (way.had_others)
		__sync_fetch_and_add(&e->counts.with_history, n);
	if (way.is_pinned)
		__sync_fetch_and_add(&e->counts.pinned, n);
	sample(skb, p, &v);
	p->dst = way.to;
	return WRAPPED;
}
