#include "manager/clients/kubernetes/identity/inquiry.h"

static void try_next(struct kube_inquiry *q, const char *leader);

void kube_inquiry_cancel(struct kube_inquiry *q)
{
	if (q->conn == nullptr)
		return;
	conn_set_user(q->conn, nullptr);
	conn_close(q->conn);
	q->conn = nullptr;
}

// Stores the failure, unless an earlier manager has refused the request. A refusal says more than the silence of
// another manager.
static void note_failure(struct kube_inquiry *q, const struct error *why)
{
	if (q->failure.code != ERR_DENIED && q->failure.code != ERR_NOT_FOUND)
		error_set(&q->failure, why->code != 0 ? why->code : ERR_UNAVAILABLE, "manager %s: %s", q->target, why->text);
}

static void on_open(struct conn *conn, void *user)
{
	const struct kube_inquiry *q = user;
	if (q == nullptr)
		return;
	const struct message m = { .type = MESSAGE_JOIN_REQUEST,
		                       .request_id = 1,
		                       .issuer_generation = issuer_list_generation(credentials_issuers(q->credentials)),
		                       .join_request = q->request };
	(void)conn_send(conn, &m);
}

static void on_message(struct conn *conn, struct message *m, void *user)
{
	struct kube_inquiry *q = user;
	static const struct error leaderless = { .code = ERR_UNAVAILABLE, .text = "it does not lead" };
	if (q == nullptr || (m->type != MESSAGE_JOIN_REPLY && m->type != MESSAGE_ERROR && m->type != MESSAGE_REDIRECT))
		return;
	kube_inquiry_cancel(q);
	if (m->type == MESSAGE_JOIN_REPLY) {
		q->on_end(&m->join_reply, nullptr, q->user);
	} else if (m->type == MESSAGE_ERROR && m->request_id != 0) {
		q->on_end(nullptr, &m->error, q->user);
	} else {
		note_failure(q, m->type == MESSAGE_ERROR ? &m->error : &leaderless);
		try_next(q, m->type == MESSAGE_REDIRECT && !q->is_redirected ? m->leader : "");
	}
}

static void on_close(struct conn *conn, const struct error *reason, void *user)
{
	struct kube_inquiry *q = user;
	if (q == nullptr)
		return;
	q->conn = nullptr;
	note_failure(q, reason);
	try_next(q, "");
}

static void try_next(struct kube_inquiry *q, const char *leader)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	const struct conn_config config = {
		.address = q->target, .credentials = q->credentials, .handler = &handler, .user = q
	};
	struct error err = {};
	struct ip_addr addr;
	uint16_t port;
	q->is_redirected = ip_endpoint_parse(leader, &addr, &port, nullptr) == 0; // a path would mean a socket without TLS
	for (; q->is_redirected || q->n_tried < q->managers.n; q->is_redirected = false) {
		text_copy(q->target, sizeof q->target, q->is_redirected ? leader : q->managers.items[q->n_tried++]);
		if (conn_connect(q->loop, &config, &q->conn, &err) == 0)
			return;
		note_failure(q, &err);
	}
	err = q->failure; // the callback may begin another inquiry
	q->on_end(nullptr, &err, q->user);
}

void kube_inquiry_begin(struct kube_inquiry *q)
{
	try_next(q, "");
}
