#include "mux/io/telemetry.h"

#include "common/base/memory.h"
#include "common/bpf/loader/mac_peers.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/periodic.h"
#include "mux/core/overload/heavy_sources.h"
#include "mux/core/overload/limit_watch.h"
#include "mux/core/overload/nic_limit.h"
#include "mux/core/overload/talkers.h"

#define LOSSES_US 1000000

struct telemetry {
	struct telemetry_parts parts;
	uv_timer_t timer;
	struct mono_time noted;
	struct mono_time reported;
	bool is_overloaded; // as was told
	struct mono_time overloaded;
	struct mono_time asked; // the port, for its losses
	uint64_t n_backlog_turns; // then
	uint64_t n_missed;
	uint64_t missed_pps;
	struct talkers talkers;
	struct heavy_sources sources;
	struct limit_watch limits;
	struct nic_limit nic_limit;
};

static struct mono_time now_of_clock(void)
{
	return mono_from_us(uv_hrtime() / 1000);
}

// ---- talkers ----

static uint64_t share_of(const struct telemetry *t, uint32_t slot)
{
	const struct mux_tables *tables = *t->parts.tables;
	const struct workers *w = t->parts.workers;
	uint64_t sum_pps = 0;
	uint32_t n_limited = 0;
	if (tables == NULL || slot >= tables->vip_policies->n_slots)
		return 0;
	for (uint32_t i = 0; i < w->n; i++) {
		const uint64_t pps = gate_share_pps(w->loops[i]->gate, tables->vip_policies->vips[slot].weight);
		sum_pps += pps;
		n_limited += pps != 0;
	}
	return overload_sum_scale(sum_pps, n_limited, w->n);
}

static uint32_t list_talkers(const struct telemetry *t, enum talker_order order, uint32_t max, struct vip_load *loads)
{
	uint32_t slots[LOAD_TALKERS_MAX];
	const uint32_t n =
		talkers_list(&t->talkers, &t->parts.workers->vips, t->parts.slots, now_of_clock(), order, max, loads, slots);
	for (uint32_t i = 0; i < n; i++) {
		loads[i].share_pps = share_of(t, slots[i]);
		loads[i].n_sources = heavy_sources_of(&t->sources, &loads[i].vip, loads[i].sources);
	}
	return n;
}

static void fill_punts(const struct telemetry *t, struct vip_arrivals *a)
{
	const struct mux_punts *punts = t->parts.workers->punts;
	const uint32_t slot = vip_slots_lookup(t->parts.slots, &a->vip);
	a->counts_punts = punts != NULL;
	if (punts != NULL && slot != VIP_SLOT_NONE)
		a->punts = mux_punts_of_vip(punts, slot, a->n_packets);
	if (t->parts.macs != nullptr && slot != VIP_SLOT_NONE)
		mac_peers_count_paths(t->parts.macs, clock_us(CLOCK_MONOTONIC) * 1000, a);
}

void telemetry_fill(const struct telemetry *t, struct node_status *s)
{
	s->talkers = memory_array(LOAD_TALKERS_MAX, sizeof *s->talkers);
	if (s->talkers != NULL)
		s->n_talkers = list_talkers(t, TALKERS_BY_PACKETS, LOAD_TALKERS_MAX, s->talkers);
	s->unused = s->detail == DETAIL_BRIEF ? memory_array(UNUSED_VIPS_MAX, sizeof *s->unused) : NULL;
	if (s->unused == NULL)
		return;
	const struct vip_counts *vips = &t->parts.workers->vips;
	const uint32_t n =
		talkers_list_unused(&t->talkers, vips, t->parts.slots, t->parts.store, &s->arrivals_of, s->unused);
	s->arrivals = talkers_arrivals(&t->talkers, vips, t->parts.slots, &s->arrivals_of, now_of_clock());
	fill_punts(t, &s->arrivals);
	s->arrivals.has_more_unused = n > UNUSED_VIPS_MAX;
	s->n_unused = n - s->arrivals.has_more_unused;
}

void telemetry_begin_vip(struct telemetry *t, uint32_t slot)
{
	talkers_begin_vip(&t->talkers, &t->parts.workers->vips, slot);
	if (t->parts.workers->punts != NULL)
		mux_punts_begin_vip(t->parts.workers->punts, slot);
}

// ---- overload ----

static struct overload_sum sum_up(const struct telemetry *t)
{
	struct overload_sum sum = { 0 };
	for (uint32_t i = 0; i < t->parts.workers->n; i++)
		overload_sum_add(&sum, &t->parts.workers->loops[i]->gate->overload);
	return sum;
}

static void report(struct telemetry *t, const struct overload_sum *o, struct mono_time now)
{
	struct message m = { .type = MESSAGE_OVERLOAD };
	m.overload = (struct overload_report){ .is_overloaded = t->is_overloaded,
		                                   .lasted_ms = mono_elapsed_us(t->overloaded, now) / 1000,
		                                   .capacity_pps = overload_sum_scale(o->can_pps, o->n_able, o->n),
		                                   .offered_pps = o->offered_pps,
		                                   .missed_pps = t->missed_pps };
	m.overload.n_talkers = list_talkers(t, TALKERS_BY_EXCESS, OVERLOAD_TALKERS_MAX, m.overload.talkers);
	t->reported = now;
	t->parts.tell(&m, t->parts.user);
}

// Asking slows some cards down, so it is frequent only while a worker has a backlog.
static void look_at_losses(struct telemetry *t, const struct overload_sum *o, struct mono_time now)
{
	const uint64_t elapsed_us = mono_elapsed_us(t->asked, now);
	if (elapsed_us == 0 || (o->n_backlog_turns == t->n_backlog_turns && elapsed_us < LOSSES_US))
		return;
	const uint64_t n_missed = workers_read_uplink(t->parts.workers).rx_missed;
	t->missed_pps = (n_missed - t->n_missed) * 1000000 / elapsed_us;
	t->n_missed = n_missed;
	t->n_backlog_turns = o->n_backlog_turns;
	t->asked = now;
}

static void follow_nic(struct telemetry *t)
{
	if (t->parts.nic != NULL && nic_limit_on_counts(&t->nic_limit, t->parts.nic))
		atomic_store_explicit(&t->parts.workers->max_pps, t->nic_limit.pps, memory_order_relaxed);
}

static void look_at_overload(struct telemetry *t, struct mono_time now)
{
	const struct overload_sum o = sum_up(t);
	const bool is_overloaded = o.n_policed > 0;
	look_at_losses(t, &o, now);
	if (is_overloaded != t->is_overloaded) {
		t->is_overloaded = is_overloaded;
		if (is_overloaded)
			t->overloaded = now;
		log_warn(is_overloaded ? "overloaded" : "overload-over", "offered_pps=%llu missed_pps=%llu lasted_ms=%llu",
		         (unsigned long long)o.offered_pps, (unsigned long long)t->missed_pps,
		         (unsigned long long)mono_elapsed_us(t->overloaded, now) / 1000);
		report(t, &o, now);
	} else if (is_overloaded && mono_elapsed_us(t->reported, now) >= TELEMETRY_REPORT_MS * 1000ull) {
		report(t, &o, now);
	}
}

static void look_at_limits(struct telemetry *t)
{
	const struct vip_policies *p = *t->parts.tables != NULL ? (*t->parts.tables)->vip_policies : NULL;
	limit_watch_on_second(&t->limits, &t->parts.workers->vips);
	for (uint32_t slot = 0; p != NULL && p->n_limited > 0 && slot < p->n_slots && slot < t->parts.slots->n_high; slot++)
		if (p->vips[slot].limits_idx != 0 && t->parts.slots->slots[slot].is_used)
			limit_watch_note(&t->limits, slot, &t->parts.slots->slots[slot].vip, &t->parts.workers->vips);
	if (*t->parts.link != NULL)
		manager_link_report_failures(*t->parts.link, t->limits.failures, t->limits.n_failures);
}

static void on_timer(uv_timer_t *timer)
{
	struct telemetry *t = timer->data;
	const struct mono_time now = now_of_clock();
	struct sample sample;
	for (uint32_t i = 0; i < t->parts.workers->n; i++)
		while (samples_take(t->parts.workers->loops[i]->samples, &sample))
			heavy_sources_add(&t->sources, &sample.dst, &sample.src, sample.n);
	if (mono_elapsed_us(t->noted, now) >= TALKER_NOTE_US) {
		t->noted = now;
		heavy_sources_on_second(&t->sources);
		talkers_note(&t->talkers, &t->parts.workers->vips, t->parts.slots, now);
		look_at_limits(t);
	}
	follow_nic(t);
	look_at_overload(t, now);
	periodic_schedule(timer, on_timer, TELEMETRY_MS);
}

// ---- life ----

int telemetry_create(uv_loop_t *loop, const struct telemetry_parts *parts, struct telemetry **ret_telemetry)
{
	struct telemetry *t = memory_array(1, sizeof *t);
	if (t == NULL)
		return ERR_NO_MEMORY;
	t->parts = *parts;
	if (uv_random(NULL, NULL, &t->sources.seed, sizeof t->sources.seed, 0, NULL) != 0)
		t->sources.seed = uv_hrtime();
	uv_timer_init(loop, &t->timer);
	t->timer.data = t;
	periodic_schedule(&t->timer, on_timer, TELEMETRY_MS);
	*ret_telemetry = t;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

void telemetry_destroy(struct telemetry *t)
{
	if (t != NULL)
		uv_close((uv_handle_t *)&t->timer, on_closed);
}
