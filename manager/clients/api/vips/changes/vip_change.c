#include "manager/clients/api/vips/changes/vip_change.h"

#include "common/base/scope.h"
#include "manager/clients/api/plan/blocked_endpoints.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/dry_run.h"
#include "manager/clients/api/plan/owner_warning.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/api/plan/unannounced.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/clients/documents/config_fetch.h"
#include "manager/clients/documents/named_vips.h"

// Returns a copy of the change's VIP with the address of the change's key. The copy borrows the change's lists.
static struct vip_config make_placed_vip(const struct vip_change *c)
{
	struct vip_config vip = *c->change.vip;
	vip.vip = c->change.key.addr;
	vip.pool[0] = '\0'; // the context has no pools
	return vip;
}

static bool has_address(const struct vip_change *c)
{
	return !change_is_unplaced(&c->change) || !ip_addr_equal(&c->change.key.addr, &c->change.vip->vip);
}

static int fetch_context(struct api_call *call, const struct vip_change *c, struct error *err)
{
	const struct vip_config vip = make_placed_vip(c);
	store_fini(&call->state);
	if (has_address(c))
		TRY(client_get_vip_context(call->client, &vip, &call->state, err));
	else
		TRY(client_query(call->client, query_all(OBJECT_CLUSTER, 0), &call->state, err));
	return config_fetch_network_of(call->client, &vip, &call->state, err);
}

static void find_warnings(struct api_call *call, struct vip_change *c)
{
	struct vip_config vip = make_placed_vip(c);
	const struct vip_config *old = store_lookup_vip(&call->state, &vip.vip);
	if (old != nullptr && c->change.vip->pool[0] != '\0')
		memcpy(vip.pool, old->pool, sizeof vip.pool);
	const struct change_list put = { 1, 1, &(struct change){ .key = c->change.key, .vip = &vip } };
	c->warnings = plan_warnings(&call->state, &put, c->submission.schema.to, dry_run_clock_ms());
	unannounced_warn(call->client, &call->state, &put, c->warnings);
}

int vip_change_review(struct api_call *call, struct vip_change *c)
{
	struct error err = {};
	TRY(named_vips_find(call->client, c->change.vip, &c->change.key.addr, &call->err));
	// If only the context cannot be read, the managers decide without it. But omitted probes depend on the stored VIP.
	const int code = fetch_context(call, c, &err);
	if (code != 0 && code != ERR_TIMEOUT && code != ERR_MALFORMED) {
		call->err = err;
		return code;
	}
	if (code != 0 && has_address(c) && omitted_probes_has_any(&c->omitted_probes))
		TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_KEY, &c->change.key.addr, 0)));
	omitted_probes_fill(&c->omitted_probes, store_lookup_vip(&call->state, &c->change.key.addr), c->change.vip);
	TRY(schema_step_from(call->state.schema, call->managers, &(struct change_list){ 1, 1, &c->change },
	                     &c->submission.schema, &call->err));
	if (c->pool_warnings != nullptr)
		named_vips_keep_pool(&call->state, c->change.vip, c->pool_warnings);
	c->is_new = code == 0 && store_lookup_vip(&call->state, &c->change.key.addr) == nullptr;
	if (code == 0 && has_address(c))
		find_warnings(call, c);
	return 0;
}

void vip_change_warn_of_owner(const struct api_call *call, struct vip_change *c)
{
	json_t *warning = owner_warning_make(store_lookup_vip(&call->state, &c->change.key.addr),
	                                     c->change.is_delete ? nullptr : c->change.vip);
	if (warning != nullptr && c->warnings == nullptr)
		c->warnings = json_array();
	json_array_append_new(c->warnings, warning);
}

int vip_change_submit(struct api_call *call, const json_t *args, struct vip_change *c)
{
	struct submission *s = &c->submission;
	const bool is_given = json_given(args, "if_version") != nullptr;
	c->expect.vip = c->change.is_delete ? c->change.key.addr : c->change.vip->vip;
	if (is_given)
		c->expect.version = json_get_number(args, "if_version");
	s->changes = (struct change_list){ 1, 1, &c->change };
	s->terms.expects = (struct vip_expect_list){ is_given || c->has_expect, 1, &c->expect };
	s->terms.takes_over = json_get_flag(args, "take_over");
	return api_submit(call, args, s);
}

int vip_change_fail_lookup(struct api_call *call)
{
	return error_prefix(&call->err, "the change is made, but its addresses could not be read back: ");
}

// Finds the address and the warnings of a VIP with a new name, which gets its address only when the command is applied.
static int look_up_new_address(struct api_call *call, struct vip_change *c)
{
	struct error err = {};
	TRY(named_vips_find(call->client, c->change.vip, &c->change.key.addr, &call->err));
	if (!has_address(c))
		return error_set(&call->err, ERR_NOT_FOUND, "somebody has deleted \"%s\" again", c->change.vip->name);
	if (c->warnings == nullptr && fetch_context(call, c, &err) == 0 &&
	    store_apply(&call->state, &(struct change){ .key = c->change.key, .is_delete = true }) == 0)
		find_warnings(call, c);
	return 0;
}

int vip_change_finish(struct api_call *call, struct vip_change *c, const char *what, json_t **ret_result)
{
	const struct submission *s = &c->submission;
	const struct ip_addr *addr = &c->change.key.addr;
	if (!s->terms.is_dry_run && change_is_unplaced(&c->change) && look_up_new_address(call, c) != 0)
		return vip_change_fail_lookup(call);
	*ret_result =
		submission_result(s, what, json_pack("{s:o?}", "vip", has_address(c) ? json_from_addr(addr) : nullptr));
	json_object_set(*ret_result, "warnings", c->warnings);
	body_add_warnings(*ret_result, c->pool_warnings);
	if (!c->change.is_delete && has_address(c))
		versions_set_etag(call, addr, s);
	if (s->terms.is_dry_run)
		return dry_run_add_plan(call, s, *ret_result);
	call->is_created = c->is_new && !s->is_unchanged;
	if (!c->change.is_delete)
		blocked_endpoints_add(call->client, c->change.key, *ret_result);
	return 0;
}

void vip_change_fini(struct vip_change *c)
{
	change_fini(&c->change);
	json_decref(c->warnings);
	json_decref(c->pool_warnings);
}
