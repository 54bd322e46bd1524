// What hosts, placers and tenants may change and see, and what quotas allow.
#include <stdio.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/distribution/explain_visibility.h"
#include "manager/core/distribution/visibility.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/manager/core/trust/grants.h"

#define MAC " 02:00:00:00:00:01"
#define HOST1 "agent/host1"
#define SHOP "tenant/shop"
#define OPERATOR "operator/alice"

static struct change standing_of(const char *text, enum revocation_status to, const char *admitted)
{
	const struct identity who = identity_of(text);
	struct change c = { .key = object_key_of_identity(OBJECT_STANDING, &who),
		                .standing = { .id = identity_id(&who), .who = who, .state = to } };
	(void)text_copy(c.standing.admitted, sizeof c.standing.admitted, admitted);
	return c;
}

static struct change quota_of(enum quota_kind kind, uint32_t most)
{
	struct change c = { .key = object_key_of_name(OBJECT_QUOTA, "shop"), .quota = { .tenant = "shop" } };
	c.quota.most[kind] = most;
	return c;
}

// Tenant bank has 203.0.113.40 at 10.1.2.50, which is not attached, and at 10.1.2.11.
static void begin(bool is_owned)
{
	now_ms = TEST_TIME_MS;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state,
	           "schema " SCHEMA " ; cluster 7 ; host host1 10.0.0.101 ; host host2 10.0.0.102 ; mux mux1 10.0.0.31");
	state.store.cluster.began_owned = is_owned;
	state.store.cluster.hash_seed = 99;
	ALLOWED(put(OPERATOR, grant_of(HOST1, "shop", "10.1.1.0/24", NULL, 0)));
	ALLOWED(put(OPERATOR, grant_of(SHOP, "shop", "10.1.1.0/25", "203.0.113.0/27", GRANT_ALL_VERBS)));
	ALLOWED(say(OPERATOR, "dip 10.1.2.11 host2 vm1 if1" MAC " ; dip 10.1.1.11 host1 vm1 if1" MAC
	                      " ; vip 203.0.113.40 bank web tcp 80 10.1.2.50:80 10.1.2.11:80 , snat 10.1.2.50"));
	ALLOWED(put(OPERATOR, test_put_group("bank", "db", "in tcp 5432 from group db")));
	ALLOWED(put(OPERATOR, test_put_policy("10.1.2.11", "bank", "db")));
}

// ---- hosts ----

START_TEST(a_host_speaks_for_its_own_vms_only)
{
	begin(true);
	DENIED(say(HOST1, "dip 10.1.2.50 host1 vm7 if7" MAC), "10.1.2.50 is not in the prefixes of host \"host1\"");
	DENIED(say(HOST1, "dip 10.1.1.12 host1 vm7 if7" MAC " via=2001:db8:f::66"), "via: 2001:db8:f::66 is not in");
	DENIED(say(HOST1, "dip 10.1.1.12 host2 vm7 if7" MAC), "its own host only");
	DENIED(say(HOST1, "-dip 10.1.2.11"), "its own host only");
	DENIED(say(HOST1, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"), "needs the role operator");
	DENIED(put(HOST1, grant_of(HOST1, "*", "0.0.0.0/0", NULL, 0)), "needs the role operator");
	DENIED(put(HOST1, test_put_policy("10.1.1.11", "bank", "db")), "\"bank\" is not granted");
	DENIED(put(HOST1, test_put_policy("10.1.2.11", "shop", "")), "its own host only");
	DENIED(say("agent/host2", "dip 10.1.2.12 host2 vm2 if2" MAC), "host set host2 --prefixes");
	ALLOWED(say(HOST1, "dip 10.1.1.12 host1 vm2 if2" MAC));
	ALLOWED(put(HOST1, test_put_policy("10.1.1.12", "shop", "")));
	ALLOWED(say("agent/host2", "dip 10.1.2.11 host2 vm1 if1 02:00:00:00:00:09")); // an operator has attached it
	ALLOWED(say("agent/host2", "-dip 10.1.2.11"));
	ALLOWED(say(OPERATOR, "dip 10.1.2.50 host2 vm7 if7" MAC));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_cluster_that_began_before_goes_on_until_ownership_is_switched_on)
{
	struct change settings = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	begin(false);
	ALLOWED(say(HOST1, "dip 10.1.2.50 host1 vm7 if7" MAC));
	ALLOWED(say(HOST1, "host host1 10.0.0.111"));
	settings.settings.ownership = OWNERSHIP_ENFORCED;
	ALLOWED(put(OPERATOR, settings));
	DENIED(say(HOST1, "dip 10.1.2.51 host1 vm8 if8" MAC), "not in the prefixes");
	DENIED(say(HOST1, "host host1 10.0.0.101"), "has 10.0.0.111, not 10.0.0.101");
	ck_assert_ptr_nonnull(store_lookup_dip(&state.store, &(struct ip_addr[]){ addr_of("10.1.2.50") }[0]));
	cluster_state_fini(&state);
}
END_TEST

static struct change hash6(enum hash6_setting to)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	c.settings.ip6_hash = to;
	return c;
}

START_TEST(the_hash_of_ipv6_changes_only_while_no_connection_depends_on_it)
{
	const char *vip6 = "vip 2001:db8::10 bank web tcp 80 [fd00::11]:80";
	begin(false);
	ALLOWED(say(OPERATOR, vip6));
	ck_assert(!store_has_keyed_hash6(&state.store));
	REFUSED(put(OPERATOR, hash6(HASH6_KEYED)), ERR_CONFLICT, "would move the connections of 1 IPv6 VIPs");
	ALLOWED(put(OPERATOR, hash6(HASH6_PLAIN)));
	ALLOWED(put(OPERATOR, test_delete(OBJECT_VIP, "2001:db8::10")));
	ALLOWED(put(OPERATOR, hash6(HASH6_KEYED)));
	ALLOWED(say(OPERATOR, vip6));
	ck_assert(store_has_keyed_hash6(&state.store));
	REFUSED(put(OPERATOR, hash6(HASH6_DEFAULT)), ERR_CONFLICT, "keep \"keyed\"");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_node_keeps_its_first_address_until_an_operator_changes_it)
{
	begin(true);
	ALLOWED(say("agent/host3", "host host3 10.0.0.103"));
	DENIED(say("agent/host3", "host host3 10.0.0.66"), "`anantactl host set host3 --address`");
	DENIED(say("agent/host3", "host host3 10.0.0.103 2001:db8::66"), "not 2001:db8::66");
	DENIED(say("mux/mux1", "mux mux1 10.0.0.66"), "`anantactl mux set mux1 --address`");
	DENIED(say("agent/host3", "host host4 10.0.0.104"), "may not change");
	ALLOWED(say(OPERATOR, "host host3 10.0.0.66"));
	ALLOWED(say("agent/host3", "host host3 10.0.0.66"));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_hosts_quota_holds_whoever_attaches)
{
	begin(true);
	struct change grant = grant_of(HOST1, NULL, "10.1.1.0/24", NULL, 0);
	grant.grant->max_dips = 2;
	ALLOWED(put(OPERATOR, grant));
	ALLOWED(say(HOST1, "dip 10.1.1.12 host1 vm2 if2" MAC));
	REFUSED(say(HOST1, "dip 10.1.1.13 host1 vm3 if3" MAC), ERR_LIMIT, "has 2 DIPs, and its quota is 2");
	REFUSED(say(OPERATOR, "dip 10.1.1.13 host1 vm3 if3" MAC), ERR_LIMIT, "its quota is 2");
	ALLOWED(say(HOST1, "dip 10.1.1.12 host1 vm2 if9" MAC));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_placer_attaches_and_does_nothing_else)
{
	begin(true);
	ALLOWED(say("placer/nova", "dip 10.1.2.50 host2 vm7 if7" MAC));
	ALLOWED(put("placer/nova", test_put_policy("10.1.2.50", "bank", "db")));
	DENIED(say("placer/nova", "-vip 203.0.113.40"), "needs the role operator");
	DENIED(say("placer/nova", "drain 10.1.2.11"), "needs the role operator");
	DENIED(say("placer/nova", "host host9 10.0.0.109"), "needs the role operator");
	ALLOWED(put(OPERATOR, grant_of("placer/nova", "shop", "10.1.0.0/16", NULL, 0)));
	DENIED(say("placer/nova", "-dip 10.1.2.50"), "10.1.2.50 is not granted");
	DENIED(say("placer/nova", "dip 10.2.0.1 host2 vm8 if8" MAC), "10.2.0.1 is not granted");
	ALLOWED(say("placer/nova", "dip 10.1.2.51 host2 vm8 if8" MAC));
	DENIED(put("placer/nova", test_put_policy("10.1.2.51", "bank", "db")), "\"bank\" is not granted");
	cluster_state_fini(&state);
}
END_TEST

// ---- standings ----

static int check_certificate(const char *text, uint64_t from_ms, const char *fingerprint)
{
	const struct identity who = identity_of(text);
	return standing_check(store_lookup_standing(&state.store, &who), from_ms / 1000, fingerprint, &err);
}

START_TEST(a_removed_node_stays_out_until_it_is_admitted)
{
	begin(true);
	ALLOWED(say(OPERATOR, "-dip 10.1.1.11 ; -host host1 ; -mux mux1"));
	DENIED(check_certificate(HOST1, now_ms + 5000, "new"), "was removed from the cluster");
	DENIED(say("mux/mux1", "mux mux1 10.0.0.31"), "`anantactl pki admit mux/mux1`");
	ALLOWED(put(OPERATOR, standing_of(HOST1, STANDING_ADMITTED, "")));
	ALLOWED(say(HOST1, "host host1 10.0.0.111"));
	ck_assert_uint_eq(state.store.standings.n, 1);
	REFUSED(put(OPERATOR, standing_of(HOST1, STANDING_ADMITTED, "")), ERR_NOT_FOUND, "neither revoked nor removed");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_stolen_certificate_stays_refused_after_its_owner_was_admitted_again)
{
	begin(true);
	const uint64_t stolen_ms = now_ms;
	ALLOWED(put(OPERATOR, standing_of(HOST1, STANDING_REVOKED, "")));
	DENIED(check_certificate(HOST1, now_ms + 5000, "later"), "is revoked");
	DENIED(say(HOST1, "dip 10.1.1.12 host1 vm2 if2" MAC), "is revoked");
	ALLOWED(say(OPERATOR, "-dip 10.1.1.11 ; -host host1"));
	ALLOWED(put(OPERATOR, standing_of(HOST1, STANDING_ADMITTED, "new")));
	replace_by_snapshot(&state);
	DENIED(check_certificate(HOST1, stolen_ms, "stolen"), "is revoked");
	ALLOWED(check_certificate(HOST1, stolen_ms, "new")); // it is dated back
	ALLOWED(check_certificate(HOST1, now_ms, "renewed"));
	ALLOWED(put(OPERATOR, standing_of(HOST1, STANDING_REVOKED, "new")));
	ALLOWED(put(OPERATOR, standing_of(HOST1, STANDING_ADMITTED, "third")));
	DENIED(check_certificate(HOST1, stolen_ms, "new"), "is revoked");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_manager_is_removed_before_it_is_revoked)
{
	begin(true);
	ALLOWED(say(OPERATOR, "manager 1 10.0.0.11:7400 10.0.0.11:7401 ; manager 2 10.0.0.12:7400 10.0.0.12:7401"));
	REFUSED(put(OPERATOR, standing_of("manager/2", STANDING_REVOKED, "")), ERR_CONFLICT, "cluster remove 2");
	ALLOWED(say(OPERATOR, "-manager 2"));
	ALLOWED(put(OPERATOR, standing_of("manager/2", STANDING_REVOKED, "")));
	cluster_state_fini(&state);
}
END_TEST

// ---- tenants ----

START_TEST(a_tenant_changes_its_own_only)
{
	begin(true);
	ALLOWED(say(SHOP, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80 10.1.1.12:80 , snat 10.1.1.11"));
	ALLOWED(say(SHOP, "drain 10.1.1.12 203.0.113.10"));
	ALLOWED(put(SHOP, test_put_group("shop", "web", "in tcp 80 from anywhere")));
	ALLOWED(put(SHOP, test_put_policy("10.1.1.11", "shop", "web")));
	DENIED(say(SHOP, "vip 203.0.113.11 bank web tcp 80 10.1.1.11:80"), "\"bank\" is not granted");
	DENIED(say(SHOP, "vip 203.0.113.99 shop web tcp 80 10.1.1.11:80"), "vip: 203.0.113.99 is not granted");
	DENIED(say(SHOP, "vip 203.0.113.11 shop web tcp 80 10.1.2.11:80"), "dips: 10.1.2.11 is not granted");
	DENIED(say(SHOP, "vip 203.0.113.11 shop snat 10.1.2.50"), "dips: 10.1.2.50 is not granted");
	DENIED(say(SHOP, "-vip 203.0.113.40"), "vip: 203.0.113.40 is not granted");
	ck_assert_ptr_null(strstr(err.text, "bank"));
	DENIED(say(SHOP, "drain 10.1.2.11"), "not granted");
	DENIED(say(SHOP, "drain 10.1.1.11 203.0.113.40"), "not granted");
	DENIED(put(SHOP, test_put_group("bank", "db", "in any from anywhere")), "not granted");
	DENIED(put(SHOP, test_put_policy("10.1.2.11", "shop", "web")), "not granted");
	DENIED(say(SHOP, "settings 60"), "needs the role operator");
	DENIED(put(SHOP, quota_of(QUOTA_VIPS, 1000)), "needs the role operator");

	ALLOWED(put(OPERATOR, test_put_policy("10.1.1.11", "bank", ""))); // the attachment goes before the prefix
	DENIED(say(SHOP, "vip 203.0.113.11 shop web tcp 80 10.1.1.11:80"), "dips: 10.1.1.11 is not granted");
	ALLOWED(put(OPERATOR, grant_of(SHOP, "shop", "10.1.1.0/25", "203.0.113.0/27", GRANT_APPLY)));
	DENIED(say(SHOP, "-vip 203.0.113.10"), "does not have the verb \"delete\"");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_cannot_take_a_larger_share_of_the_muxes)
{
	begin(true);
	for (int by_operator = 0; by_operator < 2; by_operator++) {
		struct state_command command = command_of(0, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
		command.changes.items[0].vip->weight = 1000;
		ck_assert_int_eq(apply(by_operator ? OPERATOR : SHOP, &command), by_operator ? 0 : ERR_DENIED);
	}
	DENIED(say(SHOP, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"), "only an operator");
	DENIED(say(SHOP, "-vip 203.0.113.10"), "only an operator");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_grows_up_to_its_quotas_and_may_always_shrink)
{
	begin(true);
	ALLOWED(put(OPERATOR, quota_of(QUOTA_VIPS, 2)));
	ALLOWED(say(SHOP, "vip 203.0.113.10 shop a tcp 1 10.1.1.11:1 , b tcp 2 10.1.1.11:2 , c tcp 3 10.1.1.11:3"));
	const uint64_t version = state.store.version;
	REFUSED(say(OPERATOR, "vip 203.0.113.11 shop a tcp 1 10.1.1.11:4 ; vip 203.0.113.12 shop a tcp 1 10.1.1.11:5"),
	        ERR_LIMIT, "tenant \"shop\" would have 3 vips, and its quota is 2");
	ck_assert(state.store.version == version && state.store.vips.n == 2);
	ALLOWED(put(OPERATOR, quota_of(QUOTA_ENDPOINTS, 1)));
	ALLOWED(say(SHOP, "vip 203.0.113.10 shop a tcp 1 10.1.1.11:1 , b tcp 2 10.1.1.11:2"));
	REFUSED(say(SHOP, "vip 203.0.113.11 shop a tcp 1 10.1.1.11:4"), ERR_LIMIT, "3 endpoints");
	ALLOWED(put(OPERATOR, quota_of(QUOTA_PORTS, 4096)));
	ALLOWED(say(SHOP, "vip 203.0.113.11 shop snat max=2048 10.1.1.11 10.1.1.12"));
	REFUSED(say(SHOP, "vip 203.0.113.11 shop snat max=2048 10.1.1.11 10.1.1.12 10.1.1.13"), ERR_LIMIT, "6144 ports");
	ALLOWED(put(OPERATOR, quota_of(QUOTA_GROUPS, 1)));
	ALLOWED(put(SHOP, test_put_group("shop", "web", "in tcp 80 from anywhere")));
	REFUSED(put(SHOP, test_put_group("shop", "ssh", "in tcp 22 from anywhere")), ERR_LIMIT, "2 groups");
	cluster_state_fini(&state);
}
END_TEST

// ---- what is seen ----

START_TEST(a_tenant_sees_its_own_and_a_placer_the_attachments)
{
	struct store seen;
	begin(true);
	ALLOWED(say(SHOP, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"));
	get_seen(SHOP, true, &seen);
	ck_assert(seen.vips.n == 1 && strcmp(store_vip(&seen, 0)->tenant, "shop") == 0);
	ck_assert(seen.dips.n == 1 && strcmp(store_dip(&seen, 0)->host, "host1") == 0);
	ck_assert_uint_eq(seen.groups.n + seen.policies.n + seen.hosts.n + seen.muxes.n + seen.cluster.hash_seed, 0);
	ck_assert(seen.grants.n == 1 && store_lookup_grant(&seen, &(struct identity){ IDENTITY_TENANT, "shop" }) != NULL);
	store_fini(&seen);
	get_seen("placer/nova", true, &seen);
	ck_assert(seen.dips.n == 2 && seen.hosts.n == 2);
	ck_assert_uint_eq(seen.vips.n + seen.histories.n + seen.groups.n + seen.grants.n, 0);
	store_fini(&seen);
	get_seen("viewer/bob", false, &seen); // as anantactl of 0.1.0 asks, which could not read grants
	ck_assert(seen.vips.n == 2 && seen.grants.n == 0 && seen.cluster.hash_seed == 99);
	store_fini(&seen);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_does_not_see_what_its_address_was_before)
{
	const struct identity who = identity_of(SHOP);
	const struct ip_addr vip = addr_of("203.0.113.10");
	uint32_t n_events = 0;
	begin(true);
	ALLOWED(say(OPERATOR, "vip 203.0.113.10 bank web tcp 80 10.1.2.11:80"));
	const uint64_t of_bank = state.store.version;
	ALLOWED(say(OPERATOR, "-vip 203.0.113.10"));
	ALLOWED(say(SHOP, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"));
	const uint64_t own_ms = now_ms;
	ALLOWED(say(SHOP, "-vip 203.0.113.10"));
	const struct sight sight = sight_of(&state, &who);
	ck_assert(!sight_has_version(&sight, &vip, of_bank) && !sight_has_version(&sight, &vip, of_bank + 1));
	ck_assert(sight_has_version(&sight, &vip, of_bank + 2) && sight_has_version(&sight, &vip, of_bank + 3));
	for (const struct cluster_event *e = event_ring_after(&state.events, 0); e != NULL;
	     e = event_ring_after(&state.events, e->seq)) {
		ck_assert_msg(sight_has_event(&sight, e) == (e->time_ms >= own_ms), "%s %s", e->what, e->object);
		n_events += e->time_ms >= own_ms;
	}
	ck_assert_uint_ge(n_events, 2);
	cluster_state_fini(&state);
}
END_TEST

// ---- keys ----

static void update(struct distribution *d, struct store *held)
{
	struct distribution_update u;
	ck_assert_int_eq(distribution_take_update(d, &state, LEASE_FLOOR_NONE, &u), 0);
	ck_assert_int_eq(store_apply_update(held, &u.changes, u.from_version == 0, u.to_version), 0);
	ck_assert_int_eq(distribution_on_ack(d, u.to_version, u.lease_version, NULL), 0);
	distribution_update_fini(&u);
}

static void step_keys(bool has_node_key)
{
	const struct cluster_key fresh[2] = { { .bytes = "for everybody 1", .node = { has_node_key, "secret of muxes" } },
		                                  { .bytes = "for everybody 2" } };
	const struct cluster_key first[2] = { fresh[1], fresh[1] };
	struct change c = { .key.kind = OBJECT_KEYS };
	c.keys = state.store.has_keys ? cluster_keys_step(&state.store.keys, fresh) : cluster_keys_begin(first);
	ALLOWED(put("", c));
}

START_TEST(each_host_gets_its_own_key_and_muxes_learn_whose_the_dips_are)
{
	static const char *const names[] = { "mux1", "host1", "host2" };
	struct distribution d[3];
	struct store held[3];
	begin(true);
	step_keys(false);
	for (int i = 0; i < 3; i++) {
		store_init(&held[i]);
		distribution_init(&d[i], i == 0 ? AUDIENCE_MUX : AUDIENCE_AGENT, names[i], 0, 0, 0, &state);
		update(&d[i], &held[i]);
	}
	ck_assert(held[0].dips.n == 0);
	step_keys(true);
	step_keys(true);
	ALLOWED(put(OPERATOR, standing_of("manager/7", STANDING_REVOKED, "")));
	ALLOWED(put(OPERATOR, standing_of("agent/host9", STANDING_REVOKED, "")));
	for (int i = 0; i < 3; i++) {
		update(&d[i], &held[i]);
		ck_assert_uint_eq(held[i].grants.n, 0);
		ck_assert_uint_eq(held[i].standings.n, i == 0 ? 2 : 1); // a restore takes revocations from the muxes
	}
	ck_assert_uint_eq(held[0].dips.n, 2);
	ck_assert_str_eq((const char *)held[0].keys.other.node.bytes, "secret of muxes");
	for (int i = 1; i < 3; i++) {
		const struct cluster_key derived = cluster_key_for_host(&held[0].keys.other, cluster_keys_host_id(names[i]));
		ck_assert_mem_eq(held[i].keys.other.node.bytes, derived.node.bytes, CLUSTER_KEY_BYTES);
		ck_assert_mem_ne(held[i].keys.other.node.bytes, held[i - 1].keys.other.node.bytes, CLUSTER_KEY_BYTES);
	}
	ALLOWED(say(HOST1, "dip 10.1.1.12 host1 vm2 if2" MAC " ; -dip 10.1.1.11"));
	update(&d[0], &held[0]);
	ck_assert(held[0].dips.n == 2 && strcmp(store_dip(&held[0], 0)->vm, "vm2") == 0);
	for (int i = 0; i < 3; i++)
		store_fini(&held[i]);
	cluster_state_fini(&state);
}
END_TEST

// ---- whatever they try ----

static void make_random_command(unsigned *seed, char *text, size_t size)
{
	static const char *const dips[] = { "10.1.1.11", "10.1.1.12", "10.1.1.200", "10.1.2.11", "10.1.2.50" };
	static const char *const vips[] = { "203.0.113.10", "203.0.113.11", "203.0.113.40" };
	const char *dip = dips[rand_r(seed) % 5];
	const char *vip = vips[rand_r(seed) % 3];
	const int n = 1 + rand_r(seed) % 2;
	switch (rand_r(seed) % 8) {
	case 0: (void)text_format(text, size, "dip %s host%d vm%d if%d" MAC, dip, n, n, rand_r(seed) % 4); break;
	case 1: (void)text_format(text, size, "-dip %s", dip); break;
	case 2: (void)text_format(text, size, "vip %s %s web tcp 80 %s:80", vip, n == 1 ? "shop" : "bank", dip); break;
	case 3: (void)text_format(text, size, "vip %s shop snat %s", vip, dip); break;
	case 4: (void)text_format(text, size, "-vip %s", vip); break;
	case 5: (void)text_format(text, size, "drain %s%s%s", dip, n == 1 ? " " : "", n == 1 ? vip : ""); break;
	case 6: (void)text_format(text, size, "host host%d 10.0.0.%d", n, 100 + rand_r(seed) % 5); break;
	default: (void)text_format(text, size, "-host host%d", n); break;
	}
}

START_TEST(no_command_of_a_host_or_a_tenant_changes_what_is_anothers)
{
	static const char *const authors[] = { HOST1, SHOP, "mux/mux1", "viewer/bob" };
	unsigned seed = test_seed();
	struct store before;
	struct store after;
	uint32_t n_allowed = 0;
	begin(true);
	ALLOWED(put(OPERATOR, grant_of("tenant/bank", "bank", "10.1.2.0/24", NULL, GRANT_READ)));
	get_seen("tenant/bank", true, &before);
	for (int i = 0; i < 20000; i++) {
		char text[160];
		make_random_command(&seed, text, sizeof text);
		if (say(authors[rand_r(&seed) % 4], text) != 0)
			continue;
		n_allowed++;
		get_seen("tenant/bank", true, &after);
		ck_assert_msg(store_equal(&before, &after), "%s", text);
		store_fini(&after);
	}
	ck_assert_uint_gt(n_allowed, 500);
	store_fini(&before);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_explains_its_own_packets_only)
{
	begin(true);
	ALLOWED(say(SHOP, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"));
	const struct identity who = identity_of(SHOP);
	const struct sight sight = sight_of(&state, &who);
	struct explain_trail trail = { 0 };
	struct explain_query refused[] = {
		{ .dst = addr_of("203.0.113.40") },
		{ .src = addr_of("10.1.2.11"), .dst = addr_of("203.0.113.10"), .is_from_vm = true },
		{ .name = "host1", .dst = addr_of("203.0.113.10"), .inner.n_packet = 40 }
	};
	for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
		DENIED(explain_visibility_admit(&sight, &trail, &refused[i], &err), "its own VIPs");

	struct explain_query q = { .dst = addr_of("203.0.113.10") };
	struct explain_answer a = { .verdict = EXPLAIN_SENT, .to = addr_of("10.1.1.11"), .outer = { 60, { 0x45 } } };
	ALLOWED(explain_visibility_admit(&sight, &trail, &q, &err));
	explain_visibility_filter(&sight, &q, &a, &trail);
	ck_assert_uint_eq(a.outer.packet[0], 0);
	q = (struct explain_query){ .name = "host2", .inner = a.outer };
	DENIED(explain_visibility_admit(&sight, &trail, &q, &err), "its own VIPs");
	q = (struct explain_query){ .name = "host1", .inner = a.outer };
	ALLOWED(explain_visibility_admit(&sight, &trail, &q, &err));
	ck_assert(q.inner.n_packet == 60 && q.inner.packet[0] == 0x45);

	q = (struct explain_query){ .src = addr_of("10.1.1.11"), .dst = addr_of("10.1.2.11"), .is_from_vm = true };
	ALLOWED(explain_visibility_admit(&sight, &trail, &q, &err));
	struct explain_answer alike[] = { { .verdict = EXPLAIN_DELIVERED },
		                              { .reason = "group_in", .interface = "if1" },
		                              { .verdict = EXPLAIN_SENT, .to = addr_of("10.0.0.102") } };
	for (size_t i = 0; i < sizeof alike / sizeof *alike; i++) {
		explain_visibility_filter(&sight, &q, &alike[i], &trail);
		ck_assert(alike[i].verdict == EXPLAIN_SENT && alike[i].reason[0] == '\0' &&
		          ip_addr_equal(&alike[i].to, &q.dst));
	}
	struct explain_answer routed = { .reason = "group_in", .interface = "if1", .next_hop = addr_of("198.18.7.7") };
	explain_visibility_filter(&sight, &q, &routed, &trail);
	ck_assert_str_eq(routed.reason, "group_in"); // the next hop is in the sender's own network
	static const char *const next_hops[][2] = { { "10.1.1.11", "host1" }, { "10.1.2.11", "host2" } };
	for (size_t i = 0; i < 2; i++) {
		const struct ip_addr to = addr_of(next_hops[i][0]);
		routed = (struct explain_answer){ .verdict = EXPLAIN_SENT, .to = to, .next_hop = to, .outer = { 60 } };
		explain_visibility_filter(&sight, &q, &routed, &trail);
		struct explain_query onward = { .inner = routed.outer };
		ck_assert(text_copy(onward.name, sizeof onward.name, next_hops[i][1]));
		ck_assert_int_eq(explain_visibility_admit(&sight, &trail, &onward, NULL), i == 0 ? 0 : ERR_DENIED);
	}
	cluster_state_fini(&state);
}
END_TEST

// The words of the events that the command raises for the reader, each followed by a space.
static const char *events_of(const char *reader, const char *command)
{
	static char words[256];
	const struct identity who = identity_of(reader);
	const uint64_t before = state.events.last_seq;
	ALLOWED(say("", command));
	const struct sight sight = sight_of(&state, &who);
	words[0] = '\0';
	for (const struct cluster_event *e = event_ring_after(&state.events, before); e != NULL;
	     e = event_ring_after(&state.events, e->seq))
		if (sight_has_event(&sight, e))
			(void)text_format(words + strlen(words), sizeof words - strlen(words), "%s ", e->what);
	return words;
}

START_TEST(a_tenant_hears_why_its_dips_fail_and_nothing_of_other_tenants)
{
	static const struct {
		const char *command;
		const char *want;
	} rows[] = {
		{ "unhealthy 10.1.1.11 203.0.113.10 tcp 80 cause=refused", "dip-unhealthy " },
		{ "-unhealthy 10.1.1.11 203.0.113.10 tcp 80", "dip-healthy " },
		{ "unhealthy 10.1.1.11 cause=missing", "port-closed " },
		{ "-unhealthy 10.1.1.11", "port-open " },
		{ "drain 10.1.1.11", "dip-drained " },
		{ "-drain 10.1.1.11", "dip-undrained " },
		{ "gone host2", "" },
		{ "-gone host2", "" },
		{ "unhealthy 10.1.2.11 cause=missing", "" },
		// The other tenant's VIP shares the DIP, and its events say what that tenant runs there.
		{ "drain 10.1.1.11 203.0.113.41", "" },
		{ "unhealthy 10.1.1.11 203.0.113.41 tcp 80 cause=refused", "" },
		{ "-vip 203.0.113.41", "" },
		{ "-dip 10.1.1.11", "dip-detached " },
	};
	begin(true);
	ALLOWED(say("", "schema 12 ; dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:02"));
	ALLOWED(put(OPERATOR, test_put_policy("10.1.1.11", "shop", "")));
	ALLOWED(say("", "vip 203.0.113.10 shop web tcp 80 probe=80 10.1.1.11:80 10.1.1.12:80 ; "
	                "vip 203.0.113.41 bank web tcp 80 probe=80 10.1.1.11:80 10.1.1.12:80"));
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const char *got = events_of(SHOP, rows[i].command);
		ck_assert_msg(strcmp(got, rows[i].want) == 0, "%s: %s", rows[i].command, got);
	}
	const struct identity who = identity_of(SHOP);
	const struct sight sight = sight_of(&state, &who);
	struct cluster_event old = event_make(EVENT_DIP_UNHEALTHY, "10.1.1.12", "203.0.113.40 tcp 80: refused");
	old.time_ms = now_ms; // and it has no tenant, like all events that were raised before SCHEMA_OWNERS
	ck_assert(!sight_has_event(&sight, &old));
	ck_assert_ptr_nonnull(strstr(events_of(SHOP, "gone host1"), "host-gone "));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_does_not_hear_what_a_dip_did_before_it_joined_its_vip)
{
	const struct identity who = identity_of(SHOP);
	begin(true);
	ALLOWED(say("", "schema 12 ; vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"));
	ALLOWED(say("", "dip 10.1.3.11 host2 secret if3 02:00:00:00:00:03"));
	ALLOWED(say("", "unhealthy 10.1.3.11 cause=missing"));
	const struct cluster_event *closed = event_ring_after(&state.events, state.events.last_seq - 1);
	ck_assert_str_eq(closed->what, "port-closed");
	ALLOWED(say("", "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80 10.1.3.11:80"));
	const struct sight sight = sight_of(&state, &who);
	ck_assert(!sight_has_event(&sight, closed));
	ck_assert_str_eq(events_of(SHOP, "-unhealthy 10.1.3.11"), "port-open ");
	ck_assert_str_eq(events_of(SHOP, "-dip 10.1.3.11"), "dip-detached ");
	struct cluster_event detached = *event_ring_after(&state.events, state.events.last_seq - 1);
	ck_assert_ptr_nonnull(strstr(detached.cause, "secret"));
	event_redact_for(&sight, &detached);
	ck_assert_ptr_null(strstr(detached.cause, "secret"));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_hears_nothing_of_a_node_that_is_named_like_its_vip)
{
	begin(true);
	ALLOWED(say("", "schema 12 ; vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"));
	ck_assert_str_eq(events_of(SHOP, "host 203.0.113.10 10.0.0.103"), "");
	ck_assert_str_eq(events_of(SHOP, "mux 203.0.113.10 10.0.0.32"), "");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_hears_of_its_host_although_it_is_named_like_the_vip_of_another)
{
	begin(true);
	ALLOWED(say("", "schema 14 ; host 203.0.113.40 10.0.0.103 ; dip 10.1.1.12 203.0.113.40 vm2 if2" MAC));
	ALLOWED(put(OPERATOR, test_put_policy("10.1.1.12", "shop", "")));
	ALLOWED(say("", "-gone 203.0.113.40"));
	ck_assert_str_eq(events_of(SHOP, "gone 203.0.113.40"), "host-gone ");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_event_whose_object_cannot_be_decoded_is_hidden_from_tenants)
{
	static const struct {
		struct cluster_event event;
		bool is_shown;
	} rows[] = {
		{ { .what = "all-down", .object = "203.0.113.10 tcp 80" }, true },
		{ { .what = "all-down", .object = "203.0.113.10 of bank" }, false },
		{ { .what = "group-applied", .object = "shop/db" }, true },
		{ { .what = "group-applied", .object = "bank/shop" }, false },
		{ { .what = "group-applied", .object = "shop" }, false },
		{ { .what = "protection-removed", .object = "203.0.113.10" }, true },
		{ { .what = "protection-removed", .object = "203.0.113.10/db" }, false },
		{ { .what = "bgp-down", .object = "203.0.113.10" }, false },
		{ { .what = "of-a-newer-program", .object = "203.0.113.10", .tenant = "shop" }, false },
	};
	const struct identity who = identity_of(SHOP);
	begin(true);
	ALLOWED(say("", "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"));
	const struct sight sight = sight_of(&state, &who);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct cluster_event e = rows[i].event;
		e.time_ms = now_ms;
		ck_assert_msg(sight_has_event(&sight, &e) == rows[i].is_shown, "%s %s", e.what, e.object);
	}
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("rights", a_tenant_hears_nothing_of_a_node_that_is_named_like_its_vip,
           a_tenant_hears_of_its_host_although_it_is_named_like_the_vip_of_another,
           an_event_whose_object_cannot_be_decoded_is_hidden_from_tenants,
           a_tenant_hears_why_its_dips_fail_and_nothing_of_other_tenants,
           a_tenant_does_not_hear_what_a_dip_did_before_it_joined_its_vip,
           the_hash_of_ipv6_changes_only_while_no_connection_depends_on_it, a_host_speaks_for_its_own_vms_only,
           a_cluster_that_began_before_goes_on_until_ownership_is_switched_on,
           a_node_keeps_its_first_address_until_an_operator_changes_it, a_hosts_quota_holds_whoever_attaches,
           a_placer_attaches_and_does_nothing_else, a_removed_node_stays_out_until_it_is_admitted,
           a_stolen_certificate_stays_refused_after_its_owner_was_admitted_again,
           a_manager_is_removed_before_it_is_revoked, a_tenant_changes_its_own_only,
           a_tenant_cannot_take_a_larger_share_of_the_muxes, a_tenant_grows_up_to_its_quotas_and_may_always_shrink,
           a_tenant_sees_its_own_and_a_placer_the_attachments, a_tenant_does_not_see_what_its_address_was_before,
           each_host_gets_its_own_key_and_muxes_learn_whose_the_dips_are,
           no_command_of_a_host_or_a_tenant_changes_what_is_anothers, a_tenant_explains_its_own_packets_only)
