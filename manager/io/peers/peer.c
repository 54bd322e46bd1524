#include "manager/io/peers/peer.h"

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/tls/trusted_time.h"
#include "manager/core/clock/clock_record.h"
#include "manager/io/lineage_service.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/pending_subscribers.h"
#include "manager/io/peers/shares.h"
#include "manager/io/peers/subscriptions.h"
#include "manager/io/peers/unreadable.h"

void waiting_peers_push(struct waiting_peers *list, struct peer *p)
{
	p->previous_waiting = list->last;
	if (list->last != nullptr)
		list->last->next_waiting = p;
	else
		list->first = p;
	list->last = p;
	list->n++;
}

void waiting_peers_remove(struct waiting_peers *list, struct peer *p)
{
	if (p->previous_waiting != nullptr)
		p->previous_waiting->next_waiting = p->next_waiting;
	else
		list->first = p->next_waiting;
	if (p->next_waiting != nullptr)
		p->next_waiting->previous_waiting = p->previous_waiting;
	else
		list->last = p->previous_waiting;
	p->previous_waiting = p->next_waiting = nullptr;
	list->n--;
}

static bool has_networks(const struct server *s)
{
	return server_readable_state(s)->store.settings.n_network_prefixes > 0;
}

static bool has_past_dates(const struct message *m)
{
	return m->type == MESSAGE_LEASES_REPLY || m->type == MESSAGE_EVENTS_REPLY || m->type == MESSAGE_VERSIONS_REPLY;
}

static void fill_header(const struct peer *p, struct message *m)
{
	struct server *s = p->server;
	if (has_past_dates(m))
		m->uncertain_times = clock_record_get_uncertain(&s->machine.clock, trusted_time_us() / 1000);
	m->term = replica_term(s->replica);
	m->state_version = server_readable_state(s)->store.version;
	m->schema = server_readable_state(s)->store.schema;
	m->has_networks = has_networks(s);
	m->copy_of = p->reads_copy ? s->config.id : 0;
	m->wants_status_links = p->state == PEER_SUBSCRIBED && copy_reads_are_affordable(&s->machine.state.store);
	if (p->state == PEER_SUBSCRIBED && m->type == MESSAGE_UPDATE) {
		m->standby = true;
		m->history = lineage_service_history(s);
		m->ping_ms = p->named_ping_ms;
	}
	m->fencing_token.term = p->fencing_token.term;
}

int server_send(struct peer *p, struct message *m)
{
	fill_header(p, m);
	return conn_send(p->conn, m);
}

int server_send_encoded(struct peer *p, const uint8_t *body, size_t n_body)
{
	struct message header = { .type = MESSAGE_UPDATE };
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	size_t n;
	fill_header(p, &header);
	TRY(message_encode_with_body(&header, body, n_body, &bytes, &n));
	return conn_send_bytes(p->conn, bytes, n);
}

void server_send_redirect(struct peer *p, uint64_t request_id)
{
	struct message m = { .type = MESSAGE_REDIRECT, .request_id = request_id };
	text_copy(m.leader, sizeof m.leader, server_leader_api(p->server));
	(void)conn_send(p->conn, &m);
}

void server_send_error(struct peer *p, uint64_t request_id, const struct error *err)
{
	struct message m = { .type = MESSAGE_ERROR, .request_id = request_id, .error = *err };
	m.has_networks = has_networks(p->server);
	(void)conn_send(p->conn, &m);
}

void server_close_peer(struct peer *p, const struct error *why)
{
	if (p->state == PEER_CLOSING)
		return;
	if (why != nullptr)
		server_send_error(p, 0, why);
	pending_subscribers_forget_peer(p);
	subscriptions_forget_peer(p, why != nullptr ? why->text : "the leader closed its connection");
	p->state = PEER_CLOSING;
	conn_close(p->conn);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct peer *p = user;
	if (p != nullptr && p->state == PEER_OPEN && p->standby.has_registered && m->type == MESSAGE_SUBSCRIBE)
		SERVICES_CALL(reuse_peer, p);
	if (p != nullptr && p->state != PEER_CLOSING && p->guard->admit(p, m))
		shares_on_message(p, m);
}

static bool is_reader(const struct conn *c)
{
	enum identity_role role = conn_certificate(c)->identity.role;
	return role != IDENTITY_MUX && role != IDENTITY_AGENT && role != IDENTITY_GATEWAY;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct peer *p = user;
	if (p == nullptr) // there was no memory to serve it
		return;
	struct server *s = p->server;
	if (p->state == PEER_SUBSCRIBED)
		log_info("unsubscribed", "name=%s peer=%s reason=\"%s\"", p->subscribe.node.name, conn_peer(c), reason->text);
	if (reason->code == ERR_MALFORMED)
		unreadable_note(s, UNREADABLE_MESSAGE, p->author, reason->text);
	if (p->node != nullptr && reason->code == ERR_TIMEOUT)
		p->node->silent_ms = conn_silent_ms(c);
	pending_subscribers_forget_peer(p);
	subscriptions_forget_peer(p, reason->text);
	SERVICES_CALL(forget_peer, p);
	SERVICES_CALL(release_peer, p);
	if (p->previous != nullptr)
		p->previous->next = p->next;
	else
		s->peers = p->next;
	if (p->next != nullptr)
		p->next->previous = p->previous;
	s->n_readers -= is_reader(c);
	memory_free(p->node);
	memory_free(p);
	server_release(s);
}

static void refuse_reader(struct conn *c)
{
	struct error err = {};
	error_because(&err, REASON_BUSY,
	              "%u connections of operators and viewers are open, which is the limit; try again later",
	              SERVER_READERS_MAX);
	(void)conn_send_error(c, 0, &err);
	conn_close(c);
}

void peer_on_accept(struct conn *c, void *user)
{
	struct server *s = user;
	if (is_reader(c) && s->n_readers >= SERVER_READERS_MAX) {
		s->refused.readers++;
		refuse_reader(c);
		return;
	}
	struct peer *p = memory_array(1, sizeof *p);
	if (p == nullptr) {
		conn_close(c);
		return;
	}
	s->n_readers += is_reader(c);
	p->server = s;
	p->conn = c;
	token_bucket_init(&p->reports, SERVER_REPORTS_PER_S, SERVER_REPORTS_BURST, server_now());
	p->next = s->peers;
	if (p->next != nullptr)
		p->next->previous = p;
	s->peers = p;
	s->n_open++;
	p->certificate = *conn_certificate(c);
	p->who = p->certificate.identity;
	identity_format(&p->certificate.identity, p->author);
	conn_set_user(c, p);
	SERVICES_CALL(accept_peer, p);
}

static uint64_t take_bookmark(struct conn *c, void *user)
{
	struct peer *p = user;
	return p != nullptr && p->state == PEER_SUBSCRIBED ? agent_queue_take_bookmark(p->node) : 0;
}

static uint32_t ping_pause_ms(struct conn *c, void *user)
{
	const struct peer *p = user;
	return p != nullptr && p->state == PEER_SUBSCRIBED ? subscriptions_ping_pause_ms(p) : 0;
}

static void on_drained(struct conn *c, void *user)
{
	const struct peer *p = user;
	if (p != nullptr && p->state == PEER_SUBSCRIBED && p->node->role == ROLE_MUX)
		SERVICES_CALL(mux_drained, p->node);
}

const struct conn_handler peer_handler = { .take_bookmark = take_bookmark,
	                                       .ping_pause_ms = ping_pause_ms,
	                                       .on_message = on_message,
	                                       .on_drained = on_drained,
	                                       .on_close = on_close };
