// Lists and shows security groups.
#include "manager/clients/api/groups/groups.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "manager/clients/api/base/page.h"
#include "manager/core/queries/query_filter.h"
#include "manager/clients/documents/group_json.h"

#define SINGLE_QUERIES_MAX 16 // the members of more groups are fetched by tenant

int groups_read_path(struct api_call *call, const json_t *args, struct group_path *ret_path)
{
	const char *tenant = json_get_text(args, "tenant");
	const char *name = json_get_text(args, "name");
	ret_path->id = security_group_id(tenant, name);
	text_format(ret_path->text, sizeof ret_path->text, "%s/%s", tenant, name);
	if (text_is_name(tenant) && text_is_name(name))
		return 0;
	return api_refuse(call, "%s: must be 1 to 63 characters from A-Z a-z 0-9 . _ -",
	                  text_is_name(tenant) ? "name" : "tenant");
}

struct group_view {
	const struct security_group *group;
	json_int_t n_members;
	json_int_t n_refused[RULE_DIRECTIONS]; // by the hosts that answer
};

static struct group_view *find_view(struct group_view *views, const struct store *state, const struct ip_addr *id)
{
	return sorted_lookup(id, views, state->groups.n, sizeof *views, ip_addr_compare_pointed);
}

static void add_up(struct group_view *views, const struct store *state, const struct node_list *hosts)
{
	for (uint32_t i = 0; i < state->groups.n; i++)
		views[i].group = store_group(state, i);
	for (uint32_t i = 0; i < state->policies.n; i++) {
		for (uint32_t k = 0; k < store_policy(state, i)->n_groups; k++) {
			struct group_view *v = find_view(views, state, &store_policy(state, i)->groups[k]);
			if (v != nullptr)
				v->n_members++;
		}
	}
	for (uint32_t i = 0; i < hosts->n; i++) {
		for (uint32_t k = 0; k < hosts->items[i].n_groups; k++) {
			const struct group_refusals *r = &hosts->items[i].groups[k];
			struct group_view *v = find_view(views, state, &r->id);
			if (v == nullptr)
				continue;
			v->n_refused[RULE_IN] += (json_int_t)r->n_in;
			v->n_refused[RULE_OUT] += (json_int_t)r->n_out;
		}
	}
}

// Fetches the members of the groups in call->state. `is_all` says that these are all groups that the caller sees.
static int fetch_members(struct api_call *call, bool is_all)
{
	const uint32_t n = call->state.groups.n;
	if (is_all && n > SINGLE_QUERIES_MAX)
		return api_query_more(call, query_all(OBJECT_DIP, WITH_POLICY));
	json_auto_t *asked = json_object();
	for (uint32_t i = 0; i < n; i++) {
		const struct security_group *g = store_group(&call->state, i);
		if (n <= SINGLE_QUERIES_MAX)
			TRY(api_query_more(call, query_addr(OBJECT_DIP, QUERY_GROUP, &g->id, WITH_POLICY)));
		else if (json_object_get(asked, g->tenant) == nullptr)
			TRY(api_query_more(call, query_name(OBJECT_DIP, QUERY_TENANT, g->tenant, WITH_POLICY)));
		json_object_set_new(asked, g->tenant, json_true());
	}
	return 0;
}

// Makes a view of each group in call->state, ordered by id. The caller frees the views with memory_free.
static int get_views(struct api_call *call, bool is_brief, bool is_all, struct group_view **ret_views)
{
	if (!is_brief) {
		TRY(fetch_members(call, is_all));
		TRY(client_get_hosts_of(call->client, &call->state, &call->nodes, &call->err));
	}
	struct group_view *views = memory_array(call->state.groups.n, sizeof *views);
	if (views == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	add_up(views, &call->state, &call->nodes);
	*ret_views = views;
	return 0;
}

static int compare_names(const void *a, const void *b)
{
	const struct security_group *x = ((const struct group_view *)a)->group;
	const struct security_group *y = ((const struct group_view *)b)->group;
	const int order = strcmp(x->tenant, y->tenant);
	return order != 0 ? order : strcmp(x->name, y->name);
}

static json_t *make_status(const struct group_view *v, json_t *members)
{
	return json_pack("{s:o, s:I, s:I}", "members", members, "refused_in", v->n_refused[RULE_IN], "refused_out",
	                 v->n_refused[RULE_OUT]);
}

int groups_list(struct api_call *call, json_t *args, json_t **ret_result)
{
	char next[NAME_BYTES];
	const char *tenant = json_string_value(json_object_get(args, "tenant"));
	const bool is_brief = json_get_flag(args, "brief");
	struct query query =
		tenant != nullptr ? query_name(OBJECT_GROUP, QUERY_TENANT, tenant, 0) : query_all(OBJECT_GROUP, 0);
	query_filter_set_text(query.filter.text, sizeof query.filter.text, json_get_text(args, "q"));
	TRY(page_query(call, args, query, next));
	SCOPED_MEMORY struct group_view *views = nullptr;
	TRY(get_views(call, is_brief, tenant == nullptr && json_given(args, "limit") == nullptr, &views));
	CHECK(views != nullptr);
	qsort(views, call->state.groups.n, sizeof *views, compare_names);
	json_t *items = json_array();
	for (const struct group_view *v = views; v < views + call->state.groups.n; v++) {
		json_t *item = json_pack("{s:s, s:s, s:i}", "tenant", v->group->tenant, "group", v->group->name, "rules",
		                         (int)v->group->n_rules);
		if (!is_brief)
			json_object_update_new(item, make_status(v, json_integer(v->n_members)));
		json_array_append_new(items, item);
	}
	*ret_result = page_make(items, next);
	return 0;
}

static json_t *list_members(const struct store *state, const struct ip_addr *id)
{
	json_t *members = json_array();
	for (uint32_t i = 0; i < state->policies.n; i++) {
		const struct dip_policy *p = store_policy(state, i);
		const struct dip_info *dip = store_lookup_address(state, &p->dip);
		if (dip != nullptr && dip_policy_has_group(p, id))
			json_array_append_new(members, json_pack("{s:o, s:s, s:s}", "dip", json_from_addr(&p->dip), "vm", dip->vm,
			                                         "host", dip->host));
	}
	return members;
}

int groups_show(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct group_path path;
	TRY(groups_read_path(call, args, &path));
	TRY(api_query(call, query_addr(OBJECT_GROUP, QUERY_KEY, &path.id, 0)));
	const struct security_group *group = store_lookup_group(&call->state, &path.id);
	if (group == nullptr)
		return error_set(&call->err, ERR_NOT_FOUND, "group: %s does not exist; see `anantactl group list`", path.text);
	call->etag = client_last_page(call->client)->found_version;
	call->has_etag = true;
	*ret_result = group_json_make(group);
	if (json_get_flag(args, "brief"))
		return 0;
	SCOPED_MEMORY struct group_view *views = nullptr;
	TRY(get_views(call, false, false, &views));
	json_object_set_new(*ret_result, "status",
	                    make_status(find_view(views, &call->state, &path.id), list_members(&call->state, &path.id)));
	return 0;
}
