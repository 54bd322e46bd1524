// "How are the nodes?": asks all that are subscribed at the same time, waits for a second, answers with what has come.
#include "manager/io/services/nodes_query.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/log.h"
#include "manager/core/distribution/sight.h"
#include "manager/io/nodes/node.h"
#include "manager/io/peer.h"
#include "manager/io/refusals.h"
#include "manager/io/services/health_service.h"
#include "manager/io/services/snat_service.h"
#include "manager/io/trust/reply_filters.h"
#include "manager/io/trust/shares.h"

struct nodes_query {
	struct server *server;
	struct nodes_query *next;
	struct peer *asker; // NULL: gone
	struct account *account; // in which it has a slot
	uint64_t request_id;
	uint64_t first_status_id; // the i-th node was asked with first_status_id + i
	uv_timer_t timer;
	uint32_t n;
	uint32_t n_unanswered; // of those that were asked
	bool is_done;
	struct node_status *items;
	bool *is_awaited; // the answer of the i-th
};

struct nodes_queries {
	struct nodes_query *first;
	uint32_t n;
};

static void on_timer_closed(uv_handle_t *handle)
{
	struct nodes_query *q = handle->data;
	struct server *s = q->server;
	for (uint32_t i = 0; i < q->n; i++)
		node_status_fini(&q->items[i]);
	memory_free(q->items);
	memory_free(q->is_awaited);
	memory_free(q);
	server_release(s);
}

static void unlink_query(struct nodes_query *q)
{
	struct nodes_query **at = &q->server->queries->first;
	while (*at != q)
		at = &(*at)->next;
	*at = q->next;
	q->server->queries->n--;
	account_release(q->account, SLOT_STATUS);
}

static void end_query(struct nodes_query *q)
{
	if (q->is_done)
		return;
	q->is_done = true;
	unlink_query(q);
	uv_close((uv_handle_t *)&q->timer, on_timer_closed);
}

// A node's counters are a few hundred bytes: about a thousand nodes go into one message.
#define PART_MAX_BYTES (MESSAGE_MAX_BYTES - 1024)

static size_t status_max_bytes(const struct node_status *s)
{
	return 256 + s->n_counters * (sizeof(struct counter) + 16) + s->n_dips * (sizeof(struct dip_status) + 16) +
	       s->n_talkers * sizeof(struct vip_load) + s->n_paths * (sizeof(struct host_path) + 16) +
	       s->n_troubles * (sizeof(struct trouble) + 16) + s->n_sessions * (sizeof(struct bgp_session) + 16) +
	       s->n_groups * (sizeof(struct group_refusals) + 16) + s->n_refused * (sizeof(struct refusal) + 32);
}

static void filter(struct nodes_query *q)
{
	const struct sight sight = peer_sight(q->asker);
	uint32_t n = 0;
	for (uint32_t i = 0; i < q->n; i++)
		if (reply_filters_status(&sight, &q->items[i]))
			memmove(&q->items[n++], &q->items[i], sizeof *q->items);
		else
			node_status_fini(&q->items[i]);
	q->n = n;
}

static void answer(struct nodes_query *q)
{
	filter(q);
	uint32_t first = 0;
	int code = 0;
	do {
		size_t n_bytes = 0;
		uint32_t n = 0;
		while (first + n < q->n && (n == 0 || n_bytes + status_max_bytes(&q->items[first + n]) <= PART_MAX_BYTES))
			n_bytes += status_max_bytes(&q->items[first + n++]);
		struct message m = { .type = MESSAGE_NODES_REPLY, .request_id = q->request_id };
		m.nodes.n = n;
		m.nodes.items = q->items + first;
		m.nodes.more = first + n < q->n;
		code = server_send(q->asker, &m);
		first += n;
	} while (code == 0 && first < q->n);
	if (code != 0)
		log_warn("nodes-reply", "peer=%s error=%s", conn_peer(q->asker->conn), error_code_name((enum error_code)code));
}

static void finish(struct nodes_query *q)
{
	if (q->asker != NULL)
		answer(q);
	end_query(q);
}

static void on_deadline(uv_timer_t *timer)
{
	finish(timer->data);
}

static uint32_t count_nodes(const struct store *store, enum node_role role)
{
	return (role != ROLE_AGENT ? store->muxes.n : 0) + (role != ROLE_MUX ? store->hosts.n : 0);
}

// Lists the nodes that are asked for; until they answer they count as unreachable, and a mux that is not connected as down.
static void list_nodes(struct nodes_query *q, const struct paged_array *nodes, enum node_role role, const char *name)
{
	for (uint32_t i = 0; i < nodes->n; i++) {
		const struct node_info *info = store_at(nodes, i);
		if (name[0] != '\0' && strcmp(info->name, name) != 0)
			continue;
		struct node_status *status = &q->items[q->n++];
		*status = (struct node_status){ .role = role };
		memcpy(status->name, info->name, sizeof status->name);
		const struct node *node = roster_lookup(&q->server->roster, role, info->name);
		(void)text_copy(status->state, sizeof status->state, node == NULL && role == ROLE_MUX ? "down" : "unreachable");
		if (node != NULL)
			status->version = node->acked_version;
		else
			refusals_add_to_status(q->server, info, status);
		if (role == ROLE_AGENT)
			status->reach = host_watch_sum_paths(&q->server->health->hosts, info->name);
	}
}

static void ask_nodes(struct nodes_query *q, const char *interface)
{
	for (uint32_t i = 0; i < q->n; i++) {
		struct node *node = roster_lookup(&q->server->roster, q->items[i].role, q->items[i].name);
		if (node == NULL)
			continue;
		struct message m = { .type = MESSAGE_STATUS_REQUEST, .request_id = q->first_status_id + i };
		(void)text_copy(m.interface, sizeof m.interface, interface);
		q->is_awaited[i] = node_send(node, &m) == 0;
		q->n_unanswered += q->is_awaited[i];
	}
}

static struct nodes_query *create_query(struct peer *p, uint64_t request_id, uint32_t n_max)
{
	struct server *s = p->server;
	struct nodes_query *q = memory_array(1, sizeof *q);
	if (q == NULL)
		return NULL;
	q->items = memory_array(n_max, sizeof *q->items);
	q->is_awaited = memory_array(n_max, sizeof *q->is_awaited);
	if (q->items == NULL || q->is_awaited == NULL) {
		memory_free(q->items);
		memory_free(q->is_awaited);
		memory_free(q);
		return NULL;
	}
	q->server = s;
	q->asker = p;
	q->account = account_take(p->account, SLOT_STATUS);
	q->request_id = request_id;
	q->first_status_id = s->next_request_id;
	s->next_request_id += n_max;
	uv_timer_init(s->loop, &q->timer);
	q->timer.data = q;
	q->next = s->queries->first;
	s->queries->first = q;
	s->queries->n++;
	s->n_open++;
	return q;
}

static int check_room(const struct peer *p, struct error *err)
{
	uint32_t n_own = 0;
	for (const struct nodes_query *q = p->server->queries->first; q != NULL; q = q->next)
		n_own += q->asker == p;
	if (p->server->queries->n < SERVER_QUERIES_MAX && n_own < SERVER_PEER_QUERIES_MAX)
		return 0;
	return error_set(
		err, ERR_LIMIT,
		"%u requests of all muxes' or hosts' states are being answered, %u of them of this connection: that is "
		"the limit; try again",
		p->server->queries->n, n_own);
}

void nodes_query_begin(struct peer *p, uint64_t request_id, enum node_role role, const char *name,
                       const char *interface)
{
	struct server *s = p->server;
	const struct store *store = &s->machine.state.store;
	struct error err = { 0 };
	int code = check_room(p, &err);
	struct nodes_query *q = code == 0 ? create_query(p, request_id, count_nodes(store, role)) : NULL;
	if (code == 0 && q == NULL)
		code = error_set(&err, ERR_NO_MEMORY, "memory is short");
	if (code != 0) {
		s->refused.statuses += code == ERR_LIMIT;
		server_send_error(p, request_id, &err);
		return;
	}
	if (role != ROLE_AGENT)
		list_nodes(q, &store->muxes, ROLE_MUX, name);
	if (role != ROLE_MUX)
		list_nodes(q, &store->hosts, ROLE_AGENT, name);
	ask_nodes(q, interface);
	if (q->n_unanswered == 0)
		finish(q);
	else
		uv_timer_start(&q->timer, on_deadline, SERVER_STATUS_MS, 0);
}

// The node says its own name and role; what counts is whom we asked. What it has acknowledged is in use, also where the
// version went on without changing anything for it.
static void take_status(struct node_status *item, struct node_status *status, uint64_t acked_version, bool is_fenced)
{
	struct node_status taken = *status;
	memset(status, 0, sizeof *status);
	memcpy(taken.name, item->name, sizeof taken.name);
	taken.role = item->role;
	taken.reach = item->reach;
	if (taken.version < acked_version)
		taken.version = acked_version;
	if (is_fenced)
		(void)text_copy(taken.state, sizeof taken.state, "fenced");
	node_status_fini(item);
	*item = taken;
}

static struct nodes_query *find_query(const struct server *s, uint64_t status_id)
{
	struct nodes_query *q = s->queries->first;
	while (q != NULL && (status_id < q->first_status_id || status_id - q->first_status_id >= q->n))
		q = q->next;
	return q;
}

void nodes_query_on_status(struct node *node, uint64_t request_id, struct node_status *status)
{
	struct nodes_query *q = find_query(node->server, request_id);
	if (q == NULL)
		return; // too late
	uint32_t i = (uint32_t)(request_id - q->first_status_id);
	struct node_status *item = &q->items[i];
	if (!q->is_awaited[i] || item->role != node->role || strcmp(item->name, node->name) != 0)
		return;
	q->is_awaited[i] = false;
	take_status(item, status, node->acked_version,
	            item->role == ROLE_MUX && snat_service_is_fenced(node->server, item->name));
	if (--q->n_unanswered == 0)
		finish(q);
}

static void forget_peer(struct peer *p)
{
	for (struct nodes_query *q = p->server->queries->first; q != NULL; q = q->next)
		if (q->asker == p)
			q->asker = NULL;
}

static void end_all(struct server *s)
{
	while (s->queries->first != NULL) {
		struct nodes_query *q = s->queries->first;
		if (q->asker != NULL)
			server_send_redirect(q->asker, q->request_id);
		end_query(q);
	}
}

uint32_t nodes_query_n_waiting(const struct server *s)
{
	return s->queries->n;
}

const struct service nodes_query_hooks = {
	SERVICE_STATE(queries),
	.end = end_all,
	.forget_peer = forget_peer,
	.stop = end_all,
};
