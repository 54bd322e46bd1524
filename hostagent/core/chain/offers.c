#include "hostagent/core/chain/offers.h"

#include "common/base/hash.h"

#define WINDOW 32 // connections, over which the duration and the failures are averaged
#define LEAST_ENDED 4 // connections, before which their duration says nothing
#define SECOND_US 1000000u

constexpr float SLOWER_FACTOR = 1.75f; // beyond the chance differences between equal backends
constexpr uint32_t QUEUE_FACTOR = 2; // of the usual duration
constexpr uint64_t QUEUE_LONGEST_US = 30 * SECOND_US;
constexpr uint32_t OWED_MAX = 64;
constexpr uint32_t MARGIN = 32; // a detour is not worth less than this part of the load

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
static void add_to_sums(struct backend_load *load, float open_us, float n_begun, float n_ended, float n_failed)
{
	load->open_us += open_us;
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

static bool has_queue(const struct backend_load *load)
{
	return load->usual_us > 0 && backend_load_duration_us(load) / QUEUE_FACTOR > load->usual_us;
}

// Passing connections on soon ends a queue. If the connections stay long, the requests themselves have changed.
static void update_usual_duration(struct backend_load *load, struct mono_time now)
{
	const uint32_t us = backend_load_duration_us(load);
	if (2 * (load->n_begun + load->n_ended) < 3 * WINDOW)
		return;
	if (load->usual_us == 0 || mono_elapsed_us(load->unqueued, now) >= QUEUE_LONGEST_US)
		load->usual_us = us + us / 4; // it only falls, and the latest connections may have been short by chance
	else if (us < load->usual_us) // in steps, so that a few short connections do not set it
		load->usual_us -= (load->usual_us - us) / (2 * WINDOW);
	if (!has_queue(load))
		load->unqueued = now;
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
	const uint64_t elapsed_us = mono_elapsed_us(load->updated, now);
	const uint32_t n_before = load->n_connections;
	load->n_connections = (uint32_t)counts->open + n_pending;
	// A long gap between arrivals leaves few connections, so weighting that number by it would make the durations too
	// short. The number before the gap has no such bias, but says little about a long pause.
	const float open_us = (float)(elapsed_us < SECOND_US ? n_before : load->n_connections) * (float)elapsed_us;
	const uint32_t all_ended = (uint32_t)counts->begun - load->n_connections;
	const uint32_t all_failed = count_failed(counts);
	if (load->updated.us != 0)
		add_to_sums(load, open_us, growth(load->all_begun, (uint32_t)counts->begun), growth(load->all_ended, all_ended),
		            growth(load->all_failed, all_failed));
	load->updated = now;
	load->all_begun = (uint32_t)counts->begun;
	load->all_ended = all_ended;
	load->all_failed = all_failed;
	if (elapsed_us > 0)
		update_usual_duration(load, now);
	update_completion_rate(load, (uint32_t)counts->outcomes[TRAFFIC_COMPLETED], now);
	load->is_flooded = n_pending > OFFERS_FLOOD_HANDSHAKES + load->completed_per_s;
}

void backend_load_skip_refusal(struct backend_load *load, bool had_begun)
{
	load->all_begun += !had_begun;
	load->all_ended++;
	load->all_failed++;
}

uint32_t backend_load_duration_us(const struct backend_load *load)
{
	const float us = load->n_ended > 1 ? load->open_us / load->n_ended : load->open_us;
	return us < (float)INT32_MAX ? (uint32_t)us : INT32_MAX;
}

bool backend_load_follow(struct backend_load *load, uint64_t generation)
{
	if (load->generation == generation)
		return false;
	load->generation = generation;
	load->peers = load->slow_peers = load->slower_peers = 0;
	return true;
}

// Returns true if the backend may have few connections only because it fails them. It then refuses many, or ends nearly
// all of them sooner than its peers do. A single slow peer may just be overloaded, so it proves less.
static bool may_fail_quickly(const struct backend_load *load)
{
	const int n_peers = __builtin_popcountll(load->peers);
	if (load->n_failed >= 2 && 4 * load->n_failed > load->n_ended)
		return true;
	if (load->n_ended < LEAST_ENDED || 4 * load->n_ended < 3 * load->n_begun) // it is filling up
		return false;
	const bool is_outlier = 2 * __builtin_popcountll(load->slow_peers) > n_peers ||
	                        (n_peers > 1 && 4 * __builtin_popcountll(load->slower_peers) >= 3 * n_peers);
	return is_outlier && backend_load_duration_us(load) < (n_peers > 1 ? OFFERS_QUICK_US : OFFERS_INSTANT_US);
}

// ---- The loads of other backends ----

// Returns true if `a` has fewer connections for its weight than `b`. A missing backend is the heaviest.
static bool is_lighter(struct peer_load a, struct peer_load b)
{
	if (addr_ref_is_none(a.dip) || addr_ref_is_none(b.dip))
		return !addr_ref_is_none(a.dip);
	return (uint64_t)a.n_connections * b.weight < (uint64_t)b.n_connections * a.weight;
}

static bool is_worth_passing(struct peer_load to, struct peer_load from)
{
	from.n_connections -= from.n_connections / MARGIN;
	return to.n_connections < OFFERS_HEAVIEST && is_lighter(to, from);
}

void offers_remember(struct backend_load *load, struct peer_load peer)
{
	struct peer_load *heaviest = load->lightest;
	for (struct peer_load *p = load->lightest; p < load->lightest + OFFERS_REMEMBERED; p++) {
		if (addr_ref_equal(p->dip, peer.dip))
			*p = (struct peer_load){};
		if (is_lighter(*heaviest, *p))
			heaviest = p;
	}
	if (peer.n_connections != OFFERS_NO_ROOM && !is_lighter(*heaviest, peer))
		*heaviest = peer;
}

struct peer_load offers_find_lightest(const struct backend_load *owner, struct addr_ref except)
{
	struct peer_load lightest = {};
	for (const struct peer_load *p = owner->lightest; p < owner->lightest + OFFERS_REMEMBERED; p++)
		if (!addr_ref_equal(p->dip, except) && is_lighter(*p, lightest))
			lightest = *p;
	return lightest;
}

// ---- The owner ----

static void scale_threshold(struct backend_load *owner, float factor)
{
	owner->threshold = (owner->threshold > 1 ? owner->threshold : 1) * factor;
}

// A backend needs some connections to find out that it may be failing. It then passes on as many of its own.
static bool must_repay(const struct backend_load *owner)
{
	return owner->n_owed > 0 && may_fail_quickly(owner);
}

bool offers_is_busy(struct backend_load *owner, struct mono_time now)
{
	const bool is_free = mono_elapsed_us(owner->offered, now) >= OFFERS_FREE_US;
	const bool is_loaded = owner->n_connections > 0 && (is_free || (float)owner->n_connections >= owner->threshold);
	if (!is_loaded && !must_repay(owner)) {
		scale_threshold(owner, 0.99f);
		return false;
	}
	owner->offered = now;
	return true;
}

struct offer offers_make(const struct backend_load *owner)
{
	return (struct offer){ .owner.n_connections = must_repay(owner) ? OFFERS_HEAVIEST : owner->n_connections,
		                   .duration_us = backend_load_duration_us(owner),
		                   .has_queue = has_queue(owner) };
}

struct addr_ref offers_choose(const struct backend_load *owner, struct peer_load own, struct offer_answer last,
                              uint32_t n_asked)
{
	const struct peer_load other = offers_find_lightest(owner, last.candidate.dip);
	if (n_asked < OFFERS_ASKS && is_worth_passing(other, last.is_taken ? last.candidate : own))
		return other.dip;
	return last.is_taken ? last.candidate.dip : ADDR_REF_NONE;
}

void offers_on_outcome(struct backend_load *owner, bool is_passed)
{
	owner->n_owed -= is_passed && owner->n_owed > 0;
	if (is_passed)
		scale_threshold(owner, 0.97f);
	else if (owner->threshold <= (float)owner->n_connections) // a burst of answers must not raise it without bound
		scale_threshold(owner, 1.1f);
}

// ---- The candidate ----

static void note_peer(struct backend_load *load, const struct offer *offer)
{
	const uint64_t bit = 1ull << offer->peer % 64;
	const uint32_t own_us = backend_load_duration_us(load);
	load->peers |= bit;
	load->slow_peers &= ~bit;
	load->slower_peers &= ~bit;
	const bool is_explained = offer->has_queue && own_us >= OFFERS_INSTANT_US;
	if (!is_explained && offer->duration_us / OFFERS_QUICK_FACTOR > own_us)
		load->slow_peers |= bit;
	if (!is_explained && (float)offer->duration_us > SLOWER_FACTOR * (float)own_us)
		load->slower_peers |= bit;
	offers_remember(load, offer->owner);
}

struct offer_answer offers_answer(struct backend_load *candidate, struct addr_ref dip, uint32_t weight,
                                  const struct offer *offer)
{
	note_peer(candidate, offer);
	const bool is_unsafe = candidate->is_flooded || may_fail_quickly(candidate);
	const struct peer_load own = { dip, is_unsafe ? OFFERS_HEAVIEST : candidate->n_connections, weight };
	return (struct offer_answer){ own, is_worth_passing(own, offer->owner) };
}

void offers_on_taken(struct backend_load *candidate)
{
	candidate->n_owed += candidate->n_owed < OWED_MAX;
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
