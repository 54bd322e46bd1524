// Short words for the rows of fields.h; only for files that have some.
#pragma once

#include "common/model/schema_features.h"
#include "common/model/fields.h"

// Where a field is, and what its messages call it. What follows in a row of a number are its range, default and unit.
#define AT(struct_name, field) AS(#field, struct_name, field)
#define AS(name, struct_name, field) \
	.member = name, .offset = offsetof(struct struct_name, field), .size = sizeof(((struct struct_name *)0)->field)
#define NUMBER(...) .type = FIELD_NUMBER, AT(__VA_ARGS__)
#define LIST(list_type, struct_name, field) LIST_AS(#field, list_type, struct_name, field)
#define LIST_AS(name, list_type, struct_name, field) LIST_AT(name, list_type, struct_name, n_##field, field)
#define LIST_AT(name, list_type, struct_name, number, items)                          \
	.type = list_type, .member = name, .count = offsetof(struct struct_name, number), \
	.offset = offsetof(struct struct_name, items), .size = sizeof *((struct struct_name *)0)->items
// A member that is a struct of `n`, `capacity` and `items`.
#define GROWING(name, struct_name, field) LIST_AT(name, FIELD_LIST, struct_name, field.n, field.items), .grows = true
#define UNKNOWN(struct_name) .type = FIELD_UNKNOWN, AS(nullptr, struct_name, unknown)
#define RECORD(rows) .fields = rows, .n_fields = sizeof(rows) / sizeof *(rows)
