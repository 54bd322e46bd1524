#include "common/model/limits.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/snat/snat_leases.h"
#include "manager/clients/api/snat/snat_usage.h"

static const struct operation operations[] = {
	{ .name = "snat.show",
	  .method = "GET",
	  .path = "/v1/vips/{vip}/snat",
	  .summary = "Show the use of a VIP's SNAT ports",
	  .text = "If the list cannot hold all DIPs, it has those with the most leased ports.",
	  .arguments = ARGUMENTS(ARG_VIP, ARG("max_dips", ARG_NUMBER, IN_QUERY,
	                                      "The largest number of DIPs in the list. The default is 256.",
	                                      .most = LIMIT_SNAT_DIPS_PER_VIP)),
	  .result = "SnatUsage",
	  .is_shared = true,
	  .run = snat_usage_run },
	{ .name = "snat.list",
	  .method = "GET",
	  .path = "/v1/snat/leases",
	  .summary = "List the current port leases",
	  .text = "The leases come in the order of VIPs and ports. The blocks of hosts' outside addresses follow them.",
	  .arguments = ARGUMENTS(ARG("vip", ARG_TEXT, IN_QUERY, "Only the leases of this VIP or outside address."),
	                         ARG("dip", ARG_ADDRESS, IN_QUERY, "Only the leases of this DIP."),
	                         ARG("runs", ARG_FLAG, IN_QUERY,
	                             "Join adjacent ranges that were granted together, and count them in `ranges`."),
	                         ARGS_PAGE),
	  .result = "Page<SnatLease>",
	  .is_shared = true,
	  .run = snat_leases_list },
	{ .name = "snat.lookup",
	  .method = "GET",
	  .path = "/v1/snat/lookup",
	  .summary = "Find the holders of a port",
	  .arguments =
	      ARGUMENTS(ARG("vip", ARG_TEXT, IN_QUERY, "The VIP or outside address.", .is_required = true),
	                ARG("port", ARG_NUMBER, IN_QUERY, "The port.", .is_required = true, .least = 1, .most = UINT16_MAX),
	                ARG("at", ARG_TEXT, IN_QUERY,
	                    "A time, such as 2026-11-24T10:00:00Z. Without it, all holders that the log knows.")),
	  .result = "SnatHolders",
	  .run = snat_leases_lookup },
	{ .name = "snat.revoke",
	  .method = "DELETE",
	  .path = "/v1/snat/leases",
	  .summary = "End the lease of a port, or all leases of a DIP",
	  .text = "Give `vip` and `port`, or `dip`. The connections that use these ports break.",
	  .arguments =
	      ARGUMENTS(ARG("vip", ARG_TEXT, IN_QUERY, "The VIP."),
	                ARG("port", ARG_NUMBER, IN_QUERY, "Any port of the lease.", .least = 1, .most = UINT16_MAX),
	                ARG("dip", ARG_ADDRESS, IN_QUERY, "The DIP."), ARG_DRY_RUN),
	  .result = "{...Change, leases: [SnatLease], quarantine_s: integer}",
	  .run = snat_leases_revoke },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "SnatUsage",
	  "{vip: address, ports: integer, leased: integer, quarantined: integer, free: integer, leased_percent: integer, "
	  "dips: [SnatDip], n_dips: integer, note: string|null (advice if ports run out)}",
	  "The ports of a VIP." },
	{ "SnatDip", "{...VipMember, leased: integer, limit: integer, agent: SnatUse|null}", "The ports of a DIP." },
	{ "SnatUse",
	  "{leased: integer, used: integer, flows: integer, waiting: integer, refused: integer, busiest: [{address: "
	  "address, port: integer, protocol: string, ports: integer}]}",
	  "An agent's figures. They cover all the DIP's VIPs without as_is, or one with it." },
	{ "SnatLease",
	  "{vip: address, first_port: integer, last_port: integer, ...VipMember, since: time|null, until: time|null, "
	  "epoch: integer, ranges?: integer, vm_until?: time (when the VM lost the DIP; the other fields describe that "
	  "VM), tenant?: string|null, archived?: boolean (the fields describe the VM as it was then)}",
	  "A range of ports that a DIP holds or held." },
	{ "SnatHolders",
	  "{vip: address, port: integer, at: time|null, log_since: time|null, before_log: boolean, leases: [SnatLease], "
	  "time_uncertain?: UncertainTime}",
	  "The holders of a port, oldest first." },
	{ 0 },
};

const struct api_area snat_area = {
	.title = "SNAT", .text = "The ports of outbound connections.", .operations = operations, .shapes = shapes
};
