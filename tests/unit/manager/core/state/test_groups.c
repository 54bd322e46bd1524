// Security groups and policies of DIPs in the managers' state, and on their way to the hosts.
#include "common/wire/changes.h"
#include "common/model/objects/feature.h"
#include "common/wire/message.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/state/rules.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/objects.h"

static struct cluster_state state;
static struct error err;

static int apply(struct change c)
{
	struct state_command command = { .time_ms = TEST_TIME_MS };
	struct apply_result result = { 0 };
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	const int code = cluster_state_apply(&state, &command, &result, &err);
	apply_result_fini(&result);
	state_command_fini(&command);
	return code;
}

static struct change deletion_of(struct change c)
{
	const struct change delete = { .key = c.key, .is_delete = true };
	change_fini(&c);
	return delete;
}

static void begin(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "schema 3 ; cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22");
	ck_assert_int_eq(apply(test_put_dip("10.1.1.11", "host1", "vm1")), 0);
}

static struct change group_of(const char *name, uint32_t n_rules)
{
	struct change c = test_put_group("shop", name, "");
	while (c.group->n_rules < n_rules)
		test_add_rule(c.group, test_rule("in tcp 80 from ::/0"));
	return c;
}

// Stored policies name groups by it.
START_TEST(the_id_of_a_group_never_changes)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct ip_addr id = security_group_id("shop", "web");
	ck_assert_str_eq(ip_addr_format(&id, text), "ffd1:d9eb:f6a6:3f3e:5335:e8a2:9369:13d0");
}
END_TEST

START_TEST(no_dip_has_more_rules_and_no_tenant_more_groups_than_the_limits)
{
	char name[16];
	begin();
	ck_assert(apply(group_of("a", LIMIT_RULES_PER_DIP - 1)) == 0 && apply(group_of("b", 2)) == 0);
	ck_assert_int_eq(apply(test_put_policy("10.1.1.11", "shop", "a b")), ERR_LIMIT);
	ck_assert(apply(group_of("b", 1)) == 0 && apply(test_put_policy("10.1.1.11", "shop", "a b")) == 0);
	ck_assert_int_eq(apply(group_of("b", 2)), ERR_LIMIT);
	ck_assert_ptr_nonnull(strstr(err.text, "10.1.1.11 would have 4097 rules"));
	for (uint32_t i = 2; i <= LIMIT_GROUPS_PER_TENANT; i++) {
		(void)text_format(name, sizeof name, "g%u", i);
		ck_assert_int_eq(apply(group_of(name, 0)), i < LIMIT_GROUPS_PER_TENANT ? 0 : ERR_LIMIT);
	}
	ck_assert_int_eq(apply(test_put_group("other", "a", "")), 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(groups_their_versions_and_members_are_in_a_snapshot)
{
	struct state_snapshot snapshot;
	struct cluster_state copy;
	uint8_t *bytes;
	size_t n;
	begin();
	ck_assert(apply(group_of("a", 1)) == 0 && apply(group_of("a", 2)) == 0 &&
	          apply(test_put_policy("10.1.1.11", "shop", "a")) == 0);
	ck_assert(cluster_state_get_snapshot(&state, &snapshot) == 0 && snapshot_encode(&snapshot, &bytes, &n) == 0);
	state_snapshot_fini(&snapshot);
	ck_assert(snapshot_decode(bytes, n, &snapshot, &err) == 0 && cluster_state_init(&copy) == 0 &&
	          cluster_state_restore(&copy, &snapshot) == 0);
	ck_assert(store_equal(&state.store, &copy.store));
	const struct vip_trail *t = vip_versions_lookup(&copy.versions, &store_group(&copy.store, 0)->id);
	ck_assert(t->n == 2 && t->nodes[0]->v.group->n_rules == 1 && t->nodes[0]->v.group->rules[0].traffic.peers.is_set);
	ck_assert_uint_eq(copy.versions.n_bytes, state.versions.n_bytes);
	memory_free(bytes);
	state_snapshot_fini(&snapshot);
	cluster_state_fini(&copy);
	cluster_state_fini(&state);
}
END_TEST

// ---- hosts ----

struct host {
	struct distribution d;
	struct store store;
};

static void subscribe(struct host *h)
{
	distribution_init(&h->d, AUDIENCE_AGENT, "host1", 7, h->store.version, 0, &state);
}

// Returns the bytes of the update.
static size_t catch_up(struct host *h)
{
	struct distribution_update u;
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(distribution_take_update(&h->d, &state, LEASE_FLOOR_NONE, &u), 0);
	ck_assert_int_eq(
		message_encode(&(struct message){ .type = MESSAGE_UPDATE, .update.changes = u.changes }, &bytes, &n), 0);
	ck_assert_int_eq(store_apply_update(&h->store, &u.changes, u.from_version == 0, u.to_version), 0);
	ck_assert_int_eq(distribution_on_ack(&h->d, u.to_version, u.lease_version, &err), 0);
	distribution_update_fini(&u);
	memory_free(bytes);
	return n;
}

START_TEST(a_member_that_joins_a_large_group_costs_a_host_a_few_bytes)
{
	struct host h;
	char dip[16];
	begin();
	store_init(&h.store);
	subscribe(&h);
	ck_assert(apply(group_of("a", 100)) == 0 && apply(test_put_policy("10.1.1.11", "shop", "a")) == 0);
	for (uint32_t i = 0; i < 500; i++) {
		(void)text_format(dip, sizeof dip, "10.2.%u.%u", i / 200, i % 200);
		ck_assert(apply(test_put_dip(dip, "host2", dip)) == 0 && apply(test_put_policy(dip, "shop", "a")) == 0);
		ck_assert(catch_up(&h) < 100 || i == 0);
	}
	ck_assert_uint_eq(h.store.policies.n, 501);
	store_fini(&h.store);
	cluster_state_fini(&state);
}
END_TEST

static bool is_here(const struct ip_addr *dip)
{
	const struct dip_info *info = store_lookup_dip(&state.store, dip);
	return info != NULL && strcmp(info->host, "host1") == 0;
}

static bool is_needed(const char *tenant)
{
	bool is = false;
	for (uint32_t i = 0; i < state.store.policies.n; i++)
		is = is || (is_here(&store_policy(&state.store, i)->dip) &&
		            strcmp(store_policy(&state.store, i)->tenant, tenant) == 0);
	for (uint32_t i = 0; state.store.policies.n > 0 && i < state.store.vips.n; i++) {
		const struct vip_config *vip = store_vip(&state.store, i);
		is = is || (vip->endpoints[0].n_access > 0 && is_here(&vip->endpoints[0].dips[0].dip) &&
		            strcmp(vip->tenant, tenant) == 0);
	}
	return is;
}

static void expect_its_own(const struct store *held)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < state.store.groups.n; i++) {
		const struct security_group *g = store_group(&state.store, i);
		n += is_needed(g->tenant);
		ck_assert(security_group_equal(store_lookup_group(held, &g->id), is_needed(g->tenant) ? g : NULL));
	}
	for (uint32_t i = 0; i < state.store.policies.n; i++) {
		const struct dip_policy *p = store_policy(&state.store, i);
		const struct dip_policy *copy = store_lookup_policy(held, &p->dip);
		ck_assert_ptr_nonnull(store_lookup_dip(&state.store, &p->dip));
		ck_assert((copy != NULL) == (p->tenant[0] != '\0' ? is_needed(p->tenant) : is_here(&p->dip)));
		ck_assert(copy == NULL || fields_equal(&dip_policy_record, p, copy));
		n += copy != NULL;
	}
	ck_assert_uint_eq(held->groups.n + held->policies.n, n);
}

static struct change any_change(unsigned *seed)
{
	static const char *const dips[] = { "10.1.1.11", "10.1.1.12", "10.1.1.13", "10.1.1.14" };
	const char *dip = dips[rand_r(seed) % 4];
	const char *tenant = rand_r(seed) % 2 == 0 ? "shop" : "other";
	const bool coin = rand_r(seed) % 2 == 0;
	switch (rand_r(seed) % 6) {
	case 0: return test_put_dip(dip, coin ? "host1" : "host2", dip);
	case 1: return test_put_group(tenant, "a", coin ? "in any from group a" : "");
	case 2: return test_put_policy(dip, coin ? tenant : "", "");
	case 3: return test_put_policy(dip, tenant, "a");
	default: break;
	}
	struct vip_config *vip = test_vip("203.0.113.10", tenant, (const char *const[]){ dip, NULL });
	if (coin)
		test_add_access(&vip->endpoints[0], "192.0.2.0/24", true);
	return test_put_vip(vip);
}

START_TEST(whatever_happens_a_host_holds_what_its_tenants_have_and_no_more)
{
	unsigned seed = test_seed();
	uint32_t n_held = 0;
	struct host h;
	begin();
	store_init(&h.store);
	subscribe(&h);
	for (uint32_t i = 0; i < 10000; i++) {
		const struct change c = any_change(&seed);
		(void)apply(rand_r(&seed) % 4 == 0 ? deletion_of(c) : c);
		if (rand_r(&seed) % 4 == 0)
			subscribe(&h);
		if (rand_r(&seed) % 2 == 0)
			continue;
		(void)catch_up(&h);
		expect_its_own(&h.store);
		n_held += h.store.policies.n;
	}
	ck_assert_uint_gt(n_held, 1000);
	store_fini(&h.store);
	cluster_state_fini(&state);
}
END_TEST

static uint32_t dips_after(struct host *h, struct change c)
{
	ck_assert_int_eq(apply(c), 0);
	(void)catch_up(h);
	return h->store.dips.n;
}

START_TEST(a_host_that_translates_knows_the_address_of_every_dip_outside_snat_never)
{
	static const char *const rows[][5] = { { "2001:db8:5::1", "2001:db8:1::1", "2001:db8:2::1", "2001:db8:2::2",
		                                     "2001:db8:2::/48" },
		                                   { "203.0.113.1", "10.1.1.12", "192.0.2.1", "192.0.2.2", "192.0.2.0/24" } };
	for (uint32_t i = 0; i < 2; i++) {
		struct host h;
		struct change exempt = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
		struct vip_config *vip = test_empty_vip(rows[i][0]);
		vip->snat_dips[vip->n_snat_dips++] = test_addr(rows[i][1]);
		ck_assert_int_eq(ip_prefix_parse(rows[i][4], &exempt.settings.no_snat[exempt.settings.n_no_snat++], NULL), 0);
		begin();
		store_init(&h.store);
		subscribe(&h);
		ck_assert(apply(test_put_dip(rows[i][1], "host1", "a")) == 0 &&
		          apply(test_put_dip("10.1.2.11", "host2", "b")) == 0);
		ck_assert_uint_eq(dips_after(&h, test_put_dip(rows[i][2], "host2", "c")), 2);
		subscribe(&h);
		ck_assert_uint_eq(dips_after(&h, test_put_valid_vip(vip)), 3);
		ck_assert_uint_eq(dips_after(&h, test_put_dip(rows[i][3], "host2", "d")), 4);
		ck_assert(dip_info_equal(store_dip(&h.store, 3), &(struct dip_info){ .dip = test_addr(rows[i][3]) }));
		ck_assert_uint_eq(dips_after(&h, test_delete(OBJECT_DIP, rows[i][2])), 3);
		ck_assert_uint_eq(dips_after(&h, exempt), 2);
		store_fini(&h.store);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_host_hears_when_a_tenant_turns_its_connection_log_on_and_off)
{
	struct host h;
	struct vip_config *vip = test_vip("203.0.113.1", "shop", (const char *[]){ "10.1.1.11", nullptr });
	text_copy(vip->name, sizeof vip->name, "web");
	begin();
	store_init(&h.store);
	subscribe(&h);
	ck_assert_int_eq(apply(test_put_dip("10.1.1.11", "host1", "a")), 0);
	ck_assert_int_eq(apply(test_put_policy("10.1.1.11", "shop", "")), 0);
	(void)dips_after(&h, test_put_valid_vip(vip));
	for (int is_on = 1; is_on >= 0; is_on--) {
		const struct quota quota = { .tenant = "shop", .logs_connections = true };
		(void)dips_after(
			&h, (struct change){ .key = object_key_of(OBJECT_QUOTA, &quota), .is_delete = !is_on, .quota = quota });
		const struct dip_policy *policy = store_at(&h.store.policies, 0);
		ck_assert(policy->logs_connections == is_on && store_vip(&h.store, 0)->logs_connections == is_on);
		ck_assert_str_eq(store_vip(&h.store, 0)->name, is_on ? "web" : "");
	}
	store_fini(&h.store);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("groups", a_host_hears_when_a_tenant_turns_its_connection_log_on_and_off, the_id_of_a_group_never_changes,
           no_dip_has_more_rules_and_no_tenant_more_groups_than_the_limits,
           groups_their_versions_and_members_are_in_a_snapshot,
           a_member_that_joins_a_large_group_costs_a_host_a_few_bytes,
           whatever_happens_a_host_holds_what_its_tenants_have_and_no_more,
           a_host_that_translates_knows_the_address_of_every_dip_outside_snat_never)
