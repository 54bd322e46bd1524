#include "manager/clients/api/facts/vm_address.h"

#include <string.h>

#include "manager/clients/rpc/client.h"
#include "manager/clients/documents/json_values.h"

const char *vm_address_trouble(const struct store *state, const struct vip_config *vip, char *buf)
{
	struct dip_health h = dip_health_of_vip(state, &vip->vip, &vip->vm.dip);
	return dip_health_word(&h) != nullptr ? dip_health_format(&h, false, buf) : nullptr;
}

json_t *vm_address_make_status(const struct store *state, const struct vip_config *vip)
{
	char buf[DIP_HEALTH_TEXT_BYTES];
	const struct dip_info *dip = store_lookup_dip(state, &vip->vm.dip);
	return json_pack("{s:s?, s:s?, s:s?}", "host", dip != nullptr ? dip->host : nullptr, "name",
	                 dip != nullptr ? dip->vm : nullptr, "trouble",
	                 state->has_cluster ? vm_address_trouble(state, vip, buf) : nullptr);
}

json_t *outside_make(const struct host_census *census, const struct node_info *host)
{
	if (host->outside.n_ports == 0)
		return json_null();
	json_t *addrs = json_array();
	for (int i = 0; i < 2; i++)
		if (!ip_addr_is_unspecified(&host->outside.addrs[i]))
			json_array_append_new(addrs, json_from_addr(&host->outside.addrs[i]));
	return json_pack("{s:o, s:i, s:i, s:i, s:i}", "addresses", addrs, "ports_per_dip", (int)host->outside.n_ports,
	                 "blocks", (int)outside_n_slots(&host->outside), "dips_with_block", (int)census->n_with_block,
	                 "dips_without_block", (int)census->n_without_block);
}

int outside_append_blocks(const struct store *state, struct lease_list *list)
{
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		const struct node_info *host = dip->outside_slot != 0 ? store_lookup_host(state, dip->host) : nullptr;
		const uint16_t first_port =
			host != nullptr ? outside_first_port(&host->outside, &dip->dip, dip->outside_slot) : 0;
		if (first_port == 0)
			continue;
		const struct lease block = { .vip = *outside_addr_for(&host->outside, &dip->dip),
			                         .dip = dip->dip,
			                         .first_port = first_port,
			                         .n_ports = host->outside.n_ports };
		if (lease_list_append(list, &block) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}
