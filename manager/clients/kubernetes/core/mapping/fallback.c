#include "common/base/scope.h"
#include "manager/clients/kubernetes/core/mapping/mapping.h"

SCOPED_PTR_DEFINE(struct vip_config *, vip_config_destroy)

// The lists are swapped, so that each still has one owner.
static void take_lists(struct vip_config *vip, struct vip_config *from)
{
	memcpy(vip->network, from->network, sizeof vip->network);
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint old = vip->endpoints[i];
		const struct endpoint *wanted = vip_config_lookup_endpoint(from, old.protocol, old.port);
		if (wanted == nullptr) {
			vip->endpoints[i].n_dips = 0;
			continue;
		}
		vip->endpoints[i] = *wanted;
		from->endpoints[wanted - from->endpoints] = old;
	}
	if (vip->n_snat_dips == 0)
		return;
	struct ip_addr *old_dips = vip->snat_dips;
	vip->snat = from->snat;
	vip->n_snat_dips = from->n_snat_dips;
	vip->snat_dips = from->snat_dips;
	from->snat_dips = old_dips;
	from->n_snat_dips = 0;
}

struct vip_config *kube_vip_fallback(const struct vip_config *present, const struct vip_config *wanted)
{
	SCOPED_PTR(vip_config_destroy) struct vip_config *spare = vip_config_clone(wanted);
	if (spare == nullptr)
		return nullptr;
	struct vip_config *vip = vip_config_clone(present);
	if (vip != nullptr)
		take_lists(vip, spare);
	return vip;
}
