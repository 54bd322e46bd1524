// Reports when an interface of the machine comes, goes or changes, so that nobody needs to poll for it. The kernel does
// not say reliably what has changed, so the callback must check.
// Threads: the loop's. Acts in the network namespace of the thread that opened it.
#pragma once

#include <uv.h>

#include "common/base/error.h"

struct link_watch {
	uv_poll_t poll;
	int fd; // -1: not open
	void (*on_change)(void *user); // many changes at once are one
	void *user;
};

// Subscribes to the kernel's link notifications. After a failure, which is ERR_IO, `fd` is -1 and on_change is never
// called.
NODISCARD int link_watch_open(struct link_watch *w, uv_loop_t *loop, void (*on_change)(void *user), void *user,
                              struct error *err);

// Discards the pending notifications, so that the caller is not notified of its own changes.
void link_watch_drain(struct link_watch *w);

// Closes the watch, if it is open. Only then is on_closed called, with a handle whose data is `user`.
void link_watch_close(struct link_watch *w, uv_close_cb on_closed);
