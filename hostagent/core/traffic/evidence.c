#include "hostagent/core/traffic/evidence.h"

#define SECOND_US 1000000ull

static uint64_t client_bit(const struct failed_attempt *attempt)
{
	return 1ull << (attempt->client_hash >> 58);
}

static void tally(struct failure_tally *t, const struct failed_attempt *attempt)
{
	t->n[attempt->outcome] += t->n[attempt->outcome] < UINT32_MAX / TRAFFIC_OUTCOMES;
	t->clients |= client_bit(attempt);
	t->hits_served_client = t->hits_served_client || attempt->is_of_served_client;
}

void evidence_on_failed(struct evidence *e, const struct failed_attempt *attempt, struct mono_time now)
{
	if (attempt->credibility <= CREDIBLE_HARDLY) {
		e->period.n_doubtful++;
		e->period.doubtful_clients |= client_bit(attempt);
	} else {
		e->period.n_credible++;
	}
	if (attempt->credibility == CREDIBLE_NOT)
		return;
	if (e->failed_at.us == 0)
		e->first_tried_at = attempt->begun;
	e->failed_at = now;
	if (attempt->credibility == CREDIBLE_SURELY)
		tally(&e->period.sure, attempt);
	if (!mono_is_before(attempt->begun, e->served_at))
		tally(&e->streak, attempt);
}

// Pending handshakes show a flood's size as soon as its first attempts time out.
static bool is_flooded(const struct evidence_period *p, uint64_t n_pending)
{
	return p->n_doubtful > p->n_credible &&
	       (p->n_doubtful + n_pending > EVIDENCE_FLOOD_ATTEMPTS ||
	        (uint32_t)__builtin_popcountll(p->doubtful_clients) > EVIDENCE_FLOOD_CLIENTS);
}

static struct traffic_failure sum_up(const struct evidence *e, const struct failure_tally *t, struct mono_time now)
{
	struct traffic_failure f = { .cause = TRAFFIC_REFUSED,
		                         .n_served = t->n[TRAFFIC_COMPLETED],
		                         .age_s = (uint32_t)(mono_elapsed_us(e->failed_at, now) / SECOND_US),
		                         .hits_served_client = t->hits_served_client,
		                         .has_ever_served = e->has_served };
	for (uint32_t outcome = TRAFFIC_REFUSED; outcome < TRAFFIC_OUTCOMES; outcome++) {
		f.n_failed += t->n[outcome];
		if (t->n[outcome] > t->n[f.cause])
			f.cause = outcome;
	}
	return f;
}

// How long after a success a streak counts. A VM's firewall may well keep strangers out, so they must wait for longer, the fewer they are.
static uint32_t patience_s(const struct failure_tally *streak)
{
	if (streak->hits_served_client)
		return 1;
	return __builtin_popcountll(streak->clients) > 2 ? 10 : TRAFFIC_FAILURE_S;
}

static void move_on(struct evidence *e, uint64_t n_pending, struct mono_time now)
{
	if (is_flooded(&e->period, n_pending))
		e->flood_end = mono_add_us(now, EVIDENCE_FLOOD_S * SECOND_US);
	if (mono_is_before(now, e->flood_end))
		e->streak = e->last_period = e->period.sure = (struct failure_tally){ 0 };
	if (mono_elapsed_us(e->failed_at, now) >= TRAFFIC_FAILURE_S * SECOND_US)
		e->streak = (struct failure_tally){ 0 };
	if (mono_is_before(now, e->period.end))
		return;
	e->last_period = e->period.sure;
	e->period = (struct evidence_period){ .end = mono_add_us(now, EVIDENCE_PERIOD_S * SECOND_US - SECOND_US / 2) };
}

bool evidence_judge(struct evidence *e, uint64_t n_pending, struct mono_time now, struct traffic_failure *ret_failure)
{
	move_on(e, n_pending, now);
	const uint64_t unserved_s = mono_elapsed_us(e->served_at, now) / SECOND_US;
	*ret_failure = sum_up(e, &e->streak, now);
	if (ret_failure->n_failed > 0 && (!e->has_served || unserved_s >= patience_s(&e->streak)))
		return true;
	const struct traffic_failure share = sum_up(e, &e->last_period, now);
	if (share.age_s < 2 && share.n_served > 0 && share.n_failed >= EVIDENCE_SHARE_FAILURES &&
	    3ull * share.n_failed >= share.n_served) {
		*ret_failure = share;
		return true;
	}
	ret_failure->is_early = true;
	return ret_failure->n_failed >= DIP_SAMPLE_FAILURES && unserved_s > 0;
}

// If the DIP has never served a client, the time is rounded up, so that it covers the clients that came with the first.
void evidence_sample(const struct evidence *e, struct mono_time now, struct dip_sample *sample)
{
	const struct traffic_failure f = sum_up(e, &e->streak, now);
	if (f.n_failed == 0)
		return;
	sample->n_failed = f.n_failed;
	sample->age_s = f.age_s;
	if (e->has_served)
		sample->unserved_s = (uint32_t)(mono_elapsed_us(e->served_at, now) / SECOND_US);
	else
		sample->unserved_s = (uint32_t)(mono_elapsed_us(e->first_tried_at, now) / SECOND_US) + 2;
}
