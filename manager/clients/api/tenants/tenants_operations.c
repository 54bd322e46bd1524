#include "manager/clients/api/tenants/tenants.h"

#define ARG_TENANT ARG("tenant", ARG_TEXT, IN_PATH, "The tenant's name.")
#define ARG_QUOTA(name, what) \
	ARG(name, ARG_NUMBER, IN_BODY, "The largest number of " what ". 0 removes the quota.", .most = UINT32_MAX)

static const struct operation operations[] = {
	{ .name = "tenant.list",
	  .method = "GET",
	  .path = "/v1/tenants",
	  .summary = "List the tenants with their usage and quotas",
	  .arguments =
	      ARGUMENTS(ARG("q", ARG_TEXT, IN_QUERY, "Only tenants with this text in their name, in any case."), ARGS_PAGE),
	  .result = "Page<Tenant>",
	  .is_shared = true,
	  .run = tenants_list },
	{ .name = "tenant.show",
	  .method = "GET",
	  .path = "/v1/tenants/{tenant}",
	  .summary = "Show a tenant's usage and quotas",
	  .arguments = ARGUMENTS(ARG_TENANT),
	  .result = "Tenant",
	  .has_etag = true,
	  .is_shared = true,
	  .run = tenants_show },
	{ .name = "tenant.set",
	  .method = "PATCH",
	  .path = "/v1/tenants/{tenant}",
	  .summary = "Set a tenant's quotas and exemptions",
	  .text = "A quota that is absent stays, and null removes one.",
	  .arguments = ARGUMENTS(
		  ARG_TENANT, ARG_QUOTA("max_vips", "VIPs"), ARG_QUOTA("max_endpoints", "endpoints"),
		  ARG_QUOTA("max_ports", "SNAT ports"), ARG_QUOTA("max_groups", "security groups"),
		  ARG_QUOTA("max_mb", "megabytes of documents"), ARG_QUOTA("max_networks", "private networks"),
		  ARG_QUOTA("max_addresses", "IPv4 addresses in their subnets"),
		  ARG("exempt", ARG_JSON, IN_BODY,
	          "The ports and protocols that its VMs may connect to in spite of `walls.blocked`, like `25` or `all`.",
	          .shape = "[string]|null"),
		  ARG("connection_log", ARG_WORD, IN_BODY, "`all` logs the connections of its VMs and VIPs.",
	          .shape = "'none'|'all'"),
		  ARG_IF_VERSION, ARG_DRY_RUN, ARG_WAIT),
	  .result = "{tenant: string, ...Change}",
	  .run = tenants_set },
	{ .name = "tenant.close",
	  .method = "POST",
	  .path = "/v1/tenants/{tenant}/close",
	  .summary = "Close a tenant's open VMs",
	  .text =
	      "They then admit only their own tenant and the ports that their VIPs publish. Other connections to them end.",
	  .arguments = ARGUMENTS(ARG_TENANT, ARG_DRY_RUN, ARG_WAIT),
	  .result = "{tenant: string, ...Change}",
	  .run = tenants_close },
	{ .name = "tenant.traffic",
	  .method = "GET",
	  .path = "/v1/traffic/tenants",
	  .summary = "Sum the traffic of each tenant's VIPs",
	  .text = "A page asks the hosts of its tenants' DIPs.",
	  .arguments = ARGUMENTS(ARG("tenant", ARG_TEXT, IN_QUERY, "Only this tenant."), ARGS_PAGE),
	  .result = "{items: [TenantTraffic], next: string|null, hosts_missing: integer, sampled_ms: integer}",
	  .is_shared = true,
	  .run = tenants_sum_traffic },
	{ .name = "tenant.usage",
	  .method = "GET",
	  .path = "/v1/usage",
	  .summary = "Sum the traffic by which tenants are billed",
	  .text = "The period has whole days in UTC, and is this month by default. Deleted VMs and tenants are included.",
	  .arguments = ARGUMENTS(ARG("tenant", ARG_TEXT, IN_QUERY, "Only this tenant."),
	                         ARG("month", ARG_TEXT, IN_QUERY, "A month like 2026-11, `this` or `last`."),
	                         ARG("since", ARG_TEXT, IN_QUERY, "The first day, like 2026-11-24."),
	                         ARG("until", ARG_TEXT, IN_QUERY, "The last day. With `since`, the default is today."),
	                         ARG("vms", ARG_FLAG, IN_QUERY, "Return an item for each NIC of a VM, and each server.")),
	  .result = "{items: [Usage], first_day: string, last_day: string, hosts_missing: integer, "
	            "warnings: [string] (The managers' files lack a part of the period.)}",
	  .is_shared = true,
	  .run = tenants_sum_usage },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "Tenant",
	  "{tenant: string, max_vips: integer|null, max_endpoints: integer|null, max_ports: integer|null, max_groups: "
	  "integer|null, max_mb: integer|null, max_networks?: integer|null, max_addresses?: integer|null, "
	  "exempt?: [string] (From `walls.blocked`), connection_log?: 'all', "
	  "vips: integer, endpoints: integer, ports: integer, groups: integer, bytes: integer, history_bytes: "
	  "integer|null, events: integer|null, connections: integer|null, requests: integer|null, delayed: integer|null}",
	  "A tenant's quotas, and what it uses of the site and of the leader." },
	{ "Usage",
	  "{tenant: string, vm?: string, address?: string, internet_packets_in: integer, internet_bytes_in: integer, "
	  "internet_packets_out: integer, internet_bytes_out: integer, site_packets_in: integer, site_bytes_in: integer, "
	  "site_packets_out: integer, site_bytes_out: integer}",
	  "The packets and IP bytes that a tenant or a VM has received (in) and sent (out)." },
	{ "TenantTraffic", "{tenant: string, failed: integer, ...VipVolume}", "The traffic of a tenant's VIPs." },
	{ 0 },
};

const struct api_area tenants_area = {
	.title = "Tenants", .text = "Usage, quotas and traffic.", .operations = operations, .shapes = shapes
};
