// anantactl mux ... and host ...
#include <string.h>

#include "manager/cli/nodes/drain_commands.h"
#include "manager/cli/nodes/node_call.h"
#include "manager/cli/nodes/vm_commands.h"
#include "manager/cli/shell/page_walk.h"
#include "manager/cli/views/node_view.h"

// ---- reading ----

static void print_item(json_t *item, void *user)
{
	uint32_t *n = user;
	cli_print_item(json_incref(item), (*n)++, 0);
}

static void add_row(json_t *item, void *table)
{
	node_view_add_row(table, item);
}

static enum status list_nodes(struct cli *cli, bool of_muxes)
{
	const bool is_json = cli->options->is_json;
	const char *operation = of_muxes ? "mux.list" : "host.list";
	struct table *t = node_view_create_table(of_muxes);
	uint32_t n = 0;
	const enum status status = is_json ? cli_walk(cli, operation, json_pack("{s:s}", "counters", "all"), print_item, &n)
	                                   : cli_walk(cli, operation, json_object(), add_row, t);
	if (status == STATUS_DONE && is_json) {
		cli_end_items(n, 0);
		putchar('\n');
	} else if (status == STATUS_DONE) {
		table_print(t, stdout);
	}
	table_destroy(t);
	return status;
}

static enum status list_muxes(struct cli *cli, const char *operand)
{
	return list_nodes(cli, true);
}

static enum status list_hosts(struct cli *cli, const char *operand)
{
	return list_nodes(cli, false);
}

static enum status show_node(struct cli *cli, const char *operation, const char *noun, const char *name)
{
	if (node_check_name(noun, name) != STATUS_DONE)
		return STATUS_USAGE;
	return cli_show(cli, operation, json_pack("{s:s, s:s}", "name", name, "counters", "all"), node_view_print);
}

static enum status show_mux(struct cli *cli, const char *name)
{
	return show_node(cli, "mux.show", "mux", name);
}

static enum status show_host(struct cli *cli, const char *name)
{
	return show_node(cli, "host.show", "host", name);
}

// ---- changing ----

static enum status put_numbers(const struct options *o, json_t *args)
{
	struct error err = { 0 };
	uint64_t n_ports = 0;
	uint32_t n_dips = 0;
	if (options_get_number(o, OPTION_OUTSIDE_PORTS, 0, UINT32_MAX, &n_ports, NULL) != 0)
		n_ports = 0; // the operation refuses it, and names the range
	if (options_get_limit(o, OPTION_MAX_DIPS, &n_dips, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	if (options_has(o, OPTION_OUTSIDE_PORTS))
		json_object_set_new(args, "outside_ports", json_integer((json_int_t)n_ports));
	if (options_has(o, OPTION_MAX_DIPS))
		json_object_set_new(args, "max_dips", json_integer((json_int_t)n_dips));
	return STATUS_DONE;
}

// Each command takes only the options that its operation has arguments for.
static enum status change_node(struct cli *cli, const char *operation, const char *noun, const char *name)
{
	const struct options *o = cli->options;
	json_t *result = NULL;
	if (node_check_name(noun, name) != STATUS_DONE)
		return STATUS_USAGE;
	json_t *args = json_pack("{s:s}", "name", name);
	node_put_list(args, "addresses", options_get(o, OPTION_ADDRESS));
	node_put_list(args, "outside", options_get(o, OPTION_OUTSIDE));
	node_put_list(args, "prefixes", options_get(o, OPTION_PREFIXES));
	node_put_list(args, "tenants", options_get(o, OPTION_TENANTS));
	enum status status = put_numbers(o, args);
	if (status == STATUS_DONE)
		status = node_call(cli, operation, args, &result);
	json_decref(args);
	return status != STATUS_DONE ? status : change_report(cli, noun, result);
}

static enum status set_mux(struct cli *cli, const char *name)
{
	return change_node(cli, "mux.set", "mux", name);
}

static enum status set_host(struct cli *cli, const char *name)
{
	if (options_has(cli->options, HOST_GRANT_OPTIONS | OPTION_ADDRESS | OPTION_OUTSIDE | OPTION_OUTSIDE_PORTS))
		return change_node(cli, "host.set", "host", name);
	cli_complain("host set: needs --prefixes, --tenants, --max-dips, --address or --outside");
	return STATUS_USAGE;
}

static enum status remove_mux(struct cli *cli, const char *name)
{
	return change_node(cli, "mux.remove", "mux", name);
}

static enum status remove_host(struct cli *cli, const char *name)
{
	return change_node(cli, "host.remove", "host", name);
}

static enum status undrain_mux(struct cli *cli, const char *name)
{
	return change_node(cli, "mux.undrain", "mux", name);
}

static enum status undrain_host(struct cli *cli, const char *name)
{
	return cli_change(cli, "host.undrain", json_pack("{s:o}", "name", cli_word(name)), "host");
}

const struct command mux_commands[] = {
	{ "mux", "list", NULL, 0, 0, "list the muxes, with their state and packets", "mux list", list_muxes },
	{ "mux", "show", "NAME", 0, 0, "show a mux with all its counters", "mux show mux1", show_mux },
	{ "mux", "drain", "NAME", 0, OPTION_WAIT, "shift a mux's traffic to the other muxes, then withdraw its routes",
	  "mux drain mux1 --wait", drain_mux },
	{ "mux", "undrain", "NAME", 0, 0, "let a drained mux announce its routes again", "mux undrain mux1", undrain_mux },
	{ "mux", "set", "NAME", OPTION_ADDRESS, 0, "change the address that a mux may subscribe with",
	  "mux set mux1 --address 10.0.0.31,2001:db8:f::31", set_mux },
	{ "mux", "remove", "NAME", 0, 0, "remove a decommissioned mux, and lock it out", "mux remove mux1", remove_mux },
	{ 0 },
};

const struct command host_commands[] = {
	{ "host", "list", NULL, 0, 0, "list the hosts, with their state, DIPs, flows and packets", "host list",
	  list_hosts },
	{ "host", "show", "NAME", 0, 0, "show a host with all its agent's counters", "host show host1", show_host },
	{ "host", "set", "NAME", 0, HOST_GRANT_OPTIONS | OPTION_ADDRESS | OPTION_OUTSIDE | OPTION_OUTSIDE_PORTS,
	  "change a host's rights, address or outside address. The value \"none\" clears an option",
	  "host set host1 --prefixes 10.1.1.0/24,2001:db8:1:1::/64", set_host },
	{ "host", "remove", "NAME", 0, 0, "remove a decommissioned host, and lock it out", "host remove host1",
	  remove_host },
	{ "host", "attach", "HOST", OPTION_NAME,
	  DIP_OR_NETWORK | OPTION_INTERFACE | OPTION_VHOST_USER | OPTION_MAC | OPTION_VIA | OPTION_DNS | OPTION_GATEWAY |
	      OPTION_AGENT_SOCKET | POLICY_OPTIONS | OPTION_INCOMING | OPTION_TAKE_INTERFACE | OPTION_WAIT,
	  "attach a VM to a host, or change its attachment",
	  "host attach host1 --name vm1-1 --dip 10.1.1.11 --interface vm1 --mac 02:a0:05:01:01:00", attach_vm },
	{ "host", "detach", "HOST", OPTION_DIP, OPTION_AGENT_SOCKET | OPTION_WAIT,
	  "delete a VM's address with its tenant and groups, or cancel its move to this host",
	  "host detach host1 --dip 10.1.1.11", detach_vm },
	{ "host", "drain", "HOST", 0, OPTION_WAIT,
	  "send no new connections to a host's DIPs, including those that arrive later", "host drain host1 --wait",
	  drain_host },
	{ "host", "undrain", "HOST", 0, 0, "end a host's drain or evacuation. DIPs that were drained by hand stay drained",
	  "host undrain host1", undrain_host },
	{ "host", "evacuate", "HOST", 0, OPTION_WAIT, "drain a host's VMs until they have moved",
	  "host evacuate host1 --wait", evacuate_host },
	{ 0 },
};
