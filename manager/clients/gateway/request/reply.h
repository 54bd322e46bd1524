// What the gateway answers, ready to be sent: a result, a file, or a problem document (RFC 9457). Pure.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/http/body.h"

#define REPLY_ETAG_BYTES 32

struct problem {
	unsigned status;
	struct error err; // its text is the detail
};

// Fills *p with a status and a formatted text. Returns false, so that a function that returns true on success can fail
// with `return problem_set(...)`.
bool problem_set(struct problem *p, unsigned status, const char *format, ...) __attribute__((format(printf, 3, 4)));
// Fills *p with a status and a text about one field. Returns false, like problem_set.
bool problem_set_field(struct problem *p, unsigned status, const char *field, const char *text);

// Fills *p from the error of an operation that has failed.
void problem_from_call(struct problem *p, const struct api_call *call);

struct reply {
	unsigned status;
	const char *type;
	char etag[REPLY_ETAG_BYTES]; // may be ""
	struct copy_source copy;
	struct http_body *body;
	struct http_body *gzipped; // may be NULL
};

// Returns a reply with the JSON value as its body. If out of memory, the reply has status 503 and no body.
struct reply reply_from_json(unsigned status, const json_t *value);
// Appends an item to the JSON text of a list. *list starts as NULL. Returns false if out of memory.
bool reply_print_item(struct http_body **list, const json_t *item);

// Inserts a list from reply_print_item at its placeholder in the reply's JSON (see struct list_printer), and takes
// ownership of the list. If out of memory, the reply gets status 503 and no body.
void reply_insert_list(struct reply *r, struct http_body *list);

// Returns a reply with the text as its body, and takes ownership of the text. If out of memory, the reply has status
// 503 and no body.
struct reply reply_from_text(const char *type, char *text, size_t n);
// Returns a reply with the problem document as its body. If out of memory, the reply has status 503 and no body.
struct reply reply_from_problem(const struct problem *p);

// Adds a gzipped copy of the body to the reply, unless the body is small.
void reply_compress(struct reply *r);
// Returns a copy of the reply that has its own references to the same bodies.
struct reply reply_share(const struct reply *r);
// Returns the size in bytes of the reply's plain and gzipped bodies together.
size_t reply_size(const struct reply *r);
void reply_fini(struct reply *r);
