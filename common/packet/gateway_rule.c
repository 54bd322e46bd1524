#include "common/packet/gateway_rule.h"

// Each weighs more than all milder ones together.
enum {
	FAULT_DRAINED = 1, // the mildest, because such a router still delivers
	FAULT_RETURNING = 2,
	FAULT_BFD_DOWN = 4,
	FAULT_NO_ROUTE = 8,
	FAULT_LONG_NO_ROUTE = 16, // so that a leaf which is cut off stays unused while the node's own BIRD restarts
	FAULT_ONE_WAY = 32,
	FAULT_SILENT = 64,
};

static uint32_t weigh_faults(const struct gateway_facts *g)
{
	uint32_t faults = 0;
	if (g->is_silent)
		faults |= FAULT_SILENT;
	if (g->is_one_way)
		faults |= FAULT_ONE_WAY;
	if (g->route == GATEWAY_PROOF_LOST)
		faults |= g->is_route_long_lost ? FAULT_LONG_NO_ROUTE : FAULT_NO_ROUTE;
	if (g->bfd == GATEWAY_PROOF_LOST)
		faults |= FAULT_BFD_DOWN;
	if (g->is_returning && g->route != GATEWAY_PROOF_PRESENT && g->bfd != GATEWAY_PROOF_PRESENT)
		faults |= FAULT_RETURNING;
	if (g->is_drained)
		faults |= FAULT_DRAINED;
	return faults;
}

uint32_t gateway_rule_choose(const struct gateway_facts *gateways, uint32_t n)
{
	uint32_t used = 0;
	uint32_t mildest = UINT32_MAX;
	for (uint32_t i = 0; i < n; i++) {
		const uint32_t faults = weigh_faults(&gateways[i]);
		if (!gateways[i].has_mac || faults > mildest)
			continue;
		if (faults < mildest)
			used = 0;
		mildest = faults;
		used |= 1u << i;
	}
	return used;
}

enum gateway_state gateway_rule_state(const struct gateway_facts *g, bool is_used)
{
	if (g->is_silent)
		return GATEWAY_SILENT;
	if (!g->has_mac)
		return GATEWAY_UNKNOWN;
	if (g->is_one_way)
		return GATEWAY_ONE_WAY;
	if (g->route == GATEWAY_PROOF_LOST)
		return GATEWAY_NO_ROUTE;
	if (g->bfd == GATEWAY_PROOF_LOST)
		return GATEWAY_BFD_DOWN;
	if (g->is_drained)
		return GATEWAY_DRAINED;
	return is_used ? GATEWAY_GOOD : GATEWAY_RETURNING;
}
