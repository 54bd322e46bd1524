// The way of a request for an operation:
//
//   token --> limits --> arguments --> verify --> body --> run --> wait for acknowledgements --> answer
//                                        +--> shared answer (shared.h), or stream (streams.h)
//
// The managers verify the token with each operation. The step `verify` asks them beforehand: for an anonymous caller,
// whose body is not read until then, and where the answer may come from another caller's operation.
#pragma once

#include "manager/clients/gateway/context.h"

#define EXCHANGE_SIGN_IN_BYTES 1024 // the largest body without a token

// Starts to handle a request for an operation: identifies the caller, checks the limits, and reads the arguments in the
// request's head.
void exchange_begin(struct gateway *g, struct http_request *r, struct span path, const struct operation *op);
// Handles a piece of the request's body. `n` is 0 at the end of the body, and the operation then runs.
void exchange_on_body(struct http_request *r, const char *bytes, size_t n);
// Frees the request's exchange, and releases its share of the account.
void exchange_on_end(struct http_request *r);

// Resubmits the calls that wait for acknowledgements when they are due, and resumes or gives up the uploads that wait
// for room.
void exchanges_on_tick(struct gateway *g);
