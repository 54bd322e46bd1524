#include "manager/clients/documents/group_json.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/json/fields_json.h"

SCOPED_PTR_DEFINE(struct security_group *, security_group_destroy)

// Refuses a rule whose peer is null. A null may come from a template's failed lookup, so it must not open the rule to
// all addresses.
static void check_peers(struct json_reader *r)
{
	char name[JSON_PATH_BYTES];
	const json_t *rules = json_object_get(r->object, "rules");
	for (size_t i = 0; r->err->code == 0 && i < json_array_size(rules); i++) {
		const json_t *rule = json_array_get(rules, i);
		const char *key = json_object_get(rule, "prefix") != nullptr ? "prefix" : "group";
		if (!json_is_null(json_object_get(rule, key)) || json_given(rule, "group") != nullptr)
			continue;
		text_format(name, sizeof name, "rules[%zu].%s", i, key);
		json_reader_fail(
			r, name,
			"is null, so the rule names no peer; to admit all, omit it or use the prefix \"0.0.0.0/0\" (\"::/0\")");
	}
}

// A rule may name a group as the commands print it, with the document's own tenant.
static void shorten_peers(struct security_group *g)
{
	char name[VIP_NAME_BYTES];
	for (uint32_t i = 0; i < g->n_rules; i++)
		if (qualified_name_within(g->rules[i].group, g->tenant, name) == name)
			text_copy(g->rules[i].group, sizeof g->rules[i].group, name);
}

int group_json_read(json_t *root, const char *path, struct security_group **ret_group, struct error *err)
{
	struct json_reader r;
	memset(err, 0, sizeof *err);
	SCOPED_PTR(security_group_destroy) struct security_group *g = memory_array(1, sizeof *g);
	if (g == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	json_reader_init(&r, root, path, err);
	(void)json_reader_object(&r, "status", false);
	fields_json_read(&r, &security_group_record, g);
	check_peers(&r);
	shorten_peers(g);
	TRY(json_reader_finish(&r));
	if (security_group_validate(g, err) != 0)
		return error_prefix(err, "%s", path);
	*ret_group = TAKE(g);
	return 0;
}

json_t *group_json_make(const struct security_group *g)
{
	json_t *document = json_object();
	fields_json_put(document, &security_group_record, g);
	return document;
}

json_t *group_json_warnings(const struct store *state, const struct security_group *g)
{
	json_t *list = json_array();
	for (uint32_t i = 0; g != nullptr && i < g->n_rules; i++) {
		const char *name = g->rules[i].group;
		const struct ip_addr id = security_group_id(g->tenant, name);
		if (name[0] != '\0' && store_lookup_group(state, &id) == nullptr)
			json_array_append_new(
				list, json_sprintf("rules[%u] allows nothing: there is no security group %s/%s", i, g->tenant, name));
	}
	return list;
}

// Lists the rules that the group `from` has and the group `in` lacks. Either group may be NULL.
static json_t *list_missing(const struct security_group *from, const struct security_group *in)
{
	char text[RULE_TEXT_BYTES];
	json_auto_t *present = json_object();
	json_t *list = json_array();
	for (uint32_t i = 0; in != nullptr && i < in->n_rules; i++)
		json_object_set_new(present, group_rule_format(&in->rules[i], text), json_true());
	for (uint32_t i = 0; from != nullptr && i < from->n_rules; i++)
		if (json_object_get(present, group_rule_format(&from->rules[i], text)) == nullptr)
			json_array_append_new(list, json_string(text));
	return list;
}

json_t *group_json_plan(const struct store *before, const struct store *after, const struct ip_addr *id,
                        uint32_t n_members)
{
	char name[GROUP_TEXT_BYTES];
	const struct security_group *old = store_lookup_group(before, id);
	const struct security_group *now = store_lookup_group(after, id);
	const char *action = old == nullptr ? "create" : now == nullptr ? "delete" : "change";
	return json_pack("{s:s, s:s, s:i, s:o, s:o, s:o}", "group", security_group_format(now != nullptr ? now : old, name),
	                 "action", action, "members", (int)n_members, "add", list_missing(now, old), "remove",
	                 list_missing(old, now), "warnings", group_json_warnings(after, now));
}

int group_json_split_name(const char *text, struct qualified_name *ret_name, struct error *err)
{
	if (!qualified_name_parse(text, ret_name) || ret_name->tenant[0] == '\0' || !text_is_name(ret_name->name))
		return error_set(err, ERR_INVALID, "a group is named by its tenant and its own name, like shop/web");
	return 0;
}

int group_json_parse_name(const char *text, struct ip_addr *ret_id, struct error *err)
{
	struct qualified_name group;
	TRY(group_json_split_name(text, &group, err));
	*ret_id = security_group_id(group.tenant, group.name);
	return 0;
}
