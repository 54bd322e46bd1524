#include <string.h>

#include "manager/clients/api/audit/audit_walk.h"
#include "manager/clients/api/audit/audit_window.h"

static int add_to_window(const char *key, const char *line, json_t *record, void *window, struct error *err)
{
	audit_window_consider(window, key, record, strlen(line));
	return 0;
}

static int list_records(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct audit_window window;
	struct audit_walk walk = { .take = add_to_window, .user = &window };
	const uint32_t limit = (uint32_t)json_get_number(args, "limit");
	int code = audit_walk_select(&walk, args, &call->err);
	if (code == 0)
		code = audit_window_init(&window, &walk.wanted, limit != 0 ? limit : PAGE_ITEMS_MAX,
		                         json_get_text(args, "cursor"), &call->err);
	if (code != 0)
		return code == ERR_INVALID ? api_bad_request(call) : code;
	walk.warnings = json_array();
	walk.marks = json_object();
	code = audit_walk_run(&walk, call->managers, &call->err);
	if (code == 0 && walk.n_answers == 0) {
		const char *why = json_string_value(json_array_get(walk.warnings, 0));
		code = error_set(&call->err, ERR_UNAVAILABLE, "%s", why != nullptr ? why : "no manager answers");
	}
	*ret_result = audit_window_finish(&window);
	json_object_set_new(*ret_result, "warnings", walk.warnings);
	json_object_update_new(*ret_result, walk.marks);
	return code;
}

static const struct shape shapes[] = {
	{ "AuditRecord",
	  "{time: time, who: string, from: string (The address that connected to the manager.), manager: integer, "
	  "entry?: integer (Of the Raft log.), item?: integer, version?: integer, what: string, object: string, "
	  "member?: string (The private address that the object had at the time.), "
	  "before?: any, after?: any, text?: string, "
	  "diff?: any (What has changed, in place of `before` and `after`, if an earlier record that they need is gone.), "
	  "base?: any, "
	  "caller?: {id?: string, name?: string, person?: string, person_name?: string, "
	  "gateway: string, address?: address} "
	  "(Of a request through a gateway: the token, and the client's address as the gateway reports it.)}",
	  "A change, a refusal or a reading of secrets." },
	{ 0 },
};

static const struct operation operations[] = {
	{ "audit.list", "GET", "/v1/audit", "List the audit record",
	  "For operators and viewers. The oldest record comes first. A page of large records may be shorter than its "
	  "limit.",
	  ARGUMENTS(ARG("since", ARG_TEXT, IN_QUERY, "A time, or an age like 2h. The default is 24 hours before `until`."),
	            ARG("until", ARG_TEXT, IN_QUERY, "A time, or an age. The default is now."),
	            ARG("who", ARG_TEXT, IN_QUERY, "A role, or an identity like operator/alice."),
	            ARG("what", ARG_TEXT, IN_QUERY, "A kind of record, like vip-changed or refused."),
	            ARG("object", ARG_TEXT, IN_QUERY, "The address or name of an object."), ARGS_PAGE),
	  "{items: [AuditRecord], next: string|null, warnings: [string] (About managers whose records are missing.), "
	  "time_uncertain?: UncertainTime}",
	  .run = list_records },
	{ 0 },
};

const struct api_area audit_area = {
	.title = "Audit", .text = "Who changed what, and who was refused.", .operations = operations, .shapes = shapes
};
