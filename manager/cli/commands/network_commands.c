// anantactl network ...: private networks.
#include "manager/cli/commands/apply_commands.h"
#include "manager/cli/shell/network_names.h"
#include "manager/cli/nodes/node_call.h"
#include "manager/cli/shell/table.h"

// NULL: it has complained, and *ret_status says how.
static json_t *read_network(struct cli *cli, const char *operand, enum status *ret_status)
{
	struct network_name n;
	*ret_status = cli_find_network(cli, operand, &n);
	return *ret_status == STATUS_DONE ? json_pack("{s:s, s:s}", "tenant", n.tenant, "network", n.name) : NULL;
}

// ---- create and delete ----

// The reader's "subnets[1]" is the option "--subnet".
static enum status check_document(json_t *document)
{
	struct network *n = NULL;
	struct error err = { 0 };
	const int code = network_json_read(document, "", &n, &err);
	network_destroy(n);
	if (code == 0)
		return STATUS_DONE;
	error_rename_field(&err, strncmp(err.field, "dns", strlen("dns")) == 0 ? "--dns" : "--subnet");
	cli_complain("network create: %s", err.text);
	return STATUS_USAGE;
}

// Takes the document. To repeat the command is no error.
static enum status submit_new(struct cli *cli, json_t *document)
{
	struct api_call call;
	json_t *result = NULL;
	const char *name = json_get_text(document, "network");
	const char *tenant = json_get_text(document, "tenant");
	json_t *args =
		json_pack("{s:s, s:s, s:O, s:i}", "tenant", tenant, "network", name, "document", document, "if_version", 0);
	const enum status status = cli_try(cli, "network.put", args, &call, &result);
	if (error_reason(&call.err) == REASON_PRECONDITION)
		error_set(&call.err, ERR_CONFLICT,
		          "network: %s@%s exists with another configuration; change it with `anantactl network apply`", name,
		          tenant);
	json_decref(document);
	if (result == NULL)
		return status != STATUS_DONE ? status : cli_report(&call.err);
	if (strcmp(json_get_text(result, "result"), "applied") == 0)
		json_object_set_new(result, "result", json_string("created"));
	return change_report(cli, "network", result);
}

static enum status create_network(struct cli *cli, const char *operand)
{
	struct network_name n;
	struct error err = { 0 };
	if (cli_parse_network(cli, operand, &n) != STATUS_DONE)
		return STATUS_USAGE;
	const char *tenant = n.tenant;
	json_t *document = json_pack("{s:s, s:s}", "network", n.name, "tenant", n.name); // until the tenant is known
	node_put_list(document, "subnets", options_get(cli->options, OPTION_SUBNET));
	node_put_list(document, "dns", options_get(cli->options, OPTION_DNS));
	enum status status = check_document(document);
	if (status == STATUS_DONE)
		status = cli_connect(cli);
	if (status == STATUS_DONE && tenant[0] == '\0' && cli_default_tenant(cli, &tenant, &err) != 0)
		status = cli_report(&err);
	if (status != STATUS_DONE) {
		json_decref(document);
		return status;
	}
	json_object_set_new(document, "tenant", json_string(tenant));
	return submit_new(cli, document);
}

static enum status delete_network(struct cli *cli, const char *operand)
{
	enum status status;
	json_t *args = read_network(cli, operand, &status);
	return args != NULL ? cli_change(cli, "network.delete", args, "network") : status;
}

// ---- list and show ----

static void print_networks(const json_t *networks)
{
	table_print_rows("TENANT NETWORK SUBNETS <ADDRESSES=status.addresses", json_incref((json_t *)networks));
}

static enum status list_networks(struct cli *cli, const char *operand)
{
	json_t *args = json_pack("{s:o}", "tenant", cli_word(options_get(cli->options, OPTION_TENANT)));
	return cli_show(cli, "network.list", args, print_networks);
}

static void print_document(const json_t *document, const json_t *blocks)
{
	const json_t *subnets = json_object_get(document, "subnets");
	const json_t *dns = json_object_get(document, "dns");
	const json_t *routes = json_object_get(document, "routes");
	printf("network  %s\ntenant   %s\n", json_get_text(document, "network"), json_get_text(document, "tenant"));
	for (size_t i = 0; i < json_array_size(subnets); i++) {
		printf("subnet   %s", json_string_value(json_array_get(subnets, i)));
		if (i < json_array_size(blocks))
			printf(", block %s", json_string_value(json_array_get(blocks, i)));
		putchar('\n');
	}
	for (size_t i = 0; i < json_array_size(dns); i++)
		printf("dns      %s\n", json_string_value(json_array_get(dns, i)));
	for (size_t i = 0; i < json_array_size(routes); i++)
		printf("route    %s via %s\n", json_get_text(json_array_get(routes, i), "prefix"),
		       json_get_text(json_array_get(routes, i), "via"));
	if (json_get_flag(document, "outside"))
		puts("outside  members may use their host's outside address");
}

static void print_network(const json_t *document)
{
	const json_t *status = json_object_get(document, "status");
	json_t *vips = json_object_get(status, "vips");
	print_document(document, json_object_get(status, "blocks"));
	putchar('\n');
	table_print_rows("ADDRESS VM HOST MAC STATE", json_incref(json_object_get(status, "members")));
	if (json_array_size(vips) == 0)
		return;
	putchar('\n');
	for (size_t i = 0; i < json_array_size(vips); i++) {
		json_t *vip = json_array_get(vips, i);
		json_object_set_new(vip, "kind", json_string(json_get_flag(vip, "private") ? "private" : "public"));
	}
	table_print_rows("VIP=address NAME KIND", json_incref(vips));
}

static enum status show_network(struct cli *cli, const char *operand)
{
	enum status status;
	json_t *args = read_network(cli, operand, &status);
	if (args == NULL)
		return status;
	json_object_set_new(args, "blocks", json_boolean(options_has(cli->options, OPTION_VERBOSE)));
	return cli_show(cli, "network.show", args, print_network);
}

const struct command network_commands[] = {
	{ "network", "create", "NAME", OPTION_SUBNET, OPTION_TENANT | OPTION_DNS | OPTION_WAIT,
	  "create a private network without a document", "network create prod --tenant shop --subnet 10.0.0.0/24",
	  create_network },
	{ "network", "apply", NULL, OPTION_FILE, OPTION_IF_VERSION | OPTION_WAIT,
	  "create or replace private networks from documents", "network apply -f prod.json", apply_networks },
	{ "network", "plan", NULL, OPTION_FILE, 0, "preview `network apply`, and exit with 4 if it would change anything",
	  "network plan -f prod.json", plan_networks },
	{ "network", "list", NULL, 0, OPTION_TENANT, "list the private networks", "network list", list_networks },
	{ "network", "show", "NAME", 0, OPTION_TENANT | OPTION_VERBOSE,
	  "show a network with its members and VIPs. With -o json, print its document", "network show prod", show_network },
	{ "network", "delete", "NAME", 0, OPTION_TENANT | OPTION_IF_VERSION | OPTION_WAIT,
	  "delete a network that has no members and no VIPs", "network delete prod", delete_network },
	{ 0 },
};
