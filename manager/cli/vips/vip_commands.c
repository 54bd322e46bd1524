// anantactl vip ...
#include <string.h>

#include "common/model/typed_port.h"
#include "manager/api/changes/vip_editing.h"
#include "manager/api/table/operations.h"
#include "manager/cli/changes/change_report.h"
#include "manager/cli/commands/apply_commands.h"
#include "manager/cli/vips/vip_commands.h"
#include "manager/cli/vips/lookup.h"
#include "manager/cli/shell/network_names.h"
#include "manager/cli/vips/vip_reading.h"
#include "manager/documents/vip_json.h"

// cli_try with --if-version.
static enum status try_change(struct cli *cli, const char *operation, json_t *args, struct api_call *ret_call,
                              json_t **ret_result)
{
	const enum status status = cli_put_number(cli, OPTION_IF_VERSION, "if_version", args);
	return status != STATUS_DONE ? status : cli_try(cli, operation, args, ret_call, ret_result);
}

// A private address means nothing without its network.
static json_t *make_path(const struct vip_config *vip)
{
	char text[VIP_NAME_BYTES];
	if (vip->is_private && !vip_is_unplaced(vip))
		return json_sprintf("%s%%%s@%s", vip_title(vip, text), vip->network, vip->tenant);
	return json_string(vip_title(vip, text));
}

enum status vip_submit(struct cli *cli, struct vip_config *vip, bool must_be_new, json_t **ret_result)
{
	struct api_call call;
	json_t *args =
		json_pack("{s:o, s:o, s:b, s:o*}", "vip", make_path(vip), "document", vip_json_make(vip), "take_over",
	              (int)options_has(cli->options, OPTION_TAKE_OVER), "if_version", must_be_new ? json_integer(0) : NULL);
	vip_config_destroy(vip);
	const enum status status = try_change(cli, "vip.put", args, &call, ret_result);
	return status != STATUS_DONE || call.err.code == 0 ? status : cli_report(&call.err);
}

// It takes whatever `vip plan` does.
static enum status apply_vip(struct cli *cli, const char *operand)
{
	struct config_set set;
	json_t *result = NULL;
	if (options_has(cli->options, OPTION_DRY_RUN))
		return plan_vip(cli, operand);
	enum status status = read_documents(cli, &set);
	if (status != STATUS_DONE)
		return status;
	const bool is_one =
		set.n_vips == 1 && !set.vips[0].lacks_address && !set.has_groups && !set.has_networks && !set.has_settings;
	if (!is_one && !options_has(cli->options, OPTION_IF_VERSION))
		return apply_set(cli, &set);
	struct vip_config *vip = is_one ? set.vips[--set.n_vips].config : NULL;
	config_set_fini(&set);
	if (vip == NULL) {
		cli_complain("vip apply: --if-version is the version of one VIP; `anantactl apply` takes that of the cluster");
		return STATUS_USAGE;
	}
	status = vip_submit(cli, vip, false, &result);
	return status != STATUS_DONE ? status : change_report(cli, "vip", result);
}

// The arguments that name the VIP. NULL: it has complained.
static json_t *read_vip(const char *operand, bool may_be_prefix)
{
	struct ip_prefix prefix;
	if (may_be_prefix && vip_editing_parse_prefix(operand, &prefix))
		return json_pack("{s:s}", "vip", operand);
	return cli_parse_addr("VIP", operand, &prefix.addr) == STATUS_DONE
	           ? json_pack("{s:o}", "vip", json_from_addr(&prefix.addr))
	           : NULL;
}

static enum status delete_vip(struct cli *cli, const char *operand)
{
	json_t *args = read_vip(operand, false);
	return args != NULL ? cli_change(cli, "vip.delete", args, "vip") : STATUS_USAGE;
}

// A name that finds no backend is STATUS_USAGE, as any word that is not an address has always been.
static enum status read_backend(struct cli *cli, const char *vip, const char *word, struct ip_addr *ret_dip)
{
	struct ip_prefix prefix;
	struct error err = { 0 };
	if (!text_is_name(word) || word[strspn(word, "0123456789.")] == '\0')
		return cli_parse_addr("DIP", word, ret_dip);
	if (!vip_editing_parse_prefix(vip, &prefix) && cli_parse_addr("VIP", vip, &prefix.addr) != STATUS_DONE)
		return STATUS_USAGE;
	const enum status status = cli_connect(cli);
	if (status != STATUS_DONE || lookup_backend_of_vip(cli, &prefix.addr, word, ret_dip, &err) == 0)
		return status;
	error_prefix(&err, "DIP: ");
	const enum status failure = cli_report(&err);
	return failure == STATUS_REFUSED ? STATUS_USAGE : failure;
}

// A new VIP belongs to the tenant of its VM, or else to the caller's.
static enum status give_new_vip(struct cli *cli, const struct ip_addr *dip, json_t *args)
{
	struct error err = { 0 };
	if (client_query(cli->client, query_addr(OBJECT_DIP, QUERY_KEY, dip, WITH_POLICY), &cli->state, &err) != 0)
		return cli_report(&err);
	const char *tenant = store_owner(&cli->state, dip);
	if (store_lookup_address(&cli->state, dip) == NULL) {
		cli_complain("vip give: %s is not configured yet; name its tenant with --tenant", json_get_text(args, "vip"));
		return STATUS_USAGE;
	}
	if (tenant[0] == '\0' && cli_default_tenant(cli, &tenant, &err) != 0)
		return cli_report(&err);
	json_object_set_new(args, "tenant", json_string(tenant));
	return cli_change(cli, "vip.give", json_incref(args), "vip");
}

static enum status give_vip(struct cli *cli, const char *operand)
{
	const struct options *o = cli->options;
	struct ip_addr dip;
	struct api_call call;
	json_t *result = NULL;
	enum status status = read_backend(cli, operand, o->operands[3], &dip);
	if (status != STATUS_DONE)
		return status;
	json_t *args = read_vip(operand, true);
	if (args == NULL)
		return STATUS_USAGE;
	json_object_update_new(args,
	                       json_pack("{s:o, s:o, s:b, s:b}", "dip", json_from_addr(&dip), "tenant",
	                                 cli_word(options_get(o, OPTION_TENANT)), "as_is",
	                                 (int)options_has(o, OPTION_AS_IS), "direct", (int)options_has(o, OPTION_DIRECT)));
	status = try_change(cli, "vip.give", json_copy(args), &call, &result);
	if (status == STATUS_DONE && call.err.code == ERR_INVALID && strcmp(call.err.field, "tenant") == 0 &&
	    !options_has(o, OPTION_TENANT))
		status = give_new_vip(cli, &dip, args);
	else if (status == STATUS_DONE)
		status = result != NULL ? change_report(cli, "vip", result) : cli_report(&call.err);
	json_decref(args);
	return status;
}

static enum status reserve_vip(struct cli *cli, const char *name)
{
	const struct options *o = cli->options;
	const char *address = options_get(o, OPTION_ADDRESS);
	const char *tenant = options_get(o, OPTION_TENANT);
	const char *pool = options_get(o, OPTION_POOL);
	const struct pool *only;
	struct error err = { 0 };
	const bool needs_pool = address == NULL && pool == NULL;
	const enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	if (tenant == NULL && cli_default_tenant(cli, &tenant, &err) != 0)
		return cli_report(&err);
	if (needs_pool && lookup_fetch_pools(cli, &err) != 0)
		return cli_report(&err);
	if (needs_pool && lookup_pool(&cli->state, NULL, &only, NULL) == 0)
		pool = only->name;
	json_t *document = json_pack("{s:o, s:o, s:b, s:o}", "name", cli_word(name), "tenant", cli_word(tenant), "reserved",
	                             true, "pool", cli_word(pool));
	json_object_set_new(document, address != NULL ? "vip" : "family", cli_word(address != NULL ? address : "ipv4"));
	return cli_change(cli, "vip.create", json_pack("{s:o}", "document", document), "vip");
}

static enum status take_vip(struct cli *cli, const char *operand)
{
	struct api_call call;
	json_t *result = NULL;
	json_t *args = read_vip(operand, true);
	if (args != NULL && options_has(cli->options, OPTION_RESERVE))
		json_object_set_new(args, "reserve", json_true());
	const enum status status = args != NULL ? try_change(cli, "vip.take", args, &call, &result) : STATUS_USAGE;
	if (status != STATUS_DONE)
		return status;
	if (call.err.code == ERR_NOT_FOUND && strcmp(call.err.field, "vip") == 0)
		error_rename_field(&call.err, "vip take");
	return result != NULL ? change_report(cli, "vip", result) : cli_report(&call.err);
}

static enum status change_backend(struct cli *cli, const char *operand, const char *operation)
{
	const struct options *o = cli->options;
	struct typed_host backend;
	struct error err = { 0 };
	if (typed_host_parse(o->operands[3], &backend, &err) != 0) {
		cli_complain("DIP: %s", err.text);
		return STATUS_USAGE;
	}
	if (backend.scheme[0] != '\0' || backend.protocol != 0) {
		cli_complain("DIP: must be an address or a name, with or without :PORT, got \"%.80s\"",
		             cli_shown(o->operands[3]));
		return STATUS_USAGE;
	}
	enum status status = backend.has_addr ? STATUS_DONE : read_backend(cli, operand, backend.name, &backend.addr);
	if (status != STATUS_DONE)
		return status;
	json_t *args = read_vip(operand, false);
	if (args == NULL || cli_put_number(cli, OPTION_WEIGHT, "weight", args) != STATUS_DONE)
		return STATUS_USAGE;
	json_object_set_new(args, "dip", json_from_addr(&backend.addr));
	if (options_has(o, OPTION_ENDPOINT))
		json_object_set_new(args, "endpoint", cli_word(options_get(o, OPTION_ENDPOINT)));
	if (backend.port != 0 && operation_argument(operation_lookup(operation), "port") != NULL)
		json_object_set_new(args, "port", json_integer(backend.port));
	struct api_call call;
	json_t *result = NULL;
	status = try_change(cli, operation, args, &call, &result);
	if (result == NULL)
		return status != STATUS_DONE ? status : cli_report(&call.err);
	if (!o->is_json && strcmp(json_get_text(result, "result"), "removed") == 0) // people took that for the VIP
		json_object_set_new(result, "result", json_string("backend removed"));
	return change_report(cli, "vip", result);
}

static enum status add_backend(struct cli *cli, const char *operand)
{
	return change_backend(cli, operand, "vip.add_backend");
}

static enum status remove_backend(struct cli *cli, const char *operand)
{
	return change_backend(cli, operand, "vip.remove_backend");
}

static enum status show_vip_history(struct cli *cli, const char *operand)
{
	json_t *args = read_vip(operand, false);
	return args != NULL ? cli_show_versions(cli, "vip.versions", args) : STATUS_USAGE;
}

static enum status roll_vip_back(struct cli *cli, const char *operand)
{
	json_t *args = read_vip(operand, false);
	if (args == NULL || cli_put_number(cli, OPTION_TO, "to", args) != STATUS_DONE)
		return STATUS_USAGE;
	return cli_change(cli, "vip.rollback", args, "vip");
}

// Scripts expect `what` also when the VIP had the mark already.
static enum status mark_vip(struct cli *cli, const char *operand, const char *operation, const char *what)
{
	json_t *result = NULL;
	json_t *args = read_vip(operand, false);
	const enum status status = args != NULL ? cli_call(cli, operation, args, &result) : STATUS_USAGE;
	json_object_set_new(result, "result", json_string(what));
	return status != STATUS_DONE ? status : change_report(cli, "vip", result);
}

static enum status blackhole_vip(struct cli *cli, const char *operand)
{
	return mark_vip(cli, operand, "vip.blackhole", "withdrawn");
}

static enum status divert_vip(struct cli *cli, const char *operand)
{
	return mark_vip(cli, operand, "vip.divert", "diverted");
}

static enum status restore_vip(struct cli *cli, const char *operand)
{
	json_t *result = NULL;
	json_t *args = read_vip(operand, false);
	const enum status status = args != NULL ? cli_call(cli, "vip.restore", args, &result) : STATUS_USAGE;
	if (status != STATUS_DONE)
		return status;
	if (strcmp(json_get_text(result, "result"), "unchanged") != 0)
		return change_report(cli, "vip", result);
	json_decref(result);
	cli_complain("vip: it is neither diverted nor withdrawn");
	return STATUS_REFUSED;
}

static enum status set_vip_policy(struct cli *cli, const char *operand)
{
	enum overload_policy policy;
	const char *name = options_get(cli->options, OPTION_ON_OVERLOAD);
	if (!overload_policy_parse(name, &policy)) {
		cli_complain("--on-overload: must be police, divert or blackhole, got \"%.40s\"", name);
		return STATUS_USAGE;
	}
	json_t *args = read_vip(operand, false);
	json_object_set_new(args, "on_overload", json_string(name));
	return args != NULL ? cli_change(cli, "vip.policy", args, "vip") : STATUS_USAGE;
}

static enum status set_vip(struct cli *cli, const char *operand)
{
	const char *word = options_get(cli->options, OPTION_SERVE);
	if (strcmp(word, "all") != 0 && strcmp(word, "holder") != 0) {
		cli_complain("--serve: must be all or holder, got \"%.40s\"", word);
		return STATUS_USAGE;
	}
	json_t *args = read_vip(operand, false);
	json_object_set_new(args, "serve", json_string(word));
	return args != NULL ? cli_change(cli, "vip.serve", args, "vip") : STATUS_USAGE;
}

const struct command vip_commands[] = {
	{ "vip", "check", "FILE...", 0, OPTION_FILE, "validate documents, or directories of them, without a cluster",
	  "vip check vips/", check_documents },
	{ "vip", "plan", NULL, OPTION_FILE, OPTION_TAKE_OVER,
	  "preview `vip apply`, and exit with 4 if it would change anything", "vip plan -f shop.json", plan_vip },
	{ "vip", "apply", NULL, OPTION_FILE, OPTION_TAKE_OVER | OPTION_IF_VERSION | OPTION_WAIT | OPTION_DRY_RUN,
	  "create or replace a VIP from a JSON or YAML document", "vip apply -f shop.json --wait", apply_vip },
	{ "vip", "set", "VIP", OPTION_SERVE, OPTION_IF_VERSION | OPTION_WAIT,
	  "keep a VIP's connections at the server that holds its address, or spread them again",
	  "vip set web --serve holder", set_vip },
	{ "vip", "add-backend", "VIP DIP[:PORT]", 0, OPTION_ENDPOINT | OPTION_WEIGHT | OPTION_IF_VERSION | OPTION_WAIT,
	  "add one backend, by its address or name, to a VIP's endpoints, or set its port and weight",
	  "vip add-backend shop 10.1.1.13:8080", add_backend },
	{ "vip", "remove-backend", "VIP DIP", 0, OPTION_ENDPOINT | OPTION_IF_VERSION | OPTION_WAIT,
	  "remove one backend from a VIP's endpoints", "vip remove-backend shop 10.1.1.13", remove_backend },
	{ "vip", "give", "VIP DIP", 0, OPTION_AS_IS | OPTION_DIRECT | OPTION_TENANT | OPTION_IF_VERSION | OPTION_WAIT,
	  "assign a whole VIP to one VM (a floating IP), replacing its endpoints and SNAT",
	  "vip give 203.0.113.50 10.1.1.11 --tenant shop", give_vip },
	{ "vip", "reserve", "NAME", 0, OPTION_TENANT | OPTION_POOL | OPTION_ADDRESS | OPTION_WAIT,
	  "keep an address for a tenant, to be given to a VM later. A pool gives one of IPv4",
	  "vip reserve mail --tenant shop", reserve_vip },
	{ "vip", "take", "VIP", 0, OPTION_RESERVE | OPTION_IF_VERSION | OPTION_WAIT,
	  "take a whole VIP from its VM, and delete it unless it has endpoints or is reserved. --reserve reserves it",
	  "vip take 203.0.113.50", take_vip },
	{ "vip", "list", NULL, 0, OPTION_OWNER | OPTION_SELECTOR | OPTION_VERBOSE,
	  "list the VIPs. With -o json, --verbose marks those that have had no packet", "vip list", list_vips },
	{ "vip", "show", "VIP", 0, OPTION_VERSION | OPTION_VERBOSE,
	  "show a VIP and its traffic. With -o json, print a document for `vip apply`; --verbose adds the traffic",
	  "vip show 203.0.113.10 -o json", show_vip },
	{ "vip", "history", "VIP", 0, 0, "list the stored versions of a VIP, newest first", "vip history 203.0.113.10",
	  show_vip_history },
	{ "vip", "rollback", "VIP", OPTION_TO, OPTION_IF_VERSION | OPTION_WAIT,
	  "restore an earlier version of a VIP, as a new version", "vip rollback 203.0.113.10 --to 7", roll_vip_back },
	{ "vip", "blackhole", "VIP", 0, OPTION_WAIT, "withdraw a VIP from all muxes, until it is restored",
	  "vip blackhole 203.0.113.10", blackhole_vip },
	{ "vip", "divert", "VIP", 0, OPTION_WAIT,
	  "announce a VIP with the BGP community for scrubbing, until it is restored", "vip divert 203.0.113.10",
	  divert_vip },
	{ "vip", "restore", "VIP", 0, OPTION_WAIT, "end a manual or automatic black hole or diversion",
	  "vip restore 203.0.113.10", restore_vip },
	{ "vip", "policy", "VIP", OPTION_ON_OVERLOAD, OPTION_WAIT,
	  "set the managers' response when a VIP keeps muxes overloaded", "vip policy 203.0.113.10 --on-overload blackhole",
	  set_vip_policy },
	{ "vip", "delete", "VIP", 0, OPTION_IF_VERSION | OPTION_WAIT, "delete a VIP", "vip delete 203.0.113.10",
	  delete_vip },
	{ 0 },
};
