// VMs, VIPs, rules and hosts change at random, and packets obey the present owners and rules.
//
// The test runs the real cores of the managers, one mux and three agents, with two tenants, five DIPs and three VIPs. A
// naive model checks the packets after each random step. No packet may pass against the present owners, rules and
// default firewalls, and each allowed connection of a reachable VM must work.
//
// On a violation, the test removes the steps that do not matter, and prints the rest with the seed. `tests/run
// ownership` takes 1,000,000 steps, or `ANANTA_MODEL_STEPS`.
//
// The test stands in for Raft, the failure detectors and libvirt's hook. It has no ICMP, fragments, VMs with several
// DIPs, or crashes in the second after a move. It does not check what a revoked host delivers to its own VMs.
#include <stdarg.h>

#include "tests/property/ownership/trial.h"
#include "tests/support/suite.h"

#define FIXED_STEPS 3000

void trial_fail(struct trial *t, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	if (t->violation[0] == '\0')
		vsnprintf(t->violation, sizeof t->violation, format, args);
	va_end(args);
}

static bool play(struct sequence *q, uint16_t n_steps, void *counts, FILE *log)
{
	const enum site_kind kind = has_bit(q->seed, 1) ? SITE_ROUTES_FOLLOW : SITE_ROUTES_STAY;
	struct coverage *coverage = counts;
	struct trial t = { .site = site_create(q->seed, has_bit(q->seed, 0), kind), .coverage = coverage };
	struct random random = random_make(q->seed, 0);
	model_init(&t.model);
	steps_begin(&t);
	t.log = log;
	if (log != NULL)
		fprintf(log, "seed %u, routes %s:\n", q->seed,
		        t.site->network_follows ? "follow the VMs" : "stay with the first host");
	for (; t.step_idx < n_steps && t.violation[0] == '\0'; t.step_idx++) {
		struct step *s = &q->steps[t.step_idx];
		if (t.step_idx >= q->n_steps) {
			do
				*s = step_draw(&random);
			while (!step_take(&t, s));
		} else if (s->kind != NONE && !step_take(&t, s)) {
			s->kind = NONE;
		}
		if (s->is_batched)
			continue;
		coverage->batches[s->is_snapshot] += t.step_idx > 0 && s[-1].is_batched;
		if (s->is_snapshot)
			site_resubscribe(t.site);
		steps_settle(&t, 1);
		t.random = random_make(s->seed, 1);
		traffic_check(&t);
	}
	q->n_steps = t.step_idx;
	coverage->fastpath_packets += t.site->hosts[0].dp.agent.counters.fastpath_packets;
	if (log != NULL)
		fprintf(log, "second %u: VIOLATION: %s\n", t.model.now_s, t.violation);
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
	for (int i = 0; i < 4; i++)
		for (int path = 0; path < N_PATHS; path++)
			for (int outcome = 0; outcome < N_OUTCOMES; outcome++)
				ck_assert_msg(c.packets[i / 2][i % 2][path][outcome] > 0,
				              "no packet with is_ip6 %d, is_tcp %d, path %d, outcome %d", i / 2, i % 2, path, outcome);
	ck_assert(c.batches[false] > 0 && c.batches[true] > 0 && c.fastpath_packets > 0);
	ck_assert(c.starts_elsewhere > 0 && c.stale_interfaces > 0 && c.reused_addresses > 0 && c.revoked_tunnels > 0);
}
END_TEST

// A host boots with an address's former VM in its configuration, and gets the present VM's flows in the same moment.
START_TEST(a_review_for_a_former_vm_spares_the_flows_of_one_that_moves_in)
{
	struct coverage c = { 0 };
	sequences_run(play, 181107450, SEQUENCE_STEPS, &c);
}
END_TEST

START_TEST(packets_obey_the_present_owners_and_rules)
{
	struct coverage c = { 0 };
	sequences_run_random(play, &c);
}
END_TEST

SUITE_MAIN("ownership", every_kind_of_step_and_packet_occurs_without_a_violation,
           a_review_for_a_former_vm_spares_the_flows_of_one_that_moves_in, packets_obey_the_present_owners_and_rules)
