// The leader narrows the agents' trust in link-local sources, but not while a mux may still need it.
#include "tests/support/suite.h"

#include "manager/io/services/source_service.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/manager/inner_manager.h"

static struct inner_manager m;

static void submit(struct change c)
{
	static struct inner_answer answer;
	inner_manager_ask(&m, &(struct message){ .type = MESSAGE_COMMAND_REQUEST, .changes = { 1, 1, &c } }, &answer);
	RUN_UNTIL(&m.loop, answer.n > 0);
	ck_assert_msg(answer.err.code == 0, "%s", answer.err.text);
}

static void set_spread(enum spread_setting spread)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = m.server->machine.state.store.settings };
	c.settings.spread = (uint8_t)spread;
	submit(c);
}

static void put_shared_mux(const char *name, const char *addr, const char *listed)
{
	struct change c = test_put_node(OBJECT_MUX, name, addr);
	c.node.is_shared = true;
	c.node.n_encap_sources = listed != NULL;
	ck_assert(listed == NULL || ip_prefix_parse(listed, &c.node.encap_sources[0], NULL) == 0);
	submit(c);
}

static const struct node_info *mux_of(const char *name)
{
	return store_lookup_mux(&m.server->machine.state.store, name);
}

static uint32_t count_sources(const char *mux)
{
	return mux_of(mux)->n_encap_sources;
}

START_TEST(trust_in_a_connected_mux_narrows_when_it_has_acknowledged_the_settings)
{
	static struct test_node node;
	uv_loop_t other;
	inner_manager_begin(&m);
	ck_assert_int_eq(uv_loop_init(&other), 0);
	test_node_begin(&node, &other, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_BOTH_UNTIL(&m, &other, node.n_snapshots == 1);
	set_spread(SPREAD_ON);
	put_shared_mux("mux1", "10.0.0.31", NULL);
	put_shared_mux("away", "10.0.0.32", NULL);
	put_shared_mux("routed", "10.0.0.33", "10.0.4.0/28");
	source_service_hooks.second(m.server);
	inner_manager_settle(&m);
	ck_assert(count_sources("mux1") == 1 && count_sources("away") == 1);

	RUN_BOTH_UNTIL(&m, &other, node.store.version == m.server->machine.state.store.version);
	set_spread(SPREAD_OFF);
	source_service_hooks.second(m.server);
	inner_manager_settle(&m);
	ck_assert(count_sources("mux1") == 1 && count_sources("away") == 0);
	RUN_BOTH_UNTIL(&m, &other, count_sources("mux1") == 0);
	ck_assert_uint_eq(count_sources("routed"), 1);
	test_node_end(&node);
	uv_run(&other, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&other), 0);
	inner_manager_end(&m);
}
END_TEST

SUITE_MAIN("source service", trust_in_a_connected_mux_narrows_when_it_has_acknowledged_the_settings)
