#include "manager/clients/api/vips/changes/vip_writes.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/server_names.h"
#include "manager/clients/api/vips/changes/transactions.h"
#include "manager/clients/api/vips/changes/vip_change.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/clients/documents/config_fetch.h"
#include "manager/clients/documents/named_vips.h"
#include "manager/clients/documents/omitted_protections.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/vip_network.h"

static int map_to_dips(struct api_call *call, struct vip_config *vip)
{
	TRY(api_query(call, query_all(OBJECT_CLUSTER, 0)));
	TRY(config_fetch_network_of(call->client, vip, &call->state, &call->err));
	return vip_network_to_dips(vip_network_lookup(&call->state, vip), vip, &call->err);
}

static int read_document(struct api_call *call, json_t *document, struct vip_change *c)
{
	c->change.key.kind = OBJECT_VIP; // so that the change owns the document, even if it is refused
	TRY(vip_json_read(document, "", &c->change.vip, &call->err));
	TRY(server_names_resolve_vip(call->client, c->change.vip, &call->err));
	if (c->change.vip->network[0] != '\0')
		TRY(map_to_dips(call, c->change.vip));
	c->change.key = object_key_of(OBJECT_VIP, c->change.vip);
	c->omitted_probes = omitted_probes_find(document, c->change.vip);
	return 0;
}

// Refuses a document that omits a protection of the stored VIP. If the caller has read an older version, the leader
// refuses the change for that reason instead.
static int check_omissions(struct api_call *call, const json_t *args, const struct omitted_protections *omitted,
                           const struct vip_change *c)
{
	const struct ip_addr *addr = &c->change.key.addr;
	if (c->is_new || c->has_expect)
		return 0;
	if (store_lookup_vip(&call->state, addr) == nullptr) // the review could not read it
		TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_KEY, addr, 0)));
	struct error refusal = {};
	if (omitted_protections_check(omitted, store_lookup_vip(&call->state, addr), c->change.vip, &refusal) == 0)
		return 0;
	if (json_given(args, "if_version") != nullptr) {
		uint64_t version;
		TRY(versions_find(call->client, addr, call->state.version, &version, &call->err));
		if (json_get_number(args, "if_version") < version)
			return 0;
	}
	call->err = refusal;
	return api_bad_request(call);
}

static int put_document(struct api_call *call, json_t *args, struct vip_change *c, const char *what,
                        json_t **ret_result)
{
	json_t *document = json_object_get(args, "document");
	c->pool_warnings = json_get_flag(args, "take_over") ? nullptr : json_array();
	TRY(vip_change_review(call, c));
	const struct omitted_protections omitted = omitted_protections_find(document, c->change.vip);
	TRY(check_omissions(call, args, &omitted, c));
	TRY(vip_change_submit(call, args, c));
	// A name was looked up before the state was read.
	const uint64_t read_version = c->is_new && change_is_unplaced(&c->change) ? 0 : call->state.version;
	TRY(vip_change_finish(call, c, what, ret_result));
	json_auto_t *warnings =
		json_pack("[o*]", c->is_new ? omitted_protections_warn_of_new(&omitted, c->change.vip) : nullptr);
	body_add_warnings(*ret_result, warnings);
	call->is_created = versions_find_effect(call->client, &c->change.key.addr, &c->submission, read_version,
	                                        !c->is_new) == PUT_CREATED;
	body_warn(&vip_record, document, *ret_result);
	omitted_probes_add(c->change.vip, document); // an edit reports how its document has changed
	return 0;
}

// ---- create ----

// Creates a VIP that has no address. Only a transaction can try the addresses of a tenant's grant one after the other.
static int create_in_grant(struct api_call *call, json_t *args, json_t **ret_result)
{
	static const char *const lists[] = { "created", "changed", "deleted", "unchanged", "settings", "chosen" };
	const char *const path = "vips[0].";
	json_auto_t *all = json_pack("{s:[O], s:b}", "vips", json_object_get(args, "document"), "dry_run",
	                             (int)json_get_flag(args, "dry_run"));
	const int code = transactions_apply(call, all, ret_result);
	if (code != 0 && strncmp(call->err.field, path, strlen(path)) == 0)
		error_rename_field(&call->err, call->err.field + strlen(path));
	if (code != 0)
		return code;
	json_t *result = *ret_result;
	const struct ip_addr addr = json_get_addr(result, "vip");
	const struct submission s = { .version = json_get_number(result, "version"),
		                          .is_unchanged = json_get_number(result, "unchanged") > 0,
		                          .terms.is_dry_run = json_get_flag(args, "dry_run") };
	for (size_t i = 0; i < countof(lists); i++)
		json_object_del(result, lists[i]);
	submission_result(&s, "created", result);
	versions_set_etag(call, &addr, &s);
	call->is_created = !s.is_unchanged && !s.terms.is_dry_run;
	return 0;
}

int vip_writes_create(struct api_call *call, json_t *args, json_t **ret_result)
{
	char text[VIP_NAME_BYTES];
	SCOPED(vip_change_fini) struct vip_change c = { .has_expect = true };
	json_t *document = json_object_get(args, "document");
	if (vip_json_lacks_address(document))
		return create_in_grant(call, args, ret_result);
	int code = read_document(call, document, &c);
	if (code == 0)
		code = put_document(call, args, &c, "created", ret_result);
	if (code != 0 && c.change.vip != nullptr && error_row(&call->err)->retry == RETRY_AFRESH)
		error_set(&call->err, ERR_CONFLICT, "%s: %s exists with another configuration",
		          change_is_unplaced(&c.change) ? "name" : "vip", vip_title(c.change.vip, text));
	return code;
}

// ---- put ----

// A name that exists keeps its address and pool, unless the document says where it belongs.
static int inherit_place(struct api_call *call, const char *name, json_t *document)
{
	const char *tenant = json_get_text(document, "tenant");
	const struct ip_addr id = vip_name_id(tenant, name);
	const struct vip_config *old = nullptr;
	struct vip_config *draft = nullptr;
	struct error err = {};
	uint32_t n = 0;
	if (tenant[0] == '\0' || json_given(document, "vip") != nullptr || json_given(document, "pool") != nullptr ||
	    json_given(document, "private") != nullptr)
		return 0;
	TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_NAMED, &id, 0)));
	const bool has_family = vip_json_read(document, "", &draft, &err) == 0;
	for (uint32_t i = 0; i < call->state.vips.n; i++) {
		const struct vip_config *vip = store_vip(&call->state, i);
		if (strcmp(vip->name, name) == 0 && strcmp(vip->tenant, tenant) == 0 && !vip->is_private &&
		    (!has_family || ip_addr_is_same_family(&vip->vip, &draft->vip)))
			old = n++ == 0 ? vip : nullptr;
	}
	vip_config_destroy(draft);
	if (old != nullptr)
		json_object_update_new(document, json_pack("{s:o, s:s*}", "vip", json_from_addr(&old->vip), "pool",
		                                           old->pool[0] != '\0' ? old->pool : nullptr));
	return 0;
}

static int read_document_at_path(struct api_call *call, const struct vip_reference *path, json_t *document,
                                 struct vip_change *c)
{
	if (path->name[0] != '\0') {
		TRY(body_follow_path(document, "name", path->name, &call->err));
		TRY(body_follow_path(document, "tenant", path->tenant, &call->err));
		TRY(inherit_place(call, path->name, document));
		return read_document(call, document, c);
	}
	if (json_given(document, "vip") == nullptr && json_given(document, "private") == nullptr)
		json_object_set_new(document, "vip", json_from_addr(&path->addr));
	TRY(read_document(call, document, c));
	if (change_is_unplaced(&c->change))
		TRY(named_vips_find(call->client, c->change.vip, &c->change.key.addr, &call->err));
	if (ip_addr_equal(&c->change.key.addr, &path->addr))
		return 0;
	return error_set(&call->err, ERR_INVALID, "vip: is %s, but the path says %s", IP_ADDR_TEXT(&c->change.key.addr),
	                 IP_ADDR_TEXT(&path->addr));
}

int vip_writes_put(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct vip_reference path;
	if (vip_reference_parse(json_get_text(args, "vip"), &path, &call->err) != 0)
		return api_bad_request(call);
	SCOPED(vip_change_fini) struct vip_change c = {};
	json_auto_t *document = json_copy(json_object_get(args, "document"));
	TRY(read_document_at_path(call, &path, document, &c));
	return put_document(call, args, &c, "applied", ret_result);
}

int vip_writes_delete(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(vip_change_fini) struct vip_change c = { .change = { .key.kind = OBJECT_VIP, .is_delete = true } };
	TRY(vip_find_addr(call, json_get_text(args, "vip"), &c.change.key.addr));
	TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_KEY, &c.change.key.addr, 0)));
	vip_change_warn_of_owner(call, &c);
	TRY(vip_change_submit(call, args, &c));
	return vip_change_finish(call, &c, "deleted", ret_result);
}
