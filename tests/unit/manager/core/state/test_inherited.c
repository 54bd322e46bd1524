// The raise to SCHEMA_EXPLICIT, which writes a site's inherited values as settings.
#include "common/model/objects/inherited.h"
#include "common/model/objects/spreading.h"
#include "common/model/objects/behaviours.h"
#include "manager/core/state/cluster_state_adopt.h"
#include "manager/core/state/event_storm.h"
#include "manager/core/state/rules.h"
#include "tests/unit/manager/core/trust/owners.h"

#define ADDRESSES "walls.link_local=open walls.other_addresses=open "

static const struct site {
	const char *what;
	uint32_t schema;
	uint8_t release_setting;
	struct cluster_info cluster;
	const char *written;
} sites[] = {
	{ "of 0.1.0",
	  1,
	  0,
	  {},
	  "mux.spread=off walls.infrastructure=open walls.dips=open " ADDRESSES
	  "security.ownership=open security.ip6_hash=plain "
	  "hosts.graceful_restart=off " },
	{ "of schema 3",
	  3,
	  0,
	  { .began_closed = true },
	  "mux.spread=off " ADDRESSES "security.ownership=open security.ip6_hash=plain hosts.graceful_restart=off " },
	{ "of 0.5.0",
	  14,
	  0,
	  { .began_closed = true, .began_owned = true },
	  "mux.spread=off " ADDRESSES "hosts.graceful_restart=off " },
	{ "of 0.6.0", 15, 0, { .began_closed = true, .began_owned = true, .began_with = RELEASE_0_6_0 }, ADDRESSES },
	{ "of 0.7.0",
	  16,
	  0,
	  { .began_closed = true, .began_owned = true, .began_with = RELEASE_0_7_0, .behaves_as = RELEASE_0_7_0 },
	  ADDRESSES },
	{ "of 0.7.0 that behaves as 0.5.0",
	  16,
	  SETTING_0_5_0,
	  { .began_closed = true, .began_owned = true, .began_with = RELEASE_0_7_0, .behaves_as = RELEASE_0_7_0 },
	  "mux.spread=off " ADDRESSES "hosts.graceful_restart=off " },
};

static struct change present_settings(void)
{
	return (struct change){ .key.kind = OBJECT_SETTINGS, .settings = state.store.settings };
}

// Leaves the site at SCHEMA_OLDEST, as a leader does before it serves.
static void found(const struct site *site)
{
	char raise[16];
	struct change cluster = { .key.kind = OBJECT_CLUSTER, .cluster = site->cluster };
	cluster.cluster.cluster_id = 7;
	now_ms = TEST_TIME_MS;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	text_format(raise, sizeof raise, "schema %u", site->schema);
	must_apply(&state, raise);
	ALLOWED(put(OPERATOR, cluster));
	ALLOWED(say(OPERATOR, "schema 16"));
	struct change settings = present_settings();
	settings.settings.compatibility = site->release_setting;
	if (site->release_setting != 0)
		ALLOWED(put(OPERATOR, settings));
}

// Returns a bit for each thing that VMs or routers would notice.
static unsigned effects_of(const struct store *s)
{
	return store_wall_is_closed(s, s->settings.infrastructure) | store_wall_is_closed(s, s->settings.dip_access) << 1 |
	       store_enforces_ownership(s) << 2 | store_has_keyed_hash6(s) << 3 |
	       spreading_resolve(s, s->settings.spread) << 4 | store_has_graceful_restart(s) << 5 |
	       store_new_wall_is_closed(s, s->settings.link_local) << 6 |
	       store_new_wall_is_closed(s, s->settings.other_addresses) << 7;
}

enum { ALL_EFFECTS = 255 };

static const char *list_inherited(void)
{
	static char text[INHERITED_MAX * NAME_BYTES];
	char assignments[INHERITED_MAX][NAME_BYTES];
	const uint32_t n = store_inherited_settings(&state.store, assignments);
	text[0] = '\0';
	for (uint32_t i = 0; i < n; i++)
		text_format(text + strlen(text), sizeof text - strlen(text), "%s ", assignments[i]);
	return text;
}

START_TEST(the_raise_changes_no_effect_and_default_then_means_that_of_a_new_site)
{
	for (const struct site *site = sites; site < sites + sizeof sites / sizeof *sites; site++) {
		found(site);
		const unsigned before = effects_of(&state.store);
		ck_assert_str_eq(list_inherited(), site->written);
		ALLOWED(say(OPERATOR, "schema 17"));
		replace_by_snapshot(&state);
		ck_assert_msg(effects_of(&state.store) == before, "a site %s", site->what);
		ck_assert_str_eq(list_inherited(), "");
		ck_assert_uint_eq(state.store.settings.compatibility, 0);
		ck_assert_uint_eq(count_events("protection-removed"), 0);

		struct store of_node = state.store; // which does not know the schema
		of_node.schema = 0;
		ck_assert_uint_eq(effects_of(&of_node), before);

		ALLOWED(
			put(OPERATOR, ((struct change){ .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() })));
		ck_assert_uint_eq(effects_of(&state.store), ALL_EFFECTS);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_backup_that_is_restored_into_a_new_site_keeps_its_effects)
{
	for (const struct site *site = sites; site < sites + sizeof sites / sizeof *sites; site++) {
		struct state_snapshot backup;
		found(site);
		const unsigned before = effects_of(&state.store);
		ck_assert_int_eq(cluster_state_get_snapshot(&state, &backup), 0);
		cluster_state_fini(&state);
		ck_assert_int_eq(cluster_state_init(&state), 0);
		must_apply(&state, "schema 17 ; cluster 8");
		ck_assert_msg(cluster_state_adopt(&state, &backup, TEST_TIME_MS, &err) == 0, "%s", err.text);
		ck_assert_msg(effects_of(&state.store) == before, "a site %s", site->what);
		ck_assert_str_eq(list_inherited(), "");
		state_snapshot_fini(&backup);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(an_explicit_value_stays_and_each_past_version_keeps_its_meaning)
{
	found(&sites[0]);
	struct change settings = present_settings();
	settings.settings.snat_log_s = 5;
	ALLOWED(put(OPERATOR, settings));
	settings.settings.dip_access = WALL_CLOSED;
	ALLOWED(put(OPERATOR, settings));
	const uint64_t read_version = vip_versions_present(&state.versions, &vip_version_settings_id, true);
	ALLOWED(say(OPERATOR, "schema 17"));
	ck_assert_uint_eq(state.store.settings.dip_access, WALL_CLOSED);
	ck_assert_uint_eq(state.store.settings.infrastructure, WALL_OPEN);

	const struct vip_trail *trail = vip_versions_lookup(&state.versions, &vip_version_settings_id);
	ck_assert_uint_eq(trail->n, 4);
	ck_assert_uint_gt(vip_trail_present(trail)->version, read_version); // so an earlier reading cannot be written back
	for (uint32_t i = 0; i + 1 < trail->n; i++) {
		ck_assert_uint_eq(trail->nodes[i]->v.settings->infrastructure, WALL_OPEN);
		ck_assert_uint_eq(trail->nodes[i]->v.settings->dip_access, i < 2 ? WALL_OPEN : WALL_CLOSED);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_command_that_raises_the_schema_and_changes_a_setting_keeps_the_others)
{
	found(&sites[0]);
	struct state_command command = command_of(TEST_TIME_MS, "schema 17 ; settings 60");
	struct apply_result result;
	command.changes.items[0].settings.graceful_restart = RESTART_ON;
	ck_assert_int_eq(cluster_state_apply(&state, &command, &result, &err), 0);
	ck_assert_uint_eq(effects_of(&state.store), 1 << 5);
	ck_assert_uint_eq(count_events("protection-removed"), 0);
	apply_result_fini(&result);
	state_command_fini(&command);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(nodes_must_know_the_new_schema_only_if_the_raise_turns_graceful_restarts_off)
{
	for (const struct site *site = sites; site < sites + sizeof sites / sizeof *sites; site++) {
		found(site);
		const bool needs_new = strstr(site->written, "graceful_restart") != NULL;
		ck_assert_uint_le(cluster_state_node_schema(&state, SCHEMA_OLDEST), SCHEMA_OLDEST);
		ck_assert_int_eq(cluster_state_node_schema_after_raise(&state, SCHEMA_EXPLICIT) > SCHEMA_OLDEST, needs_new);
		ALLOWED(say(OPERATOR, "schema 17"));
		ck_assert_int_eq(cluster_state_node_schema(&state, SCHEMA_EXPLICIT) > SCHEMA_OLDEST, needs_new);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_small_site_summarises_events_from_the_raise_on)
{
	found(&sites[4]);
	ck_assert(!event_storm_is_enabled(&state.store));
	ALLOWED(say(OPERATOR, "schema 17"));
	ck_assert(event_storm_is_enabled(&state.store));
	struct change settings = present_settings();
	settings.settings.event_summaries = SUMMARIES_OFF;
	ALLOWED(put(OPERATOR, settings));
	ck_assert(!event_storm_is_enabled(&state.store));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_behaviours_of_old_releases_end_with_the_raise)
{
	static const enum behaviour all[] = { BEHAVIOUR_STOP_KEEPS_ADDRESS, BEHAVIOUR_FAIR_EVENTS,
		                                  BEHAVIOUR_DEFAULT_BYTE_QUOTA, BEHAVIOUR_UNDEFINE_FREES_ADDRESS,
		                                  BEHAVIOUR_REBUILT_VM_KEEPS_ADDRESS };
	unsigned missed = 0;
	for (uint8_t setting = SETTING_DEFAULT; setting <= SETTING_0_7_0; setting++) {
		struct site site = sites[4];
		site.release_setting = setting;
		found(&site);
		for (size_t i = 0; i < sizeof all / sizeof *all; i++)
			missed |= !replay_has(&state.store, all[i]) << i;
		ALLOWED(say(OPERATOR, "schema 17"));
		for (size_t i = 0; i < sizeof all / sizeof *all; i++)
			ck_assert(replay_has(&state.store, all[i]));
		cluster_state_fini(&state);
	}
	ck_assert_uint_eq(missed, 31); // some value turned each of them off
}
END_TEST

START_TEST(a_client_of_the_previous_release_cannot_reset_what_the_raise_has_written)
{
	struct change replacement = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	const struct change_list changes = { 1, 1, &replacement };
	found(&sites[0]);
	ck_assert_int_eq(rules_check_client(&state.store, &changes, SCHEMA_OLDEST, &err), 0);
	ALLOWED(say(OPERATOR, "schema 17"));
	ck_assert_int_eq(rules_check_client(&state.store, &changes, SCHEMA_OLDEST, &err), ERR_VERSION);
	ck_assert_int_eq(rules_check_client(&state.store, &changes, SCHEMA_EXPLICIT, &err), 0);
	replacement = present_settings();
	replacement.settings.snat_log_s = 5;
	ck_assert_int_eq(rules_check_client(&state.store, &changes, SCHEMA_OLDEST, &err), 0);
	struct change blocking = present_settings();
	blocking.settings.blocked[blocking.settings.n_blocked++].traffic.protocol = TRAFFIC_UDP;
	ALLOWED(put(OPERATOR, blocking));
	ck_assert_int_eq(rules_check_client(&state.store, &changes, SCHEMA_OLDEST, &err), ERR_VERSION);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("inherited", the_behaviours_of_old_releases_end_with_the_raise,
           a_client_of_the_previous_release_cannot_reset_what_the_raise_has_written,
           the_raise_changes_no_effect_and_default_then_means_that_of_a_new_site,
           a_backup_that_is_restored_into_a_new_site_keeps_its_effects,
           an_explicit_value_stays_and_each_past_version_keeps_its_meaning,
           a_command_that_raises_the_schema_and_changes_a_setting_keeps_the_others,
           nodes_must_know_the_new_schema_only_if_the_raise_turns_graceful_restarts_off,
           a_small_site_summarises_events_from_the_raise_on)
