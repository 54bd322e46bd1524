#include "hostagent/core/chain/offers.h"

#include "common/base/hash.h"

#define WINDOW 32 // connections, over which the duration and the failures are averaged
#define LEAST_ENDED 4 // connections, before which their duration says nothing
#define SECOND_US 1000000u

// ---- A backend's load ----

// Counts may restart, and flows of an earlier process are open without having begun.
static float growth(uint32_t before, uint32_t now)
{
	return (int32_t)(now - before) > 0 ? (float)(now - before) : 0;
}

// A handshake that the client leaves unfinished is no failure of the backend.
static uint32_t count_failed(const struct traffic_counts *c)
{
	return (uint32_t)(c->outcomes[TRAFFIC_REFUSED] + c->outcomes[TRAFFIC_UNANSWERED] + c->outcomes[TRAFFIC_WALLED] +
	                  c->outcomes[TRAFFIC_LIMITED]);
}

// By Little's law, the mean duration is the integral of the open connections, divided by those that have ended.
static void add_to_sums(struct backend_load *load, uint64_t elapsed_us, float n_begun, float n_ended, float n_failed)
{
	load->open_us += (float)load->n_connections * (float)elapsed_us;
	load->n_begun += n_begun;
	load->n_ended += n_ended;
	load->n_failed += n_failed;
	const float most = load->n_begun > load->n_ended ? load->n_begun : load->n_ended;
	if (most <= WINDOW)
		return;
	load->open_us *= WINDOW / most;
	load->n_begun *= WINDOW / most;
	load->n_ended *= WINDOW / most;
	load->n_failed *= WINDOW / most;
}

static void update_completion_rate(struct backend_load *load, uint32_t all_completed, struct mono_time now)
{
	const uint64_t elapsed_us = mono_elapsed_us(load->second, now);
	if (elapsed_us < SECOND_US)
		return;
	load->completed_per_s = (uint32_t)(growth(load->all_completed, all_completed) * SECOND_US / (float)elapsed_us);
	load->all_completed = all_completed;
	load->second = now;
}

void backend_load_update(struct backend_load *load, const struct traffic_counts *counts, uint32_t n_pending,
                         struct mono_time now)
{
	load->n_connections = (uint32_t)counts->open + n_pending;
	const uint32_t all_ended = (uint32_t)counts->begun - load->n_connections;
	const uint32_t all_failed = count_failed(counts);
	if (load->updated.us != 0)
		add_to_sums(load, mono_elapsed_us(load->updated, now), growth(load->all_begun, (uint32_t)counts->begun),
		            growth(load->all_ended, all_ended), growth(load->all_failed, all_failed));
	load->updated = now;
	load->all_begun = (uint32_t)counts->begun;
	load->all_ended = all_ended;
	load->all_failed = all_failed;
	update_completion_rate(load, (uint32_t)counts->outcomes[TRAFFIC_COMPLETED], now);
	load->is_flooded = n_pending > OFFERS_FLOOD_HANDSHAKES + load->completed_per_s;
}

uint32_t backend_load_duration_us(const struct backend_load *load)
{
	const float us = load->n_ended > 1 ? load->open_us / load->n_ended : load->open_us;
	return us < (float)INT32_MAX ? (uint32_t)us : INT32_MAX;
}

// ---- The owner ----

static void scale_threshold(struct backend_load *owner, float factor)
{
	owner->threshold = (owner->threshold > 1 ? owner->threshold : 1) * factor;
}

bool offers_is_busy(struct backend_load *owner)
{
	if (owner->n_connections > 0 && (float)owner->n_connections >= owner->threshold)
		return true;
	scale_threshold(owner, 0.99f);
	return false;
}

void offers_on_answer(struct backend_load *owner, bool is_taken)
{
	if (is_taken)
		scale_threshold(owner, 0.97f);
	else if (owner->threshold <= (float)owner->n_connections) // a burst of answers must not raise it without bound
		scale_threshold(owner, 1.1f);
}

// ---- The candidate ----

static void note_peer(struct backend_load *load, const struct offer *offer)
{
	const uint64_t bit = 1ull << offer->peer % 64;
	if (load->generation != offer->generation)
		load->peers = load->slow_peers = 0;
	load->generation = offer->generation;
	load->peers |= bit;
	load->slow_peers &= ~bit;
	if (offer->duration_us / OFFERS_QUICK_FACTOR > backend_load_duration_us(load))
		load->slow_peers |= bit;
}

// Returns true if the backend may have few connections only because it fails them. It then refuses many, or ends nearly
// all of them far sooner than most of its peers do. A single slow peer may just be overloaded, so it proves less.
static bool may_fail_quickly(const struct backend_load *load)
{
	const int n_peers = __builtin_popcountll(load->peers);
	if (load->n_failed >= 2 && 4 * load->n_failed > load->n_ended)
		return true;
	if (load->n_ended < LEAST_ENDED || 4 * load->n_ended < 3 * load->n_begun) // it is filling up
		return false;
	if (2 * __builtin_popcountll(load->slow_peers) <= n_peers)
		return false;
	return backend_load_duration_us(load) < (n_peers > 1 ? OFFERS_QUICK_US : OFFERS_INSTANT_US);
}

bool offers_accept(struct backend_load *candidate, uint32_t weight, const struct offer *offer)
{
	note_peer(candidate, offer);
	if (candidate->is_flooded || may_fail_quickly(candidate))
		return false;
	return (uint64_t)candidate->n_connections * offer->weight < (uint64_t)offer->n_connections * weight;
}

// ---- Candidates that do not answer ----

static uint32_t place_of(struct addr_ref dip)
{
	return hash_mix64(dip.value) % OFFERS_CANDIDATES;
}

bool offers_are_paused(const struct silent_candidates *s, struct addr_ref dip, struct mono_time now)
{
	const uint64_t silent_us = mono_elapsed_us(s->items[place_of(dip)].since, now);
	return addr_ref_equal(s->items[place_of(dip)].dip, dip) && silent_us >= OFFERS_ANSWER_US &&
	       silent_us < OFFERS_PAUSE_US;
}

void offers_on_sent(struct silent_candidates *s, struct addr_ref dip, struct mono_time now)
{
	const uint32_t at = place_of(dip);
	if (!addr_ref_is_none(s->items[at].dip) && mono_elapsed_us(s->items[at].since, now) < OFFERS_PAUSE_US)
		return;
	s->items[at].dip = dip;
	s->items[at].since = now;
}

void offers_on_heard(struct silent_candidates *s, struct addr_ref dip)
{
	if (addr_ref_equal(s->items[place_of(dip)].dip, dip))
		s->items[place_of(dip)].dip = ADDR_REF_NONE;
}
