// The reasons why the filters of a shared uplink punt a packet, that is, hand it over to the program.
#pragma once

// The reasons that a filter writes next to a packet's punt sequence number (layout.h). During an upgrade, a worker gets
// packets from another version's filters, so a new reason goes to the end.
// clang-format off
#define PUNT_REASONS_OF_FILTERS(X) \
	X(RESTART, "restart", "the program is starting, or the filters belong to another version") \
	X(NO_ENTRY, "warming_up", "the port or the flow has had too few packets for an entry in the flow cache") \
	X(FRAGMENT, "fragment", "the packet is a fragment") \
	X(HEADER, "header", "a header is malformed, or has unusual options") \
	X(TOO_BIG, "too_big", "the packet exceeds the MTU") \
	X(LARGE_FRAME, "large_frame", "the kernel cannot segment this large frame correctly") \
	X(CLIENT, "client", "the program must see this client, for example because it runs on this machine") \
	X(ORDER, "order", "an earlier packet of the flow is still with the program") \
	X(NEW_FLOW, "new_flow", "the program must decide whether a flow may begin") \
	X(PIN, "pin", "the mux must look for the flow's pin, or move it") \
	X(OTHER_FAMILY, "other_family", "the tunnel and the packet have different address families") \
	X(NOT_FROM_MUX, "not_from_mux", "the tunnel does not come from a mux") \
	X(DETOUR, "detour", "the packet has taken a detour, which the agent reports to the muxes") \
	X(CONGESTION, "congestion", "the tunnel has a congestion mark, which the agent passes on") \
	X(FIREWALL, "firewall", "the security groups do not list this client") \
	X(OTHER_OWNER, "other_owner", "another backend may have this flow") \
	X(FLOW_STATE, "flow_state", "the packet changes its flow's state, or the agent must check the flow after a change") \
	X(BACKLOG, "backlog", "the agent has not yet read what the filters have noted of earlier flows") \
	X(KERNEL_ERROR, "kernel_error", "the kernel could not add or remove the tunnel's header") \
	X(NO_GATEWAY, "no_gateway", "the mux has a dedicated uplink, and no usable gateway")

// The reasons that a worker finds: why it has made no entry, and why a frame has no punt sequence number. Nodes report
// their counts by number, so a new reason goes to the end here, too.
#define PUNT_REASONS_OF_WORKERS(X) \
	X(CACHE_OFF, "cache_off", "`uplink.cache_entries` is 0, or the kernel has refused the flow cache") \
	X(MAX_PPS, "max_pps", "unused, since the filters apply `max_pps` themselves") \
	X(CACHE_FULL, "cache_full", "the flow cache has no room; raise `uplink.cache_entries`") \
	X(RATE_LIMIT, "rate_limit", "the DIP has an egress limit") \
	X(CAPTURE, "capture", "a running capture may need the packet") \
	X(NO_ENDPOINT, "no_endpoint", "the node has no endpoint and no lease for this port") \
	X(NO_BACKEND, "no_backend", "the endpoint has no usable backend") \
	X(SPECIAL_FLOW, "special_flow", "the flow needs more than translation, or is not established") \
	X(PROTOCOL, "protocol", "the packet is neither TCP nor UDP, for example a ping") \
	X(VM, "vm", "the VM is moving, is a member of a private network, or has a port that the filters cannot reach") \
	X(NEIGHBOR, "neighbor", "the frame is ARP or Neighbor Discovery") \
	X(CONTROL, "control", "the packet is one of Ananta's own probes, health checks or messages")

#define PUNT_REASONS(X) PUNT_REASONS_OF_FILTERS(X) PUNT_REASONS_OF_WORKERS(X)

enum punt_reason {
	PUNT_NONE, // the filters carry the packet
#define X(id, name, text) PUNT_##id,
	PUNT_REASONS_OF_FILTERS(X)
	PUNT_OF_FILTERS_END,
	PUNT_OF_FILTERS_MAX = 31,
	PUNT_REASONS_OF_WORKERS(X)
#undef X
	PUNT_END
};
// clang-format on
