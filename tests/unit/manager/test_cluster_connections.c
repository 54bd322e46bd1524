// `connection list` and `close`, from the real anantactl over a real manager to hosts whose replies are the test's.
#include "tests/support/suite.h"

#include <string.h>

#include "common/io/rpc/conn.h"
#include "common/model/objects/connection_order.h"
#include "common/model/schema.h"
#include "manager/io/services/connections_service.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

#define VIP "203.0.113.10"
#define BANK_VIP "203.0.113.40"
#define LIST "ctl connection list "
#define CLOSE "ctl connection close "
#define AS_SHOP "ANANTA_TLS=$DIR/shop " LIST

enum behaviour { ANSWERS, IS_SILENT, HANGS_UP, ONLY_LISTS };

// Host N has the DIP 10.1.N.11.
static struct host {
	struct message hello;
	struct conn *conn; // NULL: closed
	bool is_up;
	enum behaviour behaviour;
	uint32_t n_connections;
	uint32_t n_closed; // the first of them
	struct listed_connection first; // the others have the next ports of its client
	uint32_t n_requests;
	uint32_t n_ends;
	struct connections_request request; // the last one, without its tenants
	char tenant[NAME_BYTES]; // the first of them
} hosts[CONNECTIONS_HOSTS_AT_ONCE + 3];

static struct cluster cluster;
static uv_loop_t loop;

static void answer(struct host *h)
{
	static struct listed_connection items[CONNECTIONS_MAX];
	struct message m = { .type = MESSAGE_CONNECTIONS_REPLY, .connections = { .id = h->request.id, .items = items } };
	m.connections.is_paged = h->behaviour != ONLY_LISTS;
	const struct connections_request old = { .limit = h->request.limit };
	for (uint32_t i = 0; i < h->n_connections; i++) {
		struct listed_connection c = h->first;
		c.remote.port = c.remote_at_vm.port = (uint16_t)(4000 + i);
		if (i < h->n_closed)
			strcpy(c.state, "reset");
		c.phase = connection_phase_of(c.state);
		if (h->behaviour == ONLY_LISTS || connection_state_matches(h->request.state, c.state))
			(void)connection_page_offer(&m.connections, h->behaviour == ONLY_LISTS ? &old : &h->request, &c);
	}
	if (h->request.action != CONNECTIONS_LIST && h->behaviour != ONLY_LISTS)
		m.connections = (struct connections_reply){ .id = h->request.id,
			                                        .n_closed = h->n_connections,
			                                        .action = h->request.action };
	ck_assert_int_eq(conn_send(h->conn, &m), 0);
}

static void on_open(struct conn *c, void *user)
{
	ck_assert_int_eq(conn_send(c, &((struct host *)user)->hello), 0);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct host *h = user;
	h->is_up |= m->type == MESSAGE_UPDATE;
	h->n_ends += m->type == MESSAGE_CAPTURE_REQUEST && m->capture_request.id == h->request.id;
	if (m->type != MESSAGE_CONNECTIONS_REQUEST)
		return;
	h->n_requests++;
	h->request = m->connections_request;
	(void)text_copy(h->tenant, NAME_BYTES, h->request.n_tenants > 0 ? h->request.tenants[0].name : "");
	if (h->behaviour == ANSWERS || h->behaviour == ONLY_LISTS)
		answer(h);
	if (h->behaviour == HANGS_UP)
		conn_close(c);
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	((struct host *)user)->conn = NULL;
}

static void connect_host(uint32_t number)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	struct host *h = &hosts[number];
	struct node_info *node = &h->hello.subscribe.node;
	char text[NAME_BYTES];
	*h = (struct host){ .hello = { .type = MESSAGE_SUBSCRIBE, .schema = SCHEMA_KNOWN }, .n_connections = 1 };
	h->hello.subscribe = (struct subscribe){ .role = ROLE_AGENT, .program_version = "test" };
	(void)text_format(node->name, sizeof node->name, "host%u", number);
	(void)text_format(text, sizeof text, "10.0.0.%u", 100 + number);
	node->addr = addr_of(text);
	(void)text_format(text, sizeof text, "10.1.%u.11", number);
	h->first = (struct listed_connection){ .vip = { addr_of(VIP), 80 },
		                                   .dip = { addr_of(text), 8080 },
		                                   .remote.addr = addr_of("198.51.100.7"),
		                                   .remote_at_vm.addr = addr_of("198.51.100.7"),
		                                   .protocol = 6,
		                                   .direction = CONNECTION_INBOUND,
		                                   .idle_s = 7,
		                                   .age_s = 90,
		                                   .is_age_exact = number == 1,
		                                   .state = "established" };
	(void)text_format(text, sizeof text, "agent/%s", node->name);
	const struct conn_config config = {
		.address = cluster.managers[0].api, .credentials = test_credentials(text), .handler = &handler, .user = h
	};
	uv_update_time(&loop);
	ck_assert_int_eq(conn_connect(&loop, &config, &h->conn, NULL), 0);
	credentials_unref(config.credentials);
	RUN_UNTIL(&loop, h->is_up);
}

struct command {
	uv_work_t work;
	const char *line;
	int code;
	bool is_done;
};

static void run_command(uv_work_t *work)
{
	struct command *c = work->data;
	c->code = ctl_run(c->line);
}

static void on_done(uv_work_t *work, int status)
{
	((struct command *)work->data)->is_done = true;
}

// Runs the command while the hosts go on.
static void expect(const char *line, int code, const char *text)
{
	struct command c = { .work.data = &c, .line = line };
	ck_assert_int_eq(uv_queue_work(&loop, &c.work, run_command, on_done), 0);
	RUN_UNTIL(&loop, c.is_done);
	ck_assert_msg(c.code == code && strstr(ctl_output, text) != NULL, "%s: exit %d: %.2000s", line, c.code, ctl_output);
}

static void begin_empty(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	uv_loop_init(&loop);
}

// Host 1 and host 2 serve the shop, and host 3 the bank.
static void begin(void)
{
	char path[128];
	begin_empty();
	(void)text_format(path, sizeof path, "%s/shop", cluster.dir);
	test_pki_write(path, "tenant/shop");
	CHECK_RUN("ctl grant set tenant/shop", 0, "set");
	for (uint32_t i = 1; i <= 3; i++)
		connect_host(i);
	hosts[3].first.vip.addr = addr_of(BANK_VIP);
	cluster_must(&cluster, "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.2.11 host2 vm2 if2 "
	                       "02:00:00:00:00:02 ; dip 10.1.3.11 host3 vm3 if3 02:00:00:00:00:03");
	cluster_must(&cluster, "vip " VIP " shop web tcp 80 10.1.1.11:8080 10.1.2.11:8080 ; vip " BANK_VIP
	                       " bank web tcp 80 10.1.3.11:8080");
}

static void end(void)
{
	for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
		if (hosts[i].conn != NULL)
			conn_close(hosts[i].conn);
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	cluster_end(&cluster);
}

START_TEST(the_list_has_the_connections_of_the_hosts_that_match_up_to_its_limit)
{
	begin();
	hosts[2].first.as_is = true;
	expect(LIST "--vip " VIP ":80/tcp --client 198.51.100.0/24 | tr -s ' '", 0,
	       "PROTOCOL DIRECTION REMOTE VIP BACKEND STATE AGE IDLE HOST BACKEND-SEES\n"
	       "tcp inbound 198.51.100.7:4000 " VIP ":80 10.1.1.11:8080 established 90s 7s host1 -\n"
	       "tcp inbound 198.51.100.7:4000 " VIP ":80 10.1.2.11:8080 established 90s+ 7s host2 198.51.100.7:4000->" VIP);
	const struct connections_request *r = &hosts[1].request;
	ck_assert(r->vip.port == 80 && r->protocol == 6 && r->remote.addrs.prefix.bits == 24 && !r->is_restricted);
	expect(LIST "--dip vm2:8080 --direction outbound", 0, "host2");
	ck_assert(hosts[2].request.dip.port == 8080 && hosts[2].request.direction == CONNECTION_OUTBOUND);
	ck_assert(hosts[1].n_requests == 1 && hosts[3].n_requests == 0);
	hosts[1].n_connections = hosts[2].n_connections = 1500;
	expect(LIST "--limit 100 | grep -c established", 0, "100\n");
	expect(LIST "--limit 100 > /dev/null", 0, "2901 more left out");
	expect(LIST "--limit 1000 -o json | grep -v '^   '", 0, "\"left_out\": 2001");
	end();
}

START_TEST(a_long_list_comes_in_pages_with_each_connection_once_and_the_open_ones_first)
{
	begin();
	hosts[1].n_connections = hosts[2].n_connections = 1500;
	hosts[1].n_closed = 1200;
	expect(LIST "| awk 'NR > 1 { print $6 }' | uniq -c | tr -s ' '", 0, " 1801 established\n 1200 reset\n");
	expect(LIST "| sort -u | wc -l", 0, "3002\n");
	expect(LIST "-o json | grep -c '\"age_s\": 90'", 0, "3001\n");
	expect(LIST "--limit 1500 2>&1 | tail -n 1", 0, "1501 more left out");
	expect(LIST "--state closed | grep -c tcp", 0, "1200\n");
	expect(LIST "--state open | grep -c tcp", 0, "1801\n");
	hosts[1].behaviour = ONLY_LISTS;
	expect(LIST "> /dev/null", 3, "of host1 are missing: its agent is too old");
	hosts[1].n_connections = 5;
	hosts[1].n_closed = 2;
	expect(LIST "--state open | grep -c host1", 0, "3\n");
	end();
}
END_TEST

START_TEST(hosts_that_are_silent_or_away_are_named)
{
	begin();
	hosts[2].behaviour = IS_SILENT;
	hosts[3].behaviour = HANGS_UP;
	cluster_must(&cluster, "host host5 10.0.0.105");
	expect(LIST, 3, "10.1.1.11:8080");
	ck_assert_ptr_nonnull(strstr(ctl_output, "of host2 are missing: it did not finish in time"));
	ck_assert_ptr_nonnull(strstr(ctl_output, "of host3 are missing: its connection to the leader broke"));
	ck_assert_ptr_nonnull(strstr(ctl_output, "of host5 are missing: it is not connected"));
	ck_assert_ptr_null(strstr(ctl_output, "other host"));
	RUN_UNTIL(&loop, hosts[2].n_ends == 1);
	expect(LIST "-o json", 3, "\"hosts_missing\": 3");
	expect("ctl fastpath show", 3, "nodes are missing");
	end();
}

START_TEST(only_so_many_hosts_are_asked_at_once)
{
	begin();
	for (uint32_t i = 4; i < sizeof hosts / sizeof *hosts; i++)
		connect_host(i);
	expect(LIST "-o json", 0, "\"hosts_answered\": 66");
	for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
		hosts[i] = (struct host){ .conn = hosts[i].conn, .behaviour = IS_SILENT };
	expect(LIST, 3, "of 34 other hosts are missing");
	uint32_t n_asked = 0;
	for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
		n_asked += hosts[i].n_requests;
	ck_assert_uint_eq(n_asked, CONNECTIONS_HOSTS_AT_ONCE);
	end();
}

START_TEST(a_tenant_learns_nothing_of_another_one)
{
	begin();
	hosts[3].behaviour = IS_SILENT;
	hosts[2].first.vip.addr = addr_of(BANK_VIP);
	expect(AS_SHOP "-o json", 0, "\"hosts_answered\": 2,\n  \"hosts_missing\": 0");
	ck_assert(strstr(ctl_output, "10.1.1.11") != NULL && strstr(ctl_output, BANK_VIP) == NULL);
	ck_assert(hosts[1].request.is_restricted && strcmp(hosts[1].tenant, "shop") == 0);
	expect(AS_SHOP "--dip 10.1.3.11 -o json", 0, "\"hosts_answered\": 0,\n  \"hosts_missing\": 0");
	expect(AS_SHOP "--vip " BANK_VIP, 1, BANK_VIP " is not configured");
	expect(AS_SHOP "--vip 203.0.113.99", 1, "203.0.113.99 is not configured");
	ck_assert_uint_eq(hosts[3].n_requests, 0);
	expect("ctl grant set tenant/shop --verbs apply && " AS_SHOP, 1, "does not have the verb \"read\"");
	end();
}

START_TEST(bad_input_gets_a_clear_error)
{
	begin_empty();
	expect(LIST "--state up", 2, "--state: must be");
	expect(LIST "--limit 0", 2, "--limit: must be");
	expect(LIST "--vip " VIP ":0", 2, "--vip: ");
	expect(LIST "--vip " VIP ":53/udp --protocol tcp", 2, "--vip: its protocol contradicts");
	expect(LIST "--vip ''", 2, "--vip");
	expect(LIST "--client 10.0.0.0/33", 2, "--client: ");
	expect(LIST "--dip 10.1.1.1/8", 2, "--dip: ");
	expect(LIST "--direction up", 2, "--direction: must be one of");
	expect(LIST "--protocol x", 2, "--protocol: ");
	end();
}

START_TEST(closing_needs_an_address_or_all_and_is_audited)
{
	begin();
	expect(CLOSE, 2, "--all");
	expect(CLOSE "--protocol tcp", 2, "--all");
	expect(CLOSE "--vip " VIP " --dip ''", 2, "--dip");
	expect(CLOSE "--vip " VIP " --all", 2, "cannot be combined");
	ck_assert_uint_eq(hosts[1].n_requests, 0);
	expect(CLOSE "--all --dry-run", 4, "would close 3 connections");
	ck_assert_int_eq(hosts[1].request.action, CONNECTIONS_COUNT_OPEN);
	expect(CLOSE "--vip " VIP ":80 --client 198.51.100.0/24", 0, "closed 2 connections");
	ck_assert(hosts[1].request.action == CONNECTIONS_CLOSE && hosts[3].request.action == CONNECTIONS_COUNT_OPEN);
	expect("ctl audit | grep -c connections-closed", 0, "1\n");
	expect("ctl audit", 0, "vip " VIP "/32 port 80, dip any, client 198.51.100.0/24");
	hosts[2].behaviour = ONLY_LISTS;
	expect(CLOSE "--all", 3, "of host2 may still be open: its agent is too old");
	end();
}
END_TEST

START_TEST(a_tenant_closes_the_connections_of_its_vips_with_the_verb_drain)
{
	begin();
	expect("ANANTA_TLS=$DIR/shop " CLOSE "--all", 0, "closed 2 connections");
	ck_assert(hosts[1].request.is_restricted && hosts[3].n_requests == 0);
	expect("ANANTA_TLS=$DIR/shop " CLOSE "--vip " BANK_VIP, 1, "is not configured");
	expect("ctl grant set tenant/shop --verbs read", 0, "set");
	expect("ANANTA_TLS=$DIR/shop " CLOSE "--all", 1, "the verb \"drain\"");
	ck_assert_uint_eq(hosts[1].n_requests, 1);
	end();
}
END_TEST

START_TEST(a_drain_closes_what_is_left_after_its_wait)
{
	begin();
	expect("ctl dip drain 10.1.1.11 --close", 2, "--close needs --wait");
	expect("ctl dip drain 10.1.1.11 --wait=1 --close", 0, "closed 1 connection\n");
	ck_assert(hosts[1].request.direction == CONNECTION_INBOUND && hosts[2].n_requests == 0);
	end();
}
END_TEST

SUITE_MAIN("cluster connections", closing_needs_an_address_or_all_and_is_audited,
           a_tenant_closes_the_connections_of_its_vips_with_the_verb_drain, a_drain_closes_what_is_left_after_its_wait,
           the_list_has_the_connections_of_the_hosts_that_match_up_to_its_limit,
           a_long_list_comes_in_pages_with_each_connection_once_and_the_open_ones_first,
           hosts_that_are_silent_or_away_are_named, only_so_many_hosts_are_asked_at_once,
           a_tenant_learns_nothing_of_another_one, bad_input_gets_a_clear_error)
