// The checks of rules.h that the leader makes before it proposes a command.
#include "common/base/scope.h"
#include "common/model/objects/feature.h"
#include "common/model/objects/inherited.h"
#include "manager/core/state/rules.h"

static int check_not_reserved(const struct store *store, const struct change *c, struct error *err)
{
	const enum object_kind kind = c->key.kind;
	if (kind == OBJECT_ACCESS)
		return error_set(err, ERR_INVALID, "access: the managers write tokens themselves; ask for one");
	if (kind == OBJECT_BLOCK_REST)
		return error_set(err, ERR_INVALID, "block-rest: only the managers end it; remove the hosts that are lost");
	if (change_is_of_locator_plan(c))
		return error_set(err, ERR_INVALID, "locator: only the managers set it");
	if (kind == OBJECT_KEYS && c->keys.signing.id != 0)
		return error_set(err, ERR_INVALID, "keys: only the managers create them; ask for new ones");
	if (kind == OBJECT_UNHEALTHY || kind == OBJECT_HOST_GONE)
		return error_set(err, ERR_INVALID, "%s: only the managers set it; drain a backend to take it out of use",
		                 kind == OBJECT_UNHEALTHY ? "unhealthy" : "host gone");
	if (!object_is_vip_mark(kind) || c->is_delete)
		return 0;
	if (c->key.name[0] != '\0')
		return error_set(err, ERR_INVALID, "vip: a mark named \"%s\" is reserved for the managers", c->key.name);
	const struct vip_config *vip = store_lookup_vip(store, &c->key.addr);
	if (vip != nullptr && vip->vm.is_direct)
		return error_set(err, ERR_INVALID,
		                 "vip: its host announces it instead of the muxes; apply it without vm.direct first");
	if (c->mark.mux[0] != '\0')
		return error_set(err, ERR_INVALID, "vip: an operator's mark applies to all muxes");
	return 0;
}

int rules_check_operators(const struct cluster_state *s, const struct change_list *changes, uint32_t schema,
                          struct error *err)
{
	const uint32_t next = schema > s->store.schema ? schema : s->store.schema;
	for (uint32_t i = 0; i < changes->n; i++) {
		TRY(check_not_reserved(&s->store, &changes->items[i], err));
		for (enum feature f = 0; f < N_FEATURES; f++)
			TRY(feature_check(f, &changes->items[i], next, err));
	}
	return 0;
}

// A client from before SCHEMA_EXPLICIT replaces all settings by those of a file. It would reset each inherited value
// that the file omits.
int rules_check_client(const struct store *store, const struct change_list *changes, uint32_t client_schema,
                       struct error *err)
{
	if (store->schema < SCHEMA_EXPLICIT || client_schema >= SCHEMA_EXPLICIT)
		return 0;
	const struct cluster_settings defaults = cluster_settings_default();
	for (const struct change *c = changes->items; c < changes->items + changes->n; c++)
		if (c->key.kind == OBJECT_SETTINGS &&
		    inherited_is_lost(&store->settings, c->is_delete ? &defaults : &c->settings))
			return error_set(
				err, ERR_VERSION,
				"settings: this client could reset settings that `cluster finalize` has written; upgrade it");
	return 0;
}
