#include "common/bgp/session_watch.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/netlink/netlink_listeners.h"
#include "common/model/conditions/conditions.h"
#include "common/model/routes/bird_sessions.h"

#define BIRD "BIRD" // the object of the trouble bird-down

enum pipe_state { PIPE_CLOSED, PIPE_CONNECTING, PIPE_READY, PIPE_ASKING, PIPE_CLOSING };

struct session_past {
	bool was_up;
	uint64_t grace_until_ms; // of a peer that was added to others
	uint64_t hint_until_ms;
	uint64_t bfd_grace_until_ms; // BFD may come up later than the BGP session
};

struct session_watch {
	struct session_watch_parts parts;
	uv_loop_t *loop;
	uv_timer_t timer;
	uv_pipe_t pipe;
	uv_connect_t connect;
	uv_write_t write;
	enum pipe_state pipe_state;
	uint64_t asked_ms; // on the loop's clock, like begun_ms
	char input[1024];
	char line[256]; // the line that is being received, without its newline
	uint32_t n_line;
	struct bird_sessions answer; // the part that has arrived so far
	uint32_t n; // the number of sessions in BIRD's last answer
	struct bgp_session sessions[BGP_SESSIONS_MAX];
	struct session_past past[BGP_SESSIONS_MAX];
	bool has_more; // BIRD has more sessions than fit here
	bool has_answered; // ever
	bool is_bird_down;
	bool is_isolated;
	bool is_ending;
	uint32_t n_open; // handles
	uint64_t begun_ms;
	uint64_t ports_due_ms;
};

static bool is_grace_over(const struct session_watch *w)
{
	return uv_now(w->loop) - w->begun_ms >= SESSION_WATCH_GRACE_MS;
}

// ---- troubles ----

// The address of an unnumbered link's router is an alias, which the operator does not know.
static const char *name_router(const struct session_watch *w, const struct bgp_session *s, char *buf)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct node_config *node = w->parts.node;
	if (node != nullptr && node_config_link_to(node, &s->router) != nullptr)
		text_format(buf, NAME_BYTES, "router %s", node_config_name_gateway(node, &s->router, text));
	else if (s->interface[0] != '\0')
		text_format(buf, NAME_BYTES, "router %s%%%s", ip_addr_format(&s->router, text), s->interface);
	else
		text_format(buf, NAME_BYTES, "router %s", ip_addr_format(&s->router, text));
	return buf;
}

// Returns session i with the most informative of its recent states, since BIRD cycles through them. An attempt that got
// as far as OPEN has proved the password right, so it says more than the pause after it.
static struct bgp_session best_attempt(const struct session_watch *w, uint32_t i)
{
	struct bgp_session best = w->sessions[i];
	if (uv_now(w->loop) < w->past[i].hint_until_ms && strcmp(best.state, "Down") != 0)
		text_copy(best.state, sizeof best.state, "OpenSent");
	return best;
}

// Returns the configured peer of session i, or NULL if the operator has configured the session in BIRD.
static const struct bgp_peer *peer_of(const struct session_watch *w, uint32_t i)
{
	const struct bgp_config *c = &w->parts.bgp->bgp;
	for (const struct bgp_peer *p = c->peers; p < c->peers + c->n_peers; p++)
		if (ip_addr_equal(&p->address, &w->sessions[i].router))
			return p;
	return nullptr;
}

static bool lacks_source(const struct bgp_peer *p)
{
	return p != nullptr && p->is_off_uplink && !bgp_peer_has_other_link(p);
}

static void add_configured(struct session_watch *w, uint32_t i)
{
	const struct bgp_peer *p = peer_of(w, i);
	const struct bgp_session best = best_attempt(w, i);
	struct bgp_session *s = &w->sessions[i];
	if (p == nullptr)
		return;
	text_copy(s->name, sizeof s->name, p->name);
	if (p->ttl_security && !w->past[i].was_up && !lacks_source(p))
		s->suspects_ttl = bgp_session_is_silent(&best);
}

static const char *explain_session(const struct session_watch *w, uint32_t i, char why[EVENT_CAUSE_BYTES])
{
	const struct bgp_session best = best_attempt(w, i);
	if (lacks_source(peer_of(w, i)) && !w->past[i].was_up)
		return "the router is outside the uplink's subnet: set this peer's source_address to auto if it is in another "
			   "subnet of the machine, or else set multihop";
	return bgp_session_explain(&best, why, EVENT_CAUSE_BYTES);
}

// BFD's ports are fixed (RFC 5881 and 5883). The kernel lets two daemons bind the same port, and gives its packets to
// only one of them.
static void check_bfd_ports(struct session_watch *w)
{
	static const uint16_t ports[] = { 3784, 4784 };
	const struct bgp_config *c = &w->parts.bgp->bgp;
	bool is_used[2][2] = { { false } }; // by port and is_ip6
	char object[NAME_BYTES];
	for (const struct bgp_peer *p = c->peers; p < c->peers + c->n_peers; p++)
		is_used[p->multihop > 0][!ip_addr_is_v4(&p->address)] |= bgp_peer_has_bfd(c, p);
	for (int i = 0; i < 2; i++) {
		bool is_shared = false;
		for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
			is_shared |= is_used[i][is_ip6] && netlink_is_udp_port_shared(ports[i], is_ip6);
		text_format(object, sizeof object, "UDP port %u", ports[i]);
		if (is_shared)
			node_trouble_begin(w->parts.troubles, TROUBLE_BFD_PORT_SHARED, object,
			                   "another program listens on it too, so either that one or BIRD gets no BFD packets");
		else
			node_trouble_end(w->parts.troubles, TROUBLE_BFD_PORT_SHARED, object);
	}
	w->ports_due_ms = uv_now(w->loop) + SESSION_WATCH_PORTS_MS;
}

// Returns true if the session's router is a drained gateway, which is expected to stop.
static bool is_drained(const struct session_watch *w, const struct bgp_session *s)
{
	const struct troubles *troubles = &w->parts.troubles->list;
	char name[IP_ADDR_TEXT_BYTES];
	if (w->parts.node == nullptr)
		return false;
	return trouble_has_drained(troubles->items, troubles->n, node_config_name_gateway(w->parts.node, &s->router, name));
}

static void report_session(struct session_watch *w, uint32_t i)
{
	const struct bgp_session *s = &w->sessions[i];
	char object[NAME_BYTES];
	char why[EVENT_CAUSE_BYTES];
	const bool is_evaluated = w->past[i].was_up || (is_grace_over(w) && uv_now(w->loop) >= w->past[i].grace_until_ms);
	name_router(w, s, object);
	if (s->is_up || is_drained(w, s))
		node_trouble_end(w->parts.troubles, TROUBLE_BGP_DOWN, object);
	else if (is_evaluated)
		node_trouble_begin(w->parts.troubles, TROUBLE_BGP_DOWN, object, "%s", explain_session(w, i, why));
	if (s->bfd != BFD_DOWN || is_drained(w, s))
		node_trouble_end(w->parts.troubles, TROUBLE_BFD_DOWN, object);
	else if (is_evaluated && uv_now(w->loop) >= w->past[i].bfd_grace_until_ms)
		node_trouble_begin(w->parts.troubles, TROUBLE_BFD_DOWN, object,
		                   "no BFD packet comes from it, so a failure is noticed only after the hold time");
}

static void forget_session(struct session_watch *w, const struct bgp_session *s)
{
	char object[NAME_BYTES];
	node_trouble_end(w->parts.troubles, TROUBLE_BGP_DOWN, name_router(w, s, object));
	node_trouble_end(w->parts.troubles, TROUBLE_BFD_DOWN, object);
}

static void update_isolation(struct session_watch *w)
{
	bool is_isolated = w->n > 0 || w->is_bird_down;
	for (uint32_t i = 0; i < w->n; i++)
		is_isolated = is_isolated && !w->sessions[i].is_up && (w->past[i].was_up || is_grace_over(w));
	if (is_isolated == w->is_isolated)
		return;
	w->is_isolated = is_isolated;
	w->parts.on_change(w->parts.user);
}

static void on_bird_down(struct session_watch *w, const char *why)
{
	const bool is_ours = w->parts.bgp->mode == BGP_WRITTEN;
	if (w->is_ending || !(w->has_answered || (is_ours && is_grace_over(w))))
		return;
	w->is_bird_down = true;
	for (uint32_t i = 0; i < w->n; i++) // their states are unknown now
		forget_session(w, &w->sessions[i]);
	w->n = 0;
	node_trouble_begin(w->parts.troubles, TROUBLE_BIRD_DOWN, BIRD,
	                   "it does not answer on %s (%s): routers get no routes", w->parts.bgp->files.control, why);
	update_isolation(w);
}

// ---- BIRD's answers ----

static uint32_t find_session(const struct bgp_session *sessions, uint32_t n, const struct bgp_session *wanted)
{
	uint32_t i = 0;
	while (i < n && !bgp_session_is_same(&sessions[i], wanted))
		i++;
	return i;
}

// Returns the history of a session, updated with its new state. `k` is the session's index in the previous answer, or
// w->n if it is new.
static struct session_past extend_past(const struct session_watch *w, uint32_t k, const struct bgp_session *s)
{
	const uint64_t now_ms = uv_now(w->loop);
	struct session_past past = { .grace_until_ms = w->n > 0 ? now_ms + SESSION_WATCH_GRACE_MS : 0 };
	if (k < w->n)
		past = w->past[k];
	past.was_up |= s->is_up;
	if (s->bfd == BFD_UP)
		past.bfd_grace_until_ms = 0;
	else if (s->is_up && (k == w->n || !w->sessions[k].is_up))
		past.bfd_grace_until_ms = now_ms + SESSION_WATCH_GRACE_MS;
	if (strncmp(s->state, "Open", 4) == 0)
		past.hint_until_ms = now_ms + SESSION_WATCH_HINT_MS;
	else if (s->is_up || strstr(s->error, "refused") != nullptr || bgp_session_is_rejected(s))
		past.hint_until_ms = 0;
	return past;
}

static void use_answer(struct session_watch *w)
{
	struct bird_sessions *a = &w->answer;
	struct session_past past[BGP_SESSIONS_MAX];
	for (uint32_t i = 0; i < w->n; i++)
		if (find_session(a->items, a->n, &w->sessions[i]) == a->n)
			forget_session(w, &w->sessions[i]);
	for (uint32_t i = 0; i < a->n; i++) {
		const uint32_t k = find_session(w->sessions, w->n, &a->items[i]);
		const bool is_same = k < w->n && w->sessions[k].is_up == a->items[i].is_up;
		a->items[i].since_ms = is_same ? w->sessions[k].since_ms : clock_ms(CLOCK_REALTIME);
		if (k < w->n)
			bgp_session_keep_notification(&a->items[i], &w->sessions[k]);
		past[i] = extend_past(w, k, &a->items[i]);
	}
	if (a->has_more && !w->has_more)
		log_warn("too-many-bgp-sessions", "limit=%d text=\"further ones are not watched\"", BGP_SESSIONS_MAX);
	w->has_more = a->has_more;
	w->n = a->n;
	memcpy(w->sessions, a->items, sizeof w->sessions);
	memcpy(w->past, past, w->n * sizeof *past);
	w->has_answered = true;
	w->is_bird_down = false;
	node_trouble_end(w->parts.troubles, TROUBLE_BIRD_DOWN, BIRD);
	for (uint32_t i = 0; i < w->n; i++) {
		add_configured(w, i);
		report_session(w, i);
	}
	const bool has_other_speaker = w->parts.bgp->bgp.listen_port != 0; // otherwise only bfd-down is a fault
	if (has_other_speaker && uv_now(w->loop) >= w->ports_due_ms)
		check_bfd_ports(w);
	update_isolation(w);
}

static void send_query(struct session_watch *w, bool has_scan);

static void take_input(struct session_watch *w, const char *bytes, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (bytes[i] != '\n') {
			if (w->n_line < sizeof w->line - 1)
				w->line[w->n_line++] = bytes[i];
			continue;
		}
		w->line[w->n_line] = '\0';
		w->n_line = 0;
		bird_sessions_take(&w->answer, w->line);
	}
	if (w->pipe_state != PIPE_ASKING || !bird_sessions_are_whole(&w->answer))
		return;
	w->pipe_state = PIPE_READY;
	use_answer(w);
	// BIRD 3 first reads the kernel's table after a second, but connects sooner. Its End-of-RIB would then make the
	// routers flush a host's stale routes.
	if (w->answer.greets_as_3 && w->parts.bgp->mode == BGP_WRITTEN && w->pipe_state == PIPE_READY)
		send_query(w, true);
}

// ---- the control socket ----

static void on_closed(uv_handle_t *handle)
{
	struct session_watch *w = handle->data;
	if (handle == (uv_handle_t *)&w->pipe)
		w->pipe_state = PIPE_CLOSED;
	if (--w->n_open == 0)
		memory_free(w);
}

static void close_pipe(struct session_watch *w, const char *why)
{
	if (w->pipe_state == PIPE_CLOSED || w->pipe_state == PIPE_CLOSING)
		return;
	w->pipe_state = PIPE_CLOSING;
	uv_close((uv_handle_t *)&w->pipe, on_closed);
	on_bird_down(w, why);
}

static void on_alloc(uv_handle_t *handle, size_t n, uv_buf_t *ret_buf)
{
	struct session_watch *w = handle->data;
	*ret_buf = uv_buf_init(w->input, sizeof w->input);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct session_watch *w = stream->data;
	if (n < 0)
		close_pipe(w, "it has ended");
	else
		take_input(w, buf->base, (size_t)n);
}

static void on_written(uv_write_t *write, int status)
{
	if (status != 0 && status != UV_ECANCELED)
		close_pipe(write->data, uv_strerror(status));
}

static void send_query(struct session_watch *w, bool has_scan)
{
	const char *text = has_scan ? BIRD_SCAN_COMMAND BIRD_SESSIONS_QUERY : BIRD_SESSIONS_QUERY;
	uv_buf_t query = uv_buf_init((char *)(uintptr_t)text, (unsigned)strlen(text));
	bird_sessions_begin(&w->answer);
	w->answer.has_scan = has_scan;
	w->pipe_state = PIPE_ASKING;
	w->asked_ms = uv_now(w->loop);
	w->write.data = w;
	int code = uv_write(&w->write, (uv_stream_t *)&w->pipe, &query, 1, on_written);
	if (code != 0)
		close_pipe(w, uv_strerror(code));
}

static void on_connected(uv_connect_t *connect, int status)
{
	struct session_watch *w = connect->data;
	if (status == UV_ECANCELED)
		return;
	if (status == 0)
		status = uv_read_start((uv_stream_t *)&w->pipe, on_alloc, on_read);
	if (status == 0)
		send_query(w, false);
	else
		close_pipe(w, uv_strerror(status));
}

static void connect_to_bird(struct session_watch *w)
{
	w->n_line = 0;
	w->pipe_state = PIPE_CONNECTING;
	w->asked_ms = uv_now(w->loop);
	w->n_open++;
	uv_pipe_init(w->loop, &w->pipe, 0);
	w->pipe.data = w->connect.data = w;
	uv_pipe_connect(&w->connect, &w->pipe, w->parts.bgp->files.control, on_connected);
}

static void on_timer(uv_timer_t *timer)
{
	struct session_watch *w = timer->data;
	const bool is_waiting = w->pipe_state == PIPE_CONNECTING || w->pipe_state == PIPE_ASKING;
	if (w->pipe_state == PIPE_CLOSED)
		connect_to_bird(w);
	else if (w->pipe_state == PIPE_READY)
		send_query(w, false);
	else if (is_waiting && uv_now(w->loop) - w->asked_ms >= BIRD_PATIENCE_MS)
		close_pipe(w, "no answer");
}

// ---- life ----

int session_watch_create(uv_loop_t *loop, const struct session_watch_parts *parts, struct session_watch **ret_watch)
{
	struct session_watch *w = memory_array(1, sizeof *w);
	if (w == nullptr)
		return ERR_NO_MEMORY;
	w->parts = *parts;
	w->loop = loop;
	w->begun_ms = uv_now(loop);
	w->n_open = 1;
	uv_timer_init(loop, &w->timer);
	w->timer.data = w;
	if (parts->bgp->mode == BGP_WRITTEN || parts->bgp->mode == BGP_OPERATOR)
		uv_timer_start(&w->timer, on_timer, 0, SESSION_WATCH_MS);
	*ret_watch = w;
	return 0;
}

void session_watch_destroy(struct session_watch *w)
{
	if (w == nullptr)
		return;
	w->is_ending = true;
	uv_close((uv_handle_t *)&w->timer, on_closed);
	close_pipe(w, "");
}

bool session_watch_is_isolated(const struct session_watch *w)
{
	return w->is_isolated;
}

bool session_watch_is_starting(const struct session_watch *w)
{
	if (w == nullptr || is_grace_over(w))
		return false;
	if (w->n == 0) // an operator's BIRD may have no session, or its socket elsewhere
		return w->parts.bgp->mode == BGP_WRITTEN || (!w->has_answered && w->pipe_state != PIPE_CLOSED);
	for (uint32_t i = 0; i < w->n; i++)
		if (!w->sessions[i].is_up || w->sessions[i].bfd == BFD_DOWN)
			return true;
	return false;
}

void session_watch_fill(const struct session_watch *w, struct node_status *status)
{
	status->sessions = memory_copy(w->sessions, w->n * sizeof *w->sessions);
	status->n_sessions = status->sessions != nullptr ? w->n : 0;
}
