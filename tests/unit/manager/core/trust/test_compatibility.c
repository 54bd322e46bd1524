// Which clusters behave as an earlier release did, and what that changes in the replicated state.
#include "common/model/objects/compatibility.h"
#include "manager/core/distribution/visibility.h"
#include "manager/core/state/cluster_state_adopt.h"
#include "manager/core/state/run_rules.h"
#include "tests/unit/manager/core/trust/owners.h"

static struct change settings_with(enum compatibility_setting setting)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	c.settings.compatibility = setting;
	return c;
}

static bool is_as_0_2_0(void)
{
	return compatibility_release(&state.store, state.store.settings.compatibility) == RELEASE_0_2_0;
}

START_TEST(the_schemas_that_a_cluster_has_had_decide_and_a_snapshot_keeps_the_result)
{
	static const struct {
		const char *what;
		const char *commands[3];
		bool is_on;
	} rows[] = {
		{ "no cluster yet", { NULL }, false },
		{ "of 0.1.0", { "cluster 7" }, true },
		{ "of 0.1.0, finalized", { "cluster 7", "schema 13" }, true },
		{ "of 0.1.0, finalized twice", { "cluster 7", "schema 4", "schema 13" }, true },
		{ "of 0.2.0", { "schema 4 ; cluster 7" }, true },
		{ "of 0.2.0, finalized", { "schema 4 ; cluster 7", "schema 13" }, true },
		{ "of 0.2.0, with a feature of 0.3.0", { "schema 4 ; cluster 7", "schema 5" }, false },
		{ "of 0.2.0, finalized by 0.3.0", { "schema 4 ; cluster 7", "schema 12", "schema 13" }, false },
		{ "of 0.3.0", { "schema 12 ; cluster 7" }, false },
		{ "of 0.3.0, finalized", { "schema 12 ; cluster 7", "schema 13" }, false },
		{ "new", { "schema 13 ; cluster 7" }, false },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		ck_assert_int_eq(cluster_state_init(&state), 0);
		for (size_t k = 0; k < 3 && rows[i].commands[k] != NULL; k++)
			must_apply(&state, rows[i].commands[k]);
		ck_assert_msg(is_as_0_2_0() == rows[i].is_on, "%s", rows[i].what);
		replace_by_snapshot(&state);
		ck_assert_msg(is_as_0_2_0() == rows[i].is_on, "%s, from a snapshot", rows[i].what);
		ck_assert_msg(state.store.schema >= SCHEMA_STAYS || state.store.cluster.behaves_as == RELEASE_NONE,
		              "%s: older replicas would not store it", rows[i].what);
		cluster_state_fini(&state);
	}
}
END_TEST

static void expect_history(enum compatibility_setting release, bool ejects, size_t row)
{
	ck_assert_msg(compatibility_resolve(&state.store, COMPATIBILITY_DEFAULT) == release, "row %zu", row);
	ck_assert_msg(compatibility_has(&state.store, BEHAVIOUR_OUTLIER_EJECTION) == ejects, "row %zu", row);
}

START_TEST(a_cluster_ejects_outliers_only_if_it_is_new_or_0_5_0_has_finalized_it)
{
	static const struct {
		const char *commands[3];
		enum compatibility_setting release;
		bool ejects;
	} rows[] = {
		{ { "schema 13 ; cluster 7" }, COMPATIBILITY_0_4_0, false },
		{ { "schema 13 ; cluster 7", "schema 15" }, COMPATIBILITY_0_4_0, false },
		{ { "schema 12 ; cluster 7", "schema 15" }, COMPATIBILITY_0_3_0, false },
		{ { "schema 4 ; cluster 7", "schema 13", "schema 15" }, COMPATIBILITY_0_2_0, false },
		{ { "schema 12 ; cluster 7", "schema 14", "schema 15" }, COMPATIBILITY_0_3_0, true },
		{ { "schema 13 ; cluster 7", "schema 14", "schema 15" }, COMPATIBILITY_CURRENT, true },
		{ { "schema 14 ; cluster 7" }, COMPATIBILITY_CURRENT, true },
		{ { "schema 15 ; cluster 7" }, COMPATIBILITY_CURRENT, true },
		{ { "schema 13 ; cluster 7", "schema 16" }, COMPATIBILITY_0_4_0, false },
		{ { "schema 4 ; cluster 7", "schema 16" }, COMPATIBILITY_0_2_0, false },
		{ { "schema 12 ; cluster 7", "schema 14", "schema 16" }, COMPATIBILITY_0_3_0, true },
		{ { "schema 14 ; cluster 7", "schema 16" }, COMPATIBILITY_CURRENT, true },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct state_snapshot backup;
		ck_assert_int_eq(cluster_state_init(&state), 0);
		for (size_t k = 0; k < 3 && rows[i].commands[k] != NULL; k++)
			must_apply(&state, rows[i].commands[k]);
		replace_by_snapshot(&state);
		expect_history(rows[i].release, rows[i].ejects, i);
		ck_assert_int_eq(cluster_state_get_snapshot(&state, &backup), 0);
		cluster_state_fini(&state);
		ck_assert_int_eq(cluster_state_init(&state), 0);
		must_apply(&state, "schema 16 ; cluster 8");
		ck_assert_msg(cluster_state_adopt(&state, &backup, TEST_TIME_MS, &err) == 0, "%s", err.text);
		expect_history(rows[i].release, rows[i].ejects, i);
		state_snapshot_fini(&backup);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_cluster_of_0_3_0_keeps_its_behaviour_unless_0_4_0_has_finalized_it)
{
	static const struct {
		const char *commands[3];
		enum compatibility_setting release;
	} rows[] = {
		{ { "schema 12 ; cluster 7" }, COMPATIBILITY_0_3_0 },
		{ { "schema 12 ; cluster 7", "schema 14" }, COMPATIBILITY_0_3_0 },
		{ { "schema 4 ; cluster 7", "schema 5", "schema 14" }, COMPATIBILITY_0_3_0 },
		{ { "schema 4 ; cluster 7", "schema 14" }, COMPATIBILITY_0_2_0 },
		{ { "schema 12 ; cluster 7", "schema 13", "schema 14" }, COMPATIBILITY_CURRENT },
		{ { "schema 13 ; cluster 7", "schema 14" }, COMPATIBILITY_CURRENT },
		{ { "schema 14 ; cluster 7" }, COMPATIBILITY_CURRENT },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct state_snapshot backup;
		ck_assert_int_eq(cluster_state_init(&state), 0);
		for (size_t k = 0; k < 3 && rows[i].commands[k] != NULL; k++)
			must_apply(&state, rows[i].commands[k]);
		replace_by_snapshot(&state);
		ck_assert_msg(compatibility_resolve(&state.store, COMPATIBILITY_DEFAULT) == rows[i].release, "row %zu", i);
		ck_assert_int_eq(cluster_state_get_snapshot(&state, &backup), 0);
		cluster_state_fini(&state);
		ck_assert_int_eq(cluster_state_init(&state), 0);
		must_apply(&state, "schema 14 ; cluster 8");
		ck_assert_msg(cluster_state_adopt(&state, &backup, TEST_TIME_MS, &err) == 0, "%s", err.text);
		ck_assert_msg(compatibility_resolve(&state.store, COMPATIBILITY_DEFAULT) == rows[i].release, "backup %zu", i);
		ck_assert_int_eq(compatibility_resolve(&state.store, COMPATIBILITY_CURRENT), COMPATIBILITY_CURRENT);
		ck_assert_int_eq(compatibility_resolve(&state.store, COMPATIBILITY_0_3_0), COMPATIBILITY_0_3_0);
		state_snapshot_fini(&backup);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_backup_brings_the_behaviour_of_its_own_cluster)
{
	static const struct {
		const char *backup[2];
		bool is_on;
	} rows[] = {
		{ { "cluster 7" }, true },
		{ { "schema 4 ; cluster 7" }, true },
		{ { "schema 4 ; cluster 7", "schema 13" }, true },
		{ { "schema 12 ; cluster 7" }, false },
		{ { "schema 13 ; cluster 7" }, false },
	};
	for (size_t i = 0; i < 2 * (sizeof rows / sizeof *rows); i++) {
		struct state_snapshot backup;
		ck_assert_int_eq(cluster_state_init(&state), 0);
		for (size_t k = 0; k < 2 && rows[i / 2].backup[k] != NULL; k++)
			must_apply(&state, rows[i / 2].backup[k]);
		ck_assert_int_eq(cluster_state_get_snapshot(&state, &backup), 0);
		cluster_state_fini(&state);
		ck_assert_int_eq(cluster_state_init(&state), 0);
		must_apply(&state, "schema 13 ; cluster 8");
		state.store.cluster.behaves_as = i % 2 == 1 ? RELEASE_0_2_0 : RELEASE_NONE;
		ck_assert_msg(cluster_state_adopt(&state, &backup, TEST_TIME_MS, &err) == 0, "%s", err.text);
		ck_assert_msg(is_as_0_2_0() == rows[i / 2].is_on, "row %zu", i / 2);
		state_snapshot_fini(&backup);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(the_setting_overrides_the_history_and_enabling_it_is_a_lost_protection)
{
	begin("schema 4");
	ALLOWED(say(OPERATOR, "schema 13"));
	ALLOWED(put(OPERATOR, settings_with(COMPATIBILITY_CURRENT)));
	ck_assert(!is_as_0_2_0() && count_events("protection-removed") == 0);
	ALLOWED(put(OPERATOR, settings_with(COMPATIBILITY_DEFAULT)));
	ck_assert(is_as_0_2_0() && count_events("protection-removed") == 1);
	cluster_state_fini(&state);

	begin("schema 12"); // a leader of 0.3.0 keeps a field that it does not know
	ALLOWED(put(OPERATOR, settings_with(COMPATIBILITY_0_2_0)));
	ck_assert(!is_as_0_2_0() && count_events("protection-removed") == 0);
	ALLOWED(say(OPERATOR, "schema 13"));
	ck_assert(is_as_0_2_0());
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_busy_tenant_leaves_no_gap_in_the_events)
{
	for (int is_on = 0; is_on < 2; is_on++) {
		char command[96];
		begin("schema 13");
		ALLOWED(put(OPERATOR, settings_with(is_on ? COMPATIBILITY_0_2_0 : COMPATIBILITY_CURRENT)));
		ALLOWED(say(OPERATOR, "mux mux1 10.0.0.31"));
		for (uint32_t port = 1; port <= EVENTS_KEPT + 50; port++) {
			(void)text_format(command, sizeof command, "vip " VIP " shop web tcp 80 " DIP ":%u", port);
			ALLOWED(say(SHOP, command));
		}
		const uint64_t span = state.events.last_seq - event_ring_after(&state.events, 0)->seq + 1;
		ck_assert_int_eq(span == state.events.n, is_on);
		ck_assert_str_eq(event_ring_after(&state.events, state.events.last_seq - 1)->tenant, "shop");
		cluster_state_fini(&state);
	}
}
END_TEST

static bool frees(const char *author, const char *vm, const char *host, bool is_asked)
{
	struct dip_info info = { .dip = addr_of(DIP) };
	const struct identity who = identity_of(author);
	(void)text_copy(info.vm, sizeof info.vm, vm);
	struct change stop = change_of_step(&info, host, MOVE_STOP);
	stop.dip.move.frees_address = is_asked;
	return run_rules_stop_frees(&state.store, &who, &stop);
}

START_TEST(a_stop_frees_only_the_address_of_that_vm_on_that_host)
{
	begin("schema 14");
	ck_assert(!frees(HOST1, "web", "host1", false));
	ck_assert(frees(HOST1, "web", "host1", true));
	ALLOWED(put(OPERATOR, settings_with(COMPATIBILITY_0_3_0)));
	ck_assert(!frees(HOST1, "web", "host1", true) && frees(OPERATOR, "web", "host1", true));
	ALLOWED(put(OPERATOR, settings_with(COMPATIBILITY_0_2_0)));
	ck_assert(frees(HOST1, "web", "host1", false));
	ck_assert(!frees(OPERATOR, "web", "host1", false));
	ck_assert(!frees(HOST1, "clone", "host1", true) && !frees(HOST2, "web", "host2", true));

	struct change prepare = change_of_step(store_lookup_dip(&state.store, ADDR(DIP)), "host2", MOVE_PREPARE);
	(void)text_copy(prepare.dip.interface, sizeof prepare.dip.interface, "if2");
	ALLOWED(put(HOST2, prepare));
	ck_assert(!frees(HOST1, "web", "host1", true) && !frees(HOST2, "web", "host2", true));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(replicas_refuse_a_value_of_0_7_0_as_older_ones_do_until_the_schema_has_it)
{
	begin("schema 15");
	ck_assert_int_eq(put(OPERATOR, settings_with(COMPATIBILITY_0_5_0)), ERR_INVALID);
	ALLOWED(say(OPERATOR, "schema 16"));
	ALLOWED(put(OPERATOR, settings_with(COMPATIBILITY_0_5_0)));
	ck_assert(!compatibility_has(&state.store, BEHAVIOUR_PROBE_RESETS));
	cluster_state_fini(&state);
}
END_TEST

static enum release told_to_tenant(void)
{
	struct change cluster = { .key.kind = OBJECT_CLUSTER, .cluster = state.store.cluster };
	const struct identity tenant = identity_of(SHOP);
	const struct sight sight = sight_of(&state, &tenant);
	sight_filter_objects(&sight, false, &(struct change_list){ 1, 1, &cluster });
	return cluster.cluster.behaves_as;
}

START_TEST(a_tenant_learns_the_effect_of_the_setting)
{
	begin("schema 16");
	compatibility_begin(&state.store.cluster, RELEASE_THIS, SCHEMA_KNOWN);
	ALLOWED(put(OPERATOR, settings_with(COMPATIBILITY_0_3_0)));
	ck_assert_int_eq(told_to_tenant(), RELEASE_0_3_0);
	ALLOWED(put(OPERATOR, settings_with(COMPATIBILITY_0_5_0)));
	ck_assert_int_eq(told_to_tenant(), RELEASE_0_5_0);
	ALLOWED(put(OPERATOR, settings_with(COMPATIBILITY_0_4_0))); // as in 0.6.0, its names stay as they are
	ck_assert_int_eq(told_to_tenant(), RELEASE_THIS);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("compatibility", replicas_refuse_a_value_of_0_7_0_as_older_ones_do_until_the_schema_has_it,
           a_tenant_learns_the_effect_of_the_setting,
           the_schemas_that_a_cluster_has_had_decide_and_a_snapshot_keeps_the_result,
           a_cluster_ejects_outliers_only_if_it_is_new_or_0_5_0_has_finalized_it,
           a_cluster_of_0_3_0_keeps_its_behaviour_unless_0_4_0_has_finalized_it,
           a_backup_brings_the_behaviour_of_its_own_cluster,
           the_setting_overrides_the_history_and_enabling_it_is_a_lost_protection,
           a_busy_tenant_leaves_no_gap_in_the_events, a_stop_frees_only_the_address_of_that_vm_on_that_host)
