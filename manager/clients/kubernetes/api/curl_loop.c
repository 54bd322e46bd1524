#include "manager/clients/kubernetes/api/curl_loop.h"

#include "common/base/memory.h"

enum { IDLE_CONNECTIONS_MAX = 32 };

struct watched_socket {
	uv_poll_t poll;
	curl_socket_t fd;
	struct watched_socket *next;
};

struct curl_loop {
	uv_timer_t timer;
	CURLM *multi;
	struct watched_socket *sockets;
	void (*on_progress)(void *user);
	void *user;
};

// Both structs begin with their handle.
static void free_handle(uv_handle_t *handle)
{
	memory_free(handle);
}

static void drive_transfers(struct curl_loop *c, curl_socket_t fd, int events)
{
	int n_running;
	(void)curl_multi_socket_action(c->multi, fd, events, &n_running);
	c->on_progress(c->user);
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
	// After an error, a read or write tells libcurl the cause.
	const int ready = status < 0 ? UV_READABLE | UV_WRITABLE : events;
	if (status < 0) // libuv has stopped polling, but libcurl may have more to read
		(void)uv_poll_start(poll, UV_READABLE, on_poll);
	drive_transfers(poll->data, ((struct watched_socket *)poll)->fd,
	                (ready & UV_READABLE ? CURL_CSELECT_IN : 0) | (ready & UV_WRITABLE ? CURL_CSELECT_OUT : 0));
}

static void on_timer(uv_timer_t *timer)
{
	drive_transfers(timer->data, CURL_SOCKET_TIMEOUT, 0);
}

static void unwatch_socket(struct watched_socket **link)
{
	struct watched_socket *s = *link;
	*link = s->next;
	uv_close((uv_handle_t *)&s->poll, free_handle);
}

// A socket that cannot be watched lets its transfer time out. To return an error would end all transfers.
static int set_socket(CURL *easy, curl_socket_t fd, int what, void *user, void *assigned)
{
	struct curl_loop *c = user;
	struct watched_socket **link = &c->sockets;
	while (*link != nullptr && (*link)->fd != fd)
		link = &(*link)->next;
	if (what == CURL_POLL_REMOVE) {
		if (*link != nullptr)
			unwatch_socket(link);
		return 0;
	}
	if (*link == nullptr) {
		struct watched_socket *s = memory_array(1, sizeof *s);
		if (s == nullptr || uv_poll_init_socket(c->timer.loop, &s->poll, fd) != 0) {
			memory_free(s);
			return 0;
		}
		s->fd = fd;
		s->poll.data = c;
		*link = s;
	}
	(void)uv_poll_start(&(*link)->poll,
	                    (what & CURL_POLL_IN ? UV_READABLE : 0) | (what & CURL_POLL_OUT ? UV_WRITABLE : 0), on_poll);
	return 0;
}

// libuv rounds its time down. If the timer fired early, libcurl would find nothing due, and might not set it again.
static int set_timer(CURLM *multi, long timeout_ms, void *user)
{
	struct curl_loop *c = user;
	uv_update_time(c->timer.loop);
	if (timeout_ms < 0)
		uv_timer_stop(&c->timer);
	else
		uv_timer_start(&c->timer, on_timer, (uint64_t)timeout_ms + 1, 10);
	return 0;
}

struct curl_loop *curl_loop_create(uv_loop_t *loop, void (*on_progress)(void *user), void *user)
{
	struct curl_loop *c = memory_array(1, sizeof *c);
	CURLM *multi = c != nullptr && curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_multi_init() : nullptr;
	if (multi == nullptr) {
		memory_free(c);
		return nullptr;
	}
	*c = (struct curl_loop){ .timer.data = c, .multi = multi, .on_progress = on_progress, .user = user };
	uv_timer_init(loop, &c->timer);
	curl_multi_setopt(multi, CURLMOPT_SOCKETFUNCTION, set_socket);
	curl_multi_setopt(multi, CURLMOPT_SOCKETDATA, c);
	curl_multi_setopt(multi, CURLMOPT_TIMERFUNCTION, set_timer);
	curl_multi_setopt(multi, CURLMOPT_TIMERDATA, c);
	curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, (long)IDLE_CONNECTIONS_MAX);
	return c;
}

void curl_loop_destroy(struct curl_loop *c)
{
	if (c == nullptr)
		return;
	curl_multi_cleanup(c->multi);
	curl_global_cleanup();
	while (c->sockets != nullptr)
		unwatch_socket(&c->sockets);
	uv_close((uv_handle_t *)&c->timer, free_handle);
}

CURLM *curl_loop_multi(const struct curl_loop *c)
{
	return c->multi;
}
