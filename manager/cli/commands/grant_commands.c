// anantactl grant ..., tenant ...: what certificates may do, and how much tenants may have.
#include <string.h>

#include "manager/cli/commands/tenant_commands.h"
#include "manager/cli/nodes/node_call.h"
#include "manager/cli/shell/table.h"

#define GRANT_OPTIONS (HOST_GRANT_OPTIONS | OPTION_VIP_PREFIXES | OPTION_VERBS)

// Takes the arguments.
static enum status change_grant(struct cli *cli, const char *operation, const char *operand, json_t *args)
{
	struct identity who;
	struct api_call call = { 0 };
	json_t *result = NULL;
	if (identity_parse(operand, &who, &call.err) != 0) {
		json_decref(args);
		cli_complain("%s", call.err.text);
		return STATUS_USAGE;
	}
	json_object_update_new(args, json_pack("{s:s, s:s}", "role", identity_role_name(who.role), "name", who.name));
	const enum status status = cli_try(cli, operation, args, &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (result != NULL)
		return change_report(cli, "grant", result);
	return strcmp(call.err.field, "role") == 0 ? cli_report(&call.err) : node_report(&call.err);
}

static enum status set_grant(struct cli *cli, const char *operand)
{
	const struct options *o = cli->options;
	struct error err = { 0 };
	uint32_t max_dips = 0;
	if (options_get_limit(o, OPTION_MAX_DIPS, &max_dips, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	json_t *args = json_pack("{s:o*}", "max_dips", options_has(o, OPTION_MAX_DIPS) ? json_integer(max_dips) : NULL);
	node_put_list(args, "tenants", options_get(o, OPTION_TENANTS));
	node_put_list(args, "prefixes", options_get(o, OPTION_PREFIXES));
	node_put_list(args, "vip_prefixes", options_get(o, OPTION_VIP_PREFIXES));
	node_put_list(args, "verbs", options_get(o, OPTION_VERBS));
	return change_grant(cli, "grant.set", operand, args);
}

static enum status delete_grant(struct cli *cli, const char *operand)
{
	return change_grant(cli, "grant.delete", operand, json_object());
}

static void print_grants(const json_t *grants)
{
	table_print_rows("WHO TENANTS PREFIXES VIP-PREFIXES VERBS <MAX-DIPS", json_deep_copy(grants));
}

static enum status list_grants(struct cli *cli, const char *operand)
{
	return cli_show(cli, "grant.list", json_object(), print_grants);
}

const struct command grant_commands[] = {
	{ "grant", "list", NULL, 0, 0, "list the rights of hosts, placers and tenants", "grant list", list_grants },
	{ "grant", "set", "ROLE/NAME", 0, GRANT_OPTIONS,
	  "grant rights to a tenant's certificate, or restrict a placer. Omitted options keep their values",
	  "grant set tenant/shop --vip-prefixes 203.0.113.0/28 --prefixes 10.1.0.0/16", set_grant },
	{ "grant", "delete", "ROLE/NAME", 0, 0, "delete a grant", "grant delete tenant/shop", delete_grant },
	{ "tenant", "list", NULL, 0, 0, "list the tenants with their usage and quotas", "tenant list", tenant_list_show },
	{ "tenant", "traffic", "[NAME]", 0, 0, "show the connections, packets and bytes of each tenant's VIPs",
	  "tenant traffic shop", tenant_traffic_show },
	{ "tenant", "set", "NAME", 0, QUOTA_OPTIONS, "set a tenant's quotas. The value \"none\" removes one",
	  "tenant set shop --max-vips 10 --max-ports 200000", tenant_quotas_set },
	{ 0 },
};
