#include "hostagent/core/path/conntrack/losses.h"

#include "hostagent/core/path/conntrack/owners.h"

static uint32_t slot_of(struct addr_ref dip)
{
	return dip_flows_start(dip) % LOSS_SLOTS;
}

// A time of 0 means never.
static uint32_t now_s(const struct agent *a)
{
	return a->flows.now_s + 1;
}

static bool is_within(const struct agent *a, uint32_t time_s, uint32_t seconds)
{
	return time_s != 0 && (uint64_t)time_s + seconds >= now_s(a);
}

void losses_on_dip(struct agent *a, struct addr_ref dip)
{
	flow_table_losses(&a->flows)->moved_s = a->losses[slot_of(dip)].moved_s = now_s(a);
}

void losses_on_forgotten(struct agent *a, const struct flow_entry *e)
{
	const enum flow_state state = flow_entry_state(e);
	if ((state != FLOW_ESTABLISHED && state != FLOW_ASKED) || !flow_entry_is_balanced(e) || a->config == nullptr)
		return;
	if (chain_has_moved(a, e))
		losses_on_dip(a, e->dip);
	else
		flow_table_losses(&a->flows)->own_s = a->losses[slot_of(e->dip)].own_s = now_s(a);
}

void losses_on_table(struct agent *a)
{
	flow_table_losses(&a->flows)->moved_s = now_s(a);
	losses_restore(a);
}

void losses_restore(struct agent *a)
{
	for (uint32_t i = 0; i < LOSS_SLOTS; i++)
		a->losses[i] = *flow_table_losses(&a->flows);
}

bool losses_hide_moved_flows(const struct agent *a, struct addr_ref dip, uint32_t seconds)
{
	return is_within(a, a->losses[slot_of(dip)].moved_s, seconds);
}

bool losses_hide_own_flows(const struct agent *a, struct addr_ref dip, uint32_t seconds)
{
	return is_within(a, a->losses[slot_of(dip)].own_s, seconds);
}
