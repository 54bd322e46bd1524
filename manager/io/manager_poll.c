#include "manager/io/manager_poll.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/conn.h"

struct polled {
	struct manager_poll *poll;
	char address[ENDPOINT_TEXT_BYTES];
	struct conn *conn; // NULL: none
	bool is_open;
};

struct manager_poll {
	uv_loop_t *loop;
	struct credentials *credentials;
	uv_timer_t timer;
	manager_poll_fn on_reply;
	void (*on_refusal)(const struct error *why, void *user); // may be NULL
	void *user;
	uint32_t n;
	struct polled items[MANAGER_POLL_MAX];
	bool is_destroyed;
	void (*on_closed)(void *user);
	void *on_closed_user;
};

static void ask(struct polled *m)
{
	(void)conn_send(m->conn, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST, .request_id = 1 });
}

static void on_open(struct conn *c, void *user)
{
	struct polled *m = user;
	if (m == NULL || m->conn != c)
		return;
	m->is_open = true;
	ask(m);
}

static void on_message(struct conn *c, struct message *reply, void *user)
{
	struct polled *m = user;
	if (m == NULL || m->conn != c)
		return;
	if (reply->type == MESSAGE_CLUSTER_REPLY)
		m->poll->on_reply(&reply->cluster, m->poll->user);
	else if (reply->type == MESSAGE_ERROR && m->poll->on_refusal != NULL)
		m->poll->on_refusal(&reply->error, m->poll->user);
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct polled *m = user;
	(void)reason;
	if (m == NULL || m->conn != c)
		return;
	m->conn = NULL;
	m->is_open = false;
}

static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };

static void on_timer(uv_timer_t *timer)
{
	struct manager_poll *p = timer->data;
	struct error err = { 0 };
	for (uint32_t i = 0; i < p->n && !p->is_destroyed; i++) {
		struct polled *m = &p->items[i];
		struct conn_config config = {
			.address = m->address,
			.credentials = p->credentials,
			.handler = &handler,
			.user = m,
			.is_urgent = true,
		};
		if (m->is_open)
			ask(m);
		else if (m->conn == NULL && conn_connect(p->loop, &config, &m->conn, &err) != 0)
			m->conn = NULL;
	}
}

int manager_poll_create(uv_loop_t *loop, struct credentials *credentials, uint32_t each_ms, manager_poll_fn on_reply,
                        void *user, struct manager_poll **ret_poll)
{
	struct manager_poll *p = memory_array(1, sizeof *p);
	if (p == NULL)
		return ERR_NO_MEMORY;
	p->loop = loop;
	p->credentials = credentials_ref(credentials);
	p->on_reply = on_reply;
	p->user = user;
	uv_timer_init(loop, &p->timer);
	p->timer.data = p;
	uv_timer_start(&p->timer, on_timer, 0, each_ms);
	*ret_poll = p;
	return 0;
}

void manager_poll_watch_refusals(struct manager_poll *p, void (*on_refusal)(const struct error *why, void *user))
{
	p->on_refusal = on_refusal;
}

void manager_poll_add(struct manager_poll *p, const char *address)
{
	for (uint32_t i = 0; i < p->n; i++)
		if (strcmp(p->items[i].address, address) == 0)
			return;
	if (p->n == MANAGER_POLL_MAX || address[0] == '\0')
		return;
	struct polled *m = &p->items[p->n];
	m->poll = p;
	p->n += text_copy(m->address, sizeof m->address, address);
}

static void on_timer_closed(uv_handle_t *handle)
{
	struct manager_poll *p = handle->data;
	void (*on_closed)(void *user) = p->on_closed;
	void *user = p->on_closed_user;
	credentials_unref(p->credentials);
	memory_free(p);
	if (on_closed != NULL)
		on_closed(user);
}

void manager_poll_destroy(struct manager_poll *p, void (*on_closed)(void *user), void *user)
{
	if (p == NULL)
		return;
	p->is_destroyed = true;
	p->on_closed = on_closed;
	p->on_closed_user = user;
	for (uint32_t i = 0; i < p->n; i++) {
		if (p->items[i].conn == NULL)
			continue;
		conn_set_user(p->items[i].conn, NULL);
		conn_close(p->items[i].conn);
		p->items[i].conn = NULL;
	}
	uv_close((uv_handle_t *)&p->timer, on_timer_closed);
}
