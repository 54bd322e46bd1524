#include "manager/cli/commands/tenant_commands.h"

#include <string.h>

#include "manager/cli/changes/change_report.h"

static enum status show_rows(struct cli *cli, const char *operation, json_t *args, const char *titles)
{
	json_t *page = NULL;
	const enum status status = cli_call(cli, operation, args, &page);
	const unsigned n_missing = (unsigned)json_get_number(page, "hosts_missing");
	if (status == STATUS_DONE)
		cli_print_rows(cli, titles, json_incref(json_object_get(page, "items")));
	if (n_missing > 0)
		cli_complain("warning: the counts of %u host%s are missing", n_missing, n_missing == 1 ? "" : "s");
	json_decref(page);
	return status;
}

enum status tenant_list_show(struct cli *cli, const char *operand)
{
	return show_rows(cli, "tenant.list", json_object(),
	                 "TENANT <VIPS <MAX-VIPS <ENDPOINTS <MAX-ENDPOINTS <PORTS <MAX-PORTS <GROUPS <MAX-GROUPS <BYTES "
	                 "<MAX-MB ?<MAX-NETWORKS ?<MAX-ADDRESSES <HISTORY-BYTES <EVENTS <REQUESTS <DELAYED");
}

enum status tenant_traffic_show(struct cli *cli, const char *tenant)
{
	return show_rows(cli, "tenant.traffic", json_pack("{s:o}", "tenant", cli_word(tenant)),
	                 "TENANT <CONNECTIONS=begun <FAILED <OPEN <PACKETS-IN <PACKETS-OUT <BYTES-IN <BYTES-OUT");
}

enum status tenant_quotas_set(struct cli *cli, const char *tenant)
{
	static const struct {
		option_set option;
		const char *argument;
	} quotas[] = { { OPTION_MAX_VIPS, "max_vips" },
		           { OPTION_MAX_ENDPOINTS, "max_endpoints" },
		           { OPTION_MAX_PORTS, "max_ports" },
		           { OPTION_MAX_GROUPS, "max_groups" },
		           { OPTION_MAX_MB, "max_mb" },
		           { OPTION_MAX_NETWORKS, "max_networks" },
		           { OPTION_MAX_ADDRESSES, "max_addresses" } };
	if (!text_is_name(tenant) || !options_has(cli->options, QUOTA_OPTIONS)) {
		cli_complain(text_is_name(tenant)
		                 ? "tenant set: needs --max-vips, --max-endpoints, --max-ports, --max-groups, --max-mb, "
		                   "--max-networks or --max-addresses"
		                 : "tenant: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -");
		return STATUS_USAGE;
	}
	json_t *args = json_pack("{s:s}", "tenant", tenant);
	for (size_t i = 0; i < sizeof quotas / sizeof *quotas; i++) {
		struct error err = { 0 };
		uint32_t most = 0;
		if (!options_has(cli->options, quotas[i].option))
			continue;
		if (options_get_limit(cli->options, quotas[i].option, &most, &err) != 0) {
			cli_complain("%s", err.text);
			json_decref(args);
			return STATUS_USAGE;
		}
		json_object_set_new(args, quotas[i].argument, json_integer((json_int_t)most));
	}
	return cli_change(cli, "tenant.set", args, "tenant");
}
