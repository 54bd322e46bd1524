#include "mux/core/path/burst/eight.h"
#include "mux/core/path/burst/stages.h"
#include "mux/core/path/encap_sources.h"
#include "mux/core/path/encapsulate.h"

// The Ethernet header to each gateway that answers, in the order of neighbor_table_select.
struct gateways {
	uint32_t n;
	__m128i headers[NEIGHBOR_MAX];
};

static HOT_PATH bool find_gateways(const struct neighbor_table *t, uint64_t own_mac48, uint16_t type,
                                   struct gateways *ret_gateways)
{
	const uint64_t high = own_mac48 >> 16 | (uint64_t)be16_from(type) << 32;
	uint32_t n = 0;
#pragma GCC unroll 1
	for (uint32_t i = 0; i < t->n; i++)
		if (neighbor_is_used(&t->entries[i]))
			ret_gateways->headers[n++] =
				_mm_set_epi64x((long long)high, (long long)(mac48(t->entries[i].mac.bytes) | own_mac48 << 48));
	ret_gateways->n = n;
	return n > 0;
}

// The result means nothing unless the frame is of IPv4.
static HOT_PATH uint32_t hash_source4(const struct burst *b, size_t i)
{
	return encap_sources_hash_ports(encap_sources_hash_addrs4(b->addrs_high[i], b->addrs_low[i]), b->ports[i]);
}

void burst_choose_sources(struct burst *b, const struct mux_worker *w)
{
	burst_clear(b->source_hashes);
	if (!w->spreads_sources)
		return;
	const struct mux_frame *const frames = b->frames;
	BURST_DO(i, b->plain != b->ip6 ? b->all : 0, b->source_hashes[i] = hash_source4(b, i));
	BURST_EACH (i, b->plain & b->ip6)
		b->source_hashes[i] = encap_sources_hash_ports(encap_sources_hash6(frames[i].data + ETH_BYTES), b->ports[i]);
}

static uint32_t sum_l3_bytes(const struct burst *b, uint32_t set)
{
	u32x8 sum = {};
	for (size_t i = 0; i < b->n; i += 8)
		sum += eight_select(eight_from_set(set >> i), eight_load(&b->l3_bytes[i]), eight_of(0));
	return eight_sum(sum);
}

static_assert(offsetof(struct mux_frame, verdict) == offsetof(struct mux_frame, len) + 4 && DROP_NONE == 0,
              "one store writes length, verdict and reason");

// What is constant for a burst. As a local, it stays in registers while frames are written through byte pointers.
struct sender {
	struct mux_frame *frames;
	struct vip_counters *vips;
	const struct addr_handles *handles;
	__m128i ethernet; // to the first gateway
	__m128i source6;
};

// Counts the packet for its VIP, extends the frame, and writes its Ethernet header. Returns the place of the outer header.
static HOT_PATH uint8_t *extend(const struct burst *b, size_t i, const struct sender *s, uint32_t overhead)
{
	struct mux_frame *f = &s->frames[i];
	const uint32_t n_bytes = b->l3_bytes[i];
	uint8_t *const data = f->data - overhead;
	count_vip(burst_traffic(b, i, s->vips), n_bytes);
	f->data = data;
	store64((uint8_t *)f + offsetof(struct mux_frame, len),
	        ((uint64_t)MUX_TO_UPLINK << 32) + ETH_BYTES + overhead + n_bytes);
	_mm_storeu_si128((__m128i *)data, s->ethernet);
	return data + ETH_BYTES;
}

static HOT_PATH void write_ip4(const struct burst *b, size_t i, const struct sender *s)
{
	uint8_t *outer = extend(b, i, s, ENCAP_BYTES);
	store32(outer, b->heads4[i]);
	_mm_storeu_si128((__m128i *)(outer + 4), b->tails4[i]);
}

static HOT_PATH void write_ip6(const struct burst *b, size_t i, const struct sender *s)
{
	const __m128i way = _mm_loadu_si128((const __m128i *)addr_handle_address(s->handles, b->ways[i]));
	uint8_t *outer = extend(b, i, s, ENCAP6_BYTES);
	store64(outer, b->heads6[i]);
	_mm_storeu_si128((__m128i *)(outer + 8), s->source6);
	_mm_storeu_si128((__m128i *)(outer + 24), way);
}

// Replaces the destination MACs. Two multiplications give hash % n (Lemire's remainder by direct computation).
static void choose_gateways(const struct burst *b, uint32_t sent, const struct gateways *g)
{
	const struct mux_frame *const frames = b->frames;
	const uint64_t n = g->n;
	const uint64_t inverse = UINT64_MAX / n + 1;
	BURST_DO(i, sent,
	         store64(frames[i].data, load64(&g->headers[(unsigned __int128)(inverse * b->hashes_low[i]) * n >> 64])));
}

static uint32_t send_over_ip4(struct burst *b, const struct mux_worker *w)
{
	const struct mux_settings *s = &w->settings;
	const struct encap_sources *sources = &s->encap_sources;
	struct gateways g;
	if (s->address == 0 || !find_gateways(&w->neighbors, w->mac48, ETHER_IP4, &g))
		return 0;
	const bool spreads = w->spreads_sources && sources->n4 > 0;
	const uint32_t sent = spreads ? b->lanes->encap4(b, s->mtu, sources->ip4[0].addr, sources->n4 - 1, sources->ttl)
	                              : b->lanes->encap4(b, s->mtu, s->address, 0, ENCAP_TTL);
	const struct sender sender = { .frames = b->frames, .vips = w->vips, .ethernet = g.headers[0] };
	BURST_DO(i, sent, write_ip4(b, i, &sender));
	if (g.n > 1)
		choose_gateways(b, sent, &g);
	return sent;
}

APART static uint32_t send_over_ip6(struct burst *b, const struct mux_worker *w)
{
	const struct mux_settings *s = &w->settings;
	struct gateways g;
	if (!s->has_address6 || !find_gateways(&w->neighbors6, w->mac48, ETHER_IP6, &g))
		return 0;
	const bool spreads = w->spreads_sources && s->encap_sources.n6 > 0;
	const __m128i source = _mm_loadu_si128((const __m128i *)(spreads ? s->encap_sources.ip6.bytes : s->address6));
	const uint32_t sent = b->lanes->encap6(b, s->mtu, spreads ? s->encap_sources.ttl : ENCAP_TTL);
	const struct sender sender = { b->frames, w->vips, s->handles, g.headers[0], source };
	BURST_DO(i, sent, write_ip6(b, i, &sender));
	BURST_EACH (i, spreads ? sent : 0)
		sender.frames[i].data[ETH_BYTES + 23] |= (uint8_t)(b->source_hashes[i] & (s->encap_sources.n6 - 1));
	if (g.n > 1)
		choose_gateways(b, sent, &g);
	return sent;
}

static void count_sent(const struct burst *b, struct mux_worker *w, uint32_t over4, uint32_t over6)
{
	struct mux_counters *const c = &w->counters;
	const uint32_t sent = over4 | over6;
	c->burst_packets += burst_count(sent);
	c->forwarded_packets += burst_count(sent);
	c->forwarded_bytes += sum_l3_bytes(b, sent) + burst_count(over4) * (ETH_BYTES + ENCAP_BYTES) +
	                      burst_count(over6) * (ETH_BYTES + ENCAP6_BYTES);
	c->whole_packets += burst_count(sent & b->to_vms);
	if (b->to_lessees != 0) {
		c->snat_packets += burst_count(sent & b->to_lessees);
		c->snat_bytes += sum_l3_bytes(b, sent & b->to_lessees);
	}
	c->history_packets += burst_count(sent & b->flagged);
	c->pin_hits += burst_count(sent & b->pinned);
	c->pins_passed += burst_count(sent & b->passed);
}

uint32_t burst_send(struct burst *b, struct mux_worker *w)
{
	const bool has_vias = w->tables->vias.n > 0;
	const uint32_t over4 = has_vias || (b->plain & ~b->ip6) != 0 ? send_over_ip4(b, w) : 0;
	const uint32_t over6 = over4 != b->plain ? send_over_ip6(b, w) : 0;
	BURST_EACH (i, (over4 | over6) & b->marked)
		encap_set_mark(b->frames[i].data + ETH_BYTES, b->marks[i]);
	count_sent(b, w, over4, over6);
	return over4 | over6;
}
