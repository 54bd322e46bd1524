#include "manager/clients/kubernetes/site/links.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/clock.h"

// A connection ends one wake-up after DEAD_MS, so after 3 s of silence.
enum { ANSWER_MS = 2000, PING_MS = 1900, DEAD_MS = 1950, N_LINKS = 2 * REPLICAS_MAX };

// ---- one connection ----

static void close_link(struct site_link *link, const struct error *why)
{
	if (link->answer != nullptr)
		link->answer->err = *why;
	if (link->conn != nullptr) {
		conn_set_user(link->conn, nullptr);
		conn_close(link->conn);
	}
	*link = (struct site_link){};
}

static void send_request(struct conn *conn)
{
	(void)conn_send(conn, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST, .request_id = 1 }); // or it closes
}

static void on_open(struct conn *conn, void *user)
{
	struct site_link *link = user;
	if (link == nullptr)
		return;
	link->is_open = true;
	conn_set_liveness(conn, PING_MS, DEAD_MS);
	send_request(conn);
}

static void on_message(struct conn *conn, struct message *m, void *user)
{
	struct site_link *link = user;
	if (link == nullptr)
		return;
	if (m->type == MESSAGE_ERROR) {
		close_link(link, &m->error);
	} else if (m->request_id == 1 && link->answer != nullptr) {
		link->answer->has_answered = m->type == MESSAGE_CLUSTER_REPLY;
		if (link->answer->has_answered)
			link->answer->reply = m->cluster;
		link->answer = nullptr;
	}
}

static void on_close(struct conn *conn, const struct error *reason, void *user)
{
	struct site_link *link = user;
	if (link == nullptr)
		return;
	link->conn = nullptr;
	close_link(link, reason);
}

// ---- all connections ----

static struct site_link *find_link(struct site_links *l, const char *address)
{
	for (struct site_link *link = l->items; link < l->items + N_LINKS; link++)
		if (strcmp(link->address, address) == 0)
			return link;
	return nullptr;
}

static void begin_request(struct site_links *l, struct replica_view *m)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	struct site_link *link = find_link(l, m->info.api);
	if (link != nullptr) {
		link->answer = m;
		send_request(link->conn);
		return;
	}
	link = find_link(l, "");
	const struct conn_config config = {
		.address = m->info.api, .credentials = l->credentials, .handler = &handler, .user = link, .is_urgent = true
	};
	if (link == nullptr || conn_connect(l->loop, &config, &link->conn, &m->err) != 0)
		return;
	memcpy(link->address, m->info.api, sizeof link->address);
	link->answer = m;
}

static bool awaits_answer(const struct site_links *l)
{
	for (const struct site_link *link = l->items; link < l->items + N_LINKS; link++)
		if (link->answer != nullptr)
			return true;
	return false;
}

static uint32_t count_open(const struct site_links *l)
{
	uint32_t n = 0;
	for (const struct site_link *link = l->items; link < l->items + N_LINKS; link++)
		n += link->is_open;
	return n;
}

// A timer that fires at the start of an iteration would not keep the loop from blocking.
static void on_timer(uv_timer_t *timer)
{
	uv_stop(timer->loop);
}

static int ask_managers(struct replica_view *managers, uint32_t n, void *user)
{
	struct site_links *l = user;
	uv_update_time(l->loop);
	uv_timer_start(&l->timer, on_timer, ANSWER_MS, 0);
	for (uint32_t i = 0; i < n; i++)
		begin_request(l, &managers[i]);
	while (awaits_answer(l) && uv_is_active((uv_handle_t *)&l->timer))
		uv_run(l->loop, UV_RUN_ONCE);
	uv_timer_stop(&l->timer);
	for (struct site_link *link = l->items; link < l->items + N_LINKS; link++)
		if (link->answer != nullptr)
			close_link(link, &(struct error){ .code = ERR_TIMEOUT, .text = "no answer in time" });
	return 0;
}

void site_links_init(struct site_links *l, uv_loop_t *loop)
{
	*l = (struct site_links){ .loop = loop };
	uv_timer_init(loop, &l->timer);
}

void site_links_close(struct site_links *l)
{
	for (struct site_link *link = l->items; link < l->items + N_LINKS; link++)
		close_link(link, &(struct error){});
	uv_run(l->loop, UV_RUN_NOWAIT);
	client_destroy(l->client);
	credentials_unref(l->credentials);
	l->client = nullptr;
	l->credentials = nullptr;
}

int site_links_ask(struct site_links *l, const char *tls_dir, struct cluster_view *view, struct error *err)
{
	if (l->credentials != nullptr && strcmp(l->tls_dir, tls_dir) != 0)
		site_links_close(l);
	l->tls_dir = tls_dir;
	if (l->credentials == nullptr)
		TRY(credentials_load(tls_dir, &l->credentials, err));
	return cluster_view_complete(view, ask_managers, l, err);
}

int site_links_follow(struct site_links *l, const char *leader, struct error *err)
{
	const struct client_config config = {
		.n_managers = 1, .managers = { l->leader }, .credentials = l->credentials, .timeout_ms = ANSWER_MS
	};
	if (l->client != nullptr)
		client_keep_alive(l->client);
	if (l->client != nullptr && client_is_idle(l->client) && strcmp(l->leader, leader) == 0)
		return 0;
	client_destroy(l->client);
	l->client = nullptr;
	text_copy(l->leader, sizeof l->leader, leader);
	return client_create(&config, &l->client, err);
}

// Wakes once for all connections, which costs less than waking for each ping.
void site_links_wait(struct site_links *l, uint64_t ms)
{
	const uint32_t n_open = count_open(l);
	while (ms > 0 && count_open(l) == n_open) {
		const uint64_t part_ms = MIN(ms, CONN_PING_MS);
		ms -= part_ms;
		clock_sleep(part_ms);
		uv_run(l->loop, UV_RUN_NOWAIT);
		if (l->client != nullptr)
			client_keep_alive(l->client);
	}
}
