#include "manager/cli/vips/lookup.h"

#include <string.h>

#include "manager/documents/vip_network.h"

#define HOW_TO_ADD                                                                                                \
	"see `anantactl dip list`, and add a server with `anantactl join`. If it cannot run the agent, relay to it: " \
	"/usr/share/doc/anantactl/guides/relays.md"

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

uint32_t lookup_count_named(struct backend_scope in, const char *name, bool is_v4, struct ip_addr *ret_addr)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < in.state->dips.n; i++) {
		const struct dip_info *dip = store_dip(in.state, i);
		if (in.network != NULL && network_find_block(in.network, &dip->dip) < 0)
			continue;
		const char *owner = store_owner(in.state, &dip->dip);
		if (in.tenant != NULL && owner[0] != '\0' && strcmp(owner, in.tenant) != 0)
			continue;
		if (strcmp(dip->vm, name) == 0 && ip_addr_is_v4(&dip->dip) == is_v4 && n++ == 0)
			*ret_addr = dip->dip;
	}
	return n;
}

int lookup_backend(struct backend_scope in, const char *name, struct ip_addr *addr, bool is_v4, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (name[0] == '\0' && store_lookup_address(in.state, addr) == NULL)
		return error_set(err, ERR_NOT_FOUND, "no backend has the address %s; " HOW_TO_ADD, ip_addr_format(addr, text));
	const uint32_t n = name[0] != '\0' ? lookup_count_named(in, name, is_v4, addr) : 1;
	if (n == 1)
		return 0;
	if (n > 1)
		return error_set(err, ERR_CONFLICT, "%u DIPs have the name \"%s\"; give the address instead, such as %s", n,
		                 name, ip_addr_format(addr, text));
	if (lookup_count_named(in, name, !is_v4, addr) > 0)
		return error_set(err, ERR_NOT_FOUND, "\"%s\" has no IPv%d address; a VIP and its servers need the same family",
		                 name, is_v4 ? 4 : 6);
	if (in.network != NULL)
		return error_set(err, ERR_NOT_FOUND,
		                 "no running VM of network %s is called \"%s\"; see `anantactl network show %s`",
		                 in.network->name, name, in.network->name);
	return error_set(err, ERR_NOT_FOUND, "no running backend is called \"%s\"; " HOW_TO_ADD, name);
}

int lookup_backend_of_vip(struct cli *cli, const struct ip_addr *vip, const char *name, struct ip_addr *ret_dip,
                          struct error *err)
{
	if (client_query(cli->client, query_addr(OBJECT_VIP, QUERY_KEY, vip, WITH_NETWORK), &cli->state, err) != 0 ||
	    client_query_more(cli->client, query_name(OBJECT_DIP, QUERY_VM, name, WITH_POLICY), &cli->state, err) != 0)
		return err->code;
	const struct vip_config *config = store_lookup_vip(&cli->state, vip);
	struct backend_scope in = { &cli->state, .tenant = options_get(cli->options, "--tenant") };
	if (config != NULL && config->n_endpoints > 0)
		in.network = vip_network_lookup(&cli->state, config);
	if (config != NULL && in.tenant == NULL)
		in.tenant = config->tenant;
	return lookup_backend(in, name, ret_dip, ip_addr_is_v4(vip), err);
}
