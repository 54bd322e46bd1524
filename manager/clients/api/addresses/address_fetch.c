#include "manager/clients/api/addresses/address_fetch.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/rpc/network_cache.h"

int address_refuse_unknown(struct api_call *call, const struct ip_addr *dip)
{
	return error_set(&call->err, ERR_NOT_FOUND, "dip: %s is not attached", IP_ADDR_TEXT(dip));
}

const struct dip_info *address_fetch(struct api_call *call, const json_t *args, uint32_t with)
{
	const struct ip_addr addr = json_get_addr(args, "dip");
	if (api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, &addr, with)) != 0)
		return nullptr;
	const struct dip_info *dip = store_lookup_address(&call->state, &addr);
	if (dip == nullptr)
		address_refuse_unknown(call, &addr);
	return dip;
}

int address_fetch_holders(struct api_call *call, struct query holders, bool *is_cut)
{
	holders.kind = OBJECT_VIP;
	holders.by = QUERY_DIP;
	for (uint32_t n = holders.n_addrs; n > 0; n -= holders.n_addrs, holders.addrs += holders.n_addrs) {
		holders.n_addrs = n < QUERY_DIPS_MAX ? n : QUERY_DIPS_MAX;
		TRY(api_query_more(call, holders));
		if (holders.limit != 0 && client_next_cursor(call->client) != nullptr)
			*is_cut = true;
	}
	return 0;
}

// Returns true if routes do not follow the DIP from its first host. The state does not record how a removed host was
// routed, so the new host stands in for it. Returns false if the query fails.
static bool has_fixed_route(struct api_call *call, const char *first_host, const char *host)
{
	struct error err = {};
	const struct node_info *node = store_lookup_host(&call->state, first_host);
	if (node == nullptr &&
	    client_query_more(call->client, query_name(OBJECT_HOST, QUERY_KEY, host, 0), &call->state, &err) == 0)
		node = store_lookup_host(&call->state, host);
	return node != nullptr && !node->routes_follow;
}

void address_warn_of_route(struct api_call *call, const struct dip_info *before, const char *host, json_t *result)
{
	if (before == nullptr || network_cache_match(call->client, &before->dip) != nullptr) // a member's route follows it
		return;
	const struct ip_addr way = dip_info_has_via(before) ? before->via : before->dip;
	const struct object_key gone = object_key_of_name(
		OBJECT_HOST_GONE, before->move.first_host[0] != '\0' ? before->move.first_host : before->host);
	const bool is_gone =
		store_lookup_host(&call->state, gone.name) == nullptr || store_lookup_mark(&call->state, &gone) != nullptr;
	if (!is_gone || strcmp(gone.name, host) == 0 || !has_fixed_route(call, gone.name, host))
		return;
	json_auto_t *warnings =
		json_pack("[o]", json_sprintf("the network routes %s to host %s, which is gone, so no packet "
	                                  "reaches the VM; route that address to host %s",
	                                  IP_ADDR_TEXT(&way), gone.name, host));
	body_add_warnings(result, warnings);
}
