// What may not have the address of a manager.
#include "manager/core/state/manager_addresses.h"

#include <string.h>

#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

static struct cluster_state state;

static void expect(const char *change, const char *refusal)
{
	struct change_list changes = changes_of(change);
	struct error err = { 0 };
	int code = manager_addresses_check(&state.store, &changes.items[0], &err);
	ck_assert_msg(code == (refusal != NULL ? ERR_CONFLICT : 0), "%s: %d %s", change, code, err.text);
	ck_assert_msg(refusal == NULL || strcmp(err.text, refusal) == 0, "%s: %s", change, err.text);
	change_list_fini(&changes);
}

START_TEST(neither_a_vip_nor_a_dip_has_the_address_of_a_manager)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "cluster 7 ; manager 1 10.0.0.11:7400 10.0.9.11:7401 ; host host1 10.0.0.21");
	must_apply(&state, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80 ; dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01");
	expect("vip 10.0.0.11 shop web tcp 80 10.1.1.11:80",
	       "vip: 10.0.0.11 is the address of manager 1; choose another one");
	expect("vip 10.0.9.11 shop web tcp 80 10.1.1.11:80",
	       "vip: 10.0.9.11 is the address of manager 1; choose another one");
	expect("vip 10.0.0.12 shop web tcp 80 10.1.1.11:80", NULL);
	expect("dip 10.0.0.11 host1 vm1 if2 02:00:00:00:00:02",
	       "dip: 10.0.0.11 is the address of manager 1; choose another one");
	expect("manager 2 203.0.113.10:7400 10.0.0.12:7401", "manager.api: 203.0.113.10 is a VIP; choose another address");
	expect("manager 2 10.0.0.12:7400 10.1.1.11:7401", "manager.raft: 10.1.1.11 is a DIP; choose another address");
	expect("manager 2 10.0.0.12:7400 10.0.0.12:7401", NULL);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(what_an_earlier_version_accepted_loads_and_may_be_changed)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "cluster 7 ; manager 1 10.0.0.11:7400 10.0.0.11:7401");
	must_apply(&state, "vip 10.0.0.11 shop web tcp 80 10.1.1.11:80");
	replace_by_snapshot(&state);
	expect("vip 10.0.0.11 shop web tcp 80 10.1.1.12:80", NULL);
	expect("-vip 10.0.0.11", NULL);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("manager-addresses", neither_a_vip_nor_a_dip_has_the_address_of_a_manager,
           what_an_earlier_version_accepted_loads_and_may_be_changed)
