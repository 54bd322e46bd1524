#include "common/base/scope.h"
#include "common/model/limits.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/vips/vip_list.h"
#include "manager/clients/api/vips/vip_move.h"
#include "manager/clients/api/vips/vip_report.h"

static int show_vip(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct found_vip found;
	TRY(vip_find(call, json_get_text(args, "vip"), 0, &found));
	call->has_etag = found.version != 0;
	call->etag = found.version;
	*ret_result = vip_find_document(call, found.config);
	return call->err.code;
}

static int resolve_vip_name(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct ip_addr addr;
	TRY(vip_find_addr(call, json_get_text(args, "vip"), &addr));
	*ret_result = json_pack("{s:o}", "vip", json_from_addr(&addr));
	return 0;
}

static const struct operation operations[] = {
	{ .name = "vip.list",
	  .method = "GET",
	  .path = "/v1/vips",
	  .summary = "List VIPs",
	  .text = "The VIPs that pass all filters, in the order of their addresses. A page of large VIPs ends before its "
	          "limit, so follow `next` until it is null.",
	  .arguments = ARGUMENTS(
		  ARG("tenant", ARG_TEXT, IN_QUERY, "Only the VIPs of this tenant.", .most = NAME_BYTES - 1),
		  ARG("owner", ARG_TEXT, IN_QUERY, "Only the VIPs of this owner.", .most = NAME_BYTES - 1),
		  ARG("pool", ARG_TEXT, IN_QUERY, "Only the VIPs that name this pool.", .most = NAME_BYTES - 1),
		  ARG("selector", ARG_TEXT, IN_QUERY, "Only VIPs with these labels, such as `app=web,tier!=test`.",
	          .most = LIMIT_LABELS * sizeof(struct selector_term)),
		  ARG("dip", ARG_ADDRESS, IN_QUERY, "Only the VIPs that use this DIP."),
		  ARG("trouble", ARG_FLAG, IN_QUERY, "Only VIPs whose state is not `healthy`."),
		  ARG("q", ARG_TEXT, IN_QUERY, "Only VIPs with this text in their address, name or tenant, in any case."),
		  ARG("brief", ARG_FLAG, IN_QUERY, "Return summaries instead of documents."),
		  ARG("arrivals", ARG_FLAG, IN_QUERY,
	          "Ask the muxes, and add `no_packets` to each VIP's health if all of them answer."),
		  ARGS_PAGE),
	  .result = "Page<VipBrief|VipListed>",
	  .is_shared = true,
	  .run = vip_list_run },
	{ .name = "vip.show",
	  .method = "GET",
	  .path = "/v1/vips/{vip}",
	  .summary = "Get a VIP's document",
	  .text = "PUT accepts the document, and If-Match its ETag. The ETag is the version at which the document last "
	          "changed.",
	  .arguments = ARGUMENTS(ARG_VIP),
	  .result = "VipDocument",
	  .has_etag = true,
	  .etag_covers_result = true,
	  .is_shared = true,
	  .run = show_vip },
	{ .name = "vip.status",
	  .method = "GET",
	  .path = "/v1/vips/{vip}/status",
	  .summary = "Show a VIP's health and traffic",
	  .text =
	      "Counts and sums cover all backends. If the lists cannot hold all, they prefer backends in trouble, and then "
	      "drained ones.",
	  .arguments = ARGUMENTS(
		  ARG_VIP,
		  ARG("max_dips", ARG_NUMBER, IN_QUERY,
	          "The largest number of backends in all lists together. The default is 512.", .most = LIMIT_DIPS_PER_VIP),
		  ARG("q", ARG_TEXT, IN_QUERY, "List only backends with this text in their address, VM or host, in any case."),
		  ARG("traffic", ARG_FLAG, IN_QUERY, "Ask muxes and hosts for their counters. The default is true."),
		  ARG("document", ARG_FLAG, IN_QUERY, "Add the document with its marks and generations, which can be large."),
		  ARG("version", ARG_NUMBER, IN_QUERY, "Describe this stored version, without health and traffic.",
	          .least = 1)),
	  .result = "VipStatus",
	  .is_shared = true,
	  .run = vip_report_run },
	{ .name = "vip.address",
	  .method = "GET",
	  .path = "/v1/vips/{vip}/address",
	  .summary = "Find the address of a VIP's name",
	  .text = "The name of a deleted VIP works while its pool remembers it. An address is returned without a look-up.",
	  .arguments = ARGUMENTS(ARG_VIP),
	  .result = "{vip: address}",
	  .run = resolve_vip_name },
	{ .name = "vip.move",
	  .method = "POST",
	  .path = "/v1/vips/{vip}/serve/move",
	  .summary = "Make another server active for a VIP",
	  .text = "For a VIP with `serve: holder`, together with those of its name or `sync_group`. It returns when the "
	          "VIP has moved, and stores nothing.",
	  .arguments =
	      ARGUMENTS(ARG_VIP, ARG("to", ARG_MUX_NAME, IN_BODY, "The server. The default is a standby that can serve.",
	                             .most = NAME_BYTES - 1)),
	  .result = "{result: 'moved'|'unchanged', vip: address, from: string, to: string}",
	  .run = vip_move_run },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "VipState", "'healthy'|'reduced'|'failing'|'away'|'down'|'unknown'",
	  "reduced: backends are down. failing: clients fail. away: black-holed or diverted. down: an endpoint has no "
	  "backend "
	  "left. unknown: there is no leader, and a node has not reported." },
	{ "VipCondition",
	  "{state: 'healthy'|'reduced'|'failing'|'unreachable'|'away'|'down'|'unknown', "
	  "cause?: string (the `what` of a finding, if it is failing or unreachable), text?: string, repair?: string}",
	  "Whether the VIP works for its clients. unreachable: its packets reach no mux, or no backend. VipState has the "
	  "other "
	  "words, and calls an unreachable VIP failing." },
	{ "VipHealth",
	  "{text: string|null, dips: integer, dips_fit: integer, endpoints_down: integer, away?: 'withdrawn'|'diverted', "
	  "verdict: VipCondition, failing?: string, withdrawn?: boolean, no_packets?: boolean, "
	  "dips_standby?: integer (declared standbys, which are no fault), ...VipBackups, "
	  "observed?: string (what the nodes say, while there is no leader)}",
	  "How many backends get new connections. A backend counts once for each endpoint." },
	{ "VipBackups", "{backups_serving?: integer (they count as fit), backups_idle?: integer (they are no fault)}",
	  "The eligible backups." },
	{ "VipListed", "{...VipDocument, status: {health: VipHealth}}",
	  "A document with its health. PUT ignores `status`." },
	{ "VipBrief",
	  "{vip: address, tenant: string, name: string|null, ports: string (such as tcp/80,udp/53), n_dips: integer, "
	  "n_snat_dips: integer, state: VipState, health: VipHealth}",
	  "A summary of a VIP." },
	{ "VipStatus",
	  "{vip: address, tenant: string, name: string|null, pool: string|null, owner: string|null, labels: {*: string}, "
	  "network?: string (the document's `in`), version: integer|null (the document's ETag), "
	  "state?: VipState, health?: VipHealth, away: [VipAway], endpoints: [VipEndpoint], vm?: VipVm, snat?: {n_dips: "
	  "integer, prealloc_ports: integer, dips: [VipMember]}, "
	  "segment?: {held_by: [string], text: string}, traffic?: VipTraffic, totals?: {inbound: VipInbound, snat: "
	  "VipVolume, failed: integer}, "
	  "servers?: [VipServer] (with `serve: holder`), servers_limit?: string (why no single server stays active), "
	  "sampled_ms?: integer (when the hosts were asked, since 1970), advice?: [string] (if no packet has come yet), "
	  "route?: {what: 'undelivered'|'covered', text: string} (if the routers do not deliver it, or an aggregate hides "
	  "its withdrawal), "
	  "routed_by?: [string] (the muxes that announce it by BGP, if its pool asks for that), "
	  "announce_gap?: {announced: boolean, text: string} (why all or some clients cannot reach it), "
	  "document?: any (as `anantactl vip show` prints it)}",
	  "The state of a VIP." },
	{ "VipServer",
	  "{name: string, role: 'active'|'standby', preferred: boolean, blocker: string|null (why it cannot serve), "
	  "declared?: boolean (its only blocker is that it is a declared standby, which is no fault)}",
	  "A connected server's role for a VIP with `serve: holder`." },
	{ "VipAway",
	  "{what: 'withdrawn'|'diverted', since: time|null, until: time|null, cause: string, only_at?: string (a mux)}",
	  "A black hole or a diversion." },
	{ "VipVm", "{dip: address, host: string|null, name: string|null, trouble: string|null}",
	  "The VM that has the whole VIP." },
	{ "VipEndpoint",
	  "{name: string, protocol: string, port: integer, ports: string, n_dips: integer, balance?: 'load', "
	  "max_connections?: integer, max_client_connections?: integer, "
	  "min_backends?: integer, probe?: VipProbe, verdict?: VipVerdict, generations?: VipGenerations, dips: "
	  "[VipEndpointDip]}",
	  "The state of an endpoint." },
	{ "VipProbe", "{text: string, interval_ms: integer, timeout_ms: integer, up: integer, down: integer}",
	  "The probe of an endpoint or a backend." },
	{ "VipVerdict",
	  "{standby?: integer (those of the unhealthy that are declared standbys), ...VipBackups, "
	  "fit: integer, drained: integer, unhealthy: integer, host_gone: integer, detached: integer, port_closed: "
	  "integer, new_connections: 'sent to all'|'refused'|'as before'|'unanswered'|null (null unless all DIPs are "
	  "down)}",
	  "An endpoint's backends by their state." },
	{ "VipGenerations",
	  "{count: integer, by_client: integer, since: time|null, dips: integer, earlier: integer, merged: integer, "
	  "moved: integer, oldest_goes: time|null}",
	  "The sets of backends that an endpoint remembers for its open connections." },
	{ "VipMember", "{dip: address, host: string|null, vm: string|null}", "A DIP, and where it is attached." },
	{ "VipEndpointDip",
	  "{...VipMember, port: integer|null (null in a range of ports), weight: integer, start_percent: integer (below "
	  "100 during a slow start), drained_since: time|null, "
	  "drain?: {of: 'all'|'vip' (only an undrain without `vip` ends a drain of all its VIPs), "
	  "by_operator: boolean (no tenant may end it)}, "
	  "standby?: boolean (it answers its probe as a standby, which is no fault), backup?: boolean, "
	  "priority?: integer (of a backup), serving?: boolean (it gets new connections; only in an endpoint with "
	  "backups), "
	  "probe?: VipProbe (its own), "
	  "health: 'healthy'|'unhealthy'|'host-gone'|'port-closed'|'detached'|'unknown'|null (null without a probe), "
	  "health_text: string}",
	  "A backend of an endpoint." },
	{ "VipPackets", "{packets_in: integer, packets_out: integer, bytes_in: integer, bytes_out: integer}",
	  "Counters of agents. They restart with the agent." },
	{ "VipVolume", "{begun: integer, open: integer, ...VipPackets}", "Connections, packets and bytes." },
	{ "VipInbound",
	  "{...VipVolume, completed: integer, refused: integer, unanswered: integer, incomplete: integer, denied: integer, "
	  "limited: integer, handshake_p50_us: integer|null, handshake_p99_us: integer|null}",
	  "Inbound traffic, with the outcomes of its connections." },
	{ "VipPassing",
	  "{passed?: integer (to other backends), taken?: integer (from others; they count as begun), "
	  "passed_percent?: number (of the new connections that the muxes sent here)}",
	  "Connections that changed their backend, if the endpoint balances by load." },
	{ "VipDipCounts",
	  "{dip: address, ...VipInbound, ...VipPassing, load?: number (open connections for each unit of its weight)}",
	  "The traffic of a backend in an endpoint." },
	{ "VipEndpointCounts",
	  "{name: string, protocol: string, port: integer, ...VipInbound, ...VipPassing, dips: [VipDipCounts]}",
	  "The traffic of an endpoint." },
	{ "VipFinding", "{what: string, object: string, text: string, since: time|null}", "Why clients fail." },
	{ "KernelShare",
	  "{packets: integer, carried: integer, punts: [{reason: string, packets: integer, text: string}], nodes: integer, "
	  "nodes_omitted: integer (Those that have no shared uplink, or do not answer)}",
	  "The packets that the kernel has carried on shared uplinks, and why it left the others to the programs." },
	{ "VipPath", "{name: string (`mac`, `tunnel` or `mixed`), reason: string}",
	  "Whether the muxes of shared uplinks reach the VIP's servers by MAC forwarding or in tunnels." },
	{ "VipTraffic",
	  "{failing: [VipFinding], notes: [VipFinding], endpoints: [VipEndpointCounts], snat: [{dip: address, "
	  "...VipVolume, refused: integer}], vm: [{dip: address, ...VipPackets}], "
	  "hosts_missing: integer, muxes: {over_limits: integer, denied: integer}, no_packets: boolean, "
	  "kernel?: {muxes?: KernelShare, hosts?: KernelShare, path?: VipPath}}",
	  "The counters of a VIP." },
	{ 0 },
};

const struct api_area vips_area = {
	.title = "VIPs", .text = "The documents, health and traffic of VIPs.", .operations = operations, .shapes = shapes
};
