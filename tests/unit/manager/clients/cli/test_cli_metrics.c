// anantactl metrics: the whole output, by the letter of the text format, of a manager that is played and of a real one.
#include "tests/support/suite.h"

#include <ctype.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/model/counters/counter_info.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/clients/cli/played_reply.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/manager/played.h"
#include "tests/unit/manager/ports.h"

#define V4 "203.0.113.10"
#define V24 "2001:db8:5:1111:2222::10"
#define V38 "2001:db8:1111:2222:3333:4444:5555:6666"
#define V39 "2001:1db8:1111:2222:3333:4444:5555:6666"
#define V39_TOO "2001:1db8:1111:2222:3333:4444:5555:6667"

// ---- the format ----

struct family {
	char name[128];
	bool has_type;
	bool is_counter;
};

static struct family family;
static const char *seen[4096]; // heads of families, then samples without their values
static uint32_t n_seen;

static size_t name_bytes(const char *text)
{
	size_t n = isalpha((unsigned char)text[0]) || text[0] == '_' ? 1 : 0;
	while (n > 0 && (isalnum((unsigned char)text[n]) || text[n] == '_'))
		n++;
	return n;
}

static void remember(const char *text, size_t n)
{
	char *copy = strndup(text, n);
	for (uint32_t i = 0; i < n_seen; i++)
		ck_assert_msg(strcmp(seen[i], copy) != 0, "twice: %s", copy);
	ck_assert_uint_lt(n_seen, sizeof seen / sizeof *seen);
	seen[n_seen++] = copy;
}

static void check_help(const char *line)
{
	const char *name = line + strlen("# HELP ");
	size_t n = name_bytes(name);
	const char *help = name + n + 1;
	remember(line, (size_t)(help - line));
	ck_assert_msg(n > 0 && n < sizeof family.name && name[n] == ' ', "%s", line);
	family = (struct family){ 0 };
	memcpy(family.name, name, n);
	ck_assert_msg(strchr(help, ' ') != NULL && strstr(help, family.name) == NULL, "says nothing: %s", line);
	ck_assert_msg(strchr(help, '\\') == NULL, "%s", line);
}

static void check_type(const char *line)
{
	char want[192];
	(void)text_format(want, sizeof want, "# TYPE %s ", family.name);
	const char *type = line + strlen(want);
	ck_assert_msg(strncmp(line, want, strlen(want)) == 0 && !family.has_type, "%s", line);
	family.has_type = true;
	family.is_counter = strcmp(type, "counter") == 0;
	ck_assert_msg(family.is_counter || strcmp(type, "gauge") == 0, "%s", line);
	size_t n = strlen(family.name);
	ck_assert_msg(family.is_counter == (n > 6 && strcmp(family.name + n - 6, "_total") == 0), "%s", line);
}

// Behind `{name="value",name="value"}`.
static const char *skip_labels(const char *at, const char *line)
{
	do {
		at++;
		size_t n = name_bytes(at);
		ck_assert_msg(n > 0 && at[n] == '=' && at[n + 1] == '"', "%s", line);
		for (at += n + 2; *at != '"'; at++) {
			ck_assert_msg(*at != '\0', "%s", line);
			if (*at == '\\')
				ck_assert_msg(*++at != '\0' && strchr("\\\"n", *at) != NULL, "%s", line);
		}
		at++;
	} while (*at == ',');
	ck_assert_msg(*at == '}', "%s", line);
	return at + 1;
}

static void check_sample(const char *line)
{
	size_t n = name_bytes(line);
	char *end;
	ck_assert_msg(family.has_type && n == strlen(family.name) && memcmp(line, family.name, n) == 0, "%s", line);
	const char *at = line[n] == '{' ? skip_labels(line + n, line) : line + n;
	remember(line, (size_t)(at - line));
	ck_assert_msg(at[0] == ' ' && at[1] != ' ' && at[1] != '\0', "%s", line);
	double value = strtod(at + 1, &end);
	ck_assert_msg(*end == '\0' && (!family.is_counter || value >= 0), "%s", line);
}

static void check_format(void)
{
	char *copy = strdup(ctl_output);
	char *rest = copy;
	ck_assert_uint_lt(strlen(copy), sizeof ctl_output - 1); // all of it
	ck_assert(copy[0] != '\0' && copy[strlen(copy) - 1] == '\n');
	copy[strlen(copy) - 1] = '\0';
	for (char *line; (line = strsep(&rest, "\n")) != NULL;)
		if (strncmp(line, "# HELP ", 7) == 0)
			check_help(line);
		else if (line[0] == '#')
			check_type(line);
		else
			check_sample(line);
	free(copy);
	for (; n_seen > 0; n_seen--)
		free((char *)seen[n_seen - 1]);
}

// What it prints is too long for libcheck's messages.
static void run(const char *command)
{
	int code = ctl_run(command);
	ck_assert_msg(code == 0, "%s: exit %d: %.1000s", command, code, ctl_output);
}

static void check_text(const char *text)
{
	ck_assert_msg(strstr(ctl_output, text) != NULL, "missing: %s", text);
}

static void check_no_text(const char *text)
{
	const char *at = strstr(ctl_output, text);
	ck_assert_msg(at == NULL, "there is: %.200s", at);
}

static void check_line(const char *line)
{
	char text[512];
	(void)text_format(text, sizeof text, "\n%s\n", line);
	check_text(text);
}

// ---- a manager that is played ----

static struct counter of_mux1[256];
static struct counter of_host1[256];
static uint32_t n_of_mux1, n_of_host1;

static struct counter of_mux2[] = {
	{ "rx_packets", 7, "" },    { "drops", 8, "runt" },        { "vip_icmp_errors_steered", 9, V4 },
	{ "vip_packets", 10, V24 }, { "from_the_future", 16, "" },
};

static void add_vip(const char *vip, uint64_t value)
{
	for (enum mux_counter which = MUX_vip_packets; which <= MUX_vip_snat_bytes; which++)
		of_mux1[n_of_mux1++] = counter_of_mux(which, vip, value++);
	of_host1[n_of_host1++] = counter_of_agent(AGENT_direct_packets, vip, value++);
	of_host1[n_of_host1++] = counter_of_agent(AGENT_direct_bytes, vip, value++);
}

// Every counter that there is, of these VIPs.
static void fill_counters(void)
{
	for (enum mux_counter which = 0; which < MUX_worker_rx_packets; which++)
		of_mux1[n_of_mux1++] = counter_of_mux(which, which == MUX_drops ? "runt" : "", which);
	for (enum mux_counter which = MUX_worker_rx_packets; which <= MUX_worker_overloaded; which++)
		of_mux1[n_of_mux1++] = counter_of_mux(which, "1", which);
	for (enum agent_counter which = 0; which < AGENT_interface_rx_packets; which++)
		of_host1[n_of_host1++] = counter_of_agent(which, which == AGENT_drops ? "runt" : "", which);
	of_host1[n_of_host1++] = counter_of_agent(AGENT_interface_rx_packets, "vnet_0", 5);
	of_host1[n_of_host1++] = counter_of_agent(AGENT_interface_tx_packets, "vnet_0", 6);
	add_vip(V4, 100);
	add_vip(V24, 200);
	add_vip(V38, 300);
	add_vip(V39, 400);
	add_vip(V39_TOO, 500);
}

static void send_state(struct conn *c, uint64_t request_id)
{
	struct message m = { .type = MESSAGE_UPDATE, .request_id = request_id };
	m.update.to_version = 7;
	m.update.changes = changes_of("cluster 7 ; vip " V4 " shop web tcp 80 10.1.1.11:80");
	(void)played_reply(c, &m);
	message_fini(&m);
}

static void send_nodes(struct conn *c, uint64_t request_id)
{
	struct bgp_session sessions[] = {
		{ .state = "Established", .bfd = BFD_UP, .since_ms = 1798106400000, .is_up = true },
		{ .state = "Connect", .error = "Socket: No route to host", .since_ms = 1798106400000 }
	};
	ck_assert_int_eq(ip_addr_parse("10.0.0.1", &sessions[0].router, NULL), 0);
	ck_assert_int_eq(ip_addr_parse("fe80::2", &sessions[1].router, NULL), 0);
	struct trouble troubles[] = {
		{ "bgp-down", "router 10.0.0.1", "the connection is refused", 1798106400000 },
		{ "no-gateway", "10.0.0.1", "does not answer ARP", 1798106400000 },
		{ "bgp-down", "router 10.0.0.2", "no answer", 1798106460000 },
	};
	struct node_status nodes[] = {
		{ .name = "mux1",
		  .role = ROLE_MUX,
		  .state = "announcing",
		  .n_counters = n_of_mux1,
		  .counters = of_mux1,
		  .n_troubles = 3,
		  .troubles = troubles,
		  .n_sessions = 2,
		  .sessions = sessions },
		{ .name = "mux2", .role = ROLE_MUX, .state = "announcing", .n_counters = 5, .counters = of_mux2 },
		{ .name = "host1", .role = ROLE_AGENT, .state = "ready", .n_counters = n_of_host1, .counters = of_host1 },
	};
	struct message m = { .type = MESSAGE_NODES_REPLY, .request_id = request_id, .nodes = { .n = 3, .items = nodes } };
	(void)played_reply(c, &m);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct message cluster = { .type = MESSAGE_CLUSTER_REPLY, .request_id = m->request_id };
	struct message leases = { .type = MESSAGE_LEASES_REPLY, .request_id = m->request_id };
	cluster.cluster.id = cluster.cluster.leader_id = 1;
	cluster.cluster.is_leader = true;
	if (m->type == MESSAGE_CLUSTER_REQUEST)
		(void)played_reply(c, &cluster);
	else if (m->type == MESSAGE_STATE_REQUEST)
		send_state(c, m->request_id);
	else if (m->type == MESSAGE_NODES_REQUEST)
		send_nodes(c, m->request_id);
	else if (m->type == MESSAGE_FINDINGS_REQUEST)
		(void)played_reply(c, &(struct message){ .type = MESSAGE_FINDINGS_REPLY, .request_id = m->request_id });
	else if (m->type == MESSAGE_LEASES_REQUEST)
		(void)played_reply(c, &leases);
}

START_TEST(the_longest_vips_have_samples_of_their_own)
{
	fill_counters();
	played_begin(on_message);
	run("ctl metrics");
	check_text("# HELP ananta_mux_rx_packets_total Frames received from the uplink.\n");
	check_format();
	check_line("ananta_mux_vip_packets_total{mux=\"mux1\",vip=\"" V4 "\"} 100");
	check_line("ananta_mux_vip_icmp_errors_steered_total{mux=\"mux1\",vip=\"" V24 "\"} 202");
	check_line("ananta_mux_vip_packets_total{mux=\"mux1\",vip=\"" V38 "\"} 300");
	check_line("ananta_mux_vip_bytes_total{mux=\"mux1\",vip=\"" V38 "\"} 301");
	check_line("ananta_mux_vip_snat_packets_total{mux=\"mux1\",vip=\"" V39 "\"} 408");
	check_line("ananta_mux_vip_snat_bytes_total{mux=\"mux1\",vip=\"" V39_TOO "\"} 509");
	check_line("ananta_host_direct_packets_total{host=\"host1\",vip=\"" V39 "\"} 410");
	check_line("ananta_host_direct_bytes_total{host=\"host1\",vip=\"" V39_TOO "\"} 511");
	check_line("ananta_host_interface_rx_packets_total{host=\"host1\",interface=\"vnet_0\"} 5");
	played_end();
}
END_TEST

START_TEST(a_counter_of_a_newer_mux_is_passed_on)
{
	played_begin(on_message);
	run("ctl metrics");
	check_format();
	check_line("ananta_mux_rx_packets_total{mux=\"mux2\"} 7");
	check_line("ananta_mux_drops_total{mux=\"mux2\",reason=\"runt\"} 8");
	check_line("ananta_mux_vip_icmp_errors_steered_total{mux=\"mux2\",vip=\"" V4 "\"} 9");
	check_line("ananta_mux_vip_packets_total{mux=\"mux2\",vip=\"" V24 "\"} 10");
	check_line("ananta_mux_from_the_future_total{mux=\"mux2\"} 16");
	played_end();
}
END_TEST

START_TEST(troubles_are_shown_and_counted_by_their_kind)
{
	played_begin(on_message);
	run("ctl metrics");
	check_format();
	check_line("ananta_mux_trouble{mux=\"mux1\",trouble=\"bgp-down\"} 2");
	check_line("ananta_mux_trouble{mux=\"mux1\",trouble=\"no-gateway\"} 1");
	check_no_text("ananta_host_trouble");
	run("ctl mux show mux1");
	check_text("TROUBLE     SINCE                     ABOUT            CAUSE\n"
	           "bgp-down    2026-12-24T10:00:00.000Z  router 10.0.0.1  the connection is refused\n");
	run("ctl mux show mux1 -o json");
	check_text("\"what\": \"no-gateway\",\n      \"object\": \"10.0.0.1\",\n      \"cause\": \"does not answer ARP\",\n"
	           "      \"since\": \"2026-12-24T10:00:00.000Z\"");
	played_end();
}
END_TEST

START_TEST(bgp_sessions_are_shown_and_counted)
{
	played_begin(on_message);
	run("ctl metrics");
	check_line("ananta_mux_bgp_up{mux=\"mux1\",router=\"10.0.0.1\"} 1");
	check_line("ananta_mux_bgp_up{mux=\"mux1\",router=\"fe80::2\"} 0");
	check_line("ananta_mux_bfd_up{mux=\"mux1\",router=\"10.0.0.1\"} 1");
	check_no_text("ananta_mux_bfd_up{mux=\"mux1\",router=\"fe80::2\"}");
	run("ctl mux list");
	check_text("  1/2\n");
	run("ctl mux show mux1");
	check_text("BGP-ROUTER  STATE        SINCE                     BFD   LAST-ERROR\n"
	           "10.0.0.1    Established  2026-12-24T10:00:00.000Z  up    -\n"
	           "fe80::2     Connect      2026-12-24T10:00:00.000Z  none  Socket: No route to host\n");
	run("ctl mux show mux1 -o json");
	check_text("\"router\": \"10.0.0.1\",\n      \"state\": \"Established\",\n      \"up\": true,\n");
	played_end();
}
END_TEST

START_TEST(other_views_put_the_label_into_the_name)
{
	fill_counters();
	played_begin(on_message);
	run("ctl mux show mux1");
	check_text("\nvip_" V4 "_icmp_errors_steered ");
	check_text("\nvip_" V39 "_icmp_errors_steered ");
	check_text("\nvip_" V39_TOO "_snat_bytes ");
	check_text("\ndrop_runt ");
	run("ctl mux show mux1 -o json");
	check_text("\"rx_packets\": 0,\n");
	check_text("\"worker_1_rx_packets\": ");
	check_text("\"vip_" V39 "_snat_packets\": 408,\n");
	played_end();
}
END_TEST

// ---- over HTTP ----

// What Prometheus is told of managers that are at hand, or not.
static void scrape(const char *path)
{
	char command[512];
	uint16_t port;
	find_free_ports(&port, 1);
	(void)text_format(command, sizeof command,
	                  ANANTACTL
	                  " metrics --listen 127.0.0.1:%u & until curl --silent --max-time 60 http://127.0.0.1:%u%s; do "
	                  "kill -0 $! && sleep 0.02 || exit 1; done; kill $!",
	                  port, port, path);
	run(command);
}

START_TEST(prometheus_is_told_the_same_over_http)
{
	fill_counters();
	played_begin(on_message);
	scrape("/metrics");
	check_format();
	check_line("ananta_up 1");
	check_line("ananta_mux_vip_packets_total{mux=\"mux1\",vip=\"" V4 "\"} 100");
	scrape("/");
	ck_assert_str_eq(ctl_output, "there is only /metrics here\n");
	played_end();
}
END_TEST

START_TEST(prometheus_is_told_that_no_manager_answers)
{
	played_begin(on_message);
	const char *address = getenv("ANANTA_MANAGERS");
	char want[256];
	(void)text_format(want, sizeof want,
	                  "# HELP ananta_manager_up 1 if the manager answers.\n# TYPE ananta_manager_up gauge\n"
	                  "ananta_manager_up{manager=\"%s\"} 0\n",
	                  address);
	played_stop();
	scrape("/metrics");
	check_text(want);
	check_text("\nananta_up 0\n");
	played_end();
}
END_TEST

START_TEST(what_cannot_be_listened_at_is_refused)
{
	played_begin(on_message);
	CHECK_RUN("ctl metrics --listen 127.0.0.1:99999", 2, "--listen: ");
	CHECK_RUN("ctl metrics --listen localhost", 2, "--listen: ");
	CHECK_RUN("ctl metrics --listen 192.0.2.1", 2, "--listen: 192.0.2.1:7410: ");
	CHECK_RUN("ctl metrics --listen 127.0.0.1 x.prom", 2, "either a FILE or --listen");
	played_end();
}
END_TEST

// ---- a real one ----

START_TEST(every_counter_of_a_manager_is_described)
{
	static struct cluster cluster;
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	cluster_must(&cluster, "vip " V39 " shop web tcp 80 [2001:db8:1::11]:80");
	run("ctl metrics");
	check_text("\nananta_manager_queue_waiting{manager=\"1\",queue=\"snat_ends\"} 0\n");
	check_text("\nananta_manager_snat_requests_total{manager=\"1\"} 0\n");
	check_text("\nananta_vip_endpoints_down{vip=\"" V39 "\"} 1\n"); // its DIP is not attached
	check_format();
	check_no_text("newer than this anantactl");
	cluster_end(&cluster);
}
END_TEST

static void run_muxes(const struct cluster *cluster)
{
	static struct test_node muxes[2];
	uv_loop_t loop;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	uv_loop_init(&loop);
	test_node_begin(&muxes[0], &loop, cluster, ROLE_MUX, "mux1", "10.0.0.31");
	test_node_begin(&muxes[1], &loop, cluster, ROLE_MUX, "mux2", "10.0.0.32");
	muxes[0].n_counted_vips = muxes[1].n_counted_vips = 2;
	uv_run(&loop, UV_RUN_DEFAULT);
	_exit(0);
}

START_TEST(counters_are_summed_over_the_muxes_only_on_request)
{
	static struct cluster cluster;
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	cluster_must(&cluster, "vip 203.0.113.9 shop web tcp 80 10.1.1.11:80 ; vip " V4 " shop web tcp 80 10.1.1.12:80");
	const pid_t muxes = fork();
	if (muxes == 0)
		run_muxes(&cluster);
	do
		run("ctl metrics");
	while (strstr(ctl_output, "{mux=\"mux1\",vip=") == NULL || strstr(ctl_output, "{mux=\"mux2\",vip=") == NULL);
	check_text("\nananta_mux_rx_packets_total{mux=\"mux2\"} 42\n");
	run("ctl metrics --sum-muxes");
	check_text("\nananta_mux_rx_packets_total 84\n");
	check_text("\nananta_mux_vip_packets_total{vip=\"" V4 "\"} 2000000014\n");
	check_text("\nananta_mux_up{mux=\"mux2\"} 1\n");
	check_text("\nananta_mux_certificate_left_seconds{mux=\"mux1\"} ");
	check_no_text("ananta_mux_rx_packets_total{");
	check_format();
	kill(muxes, SIGKILL);
	ck_assert_int_eq(waitpid(muxes, NULL, 0), muxes);
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("anantactl metrics", counters_are_summed_over_the_muxes_only_on_request,
           prometheus_is_told_the_same_over_http, prometheus_is_told_that_no_manager_answers,
           what_cannot_be_listened_at_is_refused, the_longest_vips_have_samples_of_their_own,
           a_counter_of_a_newer_mux_is_passed_on, troubles_are_shown_and_counted_by_their_kind,
           bgp_sessions_are_shown_and_counted, other_views_put_the_label_into_the_name,
           every_counter_of_a_manager_is_described)
