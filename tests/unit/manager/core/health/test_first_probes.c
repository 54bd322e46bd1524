// A backend gets clients only after its first probe: the state machine's marks, and the leader's part.
#include "manager/core/health/first_probes.h"

#include <string.h>

#include "manager/core/state/vip_health.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define VIP "203.0.113.10"
#define WEB(dips) "vip " VIP " shop refuse=1 web tcp 80 probe=0" dips
#define A " 10.1.1.1:80"
#define B " 10.1.1.2:80"
#define C " 10.1.1.3:80"
#define VM(n, host) "dip 10.1.1." #n " " host " vm" #n " if" #n " 02:00:00:00:00:0" #n

static struct cluster_state state;
static struct health_view view;
static struct first_probes probes;
static struct mono_time now;

static uint64_t apply_command(struct state_command command)
{
	struct apply_result result;
	struct error err = {};
	ck_assert_msg(cluster_state_apply(&state, &command, &result, &err) == 0, "%s", err.text);
	ck_assert_int_eq(first_probes_on_command(&probes, &result), 0);
	apply_result_fini(&result);
	state_command_fini(&command);
	health_view_on_ack(&view, "host1", state.store.version);
	return state.store.version;
}

static uint64_t apply(const char *text)
{
	return apply_command(command_of(TEST_TIME_MS, text));
}

// Lets the time pass, and commits the leader's marks until none is due.
static void run_leader(uint64_t us)
{
	for (int i = 0; i < 6; i++) {
		struct state_command command = { .time_ms = TEST_TIME_MS };
		ck_assert_int_eq(health_view_next_changes(&view, &state, 32, &command.changes), 0);
		if (command.changes.n == 0)
			ck_assert_int_eq(first_probes_step(&probes, &view, &state.store, now, 32, &command.changes), 0);
		apply_command(command);
		now = mono_add_us(now, i == 2 ? us : 0);
	}
}

static void report(uint8_t n, bool is_healthy)
{
	struct probe_result result = { addr_of("10.1.1.0"), addr_of(VIP), 6, 80, .is_healthy = is_healthy };
	result.dip.bytes[15] = n;
	text_copy(result.cause, sizeof result.cause, is_healthy ? "" : "refused");
	const struct health_report r = { .n = 1, .items = &result };
	first_probes_on_report(&probes, &r);
	ck_assert_int_eq(health_view_on_report(&view, "host1", &r), 0);
	run_leader(0);
}

static void begin(const char *schema)
{
	now = mono_from_us(1);
	health_view_init(&view);
	ck_assert_int_eq(cluster_state_init(&state), 0);
	apply(schema);
	apply("cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22");
	apply(VM(1, "host1") " ; " VM(2, "host1") " ; " VM(3, "host1"));
	ck_assert_int_eq(health_view_on_report(&view, "host1", &(struct health_report){ .is_whole = true }), 0);
	run_leader(0);
}

static void begin_serving(void)
{
	begin("schema 17");
	apply(WEB(A));
	report(1, true);
}

static void end(void)
{
	first_probes_fini(&probes);
	health_view_fini(&view);
	cluster_state_fini(&state);
}

// Returns the last digits of the backends that get new connections, or "refused".
static const char *serving(void)
{
	static char text[8];
	const struct ip_addr addr = addr_of(VIP);
	const struct endpoint *e = store_lookup_vip(&state.store, &addr)->endpoints;
	const struct endpoint_history *h = vip_history_lookup(store_lookup_history(&state.store, &addr), 6, 80);
	size_t n = 0;
	for (uint32_t i = 0; i < e->n_dips; i++)
		if (h == nullptr || generation_has_dip(endpoint_history_present(h), &e->dips[i].dip))
			text[n++] = (char)('0' + e->dips[i].dip.bytes[15]);
	text[n] = '\0';
	return h != nullptr && h->is_refusing ? "refused" : text;
}

static enum vip_grade grade(void)
{
	const struct vip_health h = vip_health_of(&state.store, store_vip(&state.store, 0));
	return vip_health_grade(&h);
}

START_TEST(an_added_backend_serves_when_its_probe_has_passed_and_only_a_failure_is_an_event)
{
	begin_serving();
	const uint64_t version = apply(WEB(A B C));
	const uint64_t seq = state.events.last_seq;
	ck_assert_str_eq(serving(), "1");
	ck_assert_int_eq(grade(), GRADE_WHOLE);
	report(2, true);
	ck_assert_str_eq(serving(), "12");
	ck_assert_uint_eq(state.events.last_seq, seq);
	ck_assert_uint_eq(first_probes_settled_version(&probes, version), UINT64_MAX);
	report(3, false);
	ck_assert_str_eq(serving(), "12");
	ck_assert_int_eq(grade(), GRADE_REDUCED);
	ck_assert_uint_eq(state.events.last_seq, seq + 1);
	ck_assert_uint_eq(first_probes_settled_version(&probes, version), state.store.version);
	end();
}

START_TEST(a_vm_that_starts_waits_for_its_probe_and_one_that_moves_does_not)
{
	begin_serving();
	apply(WEB(A B));
	report(2, true);
	apply("-dip 10.1.1.2");
	apply(VM(2, "host1"));
	ck_assert_str_eq(serving(), "1");
	report(2, true);
	ck_assert_str_eq(serving(), "12");
	for (enum move_step step = MOVE_PREPARE; step <= MOVE_SWITCH; step++) {
		struct state_command move = command_of(TEST_TIME_MS, VM(2, "host2"));
		move.changes.items[0].dip.move.step = step;
		apply_command(move);
	}
	ck_assert_str_eq(serving(), "12");
	end();
}

START_TEST(a_new_or_edited_probe_takes_no_backend_out)
{
	begin("schema 17");
	apply("vip " VIP " shop web tcp 80" A B);
	apply(WEB(A B));
	apply("vip " VIP " shop web tcp 80 probe=81" A B);
	run_leader(FIRST_PROBE_SLOW_US);
	ck_assert_uint_eq(state.store.unhealthy.n, 0);
	end();
}

START_TEST(new_backends_serve_at_once_and_a_slow_one_leaves_its_clients_to_the_others)
{
	begin("schema 17");
	const uint64_t version = apply(WEB(A B));
	run_leader(FIRST_PROBE_SLOW_US);
	ck_assert_str_eq(serving(), "12");
	ck_assert_uint_eq(state.store.version, version);
	report(1, true);
	ck_assert_str_eq(serving(), "1");
	report(2, true);
	ck_assert_str_eq(serving(), "12");
	end();
}

START_TEST(backends_that_wait_raise_no_alarm_but_end_none_either)
{
	begin_serving();
	apply(WEB(A B " 10.1.1.3:80!"));
	const uint64_t seq = state.events.last_seq;
	apply(WEB(B " 10.1.1.3:80!"));
	ck_assert_uint_eq(state.store.unhealthy.n, 2);
	ck_assert_str_eq(serving(), "2");
	ck_assert_uint_eq(state.events.last_seq, seq + 1); // of the VIP's change
	ck_assert(grade() >= GRADE_REDUCED);
	end();

	begin_serving();
	report(1, false);
	apply(WEB(A B));
	ck_assert_str_eq(serving(), "refused");
	report(2, true);
	ck_assert_str_eq(serving(), "2");
	end();
}

START_TEST(a_backend_whose_return_the_agent_has_not_seen_is_not_out_for_ever)
{
	begin_serving();
	apply(WEB(A B));
	report(2, true);
	apply(WEB(A));
	apply(WEB(A B));
	run_leader(FIRST_PROBE_OVERDUE_US);
	ck_assert_str_eq(serving(), "1");
	run_leader(PROBE_TIMEOUT_DEFAULT_MS * 1000);
	ck_assert_str_eq(serving(), "12");
	ck_assert_uint_eq(probes.backends.n, 0);
	end();
}

START_TEST(the_next_leader_needs_only_the_whole_report)
{
	begin_serving();
	apply(WEB(A B));
	first_probes_fini(&probes);
	health_view_clear(&view);
	ck_assert_int_eq(health_view_on_report(&view, "host1", &(struct health_report){ .is_whole = true }), 0);
	run_leader(0);
	ck_assert_str_eq(serving(), "12");
	end();
}

START_TEST(a_site_that_can_be_rolled_back_marks_no_new_backend)
{
	begin("schema 16");
	apply(WEB(A));
	apply(WEB(A B));
	run_leader(FIRST_PROBE_SLOW_US);
	ck_assert_str_eq(serving(), "12");
	end();
}

SUITE_MAIN("first_probes", an_added_backend_serves_when_its_probe_has_passed_and_only_a_failure_is_an_event,
           a_vm_that_starts_waits_for_its_probe_and_one_that_moves_does_not, a_new_or_edited_probe_takes_no_backend_out,
           new_backends_serve_at_once_and_a_slow_one_leaves_its_clients_to_the_others,
           backends_that_wait_raise_no_alarm_but_end_none_either,
           a_backend_whose_return_the_agent_has_not_seen_is_not_out_for_ever,
           the_next_leader_needs_only_the_whole_report, a_site_that_can_be_rolled_back_marks_no_new_backend)
