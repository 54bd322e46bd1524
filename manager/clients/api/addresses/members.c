// Starts, moves and stops a VM by its name, and by its network if it has one.
// The managers find or allocate its addresses.
#include <string.h>

#include "common/base/scope.h"
#include "common/tls/credentials.h"
#include "manager/clients/api/addresses/addresses.h"
#include "manager/clients/api/addresses/attachment.h"
#include "manager/clients/api/names/vm_lookup.h"
#include "manager/clients/api/plan/blocked_endpoints.h"
#include "manager/clients/rpc/network_cache.h"
#include "manager/clients/documents/network_json.h"

// Turns the DIP back into the member's private address. An address that was typed as ADDRESS%NETWORK arrives here as
// its DIP.
static void restore_address(struct client *c, struct attachment *a)
{
	struct dip_info *dip = &a->changes[0].dip;
	const struct ip_addr given = dip->dip;
	const struct network *n = ip_addr_is_unspecified(&given) ? nullptr : network_cache_match(c, &given);
	if (n == nullptr || !ip_addr_equal(&n->id, &dip->move.network) || network_find_subnet(n, &given) >= 0 ||
	    !network_to_address(n, &given, &dip->dip))
		return;
	for (uint32_t i = 0; i < a->n; i++)
		a->changes[i].key.addr = dip->dip;
	if (a->n > 1 && a->changes[1].policy != nullptr)
		a->changes[1].policy->dip = dip->dip;
}

// Builds a policy that the request names in part on the member's stored one, so that the member keeps its other groups
// and limits. The managers do this for a start, and they answer no query of a host.
static int keep_protections(struct api_call *call, const json_t *args, struct attachment *a)
{
	const struct dip_info *dip = &a->changes[0].dip;
	struct change *put = &a->changes[1];
	const struct dip_policy *old = nullptr;
	if (a->n == 1 || dip->move.step == MOVE_START ||
	    credentials_certificate(call->managers->credentials)->identity.role == IDENTITY_AGENT)
		return 0;
	TRY(vm_lookup_fetch(call->client, dip->vm, &call->state, &call->err));
	for (uint32_t i = 0; old == nullptr && i < call->state.policies.n; i++) {
		const struct dip_policy *p = store_policy(&call->state, i);
		const struct network *n = vm_lookup_network(&call->state, &p->dip);
		const bool has_tenant =
			json_given(args, "tenant") == nullptr || strcmp(json_get_text(args, "tenant"), p->tenant) == 0;
		const bool is_meant =
			n != nullptr ? ip_addr_equal(&n->id, &dip->move.network) : dip_info_asks_for_plain(dip) && has_tenant;
		old = is_meant ? p : nullptr;
	}
	if (old == nullptr)
		return 0;
	change_fini(put);
	if (attachment_read_policy(args, old, put, &call->err) != 0)
		return api_bad_request(call);
	put->key.addr = dip->dip;
	if (put->policy != nullptr)
		put->policy->dip = dip->dip;
	return 0;
}

// A host's certificate may not ask for groups or VIPs.
static void warn_of_blocked(struct api_call *call, const struct attachment *a, const struct submission *s,
                            json_t *result)
{
	struct ip_addr addrs[2];
	struct addr_list dips = { .capacity = 2, .items = addrs };
	for (int i = 0; i < 2; i++)
		if (!ip_addr_is_unspecified(&s->members[i].dip))
			addrs[dips.n++] = s->members[i].dip;
	if (a->n > 1 && credentials_certificate(call->managers->credentials)->identity.role != IDENTITY_AGENT)
		blocked_endpoints_add_of_policy(call->client, a->changes[1].policy, &dips, result);
}

static int submit_step(struct api_call *call, const json_t *args, enum move_step step, const char *what,
                       json_t **ret_result)
{
	SCOPED(attachment_fini) struct attachment a = {};
	if (attachment_read(args, step, &a, &call->err) != 0)
		return api_bad_request(call);
	if (step != MOVE_STOP)
		TRY(addresses_check_interface(call, &a.changes[0].dip));
	restore_address(call->client, &a);
	TRY(keep_protections(call, args, &a));
	struct submission s = { .changes = { a.n, a.n, a.changes }, .wants_members = true };
	const int code = api_submit(call, args, &s);
	const bool is_unknown = code == ERR_NOT_FOUND && strcmp(call->err.field, "network") == 0;
	if (is_unknown && step != MOVE_PREPARE) // a move gets the same error for a VM that does not run
		network_json_refuse_unknown(args, &call->err);
	if (code != 0)
		return code;
	*ret_result = submission_result(&s, what, attachment_make_member(args, s.members));
	attachment_warn_of_name(&a, json_get_text(args, "network"), *ret_result);
	warn_of_blocked(call, &a, &s, *ret_result);
	return 0;
}

int addresses_start_member(struct api_call *call, json_t *args, json_t **ret_result)
{
	return submit_step(call, args, json_get_flag(args, "replace") ? MOVE_NONE : MOVE_START, "attached", ret_result);
}

int addresses_prepare_member(struct api_call *call, json_t *args, json_t **ret_result)
{
	return submit_step(call, args, MOVE_PREPARE, "prepared", ret_result);
}

int addresses_stop_member(struct api_call *call, json_t *args, json_t **ret_result)
{
	return submit_step(call, args, MOVE_STOP, "stopped", ret_result);
}
