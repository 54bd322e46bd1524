#include "manager/clients/api/tenants/tenants.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/api/base/page.h"
#include "manager/audit/object_json.h"
#include "manager/core/queries/query_filter.h"
#include "manager/core/queries/query_keys.h"

struct listing {
	struct shares_request which;
	json_t *rows; // by name
};

static void put_share(json_t *row, const struct tenant_share *s)
{
	json_object_set_new(row, "history_bytes", json_integer((json_int_t)s->history_bytes));
	json_object_set_new(row, "events", json_integer((json_int_t)s->events));
	json_object_set_new(row, "connections", json_integer((json_int_t)s->connections));
	json_object_set_new(row, "requests", json_integer((json_int_t)s->requests));
	json_object_set_new(row, "delayed", json_integer((json_int_t)s->delayed));
}

// Returns the row of a tenant, and creates it if it is missing.
static json_t *row_of(json_t *rows, const struct store *state, const char *tenant)
{
	json_t *row = json_object_get(rows, tenant);
	if (row != nullptr)
		return row;
	const struct quota *quota = store_lookup_quota(state, tenant);
	struct quota none = {};
	text_copy(none.tenant, sizeof none.tenant, tenant);
	row = object_json_of_quota(quota != nullptr ? quota : &none);
	for (enum quota_kind k = 0; k < QUOTA_KINDS; k++)
		json_object_set_new(row, quota_kind_name(k), json_integer(0));
	json_object_set_new(row, "bytes", json_integer(0));
	put_share(row, &(struct tenant_share){});
	json_object_set_new(rows, tenant, row);
	return row;
}

static void add_usage(json_t *row, const struct quota_usage *usage, uint64_t n_bytes)
{
	json_t *bytes = json_object_get(row, "bytes");
	json_integer_set(bytes, json_integer_value(bytes) + (json_int_t)n_bytes);
	for (enum quota_kind k = 0; k < QUOTA_KINDS; k++) {
		json_t *n = json_object_get(row, quota_kind_name(k));
		json_integer_set(n, json_integer_value(n) + (json_int_t)usage->n[k]);
	}
}

// A tenant without documents or quotas is listed only if its requests were delayed.
static void add_share(const struct api_call *call, json_t *rows, const struct tenant_share *s)
{
	if (s->document_bytes > 0)
		add_usage(row_of(rows, &call->state, s->tenant), &s->usage, s->document_bytes);
	if (s->delayed > 0 || json_object_get(rows, s->tenant) != nullptr)
		put_share(row_of(rows, &call->state, s->tenant), s);
}

// Fetches the tenants' shares into the rows, until they cover one row more than the page has.
static int add_shares(struct api_call *call, struct listing *l)
{
	struct message request = { .type = MESSAGE_SHARES_REQUEST, .shares_request = l->which };
	struct shares_request *r = &request.shares_request;
	uint32_t n_listed = 0;
	for (bool has_more = true; has_more;) {
		struct message reply;
		r->limit = r->limit < SHARES_PER_REPLY ? 2 * r->limit : 0;
		TRY(client_request(call->client, &request, MESSAGE_SHARES_REPLY, &reply, &call->err));
		for (uint32_t i = 0; i < reply.shares.n; i++) {
			add_share(call, l->rows, &reply.shares.items[i]);
			n_listed += json_object_get(l->rows, reply.shares.items[i].tenant) != nullptr;
		}
		has_more = reply.shares.more && reply.shares.n > 0 && (l->which.limit == 0 || n_listed <= l->which.limit);
		if (has_more) {
			memcpy(r->from, reply.shares.items[reply.shares.n - 1].tenant, NAME_BYTES);
			query_keys_skip_name(r->from);
		}
		message_fini(&reply);
	}
	return 0;
}

static int add_rows(struct api_call *call, struct listing *l)
{
	const struct store *state = &call->state;
	for (uint32_t i = 0; i < state->quotas.n; i++)
		(void)row_of(l->rows, state, ((const struct quota *)store_at(&state->quotas, i))->tenant);
	return add_shares(call, l);
}

static json_t *make_page(const struct listing *l)
{
	const char *name;
	json_t *row;
	json_t *items = json_array();
	json_object_foreach(l->rows, name, row)
	{
		if (query_text_is_in(l->which.text, name))
			json_array_append(items, row);
	}
	json_auto_t *cut = json_pack("{s:s, s:i}", "cursor", l->which.from, "limit",
	                             l->which.limit != 0 ? (int)l->which.limit : INT32_MAX);
	return page_cut(items, cut, "tenant");
}

int tenants_list(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct listing l = { .which.limit = (uint32_t)json_get_number(args, "limit") };
	struct query quotas = { .kind = OBJECT_QUOTA, .limit = l.which.limit != 0 ? l.which.limit + 1 : 0 };
	const char *cursor = json_get_text(args, "cursor");
	if (cursor[0] != '\0' && !(text_is_name(cursor) && text_copy(l.which.from, NAME_BYTES, cursor)))
		return api_refuse(call, "cursor: must be the \"next\" of a page of this list");
	query_filter_set_text(l.which.text, sizeof l.which.text, json_get_text(args, "q"));
	memcpy(quotas.filter.text, l.which.text, NAME_BYTES);
	memcpy(quotas.from.name, l.which.from, NAME_BYTES);
	json_auto_t *rows = json_object();
	l.rows = rows;
	TRY(api_query(call, quotas));
	TRY(add_rows(call, &l));
	*ret_result = make_page(&l);
	return 0;
}

static int get_quota(struct api_call *call, const char *tenant)
{
	if (!text_is_name(tenant))
		return api_refuse(call, "tenant: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -");
	return api_query(call, query_name(OBJECT_QUOTA, QUERY_KEY, tenant, 0));
}

int tenants_show(struct api_call *call, json_t *args, json_t **ret_result)
{
	const char *tenant = json_get_text(args, "tenant");
	json_auto_t *rows = json_object();
	struct listing l = { .which.limit = 1, .rows = rows };
	text_copy(l.which.from, NAME_BYTES, tenant);
	TRY(get_quota(call, tenant));
	TRY(add_rows(call, &l));
	*ret_result = json_incref(json_object_get(rows, tenant));
	edit_set_etag(call, object_key_of_name(OBJECT_QUOTA, tenant));
	if (*ret_result == nullptr)
		return error_set(&call->err, ERR_NOT_FOUND, "tenant: \"%s\" has no VIP, security group or quota", tenant);
	return 0;
}

// Reads the argument max_<what> into *limit if it is given. Returns true if a limit is set afterwards.
static bool read_limit(const json_t *args, const char *what, uint32_t *limit)
{
	char name[NAME_BYTES];
	text_format(name, sizeof name, "max_%s", what);
	if (json_object_get(args, name) != nullptr)
		*limit = (uint32_t)json_get_number(args, name);
	return *limit != 0;
}

static int try_set(struct api_call *call, json_t *args, json_t **ret_result)
{
	const char *tenant = json_get_text(args, "tenant");
	TRY(get_quota(call, tenant));
	const struct quota *old = store_lookup_quota(&call->state, tenant);
	struct change change = { .key = object_key_of_name(OBJECT_QUOTA, tenant) };
	change.quota = old != nullptr ? *old : (struct quota){};
	memcpy(change.quota.tenant, change.key.name, sizeof change.quota.tenant);
	change.is_delete = !read_limit(args, "mb", &change.quota.max_mb);
	change.is_delete &= !read_limit(args, "networks", &change.quota.max_networks);
	change.is_delete &= !read_limit(args, "addresses", &change.quota.max_addresses);
	for (enum quota_kind k = 0; k < QUOTA_KINDS; k++)
		change.is_delete &= !read_limit(args, quota_kind_name(k), &change.quota.most[k]);
	if (json_object_get(args, "exempt") != nullptr &&
	    edit_read_ports(args, "exempt", LIMIT_EXEMPTIONS, change.quota.exempt, &change.quota.n_exempt, &call->err) != 0)
		return api_bad_request(call);
	if (json_object_get(args, "connection_log") != nullptr)
		change.quota.logs_connections = strcmp(json_get_text(args, "connection_log"), "all") == 0;
	change.is_delete &= change.quota.n_exempt == 0 && !change.quota.logs_connections;
	struct submission s = { .changes = { 1, 1, &change } };
	TRY(schema_step_from(call->state.schema, call->managers, &s.changes, &s.schema, &call->err));
	TRY(edit_submit(call, args, change.key, &s));
	*ret_result = submission_result(&s, "set", json_pack("{s:s}", "tenant", tenant));
	return 0;
}

int tenants_set(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_set, ret_result);
}
