// Changes of one security group.
#include "common/base/scope.h"
#include "manager/clients/api/groups/groups.h"
#include "manager/clients/api/plan/blocked_endpoints.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/dry_run.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/clients/documents/config_fetch.h"
#include "manager/clients/documents/group_json.h"

SCOPED_PTR_DEFINE(struct security_group *, security_group_destroy)

static int review_group(struct api_call *call, const struct change_list *put, json_t *result)
{
	struct lost_protections lost;
	struct change copy;
	const struct security_group *group = put->items[0].group;
	TRY(api_query(call, query_addr(OBJECT_GROUP, QUERY_KEY, &group->id, 0)));
	TRY(config_fetch_effects(call->client, put, &call->state, &call->err));
	const struct security_group *old = store_lookup_group(&call->state, &group->id);
	call->is_created = old == nullptr;
	protections_compare_groups(old, group, &lost);
	if (change_copy(put->items, &copy) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	if (store_apply(&call->state, &copy) == 0) // a rule may name its own group
		json_object_set_new(result, "warnings", plan_add_lost(group_json_warnings(&call->state, group), &lost));
	change_fini(&copy);
	return 0;
}

// Stores the group that the path names, or deletes it if `group` is null.
static int submit_group(struct api_call *call, const json_t *args, struct security_group *group, const char *what,
                        json_t **ret_result)
{
	struct group_path path;
	TRY(groups_read_path(call, args, &path));
	struct change change = { .key = object_key_of_addr(OBJECT_GROUP, &path.id),
		                     .is_delete = group == nullptr,
		                     .group = group };
	struct vip_expect expect = { path.id, json_get_number(args, "if_version") };
	struct submission s = { .changes = { 1, 1, &change },
		                    .terms.expects = { json_given(args, "if_version") != nullptr, 1, &expect } };
	*ret_result = json_pack("{s:s, s:n, s:n}", "group", path.text, "result", "version");
	if (group != nullptr)
		TRY(review_group(call, &s.changes, *ret_result));
	TRY(api_submit(call, args, &s));
	submission_result(&s, what, *ret_result);
	if (group != nullptr) {
		const bool existed = !call->is_created;
		call->is_created =
			versions_find_effect(call->client, &path.id, &s, call->state.version, existed) == PUT_CREATED;
		versions_set_etag(call, &path.id, &s);
	}
	if (s.terms.is_dry_run)
		return dry_run_add_plan(call, &s, *ret_result);
	blocked_endpoints_add(call->client, change.key, *ret_result);
	return 0;
}

int groups_put(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED_PTR(security_group_destroy) struct security_group *group = nullptr;
	json_auto_t *document = json_copy(json_object_get(args, "document"));
	TRY(body_follow_path(document, "tenant", json_get_text(args, "tenant"), &call->err));
	TRY(body_follow_path(document, "group", json_get_text(args, "name"), &call->err));
	TRY(group_json_read(document, "", &group, &call->err));
	TRY(submit_group(call, args, group, "applied", ret_result));
	body_warn(&security_group_record, document, *ret_result);
	return 0;
}

int groups_delete(struct api_call *call, json_t *args, json_t **ret_result)
{
	return submit_group(call, args, nullptr, "deleted", ret_result);
}

static int locate_group(struct api_call *call, const json_t *args, struct document_place *ret_place)
{
	struct group_path path;
	TRY(groups_read_path(call, args, &path));
	ret_place->key = object_key_of_addr(OBJECT_GROUP, &path.id);
	text_copy(ret_place->name, sizeof ret_place->name, path.text);
	return 0;
}

static json_t *make_group(struct api_call *call, const void *group)
{
	return group_json_make(group);
}

const struct document_kind group_documents = { OBJECT_GROUP, locate_group, groups_show, groups_put,
	                                           make_group,   nullptr,      nullptr };
