// The table of behaviours against a model of 0.6.0, which stored four flags in place of the two releases.
//
//   test-behaviours --print     prints the table of docs/reference/compatibility.md
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/objects/compatibility.h"
#include "common/wire/pb_model.h"
#include "tests/support/suite.h"

#define ROW(id, since, oldest_without, scope, with, without) \
	{ #id, RELEASE_##since, RELEASE_##oldest_without, FOR_##scope, with, without },
static const struct {
	const char *id;
	enum release since;
	enum release oldest_without;
	enum behaviour_scope scope;
	const char *with;
	const char *without;
} rows[] = { BEHAVIOURS(ROW) };

// ---- the model: how 0.6.0 decided. Never change it ----

struct flags {
	bool is_compatible;
	bool keeps_0_3_0;
	bool keeps_0_4_0;
	bool began_with_0_6_0;
};

struct old_site {
	uint32_t schema;
	struct flags flags;
	uint8_t setting;
};

static bool old_node_is_as_0_2_0(const struct old_site *s)
{
	return s->setting == COMPATIBILITY_DEFAULT ? s->flags.is_compatible : s->setting == COMPATIBILITY_0_2_0;
}

static bool old_ejects(const struct old_site *s)
{
	if (s->schema == 14 || (s->setting == COMPATIBILITY_CURRENT && s->schema >= 13))
		return true;
	if (s->setting == COMPATIBILITY_0_4_0 || (s->setting != COMPATIBILITY_DEFAULT && s->flags.began_with_0_6_0))
		return false;
	return s->schema > 14 && !s->flags.keeps_0_4_0;
}

static enum compatibility_setting old_release(const struct old_site *s)
{
	if (s->schema < 13)
		return s->schema < 5 ? COMPATIBILITY_0_2_0 : COMPATIBILITY_0_3_0;
	if (old_node_is_as_0_2_0(s))
		return COMPATIBILITY_0_2_0;
	const bool is_third =
		s->setting == COMPATIBILITY_DEFAULT ? s->flags.keeps_0_3_0 : s->setting == COMPATIBILITY_0_3_0;
	if (is_third && s->schema >= 14)
		return COMPATIBILITY_0_3_0;
	return old_ejects(s) ? COMPATIBILITY_CURRENT : COMPATIBILITY_0_4_0;
}

static bool old_has(const struct old_site *s, enum behaviour b)
{
	const enum compatibility_setting release = old_release(s);
	switch (b) {
	case BEHAVIOUR_STOP_KEEPS_ADDRESS:
	case BEHAVIOUR_ACCESS_LISTS_AT_DIP:
	case BEHAVIOUR_NODES_KEEP_STATE:
	case BEHAVIOUR_AUDIT_BY_ROLE:
	case BEHAVIOUR_FAIR_EVENTS:
	case BEHAVIOUR_CLIENT_CONNECTION_LIMITS:
	case BEHAVIOUR_DEFAULT_BYTE_QUOTA: return release != COMPATIBILITY_0_2_0;
	case BEHAVIOUR_EMPTY_OPTIONS_REFUSED: return release != COMPATIBILITY_0_2_0 && release != COMPATIBILITY_0_3_0;
	case BEHAVIOUR_NULLS_REFUSED:
	case BEHAVIOUR_DRAINED_HOSTS_COUNTED:
	case BEHAVIOUR_VIP_STAYS_IN_POOL:
	case BEHAVIOUR_JOIN_STARTS_CONSOLE:
	case BEHAVIOUR_UNDEFINE_FREES_ADDRESS:
	case BEHAVIOUR_KUBE_VIP_ANNOTATIONS: return release != COMPATIBILITY_0_3_0;
	case BEHAVIOUR_OUTLIER_EJECTION: return old_ejects(s);
	case BEHAVIOUR_HOLDER_GIVES_WAY:
	case BEHAVIOUR_ONE_SENDER_EJECTS:
	case BEHAVIOUR_PROBE_RESETS:
	case BEHAVIOUR_LOST_PINGS_FAIL:
	case BEHAVIOUR_REBUILT_VM_KEEPS_ADDRESS:
	case BEHAVIOUR_DIRECT_VIPS_BY_ARP: return true;
	case BEHAVIOUR_TENANT_BEFORE_SLASH: return s->flags.began_with_0_6_0 && release == COMPATIBILITY_CURRENT;
	case BEHAVIOUR_SPREADING:
	case BEHAVIOUR_GRACEFUL_RESTART: return s->flags.began_with_0_6_0;
	case BEHAVIOUR_CHART_SPARES_PORTS:
	case BEHAVIOUR_CHART_FAILOVER:
	case N_BEHAVIOURS: break;
	}
	return false;
}

static struct flags old_founding(enum release defaults, uint32_t schema)
{
	return (struct flags){ .is_compatible = defaults == RELEASE_0_2_0 && schema >= 13,
		                   .keeps_0_3_0 = defaults == RELEASE_0_3_0 && schema >= 14,
		                   .keeps_0_4_0 = defaults <= RELEASE_0_4_0 && schema >= 15,
		                   .began_with_0_6_0 = defaults >= RELEASE_0_6_0 && schema >= 15 };
}

// Returns true if 0.6.0 wrote the cluster's identity again.
static bool old_raise(struct old_site *s, uint32_t to)
{
	const bool skips_0_3_0 = s->schema < 5 && to >= 13;
	const bool skips_0_4_0 = s->schema >= 5 && s->schema < 13 && to >= 14;
	const bool skips_0_5_0 = s->schema < 14 && to >= 15;
	s->flags.is_compatible |= skips_0_3_0;
	s->flags.keeps_0_3_0 |= skips_0_4_0;
	s->flags.keeps_0_4_0 |= skips_0_5_0;
	s->schema = to;
	return skips_0_3_0 || skips_0_4_0 || skips_0_5_0;
}

// ---- the stored form ----

static struct cluster_info load(Ananta__ClusterInfo *stored)
{
	struct change_list changes;
	struct error err = { 0 };
	Ananta__Change change = ANANTA__CHANGE__INIT;
	change.kind_case = ANANTA__CHANGE__KIND_CLUSTER;
	change.cluster = stored;
	ck_assert_msg(pb_to_changes((Ananta__Change *[]){ &change }, 1, &changes, &err) == 0, "%s", err.text);
	const struct cluster_info cluster = changes.items[0].cluster;
	change_list_fini(&changes);
	return cluster;
}

static struct cluster_info load_flags(struct flags flags)
{
	Ananta__ClusterInfo stored = ANANTA__CLUSTER_INFO__INIT;
	stored.is_compatible = flags.is_compatible;
	stored.keeps_0_3_0 = flags.keeps_0_3_0;
	stored.keeps_0_4_0 = flags.keeps_0_4_0;
	stored.began_with_0_6_0 = flags.began_with_0_6_0;
	return load(&stored);
}

// Asserts that older programs get these flags, and that the identity survives its stored form. Returns true if the
// flags are all of that form.
static bool is_stored_as(const struct cluster_info *cluster, struct flags flags)
{
	struct arena arena = { 0 };
	struct change put = { .key.kind = OBJECT_CLUSTER, .cluster = *cluster };
	Ananta__ClusterInfo *pb = pb_from_changes(&arena, &(struct change_list){ 1, 1, &put })[0]->cluster;
	const struct flags written = { pb->is_compatible, pb->keeps_0_3_0, pb->keeps_0_4_0, pb->began_with_0_6_0 };
	ck_assert_mem_eq(&written, &flags, sizeof flags);
	const struct cluster_info loaded = load(pb);
	ck_assert(loaded.began_with == cluster->began_with && loaded.behaves_as == cluster->behaves_as);
	const bool has_only_flags = pb->began_with == 0 && pb->behaves_as == 0;
	arena_fini(&arena);
	return has_only_flags;
}

// ---- existing sites ----

static void compare_answers(struct old_site old, const struct cluster_info *cluster)
{
	for (old.setting = COMPATIBILITY_DEFAULT; old.setting <= (uint8_t)COMPATIBILITY_0_4_0; old.setting++) {
		struct store site = { .has_cluster = true, .schema = old.schema, .cluster = *cluster };
		site.settings.compatibility = old.setting;
		ck_assert_int_eq(compatibility_resolve(&site, old.setting), old_release(&old));
		for (enum behaviour b = 0; b < BEHAVIOUR_CHART_SPARES_PORTS; b++) // the chart goes by its own value
			if (compatibility_has(&site, b) != old_has(&old, b))
				ck_abort_msg("%s differs at schema %u with setting %u", rows[b].id, old.schema, old.setting);
		site.schema = 0; // as on a mux or an agent
		ck_assert(compatibility_has(&site, BEHAVIOUR_ACCESS_LISTS_AT_DIP) == !old_node_is_as_0_2_0(&old));
		ck_assert(compatibility_cluster_has(cluster, old.setting, BEHAVIOUR_NODES_KEEP_STATE) ==
		          !old_node_is_as_0_2_0(&old));
		for (enum behaviour b = BEHAVIOUR_HOLDER_GIVES_WAY; b < BEHAVIOUR_CHART_SPARES_PORTS; b++)
			ck_assert(compatibility_has(&site, b) == old_has(&old, b));
	}
}

// A bit for each schema at which a site can have these flags.
static uint32_t *schemas_with(struct flags f)
{
	static uint32_t schemas[2][2][2][2];
	return &schemas[f.is_compatible][f.keeps_0_3_0][f.keeps_0_4_0][f.began_with_0_6_0];
}

// Follows a site through each later schema, and returns the number of new pairs of a schema and flags.
static uint32_t follow_upgrades(struct old_site old)
{
	if ((*schemas_with(old.flags) >> old.schema & 1) != 0)
		return 0;
	*schemas_with(old.flags) |= 1u << old.schema;
	const struct cluster_info cluster = load_flags(old.flags);
	ck_assert(is_stored_as(&cluster, old.flags));
	compare_answers(old, &cluster);
	uint32_t n = 1;
	for (uint32_t to = old.schema + 1; to <= SCHEMA_KNOWN; to++) {
		struct old_site next = old;
		struct cluster_info raised = cluster;
		ck_assert(compatibility_keep(&raised, compatibility_implied_by(old.schema), to) == old_raise(&next, to));
		ck_assert(is_stored_as(&raised, next.flags));
		n += follow_upgrades(next);
	}
	return n;
}

START_TEST(no_site_that_a_release_can_have_made_changes_its_behaviour_or_its_stored_form)
{
	uint32_t n = 0;
	for (uint32_t schema = SCHEMA_FIRST; schema <= SCHEMA_NAMES; schema++)
		for (enum release defaults = RELEASE_0_2_0; defaults < RELEASES_END; defaults++) {
			struct cluster_info founded = { 0 };
			compatibility_begin(&founded, defaults, schema);
			ck_assert(is_stored_as(&founded, old_founding(defaults, schema)));
			n += follow_upgrades((struct old_site){ .schema = schema, .flags = old_founding(defaults, schema) });
		}
	ck_assert_uint_eq(n, 12 + 2 + 3 + 7 * (SCHEMA_KNOWN - SCHEMA_SEAMS)); // up to schema 12, at 13, at 14, and later
}
END_TEST

// ---- new sites ----

static struct store found(enum release defaults)
{
	struct store site = { .has_cluster = true, .schema = SCHEMA_KNOWN };
	compatibility_begin(&site.cluster, defaults, SCHEMA_KNOWN);
	return site;
}

START_TEST(a_new_site_behaves_as_one_that_0_6_0_made_with_the_same_defaults)
{
	for (enum release defaults = RELEASE_0_2_0; defaults < RELEASES_END; defaults++) {
		const struct old_site old = { .schema = SCHEMA_NAMES, .flags = old_founding(defaults, SCHEMA_NAMES) };
		const struct store site = found(defaults);
		(void)is_stored_as(&site.cluster, old.flags);
		if (defaults != RELEASE_0_5_0) // which 0.6.0 did not know
			compare_answers(old, &site.cluster);
	}
}
END_TEST

START_TEST(the_value_0_5_0_turns_off_exactly_the_behaviours_of_later_releases)
{
	struct store by_defaults = found(RELEASE_0_5_0);
	struct store by_setting = found(RELEASE_THIS);
	by_setting.settings.compatibility = COMPATIBILITY_0_5_0;
	for (enum behaviour b = 0; b < N_BEHAVIOURS; b++) {
		ck_assert_msg(compatibility_has(&by_defaults, b) == (rows[b].since <= RELEASE_0_5_0), "%s", rows[b].id);
		ck_assert_msg(compatibility_has(&by_setting, b) == (rows[b].since <= RELEASE_0_5_0), "%s", rows[b].id);
	}
	by_defaults.settings.compatibility = COMPATIBILITY_CURRENT;
	for (enum behaviour b = 0; b < N_BEHAVIOURS; b++)
		ck_assert_msg(compatibility_has(&by_defaults, b) == (rows[b].scope == FOR_ALL_SITES), "%s", rows[b].id);
}
END_TEST

START_TEST(the_other_new_values_equal_0_2_0_and_current)
{
	static const uint8_t twins[][2] = { { COMPATIBILITY_0_1_0, COMPATIBILITY_0_2_0 },
		                                { COMPATIBILITY_0_6_0, COMPATIBILITY_CURRENT },
		                                { COMPATIBILITY_0_7_0, COMPATIBILITY_CURRENT } };
	for (enum release defaults = RELEASE_0_2_0; defaults < RELEASES_END; defaults++)
		for (size_t i = 0; i < sizeof twins / sizeof *twins; i++) {
			const struct store site = found(defaults);
			ck_assert_int_eq(compatibility_resolve(&site, twins[i][0]), twins[i][1]);
			for (enum behaviour b = 0; b < N_BEHAVIOURS; b++)
				ck_assert(compatibility_cluster_has(&site.cluster, twins[i][0], b) ==
				          compatibility_cluster_has(&site.cluster, twins[i][1], b));
		}
}
END_TEST

// ---- the tables ----

START_TEST(the_last_release_is_this_version_and_the_behaviours_are_in_the_order_of_the_releases)
{
	ck_assert_str_eq(releases[RELEASE_THIS].name, ANANTA_VERSION);
	ck_assert_uint_eq(releases[RELEASE_THIS].schema, SCHEMA_KNOWN);
	for (enum behaviour b = 0; b < N_BEHAVIOURS; b++) {
		ck_assert(b == 0 || rows[b - 1].since <= rows[b].since);
		ck_assert(rows[b].oldest_without == RELEASE_0_1_0 || rows[b].oldest_without == rows[b].since - 1);
	}
}
END_TEST

static void print_table(FILE *out)
{
	fputs("| since | behaviour | off with | without it |\n| --- | --- | --- | --- |\n", out);
	for (enum behaviour b = 0; b < N_BEHAVIOURS; b++) {
		fprintf(out, "| %s%s | %s | `%s`%s | %s |\n", releases[rows[b].since].name,
		        rows[b].scope == FOR_NEW_SITES ? ", in new sites" : "", rows[b].with, releases[rows[b].since - 1].name,
		        rows[b].oldest_without == RELEASE_0_1_0 ? " or earlier" : "", rows[b].without);
	}
	fputc('\n', out);
}

START_TEST(the_table_of_the_manual_is_printed_from_the_rows)
{
	static char page[64 * 1024];
	char *table = NULL;
	size_t n = 0;
	FILE *out = open_memstream(&table, &n);
	print_table(out);
	fclose(out);
	FILE *file = fopen(REPOSITORY "/docs/reference/compatibility.md", "r");
	ck_assert(file != NULL && fread(page, 1, sizeof page - 1, file) > 0);
	fclose(file);
	ck_assert_msg(strstr(page, table) != NULL,
	              "docs/reference/compatibility.md is outdated: replace its table with `test-behaviours --print`");
	free(table);
}
END_TEST

int main(int argc, char **argv)
{
	const TTest *const tests[] = { no_site_that_a_release_can_have_made_changes_its_behaviour_or_its_stored_form,
		                           a_new_site_behaves_as_one_that_0_6_0_made_with_the_same_defaults,
		                           the_value_0_5_0_turns_off_exactly_the_behaviours_of_later_releases,
		                           the_other_new_values_equal_0_2_0_and_current,
		                           the_last_release_is_this_version_and_the_behaviours_are_in_the_order_of_the_releases,
		                           the_table_of_the_manual_is_printed_from_the_rows };
	if (argc == 2 && strcmp(argv[1], "--print") == 0) {
		print_table(stdout);
		return 0;
	}
	return suite_run("behaviours", tests, sizeof tests / sizeof *tests);
}
