// Sends replies, with the header fields that all answers have, and counts them.
#pragma once

#include "manager/clients/gateway/context.h"

// The fields of `extra`, which may be NULL, replace the usual ones of their name.
void answer_send(struct gateway *g, struct http_request *r, const struct reply *reply, const struct http_answer *extra);
void answer_problem(struct gateway *g, struct http_request *r, const struct problem *p,
                    const struct http_answer *extra);

// A browser may keep it, but has to ask whether it is current.
void answer_file(struct gateway *g, struct http_request *r, const struct reply *file);

// The reply counts against the caller's account until it is sent. If that is full, a read gets 429 instead.
void answer_exchange(struct exchange *x, const struct reply *reply, const struct http_answer *extra);
void answer_no_memory(struct exchange *x);

void answer_begin_stream(struct exchange *x);

#define ANSWER_FIELD(name, value) (&(const struct http_answer){ .n_fields = 1, .fields = { { (name), (value) } } })
