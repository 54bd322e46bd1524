#include "tests/bench/wire/wire.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/packet/arp.h"
#include "tests/bench/common/machine.h"

#define BURST 32

static double tsc_per_us(void)
{
	struct timespec begin, now;
	clock_gettime(CLOCK_MONOTONIC, &begin);
	const uint64_t tsc = ticks_now();
	double us;
	do {
		clock_gettime(CLOCK_MONOTONIC, &now);
		us = (double)(now.tv_sec - begin.tv_sec) * 1e6 + (double)(now.tv_nsec - begin.tv_nsec) / 1e3;
	} while (us < 20000);
	return (double)(ticks_now() - tsc) / us;
}

static void fill_slots(struct memif_queue *q)
{
	for (uint32_t i = 0; i < MEMIF_SLOTS; i++) {
		frame_init(memif_out_frame(q, (uint16_t)i));
		q->out->slots[i].length = FRAME_BYTES;
	}
}

void wire_init(struct wire *w, struct memif_client *memif, const struct waits *waits, struct flows flows)
{
	*w = (struct wire){ .memif = memif, .waits = waits, .tsc_per_us = tsc_per_us(), .flows = flows };
	w->all.ns = memory_array(WIRE_SAMPLES_MAX, sizeof *w->all.ns);
	w->calm.ns = memory_array(WIRE_SAMPLES_MAX, sizeof *w->calm.ns);
	CHECK(w->all.ns != NULL && w->calm.ns != NULL);
	for (uint32_t i = 0; i < memif->n_queues; i++)
		fill_slots(&memif->queues[i]);
}

void wire_fini(struct wire *w)
{
	memory_free(w->all.ns);
	memory_free(w->calm.ns);
}

// ---- a run ----

struct run {
	struct wire *w;
	struct verifier *verifier;
	uint64_t begun; // times are of the time stamp counter
	uint64_t paced; // since when packets are due: the beginning, or the last disturbance,
	uint64_t n_paced; // and how many of them were sent
	uint64_t looked;
	uint64_t away; // in this window, the longest time between two looks
	double tsc_per_packet; // 0: no rate
	uint64_t n_sent;
	uint64_t n_received; // that were forwarded
	uint64_t most_in_flight;
	uint32_t until_sample;
};

static uint64_t next_stamp(const struct run *r, uint64_t now)
{
	if (r->verifier != NULL)
		return r->w->n_sent;
	if (r->tsc_per_packet == 0)
		return now;
	return r->paced + (uint64_t)((double)r->n_paced * r->tsc_per_packet);
}

static uint32_t room_of(const struct memif_queue *q)
{
	const uint16_t head = atomic_load_explicit(&q->out->head, memory_order_relaxed);
	const uint16_t tail = atomic_load_explicit(&q->out->tail, memory_order_acquire);
	return MEMIF_SLOTS - (uint16_t)(head - tail);
}

// How many packets should have been sent by now, and were not.
static uint64_t due(const struct run *r, uint64_t now)
{
	return r->tsc_per_packet == 0 ? BURST : (uint64_t)((double)(now - r->paced) / r->tsc_per_packet) - r->n_paced;
}

static void send(struct run *r, struct memif_queue *q, uint64_t now)
{
	const uint32_t room = room_of(q);
	uint64_t n = due(r, now);
	n = n < BURST ? n : BURST;
	n = n < room ? n : room;
	if (n == 0 || r->n_sent + n > r->n_received + r->most_in_flight)
		return;
	const uint16_t head = atomic_load_explicit(&q->out->head, memory_order_relaxed);
	for (uint32_t i = 0; i < n; i++, r->n_paced++) {
		const uint64_t stamp = next_stamp(r, now);
		frame_set_flow(memif_out_frame(q, (uint16_t)(head + i)), r->w->flows, r->w->n_sent++, stamp);
	}
	r->n_sent += n;
	atomic_store_explicit(&q->out->head, (uint16_t)(head + n), memory_order_release);
}

// In the next slot to the mux, which is a whole frame of its own again before it is used the next time.
static void answer_arp(struct memif_queue *q, const uint8_t *frame, uint32_t len)
{
	struct arp_info arp;
	if (len < ARP_FRAME_BYTES || arp_parse(frame, len, &arp) != DROP_NONE || arp.operation != ARP_REQUEST ||
	    room_of(q) == 0)
		return;
	const uint16_t head = atomic_load_explicit(&q->out->head, memory_order_relaxed);
	uint8_t *reply = memif_out_frame(q, head);
	uint8_t saved[FRAME_BYTES];
	memcpy(saved, reply, sizeof saved);
	memcpy(reply, frame, ARP_FRAME_BYTES);
	arp_write_reply(reply, &TEST_MAC_A);
	atomic_store_explicit(&q->out->head, (uint16_t)(head + 1), memory_order_release);
	while (atomic_load_explicit(&q->out->tail, memory_order_acquire) != (uint16_t)(head + 1))
		spin_pause();
	memcpy(reply, saved, sizeof saved);
}

static void sample(struct run *r, const uint8_t *frame, uint64_t now)
{
	const uint64_t stamp = load64(frame + r->w->added_bytes + FRAME_AT_STAMP);
	r->until_sample = WIRE_SAMPLE;
	if (stamp < r->begun)
		return; // of the run before
	const uint32_t ns = (uint32_t)((double)(now - stamp) * 1000 / r->w->tsc_per_us);
	if (r->w->all.n < WIRE_SAMPLES_MAX)
		r->w->all.ns[r->w->all.n++] = ns;
}

// Reads only the length of most frames, so that the sink is faster than any forwarder.
static bool is_forwarded(struct run *r, const uint8_t *frame, uint32_t len)
{
	if (len == FRAME_BYTES + r->w->added_bytes && r->verifier == NULL)
		return true;
	if (!frame_is_forwarded(frame, len))
		return false;
	r->w->added_bytes = len - FRAME_BYTES;
	return true;
}

static void receive(struct run *r, struct memif_queue *q, uint64_t now)
{
	const uint16_t end = atomic_load_explicit(&q->in->tail, memory_order_acquire);
	uint16_t n = (uint16_t)(end - q->n_taken);
	if (n == 0)
		return;
	for (; q->n_taken != end; q->n_taken++) {
		struct memif_slot *slot = &q->in->slots[q->n_taken % MEMIF_SLOTS];
		const uint8_t *frame = memif_in_frame(q, q->n_taken);
		if (is_forwarded(r, frame, slot->length)) {
			r->n_received++;
			if (r->verifier != NULL)
				verifier_on_frame(r->verifier, frame, slot->length);
			else if (--r->until_sample == 0)
				sample(r, frame, now);
		} else {
			answer_arp(q, frame, slot->length);
		}
		slot->length = MEMIF_FRAME_BYTES;
	}
	atomic_store_explicit(&q->in->head, (uint16_t)(q->n_taken + MEMIF_SLOTS), memory_order_release);
}

static uint64_t look_at_clock(struct run *r)
{
	const uint64_t now = ticks_now();
	if (now - r->looked > r->away)
		r->away = now - r->looked;
	r->looked = now;
	return now;
}

struct window {
	double pps; // forwarded
	uint64_t away; // this thread, at most
	uint64_t waited_ns; // the mux's workers: what they had waited when it ended
	uint32_t n_samples; // when it ended
	bool is_calm;
};

static void run_window(struct run *r, struct window *ret_window)
{
	struct memif_client *memif = r->w->memif;
	const uint64_t n_before = r->n_received;
	const uint64_t begun = r->looked = ticks_now(); // what was between the windows is no absence
	r->away = 0;
	while ((double)(r->looked - begun) < WIRE_WINDOW_US * r->w->tsc_per_us)
		for (uint32_t k = 0; k < memif->n_queues; k++) {
			send(r, &memif->queues[k], look_at_clock(r));
			receive(r, &memif->queues[k], r->looked);
		}
	*ret_window = (struct window){
		.pps = (double)(r->n_received - n_before) * 1e6 * r->w->tsc_per_us / (double)(r->looked - begun),
		.away = r->away,
		.waited_ns = waits_read_ns(r->w->waits),
		.n_samples = r->w->all.n,
		.is_calm = true,
	};
}

static bool is_disturbed(const struct wire *w, const struct window *window, const struct window *before)
{
	return window->waited_ns != before->waited_ns || (double)window->away > WIRE_AWAY_US * w->tsc_per_us;
}

static void disturb(struct window *windows, uint32_t n, uint32_t first, uint32_t end)
{
	for (uint32_t i = first; i < end && i < n; i++)
		windows[i].is_calm = false;
}

// A wait of a worker is known when it is over, and may have begun some windows before.
static void find_disturbances(const struct wire *w, struct window *windows, uint32_t n)
{
	disturb(windows, n, 0, 1);
	for (uint32_t i = 1; i < n; i++) {
		const uint64_t waited_us = (windows[i].waited_ns - windows[i - 1].waited_ns) / 1000;
		const uint32_t n_before = (uint32_t)(waited_us / WIRE_WINDOW_US) + 1;
		if (is_disturbed(w, &windows[i], &windows[i - 1]))
			disturb(windows, n, i < n_before ? 0 : i - n_before, i + 2);
	}
}

// ---- figures ----

static int compare_doubles(const void *a, const void *b)
{
	const double x = *(const double *)a;
	const double y = *(const double *)b;
	return (x > y) - (x < y);
}

static int compare_samples(const void *a, const void *b)
{
	const uint32_t x = *(const uint32_t *)a;
	const uint32_t y = *(const uint32_t *)b;
	return (x > y) - (x < y);
}

static double quantile_us(const struct wire_samples *s, double q)
{
	return s->n == 0 ? 0 : s->ns[(uint32_t)((s->n - 1) * q)] / 1000.0;
}

static struct wire_latencies latencies_of(struct wire_samples *s)
{
	qsort(s->ns, s->n, sizeof *s->ns, compare_samples);
	return (struct wire_latencies){ .n = s->n,
		                            .p50_us = quantile_us(s, 0.5),
		                            .p90_us = quantile_us(s, 0.9),
		                            .p99_us = quantile_us(s, 0.99),
		                            .p999_us = quantile_us(s, 0.999),
		                            .max_us = quantile_us(s, 1) };
}

static void take_calm(struct wire *w, const struct window *windows, uint32_t n, struct wire_figures *f)
{
	double *rates = memory_array(n, sizeof *rates);
	uint32_t n_calm = 0;
	CHECK(rates != NULL);
	w->calm.n = 0;
	for (uint32_t i = 1; i < n; i++) {
		if (!windows[i].is_calm)
			continue;
		const uint32_t first = windows[i - 1].n_samples;
		const uint32_t n_samples = windows[i].n_samples - first;
		memcpy(w->calm.ns + w->calm.n, w->all.ns + first, n_samples * sizeof *w->calm.ns);
		w->calm.n += n_samples;
		rates[n_calm++] = windows[i].pps;
	}
	qsort(rates, n_calm, sizeof *rates, compare_doubles);
	f->calm_share = (double)n_calm / n;
	f->calm_pps = n_calm == 0 ? 0 : rates[n_calm / 2];
	memory_free(rates);
}

void wire_run(struct wire *w, const struct wire_load *load, struct wire_figures *ret_figures)
{
	const uint32_t n = load->ms * 1000 / WIRE_WINDOW_US;
	struct window *windows = memory_array(n, sizeof *windows);
	struct run r = { .w = w, .verifier = load->verifier, .begun = ticks_now(), .until_sample = WIRE_SAMPLE };
	CHECK(windows != NULL);
	for (uint32_t k = 0; k < w->memif->n_queues; k++)
		receive(&r, &w->memif->queues[k], r.begun); // the rest of the run before
	r.n_received = 0;
	r.most_in_flight = load->is_windowed ? WIRE_IN_FLIGHT * w->memif->n_queues : INT64_MAX;
	w->all.n = 0;
	r.tsc_per_packet = load->pps == 0 ? 0 : w->tsc_per_us * 1e6 / load->pps;
	for (uint32_t i = 0; i < n; i++) {
		if (i < 2 || is_disturbed(w, &windows[i - 1], &windows[i - 2])) {
			r.paced = ticks_now();
			r.n_paced = 0;
		}
		run_window(&r, &windows[i]);
	}
	*ret_figures = (struct wire_figures){
		.pps = (double)r.n_received * 1e6 * w->tsc_per_us / (double)(r.looked - r.begun),
		.n_sent = r.n_sent,
		.n_forwarded = r.n_received,
	};
	find_disturbances(w, windows, n);
	take_calm(w, windows, n, ret_figures);
	ret_figures->calm = latencies_of(&w->calm);
	ret_figures->all = latencies_of(&w->all);
	memory_free(windows);
}
