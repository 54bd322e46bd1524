#include "tests/bench/mux/site/verdicts.h"

#include <stdio.h>

#include "common/base/memory.h"
#include "common/model/lease.h"
#include "tests/bench/mux/site/plan.h"

enum { CHECKED_PACKETS = 4096 };

struct model {
	struct flow_hash_key key;
	uint32_t n_vips;
	struct owner_history *owners; // by rank, built on demand. All endpoints of a VIP have the same DIPs
};

static void model_init(struct model *m, const struct bench_worker *w)
{
	m->key = w->tables->present->hash;
	m->n_vips = w->options->n_vips;
	m->owners = bench_must(memory_array(m->n_vips, sizeof *m->owners));
}

static void model_fini(struct model *m)
{
	for (uint32_t i = 0; i < m->n_vips; i++)
		owner_history_fini(&m->owners[i]);
	memory_free(m->owners);
}

static uint64_t hash_of(const struct model *m, const struct site_flow *f, bool is_by_client)
{
	const be16 from = is_by_client ? 0 : be16_from(f->client_port);
	const be16 to = is_by_client ? 0 : be16_from(f->port);
	const uint8_t protocol = is_by_client ? 0 : f->protocol;
	if (!ip_addr_is_v4(&f->client))
		return flow_hash_ip6(f->client.bytes, f->vip.addr.bytes, from, to, protocol, &m->key);
	return flow_hash_v4(ip_addr_to_v4(&f->client), ip_addr_to_v4(&f->vip.addr), from, to, protocol, m->key.seed);
}

// The owners of the flow's bucket, the present one first.
static const uint16_t *owners_of(struct model *m, const struct site_flow *f)
{
	struct owner_history *h = &m->owners[f->vip.rank];
	if (h->n_buckets == 0) {
		struct vip_config *config = site_config_create(&f->vip);
		struct vip_history *history = site_history_create(&f->vip, config);
		if (owner_history_build(history, history->endpoints, h) != 0)
			bench_die("out of memory");
		vip_history_destroy(history);
		vip_config_destroy(config);
	}
	return owner_history_of(h, hash_of(m, f, h->is_by_client));
}

static bool is_pinned(struct model *m, const struct site_flow *f)
{
	return f->is_old && owners_of(m, f)[1] != OWNER_NONE;
}

static struct ip_addr dip_of(struct model *m, const struct site_flow *f)
{
	if (f->is_snat_reply || f->vip.service == SITE_WHOLE)
		return site_dip(&f->vip, f->port / SNAT_UNIT_PORTS % f->vip.n_dips);
	return site_dip(&f->vip, owners_of(m, f)[is_pinned(m, f) ? 1 : 0]);
}

static struct addr_ref ref_of(const struct bench_worker *w, struct ip_addr addr)
{
	return addr_handles_give(w->tables->handles, addr.bytes);
}

void site_pin_old_flows(struct bench_worker *w)
{
	struct model m;
	model_init(&m, w);
	for (uint32_t i = 0; i < w->options->n_flows && i < SITE_OLD_FLOWS; i++) {
		const struct site_flow f = site_flow_at(&w->traffic.zipf, i);
		if (!is_pinned(&m, &f))
			continue;
		const struct vip_entry *e =
			vip_lookup(w->tables->present, ref_of(w, f.vip.addr), be16_from(f.port), f.protocol);
		const struct addr_ref dip = ref_of(w, dip_of(&m, &f));
		w->n_evicted += pins_insert(&w->pins, hash_of(&m, &f, false), dip, (uint16_t)vip_entry_lookup_dip(e, dip));
	}
	model_fini(&m);
}

static bool is_sent(const struct burst_out *out, const struct rte_mbuf *mbuf)
{
	for (uint32_t i = 0; i < out->n_uplink; i++)
		if (out->uplink[i] == mbuf)
			return true;
	return false;
}

// Does the outer header lead from one of the encapsulation sources to the DIP?
static bool goes_to(const struct rte_mbuf *mbuf, struct ip_addr dip)
{
	const uint8_t *outer = rte_pktmbuf_mtod(mbuf, const uint8_t *) + ETH_BYTES;
	struct ip_addr src = ip_addr_from_v4(load32(outer + 12));
	struct ip_addr dst = ip_addr_from_v4(load32(outer + 16));
	struct ip_prefix sources;
	if (!ip_addr_is_v4(&dip)) {
		memcpy(&src, outer + 8, sizeof src);
		memcpy(&dst, outer + 24, sizeof dst);
	}
	return ip_prefix_parse(ip_addr_is_v4(&dip) ? BENCH_SOURCES : BENCH_SOURCES6, &sources, NULL) == 0 &&
	       ip_prefix_contains(&sources, &src) && ip_addr_equal(&dst, &dip);
}

void site_check_verdicts(struct bench_worker *w,
                         void (*process)(struct bench_worker *, const struct mux_tables *, struct burst_out *))
{
	struct model m;
	model_init(&m, w);
	w->asks_gate = true;
	for (uint32_t n = 0; n < CHECKED_PACKETS; n += w->options->burst) {
		struct bench_traffic replay = w->traffic;
		struct burst_out out = { 0 };
		bench_worker_fill(w, w->pipeline_mbufs, &w->traffic);
		process(w, w->tables->present, &out);
		for (uint32_t i = 0; i < w->options->burst; i++) {
			const struct rte_mbuf *mbuf = w->pipeline_mbufs[i];
			const struct site_flow f = traffic_draw_site_flow(&replay);
			if (f.is_denied ? !is_sent(&out, mbuf) : is_sent(&out, mbuf) && goes_to(mbuf, dip_of(&m, &f)))
				continue;
			(void)fprintf(stderr, "mux-bench: packet %u, to port %u of the VIP of rank %u\n", n + i, f.port,
			              f.vip.rank);
			bench_die(f.is_denied ? "the access list did not deny it" : "it did not go to its DIP");
		}
	}
	model_fini(&m);
}
