// anantactl in a cloud with connected hosts: what its commands fetch and whom they ask, and that they print the same as with a leader
// that sends everything.
#include "manager/clients/api/figures/figure_sampling.h"
#include "tests/support/suite.h"

#include <math.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/rpc/status_report.h"
#include "common/model/conditions/conditions.h"
#include "tests/support/cloud.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

#define VIP "198.18.0.1"
#define DIP "10.64.0.1"
enum { SMALL = 10, LARGE = 110 }; // hosts: more than one batch

static struct cluster cluster;
static pid_t hosts;

static uint64_t counter(const char *name)
{
	static struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, 0, &reply));
	return counter_value(reply.counters, reply.n_counters, name, UINT64_MAX);
}

#define WAIT_UNTIL(condition)                                                        \
	for (uint32_t ms_ = 0; !(condition); ms_ += 100) {                               \
		ck_assert_msg(ms_ < CLUSTER_WAIT_MS, "%s: %.2000s", #condition, ctl_output); \
		clock_sleep(100);                                                            \
	}

static bool has_file(const char *name)
{
	char path[96];
	return text_format(path, sizeof path, "%s/%s", cluster.dir, name) && access(path, F_OK) == 0;
}

// Each host claims one connection at every DIP of its VIPs, also at those of other hosts. Unknown rows push them to the last pages.
static struct traffic_page count_traffic(const struct traffic_ask *ask, const struct test_node *node)
{
	static struct traffic_row rows[TRAFFIC_METERS_MAX];
	uint32_t n = 0;
	if (!has_file("traffic"))
		return (struct traffic_page){ .is_known = true };
	for (uint32_t i = 0; i < node->store.vips.n; i++) {
		const struct vip_config *vip = store_vip(&node->store, i);
		const struct endpoint *e = vip->endpoints;
		for (uint32_t k = 0; k < e->n_dips; k++)
			rows[n++] =
				(struct traffic_row){ .key = { vip->vip, e->dips[k].dip, e->port, e->protocol, TRAFFIC_OF_ENDPOINT },
				                      .counts = { .begun = 1,
				                                  .outcomes = { 1 },
				                                  .bytes_out = 1ull << 40,
				                                  .handshakes = { 0, 1 },
				                                  .handshake_us = 300 } };
		for (uint32_t k = 0; e->balance == BALANCE_LOAD && k < e->n_dips; k++)
			rows[n - e->n_dips + k].counts =
				(struct traffic_counts){ .begun = 40, .open = 10ull * k, .passed = 10ull * k, .taken = 10 };
	}
	while (n < TRAFFIC_METERS_MAX && strcmp(node->name, "host00000") == 0 && has_file("full"))
		rows[n++] = (struct traffic_row){ 0 };
	struct traffic_page page = traffic_page_select(ask, rows, n);
	page.rows = memory_copy(rows, page.n_rows * sizeof *rows);
	return page;
}

static void report_failures(struct test_node *node)
{
	struct traffic_failure failures[5] = { 0 };
	const struct ip_addr vip = addr_of(VIP);
	const struct endpoint *e = has_file("failing") ? store_lookup_vip(&node->store, &vip)->endpoints : NULL;
	uint32_t n = 0;
	for (; e != NULL && n < e->n_dips; n++)
		failures[n] = (struct traffic_failure){ { vip, e->dips[n].dip, e->port, e->protocol, TRAFFIC_OF_ENDPOINT },
			                                    .cause = TRAFFIC_REFUSED,
			                                    .n_failed = 3,
			                                    .age_s = 30 };
	manager_link_report_failures(node->link, failures, n);
}

// The test gives its orders by files.
static void obey(uv_timer_t *timer)
{
	struct test_node *node = timer->data;
	report_failures(node);
	if (has_file("trouble"))
		node_trouble_begin(&node->troubles, TROUBLE_DUPLICATE_ADDRESS, "uplink", "another machine has it");
	else
		node_trouble_end(&node->troubles, TROUBLE_DUPLICATE_ADDRESS, "uplink");
	while (has_file("hang"))
		clock_sleep(100);
}

static void play_hosts(const struct cloud *cloud)
{
	static struct test_node nodes[LARGE];
	static struct node_info infos[LARGE];
	char addr[IP_ADDR_TEXT_BYTES];
	uv_loop_t loop;
	uv_timer_t timer = { .data = &nodes[3] };
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	uv_loop_init(&loop);
	for (uint32_t i = 0; i < cloud->n_hosts; i++) {
		infos[i] = cloud_put_host(cloud, i).node;
		test_node_begin(&nodes[i], &loop, &cluster, ROLE_AGENT, infos[i].name, ip_addr_format(&infos[i].addr, addr));
		nodes[i].ignores_leases = true;
		nodes[i].on_traffic = count_traffic;
		nodes[i].n_displaced = (i + 1) % 3;
		RUN_UNTIL(&loop, nodes[i].n_ups > 0);
	}
	uv_timer_init(&loop, &timer);
	uv_timer_start(&timer, obey, 100, 100);
	uv_run(&loop, UV_RUN_DEFAULT);
	_exit(0);
}

static void begin_with(uint32_t n_hosts, uint32_t vms_per_host)
{
	struct cloud cloud = cloud_default(n_hosts);
	struct change_list changes = { 0 };
	struct error err = { 0 };
	uint64_t version;
	cloud.n_muxes = 1;
	cloud.vms_per_host = vms_per_host;
	cloud.has_snat = vms_per_host < 100;
	cloud.vms_per_tenant = cloud.vms_per_vip = cloud.has_snat ? 5 : 100;
	cluster_begin(&cluster, 1);
	cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	CHECK_RUN("ctl cluster finalize", 0, "");
	for (uint32_t cursor = 0; cloud_next(&cloud, &cursor, 500, &changes); change_list_fini(&changes)) {
		for (uint32_t i = 0; i < changes.n; i++)
			if (changes.items[i].key.kind == OBJECT_HOST) // as the hosts will say, so that they change nothing
				changes.items[i].node.answers_probes = changes.items[i].node.routes_follow = false;
		ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
	}
	hosts = fork();
	if (hosts == 0)
		play_hosts(&cloud);
	WAIT_UNTIL(counter("status_reports") >= n_hosts && counter("hosts_gone") == 0);
}

static void begin(uint32_t n_hosts)
{
	begin_with(n_hosts, 2);
}

static void end(void)
{
	kill(hosts, SIGKILL);
	ck_assert_int_eq(waitpid(hosts, NULL, 0), hosts);
	cluster_end(&cluster);
}

// ---- costs ----

static const struct {
	const char *command;
	int code;
	uint32_t n_asked;
} about_one[] = {
	{ "ctl status", 5, 0 }, // the mux is down
	{ "ctl vip show " VIP " -o json", 0, 0 },
	{ "ctl vip show " VIP, 0, 5 },
	{ "ctl tenant traffic tenant00000", 0, 10 }, // for the usage, and for the counters of the VIPs
	{ "ctl tenant traffic tenant00000 --month last --vms", 0, 5 },
	{ "ctl snat show " VIP, 0, 5 },
	{ "ctl snat list --dip " DIP " >/dev/null", 0, 0 },
	{ "ctl dip show " DIP, 0, 1 },
	{ "ctl dip set " DIP " --groups servers --egress-pps 9", 0, 0 },
	{ "ctl dip drain " DIP " && ctl dip undrain " DIP, 0, 0 },
	{ "ctl host show host00001", 0, 1 },
	{ "ctl host set host00001 --max-dips 9", 0, 0 },
	{ "ctl settings show", 0, 0 },
	{ "ctl fastpath off --vip " VIP, 0, 0 },
	{ "ctl host attach host00001 --name new --dip 10.99.0.1 --interface new", 0, 1 },
	{ "ctl vm stop new host00001 --dip 10.99.0.1", 0, 0 },
	{ "ctl vm start new host00001 --dip 10.99.0.1 --interface new", 0, 1 },
	{ "ctl vm move new host00002 --interface new", 0, 0 },
	{ "ctl __complete dip show 10.99 | grep 10.99.0.1", 0, 0 },
	{ "ctl host detach host00002 --dip 10.99.0.1", 0, 0 },
	{ "ctl host evacuate host00004", 0, 0 },
	{ "ctl host drain host00004", 0, 0 },
	{ "ctl host undrain host00004", 0, 0 },
};
#define N_COMMANDS (sizeof about_one / sizeof *about_one)

static void count_objects(uint64_t n_objects[N_COMMANDS])
{
	const uint64_t n_whole = counter("queries_whole");
	CHECK_RUN("ctl status", 5, ""); // the first one judges all VIPs
	for (size_t i = 0; i < N_COMMANDS; i++) {
		const uint64_t objects = counter("query_objects");
		const uint64_t asked = counter("nodes_asked");
		CHECK_RUN(about_one[i].command, about_one[i].code, "");
		n_objects[i] = counter("query_objects") - objects;
		ck_assert_msg(counter("nodes_asked") - asked == about_one[i].n_asked, "%s", about_one[i].command);
	}
	ck_assert_uint_eq(counter("queries_whole"), n_whole);
}

static uint32_t count_rows(struct nodes_request which)
{
	struct message reply;
	struct error err = { 0 };
	const struct message m = { .type = MESSAGE_NODES_REQUEST, .nodes_request = which };
	ck_assert_int_eq(client_request(cluster.client, &m, MESSAGE_NODES_REPLY, &reply, &err), 0);
	const uint32_t n = reply.nodes.n;
	message_fini(&reply);
	return n;
}

START_TEST(commands_about_one_thing_and_status_fetch_no_more_in_a_large_cluster)
{
	uint64_t small[N_COMMANDS];
	uint64_t large[N_COMMANDS];
	begin(SMALL);
	count_objects(small);
	end();
	begin(LARGE);
	count_objects(large);
	for (size_t i = 0; i < N_COMMANDS; i++)
		ck_assert_msg(large[i] == small[i], "%s: %lu and %lu objects", about_one[i].command, small[i], large[i]);
	ck_assert_uint_eq(count_rows((struct nodes_request){ .role = ROLE_AGENT, .detail = DETAIL_BRIEF }), 1);
	ck_assert_uint_lt(count_rows((struct nodes_request){ .role = ROLE_AGENT, .is_paged = true }), LARGE);
	ck_assert_uint_eq(count_rows((struct nodes_request){ .role = ROLE_AGENT }), LARGE);
	CHECK_RUN("ctl status", 5, "110 ready", "220 attached; 111 VMs displaced", "44: 0 healthy", "44 unreachable");
	CHECK_RUN("ctl metrics | grep -c '^ananta_host_up.* 1$'", 0, "110\n");
	CHECK_RUN("touch $DIR/traffic; ctl tenant traffic -o json | grep -c '\"begun\": 5,'", 0, "44\n");
	end();
}
END_TEST

// Its grant's prefix has more DIPs than QUERY_OWN_MAX, and only the last hundred are its own.
START_TEST(a_tenants_search_goes_on_over_several_turns_and_frees_its_slots)
{
	char path[96];
	begin_with(21, 200);
	(void)text_format(path, sizeof path, "%s/tenant", cluster.dir);
	test_pki_write(path, "tenant/tenant00041");
	CHECK_RUN("ctl grant set tenant/tenant00041 --prefixes 10.64.0.0/16", 0, "");
	for (int i = 0; i < 3; i++)
		CHECK_RUN("ANANTA_TLS=$DIR/tenant ctl dip list | grep -c pending", 0, "100\n");
	CHECK_RUN("ANANTA_TLS=$DIR/tenant ctl host list | grep -c ready", 0, "21\n");
	end();
}
END_TEST

// ---- reports ----

START_TEST(status_follows_what_hosts_report_and_asks_those_that_fall_silent)
{
	begin(SMALL);
	CHECK_RUN("touch $DIR/trouble", 0, "");
	WAIT_UNTIL(ctl_run("ctl status | grep 'host host00003: uplink: another machine'") == 0);
	CHECK_RUN("rm $DIR/trouble; ctl status", 5, "10 ready");
	WAIT_UNTIL(ctl_run("ctl status | grep host00003") != 0);
	clock_sleep(2000);
	ck_assert_uint_eq(counter("nodes_asked"), 0);
	ck_assert_uint_eq(counter("status_reports"), SMALL);
	CHECK_RUN("touch $DIR/hang", 0, "");
	clock_sleep(2 * CONN_SUBSCRIBER_PING_MS + 150);
	CHECK_RUN("ctl status", 5, "10 unreachable");
	ck_assert_uint_gt(counter("nodes_asked"), 0);
	end();
}
END_TEST

START_TEST(a_host_reports_changes_steps_of_its_clock_and_little_else)
{
	struct counter counters[] = { { .name = LINK_CLOCK_COUNTER }, { .name = LINK_CERTIFICATE_COUNTER, .value = 9 } };
	struct bgp_session session = { 0 };
	struct node_status s = {
		.state = "ready", .n_counters = 2, .counters = counters, .n_sessions = 1, .sessions = &session
	};
	struct status_report last = { 0 };
	ck_assert(status_report_take(&last, &s, 0, 5000));
	s.version++;
	counters[0].value++;
	ck_assert(!status_report_take(&last, &s, 1000, 6001));
	session.is_up = true;
	ck_assert(status_report_take(&last, &s, 1000, 6000));
	counters[1].value--;
	ck_assert(status_report_take(&last, &s, 1000, 6000));
	s.state[0] = 'x';
	ck_assert(status_report_take(&last, &s, 1000, 6000));
	ck_assert(status_report_take(&last, &s, 1000, 1000));
	ck_assert(!status_report_take(&last, &s, STATUS_REPORT_AGAIN_MS, STATUS_REPORT_AGAIN_MS));
	ck_assert(status_report_take(&last, &s, 1000 + STATUS_REPORT_AGAIN_MS, 1000 + STATUS_REPORT_AGAIN_MS));
}
END_TEST

START_TEST(a_list_by_name_goes_on_behind_its_first_page)
{
	const struct cloud cloud = cloud_default(2000);
	struct change_list changes = { 0 };
	struct error err = { 0 };
	struct store listed;
	uint64_t version;
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	for (uint32_t i = 0; i < cloud.n_hosts; i++) {
		struct change host = cloud_put_host(&cloud, i);
		ck_assert_int_eq(change_list_append(&changes, &host), 0);
	}
	ck_assert_int_eq(client_command(cluster.client, &changes, &version, &err), 0);
	const uint64_t n_pages = counter("query_pages");
	ck_assert_msg(client_query(cluster.client, query_all(OBJECT_HOST, 0), &listed, &err) == 0, "%s", err.text);
	ck_assert_uint_gt(counter("query_pages"), n_pages + 1);
	ck_assert_uint_eq(listed.hosts.n, cloud.n_hosts);
	store_fini(&listed);
	change_list_fini(&changes);
	cluster_end(&cluster);
}
END_TEST

// ---- traffic ----

START_TEST(counts_and_findings_reach_the_views_and_no_other_tenant)
{
	char path[96];
	begin(SMALL);
	(void)text_format(path, sizeof path, "%s/tenant", cluster.dir);
	test_pki_write(path, "tenant/tenant00002");
	CHECK_RUN("touch $DIR/traffic $DIR/full; ctl tenant traffic | tr -s ' '; rm $DIR/full", 0,
	          "tenant00000 5 0 0 0 0 0 5497558138880 0 0 0 0\n");
	ck_assert_uint_eq(counter("nodes_asked"), 2 * (SMALL + TRAFFIC_PAGES_MAX - 1));
	ck_assert_uint_eq(counter("failure_reports"), 0);
	CHECK_RUN("ctl grant set tenant/tenant00002 && touch $DIR/failing", 0, "");
	WAIT_UNTIL(ctl_run("ctl events | grep clients-failing") == 0);
	CHECK_RUN("ctl status", 5, "FAIL  vip " VIP " tcp", "(3 of 3 failed, at 1 of 5 backends)",
	          "4: 0 healthy, 0 with fewer backends, 0 down, 3 unreachable, 1 with failing clients");
	CHECK_RUN("ctl doctor", 5, "correct the backend's port");
	CHECK_RUN("ctl vip list | grep 'clients fail'", 0, VIP " ");
	CHECK_RUN("ctl vip show " VIP " | tr -s ' '", 0, " all 5 5 0 0 0 0 0 0\n", " 5497558138880 500 500\n",
	          "wrong port");
	CHECK_RUN("ctl vip show " VIP " -o json --verbose | ctl vip apply -f -", 0, "unchanged");
	CHECK_RUN("ctl metrics | grep '^# TYPE ananta_dip\\|\"" DIP "\"\\|failing{vip'", 0,
	          "ananta_dip_handshake_seconds histogram\n", "le=\"0.00025\"} 0\n", "le=\"0.001\"} 1\n",
	          "le=\"+Inf\"} 1\n", "} 0.0003\n", "ananta_vip_failing{vip=\"" VIP "\",cause=\"clients-refused\"} 1\n");
	CHECK_RUN("ctl metrics --tenant tenant00002 | grep 'dip_conn\\|omitted\\|_up'", 0, "tenant=\"tenant00002\"",
	          "ananta_dips_omitted 0\n");
	ck_assert_msg(strstr(ctl_output, VIP) == NULL && strstr(ctl_output, "_up") == NULL, "%s", ctl_output);
	CHECK_RUN("export ANANTA_TLS=$DIR/tenant; ctl status; ctl events; ctl tenant traffic | tr -s ' '; ctl metrics | "
	          "grep dip_conn",
	          0, "tenant00002 5 ", "tenant=\"tenant00002\"");
	ck_assert_msg(strstr(ctl_output, VIP) == NULL && strstr(ctl_output, "tenant00000") == NULL, "%s", ctl_output);

	cluster_kill(&cluster, 0, SIGKILL);
	cluster_start(&cluster, 0);
	cluster_leader(&cluster);
	WAIT_UNTIL(counter("endpoints_failing") == 1);
	const uint64_t n_events = counter("events");
	CHECK_RUN("rm $DIR/failing", 0, "");
	WAIT_UNTIL(counter("events") > n_events && ctl_run("ctl events | grep clients-failing-over") == 0);
	CHECK_RUN("ctl events | grep -c clients-failing", 0, "2\n");
	end();
}
END_TEST

// ---- the past of charts ----

static bool is_of_a_vip_or_tenant(const struct figure_key *key, const void *user)
{
	return key->scope == FIGURES_OF_VIP || key->scope == FIGURES_OF_TENANT;
}

START_TEST(a_site_with_too_many_hosts_for_a_round_keeps_the_past_of_the_vips_that_are_looked_at)
{
	char text[64];
	struct error err = { 0 };
	struct figure_selection all;
	struct figure_history *history = figure_history_create();
	struct figure_watch watch = { .key = { .scope = FIGURES_OF_VIP, .row.vip = addr_of(VIP) }, .n_hosts = SMALL };
	begin(SMALL);
	CHECK_RUN("touch $DIR/traffic", 0, "");
	for (uint32_t i = 0; i < 2 * FIGURES_NODES_MAX; i++) { // their names come first
		CHECK(text_format(text, sizeof text, "host absent%u 10.200.%u.%u", i, i / 200, i % 200 + 1));
		cluster_must(&cluster, text);
	}
	for (uint32_t i = 0; i < SMALL; i++)
		CHECK(text_format(watch.hosts[i], NAME_BYTES, "host%05u", i));
	figure_history_watch(history, &watch);
	for (uint64_t round = 1; round <= 3; round++)
		ck_assert_msg(figure_sampling_run(cluster.client, history, round * FIGURES_STEP_MS, &err) == 0, "%s", err.text);
	ck_assert_int_eq(figure_history_select(history, is_of_a_vip_or_tenant, NULL, 100, &all), 0);
	ck_assert(all.n > 0 && !all.is_complete);
	for (const struct figure_series *s = all.items; s < all.items + all.n; s++) {
		ck_assert(s->key.scope == FIGURES_OF_VIP && ip_addr_equal(&s->key.row.vip, &watch.key.row.vip));
		ck_assert(all.n_values == 2 && isnan(s->values[0]) && s->values[1] == 0);
	}
	memory_free(all.items);
	figure_history_destroy(history);
	end();
}
END_TEST

START_TEST(the_load_of_each_dip_reaches_the_views_only_if_its_endpoint_balances_by_it)
{
	begin(SMALL);
	CHECK_RUN("touch $DIR/traffic && ctl vip show " VIP " | grep -c 'LOAD\\|ROLE\\|balance'", 1, "0");
	CHECK_RUN("ctl vip show " VIP " -o json --verbose | grep -c 'passed\\|taken\\|\"load'", 1, "0");
	CHECK_RUN("ctl metrics | grep -c '^ananta_dip_\\(load\\|passed\\|taken\\)'", 1, "0");
	CHECK_RUN("ctl vip set " VIP " --balance load && ctl vip add-backend " VIP " 10.64.0.4 --weight 3", 0, "");
	WAIT_UNTIL(ctl_run("ctl vip show " VIP " | grep ' 10.64.0.2 .* 10 .* 25.0% .* 10 .* 10.0  #####$'") == 0);
	CHECK_RUN("ctl vip show " VIP " | grep ' 10.64.0.4 .* 30 .* 50.0% .* 10 .* 10.0  #####$'", 0, "");
	CHECK_RUN("ctl vip show " VIP " | grep ' 10.64.0.5 .* 40.0  ####################$'", 0, "");
	CHECK_RUN("ctl vip show " VIP " -o json --verbose", 0, "\"passed_percent\": 25.0,");
	CHECK_RUN("ctl metrics | grep '^ananta_dip_load.*10.64.0.4.* 10$'", 0, "");
	CHECK_RUN("ctl metrics | grep '^ananta_dip_passed_total.*10.64.0.4.* 30$'", 0, "");
	end();
}

START_TEST(commands_make_and_unmake_backups_and_refuse_what_cannot_work)
{
#define CREATE "ctl vip create b --address 198.18.9.9 --dry-run --to 10.64.0.1 "
	begin(SMALL);
	CHECK_RUN("ctl vip add-backend " VIP " " DIP " --as-backup --dry-run", 4, "backup false -> true");
	CHECK_RUN("ctl vip add-backend " VIP " " DIP " --as-backup && ctl vip list -o json", 0, "\"backups_idle\": 1");
	CHECK_RUN("ctl vip add-backend " VIP " " DIP " --weight 2 && ctl vip show " VIP, 0, " backup ");
	CHECK_RUN("ctl vip set " VIP " --min-backends 5 --dry-run", 4, "its backups get new connections");
	CHECK_RUN("ctl vip set " VIP " --min-backends 5 && ctl vip show " VIP, 0,
	          "fewer than 5 other backends are eligible");
	CHECK_RUN("ctl metrics", 0, "ananta_vip_backups_serving{vip=\"" VIP "\"} 1");
	CHECK_RUN("ctl vip add-backend " VIP " " DIP " --as-backup --no-backup", 2, "exclude each other");
	CHECK_RUN("ctl vip add-backend " VIP " " DIP " --no-backup && ctl vip list -o json | grep -c backup", 1, "0");
	CHECK_RUN("ctl vip set " VIP " --balance load --endpoint nothing", 2, "has no endpoint");
	CHECK_RUN(CREATE "--port 80:8080 --backup 10.64.0.2:9000", 4, "+ 10.64.0.2 port 9000 weight 1 backup true");
	CHECK_RUN(CREATE "--port 80 --backup 10.64.0.2 --probe none", 4, "has no probe");
	CHECK_RUN(CREATE "--port 53,53/udp --balance load", 4, "");
	CHECK_RUN(CREATE "--port 53/udp --balance load", 2, "needs protocol \"tcp\"");
	CHECK_RUN(CREATE "--port 80 --backup 10.64.0.1", 2, "cannot be both");
	CHECK_RUN(CREATE "--port 80 --backup 10.64.0.2 --serve holder", 2, "cannot be combined with `serve: holder`");
	end();
}

SUITE_MAIN("cli scale", the_load_of_each_dip_reaches_the_views_only_if_its_endpoint_balances_by_it,
           commands_make_and_unmake_backups_and_refuse_what_cannot_work,
           a_site_with_too_many_hosts_for_a_round_keeps_the_past_of_the_vips_that_are_looked_at,
           a_list_by_name_goes_on_behind_its_first_page,
           a_tenants_search_goes_on_over_several_turns_and_frees_its_slots,
           commands_about_one_thing_and_status_fetch_no_more_in_a_large_cluster,
           status_follows_what_hosts_report_and_asks_those_that_fall_silent,
           a_host_reports_changes_steps_of_its_clock_and_little_else,
           counts_and_findings_reach_the_views_and_no_other_tenant)
