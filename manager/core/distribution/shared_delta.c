#include "manager/core/distribution/shared_delta.h"

#include "common/base/hash.h"
#include "common/model/objects/announced.h"

static bool differs_by_mux(const struct store *store, const struct object_key *key)
{
	if (key->kind == OBJECT_VIP) {
		const struct vip_config *vip = store_lookup_vip(store, &key->addr);
		return vip != nullptr && announced_depends_on_mux(store, vip);
	}
	if (!object_is_vip_mark(key->kind))
		return false;
	const struct store_mark *mark = store_lookup_mark(store, key);
	return mark != nullptr && mark->info.mux[0] != '\0';
}

// Returns a number that is equal for two muxes if they get the same form of this personal object.
static uint32_t form_for(const struct distribution *d, const struct store *store, const struct object_key *key)
{
	if (key->kind == OBJECT_VIP)
		return announced_select(store, store_lookup_vip(store, &key->addr), d->node);
	return distribution_mux_holds(d, store, key);
}

static uint64_t variant_for(const struct distribution *d, const struct store *store,
                            const struct touched_list *personal)
{
	uint64_t hash = 1;
	for (uint32_t i = 0; i < personal->n; i++)
		hash = hash_mix64(hash + form_for(d, store, &personal->items[i].key));
	return hash;
}

int shared_delta_init(const struct distribution *before, const struct distribution *after,
                      const struct distribution_update *u, const struct store *store, struct shared_delta *ret_delta)
{
	*ret_delta = (struct shared_delta){ .before = *before, .after = *after };
	for (uint32_t i = 0; i < u->keys.n; i++) {
		const struct object_key *key = &u->keys.items[i].key;
		if (differs_by_mux(store, key) && touched_list_append(&ret_delta->personal, key, false) != 0)
			return ERR_NO_MEMORY;
	}
	ret_delta->variant = variant_for(before, store, &ret_delta->personal);
	return 0;
}

void shared_delta_fini(struct shared_delta *delta)
{
	touched_list_fini(&delta->personal);
}

bool shared_delta_is_current(const struct shared_delta *delta, const struct cluster_state *s)
{
	return delta->after.sent_version == s->store.version && delta->after.sent_lease_version == s->snat.version;
}

static bool has_same_base(const struct distribution *a, const struct distribution *b)
{
	if (a->has_all_dips != b->has_all_dips)
		return false;
	if (a->has_base != b->has_base || a->sent_version != b->sent_version)
		return false;
	return a->has_lease_base == b->has_lease_base && a->lease_base == b->lease_base;
}

bool shared_delta_fits(const struct shared_delta *delta, const struct distribution *d, const struct cluster_state *s)
{
	if (!has_same_base(&delta->before, d))
		return false;
	if (shared_delta_is_current(delta, s))
		return variant_for(d, &s->store, &delta->personal) == delta->variant;
	// A mux takes its first update for the present state, and the first update of another mux may have been empty.
	return d->is_greeted && delta->before.is_greeted && delta->personal.n == 0;
}

void shared_delta_take(const struct shared_delta *delta, struct distribution *d)
{
	d->has_all_dips = delta->after.has_all_dips;
	d->sent_version = delta->after.sent_version;
	d->sent_lease_version = delta->after.sent_lease_version;
	d->lease_base = delta->after.lease_base;
	d->is_greeted = true;
	d->is_in_flight = true;
}
