// One run of an operation on a worker, with a caller's token. The worker also parses the body and prints the answer, so that large ones
// do not stall the loop.
#pragma once

#include "manager/clients/gateway/allowance.h"
#include "manager/clients/gateway/context.h"

struct call {
	struct job job; // first
	struct api_call api;
	struct gateway *gateway; // not for the worker
	struct known_caller *caller; // likewise. After session.show it is the caller of the token
	char token[SENDER_TOKEN_BYTES];
	struct ip_addr peer;
	const struct operation *op;
	json_t *args;
	void (*on_done)(struct call *c); // it destroys the call, or submits it again
	void *user;
	uint64_t submitted_ms; // for the first time
	// Optional:
	struct http_body *body;
	bool is_yaml;
	char *if_match; // owned. It is held against the ETag that GET gives at `path`
	struct span path; // call_set_path
	char *path_text; // owned
	bool minds_all_paths;
	bool is_behind_proxy;
	bool accepts_copy;
	const struct sign_on_claim *unproven; // borrowed. The claim's token may have to be created first
	const char *sign_out_url; // borrowed; for session.show under sign-on, where it may be ""
	bool must_create; // If-None-Match: *
	bool wants_reply; // also after a success
	bool wants_gzip;
	struct gateway_gauges *gauges; // for /metrics
	struct allowance allowance;
	// Afterwards:
	json_t *result; // NULL if the operation failed, and for a read or dry run that wants its reply
	json_t *filter; // of a stream: the arguments, with addresses spelled as the result has them
	struct reply reply; // its status is always set
	uint64_t
		wait_ms; // the change is made, but not acknowledged yet, and the caller waits so long. Submitting again takes another look
};

// Creates a call with a copy of the exchange's token and address, since the exchange may end before the call does.
// Takes ownership of `args`. Returns NULL if out of memory.
struct call *call_create(const struct exchange *x, const struct operation *op, json_t *args,
                         void (*on_done)(struct call *c), void *user);
// Copies the request's path into the call, for the checks of path_guard.h. Returns false if out of memory.
bool call_set_path(struct call *c, struct span path);
// Queues the call for a worker.
void call_submit(struct call *c);
// Frees the call, and wipes its token. Accepts NULL.
void call_destroy(struct call *c);
