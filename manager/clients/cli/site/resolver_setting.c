#include "manager/clients/cli/site/resolver_setting.h"

#include "common/base/memory.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/doctor/network.h"

// A machine sends to one of its addresses from that address, unless it is a secondary one.
bool resolver_address_is_local(const struct ip_addr *addr)
{
	struct machine_network n = {};
	struct error err = {};
	struct ip_addr source;
	bool is_found = network_find_source(addr, &source) && ip_addr_equal(addr, &source);
	if (network_read(&n, &err) == 0)
		for (uint32_t i = 0; i < n.n_addresses; i++)
			is_found |= ip_addr_equal(addr, &n.addresses[i].prefix.addr);
	memory_free(n.addresses);
	return is_found;
}

struct resolver_addresses resolver_setting_find_own(const struct cluster_settings *settings)
{
	struct resolver_addresses own = {};
	for (uint32_t i = 0; i < settings->n_resolvers; i++)
		if (resolver_address_is_local(&settings->resolvers[i].address))
			own.items[own.n++] = settings->resolvers[i].address;
	return own;
}

json_t *resolver_setting_make_args(const struct resolver_addresses *list, char sign, bool is_dry_run)
{
	json_t *items = json_array();
	for (uint32_t i = 0; i < list->n; i++)
		json_array_append_new(items, json_sprintf("networks.resolvers%c=%s", sign, IP_ADDR_TEXT(&list->items[i])));
	return json_pack("{s:o, s:b}", "assignments", items, "dry_run", (int)is_dry_run);
}
