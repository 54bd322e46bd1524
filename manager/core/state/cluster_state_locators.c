// Applies the decisions about locators (manager/core/state/locator_rules.h).
#include "common/base/scope.h"
#include "common/model/schema.h"
#include "manager/core/state/locator_rules.h"
#include "manager/core/state/cluster_state_parts.h"

// Lists the rests of the locators that the present DIP has and `next` lacks. `next` is NULL if the DIP is deleted.
static uint32_t list_rests(const struct cluster_state *s, const struct ip_addr *addr, const struct dip_info *next,
                           struct change ret_rests[DIP_LOCATORS])
{
	const struct dip_info *old = store_lookup_dip(&s->store, addr);
	struct ip_addr locators[DIP_LOCATORS];
	uint32_t n = 0;
	if (old == nullptr)
		return 0;
	dip_info_list_locators(old, locators);
	for (int i = 0; i < DIP_LOCATORS; i++) {
		if (ip_addr_is_unspecified(&locators[i]) || (next != nullptr && dip_info_has_locator(next, &locators[i])))
			continue;
		ret_rests[n++] =
			(struct change){ .key = object_key_of_addr(OBJECT_LOCATOR_REST, &locators[i]),
			                 .locator_rest = locator_rules_make_rest(&s->store, &s->index, old, &locators[i]) };
	}
	return n;
}

static int put_rests(struct cluster_state *s, const struct change *c, struct progress *p, struct error *err)
{
	struct change rests[DIP_LOCATORS];
	const uint32_t n = list_rests(s, &c->key.addr, c->is_delete ? nullptr : &c->dip, rests);
	for (uint32_t i = 0; i < n; i++)
		TRY(cluster_state_put(s, &rests[i], p, err));
	return 0;
}

int cluster_state_put_dip(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	const struct dip_info *old = store_lookup_address(&s->store, &c->key.addr);
	if (!c->is_delete)
		TRY(locator_rules_resolve(&s->store, &s->index, old, &c->dip, err));
	TRY(put_rests(s, c, p, err));
	return cluster_state_put_as_is(s, c, p, err);
}

// A change that merely follows from a command never starts a member or prepares its move, so nothing is refused.
int cluster_state_touch_locators(struct cluster_state *s, struct change *c, struct progress *p)
{
	struct change rests[DIP_LOCATORS];
	const struct dip_info *old = store_lookup_address(&s->store, &c->key.addr);
	if (!c->is_delete)
		(void)!locator_rules_resolve(&s->store, &s->index, old, &c->dip, nullptr);
	const uint32_t n = list_rests(s, &c->key.addr, c->is_delete ? nullptr : &c->dip, rests);
	for (uint32_t i = 0; i < n; i++)
		if (cluster_state_touch(s, &rests[i], p) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

static int take_step(struct cluster_state *s, const struct dip_info *step, struct progress *p, struct error *err)
{
	const struct dip_info *old = store_lookup_dip(&s->store, &step->dip);
	if (old == nullptr || old->stage_version != step->stage_version)
		return 0;
	struct change put = { .key = object_key_of(OBJECT_DIP, old), .dip = *old };
	if (!locator_rules_advance(&s->store, &s->index, &put.dip) || put.dip.locator_stage != step->locator_stage)
		return 0;
	TRY(put_rests(s, &put, p, err));
	return cluster_state_put_as_is(s, &put, p, err);
}

static int end_rest(struct cluster_state *s, const struct change *c, struct progress *p, struct error *err)
{
	const struct locator_rest *rest = store_lookup(&s->store, &c->key);
	struct change end = { .key = c->key, .is_delete = true };
	if (c->is_delete || rest == nullptr || rest->version != c->locator_rest.version)
		return 0;
	if (s->store.schema >= SCHEMA_GUARANTEES && c->locator_rest.networks != 0) { // it goes on for these
		end = (struct change){ .key = c->key, .locator_rest = *rest };
		end.locator_rest.networks &= c->locator_rest.networks;
	}
	return cluster_state_put(s, &end, p, err);
}

int cluster_state_take_locator_plan(struct cluster_state *s, const struct change *c, struct progress *p,
                                    struct error *err)
{
	if (p->author.role != IDENTITY_NONE)
		return error_set(err, ERR_DENIED, "locator: only the managers set it");
	if (c->key.kind == OBJECT_DIP)
		return take_step(s, &c->dip, p, err);
	return end_rest(s, c, p, err);
}
