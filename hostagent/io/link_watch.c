#include "hostagent/io/link_watch.h"

#include <errno.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

void link_watch_drain(struct link_watch *w)
{
	char buf[8192];
	ssize_t n = 0;
	// ENOBUFS means that the socket's buffer has overflowed.
	while (w->fd >= 0 && (n >= 0 || errno == ENOBUFS || errno == EINTR))
		n = recv(w->fd, buf, sizeof buf, MSG_DONTWAIT | MSG_TRUNC);
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
	struct link_watch *w = poll->data;
	(void)events;
	link_watch_drain(w);
	if (status < 0) // an overflow is an error of the socket, after which libuv no longer polls it
		uv_poll_start(poll, UV_READABLE, on_poll);
	w->on_change(w->user);
}

int link_watch_open(struct link_watch *w, uv_loop_t *loop, void (*on_change)(void *user), void *user, struct error *err)
{
	const struct sockaddr_nl links = { .nl_family = AF_NETLINK, .nl_groups = RTMGRP_LINK };
	*w = (struct link_watch){ .on_change = on_change, .user = user };
	w->fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
	int code = w->fd < 0 || bind(w->fd, (const struct sockaddr *)&links, sizeof links) != 0 ? errno : 0;
	if (code == 0)
		code = -uv_poll_init(loop, &w->poll, w->fd);
	if (code != 0) {
		if (w->fd >= 0)
			close(w->fd);
		w->fd = -1;
		return error_set(err, ERR_IO, "cannot watch interfaces for changes: %s", strerror(code));
	}
	w->poll.data = w;
	uv_poll_start(&w->poll, UV_READABLE, on_poll);
	return 0;
}

void link_watch_close(struct link_watch *w, uv_close_cb on_closed)
{
	if (w->fd < 0)
		return;
	w->poll.data = w->user;
	uv_close((uv_handle_t *)&w->poll, on_closed);
	close(w->fd);
	w->fd = -1;
}
