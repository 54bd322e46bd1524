// Two servers, each with a mux, an agent and a DIP.
#include "manager/clients/rpc/live_view.h"

#include "common/base/memory.h"
#include "manager/clients/api/facts/dip_health.h"
#include "manager/io/peers/reply_filters.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/grants.h"
#include "tests/unit/manager/objects.h"

// The facts about a server, as bits.
enum {
	RUNS = 1,
	HOLDS = 2,
	IS_HEALTHY = 4,
	IS_USED = 8,
	REFUSES = 16,
	HIDES_MUX = 32,
	HIDES_AGENT = 64,
	ALL_FACTS = 127
};

static struct cluster_state state;
static const struct vip_config *vip;
static struct live_row rows[4][3];
static struct node_status nodes[4];
static struct live_view view = { 4, nodes };

static void begin(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "cluster 7 ; host a 10.0.0.21 ; host b 10.0.0.22 ; dip 10.1.1.11 a vm1 if1 02:00:00:00:00:01 ; "
	                   "dip 10.1.1.12 b vm2 if2 02:00:00:00:00:02 ; "
	                   "vip 203.0.113.10 shop web tcp 80 probe=80 10.1.1.11:80 10.1.1.12:80");
	must_apply(&state, "unhealthy 10.1.1.12 203.0.113.10 tcp 80 cause=stale ; gone b cause=stale");
	vip = store_vip(&state.store, 0);
}

static struct live_row backend_row(int i)
{
	return (struct live_row){ .vip = vip->vip, .dip = vip->endpoints->dips[i].dip, .port = 80, .protocol = 6 };
}

static void report_server(const unsigned facts[2], int i)
{
	nodes[i] = (struct node_status){ .role = ROLE_MUX, .name = { (char)('a' + i) } };
	nodes[2 + i] = (struct node_status){ .role = ROLE_AGENT, .name = { (char)('a' + i) } };
	for (int k = 0; k < 2; k++) {
		rows[i][k] = backend_row(k);
		rows[i][k].is_refused = facts[i] & REFUSES;
		rows[i][k].is_used = (facts[k] & IS_USED) && !(facts[i] & REFUSES);
		rows[i][k].is_lost = !(facts[k] & RUNS);
	}
	rows[i][2] = (struct live_row){ .vip = vip->vip, .is_used = facts[i] & HOLDS };
	rows[2 + i][0] = backend_row(i);
	rows[2 + i][0].is_failing = !(facts[i] & IS_HEALTHY);
	rows[2 + i][1] = (struct live_row){ .dip = backend_row(i).dip };
	if ((facts[i] & (RUNS | HIDES_MUX)) == RUNS)
		nodes[i].live = (struct live_report){ true, 3, rows[i] };
	if ((facts[i] & (RUNS | HIDES_AGENT)) == RUNS)
		nodes[2 + i].live = (struct live_report){ true, 2, rows[2 + i] };
}

static enum live_grade grade_of(unsigned a, unsigned b)
{
	for (int i = 0; i < 2; i++)
		report_server((unsigned[]){ a, b }, i);
	live_view_sort(&view);
	return live_view_vip(&view, &state.store, vip).grade;
}

static bool has_either(unsigned a, unsigned b, unsigned facts)
{
	return (a & facts) == facts || (b & facts) == facts;
}

START_TEST(the_verdict_agrees_with_the_clients_and_is_unknown_only_if_a_node_is_hidden)
{
	begin();
	for (unsigned a = 0; a <= ALL_FACTS; a++) {
		for (unsigned b = RUNS; b <= ALL_FACTS; b += 2) {
			if (a & b & HOLDS)
				continue;
			const bool is_taken = has_either(a, b, RUNS | HOLDS) && !has_either(a, b, RUNS | HOLDS | REFUSES);
			const bool is_served = is_taken && has_either(a, b, RUNS | IS_USED | IS_HEALTHY);
			const bool is_hidden = has_either(a, b, RUNS | HIDES_MUX) || has_either(a, b, RUNS | HIDES_AGENT);
			const enum live_grade grade = grade_of(a, b);
			if (grade == LIVE_UNKNOWN ? !is_hidden : is_served != (grade != LIVE_DOWN))
				ck_abort_msg("grade %d for the facts %u and %u", grade, a, b);
		}
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(only_the_agent_of_a_dip_can_call_it_healthy)
{
	begin();
	ck_assert_int_eq(grade_of(RUNS | HOLDS | IS_HEALTHY, RUNS | IS_USED | IS_HEALTHY), LIVE_SERVED);
	nodes[2].live = nodes[3].live;
	nodes[3].live = (struct live_report){ 0 };
	ck_assert_int_eq(live_view_vip(&view, &state.store, vip).grade, LIVE_UNKNOWN);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_mux_that_is_cut_off_proves_nothing)
{
	begin();
	ck_assert_int_eq(grade_of(RUNS | HOLDS | IS_HEALTHY | IS_USED, 0), LIVE_REDUCED);
	rows[0][0].is_lost = true; // that of the VIP, after sorting
	ck_assert_int_eq(live_view_vip(&view, &state.store, vip).grade, LIVE_UNKNOWN);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_declared_standby_is_no_fault)
{
	begin();
	struct vip_config at_holder = *vip;
	at_holder.stays_at_holder = true;
	(void)text_copy(at_holder.preferred, sizeof at_holder.preferred, "server1");
	(void)grade_of(RUNS | HOLDS | IS_HEALTHY | IS_USED, RUNS);
	ck_assert_int_eq(live_view_vip(&view, &state.store, &at_holder).grade, LIVE_REDUCED);
	(void)text_copy(rows[3][1].cause, CAUSE_BYTES, "http 80 /primary: status 503, not 200-399");
	ck_assert_int_eq(live_view_vip(&view, &state.store, &at_holder).grade, LIVE_SERVED);
	ck_assert_int_eq(live_view_vip(&view, &state.store, vip).grade, LIVE_REDUCED);
	cluster_state_fini(&state);
}
END_TEST

static const char *health_of_second(unsigned facts)
{
	(void)grade_of(RUNS, facts);
	ck_assert_int_eq(live_view_replace_marks(&view, &state.store), 0);
	const struct endpoint *e = vip->endpoints;
	const struct dip_health health = dip_health_of_endpoint(&state.store, &vip->vip, e, &e->dips[1].dip);
	return dip_health_word(&health);
}

START_TEST(live_marks_replace_the_stored_ones)
{
	begin();
	ck_assert_str_eq(health_of_second(RUNS | IS_HEALTHY), "healthy");
	ck_assert_str_eq(health_of_second(RUNS), "unhealthy");
	ck_assert_str_eq(health_of_second(0), "host-gone");
	ck_assert_str_eq(health_of_second(RUNS | IS_HEALTHY | HIDES_AGENT), "unknown");
	cluster_state_fini(&state);
}
END_TEST

static uint32_t count_rows_for(const char *tenant)
{
	struct change grant = test_put_grant("tenant/t", tenant, GRANT_ALL_VERBS);
	ck_assert_int_eq(store_apply(&state.store, &grant), 0);
	change_fini(&grant);
	const struct sight visible = sight_of(&state, &(struct identity){ .role = IDENTITY_TENANT, .name = "t" });
	struct node_status mux = nodes[0];
	mux.live.rows = memory_copy(rows[0], sizeof rows[0]);
	ck_assert(reply_filters_status(&visible, &mux));
	const uint32_t n = mux.live.n;
	node_status_fini(&mux);
	return n;
}

START_TEST(a_tenant_gets_only_the_rows_of_its_own_vips)
{
	begin();
	(void)grade_of(RUNS, RUNS);
	ck_assert_uint_eq(count_rows_for("shop"), 3);
	ck_assert_uint_eq(count_rows_for("bank"), 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_largest_report_fits_into_a_message)
{
	static struct live_row full[LIVE_ROWS_MAX];
	const struct ip_addr addr = addr_of("2001:db8::1");
	for (uint32_t i = 0; i < LIVE_ROWS_MAX; i++) {
		full[i] = (struct live_row){ addr, addr, 65535, 132, true, true, true, true, "" };
		memset(full[i].cause, 'x', CAUSE_BYTES - 1);
	}
	const struct message sent = { .type = MESSAGE_STATUS_REPLY, .status.live = { true, LIVE_ROWS_MAX, full } };
	struct message got;
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(message_encode(&sent, &bytes, &n), 0);
	ck_assert_int_eq(message_decode(bytes, n, &got, &(struct error){ 0 }), 0);
	ck_assert_uint_eq(got.status.live.n, LIVE_ROWS_MAX);
	ck_assert_str_eq(got.status.live.rows[LIVE_ROWS_MAX - 1].cause, full[0].cause);
	message_fini(&got);
	memory_free(bytes);
}
END_TEST

SUITE_MAIN("live-view", the_verdict_agrees_with_the_clients_and_is_unknown_only_if_a_node_is_hidden,
           only_the_agent_of_a_dip_can_call_it_healthy, live_marks_replace_the_stored_ones,
           a_mux_that_is_cut_off_proves_nothing, a_declared_standby_is_no_fault,
           a_tenant_gets_only_the_rows_of_its_own_vips, the_largest_report_fits_into_a_message)
