// Many agents come at once, while there is no leader, or more than can be served.
#include "manager/io/peers/peer.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/tls/session.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/inner_manager.h"

enum { N_HOSTS = 8, N_SILENT = 200 };

static struct inner_manager m;
static struct test_node hosts[N_HOSTS];
static int silent[N_SILENT];

static uint32_t count_subscribed(void)
{
	uint32_t n = 0;
	for (int i = 0; i < N_HOSTS; i++)
		n += hosts[i].n_snapshots > 0;
	return n;
}

static uint32_t count_seekers(void)
{
	uint32_t n = 0;
	for (const struct peer *p = m.server->peers; p != NULL; p = p->next)
		n += p->state == PEER_SEEKING;
	return n;
}

START_TEST(who_subscribes_while_nobody_leads_shakes_hands_once)
{
	static char names[N_HOSTS][16];
	char addr[IP_ADDR_TEXT_BYTES];
	inner_manager_begin(&m);
	inner_manager_lead(false);
	uint64_t n_before = conn_listener_turns(m.server->listener).n_handshakes;
	for (int i = 0; i < N_HOSTS; i++) {
		snprintf(names[i], sizeof names[i], "host%d", i);
		snprintf(addr, sizeof addr, "10.0.1.%d", i + 1);
		test_node_begin(&hosts[i], &m.loop, &m.cluster, ROLE_AGENT, names[i], addr);
	}
	RUN_UNTIL(&m.loop, count_seekers() == N_HOSTS);
	ck_assert_uint_eq(count_subscribed(), 0);
	inner_manager_lead(true);
	RUN_UNTIL(&m.loop, count_subscribed() == N_HOSTS);
	ck_assert_uint_eq(conn_listener_turns(m.server->listener).n_handshakes, n_before + N_HOSTS);
	for (int i = 0; i < N_HOSTS; i++) {
		ck_assert_uint_eq(hosts[i].n_ups, 1);
		test_node_end(&hosts[i]);
	}
	inner_manager_end(&m);
}
END_TEST

static void begin_crowd(void)
{
	struct sockaddr_in where;
	size_t n;
	struct credentials *credentials = test_credentials("agent/host9");
	struct tls_session *client = tls_session_create(credentials, false);
	ck_assert_int_eq(uv_ip4_addr("127.0.0.1", atoi(strchr(m.cluster.managers[0].api, ':') + 1), &where), 0);
	ck_assert_int_eq(tls_session_receive(client, NULL, 0, NULL), 0);
	uint8_t *hello = tls_session_take_output(client, &n);
	for (int i = 0; i < N_SILENT; i++) {
		silent[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
		ck_assert_int_eq(connect(silent[i], (struct sockaddr *)&where, sizeof where), 0);
		ck_assert_int_eq(send(silent[i], hello, n, MSG_NOSIGNAL), (ssize_t)n);
	}
	memory_free(hello);
	tls_session_destroy(client);
	credentials_unref(credentials);
	RUN_UNTIL(&m.loop, conn_listener_turns(m.server->listener).longest_ms >= 100);
}

START_TEST(a_host_that_may_be_among_those_that_wait_is_not_taken_for_gone)
{
	struct test_node host;
	inner_manager_begin(&m);
	inner_manager_commit(&m, "host host1 10.0.0.21 ; host host2 10.0.0.22");
	inner_manager_lead(false);
	inner_manager_lead(true); // which expects both hosts
	test_node_begin(&host, &m.loop, &m.cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&m.loop, host.n_ups == 1);
	begin_crowd();
	inner_manager_settle(&m);
	inner_manager_pass_ms(20000);
	m.server->has_updates = true;
	inner_manager_settle(&m);
	ck_assert_uint_eq(m.server->machine.state.store.gone_hosts.n, 0);
	for (int i = 0; i < N_SILENT; i++)
		close(silent[i]);
	RUN_UNTIL(&m.loop, conn_listener_turns(m.server->listener).n_waiting == 0);
	inner_manager_pass_ms(1000);
	RUN_UNTIL(&m.loop, m.server->machine.state.store.gone_hosts.n == 1);
	test_node_end(&host);
	inner_manager_end(&m);
}
END_TEST

SUITE_MAIN("crowd", who_subscribes_while_nobody_leads_shakes_hands_once,
           a_host_that_may_be_among_those_that_wait_is_not_taken_for_gone)
