#include "manager/io/peers/requests.h"

#include "common/io/os/log.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/permissions.h"
#include "manager/io/peers/questions.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/refusals.h"
#include "manager/io/peers/pending_subscribers.h"

static void refuse_message(struct peer *p, const struct message *m, const struct error *err)
{
	if (m->type == MESSAGE_SUBSCRIBE)
		refusals_on_subscription(p, err);
	else
		audit_service_peer_refusal(p, message_type_name(m->type), err);
	server_send_error(p, m->request_id, err);
	if (m->request_id == 0) // a subscription, or a report in the name of another node
		server_close_peer(p, nullptr);
}

static void refuse_denied(struct peer *p, const struct message *m, const struct error *err)
{
	log_warn("denied", "peer=%s who=%s text=\"%s\"", conn_peer(p->conn), p->author, err->text);
	p->server->n_denied++;
	refuse_message(p, m, err);
}

static bool names_schema(const struct message *m)
{
	const struct message_rules *rules = message_rules_of(m->type);
	if (m->type == MESSAGE_SUBSCRIBE)
		return true;
	return m->request_id != 0 && rules->roles != TO_ALL && !rules->is_report && !rules->omits_schema;
}

// Returns ERR_VERSION if the message is a subscription or a request of a program that is too old.
static int check_not_too_old(const struct peer *p, const struct message *m, struct error *err)
{
	if (m->schema >= SCHEMA_OLDEST || !names_schema(m))
		return 0;
	char program[2 * NAME_BYTES];
	if (m->type != MESSAGE_SUBSCRIBE) {
		text_format(program, sizeof program, "the client of %s", p->author);
		return schema_refuse_old(err, program, "");
	}
	text_format(program, sizeof program, "%s \"%s\"", m->subscribe.role == ROLE_MUX ? "mux" : "host",
	            m->subscribe.node.name);
	return schema_refuse_old(err, program, m->subscribe.program_version);
}

static void refuse_old(struct peer *p, const struct message *m, const struct error *err)
{
	log_warn("too-old", "peer=%s who=%s text=\"%s\"", conn_peer(p->conn), p->author, err->text);
	refuse_message(p, m, err);
}

static void refuse_unexpected(struct peer *p, const struct message *m)
{
	struct error err = {};
	error_set(&err, ERR_INVALID, "a manager does not expect messages of kind %d", (int)m->type);
	server_send_error(p, m->request_id, &err);
	server_close_peer(p, nullptr);
}

// Returns false, and closes the connection, if the node exceeds its rate of reports and requests. They cost the leader
// time that belongs to all nodes. The node then reconnects, and begins with a full report.
static bool may_report(struct peer *p)
{
	struct error err = {};
	if (token_bucket_take(&p->reports, server_now()))
		return true;
	p->server->n_cut_off++;
	error_set(&err, ERR_LIMIT, "more than %u reports and requests a second, which is the limit of a connection",
	          SERVER_REPORTS_PER_S);
	server_close_peer(p, &err);
	return false;
}

bool server_answers_from_copy(const struct peer *p, const struct message *m)
{
	if (m->type == MESSAGE_ACCESS_REQUEST && m->access_request.step != ACCESS_SHOW)
		return false;
	if (m->type == MESSAGE_STATE_REQUEST && m->state_request.query.kind == 0) // the whole state, as a stream
		return false;
	return message_rules_of(m->type)->is_in_copy && copy_reads_cover(p->server, m);
}

void server_refer_to_leader(struct peer *p, const struct message *m)
{
	static const struct error no_leader = { .code = ERR_UNAVAILABLE, .text = "the managers have no leader" };
	if (m->type != MESSAGE_CLUSTER_REQUEST && copy_reads_cover(p->server, m))
		server_send_error(p, m->request_id, &no_leader);
	else
		server_send_redirect(p, m->request_id);
}

void server_take_message(struct peer *p, struct message *m)
{
	const struct message_rules *rules = message_rules_of(m->type);
	if (rules->is_report && !may_report(p))
		return;
	if (!p->guard->confirm(p, m))
		return;
	if (m->request_id != 0)
		p->reads_copy = server_answers_from_copy(p, m);
	const bool is_node = p->state == PEER_SUBSCRIBED;
	const bool is_from_other = rules->from != ROLE_NONE && (!is_node || p->node->role != rules->from);
	if (is_from_other || (rules->take == nullptr && rules->take_of_node == nullptr))
		refuse_unexpected(p, m);
	else if (rules->take != nullptr)
		rules->take(p, m);
	else if (is_node)
		rules->take_of_node(p->node, m);
}

static bool is_for_expired(const struct peer *p, const struct message *m)
{
	if (p->certificate.identity.role == IDENTITY_MANAGER)
		return m->type == MESSAGE_CLUSTER_REQUEST || m->type == MESSAGE_PING;
	return message_rules_of(m->type)->is_for_expired;
}

void server_route_message(struct peer *p, struct message *m)
{
	struct error err = {};
	const bool needs_leader = message_rules_of(m->type)->needs_leader && !server_answers_from_copy(p, m);
	if (p->has_expired && !is_for_expired(p, m))
		error_set(&err, ERR_DENIED, "the certificate of %s has expired", IDENTITY_TEXT(&p->certificate.identity));
	if (err.code != 0 || permissions_check(&p->who, m, &server_readable_state(p->server)->store, &err) != 0)
		refuse_denied(p, m, &err);
	else if (check_not_too_old(p, m, &err) != 0)
		refuse_old(p, m, &err);
	else if (m->type == MESSAGE_SUBSCRIBE && !server_is_serving(p->server))
		pending_subscribers_add(p, m);
	else if (needs_leader && !server_is_serving(p->server))
		server_refer_to_leader(p, m);
	else if (needs_leader ? !read_barriers_hold(p, m) : !questions_hold(p, m))
		server_take_message(p, m);
}
