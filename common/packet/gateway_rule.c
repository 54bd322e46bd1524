#include "common/packet/gateway_rule.h"

// Each weighs more than all milder ones together.
enum {
	FAULT_RETURNING = 1,
	FAULT_BFD_DOWN = 2,
	FAULT_NO_ROUTE = 4,
	FAULT_LONG_NO_ROUTE = 8, // so that a leaf which is cut off stays unused while the node's own BIRD restarts
	FAULT_ONE_WAY = 16,
	FAULT_SILENT = 32,
};

static uint32_t weigh_proofs(const struct gateway_facts *g)
{
	return 2u * (g->route == GATEWAY_PROOF_PRESENT) + (g->bfd == GATEWAY_PROOF_PRESENT);
}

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
	if (g->is_returning && weigh_proofs(g) == 0)
		faults |= FAULT_RETURNING;
	return faults;
}

static bool is_better(const struct gateway_facts *a, const struct gateway_facts *b)
{
	if (weigh_faults(a) != weigh_faults(b))
		return weigh_faults(a) < weigh_faults(b);
	return b->is_peer && weigh_proofs(a) > weigh_proofs(b);
}

uint32_t gateway_rule_choose(const struct gateway_facts *gateways, uint32_t n)
{
	uint32_t used = 0;
	for (uint32_t i = 0; i < n; i++) {
		bool is_used = gateways[i].has_mac;
		for (uint32_t k = 0; is_used && k < n; k++)
			is_used = !gateways[k].has_mac || !is_better(&gateways[k], &gateways[i]);
		used |= (uint32_t)is_used << i;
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
	if (is_used)
		return GATEWAY_GOOD;
	return weigh_faults(g) == FAULT_RETURNING ? GATEWAY_RETURNING : GATEWAY_STANDBY;
}
