// The agent's control between a manager that the test plays, a data plane that only keeps what it is told, and a client of
// the local socket; in one event loop, driven by events.
#include <arpa/inet.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/wire/state_header.h"
#include "common/model/schema.h"
#include "hostagent/io/control/control.h"
#include "common/io/node/store_file.h"
#include "tests/unit/hostagent/flow_block.h"
#include "tests/support/saved_store.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/hostagent/fake_data_plane.h"
#include "tests/unit/hostagent/fixture.h"

#define WATCHDOG_MS 20000
#define CONFIG_VERSION 10

struct world {
	uv_loop_t loop;
	uv_timer_t watchdog;
	char directory[64];
	struct agent_file_config config;
	struct state_dir dir;
	struct data_plane dp;
	struct control *control;
	struct conn_listener *manager;
	struct credentials *manager_credentials;
	struct conn *agent; // the agent's connection, at the manager
	struct message command; // the last that the manager got
	uint64_t acked;
	uint64_t acked_leases;
	struct lease_list leases; // that the manager holds for this host
	struct snat_op_list asked; // all that the agent asked for
	struct health_report health; // the last, which was whole
	uint32_t n_health; // how many came, all in all
	bool has_probe; // an endpoint of the VIP
	bool is_removed; // the host, so the manager refuses it
	bool lacks_macs; // its DIPs
	struct conn *client; // of the local socket
	bool client_is_open;
	struct message reply;
	struct error refusal;
};

static struct world w;
static struct flow_files no_flows = { .dir = &w.dir };

static void on_watchdog(uv_timer_t *timer)
{
	ck_abort_msg("the test did not get there in %d ms", WATCHDOG_MS);
}

#define RUN_UNTIL(condition) \
	while (!(condition))     \
	uv_run(&w.loop, UV_RUN_ONCE)

// ---- The manager ----

static void send_leases(bool replaces, uint64_t version, const struct lease_list *leases)
{
	struct message m = { .type = MESSAGE_UPDATE,
		                 .schema = SCHEMA_KNOWN,
		                 .update = { .from_version = CONFIG_VERSION,
		                             .to_version = CONFIG_VERSION,
		                             .lease_version = version,
		                             .replaces_leases = replaces,
		                             .leases = *leases } };
	ck_assert_int_eq(conn_send(w.agent, &m), 0);
}

static void send_update(uint64_t from, uint64_t to, struct change_list *changes)
{
	struct message m = { .type = MESSAGE_UPDATE,
		                 .schema = SCHEMA_KNOWN,
		                 .update = { .from_version = from, .to_version = to, .changes = *changes } };
	ck_assert_int_eq(conn_send(w.agent, &m), 0);
	change_list_fini(changes);
}

// To udp 53 of the VIP, which 10.1.1.11 serves.
static void add_probe(struct store *s)
{
	struct ip_addr addr = test_addr("203.0.113.10");
	struct vip_config *v = vip_config_clone(store_lookup_vip(s, &addr));
	struct endpoint *e = (struct endpoint *)vip_config_lookup_endpoint(v, 17, 53);
	e->probe =
		(struct probe){ .type = PROBE_TCP, .port = 9, .interval_ms = 1000, .timeout_ms = 500, .up = 2, .down = 2 };
	struct change c = test_put_vip(v);
	ck_assert_int_eq(store_apply(s, &c), 0);
	change_fini(&c);
}

static void send_snapshot(void)
{
	struct store s;
	struct change_list all = { 0 };
	fixture_store(&s);
	if (w.has_probe)
		add_probe(&s);
	ck_assert_int_eq(store_get_all(&s, &all), 0);
	for (uint32_t i = 0; w.lacks_macs && i < all.n; i++)
		if (all.items[i].key.kind == OBJECT_DIP)
			memset(all.items[i].dip.mac, 0, sizeof all.items[i].dip.mac);
	store_fini(&s);
	struct message m = { .type = MESSAGE_UPDATE,
		                 .schema = SCHEMA_KNOWN,
		                 .update = { .to_version = CONFIG_VERSION,
		                             .changes = all,
		                             .lease_version = 1,
		                             .replaces_leases = true,
		                             .leases = w.leases } };
	ck_assert_int_eq(conn_send(w.agent, &m), 0);
	change_list_fini(&all);
}

static struct lease lease_of(uint16_t first_port, uint32_t epoch)
{
	return (struct lease){ .vip = test_addr("203.0.113.10"),
		                   .dip = test_addr("10.1.1.11"),
		                   .first_port = first_port,
		                   .n_ports = 8,
		                   .epoch = epoch,
		                   .granted_ms = epoch };
}

static void grant(uint16_t first_port, uint32_t epoch)
{
	struct lease l = lease_of(first_port, epoch);
	ck_assert_int_eq(lease_list_append(&w.leases, &l), 0);
}

static void note_health(struct message *m)
{
	w.n_health++;
	if (!m->health.is_whole)
		return;
	health_report_fini(&w.health);
	w.health = m->health;
	m->health = (struct health_report){ 0 };
}

static void manager_message(struct conn *c, struct message *m, void *user)
{
	w.agent = c;
	if (m->type == MESSAGE_SUBSCRIBE && w.is_removed) {
		struct error err = { 0 };
		error_because(&err, REASON_NODE_REMOVED, "refused");
		ck_assert_int_eq(conn_send_error(c, 0, &err), 0);
	} else if (m->type == MESSAGE_SUBSCRIBE) {
		send_snapshot();
	}
	if (m->type == MESSAGE_ACK) {
		w.acked = m->ack.version;
		w.acked_leases = m->ack.lease_version;
	}
	if (m->type == MESSAGE_HEALTH)
		note_health(m);
	for (uint32_t i = 0; m->type == MESSAGE_SNAT_ASK && i < m->ops.n; i++)
		ck_assert_int_eq(snat_op_list_append(&w.asked, &m->ops.items[i]), 0);
	if (m->type == MESSAGE_COMMAND_REQUEST) {
		message_fini(&w.command);
		w.command = *m;
		memset(&m->changes, 0, sizeof m->changes);
	}
}

static void manager_close(struct conn *c, const struct error *reason, void *user)
{
	w.agent = NULL;
}

static void manager_accept(struct conn *c, void *user)
{
	conn_set_user(c, &w);
}

static const struct conn_handler manager_handler = { .on_message = manager_message, .on_close = manager_close };

// ---- The client ----

static void client_message(struct conn *c, struct message *m, void *user)
{
	if (m->type == MESSAGE_ERROR)
		w.refusal = m->error;
	message_fini(&w.reply);
	w.reply = *m;
	memset(m, 0, sizeof *m);
}

static void client_open(struct conn *c, void *user)
{
	w.client_is_open = true;
}

static void client_close(struct conn *c, const struct error *reason, void *user)
{
	w.client = NULL;
	w.client_is_open = false;
}

static const struct conn_handler client_handler = { .on_open = client_open,
	                                                .on_message = client_message,
	                                                .on_close = client_close };

static void ask(const struct message *m)
{
	const struct conn_config config = { .address = w.config.local_socket, .handler = &client_handler, .user = &w };
	struct error err = { 0 };
	memset(&w.refusal, 0, sizeof w.refusal);
	message_fini(&w.reply);
	memset(&w.reply, 0, sizeof w.reply);
	if (w.client == NULL)
		ck_assert_int_eq(conn_connect(&w.loop, &config, &w.client, &err), 0);
	RUN_UNTIL(w.client_is_open);
	ck_assert_int_eq(conn_send(w.client, m), 0);
}

static void ask_command(struct change c)
{
	struct message m = { .type = MESSAGE_COMMAND_REQUEST, .request_id = 5 };
	ck_assert_int_eq(change_list_append(&m.changes, &c), 0);
	ask(&m);
	message_fini(&m);
}

// ---- The world ----

static void choose_port(char *address, size_t size)
{
	struct sockaddr_in where = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t n = sizeof where;
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&where, n), 0);
	ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&where, &n), 0);
	close(fd);
	snprintf(address, size, "127.0.0.1:%u", ntohs(where.sin_port));
}

static void make_config(void)
{
	struct agent_file_config *c = &w.config;
	strcpy(w.directory, "/tmp/agent-control-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(w.directory));
	strcpy(c->node.name, "host1");
	c->node.address.addr = test_addr("10.0.0.21");
	c->node.n_managers = 1;
	choose_port(c->node.managers[0], sizeof c->node.managers[0]);
	c->node.manager_list[0] = c->node.managers[0];
	snprintf(c->local_socket, sizeof c->local_socket, "%s/sock", w.directory);
	snprintf(c->state_dir, sizeof c->state_dir, "%s", w.directory);
	c->max_vms = 4;
	snprintf(c->node.tls_dir, sizeof c->node.tls_dir, "%s/tls", w.directory);
	test_pki_write(c->node.tls_dir, "agent/host1");
	w.manager_credentials = test_credentials("manager/1");
}

static void set_up(void)
{
	struct error err = { 0 };
	memset(&w, 0, sizeof w);
	log_set_level(LOG_ERROR);
	uv_loop_init(&w.loop);
	uv_timer_init(&w.loop, &w.watchdog);
	uv_timer_start(&w.watchdog, on_watchdog, WATCHDOG_MS, 0);
	uv_unref((uv_handle_t *)&w.watchdog);
	make_config();
	fake_data_plane_init(&w.dp);
	ck_assert_int_eq(state_dir_open(&w.dir, w.config.state_dir, &err), 0);
}

static void start_manager(void)
{
	struct error err = { 0 };
	struct conn_listener_config config = { .address = w.config.node.managers[0],
		                                   .credentials = w.manager_credentials,
		                                   .max_conns = 4,
		                                   .handler = &manager_handler,
		                                   .on_accept = manager_accept };
	ck_assert_msg(conn_listener_create(&w.loop, &config, &w.manager, &err) == 0, "%s", err.text);
}

static void start_control(void)
{
	struct error err = { 0 };
	ck_assert_msg(control_create(&w.loop, &w.config, &no_flows, &w.dp, NULL, test_handles(), &w.control, &err) == 0,
	              "%s", err.text);
}

static void tear_down(void)
{
	static const char *const handles[] = {
		"lock",  "config",         "config.damaged",      "sock", "deferred", "boot-state-used", "tls/boot-state",
		"usage", "usage-counters", "tls/boot-state-usage"
	};
	char path[STATE_PATH_BYTES];
	control_destroy(w.control);
	conn_listener_destroy(w.manager);
	if (w.client != NULL)
		conn_close(w.client);
	if (w.agent != NULL)
		conn_close(w.agent);
	uv_close((uv_handle_t *)&w.watchdog, NULL);
	uv_run(&w.loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&w.loop), 0); // nothing is left over
	fake_data_plane_fini(&w.dp);
	lease_list_fini(&w.leases);
	snat_op_list_fini(&w.asked);
	health_report_fini(&w.health);
	message_fini(&w.command);
	message_fini(&w.reply);
	for (size_t i = 0; i < sizeof handles / sizeof *handles; i++)
		unlink(state_dir_path(&w.dir, handles[i], path));
	state_dir_close(&w.dir);
	credentials_unref(w.manager_credentials);
	test_pki_remove(w.config.node.tls_dir);
	ck_assert_int_eq(rmdir(w.directory), 0);
}

START_TEST(an_update_becomes_the_data_planes_configuration_and_is_kept)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ck_assert_uint_eq(w.dp.config->version, CONFIG_VERSION);
	ck_assert_uint_eq(w.dp.config->n_dips, 2);
	control_destroy(w.control); // saves what is not yet saved
	w.control = NULL;
	struct store s;
	struct snat_image leases;
	struct error err = { 0 };
	store_init(&s);
	ck_assert_msg(store_file_load(&w.dir, &s, &leases, &err) == 0, "%s", err.text);
	snat_image_fini(&leases);
	ck_assert_uint_eq(s.version, CONFIG_VERSION);
	ck_assert_uint_eq(s.dips.n, 3);
	store_fini(&s);
	tear_down();
}
END_TEST

START_TEST(an_update_that_changes_nothing_is_not_saved)
{
	struct store s;
	struct snat_image leases;
	struct error err = { 0 };
	struct change_list changes = { 0 };
	struct change unknown = test_delete(OBJECT_DIP, "10.9.9.9");
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	store_init(&s);
	RUN_UNTIL(store_file_load(&w.dir, &s, &leases, &err) == 0);
	snat_image_fini(&leases);
	store_fini(&s);
	ck_assert_int_eq(change_list_append(&changes, &unknown), 0);
	send_update(CONFIG_VERSION, CONFIG_VERSION + 1, &changes);
	RUN_UNTIL(w.acked == CONFIG_VERSION + 1);
	control_destroy(w.control);
	w.control = NULL;
	ck_assert_int_eq(store_file_load(&w.dir, &s, &leases, &err), 0);
	ck_assert_uint_eq(s.version, CONFIG_VERSION);
	snat_image_fini(&leases);
	store_fini(&s);
	tear_down();
}
END_TEST

START_TEST(the_last_configuration_is_used_while_no_manager_answers)
{
	set_up();
	struct store s;
	struct error err = { 0 };
	fixture_store(&s);
	ck_assert_int_eq(test_save_store(&w.dir, &s, &(struct snat_image){ 0 }, &err), 0);
	store_fini(&s);
	start_control();
	ck_assert_ptr_nonnull(w.dp.config); // before the loop has turned once
	ck_assert_uint_eq(w.dp.config->n_dips, 2);
	ck_assert_str_eq(control_check_start(w.control), "its ports");
	RUN_UNTIL(w.dp.n_tended > 0);
	ck_assert_ptr_null(control_check_start(w.control));
	tear_down();
}
END_TEST

// The leader may have no update for this agent, and its backend would then never leave the history.
START_TEST(the_last_configuration_starts_the_scans_for_moved_flows)
{
	set_up();
	struct store s;
	fixture_store(&s);
	const char *const generations[] = { "10.1.1.11", "10.1.2.11", nullptr };
	struct change history = fixture_history("203.0.113.10", IP_PROTO_TCP, 80, generations);
	ck_assert_int_eq(store_apply(&s, &history), 0);
	change_fini(&history);
	ck_assert_int_eq(test_save_store(&w.dir, &s, &(struct snat_image){}, &(struct error){}), 0);
	store_fini(&s);
	start_control();
	RUN_UNTIL(w.dp.n_scan_slices > 0);
	tear_down();
}
END_TEST

// Its certificate is of another host, until somebody corrects that.
START_TEST(an_agent_that_has_work_serves_whatever_is_wrong_with_its_certificate)
{
	set_up();
	struct store s;
	struct error err = { 0 };
	fixture_store(&s);
	s.version = CONFIG_VERSION - 1;
	ck_assert_int_eq(test_save_store(&w.dir, &s, &(struct snat_image){ 0 }, &err), 0);
	store_fini(&s);
	test_pki_write(w.config.node.tls_dir, "agent/host2");
	start_manager();
	start_control();
	ck_assert_uint_eq(w.dp.config->n_dips, 2);
	RUN_UNTIL(w.dp.n_tended > 0);
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 5 });
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_uint_eq(w.reply.status.n_troubles, 1);
	ck_assert_str_eq(w.reply.status.troubles[0].what, "certificate-unusable");
	ck_assert_ptr_nonnull(strstr(w.reply.status.troubles[0].cause, "is the certificate of agent/host2"));
	test_pki_write(w.config.node.tls_dir, "agent/host1");
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	tear_down();
}
END_TEST

START_TEST(without_work_it_does_not_start_with_the_certificate_of_another)
{
	set_up();
	struct error err = { 0 };
	test_pki_write(w.config.node.tls_dir, "agent/host2");
	ck_assert_int_eq(control_create(&w.loop, &w.config, &no_flows, &w.dp, NULL, test_handles(), &w.control, &err),
	                 ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(err.text, "is the certificate of agent/host2, but this is agent/host1"));
	tear_down();
}
END_TEST

START_TEST(a_vm_is_attached_by_way_of_the_leader)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ask_command(test_put_dip("10.1.1.50", "", "vm50"));
	RUN_UNTIL(w.command.changes.n == 1);
	const struct dip_info *asked = &w.command.changes.items[0].dip;
	ck_assert_str_eq(asked->host, "host1"); // filled in
	struct message done = { .type = MESSAGE_COMMAND_REPLY,
		                    .request_id = w.command.request_id,
		                    .version = CONFIG_VERSION + 1 };
	ck_assert_int_eq(conn_send(w.agent, &done), 0);
	for (int i = 0; i < 20; i++)
		uv_run(&w.loop, UV_RUN_NOWAIT);
	ck_assert_int_eq(w.reply.type, 0); // not before this agent knows it, too
	struct change_list changes = { 0 };
	struct change c = test_put_dip("10.1.1.50", "host1", "vm50");
	ck_assert_int_eq(change_list_append(&changes, &c), 0);
	send_update(CONFIG_VERSION, CONFIG_VERSION + 1, &changes);
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_int_eq(w.reply.type, MESSAGE_COMMAND_REPLY);
	ck_assert_uint_eq(w.reply.request_id, 5);
	ck_assert_uint_eq(w.dp.config->n_dips, 3);
	tear_down();
}
END_TEST

START_TEST(a_command_that_is_not_this_hosts_is_refused_at_once)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ask_command(test_put_dip("10.1.1.50", "host2", "vm50"));
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_int_eq(w.refusal.code, ERR_INVALID);
	ask(&(struct message){ .type = MESSAGE_CLUSTER_REQUEST, .request_id = 6 });
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_int_eq(w.refusal.code, ERR_INVALID);
	ck_assert_uint_eq(w.command.changes.n, 0); // the leader heard of none of it
	ask_command(test_delete(OBJECT_DIP, "10.1.2.11")); // only the managers know whether a stopped VM has it
	RUN_UNTIL(w.command.changes.n == 1);
	tear_down();
}
END_TEST

START_TEST(an_interface_that_the_host_needs_is_refused_before_the_leader_hears_of_it)
{
	set_up();
	w.dp.own_interface = "eth0";
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ask_command(test_put_dip("10.1.1.50", "host1", "eth0"));
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_int_eq(w.refusal.code, ERR_INVALID);
	ck_assert_str_eq(w.refusal.text, "interface: eth0 is the host's own uplink");
	ck_assert_uint_eq(w.command.changes.n, 0);
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 5, .interface = "eth0" }); // as managers do
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_str_eq(w.reply.status.refusal, "eth0 is the host's own uplink");
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 6, .interface = "vm1" });
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_str_eq(w.reply.status.refusal, "");
	tear_down();
}
END_TEST

START_TEST(only_the_agents_own_user_may_ask_it)
{
	mode_t before = umask(0);
	set_up();
	start_control();
	umask(before);
	struct stat st;
	ck_assert_int_eq(stat(w.config.local_socket, &st), 0);
	ck_assert_uint_eq(st.st_mode & 0777, 0600);
	tear_down();
}
END_TEST

START_TEST(a_refusal_of_the_leader_is_passed_back)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ask_command(test_delete(OBJECT_DIP, "10.1.1.11"));
	RUN_UNTIL(w.command.changes.n == 1);
	struct error err = { 0 };
	error_set(&err, ERR_CONFLICT, "because");
	ck_assert_int_eq(conn_send_error(w.agent, w.command.request_id, &err), 0);
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_int_eq(w.refusal.code, ERR_CONFLICT);
	ck_assert_str_eq(w.refusal.text, "because");
	tear_down();
}
END_TEST

START_TEST(status_names_every_dip_and_counter)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	w.dp.state = VM_PORT_MISSING;
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 5 });
	RUN_UNTIL(w.reply.type != 0);
	const struct node_status *status = &w.reply.status;
	ck_assert_int_eq(w.reply.type, MESSAGE_STATUS_REPLY);
	ck_assert_str_eq(status->name, "host1");
	ck_assert_str_eq(status->state, "ready");
	ck_assert_uint_eq(status->version, CONFIG_VERSION);
	ck_assert_uint_eq(status->n_dips, 2);
	ck_assert_str_eq(status->dips[0].state, "missing-interface");
	ck_assert_uint_gt(status->n_counters, 1);
	ck_assert_uint_eq(status->counters[0].value, 7);
	bool has_own = false;
	for (uint32_t i = 0; i < status->n_counters; i++)
		has_own |= strcmp(status->counters[i].name, "snat_requests") == 0;
	ck_assert(has_own);
	tear_down();
}
END_TEST

START_TEST(status_tells_of_a_dips_snat)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	w.dp.n_held = 3;
	w.dp.dip_flows = 40;
	w.dp.snat = (struct snat_dip_status){
		.dip = test_ref4("10.1.1.12"),
		.leased_ports = 160,
		.used_ports = 90,
		.flows = 1000,
		.refused = 2,
		.n_busiest = 1,
		.busiest = { { .remote = test_addr("198.51.100.7"),
		               .remote_port = be16_from(443),
		               .protocol = 6,
		               .n_ports = 88 } },
	};
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 5 });
	RUN_UNTIL(w.reply.type != 0);
	const struct node_status *status = &w.reply.status;
	ck_assert_uint_eq(status->n_dips, 2);
	ck_assert_uint_eq(status->dips[0].snat.leased_ports, 0); // has none
	ck_assert_uint_eq(status->dips[0].flows, 0);
	ck_assert_uint_eq(status->dips[1].flows, 40);
	const struct dip_snat *snat = &status->dips[1].snat;
	ck_assert_uint_eq(snat->leased_ports, 160);
	ck_assert_uint_eq(snat->used_ports, 90);
	ck_assert_uint_eq(snat->flows, 1000);
	ck_assert_uint_eq(snat->held_packets, 3);
	ck_assert_uint_eq(snat->refused, 2);
	ck_assert_uint_eq(snat->n_busiest, 1);
	ck_assert_uint_eq(snat->busiest[0].port, 443);
	ck_assert_uint_eq(snat->busiest[0].n_ports, 88);
	tear_down();
}
END_TEST

// ---- SNAT ----

START_TEST(leases_reach_the_worker_and_are_acknowledged)
{
	set_up();
	grant(1024, 1);
	start_manager();
	start_control();
	RUN_UNTIL(w.acked_leases == 1);
	ck_assert_str_eq(fake_data_plane_take_orders(&w.dp), "+1024/8@1, rebuild, link up");
	ck_assert_uint_eq(w.dp.n_configs_at_first_order, 1); // the worker knows the DIP when its lease comes
	struct lease l = lease_of(1032, 2);
	send_leases(false, 2, &(struct lease_list){ .n = 1, .items = &l });
	RUN_UNTIL(w.acked_leases == 2);
	ck_assert_str_eq(fake_data_plane_take_orders(&w.dp), "+1032/8@2");
	ck_assert_uint_eq(w.dp.n_configs, 1); // for leases alone no configuration is built
	tear_down();
}
END_TEST

START_TEST(the_worker_ends_the_connections_and_leases_of_a_vm_that_is_detached)
{
	set_up();
	grant(1024, 1);
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	(void)fake_data_plane_take_orders(&w.dp);
	struct change_list changes = { 0 };
	struct change gone = test_delete(OBJECT_DIP, "10.1.1.11");
	ck_assert_int_eq(change_list_append(&changes, &gone), 0);
	send_update(CONFIG_VERSION, CONFIG_VERSION + 1, &changes);
	RUN_UNTIL(w.acked == CONFIG_VERSION + 1);
	ck_assert_uint_eq(w.dp.orders[0].dip.value, test_ip4("10.1.1.11"));
	ck_assert_str_eq(fake_data_plane_take_orders(&w.dp), "vm gone, -1024/8@1");
	tear_down();
}
END_TEST

// A VM of both families, and a VIP of IPv6 that SNATs it.
static void attach_ip6(uint64_t from, uint64_t to)
{
	struct change_list changes = { 0 };
	struct change dip = test_put_dip("2001:db8:1::11", "host1", "vm3");
	struct vip_config *v = test_vip("2001:db8:f::10", "shop", (const char *[]){ "2001:db8:1::11", NULL });
	v->snat_dips = memory_resize(v->snat_dips, 1, sizeof *v->snat_dips);
	v->snat_dips[v->n_snat_dips++] = test_addr("2001:db8:1::11");
	ck_assert_int_eq(vip_config_validate(v, NULL), 0);
	struct change vip = test_put_vip(v);
	ck_assert_int_eq(change_list_append(&changes, &dip), 0);
	ck_assert_int_eq(change_list_append(&changes, &vip), 0);
	send_update(from, to, &changes);
}

// The worker knows handles, everybody else addresses.
START_TEST(addresses_of_ipv6_have_names_inside_and_are_whole_outside)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	attach_ip6(CONFIG_VERSION, CONFIG_VERSION + 1);
	RUN_UNTIL(w.acked == CONFIG_VERSION + 1);
	struct ip_addr vip = test_addr("2001:db8:f::10");
	struct ip_addr dip = test_addr("2001:db8:1::11");
	struct addr_ref dip_name = addr_handles_lookup(test_handles(), dip.bytes);
	ck_assert(addr_ref_is_handle(dip_name) && !addr_ref_is_none(dip_name));
	ck_assert_uint_eq(agent_config_lookup_dip(w.dp.config, dip_name), 2);
	(void)fake_data_plane_take_orders(&w.dp);

	struct lease l = { .vip = vip, .dip = dip, .first_port = 1024, .n_ports = 8, .epoch = 3, .granted_ms = 3 };
	struct message m = { .type = MESSAGE_UPDATE,
		                 .schema = SCHEMA_KNOWN,
		                 .update = { .from_version = CONFIG_VERSION + 1,
		                             .to_version = CONFIG_VERSION + 1,
		                             .lease_version = 2,
		                             .leases = { .n = 1, .items = &l } } };
	ck_assert_int_eq(conn_send(w.agent, &m), 0);
	RUN_UNTIL(w.acked_leases == 2);
	ck_assert_uint_eq(w.dp.n_orders, 1);
	ck_assert_uint_eq(w.dp.orders[0].dip.value, dip_name.value);
	ck_assert_uint_eq(w.dp.orders[0].vip.value, addr_handles_lookup(test_handles(), vip.bytes).value);
	(void)fake_data_plane_take_orders(&w.dp);

	struct snat_report r = { .kind = SNAT_REPORT_WANTED, .dip = dip_name, .seq = 9, .n_wanted = 16 };
	fake_data_plane_report(&w.dp, &r);
	RUN_UNTIL(w.asked.n == 1);
	ck_assert(ip_addr_equal(&w.asked.items[0].dip, &dip));
	struct message answer = { .type = MESSAGE_SNAT_REPLY };
	answer.snat_reply.dip = dip;
	answer.snat_reply.seq = 9;
	ck_assert_int_eq(conn_send(w.agent, &answer), 0);
	RUN_UNTIL(w.dp.n_orders == 1);
	ck_assert_uint_eq(w.dp.orders[0].dip.value, dip_name.value);

	w.dp.dip_flows = 40;
	w.dp.snat = (struct snat_dip_status){ .dip = dip_name,
		                                  .leased_ports = 8,
		                                  .n_busiest = 1,
		                                  .busiest = { { .remote = test_addr("2001:db8:9::1"), .n_ports = 5 } } };
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 5 });
	RUN_UNTIL(w.reply.type != 0);
	const struct node_status *status = &w.reply.status;
	ck_assert_uint_eq(status->n_dips, 3);
	for (uint32_t i = 0; i < status->n_dips; i++) {
		bool is_it = ip_addr_equal(&status->dips[i].dip, &dip);
		ck_assert_uint_eq(status->dips[i].flows, is_it ? 40 : 0);
		ck_assert_uint_eq(status->dips[i].snat.leased_ports, is_it ? 8 : 0);
		ck_assert(!is_it || ip_addr_equal(&status->dips[i].snat.busiest[0].addr, &w.dp.snat.busiest[0].remote));
	}
	tear_down();
}
END_TEST

static void worker_asks(uint64_t seq)
{
	struct snat_report r = { .kind = SNAT_REPORT_WANTED, .dip = test_ref4("10.1.1.11"), .seq = seq, .n_wanted = 16 };
	fake_data_plane_report(&w.dp, &r);
}

static void worker_returns(uint16_t first_port, uint32_t epoch)
{
	struct snat_report r = { .kind = SNAT_REPORT_RETURNED,
		                     .vip = test_ref4("203.0.113.10"),
		                     .dip = test_ref4("10.1.1.11"),
		                     .first_port = first_port,
		                     .n_ports = 8,
		                     .epoch = epoch };
	fake_data_plane_report(&w.dp, &r);
}

START_TEST(a_request_goes_to_the_leader_and_its_answer_to_the_worker)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	(void)fake_data_plane_take_orders(&w.dp);
	worker_asks(100);
	RUN_UNTIL(w.asked.n == 1);
	struct ip_addr dip = test_addr("10.1.1.11");
	ck_assert_int_eq(w.asked.items[0].kind, SNAT_REQUEST);
	ck_assert_uint_eq(w.asked.items[0].seq, 100);
	ck_assert_uint_eq(w.asked.items[0].n_ports, 16);
	ck_assert(ip_addr_equal(&w.asked.items[0].dip, &dip));
	struct message refusal = { .type = MESSAGE_SNAT_REPLY };
	refusal.snat_reply.dip = dip;
	refusal.snat_reply.seq = 100;
	error_set(&refusal.snat_reply.err, ERR_LIMIT, "max_ports_per_dip");
	ck_assert_int_eq(conn_send(w.agent, &refusal), 0);
	RUN_UNTIL(w.dp.n_orders > 0);
	ck_assert_str_eq(fake_data_plane_take_orders(&w.dp), "answer 100 limit");
	tear_down();
}
END_TEST

// How often a request with this number has come to the leader.
static uint32_t n_requests(uint64_t seq)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < w.asked.n; i++)
		n += w.asked.items[i].kind == SNAT_REQUEST && w.asked.items[i].seq == seq;
	return n;
}

START_TEST(after_a_reconnect_what_was_not_answered_is_asked_again)
{
	set_up();
	grant(1024, 1);
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	(void)fake_data_plane_take_orders(&w.dp);
	worker_asks(100);
	worker_returns(1024, 1);
	RUN_UNTIL(w.asked.n == 2);
	conn_close(w.agent);
	RUN_UNTIL(w.agent == NULL);
	w.acked = 0;
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	// This leader may have heard of the return, or not: the worker does not get the lease again.
	ck_assert_str_eq(fake_data_plane_take_orders(&w.dp), "link down, link up");
	worker_asks(100); // as it does when it hears of the link
	RUN_UNTIL(n_requests(100) == 2);
	tear_down();
}
END_TEST

START_TEST(a_running_agent_gives_up_its_addresses_when_its_host_is_removed)
{
	static const struct {
		enum reason reason;
		uint64_t state_version;
		uint32_t n_dips;
	} rows[] = { { REASON_NODE_REMOVED, CONFIG_VERSION - 1, 2 },
		         { REASON_REVOKED, 0, 2 },
		         { REASON_NODE_REMOVED, 0, 0 } };
	set_up();
	grant(1024, 1);
	start_manager();
	start_control();
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct message m = { .type = MESSAGE_ERROR, .state_version = rows[i].state_version };
		error_because(&m.error, rows[i].reason, "refused");
		RUN_UNTIL(w.acked == CONFIG_VERSION);
		w.acked = 0;
		ck_assert_int_eq(conn_send(w.agent, &m), 0);
		RUN_UNTIL(w.agent == NULL);
		ck_assert_uint_eq(w.dp.config->n_dips, rows[i].n_dips);
	}
	ck_assert_ptr_nonnull(strstr(fake_data_plane_take_orders(&w.dp), "-1024/8"));
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ck_assert_uint_eq(w.dp.config->n_dips, 2);
	tear_down();
}
END_TEST

START_TEST(leases_are_there_after_a_restart_without_any_manager)
{
	set_up();
	grant(1024, 1);
	grant(1032, 2);
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	worker_returns(1032, 2);
	RUN_UNTIL(w.asked.n == 1);
	control_destroy(w.control);
	w.control = NULL;
	conn_listener_destroy(w.manager);
	w.manager = NULL;
	RUN_UNTIL(w.agent == NULL);
	fake_data_plane_fini(&w.dp);
	fake_data_plane_init(&w.dp);
	start_control();
	ck_assert_uint_eq(w.dp.n_configs_at_first_order, 1);
	RUN_UNTIL(w.dp.n_tended > 0);
	ck_assert_uint_eq(w.dp.n_given_at_first_tend, 2); // no VM port is opened before
	ck_assert_str_eq(fake_data_plane_take_orders(&w.dp), "+1024/8@1, rebuild");
	tear_down();
}
END_TEST

START_TEST(a_saved_file_that_is_none_is_set_aside_and_the_managers_are_asked)
{
	set_up();
	char path[STATE_PATH_BYTES];
	FILE *f = fopen(state_dir_path(&w.dir, "config", path), "w");
	ck_assert_ptr_nonnull(f);
	fputs("this is no configuration", f);
	fclose(f);
	grant(1024, 1);
	start_manager();
	start_control();
	ck_assert_ptr_null(w.dp.config);
	ck_assert_int_eq(access(state_dir_path(&w.dir, "config.damaged", path), F_OK), 0);
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ck_assert_str_eq(fake_data_plane_take_orders(&w.dp), "+1024/8@1, rebuild, link up");
	tear_down();
}
END_TEST

START_TEST(vm_ports_wait_until_the_worker_has_taken_all_leases)
{
	set_up();
	struct store s;
	struct error err = { 0 };
	struct snat_image saved = { 0 };
	for (uint32_t i = 0; i < 10; i++)
		grant((uint16_t)(1024 + 8 * i), i + 1);
	saved.held = w.leases;
	fixture_store(&s);
	ck_assert_int_eq(test_save_store(&w.dir, &s, &saved, &err), 0);
	store_fini(&s);
	w.dp.orders_max = 4;
	start_control();
	while (w.dp.n_tended == 0) {
		w.dp.n_orders = 0; // taken
		uv_run(&w.loop, UV_RUN_ONCE);
	}
	ck_assert_uint_eq(w.dp.n_given_at_first_tend, 11);
	tear_down();
}
END_TEST

// ---- Health ----

START_TEST(without_probes_the_leader_learns_at_once_that_the_host_is_whole)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.n_health == 1);
	ck_assert_uint_eq(w.acked, CONFIG_VERSION); // not before the configuration is in use
	ck_assert_uint_eq(w.health.n, 0);
	tear_down();
}
END_TEST

START_TEST(a_missing_interface_is_told_and_told_again_to_the_next_leader)
{
	set_up();
	w.dp.state = VM_PORT_MISSING;
	w.has_probe = true;
	start_manager();
	start_control();
	for (uint32_t leader = 0; leader < 2; leader++) {
		RUN_UNTIL(w.health.n > 0);
		ck_assert_uint_eq(w.n_health, leader + 1);
		ck_assert_uint_gt(w.health.n, 1); // beside the probe's each DIP
		for (uint32_t i = 1; i < w.health.n; i++)
			ck_assert(probe_result_is_of_port(&w.health.items[i]) && !w.health.items[i].is_healthy);
		ck_assert_uint_eq(w.health.items[0].port, 53);
		ck_assert(!w.health.items[0].is_healthy);
		ck_assert_str_eq(w.health.items[0].cause, "interface missing");
		health_report_fini(&w.health);
		conn_close(w.agent);
	}
	const char *orders = fake_data_plane_take_orders(&w.dp);
	ck_assert_msg(strstr(orders, "health 17:53 1, health 17:53 2") != NULL, "the data plane heard: %s", orders);
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 5 });
	RUN_UNTIL(w.reply.type != 0);
	uint64_t n_unhealthy = 0;
	for (uint32_t i = 0; i < w.reply.status.n_counters; i++)
		if (strcmp(w.reply.status.counters[i].name, "dips_unhealthy") == 0)
			n_unhealthy = w.reply.status.counters[i].value;
	ck_assert_uint_eq(n_unhealthy, 1);
	tear_down();
}
END_TEST

START_TEST(a_vm_without_a_mac_is_attached_again_with_the_one_that_was_seen)
{
	static const uint8_t mac[6] = { 2, 0, 0, 0, 0, 0x42 };
	set_up();
	w.lacks_macs = true;
	memcpy(w.dp.mac_seen, mac, sizeof mac);
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ck_assert_uint_eq(w.command.changes.n, 0);
	w.dp.mac = VM_MAC_SEEN;
	const uint64_t one = 1;
	ck_assert_int_eq(write(w.dp.vm_events_fd, &one, sizeof one), sizeof one);
	RUN_UNTIL(w.command.changes.n > 0);
	ck_assert_uint_eq(w.command.changes.n, 2); // both VMs of the host
	for (uint32_t i = 0; i < 2; i++) {
		const struct change *c = &w.command.changes.items[i];
		ck_assert(c->key.kind == OBJECT_DIP && !c->is_delete);
		ck_assert_str_eq(c->dip.host, "host1");
		ck_assert_mem_eq(c->dip.mac, mac, sizeof mac);
	}
	tear_down();
}
END_TEST

START_TEST(why_nothing_reaches_a_vm_is_told_in_words)
{
	static const struct {
		enum vm_port_state state;
		const char *trouble;
		enum vm_mac mac;
		const char *cause;
	} rows[] = {
		{ VM_PORT_DOWN, NULL, VM_MAC_FINE, "interface down" },
		{ VM_PORT_DOWN, "nobody listens", VM_MAC_FINE, "nobody listens" },
		{ VM_PORT_REFUSED, "eth0 is the host's own uplink", VM_MAC_FINE, "eth0 is the host's own uplink" },
		{ VM_PORT_OPEN, NULL, VM_MAC_OTHER, "the VM has MAC 02:00:00:00:00:42: attach it with that one" },
		{ VM_PORT_OPEN, NULL, VM_MAC_SILENT, "the VM does not answer, so its MAC is unknown" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		set_up();
		w.dp.state = rows[i].state;
		w.dp.trouble = rows[i].trouble;
		w.dp.mac = rows[i].mac;
		memcpy(w.dp.mac_seen, (const uint8_t[6]){ 2, 0, 0, 0, 0, 0x42 }, 6);
		start_manager();
		start_control();
		RUN_UNTIL(w.health.n > 0);
		ck_assert_str_eq(w.health.items[0].cause, rows[i].cause);
		tear_down();
	}
}
END_TEST

START_TEST(another_machine_with_the_hosts_address_is_a_trouble_that_names_both)
{
	set_up();
	w.dp.duplicates[0] = (struct duplicate){ .addr = test_addr("10.0.0.21"), .ours = TEST_MAC_A, .other = TEST_MAC_B };
	w.dp.duplicates[1] = (struct duplicate){ .addr = test_addr("10.1.1.11"), .ours = TEST_MAC_A, .other = TEST_MAC_B };
	w.dp.n_duplicates = 2; // the second may be a VM that moves
	start_control();
	RUN_UNTIL(w.dp.n_tended > 0);
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 5 });
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_uint_eq(w.reply.status.n_troubles, 1);
	ck_assert_str_eq(w.reply.status.troubles[0].what, "duplicate-address");
	ck_assert_str_eq(w.reply.status.troubles[0].object, "10.0.0.21");
	ck_assert_str_eq(w.reply.status.troubles[0].cause,
	                 "02:00:00:00:00:01 has this address, and 02:00:00:00:00:02 has it, too");
	tear_down();
}
END_TEST

static uint32_t count_troubles(void)
{
	const uint32_t n_tended = w.dp.n_tended;
	RUN_UNTIL(w.dp.n_tended > n_tended);
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 5 });
	RUN_UNTIL(w.reply.type != 0);
	return w.reply.status.n_troubles;
}

START_TEST(a_table_that_refuses_flows_is_a_trouble_that_names_its_limit)
{
	set_up();
	start_control();
	w.dp.drops[DROP_DIP_FLOWS_FULL] = 1;
	ck_assert_uint_eq(count_troubles(), 1);
	ck_assert_str_eq(w.reply.status.troubles[0].what, "flows-refused");
	ck_assert_ptr_nonnull(strstr(w.reply.status.troubles[0].cause, "max_dip_flows"));
	w.dp.drops[DROP_FLOW_TABLE_FULL] = 1;
	w.dp.lacks_state_room = true;
	ck_assert_uint_eq(count_troubles(), 2);
	for (int i = 0; i < 2; i++)
		ck_assert_ptr_nonnull(strstr(w.reply.status.troubles[i].cause, "state_dir"));
	tear_down();
}
END_TEST

START_TEST(a_client_that_leaves_with_a_command_under_way_does_no_harm)
{
	set_up();
	start_manager();
	start_control();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ask_command(test_delete(OBJECT_DIP, "10.1.1.11"));
	RUN_UNTIL(w.command.changes.n == 1);
	conn_close(w.client);
	RUN_UNTIL(w.client == NULL);
	for (int i = 0; i < 20; i++)
		uv_run(&w.loop, UV_RUN_NOWAIT);
	struct message done = { .type = MESSAGE_COMMAND_REPLY,
		                    .request_id = w.command.request_id,
		                    .version = CONFIG_VERSION + 1 };
	ck_assert_int_eq(conn_send(w.agent, &done), 0);
	ask(&(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 9 });
	RUN_UNTIL(w.reply.type == MESSAGE_STATUS_REPLY);
	tear_down();
}
END_TEST

// ---- Reboots ----

#define DAY_MS 86400000LL

static atomic_uint sync_ms;

// The disk of this test program.
int fsync(int fd)
{
	if (sync_ms > 0)
		clock_sleep(sync_ms);
	return 0;
}

static void run_for(uint64_t ms)
{
	const uint64_t end_ms = uv_now(&w.loop) + ms;
	RUN_UNTIL(uv_now(&w.loop) >= end_ms);
}

static void start_with_boot_state(void)
{
	set_up();
	w.config.keeps_boot_state = true;
	grant(1024, 1);
	start_manager();
	start_control();
	RUN_UNTIL(store_file_has_copy(w.config.node.tls_dir));
}

static void stop_all(void)
{
	control_destroy(w.control);
	conn_listener_destroy(w.manager);
	w.manager = NULL;
	w.acked = 0;
	uv_run(&w.loop, UV_RUN_DEFAULT);
	fake_data_plane_fini(&w.dp);
	fake_data_plane_init(&w.dp);
}

static void reboot_alone(void)
{
	char path[STATE_PATH_BYTES];
	stop_all();
	unlink(state_dir_path(&w.dir, "config", path));
	unlink(state_dir_path(&w.dir, "deferred", path));
	unlink(state_dir_path(&w.dir, "boot-state-used", path));
	start_control();
}

static void start_first_vm(void)
{
	struct change start = test_put_dip("10.1.1.11", "host1", "vm1");
	start.dip.move.step = MOVE_START;
	ask_command(start);
	RUN_UNTIL(w.reply.type != 0);
	ck_assert_msg(w.reply.type == MESSAGE_COMMAND_REPLY, "%s", w.refusal.text);
}

START_TEST(after_each_reboot_a_vm_gets_its_address_and_leases_when_it_starts)
{
	start_with_boot_state();
	for (int i = 0; i < 2; i++) {
		reboot_alone();
		RUN_UNTIL(w.dp.config != NULL);
		ck_assert_uint_eq(w.dp.config->n_dips, 0);
		ck_assert_str_eq(fake_data_plane_take_orders(&w.dp), "rebuild");
		start_first_vm();
		ck_assert_uint_eq(w.dp.config->n_dips, 1);
		ck_assert_str_eq(fake_data_plane_take_orders(&w.dp), "+1024/8@1");
	}
	stop_all();
	start_control();
	ck_assert_msg(w.dp.config != NULL && w.dp.config->n_dips == 1, "a restart does not wait for a leader");
	w.leases.n = 0;
	start_manager();
	RUN_UNTIL(w.acked == CONFIG_VERSION);
	ck_assert_uint_eq(w.dp.config->n_dips, 2);
	ck_assert_ptr_nonnull(strstr(fake_data_plane_take_orders(&w.dp), "-1024/8"));
	tear_down();
}
END_TEST

START_TEST(the_boot_state_is_not_used_if_a_leader_answers_or_it_is_turned_off)
{
	start_with_boot_state();
	reboot_alone();
	ck_assert_ptr_null(w.dp.config);
	start_manager();
	run_for(4000);
	ck_assert_uint_eq(w.dp.config->n_dips, 2);
	w.config.keeps_boot_state = false;
	reboot_alone();
	run_for(4000);
	ck_assert(w.dp.config == NULL && !store_file_has_copy(w.config.node.tls_dir));
	tear_down();
}
END_TEST

START_TEST(a_host_that_was_removed_while_it_was_off_forgets_its_boot_state)
{
	start_with_boot_state();
	reboot_alone();
	w.is_removed = true;
	start_manager();
	run_for(1000);
	conn_listener_destroy(w.manager);
	w.manager = NULL;
	RUN_UNTIL(w.dp.config != NULL);
	ck_assert_uint_eq(w.dp.config->n_muxes, 0);
	reboot_alone();
	RUN_UNTIL(w.dp.config != NULL);
	ck_assert_uint_eq(w.dp.config->n_muxes, 0);
	tear_down();
}
END_TEST

START_TEST(a_slow_disk_delays_the_return_of_a_lease_but_not_the_file_for_restarts)
{
	char path[STATE_PATH_BYTES];
	start_with_boot_state();
	run_for(2000);
	sync_ms = 1500;
	unlink(state_dir_path(&w.dir, "config", path));
	worker_returns(1024, 1);
	run_for(1000);
	ck_assert(store_file_exists(&w.dir) && w.asked.n == 0);
	RUN_UNTIL(w.asked.n == 1);
	sync_ms = 0;
	tear_down();
}
END_TEST

// Makes the file look as if the wall clock had been so far ahead when it was written.
static void shift_header(const char *name, int64_t ahead_ms, bool is_of_earlier_boot)
{
	char path[STATE_PATH_BYTES];
	uint8_t bytes[4096];
	struct state_header header;
	FILE *f = fopen(state_dir_path(&w.dir, name, path), "r+");
	ck_assert_ptr_nonnull(f);
	ck_assert_int_eq(state_header_decode(bytes, fread(bytes, 1, sizeof bytes, f), &header), 0);
	header.booted_ms += (uint64_t)ahead_ms;
	header.boot += is_of_earlier_boot;
	state_header_encode(&header, bytes + STATE_HEADER_BYTES, bytes);
	ck_assert(fseek(f, 0, SEEK_SET) == 0 && fwrite(bytes, STATE_HEADER_BYTES, 1, f) == 1 && fclose(f) == 0);
}

START_TEST(leases_age_by_the_uptime_and_after_a_reboot_by_a_plausible_wall_clock)
{
	static const struct {
		int64_t age_ms;
		int64_t ahead_ms;
		bool has_rebooted;
		bool is_usable;
	} rows[] = {
		{ 0, 30 * DAY_MS, false, true },   { 0, -30 * DAY_MS, false, true }, { 2 * DAY_MS, 30 * DAY_MS, false, false },
		{ DAY_MS / 2, 0, true, true },     { 0, 5000, true, true },          { 2 * DAY_MS, 0, true, false },
		{ 0, 3650 * DAY_MS, true, false },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct store s;
		set_up();
		grant(1024, 1);
		fixture_store(&s);
		const uint64_t seen_ms = clock_ms(CLOCK_REALTIME) + (uint64_t)(rows[i].ahead_ms - rows[i].age_ms);
		const struct snat_image leases = { .clock_ms = seen_ms, .held = w.leases };
		ck_assert_int_eq(test_save_store(&w.dir, &s, &leases, &(struct error){ 0 }), 0);
		store_fini(&s);
		shift_header("config", rows[i].ahead_ms, rows[i].has_rebooted);
		start_control();
		start_first_vm();
		const char *orders = fake_data_plane_take_orders(&w.dp);
		const bool is_usable = strstr(orders, "+1024") != NULL && strstr(orders, "-1024") == NULL;
		ck_assert_msg(is_usable == rows[i].is_usable, "row %zu: %s", i, orders);
		tear_down();
	}
}
END_TEST

START_TEST(a_state_dir_on_disk_attaches_no_vm_after_a_reboot)
{
	start_with_boot_state();
	stop_all();
	start_control();
	start_first_vm();
	stop_all();
	shift_header("config", 0, true);
	shift_header("deferred", 0, true);
	start_control();
	ck_assert_uint_eq(w.dp.config->n_dips, 0);
	tear_down();
}
END_TEST

START_TEST(the_start_is_complete_only_with_a_configuration_and_its_ports)
{
	set_up();
	start_manager();
	start_control();
	ck_assert_str_eq(control_check_start(w.control), "its configuration");
	RUN_UNTIL(control_check_start(w.control) == NULL);
	ck_assert_ptr_nonnull(w.dp.config);
	ck_assert_uint_gt(w.dp.n_tended, 0);
	tear_down();
}
END_TEST

START_TEST(the_start_completes_without_managers_and_saved_state)
{
	set_up();
	start_control();
	RUN_UNTIL(control_check_start(w.control) == NULL);
	ck_assert_ptr_null(w.dp.config);
	tear_down();
}
END_TEST

SUITE_MAIN("agent control", the_start_is_complete_only_with_a_configuration_and_its_ports,
           the_start_completes_without_managers_and_saved_state,
           another_machine_with_the_hosts_address_is_a_trouble_that_names_both,
           an_update_becomes_the_data_planes_configuration_and_is_kept, an_update_that_changes_nothing_is_not_saved,
           the_last_configuration_is_used_while_no_manager_answers,
           the_last_configuration_starts_the_scans_for_moved_flows,
           an_agent_that_has_work_serves_whatever_is_wrong_with_its_certificate,
           without_work_it_does_not_start_with_the_certificate_of_another, a_vm_is_attached_by_way_of_the_leader,
           a_command_that_is_not_this_hosts_is_refused_at_once,
           an_interface_that_the_host_needs_is_refused_before_the_leader_hears_of_it,
           only_the_agents_own_user_may_ask_it, a_refusal_of_the_leader_is_passed_back,
           status_names_every_dip_and_counter, status_tells_of_a_dips_snat,
           addresses_of_ipv6_have_names_inside_and_are_whole_outside, leases_reach_the_worker_and_are_acknowledged,
           the_worker_ends_the_connections_and_leases_of_a_vm_that_is_detached,
           a_request_goes_to_the_leader_and_its_answer_to_the_worker,
           after_a_reconnect_what_was_not_answered_is_asked_again, leases_are_there_after_a_restart_without_any_manager,
           a_running_agent_gives_up_its_addresses_when_its_host_is_removed,
           a_saved_file_that_is_none_is_set_aside_and_the_managers_are_asked,
           vm_ports_wait_until_the_worker_has_taken_all_leases,
           without_probes_the_leader_learns_at_once_that_the_host_is_whole,
           a_missing_interface_is_told_and_told_again_to_the_next_leader,
           a_vm_without_a_mac_is_attached_again_with_the_one_that_was_seen, why_nothing_reaches_a_vm_is_told_in_words,
           a_table_that_refuses_flows_is_a_trouble_that_names_its_limit,
           a_client_that_leaves_with_a_command_under_way_does_no_harm,
           after_each_reboot_a_vm_gets_its_address_and_leases_when_it_starts,
           the_boot_state_is_not_used_if_a_leader_answers_or_it_is_turned_off,
           a_host_that_was_removed_while_it_was_off_forgets_its_boot_state,
           a_slow_disk_delays_the_return_of_a_lease_but_not_the_file_for_restarts,
           leases_age_by_the_uptime_and_after_a_reboot_by_a_plausible_wall_clock,
           a_state_dir_on_disk_attaches_no_vm_after_a_reboot)
