// anantactl grant ..., tenant ...: what certificates may do, and how much tenants may have.
#include <string.h>

#include "manager/clients/cli/access/tenant_traffic.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/shared_rows.h"

static bool has_role(const char *who, const char *prefix)
{
	return strncmp(who, prefix, strlen(prefix)) == 0;
}

// A placer without tenants or prefixes may use all of them.
static enum empty_rule rule_of_tenants(const char *who)
{
	return has_role(who, "agent/") ? EMPTY_CLEARS : EMPTY_NEEDS_BRACKETS;
}

static enum empty_rule rule_of_prefixes(const char *who)
{
	return has_role(who, "tenant/") ? EMPTY_CLEARS : rule_of_tenants(who);
}

// clang-format off
#define OPERAND_GRANTEE OPERAND("ROLE/NAME", VALUE_IDENTITY, .argument = "name")

const struct command grant_commands[] = {
	{ "grant", "list", READS, TOPIC_ACCESS, "list the rights of hosts, placers and tenants", "grant list",
	  .operation = "grant.list", .columns = "WHO TENANTS PREFIXES VIP-PREFIXES VERBS <MAX-DIPS" },
	{ "grant", "set", CHANGES, TOPIC_ACCESS,
	  "grant rights to a tenant's certificate, or restrict a placer. Omitted options keep their values",
	  "grant set tenant/shop --vip-prefixes 203.0.113.0/28 --prefixes 10.1.0.0/16", .operation = "grant.set",
	  OPERANDS(OPERAND_GRANTEE),
	  OPTIONS(OPTION("--prefixes", "PREFIX,...", VALUE_TEXT,
	                 "the DIPs that a placer may attach, or the DIPs without a tenant that a tenant may use (by "
	                 "default none)", .is_list = true, .on_empty_for = rule_of_prefixes),
	          OPTION("--vip-prefixes", "PREFIX,...", VALUE_TEXT,
	                 "the addresses that it may use as VIPs. By default none", .is_list = true,
	                 .on_empty = EMPTY_CLEARS),
	          OPTION("--tenants", "NAME,...", VALUE_TENANT,
	                 "the tenants whose objects it sees and changes. For a tenant, the default is the certificate's "
	                 "name", .is_list = true, .on_empty_for = rule_of_tenants),
	          OPTION("--verbs", "VERB,...", VALUE_TEXT,
	                 "read, apply, delete, limits (VIPs), drain (DIPs), groups, networks or renew (its "
	                 "certificate). By default all but limits, networks and renew", .is_list = true,
	                 .on_empty = EMPTY_CLEARS, .words = "read|apply|delete|limits|drain|groups|networks|renew"),
	          OPTION("--max-dips", "N", VALUE_LIMIT,
	                 "the maximum number of DIPs on a host, however they are attached. Stopped VMs and prepared "
	                 "moves count"),
	          OPTION_DRY_RUN) },
	{ "grant", "delete", CHANGES, TOPIC_ACCESS, "delete a grant", "grant delete tenant/shop",
	  .operation = "grant.delete", OPERANDS(OPERAND_GRANTEE), OPTIONS(OPTION_DRY_RUN) },
	{ "tenant", "list", READS, TOPIC_ACCESS, "list the tenants with their usage and quotas", "tenant list",
	  .operation = "tenant.list",
	  .columns = "TENANT <VIPS <MAX-VIPS <ENDPOINTS <MAX-ENDPOINTS <PORTS <MAX-PORTS <GROUPS <MAX-GROUPS <BYTES "
	             "<MAX-MB ?<MAX-NETWORKS ?<MAX-ADDRESSES ?EXEMPT ?CONNECTION-LOG <HISTORY-BYTES <EVENTS "
	             "<REQUESTS <DELAYED" },
	{ "tenant", "traffic", READS, TOPIC_ACCESS,
	  "show each tenant's traffic for billing, and without options also the counters of its VIPs",
	  "tenant traffic shop --month last --vms", .operation = "tenant.usage", .run = tenant_traffic_show,
	  .has_private_addresses = true, OPERANDS(OPTIONAL_OPERAND("NAME", VALUE_TEXT, .argument = "tenant")),
	  OPTIONS(OPTION("--month", "MONTH", VALUE_TEXT, "a month such as 2026-11, or \"last\". By default this one",
	                 .words = "last|this"),
	          OPTION("--since", "DAY", VALUE_TEXT, "the first day, such as 2026-11-24"),
	          OPTION("--until", "DAY", VALUE_TEXT, "the last day. By default today"),
	          FLAG("--vms", "show each VM and server")) },
	{ "tenant", "close", CHANGES, TOPIC_ACCESS,
	  "close a tenant's open VMs, so that they admit only that tenant and the ports that their VIPs publish",
	  "tenant close shop", .operation = "tenant.close", OPERANDS(OPERAND("NAME", VALUE_NAME, .argument = "tenant")),
	  OPTIONS(OPTION_WAIT, OPTION_DRY_RUN) },
	{ "tenant", "set", CHANGES, TOPIC_ACCESS, "set a tenant's quotas, exemptions and log. \"none\" removes a quota",
	  "tenant set shop --max-vips 10 --max-ports 200000", .operation = "tenant.set",
	  OPERANDS(OPERAND("NAME", VALUE_NAME, .argument = "tenant")),
	  OPTIONS(OPTION("--max-vips", "N", VALUE_LIMIT, "the maximum number of VIPs", .presence = ONE_OF),
	          OPTION("--max-endpoints", "N", VALUE_LIMIT, "the maximum number of endpoints", .presence = ONE_OF),
	          OPTION("--max-ports", "N", VALUE_LIMIT, "the maximum number of SNAT ports that its documents allow",
	                 .presence = ONE_OF),
	          OPTION("--max-groups", "N", VALUE_LIMIT, "the maximum number of security groups", .presence = ONE_OF),
	          OPTION("--max-mb", "N", VALUE_LIMIT, "the maximum size of its documents, in MiB", .presence = ONE_OF),
	          OPTION("--max-addresses", "N", VALUE_LIMIT,
	                 "the maximum number of IPv4 addresses in all its subnets, used or not (default for a tenant's "
	                 "certificate: 4,096)", .presence = ONE_OF),
	          OPTION("--max-networks", "N", VALUE_LIMIT,
	                 "the maximum number of private networks (default for a tenant's certificate: 16)",
	                 .presence = ONE_OF),
	          OPTION("--exempt", "PORT,...", VALUE_TEXT,
	                 "the ports that its VMs may connect to in spite of walls.blocked, like 25,19/udp or all",
	                 .is_list = true, .on_empty = EMPTY_CLEARS, .presence = ONE_OF),
	          OPTION("--connection-log", "none|all", VALUE_TEXT,
	                 "all: agents log the connections of all its VMs and VIPs", .presence = ONE_OF),
	          OPTION_WAIT, OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
