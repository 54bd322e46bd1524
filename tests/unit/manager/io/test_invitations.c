// In which order and at which pace a new leader invites the nodes that stand by. The nodes here never subscribe.
#include "tests/support/suite.h"

#include "common/model/schema.h"
#include "manager/io/lineage_service.h"
#include "manager/io/peers/peer.h"
#include "manager/io/services/standby_links.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/inner_manager.h"

enum { N_NODES = STANDBY_WINDOW + 20 };

static struct inner_manager m;
static struct standing_node {
	struct conn *conn;
	struct message registration;
	bool is_invited;
	bool is_asked_to_renew;
	bool has_state;
	uint64_t history; // of its invitation
	struct error refusal;
} nodes[N_NODES];
static uint32_t n_nodes, n_answered, n_invited;

static void on_open(struct conn *c, void *user)
{
	conn_set_liveness(c, CONN_STANDBY_PING_MS, CONN_STANDBY_DEAD_MS);
	ck_assert_int_eq(conn_send(c, &((struct standing_node *)user)->registration), 0);
}

static void on_message(struct conn *c, struct message *message, void *user)
{
	struct standing_node *n = user;
	n->is_invited |= message->type == MESSAGE_INVITATION;
	n_invited += message->type == MESSAGE_INVITATION;
	if (message->type == MESSAGE_INVITATION)
		n->history = message->history;
	n_answered += message->type == MESSAGE_CLUSTER_REPLY;
	n->is_asked_to_renew |= message->type == MESSAGE_RENEW_ASK;
	n->has_state |= message->type == MESSAGE_UPDATE;
	if (message->type == MESSAGE_ERROR)
		n->refusal = message->error;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	((struct standing_node *)user)->conn = NULL;
}

static struct standing_node *stand_by(const char *identity, struct message registration)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	struct standing_node *n = &nodes[n_nodes++];
	struct credentials *credentials = test_credentials(identity);
	const struct conn_config config = {
		.address = m.cluster.managers[0].api, .credentials = credentials, .handler = &handler, .user = n
	};
	n->registration = registration;
	n->registration.type = MESSAGE_CLUSTER_REQUEST;
	n->registration.request_id = 1;
	ck_assert_int_eq(conn_connect(&m.loop, &config, &n->conn, &(struct error){ 0 }), 0);
	credentials_unref(credentials);
	RUN_UNTIL(&m.loop, n_answered == n_nodes);
	return n;
}

static void begin(void)
{
	n_nodes = n_answered = n_invited = 0;
	memset(nodes, 0, sizeof nodes);
	inner_manager_begin(&m);
	inner_manager_lead(false);
}

static void end(void)
{
	for (uint32_t i = 0; i < n_nodes; i++)
		if (nodes[i].conn != NULL)
			conn_close(nodes[i].conn);
	inner_manager_end(&m);
}

START_TEST(muxes_and_agents_that_need_ports_come_first_and_silent_nodes_do_not_block_the_rest)
{
	begin();
	while (n_nodes < N_NODES - 2) {
		char identity[IDENTITY_TEXT_BYTES];
		(void)text_format(identity, sizeof identity, "agent/host%u", n_nodes);
		(void)stand_by(identity, (struct message){ .standby = true });
	}
	const struct standing_node *urgent = stand_by("agent/busy", (struct message){ .standby = true, .is_urgent = true });
	const struct standing_node *mux = stand_by("mux/mux1", (struct message){ .standby = true });
	ck_assert_uint_eq(n_invited, 0);
	inner_manager_lead(true);
	RUN_UNTIL(&m.loop, n_invited >= STANDBY_WINDOW);
	inner_manager_settle(&m);
	ck_assert_uint_eq(n_invited, STANDBY_WINDOW);
	ck_assert(mux->is_invited && urgent->is_invited && nodes[0].is_invited);
	const uint64_t began_ms = uv_now(&m.loop);
	RUN_UNTIL(&m.loop, n_invited == N_NODES);
	ck_assert_uint_le(uv_now(&m.loop) - began_ms, 2 * STANDBY_ANSWER_MS);
	RUN_UNTIL(&m.loop, nodes[0].conn == NULL); // it has not subscribed
	end();
}
END_TEST

START_TEST(only_a_node_that_asks_for_it_is_invited)
{
	begin();
	const struct standing_node *reporter = stand_by("agent/host1", (struct message){ .accepts_copy = true });
	const struct standing_node *person = stand_by("operator/eve", (struct message){ .standby = true });
	const struct standing_node *asking = stand_by("agent/host2", (struct message){ .standby = true });
	inner_manager_lead(true);
	RUN_UNTIL(&m.loop, asking->is_invited);
	inner_manager_settle(&m);
	ck_assert(!reporter->is_invited && !person->is_invited);
	end();
}
END_TEST

START_TEST(a_recovery_gives_the_invitations_another_history)
{
	begin();
	inner_manager_lead(true);
	const struct standing_node *before = stand_by("agent/host1", (struct message){ .standby = true });
	RUN_UNTIL(&m.loop, before->is_invited);
	struct lineage recovered = *lineage_service_get(m.server);
	recovered.began_term = 1000;
	lineage_service_set(m.server, &recovered);
	const struct standing_node *after = stand_by("agent/host2", (struct message){ .standby = true });
	RUN_UNTIL(&m.loop, after->is_invited);
	ck_assert_uint_ne(before->history, after->history);
	end();
}
END_TEST

START_TEST(an_invited_node_cannot_subscribe_in_the_name_of_another)
{
	begin();
	const struct standing_node *n = stand_by("agent/host1", (struct message){ .standby = true });
	inner_manager_lead(true);
	RUN_UNTIL(&m.loop, n->is_invited);
	struct message subscribe = { .type = MESSAGE_SUBSCRIBE,
		                         .schema = SCHEMA_KNOWN,
		                         .subscribe = { .role = ROLE_MUX, .node.name = "mux1" } };
	ck_assert_int_eq(ip_addr_parse("10.0.0.31", &subscribe.subscribe.node.addr, NULL), 0);
	ck_assert_int_eq(conn_send(n->conn, &subscribe), 0);
	RUN_UNTIL(&m.loop, n->conn == NULL);
	ck_assert_int_eq(n->refusal.code, ERR_DENIED);
	end();
}
END_TEST

START_TEST(a_certificate_that_has_expired_on_a_standby_link_gets_no_state)
{
	begin();
	const struct standing_node *n = stand_by("agent/host1", (struct message){ .standby = true });
	m.server->peers->certificate.until_s = m.server->peers->certificate.from_s + 1;
	inner_manager_lead(true);
	RUN_UNTIL(&m.loop, n->is_invited);
	struct message subscribe = { .type = MESSAGE_SUBSCRIBE,
		                         .schema = SCHEMA_KNOWN,
		                         .subscribe = { .role = ROLE_AGENT, .node.name = "host1" } };
	ck_assert_int_eq(ip_addr_parse("10.0.0.21", &subscribe.subscribe.node.addr, NULL), 0);
	ck_assert_int_eq(conn_send(n->conn, &subscribe), 0);
	RUN_UNTIL(&m.loop, n->conn == NULL);
	ck_assert(n->is_asked_to_renew && !n->has_state);
	end();
}
END_TEST

SUITE_MAIN("invitations", a_recovery_gives_the_invitations_another_history,
           muxes_and_agents_that_need_ports_come_first_and_silent_nodes_do_not_block_the_rest,
           only_a_node_that_asks_for_it_is_invited, an_invited_node_cannot_subscribe_in_the_name_of_another,
           a_certificate_that_has_expired_on_a_standby_link_gets_no_state)
