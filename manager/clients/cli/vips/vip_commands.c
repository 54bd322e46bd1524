// anantactl vip ...
#include <string.h>

#include "manager/clients/api/facts/defaults.h"
#include "manager/clients/api/names/vip_lookup.h"
#include "manager/clients/api/vips/changes/vip_options.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/vips/changes/apply_commands.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/document_edits.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/network_names.h"
#include "manager/clients/cli/vips/vip_reading.h"
#include "manager/clients/cli/vips/vip_view.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/documents/vip_json.h"

// A private address means nothing without its network.
static json_t *make_path(const struct vip_config *vip)
{
	char text[VIP_NAME_BYTES];
	if (vip->is_private && !vip_is_unplaced(vip))
		return json_sprintf("%s%%%s@%s", vip_title(vip, text), vip->network, vip->tenant);
	return json_string(vip_title(vip, text));
}

// Takes the VIP.
static enum status vip_submit(struct cli *cli, struct vip_config *vip, const struct omitted_probes *omitted,
                              const struct omitted_protections *protections, json_t **ret_result)
{
	struct api_call call;
	json_t *args = json_pack("{s:o, s:o, s:b}", "vip", make_path(vip), "document", vip_json_make(vip), "take_over",
	                         (int)options_has(cli->options, "--take-over"));
	omitted_probes_erase(omitted, json_object_get(args, "document"));
	vip_config_destroy(vip);
	if (cli_put_number(cli, "--if-version", "if_version", args) != STATUS_DONE) {
		json_decref(args);
		return STATUS_USAGE;
	}
	omitted_protections_name_removals(protections, json_object_get(args, "document"));
	const enum status status = cli_try(cli, "vip.put", args, &call, ret_result);
	return status != STATUS_DONE || call.err.code == 0 ? status : cli_report(&call.err);
}

// It takes whatever `vip plan` does.
static enum status apply_vip(struct cli *cli, const char *operand)
{
	struct config_set set;
	json_t *result = NULL;
	if (options_has(cli->options, "--dry-run"))
		return plan_vip(cli, operand);
	enum status status = read_documents(cli, &set);
	if (status != STATUS_DONE)
		return status;
	const bool is_one = set.n_vips == 1 && !set.vips[0].lacks_address && !set.has_groups && !set.has_networks &&
	                    !set.has_pools && !set.has_settings;
	if (!is_one && !options_has(cli->options, "--if-version"))
		return apply_set(cli, &set);
	const struct omitted_probes omitted = is_one ? set.vips[0].omitted_probes : (struct omitted_probes){};
	struct vip_config *vip = is_one ? set.vips[--set.n_vips].config : NULL;
	const struct omitted_protections protections =
		is_one ? set.vips[0].omitted_protections : (struct omitted_protections){};
	config_set_fini(&set);
	if (vip == NULL) {
		cli_complain("vip apply: --if-version is the version of one VIP; `anantactl apply` takes that of the site");
		return STATUS_USAGE;
	}
	status = vip_submit(cli, vip, &omitted, &protections, &result);
	return status != STATUS_DONE ? status : change_report(cli, "vip", result);
}

// A new VIP belongs to the tenant of its VM, or else to the caller's.
static enum status give_new_vip(struct cli *cli, const struct ip_addr *dip)
{
	struct error err = { 0 };
	const enum status status = cli_query(cli, query_addr(OBJECT_DIP, QUERY_KEY, dip, WITH_POLICY));
	if (status != STATUS_DONE)
		return status;
	const char *tenant = store_owner(&cli->state, dip);
	if (store_lookup_address(&cli->state, dip) == NULL) {
		cli_complain("vip give: %s is not configured yet; name its tenant with --tenant",
		             member_name_of_field(cli->args, "vip"));
		return STATUS_USAGE;
	}
	if (tenant[0] == '\0' && cli_default_tenant(cli, &tenant, &err) != 0)
		return cli_report(&err);
	json_object_set_new(cli->args, "tenant", json_string(tenant));
	return binding_run(cli);
}

static enum status give_vip(struct cli *cli, const char *operand)
{
	const struct ip_addr dip = json_get_addr(cli->args, "dip");
	struct api_call call;
	json_t *result = NULL;
	enum status status = cli_try(cli, "vip.give", json_copy(cli->args), &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (call.err.code == ERR_INVALID && strcmp(call.err.field, "tenant") == 0 && !options_has(cli->options, "--tenant"))
		return give_new_vip(cli, &dip);
	status = cli_conclude(cli, &call.err, &result);
	return result != NULL ? change_report(cli, "vip", result) : status;
}

// The slash of "shop/vpn" may be a part of the name. So it sets the tenant apart only
// where the address would otherwise go to the tenant "default", for want of any other.
static int find_tenant_of_reservation(struct cli *cli, struct api_call *call, struct qualified_name *name)
{
	const char *tenant;
	struct qualified_name second;
	if (cli_default_tenant(cli, &tenant, &call->err) != 0)
		return call->err.code;
	(void)text_copy(name->tenant, sizeof name->tenant, tenant);
	if (strcmp(tenant, "default") != 0)
		return 0;
	if (vip_lookup_split_new(call, name->name, &second) != 0)
		return call->err.code;
	if (second.tenant[0] == '\0' || strcmp(second.tenant, tenant) == 0)
		return 0;
	cli_complain("reading \"%s\" as the VIP \"%s\" of tenant %s; with --tenant, the slash is a part of the name",
	             name->name, second.name, second.tenant);
	*name = second;
	return 0;
}

// Sets "name" and "tenant". The operation checks them.
static int name_reservation(struct cli *cli, struct api_call *call, const char *text, json_t *document)
{
	struct qualified_name name = { .tenant = "default" };
	const char *tenant = options_get(cli->options, "--tenant");
	if (strchr(text, '@') != NULL && qualified_name_parse(text, &name)) {
		if (tenant != NULL && strcmp(tenant, name.tenant) != 0)
			return api_refuse(call, "--tenant: differs from the tenant in \"%s\"", text);
		text = name.name;
	} else if (tenant == NULL && text_copy(name.name, sizeof name.name, text)) {
		if (find_tenant_of_reservation(cli, call, &name) != 0)
			return call->err.code;
		text = name.name;
	}
	json_object_set_new(document, "name", cli_word(text));
	json_object_set_new(document, "tenant", cli_word(tenant != NULL ? tenant : name.tenant));
	return 0;
}

static enum status put_reserved_name(struct cli *cli, const char *text, json_t *document)
{
	struct api_call call = { .client = cli->client };
	json_t *notes = json_array();
	const int code = name_reservation(cli, &call, text, document);
	if (code == 0 && strcmp(text, json_get_text(document, "name")) == 0)
		vip_lookup_note_literal(&call, text, json_get_text(document, "tenant"), notes);
	print_warnings(notes);
	json_decref(notes);
	api_call_clear(&call);
	return code == 0 ? STATUS_DONE : cli_report(&call.err);
}

static enum status reserve_vip(struct cli *cli, const char *name)
{
	const struct options *o = cli->options;
	const char *address = options_get(o, "--address");
	const char *pool = options_get(o, "--pool");
	struct error err = { 0 };
	const bool needs_pool = address == NULL && pool == NULL;
	enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	if (needs_pool && defaults_fetch_pools(cli->client, &cli->state, &err) != 0)
		return cli_report(&err);
	const struct pool *only = defaults_lookup_pool(&cli->state);
	if (needs_pool && only != NULL)
		pool = only->name;
	json_t *document = json_pack("{s:b, s:o*}", "reserved", true, "pool", pool != NULL ? cli_word(pool) : NULL);
	json_object_set_new(document, address != NULL ? "vip" : "family", cli_word(address != NULL ? address : "ipv4"));
	json_object_set_new(cli->args, "document", document);
	status = put_reserved_name(cli, name, document);
	return status != STATUS_DONE ? status : binding_run(cli);
}

static enum status take_vip(struct cli *cli, const char *operand)
{
	struct api_call call;
	json_t *result = NULL;
	enum status status = cli_try(cli, "vip.take", json_copy(cli->args), &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (call.err.code == ERR_NOT_FOUND && strcmp(call.err.field, "vip") == 0)
		error_rename_field(&call.err, "vip take");
	status = cli_conclude(cli, &call.err, &result);
	return result != NULL ? change_report(cli, "vip", result) : status;
}

static enum status change_backend(struct cli *cli, const char *operand)
{
	const struct options *o = cli->options;
	json_t *result = NULL;
	if (options_has(o, "--no-backup") && options_has(o, "--as-backup")) {
		cli_complain("vip add-backend: --as-backup and --no-backup exclude each other");
		return STATUS_USAGE;
	}
	if (options_has(o, "--no-backup"))
		json_object_set_new(cli->args, "backup", json_false());
	const enum status status = cli_perform(cli, cli->command->operation, &result);
	if (result == NULL)
		return status;
	const char *outcome = json_get_text(result, "result");
	if (!o->is_json && strcmp(outcome, "unchanged") != 0) // "added" and "removed" alone would seem to mean the VIP
		json_object_set_new(result, "result", json_sprintf("backend %s", outcome));
	return change_report(cli, "vip", result);
}

// The operation vip.set turns the options into assignments.
static enum status set_vip(struct cli *cli, const char *operand)
{
	const bool has_options = vip_options_find(cli->args, false) != NULL || options_has(cli->options, "--probe");
	const bool has_assignments = cli->options->n_operands > 3;
	if (has_assignments && (has_options || options_has(cli->options, "--endpoint"))) {
		cli_complain("vip set: give either PATH=VALUE or options like --probe and --endpoint, but not both");
		return STATUS_USAGE;
	}
	if (options_has(cli->options, "--take-over"))
		json_object_set_new(cli->args, "take_over", json_true());
	return has_options && operand != NULL ? edits_submit(cli, operand) : edits_set(cli, operand);
}

static enum status restore_vip(struct cli *cli, const char *operand)
{
	json_t *result = NULL;
	const enum status status = cli_perform(cli, "vip.restore", &result);
	if (result == NULL && status != STATUS_DONE)
		return status;
	if (result != NULL && strcmp(json_get_text(result, "result"), "unchanged") != 0)
		return change_report(cli, "vip", result);
	json_decref(result); // a plan that changes nothing is refused like the change
	cli_complain("vip: it is neither diverted nor withdrawn");
	return STATUS_REFUSED;
}

// clang-format off
#define OPERAND_FLOATING_IP OPERAND("VIP", VALUE_FLOATING_IP, .argument = "vip", .completion = OFFER_VIP)
#define OPTION_ENDPOINT OPTION("--endpoint", "NAME", VALUE_TEXT, "the name of the endpoint (default: all endpoints)")
#define OPTION_IF_VERSION \
	OPTION("--if-version", "N", VALUE_NUMBER, "refuse unless the VIP is at this version. 0: it must not exist")

const struct command vip_commands[] = {
	{ "vip", "check", READS, TOPIC_PUBLISH, "validate documents, or directories of them, without a site",
	  "vip check vips/", .run = check_documents, OPERANDS(OPERAND("FILE", VALUE_TEXT, .is_many = true)),
	  OPTIONS(OPTION_FILE_IF_ANY) },
	{ "vip", "plan", PLANS, TOPIC_PUBLISH, "preview `vip apply`, and exit with 4 if it would change anything",
	  "vip plan -f shop.json", .run = plan_vip, OPTIONS(OPTION_FILE, OPTION_TAKE_OVER) },
	{ "vip", "apply", CHANGES, TOPIC_PUBLISH, "create or replace a VIP from a JSON or YAML document",
	  "vip apply -f shop.json --wait", .run = apply_vip,
	  OPTIONS(OPTION_FILE, OPTION_WAIT, OPTION_IF_VERSION, OPTION_DRY_RUN, OPTION_TAKE_OVER) },
	{ "vip", "set", CHANGES, TOPIC_PUBLISH,
	  "change single values of a VIP, and keep the rest. Lists also take += and -=, and PATH=- removes a value",
	  "vip set web endpoints+=443:8443 allow+=192.0.2.0/24 labels.env=prod probe.interval_ms=500",
	  .operation = "vip.set", .run = set_vip, OPERANDS(OPERAND_VIP, OPERAND_ASSIGNMENTS),
	  OPTIONS(OPTION_WAIT, OPTION_IF_VERSION,
	          OPTION("--serve", "all|holder", VALUE_TEXT,
	                 "all servers get connections (the default), or only the one that holds the address"),
	          OPTION("--probe", "TYPE[:PORT][/PATH]", VALUE_TEXT,
	                 "the health check, as for `vip create`; none removes it. A list gives each endpoint its own, "
	                 "in the order of `vip show`", .words = "tcp|http|https|tls|udp|dns|ntp|grpc|grpcs|none"),
	          OPTIONS_BALANCE(OPTIONAL), OPTIONS_FAILOVER(OPTIONAL), OPTION_ENDPOINT, OPTION_TAKE_OVER,
	          OPTION_YES_TO_PLAN, OPTION_DRY_RUN) },
	{ "vip", "edit", CHANGES, TOPIC_PUBLISH, "edit a VIP's document in $EDITOR, and see the plan before it is applied",
	  "vip edit web", .operation = "vip.put", .run = edits_open_editor, OPERANDS(OPERAND_VIP),
	  OPTIONS(OPTION_WAIT, OPTION_TAKE_OVER, OPTION_YES_TO_PLAN, OPTION_DRY_RUN) },
	{ "vip", "add-backend", CHANGES, TOPIC_PUBLISH,
	  "add one backend, by its address or name, to a VIP's endpoints, or set its weight, priority and probe",
	  "vip add-backend shop 10.1.1.13:8080", .operation = "vip.add_backend", .run = change_backend,
	  OPERANDS(OPERAND_VIP, OPERAND("DIP[:PORT]", VALUE_BACKEND, .argument = "dip", .completion = OFFER_DIP)),
	  OPTIONS(OPTION_WAIT, OPTION_IF_VERSION, OPTION_ENDPOINT,
	          OPTION("--weight", "N", VALUE_NUMBER,
	                 "the backend's share of new connections (default: it stays, or is 1)"),
	          FLAG("--as-backup", "it gets new connections only while too few other backends are eligible",
	               .argument = "backup", .other_name = "--backup"),
	          FLAG("--no-backup", "make a backup an ordinary backend"),
	          OPTION("--priority", "N", VALUE_NUMBER, "1 serves first, and 2 is a backup (default: it stays, or is 1)"),
	          OPTION("--probe", "TYPE[:PORT][/PATH]", VALUE_TEXT, "its own health check, in place of the endpoint's",
	                 .words = "tcp|http|https|tls|udp|dns|ntp|grpc|grpcs|none"),
	          OPTION_DRY_RUN) },
	{ "vip", "remove-backend", CHANGES, TOPIC_PUBLISH,
	  "remove one backend from a VIP's endpoints. Without a port, remove the address at all its ports",
	  "vip remove-backend shop 10.1.1.13", .operation = "vip.remove_backend", .run = change_backend,
	  OPERANDS(OPERAND_VIP, OPERAND("DIP[:PORT]", VALUE_BACKEND, .argument = "dip", .completion = OFFER_DIP)),
	  OPTIONS(OPTION_WAIT, OPTION_IF_VERSION, OPTION_ENDPOINT, OPTION_DRY_RUN) },
	{ "vip", "give", CHANGES, TOPIC_PUBLISH,
	  "assign a whole VIP to one VM (a floating IP), replacing its endpoints and SNAT",
	  "vip give 203.0.113.50 10.1.1.11 --tenant shop", .operation = "vip.give", .run = give_vip,
	  OPERANDS(OPERAND_FLOATING_IP, OPERAND("DIP", VALUE_DIP, .argument = "dip", .completion = OFFER_DIP)),
	  OPTIONS(OPTION_WAIT, OPTION_IF_VERSION,
	          OPTION("--tenant", "NAME", VALUE_TEXT,
	                 "the VIP's tenant (default for a new VIP: that of the VM or the certificate, else \"default\")"),
	          OPTION("--open", "PORT,...", VALUE_TEXT,
	                 "the ports and protocols that a closed VM admits, like 22,500/udp,icmp or all", .is_list = true,
	                 .on_empty = EMPTY_CLEARS),
	          FLAG("--as-is", "do not translate: the VM has the VIP on its interface"),
	          FLAG("--dhcp", "like --as-is, and DHCP gives the VM the VIP instead of its DIP"),
	          FLAG("--direct", "the VM's host announces the VIP instead of the muxes"),
	          OPTION_DRY_RUN) },
	{ "vip", "reserve", CHANGES, TOPIC_PUBLISH,
	  "keep an address for a tenant, to be given to a VM later. A pool gives one of IPv4",
	  "vip reserve mail --tenant shop", .operation = "vip.create", .run = reserve_vip,
	  OPERANDS(OPERAND("NAME", VALUE_TEXT, .completion = OFFER_VIP)),
	  OPTIONS(OPTION_WAIT,
	          OPTION("--tenant", "NAME", VALUE_TEXT, "the tenant that keeps the address"),
	          OPTION("--address", "ADDRESS", VALUE_ADDRESS, "use this address instead of the pool's next one"),
	          OPTION("--pool", "NAME", VALUE_TEXT,
	                 "the pool that gives the address (default: \"default\", or the only pool)",
	                 .completion = OFFER_POOL),
	          OPTION_DRY_RUN) },
	{ "vip", "take", CHANGES, TOPIC_PUBLISH,
	  "take a whole VIP from its VM, and delete it unless it has endpoints or is reserved. --reserve reserves it",
	  "vip take 203.0.113.50", .operation = "vip.take", .run = take_vip, OPERANDS(OPERAND_FLOATING_IP),
	  OPTIONS(OPTION_WAIT, OPTION_IF_VERSION,
	          FLAG("--reserve", "keep the address for its tenant, also if nothing uses it"),
	          OPTION_DRY_RUN) },
	{ "vip", "list", READS, TOPIC_PUBLISH, "list the VIPs. With -o json, --verbose marks those that have had no packet",
	  "vip list", .operation = "vip.list", .run = list_vips, .reads_copy = true,
	  OPTIONS(OPTION_VERBOSE,
	          OPTION("--owner", "NAME", VALUE_TEXT, "only the VIPs of this owner"),
	          OPTION_SELECTOR) },
	{ "vip", "show", READS, TOPIC_PUBLISH,
	  "show a VIP and its traffic. With -o json, print a document for `vip apply`; --verbose adds the traffic",
	  "vip show 203.0.113.10 -o json", .operation = "vip.status", .run = show_vip, .reads_copy = true,
	  OPERANDS(OPERAND_VIP),
	  OPTIONS(OPTION_VERSION, OPTION_VERBOSE) },
	{ "vip", "history", READS, TOPIC_PUBLISH, "list a VIP's versions and what each has changed, newest first",
	  "vip history 203.0.113.10", .operation = "vip.versions", .run = edits_show_history, OPERANDS(OPERAND_VIP) },
	{ "vip", "rollback", CHANGES, TOPIC_PUBLISH, "restore an earlier version of a VIP, as a new version",
	  "vip rollback 203.0.113.10 --to 7", .operation = "vip.rollback", OPERANDS(OPERAND_VIP),
	  OPTIONS(OPTION_WAIT, OPTION_IF_VERSION, OPTION_TO_VERSION, OPTION_DRY_RUN) },
	{ "vip", "move", CHANGES, TOPIC_PUBLISH, "make another server active for a VIP with `serve: holder`",
	  "vip move db --to server2", .operation = "vip.move", .print = vip_view_print_move,
	  OPERANDS(OPERAND("VIP", VALUE_VIP, .argument = "vip", .completion = OFFER_VIP, .names_service = true)),
	  OPTIONS(OPTION("--to", "SERVER", VALUE_MUX, "the server; by default, a standby that can serve")) },
	{ "vip", "blackhole", CHANGES, TOPIC_PUBLISH, "withdraw a VIP from all muxes, until it is restored",
	  "vip blackhole 203.0.113.10", .operation = "vip.blackhole", .outcome = "withdrawn", OPERANDS(OPERAND_VIP),
	  OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "vip", "divert", CHANGES, TOPIC_PUBLISH,
	  "announce a VIP with the BGP community for scrubbing, until it is restored", "vip divert 203.0.113.10",
	  .operation = "vip.divert", .outcome = "diverted", OPERANDS(OPERAND_VIP), OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "vip", "restore", CHANGES, TOPIC_PUBLISH, "end a manual or automatic black hole or diversion",
	  "vip restore 203.0.113.10", .operation = "vip.restore", .run = restore_vip, OPERANDS(OPERAND_VIP),
	  OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "vip", "policy", CHANGES, TOPIC_PUBLISH, "set the managers' response when a VIP keeps muxes overloaded",
	  "vip policy 203.0.113.10 --on-overload blackhole", .operation = "vip.policy", OPERANDS(OPERAND_VIP),
	  OPTIONS(OPTION_WAIT,
	          OPTION("--on-overload", "WHAT", VALUE_TEXT, "police, divert or blackhole", .presence = REQUIRED,
	                 .words = "police|divert|blackhole"),
	          OPTION_IF_VERSION, OPTION_DRY_RUN) },
	{ "vip", "delete", CHANGES, TOPIC_PUBLISH, "delete a VIP", "vip delete 203.0.113.10", .operation = "vip.delete",
	  OPERANDS(OPERAND_VIP), OPTIONS(OPTION_WAIT, OPTION_IF_VERSION, OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
