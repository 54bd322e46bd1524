#include "manager/core/state/too_early.h"

#include "common/model/objects/behaviours.h"
#include "common/model/replay/old_schemas.h"

#define UPGRADE "; upgrade them, and then run `anantactl cluster finalize`"

int replay_check_settings(const struct store *s, const struct cluster_settings *settings, struct error *err)
{
	for (uint32_t i = 0; replays_before(s, SCHEMA_OWNERS) && i < settings->n_open; i++)
		if (traffic_is_by_number(&settings->open[i].traffic))
			return replay_refuse(err, "protocol: all programs must support numbers");
	if (replay_name_setting(settings->compatibility) == nullptr)
		return error_set(err, ERR_INVALID, "compatibility.release: names no release");
	if (replays_before(s, SCHEMA_RELEASES) && settings->compatibility >= SETTING_0_1_0)
		return error_set(err, ERR_INVALID, "compatibility.release: all managers must support this value");
	return 0;
}

int replay_check_vip(const struct store *s, const struct vip_config *vip, struct error *err)
{
	for (uint32_t i = 0; replays_before(s, SCHEMA_SERVED) && i < vip->n_endpoints; i++)
		if (vip->endpoints[i].eject_after != 0)
			return error_set(err, ERR_INVALID, "eject_after: all managers must support it" UPGRADE);
	for (uint32_t i = 0; replays_before(s, SCHEMA_SERVERS) && i < vip->n_endpoints; i++)
		if (vip->endpoints[i].probe.type == PROBE_HTTP && vip->endpoints[i].probe.name[0] != '\0')
			return error_set(err, ERR_INVALID, "probe.name: all managers must support it for type \"http\"" UPGRADE);
	return 0;
}

static bool endpoint_concerns_nodes(const struct endpoint *e)
{
	const bool has_later_probe =
		e->probe.type > PROBE_HTTP || (e->probe.type == PROBE_HTTP && e->probe.name[0] != '\0');
	return has_later_probe || e->affinity != AFFINITY_NONE || e->last_port != 0 || e->slow_start_s != 0 ||
	       e->n_dips == 0 || e->as_is || e->balance == BALANCE_LOAD || e->min_backends != 0 ||
	       endpoint_count_backups(e) > 0;
}

bool replay_vip_concerns_nodes(const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (endpoint_concerns_nodes(&vip->endpoints[i]))
			return true;
	return vip_config_has_vm(vip) || vip->vm.by_dhcp || vip->network[0] != '\0' || vip->is_private ||
	       vip->is_reserved || vip->snat.as_is || vip->when_all_down == ALL_DOWN_WITHDRAW ||
	       vip->announce == ANNOUNCE_SEGMENT || vip->stays_at_holder || vip->preferred[0] != '\0' ||
	       vip->sync_group[0] != '\0' || vip->closes_on_failover || vip->calls_itself_as_vip || vip->assigns_address;
}
