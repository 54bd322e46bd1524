// Sends replies, with the header fields that all answers have, and counts them.
#pragma once

#include "manager/clients/gateway/context.h"

// Sends a reply with the usual header fields. The fields of `extra`, which may be NULL, replace usual ones of the same
// name.
void answer_send(struct gateway *g, struct http_request *r, const struct reply *reply, const struct http_answer *extra);
void answer_problem(struct gateway *g, struct http_request *r, const struct problem *p,
                    const struct http_answer *extra);

// Sends a static file, or 304 if If-None-Match has its ETag. A browser may cache the file, but must revalidate it.
void answer_file(struct gateway *g, struct http_request *r, const struct reply *file);

// Sends the reply to an exchange, and charges it to the caller's account until it is sent. If the account is full, a
// read gets 429 instead.
void answer_exchange(struct exchange *x, const struct reply *reply, const struct http_answer *extra);
void answer_no_memory(struct exchange *x);

void answer_begin_stream(struct exchange *x);

#define ANSWER_FIELD(name, value) (&(const struct http_answer){ .n_fields = 1, .fields = { { (name), (value) } } })
