// What the gateway answers, ready to be sent: a result, a file, or a problem document (RFC 9457). Pure.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/http/body.h"

#define REPLY_ETAG_BYTES 32

struct problem {
	unsigned status;
	struct error err; // its text is the detail
};

// Both return false, for `return problem_set(...)` in a function that says whether all is well.
bool problem_set(struct problem *p, unsigned status, const char *format, ...) __attribute__((format(printf, 3, 4)));
bool problem_set_field(struct problem *p, unsigned status, const char *field, const char *text);

// Of an operation that has failed.
void problem_from_call(struct problem *p, const struct api_call *call);

struct reply {
	unsigned status;
	const char *type;
	char etag[REPLY_ETAG_BYTES]; // may be ""
	struct copy_source copy;
	struct http_body *body;
	struct http_body *gzipped; // may be NULL
};

// When memory is short, they give status 503 and no body.
struct reply reply_from_json(unsigned status, const json_t *value);
// Adds an item to the text of a list, which starts as NULL. False: out of memory.
bool reply_print_item(struct http_body **list, const json_t *item);

// Takes that text, and puts it in the place that the reply's JSON has for it (struct list_printer).
void reply_insert_list(struct reply *r, struct http_body *list);

struct reply reply_from_text(const char *type, char *text, size_t n); // takes the text
struct reply reply_from_problem(const struct problem *p);

void reply_compress(struct reply *r); // unless it is small
struct reply reply_share(const struct reply *r);
size_t reply_size(const struct reply *r);
void reply_fini(struct reply *r);
