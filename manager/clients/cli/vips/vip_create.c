// anantactl vip create: runs the operation vip.publish, and waits until the VIP is served.
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "manager/clients/api/vips/changes/vip_line.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/cli/vips/changes/apply_commands.h"
#include "manager/clients/cli/vips/served_wait.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/shared_rows.h"

// ---- arguments ----

// Refuses empty list items and invalid UTF-8. The binding would skip the former and escape the latter, and so create a
// different VIP than the user meant.
static int check_option(const struct parameter *p, const char *text, struct error *err)
{
	json_auto_t *string = json_string(text);
	if (string == nullptr)
		return error_set(err, ERR_INVALID, "is not valid UTF-8");
	return p->is_list ? list_check_complete(text, err) : 0;
}

static int bind_labels(const char *text, json_t *args, struct error *err)
{
	json_t *labels = json_object();
	json_object_set_new(args, "labels", labels);
	for (struct list_reader l = { .rest = text }; list_next(&l);) {
		char *value = strchr(l.item, '=');
		if (value == nullptr)
			return error_set(err, ERR_INVALID, "--labels: a label is KEY=VALUE, got \"%.60s\"", l.item);
		*value++ = '\0';
		if (json_object_get(labels, l.item) != nullptr)
			return error_set(err, ERR_INVALID, "--labels: \"%.60s\" is given twice", l.item);
		json_object_set_new(labels, l.item, cli_word(value));
	}
	return 0;
}

static int refuse_missing(const struct command *c, const char *option, struct error *err)
{
	char usage[PARAMETER_USAGE_BYTES];
	return error_set(err, ERR_INVALID, "%s is missing; try `anantactl vip create --help`",
	                 parameter_usage(command_option(c, option), usage));
}

// The arguments are parsed here too, so that their faults are reported even where no managers are given.
static int bind_arguments(struct cli *cli, struct error *err)
{
	const struct options *o = cli->options;
	if (!options_has(o, "--to") && (options_has(o, "--port") || !options_has(o, "--snat")))
		return refuse_missing(cli->command, "--to", err);
	if (options_has(o, "--to") && !options_has(o, "--port"))
		return refuse_missing(cli->command, "--port", err);
	EACH_PARAMETER (p, cli->command->options)
		if (options_get(o, p->name) != nullptr && check_option(p, options_get(o, p->name), err) != 0)
			return error_prefix(err, "%s: ", p->name);
	if (options_has(o, "--labels"))
		TRY(bind_labels(options_get(o, "--labels"), cli->args, err));
	SCOPED(vip_line_fini) struct vip_line line = {};
	TRY(vip_line_parse(&line, cli->args, err));
	if (options_is_repeated(o, "--probe") && (line.has_targets || options_is_repeated(o, "--port")))
		return error_set(err, ERR_INVALID,
		                 "--probe: is given twice; write one list, such as --port 80:8080,443:8443 --probe http,tls");
	return 0;
}

// ---- outcomes ----

// Renames the error's field to the option that set it. Returns false if the error concerns none of the given options.
static bool name_option(const struct cli *cli, struct error *err)
{
	EACH_PARAMETER (p, cli->command->options) {
		if (options_has(cli->options, p->name) && strcmp(err->field, PARAMETER_ARGUMENT_TEXT(p)) == 0) {
			error_rename_field(err, p->name);
			return true;
		}
	}
	return false;
}

static enum status report_usage(const struct cli *cli, struct error *err)
{
	if (!name_option(cli, err) && strcmp(err->field, "name") == 0)
		error_rename_field(err, "NAME");
	cli_complain("vip create: %s", member_names_in(err->text));
	return STATUS_USAGE;
}

static enum status report_failure(const struct cli *cli, struct error *err)
{
	if (error_reason(err) == REASON_BAD_REQUEST)
		return report_usage(cli, err);
	if (err->option == ERROR_OPTION_REPLACE) {
		cli_complain("%s, and --dry-run to see the difference first", member_names_in(err->text));
		return STATUS_REFUSED;
	}
	if (!name_option(cli, err) && cli->is_plan && err->code != ERR_NOT_FOUND)
		change_report_refused_plan(err);
	return cli_report(err);
}

static bool has_probe(const json_t *document)
{
	const json_t *endpoints = json_object_get(document, "endpoints");
	for (size_t i = 0; i < json_array_size(endpoints); i++)
		if (strcmp(json_get_text(json_object_get(json_array_get(endpoints, i), "probe"), "type"), "none") != 0)
			return true;
	return false;
}

// Prints the outcome, and waits until the VIP is served. Takes ownership of `result`.
static enum status report_and_wait(struct cli *cli, json_t *result)
{
	const char *outcome = json_get_text(result, "result");
	const struct ip_addr addr = json_get_addr(result, "vip");
	const uint64_t version = json_get_number(result, "version");
	const bool awaits_probes = has_probe(json_object_get(result, "document")) && strcmp(outcome, "unchanged") != 0;
	json_object_del(result, "document");
	if (!cli->options->is_json)
		printf("vip %s %s (version %llu)\n", member_name_of_field(result, "vip"), outcome, (unsigned long long)version);
	(void)fflush(stdout);
	change_report_notes(cli, result);
	const enum status status =
		served_wait(cli, &addr, version, awaits_probes, cli->options->is_json ? result : nullptr);
	if (cli->options->is_json)
		cli_print_json(result);
	else
		json_decref(result);
	return status;
}

static enum status vip_create(struct cli *cli, const char *name)
{
	struct api_call call = {};
	json_t *result = nullptr;
	if (bind_arguments(cli, &call.err) != 0)
		return report_usage(cli, &call.err);
	enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	if (cli->is_plan && cli_only_previews(cli))
		json_object_set_new(cli->args, "preview", json_true());
	status = cli_try(cli, cli->command->operation, json_copy(cli->args), &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (call.err.code != 0)
		return report_failure(cli, &call.err);
	if (!cli->is_plan)
		return report_and_wait(cli, result);
	body_add_warnings(json_object_get(result, "plan"), json_object_get(result, "warnings"));
	return report_plan(cli, result);
}

// clang-format off
const struct command vip_create_commands[] = {
	{ "vip", "create", CHANGES, TOPIC_PUBLISH,
	  "create a VIP without a document, wait until it is served, and print its address",
	  "vip create web --port 80 --to 192.0.2.11:8080,server2:8080", .operation = "vip.publish", .run = vip_create,
	  OPERANDS(OPERAND("NAME", VALUE_TEXT, .argument = "name", .completion = OFFER_VIP)),
	  OPTIONS(OPTION("--wait", "SECONDS", VALUE_WAIT, "limit the wait, which is 30 s by default"),
	          OPTION_DRY_RUN,
	          OPTION("--tenant", "NAME", VALUE_TEXT,
	                 "the VIP's tenant (default: that of the backends or the certificate, else \"default\")",
	                 .on_empty = EMPTY_PASSED),
	          OPTION("--to", "SERVER[:PORT],...", VALUE_PLACE,
	                 "the backends: addresses (IPv6 in brackets), names or URLs. PORT defaults to TARGET, or else "
	                 "to the VIP's", .is_list = true, .completion = OFFER_DIP),
	          OPTION("--port", "PORT[:TARGET][/udp],...", VALUE_TEXT,
	                 "the VIP's ports, such as 80, 53/udp, 5000-5999, or all and all/udp. 443:8443 maps port 443 "
	                 "to the servers' 8443. Each port becomes an endpoint", .is_list = true),
	          OPTION("--snat", "VM,...", VALUE_PLACE,
	                 "the names or addresses of VMs whose outbound connections leave with this VIP. Only with this "
	                 "option can --port and --to be left out", .is_list = true, .completion = OFFER_DIP),
	          OPTION("--address", "ADDRESS", VALUE_ADDRESS, "use this address instead of the pool's next one"),
	          FLAG("--as-is", "do not translate: the backends accept packets for the VIP itself"),
	          OPTION("--pool", "NAME", VALUE_TEXT,
	                 "the pool that gives the address (default: \"default\", or the only pool)",
	                 .on_empty = EMPTY_PASSED, .completion = OFFER_POOL),
	          OPTION("--announce", "HOW", VALUE_TEXT, "bgp or segment (default: the setting vips.announce)",
	                 .words = "bgp|segment"),
	          OPTION("--labels", "KEY=VALUE,...", VALUE_TEXT, "labels for --selector", .is_list = true),
	          OPTION("--probe", "TYPE[:PORT][/PATH]", VALUE_TEXT,
	                 "the health check, such as tcp, http/healthz, http:10256/healthz, a URL, dns or none. With "
	                 "PORT:TARGET, a list gives each port its own. A single TCP port gets tcp by default, or "
	                 "passive health with --as-is", .words = "tcp|http|https|tls|udp|dns|ntp|grpc|grpcs|none"),
	          OPTION("--when-all-down", "WHAT", VALUE_TEXT, "send (the default), refuse or withdraw",
	                 .words = "send|refuse|withdraw"),
	          FLAG("--replace", "replace the whole configuration of a VIP that has this name. It keeps its address"),
	          OPTION("--network", "NAME", VALUE_TEXT, "the private network of the backends, as NAME or NAME@TENANT"),
	          FLAG("--private", "give the VIP an address of --network, which only its members reach"),
	          OPTION("--serve", "all|holder", VALUE_TEXT,
	                 "all servers get connections (the default), or only the one that holds the address"),
	          OPTION("--backup", "SERVER[:PORT],...", VALUE_PLACE,
	                 "backends that get new connections only while too few of --to are eligible", .is_list = true,
	                 .other_name = "--as-backup", .completion = OFFER_DIP),
	          OPTION("--backup-probe", "TYPE[:PORT][/PATH]", VALUE_TEXT, "the backups' own health check, or none",
	                 .words = "tcp|http|https|tls|udp|dns|ntp|grpc|grpcs|none"),
	          FLAG("--ordered", "only the first eligible server of --to serves: each gets the next priority"),
	          OPTIONS_BALANCE(OPTIONAL), OPTIONS_FAILOVER(OPTIONAL), OPTION_TAKE_OVER) },
	{ 0 },
};
// clang-format on
