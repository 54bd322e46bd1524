// anantactl dip ...: the DIPs, where they are, and which of them are drained.
#include <string.h>

#include "manager/cli/commands/dip_walls.h"
#include "manager/cli/commands/move_commands.h"
#include "manager/cli/shell/command.h"
#include "manager/cli/shell/table.h"
#include "manager/cli/views/dip_drain.h"
#include "manager/cli/views/dip_health.h"

static const struct node_status *find_node(const struct node_list *nodes, const char *name)
{
	for (uint32_t i = 0; i < nodes->n; i++)
		if (strcmp(nodes->items[i].name, name) == 0)
			return &nodes->items[i];
	return NULL;
}

struct dip_view {
	const struct dip_info *info;
	const char *state;
	const struct dip_status *status; // what its host's agent says; NULL: nothing
	bool is_drained; // of at least one VIP
};

// "pending": its agent has not heard of it yet.
static const char *find_state(const struct node_status *host, const struct dip_view *view)
{
	if (view->info->is_stopped)
		return "stopped";
	if (host == NULL || strcmp(host->state, "unreachable") == 0)
		return "host-unreachable";
	if (view->status == NULL)
		return "pending";
	return view->is_drained && strcmp(view->status->state, "attached") == 0 ? "draining" : view->status->state;
}

static struct dip_view make_view(const struct store *state, const struct node_list *hosts, const struct dip_info *dip)
{
	struct dip_view view = { .info = dip };
	const struct node_status *host = find_node(hosts, dip->host);
	for (uint32_t i = 0; host != NULL && i < host->n_dips; i++)
		if (ip_addr_equal(&host->dips[i].dip, &dip->dip))
			view.status = &host->dips[i];
	for (uint32_t i = 0; i < state->drains.n; i++)
		view.is_drained |= ip_addr_equal(&store_mark_at(&state->drains, i)->key.addr, &dip->dip);
	view.state = find_state(host, &view);
	return view;
}

static json_t *make_vips_json(const struct store *state, const struct ip_addr *dip)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < state->vips.n; i++)
		if (vip_config_has_dip(store_vip(state, i), dip) && !store_is_disowned(state, &store_vip(state, i)->vip, dip))
			json_array_append_new(list, cli_json_addr(&store_vip(state, i)->vip));
	return list;
}

static json_t *make_drains_json(const struct store *state, const struct ip_addr *dip)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < state->drains.n; i++) {
		const struct store_mark *d = store_mark_at(&state->drains, i);
		if (ip_addr_equal(&d->key.addr, dip))
			json_array_append_new(list, json_pack("{s:s?, s:o}", "vip", d->key.name[0] != '\0' ? d->key.name : NULL,
			                                      "since", cli_json_time(d->info.since_ms)));
	}
	return list;
}

static json_t *make_dip_json(const struct store *state, const struct dip_view *view)
{
	char mac[MAC_TEXT_BYTES];
	const struct dip_info *dip = view->info;
	struct dip_health health = dip_health_of_all(state, &dip->dip);
	json_t *via = dip_info_has_via(dip) ? cli_json_addr(&dip->via) : json_null();
	json_t *flows = view->status != NULL ? json_integer((json_int_t)view->status->flows) : json_null();
	return json_pack("{s:o, s:s, s:s, s:s, s:s?, s:o, s:s, s:o, s:o, s:o, s:s?, s:o, s:o, s:o*}", "dip",
	                 cli_json_addr(&dip->dip), "host", dip->host, "vm", dip->vm, "interface", dip->interface, "mac",
	                 dip_info_has_mac(dip) ? mac_format(dip->mac, mac) : NULL, "via", via, "state", view->state,
	                 "flows", flows, "vips", make_vips_json(state, &dip->dip), "drains",
	                 make_drains_json(state, &dip->dip), "health", dip_health_word(&health), "unhealthy",
	                 dip_health_make_unhealthy(state, &dip->dip), "host_gone",
	                 dip_health_make_mark(health.is_route_gone ? NULL : health.gone), "route_gone",
	                 health.is_route_gone ? dip_health_make_mark(health.gone) : NULL);
}

// What the attachment has for DHCP, if anything.
static void put_dhcp(json_t *row, const struct dip_info *dip)
{
	char text[IP_ADDR_TEXT_BYTES];
	const bool has_two = !ip_addr_is_unspecified(&dip->dns[1]);
	if (!ip_addr_is_unspecified(&dip->dns[0]))
		json_object_set_new(
			row, "dns",
			json_pack("[o, o*]", cli_json_addr(&dip->dns[0]), has_two ? cli_json_addr(&dip->dns[1]) : NULL));
	if (!ip_addr_is_unspecified(&dip->gateway))
		json_object_set_new(row, "gateway",
		                    json_sprintf("%s/%u", ip_addr_format(&dip->gateway, text), dip->subnet_bits));
}

#define VIPS_TEXT_BYTES 96

// Appends to a list that is cut with "..." where it would be long.
static void append_text(char *buf, const char *text)
{
	size_t used = strlen(buf);
	if (used + IP_ADDR_TEXT_BYTES + sizeof ",..." <= VIPS_TEXT_BYTES)
		(void)text_format(buf + used, VIPS_TEXT_BYTES - used, "%s%s", used == 0 ? "" : ",", text);
	else if (strstr(buf, ",...") == NULL)
		(void)text_format(buf + used, VIPS_TEXT_BYTES - used, ",...");
}

static json_t *format_vips(const json_t *vips)
{
	char text[VIPS_TEXT_BYTES] = "";
	for (size_t i = 0; i < json_array_size(vips); i++)
		append_text(text, json_string_value(json_array_get(vips, i)));
	return json_string(text);
}

// The VIPs that the DIP is drained of: "all", or their addresses.
static json_t *format_drains(const json_t *drains)
{
	char text[VIPS_TEXT_BYTES] = "";
	for (size_t i = 0; i < json_array_size(drains); i++) {
		const char *vip = json_string_value(json_object_get(json_array_get(drains, i), "vip"));
		if (vip == NULL)
			return json_string("all");
		append_text(text, vip);
	}
	return json_string(text);
}

static bool has_any_via(const struct store *state)
{
	for (uint32_t i = 0; i < store_n_addresses(state); i++)
		if (dip_info_has_via(store_address(state, i)))
			return true;
	return false;
}

// The column of vias is there only where somebody uses it.
static void print_dips_text(const struct store *state, json_t *dips)
{
	for (uint32_t i = 0; i < store_n_addresses(state); i++) {
		json_t *row = json_array_get(dips, i);
		char health_text[DIP_HEALTH_TEXT_BYTES];
		struct dip_health health = dip_health_of_all(state, &store_address(state, i)->dip);
		json_object_set_new(row, "vips", format_vips(json_object_get(row, "vips")));
		json_object_set_new(row, "drained", format_drains(json_object_get(row, "drains")));
		json_object_set_new(row, "health", json_string(dip_health_format(&health, true, health_text)));
		json_object_set_new(row, "host", move_format_host(store_address(state, i)));
	}
	table_print_rows(has_any_via(state) ? "DIP VIA HOST VM INTERFACE MAC STATE <FLOWS VIPS DRAINED HEALTH"
	                                    : "DIP HOST VM INTERFACE MAC STATE <FLOWS VIPS DRAINED HEALTH",
	                 dips);
}

static enum status list_dips(struct cli *cli, const char *operand)
{
	const struct store *state;
	const struct node_list *hosts;
	enum status status = cli_get_state(cli, &state);
	if (status == STATUS_DONE)
		status = cli_get_nodes(cli, ROLE_AGENT, "", &hosts);
	if (status != STATUS_DONE)
		return status;
	json_t *list = json_array();
	// Scripts of 0.2.0 take each row for an attachment.
	const bool has_stopped = !cli->options->is_json || options_has(cli->options, OPTION_ALL);
	for (uint32_t i = 0; i < (has_stopped ? store_n_addresses(state) : state->dips.n); i++) {
		struct dip_view view = make_view(state, hosts, store_address(state, i));
		json_t *row = make_dip_json(state, &view);
		put_dhcp(row, view.info);
		move_put(row, view.info);
		dip_walls_put(row, state, &view.info->dip);
		json_array_append_new(list, row);
	}
	if (cli->options->is_json)
		cli_print_json(list);
	else
		print_dips_text(state, list);
	return STATUS_DONE;
}

const struct command dip_commands[] = {
	{ "dip", "list", NULL, 0, OPTION_ALL,
	  "list the DIPs: where they are attached, their connections, which VIPs hold them, how they are; JSON has stopped "
	  "VMs only with --all",
	  "dip list", list_dips },
	{ "dip", "show", "DIP", 0, 0, "show a DIP's tenant, security groups and limits, and what was refused last",
	  "dip show 10.1.1.11", show_dip },
	{ "dip", "set", "DIP", 0, POLICY_OPTIONS | OPTION_WAIT,
	  "change a DIP's tenant, security groups (\"\": none) or limits (0: the cluster's)",
	  "dip set 10.1.1.11 --tenant shop --groups web,ssh", set_dip },
	{ "dip", "drain", "DIP", 0, OPTION_VIP | OPTION_WAIT,
	  "give a DIP no new connections, of one VIP or of all; with --wait, return when none is left (or --timeout "
	  "passed)",
	  "dip drain 10.1.1.11 --wait", drain_dip },
	{ "dip", "undrain", "DIP", 0, OPTION_VIP, "give a drained DIP new connections again", "dip undrain 10.1.1.11",
	  undrain_dip },
	{ 0 },
};
