// anantactl network ...: private networks.
#include "common/base/scope.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/vips/changes/apply_commands.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/document_edits.h"
#include "manager/clients/cli/shell/network_names.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/cli/shell/shared_rows.h"

// ---- create ----

// Validates the document, and names the option in an error: the field "subnets[1]" becomes "--subnet".
static enum status check_document(json_t *document)
{
	struct network *n = nullptr;
	struct error err = {};
	const int code = network_json_read(document, "", &n, &err);
	network_destroy(n);
	if (code == 0)
		return STATUS_DONE;
	error_rename_field(&err, strncmp(err.field, "dns", strlen("dns")) == 0 ? "--dns" : "--subnet");
	cli_complain("network create: %s", err.text);
	return STATUS_USAGE;
}

// Creates the network, and takes ownership of the document. Repeating the command is not an error.
static enum status submit_new(struct cli *cli, json_t *document)
{
	struct api_call call;
	json_t *result = nullptr;
	const char *name = json_get_text(document, "network");
	const char *tenant = json_get_text(document, "tenant");
	json_object_update_new(cli->args, json_pack("{s:s, s:s, s:o, s:i}", "tenant", tenant, "network", name, "document",
	                                            document, "if_version", 0));
	enum status status = cli_try(cli, "network.put", json_copy(cli->args), &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (error_reason(&call.err) == REASON_PRECONDITION)
		error_set(&call.err, ERR_CONFLICT,
		          "network: %s@%s exists with another configuration; change it with `anantactl network set` or "
		          "`network apply`",
		          name, tenant);
	status = cli_conclude(cli, &call.err, &result);
	if (result == nullptr)
		return status;
	if (strcmp(json_get_text(result, "result"), "applied") == 0)
		json_object_set_new(result, "result", json_string("created"));
	return change_report(cli, "network", result);
}

static enum status create_network(struct cli *cli, const char *operand)
{
	struct network_name n;
	struct error err = {};
	if (cli_parse_network(cli, operand, &n) != STATUS_DONE)
		return STATUS_USAGE;
	const char *tenant = n.tenant;
	json_auto_t *document = json_pack("{s:s, s:s}", "network", n.name, "tenant", n.name); // until the tenant is known
	cli_put_list(document, "subnets", options_get(cli->options, "--subnet"));
	cli_put_list(document, "dns", options_get(cli->options, "--dns"));
	enum status status = check_document(document);
	if (status != STATUS_DONE)
		return status;
	status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	if (tenant[0] == '\0' && cli_default_tenant(cli, &tenant, &err) != 0)
		return cli_report(&err);
	json_object_set_new(document, "tenant", json_string(tenant));
	return submit_new(cli, TAKE(document));
}

// ---- show ----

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
	if (status == nullptr) // an earlier version
		return;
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

// clang-format off
#define OPERAND_NETWORK OPERAND("NAME", VALUE_NETWORK, .argument = "network")
#define OPTION_IF_NETWORK_VERSION \
	OPTION("--if-version", "N", VALUE_NUMBER, "refuse unless the network is at this version")
#define OPTION_TENANT_OF_NETWORK \
	OPTION("--tenant", "NAME", VALUE_TEXT, "the network's tenant, if several have a network of this name")

const struct command network_commands[] = {
	{ "network", "create", CHANGES, TOPIC_VMS, "create a private network without a document",
	  "network create prod --tenant shop --subnet 10.0.0.0/24", .has_private_addresses = true,
	  .operation = "network.put", .run = create_network, OPERANDS(OPERAND("NAME", VALUE_TEXT, .argument = "network")),
	  OPTIONS(OPTION_WAIT,
	          OPTION("--tenant", "NAME", VALUE_TEXT,
	                 "the network's tenant (default: that of the certificate, else \"default\")"),
	          OPTION("--dns", "ADDRESS,...", VALUE_TEXT, "the resolvers that DHCP names, at most two of each family",
	                 .is_list = true, .on_empty = EMPTY_NEEDS_WORD),
	          OPTION("--subnet", "PREFIX,...", VALUE_TEXT, "the network's subnets: /16 to /29 in IPv4, and /64 in IPv6",
	                 .presence = REQUIRED, .is_list = true),
	          OPTION_DRY_RUN) },
	{ "network", "apply", CHANGES, TOPIC_VMS, "create or replace private networks from documents",
	  "network apply -f prod.json", .has_private_addresses = true, .run = apply_networks,
	  OPTIONS(OPTION_FILE, OPTION_WAIT, OPTION_IF_CLUSTER_VERSION, OPTION_DRY_RUN) },
	{ "network", "plan", PLANS, TOPIC_VMS, "preview `network apply`, and exit with 4 if it would change anything",
	  "network plan -f prod.json", .has_private_addresses = true, .run = apply_networks, OPTIONS(OPTION_FILE) },
	{ "network", "set", CHANGES, TOPIC_VMS, "change single values of a network, and keep the rest",
	  "network set prod subnets+=10.0.1.0/24", .has_private_addresses = true, .operation = "network.assign",
	  .run = edits_set, OPERANDS(OPERAND_NETWORK, OPERAND_ASSIGNMENTS),
	  OPTIONS(OPTION_WAIT, OPTION_IF_NETWORK_VERSION, OPTION_TENANT_OF_NETWORK, OPTION_YES_TO_PLAN, OPTION_DRY_RUN) },
	{ "network", "edit", CHANGES, TOPIC_VMS, "edit a network in $EDITOR, and see the plan before it is applied",
	  "network edit prod", .has_private_addresses = true, .operation = "network.put", .run = edits_open_editor,
	  OPERANDS(OPERAND_NETWORK), OPTIONS(OPTION_WAIT, OPTION_TENANT_OF_NETWORK, OPTION_YES_TO_PLAN, OPTION_DRY_RUN) },
	{ "network", "list", READS, TOPIC_VMS, "list the private networks", "network list", .has_private_addresses = true,
	  .operation = "network.list", .columns = "TENANT NETWORK SUBNETS <ADDRESSES=status.addresses",
	  OPTIONS(OPTION("--tenant", "NAME", VALUE_TEXT, "only this tenant's networks")) },
	{ "network", "show", READS, TOPIC_VMS, "show a network with its members and VIPs. With -o json, print its document",
	  "network show prod", .has_private_addresses = true,
	  .operation = "network.show", .run = edits_show, .print = print_network, OPERANDS(OPERAND_NETWORK),
	  OPTIONS(OPTION_TENANT_OF_NETWORK, OPTION_VERSION,
	          FLAG("--verbose", "also print counters and internal identifiers", .argument = "blocks")) },
	{ "network", "history", READS, TOPIC_VMS, "list a network's versions and what each has changed",
	  "network history prod", .has_private_addresses = true, .operation = "network.versions", .run = edits_show_history,
	  OPERANDS(OPERAND_NETWORK), OPTIONS(OPTION_TENANT_OF_NETWORK) },
	{ "network", "rollback", CHANGES, TOPIC_VMS, "restore an earlier version of a network",
	  "network rollback prod --to 12", .has_private_addresses = true, .operation = "network.rollback",
	  .run = edits_submit, OPERANDS(OPERAND_NETWORK),
	  OPTIONS(OPTION_WAIT, OPTION_TO_VERSION, OPTION_IF_NETWORK_VERSION, OPTION_TENANT_OF_NETWORK, OPTION_YES_TO_PLAN,
	          OPTION_DRY_RUN) },
	{ "network", "delete", CHANGES, TOPIC_VMS, "delete a network that has no members and no VIPs",
	  "network delete prod", .has_private_addresses = true,
	  .operation = "network.delete", OPERANDS(OPERAND_NETWORK),
	  OPTIONS(OPTION_WAIT, OPTION_IF_NETWORK_VERSION, OPTION_TENANT_OF_NETWORK, OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
