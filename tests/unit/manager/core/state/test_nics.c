// A tenant's VM begins closed, and all addresses of a NIC have one policy.
#include "common/model/objects/machine.h"
#include "manager/core/state/nic_rules.h"
#include "tests/unit/manager/core/trust/owners.h"

// VM db has both families at if2, and a second NIC at if3.
#define V4 "10.1.1.12"
#define V6 "2001:db8::12"
#define SECOND "10.1.1.13"
#define DB_MAC " 02:00:00:00:00:02"
#define SHARED "10.1.1.100"

static void begin_db(const char *schema)
{
	begin(schema);
	struct change grant = grant_of(HOST1, "*", "10.1.0.0/16", nullptr, 0);
	grant.grant->dips = memory_resize(grant.grant->dips, 2, sizeof *grant.grant->dips);
	grant.grant->dips[grant.grant->n_dips++] = (struct ip_prefix){ addr_of("2001:db8::"), 64 };
	ALLOWED(put(OPERATOR, grant));
	ALLOWED(put(OPERATOR, test_put_group("shop", "db", "")));
	must_apply(&state, "dip " V4 " host1 db if2" DB_MAC " ; dip " V6 " host1 db if2" DB_MAC);
	must_apply(&state, "dip " SECOND " host1 db if3 02:00:00:00:00:03");
}

// Returns a text like "shop closed", "shop open 1000" with a limit, "shop web" with that group, or "none".
static const char *policy_of(const char *dip)
{
	static char text[3 * NAME_BYTES];
	const struct dip_policy *p = store_lookup_policy(&state.store, ADDR(dip));
	if (p == nullptr)
		return "none";
	const char *kind = dip_policy_is_closed(p) ? "closed" : "open";
	if (p->n_groups > 0)
		kind = store_lookup_group(&state.store, p->groups)->name;
	text_format(text, sizeof text, p->egress_pps != 0 ? "%s %s %u" : "%s %s", p->tenant, kind, (unsigned)p->egress_pps);
	return text;
}

#define EXPECT_NIC(v4, v6)                   \
	do {                                     \
		ck_assert_str_eq(policy_of(V4), v4); \
		ck_assert_str_eq(policy_of(V6), v6); \
	} while (0)

static struct change with_firewall(struct change c, enum firewall firewall)
{
	c.policy->firewall = firewall;
	return c;
}

static struct change with_limit(struct change c, uint64_t pps)
{
	c.policy->egress_pps = pps;
	return c;
}

static struct change naming(struct change c, uint8_t parts)
{
	c.policy->named_parts = parts;
	return c;
}

static constexpr struct change no_policy = {};

// Starts an address of VM db as libvirt's hook does.
static int start(const char *host, const char *dip, const char *interface, struct change policy)
{
	struct state_command command = {};
	struct change c = change_of_step(&(struct dip_info){ .dip = addr_of(dip), .vm = "db" }, host, MOVE_START);
	text_copy(c.dip.interface, sizeof c.dip.interface, interface);
	memcpy(c.dip.mac, (uint8_t[]){ 2, 0, 0, 0, 0, 2 }, sizeof c.dip.mac);
	c.dip.move.clears_omitted = true;
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	if (policy.policy != nullptr)
		ck_assert_int_eq(change_list_append(&command.changes, &policy), 0);
	return apply(OPERATOR, &command);
}

static void stop(const char *dip, bool frees_address)
{
	const struct dip_info *info = store_lookup_address(&state.store, ADDR(dip));
	struct change c = change_of_step(info, info->host, MOVE_STOP);
	c.dip.move.frees_address = frees_address;
	ALLOWED(put(frees_address ? HOST1 : OPERATOR, c));
}

static void stop_nic(void)
{
	stop(V4, false);
	stop(V6, false);
}

START_TEST(a_tenants_vm_is_closed_until_somebody_opens_it)
{
	begin_db("schema 17");
	ALLOWED(put(OPERATOR, test_put_policy(V4, "shop", "")));
	EXPECT_NIC("shop closed", "shop closed");
	ck_assert_str_eq(policy_of(SECOND), "none");
	ck_assert_uint_eq(count_events("protection-removed"), 0);
	ALLOWED(put(SHOP, with_firewall(test_put_policy(V6, "shop", ""), FIREWALL_OPEN)));
	EXPECT_NIC("shop open", "shop open");
	ck_assert_uint_eq(count_events("protection-removed"), 2);
	ck_assert_uint_eq(state.n_open_vms, 1);
	ALLOWED(put(OPERATOR, with_limit(test_put_policy(V4, "shop", ""), 1000)));
	EXPECT_NIC("shop open 1000", "shop open 1000");
	ALLOWED(put(OPERATOR, test_put_policy(V4, "bank", "")));
	EXPECT_NIC("bank closed", "bank closed");
	ck_assert_uint_eq(state.n_open_vms, 0);
	ALLOWED(
		put(OPERATOR, (struct change){ .key = object_key_of_addr(OBJECT_DIP_POLICY, ADDR(V6)), .is_delete = true }));
	EXPECT_NIC("none", "none");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_vm_that_loses_its_last_group_is_closed)
{
	begin_db("schema 17");
	ALLOWED(put(OPERATOR, with_firewall(test_put_policy(V4, "shop", ""), FIREWALL_OPEN)));
	ALLOWED(put(SHOP, test_put_policy(V4, "shop", "db")));
	EXPECT_NIC("shop db", "shop db");
	ALLOWED(put(SHOP, test_put_policy(V6, "shop", "")));
	EXPECT_NIC("shop closed", "shop closed");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_server_is_never_closed)
{
	begin("schema 17");
	must_apply(&state, "host server1 10.0.0.11 shared=1");
	ck_assert(store_lookup_machine(&state.store, ADDR("10.0.0.11")) != nullptr);
	ALLOWED(put(OPERATOR, test_put_closed("10.0.0.11", "shop")));
	ck_assert_str_eq(policy_of("10.0.0.11"), "shop open");
	ck_assert_uint_eq(state.n_open_vms, 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_raise_and_later_restarts_leave_every_vm_as_it_is)
{
	begin_db("schema 16");
	ALLOWED(start("host1", V4, "if2", test_put_policy(V4, "shop", "")));
	ALLOWED(put(OPERATOR, test_put_policy(SECOND, "shop", "")));
	EXPECT_NIC("shop open", "none");
	must_apply(&state, "schema 17");
	stop_nic();
	ALLOWED(start("host1", V6, "if7", no_policy));
	ALLOWED(start("host1", V4, "if7", test_put_policy(V4, "shop", "")));
	EXPECT_NIC("shop open", "none");
	replace_by_snapshot(&state);
	ck_assert_uint_eq(state.n_open_vms, 1);

	stop(V4, true); // as when a domain is undefined, and defined again
	ALLOWED(start("host1", V4, "if7", test_put_policy(V4, "shop", "")));
	EXPECT_NIC("shop open", "none");

	ALLOWED(put(SHOP, naming(test_put_closed(V4, "shop"), POLICY_FIREWALL)));
	EXPECT_NIC("shop closed", "shop closed");
	ck_assert_uint_eq(state.n_open_vms, 1);
	ALLOWED(put(SHOP, naming(test_put_closed(SECOND, "shop"), POLICY_FIREWALL)));
	ck_assert_uint_eq(state.n_open_vms, 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(different_groups_of_one_nic_stay_until_groups_are_set)
{
	begin_db("schema 16");
	ALLOWED(put(OPERATOR, test_put_policy(V4, "shop", "")));
	ALLOWED(put(OPERATOR, with_limit(test_put_policy(V6, "shop", "db"), 5)));
	must_apply(&state, "schema 17");
	ALLOWED(put(SHOP, naming(test_put_closed(V4, "shop"), POLICY_FIREWALL | POLICY_PPS)));
	EXPECT_NIC("shop closed", "shop db 5");
	ALLOWED(put(OPERATOR, with_limit(test_put_policy(V4, "shop", ""), 7)));
	EXPECT_NIC("shop closed 7", "shop db 7");
	ALLOWED(put(SHOP, naming(with_limit(test_put_policy(V6, "shop", "db"), 7), POLICY_GROUPS)));
	EXPECT_NIC("shop db 7", "shop db 7");
	ALLOWED(put(SHOP, naming(with_limit(test_put_closed(V4, "shop"), 7), POLICY_FIREWALL))); // from an earlier read
	EXPECT_NIC("shop db 7", "shop db 7");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_address_without_the_tenant_of_its_nic_counts_as_open_until_the_vm_is_closed)
{
	begin_db("schema 16");
	ALLOWED(put(OPERATOR, test_put_policy(V4, "shop", "db")));
	must_apply(&state, "schema 17");
	ck_assert_uint_eq(state.n_open_vms, 1);
	replace_by_snapshot(&state);
	ck_assert_uint_eq(state.n_open_vms, 1);
	ALLOWED(put(SHOP, naming(test_put_closed(V4, "shop"), POLICY_FIREWALL)));
	EXPECT_NIC("shop db", "shop db");
	ck_assert_uint_eq(state.n_open_vms, 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_takes_no_address_of_another_tenant)
{
	begin_db("schema 16");
	ALLOWED(put(OPERATOR, test_put_policy(V4, "shop", "")));
	ALLOWED(put(OPERATOR, test_put_policy(V6, "bank", "")));
	must_apply(&state, "schema 17");
	ALLOWED(put(SHOP, test_put_policy(V4, "shop", "db")));
	ck_assert_int_eq(put(SHOP, naming(test_put_policy(V4, "shop", "db"), POLICY_TENANT)), ERR_DENIED);
	EXPECT_NIC("shop db", "bank open");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_new_address_gets_the_policy_of_its_nic)
{
	begin_db("schema 17");
	ALLOWED(put(OPERATOR, with_limit(test_put_policy(V4, "shop", "db"), 9)));
	must_apply(&state, "dip 10.1.1.14 host1 db if2" DB_MAC);
	ck_assert_str_eq(policy_of("10.1.1.14"), "shop db 9");
	ALLOWED(start("host1", "10.1.1.15", "if2", test_put_policy("10.1.1.15", "shop", "")));
	ck_assert_str_eq(policy_of("10.1.1.15"), "shop db 9");
	ALLOWED(start("host1", "10.1.1.16", "if2", test_put_policy("10.1.1.16", "shop", "web")));
	EXPECT_NIC("shop web 9", "shop web 9");
	ALLOWED(start("host1", "10.1.1.17", "if2.100", no_policy));
	ck_assert_str_eq(policy_of("10.1.1.17"), "none");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_addresses_of_a_stopped_vm_keep_one_policy)
{
	begin_db("schema 17");
	stop_nic();
	stop(SECOND, false);
	ALLOWED(put(OPERATOR, test_put_policy(V4, "shop", "db")));
	EXPECT_NIC("shop db", "shop db");
	ALLOWED(start("host2", V4, "if9", test_put_policy(V4, "shop", "web")));
	EXPECT_NIC("shop web", "shop web");
	ck_assert_str_eq(policy_of(SECOND), "none");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_option_ends_when_no_start_of_the_nic_names_it)
{
	begin_db("schema 17");
	ALLOWED(start("host1", V4, "if2", test_put_policy(V4, "shop", "db")));
	ALLOWED(start("host1", V6, "if2", test_put_policy(V6, "shop", "db")));
	stop_nic();
	ALLOWED(start("host1", V6, "if2", test_put_policy(V6, "shop", "")));
	EXPECT_NIC("shop db", "shop db");
	ALLOWED(start("host1", V4, "if2", with_firewall(test_put_policy(V4, "shop", ""), FIREWALL_OPEN)));
	EXPECT_NIC("shop open", "shop open");
	stop_nic();
	ALLOWED(start("host1", V4, "if2", test_put_policy(V4, "shop", "")));
	EXPECT_NIC("shop closed", "shop closed");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_shared_address_is_no_less_protected_than_a_sharer_becomes)
{
	begin_db("schema 17");
	ALLOWED(put(OPERATOR, with_firewall(test_put_policy(V4, "shop", ""), FIREWALL_OPEN)));
	struct change share = { .key = object_key_of_addr(OBJECT_DIP, ADDR(SHARED)), .dip.dip = addr_of(SHARED) };
	share.dip.sharing =
		(struct dip_sharing){ .step = SHARING_SET, .n_sharers = 2, .sharers = { addr_of(V4), addr_of(DIP) } };
	ALLOWED(put(OPERATOR, share));
	ck_assert_str_eq(policy_of(SHARED), "shop open");
	ALLOWED(put(SHOP, test_put_closed(V6, "shop")));
	ck_assert_str_eq(policy_of(SHARED), "shop closed");
	ALLOWED(put(SHOP, test_put_policy(V4, "shop", "db")));
	ck_assert_str_eq(policy_of(SHARED), "shop db");
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("NICs", a_tenants_vm_is_closed_until_somebody_opens_it, a_vm_that_loses_its_last_group_is_closed,
           a_server_is_never_closed, the_raise_and_later_restarts_leave_every_vm_as_it_is,
           different_groups_of_one_nic_stay_until_groups_are_set, a_tenant_takes_no_address_of_another_tenant,
           an_address_without_the_tenant_of_its_nic_counts_as_open_until_the_vm_is_closed,
           a_new_address_gets_the_policy_of_its_nic, the_addresses_of_a_stopped_vm_keep_one_policy,
           an_option_ends_when_no_start_of_the_nic_names_it,
           a_shared_address_is_no_less_protected_than_a_sharer_becomes)
