// What holds from SCHEMA_SERVERS on, and who must know it.
#include "manager/core/state/rules.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/manager/objects.h"

// Returns what the state machine says.
static int apply_at(uint32_t schema, struct change c, uint32_t *ret_node_schema)
{
	struct cluster_state state;
	struct state_command command = { .time_ms = TEST_TIME_MS };
	struct apply_result result = { 0 };
	struct error err = { 0 };
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, schema == SCHEMA_SERVERS ? "schema 7 ; cluster 7" : "schema 6 ; cluster 7");
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	ck_assert_uint_eq(rules_schema_for(&command.changes), SCHEMA_SERVERS);
	ck_assert((rules_check_operators(&state, &command.changes, 0, &err) == 0) == (schema == SCHEMA_SERVERS));
	const int code = cluster_state_apply(&state, &command, &result, &err);
	*ret_node_schema = cluster_state_node_schema(&state, schema);
	apply_result_fini(&result);
	state_command_fini(&command);
	cluster_state_fini(&state);
	return code;
}

static struct change named_probe(void)
{
	struct vip_config *vip = test_vip("203.0.113.10", "shop", (const char *[]){ "10.1.1.11", NULL });
	vip->endpoints[0].probe = (struct probe){ .type = PROBE_HTTP,
		                                      .path = "/",
		                                      .name = "shop.example",
		                                      .expect_min = 200,
		                                      .expect_max = 399,
		                                      .interval_ms = 1000,
		                                      .timeout_ms = 500,
		                                      .up = 1,
		                                      .down = 1 };
	return test_put_vip(vip);
}

START_TEST(the_name_of_an_http_probe_is_refused_as_long_as_older_managers_would)
{
	uint32_t of_nodes;
	ck_assert_int_eq(apply_at(SCHEMA_SCALE, named_probe(), &of_nodes), ERR_INVALID);
	ck_assert_int_eq(apply_at(SCHEMA_SERVERS, named_probe(), &of_nodes), 0);
	ck_assert_uint_eq(of_nodes, SCHEMA_SERVICES);
}
END_TEST

START_TEST(nodes_must_know_that_link_local_addresses_are_closed)
{
	uint32_t of_nodes;
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	c.settings.link_local = WALL_CLOSED;
	ck_assert_int_eq(apply_at(SCHEMA_SCALE, c, &of_nodes), 0); // older replicas keep it as an unknown field
	ck_assert_int_eq(apply_at(SCHEMA_SERVERS, c, &of_nodes), 0);
	ck_assert_uint_eq(of_nodes, SCHEMA_SERVERS);
}
END_TEST

SUITE_MAIN("schema of servers", the_name_of_an_http_probe_is_refused_as_long_as_older_managers_would,
           nodes_must_know_that_link_local_addresses_are_closed)
