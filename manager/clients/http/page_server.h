// Serves one page over HTTP/1.1: made when somebody asks for it, and shared by all who ask for a time after that.
//
//   GET, HEAD of the path   200 with the page; whoever asks while it is being made waits for it. 503: it could not be made
//   GET, HEAD of a check    200, or 503 with what is wrong
//   other paths             404 that names the path
//   other methods           405
//   anything else           400
//
// One request a connection. Who has not sent it in time, or not taken the answer after 15 s, is closed. There are PAGE_VISITORS_MAX connections at most:
// another one takes the place of the first that has not sent its request yet. So 1 MB and a few pages are held at most, whoever connects.
// Threads: everything on that of the loop.
#pragma once

#include <uv.h>

#include "manager/clients/http/listener.h"

enum { PAGE_VISITORS_MAX = 32 };

struct page_server;

struct page_check {
	const char *path; // "/readyz"
	const char *(*find_problem)(void *user); // returns NULL if all is well
};

struct page_server_config {
	struct http_listen listen;
	const char *path; // "/metrics"
	const char *type; // its Content-Type
	uint32_t shared_ms; // for so long the page is as good as new
	uint32_t read_ms; // that a request may take to come
	void (*on_wanted)(struct page_server *s, void *user); // make a page and publish it; comes once until then
	const struct page_check *checks; // borrowed
	uint32_t n_checks;
	void *user;
};

// Creates the server, and starts to listen. Returns ERR_IO if it cannot listen at the address, and ERR_NO_MEMORY if out
// of memory.
NODISCARD int page_server_create(uv_loop_t *loop, const struct page_server_config *config,
                                 struct page_server **ret_server, struct error *err);

// Replaces the page, and sends it to the waiting requests. Takes ownership of the bytes, and calls free() on them when
// no answer uses them any more. `bytes` is NULL if the page could not be made.
void page_server_publish(struct page_server *s, char *bytes, size_t n);

// Stops the server. The last of its memory is freed in the next loop iteration. Accepts NULL.
void page_server_destroy(struct page_server *s);
