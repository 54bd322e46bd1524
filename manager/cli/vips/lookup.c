#include "manager/cli/vips/lookup.h"

#include <string.h>

#include "manager/api/names/vm_lookup.h"
#include "manager/documents/vip_network.h"

int lookup_fetch_pools(struct cli *cli, struct error *err)
{
	return client_query_more(cli->client, query_all(OBJECT_POOL, 0), &cli->state, err);
}

int lookup_pool(const struct store *state, const char *name, const struct pool **ret_pool, struct error *err)
{
	*ret_pool = store_lookup_pool(state, name != NULL ? name : POOL_DEFAULT);
	if (name == NULL && state->pools.n == 1)
		*ret_pool = store_at(&state->pools, 0);
	if (*ret_pool != NULL)
		return 0;
	if (name != NULL)
		return error_set(err, ERR_NOT_FOUND, "--pool: there is no pool \"%.63s\"; see `anantactl pool list`", name);
	if (state->pools.n > 0)
		return error_set(err, ERR_NOT_FOUND,
		                 "none of the %u pools is called \"default\"; choose one of `anantactl pool list` with --pool",
		                 state->pools.n);
	return error_set(err, ERR_NOT_FOUND,
	                 "there is no pool to take an address from; give an unused address with --address, or run "
	                 "`anantactl pool create default FIRST-LAST`");
}

int lookup_backend_of_vip(struct cli *cli, const struct ip_addr *vip, const char *name, struct ip_addr *ret_dip,
                          struct error *err)
{
	if (client_query(cli->client, query_addr(OBJECT_VIP, QUERY_KEY, vip, WITH_NETWORK), &cli->state, err) != 0 ||
	    vm_lookup_fetch(cli->client, name, &cli->state, err) != 0)
		return err->code;
	const struct vip_config *config = store_lookup_vip(&cli->state, vip);
	struct vm_scope in = { &cli->state, vm_family_of(vip), .prefers_running = true,
		                   .tenant = options_get(cli->options, "--tenant") };
	if (config != NULL && config->n_endpoints > 0)
		in.network = vip_network_lookup(&cli->state, config);
	if (config != NULL && in.tenant == NULL)
		in.tenant = config->tenant;
	return vm_lookup(in, name, ret_dip, err);
}
