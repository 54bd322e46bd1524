// anantactl apply, anantactl export, anantactl vip plan: the configuration as documents.
#include <string.h>

#include "manager/clients/api/vips/changes/apply.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/cli/shell/plan_print.h"
#include "manager/clients/cli/vips/changes/apply_print.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/vips/changes/apply_commands.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/documents/config_fetch.h"
#include "manager/clients/documents/document.h"
#include "manager/clients/documents/document_dir.h"

static enum status complain(const struct error *err)
{
	cli_complain("%s", err->text);
	return STATUS_USAGE;
}

enum status read_scope(const struct cli *cli, struct config_scope *scope)
{
	const struct options *o = cli->options;
	struct error err = { 0 };
	*scope = (struct config_scope){ .tenant = options_get(o, "--tenant"),
		                            .prunes = options_has(o, "--prune"),
		                            .owner = options_get(o, "--owner") };
	if (config_scope_complete(scope, options_get(o, "--selector"), &err) == 0)
		return STATUS_DONE;
	cli_complain("--%s", err.text);
	return STATUS_USAGE;
}

static void warn_of_ignored(const char *path)
{
	cli_complain("warning: %s is ignored: %s", path,
	             document_has_suffix(path) ? "it is not a document of a VIP, a security group or the settings"
	                                       : "of a directory only *.json, *.yaml and *.yml are read");
}

void warn_of_documents(const struct config_set *set)
{
	for (size_t i = 0; i < json_array_size(set->ignored); i++)
		warn_of_ignored(json_string_value(json_array_get(set->ignored, i)));
	for (size_t i = 0; i < json_array_size(set->warnings); i++)
		cli_complain("warning: %s", json_string_value(json_array_get(set->warnings, i)));
}

enum status read_documents(const struct cli *cli, struct config_set *ret_set)
{
	const struct options *o = cli->options;
	struct error err = { 0 };
	*ret_set = (struct config_set){ 0 };
	if (config_files_read(o->files, o->n_files, ret_set, &err) != 0)
		return complain(&err);
	warn_of_documents(ret_set);
	if (!options_has(o, "--prune"))
		return STATUS_DONE;
	if (ret_set->is_incomplete)
		cli_complain("--prune would delete what an interrupted export did not write; export again");
	else if (ret_set->has_null_vips && ret_set->n_vips == 0)
		cli_complain("\"vips\" is null, so --prune would delete every VIP; if that is intended, write \"vips\": []");
	else
		return STATUS_DONE;
	config_set_fini(ret_set);
	return STATUS_USAGE;
}

enum status report_plan(const struct cli *cli, json_t *result)
{
	json_t *plan = json_object_get(result, "plan");
	const enum status status = plan_has_change(plan) ? STATUS_CHANGES : STATUS_DONE;
	print_schema_plan(plan);
	if (!cli->options->is_json)
		print_plan_warnings(plan, plan);
	if (cli->options->is_json)
		cli_print_json(json_incref(plan));
	else
		plan_print(plan);
	json_decref(result);
	return status;
}

static void on_refused_plan(const struct change_list *changes, void *user, struct error *err)
{
	change_report_refused_plan(err);
}

// It skips the row of transaction.apply, because 50,000 documents as one JSON tree would take much more memory.
static enum status run_request(struct cli *cli, struct apply_request *r)
{
	const struct client_config managers = cli_managers(cli);
	struct api_call call = { .client = cli->client, .managers = &managers };
	json_t *result = NULL;
	r->takes_over = options_has(cli->options, "--take-over");
	r->is_preview = r->is_dry_run && cli_only_previews(cli);
	r->omits_names = r->is_dry_run || !cli->options->is_json;
	r->on_refusal = r->is_dry_run ? on_refused_plan : NULL;
	if (apply_run(&call, r, &result) != 0)
		return cli_report(&call.err);
	if (r->is_dry_run)
		return report_plan(cli, result);
	if (!cli->options->is_json)
		apply_print(result, r->set);
	json_object_del(result, "settings_changes");
	return change_report_end(cli, result);
}

enum accepted {
	ALL_KINDS,
	ALL_KINDS_AS_VIP, // for the commands of VIPs, --if-version is the version of one VIP
	ONLY_GROUPS,
	ONLY_NETWORKS,
	ONLY_POOLS,
};

static enum status check_kinds(const struct config_set *set, enum accepted accepted)
{
	const bool has_vips_or_settings = set->n_vips > 0 || set->has_settings;
	if (accepted == ONLY_GROUPS && has_vips_or_settings)
		cli_complain(
			"the documents hold VIPs or settings; `anantactl apply` takes those together with security groups");
	else if (accepted == ONLY_GROUPS && set->networks.networks.n > 0)
		cli_complain("the documents hold networks; `anantactl apply` takes those together with security groups");
	else if (accepted == ONLY_NETWORKS && (has_vips_or_settings || set->groups.groups.n > 0))
		cli_complain(
			"the documents hold VIPs, security groups or settings; `anantactl apply` takes those with networks");
	else if (accepted == ONLY_POOLS && (has_vips_or_settings || set->has_groups || set->has_networks))
		cli_complain("the documents hold more than pools; `anantactl apply` takes all kinds together");
	else if ((accepted == ONLY_GROUPS || accepted == ONLY_NETWORKS) && set->has_pools)
		cli_complain("the documents hold pools; `anantactl apply` takes all kinds together");
	else
		return STATUS_DONE;
	return STATUS_USAGE;
}

static void warn_of_scope(const struct options *o, const struct config_set *set)
{
	if (set->has_settings && options_has_any(o, "--tenant", "--owner", "--selector"))
		cli_complain("warning: --tenant, --owner and --selector do not confine the settings, which are applied too");
	if (set->has_pools && options_has_any(o, "--tenant", "--owner", "--selector"))
		cli_complain(
			"warning: --tenant, --owner and --selector do not confine pools; all are applied, and none is pruned");
	if ((set->has_groups || set->has_networks) && options_has_any(o, "--owner", "--selector"))
		cli_complain("warning: --owner and --selector concern only VIPs; all groups and networks in the documents are "
		             "applied, and none is pruned");
}

static enum status run_set(struct cli *cli, const struct config_set *taken, enum accepted accepted)
{
	struct config_set set = *taken;
	struct apply_request r = { .set = &set, .is_dry_run = cli->is_plan };
	struct vip_expect expect;
	struct error err = { 0 };
	enum status status = read_scope(cli, &r.scope);
	if (status == STATUS_DONE && options_has(cli->options, "--if-version") &&
	    options_get_number(cli->options, "--if-version", 0, UINT64_MAX - 1, &r.if_version, &err) != 0)
		status = complain(&err);
	warn_of_scope(cli->options, &set);
	if (set.n_vips == 1 && accepted == ALL_KINDS_AS_VIP) {
		expect = (struct vip_expect){ set.vips[0].config->vip, r.if_version };
		r.expects = (struct vip_expect_list){ options_has(cli->options, "--if-version"), 1, &expect };
		r.expects_only_vip = true;
		r.if_version = 0;
	}
	if (status == STATUS_DONE)
		status = check_kinds(&set, accepted);
	if (status == STATUS_DONE)
		status = cli_connect(cli);
	if (status == STATUS_DONE)
		status = run_request(cli, &r);
	config_set_fini(&set);
	return status;
}

enum status apply_set(struct cli *cli, const struct config_set *set)
{
	return run_set(cli, set, ALL_KINDS_AS_VIP);
}

static enum status run(struct cli *cli, enum accepted accepted)
{
	struct config_set set;
	const enum status status = read_documents(cli, &set);
	return status != STATUS_DONE ? status : run_set(cli, &set, accepted);
}

static enum status apply_all(struct cli *cli, const char *operand)
{
	return run(cli, ALL_KINDS);
}

enum status plan_vip(struct cli *cli, const char *operand)
{
	return run(cli, ALL_KINDS_AS_VIP);
}

enum status apply_groups(struct cli *cli, const char *operand)
{
	return run(cli, ONLY_GROUPS);
}

enum status apply_networks(struct cli *cli, const char *operand)
{
	return run(cli, ONLY_NETWORKS);
}

enum status apply_pools(struct cli *cli, const char *operand)
{
	return run(cli, ONLY_POOLS);
}

// ---- export ----

static int warn_of_entry(const struct document_dir_entry *entry, const void *user, struct error *err)
{
	if (!entry->is_read)
		warn_of_ignored(entry->path);
	return 0;
}

// Tenants and placers cannot apply a pool, so their exports have pools only on request.
static bool exports_pools(const struct cli *cli)
{
	if (options_has(cli->options, "--pools"))
		return true;
	const enum identity_role role = credentials_certificate(cli->credentials)->identity.role;
	return !options_has(cli->options, "--tenant") && (role == IDENTITY_OPERATOR || role == IDENTITY_VIEWER);
}

static enum status export_all(struct cli *cli, const char *operand)
{
	const struct store *state;
	struct error err = { 0 };
	uint32_t n_files = 0;
	if (options_has(cli->options, "--tenant") && options_has(cli->options, "--pools")) {
		cli_complain("export: pools belong to the whole site, so --pools and --tenant exclude each other");
		return STATUS_USAGE;
	}
	enum status status = cli_get_state(cli, &state);
	if (status != STATUS_DONE)
		return status;
	const struct export_extent extent = { options_get(cli->options, "--tenant"), exports_pools(cli) };
	if (extent.has_pools)
		status = cli_query_more(cli, query_all(OBJECT_POOL, 0));
	if (status == STATUS_DONE)
		status = cli_query_more(cli, query_all(OBJECT_NETWORK, 0));
	if (status != STATUS_DONE)
		return status;
	if (operand == NULL || strcmp(operand, "-") == 0) {
		cli_print_json(config_set_make(state, extent));
	} else if (config_files_write(state, extent, operand, &n_files, &err) != 0 ||
	           document_dir_visit(operand, warn_of_entry, NULL, &err) != 0) {
		status = complain(&err);
	} else if (cli->options->is_json) {
		cli_print_json(json_pack("{s:s, s:i, s:I}", "directory", cli_shown(operand), "files", (int)n_files, "version",
		                         (json_int_t)state->version));
	} else {
		printf("%u files written to %s (version %llu)\n", n_files, cli_shown(operand),
		       (unsigned long long)state->version);
	}
	return status;
}

// clang-format off
const struct command apply_commands[] = {
	{ "apply", NULL, CHANGES, TOPIC_PUBLISH,
	  "apply VIPs, security groups, networks, pools and settings from documents, in one atomic change",
	  "apply -f vips/ --prune --dry-run", .run = apply_all,
	  OPTIONS(OPTION("--file", "FILE", VALUE_TEXT, "a document or a directory of documents. May be repeated",
	                 .presence = REQUIRED, .letter = 'f', .is_many = true),
	          OPTION_WAIT,
	          OPTION("--if-version", "N", VALUE_NUMBER,
	                 "refuse if any VIP or setting has changed since this version of the site"),
	          OPTION_DRY_RUN,
	          FLAG("--prune",
	               "delete the VIPs that are in no file, and likewise security groups, networks and pools, "
	               "if the files have any"),
	          OPTION("--tenant", "NAME", VALUE_TEXT, "apply and prune only this tenant's objects"),
	          OPTION("--owner", "NAME", VALUE_TEXT,
	                 "the owner of all documents. --prune deletes only its VIPs, and by default only those without "
	                 "an owner"),
	          OPTION_SELECTOR, OPTION_TAKE_OVER) },
	{ 0 },
};

// The output of `export` goes to `apply --prune`, which would delete everything that an empty --tenant leaves out.
const struct command export_commands[] = {
	{ "export", NULL, READS, TOPIC_PUBLISH,
	  "write all VIPs, security groups, networks, pools and settings as files for `apply`. Without DIR, or with "
	  "\"-\", print one document", "export vips/", .run = export_all, .refuses_empty_values = true,
	  OPERANDS(OPTIONAL_OPERAND("DIR", VALUE_TEXT)),
	  OPTIONS(OPTION("--tenant", "NAME", VALUE_TEXT, "only this tenant's objects"),
	          FLAG("--pools", "write the pools, which is the default for operators and viewers without --tenant")) },
	{ 0 },
};
// clang-format on
