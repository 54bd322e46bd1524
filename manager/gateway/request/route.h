// Finds the operation of a method and a path. Pure.
#pragma once

#include "manager/api/base/operation.h"
#include "manager/http/syntax.h"

#define ROUTE_ALLOW_BYTES 64

// HEAD finds the row of GET. A literal segment wins over a placeholder. NULL: there is none.
const struct operation *route_lookup(const struct api_area *const *areas, const char *method, struct span path);

// The value of Allow for a path, which is "" if no row has the path. Returns buf.
const char *route_allow(const struct api_area *const *areas, struct span path, char buf[ROUTE_ALLOW_BYTES]);

// The path of the object that a POST to a list has made: the result has a field for the placeholder of the list's items. False: unknown.
bool route_locate(const struct api_area *const *areas, const struct operation *op, const json_t *result, char *buf,
                  size_t size);

bool route_parse_placeholder(struct span segment, char ret_name[NAME_BYTES]); // "{vip}"
