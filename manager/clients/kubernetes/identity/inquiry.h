// One JOIN_REQUEST to the leader. It tries each manager once, and follows one redirect from each.
// manager_link cannot carry it: a joining client gets one request for each connection, and the caller must know when it
// is refused.
#pragma once

#include "common/io/rpc/conn.h"
#include "manager/clients/kubernetes/secret/secret.h"

struct kube_inquiry {
	uv_loop_t *loop;
	struct credentials *credentials; // borrowed, as the request's texts are
	struct kube_managers managers;
	struct join_request request;
	// `reply` is NULL after a failure. ERR_DENIED: a manager refuses the certificate or the token, or is of another authority.
	void (*on_end)(const struct join_reply *reply, const struct error *err, void *user);
	void *user;
	// Its own, and 0 at the start:
	struct conn *conn;
	uint32_t n_tried;
	bool is_redirected;
	char target[ENDPOINT_TEXT_BYTES];
	struct error failure;
};

// Starts the inquiry with the first manager. `on_end` may be called before this returns.
void kube_inquiry_begin(struct kube_inquiry *q);
// Closes the inquiry's connection, if it has one. No callback follows.
void kube_inquiry_cancel(struct kube_inquiry *q);
