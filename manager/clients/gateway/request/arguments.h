// Gathers the arguments of an operation from the parts of an HTTP request. operation_check then validates their values.
//
// Each function adds to `args`, or returns false with a problem. Pure. Fuzz target: tests/fuzz/gateway_request.
#pragma once

#include "manager/clients/gateway/request/reply.h"
#include "manager/clients/http/syntax.h"

// Reads the arguments that are placeholders in the operation's path. `path` must match the operation's row.
bool arguments_read_path(const struct operation *op, struct span path, json_t *args, struct problem *p);
// Reads the arguments in the query string, and sets the default `limit` of a paged operation.
bool arguments_read_query(const struct operation *op, struct span query, json_t *args, struct problem *p);

// Reads If-Match or If-None-Match into the operation's version argument. If-Match with `*` or with several tags adds
// nothing, and sets *ret_needs_etag instead: the caller must then compare it with the object's current ETag.
bool arguments_read_conditions(const struct operation *op, const char *if_match, const char *if_none_match,
                               json_t *args, bool *ret_needs_etag, struct problem *p);

// Checks that Content-Range is absent or covers the whole body, because a part of an object must not be taken for the
// whole (RFC 9110, section 14.5).
bool arguments_check_range(const char *content_range, uint64_t n_body_bytes, struct problem *p);

// Finds out whether the body is JSON or YAML, and refuses other types and compressed bodies with 415. A body without
// Content-Type counts as JSON.
bool arguments_read_format(const char *content_type, const char *content_encoding, bool *ret_is_yaml,
                           struct problem *p);
bool arguments_read_body(const struct operation *op, const struct http_body *body, bool is_yaml, json_t *args,
                         struct problem *p);

// Returns the operation's first argument that has this place, or NULL if there is none.
const struct argument *arguments_find(const struct operation *op, enum argument_place place);
