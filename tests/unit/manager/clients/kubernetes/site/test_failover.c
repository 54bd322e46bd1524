// Random failures of two or three nodes, which decide by the site's core. The model stands for the managers, the
// kubelets and the Secret. Its managers never end a split by themselves, as after a mutual removal.
#include "manager/clients/kubernetes/core/site/lease_watch.h"
#include "manager/clients/kubernetes/core/site/manager_counts.h"
#include "tests/support/seed.h"
#include "tests/support/suite.h"

enum { N_RUNS = 150, N_FAULTS = 12, NODES_MAX = 3, RENEWAL_S = 10, RECOVERY_S = 20, DURATION_MS = 40000 };

struct node {
	struct lease_watch watch;
	uint64_t clock_offset_ms;
	uint32_t renewed_s;
	uint32_t due_s; // the kubelet's next attempt
	uint32_t history; // its manager's
	uint32_t members; // a mask, as its manager knows them
	uint32_t voters;
	uint32_t recovers_at_version; // 0: it has not decided to recover
	bool is_paused; // or off
	bool lacks_api;
	bool lacks_peers;
	bool lacks_pod;
	bool has_left;
};

static struct world {
	struct node nodes[NODES_MAX];
	uint32_t n;
	uint32_t now_s;
	uint32_t version; // of the Secret
	uint32_t recorded;
	uint32_t fenced;
	uint32_t history; // the number of recoveries
	uint32_t led_s; // when a node last acted as the leader's
	bool refuses_writes;
} w;
static unsigned seed;

static uint32_t draw(uint32_t n)
{
	return (uint32_t)rand_r(&seed) / 16 % n;
}

static bool has(uint32_t mask, uint32_t i)
{
	return (mask >> i & 1) != 0;
}

static bool answers(uint32_t i, uint32_t to)
{
	const struct node *n = &w.nodes[i];
	if (n->is_paused || n->lacks_pod || n->has_left)
		return false;
	return i == to || (!n->lacks_peers && !w.nodes[to].lacks_peers);
}

// The leader that manager i knows, or -1.
static int leader_of(uint32_t i)
{
	const struct node *n = &w.nodes[i];
	uint32_t votes = 0;
	for (uint32_t k = 0; k < w.n; k++)
		votes |= (uint32_t)(has(n->voters, k) && answers(k, i) && w.nodes[k].history == n->history) << k;
	return 2 * __builtin_popcount(votes) > __builtin_popcount(n->voters) ? __builtin_ctz(votes) : -1;
}

// Returns the leader, or -1.
static int observe(uint32_t own, struct site_member_facts *f)
{
	struct node *n = &w.nodes[own];
	struct site_manager known[NODES_MAX];
	struct lease_reading leases[NODES_MAX] = { { n->renewed_s, DURATION_MS } };
	uint32_t members = 0;
	int leader = -1;
	for (uint32_t i = 0; i < w.n; i++) {
		if (!answers(i, own) || has(w.fenced, i))
			continue;
		members |= w.nodes[i].members;
		leader = leader_of(i) == (int)i ? (int)i : leader;
	}
	for (uint32_t i = 0; i < w.n; i++)
		known[i] = (struct site_manager){ .is_own = i == own,
			                              .is_recorded = has(w.recorded, i),
			                              .is_fenced = has(w.fenced, i),
			                              .is_member = has(members, i),
			                              .has_answered = answers(i, own),
			                              .knows_leader = leader_of(i) >= 0 };
	*f = (struct site_member_facts){ .is_claimed = true,
		                             .is_published = true,
		                             .may_serve = true,
		                             .has_files = true,
		                             .is_of_site = true,
		                             .is_member = true,
		                             .has_manager = true,
		                             .is_set_up = true,
		                             .has_host = true,
		                             .is_tenants = true,
		                             .lost_after_s = 300,
		                             .has_left = n->has_left,
		                             .has_leader = leader >= 0 };
	site_count_managers(known, w.n, f);
	for (uint32_t i = 0; i < w.n; i++)
		if (site_awaits_manager(f, &known[i]))
			leases[++f->n_other_nodes] = (struct lease_reading){ w.nodes[i].renewed_s * 4ULL + i, DURATION_MS };
	f->n_other_nodes_up = f->n_other_nodes;
	if (site_may_recover(f))
		f->have_others_stopped =
			lease_watch_note(&n->watch, leases, 1 + f->n_other_nodes, n->clock_offset_ms + w.now_s * 1000ULL);
	else
		n->watch = (struct lease_watch){ 0 };
	return leader;
}

static void recover(uint32_t own)
{
	struct node *n = &w.nodes[own];
	w.version++;
	n->history = ++w.history;
	w.recorded = n->members = n->voters = 1u << own;
	w.fenced = ~w.recorded;
}

static void join(uint32_t own, uint32_t leader)
{
	w.version++;
	w.recorded |= 1u << own;
	w.fenced = ~w.recorded;
	w.nodes[own].has_left = false;
	w.nodes[own].history = w.nodes[leader].history;
	uint32_t n_present = 0;
	for (uint32_t i = 0; i < w.n; i++)
		n_present += has(w.recorded, i) && answers(i, leader);
	for (uint32_t i = 0; i < w.n; i++) {
		if (!has(w.recorded, i) || !answers(i, leader))
			continue;
		w.nodes[i].members = w.recorded;
		w.nodes[i].voters = n_present == 3 ? w.recorded : 1u << leader;
	}
}

static void check_recovery(uint32_t own)
{
	for (uint32_t i = 0; i < w.n; i++)
		if (i != own && has(w.recorded, i) && (answers(i, own) || w.now_s - w.nodes[i].renewed_s < 15))
			ck_abort_msg("at %u s, node %u gives up node %u, which lives", w.now_s, own, i);
}

// A node writes the Secret a round after its decision, so others can come between.
static void run_round(uint32_t own)
{
	struct node *n = &w.nodes[own];
	struct site_member_facts f;
	if (n->recovers_at_version == w.version && !w.refuses_writes)
		recover(own);
	n->recovers_at_version = 0;
	const int leader = observe(own, &f);
	if (leader >= 0 && w.nodes[leader].history != w.history)
		ck_abort_msg("at %u s, node %u follows an earlier history", w.now_s, own);
	if (leader == (int)own)
		w.led_s = w.now_s;
	const enum site_next_step step = site_next_step(&f);
	if (step == NEXT_FOUND || step == NEXT_RESET || (step == NEXT_YIELD && n->history == w.history))
		ck_abort_msg("at %u s, node %u gives up data by step %d", w.now_s, own, step);
	if (step == NEXT_RECOVER) {
		check_recovery(own);
		n->recovers_at_version = w.version;
	}
	n->has_left |= step == NEXT_YIELD;
	if (step == NEXT_JOIN && n->has_left && leader >= 0 && !w.refuses_writes)
		join(own, (uint32_t)leader);
}

static void run_node(uint32_t i)
{
	struct node *n = &w.nodes[i];
	if (w.now_s >= n->due_s && (n->lacks_api || w.refuses_writes)) {
		n->due_s = w.now_s + 1 + draw(7);
	} else if (w.now_s >= n->due_s) {
		n->renewed_s = w.now_s;
		n->due_s = w.now_s + RENEWAL_S + draw(2);
	}
	if (n->lacks_api || n->lacks_pod) {
		n->watch = (struct lease_watch){ 0 };
		n->recovers_at_version = 0;
	} else {
		run_round(i);
	}
}

static void pass(uint32_t seconds)
{
	for (const uint32_t end_s = w.now_s + seconds; w.now_s < end_s; w.now_s++)
		for (uint32_t i = 0; i < w.n; i++)
			if (!w.nodes[i].is_paused)
				run_node(i);
}

static void create_world(void)
{
	w = (struct world){ .n = 2 + draw(2), .version = 1 };
	w.recorded = (1u << w.n) - 1;
	for (uint32_t i = 0; i < w.n; i++)
		w.nodes[i] = (struct node){ .clock_offset_ms = 1 + draw(1 << 26),
			                        .due_s = draw(RENEWAL_S),
			                        .members = w.recorded,
			                        .voters = w.n == 3 ? w.recorded : 1 };
}

static void heal(void)
{
	w.refuses_writes = false;
	for (struct node *n = w.nodes; n < w.nodes + w.n; n++)
		n->is_paused = n->lacks_api = n->lacks_peers = n->lacks_pod = false;
}

START_TEST(any_faults_give_up_no_living_node_and_end_in_one_history)
{
	uint32_t n_recoveries = 0;
	seed = test_seed();
	for (int run = 0; run < N_RUNS; run++) {
		create_world();
		for (int fault = 0; fault < N_FAULTS; fault++) {
			for (struct node *n = w.nodes; n < w.nodes + w.n; n++) {
				n->is_paused = draw(3) == 0;
				n->lacks_api = draw(6) == 0;
				n->lacks_peers = draw(4) == 0;
				n->lacks_pod = draw(8) == 0;
			}
			w.refuses_writes = draw(8) == 0;
			pass(1 + draw(40));
		}
		heal();
		pass(RECOVERY_S);
		for (uint32_t i = 0; i < w.n; i++)
			ck_assert(w.nodes[i].history == w.history && !w.nodes[i].has_left && w.led_s + 1 == w.now_s);
		n_recoveries += w.history;
	}
	ck_assert_uint_gt(n_recoveries, N_RUNS / 2);
}
END_TEST

START_TEST(any_last_node_leads_in_time_even_if_it_has_missed_a_recovery)
{
	seed = test_seed();
	create_world();
	for (int run = 0; run < N_RUNS; run++) {
		const uint32_t survivor = draw(w.n);
		for (uint32_t i = 0; i < w.n; i++)
			w.nodes[i].is_paused = i != survivor;
		pass(RECOVERY_S);
		ck_assert_uint_eq(w.led_s + 1, w.now_s);
		heal();
		pass(draw(2) * (5 + draw(RENEWAL_S)));
		if (draw(N_FAULTS) == 0)
			create_world();
	}
}
END_TEST

START_TEST(outages_of_the_api_server_partitions_and_rollouts_cause_no_recovery)
{
	seed = test_seed();
	for (int run = 0; run < N_RUNS; run++) {
		create_world();
		for (int fault = 0; fault < N_FAULTS; fault++) {
			const uint32_t outage = draw(6);
			for (struct node *n = w.nodes; n < w.nodes + w.n; n++) {
				n->lacks_pod = draw(3) == 0;
				n->lacks_peers = draw(3) == 0;
				n->lacks_api = outage == 0;
				n->is_paused = outage == 1;
			}
			w.refuses_writes = outage == 2;
			pass(RECOVERY_S + draw(30));
		}
		ck_assert_uint_eq(w.history, 0);
	}
}
END_TEST

// The other kubelet never renews. Returns 0 if it is not given up within 100 s.
static uint64_t seconds_until_stopped(uint64_t own_duration_ms, uint64_t other_duration_ms, uint64_t each_ms)
{
	struct lease_watch watch = { 0 };
	for (uint64_t ms = 0; ms < 100000; ms += each_ms) {
		const struct lease_reading leases[] = { { ms / 10000, own_duration_ms }, { 1, other_duration_ms } };
		if (lease_watch_note(&watch, leases, 2, 1 + ms))
			return ms / 1000;
	}
	return 0;
}

START_TEST(the_wait_follows_the_lease_and_needs_prompt_readings)
{
	ck_assert_uint_eq(seconds_until_stopped(DURATION_MS, DURATION_MS, 1000), 15);
	ck_assert_uint_eq(seconds_until_stopped(DURATION_MS, 120000, 1000), 45);
	ck_assert_uint_eq(seconds_until_stopped(1000, 1000, 1000), 15);
	ck_assert_uint_eq(seconds_until_stopped(DURATION_MS, 0, 1000), 0);
	ck_assert_uint_eq(seconds_until_stopped(0, DURATION_MS, 1000), 0);
	ck_assert_uint_eq(seconds_until_stopped(DURATION_MS, DURATION_MS, LEASE_GAP_MS), 16);
	ck_assert_uint_eq(seconds_until_stopped(DURATION_MS, DURATION_MS, LEASE_GAP_MS + 1), 0);
}
END_TEST

START_TEST(a_spare_controller_runs_only_while_no_pod_can)
{
	struct site_spare_facts f = { .wants_pods = true, .has_ready_pod = true, .has_other_holder = true };
	ck_assert(!site_needs_spare(&f));
	f.is_lease_overdue = true;
	ck_assert(site_needs_spare(&f));
	f.wants_pods = false;
	ck_assert(!site_needs_spare(&f));
	f = (struct site_spare_facts){
		.wants_pods = true, .has_ready_pod = true, .is_running = true, .running_s = SITE_SPARE_S - 1
	};
	ck_assert(site_needs_spare(&f));
	f.running_s++;
	ck_assert(!site_needs_spare(&f));
	f.has_ready_pod = false;
	ck_assert(site_needs_spare(&f));
	f.has_other_holder = true;
	ck_assert(!site_needs_spare(&f));
}
END_TEST

SUITE_MAIN("kubernetes-failover", any_faults_give_up_no_living_node_and_end_in_one_history,
           any_last_node_leads_in_time_even_if_it_has_missed_a_recovery,
           outages_of_the_api_server_partitions_and_rollouts_cause_no_recovery,
           the_wait_follows_the_lease_and_needs_prompt_readings, a_spare_controller_runs_only_while_no_pod_can)
