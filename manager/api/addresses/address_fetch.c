#include "manager/api/addresses/address_fetch.h"

#include "common/model/schema.h"

int address_refuse_unknown(struct api_call *call, const struct ip_addr *dip)
{
	char text[IP_ADDR_TEXT_BYTES];
	return error_set(&call->err, ERR_NOT_FOUND, "dip: %s is not attached", ip_addr_format(dip, text));
}

const struct dip_info *address_fetch(struct api_call *call, const json_t *args, uint32_t with)
{
	const struct ip_addr addr = json_get_addr(args, "dip");
	if (api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, &addr, with)) != 0)
		return NULL;
	const struct dip_info *dip = store_lookup_address(&call->state, &addr);
	if (dip == NULL)
		address_refuse_unknown(call, &addr);
	return dip;
}

int address_fetch_holders(struct api_call *call, struct query holders, bool *is_cut)
{
	const uint32_t n_most = call->state.schema >= SCHEMA_CALLERS ? QUERY_DIPS_MAX : 1;
	holders.kind = OBJECT_VIP;
	holders.by = QUERY_DIP;
	for (uint32_t n = holders.n_addrs; n > 0; n -= holders.n_addrs, holders.addrs += holders.n_addrs) {
		holders.n_addrs = n < n_most ? n : n_most;
		if (api_query_more(call, holders) != 0)
			return call->err.code;
		if (holders.limit != 0 && client_next_cursor(call->client) != NULL)
			*is_cut = true;
	}
	return 0;
}
