// "How are the nodes?": asks a batch of them, waits for a second at most, and answers with what has come. A client that pages asks for the
// next batch itself. Others get one batch after the other, as fast as they read.
#include "manager/io/queries/nodes_query.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/io/os/log.h"
#include "common/io/rpc/status_report.h"
#include "manager/core/distribution/visibility.h"
#include "manager/core/health/traffic_evaluator.h"
#include "manager/core/usage/usage_reports.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/roster.h"
#include "manager/io/peers/shares.h"
#include "manager/io/services/standby_links.h"
#include "manager/io/queries/nodes_batch.h"
#include "manager/io/snat_stats.h"

#define UNREAD_BYTES_MAX (4u << 20) // with more, the next batch waits
#define UNREAD_PAUSE_MS 20
#define UNREAD_PAUSES_MAX 500 // in a row; then the client is cut off, since it holds a slot

struct nodes_query {
	struct server *server;
	struct nodes_query *next;
	struct peer *asker; // NULL: gone
	struct account *account; // in which it has a slot
	uint64_t request_id;
	uint64_t first_status_id; // the i-th node was asked with first_status_id + i
	uv_timer_t timer;
	uint32_t n_pauses;
	uint32_t n_unanswered; // of those that were asked
	bool is_done;
	struct nodes_request request;
	struct nodes_batch batch;
	bool *is_awaited; // the answer of the i-th
};

struct nodes_queries {
	struct nodes_query *first;
	uint32_t n;
	uint64_t n_asked;
	uint64_t n_reports;
};

static void drop_batch(struct nodes_query *q)
{
	nodes_batch_fini(&q->batch);
	memory_free(q->is_awaited);
	q->is_awaited = NULL;
	q->n_unanswered = 0;
}

static void on_timer_closed(uv_handle_t *handle)
{
	struct nodes_query *q = handle->data;
	struct server *s = q->server;
	drop_batch(q);
	memory_free(q->request.only);
	memory_free(q->request.traffic.vips);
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

#define PART_MAX_BYTES (MESSAGE_MAX_BYTES - 1024)

static size_t status_max_bytes(const struct node_status *s)
{
	return sizeof *s + s->n_counters * (sizeof(struct counter) + 16) + s->n_dips * (sizeof(struct dip_status) + 16) +
	       (s->n_unused + s->announce.n_held + s->announce.n_unheard) * (sizeof(struct ip_addr) + 4) +
	       (s->announce.n_uplink_addrs + s->announce.n_other_addrs) * (sizeof(struct ip_addr) + 4) +
	       s->announce.n_undelivered * (sizeof(struct ip_addr) + 4) +
	       s->announce.n_unreached * (sizeof(struct unreached_vip) + 32) +
	       s->announce.n_aggregates * (sizeof(struct aggregate) + 16) +
	       s->announce.n_roles * (sizeof(struct vip_role) + 16) + s->announce.n_moves * (sizeof(struct vip_move) + 32) +
	       s->announce.n_bound_services * (sizeof(struct listener) + 12) +
	       s->announce.n_interfaces * (sizeof(struct mux_interface) + 16) +
	       (s->announce.n_unannounced + s->announce.n_impaired) * (sizeof(struct vip_run) + 24) +
	       s->n_talkers * sizeof(struct vip_load) + s->n_paths * (sizeof(struct host_path) + 16) +
	       s->n_troubles * (sizeof(struct trouble) + 16) + s->n_sessions * (sizeof(struct bgp_session) + 16) +
	       s->n_groups * (sizeof(struct group_refusals) + 16) + s->n_gateways * (sizeof(struct gateway_status) + 16) +
	       s->n_uplinks * (sizeof(struct uplink_status) + 48) + s->live.n * (sizeof(struct live_row) + 32) +
	       s->n_refused * (sizeof(struct refusal) + 32) + s->traffic.n_rows * 2 * sizeof(struct traffic_row) +
	       s->traffic.n_usage * (sizeof(struct usage_row) + 64);
}

static void filter(struct nodes_query *q)
{
	const struct sight sight = peer_sight(q->asker);
	uint32_t n = 0;
	for (uint32_t i = 0; i < q->batch.n; i++) {
		struct node_status *item = &q->batch.items[i];
		if (nodes_batch_has_state(&sight, &q->request, item->role, item->name, item) &&
		    reply_filters_status(&sight, item))
			memmove(&q->batch.items[n++], item, sizeof *item);
		else
			node_status_fini(item);
	}
	q->batch.n = n;
}

static int answer(struct nodes_query *q, bool is_end)
{
	filter(q);
	uint32_t first = 0;
	int code = 0;
	do {
		size_t n_bytes = 0;
		uint32_t n = 0;
		while (first + n < q->batch.n &&
		       (n == 0 || n_bytes + status_max_bytes(&q->batch.items[first + n]) <= PART_MAX_BYTES))
			n_bytes += status_max_bytes(&q->batch.items[first + n++]);
		struct message m = { .type = MESSAGE_NODES_REPLY, .request_id = q->request_id };
		m.nodes.n = n;
		m.nodes.items = n > 0 ? q->batch.items + first : NULL;
		m.nodes.more = first + n < q->batch.n || !is_end;
		if (!m.nodes.more && !q->batch.is_last)
			m.nodes.next = q->batch.next;
		code = server_send(q->asker, &m);
		first += n;
	} while (code == 0 && first < q->batch.n);
	if (code != 0)
		log_warn("nodes-reply", "peer=%s error=%s", conn_peer(q->asker->conn), error_code_name((enum error_code)code));
	return code;
}

static void on_next(uv_timer_t *timer);

static void finish_batch(struct nodes_query *q)
{
	const bool is_end = q->batch.is_last || (q->request.is_paged && q->batch.n > 0);
	if (q->asker == NULL || ((is_end || q->batch.n > 0) && answer(q, is_end) != 0) || is_end) {
		end_query(q);
		return;
	}
	drop_batch(q);
	uv_timer_start(&q->timer, on_next, 1, 0);
}

static void on_deadline(uv_timer_t *timer)
{
	finish_batch(timer->data);
}

// The node's subscription, or its status link while this manager does not lead. NULL: it is not connected.
static struct peer *find_peer(const struct server *s, const struct node_status *item)
{
	if (!server_is_serving(s))
		return standby_links_lookup_status(s, item->role, item->name);
	const struct node *node = roster_lookup(s->roster, item->role, item->name);
	return node != NULL ? node->peer : NULL;
}

static void ask_nodes(struct nodes_query *q)
{
	struct server *s = q->server;
	q->first_status_id = s->next_request_id;
	s->next_request_id += q->batch.n;
	for (uint32_t i = 0; i < q->batch.n; i++) {
		const struct node_status *item = &q->batch.items[i];
		struct peer *node = item->is_report ? NULL : find_peer(s, item);
		if (node == NULL)
			continue;
		struct message m = { .type = MESSAGE_STATUS_REQUEST,
			                 .request_id = q->first_status_id + i,
			                 .detail = q->request.detail,
			                 .arrivals_of = q->request.arrivals_of,
			                 .traffic = q->request.traffic,
			                 .vip_page = q->request.vip_page };
		(void)text_copy(m.interface, sizeof m.interface, q->request.interface);
		q->is_awaited[i] = server_send(node, &m) == 0;
		q->n_unanswered += q->is_awaited[i];
	}
	if (q->asker->who.role != IDENTITY_GATEWAY) // it samples for itself
		s->queries->n_asked += q->n_unanswered;
}

static void begin_batch(struct nodes_query *q)
{
	const struct sight sight = peer_sight(q->asker);
	if (nodes_batch_init(&q->batch, q->server, &sight, &q->request) == 0)
		q->is_awaited = memory_array(q->batch.n, sizeof *q->is_awaited);
	if (q->is_awaited == NULL) {
		server_send_error(q->asker, q->request_id, &(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
		end_query(q);
		return;
	}
	ask_nodes(q);
	if (q->n_unanswered == 0)
		finish_batch(q);
	else
		uv_timer_start(&q->timer, on_deadline, SERVER_STATUS_MS, 0);
}

static void on_next(uv_timer_t *timer)
{
	struct nodes_query *q = timer->data;
	struct peer *p = q->asker;
	if (p == NULL || p->state == PEER_CLOSING) {
		end_query(q);
	} else if (conn_queued_bytes(p->conn) <= UNREAD_BYTES_MAX) {
		const struct mono_time began = server_now();
		q->n_pauses = 0;
		begin_batch(q);
		account_charge_work(p->account, began);
	} else if (++q->n_pauses <= UNREAD_PAUSES_MAX) {
		uv_timer_start(timer, on_next, UNREAD_PAUSE_MS, 0);
	} else {
		end_query(q);
		server_close_peer(p, NULL);
	}
}

static struct nodes_query *create_query(struct peer *p, struct message *m)
{
	struct server *s = p->server;
	const struct sight sight = peer_sight(p);
	struct nodes_query *q = nodes_batch_prepare(&sight, &m->nodes_request) == 0 ? memory_array(1, sizeof *q) : NULL;
	if (q == NULL)
		return NULL;
	q->server = s;
	q->asker = p;
	q->account = account_take(p->account, SLOT_STATUS);
	q->request_id = m->request_id;
	q->request = m->nodes_request;
	m->nodes_request = (struct nodes_request){ 0 };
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
	return error_because(
		err, REASON_BUSY,
		"%u requests of all muxes' or hosts' states are being answered, %u of them of this connection: that is "
		"the limit; try again",
		p->server->queries->n, n_own);
}

void nodes_query_begin(struct peer *p, struct message *request)
{
	struct server *s = p->server;
	struct error err = { 0 };
	int code = check_room(p, &err);
	struct nodes_query *q = code == 0 ? create_query(p, request) : NULL;
	if (code == 0 && q == NULL)
		code = error_set(&err, ERR_NO_MEMORY, "out of memory");
	if (code != 0) {
		s->refused.statuses += code == ERR_LIMIT;
		server_send_error(p, request->request_id, &err);
		return;
	}
	begin_batch(q);
}

static struct nodes_query *find_query(const struct server *s, uint64_t status_id)
{
	struct nodes_query *q = s->queries->first;
	while (q != NULL && (status_id < q->first_status_id || status_id - q->first_status_id >= q->batch.n))
		q = q->next;
	return q;
}

void nodes_query_on_status(struct peer *p, uint64_t request_id, struct node_status *status)
{
	struct nodes_query *q = find_query(p->server, request_id);
	p->server->queries->n_reports += status->is_report;
	if (q == NULL)
		return; // too late
	uint32_t i = (uint32_t)(request_id - q->first_status_id);
	struct node_status *item = &q->batch.items[i];
	if (!q->is_awaited[i] || find_peer(p->server, item) != p)
		return;
	q->is_awaited[i] = false;
	node_status_trim(status, q->request.detail);
	status->failures.n = 0;
	if (item->role != ROLE_AGENT)
		status->traffic.n_rows = status->traffic.n_usage = 0;
	usage_reports_correct(&server_readable_state(p->server)->store, item->name, server_clock_ms(),
	                      status->traffic.usage, status->traffic.n_usage);
	traffic_judge_filter_rows(&server_readable_state(p->server)->store, item->name, &status->traffic);
	nodes_batch_take(item, p->node, status);
	if (--q->n_unanswered == 0)
		finish_batch(q);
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

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "nodes_asked", s->queries->n_asked);
	snat_stats_put(counters, n, "status_reports", s->queries->n_reports);
}

const struct service nodes_query_hooks = {
	SERVICE_STATE(queries), .end = end_all, .fill = fill, .forget_peer = forget_peer, .stop = end_all,
};
