#include "manager/core/networks/dependencies.h"

bool dependencies_next(const struct network *network, uint32_t *cursor, struct dependency *ret_dependency)
{
	while (*cursor < network->n_routes + network->n_dns) {
		const uint32_t i = (*cursor)++;
		const struct network_route *route = i < network->n_routes ? &network->routes[i] : nullptr;
		ret_dependency->route = route;
		if (network_to_dip(network, route != nullptr ? &route->via : &network->dns[i - network->n_routes],
		                   &ret_dependency->dip))
			return true;
	}
	return false;
}

const char *dependency_problem(const struct store *store, const struct dependency *d)
{
	const struct dip_info *dip = store_lookup_address(store, &d->dip);
	if (dip == nullptr)
		return d->route == nullptr && store_lookup_vip(store, &d->dip) != nullptr ? nullptr : "no VM has that address";
	if (dip->is_stopped)
		return "its VM is stopped";
	if (store_lookup_gone_host(store, &d->dip) != nullptr)
		return "its host is gone";
	if (store_lookup_closed_port(store, &d->dip) != nullptr)
		return "its VM's port is closed";
	return dip_info_is_shared(dip) && !dip->sharing.is_claimed ? "no VM claims that shared address" : nullptr;
}

bool dependencies_have_problem(const struct store *store, const struct network *network)
{
	struct dependency d;
	for (uint32_t cursor = 0; dependencies_next(network, &cursor, &d);)
		if (dependency_problem(store, &d) != nullptr)
			return true;
	return false;
}
