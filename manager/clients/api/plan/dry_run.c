#include "manager/clients/api/plan/dry_run.h"

#include <stdcountof.h>
#include <time.h>

#include "common/base/scope.h"
#include "manager/clients/api/base/warnings.h"
#include "manager/clients/api/plan/blocked_endpoints.h"
#include "manager/clients/api/plan/network_warnings.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/api/plan/pool_effects.h"
#include "manager/clients/api/plan/unannounced.h"
#include "manager/clients/documents/config_fetch.h"
#include "manager/clients/documents/named_vips.h"

uint64_t dry_run_clock_ms(void)
{
	return (uint64_t)time(nullptr) * 1000;
}

struct vip_plans {
	json_t *unannounced;
	struct list_printer *printer;
	json_t *list;
	json_t *warnings;
};

static bool take_vip(json_t *vip, void *user)
{
	struct vip_plans *all = user;
	json_t *sentences = json_object_get(all->unannounced, json_get_text(vip, "vip"));
	if (sentences != nullptr)
		json_array_extend(json_object_get(vip, "warnings"), sentences);
	plan_add_warnings(all->warnings, json_get_text(vip, json_given(vip, "vip") != nullptr ? "vip" : "name"),
	                  json_incref(json_object_get(vip, "warnings")));
	return api_list_append(all->printer, &all->list, json_incref(vip));
}

// Some warnings about a network depend on objects that are no part of the plan.
static void warn_of_networks(struct client *c, const struct store *after, const json_t *items)
{
	for (size_t i = 0; i < json_array_size(items); i++) {
		json_t *item = json_array_get(items, i);
		const struct ip_addr id = network_id(json_get_text(item, "tenant"), json_get_text(item, "network"));
		json_object_set_new(item, "warnings",
		                    network_warnings_make(c, &after->settings, store_lookup_network(after, &id)));
	}
}

static void complete_pools(struct client *c, const struct store *before, const struct store *after, json_t *items)
{
	for (size_t i = 0; i < json_array_size(items); i++) {
		const char *name = json_get_text(json_array_get(items, i), "pool");
		json_array_set_new(items, i,
		                   pool_effects_plan(c, store_lookup_pool(before, name), store_lookup_pool(after, name)));
	}
}

// Gives the plan the warnings of all its objects. Those of the settings come first, because a long list is cut short.
static void collect_warnings(json_t *plan, const json_t *of_vips)
{
	static const char *const lists[][2] = { { "groups", "group" }, { "networks", "network" }, { "pools", "pool" } };
	json_auto_t *warnings = json_array();
	json_array_extend(warnings, json_object_get(plan, "settings_warnings"));
	for (size_t k = 0; k < countof(lists); k++) {
		const json_t *items = json_object_get(plan, lists[k][0]);
		for (size_t i = 0; i < json_array_size(items); i++)
			plan_add_warnings(warnings, json_get_text(json_array_get(items, i), lists[k][1]),
			                  json_incref(json_object_get(json_array_get(items, i), "warnings")));
	}
	warnings_merge(plan, warnings);
	warnings_merge(plan, of_vips);
}

static json_t *make_plan(struct api_call *call, const struct store *after, const struct submission *s,
                         uint32_t n_unchanged)
{
	struct node_list hosts = {};
	struct error err = {};
	const bool has_hosts = client_get_hosts_of(call->client, &call->state, &hosts, &err) == 0;
	json_auto_t *of_vips = json_array();
	struct vip_plans vips = { unannounced_find_for_plan(call->client, &call->state, &s->changes), call->printer,
		                      json_array(), of_vips };
	json_t *plan =
		plan_make_by(&call->state, after, &s->changes, n_unchanged, has_hosts ? &hosts : nullptr, take_vip, &vips);
	node_list_fini(&hosts);
	json_decref(vips.unannounced);
	warn_of_networks(call->client, after, json_object_get(plan, "networks"));
	complete_pools(call->client, &call->state, after, json_object_get(plan, "pools"));
	collect_warnings(plan, of_vips);
	json_object_set_new(plan, "vips", vips.list);
	json_object_set_new(plan, "schema", schema_step_make(&s->schema));
	return plan;
}

int dry_run_plan(struct api_call *call, const struct submission *s, uint32_t n_unchanged, bool is_accepted,
                 json_t **ret_plan)
{
	SCOPED(store_fini) struct store after = {};
	const struct state_command command = { .time_ms = dry_run_clock_ms(),
		                                   .terms.takes_over = is_accepted || s->terms.takes_over };
	call->err = s->schema.refusal;
	if (s->schema.to != 0)
		call->state.schema = s->schema.to;
	if (call->err.code != 0)
		return call->err.code;
	TRY(plan_apply_as(&call->state, &s->changes, command, &after, &call->err));
	if (!is_accepted)
		TRY(named_vips_check_room(&call->state, &s->changes, command.time_ms, &call->err));
	*ret_plan = make_plan(call, &after, s, n_unchanged);
	return *ret_plan != nullptr ? 0 : error_set(&call->err, ERR_NO_MEMORY, "out of memory");
}

int dry_run_add_plan(struct api_call *call, const struct submission *s, json_t *result)
{
	struct change change = s->changes.items[0];
	struct submission planned = *s;
	struct vip_config placed;
	json_t *plan = nullptr;
	if (change_is_unplaced(&change)) { // its key has the address of its name, if the name exists
		placed = *change.vip;
		placed.vip = change.key.addr;
		change.vip = &placed;
	}
	planned.changes = (struct change_list){ !s->is_unchanged, 1, &change };
	TRY(api_query(call, query_addr(change.key.kind, QUERY_KEY, &change.key.addr, WITH_HISTORY)));
	TRY(config_fetch_effects(call->client, &planned.changes, &call->state, &call->err));
	TRY(config_fetch_members(call->client, &planned.changes, &call->state, &call->err));
	TRY(config_fetch_pools(call->client, &planned.changes, &call->state, &call->err));
	TRY(dry_run_plan(call, &planned, s->is_unchanged, true, &plan));
	blocked_endpoints_add_of_change(call->client, &change, plan);
	json_object_set_new(result, "plan", plan);
	return 0;
}
