#include "manager/core/state/locator_plan.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/core/state/locator_rules.h"

bool locator_plan_is_needed(const struct store *store, const struct state_index *index)
{
	return store->settings.has_locators || index->n_located > 0 || store->locator_rests.n > 0;
}

static bool do_hosts_know(const struct locator_acks *acks, const struct dip_info *dip)
{
	if (acks->of_host(dip->host, acks->user) < dip->stage_version)
		return false;
	return dip->move.other_interface[0] == '\0' ||
	       acks->of_host(dip->move.other_host, acks->user) >= dip->stage_version;
}

// Returns true if the nodes that must know a member's present stage have acknowledged it. A host or mux that is away
// needs no locator to reach the member, since the muxes relay its packets. But it may still use one that it knows.
static bool may_take_stage(const struct locator_acks *acks, const struct dip_info *dip, enum locator_stage next)
{
	switch ((enum locator_stage)dip->locator_stage) {
	case LOCATOR_ACCEPTED:
		if (next == LOCATOR_PUBLISHED)
			return do_hosts_know(acks, dip);
		return !held_versions_may_be_between(acks->nodes, acks->n_nodes, dip->located_version, dip->stage_version);
	case LOCATOR_PUBLISHED:
		if (next == LOCATOR_ALONE)
			return acks->of_muxes >= dip->stage_version;
		return do_hosts_know(acks, dip);
	case LOCATOR_NONE:
	case LOCATOR_ALONE: break;
	}
	return true;
}

static int plan_step(const struct locator_plan *plan, const struct store *store, const struct state_index *index,
                     const struct locator_acks *acks, const struct dip_info *dip, struct change_list *changes)
{
	struct dip_info next = *dip;
	if (dip->stage_version > plan->versions[0] || !locator_rules_advance(store, index, &next))
		return 0;
	if (!may_take_stage(acks, dip, next.locator_stage))
		return 0;
	struct change step = { .key = object_key_of(OBJECT_DIP, dip),
		                   .dip = { .dip = dip->dip,
		                            .locator_stage = next.locator_stage,
		                            .stage_version = dip->stage_version,
		                            .move.step = MOVE_LOCATE } };
	return change_list_append(changes, &step);
}

// Plans the next stages for a slice of the DIPs. Only members without a locator cost a search, so they count toward the
// limit on steps even if their host is full and they get no step.
static int plan_steps(struct locator_plan *plan, const struct store *store, const struct state_index *index,
                      const struct locator_acks *acks, struct change_list *changes)
{
	uint32_t n_costly = 0;
	for (uint32_t n = 0; n < LOCATOR_PLAN_SLICE && plan->next_dip < store->dips.n; n++) {
		const struct dip_info *dip = store_dip(store, plan->next_dip++);
		const uint32_t n_before = changes->n;
		if (!network_prefixes_contain(&store->settings, &dip->dip))
			continue;
		plan->n_routed_so_far += dip_info_needs_route(dip);
		TRY(plan_step(plan, store, index, acks, dip, changes));
		n_costly += changes->n > n_before || dip->locator_stage == LOCATOR_NONE;
		if (n_costly == LOCATOR_STEPS_PER_COMMAND)
			break;
	}
	if (plan->next_dip >= store->dips.n) {
		plan->n_routed = plan->n_routed_so_far;
		plan->n_routed_so_far = 0;
		plan->next_dip = 0;
	}
	return 0;
}

static int plan_rests(struct locator_plan *plan, const struct store *store, const struct locator_acks *acks,
                      struct change_list *changes)
{
	const uint32_t most = changes->n + LOCATOR_STEPS_PER_COMMAND;
	const uint32_t n_rests = store->locator_rests.n;
	for (uint32_t n = 0; n < LOCATOR_PLAN_SLICE && n < n_rests && changes->n < most; n++) {
		const struct locator_rest *rest = store_at(&store->locator_rests, plan->next_rest++ % n_rests);
		if (rest->version > plan->versions[0])
			continue;
		if (held_versions_may_be_between(acks->nodes, acks->n_nodes, rest->granted_version, rest->version))
			continue;
		struct change end = { .key = object_key_of(OBJECT_LOCATOR_REST, rest), .locator_rest = *rest };
		TRY(change_list_append(changes, &end));
	}
	return 0;
}

int locator_plan_next(struct locator_plan *plan, const struct store *store, const struct state_index *index,
                      const struct locator_acks *acks, struct change_list *changes)
{
	int code = plan_steps(plan, store, index, acks, changes);
	if (code == 0)
		code = plan_rests(plan, store, acks, changes);
	memmove(plan->versions, plan->versions + 1, sizeof plan->versions - sizeof *plan->versions);
	plan->versions[LOCATOR_PAUSE_CALLS - 1] = store->version;
	return code;
}
