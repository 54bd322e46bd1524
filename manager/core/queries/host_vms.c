#include "manager/core/queries/host_vms.h"

#include "common/base/scope.h"
#include "manager/core/state/addr_list.h"

int host_vms_list(const struct cluster_state *s, const char *host, struct change_list *objects)
{
	SCOPED(addr_list_fini) struct addr_list networks = {};
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_address(s, host, &i)) != nullptr;) {
		const struct network *network = block_index_lookup(&s->index.blocks, &dip->dip);
		TRY(change_list_append(objects, &(struct change){ .key = object_key_of(OBJECT_DIP, dip), .dip = *dip }));
		if (network != nullptr)
			TRY(addr_list_append(&networks, &network->id));
	}
	addr_list_make_set(&networks);
	for (uint32_t k = 0; k < networks.n; k++)
		TRY(change_list_append_copy(objects, OBJECT_NETWORK, store_lookup_network(&s->store, &networks.items[k])));
	return 0;
}
