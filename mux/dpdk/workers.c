#include "mux/dpdk/workers.h"

#include <rte_cycles.h>
#include <rte_ring.h>
#include <stdio.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "mux/dpdk/frame_uplink.h"

// ---- life ----

static int make_ring(struct loop *l, struct error *err)
{
	char name[32];
	if (l->all->n == 1)
		return 0;
	snprintf(name, sizeof name, "handover-%u", l->idx);
	l->source.handed = rte_ring_create(name, HANDOVER_MAX, SOCKET_ID_ANY, RING_F_SC_DEQ);
	return l->source.handed != NULL ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory for the worker's ring");
}

static int make_frame_uplink(struct loop *l, struct frame_port *port, struct error *err)
{
	if (port == NULL)
		return 0;
	l->source.frames = memory_array(1, sizeof *l->source.frames);
	if (l->source.frames == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	frame_uplink_init(l->source.frames, port, l->all->pool);
	return 0;
}

static int make_worker(struct workers *w, uint32_t i, const struct workers_config *config, struct error *err)
{
	struct loop *l = memory_aligned(64, sizeof *l);
	if (l == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	l->all = w;
	l->idx = i;
	l->source = (struct rx_source){
		.port = w->uplink, .queue = (uint16_t)i, .skips_sent = config->skips_sent, .n_workers = config->n
	};
	w->loops[i] = l;
	w->n = i + 1;
	int code = make_frame_uplink(l, config->uplink_frames, err);
	if (code == 0)
		code = loop_init(l, &config->loop, err);
	if (code == 0)
		code = dpdk_poller_add_queue(&l->poller, config->uplink, (uint16_t)i, err);
	if (code == 0 && i == 0)
		code = dpdk_poller_add_port(&l->poller, config->tap, err);
	w->vips.workers[i] = l->worker.vips;
	w->vips.n = w->n;
	return code;
}

// Between the first one and the others.
static int connect_workers(struct workers *w, bool has_pins, struct error *err)
{
	for (uint32_t i = 0; i < w->n; i++) {
		int code = make_ring(w->loops[i], err);
		if (code != 0)
			return code;
		if (i > 0)
			gate_share_limits(w->loops[i]->gate, w->loops[0]->gate);
	}
	w->loops[0]->worker.path_answers = &w->path_answers;
	w->loops[0]->worker.backend_reports = &w->backend_reports;
	if (w->n == 1 || !has_pins)
		return 0;
	w->pin_ring = memory_aligned(64, sizeof *w->pin_ring);
	if (w->pin_ring == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	w->pin_ring->n_readers = w->n - 1;
	w->loops[0]->worker.pin_ring = w->pin_ring;
	return 0;
}

int workers_init(struct workers *w, const struct workers_config *config, struct error *err)
{
	*w = (struct workers){ .uplink = config->uplink->id,
		                   .uplink_frames = config->uplink_frames,
		                   .tap = config->tap->id,
		                   .pool = config->tap->pool };
	w->clock = tick_clock_make();
	int code = dpdk_rcu_init(&w->rcu, config->n);
	if (code != 0)
		return error_set(err, (enum error_code)code, "out of memory");
	for (uint32_t i = 0; i < config->n && code == 0; i++)
		code = make_worker(w, i, config, err);
	return code != 0 ? code : connect_workers(w, config->loop.max_pins > 0, err);
}

static void free_handed(struct rte_ring *handed)
{
	struct rte_mbuf *m;
	while (handed != NULL && rte_ring_sc_dequeue(handed, (void **)&m) == 0)
		rte_pktmbuf_free(m);
	rte_ring_free(handed);
}

void workers_fini(struct workers *w)
{
	for (uint32_t i = 0; i < w->n; i++) {
		free_handed(w->loops[i]->source.handed);
		loop_fini(w->loops[i]);
		memory_free(w->loops[i]);
	}
	memory_free(w->pin_ring);
	memory_free(w->punts);
	dpdk_rcu_fini(&w->rcu);
	*w = (struct workers){ 0 };
}

void workers_add_gateway(struct workers *w, const struct ip_addr *gateway)
{
	for (uint32_t i = 0; i < w->n; i++) {
		struct mux_worker *worker = &w->loops[i]->worker;
		if (ip_addr_is_v4(gateway))
			(void)neighbor_table_insert(&worker->neighbors, ip_addr_to_v4(gateway));
		else
			(void)neighbor_table_insert6(&worker->neighbors6, gateway->bytes);
	}
}

void workers_watch_gateways(struct workers *w)
{
	struct loop *l = w->loops[0];
	l->worker.neighbors.is_watched = true;
	l->worker.neighbors6.is_watched = true;
	l->gateways = gateway_list_of_segment(&l->worker.neighbors, &l->worker.neighbors6);
}

static uint64_t read_monotonic_ns(const void *user)
{
	return clock_us(CLOCK_MONOTONIC) * 1000;
}

int workers_use_cache(struct workers *w, const struct cache_memory *memory, struct error *err)
{
	struct loop *l = w->loops[0];
	w->punts = memory_array(1, sizeof *w->punts);
	if (w->punts == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (memory == NULL) {
		w->punts->of_all = PUNT_CACHE_OFF;
		return 0;
	}
	w->max_pps = l->budget.per_s;
	if (memory->pins != NULL)
		loop_move_pins(l, memory->pins);
	l->cache =
		mux_cache_create(memory, &l->worker, l->samples, l->gate, (struct gate_clock){ .read_ns = read_monotonic_ns });
	if (l->cache == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the flow cache");
	mux_cache_count_punts(l->cache, w->punts);
	return 0;
}

int workers_start(struct workers *w, const unsigned *lcores, struct error *err)
{
	int code = 0;
	for (uint32_t i = 0; i < w->n && code == 0; i++)
		code = loop_start(w->loops[i], lcores[i], err);
	return code;
}

void workers_stop(struct workers *w)
{
	atomic_store_explicit(&w->is_stopping, true, memory_order_relaxed);
	for (uint32_t i = 0; i < w->n; i++)
		loop_wait_end(w->loops[i]);
}

// ---- while they run ----

const struct mux_tables *workers_publish(struct workers *w, const struct mux_tables *tables)
{
	const struct mux_tables *before = atomic_exchange_explicit(&w->tables, tables, memory_order_acq_rel);
	dpdk_rcu_synchronize(&w->rcu);
	return before;
}

struct review {
	struct mux_cache *cache;
	const struct tables_update *update; // NULL: the tables have not changed
	bool is_of_leases;
};

static void review(void *user)
{
	const struct review *r = user;
	if (r->is_of_leases)
		mux_cache_on_leases(r->cache);
	else if (r->update != NULL)
		mux_cache_on_update(r->cache, r->update);
	else
		mux_cache_on_change(r->cache, NULL, NULL);
}

// A worker that hangs is the watchdog's finding.
static void await_review(struct workers *w, struct review r)
{
	r.cache = w->n > 0 ? w->loops[0]->cache : NULL;
	while (r.cache != NULL && !dpdk_errands_run(&w->errands, &w->loops[0]->poller, CACHE_SWEEP_US, review, &r))
		continue;
}

void workers_review_cache(struct workers *w, const struct tables_update *update)
{
	await_review(w, (struct review){ .update = update });
}

void workers_review_leases(struct workers *w)
{
	await_review(w, (struct review){ .is_of_leases = true });
}

void workers_set_captures(struct workers *w, struct capture_tap *const *taps)
{
	atomic_store_explicit(&w->captures, taps, memory_order_release);
	dpdk_rcu_synchronize(&w->rcu);
	if (taps != NULL)
		workers_review_cache(w, NULL);
}

struct port_io_counters workers_read_uplink(struct workers *w)
{
	const struct port_io_counters counters = port_io_read_counters(w->uplink, w->uplink_frames);
	atomic_store_explicit(&w->rx_missed, counters.rx_missed, memory_order_relaxed);
	return counters;
}
