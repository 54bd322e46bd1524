#include "mux/core/segment/hello.h"

#include <stddef.h>

#include "common/base/siphash.h"
#include "common/packet/checksum.h"
#include "common/packet/encap.h"

#define HELLO_MAGIC 0x414e484cu // "ANHL"
#define HELLO_FORMAT 1
#define NETWORK_CONTROL 0xc0 // DSCP CS6 (RFC 4594 section 3.2)

struct hello_wire { // numbers are in network byte order
	be32 magic;
	uint8_t format;
	uint8_t level;
	be16 key_id;
	uint64_t cluster_id;
	uint64_t stamp;
	uint64_t echo;
	uint64_t digest;
	uint64_t version;
	struct ip_addr from;
	struct ip_addr to;
	struct mac mac;
	uint8_t seen_level;
	uint8_t n_returns;
	uint64_t tag;
} PACKED;

static_assert(sizeof(struct hello_wire) == HELLO_BYTES, "a hello on the wire");

// The trailer has the usual penalty, the number of listed ones, the list, and a tag over all that precedes it.
enum { AT_USUAL = HELLO_BYTES, AT_COUNT, AT_LIST, TAG_BYTES = sizeof(uint64_t) };
enum { OMITS_ABSENT = 0x80 }; // beside the usual penalty

struct bids_wire { // the bids, the priorities and a tag follow
	be32 boot_id;
	be32 process_id;
	uint8_t flags;
	uint8_t n;
	uint8_t n_priorities;
} PACKED;

// KNOWS_PAGES is always set, since a mux of 0.7.0 sends only the first page to a peer without it.
enum { IS_DRAINED = 1, HAS_MORE_PRIORITIES = 2, KNOWS_PAGES = 4, HAS_MORE_BIDS = 8, PAGE_SHIFT = 4 };

static_assert(VIP_ROLES_MAX == BIDS_PER_PAGE << (8 - PAGE_SHIFT), "the flags can name each page, and no other");

struct priority_wire {
	be32 placement;
	be16 weight;
} PACKED;

struct bid_wire {
	be32 tag;
	be32 age_ms;
	uint8_t flags;
	uint8_t values; // two bits each, from the lowest: shortfall, contact, nomination
} PACKED;

enum { SHORT_TAG_BYTES = 4, BIDS_BYTES_MAX = sizeof(struct bids_wire) + BIDS_PER_PAGE * sizeof(struct bid_wire) };

static_assert(AT_LIST + sizeof(be32) * PENALTIES_LISTED_MAX + TAG_BYTES + SHORT_TAG_BYTES + BIDS_BYTES_MAX +
                      sizeof(struct priority_wire) * PRIORITIES_MAX + TAG_BYTES ==
                  HELLO_BYTES_MAX,
              "the longest hello");

static uint64_t tag_of(const void *bytes, size_t n_bytes, const struct cluster_key *key)
{
	const struct cluster_key own =
		cluster_key_for_host(key, cluster_keys_host_id("/hello")); // no host can have this name
	return __builtin_bswap64(siphash24(cluster_key_own_bytes(&own), bytes, n_bytes));
}

// Returns the length of the whole hello.
static uint32_t write_trailer(const struct penalties *p, const struct cluster_key *key, uint8_t *hello)
{
	uint32_t at = AT_LIST;
	hello[AT_USUAL] = p->omits_absent ? p->usual | OMITS_ABSENT : p->usual;
	hello[AT_COUNT] = p->n;
	for (uint32_t i = 0; i < p->n; i++, at += sizeof(be32))
		store32(hello + at, be32_from(p->listed[i]));
	store64(hello + at, tag_of(hello, at, key));
	return at + TAG_BYTES;
}

static bool read_trailer(const uint8_t *hello, uint32_t n_bytes, const struct cluster_key *key, struct penalties *p)
{
	if (n_bytes < AT_LIST || hello[AT_COUNT] > PENALTIES_LISTED_MAX)
		return false;
	const size_t at_tag = AT_LIST + hello[AT_COUNT] * sizeof(be32);
	if (n_bytes < at_tag + TAG_BYTES || load64(hello + at_tag) != tag_of(hello, at_tag, key))
		return false;
	p->usual = hello[AT_USUAL] & (OMITS_ABSENT - 1);
	p->omits_absent = (hello[AT_USUAL] & OMITS_ABSENT) != 0;
	p->n = hello[AT_COUNT];
	for (uint32_t i = 0; i < p->n; i++)
		p->listed[i] = be32_to(load32(hello + AT_LIST + i * sizeof(be32)));
	return true;
}

// `at` is the end of the penalties. Returns the length of the whole hello.
static uint32_t write_bids(const struct hello *h, const struct cluster_key *key, uint8_t *hello, uint32_t at)
{
	store32(hello + at, (uint32_t)tag_of(hello, at, key));
	at += SHORT_TAG_BYTES;
	const struct bids *b = &h->bids;
	const struct priorities *s = &h->priorities;
	const uint8_t flags = (b->is_drained ? IS_DRAINED : 0) | (s->has_overflowed ? HAS_MORE_PRIORITIES : 0) |
	                      KNOWS_PAGES | (b->has_more ? HAS_MORE_BIDS : 0) | (uint8_t)(b->page << PAGE_SHIFT);
	const struct bids_wire head = { be32_from(b->boot_id), be32_from(b->process_id), flags, b->n, s->n };
	memcpy(hello + at, &head, sizeof head);
	at += sizeof head;
	for (const struct bid *bid = b->items; bid < b->items + b->n; bid++) {
		const struct bid_wire w = { be32_from(bid->tag), be32_from(bid->age_ms), bid->flags,
			                        (uint8_t)(bid->shortfall | bid->contact << 2 | bid->nomination << 4) };
		memcpy(hello + at, &w, sizeof w);
		at += sizeof w;
	}
	for (uint32_t i = 0; i < s->n; i++) {
		const struct priority_wire w = { be32_from(s->placements[i]), be16_from((uint16_t)s->weights[i]) };
		memcpy(hello + at, &w, sizeof w);
		at += sizeof w;
	}
	store64(hello + at, tag_of(hello, at, key));
	return at + TAG_BYTES;
}

static void read_priorities(const uint8_t *from, const struct bids_wire *head, struct priorities *s)
{
	struct priority_wire w;
	s->n = head->n_priorities;
	s->has_overflowed = (head->flags & HAS_MORE_PRIORITIES) != 0;
	for (uint32_t i = 0; i < s->n; i++) {
		memcpy(&w, from + i * sizeof w, sizeof w);
		s->placements[i] = be32_to(w.placement);
		s->weights[i] = (int16_t)be16_to(w.weight);
	}
}

static bool read_bids(const uint8_t *hello, uint32_t n_bytes, const struct cluster_key *key, struct hello *h)
{
	struct bids_wire head;
	struct bid_wire w;
	size_t at = AT_LIST + h->penalties.n * sizeof(be32) + TAG_BYTES;
	if (n_bytes < at + SHORT_TAG_BYTES || load32(hello + at) != (uint32_t)tag_of(hello, at, key))
		return false;
	at += SHORT_TAG_BYTES;
	if (n_bytes < at + sizeof head)
		return n_bytes == at && h->echo == 0; // a mux of 0.7.0 greets a peer without bids until it has heard it
	memcpy(&head, hello + at, sizeof head);
	at += sizeof head;
	if (head.n > BIDS_PER_PAGE || head.n_priorities > PRIORITIES_MAX)
		return false;
	const size_t at_priorities = at + head.n * sizeof w;
	const size_t end = at_priorities + head.n_priorities * sizeof(struct priority_wire);
	if (n_bytes < end + TAG_BYTES || load64(hello + end) != tag_of(hello, end, key))
		return false;
	h->bids.boot_id = be32_to(head.boot_id);
	h->bids.process_id = be32_to(head.process_id);
	h->bids.is_drained = (head.flags & IS_DRAINED) != 0;
	h->bids.has_more = (head.flags & HAS_MORE_BIDS) != 0;
	h->bids.page = head.flags >> PAGE_SHIFT;
	read_priorities(hello + at_priorities, &head, &h->priorities);
	for (; at < at_priorities; at += sizeof w) {
		memcpy(&w, hello + at, sizeof w);
		h->bids.items[h->bids.n++] = (struct bid){ .tag = be32_to(w.tag),
			                                       .age_ms = be32_to(w.age_ms),
			                                       .flags = w.flags,
			                                       .shortfall = w.values & 3,
			                                       .contact = w.values >> 2 & 3,
			                                       .nomination = w.values >> 4 & 3 };
	}
	return true;
}

// Both write the Ethernet and IP headers, and return the sum of UDP's pseudo-header.
static uint32_t write_ip4(const struct hello *h, uint16_t udp_bytes, const struct mac *next_hop, uint8_t *frame)
{
	struct ip4_header ip = { .version_ihl = 0x45,
		                     .tos = NETWORK_CONTROL,
		                     .total_length = be16_from(IP4_BYTES + udp_bytes),
		                     .ttl = 1,
		                     .protocol = IP_PROTO_UDP,
		                     .src = ip_addr_to_v4(&h->from),
		                     .dst = ip_addr_to_v4(&h->to) };
	ip.checksum = (be16)~checksum_fold(checksum_add(&ip, sizeof ip, 0));
	eth_write_ip4(frame, next_hop, &h->mac);
	memcpy(frame + ETH_BYTES, &ip, sizeof ip);
	return checksum_add(frame + ETH_BYTES + offsetof(struct ip4_header, src), 8,
	                    (uint32_t)be16_from(IP_PROTO_UDP) + be16_from(udp_bytes));
}

static uint32_t write_ip6(const struct hello *h, uint16_t udp_bytes, const struct mac *next_hop, uint8_t *frame)
{
	struct ip6_header ip = { .version_class_label = be32_from(6u << 28 | NETWORK_CONTROL << 20),
		                     .payload_length = be16_from(udp_bytes),
		                     .next_header = IP_PROTO_UDP,
		                     .hop_limit = 1 };
	memcpy(ip.src, h->from.bytes, sizeof ip.src);
	memcpy(ip.dst, h->to.bytes, sizeof ip.dst);
	eth_write_ip6(frame, next_hop, &h->mac);
	memcpy(frame + ETH_BYTES, &ip, sizeof ip);
	return checksum_pseudo_ip6(frame + ETH_BYTES + offsetof(struct ip6_header, src), udp_bytes, IP_PROTO_UDP);
}

uint32_t hello_encode(const struct hello *h, uint64_t cluster_id, const struct cluster_key *key,
                      const struct mac *next_hop, uint8_t *frame)
{
	struct hello_wire w = { .magic = be32_from(HELLO_MAGIC),
		                    .format = HELLO_FORMAT,
		                    .level = h->level,
		                    .key_id = be16_from(key->id),
		                    .cluster_id = __builtin_bswap64(cluster_id),
		                    .stamp = __builtin_bswap64(h->stamp),
		                    .echo = __builtin_bswap64(h->echo),
		                    .digest = __builtin_bswap64(h->digest),
		                    .version = __builtin_bswap64(h->version),
		                    .from = h->from,
		                    .to = h->to,
		                    .mac = h->mac,
		                    .seen_level = h->seen_level,
		                    .n_returns = h->n_returns };
	w.tag = tag_of(&w, offsetof(struct hello_wire, tag), key);
	const bool is_ip4 = ip_addr_is_v4(&h->from);
	const uint32_t l4_off = ETH_BYTES + (is_ip4 ? IP4_BYTES : IP6_BYTES);
	uint8_t *hello = frame + l4_off + sizeof(struct udp_header);
	memcpy(hello, &w, sizeof w);
	const uint32_t n_bytes = write_bids(h, key, hello, write_trailer(&h->penalties, key, hello));
	const uint16_t udp_bytes = (uint16_t)(sizeof(struct udp_header) + n_bytes);
	struct udp_header udp = { .src_port = be16_from(HELLO_PORT),
		                      .dst_port = be16_from(HELLO_PORT),
		                      .length = be16_from(udp_bytes) };
	const uint32_t pseudo =
		is_ip4 ? write_ip4(h, udp_bytes, next_hop, frame) : write_ip6(h, udp_bytes, next_hop, frame);
	const be16 checksum = (be16)~checksum_fold(checksum_add(hello, n_bytes, checksum_add(&udp, sizeof udp, pseudo)));
	udp.checksum = checksum != 0 ? checksum : 0xffff; // RFC 768
	memcpy(frame + l4_off, &udp, sizeof udp);
	return l4_off + udp_bytes;
}

bool hello_decode(const uint8_t *frame, const struct parsed *p, uint64_t cluster_id, const struct cluster_keys *keys,
                  struct hello *ret_hello)
{
	struct hello_wire w;
	struct penalties penalties = {};
	const uint32_t start = p->l4_off + (uint32_t)sizeof(struct udp_header);
	const uint32_t end = (uint32_t)p->l3_off + p->l3_bytes;
	if (end < start + HELLO_BYTES)
		return false;
	memcpy(&w, frame + start, sizeof w);
	const struct cluster_key *key = cluster_keys_lookup(keys, be16_to(w.key_id));
	if (w.magic != be32_from(HELLO_MAGIC) || w.format != HELLO_FORMAT ||
	    w.cluster_id != __builtin_bswap64(cluster_id) || w.level > HELLO_SERVING || w.seen_level > HELLO_SERVING)
		return false;
	if (key == nullptr || w.tag != tag_of(&w, offsetof(struct hello_wire, tag), key))
		return false;
	if (!read_trailer(frame + start, end - start, key, &penalties))
		return false;
	*ret_hello = (struct hello){ .from = w.from,
		                         .to = w.to,
		                         .mac = w.mac,
		                         .level = w.level,
		                         .seen_level = w.seen_level,
		                         .n_returns = w.n_returns,
		                         .stamp = __builtin_bswap64(w.stamp),
		                         .echo = __builtin_bswap64(w.echo),
		                         .digest = __builtin_bswap64(w.digest),
		                         .version = __builtin_bswap64(w.version),
		                         .penalties = penalties };
	return read_bids(frame + start, end - start, key, ret_hello);
}
