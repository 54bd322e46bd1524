// Nothing passes from the old owner of an address or a block to the next one.
#include "manager/core/networks/network_rules.h"
#include "manager/core/queries/query_answer.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/core/networks/network_changes.h"

#define OPERATOR "operator/alice"
#define SUBNET "10.0.0.0/24"

static void begin(const char *schema, const char *prefixes)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", schema));
	ALLOWED(put(OPERATOR, put_routing_host("host1", "10.9.0.21")));
	ALLOWED(put(OPERATOR, put_prefixes(prefixes)));
	ALLOWED(put(OPERATOR, put_network("shop", "prod", SUBNET)));
}

// Returns the last byte of the VM's address.
static int start(const char *vm)
{
	const struct change request = request_member(MOVE_START, "shop", "prod", vm, "host1");
	struct member_address members[2];
	ALLOWED(put(OPERATOR, request));
	cluster_state_get_members(&state, &(struct identity){ .role = IDENTITY_OPERATOR }, &request.dip, members);
	return members[0].address.bytes[15];
}

// Returns the third byte of the network's block.
static int create(const char *name, const char *subnet)
{
	const struct ip_addr id = network_id("shop", name);
	ALLOWED(put(OPERATOR, put_network("shop", name, subnet)));
	return store_lookup_network(&state.store, &id)->blocks[0].addr.bytes[14];
}

static void delete_beside(const char *name, struct held_versions away)
{
	struct state_command command = { 0 };
	ALLOWED(put(OPERATOR, delete_network("shop", name)));
	ck_assert_int_eq(network_rules_list_rested(&state.store, &away, 1, &command.changes), 0);
	ALLOWED(apply("", &command));
}

static const struct held_versions nobody_away = { UINT64_MAX, UINT64_MAX };

static struct change put_route(const char *prefix)
{
	struct change c = put_network("shop", "prod", SUBNET);
	struct network_route route = { .destination.is_set = true, .via = test_addr("10.0.0.2") };
	read_prefixes(prefix, &route.destination.prefix);
	memory_free(c.network->routes);
	c.network->routes = memory_copy(&route, sizeof route);
	c.network->n_routes = 1;
	return c;
}

// The number of networks that a query finds; -1: it is refused.
static int count_found(enum query_selector by, uint64_t since)
{
	struct query_answer a;
	const struct query q = { .kind = OBJECT_NETWORK, .by = by, .since_version = since };
	if (query_answer(&state, &(struct identity){ .role = IDENTITY_VIEWER }, &q, &a, &err) != 0)
		return -1;
	change_list_fini(&a.objects);
	return (int)a.page.n_found;
}

START_TEST(a_document_waits_for_a_first_vm_and_then_only_for_that_one)
{
	begin("schema 14 ; cluster 7", "198.18.0.0/15");
	ALLOWED(put(OPERATOR, put_route("192.168.50.0/24")));
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "", "203.0.113.10", false, "198.18.0.3")));
	ck_assert(start("gateway") == 2 && start("web") == 3 && start("idle") == 4);
	ALLOWED(say(OPERATOR, "-dip 198.18.0.2 ; -dip 198.18.0.3 ; -dip 198.18.0.4"));
	replace_by_snapshot(&state);
	ck_assert_int_eq(start("db"), 4);
	ck_assert_int_eq(start("web"), 3);
	ALLOWED(put(OPERATOR, put_network("shop", "prod", SUBNET)));
	ck_assert_int_eq(start("cache"), 2);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(replicas_of_0_4_0_choose_alike_and_their_deletions_count_after_the_upgrade)
{
	begin("schema 13 ; cluster 7", "198.18.0.0/15");
	ALLOWED(put(OPERATOR, put_network_vip("shop", "prod", "", "203.0.113.10", false, "198.18.0.2")));
	ck_assert_int_eq(start("web"), 2);
	ALLOWED(say(OPERATOR, "-dip 198.18.0.2"));
	ck_assert_int_eq(start("db"), 2);
	ALLOWED(say(OPERATOR, "-dip 198.18.0.2"));
	ck_assert_uint_eq(state.store.former_dips.n, 0);
	REFUSED(put(OPERATOR, put_route("128.0.0.0/1")), ERR_CONFLICT, "networks.prefixes");
	ALLOWED(say("", "schema 14"));
	ck_assert_int_eq(start("cache"), 3);
	const uint64_t version = state.store.version;
	ALLOWED(put(OPERATOR, put_network("shop", "prod", SUBNET)));
	ck_assert_uint_eq(state.store.version, version);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_subnet_gets_the_block_that_has_been_free_longest)
{
	begin("schema 14 ; cluster 7", "198.18.0.0/22");
	ck_assert(create("a", SUBNET) == 1 && create("b", SUBNET) == 2);
	delete_beside("b", nobody_away);
	delete_beside("prod", nobody_away);
	delete_beside("a", nobody_away);
	replace_by_snapshot(&state);
	REFUSED(put(OPERATOR, put_network("shop", "huge", "10.0.0.0/21")), ERR_LIMIT, "adds a prefix");
	ck_assert_int_eq(create("c", SUBNET), 3);
	ck_assert_int_eq(create("d", SUBNET), 2);
	ck_assert_int_eq(create("e", "10.0.0.0/23"), 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_host_that_is_off_holds_back_only_the_blocks_that_it_can_know)
{
	begin("schema 14 ; cluster 7", "198.18.0.0/23");
	const struct held_versions off = { state.store.version, state.store.version };
	delete_beside("prod", off);
	for (int i = 0; i < 3; i++) {
		ck_assert_int_eq(create("test", SUBNET), 1);
		delete_beside("test", off);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(idle_blocks_and_former_vms_are_bounded)
{
	begin("schema 14 ; cluster 7", "198.18.0.0/15 fd00:a::/40");
	create("old", SUBNET);
	delete_beside("old", nobody_away);
	for (int i = 0; i < IDLE_BLOCKS_MAX; i++) {
		create("test", "fd12::/64");
		delete_beside("test", nobody_away);
	}
	ck_assert_uint_eq(state.store.block_rests.n, IDLE_BLOCKS_MAX);
	ck_assert_int_eq(create("new", SUBNET), 2);
	ck_assert_int_eq(snat_log_append(&state.snat.log, &(struct lease){ .ended_ms = 0 }, UINT32_MAX), 0);
	for (int i = 0; i <= FORMER_DIPS_MAX; i++) {
		CHECK(state.snat.log.n == 1 && say(OPERATOR, "dip 10.1.0.5 host1 vm if1 02:00:00:00:00:01") == 0);
		CHECK(say(OPERATOR, "-dip 10.1.0.5") == 0);
	}
	ck_assert(state.store.former_dips.n == FORMER_DIPS_MAX && state.snat.log.n == 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_route_may_contain_subnets_and_blocks_but_not_lie_in_them)
{
	begin("schema 14 ; cluster 7", "198.18.0.0/15");
	ALLOWED(put(OPERATOR, put_route("10.0.0.0/8")));
	ALLOWED(put(OPERATOR, put_route("0.0.0.0/1")));
	ALLOWED(put(OPERATOR, put_route("128.0.0.0/1")));
	REFUSED(put(OPERATOR, put_route("198.19.0.0/16")), ERR_CONFLICT, "networks.prefixes");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(queries_find_the_networks_that_have_changed_or_lack_a_next_hop)
{
	begin("schema 14 ; cluster 7", "198.18.0.0/15");
	create("other", SUBNET);
	ck_assert(count_found(QUERY_CHANGED, state.store.version) == 0 && count_found(QUERY_TROUBLE, 0) == 0);
	ALLOWED(put(OPERATOR, put_route("192.168.50.0/24")));
	ck_assert(count_found(QUERY_CHANGED, state.store.version - 1) == 1 && count_found(QUERY_TROUBLE, 0) == 1);
	start("gateway");
	ck_assert(count_found(QUERY_CHANGED, state.store.version - 1) == 1 && count_found(QUERY_TROUBLE, 0) == 0);
	replace_by_snapshot(&state);
	ck_assert(count_found(QUERY_CHANGED, state.store.version - 1) == -1 &&
	          count_found(QUERY_CHANGED, state.store.version + 1) == -1);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("reuse", a_document_waits_for_a_first_vm_and_then_only_for_that_one,
           replicas_of_0_4_0_choose_alike_and_their_deletions_count_after_the_upgrade,
           a_subnet_gets_the_block_that_has_been_free_longest,
           a_host_that_is_off_holds_back_only_the_blocks_that_it_can_know, idle_blocks_and_former_vms_are_bounded,
           a_route_may_contain_subnets_and_blocks_but_not_lie_in_them,
           queries_find_the_networks_that_have_changed_or_lack_a_next_hop)
