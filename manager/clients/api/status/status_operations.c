#include "common/base/scope.h"
#include "manager/clients/api/status/gather.h"
#include "manager/clients/api/status/overview.h"
#include "manager/clients/api/status/status_json.h"
#include "manager/clients/api/status/top.h"

static int show_status(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(gathering_fini) struct gathering g = {};
	TRY(gathering_init(&g, call, GATHER_ALL));
	*ret_result = status_json_make(&g.facts, &g.findings, call->printer);
	return 0;
}

static const struct shape shapes[] = {
	{ "Finding",
	  "{severity: 'fail'|'warn', what: string (its kind), object: string, text: string, since: time|null, "
	  "command: string (the arguments of anantactl that tell more), repair: string, link: FindingLink|null, "
	  "caused_by?: string (the object of the finding that explains this one), "
	  "vip?: address (if it is about one), name?: string (of that VIP), tenant?: string}",
	  "Something that is wrong." },
	{ "FindingLink", "{kind: 'vip'|'mux'|'host'|'pool', name: string}", "The object that a finding is about." },
	{ "ClusterNote", "{what: string, text: string}",
	  "A condition that is not a fault, such as a gap in the firewall." },
	{ "Copy", "{manager: integer, version: integer}",
	  "There is no leader. The configuration is from this manager's copy, and the health from the live nodes." },
	{ "ManagerCounts",
	  "{members: integer, answering: integer, leader: integer|null, "
	  "backups?: {age_s: integer (of the newest), managers: integer (that have one)}}",
	  "The managers." },
	{ "MuxCounts", "{known: integer, states: {*: integer}, bgp_sessions: integer, bgp_sessions_up: integer}",
	  "The muxes by state. The BGP sessions of a mux that does not answer count as not up." },
	{ "HostCounts", "{known: integer, states: {*: integer}}",
	  "The hosts by state. A host that is drained, evacuated or gone does not count as ready." },
	{ "VipCounts",
	  "{configured: integer, healthy: integer, reduced: integer (some DIPs are down), down: integer (an endpoint has "
	  "no working DIP), failing: integer (connections of clients fail), "
	  "unreachable: integer (those of `failing` that no client can reach), away: integer (withdrawn or diverted), "
	  "unknown?: integer (only without a leader), "
	  "announced: boolean (false if no mux announces VIPs)}",
	  "The VIPs by health. Each VIP counts once." },
	{ "Status",
	  "{well: boolean, findings: [Finding] (the worst first), managers: ManagerCounts, muxes: MuxCounts|null, "
	  "hosts: {...HostCounts, dips: integer, dips_stopped: integer, maintenance: {*: string}, "
	  "vms_displaced: integer (outside their hosts' prefixes, so that each has its own route; 0 for tenants), "
	  "needs_prefixes: boolean (the site is large and lacks the setting hosts.prefixes), "
	  "needs_snat_never: boolean (many hosts are told of each new DIP, because snat.never lacks its network)}|null, "
	  "vips: {...VipCounts, away_vips: [{vip: address, what: 'withdrawn'|'diverted'}], "
	  "roles: [{vip: address, servers: [VipServer]}], "
	  "clients_denied: [{what: string, object: string, text: string, since: time|null}], without_packets: [address], "
	  "more_without_packets: boolean (that list may be cut), advice: [string] (about that list)}|null, "
	  "first_certificate: {of: string, days: integer, "
	  "renews?: boolean (the managers renew all certificates, and none is overdue)}|null, programs: {*: integer} (by "
	  "version), "
	  "rollback: {possible: boolean, oldest_release: string|null (that knows the schema), schema: integer}|null, "
	  "foreign_dips: [{vip: address, tenant: string, dip: address, owner: string}], notes: [ClusterNote], "
	  "copy?: Copy}",
	  "The state of the site. Without a leader or a copy, `muxes`, `hosts` and `vips` are null." },
	{ "MapTraffic",
	  "{at_ms: integer (when they were read; only differences have a meaning), packets_in: integer, bytes_in: integer, "
	  "packets_out: integer, bytes_out: integer}",
	  "Counters that restart with their program. A mux counts the frames that it receives and the packets that it "
	  "forwards. A host counts the packets to and from VIPs." },
	{ "MapHealth", "'ok'|'warn'|'fail'|'idle'", "`idle` means out of service without a finding, as after a drain." },
	{ "MapRouter", "{address: address, health: MapHealth, sessions: integer, sessions_up: integer}",
	  "A BGP neighbour of the muxes." },
	{ "MapMux",
	  "{name: string, state: string, health: MapHealth, traffic: MapTraffic|null, "
	  "routers: [{address: address, up: boolean}], segment_vips: integer (that it answers ARP or ND for), "
	  "bad_paths: [{host: string, state: 'silent'|'host-only'|'small-only'|'lossy'}] (to the hosts of the map)}",
	  "A mux and its links. A tenant sees neither its traffic nor its links." },
	{ "MapHost", "{name: string, state: string, health: MapHealth, traffic: MapTraffic|null}",
	  "A host. A tenant gets the traffic of its own VIPs, for up to 128 pairs of endpoint and backend." },
	{ "MapHostGroup", "{state: string, health: MapHealth, count: integer}", "Hosts that the map does not name." },
	{ "BusyVip",
	  "{vip: address, name: string|null, tenant: string, pps: integer, bps: integer, dropped_pps: integer (by limits, "
	  "access lists and fair shares)}",
	  "What arrived for a VIP in the last second. Each mux reports only its 32 busiest VIPs." },
	{ "VipLoad",
	  "{vip: address, pps: integer, bps: integer, pps_10s: integer, bps_10s: integer, over_share_pps: integer, "
	  "over_limit_pps: integer, denied_pps: integer, share_pps: integer|null (its fair share during overload), "
	  "sources: [{address: address, pps: integer}]}",
	  "What arrives for a VIP, what is dropped, and the heaviest sources." },
	{ "Overview",
	  "{time: time, verdict: 'ok'|'warn'|'fail', findings: [Finding] (the worst 50, and at most 10 of a kind), "
	  "more_findings: integer (at least so many are left out), notes: [ClusterNote], "
	  "managers: ManagerCounts|null (null for tenants and placers), muxes: MuxCounts|null, hosts: HostCounts|null, "
	  "vips: VipCounts|null, dips: integer|null (attached; null for tenants and placers), "
	  "map: {routers: [MapRouter] (at most 16, the worst first), muxes: [MapMux], "
	  "hosts: [MapHost] (all of up to 24 hosts, or else the worst 12 that have findings), host_groups: "
	  "[MapHostGroup]}, "
	  "busiest: [BusyVip] (at most 10)}",
	  "A summary of bounded size. Without a leader or a copy, `muxes`, `hosts` and `vips` are null "
	  "and the map is empty." },
	{ 0 },
};

static const struct operation operations[] = {
	{ "status.show", "GET", "/v1/status", "Show everything that is wrong",
	  "The answer has all findings, so it grows with the number of faults. To poll, use the overview.",
	  .result = "Status", .is_shared = true, .run = show_status },
	{ "overview.show", "GET", "/v1/overview", "Show an overview",
	  "The verdict, the worst findings, counts, and a map with traffic. A tenant gets what concerns its own VIPs.",
	  .result = "Overview", .is_shared = true, .run = overview_show },
	{ "top.show", "GET", "/v1/top", "Show the busiest VIPs", "Each mux reports its 32 busiest VIPs.",
	  ARGUMENTS(ARG("mux", ARG_MUX_NAME, IN_QUERY, "Ask only this mux.")),
	  .result = "{vips: [VipLoad], muxes: [{name: string, state: string, vips: [VipLoad]}]}", .is_shared = true,
	  .run = top_show },
	{ 0 },
};

const struct api_area status_area = {
	.title = "Status",
	.text = "Whether the site works. The status and the overview also answer while the managers have no leader.",
	.operations = operations,
	.shapes = shapes,
};
