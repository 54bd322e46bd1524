// The state of a mux or an agent. Statuses carry its word, which programs decode before they decide anything. Pure.
#pragma once

enum node_state {
	NODE_NO_CONFIG,
	NODE_READY, // an agent
	// A mux (mux/core/routes/announcement.h):
	NODE_ANNOUNCING,
	NODE_DRAINING,
	NODE_DRAINED,
	NODE_FENCED,
	NODE_WITHDRAWN,
	NODE_NO_GATEWAY,
	NODE_ISOLATED,
	// The leader says these of a node that gives no status:
	NODE_UNREACHABLE,
	NODE_DOWN, // a mux that is not connected
	NODE_UNKNOWN, // the word of a newer program
};

const char *node_state_name(enum node_state state);
enum node_state node_state_parse(const char *word);

// Returns true if a mux in this state has routes for its VIPs, and answers for them on the segment.
static inline bool node_state_has_routes(enum node_state state)
{
	return state == NODE_ANNOUNCING || state == NODE_DRAINING || state == NODE_ISOLATED;
}

static inline bool node_state_is_unreachable(enum node_state state)
{
	return state == NODE_UNREACHABLE || state == NODE_DOWN;
}
