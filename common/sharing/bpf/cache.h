// The filters' half of the flow cache (common/cache/flow_cache.h), as far as a mux (wrap.h) and an agent (serve.h)
// share it. They only read its entries, count, report, and give out tickets.
#pragma once

#include "common/sharing/bpf/addresses.h"
#include "common/sharing/bpf/rewrite.h"

enum {
	IP4_BYTES = 20,
	IP6_BYTES = 40,
	TCP_BYTES = 20,
	UDP_BYTES = 8,
	PADDING_MAX = 24, // behind a short packet in an Ethernet frame
	// As in common/packet/encap.h and hostagent/core/chain/chain.h.
	MARK_PASSED_PIN = 2,
	MARK_STAND_IN = 8,
	MARK_COUNTED = 0x4000,
	MARK_CHAIN = 0x8000,
	// As in common/model/access_list.h.
	LIST_STRIDE = 6,
	LIST_FIRST_NODE = 2,
	LIST_DEPTH_MAX = 21,
};

// For adding and removing a tunnel's header. A NIC that merges segments may vouch for the result, and leave a wrong
// checksum in it. The kernel must keep that verdict, which still holds, since our tunnels have no L4 checksum.
#define TUNNEL_ROOM_FLAGS (BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_NO_CSUM_RESET)

#define SHARED_MEMORY(name, type_of_value)         \
	struct {                                       \
		__uint(type, BPF_MAP_TYPE_ARRAY);          \
		__uint(map_flags, BPF_F_MMAPABLE);         \
		__uint(max_entries, 1);                    \
		__uint(key_size, sizeof(__u32));           \
		__uint(value_size, sizeof(type_of_value)); \
	} name SEC(".maps")

SHARED_MEMORY(cache_head, struct cache_head);
SHARED_MEMORY(cache_board, struct cache_board);
SHARED_MEMORY(cache_sets, struct cache_set); // the loader sets the size, also of the next two
SHARED_MEMORY(cache_cells, union cache_cell);
SHARED_MEMORY(cache_pins, struct cache_pins);

// What the cache needs to know of a packet beyond a struct packet.
struct visit {
	struct cache_key key; // of its flow
	__u64 hash;
	__u32 total; // bytes from the IP header on
	__u32 seq;
	__u32 ack;
	__u8 header_bytes; // which each packet of a large frame repeats
	__u8 flags; // of TCP
	__u8 tos;
};

// The beginning of an IP header of either family.
union ip_start {
	__u8 bytes[8];
	__be16 words[4];
};

static __always_inline struct cache_head *find_head(void)
{
	return settings.n_cache_sets != 0 ? bpf_map_lookup_elem(&cache_head, &(__u32){ 0 }) : NULL;
}

static __always_inline struct cache_board *find_board(void)
{
	return settings.n_cache_sets != 0 ? bpf_map_lookup_elem(&cache_board, &(__u32){ 0 }) : NULL;
}

static __always_inline const union cache_cell *find_cell(__u32 at)
{
	return settings.n_cache_sets != 0 ? bpf_map_lookup_elem(&cache_cells, &at) : NULL;
}

static __always_inline struct shared_addr addr_of_words(const uint64_t *words)
{
	struct shared_addr addr;
	__builtin_memcpy(&addr, words, sizeof addr);
	return addr;
}

// ---- Entries ----

enum { NO_PLACE = -1 };

static __always_inline struct cache_entry *entry_at(__u32 place)
{
	struct cache_set *set =
		settings.n_cache_sets != 0 ? bpf_map_lookup_elem(&cache_sets, &(__u32){ place / CACHE_WAYS }) : NULL;
	return set != NULL ? &set->entries[place % CACHE_WAYS] : NULL;
}

// The entry must be read after its tag, or an arm64 CPU could mix it with the place's previous entry. BPF has no
// load-acquire before Linux 6.15, so the entry's address depends on the tag, which orders the loads just as well.
static __always_inline __u32 way_behind_tag(__u32 way, __u64 difference)
{
	asm volatile("" : "+r"(difference)); // hides from the compiler that it is 0
	return (way + difference) % CACHE_WAYS;
}

SUBPROGRAM int find_place(const struct cache_key *key, __u64 hash)
{
	const __u32 number = cache_set_of(hash, settings.n_cache_sets);
	const struct cache_set *set = settings.n_cache_sets != 0 ? bpf_map_lookup_elem(&cache_sets, &number) : NULL;
	if (key == NULL || set == NULL)
		return NO_PLACE;
#pragma unroll
	for (__u32 i = 0; i < CACHE_WAYS; i++) {
		const __u64 difference = *(const volatile __u16 *)&set->tags[i] ^ cache_tag_of(hash);
		const __u32 way = way_behind_tag(i, difference);
		if (difference == 0 && cache_key_equal(&set->entries[way].key, key))
			return (int)(number * CACHE_WAYS + way);
	}
	return NO_PLACE;
}

SUBPROGRAM int find_port_place(const struct cache_key *of_flow)
{
	const struct cache_head *head = find_head();
	if (of_flow == NULL || head == NULL)
		return NO_PLACE;
	const struct cache_key key = cache_port_key(of_flow);
	return find_place(&key, cache_hash(&key, head->seed));
}

static __always_inline bool has_lease(void)
{
	const struct cache_head *head = find_head();
	return head != NULL && head->until_ns >= coarse_now_ns();
}

// ---- Packets ----

// False: the packet has no key, and needs no ticket.
static __always_inline bool begin_visit(struct visit *v, const struct packet *p, enum cache_action action)
{
	const struct cache_head *head = find_head();
	if (head == NULL || (p->protocol != IPPROTO_TCP && p->protocol != IPPROTO_UDP) || p->fragment == LATER_FRAGMENT ||
	    p->is_ip6 != addr_is_ip6(&p->dst))
		return false;
	*v = (struct visit){
		.key = { .ports = p->l4.src_port | (__u32)p->l4.dst_port << 16, .protocol = p->protocol, .action = action }
	};
	__builtin_memcpy(v->key.src, &p->src, sizeof v->key.src);
	__builtin_memcpy(v->key.dst, &p->dst, sizeof v->key.dst);
	v->hash = cache_hash(&v->key, head->seed);
	return true;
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

// Fills in the rest of the visit. False: the packet is malformed or unusual.
SUBPROGRAM int measure(struct __sk_buff *skb, const struct packet *p, __u32 off, struct visit *v)
{
	union ip_start ip;
	struct segment s;
	if (p == NULL || v == NULL || !LOAD(skb, off, &ip) || !is_plain(&ip, p, off))
		return false;
	v->total = total_of(&ip, p);
	v->header_bytes = ip_bytes(p) + UDP_BYTES;
	v->tos = tos_of(&ip, p);
	if (p->protocol == IPPROTO_TCP) {
		if (!LOAD(skb, p->l4_off, &s) || s.data_offset >> 4 < TCP_BYTES / 4)
			return false;
		v->header_bytes = ip_bytes(p) + (s.data_offset >> 4) * 4;
		v->seq = bpf_ntohl(s.seq);
		v->ack = bpf_ntohl(s.ack);
		v->flags = s.flags;
	} else if (p->is_ip6 && p->l4.echo_sequence == 0) { // where UDP has its checksum
		return false;
	}
	return v->header_bytes <= v->total && v->total <= 0xffff - IP6_BYTES &&
	       skb->len - off - v->total <= (skb->gso_size != 0 ? 0 : PADDING_MAX);
}

static __always_inline bool is_large_udp(const struct __sk_buff *skb, const struct packet *p)
{
	return skb->gso_size != 0 && p->protocol == IPPROTO_UDP;
}

// A large frame stands for packets of gso_size.
static __always_inline bool fits(const struct __sk_buff *skb, const struct visit *v, __u32 mtu)
{
	const __u32 segment = v->header_bytes + skb->gso_size;
	return (skb->gso_size != 0 && segment < v->total ? segment : v->total) <= mtu;
}

static __always_inline __u32 packets_of(const struct __sk_buff *skb, const struct visit *v)
{
	const __u32 payload = v->total - v->header_bytes;
	const __u32 size = skb->gso_size;
	return 1 + (size != 0 && payload > size ? (payload - 1) / size : 0);
}

static __always_inline __u32 bytes_of(const struct visit *v, __u32 n_packets)
{
	return v->total + (n_packets - 1) * v->header_bytes;
}

// Returns the number of packets.
static __always_inline __u32 count(const struct __sk_buff *skb, struct cache_entry *e, const struct visit *v)
{
	const __u32 n = packets_of(skb, v);
	__sync_fetch_and_add(&e->counts.packets, n);
	__sync_fetch_and_add(&e->counts.bytes, bytes_of(v, n));
	return n;
}

// NULL: the flow has no entry of its own.
static __always_inline struct cache_entry *find_flow_entry(const struct visit *v)
{
	const struct cache_board *board = find_board();
	return board != NULL && board->lanes[cache_lane_of(v->hash)].n_entries != 0 ? entry_at(find_place(&v->key, v->hash))
	                                                                            : NULL;
}

// ---- Order ----

// May the program still have an earlier packet of this flow?
static __always_inline bool must_wait(const struct visit *v)
{
	const struct cache_board *board = find_board();
	if (board == NULL)
		return true;
	const volatile struct cache_lane *lane = &board->lanes[cache_lane_of(v->hash)];
	return lane->tag == (__u16)v->hash && lane->last != lane->done;
}

// The flow's later packets follow this one to the program, until the worker has sent them all. So none overtakes
// another. Returns false, as do all functions that leave a packet to the program.
__noinline int give_ticket(struct __sk_buff *skb, __u64 hash, __u32 mac_off)
{
	struct cache_board *board = find_board();
	if (board == NULL)
		return false;
	struct cache_lane *lane = &board->lanes[cache_lane_of(hash)];
	const struct cache_ticket ticket = { CACHE_TICKET_MARK, cache_lane_of(hash), .number = lane->last + 1 };
	lane->tag = (__u16)hash;
	lane->last = ticket.number;
	bpf_skb_store_bytes(skb, mac_off, &ticket, sizeof ticket, 0);
	return false;
}

// ---- Clients ----

// Does the program want to see this client, whatever a port entry says? So it does with one that has the VIP's address.
SUBPROGRAM int is_kept(const struct packet *p)
{
	const struct cache_board *board = find_board();
	if (p == NULL || board == NULL || p->l4.src_port == 0 || addr_equal(&p->src, &p->dst))
		return true;
	const struct cache_kept *kept = p->is_ip6 ? &board->kept[1] : &board->kept[0];
	__u64 src[2];
	__builtin_memcpy(src, &p->src, sizeof src);
	for (__u32 i = 0; i < CACHE_KEPT_MAX && i < kept->n; i++) {
		const struct cache_prefix *prefix = &kept->prefixes[i];
		if ((((src[0] & prefix->mask[0]) ^ prefix->addr[0]) | ((src[1] & prefix->mask[1]) ^ prefix->addr[1])) == 0)
			return true;
	}
	return p->l4.src_port == kept->port;
}

// As access_list_allows4 and access_list_allows6.
SUBPROGRAM int list_allows(__u32 at, const struct packet *p)
{
	const union cache_cell *list = find_cell(at);
	if (p == NULL || list == NULL)
		return false;
	const __be32 *words = p->src.words;
	__u64 high = (__u64)bpf_ntohl(words[p->is_ip6 ? 0 : 3]) << 32 | (p->is_ip6 ? bpf_ntohl(words[1]) : 0);
	__u64 low = p->is_ip6 ? (__u64)bpf_ntohl(words[2]) << 32 | bpf_ntohl(words[3]) : 0;
	__u32 n_bits = list->list.root_bits;
	const __u32 root = high >> (64 - n_bits);
	const union cache_cell *cell = find_cell(at + 1 + root / CELL_ROOTS);
	__u32 next = cell != NULL ? cell->roots[root % CELL_ROOTS] : 0;
	for (int i = 0; i < LIST_DEPTH_MAX && next >= LIST_FIRST_NODE; i++, n_bits = LIST_STRIDE) {
		high = high << n_bits | low >> (64 - n_bits);
		low <<= n_bits;
		const __u64 bit = 1ull << (high >> (64 - LIST_STRIDE));
		if ((cell = find_cell(list->list.first_node + next - LIST_FIRST_NODE)) == NULL)
			return false;
		if ((cell->node.has_node & bit) == 0)
			return (cell->node.allows & bit) != 0;
		next = cell->node.first_node + __builtin_popcountll(cell->node.has_node & (bit - 1));
	}
	return next == 1;
}

// ---- Buckets (common/model/flow_hash.h) ----

static __always_inline __u64 mix64(__u64 x)
{
	x = (x ^ x >> 33) * 0xff51afd7ed558ccdull;
	x = (x ^ x >> 33) * 0xc4ceb9fe1a85ec53ull;
	return x ^ x >> 33;
}

// BPF has no product of 128 bits, so its upper half comes from four of 64.
static __always_inline __u64 fold(__u64 a, __u64 b)
{
	const __u64 lower = (a >> 32) * (__u32)b + ((__u64)(__u32)a * (__u32)b >> 32);
	const __u64 middle = (b >> 32) * (__u32)a + (__u32)lower;
	return a * b ^ ((a >> 32) * (b >> 32) + (lower >> 32) + (middle >> 32));
}

// The hash of a flow, or of its client.
SUBPROGRAM __u64 hash_flow(const struct cache_key *k, int is_ip6, int is_of_client)
{
	const struct cache_board *board = find_board();
	if (k == NULL || board == NULL)
		return 0;
	const __u64 rest = is_of_client ? 0 : (__u64)k->protocol << 32 | (__u32)(k->ports << 16) | k->ports >> 16;
	__u64 addrs = k->src[1] >> 32 << 32 | k->dst[1] >> 32;
	if (is_ip6) {
		const __u64 to = fold(k->dst[0] ^ board->hash_seed ^ 0xe7037ed1a0b428dbull, k->dst[1] ^ 0x8ebc6af09c88c6e3ull);
		addrs = fold(k->src[0] ^ board->hash_seed, k->src[1] ^ board->hash_of_identifier) ^ (to << 32 | to >> 32);
	}
	return mix64(mix64(addrs ^ board->hash_seed) ^ rest);
}

// What the table at this cell says about the bucket of a flow.
SUBPROGRAM __u32 owner_of(__u32 at, const struct cache_key *key, int is_ip6)
{
	const union cache_cell *head = find_cell(at);
	if (head == NULL)
		return 0;
	const __u32 bucket = (hash_flow(key, is_ip6, head->table.is_by_client) >> 32) * head->table.n_buckets >> 32;
	const union cache_cell *owners = find_cell(at + 1 + head->table.n_dips + bucket / CELL_OWNERS);
	return owners != NULL ? owners->owners[bucket % CELL_OWNERS] : 0;
}

// ---- Reports ----

static __always_inline bool can_report(void)
{
	const volatile struct cache_board *board = find_board();
	return board != NULL && board->is_listening &&
	       board->n_reported - board->n_read < CACHE_REPORTS - CACHE_REPORTS_SPARE;
}

// After can_report. `p` is the packet as it leaves.
SUBPROGRAM int report(struct __sk_buff *skb, const struct packet *p, const struct visit *v, __u32 traits)
{
	struct cache_board *board = find_board();
	if (p == NULL || v == NULL || board == NULL)
		return 0;
	const __u64 before = fetch_and_increment(&board->n_reported);
	struct cache_report *r = &board->reports[before % CACHE_REPORTS];
	const struct shared_addr *addr = v->key.action == CACHE_REPLY ? &p->src : &p->dst;
	const bool may_answer = v->key.action == CACHE_REPLY && (p->protocol == IPPROTO_UDP || (v->flags & SYN) != 0);
	const bool is_timed = (traits & CACHE_OPENED) != 0 || may_answer;
	r->key = v->key;
	__builtin_memcpy(r->addr, addr, sizeof r->addr);
	r->ports = p->l4.src_port | (__u32)p->l4.dst_port << 16;
	r->n_packets = packets_of(skb, v);
	r->bytes = bytes_of(v, r->n_packets);
	r->time_ns = is_timed ? bpf_ktime_get_boot_ns() + board->boottime_offset_ns : 0;
	r->seq = v->seq;
	r->ack = v->ack;
	r->payload_bytes = v->total - v->header_bytes;
	r->l4_bytes = v->header_bytes - ip_bytes(p);
	r->tcp_flags = v->flags;
	r->traits = traits;
	return store_release(&r->number, before + 1);
}
