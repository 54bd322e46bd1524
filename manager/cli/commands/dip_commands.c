// anantactl dip ...: the DIPs, where they are, and which of them are drained.
#include <string.h>

#include "common/model/objects/machine.h"
#include "manager/cli/commands/dip_walls.h"
#include "manager/cli/commands/move_commands.h"
#include "manager/cli/shell/command.h"
#include "manager/cli/shell/table.h"
#include "manager/cli/views/dip_drain.h"
#include "manager/api/facts/dip_health.h"
#include "manager/core/index/addr_index.h"
#include "manager/core/state/addr_list.h"

struct dip_view {
	const struct dip_info *info;
	const char *state;
	const struct dip_status *status; // what its host's agent says; NULL: nothing
	bool is_drained; // of at least one VIP
	struct dip_health health;
	json_t *vips; // that hold it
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

static int index_holders(const struct store *state, struct addr_index *holders)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < state->vips.n; i++) {
		struct addr_list dips = { 0 };
		code = addr_list_of_dips(store_vip(state, i), &dips);
		for (uint32_t k = 0; code == 0 && k < dips.n; k++)
			code = addr_index_insert(holders, addr_index_key_of_addr(&dips.items[k]), &store_vip(state, i)->vip);
		addr_list_fini(&dips);
	}
	return code;
}

static struct dip_view make_view(const struct store *state, const struct addr_index *holders,
                                 const struct node_list *hosts, const struct dip_info *dip)
{
	struct dip_view view = { .info = dip, .vips = json_array() };
	const struct node_status *host = node_list_lookup(hosts, ROLE_AGENT, dip->host);
	const struct ip_addr *addr;
	bool is_probed = false;
	for (uint32_t i = 0; host != NULL && i < host->n_dips; i++)
		if (ip_addr_equal(&host->dips[i].dip, &dip->dip))
			view.status = &host->dips[i];
	for (uint32_t i = 0; (addr = addr_index_at(holders, addr_index_key_of_addr(&dip->dip), i)) != NULL; i++) {
		const struct vip_config *vip = store_lookup_vip(state, addr);
		if (vip_config_has_dip(vip, &dip->dip) && !store_is_disowned(state, addr, &dip->dip))
			json_array_append_new(view.vips, json_from_addr(addr));
		is_probed = is_probed || dip_health_is_probed(state, vip, &dip->dip);
	}
	view.health = dip_health_of_all(state, &dip->dip, is_probed);
	view.is_drained = dip_health_mark(state, OBJECT_DRAIN, &dip->dip, 0) != NULL;
	view.state = find_state(host, &view);
	return view;
}

static json_t *make_drains_json(const struct store *state, const struct ip_addr *dip)
{
	json_t *list = json_array();
	const struct store_mark *d;
	for (uint32_t i = 0; (d = dip_health_mark(state, OBJECT_DRAIN, dip, i)) != NULL; i++)
		json_array_append_new(list, json_pack("{s:s?, s:o}", "vip", d->key.name[0] != '\0' ? d->key.name : NULL,
		                                      "since", json_from_time(d->info.since_ms)));
	return list;
}

// Takes view->vips.
static json_t *make_dip_json(const struct store *state, const struct dip_view *view)
{
	char mac[MAC_TEXT_BYTES];
	const struct dip_info *dip = view->info;
	const struct dip_health health = view->health;
	json_t *via = dip_info_has_via(dip) ? json_from_addr(&dip->via) : json_null();
	json_t *flows = view->status != NULL ? json_integer((json_int_t)view->status->flows) : json_null();
	return json_pack("{s:o, s:s, s:s, s:s, s:s?, s:o, s:s, s:o, s:o, s:o, s:s?, s:o, s:o, s:o*, s:o*}", "dip",
	                 json_from_addr(&dip->dip), "host", dip->host, "vm", dip->vm, "interface", dip->interface, "mac",
	                 dip_info_has_mac(dip) ? mac_format(dip->mac, mac) : NULL, "via", via, "state", view->state,
	                 "flows", flows, "vips", view->vips, "drains", make_drains_json(state, &dip->dip), "health",
	                 dip_health_word(&health), "unhealthy", dip_health_make_unhealthy(state, &dip->dip), "host_gone",
	                 dip_health_make_mark(health.is_route_gone ? NULL : health.gone), "route_gone",
	                 health.is_route_gone ? dip_health_make_mark(health.gone) : NULL, "server",
	                 dip_info_is_machine(dip) ? json_true() : NULL);
}

// What the attachment has for DHCP, if anything.
static void put_dhcp(json_t *row, const struct dip_info *dip)
{
	char text[IP_ADDR_TEXT_BYTES];
	const bool has_two = !ip_addr_is_unspecified(&dip->dns[1]);
	if (!ip_addr_is_unspecified(&dip->dns[0]))
		json_object_set_new(
			row, "dns",
			json_pack("[o, o*]", json_from_addr(&dip->dns[0]), has_two ? json_from_addr(&dip->dns[1]) : NULL));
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

// Takes the row.
static void add_text_row(struct table *t, const struct dip_view *view, json_t *row)
{
	char health[DIP_HEALTH_TEXT_BYTES];
	json_object_set_new(row, "vips", format_vips(json_object_get(row, "vips")));
	json_object_set_new(row, "drained", format_drains(json_object_get(row, "drains")));
	json_object_set_new(row, "health", json_string(dip_health_format(&view->health, true, health)));
	json_object_set_new(row, "host", move_format_host(view->info));
	table_add_row(t, row);
	json_decref(row);
}

// The column of vias is there only where somebody uses it.
static void print_dips(const struct cli *cli, const struct addr_index *holders)
{
	const struct store *state = &cli->state;
	const bool is_json = cli->options->is_json;
	// Scripts of 0.2.0 take each row for an attachment.
	const uint32_t n = !is_json || options_has(cli->options, OPTION_ALL) ? store_n_addresses(state) : state->dips.n;
	struct table *t = table_create(has_any_via(state) ? "DIP VIA HOST VM INTERFACE MAC STATE <FLOWS VIPS DRAINED HEALTH"
	                                                  : "DIP HOST VM INTERFACE MAC STATE <FLOWS VIPS DRAINED HEALTH");
	for (uint32_t i = 0; i < n; i++) {
		const struct dip_view view = make_view(state, holders, &cli->nodes, store_address(state, i));
		json_t *row = make_dip_json(state, &view);
		put_dhcp(row, view.info);
		move_put(row, view.info);
		dip_walls_put(row, state, &view.info->dip);
		if (is_json)
			cli_print_item(row, i, 0);
		else
			add_text_row(t, &view, row);
	}
	if (is_json) {
		cli_end_items(n, 0);
		putchar('\n');
	} else {
		table_print(t, stdout);
	}
	table_destroy(t);
}

static enum status list_dips(struct cli *cli, const char *operand)
{
	struct addr_index holders;
	enum status status =
		cli_query_both(cli, query_all(OBJECT_DIP, cli->options->is_json ? WITH_POLICY : 0), query_all(OBJECT_VIP, 0));
	if (status == STATUS_DONE && cli->options->is_json)
		status = cli_query_more(cli, query_all(OBJECT_GROUP, 0));
	if (status == STATUS_DONE)
		status = cli_get_hosts_of_dips(cli);
	addr_index_init(&holders);
	if (status == STATUS_DONE && index_holders(&cli->state, &holders) != 0)
		status = cli_report(&(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
	if (status == STATUS_DONE)
		print_dips(cli, &holders);
	addr_index_fini(&holders);
	return status;
}

const struct command dip_commands[] = {
	{ "dip", "list", NULL, 0, OPTION_ALL, "list the DIPs with their hosts, connections, VIPs and health", "dip list",
	  list_dips },
	{ "dip", "show", "DIP", 0, 0, "show a DIP's tenant, security groups, limits and recently refused packets",
	  "dip show 10.1.1.11", show_dip },
	{ "dip", "set", "DIP", 0, POLICY_OPTIONS | OPTION_WAIT, "change a DIP's tenant, security groups or egress limits",
	  "dip set 10.1.1.11 --tenant shop --groups web,ssh", set_dip },
	{ "dip", "drain", "DIP", 0, OPTION_VIP | OPTION_WAIT, "stop sending new connections to a DIP",
	  "dip drain 10.1.1.11 --wait", drain_dip },
	{ "dip", "undrain", "DIP", 0, OPTION_VIP, "send new connections to a drained DIP again", "dip undrain 10.1.1.11",
	  undrain_dip },
	{ 0 },
};
