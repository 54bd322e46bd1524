// The rule that chooses a node's gateways for one address family (docs/adr/029-gateways.md).
//
// The gateways with the mildest faults are used, so a node sends even if all have faults. A gateway that has never had
// a default route or BFD does not lack them.
// Pure.
#pragma once

#include <stdint.h>

// A default route, or a BFD session that is up.
enum gateway_proof {
	GATEWAY_PROOF_NEVER,
	GATEWAY_PROOF_PRESENT,
	GATEWAY_PROOF_LOST,
};

struct gateway_facts {
	bool has_mac;
	bool is_silent;
	bool is_one_way; // it answers no request, whatever else it sends
	bool is_returning; // it was silent a moment ago, so it may have no routes yet
	bool is_route_long_lost;
	bool is_drained; // its last default route was marked with GRACEFUL_SHUTDOWN (RFC 8326)
	enum gateway_proof route;
	enum gateway_proof bfd;
};

// A gateway's worst fault. Those from GATEWAY_ONE_WAY on are alive.
enum gateway_state {
	GATEWAY_UNKNOWN,
	GATEWAY_SILENT,
	GATEWAY_ONE_WAY,
	GATEWAY_NO_ROUTE,
	GATEWAY_BFD_DOWN,
	GATEWAY_RETURNING,
	GATEWAY_DRAINED,
	GATEWAY_GOOD,
};

// Returns a bit for each gateway to use, out of at most 32. Returns 0 if none has a MAC address.
uint32_t gateway_rule_choose(const struct gateway_facts *gateways, uint32_t n);

enum gateway_state gateway_rule_state(const struct gateway_facts *g, bool is_used);
