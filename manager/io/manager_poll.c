#include "manager/io/manager_poll.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/memory.h"

enum { KEPT_ROUNDS = 8, PAUSE_ROUNDS_MAX = 3 };

struct polled {
	struct manager_poll *poll;
	char address[ENDPOINT_TEXT_BYTES]; // "": the slot is free
	struct conn *conn; // NULL: none
	bool is_open;
	bool has_refused; // on the present connection
	bool has_answered; // likewise
	uint32_t n_failures; // in a row
	uint64_t added_round;
	uint64_t connect_round; // not before
};

struct manager_poll {
	uv_loop_t *loop;
	struct credentials *credentials;
	uv_timer_t timer;
	const struct manager_poll_handler *handler;
	void *user;
	uint64_t round;
	uint32_t n_denied_rounds;
	uint64_t round_trip_ms; // of the last reply
	struct polled items[MANAGER_POLL_MAX];
	void (*on_closed)(void *user);
	void *on_closed_user;
};

// A request's ID is the time at which it was sent, and never 0.
static uint64_t stamp_ms(void)
{
	return uv_hrtime() / 1000000 + 1;
}

static void ask(struct polled *m)
{
	struct message request = { .type = MESSAGE_CLUSTER_REQUEST, .request_id = stamp_ms() };
	if (m->poll->handler->describe != NULL)
		m->poll->handler->describe(&request.sender, m->poll->user);
	(void)conn_send(m->conn, &request);
}

static void on_open(struct conn *c, void *user)
{
	struct polled *m = user;
	if (m == NULL)
		return;
	m->is_open = true;
	ask(m);
}

static void report_refusal(struct polled *m, const struct conn *c, const struct error *why)
{
	m->has_refused = true;
	if (m->poll->handler->on_refusal != NULL)
		m->poll->handler->on_refusal(m->address, c, why, m->poll->user);
}

static void on_message(struct conn *c, struct message *reply, void *user)
{
	struct polled *m = user;
	if (m == NULL)
		return;
	m->n_failures = 0;
	m->has_answered = true;
	m->poll->round_trip_ms = stamp_ms() - reply->request_id;
	if (reply->type == MESSAGE_CLUSTER_REPLY)
		m->poll->handler->on_reply(c, &reply->cluster, m->poll->user);
	else if (reply->type == MESSAGE_REDIRECT && m->poll->handler->on_redirect != NULL)
		m->poll->handler->on_redirect(reply->leader, m->poll->user);
	else if (reply->type == MESSAGE_ERROR && reply->error.code == ERR_DENIED)
		report_refusal(m, c, &reply->error);
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct polled *m = user;
	if (m == NULL)
		return;
	const struct certificate *peer = conn_certificate(c);
	if (reason->code == ERR_DENIED && !m->has_refused)
		report_refusal(m, peer != NULL && peer->identity.role == IDENTITY_MANAGER ? c : NULL, reason);
	m->connect_round = m->poll->round + (m->has_refused ? m->poll->n_denied_rounds : m->n_failures);
	m->n_failures += m->n_failures < PAUSE_ROUNDS_MAX;
	m->conn = NULL;
	m->is_open = false;
	m->has_refused = false;
	m->has_answered = false;
}

static void connect_to(struct polled *m)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	const struct conn_config config = { .address = m->address,
		                                .credentials = m->poll->credentials,
		                                .handler = &handler,
		                                .user = m,
		                                .is_urgent = true,
		                                .ignores_dates = m->poll->handler->ignores_dates };
	if (conn_connect(m->poll->loop, &config, &m->conn, &(struct error){ 0 }) != 0)
		m->conn = NULL;
}

static void release(struct polled *m)
{
	if (m->conn != NULL) {
		conn_set_user(m->conn, NULL);
		conn_close(m->conn);
	}
	*m = (struct polled){ 0 };
}

static void on_timer(uv_timer_t *timer)
{
	struct manager_poll *p = timer->data;
	p->round++;
	p->handler->list(p, p->user);
	for (struct polled *m = p->items; m < p->items + MANAGER_POLL_MAX; m++) {
		if (m->address[0] == '\0')
			continue;
		if (p->round > m->added_round + KEPT_ROUNDS)
			release(m);
		else if (m->is_open)
			ask(m);
		else if (m->conn == NULL && p->round >= m->connect_round)
			connect_to(m);
	}
}

int manager_poll_create(uv_loop_t *loop, struct credentials *credentials, uint32_t each_ms,
                        const struct manager_poll_handler *handler, void *user, struct manager_poll **ret_poll)
{
	struct manager_poll *p = memory_array(1, sizeof *p);
	if (p == NULL)
		return ERR_NO_MEMORY;
	p->loop = loop;
	p->credentials = credentials_ref(credentials);
	p->n_denied_rounds = MIN(MANAGER_POLL_DENIED_ROUNDS, MANAGER_POLL_DENIED_MAX_MS / each_ms);
	p->handler = handler;
	p->user = user;
	uv_timer_init(loop, &p->timer);
	p->timer.data = p;
	uv_timer_start(&p->timer, on_timer, 0, each_ms);
	*ret_poll = p;
	return 0;
}

static struct polled *find_slot(struct manager_poll *p, const char *address)
{
	for (struct polled *m = p->items; m < p->items + MANAGER_POLL_MAX; m++)
		if (strcmp(m->address, address) == 0)
			return m;
	return NULL;
}

void manager_poll_add(struct manager_poll *p, const char *address)
{
	struct polled *m = find_slot(p, address);
	if (m == NULL)
		m = find_slot(p, "");
	if (m == NULL || address[0] == '\0')
		return;
	m->poll = p;
	m->added_round = p->round;
	(void)text_copy(m->address, sizeof m->address, address);
}

void manager_poll_hurry(struct manager_poll *p, const char *address)
{
	manager_poll_add(p, address);
	struct polled *m = find_slot(p, address);
	if (m == NULL || address[0] == '\0')
		return;
	if (m->is_open)
		ask(m);
	else if (m->conn == NULL)
		connect_to(m);
}

void manager_poll_ask_now(struct manager_poll *p)
{
	for (struct polled *m = p->items; m < p->items + MANAGER_POLL_MAX; m++)
		if (m->is_open)
			ask(m);
}

void manager_poll_reconnect(struct manager_poll *p, const struct conn *c)
{
	for (struct polled *m = p->items; m < p->items + MANAGER_POLL_MAX; m++)
		if (c == NULL || m->conn == c)
			release(m);
}

bool manager_poll_awaits_answer(const struct manager_poll *p)
{
	for (const struct polled *m = p->items; m < p->items + MANAGER_POLL_MAX; m++)
		if (m->conn != NULL && !m->has_answered)
			return true;
	return false;
}

uint64_t manager_poll_round_trip_ms(const struct manager_poll *p)
{
	return p->round_trip_ms;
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
	p->on_closed = on_closed;
	p->on_closed_user = user;
	for (struct polled *m = p->items; m < p->items + MANAGER_POLL_MAX; m++)
		release(m);
	uv_close((uv_handle_t *)&p->timer, on_timer_closed);
}
