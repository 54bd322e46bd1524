#include "tests/bench/mux/worker.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/pages.h"
#include "common/model/flow_hash.h"
#include "mux/core/path/encap_sources.h"
#include "tests/support/packet_builder.h"

#define OWN_ADDRESS6 "2001:db8:f::31"
#define GATEWAY "10.0.0.1"
#define GATEWAY6 "fe80::1"

static void learn_gateways(struct mux_worker *w)
{
	(void)neighbor_table_insert(&w->neighbors, test_ip4(GATEWAY));
	struct arp_info arp = { .operation = ARP_REPLY, .sender_mac = TEST_MAC_A, .sender_ip = test_ip4(GATEWAY) };
	neighbor_table_on_arp(&w->neighbors, &arp, mono_from_us(0));
	(void)neighbor_table_insert6(&w->neighbors6, test_ip6(GATEWAY6));
	struct nd_info nd = { .type = ICMP6_NEIGHBOR_ADVERTISEMENT,
		                  .has_mac = true,
		                  .is_solicited = true,
		                  .is_override = true,
		                  .mac = TEST_MAC_A };
	memcpy(nd.src, test_ip6(GATEWAY6), sizeof nd.src);
	memcpy(nd.target, nd.src, sizeof nd.target);
	neighbor_table_on_nd(&w->neighbors6, &nd, mono_from_us(0));
}

// Asked for every packet, which it lets in: all VIPs stay below their shares.
static void make_gate(struct bench_worker *w)
{
	w->gate = bench_must(memory_array(1, sizeof *w->gate));
	gate_init(w->gate, 0, w->mux.now);
	if (w->options->path != PATH_OVERLOADED)
		return;
	w->gate->overload.state = OVERLOAD_POLICED;
	w->gate->level = UINT32_MAX;
}

static uint64_t hash_of(const struct traffic_flow *f, const struct flow_hash_key *key)
{
	if (!ip_addr_is_v4(&f->dst))
		return flow_hash_ip6(f->src.bytes, f->dst.bytes, f->src_port, f->dst_port, IP_PROTO_TCP, key);
	return flow_hash_v4(ip_addr_to_v4(&f->src), ip_addr_to_v4(&f->dst), f->src_port, f->dst_port, IP_PROTO_TCP,
	                    key->seed);
}

// Pins, as many as wanted, of flows in buckets that had other owners; each to a DIP of the endpoint. The table has room for half as
// many again, since sets of a table that is full to the last place would not hold them all.
static void make_pins(struct bench_worker *w)
{
	const struct bench_options *o = w->options;
	const struct mux_tables *t = w->tables->present;
	uint32_t capacity = o->n_pins + o->n_pins / 2;
	if (capacity < MAX_PINS_DEFAULT)
		capacity = MAX_PINS_DEFAULT;
	pins_init(&w->pins, capacity, bench_must(pages_create(pins_memory_bytes(capacity))));
	w->mux.pins = &w->pins;
	w->mux.stamps = &w->stamps;
	for (uint32_t i = 0; i < o->n_flows && w->pins.n_pins < o->n_pins; i++) {
		struct traffic_flow f = traffic_flow_at(o, &w->traffic.kinds[0], i);
		const struct addr_ref vip = addr_handles_give(w->tables->handles, f.dst.bytes);
		const struct vip_entry *e = vip_lookup(t, vip, f.dst_port, IP_PROTO_TCP);
		const uint64_t hash = hash_of(&f, &t->hash);
		const uint32_t dip = i % e->dips->n;
		if ((vip_entry_owner(e, hash) & BUCKET_HAD_OTHERS) != 0)
			w->n_evicted += pins_insert(&w->pins, hash, e->dips->items[dip], (uint16_t)dip);
	}
}

void bench_worker_init(struct bench_worker *w, uint32_t i, const struct bench_options *o, const struct bench_tables *t,
                       struct rte_mempool *pool)
{
	struct mux_settings settings = { .mac = TEST_MAC_B,
		                             .address = test_ip4(BENCH_OWN_ADDRESS),
		                             .has_address6 = true,
		                             .handles = t->handles,
		                             .mtu = 1600,
		                             .vectors = o->vectors };
	memset(w, 0, sizeof *w);
	w->options = o;
	w->tables = t;
	if (rte_pktmbuf_alloc_bulk(pool, w->pipeline_mbufs, MUX_BURST_MAX) != 0)
		bench_die("no packet buffers");
	w->data_off = w->pipeline_mbufs[0]->data_off;
	memcpy(settings.address6, test_ip6(OWN_ADDRESS6), sizeof settings.address6);
	mux_worker_init(&w->mux, &settings, bench_must(memory_aligned(64, sizeof *w->mux.vips)), mono_from_us(0));
	struct ip_prefix sources[2];
	if (ip_prefix_parse(BENCH_SOURCES, &sources[0], NULL) != 0 ||
	    ip_prefix_parse(BENCH_SOURCES6, &sources[1], NULL) != 0)
		bench_die("no prefixes");
	encap_sources_init(&w->mux.settings.encap_sources, sources, 2, settings.address, ENCAP_TTL);
	w->mux.spreads_sources = o->spreads_sources;
	learn_gateways(&w->mux);
	traffic_init(&w->traffic, o, o->path, 42 + i);
	traffic_init(&w->beside, o, PATH_INBOUND, 1042 + i);
	if (o->path == PATH_GUARDED || o->path == PATH_OVERLOADED || o->path == PATH_SITE)
		make_gate(w);
	if (o->path == PATH_HISTORY || o->path == PATH_SITE)
		make_pins(w);
	w->pipeline = samples_create(o->n_bursts);
	w->inbound = samples_create(o->n_bursts);
}

void bench_worker_fill(struct bench_worker *w, struct rte_mbuf **mbufs, struct bench_traffic *from)
{
	for (uint32_t i = 0; i < w->options->burst; i++) {
		struct rte_mbuf *m = mbufs[i];
		m->data_off = w->data_off;
		const uint32_t len = traffic_write(from, rte_pktmbuf_mtod(m, uint8_t *));
		m->data_len = (uint16_t)len;
		m->pkt_len = len;
	}
}
