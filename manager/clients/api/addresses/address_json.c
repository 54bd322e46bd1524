#include "manager/clients/api/addresses/address_json.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/value_text.h"
#include "manager/clients/api/facts/dip_health.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/nic_rules.h"

int address_view_index(struct address_view *view, struct error *err)
{
	for (uint32_t i = 0; i < view->state->vips.n; i++) {
		const struct vip_config *vip = store_vip(view->state, i);
		SCOPED(addr_list_fini) struct addr_list dips = {};
		if (addr_list_of_dips(vip, &dips) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		for (uint32_t k = 0; k < dips.n; k++) {
			if (store_lookup_address(view->state, &dips.items[k]) == nullptr)
				continue;
			if (addr_index_insert(&view->holders, addr_index_key_of_addr(&dips.items[k]), &vip->vip) != 0)
				return error_set(err, ERR_NO_MEMORY, "out of memory");
		}
	}
	return 0;
}

static const char *name_or_null(const char *name)
{
	return name[0] != '\0' ? name : nullptr;
}

json_t *address_json_make_move(const struct dip_move *m)
{
	return json_pack("{s:s?, s:s?, s:s?}", "to", m->is_incoming ? m->other_host : nullptr, "from",
	                 m->is_incoming ? nullptr : name_or_null(m->other_host), "by", name_or_null(m->first_host));
}

static void put_port(json_t *row, const struct dip_info *dip)
{
	json_object_set_new(row, "host", json_string(dip->host));
	json_object_set_new(row, "vm", json_string(dip->vm));
	json_object_set_new(row, "interface", json_string(dip->interface));
	json_object_set_new(row, "mac", dip_info_has_mac(dip) ? json_string(MAC_TEXT(dip->mac)) : json_null());
	json_object_set_new(row, "via", dip_info_has_via(dip) ? json_from_addr(&dip->via) : json_null());
}

// Adds the attachment's DHCP settings, if it has any.
static void put_dhcp(json_t *row, const struct dip_info *dip)
{
	const bool has_two = !ip_addr_is_unspecified(&dip->dns[1]);
	if (!ip_addr_is_unspecified(&dip->dns[0]))
		json_object_set_new(
			row, "dns",
			json_pack("[o, o*]", json_from_addr(&dip->dns[0]), has_two ? json_from_addr(&dip->dns[1]) : nullptr));
	if (!ip_addr_is_unspecified(&dip->gateway))
		json_object_set_new(row, "gateway", json_sprintf("%s/%u", IP_ADDR_TEXT(&dip->gateway), dip->subnet_bits));
}

json_t *address_json_make_attachment(const struct dip_info *dip)
{
	json_t *attachment = json_object();
	put_port(attachment, dip);
	put_dhcp(attachment, dip);
	return attachment;
}

// Returns the address's state. "pending" means that the host's agent does not know the address yet.
static const char *find_state(const struct store *state, const struct node_status *host, const struct dip_info *dip,
                              const struct dip_status *status)
{
	if (dip->is_stopped)
		return "stopped";
	if (host == nullptr || node_is_unreachable(host))
		return "host-unreachable";
	if (status == nullptr)
		return "pending";
	const bool is_drained = dip_health_mark(state, OBJECT_DRAIN, &dip->dip, 0) != nullptr;
	if (!is_drained || strcmp(status->state, "attached") != 0)
		return status->state;
	return status->flows > 0 ? "draining" : "drained";
}

// Adds the VIPs that use the DIP. Returns true if any VIP probes the DIP.
static bool put_vips(json_t *row, const struct address_view *view, const struct ip_addr *dip)
{
	json_t *vips = json_array();
	const struct ip_addr *addr;
	bool is_probed = false;
	bool has_more = view->lacks_vips;
	for (uint32_t i = 0; (addr = addr_index_at(&view->holders, addr_index_key_of_addr(dip), i)) != nullptr; i++) {
		const struct vip_config *vip = store_lookup_vip(view->state, addr);
		is_probed = is_probed || dip_health_is_probed(view->state, vip, dip);
		if (!vip_config_has_dip(vip, dip) || store_is_disowned(view->state, addr, dip))
			continue;
		if (view->n_vips_most != 0 && json_array_size(vips) == view->n_vips_most)
			has_more = true;
		else
			json_array_append_new(vips, json_from_addr(addr));
	}
	json_object_set_new(row, "vips", vips);
	if (has_more)
		json_object_set_new(row, "more_vips", json_true());
	return is_probed;
}

static json_t *make_drains_json(const struct store *state, const struct ip_addr *dip)
{
	json_t *list = json_array();
	const struct store_mark *d;
	for (uint32_t i = 0; (d = dip_health_mark(state, OBJECT_DRAIN, dip, i)) != nullptr; i++)
		json_array_append_new(list, json_pack("{s:s?, s:o, s:b}", "vip", d->key.name[0] != '\0' ? d->key.name : nullptr,
		                                      "since", json_from_time(d->info.since_ms), "by_operator",
		                                      d->info.is_of_operator));
	return list;
}

static void put_health(json_t *row, const struct store *state, const struct ip_addr *dip, bool is_probed)
{
	char text[DIP_HEALTH_TEXT_BYTES];
	const struct dip_health health = dip_health_of_all(state, dip, is_probed);
	json_object_set_new(row, "health", json_pack("s?", dip_health_word(&health)));
	json_object_set_new(row, "health_text", json_string(dip_health_format(&health, true, text)));
	if (health.is_standby)
		json_object_set_new(row, "standby", json_true());
	json_object_set_new(row, "unhealthy", dip_health_make_unhealthy(state, dip));
	json_object_set_new(row, "host_gone", dip_health_make_mark(health.is_route_gone ? nullptr : health.gone));
	if (health.is_route_gone)
		json_object_set_new(row, "route_gone", dip_health_make_mark(health.gone));
}

static void put_policy(json_t *row, const struct store *state, const struct ip_addr *dip)
{
	const struct dip_policy *p = store_lookup_policy(state, dip);
	json_t *names = json_array();
	for (uint32_t i = 0; p != nullptr && i < p->n_groups; i++) {
		const struct security_group *g = store_lookup_group(state, &p->groups[i]);
		size_t at = 0;
		if (g == nullptr)
			continue;
		while (at < json_array_size(names) && strcmp(json_string_value(json_array_get(names, at)), g->name) < 0)
			at++;
		json_array_insert_new(names, at, json_string(g->name));
	}
	json_object_set_new(row, "tenant", p != nullptr && p->tenant[0] != '\0' ? json_string(p->tenant) : json_null());
	json_object_set_new(row, "groups", names);
	if (dip_policy_is_closed(p) || nic_rules_is_open(state, dip))
		json_object_set_new(row, "firewall", json_string(dip_policy_is_closed(p) ? "closed" : "open"));
}

static void put_sharing(json_t *row, const struct dip_sharing *sharing)
{
	json_t *between = json_array();
	for (uint32_t i = 0; i < sharing->n_sharers; i++)
		json_array_append_new(between, json_from_addr(&sharing->sharers[i]));
	json_object_set_new(row, "between", between);
	json_object_set_new(row, "claimed_by", sharing->is_claimed ? json_from_addr(&sharing->holder) : json_null());
}

json_t *address_json_make(const struct address_view *view, const struct dip_info *dip)
{
	const struct node_status *host = node_list_lookup(view->hosts, ROLE_AGENT, dip->host);
	const struct dip_status *status = node_lookup_dip(host, &dip->dip);
	json_t *row = json_pack("{s:o}", "dip", json_from_addr(&dip->dip));
	put_port(row, dip);
	const struct ip_addr locator = dip_info_published_locator(dip);
	if (!ip_addr_is_unspecified(&locator))
		json_object_set_new(row, "locator", json_from_addr(&locator));
	json_object_set_new(row, "state", json_string(find_state(view->state, host, dip, status)));
	json_object_set_new(row, "flows", status != nullptr ? json_integer(status->flows) : json_null());
	const bool is_probed = put_vips(row, view, &dip->dip);
	json_object_set_new(row, "drains", make_drains_json(view->state, &dip->dip));
	put_health(row, view->state, &dip->dip, is_probed);
	if (dip_info_is_machine(dip))
		json_object_set_new(row, "server", json_true());
	put_dhcp(row, dip);
	if (dip_info_moves_with(dip, dip->host))
		json_object_set_new(row, "move", address_json_make_move(&dip->move));
	if (dip_info_is_shared(dip))
		put_sharing(row, &dip->sharing);
	put_policy(row, view->state, &dip->dip);
	return row;
}
