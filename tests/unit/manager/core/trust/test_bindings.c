// A VIP's use of a DIP is bound to the DIP's owner, and a tenant undoes no operator's measure.
#include "tests/unit/manager/core/trust/owners.h"

#include "common/base/hash.h"

#define SPARE "10.1.2.11" // has no tenant, and is in shop's prefixes
#define ATTACH_SPARE "dip " SPARE " host1 spare if2" MAC
#define WEB "vip " VIP " shop web tcp 80 "
#define BOTH WEB DIP ":80 " SPARE ":80"

static bool is_disowned(const char *dip)
{
	return store_is_disowned(&state.store, ADDR(VIP), ADDR(dip));
}

static void pass_to(const char *dip, const char *tenant)
{
	ALLOWED(put(OPERATOR, tenant != NULL ? test_put_policy(dip, tenant, "") : test_delete(OBJECT_DIP_POLICY, dip)));
}

static int give(const char *author, const char *vip, const char *tenant)
{
	struct vip_config *config = test_empty_vip(vip);
	(void)text_copy(config->tenant, sizeof config->tenant, tenant);
	config->vm.dip = addr_of(DIP);
	return put(author, test_put_vip(config));
}

START_TEST(a_dip_of_another_owner_counts_as_detached_until_it_comes_back)
{
	struct store view;
	begin("schema 5");
	ALLOWED(say(OPERATOR, ATTACH_SPARE));
	ALLOWED(say(SHOP, BOTH " , snat " DIP " ; drain " DIP));
	pass_to(DIP, "bank");
	replace_by_snapshot(&state);
	ck_assert(!gets_connections(DIP) && count_events("dip-disowned") == 1 && state.store.drains.n == 0);
	ck_assert_uint_eq(get_sent("host1", &view), 0);
	ck_assert(!vip_config_has_dip(store_vip(&view, 0), ADDR(DIP)) &&
	          vip_config_has_dip(store_vip(&view, 0), ADDR(SPARE)));
	store_fini(&view);
	get_seen(SHOP, false, &view);
	ck_assert(store_lookup_address(&view, ADDR(DIP)) == NULL && store_is_disowned(&view, ADDR(VIP), ADDR(DIP)));
	store_fini(&view);
	pass_to(DIP, "shop");
	ck_assert(gets_connections(DIP) && count_events("dip-disowned-over") == 1);
	ck_assert_uint_gt(get_sent("host1", &view), 0);
	store_fini(&view);
	ALLOWED(say(SHOP, "-vip " VIP));
	ck_assert_uint_eq(state.store.bindings.n, 0);
	cluster_state_fini(&state);
}
END_TEST

// o, t: an operator or the tenant writes the pair. r: it is removed. w: its weight changes. a, d: the DIP is attached, or deleted.
// S, B, C, N: it passes to shop, bank, a third tenant, or none. F: the cluster is finalized. g, G: shop loses its prefix, bank gets it.
static void play(char step)
{
	switch (step) {
	case 'o':
	case 't': ALLOWED(say(step == 'o' ? OPERATOR : SHOP, BOTH)); break;
	case 'r': ALLOWED(say(OPERATOR, WEB DIP ":80")); break;
	case 'w': ALLOWED(say(OPERATOR, BOTH "*2")); break;
	case 'a': ALLOWED(say(OPERATOR, ATTACH_SPARE)); break;
	case 'd': ALLOWED(say(OPERATOR, "-dip " SPARE)); break;
	case 'F': ALLOWED(say(OPERATOR, "schema 5")); break;
	case 'g': ALLOWED(put(OPERATOR, grant_of(SHOP, "shop", NULL, NULL, GRANT_ALL_VERBS))); break;
	case 'G': ALLOWED(put(OPERATOR, grant_of(BANK, "bank", "10.1.2.0/24", NULL, GRANT_ALL_VERBS))); break;
	case 'S': pass_to(SPARE, "shop"); break;
	case 'N': pass_to(SPARE, NULL); break;
	default: pass_to(SPARE, step == 'B' ? "bank" : "cafe");
	}
}

START_TEST(a_pair_holds_for_the_owner_that_it_was_written_for)
{
	static const char *const in_use[] = { "Fat",   "Fatg",    "FatG",    "FaogG",  "FatS",  "FaoB", "FatroB", "FaBo",
		                                  "Faoda", "FaSodaS", "FaBodaB", "FatBro", "aStBF", "aoFB", "aStB" };
	static const char *const disowned[] = { "FatB",   "FatgG",  "FatGg",  "FatdgGa", "FtaB",  "FaSoB",
		                                    "FaSoN",  "FaSoda", "FaodaB", "FaBoC",   "FaoBC", "FaSoBw",
		                                    "FaStBt", "FaStrB", "aStBFC", "aStdFaB", "FaBoSB" };
	const size_t n_in_use = sizeof in_use / sizeof *in_use;
	for (size_t i = 0; i < n_in_use + sizeof disowned / sizeof *disowned; i++) {
		const char *steps = i < n_in_use ? in_use[i] : disowned[i - n_in_use];
		begin("schema 4");
		for (const char *step = steps; *step != '\0'; step++)
			play(*step);
		ck_assert_msg(is_disowned(SPARE) == (i >= n_in_use) && gets_connections(SPARE) == (i < n_in_use), "%s", steps);
		cluster_state_fini(&state);
	}
}
END_TEST

// After each of these steps, one bit says whether the pair is disowned. A step that is refused changes nothing.
static uint64_t play_at_random(const char *schema, uint64_t seed)
{
	static const char *const writes[] = { BOTH, WEB DIP ":80", WEB SPARE ":80", BOTH " 10.1.2.12:80", "-vip " VIP };
	uint64_t outcomes = 0;
	begin(schema);
	for (uint32_t i = 0; i < 64; i++) {
		const uint64_t choice = hash_mix64(seed + i);
		const char *tenants[] = { "shop", "bank" };
		const char *prefix = choice >> 20 & 1 ? "10.1.0.0/16" : NULL;
		switch (choice % 10) {
		case 0: (void)say(OPERATOR, writes[(choice >> 8) % 5]); break;
		case 1:
		case 2:
		case 3: (void)say(SHOP, writes[(choice >> 8) % 5]); break;
		case 4: (void)say(OPERATOR, ATTACH_SPARE); break;
		case 5: (void)say(OPERATOR, choice >> 8 & 1 ? "-dip " SPARE : ATTACH_SPARE); break;
		case 6: (void)put(OPERATOR, test_put_policy(SPARE, tenants[choice >> 8 & 1], "")); break;
		case 7: (void)put(OPERATOR, test_delete(OBJECT_DIP_POLICY, SPARE)); break;
		case 8: ALLOWED(put(OPERATOR, grant_of(SHOP, "shop", prefix, VIP "/32", GRANT_ALL_VERBS))); break;
		default: ALLOWED(put(OPERATOR, grant_of(BANK, "bank", prefix, NULL, GRANT_ALL_VERBS)));
		}
		outcomes |= (uint64_t)is_disowned(SPARE) << i;
		if (i == seed % 256)
			replace_by_snapshot(&state);
	}
	cluster_state_fini(&state);
	return outcomes;
}

START_TEST(a_common_mark_decides_as_the_marks_of_its_pairs_would)
{
	const uint64_t seed = test_seed();
	uint32_t n_with_disowned = 0;
	for (uint64_t i = 0; i < 80; i++) {
		const uint64_t outcomes = play_at_random("schema 12", hash_mix64(seed + i));
		ck_assert_uint_eq(play_at_random("schema 13", hash_mix64(seed + i)), outcomes);
		n_with_disowned += outcomes != 0;
	}
	ck_assert_uint_gt(n_with_disowned, 10);
	begin("schema 13");
	ALLOWED(say(SHOP, WEB "10.1.2.21:80 10.1.2.22:80 10.1.2.23:80"));
	ck_assert_uint_eq(state.store.bindings.n, 1);
	ALLOWED(say(SHOP, "-vip " VIP));
	ck_assert_uint_eq(state.store.bindings.n, 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_keeps_a_foreign_dip_but_reaches_no_more_of_it)
{
	begin("schema 5");
	pass_to(DIP, "bank");
	ALLOWED(say(OPERATOR, WEB DIP ":80"));
	ALLOWED(say(SHOP, BOTH));
	ck_assert(!is_disowned(DIP));
	DENIED(say(SHOP, WEB DIP ":22"), DIP " is not granted");
	DENIED(say(SHOP, WEB "probe=22 " DIP ":80"), DIP " is not granted");
	DENIED(say(SHOP, BOTH " , dns udp 80 " DIP ":80"), DIP " is not granted");
	DENIED(say(SHOP, BOTH " , snat " DIP), DIP " is not granted");
	DENIED(give(SHOP, VIP, "shop"), DIP " is not granted");
	pass_to(DIP, "shop");
	ALLOWED(say(OPERATOR, "-dip " DIP));
	ALLOWED(say(SHOP, WEB DIP ":22"));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_former_owners_vip_does_not_stand_in_the_next_ones_way)
{
	begin("schema 5");
	ALLOWED(give(SHOP, VIP, "shop"));
	ALLOWED(say(SHOP, "vip 203.0.113.11 shop web tcp 80 " DIP ":80"));
	ALLOWED(say(OPERATOR, ATTACH_SPARE));
	pass_to(DIP, "bank");
	pass_to(SPARE, "bank");
	ALLOWED(give(BANK, "203.0.113.40", "bank"));
	ALLOWED(say(BANK, "vip 203.0.113.41 bank web tcp 80 " DIP ":80 " SPARE ":80 ; drain " DIP));
	pass_to(DIP, "shop");
	ck_assert(!is_disowned(DIP) && store_is_disowned(&state.store, ADDR("203.0.113.40"), ADDR(DIP)));
	pass_to(DIP, "bank");
	ALLOWED(say(BANK, "-vip 203.0.113.40"));
	ALLOWED(give(OPERATOR, "203.0.113.12", "shop"));
	pass_to(DIP, "shop");
	ck_assert_msg(is_disowned(DIP), "a DIP is translated to one VIP");
	ALLOWED(say(SHOP, "-vip 203.0.113.12"));
	ck_assert(!is_disowned(DIP));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_cannot_delete_a_vip_to_shed_its_mark)
{
	for (enum object_kind kind = OBJECT_VIP_DIVERT; kind <= OBJECT_VIP_BLACKHOLE; kind++) {
		struct change mark = { .key = object_key_of_addr(kind, ADDR(VIP)) };
		begin("schema 5");
		ALLOWED(say(SHOP, BOTH));
		ALLOWED(put(OPERATOR, mark));
		DENIED(say(SHOP, "-vip " VIP), "only an operator may delete it");
		ALLOWED(say(SHOP, WEB DIP ":81"));
		mark.is_delete = true;
		DENIED(put(SHOP, mark), "needs the role operator");
		ALLOWED(put(OPERATOR, mark));
		ALLOWED(say(SHOP, "-vip " VIP));
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_tenant_cannot_end_an_operators_drain)
{
	static const char *const undrains[] = { "-drain " DIP, "-drain " DIP " " VIP };
	for (int i = 0; i < 2; i++) {
		const char *drain = undrains[i] + 1;
		begin("schema 5");
		ALLOWED(say(OPERATOR, ATTACH_SPARE " ; " BOTH));
		ALLOWED(say(SHOP, drain));
		ALLOWED(say(SHOP, undrains[i]));
		ALLOWED(say(SHOP, drain));
		ALLOWED(say(OPERATOR, drain));
		ALLOWED(say(SHOP, drain));
		DENIED(say(SHOP, undrains[i]), "only an operator may undrain it");
		DENIED(say(SHOP, WEB DIP ":80 10.1.2.99:80"), "an operator has drained " DIP);
		ALLOWED(say(SHOP, "-vip " VIP));
		ALLOWED(say(SHOP, BOTH));
		ck_assert(!gets_connections(DIP));
		ALLOWED(say(SHOP, "-vip " VIP));
		ALLOWED(say(OPERATOR, "-dip " DIP));
		ck_assert_uint_eq(state.store.drains.n, 0);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_tenant_cannot_lift_a_dips_limits)
{
	struct change limited = test_put_policy(DIP, "shop", "web");
	limited.policy->egress_bps = 1000000;
	begin("schema 5");
	ALLOWED(put(OPERATOR, limited));
	DENIED(put(SHOP, test_put_policy(DIP, "shop", "web")), "only an operator");
	DENIED(put(SHOP, test_delete(OBJECT_DIP_POLICY, DIP)), "only an operator");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(each_verb_is_needed_for_its_changes_and_for_no_others)
{
	static const uint32_t verbs[] = { GRANT_APPLY, GRANT_DRAIN, GRANT_GROUPS, GRANT_DELETE };
	for (int missing = 0; missing < 4; missing++) {
		int wanted[4] = { 0 };
		wanted[missing] = ERR_DENIED;
		begin("schema 5");
		ALLOWED(say(OPERATOR, ATTACH_SPARE " ; " BOTH));
		ALLOWED(put(OPERATOR, grant_of(SHOP, "shop", NULL, NULL, GRANT_ALL_VERBS & ~verbs[missing])));
		ck_assert_int_eq(say(SHOP, BOTH "*2"), wanted[0]);
		ck_assert_int_eq(say(SHOP, "drain " DIP), wanted[1]);
		ck_assert_int_eq(say(SHOP, "-drain " DIP), wanted[1]);
		ck_assert_int_eq(put(SHOP, test_put_group("shop", "web", "in any from anywhere")), wanted[2]);
		ck_assert_int_eq(put(SHOP, test_put_policy(DIP, "shop", "")), wanted[2]);
		ck_assert_int_eq(say(SHOP, "-vip " VIP), wanted[3]);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(refusals_name_nothing_of_other_tenants)
{
	static const char *const commands[] = { "vip 203.0.113.1 shop web tcp 80 " DIP ":80",
		                                    "vip 203.0.113.2 shop web tcp 80 " DIP ":80",
		                                    "vip 203.0.113.3 shop web tcp 80 " DIP ":80", "drain " DIP };
	begin("schema 5");
	ALLOWED(say(OPERATOR, "host secret 203.0.113.3 ; dip 203.0.113.1 host2 secret if1" MAC
	                      " ; vip 203.0.113.40 bank secret tcp 80 203.0.113.2:80 " DIP ":80"));
	for (size_t i = 0; i < 2 * sizeof commands / sizeof *commands; i++) {
		ck_assert_int_eq(say(i % 2 ? OPERATOR : SHOP, commands[i / 2]), ERR_CONFLICT);
		const bool names_any = strstr(err.text, "secret") != NULL || strstr(err.text, "113.40") != NULL;
		ck_assert_msg(names_any == (i % 2 != 0), "%s", err.text);
	}
	ALLOWED(give(OPERATOR, "203.0.113.41", "bank"));
	REFUSED(give(SHOP, VIP, "shop"), ERR_CONFLICT, "translated to another VIP");
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("bindings", a_dip_of_another_owner_counts_as_detached_until_it_comes_back,
           a_pair_holds_for_the_owner_that_it_was_written_for, a_common_mark_decides_as_the_marks_of_its_pairs_would,
           a_tenant_keeps_a_foreign_dip_but_reaches_no_more_of_it,
           the_former_owners_vip_does_not_stand_in_the_next_ones_way, a_tenant_cannot_delete_a_vip_to_shed_its_mark,
           a_tenant_cannot_end_an_operators_drain, a_tenant_cannot_lift_a_dips_limits,
           each_verb_is_needed_for_its_changes_and_for_no_others, refusals_name_nothing_of_other_tenants)
