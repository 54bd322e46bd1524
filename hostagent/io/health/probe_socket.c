#include "hostagent/io/health/probe_socket.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/text.h"
#include "hostagent/io/health/probe_open.h"

#define READ_BYTES 16384 // more than a jumbo frame holds
#define DRAIN_MS 100 // how long a probe that has closed its side waits for the VM to close as well
#define DRAIN_BYTES (256u << 10) // of a response; beyond, closing may reset
#define LATE_NS 10000000 // a loop that is later than this was busy

// ---- The end ----

static void on_handle_closed(uv_handle_t *handle)
{
	struct probe_socket *s = handle->data;
	if (--s->n_open_handles > 0)
		return;
	probe_stream_destroy(s->stream);
	s->config->on_closed(s);
}

static void close_all(struct probe_socket *s)
{
	if (s->is_closing)
		return;
	s->is_closing = true;
	uv_close((uv_handle_t *)&s->poll, on_handle_closed);
	uv_close((uv_handle_t *)&s->timer, on_handle_closed);
	close(s->fd);
}

void probe_socket_abort(struct probe_socket *s)
{
	close_all(s);
}

static void on_poll(uv_poll_t *poll, int status, int events);

static void poll_for(struct probe_socket *s, int events)
{
	if (s->events != events || !uv_is_active((uv_handle_t *)&s->poll))
		uv_poll_start(&s->poll, events, on_poll);
	s->events = events;
}

// "" is a success.
static void report(struct probe_socket *s, const char *objection)
{
	char cause[CAUSE_BYTES] = "";
	if (objection[0] != '\0')
		probe_what_cause(&s->what, objection, cause);
	s->config->on_result(s, objection[0] != '\0' ? PROBE_FAILED : PROBE_SUCCEEDED, cause);
}

static void finish(struct probe_socket *s, const char *objection)
{
	report(s, objection);
	close_all(s);
}

static void fail_errno(struct probe_socket *s, int cause)
{
	switch (cause) {
	case ECONNREFUSED: finish(s, s->stream != NULL ? "connection refused" : "port unreachable"); break;
	case ECONNRESET:
	case EPIPE: finish(s, "connection reset"); break;
	case EHOSTUNREACH: finish(s, "host unreachable"); break;
	default: finish(s, strerror(cause)); break;
	}
}

static bool would_block(void)
{
	return errno == EAGAIN || errno == EINTR;
}

// ---- What the VM says ----

// Reads and throws away (tcp(7): MSG_TRUNC).
static void drain(struct probe_socket *s)
{
	ssize_t n;
	do {
		n = recv(s->fd, NULL, DRAIN_BYTES, MSG_TRUNC | MSG_DONTWAIT);
		if (n > 0)
			s->n_drained += (uint32_t)n;
	} while (n > 0 && s->n_drained < DRAIN_BYTES);
	if (n >= 0 || !would_block())
		close_all(s);
}

// The connection is sound, whatever is said on it: its end is awaited. A web server ends it by itself.
static void answered(struct probe_socket *s, const char *objection)
{
	if (s->what.type != PROBE_HTTP && s->what.type != PROBE_HTTPS) {
		(void)shutdown(s->fd, SHUT_WR);
		uv_timer_start(&s->timer, s->timer.timer_cb, s->timeout_ms < DRAIN_MS ? s->timeout_ms : DRAIN_MS, 0);
	}
	report(s, objection);
	s->state = PROBE_SOCKET_DRAINING;
	drain(s); // often all of the answer is there already
	if (!s->is_closing)
		poll_for(s, UV_READABLE);
}

// 0, or errno.
static int send_output(struct probe_socket *s)
{
	for (;;) {
		size_t n_output;
		const uint8_t *output = probe_stream_output(s->stream, &n_output);
		if (n_output == 0)
			return 0;
		ssize_t n = send(s->fd, output, n_output, MSG_DONTWAIT | MSG_NOSIGNAL);
		if (n < 0)
			return would_block() ? EAGAIN : errno;
		probe_stream_on_sent(s->stream, (size_t)n);
	}
}

// Last words that cannot be sent do not change the result.
static void speak(struct probe_socket *s)
{
	int cause = send_output(s);
	const char *objection = probe_stream_objection(s->stream);
	if (objection != NULL)
		answered(s, objection);
	else if (cause != 0 && cause != EAGAIN)
		fail_errno(s, cause);
	else
		poll_for(s, cause == EAGAIN ? UV_READABLE | UV_WRITABLE : UV_READABLE);
}

static void talk(struct probe_socket *s)
{
	uint8_t bytes[READ_BYTES];
	ssize_t n = recv(s->fd, bytes, sizeof bytes, MSG_DONTWAIT);
	if (n == 0) {
		finish(s, "closed without an answer");
	} else if (n < 0 && !would_block()) {
		fail_errno(s, errno);
	} else if (n > 0 && probe_stream_receive(s->stream, bytes, (size_t)n) != 0) {
		s->config->on_result(s, PROBE_NOT_MADE, "out of memory");
		close_all(s);
	} else {
		speak(s);
	}
}

static void read_datagram(struct probe_socket *s)
{
	uint8_t bytes[READ_BYTES];
	char objection[PROBE_OBJECTION_BYTES] = "";
	union probe_address from;
	socklen_t n_from = sizeof from;
	ssize_t n = recvfrom(s->fd, bytes, sizeof bytes, MSG_DONTWAIT, &from.any, &n_from);
	if (n < 0) {
		if (!would_block())
			fail_errno(s, errno);
		return;
	}
	const struct ip_addr sender = probe_address_ip(&from);
	if (ip_addr_equal(&sender, &s->to))
		(void)datagram_probe_judge(&s->datagram, &s->what, bytes, (size_t)n, objection);
	else
		text_format(objection, sizeof objection, "the answer comes from another address");
	finish(s, objection);
}

static void check_connected(struct probe_socket *s)
{
	int cause = 0;
	socklen_t n = sizeof cause;
	if (getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &cause, &n) != 0)
		cause = errno;
	if (cause != 0) {
		fail_errno(s, cause);
		return;
	}
	if (s->what.type == PROBE_TCP) {
		close_all(s); // first, since the RST must leave before the delayed ACK
		report(s, "");
		return;
	}
	s->state = PROBE_SOCKET_TALKING;
	speak(s);
}

static void step(struct probe_socket *s)
{
	switch (s->state) {
	case PROBE_SOCKET_CONNECTING: check_connected(s); break;
	case PROBE_SOCKET_TALKING: talk(s); break;
	case PROBE_SOCKET_AWAITING: read_datagram(s); break;
	case PROBE_SOCKET_DRAINING: drain(s); break;
	}
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
	struct probe_socket *s = poll->data;
	if (!s->is_closing)
		step(s);
}

// ---- Time ----

static bool is_ready(const struct probe_socket *s)
{
	bool writes = s->state == PROBE_SOCKET_CONNECTING;
	struct pollfd p = { .fd = s->fd, .events = writes ? POLLOUT : POLLIN };
	return poll(&p, 1, 0) == 1;
}

static void on_timer(uv_timer_t *timer)
{
	struct probe_socket *s = timer->data;
	char text[48];
	if (s->is_closing)
		return;
	if (s->state == PROBE_SOCKET_DRAINING) {
		close_all(s);
		return;
	}
	uint64_t now_ns = uv_hrtime();
	uint64_t late_ns = now_ns > s->deadline_ns ? now_ns - s->deadline_ns : 0;
	if (is_ready(s))
		step(s);
	if (s->is_closing || s->state == PROBE_SOCKET_DRAINING)
		return;
	if (late_ns > LATE_NS && !s->was_extended) {
		s->was_extended = true;
		uv_timer_start(timer, on_timer, late_ns / 1000000, 0);
		return;
	}
	text_format(text, sizeof text, "no answer in %u ms", s->timeout_ms);
	finish(s, text);
}

// ---- The beginning ----

static bool is_of_the_vm(int cause)
{
	return cause == ECONNREFUSED || cause == ECONNRESET || cause == EHOSTUNREACH;
}

static const struct ip_addr *source_of(const struct probe_socket *s)
{
	return ip_addr_is_v4(&s->what.dip) ? &s->config->source : &s->config->source6;
}

// Both leave errno of connect() or sendto() in *ret_cause, or 0.
static int begin_tcp(struct probe_socket *s, int *ret_cause, struct error *err)
{
	union probe_address to;
	socklen_t n_to = probe_address_fill(&to, &s->to, s->what.port);
	s->stream = probe_stream_create(&s->what, s->config->tls);
	if (s->stream == NULL)
		return error_set(err, ERR_IO, "out of memory");
	struct probe_what there = s->what;
	there.dip = s->to; // which may be of the other family
	s->fd = probe_open_tcp(&there, source_of(s), s->config->device, err);
	if (s->fd < 0)
		return s->fd;
	*ret_cause = connect(s->fd, &to.any, n_to) == 0 || errno == EINPROGRESS ? 0 : errno;
	return 0;
}

static int begin_udp(struct probe_socket *s, int *ret_cause, struct error *err)
{
	union probe_address to;
	socklen_t n_to = probe_address_fill(&to, &s->to, s->what.port);
	uint64_t random;
	if (getrandom(&random, sizeof random, GRND_NONBLOCK) != sizeof random)
		random = uv_hrtime();
	s->state = PROBE_SOCKET_AWAITING;
	datagram_probe_init(&s->datagram, &s->what, random);
	s->fd = probe_open_udp(&s->what, source_of(s), s->config->device, (uint32_t)(random >> 32), err);
	if (s->fd < 0)
		return s->fd;
	*ret_cause = sendto(s->fd, s->datagram.request, s->datagram.n, MSG_DONTWAIT, &to.any, n_to) >= 0 ? 0 : errno;
	return 0;
}

static int watch(struct probe_socket *s, struct error *err)
{
	if (uv_poll_init(s->config->loop, &s->poll, s->fd) != 0)
		return error_set(err, ERR_IO, "cannot watch a socket");
	uv_timer_init(s->config->loop, &s->timer);
	s->n_open_handles = 2;
	s->poll.data = s->timer.data = s;
	poll_for(s, s->state == PROBE_SOCKET_CONNECTING ? UV_WRITABLE : UV_READABLE);
	uv_update_time(s->config->loop); // or what the loop did before would count as the VM's time
	uv_timer_start(&s->timer, on_timer, s->timeout_ms, 0);
	s->deadline_ns = uv_hrtime() + (uint64_t)s->timeout_ms * 1000000;
	return 0;
}

int probe_socket_begin(struct probe_socket *s, const struct probe_socket_config *config, const struct probe_what *what,
                       uint32_t timeout_ms, struct error *err)
{
	int cause = 0;
	*s = (struct probe_socket){ .config = config, .fd = -1, .what = *what, .timeout_ms = timeout_ms };
	if (probe_choose_destination(what, &s->to, err) != 0)
		return ERR_IO;
	int code = probe_type_is_udp(what->type) ? begin_udp(s, &cause, err) : begin_tcp(s, &cause, err);
	if (code == 0 && cause != 0 && !is_of_the_vm(cause))
		code = error_set(err, ERR_IO, "cannot reach the DIP: %s", strerror(cause));
	if (code == 0)
		code = watch(s, err);
	if (code != 0) {
		if (s->fd >= 0)
			close(s->fd);
		probe_stream_destroy(s->stream);
		return code;
	}
	if (is_of_the_vm(cause))
		fail_errno(s, cause);
	return 0;
}
