#include "hostagent/core/health/bans.h"

#include "common/model/objects/machine.h"

enum service_port service_port_of(const struct store *store, const struct listeners *listeners,
                                  const struct traffic_key *key)
{
	const struct vip_config *vip = store_lookup_vip(store, &key->vip);
	const struct endpoint *e = vip != nullptr ? vip_config_lookup_endpoint(vip, key->protocol, key->port) : nullptr;
	const struct endpoint_dip *d = e != nullptr ? endpoint_lookup_dip(e, &key->dip) : nullptr;
	if (d == nullptr || e->last_port != 0 || endpoint_dip_is_instance(e, d))
		return SERVICE_PORT_UNKNOWN;
	const struct listener wanted = { e->as_is ? key->vip : key->dip, d->port != 0 ? d->port : e->port, e->protocol };
	const struct probe *probe = endpoint_probe_of(e, d);
	if (probe->type != PROBE_NONE && (probe->port == 0 || probe->port == wanted.port))
		return SERVICE_PORT_OPEN;
	if (listeners == nullptr || !dip_info_is_machine(store_lookup_dip(store, &key->dip)))
		return SERVICE_PORT_UNKNOWN;
	return listeners_accept(listeners, &wanted) ? SERVICE_PORT_OPEN : SERVICE_PORT_CLOSED;
}

bool bans_explain(const struct dip_failure *f, enum service_port port)
{
	if (!f->may_be_ban)
		return false;
	if (f->report.n_served > 0)
		return true;
	if (port == SERVICE_PORT_OPEN)
		return f->other_served_s < BANS_RECENT_S || f->other_flow_s < BANS_RECENT_S;
	if (port == SERVICE_PORT_CLOSED && f->report.cause == TRAFFIC_REFUSED)
		return false;
	if (f->other_served_s < BANS_RECENT_UNKNOWN_S)
		return true;
	// A TCP connection can outlive its listener.
	return f->report.key.protocol != TRAFFIC_TCP && f->other_flow_s < BANS_RECENT_UNKNOWN_S;
}
