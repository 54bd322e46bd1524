// Why the filters of a shared uplink have left a packet to the program. Such a hand-over is called a punt.
#pragma once

// The reasons that a filter writes into a packet's ticket (layout.h). During an upgrade, a worker gets the tickets of
// another version's filters, so a new reason goes to the end.
// clang-format off
#define PUNT_REASONS_OF_FILTERS(X) \
	X(RESTART, "restart", "the filters belong to an earlier process, or have not heard from the program for a minute") \
	X(NO_ENTRY, "no_entry", "the flow cache has no entry for this port") \
	X(FRAGMENT, "fragment", "the packet is a fragment") \
	X(HEADER, "header", "a header is malformed, or has unusual options") \
	X(TOO_BIG, "too_big", "the packet exceeds the MTU") \
	X(LARGE_FRAME, "large_frame", "the kernel cannot segment this large frame correctly") \
	X(CLIENT, "client", "the program must see this client, for example for a capture, or because it runs on this machine") \
	X(ORDER, "order", "an earlier packet of the flow is still with the program") \
	X(NEW_FLOW, "new_flow", "the program must decide whether a flow may begin, for example under a limit of SYNs") \
	X(PIN, "pin", "the mux must look for the flow's pin, or move it") \
	X(OTHER_FAMILY, "other_family", "the tunnel and the packet have different address families") \
	X(NOT_FROM_MUX, "not_from_mux", "the tunnel does not come from a mux") \
	X(DETOUR, "detour", "the packet has taken a detour, which the agent reports to the muxes") \
	X(CONGESTION, "congestion", "the tunnel has a congestion mark, which the agent passes on") \
	X(FIREWALL, "firewall", "the security groups do not list this client") \
	X(OTHER_OWNER, "other_owner", "another backend may have this flow") \
	X(FLOW_STATE, "flow_state", "the packet changes its flow's state, or is the flow's first since the configuration changed") \
	X(BACKLOG, "backlog", "the agent has not yet read the filters' reports of earlier packets") \
	X(KERNEL_ERROR, "kernel_error", "the kernel could not add or remove the tunnel's header")

enum punt_reason {
	PUNT_NONE, // the filters carry the packet
#define X(id, name, text) PUNT_##id,
	PUNT_REASONS_OF_FILTERS(X)
#undef X
	PUNT_OF_FILTERS_END
};
// clang-format on
