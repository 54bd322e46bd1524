#include "hostagent/core/health/evidence.h"

#define SECOND_US 1000000ull
#define REFUSAL_SPACING_US 900000u // Linux sends each address about one ICMP error a second

static uint64_t client_bit(const struct failed_attempt *attempt)
{
	return 1ull << (attempt->client_hash >> 58);
}

static uint32_t seconds_between(struct mono_time from, struct mono_time to)
{
	return (uint32_t)(mono_elapsed_us(from, to) / SECOND_US);
}

static void tally(struct failure_tally *t, const struct failed_attempt *attempt, bool was_just_served)
{
	const uint16_t tag = client_tag(attempt->client_hash);
	t->n[attempt->outcome] += t->n[attempt->outcome] < UINT32_MAX / TRAFFIC_OUTCOMES;
	t->has_relapse |= was_just_served && client_set_has(&t->clients, tag);
	t->has_sure_failure |= attempt->credibility == CREDIBLE_SURELY;
	const uint32_t keep_s = attempt->is_datagram ? EVIDENCE_SENDER_S : TRAFFIC_FAILURE_S;
	client_set_add(&t->clients, tag, (uint32_t)(attempt->begun.us / SECOND_US), keep_s);
	t->hits_served_client = t->hits_served_client || attempt->is_of_served_client;
}

// Bans hit one client at a time, while an outage hits all active ones together.
static void note_lost_client(struct failure_tally *streak, const struct failed_attempt *attempt)
{
	if (streak->lost_client_at.us != 0 && seconds_between(streak->lost_client_at, attempt->begun) < EVIDENCE_TOGETHER_S)
		streak->has_joint_failure = true;
	streak->lost_client_at = attempt->begun;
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
	const bool was_just_served = served_clients_on_failed(&e->served, client_tag(attempt->client_hash),
	                                                      (uint32_t)(attempt->begun.us / SECOND_US));
	if (attempt->credibility == CREDIBLE_SURELY)
		tally(&e->period.sure, attempt, was_just_served);
	if (mono_is_before(attempt->begun, e->served_at))
		return;
	if (e->streak.clients.n == 0)
		e->streak_first = attempt->begun;
	e->streak_last = attempt->begun;
	if (was_just_served)
		note_lost_client(&e->streak, attempt);
	tally(&e->streak, attempt, false);
}

bool evidence_wants_refusal(const struct evidence *e, uint64_t client_hash, struct mono_time now)
{
	if (mono_elapsed_us(e->failed_at, now) >= REFUSAL_SPACING_US)
		return true;
	return e->streak.clients.n <= CLIENTS_FEW && !client_set_has(&e->streak.clients, client_tag(client_hash));
}

void evidence_on_client_served(struct evidence *e, struct client client, struct mono_time now)
{
	served_clients_note(&e->served, client, (uint32_t)(now.us / SECOND_US));
}

void evidence_on_open_flow(struct evidence *e, struct client client, uint32_t idle_s)
{
	if (idle_s < e->other_flow_s && client_counts_after(client, idle_s) &&
	    !client_set_has(&e->streak.clients, client.tag))
		e->other_flow_s = idle_s;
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

// Returns how long after a success a streak counts. A VM's firewall may well keep unknown clients out, so the fewer
// they are, the longer the wait.
static uint32_t patience_s(const struct failure_tally *streak)
{
	if (streak->hits_served_client)
		return 1;
	return streak->clients.n > 2 ? 10 : TRAFFIC_FAILURE_S;
}

static void move_on(struct evidence *e, uint64_t n_pending, struct mono_time now)
{
	if (is_flooded(&e->period, n_pending))
		e->flood_end = mono_add_us(now, EVIDENCE_FLOOD_S * SECOND_US);
	if (mono_is_before(now, e->flood_end))
		e->streak = e->last_period = e->period.sure = (struct failure_tally){};
	if (mono_elapsed_us(e->failed_at, now) >= TRAFFIC_FAILURE_S * SECOND_US)
		e->streak = (struct failure_tally){};
	if (mono_is_before(now, e->period.end))
		return;
	e->last_period = e->period.sure;
	e->period = (struct evidence_period){ .end = mono_add_us(now, EVIDENCE_PERIOD_S * SECOND_US - SECOND_US / 2) };
}

static bool find_failure(const struct evidence *e, struct mono_time now, struct traffic_failure *ret_failure)
{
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

// A real client retransmits its SYN if the way back is broken, and a forger mostly does not.
static bool may_be_ban(const struct failure_tally *t, enum traffic_outcome cause)
{
	if (t->clients.n > CLIENTS_FEW || t->has_relapse || t->has_joint_failure)
		return false;
	if (cause == TRAFFIC_INCOMPLETE)
		return !t->has_sure_failure;
	return cause == TRAFFIC_REFUSED || cause == TRAFFIC_UNANSWERED;
}

bool evidence_evaluate(struct evidence *e, uint64_t n_pending, struct mono_time now, struct dip_failure *ret_failure)
{
	struct traffic_failure report;
	move_on(e, n_pending, now);
	if (!find_failure(e, now, &report)) {
		e->wants_flows = false;
		return false;
	}
	const struct failure_tally *t = report.n_served > 0 ? &e->last_period : &e->streak;
	*ret_failure = (struct dip_failure){
		.report = report,
		.may_be_ban = may_be_ban(t, report.cause),
		.n_clients = t->clients.n,
		.span_s = seconds_between(e->streak_first, e->streak_last),
		.unserved_s = seconds_between(e->served_at, now),
		.other_served_s = served_clients_age_s(&e->served, &t->clients, (uint32_t)(now.us / SECOND_US)),
		.other_flow_s = e->wants_flows ? e->other_flow_s : 0, // the benefit of the doubt, until all flows are seen
	};
	e->wants_flows = ret_failure->may_be_ban && report.n_served == 0;
	e->other_flow_s = CLIENTS_NEVER;
	return true;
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
