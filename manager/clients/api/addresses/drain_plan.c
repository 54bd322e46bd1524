#include "manager/clients/api/addresses/drain_plan.h"

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/warnings.h"
#include "manager/clients/api/facts/dip_health.h"

void drain_plan_begin(json_t *result)
{
	json_object_update_new(result, json_pack("{s:[], s:i}", "without_capacity", "n_without_capacity", 0));
}

void drain_plan_add(json_t *result, const struct ip_addr *vip, const char *endpoint, json_t *text)
{
	json_t *n = json_object_get(result, "n_without_capacity");
	if (json_integer_value(n) < DRAIN_LOSSES_MAX) {
		json_array_append_new(
			json_object_get(result, "without_capacity"),
			json_pack("{s:o, s:s?, s:O}", "vip", json_from_addr(vip), "endpoint", endpoint, "text", text));
		warnings_append(result, json_incref(text));
	}
	json_integer_set(n, json_integer_value(n) + 1);
	json_decref(text);
}

static bool is_left_empty(const struct store *state, const struct ip_addr *vip, const struct endpoint *e,
                          const struct addr_list *dips)
{
	bool is_concerned = false;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct ip_addr *dip = &e->dips[i].dip;
		const struct dip_health h = dip_health_of_endpoint(state, vip, e, dip);
		if (h.is_detached || store_lookup_drain(state, dip, vip) != nullptr)
			continue;
		bool is_drained;
		(void)sorted_find(dip, dips->items, dips->n, sizeof *dip, ip_addr_compare_items, &is_drained);
		if (is_drained)
			is_concerned = true;
		else if (h.gone == nullptr && h.closed == nullptr && h.unhealthy == nullptr)
			return false;
	}
	return is_concerned;
}

void drain_plan_add_endpoints(json_t *result, const struct store *state, const struct vip_config *vip,
                              const struct addr_list *dips)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		if (is_left_empty(state, &vip->vip, e, dips))
			drain_plan_add(result, &vip->vip, e->name,
			               json_sprintf("endpoint \"%s\" of VIP %s has no other backend that can take new connections",
			                            e->name, IP_ADDR_TEXT(&vip->vip)));
	}
}

int drain_plan_run(struct api_call *call, json_t *args, edit_fn *drain, json_t **ret_result)
{
	json_auto_t *plan = nullptr;
	if (!json_get_flag(args, "dry_run")) {
		json_auto_t *own = json_copy(args);
		json_object_set_new(own, "dry_run", json_true());
		(void)drain(call, own, &plan); // the right to drain does not need the right to read
		call->err = (struct error){};
	}
	TRY(drain(call, args, ret_result));
	warnings_merge(*ret_result, json_object_get(plan, "warnings"));
	return 0;
}
