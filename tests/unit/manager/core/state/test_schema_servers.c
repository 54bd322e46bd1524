// What holds from SCHEMA_SERVERS on, and who must know it.
#include "manager/core/state/rules.h"
#include "common/model/objects/feature.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/manager/objects.h"

// Returns what the state machine says.
static int apply_at(uint32_t schema, uint32_t needed, struct change c, uint32_t *ret_node_schema)
{
	struct cluster_state state;
	struct state_command command = { .time_ms = TEST_TIME_MS };
	struct apply_result result = { 0 };
	struct error err = { 0 };
	ck_assert_int_eq(cluster_state_init(&state), 0);
	char begin[32];
	(void)text_format(begin, sizeof begin, "schema %u ; cluster 7", schema);
	must_apply(&state, begin);
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	ck_assert_uint_eq(feature_newest(&command.changes)->schema, needed);
	ck_assert((rules_check_operators(&state, &command.changes, 0, &err) == 0) == (schema == needed));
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
	ck_assert_int_eq(apply_at(SCHEMA_SCALE, SCHEMA_SERVERS, named_probe(), &of_nodes), ERR_INVALID);
	ck_assert_int_eq(apply_at(SCHEMA_SERVERS, SCHEMA_SERVERS, named_probe(), &of_nodes), 0);
	ck_assert_uint_eq(of_nodes, SCHEMA_SERVICES);
}
END_TEST

START_TEST(nodes_must_know_that_link_local_addresses_are_closed)
{
	uint32_t of_nodes;
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	c.settings.link_local = WALL_CLOSED;
	ck_assert_int_eq(apply_at(SCHEMA_SCALE, SCHEMA_SERVERS, c, &of_nodes),
	                 0); // older replicas keep it as an unknown field
	ck_assert_int_eq(apply_at(SCHEMA_SERVERS, SCHEMA_SERVERS, c, &of_nodes), 0);
	ck_assert_uint_eq(of_nodes, SCHEMA_SERVERS);
}
END_TEST

START_TEST(passive_health_of_tcp_needs_new_managers_and_admits_old_nodes)
{
	for (uint32_t schema = SCHEMA_SERVERS; schema <= SCHEMA_SERVED; schema++) {
		uint32_t of_nodes;
		struct vip_config *vip = test_vip("203.0.113.10", "shop", (const char *[]){ "10.1.1.11", NULL });
		vip->endpoints[0].eject_after = 5;
		ck_assert((apply_at(schema, SCHEMA_SERVED, test_put_vip(vip), &of_nodes) == 0) == (schema == SCHEMA_SERVED));
		ck_assert_uint_le(of_nodes, SCHEMA_SERVICES);
	}
}
END_TEST

SUITE_MAIN("schema of servers", passive_health_of_tcp_needs_new_managers_and_admits_old_nodes,
           the_name_of_an_http_probe_is_refused_as_long_as_older_managers_would,
           nodes_must_know_that_link_local_addresses_are_closed)
