// Three networks share one prefix while they, their VMs, VIPs, routes and hosts change at random.
//
// The test uses the cores of the ownership test with a model of its own. The model knows only private addresses, so the
// choice of blocks cannot mislead it. One packet in five is forged: it has a hidden DIP or somebody else's source. No
// packet may pass from one network to another except through a public VIP, and no VM may see a hidden DIP. Each allowed
// connection must work, unless it depends on a host that is cut off. A VM with an allocated address must inherit
// nothing from a deleted one.
//
// `tests/run networks` takes 1,000,000 steps. The model has no outside addresses and no `walls.open`.
#include <stdarg.h>

#include "tests/property/ownership/networks/trial.h"
#include "tests/support/suite.h"

#define FIXED_STEPS 4000

void trial_fail(struct trial *t, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	if (t->violation[0] == '\0')
		vsnprintf(t->violation, sizeof t->violation, format, args);
	va_end(args);
}

int trial_pick_bit(struct trial *t, unsigned set)
{
	for (int n = trial_pick(t, set == 0 ? 1 : __builtin_popcount(set)); n > 0; n--)
		set &= set - 1;
	return set == 0 ? NONE : __builtin_ctz(set);
}

// Takes the sequence's step, or draws one that is possible.
static void take_next_step(struct trial *t, struct sequence *q, struct random *random)
{
	struct step *s = &q->steps[t->step_idx];
	if (t->step_idx < q->n_steps) {
		if (s->kind != NONE && !step_take(t, s))
			s->kind = NONE;
		return;
	}
	do
		*s = step_draw(random);
	while (!step_take(t, s));
}

static bool play(struct sequence *q, uint16_t n_steps, void *coverage, FILE *log)
{
	const enum site_kind kind = has_bit(q->seed, 2) ? SITE_LOCATORS : SITE_NETWORKS;
	struct trial t = { .site = site_create(q->seed, has_bit(q->seed, 0), kind), .coverage = coverage };
	struct random random = random_make(q->seed, 0);
	model_init(&t.model);
	steps_begin(&t);
	for (t.log = log; t.step_idx < n_steps && t.violation[0] == '\0'; t.step_idx++) {
		const struct step *s = &q->steps[t.step_idx];
		take_next_step(&t, q, &random);
		if (s->is_batched)
			continue;
		if (s->is_snapshot)
			site_resubscribe(t.site);
		steps_settle(&t, 1);
		t.random = random_make(s->seed, 1);
		traffic_check(&t);
		link_check(&t);
	}
	q->n_steps = t.step_idx;
	if (log != NULL)
		fprintf(log, "second %u: VIOLATION with seed %u: %s\n", t.model.now_s, q->seed, t.violation);
	t.coverage->located += t.site->n_located;
	t.coverage->stale += t.site->n_stale;
	site_destroy(t.site);
	return t.violation[0] == '\0';
}

// Its seed is fixed, so that no count is 0 by chance.
START_TEST(every_kind_of_step_and_packet_occurs_without_a_violation)
{
	struct coverage c = { 0 };
	sequences_run(play, 1, FIXED_STEPS, &c);
	for (int i = 0; i < N_STEP_KINDS; i++)
		ck_assert_msg(c.steps[i] > 0, "no step \"%s\"", step_name(i));
	for (int path = 0; path < PATH_FORGED; path++) {
		ck_assert_msg(c.promises[path] > 0, "no promise on path %d", path);
		for (int i = 0; i < 2 * N_OUTCOMES; i++)
			ck_assert_msg(c.packets[i % 2][path][i / 2] > 0, "no packet with is_ip6 %d, path %d, outcome %d", i % 2,
			              path, i / 2);
	}
	ck_assert(c.packets[false][PATH_FORGED][NEW_BLOCKED] > 0 && c.packets[true][PATH_FORGED][NEW_BLOCKED] > 0);
	ck_assert(c.located > 0 && c.stale > 0);
	ck_assert(c.reused_blocks > 0 && c.outlived_networks > 0);
	ck_assert(c.former_addresses[false] > 0 && c.former_addresses[true] > 0 && c.routed_vip_clients > 0);
	ck_assert(c.icmp[SITE_ECHO] > 0 && c.icmp[SITE_ERROR] > 0 && c.neighbor_answers > 0 && c.leases > 0 && c.vrrp > 0);
}
END_TEST

START_TEST(no_packet_crosses_networks_and_no_allowed_connection_fails)
{
	struct coverage c = { 0 };
	sequences_run_random(play, &c);
}
END_TEST

SUITE_MAIN("networks", every_kind_of_step_and_packet_occurs_without_a_violation,
           no_packet_crosses_networks_and_no_allowed_connection_fails)
