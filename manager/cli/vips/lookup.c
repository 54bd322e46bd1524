#include "manager/cli/vips/lookup.h"

#include <string.h>

#include "manager/api/names/vm_lookup.h"
#include "manager/documents/vip_network.h"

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
