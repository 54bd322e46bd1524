// The mux's control between a manager that the test plays and a data plane that only keeps what it is told, in one event loop,
// driven by events: what is applied, announced and acknowledged, and in which order.
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/io/rpc/conn.h"
#include "common/io/os/log.h"
#include "common/io/node/store_file.h"
#include "common/model/schema.h"
#include "mux/io/control/control.h"
#include "mux/io/status.h"
#include "mux/io/vip_announcer.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/mux/fake_data_plane.h"

#define WATCHDOG_MS 20000
#define VIP "203.0.113.10"
#define OTHER_VIP "203.0.113.11"

struct world {
	uv_loop_t loop;
	uv_timer_t watchdog;
	struct mux_config config;
	struct routes routes;
	struct workers workers;
	struct loop worker;
	struct gate gate;
	struct samples samples;
	struct overload_report overload; // the last one that came,
	uint32_t n_overloads; // and how many did
	struct vip_counters *vips;
	struct control *control;
	struct conn_listener *manager;
	struct credentials *manager_credentials;
	struct conn *mux; // the mux's connection, at the manager
	struct subscribe subscribe; // what it said last
	uint32_t n_subscribed;
	uint64_t acked;
	uint64_t acked_leases;
	struct message status; // the last one that was asked for
	char told_state[32]; // the last one that came unasked
	uint32_t n_told_troubles; // likewise,
	char told_trouble[256]; // and the first of them
	struct wait_reply wait; // what it answers
	uint32_t n_waits; // how often it was asked,
	uint64_t waited_for; // and for which version
	uint32_t n_drained;
	uint32_t n_whole_reports; // of paths
	struct state_dir dir; // of the second life of a mux; lock_fd < 0: none
	char dir_path[32];
};

static struct world w;

static void on_watchdog(uv_timer_t *timer)
{
	ck_abort_msg("the test did not get there in %d ms: %s", WATCHDOG_MS, fake.events);
}

#define RUN_UNTIL(condition) \
	while (!(condition))     \
	uv_run(&w.loop, UV_RUN_ONCE)

// ---- the manager ----

static void manager_message(struct conn *c, struct message *m, void *user)
{
	w.mux = c;
	if (m->type == MESSAGE_SUBSCRIBE) {
		w.subscribe = m->subscribe;
		w.n_subscribed++;
	} else if (m->type == MESSAGE_ACK) {
		w.acked = m->ack.version;
		w.acked_leases = m->ack.lease_version;
		fake_note("ack %llu/%llu, ", (unsigned long long)w.acked, (unsigned long long)w.acked_leases);
	} else if (m->type == MESSAGE_STATUS_REPLY && m->request_id == 0) {
		ck_assert_str_eq(m->status.name, "mux1");
		ck_assert_int_eq(m->status.role, ROLE_MUX);
		if (m->status.state[0] != '\0')
			memcpy(w.told_state, m->status.state, sizeof w.told_state);
		w.n_told_troubles = m->status.n_troubles;
		if (m->status.n_troubles > 0)
			(void)text_format(w.told_trouble, sizeof w.told_trouble, "%s %s: %s", m->status.troubles[0].what,
			                  m->status.troubles[0].object, m->status.troubles[0].cause);
	} else if (m->type == MESSAGE_PATH_REPORT) {
		w.n_whole_reports += m->is_whole;
	} else if (m->type == MESSAGE_OVERLOAD) {
		w.overload = m->overload;
		w.n_overloads++;
	} else if (m->type == MESSAGE_WAIT_REQUEST) {
		struct message reply = { .type = MESSAGE_WAIT_REPLY, .request_id = m->request_id, .wait = w.wait };
		w.n_waits++;
		w.waited_for = m->wait_request.version;
		ck_assert_int_eq(conn_send(c, &reply), 0);
	} else if (m->type == MESSAGE_STATUS_REPLY) {
		message_fini(&w.status);
		w.status = *m;
		memset(m, 0, sizeof *m);
	}
}

static void manager_close(struct conn *c, const struct error *reason, void *user)
{
	w.mux = NULL;
}

static void manager_accept(struct conn *c, void *user)
{
	conn_set_user(c, &w);
}

static const struct conn_handler manager_handler = { .on_message = manager_message, .on_close = manager_close };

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

static void stop_manager(void)
{
	conn_listener_destroy(w.manager);
	w.manager = NULL;
	if (w.mux != NULL)
		conn_close(w.mux);
	RUN_UNTIL(w.mux == NULL);
}

// ---- updates ----

static void begin_update(struct message *m, uint64_t from, uint64_t to, uint64_t lease_version)
{
	memset(fake.events, 0, sizeof fake.events);
	*m = (struct message){ .type = MESSAGE_UPDATE,
		                   .schema = SCHEMA_KNOWN,
		                   .update = { .from_version = from, .to_version = to, .lease_version = lease_version } };
}

static void add_change(struct message *m, struct change c)
{
	ck_assert_int_eq(change_list_append(&m->update.changes, &c), 0);
}

static void add_cluster(struct message *m)
{
	add_change(m,
	           (struct change){ .key = { .kind = OBJECT_CLUSTER }, .cluster = { .cluster_id = 7, .hash_seed = 42 } });
}

static void add_vip(struct message *m, const char *text, bool has_snat)
{
	static const char *const dips[] = { "10.1.1.11", "10.1.1.12", NULL };
	struct vip_config *vip = test_vip(text, "shop", dips);
	if (has_snat) {
		memory_free(vip->snat_dips);
		vip->snat_dips = memory_array(1, sizeof *vip->snat_dips);
		vip->snat_dips[0] = test_addr("10.1.1.11");
		vip->n_snat_dips = 1;
	}
	ck_assert_int_eq(vip_config_validate(vip, NULL), 0);
	add_change(m, test_put_vip(vip));
}

static void add_lease(struct message *m, const char *vip, const char *dip, uint16_t first_port, uint64_t ended_ms)
{
	struct lease lease = { test_addr(vip), test_addr(dip), first_port, 8, 1, 1, ended_ms, 0 };
	ck_assert_int_eq(lease_list_append(&m->update.leases, &lease), 0);
}

// Until it is acknowledged.
static void send_update(struct message *m)
{
	w.acked = w.acked_leases = 0;
	ck_assert_int_eq(conn_send(w.mux, m), 0);
	uint64_t version = m->update.to_version;
	message_fini(m);
	RUN_UNTIL(w.acked == version);
}

static void send_snapshot(void)
{
	struct message m;
	begin_update(&m, 0, 10, 5);
	m.update.replaces_leases = true;
	add_cluster(&m);
	add_vip(&m, VIP, true);
	add_vip(&m, OTHER_VIP, false);
	add_lease(&m, VIP, "10.1.1.11", 1024, 0);
	send_update(&m);
}

static void send_fence(bool is_fenced)
{
	memset(fake.events, 0, sizeof fake.events);
	struct message m = { .type = MESSAGE_FENCE, .is_fenced = is_fenced };
	ck_assert_int_eq(conn_send(w.mux, &m), 0);
}

static const struct node_status *ask_status(void)
{
	struct message m = { .type = MESSAGE_STATUS_REQUEST, .request_id = 3 };
	message_fini(&w.status);
	memset(&w.status, 0, sizeof w.status);
	ck_assert_int_eq(conn_send(w.mux, &m), 0);
	RUN_UNTIL(w.status.type == MESSAGE_STATUS_REPLY);
	return &w.status.status;
}

static uint64_t counter_of(const struct node_status *s, const char *name)
{
	for (uint32_t i = 0; i < s->n_counters; i++)
		if (counter_is(&s->counters[i], name))
			return s->counters[i].value;
	ck_abort_msg("no counter %s", name);
	return 0;
}

// ---- the world ----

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

static void start_control(void)
{
	struct error err = { 0 };
	w.routes.config = &w.config.routes;
	struct control_parts parts = { .config = &w.config, .routes = &w.routes, .workers = &w.workers };
	if (w.dir.lock_fd >= 0)
		parts.dir = &w.dir;
	ck_assert_msg(control_create(&w.loop, &parts, &w.control, &err) == 0, "%s", err.text);
}

static void set_up_world(void)
{
	memset(&w, 0, sizeof w);
	w.dir.lock_fd = -1;
	memset(&fake, 0, sizeof fake);
	fake.watched_vip = test_ip4(VIP);
	fake.watched_port = 1024;
	log_set_level(LOG_ERROR);
	uv_loop_init(&w.loop);
	uv_timer_init(&w.loop, &w.watchdog);
	uv_timer_start(&w.watchdog, on_watchdog, WATCHDOG_MS, 0);
	uv_unref((uv_handle_t *)&w.watchdog);
	strcpy(w.config.node.name, "mux1");
	w.config.node.address.addr = test_addr("10.0.0.31");
	w.config.node.n_managers = 1;
	choose_port(w.config.node.managers[0], sizeof w.config.node.managers[0]);
	w.config.node.manager_list[0] = w.config.node.managers[0];
	strcpy(w.config.node.tls_dir, "/tmp/test-mux-tls-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(w.config.node.tls_dir));
	test_pki_write(w.config.node.tls_dir, "mux/mux1");
	w.manager_credentials = test_credentials("manager/1");
	w.vips = memory_aligned(64, sizeof *w.vips);
	gate_init(&w.gate, 1000, mono_from_us(1));
	w.worker.gate = &w.gate;
	w.worker.samples = &w.samples;
	w.workers.n = w.workers.vips.n = 1;
	w.workers.loops[0] = &w.worker;
	w.workers.vips.workers[0] = w.vips;
	ck_assert_int_eq(dpdk_rcu_init(&w.workers.rcu, 1), 0);
}

static void set_up(void)
{
	set_up_world();
	start_manager();
	start_control();
	RUN_UNTIL(w.n_subscribed == 1);
}

static void tear_down(void)
{
	control_destroy(w.control);
	conn_listener_destroy(w.manager);
	if (w.mux != NULL)
		conn_close(w.mux);
	uv_close((uv_handle_t *)&w.watchdog, NULL);
	uv_run(&w.loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&w.loop), 0); // nothing is left over
	ck_assert_ptr_null(fake.tables);
	credentials_unref(w.manager_credentials);
	test_pki_remove(w.config.node.tls_dir);
	message_fini(&w.status);
	memory_free(w.vips);
	dpdk_rcu_fini(&w.workers.rcu);
}

// What the first worker would see of the gateways, 10.0.0.1, 10.0.0.2 and fe80::1.
static void see_gateways(uint16_t answering4, uint16_t silent4, uint16_t answering6, uint16_t silent6)
{
	struct neighbor_table t[2] = { { .is_watched = true, .n = 2 }, { .is_watched = true, .n = 1 } };
	for (uint32_t i = 0; i < 2; i++) {
		t[0].entries[i] = (struct neighbor){ .has_mac = answering4 >> i & 1, .is_silent = silent4 >> i & 1 };
		t[1].entries[i] = (struct neighbor){ .has_mac = answering6 >> i & 1, .is_silent = silent6 >> i & 1 };
	}
	const struct gateway_list list = gateway_list_of_segment(&t[0], &t[1]);
	gateway_set_evaluate(&w.workers.gateways, &list, mono_from_us(1));
}

static void set_up_with_gateways(void)
{
	set_up_world();
	w.config.node.n_gateways = 3;
	w.config.node.gateways[0] = test_addr("10.0.0.1");
	w.config.node.gateways[1] = test_addr("fe80::1");
	w.config.node.gateways[2] = test_addr("10.0.0.2");
	see_gateways(3, 0, 1, 0);
	start_manager();
	start_control();
	RUN_UNTIL(w.n_subscribed == 1);
	send_snapshot();
	RUN_UNTIL(fake.n_vips == 2 && strcmp(w.told_state, "announcing") == 0);
}

START_TEST(vips_are_withdrawn_while_no_gateway_answers)
{
	set_up_with_gateways();
	see_gateways(2, 1, 1, 0); // the other one takes over
	RUN_UNTIL(w.n_told_troubles == 1);
	ck_assert_str_eq(w.told_trouble,
	                 "no-gateway gateway 10.0.0.1: does not answer ARP requests; other gateways are used instead");
	ck_assert_uint_eq(fake.n_vips, 2);
	see_gateways(0, 3, 1, 0);
	RUN_UNTIL(fake.n_vips == 0);
	RUN_UNTIL(w.n_told_troubles == 2);
	ck_assert_str_eq(w.told_state, "announcing"); // there may be VIPs behind the gateways of IPv6
	see_gateways(0, 3, 0, 1);
	RUN_UNTIL(strcmp(w.told_state, "no-gateway") == 0);
	see_gateways(2, 1, 0, 1);
	RUN_UNTIL(fake.n_vips == 2 && strcmp(w.told_state, "announcing") == 0);
	see_gateways(3, 0, 1, 0);
	RUN_UNTIL(w.n_told_troubles == 0);
	tear_down();
}
END_TEST

START_TEST(vips_do_not_mind_gateways_that_they_do_not_need)
{
	set_up_with_gateways();
	see_gateways(3, 0, 0, 1);
	RUN_UNTIL(w.n_told_troubles == 1);
	ck_assert_str_eq(w.told_trouble,
	                 "no-gateway gateway fe80::1: does not answer Neighbor Solicitations; no other does, and VIPs that "
	                 "need one are withdrawn from this mux");
	ck_assert_uint_eq(fake.n_vips, 2);
	tear_down();
}
END_TEST

START_TEST(nothing_is_announced_before_a_gateway_has_answered)
{
	set_up_world();
	w.config.node.n_gateways = 1;
	w.config.node.gateways[0] = test_addr("10.0.0.1");
	start_manager();
	start_control();
	RUN_UNTIL(w.n_subscribed == 1);
	send_snapshot();
	ck_assert_uint_eq(fake.n_vips, 0);
	see_gateways(1, 0, 0, 0);
	RUN_UNTIL(fake.n_vips == 2 && strcmp(w.told_state, "announcing") == 0);
	tear_down();
}
END_TEST

START_TEST(leases_are_there_before_the_routes_and_both_before_the_acknowledgement)
{
	set_up();
	send_snapshot();
	ck_assert_str_eq(fake.events, "publish, announce 2, ack 10/5, ");
	ck_assert_uint_eq(fake.lessee_when_announced, test_ip4("10.1.1.11"));
	tear_down();
}
END_TEST

// What the worker would write.
static void count_flood(uint32_t slot, uint64_t n)
{
	const struct test_tuple t = { .src = "198.51.100.7", .dst = VIP, .src_port = 40000, .dst_port = 80 };
	struct test_frame frame = test_tcp(&t, TCP_SYN, NULL, 0);
	w.vips->endpoints[slot].packets += n / 10;
	w.vips->refused[slot].over_share += n - n / 10;
	(void)samples_pick(&w.samples, (uint32_t)n, mono_from_us(uv_hrtime() / 1000));
	samples_put(&w.samples, test_data(&frame), frame.len);
}

START_TEST(the_leader_hears_of_an_overload_while_it_lasts_and_by_whom)
{
	set_up();
	send_snapshot();
	const uint32_t slot = vip_lookup(fake.tables, test_ref4(VIP), 0, 0)->slot;
	w.gate.overload.state = OVERLOAD_POLICED;
	w.gate.overload.offered_pps = 5000;
	w.gate.level = 10u << FAIR_SHARE_SHIFT;
	while (w.n_overloads < 5) {
		count_flood(slot, 1000);
		uv_run(&w.loop, UV_RUN_ONCE);
	}
	ck_assert(w.overload.is_overloaded && w.overload.lasted_ms >= 1900 && w.overload.lasted_ms < 60000);
	ck_assert_uint_eq(w.overload.offered_pps, 5000);
	ck_assert_uint_eq(w.overload.capacity_pps, 1000);
	ck_assert_uint_eq(w.overload.n_talkers, 1);
	const struct vip_load *load = &w.overload.talkers[0];
	const struct ip_addr vip = test_addr(VIP);
	const struct ip_addr client = test_addr("198.51.100.7");
	ck_assert(ip_addr_equal(&load->vip, &vip));
	ck_assert(load->over_share_pps > load->offered_pps / 2 && load->over_share_pps < load->offered_pps);
	ck_assert_uint_eq(load->share_pps, 21); // of two DIPs
	ck_assert_uint_eq(load->n_sources, 1);
	ck_assert(ip_addr_equal(&load->sources[0].addr, &client));
	for (const uint64_t n_before = w.n_overloads; w.n_overloads < n_before + 2;) {
		w.gate.overload.n_backlog_turns++;
		fake.rx_missed += 100;
		uv_run(&w.loop, UV_RUN_ONCE);
	}
	ck_assert_uint_gt(w.overload.missed_pps, 0);
	w.gate.overload.state = OVERLOAD_NONE;
	RUN_UNTIL(!w.overload.is_overloaded);
	tear_down();
}
END_TEST

START_TEST(leases_alone_change_the_maps_in_place)
{
	set_up();
	send_snapshot();
	const struct mux_tables *tables = fake.tables;
	struct message m;
	begin_update(&m, 10, 10, 6);
	add_lease(&m, VIP, "10.1.1.11", 1024, 99);
	add_lease(&m, VIP, "10.1.1.12", 1032, 0);
	send_update(&m);
	ck_assert_str_eq(fake.events, "ack 10/6, ");
	ck_assert_ptr_eq(fake.tables, tables);
	ck_assert_uint_eq(fake_lessee(test_ip4(VIP), 1024), 0);
	ck_assert_uint_eq(fake_lessee(test_ip4(VIP), 1039), test_ip4("10.1.1.12"));
	tear_down();
}
END_TEST

START_TEST(leases_of_a_new_vip_come_with_it_and_others_keep_theirs)
{
	set_up();
	send_snapshot();
	fake.watched_vip = test_ip4("203.0.113.12");
	struct message m;
	begin_update(&m, 10, 11, 7);
	add_vip(&m, "203.0.113.12", true);
	add_lease(&m, "203.0.113.12", "10.1.1.12", 1024, 0);
	send_update(&m);
	ck_assert_str_eq(fake.events, "publish, announce 3, ack 11/7, ");
	ck_assert_uint_eq(fake.lessee_when_announced, test_ip4("10.1.1.12"));
	ck_assert_uint_eq(fake_lessee(test_ip4(VIP), 1024), test_ip4("10.1.1.11"));
	tear_down();
}
END_TEST

START_TEST(a_vip_that_only_changes_touches_no_route)
{
	set_up();
	send_snapshot();
	struct message m;
	begin_update(&m, 10, 11, 5);
	add_vip(&m, OTHER_VIP, true);
	add_lease(&m, OTHER_VIP, "10.1.1.11", 1024, 0);
	send_update(&m);
	ck_assert_str_eq(fake.events, "publish, ack 11/5, ");
	ck_assert_uint_eq(fake_lessee(test_ip4(OTHER_VIP), 1024), test_ip4("10.1.1.11"));
	tear_down();
}
END_TEST

START_TEST(a_vip_that_moves_to_the_segment_loses_its_route)
{
	static const char *const dips[] = { "10.1.1.11", NULL };
	set_up();
	send_snapshot();
	ck_assert_uint_eq(fake.n_vips, 2);
	struct message m;
	struct vip_config *vip = test_vip(OTHER_VIP, "shop", dips);
	vip->announce = ANNOUNCE_SEGMENT;
	begin_update(&m, 10, 11, 5);
	add_change(&m, test_put_vip(vip));
	send_update(&m);
	ck_assert_uint_eq(fake.n_vips, 1);
	tear_down();
}
END_TEST

START_TEST(a_vip_without_snat_any_more_has_no_map_and_a_deleted_one_no_entry)
{
	set_up();
	send_snapshot();
	struct message m;
	begin_update(&m, 10, 11, 6);
	add_vip(&m, VIP, false);
	add_change(&m, test_delete(OBJECT_VIP, OTHER_VIP));
	add_lease(&m, VIP, "10.1.1.11", 1024, 99);
	send_update(&m);
	ck_assert_str_eq(fake.events, "announce 1, publish, ack 11/6, ");
	ck_assert_ptr_null(vip_lookup(fake.tables, test_ref4(VIP), 0, 0)->snat);
	ck_assert_ptr_null(vip_lookup(fake.tables, test_ref4(OTHER_VIP), 0, 0));
	tear_down();
}
END_TEST

START_TEST(a_replacement_swaps_full_maps_with_the_tables)
{
	set_up();
	send_snapshot();
	struct message m;
	begin_update(&m, 10, 10, 20); // no object changed
	m.update.replaces_leases = true;
	add_lease(&m, VIP, "10.1.1.12", 1040, 0);
	const struct snat_map *before = vip_lookup(fake.tables, test_ref4(VIP), 0, 0)->snat;
	send_update(&m);
	ck_assert_str_eq(fake.events, "publish, ack 10/20, ");
	ck_assert_ptr_ne(vip_lookup(fake.tables, test_ref4(VIP), 0, 0)->snat, before);
	ck_assert_uint_eq(fake_lessee(test_ip4(VIP), 1024), 0);
	ck_assert_uint_eq(fake_lessee(test_ip4(VIP), 1040), test_ip4("10.1.1.12"));
	ck_assert_uint_eq(counter_of(ask_status(), "snat_leased_ports"), 8);
	tear_down();
}
END_TEST

START_TEST(a_fenced_mux_withdraws_its_routes_and_goes_on_serving)
{
	set_up();
	send_snapshot();
	send_fence(true);
	RUN_UNTIL(fake.n_vips == 0);
	ck_assert_str_eq(fake.events, "announce 0, ");
	ck_assert_ptr_nonnull(fake.tables);
	ck_assert_str_eq(ask_status()->state, "fenced");
	struct message m;
	begin_update(&m, 10, 11, 6);
	add_vip(&m, "203.0.113.12", true);
	add_lease(&m, VIP, "10.1.1.12", 1032, 0);
	send_update(&m); // is applied and acknowledged, and announces nothing
	ck_assert_uint_eq(fake.n_vips, 0);
	ck_assert_uint_eq(fake_lessee(test_ip4(VIP), 1032), test_ip4("10.1.1.12"));
	send_fence(false);
	RUN_UNTIL(fake.n_vips == 3);
	ck_assert_str_eq(fake.events, "announce 3, ");
	ck_assert_str_eq(ask_status()->state, "announcing");
	send_fence(false); // once more is nothing new
	ck_assert_str_eq(ask_status()->state, "announcing");
	ck_assert_str_eq(fake.events, "");
	tear_down();
}
END_TEST

START_TEST(a_mux_that_is_fenced_before_its_first_update_announces_nothing)
{
	set_up();
	send_fence(true);
	send_snapshot();
	ck_assert_uint_eq(fake.n_vips, 0);
	ck_assert_str_eq(ask_status()->state, "fenced");
	send_fence(false);
	RUN_UNTIL(fake.n_vips == 2);
	tear_down();
}
END_TEST

START_TEST(without_a_leader_the_mux_goes_on_announcing_and_says_later_what_it_has)
{
	set_up();
	send_snapshot();
	stop_manager();
	for (int i = 0; i < 5; i++)
		uv_run(&w.loop, UV_RUN_ONCE); // it tries again
	ck_assert_uint_eq(fake.n_vips, 2);
	ck_assert_uint_eq(fake_lessee(test_ip4(VIP), 1024), test_ip4("10.1.1.11"));
	start_manager();
	RUN_UNTIL(w.n_subscribed == 2);
	ck_assert_uint_eq(w.subscribe.have_version, 10);
	ck_assert_uint_eq(w.subscribe.have_lease_version, 5);
	tear_down();
}
END_TEST

// Returns when the mux has subscribed again.
static void refuse(enum reason reason, uint64_t state_version)
{
	const uint32_t n_subscribed = w.n_subscribed;
	struct message m = { .type = MESSAGE_ERROR, .state_version = state_version };
	error_because(&m.error, reason, "refused");
	ck_assert_int_eq(conn_send(w.mux, &m), 0);
	RUN_UNTIL(w.n_subscribed > n_subscribed);
}

START_TEST(a_mux_that_is_locked_out_withdraws_unless_the_manager_is_behind)
{
	static const struct {
		enum reason reason;
		uint64_t state_version; // the mux has 10
		uint32_t n_vips;
	} rows[] = {
		{ REASON_NODE_REMOVED, 0, 0 }, { REASON_REVOKED, 11, 0 }, { REASON_NODE_REMOVED, 9, 2 }, { REASON_BUSY, 0, 2 }
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		set_up();
		send_snapshot();
		refuse(rows[i].reason, rows[i].state_version);
		ck_assert_uint_eq(fake.n_vips, rows[i].n_vips);
		tear_down();
	}
}
END_TEST

START_TEST(a_fence_holds_through_the_loss_of_the_leader_until_another_lifts_it)
{
	set_up();
	send_snapshot();
	send_fence(true);
	RUN_UNTIL(fake.n_vips == 0);
	stop_manager();
	start_manager();
	RUN_UNTIL(w.n_subscribed == 2);
	struct message m;
	begin_update(&m, 10, 10, 6);
	add_lease(&m, VIP, "10.1.1.12", 1032, 0);
	send_update(&m);
	ck_assert_uint_eq(fake.n_vips, 0);
	send_fence(false);
	RUN_UNTIL(fake.n_vips == 2);
	tear_down();
}
END_TEST

START_TEST(routes_that_failed_are_tried_again_as_fenced_as_they_are)
{
	set_up();
	send_snapshot();
	log_set_level(LOG_ERROR + 1);
	fake.routes_fail = true;
	send_fence(true);
	ck_assert_str_eq(ask_status()->state, "fenced");
	ck_assert_uint_eq(fake.n_vips, 2); // alas
	fake.routes_fail = false;
	RUN_UNTIL(fake.n_vips == 0);
	tear_down();
}
END_TEST

START_TEST(status_counts_snat_for_the_mux_and_for_vips_that_have_it)
{
	set_up();
	send_snapshot();
	const struct vip_entry *e = vip_lookup(fake.tables, test_ref4(VIP), 0, 0);
	w.vips->snat[e->slot] = (struct vip_traffic){ .packets = 3, .bytes = 300 };
	w.vips->icmp_errors_steered[e->slot] = 2;
	w.worker.worker.counters.snat_packets = 3;
	fake.rx_missed = 4711;
	const struct node_status *s = ask_status();
	ck_assert_uint_eq(counter_of(s, "snat_packets"), 3);
	ck_assert_uint_eq(counter_of(s, "rx_missed"), 4711);
	ck_assert_uint_eq(counter_of(s, "snat_leased_ports"), 8);
	ck_assert_uint_eq(counter_of(s, "vip_" VIP "_snat_packets"), 3);
	ck_assert_uint_eq(counter_of(s, "vip_" VIP "_snat_bytes"), 300);
	ck_assert_uint_eq(counter_of(s, "vip_" VIP "_icmp_errors_steered"), 2);
	for (uint32_t i = 0; i < s->n_counters; i++)
		ck_assert(!counter_is(&s->counters[i], "vip_" OTHER_VIP "_snat_packets"));
	tear_down();
}
END_TEST

START_TEST(unusable_certificate_files_are_a_trouble_until_they_are_replaced)
{
	set_up();
	send_snapshot();
	ck_assert_uint_eq(ask_status()->n_troubles, 0);
	char path[512];
	ck_assert(text_format(path, sizeof path, "%s/tls.crt", w.config.node.tls_dir));
	ck_assert_int_eq(truncate(path, 10), 0);
	const struct node_status *s = ask_status();
	ck_assert_uint_eq(s->n_troubles, 1);
	ck_assert_str_eq(s->troubles[0].what, "certificate-unusable");
	test_pki_write(w.config.node.tls_dir, "mux/mux1");
	ck_assert_uint_eq(ask_status()->n_troubles, 0);
	tear_down();
}
END_TEST

START_TEST(status_says_how_many_packets_were_dropped_and_why)
{
	set_up();
	send_snapshot();
	for (int i = DROP_NONE + 1; i < DROP_REASON_COUNT; i++)
		w.worker.worker.counters.drops[i] = 100 + (uint64_t)i;
	const struct node_status *s = ask_status();
	ck_assert_uint_eq(counter_of(s, "drop_no_endpoint"), 100 + DROP_NO_ENDPOINT);
	ck_assert_uint_eq(counter_of(s, "drop_access_denied"), 100 + DROP_ACCESS_DENIED);
	for (int i = DROP_NONE + 1; i < DROP_REASON_COUNT; i++) {
		char name[64];
		text_format(name, sizeof name, "drop_%s", drop_reason_name((enum drop_reason)i));
		ck_assert_uint_eq(counter_of(s, name), 100 + (uint64_t)i);
	}
	tear_down();
}
END_TEST

static struct vip_history *other_dip_before(const char *vip)
{
	struct vip_history *h = memory_array(1, sizeof *h);
	h->vip = test_addr(vip);
	h->n_endpoints = 1;
	h->endpoints = memory_array(1, sizeof *h->endpoints);
	h->gone = memory_array(0, sizeof *h->gone);
	h->endpoints[0] = (struct endpoint_history){ .port = 80, .protocol = IP_PROTO_TCP, .n_generations = 2 };
	h->endpoints[0].generations = memory_array(2, sizeof *h->endpoints[0].generations);
	for (uint32_t g = 0; g < 2; g++) {
		struct maglev_member member = { .dip = test_addr(g == 0 ? "10.1.1.13" : "10.1.1.11"), .weight = 1 };
		h->endpoints[0].generations[g] =
			(struct generation){ .since_ms = g + 1, .n_members = 1, .members = memory_copy(&member, sizeof member) };
	}
	return h;
}

START_TEST(a_history_and_hosts_make_new_tables_and_status_says_how_much_there_is)
{
	set_up();
	send_snapshot();
	ck_assert_uint_eq(counter_of(ask_status(), "endpoints_with_history"), 0);
	struct message m;
	begin_update(&m, 10, 11, 5);
	struct ip_addr vip = test_addr(VIP);
	add_change(&m,
	           (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &vip), .history = other_dip_before(VIP) });
	add_change(&m, test_put_node(OBJECT_HOST, "host1", "10.0.1.1"));
	send_update(&m);
	const struct vip_entry *e = vip_lookup(fake.tables, test_ref4(VIP), be16_from(80), IP_PROTO_TCP);
	ck_assert_uint_eq(addr_ref_ip4(vip_entry_dip(e, vip_entry_bucket(e, 0))), test_ip4("10.1.1.11"));
	ck_assert_uint_ne(vip_entry_bucket(e, 0) & BUCKET_HAD_OTHERS, 0);
	ck_assert_uint_ne(pin_senders_lookup(fake.tables->pin_senders, test_ref4("10.0.1.1")), PIN_SENDER_NONE);
	const struct node_status *s = ask_status();
	ck_assert_uint_eq(counter_of(s, "endpoints_with_history"), 1);
	ck_assert_uint_eq(counter_of(s, "buckets_with_history"), e->n_buckets);
	ck_assert_uint_eq(counter_of(s, "pins"), 0); // off
	ck_assert_uint_eq(counter_of(s, "pin_hits"), 0);
	ck_assert_uint_eq(counter_of(s, "drop_pin_forged"), 0);
	tear_down();
}
END_TEST

// ---- draining ----

static void send_mark(const char *mux, bool is_delete, uint64_t version)
{
	struct message m;
	begin_update(&m, version - 1, version, 5);
	struct change c = { .key = object_key_of_name(OBJECT_MUX_DRAIN, mux), .is_delete = is_delete };
	c.mark.since_ms = 1;
	add_change(&m, c);
	send_update(&m);
}

static void await_told(const char *state)
{
	RUN_UNTIL(strcmp(w.told_state, state) == 0);
}

START_TEST(the_leader_is_told_of_each_change_of_state_without_asking)
{
	set_up();
	send_snapshot();
	await_told("announcing");
	send_fence(true);
	await_told("fenced");
	send_fence(false);
	await_told("announcing");
	tear_down();
}
END_TEST

START_TEST(a_new_leader_is_told_the_state)
{
	set_up();
	send_snapshot();
	send_fence(true);
	await_told("fenced");
	stop_manager();
	memset(w.told_state, 0, sizeof w.told_state);
	start_manager();
	RUN_UNTIL(w.n_subscribed == 2);
	struct message m;
	begin_update(&m, 10, 11, 5);
	add_vip(&m, "203.0.113.12", false);
	send_update(&m);
	await_told("fenced");
	tear_down();
}
END_TEST

START_TEST(a_drained_mux_asks_for_no_traffic_serves_on_and_withdraws_when_none_comes)
{
	set_up();
	send_snapshot();
	send_mark("mux1", false, 11);
	ck_assert_str_eq(fake.events, "publish, drain 2, ack 11/5, ");
	await_told("draining");
	for (int i = 0; i < 30; i++) { // packets come, for longer than it waits for quiet
		w.worker.worker.counters.forwarded_packets++;
		uv_run(&w.loop, UV_RUN_ONCE);
	}
	ck_assert_uint_eq(fake.n_vips, 2);
	ck_assert_str_eq(ask_status()->state, "draining");
	await_told("drained");
	ck_assert_uint_eq(fake.n_vips, 0);
	ck_assert_ptr_nonnull(fake.tables); // what still comes is served
	send_mark("mux1", true, 12);
	ck_assert_uint_eq(fake.n_vips, 2);
	ck_assert_uint_eq(fake.protocol, ROUTES_PROTOCOL_SERVING);
	await_told("announcing");
	tear_down();
}
END_TEST

START_TEST(a_drain_that_is_called_off_announces_as_before)
{
	set_up();
	send_snapshot();
	send_mark("mux1", false, 11);
	await_told("draining");
	send_mark("mux1", true, 12);
	ck_assert_uint_eq(fake.n_vips, 2);
	ck_assert_uint_eq(fake.protocol, ROUTES_PROTOCOL_SERVING);
	await_told("announcing");
	tear_down();
}
END_TEST

static void send_vip_mark(enum object_kind kind, bool is_delete, uint64_t version)
{
	const struct ip_addr vip = test_addr(OTHER_VIP);
	struct message m;
	begin_update(&m, version - 1, version, 5);
	add_change(&m, (struct change){ .key = object_key_of_addr(kind, &vip), .is_delete = is_delete });
	send_update(&m);
}

START_TEST(a_vip_that_is_attacked_is_diverted_or_blackholed_as_its_marks_say_and_no_other)
{
	set_up();
	send_snapshot();
	send_vip_mark(OBJECT_VIP_DIVERT, false, 11);
	ck_assert(fake.vips[0].way == VIP_ROUTED && fake.vips[1].way == VIP_DIVERTED);
	send_vip_mark(OBJECT_VIP_BLACKHOLE, false, 12); // goes before a divert
	ck_assert(fake.vips[0].way == VIP_ROUTED && fake.vips[1].way == VIP_BLACKHOLED);
	send_vip_mark(OBJECT_VIP_DIVERT, true, 13);
	ck_assert(fake.vips[0].way == VIP_ROUTED && fake.vips[1].way == VIP_BLACKHOLED);
	send_vip_mark(OBJECT_VIP_BLACKHOLE, true, 14);
	ck_assert(fake.vips[0].way == VIP_ROUTED && fake.vips[1].way == VIP_ROUTED);
	tear_down();
}
END_TEST

START_TEST(a_black_hole_of_a_leader_that_is_lost_ends_by_itself)
{
	const struct ip_addr vip = test_addr(OTHER_VIP);
	struct change mark = { .key = object_key_of_addr(OBJECT_VIP_BLACKHOLE, &vip),
		                   .mark = { .since_ms = 1, .until_ms = 200 } };
	struct message m;
	(void)text_copy(mark.key.name, sizeof mark.key.name, VIP_MARK_OF_LEADER);
	set_up();
	send_snapshot();
	begin_update(&m, 10, 11, 5);
	add_change(&m, mark);
	send_update(&m);
	ck_assert_int_eq(fake.vips[1].way, VIP_BLACKHOLED);
	stop_manager();
	RUN_UNTIL(fake.vips[1].way == VIP_ROUTED);
	tear_down();
}
END_TEST

START_TEST(the_drain_of_another_mux_is_none_of_its_business)
{
	set_up();
	send_snapshot();
	send_mark("mux2", false, 11);
	ck_assert_uint_eq(fake.protocol, ROUTES_PROTOCOL_SERVING);
	ck_assert_str_eq(ask_status()->state, "announcing");
	tear_down();
}
END_TEST

START_TEST(a_mux_that_starts_drained_announces_nothing)
{
	set_up();
	struct message m;
	begin_update(&m, 0, 10, 5);
	add_cluster(&m);
	add_vip(&m, VIP, false);
	struct change c = { .key = object_key_of_name(OBJECT_MUX_DRAIN, "mux1") };
	add_change(&m, c);
	send_update(&m);
	ck_assert_str_eq(fake.events, "publish, announce 0, ack 10/5, ");
	await_told("drained");
	tear_down();
}
END_TEST

static void on_drained(void *user)
{
	w.n_drained++;
}

START_TEST(a_stop_drains_first_and_says_once_when_it_is_quiet)
{
	set_up();
	send_snapshot();
	memset(fake.events, 0, sizeof fake.events);
	control_drain(w.control, 60000, on_drained, NULL);
	ck_assert_str_eq(fake.events, "drain 2, ");
	await_told("draining");
	ck_assert_uint_eq(w.n_drained, 0);
	RUN_UNTIL(w.n_drained > 0);
	await_told("drained");
	control_withdraw(w.control);
	ck_assert_uint_eq(w.n_drained, 1);
	tear_down();
}
END_TEST

START_TEST(a_stop_waits_no_longer_than_it_was_told_to)
{
	set_up();
	log_set_level(LOG_ERROR + 1);
	send_snapshot();
	control_drain(w.control, 300, on_drained, NULL);
	while (w.n_drained == 0) {
		w.worker.worker.counters.forwarded_packets++;
		uv_run(&w.loop, UV_RUN_ONCE);
	}
	ck_assert_str_eq(ask_status()->state, "draining");
	tear_down();
}
END_TEST

START_TEST(a_stop_with_nothing_announced_waits_for_nothing)
{
	set_up();
	control_drain(w.control, WATCHDOG_MS * 10, on_drained, NULL);
	RUN_UNTIL(w.n_drained == 1);
	tear_down();
}
END_TEST

START_TEST(a_stop_that_may_not_wait_withdraws_at_once)
{
	set_up();
	send_snapshot();
	control_drain(w.control, 0, on_drained, NULL);
	ck_assert_uint_eq(fake.n_vips, 0);
	RUN_UNTIL(w.n_drained == 1);
	tear_down();
}
END_TEST

// ---- what is remembered ----

static void set_up_with_dir(void)
{
	struct error err = { 0 };
	set_up_world();
	strcpy(w.dir_path, "/tmp/mux-state.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(w.dir_path));
	ck_assert_msg(state_dir_open(&w.dir, w.dir_path, &err) == 0, "%s", err.text);
	start_manager();
	start_control();
	RUN_UNTIL(w.n_subscribed == 1);
}

static void on_handle(uv_handle_t *handle, void *data)
{
	*(uint32_t *)data += handle != (uv_handle_t *)&w.watchdog;
}

// The mux ends, however, and a new one begins; without managers.
static void start_again(void)
{
	control_destroy(w.control);
	w.control = NULL;
	stop_manager();
	for (uint32_t n = 1; n > 0;) { // until nothing of it is left
		n = 0;
		uv_walk(&w.loop, on_handle, &n);
		if (n > 0 || uv_loop_alive(&w.loop))
			uv_run(&w.loop, UV_RUN_ONCE);
	}
	memset(&fake, 0, sizeof fake);
	fake.watched_vip = test_ip4(VIP);
	fake.watched_port = 1024;
	start_control();
}

static void tear_down_with_dir(void)
{
	static const char *const names[] = { "config", "config.damaged", "fenced", "lock" };
	char path[STATE_PATH_BYTES];
	tear_down();
	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		unlink(state_dir_path(&w.dir, names[i], path));
	state_dir_close(&w.dir);
	ck_assert_int_eq(rmdir(w.dir_path), 0);
}

START_TEST(a_mux_that_starts_without_managers_serves_as_it_did)
{
	set_up_with_dir();
	send_snapshot();
	struct message m;
	begin_update(&m, 10, 10, 6);
	add_lease(&m, VIP, "10.1.1.12", 2048, 0);
	send_update(&m);
	start_again();
	ck_assert_ptr_null(fake.tables);
	RUN_UNTIL(fake.n_vips == 2);
	ck_assert_str_eq(fake.events, "publish, announce 2, ");
	ck_assert_uint_eq(fake.protocol, ROUTES_PROTOCOL_SERVING);
	ck_assert_uint_eq(fake.lessee_when_announced, test_ip4("10.1.1.11"));
	ck_assert_uint_eq(fake_lessee(test_ip4(VIP), 2055), test_ip4("10.1.1.12"));
	ck_assert_uint_eq(fake_lessee(test_ip4(VIP), 2056), 0);
	start_manager(); // and follows the leader when there is one
	RUN_UNTIL(w.n_subscribed == 2);
	ck_assert_uint_eq(w.subscribe.have_version, 0);
	begin_update(&m, 0, 12, 9);
	m.update.replaces_leases = true;
	add_cluster(&m);
	add_vip(&m, OTHER_VIP, true);
	send_update(&m);
	ck_assert_uint_eq(fake.n_vips, 1);
	tear_down_with_dir();
}
END_TEST

START_TEST(the_first_subscription_names_the_cluster_of_the_saved_state)
{
	set_up_with_dir();
	ck_assert_uint_eq(w.subscribe.cluster_id, 0);
	send_snapshot();
	start_again();
	start_manager();
	RUN_UNTIL(w.n_subscribed == 2);
	ck_assert_uint_ne(w.subscribe.cluster_id, 0);
	ck_assert_uint_eq(w.subscribe.have_version, 0);
	tear_down_with_dir();
}
END_TEST

// They are in the saved state only: the one that is configured does not exist any more.
START_TEST(a_mux_that_starts_without_managers_finds_those_that_came_since_it_was_configured)
{
	struct change c = { .key = object_key_of_name(OBJECT_MANAGER, "4"), .manager = { .id = 4, .raft = "127.0.0.1:1" } };
	struct message m;
	set_up_with_dir();
	choose_port(c.manager.api, sizeof c.manager.api);
	begin_update(&m, 0, 10, 5);
	add_cluster(&m);
	add_change(&m, c);
	send_update(&m);
	start_again();
	memcpy(w.config.node.managers[0], c.manager.api, sizeof w.config.node.managers[0]);
	start_manager();
	RUN_UNTIL(w.n_subscribed == 2);
	tear_down_with_dir();
}
END_TEST

START_TEST(a_mux_that_was_fenced_stays_so_and_one_that_no_longer_is_does_not)
{
	set_up_with_dir();
	send_snapshot();
	send_fence(true);
	RUN_UNTIL(fake.n_vips == 0);
	start_again();
	RUN_UNTIL(fake.tables != NULL);
	ck_assert_uint_eq(fake.n_vips, 0);
	start_manager();
	RUN_UNTIL(w.n_subscribed == 2);
	send_snapshot();
	ck_assert_str_eq(ask_status()->state, "fenced");
	send_fence(false);
	RUN_UNTIL(fake.n_vips == 2);
	start_again();
	RUN_UNTIL(fake.tables != NULL);
	ck_assert_uint_eq(fake.n_vips, 2);
	tear_down_with_dir();
}
END_TEST

START_TEST(a_fence_of_before_is_none_where_a_leader_says_nothing_of_it)
{
	set_up_with_dir();
	send_snapshot();
	send_fence(true);
	RUN_UNTIL(fake.n_vips == 0);
	start_again();
	start_manager();
	RUN_UNTIL(w.n_subscribed == 2);
	send_snapshot();
	ck_assert_uint_eq(fake.n_vips, 2);
	start_again();
	RUN_UNTIL(fake.tables != NULL);
	ck_assert_uint_eq(fake.n_vips, 2);
	tear_down_with_dir();
}
END_TEST

START_TEST(a_mux_that_was_drained_stays_so)
{
	set_up_with_dir();
	send_snapshot();
	send_mark("mux1", false, 11);
	start_again();
	RUN_UNTIL(fake.tables != NULL);
	ck_assert_str_eq(fake.events, "publish, announce 0, ");
	tear_down_with_dir();
}
END_TEST

START_TEST(without_anything_saved_nothing_is_announced)
{
	set_up_with_dir();
	start_again();
	log_set_level(LOG_ERROR + 1);
	uint64_t until = uv_now(&w.loop) + CONTROL_ALONE_MS + 200;
	while (uv_now(&w.loop) < until)
		uv_run(&w.loop, UV_RUN_ONCE); // it looks for managers
	ck_assert_str_eq(fake.events, "");
	ck_assert_ptr_null(fake.tables);
	tear_down_with_dir();
}
END_TEST

START_TEST(what_is_damaged_is_not_used)
{
	char path[STATE_PATH_BYTES];
	set_up_with_dir();
	send_snapshot();
	start_again();
	log_set_level(LOG_ERROR + 1);
	ck_assert_int_eq(truncate(state_dir_path(&w.dir, "config", path), 20), 0);
	state_dir_path(&w.dir, "config.damaged", path);
	while (access(path, F_OK) != 0)
		uv_run(&w.loop, UV_RUN_ONCE);
	ck_assert_str_eq(fake.events, "");
	start_manager();
	RUN_UNTIL(w.n_subscribed == 2);
	send_snapshot();
	ck_assert_uint_eq(fake.n_vips, 2);
	tear_down_with_dir();
}
END_TEST

// Not only at the end: the process may be killed.
START_TEST(changes_are_on_disk_soon)
{
	set_up_with_dir();
	send_snapshot();
	while (counter_of(ask_status(), "saved_version") != 10)
		uv_run(&w.loop, UV_RUN_ONCE);
	struct store store;
	struct snat_image leases;
	store_init(&store);
	ck_assert_int_eq(store_file_load(&w.dir, &store, &leases, NULL), 0);
	ck_assert_uint_eq(store.version, 10);
	ck_assert_uint_eq(leases.version, 5);
	ck_assert_uint_eq(leases.held.n, 1);
	ck_assert_uint_eq(leases.held.items[0].first_port, 1024);
	snat_image_fini(&leases);
	store_fini(&store);
	tear_down_with_dir();
}
END_TEST

#define SOURCES "10.0.4.0/28"

// What the managers say of this mux; NULL: it has no further sources.
static void send_mux(uint64_t version, const char *sources)
{
	struct message m;
	struct change mux = test_put_node(OBJECT_MUX, "mux1", "10.0.0.31");
	if (sources != NULL)
		ck_assert_int_eq(ip_prefix_parse(sources, &mux.node.encap_sources[mux.node.n_encap_sources++], NULL), 0);
	begin_update(&m, version - 1, version, 5);
	add_change(&m, mux);
	send_update(&m);
}

START_TEST(outer_sources_are_used_when_every_agent_knows_them_and_as_long)
{
	set_up_world();
	w.config.node.n_encap_sources = 1;
	ck_assert_int_eq(ip_prefix_parse(SOURCES, &w.config.node.encap_sources[0], NULL), 0);
	w.worker.worker.settings.encap_sources.n4 = 16;
	w.wait = (struct wait_reply){ .n_away = 2,
		                          .n_laggards = 2,
		                          .laggards = { { .role = ROLE_MUX }, { .role = ROLE_AGENT } } };
	start_manager();
	start_control();
	RUN_UNTIL(w.n_subscribed == 1);
	ck_assert_uint_eq(w.subscribe.node.n_encap_sources, 1);
	send_snapshot();
	send_mux(11, NULL);
	ck_assert_uint_eq(w.n_waits, 0);
	send_mux(12, SOURCES);
	ck_assert_uint_eq(w.n_waits, 1);
	ck_assert_uint_eq(w.waited_for, 12);
	RUN_UNTIL(w.n_waits == 2); // an agent is away
	ck_assert_uint_eq(counter_of(ask_status(), "encap_sources"), 0);
	w.wait.n_away = w.wait.n_laggards = 1;
	RUN_UNTIL(atomic_load(&w.workers.spreads_sources));
	ck_assert_uint_eq(counter_of(ask_status(), "encap_sources"), 16);
	send_mux(13, NULL); // a backup was restored
	ck_assert(!atomic_load(&w.workers.spreads_sources));
	tear_down();
}
END_TEST

// ---- large updates ----

enum { N_PARTS = 6, PART_VIPS = 200, MANY_VIPS = N_PARTS * PART_VIPS };

// The first parts of a snapshot of version 20; it does not wait.
static void send_parts(uint32_t n_parts)
{
	for (uint32_t part = 0; part < n_parts; part++) {
		struct message m;
		char vip[IP_ADDR_TEXT_BYTES];
		begin_update(&m, 0, 20, 5);
		m.update.replaces_leases = true;
		m.update.more = part + 1 < N_PARTS;
		if (part == 0)
			add_cluster(&m);
		for (uint32_t i = 1; i <= PART_VIPS; i++) {
			(void)text_format(vip, sizeof vip, "198.18.%u.%u", part, i);
			add_vip(&m, vip, true);
		}
		ck_assert_int_eq(conn_send(w.mux, &m), 0);
		message_fini(&m);
	}
}

START_TEST(many_routes_are_written_in_slices_before_the_acknowledgement_and_a_new_one_alone)
{
	struct message m;
	set_up();
	send_snapshot();
	send_parts(N_PARTS);
	RUN_UNTIL(w.acked == 20);
	ck_assert_ptr_eq(strstr(fake.events, "announce 0, publish, announce "), fake.events);
	ck_assert_ptr_nonnull(strstr(fake.events, "announce 1200, ack 20/5, "));
	ck_assert_uint_eq(fake.n_written_max, VIP_ANNOUNCER_SLICE);
	ck_assert_ptr_null(vip_lookup(fake.tables, test_ref4(VIP), 0, 0));
	fake.n_written_max = 0;
	begin_update(&m, 20, 21, 5);
	add_vip(&m, VIP, true);
	send_update(&m);
	ck_assert(fake.n_vips == MANY_VIPS + 1 && fake.n_written_max == 1);
	send_fence(true);
	RUN_UNTIL(fake.n_vips == 0);
	ck_assert_uint_gt(counter_of(ask_status(), "longest_turn_us"), 0);
	tear_down();
}
END_TEST

START_TEST(routes_of_a_slice_that_failed_are_tried_again)
{
	set_up();
	log_set_level(LOG_ERROR + 1);
	send_parts(N_PARTS);
	RUN_UNTIL(fake.n_vips > 0);
	fake.routes_fail = true;
	RUN_UNTIL(w.acked == 20);
	ck_assert_uint_lt(fake.n_vips, MANY_VIPS);
	fake.routes_fail = false;
	RUN_UNTIL(fake.n_vips == MANY_VIPS);
	tear_down();
}
END_TEST

START_TEST(a_snapshot_that_breaks_off_leaves_nothing_behind)
{
	struct message m;
	set_up();
	send_snapshot();
	send_parts(1);
	ck_assert_uint_eq(ask_status()->version, 10);
	conn_close(w.mux);
	RUN_UNTIL(w.n_subscribed == 2);
	ck_assert_uint_eq(w.subscribe.have_version, 10);
	begin_update(&m, 10, 11, 5);
	add_vip(&m, "203.0.113.12", false);
	send_update(&m);
	ck_assert_str_eq(fake.events, "publish, announce 3, ack 11/5, ");
	tear_down();
}
END_TEST

START_TEST(an_update_outlasts_its_connection)
{
	set_up();
	send_parts(N_PARTS);
	RUN_UNTIL(fake.tables != NULL);
	conn_close(w.mux);
	RUN_UNTIL(w.n_subscribed == 2);
	ck_assert(w.subscribe.have_version == 20 && w.subscribe.cluster_id == 7 && fake.n_vips == MANY_VIPS);
	tear_down();
}
END_TEST

START_TEST(a_mux_that_ends_during_an_update_saves_it)
{
	set_up_with_dir();
	send_snapshot();
	send_parts(N_PARTS);
	RUN_UNTIL(fake.n_vips != 2); // the VIPs of before are withdrawn
	start_again();
	RUN_UNTIL(fake.n_vips == MANY_VIPS);
	tear_down_with_dir();
}
END_TEST

START_TEST(paths_are_reported_however_late_the_first_update_comes)
{
	set_up();
	ck_assert_int_eq(conn_send(w.mux, &(struct message){ .type = MESSAGE_PATH_ASK }), 0);
	const uint64_t until = uv_now(&w.loop) + 3 * PATH_PROBES_STEP_US / 1000;
	RUN_UNTIL(uv_now(&w.loop) >= until);
	send_snapshot();
	RUN_UNTIL(w.n_whole_reports > 0);
	tear_down();
}
END_TEST

START_TEST(of_a_dip_only_address_host_and_via_are_kept_and_saved)
{
	struct message m;
	struct store saved;
	struct snat_image leases;
	struct change c = test_put_dip("10.1.1.11", "host1", "vm1");
	c.dip.via = test_addr("fd00::11");
	set_up_with_dir();
	send_snapshot();
	begin_update(&m, 10, 11, 5);
	add_change(&m, c);
	send_update(&m);
	start_again();
	store_init(&saved);
	ck_assert_int_eq(store_file_load(&w.dir, &saved, &leases, NULL), 0);
	ck_assert(dip_info_equal(store_dip(&saved, 0),
	                         &(struct dip_info){ .dip = c.dip.dip, .host = "host1", .via = c.dip.via }));
	snat_image_fini(&leases);
	store_fini(&saved);
	tear_down_with_dir();
}
END_TEST

START_TEST(the_start_is_complete_only_with_the_vips)
{
	set_up();
	ck_assert_str_eq(control_check_start(w.control), "its configuration");
	send_snapshot();
	ck_assert_ptr_null(control_check_start(w.control));
	ck_assert_uint_eq(fake.n_vips, 2);
	tear_down();
}
END_TEST

START_TEST(the_start_completes_without_managers_and_saved_state)
{
	set_up_world();
	start_control();
	const uint64_t began_ms = uv_now(&w.loop);
	RUN_UNTIL(control_check_start(w.control) == NULL);
	ck_assert_uint_ge(uv_now(&w.loop) - began_ms, CONTROL_ALONE_MS);
	tear_down();
}
END_TEST

SUITE_MAIN(
	"mux control", the_start_is_complete_only_with_the_vips, the_start_completes_without_managers_and_saved_state,
	vips_are_withdrawn_while_no_gateway_answers, vips_do_not_mind_gateways_that_they_do_not_need,
	nothing_is_announced_before_a_gateway_has_answered, outer_sources_are_used_when_every_agent_knows_them_and_as_long,
	a_mux_that_starts_without_managers_serves_as_it_did,
	a_mux_that_starts_without_managers_finds_those_that_came_since_it_was_configured,
	a_black_hole_of_a_leader_that_is_lost_ends_by_itself,
	a_vip_that_is_attacked_is_diverted_or_blackholed_as_its_marks_say_and_no_other,
	a_mux_that_was_fenced_stays_so_and_one_that_no_longer_is_does_not,
	a_fence_of_before_is_none_where_a_leader_says_nothing_of_it, a_mux_that_was_drained_stays_so,
	without_anything_saved_nothing_is_announced, what_is_damaged_is_not_used, changes_are_on_disk_soon,
	the_leader_is_told_of_each_change_of_state_without_asking, a_new_leader_is_told_the_state,
	a_drained_mux_asks_for_no_traffic_serves_on_and_withdraws_when_none_comes,
	a_drain_that_is_called_off_announces_as_before, the_drain_of_another_mux_is_none_of_its_business,
	a_mux_that_starts_drained_announces_nothing, a_stop_drains_first_and_says_once_when_it_is_quiet,
	a_stop_waits_no_longer_than_it_was_told_to, a_stop_with_nothing_announced_waits_for_nothing,
	a_stop_that_may_not_wait_withdraws_at_once, a_history_and_hosts_make_new_tables_and_status_says_how_much_there_is,
	leases_are_there_before_the_routes_and_both_before_the_acknowledgement,
	the_leader_hears_of_an_overload_while_it_lasts_and_by_whom, leases_alone_change_the_maps_in_place,
	leases_of_a_new_vip_come_with_it_and_others_keep_theirs, a_vip_that_only_changes_touches_no_route,
	a_vip_that_moves_to_the_segment_loses_its_route, a_vip_without_snat_any_more_has_no_map_and_a_deleted_one_no_entry,
	a_replacement_swaps_full_maps_with_the_tables, a_fenced_mux_withdraws_its_routes_and_goes_on_serving,
	a_mux_that_is_fenced_before_its_first_update_announces_nothing,
	without_a_leader_the_mux_goes_on_announcing_and_says_later_what_it_has,
	a_fence_holds_through_the_loss_of_the_leader_until_another_lifts_it,
	a_mux_that_is_locked_out_withdraws_unless_the_manager_is_behind,
	routes_that_failed_are_tried_again_as_fenced_as_they_are, status_counts_snat_for_the_mux_and_for_vips_that_have_it,
	status_says_how_many_packets_were_dropped_and_why, unusable_certificate_files_are_a_trouble_until_they_are_replaced,
	many_routes_are_written_in_slices_before_the_acknowledgement_and_a_new_one_alone,
	routes_of_a_slice_that_failed_are_tried_again, a_snapshot_that_breaks_off_leaves_nothing_behind,
	an_update_outlasts_its_connection, a_mux_that_ends_during_an_update_saves_it,
	paths_are_reported_however_late_the_first_update_comes, of_a_dip_only_address_host_and_via_are_kept_and_saved,
	the_first_subscription_names_the_cluster_of_the_saved_state)
