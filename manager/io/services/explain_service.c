// Passes a query about the fate of a packet on to the mux or agent that it names, and passes the answer back.
#include "manager/io/services/explain_service.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/scope.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/roster.h"
#include "manager/io/peers/shares.h"

struct pending_query {
	struct server *server;
	struct pending_query *next;
	struct peer *asker; // NULL: gone
	struct node *asked; // likewise
	uint64_t request_id; // of the requester
	uint64_t asked_id; // with which it was passed on
	struct account *account; // in which it has a slot
	struct explain_query query;
	uv_timer_t timer;
};

struct explain_service {
	struct pending_query *first;
	uint32_t n;
};

static void on_closed(uv_handle_t *handle)
{
	struct pending_query *q = handle->data;
	struct server *s = q->server;
	memory_free(q);
	server_release(s);
}

static void end_query(struct pending_query *q)
{
	struct pending_query **at = &q->server->explains->first;
	while (*at != q)
		at = &(*at)->next;
	*at = q->next;
	q->server->explains->n--;
	account_release(q->account, SLOT_STATUS);
	uv_close((uv_handle_t *)&q->timer, on_closed);
}

static void refuse_query(struct pending_query *q, enum error_code code, const char *text)
{
	struct error err = {};
	error_set(&err, code, "%s", text);
	if (q->asker != nullptr)
		server_send_error(q->asker, q->request_id, &err);
	end_query(q);
}

static void on_deadline(uv_timer_t *timer)
{
	refuse_query(timer->data, ERR_TIMEOUT, "the mux or agent that was asked did not answer in time");
}

// Returns the node that the query names, or any node of its role if it names none. Returns NULL and sets `err` if there
// is no such node.
static struct node *find_node(struct server *s, const struct explain_query *query, struct error *err)
{
	const enum node_role role = (enum node_role)query->role;
	const char *kind = role == ROLE_MUX ? "mux" : "host";
	struct node *found = nullptr;
	for (uint32_t i = 0; i < s->roster->n && found == nullptr; i++) {
		struct node *node = s->roster->items[i];
		const bool is_meant = query->name[0] == '\0' || strcmp(query->name, node->name) == 0;
		if (node->role == role && is_meant)
			found = node;
	}
	if (found == nullptr && query->name[0] == '\0')
		error_set(err, ERR_UNAVAILABLE, "no %s is connected", kind);
	else if (found == nullptr)
		error_set(err, ERR_UNAVAILABLE, "%s %s is not connected", kind, query->name);
	return found;
}

static struct pending_query *create_query(struct peer *asker, uint64_t request_id, struct node *asked)
{
	struct server *s = asker->server;
	struct pending_query *q = memory_array(1, sizeof *q);
	if (q == nullptr)
		return nullptr;
	*q = (struct pending_query){ .server = s,
		                         .next = s->explains->first,
		                         .asker = asker,
		                         .asked = asked,
		                         .account = account_take(asker->account, SLOT_STATUS),
		                         .request_id = request_id,
		                         .asked_id = s->next_request_id++ };
	s->explains->first = q;
	s->explains->n++;
	s->n_open++;
	uv_timer_init(s->loop, &q->timer);
	q->timer.data = q;
	uv_timer_start(&q->timer, on_deadline, SERVER_STATUS_MS, 0);
	return q;
}

// A mux ignores `is_from_vm` and `inner`, so these fields must not admit a tenant's query to a mux.
static int admit_query(const struct peer *p, struct explain_query *query, struct error *err)
{
	const struct sight sight = peer_sight(p);
	const bool is_for_host = query->is_from_vm || query->inner.n_packet > 0 || explain_is_for_receiver(&sight, query);
	if (!sight_is_whole(&sight) && query->role != (is_for_host ? ROLE_AGENT : ROLE_MUX))
		return error_set(err, ERR_DENIED, "explain: a tenant's trace begins at a mux, or at the host of its VM");
	return explain_visibility_admit(&sight, &p->trail, query, err);
}

static int forward_query(struct peer *p, uint64_t request_id, const struct explain_query *query, struct error *err)
{
	struct explain_query admitted = *query;
	if (p->server->explains->n >= SERVER_QUERIES_MAX)
		return error_because(err, REASON_BUSY, "%u questions about packets are waiting, which is the limit; try again",
		                     p->server->explains->n);
	TRY(admit_query(p, &admitted, err));
	struct node *asked = find_node(p->server, query, err);
	if (asked == nullptr)
		return err->code;
	struct pending_query *q = create_query(p, request_id, asked);
	if (q == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	struct message m = { .type = MESSAGE_EXPLAIN_REQUEST, .request_id = q->asked_id, .explain = admitted };
	q->query = admitted;
	if (node_send(asked, &m) != 0)
		refuse_query(q, ERR_UNAVAILABLE, "the mux or agent cannot be asked");
	return 0;
}

void explain_service_on_request(struct peer *p, uint64_t request_id, const struct explain_query *query)
{
	struct error err = {};
	if (forward_query(p, request_id, query, &err) != 0)
		server_send_error(p, request_id, &err);
}

void explain_service_on_reply(struct node *node, const struct message *reply)
{
	struct pending_query *q = node->server->explains->first;
	while (q != nullptr && (q->asked_id != reply->request_id || q->asked != node))
		q = q->next;
	if (q == nullptr)
		return; // too late
	if (reply->type == MESSAGE_ERROR) {
		refuse_query(q, reply->error.code, reply->error.text);
		return;
	}
	struct message m = { .type = MESSAGE_EXPLAIN_REPLY, .request_id = q->request_id, .explained = reply->explained };
	if (q->asker != nullptr) {
		const struct sight sight = peer_sight(q->asker);
		explain_visibility_filter(&sight, &q->query, &m.explained, &q->asker->trail);
		(void)server_send(q->asker, &m);
	}
	end_query(q);
}

static void forget_peer(struct peer *p)
{
	for (struct pending_query *q = p->server->explains->first, *next; q != nullptr; q = next) {
		next = q->next;
		if (q->asker == p)
			q->asker = nullptr;
		if (q->asked == p->node)
			refuse_query(q, ERR_UNAVAILABLE, "the mux or agent that was asked has lost its connection");
	}
}

static void end_all(struct server *s)
{
	while (s->explains->first != nullptr) {
		if (s->explains->first->asker != nullptr)
			server_send_redirect(s->explains->first->asker, s->explains->first->request_id);
		end_query(s->explains->first);
	}
}

uint32_t explain_service_n_waiting(const struct server *s)
{
	return s->explains->n;
}

const struct service explain_service_hooks = {
	SERVICE_STATE(explains),
	.end = end_all,
	.forget_peer = forget_peer,
	.stop = end_all,
};
