// A VM is its tenant, its network and its name, so it keeps its addresses when it is rebuilt with new MACs.
#include "common/model/objects/behaviours.h"
#include "manager/core/networks/leftovers.h"
#include "tests/unit/manager/grants.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/core/networks/network_changes.h"

#define OPERATOR "operator/alice"
#define SUBNETS "10.0.0.0/24 fd12::/64"
#define WARNS(text) ck_assert_msg(strstr(answer[0].warning, text) != NULL, "\"%s\"", answer[0].warning)

static struct member_address answer[2];

static void begin(const char *schema)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", schema));
	ALLOWED(put(OPERATOR, put_routing_host("host1", "10.9.0.21")));
	ALLOWED(put(OPERATOR, put_routing_host("host2", "10.9.0.22")));
	ALLOWED(put(OPERATOR, put_prefixes("198.18.0.0/15 fd00:a::/40")));
	ALLOWED(put(OPERATOR, put_network("shop", "prod", SUBNETS)));
}

// MAC 0 stands for an unknown one.
static struct change nic(const char *vm, const char *host, const char *interface, uint8_t mac)
{
	struct change c = request_member(MOVE_START, "shop", "prod", vm, host);
	c.dip.mac[0] = mac != 0 ? 2 : 0;
	c.dip.mac[5] = mac;
	ck_assert(text_copy(c.dip.interface, sizeof c.dip.interface, interface));
	return c;
}

// Answers as the leader does, and returns the last byte of the IPv4 address.
static int submit(struct change request)
{
	const bool is_new = cluster_state_is_new_nic(&state, &request.dip);
	ALLOWED(put(OPERATOR, request));
	cluster_state_get_members(&state, &(struct identity){ .role = IDENTITY_OPERATOR }, &request.dip, answer);
	if (is_new)
		cluster_state_explain_members(&state, answer);
	return answer[0].address.bytes[15];
}

static int start(const char *vm, const char *interface, uint8_t mac)
{
	return submit(nic(vm, "host1", interface, mac));
}

enum ending { DELETED, STOPPED, STOPPED_AND_DELETED, LEFT_ATTACHED, N_ENDINGS };

static void end_vm(const char *vm, enum ending how)
{
	struct change stop = request_member(MOVE_STOP, "shop", "prod", vm, "host1");
	if (how == STOPPED || how == STOPPED_AND_DELETED)
		ALLOWED(put(OPERATOR, stop));
	stop.dip.move.frees_address = true;
	if (how == DELETED || how == STOPPED_AND_DELETED)
		ALLOWED(put(OPERATOR, stop));
}

static void serve(const char *vip, const char *dip)
{
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "", vip, false, dip)));
}

// "db" has the addresses that end in 3, VIPs name both, and those that end in 2 are free.
static void begin_with_backend(const char *schema)
{
	begin(schema);
	ck_assert(start("idle", "if9", 9) == 2 && start("db", "if1", 1) == 3);
	serve("203.0.113.10", "198.18.0.3");
	serve("2001:db8::10", "fd00:a::3");
	end_vm("idle", DELETED);
}

START_TEST(a_backend_gets_both_addresses_back_however_it_ended_and_whatever_its_mac_is)
{
	for (int i = 0; i < N_ENDINGS * 3 * 2; i++) {
		const enum ending how = i % N_ENDINGS;
		const uint8_t mac = (uint8_t)(i / N_ENDINGS % 3);
		const bool moves = i >= N_ENDINGS * 3 && how != LEFT_ATTACHED;
		begin_with_backend("schema 15 ; cluster 7");
		end_vm("db", how);
		replace_by_snapshot(&state);
		const int got = moves ? submit(nic("db", "host2", "if2", mac)) : start("db", "if1", mac);
		ck_assert_msg(got == 3 && answer[1].address.bytes[15] == 3, "case %d", i);
		ck_assert(state.store.dips.n == 2 && state.store.stopped.n == 0 && state.index.n_disowned == 0);
		ck_assert_str_eq(answer[0].warning, "");
		cluster_state_fini(&state);
	}
}

START_TEST(replicas_of_0_5_0_choose_alike_and_the_answer_asks_to_finalize)
{
	for (enum ending how = DELETED; how < LEFT_ATTACHED; how++) {
		begin_with_backend("schema 14 ; cluster 7");
		end_vm("db", how);
		ck_assert_int_eq(start("db", "if1", 2), 2);
		WARNS("did not get 10.0.0.3");
		WARNS("cluster finalize");
		end_vm("db", DELETED);
		ALLOWED(say("", "schema 15"));
		ck_assert_int_eq(start("db", "if1", 3), 3);
		cluster_state_fini(&state);
	}
}

START_TEST(a_site_that_behaves_as_0_5_0_chooses_as_that_release_did_and_says_why)
{
	for (enum ending how = DELETED; how < LEFT_ATTACHED; how++) {
		begin_with_backend("schema 16 ; cluster 7");
		state.store.cluster.behaves_as = RELEASE_0_5_0;
		end_vm("db", how);
		ck_assert_int_eq(start("db", "if1", 2), 2);
		WARNS("cluster finalize");
		cluster_state_fini(&state);
	}
}

START_TEST(each_nic_gets_its_own_address_by_its_mac_or_else_in_order)
{
	for (enum ending how = DELETED; how < N_ENDINGS; how++) {
		begin_with_backend("schema 15 ; cluster 7");
		ck_assert(start("idle", "if9", 9) == 2 && start("db", "if2", 2) == 4);
		WARNS("further NIC");
		serve("203.0.113.11", "198.18.0.4");
		end_vm("db", how);
		ck_assert(start("db", "if2", 2) == 4 && start("db", "if1", 1) == 3);
		end_vm("db", how);
		ck_assert(start("db", "if1", 11) == 3 && start("db", "if2", 12) == 4);
		ck_assert_str_eq(answer[0].warning, "");
		ck_assert_int_eq(start("db", "if3", 13), 5);
		cluster_state_fini(&state);
	}
}

START_TEST(a_nic_leaves_the_named_address_of_another_nic_alone)
{
	begin("schema 15 ; cluster 7");
	ck_assert(start("db", "if1", 1) == 2 && start("db", "if2", 2) == 3);
	serve("203.0.113.10", "198.18.0.3");
	end_vm("db", DELETED);
	ck_assert(start("db", "if1", 11) == 2 && start("db", "if2", 12) == 3);
	end_vm("db", STOPPED_AND_DELETED);
	ck_assert(start("db", "if5", 11) == 2 && start("db", "if6", 12) == 3);
	cluster_state_fini(&state);
}

START_TEST(a_namesake_of_another_tenant_or_network_is_another_vm)
{
	static const char *const others[][2] = { { "blog", "prod" }, { "shop", "test" } };
	for (int i = 0; i < 2 * N_ENDINGS; i++) {
		struct change namesake = nic("db", "host1", "if1", 1);
		namesake.dip.move.network = network_id(others[i % 2][0], others[i % 2][1]);
		namesake.dip.move.takes_interface = true;
		begin_with_backend("schema 15 ; cluster 7");
		ALLOWED(put(OPERATOR, put_network(others[i % 2][0], others[i % 2][1], SUBNETS)));
		end_vm("db", i / 2);
		ck_assert_int_eq(submit(namesake), 2);
		ck_assert_str_eq(answer[0].warning, "");
		ck_assert_int_eq(start("db", "if2", 2), 3);
		ck_assert_uint_eq(state.store.dips.n, 4);
		cluster_state_fini(&state);
	}
}

START_TEST(a_stopped_namesake_of_another_tenant_does_not_block_a_placer)
{
	struct change namesake = request_member(MOVE_START, "blog", "prod", "db", "host1");
	begin_with_backend("schema 14 ; cluster 7");
	end_vm("db", STOPPED);
	ALLOWED(put(OPERATOR, put_network("blog", "prod", SUBNETS)));
	ALLOWED(put(OPERATOR, test_put_grant("placer/nova", "blog", 0)));
	REFUSED(put("placer/nova", namesake), ERR_DENIED, "name: ");
	ALLOWED(say("", "schema 15"));
	ALLOWED(put("placer/nova", namesake));
	cluster_state_fini(&state);
}

START_TEST(a_vm_on_another_host_gives_its_address_up_only_if_that_host_is_lost)
{
	for (int is_lost = 0; is_lost < 2; is_lost++) {
		begin_with_backend("schema 15 ; cluster 7");
		if (is_lost)
			ALLOWED(say("", "gone host1 silence=1"));
		ck_assert_int_eq(submit(nic("db", "host2", "if1", 2)), is_lost ? 3 : 2);
		cluster_state_fini(&state);
	}
}

START_TEST(the_first_answer_says_why_an_address_is_not_the_expected_one)
{
	begin_with_backend("schema 15 ; cluster 7");
	end_vm("db", DELETED);
	ck_assert(start("web", "if2", 2) == 2 && answer[0].warning[0] == '\0');
	ck_assert_int_eq(start("cache", "if3", 3), 4);
	WARNS("did not get 10.0.0.3, because a VIP, route or rule still names");
	ck_assert(start("cache", "if3", 3) == 4 && answer[0].warning[0] == '\0');
	ck_assert_int_eq(submit(with_address(nic("heir", "host1", "if4", 4), "10.0.0.3")), 3);
	end_vm("heir", DELETED);
	ck_assert_int_eq(start("db", "if1", 1), 5);
	WARNS("did not get 10.0.0.3, because that address has gone to another VM");
	end_vm("web", DELETED);
	end_vm("cache", DELETED);
	ck_assert_int_eq(start("cache", "if3", 3), 2);
	WARNS("did not get 10.0.0.4, because no VIP");
	cluster_state_fini(&state);
}

START_TEST(a_vm_may_be_rebuilt_more_often_than_records_are_read)
{
	begin_with_backend("schema 15 ; cluster 7");
	for (int i = 0; i < LEFTOVERS_OWN_RECORDS; i++) {
		end_vm("db", DELETED);
		ck_assert_int_eq(start("db", "if1", (uint8_t)(i % 100)), 3);
	}
	cluster_state_fini(&state);
}

SUITE_MAIN("rebuilt", a_backend_gets_both_addresses_back_however_it_ended_and_whatever_its_mac_is,
           replicas_of_0_5_0_choose_alike_and_the_answer_asks_to_finalize,
           a_site_that_behaves_as_0_5_0_chooses_as_that_release_did_and_says_why,
           each_nic_gets_its_own_address_by_its_mac_or_else_in_order,
           a_nic_leaves_the_named_address_of_another_nic_alone, a_namesake_of_another_tenant_or_network_is_another_vm,
           a_stopped_namesake_of_another_tenant_does_not_block_a_placer,
           a_vm_on_another_host_gives_its_address_up_only_if_that_host_is_lost,
           the_first_answer_says_why_an_address_is_not_the_expected_one,
           a_vm_may_be_rebuilt_more_often_than_records_are_read)
