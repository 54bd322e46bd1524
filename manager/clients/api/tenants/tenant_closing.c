// Closes all open VMs of a tenant.
#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/api/tenants/tenants.h"

// Each change names only the firewall, so it undoes no change that has come since the query. A VM with groups keeps
// them, and they then also apply to the addresses of its NIC that had no tenant.
static int list_closings(const struct store *state, struct change_list *changes)
{
	for (uint32_t i = 0; i < state->policies.n; i++) {
		struct dip_policy policy = *store_policy(state, i);
		if (dip_info_is_machine(store_lookup_address(state, &policy.dip)))
			continue;
		policy.firewall = FIREWALL_CLOSED;
		policy.named_parts = POLICY_FIREWALL;
		TRY(change_list_append_copy(changes, OBJECT_DIP_POLICY, &policy));
	}
	return 0;
}

int tenants_close(struct api_call *call, json_t *args, json_t **ret_result)
{
	char tenant[NAME_BYTES];
	if (edit_read_name(args, "tenant", tenant, &call->err) != 0)
		return api_bad_request(call);
	TRY(api_query(call, query_name(OBJECT_DIP, QUERY_TENANT, tenant, WITH_POLICY)));
	if (call->state.policies.n == 0)
		return error_set(&call->err, ERR_NOT_FOUND, "tenant: \"%s\" has no VMs; see `anantactl vm list`", tenant);
	SCOPED(change_list_fini) struct change_list changes = {};
	if (list_closings(&call->state, &changes) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	struct submission s = { .changes = changes,
		                    .terms.is_dry_run = json_get_flag(args, "dry_run"),
		                    .version = call->state.version,
		                    .is_unchanged = true };
	TRY(schema_step_from(call->state.schema, call->managers, &s.changes, &s.schema, &call->err));
	if (changes.n > 0)
		TRY(api_submit(call, args, &s));
	*ret_result = submission_result(&s, "closed", json_pack("{s:s}", "tenant", tenant));
	return 0;
}
