// What only the leader does for private networks: its answers, its edits of VIPs, and the end of rests.
#include "tests/support/suite.h"

#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "manager/io/services/block_rest_service.h"
#include "tests/unit/manager/inner_manager.h"
#include "tests/unit/manager/core/networks/network_changes.h"

static struct inner_manager m;
static struct inner_answer answer;

static const struct store *store(void)
{
	return &m.server->machine.state.store;
}

static void try_request(struct message request)
{
	inner_manager_ask(&m, &request, &answer);
	RUN_UNTIL(&m.loop, answer.n > 0);
}

static void ask(struct message request)
{
	try_request(request);
	ck_assert_msg(answer.err.code == 0, "%s", answer.err.text);
}

static void submit(struct change c)
{
	ask((struct message){ .type = MESSAGE_COMMAND_REQUEST, .changes = { 1, 1, &c } });
	change_fini(&c);
}

static void begin(void)
{
	inner_manager_begin(&m);
	submit(put_prefixes("198.18.0.0/15 fd00:a::/40"));
	submit(put_network("shop", "prod", "10.0.0.0/24 fd12::/64"));
}

static void assert_addr(const struct ip_addr *addr, const char *wanted)
{
	char text[IP_ADDR_TEXT_BYTES];
	ck_assert_str_eq(ip_addr_format(addr, text), wanted);
}

START_TEST(the_answer_to_a_start_has_the_addresses_of_both_families)
{
	begin();
	submit(put_routing_host("host1", "10.0.0.21"));
	submit(request_member(MOVE_START, "shop", "prod", "db1", "host1"));
	assert_addr(&answer.reply.members[0].dip, "198.18.0.2");
	assert_addr(&answer.reply.members[0].address, "10.0.0.2");
	assert_addr(&answer.reply.members[1].dip, "fd00:a::2");
	assert_addr(&answer.reply.members[1].address, "fd12::2");
	inner_manager_end(&m);
}
END_TEST

// The gateway of a test's node is 10.0.0.1.
START_TEST(a_routers_address_may_be_a_private_one_but_never_a_members_dip)
{
	static struct test_node node;
	struct change prefixes = put_prefixes("198.18.0.0/15 fd00:a::/40 10.0.0.0/28");
	begin();
	test_node_begin(&node, &m.loop, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&m.loop, m.server->roster->n == 1);
	try_request((struct message){ .type = MESSAGE_COMMAND_REQUEST, .changes = { 1, 1, &prefixes } });
	ck_assert_str_eq(answer.err.field, "networks.prefixes");
	struct change start = with_address(request_member(MOVE_START, "shop", "prod", "db1", "host1"), "10.0.0.1");
	try_request((struct message){ .type = MESSAGE_COMMAND_REQUEST, .changes = { 1, 1, &start } });
	ck_assert_str_eq(answer.err.text, "address: 10.0.0.1%prod cannot be used: it is the subnet's gateway");
	test_node_end(&node);
	inner_manager_end(&m);
}
END_TEST

static const char *give(const char *dip)
{
	const struct ip_addr vip = test_addr("203.0.113.50");
	ask((struct message){ .type = MESSAGE_VIP_EDIT_REQUEST,
	                      .vip_edit = { .kind = VIP_EDIT_GIVE, .vip = vip, .dip = test_addr(dip), .tenant = "shop" } });
	return store_lookup_vip(store(), &vip)->network;
}

START_TEST(a_floating_ip_follows_its_vm_into_a_network_and_out_of_it)
{
	begin();
	ck_assert_str_eq(give("198.18.0.2"), "prod");
	ck_assert_str_eq(give("10.1.1.11"), "");
	inner_manager_end(&m);
}
END_TEST

START_TEST(a_rollback_accepts_the_unused_addresses_of_a_subnet_under_snat)
{
	struct change c = test_put_vip(test_empty_vip("203.0.113.50"));
	const struct ip_addr vip = c.key.addr;
	const struct ip_addr unused = test_addr("198.18.0.9");
	begin();
	memcpy(c.vip->tenant, "shop", sizeof "shop");
	memcpy(c.vip->network, "prod", sizeof "prod");
	c.vip->snat = snat_policy_default();
	memory_free(c.vip->snat_dips);
	c.vip->snat_dips = memory_copy(&unused, sizeof unused);
	c.vip->n_snat_dips = 1;
	submit(c);
	const uint64_t version = answer.reply.version;
	submit(test_delete(OBJECT_VIP, "203.0.113.50"));
	ask((struct message){ .type = MESSAGE_VIP_EDIT_REQUEST,
	                      .vip_edit = { .kind = VIP_EDIT_ROLLBACK, .vip = vip, .to_version = version } });
	ck_assert_uint_eq(store()->vips.n, 1);
	inner_manager_end(&m);
}
END_TEST

// What the leader's timer does once a second. Returns the number of blocks that still rest.
static uint32_t let_leader_look(void)
{
	block_rest_service_hooks.second(m.server);
	inner_manager_settle(&m);
	return store()->block_rests.n - addr_index_size(&m.server->machine.state.index.idle_blocks);
}

// Lets a node acknowledge the present state, and then disconnect.
static void visit(enum node_role role, const char *name, const char *addr)
{
	static struct test_node node;
	test_node_begin(&node, &m.loop, &m.cluster, role, name, addr);
	RUN_UNTIL(&m.loop, m.server->roster->n == 1 && node_version(m.server->roster->items[0]) >= store()->version);
	test_node_end(&node);
	RUN_UNTIL(&m.loop, m.server->roster->n == 0);
}

START_TEST(a_block_rests_until_each_host_and_mux_has_acknowledged_or_is_removed)
{
	static struct test_node node;
	begin();
	visit(ROLE_AGENT, "lost", "10.0.0.22");
	visit(ROLE_MUX, "lost-mux", "10.0.0.32");
	test_node_begin(&node, &m.loop, &m.cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&m.loop, m.server->roster->n == 1);
	submit(put_network("shop", "prod", "10.0.0.0/24"));
	const uint64_t version = answer.reply.version;
	RUN_UNTIL(&m.loop, node_version(m.server->roster->items[0]) >= version);
	test_node_end(&node);
	RUN_UNTIL(&m.loop, m.server->roster->n == 0);
	submit(delete_network("shop", "prod"));
	ck_assert_uint_eq(let_leader_look(), 2);
	inner_manager_commit(&m, "-host lost");
	ck_assert_uint_eq(let_leader_look(), 2);
	inner_manager_commit(&m, "-mux lost-mux");
	ck_assert_msg(let_leader_look() == 1, "host1 has heard of the first block only");
	test_node_begin(&node, &m.loop, &m.cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&m.loop, store()->block_rests.n == addr_index_size(&m.server->machine.state.index.idle_blocks));
	test_node_end(&node);
	inner_manager_end(&m);
}
END_TEST

START_TEST(a_block_does_not_wait_for_a_host_that_left_before_it_was_given_out)
{
	static struct test_node node;
	begin();
	inner_manager_commit(&m, "schema 14");
	test_node_begin(&node, &m.loop, &m.cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&m.loop, m.server->roster->n == 1);
	submit(put_network("shop", "known", "10.0.0.0/24"));
	test_node_end(&node);
	RUN_UNTIL(&m.loop, m.server->roster->n == 0);
	submit(put_network("shop", "later", "10.0.0.0/24"));
	submit(delete_network("shop", "later"));
	ck_assert_uint_eq(let_leader_look(), 0);
	submit(delete_network("shop", "known"));
	ck_assert_uint_eq(let_leader_look(), 1);
	inner_manager_end(&m);
}
END_TEST

SUITE_MAIN("leader-networks", a_block_does_not_wait_for_a_host_that_left_before_it_was_given_out,
           a_routers_address_may_be_a_private_one_but_never_a_members_dip,
           the_answer_to_a_start_has_the_addresses_of_both_families,
           a_floating_ip_follows_its_vm_into_a_network_and_out_of_it,
           a_rollback_accepts_the_unused_addresses_of_a_subnet_under_snat,
           a_block_rests_until_each_host_and_mux_has_acknowledged_or_is_removed)
