#include "manager/clients/api/nodes/nodes.h"

static const struct shape shapes[] = {
	{ "NodeTrouble", "{what: string, object: string, cause: string, since: time|null}",
	  "Something that a mux or host knows to be wrong with itself." },
	{ "NodeGateway",
	  "{address: address|null (Null if an unnumbered link finds it), "
	  "family: 'ipv4'|'ipv6' (Of the packets that it gets), link: string (Empty without routed "
	  "links), "
	  "used: boolean, state: string, cause: string}",
	  "A gateway of a mux or host with a dedicated uplink." },
	{ "NodeUplink",
	  "{name: string, driver: string, mode: string, link: 'up'|'down', speed_mbps: integer|null, mtu: integer, "
	  "ipv4: string (The result of its proof), ipv6: string, rx_missed: integer, rx_dropped: integer, "
	  "rx_errors: integer, tx_errors: integer}",
	  "An uplink of a mux or host, with the counters of its NIC." },
	{ "Node",
	  "{name: string, address?: address, address6?: address|null, shared?: boolean (It shares the machine's uplink), "
	  "state: string, version: integer (Of the configuration in use), drained_since: time|null, "
	  "troubles: [NodeTrouble], uplinks?: [NodeUplink], gateways?: [NodeGateway], "
	  "program_version: string, counters?: {*: integer}, "
	  "packets: integer|null (Received since its start; null if it does not answer), drops: integer|null, "
	  "kernel?: KernelShare, "
	  "sampled_ms: integer|null (The node's clock when it read its counters, in milliseconds since 1970)}",
	  "What muxes and hosts have in common." },
	{ "MuxSession",
	  "{router: address, state: string, up: boolean, since: time|null, bfd: 'none'|'down'|'up', last_error: string, "
	  "name?: string (In the node's bgp.peers), "
	  "interface?: string (Of a link-local router), notification?: string (With which the router has ended it)}",
	  "A BGP session." },
	{ "MuxPath", "{host: string, ipv4: string, ipv6: string}", "A host that a mux does not reach with every packet." },
	{ "MuxSegment", "{vips: integer, vips_held: integer, held: [address], unheard: [address]}",
	  "The VIPs for which a mux answers ARP or ND, and the muxes that it does not hear." },
	{ "MuxSpreading", "{state: string, host: string|null (The first one that prevents it), text: string}",
	  "Whether a mux spreads its tunnels over several outer sources, or why not." },
	{ "Mux",
	  "{...Node, encap_sources: [string], lag: integer|null (Versions behind the site), "
	  "hosts_not_reached: [MuxPath], bgp: [MuxSession], segment?: MuxSegment, spreading?: MuxSpreading}",
	  "A mux." },
	{ "HostGone", "{since: time|null, cause: string}", "Since when and why a host counts as gone." },
	{ "HostOutside",
	  "{addresses: [address], ports_per_dip: integer, blocks: integer, dips_with_block: integer, "
	  "dips_without_block: integer}",
	  "The addresses that a host's VMs share for outbound connections." },
	{ "HostGrant", "{prefixes: [string], tenants: [string], max_dips: integer|null}",
	  "What a host may attach by itself." },
	{ "HostWorker",
	  "{worker: integer, interfaces: [string] (Of its VMs), busy_percent: integer (In the last second), "
	  "flows: integer, flow_capacity: integer, rx_packets: integer (From the uplink), "
	  "vm_packets: integer (From and to its VMs), handed_over_packets: integer}",
	  "A thread of an agent, and its load." },
	{ "PrefixUsage", "{prefix: string, used: integer, free: integer}",
	  "How full a prefix is from which a host's plain VMs get their addresses." },
	{ "DrainState", "'draining'|'drained'|'evacuated'|null",
	  "The state of a host's or server's drain. It is `draining` while connections are left." },
	{ "Host",
	  "{...Node, vms: integer, flows: integer|null, reach: string|null, reach_text: string, "
	  "muxes: {reaching: integer, small_packets_only: integer, not_reaching: integer}, gone: HostGone|null, "
	  "outside?: HostOutside|null, drain: DrainState, grant?: HostGrant (Not in lists), "
	  "added_prefixes?: [string] (For its VMs, beside those of its configuration. Not in lists), "
	  "prefix_usage?: [PrefixUsage] (Of the first 8 prefixes. Not in lists), "
	  "workers?: [HostWorker] (With the counters, if it has several), bgp?: [MuxSession]}",
	  "A host with its agent." },
	{ "NodeChange", "{...Change, warnings?: [string]}", "The result of changing a mux or host." },
	{ "MuxChange", "{mux: string, ...NodeChange}", "The result of changing a mux." },
	{ "HostChange", "{host: string, ...NodeChange}", "The result of changing a host." },
	{ "MuxDrainChange",
	  "{...MuxChange, muxes_left?: [string] (Of a dry run: the other muxes that announce), ...DrainPlan}",
	  "The result of draining a mux." },
	{ "HostLeft",
	  "{draining: [address] (DIPs that are drained of all their VIPs), "
	  "serving: [address] (DIPs that still get new connections), vms: [string] (VMs on the host), "
	  "forwards_for: [string] (VMs that have left, but whose packets still come this way)}",
	  "What still depends on a host." },
	{ "HostDrainChange", "{...HostChange, ...HostLeft, ...DrainPlan}", "The result of draining a host." },
	{ "MuxDrain",
	  "{mux: string, drained: boolean, since: time|null, state: string, "
	  "packets: integer|null (For VIPs, since its start), sampled_ms: integer|null, "
	  "end: 'drained'|null (Set once it has withdrawn its routes)}",
	  "The progress of a mux's drain." },
	{ "HostDrain",
	  "{host: string, drained: boolean, drain: DrainState, since: time|null, ...HostLeft, "
	  "dips: [DipDrain], left: integer|null (Connections; null if the host does not say), end: DrainEnd}",
	  "The progress of a host's drain." },
	{ "Server",
	  "{name: string, address: address, roles: [string], state: 'up'|'degraded'|'down', "
	  "silent: [string] (The roles that do not answer), manager: 'leader'|'voter'|'standby'|'joining'|'leaving'|null, "
	  "drained: 'all'|'host'|'mux'|null (The roles that have a drain), drain: DrainState, "
	  "holds: [{vip: address, name: string|null}] (Up to 256 of the VIPs for which it answers ARP or ND), "
	  "n_held: integer, cut_off?: boolean (It alone answers, and has lost its network, so the others may be up)}",
	  "A mux and a host of one name, or one of the two, with the manager at its address." },
	{ "ServerChange", "{server: string, ...NodeChange, risks?: [string] (Of a drain: the warnings that need `force`)}",
	  "The result of changing a server." },
	{ "ServerDrain",
	  "{server: string, drained: boolean, waits_for: ['manager'|'host'|'mux'] (Empty once it is ready for a reboot), "
	  "host?: HostDrain, mux?: MuxDrain}",
	  "The progress of a server's drain." },
	{ 0 },
};

#define ARG_MUX ARG("name", ARG_MUX_NAME, IN_PATH, "The mux's name or address.")
#define ARG_HOST ARG("name", ARG_HOST_NAME, IN_PATH, "The host's name or address.")
#define ARG_SERVER ARG("name", ARG_HOST_NAME, IN_PATH, "The server's name or address.")
#define ARG_COUNTERS                                                                                               \
	ARG("counters", ARG_WORD, IN_QUERY,                                                                            \
	    "Which counters to include. `own` leaves out those of single VIPs. The default is `none` in a list, else " \
	    "`own`.",                                                                                                  \
	    .shape = "'none'|'own'|'all'")
#define ARGS_LIST                                                                                                 \
	ARG("prefix", ARG_TEXT, IN_QUERY, "Only names that begin with this.", .most = NAME_BYTES - 1),                \
		ARG("q", ARG_TEXT, IN_QUERY, "Only names that contain this, in any case.", .most = NAME_BYTES - 1),       \
		ARG("state", ARG_TEXT, IN_QUERY,                                                                          \
	        "Only those with this `state` or `drain`. `troubled` selects those that do not answer, are gone, or " \
	        "report a trouble.",                                                                                  \
	        .most = NAME_BYTES - 1),                                                                              \
		ARG_COUNTERS, ARGS_PAGE
#define ARG_ADDRESSES(...)                                                                                             \
	ARG("addresses", ARG_JSON, IN_BODY, "One address, or an IPv4 and an IPv6 address. An unknown node becomes known.", \
	    .shape = "[address]", __VA_ARGS__)

static const struct operation operations[] = {
	{ "mux.list", "GET", "/v1/muxes", "List the muxes", .arguments = ARGUMENTS(ARGS_LIST), .result = "Page<Mux>",
	  .is_shared = true, .run = nodes_list_muxes },
	{ "mux.show", "GET", "/v1/muxes/{name}", "Show a mux", "The ETag covers the mux's addresses, not its status.",
	  ARGUMENTS(ARG_MUX, ARG_COUNTERS), "Mux", .has_etag = true, .is_shared = true, .run = nodes_show_mux },
	{ "mux.set", "PATCH", "/v1/muxes/{name}", "Change the addresses that a mux may subscribe with",
	  .arguments = ARGUMENTS(ARG_MUX, ARG_ADDRESSES(.is_required = true), ARGS_EDIT), .result = "MuxChange",
	  .run = nodes_set_mux },
	{ "mux.remove", "DELETE", "/v1/muxes/{name}", "Remove a decommissioned mux, and lock it out",
	  .arguments = ARGUMENTS(ARG_MUX, ARGS_EDIT), .result = "MuxChange", .run = nodes_remove_mux },
	{ "mux.drain", "PUT", "/v1/muxes/{name}/drain", "Drain a mux",
	  "The mux asks the routers to send its traffic elsewhere, and withdraws its routes when no more comes.",
	  ARGUMENTS(ARG_MUX, ARG_DRY_RUN, ARG_WAIT), "MuxDrainChange", .run = nodes_drain_mux },
	{ "mux.progress", "GET", "/v1/muxes/{name}/drain", "Show the progress of a mux's drain",
	  .arguments = ARGUMENTS(ARG_MUX, ARG_SINCE_VERSION), .result = "MuxDrain", .is_shared = true,
	  .run = nodes_show_mux_drain },
	{ "mux.undrain", "DELETE", "/v1/muxes/{name}/drain", "Let a drained mux announce its routes again",
	  .arguments = ARGUMENTS(ARG_MUX, ARG_DRY_RUN, ARG_WAIT), .result = "MuxChange", .run = nodes_undrain_mux },
	{ "host.list", "GET", "/v1/hosts", "List the hosts", "Only the hosts of the page are asked for their status.",
	  ARGUMENTS(ARGS_LIST), "Page<Host>", .is_shared = true, .run = nodes_list_hosts },
	{ "host.show", "GET", "/v1/hosts/{name}", "Show a host",
	  "The ETag covers the host's addresses, grant and drain, not its status.", ARGUMENTS(ARG_HOST, ARG_COUNTERS),
	  "Host", .has_etag = true, .is_shared = true, .run = nodes_show_host },
	{ "host.set", "PATCH", "/v1/hosts/{name}", "Change a host's addresses or rights",
	  "Omitted fields keep their values. An empty list clears a field.",
	  ARGUMENTS(
		  ARG_HOST, ARG_ADDRESSES(),
		  ARG("outside", ARG_JSON, IN_BODY, "Its outside addresses, at most one of each family.", .shape = "[address]"),
		  ARG("outside_ports", ARG_NUMBER, IN_BODY, "The ports of an outside address for each DIP: a power of two."),
		  ARG("prefixes", ARG_JSON, IN_BODY, "The prefixes whose DIPs it may attach.", .shape = "[string]"),
		  ARG("tenants", ARG_JSON, IN_BODY, "The tenants whose VMs it may attach.", .shape = "[string]"),
		  ARG("max_dips", ARG_NUMBER, IN_BODY, "Its quota of DIPs. 0 removes the quota.", .most = UINT32_MAX),
		  ARGS_EDIT),
	  "HostChange", .run = nodes_set_host },
	{ "host.prefixes", "PATCH", "/v1/hosts/{name}/prefixes", "Add or remove a further prefix for a host's VMs",
	  "The host announces such a prefix, and may attach its addresses. Give either `add` or `remove`.",
	  ARGUMENTS(ARG_HOST, ARG("add", ARG_TEXT, IN_BODY, "A prefix that no host has."),
	            ARG("remove", ARG_TEXT, IN_BODY, "One of its `added_prefixes`."), ARGS_EDIT),
	  "HostChange", .run = nodes_edit_prefixes },
	{ "host.remove", "DELETE", "/v1/hosts/{name}", "Remove a decommissioned host, and lock it out",
	  .arguments = ARGUMENTS(ARG_HOST, ARGS_EDIT), .result = "HostChange", .run = nodes_remove_host },
	{ "host.drain", "PUT", "/v1/hosts/{name}/drain", "Drain a host",
	  "Its backends get no new connections, and neither do those that arrive later. The last backend of an endpoint "
	  "keeps "
	  "serving.",
	  ARGUMENTS(ARG_HOST, ARG("evacuate", ARG_FLAG, IN_QUERY, "Drain only its present VMs, until they have moved."),
	            ARGS_EDIT),
	  "HostDrainChange", .run = nodes_drain_host },
	{ "host.progress", "GET", "/v1/hosts/{name}/drain", "Show the progress of a host's drain",
	  .arguments = ARGUMENTS(ARG_HOST, ARG_SINCE_VERSION), .result = "HostDrain", .is_shared = true,
	  .run = nodes_show_host_drain },
	{ "host.undrain", "DELETE", "/v1/hosts/{name}/drain", "End a host's drain or evacuation",
	  "Backends that were drained by hand stay drained.", ARGUMENTS(ARG_HOST, ARGS_EDIT), "HostChange",
	  .run = nodes_undrain_host },
	{ "server.list", "GET", "/v1/servers", "List the servers",
	  "Each page asks all muxes and hosts, so use their own lists on a large site.", ARGUMENTS(ARGS_PAGE),
	  "Page<Server>", .is_shared = true, .run = nodes_list_servers },
	{ "server.drain", "PUT", "/v1/servers/{name}/drain", "Drain a server before a reboot",
	  "This drains its host and its mux, and lets another manager lead. If no other server can serve one of its "
	  "VIPs, the answer is 409.",
	  ARGUMENTS(ARG_SERVER, ARG("force", ARG_FLAG, IN_QUERY, "Drain it even if a VIP depends on it."), ARG_DRY_RUN,
	            ARG_WAIT),
	  "ServerChange", .run = nodes_drain_server },
	{ "server.progress", "GET", "/v1/servers/{name}/drain", "Show the progress of a server's drain",
	  .arguments = ARGUMENTS(ARG_SERVER, ARG_SINCE_VERSION), .result = "ServerDrain", .is_shared = true,
	  .run = nodes_show_server_drain },
	{ "server.undrain", "DELETE", "/v1/servers/{name}/drain", "End the drains of a server's host and mux",
	  .arguments = ARGUMENTS(ARG_SERVER, ARG_DRY_RUN, ARG_WAIT), .result = "ServerChange",
	  .run = nodes_undrain_server },
	{ 0 },
};

const struct api_area nodes_area = { "Muxes and hosts", "Their status, addresses, rights and drains.", operations,
	                                 shapes };
