#include "manager/clients/kubernetes/core/site/mux_drains.h"

#include "common/model/objects/announced.h"
#include "common/model/stored_causes.h"

// A Node is better than another if its sum of these is lower.
enum { FLAW_LABELLED = 1, FLAW_UNREADY = 2, FLAW_LEAVING = 4 };

static uint32_t flaws_of(const struct site_mux *mux)
{
	if (mux->node == nullptr)
		return 0;
	uint32_t flaws = mux->node->is_labelled ? FLAW_LABELLED : 0;
	if (mux->node->rank == KUBE_NODE_UNREADY)
		flaws |= FLAW_UNREADY;
	if (mux->node->rank == KUBE_NODE_LEAVING)
		flaws |= FLAW_LEAVING;
	return flaws;
}

const char *site_mux_cause(const struct site_mux *mux)
{
	if (flaws_of(mux) >= FLAW_LEAVING)
		return NODE_DRAIN "is being deleted";
	if (flaws_of(mux) >= FLAW_UNREADY)
		return NODE_DRAIN "is not ready, or has no network";
	return NODE_DRAIN "is excluded from load balancers";
}

static const struct store_mark *lookup_drain(const struct site_muxes *all, const struct site_mux *mux)
{
	const struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, mux->info->name);
	return store_lookup_mark(all->state, &key);
}

static bool is_own_drain(const struct store_mark *drain)
{
	return drain != nullptr && cause_read_mark(drain->info.cause) == MARK_CAUSE_NODE_DRAIN;
}

bool site_muxes_need_review(const struct site_muxes *all)
{
	for (const struct site_mux *mux = all->items; mux < all->items + all->n; mux++)
		if (flaws_of(mux) != flaws_of(all->items) || is_own_drain(lookup_drain(all, mux)))
			return true;
	return false;
}

// ---- substitutes ----

// How well a mux can announce a VIP by each method. 0: not at all.
struct grades {
	uint32_t segment;
	uint32_t route;
};

static uint32_t grade_of(enum announce_gap gap)
{
	return gap == GAP_NONE ? LEVEL_REACHABLE + 1 : announce_gap_row(gap)->level;
}

// False: out of memory.
static bool find_grades(const struct store *state, const struct site_mux *mux, const struct vip_config *vip,
                        struct grades *ret_grades)
{
	struct vip_config copy = *vip;
	copy.announced = (struct vip_announcement){};
	const bool is_derived = announced_derive(state, &copy, mux->info->name) == 0;
	if (is_derived) {
		const struct announce_gaps gaps = announce_gaps_find(&mux->means, state, &copy);
		*ret_grades = (struct grades){ grade_of(gaps.segment), grade_of(gaps.route) };
	}
	announced_forget(&copy);
	return is_derived;
}

// The routers may accept routes only from some nodes, which shows as undelivered VIPs.
static bool may_substitute(const struct site_muxes *all, const struct site_mux *other, const struct site_mux *mux)
{
	if (!other->is_announcing || other->means.announce->undelivered_vips > 0)
		return false;
	return flaws_of(other) < flaws_of(mux) && lookup_drain(all, other) == nullptr;
}

static bool has_substitute(const struct site_muxes *all, const struct site_mux *mux)
{
	for (const struct site_mux *other = all->items; other < all->items + all->n; other++)
		if (may_substitute(all, other, mux))
			return true;
	return false;
}

static bool is_needed_for(const struct site_muxes *all, const struct site_mux *mux, const struct vip_config *vip)
{
	// The controller lists such a node only if no better one has a pod.
	if (vip->stays_at_holder &&
	    (vip_config_has_dip(vip, &mux->info->addr) || vip_config_has_dip(vip, &mux->info->addr6)))
		return true;
	struct grades unmatched;
	if (!find_grades(all->state, mux, vip, &unmatched))
		return true;
	for (const struct site_mux *other = all->items; other < all->items + all->n; other++) {
		struct grades substitute;
		if (!may_substitute(all, other, mux) || !find_grades(all->state, other, vip, &substitute))
			continue;
		if (substitute.segment >= unmatched.segment)
			unmatched.segment = 0;
		if (substitute.route >= unmatched.route)
			unmatched.route = 0;
		if (unmatched.segment + unmatched.route == 0)
			return false;
	}
	return true;
}

static bool is_needed(const struct site_muxes *all, const struct site_mux *mux)
{
	for (uint32_t i = 0; mux->means.announce != nullptr && i < all->state->vips.n; i++)
		if (is_needed_for(all, mux, store_vip(all->state, i)))
			return true;
	return false;
}

// A mux that does not answer gets no drain, which would make its failure look intended.
enum site_mux_step site_mux_step(const struct site_muxes *all, const struct site_mux *mux)
{
	const struct store_mark *drain = lookup_drain(all, mux);
	const bool is_spare = has_substitute(all, mux) && !is_needed(all, mux);
	if (drain == nullptr && is_spare && mux->means.announce != nullptr)
		return SITE_MUX_DRAIN;
	return is_own_drain(drain) && !is_spare ? SITE_MUX_UNDRAIN : SITE_MUX_STAYS;
}
