// An operation takes JSON, asks the managers, and returns JSON or a problem. Its row describes it to anantactl, the gateway and OpenAPI.
//
// Threads: the gateway runs many operations at once, each with its own client. So they use no stdio, files, environment or mutable statics.
#pragma once

#include "common/base/reason.h"
#include "manager/clients/rpc/client.h"
#include "manager/clients/documents/json_values.h"

// A result is described by a shape, in this notation:
//
//   string  integer  number  boolean  null  address  time  any
//   'word'                    exactly this string
//   [A]                       a list
//   {a: A, b?: B (its text)}  an object, which may lack b
//   {...Name, c: C}           the fields of another shape, and c
//   {*: A}                    an object with any keys
//   A|B                       either
//   Page<A>                   {items: [A], next: string|null}
//   Name                      a named shape of any area
//
// VipDocument, GroupDocument, NetworkDocument, SettingsDocument, SettingsInput, Wait and Problem are always defined.
struct shape {
	const char *name; // NULL ends a list
	const char *notation;
	const char *text;
};

enum argument_type {
	ARG_TEXT, // of at most `most` bytes; 0: ARG_TEXT_MAX
	ARG_NUMBER, // `least` to `most`; 0: any
	ARG_FLAG,
	ARG_ADDRESS, // a member of a private network may be named as ADDRESS%NETWORK. The operation gets its DIP
	ARG_MUX_NAME, // its name, or one of its addresses. The operation gets the name
	ARG_HOST_NAME, // likewise, of a host or a whole server
	ARG_WORD, // one of the words in `shape`: "'tcp'|'udp'"
	ARG_JSON, // described by `shape`, and checked by the operation. Only in a body
};

// Where an HTTP request has it. An operation gets all arguments in one object.
enum argument_place {
	IN_QUERY,
	IN_PATH, // as {name}; always required
	IN_BODY, // a field of the body
	AS_BODY, // the whole body
	IN_IF_MATCH, // If-Match: "N". If-None-Match: * gives 0
};

#define ARG_TEXT_MAX 1024
#define PAGE_ITEMS_DEFAULT 100
#define PAGE_ITEMS_MAX 1000
#define WAIT_SECONDS_MAX 60

struct argument {
	const char *name; // NULL ends a list
	enum argument_type type;
	enum argument_place place;
	const char *text; // one sentence
	bool is_required;
	uint64_t least;
	uint64_t most;
	const char *shape;
};

// clang-format off
#define ARGUMENTS(...) (const struct argument[]){ __VA_ARGS__, { 0 } }
#define ARG(name_, type_, place_, text_, ...) { .name = (name_), .type = (type_), .place = (place_), .text = (text_), __VA_ARGS__ }
// clang-format on

// The gateway sets `limit` if the request does not. Without it, as anantactl may ask, an operation returns all items.
#define ARGS_PAGE                                                                                                  \
	ARG("limit", ARG_NUMBER, IN_QUERY, "The largest number of items in the page. The default is 100.", .least = 1, \
	    .most = PAGE_ITEMS_MAX),                                                                                   \
		ARG("cursor", ARG_TEXT, IN_QUERY, "The `next` of the previous page.")
#define ARG_DRY_RUN ARG("dry_run", ARG_FLAG, IN_QUERY, "Check the change and return its plan, but change nothing.")
#define ARG_IF_VERSION \
	ARG("if_version", ARG_NUMBER, IN_IF_MATCH, "Make the change only if the object still has this ETag.")
// operation_run does the waiting, for the result's "version", and adds "wait" to the result.
#define ARG_WAIT                                                                                       \
	ARG("wait", ARG_NUMBER, IN_QUERY,                                                                  \
	    "Wait up to so many seconds until all connected muxes and hosts have the change.", .least = 1, \
	    .most = WAIT_SECONDS_MAX)

// The tree of a long list takes 20 times as much memory as its text. So a caller that only prints the result may take
// the items one by one. The result then has a string of one zero byte in place of that list, and only one such list.
struct list_printer {
	bool (*print)(struct list_printer *printer, json_t *item); // false: out of memory
};

// One run of an operation. Its caller sets the first five members, and zeroes the rest.
struct api_call {
	struct client *client;
	const struct client_config *managers; // to ask each manager itself
	struct figure_history *figures; // only a gateway has one
	struct list_printer *printer; // may be NULL
	bool is_behind_proxy; // the gateway has trusted proxies, so new names must be safe in URLs
	bool may_consume_args; // the operation may remove arguments that it has read
	const struct document_kind *documents; // operation_run copies it from the operation's row
	// Room for the managers' answers, which operation_run frees:
	struct store state;
	struct store troubled;
	struct node_list nodes;
	struct leases_reply leases;
	struct traffic_findings failing;
	// After a success:
	bool is_created; // 201
	bool has_etag;
	uint64_t etag; // the `if_version` for a change of this object
	struct error err; // after a failure
};

struct operation {
	const char *name; // "vip.show"; NULL ends a list
	const char *method;
	const char *path; // "/v1/vips/{vip}"
	const char *summary; // "Show a VIP"
	const char *text; // may be NULL
	const struct argument *arguments; // may be NULL
	const char *result; // a shape
	bool may_create; // sets is_created
	bool has_etag;
	bool etag_covers_result; // the result has no live state beside the tagged configuration, so a read may get 304
	// The result depends only on the arguments and on what the caller may see, so callers who accept a stale answer may share one.
	bool is_shared;
	bool follows_change; // it shows the progress of a change, which needs that change's verb instead of "read"
	bool is_stream; // the gateway also serves it as text/event-stream
	bool needs_no_token; // its arguments prove the caller
	const struct document_kind *documents; // for an operation of manager/clients/api/plan/documents.h
	// The arguments fit the row. Returns 0 or the code of call->err.
	int (*run)(struct api_call *call, json_t *args, json_t **ret_result);
};

struct api_area {
	const char *title;
	const char *text;
	const struct operation *operations;
	const struct shape *shapes; // may be NULL
};

// Returns the operation's argument of this name, or NULL if there is none.
const struct argument *operation_argument(const struct operation *op, const char *name);

// Validates an object of arguments against the operation's row. Returns ERR_INVALID if they do not match.
NODISCARD int operation_check(const struct operation *op, json_t *args, struct error *err);

// Checks the arguments, which stay the caller's, and runs the operation. The result is the caller's; it is NULL after a failure.
NODISCARD int operation_run(const struct operation *op, struct api_call *call, json_t *args, json_t **ret_result);

// ---- for operations ----

// Marks call->err as a bad request, and returns its code.
int api_bad_request(struct api_call *call);

// Sets call->err to a bad request with a formatted sentence, and returns ERR_INVALID.
#define api_refuse(call, ...) error_because(&(call)->err, REASON_BAD_REQUEST, __VA_ARGS__)

// Turns a lost race with another writer in call->err into a failed precondition. The error is then final, because the
// caller has named a version that is gone. Leaves other errors alone, and returns the code of call->err.
int api_fail_precondition(struct api_call *call);

typedef int api_attempt_fn(struct api_call *call, void *user, bool is_last);
// Runs an attempt to read, change and submit, and repeats it while it loses a race with another writer (RETRY_AFRESH).
// Makes at most `n_attempts` attempts.
NODISCARD int api_retry(struct api_call *call, uint32_t n_attempts, api_attempt_fn *attempt, void *user);

// Runs client_query, and replaces call->state with the answer.
NODISCARD int api_query(struct api_call *call, struct query query);
// Runs client_query_more, which adds the answer to call->state.
NODISCARD int api_query_more(struct api_call *call, struct query query);

// Appends an item to the long list of a result, or passes the item to `printer` if there is one. Takes ownership of the
// item. *list begins as an empty array, and may be replaced. Returns false if out of memory.
NODISCARD bool api_list_append(struct list_printer *printer, json_t **list, json_t *item);

// Frees the managers' answers that the call holds.
void api_call_clear(struct api_call *call);
