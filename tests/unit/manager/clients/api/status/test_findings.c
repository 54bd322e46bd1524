// What `anantactl status` finds wrong, from tables of facts.
#include "common/base/reason.h"
#include "common/model/stored_causes.h"
#include "common/model/schema.h"
#include "tests/support/suite.h"

#include <string.h>

#include "common/tls/certificate.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/cli/doctor/cluster_checks.h"
#include "manager/clients/api/status/findings.h"
#include "manager/clients/cli/status/status_view.h"
#include "manager/clients/api/status/status_json.h"
#include "manager/core/state/dirty_vips.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/manager/objects.h"

static struct cluster_view managers;

// n of them, of which those after the first n_answering are silent; the leader-th leads, 0: none.
static void play_managers(uint32_t n, uint32_t n_answering, uint32_t leader)
{
	memset(&managers, 0, sizeof managers);
	managers.n = n;
	for (uint32_t i = 0; i < n; i++) {
		struct replica_view *r = &managers.items[i];
		r->info.id = i + 1;
		(void)text_format(r->info.api, sizeof r->info.api, "10.0.0.%u:7400", 11 + i);
		r->is_member = true;
		r->has_answered = i < n_answering;
		r->reply.is_leader = i + 1 == leader;
		(void)text_copy(r->reply.program_version, sizeof r->reply.program_version, "0.8.0");
		(void)text_copy(r->err.text, sizeof r->err.text, r->has_answered ? "" : "no answer in time");
	}
}

static struct node_status mux_in(const char *name, const char *state)
{
	struct node_status node = { .role = ROLE_MUX };
	(void)text_copy(node.name, sizeof node.name, name);
	(void)text_copy(node.state, sizeof node.state, state);
	(void)text_copy(node.program_version, sizeof node.program_version, "0.8.0");
	return node;
}

static struct node_status host_in(const char *name, const char *state)
{
	struct node_status node = mux_in(name, state);
	node.role = ROLE_AGENT;
	return node;
}

// "what object: text" of each finding, a line each.
static const char *list(const struct findings *f)
{
	static char text[8192];
	text[0] = '\0';
	for (uint32_t i = 0; i < f->n; i++) {
		size_t used = strlen(text);
		(void)text_format(text + used, sizeof text - used, "%s%s %s: %s", i == 0 ? "" : "\n", f->items[i].what,
		                  f->items[i].object, f->items[i].text);
	}
	return text;
}

// ---- managers ----

START_TEST(managers_are_judged_by_what_each_says)
{
	static const struct {
		uint32_t n, n_answering, leader;
		bool has_state;
		const char *want;
	} rows[] = {
		{ 3, 3, 2, true, "" },
		{ 3, 2, 2, true, "manager-down manager 3: does not answer at 10.0.0.13:7400: no answer in time" },
		{ 3, 3, 0, false,
		  "no-leader managers: there is no leader: nothing can be changed, and no new SNAT ports are leased" },
		{ 3, 0, 0, false, "no-manager managers: none can be reached: the state of muxes, hosts and VIPs is unknown" },
		{ 3, 3, 1, false, "no-answer managers: the leader does not report the state of muxes, hosts and VIPs" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct store state;
		const struct node_list nodes = { 0 };
		struct findings f;
		store_init(&state);
		play_managers(rows[i].n, rows[i].n_answering, rows[i].leader);
		const struct status_facts facts = { .managers = &managers,
			                                .state = rows[i].has_state ? &state : NULL,
			                                .nodes = rows[i].has_state ? &nodes : NULL };
		ck_assert_int_eq(findings_make(&facts, &f), 0);
		ck_assert_str_eq(list(&f), rows[i].want);
		findings_fini(&f);
		store_fini(&state);
	}
}
END_TEST

static void count_manager(uint32_t i, const char *name, uint64_t value)
{
	struct cluster_reply *reply = &managers.items[i].reply;
	counter_parse(name, &reply->counters[reply->n_counters]);
	reply->counters[reply->n_counters++].value = value;
}

START_TEST(certificates_and_disks_are_found_by_the_managers_counters)
{
	struct store state;
	const struct node_list nodes = { 0 };
	const struct certificate own = { .until_s = 100 * 86400 };
	struct findings f;
	store_init(&state);
	play_managers(3, 3, 1);
	count_manager(0, "certificate_days", 0);
	count_manager(1, "certificate_days", 14);
	count_manager(1, "log_room_bytes", 4096);
	count_manager(2, "certificate_days", 1); // of a short life
	count_manager(2, "certificate_due", 0);
	const struct status_facts facts = {
		.managers = &managers, .state = &state, .nodes = &nodes, .own = &own, .now_ms = 99ull * 86400 * 1000
	};
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	ck_assert_str_eq(list(&f), "disk-full manager 2: the disk that holds its log is full\n"
	                           "certificate-expired manager 1: its certificate has expired\n"
	                           "certificate-ends manager 2: its certificate expires in 14 days\n"
	                           "certificate-ends you: its certificate expires in 1 day");
	findings_fini(&f);
	store_fini(&state);
}
END_TEST

// ---- muxes, hosts and VIPs ----

static const char two_hosts[] =
	"schema 17 ; cluster 7 ; mux mux1 10.0.0.31 ; mux mux2 10.0.0.32 ; host host1 10.0.0.101 ; host host2 10.0.0.102 ; "
	"dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.2.11 host2 vm2 if1 02:00:00:00:00:02 ; "
	"vip 203.0.113.10 shop web tcp 80 probe=8080 10.1.1.11:8080 10.1.2.11:8080";

// `commands` come after two_hosts; all nodes are well unless `spoil` does something to them: mux1, mux2, host1, host2.
static void check_cluster(const char *commands, void (*spoil)(struct node_status *nodes), const char *want)
{
	struct cluster_state state;
	struct findings f;
	struct node_status items[] = { mux_in("mux1", "announcing"), mux_in("mux2", "announcing"),
		                           host_in("host1", "ready"), host_in("host2", "ready") };
	const struct node_list nodes = { 4, items };
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, two_hosts);
	if (commands[0] != '\0')
		must_apply(&state, commands);
	if (spoil != NULL)
		spoil(items);
	play_managers(3, 3, 1);
	const struct status_facts facts = { .managers = &managers, .state = &state.store, .nodes = &nodes };
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	ck_assert_str_eq(list(&f), want);
	for (uint32_t i = 0; i < f.n; i++) {
		ck_assert(f.items[i].kind->repair[0] != '\0' && f.items[i].command[0] != '\0');
		if (strcmp(f.items[i].what, "dips-down") == 0 && strstr(f.items[i].text, "host gone") != NULL)
			ck_assert_ptr_null(strstr(f.items[i].repair, "attach"));
	}
	findings_fini(&f);
	cluster_state_fini(&state);
}

START_TEST(a_standby_is_no_fault_while_it_declines_its_probe)
{
	static const struct {
		const char *dip;
		const char *cause;
		const char *want;
	} steps[] = {
		{ "10.1.1.11", "status+503,+not+200-399", "" },
		{ "10.1.1.11", "connection+refused", "dips-down" },
		{ "10.1.1.11", "NOT_SERVING", "" },
		{ "10.1.1.11", "status+500,+not+200-399", "dips-down" },
		{ "10.1.1.11", "status+404,+not+200-399:+replica", "" },
		{ "10.1.2.11", "status+503,+not+200-399", "endpoint-down" },
	};
	struct cluster_state state;
	struct node_status items[] = { mux_in("mux1", "announcing"), host_in("host1", "ready"), host_in("host2", "ready") };
	const struct status_facts facts = { .managers = &managers,
		                                .state = &state.store,
		                                .nodes = &(struct node_list){ 3, items } };
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, two_hosts);
	struct vip_config *vip = (struct vip_config *)store_vip(&state.store, 0);
	vip->stays_at_holder = true;
	play_managers(3, 3, 1);
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		char command[128];
		struct findings f;
		(void)text_format(command, sizeof command, "unhealthy %s 203.0.113.10 tcp 80 cause=http+80:+%s", steps[i].dip,
		                  steps[i].cause);
		must_apply(&state, command);
		vip->closes_on_failover = false; // such a document declares no standby
		ck_assert_int_eq(findings_make(&facts, &f), 0);
		ck_assert_uint_gt(f.n, 0);
		findings_fini(&f);
		vip->closes_on_failover = true;
		ck_assert_int_eq(findings_make(&facts, &f), 0);
		ck_assert_str_eq(f.n > 0 ? f.items[0].what : "", steps[i].want);
		findings_fini(&f);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(vips_are_judged_by_the_dips_that_they_have_left)
{
	static const struct {
		const char *commands;
		const char *want;
	} rows[] = {
		{ "", "" },
		{ "drain 10.1.1.11", "" }, // on purpose
		{ "-dip 10.1.1.11",
		  "dips-down vip 203.0.113.10 tcp 80: 1 of 2 backends gets no new connections: 10.1.1.11 detached" },
		{ "-dip 10.1.1.11 ; -dip 10.1.2.11",
		  "endpoint-down vip 203.0.113.10 tcp 80: new connections get no answer: 10.1.1.11 detached, and 1 more" },
		{ "unhealthy 10.1.1.11 203.0.113.10 tcp 80 cause=refused",
		  "dips-down vip 203.0.113.10 tcp 80: 1 of 2 backends gets no new connections: 10.1.1.11 unhealthy since "
		  "2023-11-14T22:13:20.000Z: refused" },
		{ "unhealthy 10.1.1.11 cause=missing",
		  "dips-down vip 203.0.113.10 tcp 80: 1 of 2 backends gets no new connections: 10.1.1.11 port closed since "
		  "2023-11-14T22:13:20.000Z: missing" },
		{ "gone host2 silence=1",
		  "host-gone host host2: its VMs get no new connections: its agent is connected; gone since "
		  "2023-11-14T22:13:20.000Z: no mux has "
		  "reported on it\n"
		  "dips-down vip 203.0.113.10 tcp 80: 1 of 2 backends gets no new connections: 10.1.2.11 host gone since "
		  "2023-11-14T22:13:20.000Z" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		check_cluster(rows[i].commands, NULL, rows[i].want);
}
END_TEST

START_TEST(the_leader_and_status_read_one_verdict_on_a_vip)
{
	static const struct {
		const char *commands;
		enum vip_grade grade;
		bool is_healthy, is_faulty;
	} rows[] = {
		{ "", GRADE_WHOLE, true, false },
		{ "drain 10.1.1.11", GRADE_WHOLE, false, false },
		{ "-dip 10.1.1.11", GRADE_REDUCED, false, true },
		{ "-dip 10.1.1.11 ; -dip 10.1.2.11", GRADE_DOWN, false, true },
		{ "blackhole 203.0.113.10", GRADE_AWAY, false, false },
		{ "divert 203.0.113.10 overload", GRADE_AWAY, false, true },
		{ "blackhole 203.0.113.10 ; -dip 10.1.1.11", GRADE_AWAY, false, true },
		{ "blackhole 203.0.113.10 ; -dip 10.1.1.11 ; -dip 10.1.2.11", GRADE_DOWN, false, true },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct cluster_state state;
		struct findings f = { 0 };
		ck_assert_int_eq(cluster_state_init(&state), 0);
		must_apply(&state, two_hosts);
		if (rows[i].commands[0] != '\0')
			must_apply(&state, rows[i].commands);
		const struct vip_config *vip = store_vip(&state.store, 0);
		const struct vip_health h = vip_health_of(&state.store, vip);
		ck_assert_msg(vip_health_grade(&h) == rows[i].grade, "%s", rows[i].commands);
		ck_assert_msg(vip_is_healthy(&state.store, vip) == rows[i].is_healthy, "%s", rows[i].commands);
		ck_assert_int_eq(dirty_vips_grade(&state, vip), 0);
		ck_assert_int_eq(dirty_vips_last_grade(&state, &vip->vip), rows[i].grade);
		const struct graded_vip *graded = state.graded.n > 0 ? store_at(&state.graded, 0) : NULL;
		ck_assert_msg((graded != NULL && graded->is_faulty) == rows[i].is_faulty, "%s", rows[i].commands);
		ck_assert_int_eq(evaluate_vips(&(struct status_facts){ .state = &state.store }, &f), 0);
		ck_assert_msg((f.n > 0) == rows[i].is_faulty, "%s", rows[i].commands);
		findings_fini(&f);
		cluster_state_fini(&state);
	}
}
END_TEST

static void set_state(struct node_status *node, const char *state)
{
	(void)text_copy(node->state, sizeof node->state, state);
}

static void lose_a_mux(struct node_status *nodes)
{
	set_state(&nodes[0], "down");
}

static void withdraw_both(struct node_status *nodes)
{
	set_state(&nodes[0], "fenced");
	set_state(&nodes[1], "drained");
}

static void isolate_a_mux(struct node_status *nodes)
{
	set_state(&nodes[1], "isolated");
}

static void lose_an_agent(struct node_status *nodes)
{
	set_state(&nodes[3], "unreachable");
}

static struct host_path paths[] = {
	{ .host = "host2", .ip4 = PATH_SMALL_ONLY, .ip6 = PATH_REACHED, .full_bytes = 1520 },
	{ .host = "host1", .ip4 = PATH_HOST_ONLY, .ip6 = PATH_SILENT },
};

static void break_paths(struct node_status *nodes)
{
	nodes[1].n_paths = 2;
	nodes[1].paths = paths;
}

static struct vip_load much = { .long_pps = 5000 };
static struct vip_load little = { .long_pps = 20 };

static struct trouble troubles[] = { { "no-gateway", "router 10.0.0.1", "it answers no ARP request", 1000 },
	                                 { "of-a-newer-mux", "moon", "it is full", 1000 } };

static void have_troubles(struct node_status *nodes)
{
	nodes[1].n_troubles = 2;
	nodes[1].troubles = troubles;
}

static void use_one_mux(struct node_status *nodes)
{
	nodes[0].n_talkers = nodes[1].n_talkers = 1;
	nodes[0].talkers = &much;
	nodes[1].talkers = &little;
}

START_TEST(muxes_hosts_and_the_ways_between_them_are_judged_by_what_they_say)
{
	static const struct {
		void (*spoil)(struct node_status *nodes);
		const char *want;
	} rows[] = {
		{ lose_a_mux, "mux-down mux mux1: it is not connected to the managers" },
		{ withdraw_both, "no-mux muxes: no mux is announcing VIPs (2 known)\n"
		                 "mux-withdrawn mux mux1: it acknowledged changes too late, and announces no VIP until it has "
		                 "caught up" },
		{ isolate_a_mux, "isolated mux mux2: no router has a BGP session with it, so it gets no traffic" },
		{ lose_an_agent, "host-away host host2: its agent does not answer the managers" },
		{ break_paths,
		  "route-missing host host1: packets from mux mux2 reach the host's own address but not its DIPs\n"
		  "path-broken host host1: no encapsulated packet arrives from mux mux2\n"
		  "large-packets-lost host host2: only small packets arrive from mux mux2; packets of 1,520 bytes are lost" },
		{ have_troubles, "no-gateway mux mux2: router 10.0.0.1: it answers no ARP request\n"
		                 "of-a-newer-mux mux mux2: moon: it is full" },
		{ use_one_mux, "mux-unused mux mux2: routers send it 20 packets a second, while the average mux gets 2510" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		check_cluster("", rows[i].spoil, rows[i].want);
}
END_TEST

// What `doctor` prints.
static const char *examine(const char *commands, struct node_status mux, struct node_status host,
                           const struct event_list *events)
{
	static char text[8192];
	struct cluster_state state;
	struct findings f;
	struct report r;
	const struct node_list nodes = { 2, (struct node_status[]){ mux, host } };
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, two_hosts);
	if (commands != NULL)
		must_apply(&state, commands);
	play_managers(3, 3, 1);
	const struct status_facts facts = {
		.managers = &managers, .state = &state.store, .nodes = &nodes, .events = events
	};
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	report_begin(&r);
	cluster_checks_run(&facts, &f, &r);
	FILE *out = fmemopen(text, sizeof text, "w");
	report_print(&r, false, out);
	fclose(out);
	report_end(&r);
	findings_fini(&f);
	cluster_state_fini(&state);
	return text;
}

START_TEST(a_host_with_a_sign_of_life_is_neither_to_be_started_nor_removed)
{
	static struct {
		const char *state;
		enum path_state ip4, ip6;
		bool is_dead;
		uint32_t n_reaching;
		const char *want;
		struct trouble trouble;
		uint64_t version;
	} rows[] = {
		{ "ready", PATH_HOST_ONLY, .want = "FAIL  dip-routes" },
		{ "ready", PATH_REACHED, PATH_HOST_ONLY, .want = "FAIL  dip-routes" },
		{ "ready", PATH_SILENT, .want = "FAIL  paths" },
		{ "ready", PATH_SILENT, PATH_SILENT, .want = "ok    paths",
		  .trouble = { "no-gateway", "gateway 10.0.0.9", "", 0 } },
		{ "ready", PATH_SILENT, .want = "FAIL  paths", .trouble = { "no-gateway", "gateway fe80::9", "", 0 } },
		{ "ready", PATH_SILENT, .want = "FAIL  paths",
		  .trouble = { "no-gateway", "gateway 10.0.0.9", TROUBLE_OTHER_GATEWAYS, 0 } },
		{ "ready", .want = "its agent is connected" },
		{ "unreachable", .want = "answers muxes, but not the managers", .n_reaching = 2 },
		{ "unreachable", PATH_HOST_ONLY, .want = "answers muxes, but not the managers" },
		{ "unreachable", .want = "slow or stuck", .version = 7 },
		{ "unreachable", .want = "the managers refuse it", .trouble = { "refused", "managers", "expired", 0 } },
		{ "unreachable", PATH_SILENT, .want = "ok    paths", .is_dead = true },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct node_status mux = mux_in("mux1", "announcing");
		struct node_status host = host_in("host2", rows[i].state);
		mux.n_paths = 1;
		mux.paths = &(struct host_path){ .host = "host2", .ip4 = rows[i].ip4, .ip6 = rows[i].ip6 };
		host.n_troubles = rows[i].trouble.what[0] != '\0';
		host.troubles = &rows[i].trouble;
		host.reach.n_reaching = rows[i].n_reaching;
		host.version = rows[i].version;
		const char *text = examine("gone host2 silence=1", mux, host, NULL);
		ck_assert_msg(strstr(text, rows[i].want) != NULL && strstr(text, "start a") == NULL &&
		                  (strstr(text, "host remove") != NULL) == rows[i].is_dead,
		              "row %zu: %s", i, text);
	}
}
END_TEST

START_TEST(only_a_mux_that_was_shut_down_is_to_be_started)
{
	struct cluster_event items[] = {
		event_make(EVENT_MUX_STATE, "mux1", "withdrawn, before draining"),
		event_make(EVENT_MUX_DOWN, "mux1", "closed by the peer"),
		event_make(EVENT_MUX_UP, "mux1", "connected"),
		event_make(EVENT_MUX_DOWN, "mux1", "the peer is silent"),
		event_make(EVENT_MUX_DOWN, "mux2", "closed by the peer"),
		event_make(EVENT_MUX_DOWN, "mux1", "closed by the peer"),
	};
	static const char *const wants[] = { "stopped or cut off",   "was shut down", "was shut down",
		                                 "stopped or cut off",   "fell silent",   "fell silent",
		                                 "without shutting down" };
	for (uint32_t n = 0; n < sizeof wants / sizeof *wants; n++) {
		const char *text =
			examine(NULL, mux_in("mux1", "down"), host_in("host1", "ready"), &(struct event_list){ n, n, items });
		ck_assert_msg(strstr(text, wants[n]) != NULL, "%u: %s", n, text);
		ck_assert((strstr(text, "start a") != NULL || strstr(text, "mux remove") != NULL) == (n == 1 || n == 2));
	}
}
END_TEST

START_TEST(only_a_manager_whose_port_is_closed_is_to_be_started)
{
	static const struct error rows[] = {
		{ .code = ERR_UNAVAILABLE, .reason = REASON_PORT_CLOSED },
		{ .code = ERR_UNAVAILABLE, .reason = REASON_NO_ROUTE },
		{ .code = ERR_UNAVAILABLE, .text = "closed by the peer" },
		{ .code = ERR_TIMEOUT, .text = "no answer in time" },
		{ .code = ERR_DENIED, .text = "certificate refused: expired" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert((strstr(findings_manager_repair(&rows[i]), "start") != NULL) == (i == 0));
}
END_TEST

static struct counter clock_of[4];

static void play_clocks(struct node_status *nodes)
{
	static const uint64_t clocks_ms[] = { 10000, 11500, 20000, 6900 };
	for (size_t i = 0; i < 4; i++) {
		counter_parse("clock_us", &clock_of[i]);
		clock_of[i].value = clocks_ms[i] * 1000;
		nodes[i].n_counters = 1;
		nodes[i].counters = &clock_of[i];
	}
}

// The leader's clock is 4 s ahead of the asker's; muxes and hosts are asked 1 s later, and take half a second to answer.
START_TEST(a_clock_is_wrong_when_no_delay_explains_it)
{
	struct store state;
	struct findings f;
	struct node_status items[] = { mux_in("mux1", "announcing"), mux_in("mux2", "announcing"),
		                           host_in("host1", "ready"), host_in("host2", "ready") };
	const struct node_list nodes = { 4, items };
	store_init(&state);
	play_managers(2, 2, 1);
	count_manager(0, "clock_us", 9000000);
	count_manager(1, "clock_us", 9900000);
	play_clocks(items);
	const struct status_facts facts = { .managers = &managers,
		                                .state = &state,
		                                .nodes = &nodes,
		                                .managers_asked = { 5000, 5010 },
		                                .nodes_asked = { 6000, 6500 } };
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	ck_assert_str_eq(list(&f), "clock-differs host host1: its clock is 9.5 s ahead of the leader's\n"
	                           "clock-differs host host2: its clock is 3.0 s behind the leader's");
	findings_fini(&f);
	store_fini(&state);
}
END_TEST

// ---- the screen ----

static char page[65536];

static void print_page(const struct status_facts *facts)
{
	struct findings f;
	FILE *out = fmemopen(page, sizeof page, "w");
	ck_assert_int_eq(findings_make(facts, &f), 0);
	json_t *result = status_json_make(facts, &f, NULL);
	status_view_print(result, false, out);
	json_decref(result);
	fclose(out);
	findings_fini(&f);
}

START_TEST(an_empty_cluster_is_well)
{
	struct store state;
	const struct node_list nodes = { 0 };
	store_init(&state);
	play_managers(3, 3, 2);
	print_page(&(struct status_facts){ .managers = &managers, .state = &state, .nodes = &nodes });
	ck_assert_str_eq(page,
	                 "all is well\n\nmanagers      3 of 3 answer, manager 2 leads\nmuxes         none\n"
	                 "hosts         none\ndips          0 attached\nvips          none\nprograms      3 of 0.8.0\n");
	store_fini(&state);
}
END_TEST

START_TEST(a_large_cluster_without_prefixes_gets_a_hint_and_is_well)
{
	static struct node_status hosts[200];
	struct store state;
	store_init(&state);
	play_managers(3, 3, 2);
	for (uint32_t i = 0; i < 200; i++)
		hosts[i] = host_in("host", "ready");
	for (uint32_t row = 0; row < 3; row++) {
		const struct node_list nodes = { .n = row == 0 ? 199 : 200, .items = hosts };
		state.settings.n_host_prefixes = row == 2;
		print_page(&(struct status_facts){ .managers = &managers, .state = &state, .nodes = &nodes });
		ck_assert(strstr(page, "all is well") != NULL && (strstr(page, "hosts.prefixes") != NULL) == (row == 1));
	}
	struct cluster_reply *leader = &managers.items[1].reply;
	leader->n_counters = 1;
	for (uint64_t n_told = 199; n_told <= 200; n_told++) {
		leader->counters[0] = (struct counter){ .name = "address_audience", .value = n_told };
		print_page(&(struct status_facts){
			.managers = &managers, .state = &state, .nodes = &(struct node_list){ .n = 200, .items = hosts } });
		ck_assert(strstr(page, "all is well") != NULL && (strstr(page, "snat.never") != NULL) == (n_told == 200));
	}
	store_fini(&state);
}
END_TEST

START_TEST(bgp_sessions_of_all_muxes_are_counted)
{
	struct store state;
	struct bgp_session sessions[] = { { .is_up = true }, { .is_up = false }, { .is_up = true } };
	struct node_status items[] = { mux_in("mux1", "announcing"), mux_in("mux2", "announcing") };
	const struct node_list nodes = { 2, items };
	items[0].n_sessions = 2;
	items[0].sessions = sessions;
	items[1].n_sessions = 1;
	items[1].sessions = &sessions[2];
	store_init(&state);
	play_managers(1, 1, 1);
	print_page(&(struct status_facts){ .managers = &managers, .state = &state, .nodes = &nodes });
	ck_assert_ptr_nonnull(strstr(page, "\nbgp           2 of 3 sessions up\n"));
	store_fini(&state);
}
END_TEST

START_TEST(neither_a_dead_mux_nor_a_host_out_of_service_looks_healthy)
{
	struct store state;
	struct bgp_session up = { .is_up = true };
	struct bgp_session remembered[2] = { 0 };
	struct node_status items[] = { mux_in("mux1", "drained"), mux_in("mux2", "down"),    mux_in("mux3", "down"),
		                           host_in("host1", "ready"), host_in("host2", "ready"), host_in("host3", "ready") };
	const struct node_list nodes = { 6, items };
	struct change_list changes = changes_of("gone host3 ; vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	items[0].n_sessions = 1;
	items[0].sessions = &up;
	items[1].n_sessions = 2;
	items[1].sessions = remembered; // and nobody knows those of mux3
	items[4].census.drain = HOST_DRAINED;
	(void)text_copy(changes.items[1].vip->name, sizeof changes.items[1].vip->name, "web");
	store_init(&state);
	state.schema = SCHEMA_KNOWN;
	for (uint32_t i = 0; i < changes.n; i++)
		ck_assert_int_eq(store_apply(&state, &changes.items[i]), 0);
	play_managers(1, 1, 1);
	print_page(&(struct status_facts){ .managers = &managers, .state = &state, .nodes = &nodes });
	ck_assert_ptr_nonnull(strstr(page, "\nbgp           1 of 4 sessions up\n"));
	ck_assert_ptr_nonnull(strstr(page, "\nhosts         1 ready, 1 drained, 1 gone\n"));
	ck_assert_ptr_nonnull(strstr(page, "no mux is announcing VIPs"));
	ck_assert_ptr_nonnull(strstr(page, "vip 203.0.113.10 tcp 80 (web@shop): "));
	change_list_fini(&changes);
	store_fini(&state);
}
END_TEST

static struct trouble trouble_of(enum trouble_type type, const char *object, const char *cause)
{
	struct troubles one = { 0 };
	(void)trouble_begin(&one, 1, type, object, "%s", cause);
	return one.items[0];
}

START_TEST(a_router_that_several_nodes_have_lost_is_one_finding)
{
	struct store state;
	struct trouble reported[] = { trouble_of(TROUBLE_NO_GATEWAY, "gateway 2001:db8::1", "silent"),
		                          trouble_of(TROUBLE_NO_GATEWAY, "gateway 10.0.1.1", "silent"),
		                          trouble_of(TROUBLE_BGP_DOWN, "router 10.0.1.1", "no session"),
		                          trouble_of(TROUBLE_BGP_DOWN, "router 10.0.1.2", "wrong password") };
	struct bgp_session sessions[] = { { .router = test_addr("10.0.1.1") }, { .router = test_addr("10.0.1.2") } };
	struct node_status items[] = { mux_in("mux1", "announcing"), host_in("host1", "ready"), host_in("host2", "ready") };
	for (uint32_t i = 0; i < 3; i++) { // the last one has a second fault
		items[i].troubles = reported;
		items[i].n_troubles = 3 + (i == 2);
		items[i].sessions = sessions;
		items[i].n_sessions = 1 + (i == 2);
	}
	store_init(&state);
	play_managers(1, 1, 1);
	struct node_list nodes = { 2, items };
	const struct status_facts facts = { .managers = &managers, .state = &state, .nodes = &nodes };
	print_page(&facts);
	ck_assert_msg(strstr(page, "1 thing is wrong\nFAIL  router 10.0.1.1: 2 nodes get no answer") == page, "%s", page);
	ck_assert_ptr_null(strstr(page, "no session"));
	nodes.n = 3;
	print_page(&facts);
	ck_assert_ptr_nonnull(strstr(page, "FAIL  host host2: router 10.0.1.2: wrong password"));
	nodes.n = 1;
	print_page(&facts);
	ck_assert_ptr_nonnull(strstr(page, "3 things are wrong"));
	store_fini(&state);
}
END_TEST

START_TEST(a_router_that_reports_big_packets_is_quoted_once_and_no_link_is_blamed)
{
	struct store state;
	struct findings f;
	struct trouble reported[] = { trouble_of(TROUBLE_PATH_LOSSY, "host1", "half are lost"),
		                          trouble_of(TROUBLE_PACKETS_TOO_BIG, "router 10.9.1.0", "MTU 1500") };
	struct node_status items[] = { mux_in("mux1", "announcing"), mux_in("mux2", "announcing") };
	for (uint32_t i = 0; i < 2; i++) {
		items[i].troubles = reported;
		items[i].n_troubles = 2;
	}
	store_init(&state);
	play_managers(1, 1, 1);
	const struct status_facts facts = { .managers = &managers,
		                                .state = &state,
		                                .nodes = &(struct node_list){ 2, items } };
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	ck_assert_str_eq(list(&f), "packets-too-big router 10.9.1.0: MTU 1500");
	findings_fini(&f);
	store_fini(&state);
}
END_TEST

// All DIPs of all VIPs are detached.
START_TEST(the_screen_stays_short_with_20000_vips)
{
	enum { VIPS = 20000 };
	struct store state;
	struct node_status mux = mux_in("mux1", "announcing");
	const struct node_list nodes = { 1, &mux };
	char text[128];
	store_init(&state);
	state.schema = SCHEMA_KNOWN;
	for (uint32_t i = 0; i < VIPS; i++) {
		(void)text_format(text, sizeof text, "vip 203.%u.%u.10 shop web tcp 80 10.1.1.11:8080", i / 250, i % 250);
		struct change_list changes = changes_of(text);
		ck_assert_int_eq(store_apply(&state, &changes.items[0]), 0);
		change_list_fini(&changes);
	}
	play_managers(3, 3, 2);
	print_page(&(struct status_facts){ .managers = &managers, .state = &state, .nodes = &nodes });
	uint32_t n_lines = 0;
	for (const char *at = page; (at = strchr(at, '\n')) != NULL; at++)
		n_lines++;
	ck_assert_uint_lt(n_lines, 20);
	ck_assert_ptr_nonnull(
		strstr(page, "20000 things are wrong\nFAIL  vip 203.0.0.10 tcp 80: new connections get no answer"));
	ck_assert_ptr_nonnull(strstr(page, "      and 19995 more like this; `-o json` has all\n"));
	ck_assert_ptr_nonnull(strstr(page, "vips          20000: 0 healthy, 0 with fewer backends, 20000 down\n"));
	store_fini(&state);
}
END_TEST

START_TEST(json_has_the_same_keys_with_and_without_a_leader)
{
	struct store state;
	const struct node_list nodes = { 0 };
	store_init(&state);
	for (int has_leader = 0; has_leader < 2; has_leader++) {
		struct findings f;
		play_managers(3, 2, has_leader != 0 ? 1 : 0);
		const struct status_facts facts = { .managers = &managers,
			                                .state = has_leader != 0 ? &state : NULL,
			                                .nodes = has_leader != 0 ? &nodes : NULL };
		ck_assert_int_eq(findings_make(&facts, &f), 0);
		json_t *document = status_json_make(&facts, &f, NULL);
		static const char *const keys[] = { "well", "findings",          "managers", "muxes",    "hosts",
			                                "vips", "first_certificate", "programs", "rollback", "foreign_dips",
			                                "notes" };
		ck_assert_uint_eq(json_object_size(document), sizeof keys / sizeof *keys);
		for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
			ck_assert_ptr_nonnull(json_object_get(document, keys[i]));
		ck_assert_int_eq(json_is_null(json_object_get(document, "vips")), has_leader == 0);
		ck_assert(json_is_false(json_object_get(document, "well")));
		json_decref(document);
		findings_fini(&f);
	}
	store_fini(&state);
}
END_TEST

// ---- doctor ----

static const char *result_of(const struct report *r, const char *check)
{
	for (size_t i = 0; i < json_array_size(r->lines); i++) {
		const json_t *line = json_array_get(r->lines, i);
		if (strcmp(json_string_value(json_object_get(line, "check")), check) == 0)
			return json_string_value(json_object_get(line, "result"));
	}
	return NULL;
}

START_TEST(doctor_has_a_line_for_each_subject_and_the_repair_of_each_finding)
{
	struct store state;
	struct findings f;
	struct report r;
	struct node_status mux = mux_in("mux1", "announcing");
	const struct node_list nodes = { 1, &mux };
	store_init(&state);
	play_managers(3, 3, 1);
	const struct status_facts facts = { .managers = &managers, .state = &state, .nodes = &nodes };
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	report_begin(&r);
	cluster_checks_run(&facts, &f, &r);
	ck_assert_uint_eq(json_array_size(r.lines), SUBJECTS + 1); // and link-local
	ck_assert_uint_eq(r.n_bad, 0);
	report_end(&r);
	findings_fini(&f);

	mux.n_troubles = 2;
	mux.troubles = troubles;
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	report_begin(&r);
	cluster_checks_run(&facts, &f, &r);
	ck_assert_uint_eq(json_array_size(r.lines), SUBJECTS + 1); // and link-local
	ck_assert_uint_eq(r.n_bad, 2);
	ck_assert_str_eq(result_of(&r, "gateways"), "fail");
	ck_assert_str_eq(result_of(&r, "others"), "fail");
	ck_assert_str_eq(result_of(&r, "muxes"), "ok");
	FILE *out = fmemopen(page, sizeof page, "w");
	report_print(&r, false, out);
	fclose(out);
	ck_assert_ptr_nonnull(
		strstr(page, "FAIL  gateways       mux mux1: router 10.0.0.1: it answers no ARP request. Repair: "));
	report_end(&r);
	findings_fini(&f);
	store_fini(&state);
}
END_TEST

// Prints the report of doctor into `page`, for one mux with these troubles and the managers as they are.
static void run_doctor(struct trouble *list, uint32_t n, struct traffic_findings failing, struct report *r)
{
	struct store state;
	struct findings f;
	struct node_status mux = mux_in("mux1", "announcing");
	const struct node_list nodes = { 1, &mux };
	const struct status_facts facts = { .managers = &managers, .state = &state, .nodes = &nodes, .failing = failing };
	mux.troubles = list;
	mux.n_troubles = n;
	store_init(&state);
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	report_begin(r);
	cluster_checks_run(&facts, &f, r);
	FILE *out = fmemopen(page, sizeof page, "w");
	report_print(r, false, out);
	fclose(out);
	findings_fini(&f);
	store_fini(&state);
}

START_TEST(doctor_shows_every_trouble_with_its_repair)
{
#define AS_ITEM(name, ...) TROUBLE_##name,
	static const enum trouble_type types[] = { FAULTS(ENUM_NOTHING, AS_ITEM) };
	play_managers(3, 3, 1);
	for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
		struct troubles t = { 0 };
		struct report r;
		if (types[i] == TROUBLE_GATEWAY_DRAINED) // it is a note
			continue;
		ck_assert(trouble_begin(&t, 1000, types[i], "part", "cause"));
		run_doctor(t.items, t.n, (struct traffic_findings){ 0 }, &r);
		ck_assert_msg(r.n_bad == 1 && strstr(page, fault_rows[types[i]].repair) != NULL, "%s", t.items[0].what);
		report_end(&r);
	}
}
END_TEST

START_TEST(doctor_does_not_call_a_subject_well_that_has_a_fault)
{
	static const struct {
		const char *trouble, *counter, *check;
		uint32_t n_failing;
	} rows[] = {
		{ .trouble = "certificate-unusable", .check = "certificates" },
		{ .trouble = "workers-missing", .check = "hosts" },
		{ .trouble = "move-blocked", .check = "hosts" },
		{ .trouble = "moves-not-listening", .check = "hosts" },
		{ .counter = "certificate_unusable", .check = "certificates" },
		{ .counter = "authority_due", .check = "certificates" },
		{ .n_failing = 1, .check = "vips" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct trouble t = { .object = "part" };
		struct traffic_finding failing = { .cause = FINDING_OTHER };
		struct report r;
		play_managers(3, 3, 1);
		if (rows[i].counter != NULL)
			count_manager(1, rows[i].counter, 1);
		if (rows[i].trouble != NULL)
			(void)text_copy(t.what, sizeof t.what, rows[i].trouble);
		run_doctor(&t, rows[i].trouble != NULL, (struct traffic_findings){ .n = rows[i].n_failing, .items = &failing },
		           &r);
		ck_assert_str_eq(result_of(&r, rows[i].check), "fail");
		ck_assert_uint_eq(r.n_bad, 1);
		report_end(&r);
	}
}
END_TEST

START_TEST(many_troubles_of_a_newer_program_do_not_hide_its_other_ones)
{
	struct trouble many[FINDINGS_SHOWN_PER_KIND + 3];
	struct report r;
	const uint32_t n = sizeof many / sizeof *many;
	for (uint32_t i = 0; i < n; i++)
		many[i] = (struct trouble){ "new-and-frequent", "moon", "it is full", 0 };
	many[n - 1] = (struct trouble){ "new-and-rare", "sun", "it is dark", 0 };
	play_managers(3, 3, 1);
	run_doctor(many, n, (struct traffic_findings){ 0 }, &r);
	ck_assert_ptr_nonnull(strstr(page, "and more like this"));
	ck_assert_ptr_nonnull(strstr(page, "sun: it is dark"));
	report_end(&r);
}
END_TEST

START_TEST(doctor_does_not_call_well_what_only_a_leader_knows)
{
	struct findings f;
	struct report r;
	play_managers(3, 3, 0);
	const struct status_facts facts = { .managers = &managers };
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	report_begin(&r);
	cluster_checks_run(&facts, &f, &r);
	ck_assert_str_eq(result_of(&r, "managers"), "fail");
	ck_assert_str_eq(result_of(&r, "paths"), "warn");
	ck_assert_str_eq(result_of(&r, "certificates"), "warn");
	report_end(&r);
	findings_fini(&f);
}
END_TEST

START_TEST(the_survivor_of_two_servers_names_the_command_that_fits_the_loss)
{
	for (uint32_t lost = 0; lost < 2; lost++) {
		struct store state;
		struct findings f;
		const struct node_list nodes = { 0 };
		const bool has_leader = lost == 1;
		store_init(&state);
		play_managers(2, 2, has_leader ? 1 : 0);
		managers.items[1].info.state = MEMBER_STANDS_BY;
		managers.items[lost].has_answered = false;
		const struct status_facts facts = { .managers = &managers,
			                                .state = has_leader ? &state : NULL,
			                                .nodes = has_leader ? &nodes : NULL };
		ck_assert_int_eq(findings_make(&facts, &f), 0);
		ck_assert((strstr(list(&f), "`anantactl cluster recover`") == NULL) == has_leader);
		ck_assert((strstr(list(&f), "`anantactl server replace 10.0.0.12`") != NULL) == has_leader);
		findings_fini(&f);
		store_fini(&state);
	}
}
END_TEST

// ---- a site of three servers ----

static struct cluster_state site;
static struct node_status site_nodes[6];

static void begin_site(void)
{
	char text[256];
	ck_assert_int_eq(cluster_state_init(&site), 0);
	must_apply(&site, "schema 17 ; cluster 7");
	for (uint32_t n = 1; n <= 3; n++) {
		(void)text_format(text, sizeof text, "mux server%u 10.0.0.1%u shared=1 ; host server%u 10.0.0.1%u shared=1", n,
		                  n, n, n);
		must_apply(&site, text);
		(void)text_format(text, sizeof text, "server%u", n);
		site_nodes[n - 1] = mux_in(text, "announcing");
		site_nodes[n + 2] = host_in(text, "ready");
	}
	must_apply(&site, "dip 10.1.1.11 server1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.3.11 server3 vm3 if1 "
	                  "02:00:00:00:00:03 ; vip 203.0.113.10 shop web tcp 80 10.1.1.11:80 10.1.3.11:80");
	site.store.settings.announces_on_segment = true;
	play_managers(3, 3, 1);
}

static uint32_t count_on_page(const char *text)
{
	uint32_t n = 0;
	for (const char *at = page; (at = strstr(at, text)) != NULL; at++)
		n++;
	return n;
}

// Returns the number of repairs that differ.
static uint32_t end_site(void)
{
	struct findings f;
	const struct node_list nodes = { 6, site_nodes };
	const bool has_leader = cluster_view_leader(&managers) != NULL;
	const struct status_facts facts = { .managers = &managers,
		                                .state = has_leader ? &site.store : NULL,
		                                .nodes = has_leader ? &nodes : NULL };
	uint32_t n_repairs = 0;
	print_page(&facts);
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	for (uint32_t i = 0; i < f.n; i++)
		n_repairs += i == 0 || strcmp(f.items[i].repair, f.items[i - 1].repair) != 0;
	findings_fini(&f);
	cluster_state_fini(&site);
	return n_repairs;
}

#define CHECK_PAGE(text, n) ck_assert_msg(count_on_page(text) == (n), "%s is not %d times in:\n%s", text, n, page)

START_TEST(a_dead_server_is_one_finding_with_one_repair)
{
	begin_site();
	must_apply(&site, "gone server3 cause=silent");
	site_nodes[2] = mux_in("server3", "down");
	site_nodes[5] = host_in("server3", "unreachable");
	play_managers(3, 2, 1);
	ck_assert_uint_eq(end_site(), 1);
	CHECK_PAGE("1 thing is wrong", 1);
	CHECK_PAGE("`anantactl server replace server3`", 1);
	CHECK_PAGE("server replace", 1);
}
END_TEST

START_TEST(a_server_that_is_cut_off_blames_no_other)
{
	enum { CONNECTED, NO_CARRIER, NO_ANSWER, HEARS_ANOTHER, CASES };
	struct trouble no_link = { .what = "uplink-down", .object = "eth0", .cause = "the NIC has no link" };
	for (int i = 0; i < CASES; i++) {
		begin_site();
		must_apply(&site, "gone server3 cause=silent");
		site_nodes[2] = mux_in("server3", "down");
		site_nodes[5] = host_in("server3", "unreachable");
		if (i != HEARS_ANOTHER) {
			must_apply(&site, "gone server2 cause=silent");
			site_nodes[1] = mux_in("server2", "down");
			site_nodes[4] = host_in("server2", "unreachable");
		}
		site_nodes[0].troubles = site_nodes[3].troubles = &no_link;
		site_nodes[0].n_troubles = site_nodes[3].n_troubles = i == NO_CARRIER;
		site_nodes[0].announce.is_cut_off = i == NO_ANSWER || i == HEARS_ANOTHER;
		play_managers(3, 1, 1);
		const bool is_cut_off = i == NO_CARRIER || i == NO_ANSWER;
		const uint32_t n_repairs = end_site();
		ck_assert_msg((count_on_page("server replace") == 0) == is_cut_off, "%s", page);
		CHECK_PAGE("1 thing is wrong\nFAIL  mux server1: ", is_cut_off);
		ck_assert(!is_cut_off || n_repairs == 1);
	}
}
END_TEST

START_TEST(a_declared_standby_is_ready_and_any_other_blocked_server_is_not)
{
	static const struct {
		const char *command;
		enum role_blocker blocker;
		bool is_active;
		bool is_ready;
	} rows[] = {
		{ "unhealthy 10.1.3.11 203.0.113.10 tcp 80 cause=http+80:+status+503", BLOCKER_NO_BACKEND, false, true },
		{ "unhealthy 10.1.3.11 203.0.113.10 tcp 80 cause=http+80:+status+503", BLOCKER_NO_BACKEND, true, false },
		{ "unhealthy 10.1.3.11 203.0.113.10 tcp 80 cause=http+80:+status+503", BLOCKER_OUT_OF_SERVICE, false, false },
		{ "unhealthy 10.1.3.11 203.0.113.10 tcp 80 cause=http+80:+status+500", BLOCKER_NO_BACKEND, false, false },
		{ "drain 10.1.3.11", BLOCKER_NO_BACKEND, false, false },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		// The second VIP is healthy, and tied to the first by a sync group.
		struct vip_role roles[] = {
			{ .vip = addr_of("203.0.113.10"), .is_active = rows[i].is_active, .blocker = (uint8_t)rows[i].blocker },
			{ .vip = addr_of("203.0.113.11"), .is_active = rows[i].is_active, .blocker = BLOCKER_SOME_BACKENDS },
		};
		if (rows[i].blocker == BLOCKER_OUT_OF_SERVICE)
			roles[1].blocker = BLOCKER_OUT_OF_SERVICE;
		begin_site();
		must_apply(&site, "vip 203.0.113.10 shop web tcp 80 probe=80 10.1.1.11:80 10.1.3.11:80");
		must_apply(&site, rows[i].command);
		struct vip_config *vip = (struct vip_config *)store_vip(&site.store, 0);
		vip->stays_at_holder = vip->closes_on_failover = true;
		site_nodes[2].announce = (struct announce_status){ .n_roles = 2, .roles = roles };
		(void)end_site();
		CHECK_PAGE("(not ready)", rows[i].is_ready ? 0u : 2u);
	}
}
END_TEST

START_TEST(an_expiry_is_shown_unless_the_certificates_are_renewed_in_time)
{
	static const struct {
		uint64_t days, is_due, renewal_days[2];
		bool renews;
	} rows[] = {
		{ 7, 0, { 4, 4 }, true },  { 4, 0, { 4, 4 }, true },  { 3, 0, { 4, 4 }, false },
		{ 1, 1, { 1, 1 }, false }, { 7, 0, { 4, 0 }, false }, { 365, 0, { 0, 0 }, false },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin_site();
		play_managers(2, 2, 1);
		count_manager(1, "certificate_days", rows[i].days);
		count_manager(1, "certificate_due", rows[i].is_due);
		count_manager(0, "issuer_renewal_days", rows[i].renewal_days[0]);
		count_manager(1, "issuer_renewal_days", rows[i].renewal_days[1]);
		(void)end_site();
		CHECK_PAGE("certificates  renewed automatically", rows[i].renews);
		CHECK_PAGE("the first expires in", !rows[i].renews);
	}
}
END_TEST

START_TEST(a_plain_ip6_hash_is_a_note_whether_it_is_inherited_or_set)
{
	static const struct {
		bool began_owned;
		uint8_t setting;
		uint32_t n_notes;
	} rows[] = {
		{ true, HASH6_DEFAULT, 0 }, { true, HASH6_PLAIN, 1 }, { false, HASH6_DEFAULT, 1 }, { false, HASH6_KEYED, 0 }
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin_site();
		site.store.cluster.began_owned = rows[i].began_owned;
		site.store.settings.ip6_hash = rows[i].setting;
		ck_assert_uint_eq(end_site(), 0);
		CHECK_PAGE("security.ip6_hash=keyed", rows[i].n_notes);
	}
}
END_TEST

START_TEST(only_a_possible_rollback_is_shown)
{
	for (uint32_t schema = SCHEMA_OLDEST; schema <= SCHEMA_KNOWN; schema++) {
		begin_site();
		managers.items[0].reply.cluster_id = 7;
		count_manager(0, "schema", schema);
		(void)end_site();
		CHECK_PAGE("rollback", schema == SCHEMA_OLDEST);
	}
}
END_TEST

START_TEST(a_closed_port_never_suggests_replacing_a_server_that_runs)
{
	begin_site();
	play_managers(3, 2, 1);
	ck_assert_uint_eq(end_site(), 1);
	CHECK_PAGE("open TCP port 7400", 1);
	CHECK_PAGE("server replace", 0);

	begin_site();
	play_managers(3, 2, 0);
	managers.items[0].reply.leader_id = managers.items[1].reply.leader_id = 3;
	(void)end_site();
	CHECK_PAGE("manager 3 leads, but cannot be reached", 1);
	CHECK_PAGE("cluster recover", 0);
}
END_TEST

START_TEST(a_site_that_is_one_fault_away_from_loss_is_not_called_well)
{
	for (uint32_t had_second = 0; had_second < 2; had_second++) {
		begin_site();
		play_managers(1, 1, 1);
		struct cluster_reply *leader = &managers.items[0].reply;
		leader->replicas[leader->n_replicas++] = managers.items[0].info;
		leader->lineage = (struct lineage){ .n_managers = had_second, .managers = { { 2, "10.0.0.12:7400" } } };
		ck_assert_uint_eq(end_site(), 0);
		CHECK_PAGE("only one manager", had_second ? 2 : 1);
		CHECK_PAGE(had_second ? "`anantactl rejoin` on server2" : "`anantactl token create --roles manager`", 1);
		CHECK_PAGE("all is well", had_second ? 0 : 1);
	}
	for (uint64_t n_free = (8 << 20) - 1; n_free <= 8 << 20; n_free++) {
		begin_site();
		count_manager(0, "disk_free_bytes", n_free);
		ck_assert_uint_eq(end_site(), n_free < 8 << 20);
		CHECK_PAGE("manager 1: the disk that holds its log is full", n_free < 8 << 20);
	}
	for (uint32_t n_missing = 0; n_missing <= 1; n_missing++) {
		begin_site();
		count_manager(0, "descriptors_missing", n_missing);
		ck_assert_uint_eq(end_site(), n_missing);
		CHECK_PAGE("manager 1: its limit of open files is 1 too low", n_missing);
	}
}
END_TEST

START_TEST(a_split_names_the_other_side_and_the_command_that_decides)
{
	begin_site();
	struct cluster_reply *leader = &managers.items[0].reply;
	leader->rivals[leader->n_rivals++] = (struct rival){ 5, "10.0.0.15:7400", RIVAL_HISTORY, false };
	leader->rivals[leader->n_rivals++] = (struct rival){ 4, "10.0.0.14:7400", RIVAL_HISTORY, true };
	ck_assert_uint_eq(end_site(), 1);
	CHECK_PAGE("FAIL  site: ", 1);
	CHECK_PAGE("`anantactl cluster keep 10.0.0.11:7400` or `anantactl cluster keep 10.0.0.14:7400`", 1);
}
END_TEST

START_TEST(two_leaders_of_one_cluster_are_a_split_if_neither_lists_the_other)
{
	enum { SEPARATE, JUST_REPLACED, YIELDING, OTHER_SITE, N_CASES };
	for (int i = 0; i < N_CASES; i++) {
		begin_site();
		struct replica_view *own = &managers.items[0];
		own->reply.id = own->info.id;
		own->reply.n_replicas = 1;
		own->reply.cluster_id = 7;
		own->reply.replicas[0] = own->info;
		struct replica_view *other = &managers.items[managers.n++];
		*other = (struct replica_view){ .info = { 4, "10.0.0.14:7400" }, .has_answered = true, .reply = own->reply };
		other->reply.id = 4;
		other->reply.replicas[0] = other->info;
		other->reply.replicas[1] = own->info;
		other->reply.n_replicas = i == JUST_REPLACED ? 2 : 1;
		other->reply.is_yielding = i == YIELDING;
		other->reply.cluster_id += i == OTHER_SITE;
		(void)end_site();
		CHECK_PAGE("`anantactl cluster keep 10.0.0.14:7400 --managers 10.0.0.11:7400`", i == SEPARATE);
	}
}
END_TEST

START_TEST(a_full_list_of_troubles_says_that_there_may_be_more)
{
	struct trouble all[TROUBLES_MAX];
	struct report r;
	play_managers(3, 3, 1);
	for (uint32_t n = 1; n <= TROUBLES_MAX; n++) {
		all[n - 1] = (struct trouble){ .what = "card-reset", .object = "eth0" };
		run_doctor(all, n, (struct traffic_findings){ 0 }, &r);
		ck_assert_int_eq(strstr(page, "only its first") != NULL, n == TROUBLES_MAX);
		report_end(&r);
	}
}
END_TEST

START_TEST(a_router_without_bgp_is_one_finding_and_one_note_if_it_was_drained)
{
	struct store state;
	struct trouble lost[] = { trouble_of(TROUBLE_BGP_DOWN, "router 10.0.1.1", "it refuses"),
		                      trouble_of(TROUBLE_BFD_DOWN, "router 10.0.1.1", "no BFD"),
		                      trouble_of(TROUBLE_GATEWAY_UNUSED, "IPv4 gateway 10.0.1.1", "no route") };
	struct trouble drained[] = {
		trouble_of(TROUBLE_GATEWAY_DRAINED, "IPv4 gateway 10.0.1.1", "stopped; " TROUBLE_OTHER_GATEWAYS),
		trouble_of(TROUBLE_GATEWAY_DRAINED, "IPv6 gateway fe80::1", "stopped; " TROUBLE_OTHER_GATEWAYS)
	};
	struct bgp_session sessions[] = { { .router = test_addr("10.0.1.1") },
		                              { .router = test_addr("10.0.1.2"), .is_up = true } };
	struct node_status items[] = { mux_in("mux1", "announcing"), host_in("host1", "ready"), host_in("host2", "ready") };
	for (uint32_t i = 0; i < 3; i++) {
		items[i].troubles = lost;
		items[i].n_troubles = 3;
		items[i].sessions = sessions;
		items[i].n_sessions = 2;
	}
	store_init(&state);
	play_managers(1, 1, 1);
	const struct node_list nodes = { 3, items };
	const struct status_facts facts = { .managers = &managers, .state = &state, .nodes = &nodes };
	print_page(&facts);
	ck_assert_msg(strstr(page, "1 thing is wrong\nFAIL  router 10.0.1.1: 3 nodes have no BGP") == page, "%s", page);
	ck_assert_ptr_nonnull(strstr(page, "it refuses"));
	items[0].troubles = drained; // only the mux knows
	items[0].n_troubles = 2;
	print_page(&facts);
	ck_assert_msg(strstr(page, "all is well") == page && strstr(page, "(and 1 more gateway") != nullptr, "%s", page);
	items[2].n_sessions = 1; // it has no other router
	print_page(&facts);
	ck_assert_msg(strstr(page, "FAIL  host host2") != nullptr && strstr(page, "host host1") == nullptr, "%s", page);
	store_fini(&state);
}
END_TEST

START_TEST(a_prefix_that_several_muxes_miss_is_one_finding_about_its_host)
{
	struct store state;
	struct findings f;
	struct trouble reported[] = { trouble_of(TROUBLE_PREFIX_UNREACHED, "host1", "no route"),
		                          trouble_of(TROUBLE_NETWORKS_UNROUTED, "198.18.0.0/15", "no ping") };
	struct node_status items[] = { mux_in("mux1", "announcing"), mux_in("mux2", "announcing") };
	items[0].troubles = items[1].troubles = reported;
	items[0].n_troubles = items[1].n_troubles = 2;
	store_init(&state);
	play_managers(1, 1, 1);
	const struct node_list nodes = { 2, items };
	ck_assert_int_eq(
		findings_make(&(struct status_facts){ .managers = &managers, .state = &state, .nodes = &nodes }, &f), 0);
	ck_assert_str_eq(list(&f),
	                 "prefix-unreached host host1: no route\nnetworks-unrouted prefix 198.18.0.0/15: no ping");
	findings_fini(&f);
	store_fini(&state);
}
END_TEST

SUITE_MAIN(
	"findings", a_dead_server_is_one_finding_with_one_repair, a_closed_port_never_suggests_replacing_a_server_that_runs,
	a_server_that_is_cut_off_blames_no_other, a_declared_standby_is_ready_and_any_other_blocked_server_is_not,
	an_expiry_is_shown_unless_the_certificates_are_renewed_in_time,
	a_plain_ip6_hash_is_a_note_whether_it_is_inherited_or_set, only_a_possible_rollback_is_shown,
	a_site_that_is_one_fault_away_from_loss_is_not_called_well,
	a_split_names_the_other_side_and_the_command_that_decides,
	two_leaders_of_one_cluster_are_a_split_if_neither_lists_the_other,
	the_survivor_of_two_servers_names_the_command_that_fits_the_loss, the_leader_and_status_read_one_verdict_on_a_vip,
	a_host_with_a_sign_of_life_is_neither_to_be_started_nor_removed, only_a_mux_that_was_shut_down_is_to_be_started,
	only_a_manager_whose_port_is_closed_is_to_be_started, a_clock_is_wrong_when_no_delay_explains_it,
	a_large_cluster_without_prefixes_gets_a_hint_and_is_well,
	doctor_has_a_line_for_each_subject_and_the_repair_of_each_finding, doctor_shows_every_trouble_with_its_repair,
	doctor_does_not_call_a_subject_well_that_has_a_fault, many_troubles_of_a_newer_program_do_not_hide_its_other_ones,
	doctor_does_not_call_well_what_only_a_leader_knows, managers_are_judged_by_what_each_says,
	certificates_and_disks_are_found_by_the_managers_counters, vips_are_judged_by_the_dips_that_they_have_left,
	a_standby_is_no_fault_while_it_declines_its_probe,
	muxes_hosts_and_the_ways_between_them_are_judged_by_what_they_say, an_empty_cluster_is_well,
	neither_a_dead_mux_nor_a_host_out_of_service_looks_healthy, bgp_sessions_of_all_muxes_are_counted,
	a_router_that_several_nodes_have_lost_is_one_finding,
	a_router_that_reports_big_packets_is_quoted_once_and_no_link_is_blamed, the_screen_stays_short_with_20000_vips,
	json_has_the_same_keys_with_and_without_a_leader, a_full_list_of_troubles_says_that_there_may_be_more,
	a_router_without_bgp_is_one_finding_and_one_note_if_it_was_drained,
	a_prefix_that_several_muxes_miss_is_one_finding_about_its_host)
