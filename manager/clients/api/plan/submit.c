#include "manager/clients/api/plan/submit.h"

#include "common/base/scope.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/rpc/transaction.h"

static bool may_raise(const struct client_config *managers, const struct submission *s)
{
	if (s->schema.to == 0 || s->terms.is_dry_run || managers->confirm_raise == nullptr)
		return true;
	json_auto_t *step = schema_step_make(&s->schema);
	return managers->confirm_raise(json_get_text(step, "text"), managers->user);
}

// Sends the command once. This is the only place where a client raises the schema.
static int send_once(struct api_call *call, struct submission *s)
{
	struct message m = { .type = MESSAGE_COMMAND_REQUEST, .changes = s->changes, .ops = s->ops, .terms = s->terms };
	struct message reply;
	call->err = (struct error){};
	if (!may_raise(call->managers, s))
		return error_set(&call->err, ERR_VERSION, "nothing was changed");
	if (s->schema.to != 0)
		m.terms.schema = s->schema.to;
	if (s->ops.n == 0 && !s->wants_members)
		return transaction_submit(call->client, &s->changes, &m.terms, &s->version, &s->is_unchanged, &call->err);
	TRY(client_request(call->client, &m, MESSAGE_COMMAND_REPLY, &reply, &call->err));
	s->version = reply.version;
	s->is_unchanged = reply.is_unchanged;
	memcpy(s->members, reply.members, sizeof s->members);
	return 0;
}

static int send_raising(struct api_call *call, struct submission *s)
{
	struct error err = {};
	if (schema_step_find(call->managers, &s->changes, &s->schema, &err) != 0)
		return error_copy(&call->err, &err);
	if (s->schema.refusal.code != 0)
		return error_copy(&call->err, &s->schema.refusal);
	if (s->schema.to == 0) // no higher schema would help, so the leader's refusal stands
		return call->err.code;
	return send_once(call, s);
}

// Refuses new VIP names that are not safe in URLs behind a proxy. A VIP that already has such a name keeps it.
static int check_new_names(struct api_call *call, const struct change_list *changes)
{
	for (uint32_t i = 0; call->is_behind_proxy && i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		bool exists = false;
		if (c->key.kind != OBJECT_VIP || c->is_delete || vip_name_is_safe_in_urls(c->vip->name))
			continue;
		TRY(vip_find_name(call, c->vip->name, c->vip->tenant, &exists));
		if (!exists)
			return error_set(&call->err, ERR_INVALID,
			                 "name: behind a proxy, the URL of \"%s\" could lead to another object; " VIP_NAME_URL_RULE,
			                 c->vip->name);
	}
	return 0;
}

// The leader is asked first: the cluster nearly always has the schema, so the other managers need not answer.
int api_submit(struct api_call *call, const json_t *args, struct submission *s)
{
	s->terms.is_dry_run = s->terms.is_dry_run || json_get_flag(args, "dry_run");
	TRY(check_new_names(call, &s->changes));
	if (s->schema.refusal.code != 0) // a leader that lacks the feature would store its fields without effect
		return error_copy(&call->err, &s->schema.refusal);
	int code = send_once(call, s);
	if (code == ERR_VERSION && s->schema.from == 0)
		code = send_raising(call, s);
	if (json_given(args, "if_version") != nullptr)
		api_fail_precondition(call);
	return code;
}

json_t *submission_result(const struct submission *s, const char *what, json_t *result)
{
	json_object_update_new(result, json_pack("{s:s, s:I, s:o*, s:o*}", "result", s->is_unchanged ? "unchanged" : what,
	                                         "version", (json_int_t)s->version, "dry_run",
	                                         s->terms.is_dry_run ? json_true() : nullptr, "schema",
	                                         schema_step_make(&s->schema)));
	return result;
}
