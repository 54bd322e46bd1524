// Processes share a model of the Lease. Their messages are delayed and lost, and they are stopped, restarted and told to resign.
#include <string.h>

#include "manager/clients/kubernetes/core/watch/election.h"
#include "tests/support/suite.h"

enum { N = 3, NOBODY = -1, TICK_MS = 100, STORM_MS = 600000, CALM_MS = 90000 };

struct process {
	struct kube_election e;
	enum { IDLE, SENT, ANSWERED, FAILED } state;
	struct kube_lease_record answer;
	uint64_t wakes_ms;
};

static struct {
	struct process processes[N];
	char version[KUBE_VERSION_TEXT_BYTES];
	uint32_t n_writes;
	int holder;
	uint64_t now_ms;
} world;

static bool has_mishap(int one_in)
{
	return world.now_ms < STORM_MS && random() % one_in == 0;
}

static struct mono_time clock_of(int i)
{
	return mono_from_us((world.now_ms + i * 3600000ULL) * (1000 + 50 * i));
}

static void start(int i)
{
	world.processes[i] = (struct process){ 0 };
	ck_assert_int_eq(kube_election_init(&world.processes[i].e, 0, 0, 0, NULL), 0);
}

static bool serve(int i)
{
	struct process *p = &world.processes[i];
	if (p->e.move != KUBE_MOVE_READ) {
		if (strcmp(p->e.record.version, world.version) != 0)
			return false;
		snprintf(world.version, sizeof world.version, "%u", ++world.n_writes);
		world.holder = p->e.move == KUBE_MOVE_CLAIM ? i : NOBODY;
	}
	memcpy(p->answer.version, world.version, sizeof world.version);
	p->answer.holder = world.holder == NOBODY ? KUBE_HOLDER_NOBODY
	                   : world.holder == i    ? KUBE_HOLDER_SELF
	                                          : KUBE_HOLDER_OTHER;
	return true;
}

static void step(int i)
{
	struct process *p = &world.processes[i];
	if (has_mishap(1000))
		kube_election_resign(&p->e, clock_of(i));
	if (has_mishap(300))
		kube_election_yield(&p->e, clock_of(i));
	if (has_mishap(1000) || (p->e.is_resigning && !p->e.may_hold))
		start(i);
	if (p->state == SENT) {
		p->state = !has_mishap(8) && serve(i) && !has_mishap(8) ? ANSWERED : FAILED;
	} else if (p->state == ANSWERED) {
		kube_election_on_record(&p->e, &p->answer, clock_of(i));
		p->state = IDLE;
	} else if (p->state == FAILED) {
		kube_election_on_failure(&p->e, 0, clock_of(i), random());
		p->state = IDLE;
	} else if (!mono_is_before(clock_of(i), p->e.due)) {
		kube_election_move(&p->e, clock_of(i));
		p->state = SENT;
	}
	if (has_mishap(100))
		p->wakes_ms = world.now_ms + random() % 30000;
}

START_TEST(two_never_lead_and_one_leads_once_the_faults_end)
{
	srandom(test_seed());
	for (int round = 0; round < 100; round++) {
		memset(&world, 0, sizeof world);
		world.holder = NOBODY;
		for (int i = 0; i < N; i++)
			start(i);
		for (; world.now_ms < STORM_MS + CALM_MS; world.now_ms += TICK_MS) {
			int n_leaders = 0;
			for (int i = 0; i < N; i++)
				if (world.now_ms >= world.processes[i].wakes_ms)
					step(i);
			for (int i = 0; i < N; i++)
				n_leaders += kube_election_is_leader(&world.processes[i].e, clock_of(i));
			ck_assert_int_le(n_leaders, 1);
			ck_assert(n_leaders == 1 || world.now_ms < STORM_MS + 60000);
		}
	}
}
END_TEST

START_TEST(after_a_deletion_only_the_leader_creates_the_lease_at_once)
{
	const struct kube_lease_record missing = { 0 };
	for (int leads = 0; leads < 2; leads++) {
		const struct kube_lease_record held = { "1", leads ? KUBE_HOLDER_SELF : KUBE_HOLDER_OTHER, 15000 };
		const struct kube_lease_record *seen[] = { &held, &held, &missing };
		struct kube_election e;
		ck_assert_int_eq(kube_election_init(&e, 0, 0, 0, NULL), 0);
		for (int i = 0; i < 3; i++) {
			kube_election_move(&e, mono_from_us(i));
			kube_election_on_record(&e, seen[i], mono_from_us(i));
		}
		ck_assert(!kube_election_is_leader(&e, mono_from_us(2)));
		ck_assert_int_eq(kube_election_move(&e, mono_from_us(15000001)), leads ? KUBE_MOVE_CLAIM : KUBE_MOVE_READ);
		ck_assert_int_eq(kube_election_move(&e, mono_from_us(15000002)), KUBE_MOVE_CLAIM);
	}
}
END_TEST

START_TEST(durations_must_leave_a_margin)
{
	struct kube_election e;
	ck_assert_int_eq(kube_election_init(&e, 1000, 0, 0, NULL), 0);
	ck_assert_int_eq(kube_election_init(&e, 1000, 1000, 0, NULL), ERR_INVALID);
	ck_assert_int_eq(kube_election_init(&e, 1000, 500, 500, NULL), ERR_INVALID);
}
END_TEST

SUITE_MAIN("kubernetes-election", two_never_lead_and_one_leads_once_the_faults_end,
           after_a_deletion_only_the_leader_creates_the_lease_at_once, durations_must_leave_a_margin)
