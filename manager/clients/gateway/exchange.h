// The way of a request for an operation:
//
//   token --> limits --> arguments --> verify --> body --> run --> wait for acknowledgements --> answer
//                                        +--> shared answer (shared.h), or stream (streams.h)
//
// The managers verify the token with each operation. The step `verify` asks them beforehand: for a stranger, whose body is not read until
// then, and where the answer may come from another caller's operation.
#pragma once

#include "manager/clients/gateway/context.h"

#define EXCHANGE_SIGN_IN_BYTES 1024 // the largest body without a token

void exchange_begin(struct gateway *g, struct http_request *r, struct span path, const struct operation *op);
void exchange_on_body(struct http_request *r, const char *bytes, size_t n);
void exchange_on_end(struct http_request *r);

void exchanges_on_tick(struct gateway *g);
