// anantactl asks a real manager for something of the newest schema, while the site or a mux is still at the one before.
#include "tests/support/suite.h"

#include <signal.h>

#include "common/io/rpc/conn.h"
#include "common/model/schema.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/manager/written_log.h"

#define SET_RESTART "ctl settings set hosts.graceful_restart=off"

static struct cluster cluster;
static uv_loop_t loop;

// The site is at SCHEMA_OLDEST.
static void begin(void)
{
	ck_assert_int_eq(uv_loop_init(&loop), 0);
	cluster_begin_with(&cluster, 1, ANANTA_MANAGER_PREVIOUS);
	cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
}

static void upgrade_manager(void)
{
	if (cluster.managers[0].pid != 0)
		cluster_kill(&cluster, 0, SIGTERM);
	cluster.managers[0].program = nullptr;
	cluster_start(&cluster, 0);
	cluster_leader(&cluster);
}

static void end(void)
{
	cluster_end(&cluster);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static uint64_t schema_now(void)
{
	struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, 0, &reply));
	return counter_value(reply.counters, reply.n_counters, "schema", 0);
}

// ---- a mux of another version ----

static struct {
	struct message hello;
	struct conn *conn; // NULL: closed
	bool is_admitted;
	struct error refusal;
} node;

static void on_open(struct conn *c, void *user)
{
	ck_assert_int_eq(conn_send(c, &node.hello), 0);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	node.is_admitted = node.is_admitted || m->type == MESSAGE_UPDATE;
	if (m->type == MESSAGE_ERROR)
		node.refusal = m->error;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	node.conn = NULL;
}

// Returns whether the leader admits it.
static bool connect_mux(uint32_t schema)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	memset(&node, 0, sizeof node);
	node.hello = (struct message){ .type = MESSAGE_SUBSCRIBE, .schema = schema };
	node.hello.subscribe = (struct subscribe){
		.role = ROLE_MUX,
		.node = { .name = "mux1", .addr = addr_of("10.0.0.31") },
		.program_version = "other",
	};
	const struct conn_config config = { .address = cluster.managers[0].api,
		                                .credentials = test_credentials("mux/mux1"),
		                                .handler = &handler };
	uv_update_time(&loop); // it has stood still while the commands ran
	ck_assert_int_eq(conn_connect(&loop, &config, &node.conn, NULL), 0);
	credentials_unref(config.credentials);
	RUN_UNTIL(&loop, node.is_admitted || node.conn == NULL);
	ck_assert_msg(node.is_admitted || node.refusal.code == ERR_VERSION, "%s", node.refusal.text);
	return node.is_admitted;
}

static void disconnect_mux(void)
{
	struct cluster_reply reply;
	if (node.conn != NULL)
		conn_close(node.conn);
	RUN_UNTIL(&loop, node.conn == NULL);
	do
		ck_assert(cluster_ask(&cluster, 0, &reply));
	while (reply.n_subscribers > 0);
}

// ---- the tests ----

START_TEST(a_new_setting_raises_the_schema_once_all_programs_know_it)
{
	begin();
	CHECK_RUN(SET_RESTART, 1, "manager 1 runs version", "knows schema 16, not 17");
	upgrade_manager();
	ck_assert(connect_mux(SCHEMA_OLDEST));
	CHECK_RUN(SET_RESTART, 1, "knows");
	ck_assert_uint_eq(schema_now(), SCHEMA_OLDEST);
	disconnect_mux();
	CHECK_RUN(SET_RESTART, 0, "warning: this raises the site's schema from 16 to 17,");
	ck_assert_uint_eq(schema_now(), SCHEMA_EXPLICIT);
	ck_assert(!connect_mux(SCHEMA_OLDEST));
	end();
}
END_TEST

#define BLOCK_MAIL "ctl settings set 'walls.blocked+={\"protocol\":\"tcp\",\"ports\":25}'"

START_TEST(a_rule_of_the_operator_waits_for_all_nodes)
{
	begin();
	CHECK_RUN(BLOCK_MAIL, 1, "knows schema 16, not 17");
	CHECK_RUN("ctl settings set walls.other_addresses=open", 1, "knows schema 16, not 17");
	upgrade_manager();
	ck_assert(connect_mux(SCHEMA_OLDEST));
	CHECK_RUN(BLOCK_MAIL, 1, "knows");
	CHECK_RUN("ctl settings set walls.other_addresses=closed", 1, "knows");
	disconnect_mux();
	CHECK_RUN(BLOCK_MAIL " && ctl settings show | grep '^walls.link_local  *open'", 0, "raises the site's schema");
	ck_assert(!connect_mux(SCHEMA_OLDEST));
	end();
}
END_TEST

#define ATTACH(n) "ctl host attach host1 --name vm" #n " --interface vm" #n " --dip 10.1.1.1" #n " --tenant shop"

START_TEST(a_third_priority_and_a_second_instance_wait_for_all_programs)
{
	begin();
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	CHECK_RUN(ATTACH(1) " && " ATTACH(2), 0, "attached");
	CHECK_RUN("ctl vip create web --address 203.0.113.10 --port 80 --to vm1,vm2 --ordered", 3, "created");
	CHECK_RUN("ctl vip add-backend web 10.1.1.11:81", 1, "knows schema 16, not 17");
	CHECK_RUN("ctl vip add-backend web 10.1.1.12 --priority 3", 1, "knows schema 16, not 17");
	upgrade_manager();
	CHECK_RUN("ctl vip add-backend web 10.1.1.11:81", 1, "cluster finalize");
	CHECK_RUN("ctl vip set web dips+=10.1.1.11:81", 0, "raises the site's schema");
	end();
}
END_TEST

START_TEST(a_vm_without_an_address_and_hosts_for_all_tenants_wait_for_all_managers)
{
	begin();
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	CHECK_RUN("ctl host set host1 --prefixes 10.1.1.0/24", 0, "host1");
	CHECK_RUN("ctl vm start web host1 --interface vm1", 1, "knows schema 16, not 17");
	CHECK_RUN("ctl settings set hosts.tenants=all", 1, "knows schema 16, not 17");
	upgrade_manager();
	CHECK_RUN("ctl vm start web host1 --interface vm1", 0, "with 10.1.1.2");
	ck_assert_uint_eq(schema_now(), SCHEMA_VM_LISTS);
	end();
}
END_TEST

START_TEST(the_connection_log_waits_for_all_programs)
{
	begin();
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	CHECK_RUN(ATTACH(1) " && ctl vip create web --address 203.0.113.10 --port 80 --to vm1", 3, "created");
	CHECK_RUN("ctl vip set web --connection-log all", 1, "knows schema 16, not 17");
	CHECK_RUN("ctl tenant set shop --connection-log all", 1, "knows schema 16, not 17");
	upgrade_manager();
	CHECK_RUN("ctl tenant set shop --connection-log all", 0, "raises the site's schema");
	CHECK_RUN("ctl tenant list -o json", 0, "\"connection_log\": \"all\"");
	CHECK_RUN("ctl vip set web --connection-log all", 0, "applied");
	ck_assert(!connect_mux(SCHEMA_OLDEST));
	end();
}
END_TEST

START_TEST(a_connection_limit_waits_for_all_programs)
{
	begin();
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	CHECK_RUN(ATTACH(1) " && ctl vip create web --address 203.0.113.10 --port 80 --to vm1", 3, "created");
	CHECK_RUN("ctl vip set web max_connections=5", 1, "knows schema 16, not 17");
	upgrade_manager();
	ck_assert(connect_mux(SCHEMA_OLDEST));
	CHECK_RUN("ctl vip set web max_connections=5", 1, "knows");
	disconnect_mux();
	CHECK_RUN("ctl vip set web max_connections=5", 0, "raises the site's schema");
	ck_assert(!connect_mux(SCHEMA_OLDEST));
	end();
}
END_TEST

START_TEST(a_mux_of_the_previous_release_stays_in_a_finalized_site_that_has_inherited_nothing)
{
	begin();
	upgrade_manager();
	ck_assert(connect_mux(SCHEMA_OLDEST));
	CHECK_RUN("ctl cluster finalize", 0, "at schema 17 now");
	disconnect_mux();
	ck_assert(connect_mux(SCHEMA_OLDEST));
	disconnect_mux();
	end();
}
END_TEST

START_TEST(finalize_waits_for_a_mux_that_would_miss_an_inherited_value)
{
	begin();
	written_log_replace(&cluster, (const char *[]){ "cluster 7", nullptr });
	upgrade_manager();
	ck_assert(connect_mux(SCHEMA_OLDEST));
	CHECK_RUN("ctl cluster finalize", 1, "mux \"mux1\" runs version other, which knows 16, not 17");
	ck_assert_uint_eq(schema_now(), SCHEMA_OLDEST);
	disconnect_mux();
	CHECK_RUN("ctl cluster finalize && ctl settings show | grep '^hosts.graceful_restart  *off'", 0,
	          "at schema 17 now");
	end();
}
END_TEST

START_TEST(vms_are_closed_only_from_finalize_on_and_once_all_nodes_know_it)
{
	begin();
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	CHECK_RUN(ATTACH(1) " && ctl tenant close shop", 1, "knows schema 16, not 17");
	CHECK_RUN("ctl dip set 10.1.1.11 --firewall closed", 1, "knows schema 16, not 17");
	CHECK_RUN("ctl vip give 203.0.113.50 10.1.1.11 --open 22", 1, "knows schema 16, not 17");
	upgrade_manager();
	CHECK_RUN(ATTACH(2) " --firewall open", 0, "attached");
	ck_assert_uint_eq(schema_now(), SCHEMA_OLDEST);
	ck_assert(connect_mux(SCHEMA_OLDEST));
	CHECK_RUN("ctl cluster finalize", 1, "knows 16, not 17");
	disconnect_mux();
	CHECK_RUN("ctl cluster finalize && ctl cluster status", 0, "2 VMs are open");
	ck_assert(connect_mux(SCHEMA_OLDEST));
	CHECK_RUN(ATTACH(3), 1, "knows");
	disconnect_mux();
	CHECK_RUN(ATTACH(3) " && ctl dip show 10.1.1.13", 0, "firewall    closed");
	ck_assert(!connect_mux(SCHEMA_OLDEST));
	end();
}
END_TEST

SUITE_MAIN("too early", vms_are_closed_only_from_finalize_on_and_once_all_nodes_know_it,
           a_new_setting_raises_the_schema_once_all_programs_know_it, a_rule_of_the_operator_waits_for_all_nodes,
           a_mux_of_the_previous_release_stays_in_a_finalized_site_that_has_inherited_nothing,
           a_third_priority_and_a_second_instance_wait_for_all_programs, a_connection_limit_waits_for_all_programs,
           a_vm_without_an_address_and_hosts_for_all_tenants_wait_for_all_managers,
           the_connection_log_waits_for_all_programs, finalize_waits_for_a_mux_that_would_miss_an_inherited_value)
