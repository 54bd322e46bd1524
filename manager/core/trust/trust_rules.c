#include "manager/core/trust/trust_rules.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/site_size.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"

static bool has_id(const struct paged_array *a, const struct ip_addr *id)
{
	return paged_array_lookup(a, id, ip_addr_compare_pointed) != nullptr;
}

static int check_grant(const struct store *s, const struct change *c, struct error *err)
{
	const bool is_there = has_id(&s->grants, &c->key.addr);
	if (c->is_delete)
		return is_there ? 0 : error_set(err, ERR_NOT_FOUND, "grant: there is none; see `anantactl grant list`");
	TRY(grant_validate(c->grant, err));
	const uint32_t most_dips = site_size_limit(SITE_DIPS, s->schema);
	if (c->grant->max_dips > most_dips)
		return error_set(err, ERR_INVALID, "max-dips: must be 0 to %u, got %u", most_dips, c->grant->max_dips);
	return is_there ? 0 : site_size_check_room(s, SITE_GRANTS, err);
}

static int complete_revocation(const struct store *s, const struct standing *old, struct standing *next,
                               uint64_t now_ms, struct error *err)
{
	uint64_t id;
	if (next->who.role == IDENTITY_MANAGER && text_parse_u64(next->who.name, 1, INT64_MAX, &id) &&
	    store_lookup_manager(s, id) != nullptr)
		return error_set(err, ERR_CONFLICT, "manager %s is a member; run `anantactl cluster remove %s` first",
		                 next->who.name, next->who.name);
	next->revoked_ms = old != nullptr && old->state == STANDING_REVOKED ? old->revoked_ms : now_ms;
	memset(next->admitted, 0, sizeof next->admitted);
	return old != nullptr ? 0 : site_size_check_room(s, SITE_REVOCATIONS, err);
}

static int check_cutoff(const struct store *s, const struct standing *old, const struct standing *next, uint64_t now_ms,
                        struct error *err)
{
	// A node has a cut-off only after a readmission, which the leader repeats if a restore has lost it.
	const bool may_be_cut_off = identity_is_client(next->who.role) || s->schema >= SCHEMA_EXPLICIT;
	if (!may_be_cut_off || next->revoked_ms > now_ms || (old != nullptr && old->state != STANDING_ADMITTED))
		return error_set(err, ERR_INVALID, "a cut-off needs an admitted client, and a time that has passed");
	return old != nullptr ? 0 : site_size_check_room(s, SITE_REVOCATIONS, err);
}

static int check_revocation(const struct store *s, struct change *c, uint64_t now_ms, struct error *err)
{
	if (c->is_delete)
		return has_id(&s->standings, &c->key.addr)
		           ? 0
		           : error_set(err, ERR_NOT_FOUND, "the identity was neither revoked nor removed");
	struct standing *next = &c->standing;
	if (identity_check_id(&next->who, &next->id, err) != 0)
		return ERR_INVALID;
	const struct standing *old = store_lookup_standing(s, &next->who);
	if (next->state == STANDING_REVOKED)
		return complete_revocation(s, old, next, now_ms, err);
	if (next->state != STANDING_ADMITTED)
		return error_set(err, ERR_INVALID, "state: a node is removed by `host remove` or `mux remove`");
	if (!replays_before(s, SCHEMA_SEAMS) && next->revoked_ms > (old != nullptr ? old->revoked_ms : 0))
		return check_cutoff(s, old, next, now_ms, err);
	if (old == nullptr)
		return error_set(err, ERR_NOT_FOUND, "%s was neither revoked nor removed", IDENTITY_TEXT(&next->who));
	if (next->admitted[0] == '\0')
		memcpy(next->admitted, old->admitted, sizeof next->admitted);
	next->revoked_ms = old->revoked_ms;
	c->is_delete = next->revoked_ms == 0;
	return 0;
}

static int check_quota(const struct store *s, const struct change *c, struct error *err)
{
	if (!text_is_name(c->key.name))
		return error_set(err, ERR_INVALID, "tenant: must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	for (uint32_t i = 0; !c->is_delete && i < c->quota.n_exempt; i++)
		if (traffic_validate(&c->quota.exempt[i].traffic, err) != 0)
			return error_prefix(err, "exempt[%u].", i);
	const bool is_new = !c->is_delete && store_lookup_quota(s, c->key.name) == nullptr;
	if (is_new && s->quotas.n >= LIMIT_QUOTAS)
		return error_set(err, ERR_LIMIT, "the site holds %u quotas already, which is the limit", LIMIT_QUOTAS);
	return 0;
}

int trust_rules_check(const struct store *s, struct change *c, uint64_t now_ms, struct error *err)
{
	if (c->key.kind == OBJECT_GRANT)
		return check_grant(s, c, err);
	return c->key.kind == OBJECT_STANDING ? check_revocation(s, c, now_ms, err) : check_quota(s, c, err);
}

bool trust_rules_removal(const struct store *s, const struct object_key *node, struct change *ret_change)
{
	struct identity who = { .role = node->kind == OBJECT_MUX ? IDENTITY_MUX : IDENTITY_AGENT };
	memcpy(who.name, node->name, sizeof who.name);
	const struct standing *old = store_lookup_standing(s, &who);
	*ret_change = (struct change){ .key = object_key_of_identity(OBJECT_STANDING, &who) };
	ret_change->standing = old != nullptr ? *old : (struct standing){ .id = ret_change->key.addr, .who = who };
	ret_change->standing.state = REVOCATION_REMOVED;
	return old == nullptr || old->state == STANDING_ADMITTED;
}
