// Starts, moves and stops a VM by its name and network. The managers find or allocate its addresses.
#include "common/base/scope.h"
#include "manager/clients/api/addresses/addresses.h"
#include "manager/clients/api/addresses/attachment.h"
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

static int submit_step(struct api_call *call, const json_t *args, enum move_step step, const char *what,
                       json_t **ret_result)
{
	SCOPED(attachment_fini) struct attachment a = {};
	if (attachment_read(args, step, &a, &call->err) != 0)
		return api_bad_request(call);
	if (step != MOVE_STOP)
		TRY(addresses_check_interface(call, &a.changes[0].dip));
	restore_address(call->client, &a);
	struct submission s = { .changes = { a.n, a.n, a.changes }, .wants_members = true };
	const int code = api_submit(call, args, &s);
	const bool is_unknown = code == ERR_NOT_FOUND && strcmp(call->err.field, "network") == 0;
	if (is_unknown && step != MOVE_PREPARE) // a move gets the same error for a VM that does not run
		network_json_refuse_unknown(args, &call->err);
	if (code != 0)
		return code;
	*ret_result = submission_result(&s, what, attachment_make_member(args, s.members));
	attachment_warn_of_name(&a, json_get_text(args, "network"), *ret_result);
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
