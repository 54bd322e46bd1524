#include "hostagent/core/path/conntrack/closing.h"

#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/conntrack/persistence.h"

void closing_close_flow(struct agent *a, struct flow_entry *e)
{
	const struct flow_tuple tuple = chain_tuple_of(a, e);
	const struct stick_key key = persistence_key(a, &tuple);
	const bool may_be_remembered = persistence_is_on(a) && flow_entry_is_balanced(e);
	counter_add(&a->counters.flows_closed, 1);
	if (tuple.protocol == IP_PROTO_TCP) {
		if (flow_entry_has_fastpath(e))
			fastpath_leave(a, e);
		agent_flow_forbid(a, e, FLOW_END_ABORTED);
		flow_entry_see(&a->flows, e);
		failover_review(a, e);
	} else {
		agent_flow_end(a, e, FLOW_END_ABORTED);
	}
	if (may_be_remembered)
		stick_table_remove(&a->sticks, &key);
}

// ---- The end of a drain ----

static bool is_of_endpoint(const struct ground *g)
{
	return !addr_ref_is_none(g->dip) && g->protocol != AUTHORIZATION_ALL && g->protocol != AUTHORIZATION_SNAT &&
	       g->protocol != AUTHORIZATION_PAIR;
}

// `g` is the authorization of a DIP in an endpoint, by the present configuration. `stays_authorized` is about the next.
static bool ends_drain(const struct agent_config *present, const struct agent_config *next, const struct ground *g,
                       bool stays_authorized)
{
	const struct endpoint_owners *before = chain_find_endpoint(present, g->vip, g->port, g->protocol);
	if (before == nullptr || !owners_has_dip(before, g->dip))
		return false;
	const struct endpoint_owners *after = chain_find_endpoint(next, g->vip, g->port, g->protocol);
	if (!before->closes_after_drain && (after == nullptr || !after->closes_after_drain))
		return false;
	return !stays_authorized || (after != nullptr && !owners_has_dip(after, g->dip));
}

bool closing_is_due(const struct agent_config *present, const struct agent_config *next)
{
	for (uint32_t i = 0; i <= present->grounds.mask; i++) {
		const struct ground *g = &present->grounds.slots[i];
		if (!is_of_endpoint(g))
			continue;
		if (ends_drain(present, next, g, agent_config_find_authorization(next, g) != nullptr))
			return true;
	}
	return false;
}

void closing_end_drains(struct agent *a, void *closing)
{
	struct drain_closing *c = closing;
	for (const uint32_t end = c->at + CLOSING_ENTRIES; c->at < a->flows.high_water; c->at++) {
		if (c->at == end)
			return;
		struct flow_entry *e = &a->flows.entries[c->at];
		if (!closing_is_open(e) || !flow_entry_is_balanced(e) || moves_is_away(a, e->dip))
			continue;
		const struct flow_tuple tuple = flow_entry_tuple(&a->flows, e);
		const struct ground *g = agent_config_authorization_of_flow(a->config, &tuple, false);
		if (g != nullptr && is_of_endpoint(g) &&
		    ends_drain(a->config, c->next, g, agent_config_allows_flow(c->next, &tuple, false)))
			closing_close_flow(a, e);
	}
	c->at = 0;
}
