#include "manager/core/state/read_set.h"

#include <string.h>

#include "common/model/replay/old_schemas.h"
#include "manager/core/trust/rights.h"

struct reader {
	const struct cluster_state *state;
	const struct read_set *reads;
	uint64_t since_version;
	bool is_confined;
	const struct grant *grant;
	struct selector selector;
};

static uint64_t later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t last_version(const struct cluster_state *s, const struct ip_addr *id)
{
	const struct vip_trail *t = vip_versions_lookup(&s->versions, id);
	return t != nullptr ? vip_trail_present(t)->version : 0;
}

// `tenant` is NULL if there is no such document.
static bool is_visible(const struct reader *r, const char *tenant)
{
	return tenant != nullptr && (!r->is_confined || grant_has_tenant(r->grant, tenant));
}

// `vip` is NULL for a group or a network.
static bool is_in_extent(const struct reader *r, const struct vip_config *vip, const char *tenant)
{
	const struct read_set *reads = r->reads;
	if (!is_visible(r, tenant))
		return false;
	if (reads->extent == READ_VISIBLE)
		return true;
	if (reads->tenant[0] != '\0' && strcmp(reads->tenant, tenant) != 0)
		return false;
	if (vip == nullptr)
		return reads->extent == READ_VIPS_AND_GROUPS;
	return strcmp(reads->owner, vip->owner) == 0 && selector_matches(&r->selector, vip->labels, vip->n_labels);
}

// Is the document in the extent now, or was it at some time from since_version on?
static bool concerns(const struct reader *r, const struct vip_trail *t)
{
	const struct store *store = &r->state->store;
	if (is_in_extent(r, store_lookup_vip(store, &t->vip), store_document_tenant(store, &t->vip)))
		return true;
	for (uint32_t i = t->n - 1; i > 0 && t->nodes[i]->v.version > r->since_version; i--) {
		const struct vip_version *past = &t->nodes[i - 1]->v;
		if (past->config != nullptr && is_in_extent(r, past->config, past->config->tenant))
			return true;
		if (past->group != nullptr && is_in_extent(r, nullptr, past->group->tenant))
			return true;
	}
	return t->n == 1 && vip_trail_present(t)->is_delete; // nobody knows any more what was deleted
}

// The version of another tenant's document would reveal when it changes.
static uint64_t find_listed_change(const struct reader *r, const struct ip_addr *id)
{
	const struct store *store = &r->state->store;
	if (ip_addr_equal(id, &vip_version_settings_id))
		return r->is_confined ? 0 : last_version(r->state, id);
	if (is_visible(r, store_document_tenant(store, id)))
		return last_version(r->state, id);
	return r->state->versions.config_version;
}

static uint64_t find_naming(const struct reader *r, const struct ip_addr *name_id)
{
	struct object_walk walk = object_index_at(&r->state->index.pools.named_vips, name_id);
	uint64_t version = 0;
	for (const struct ip_addr *vip; (vip = object_walk_next(&walk)) != nullptr;)
		if (is_visible(r, store_document_tenant(&r->state->store, vip)))
			version = later(version, last_version(r->state, vip));
	return version;
}

static bool is_narrowed(const struct cluster_state *s, const struct command_terms *terms)
{
	return terms->reads.extent != READ_EVERYTHING && !replays_before(&s->store, SCHEMA_STAYS);
}

uint64_t read_set_last_change(const struct cluster_state *s, const struct command_terms *terms,
                              const struct identity *author)
{
	const struct read_set *reads = &terms->reads;
	if (terms->since_version == 0 || s->versions.config_version <= terms->since_version || !is_narrowed(s, terms))
		return s->versions.config_version;
	struct reader r = { .state = s,
		                .reads = reads,
		                .since_version = terms->since_version,
		                .is_confined = rights_is_confined(&s->store, author),
		                .grant = store_lookup_grant(&s->store, author) };
	if (reads->extent == READ_VISIBLE && !r.is_confined)
		return s->versions.config_version;
	for (; r.selector.n < reads->n_selector; r.selector.n++)
		r.selector.terms[r.selector.n] = reads->selector[r.selector.n];
	uint64_t version = 0;
	for (uint32_t i = 0; i < reads->n_ids; i++)
		version = later(version, find_listed_change(&r, &reads->ids[i]));
	for (uint32_t i = 0; i < reads->n_free_names; i++)
		version = later(version, find_naming(&r, &reads->free_names[i]));
	for (uint32_t i = 0; reads->extent != READ_LISTED && i < s->versions.trails.n; i++) {
		const struct vip_trail *t = paged_array_at(&s->versions.trails, i);
		if (vip_trail_present(t)->version > r.since_version && concerns(&r, t))
			version = later(version, vip_trail_present(t)->version);
	}
	return version;
}

uint64_t read_set_last_change_of(const struct cluster_state *s, const struct command_terms *terms,
                                 const struct object_key *key)
{
	if (terms->since_version == 0 || !is_narrowed(s, terms))
		return 0;
	if (key->kind != OBJECT_SETTINGS && key->kind != OBJECT_POOL && !vip_versions_cover(key->kind))
		return 0;
	const struct ip_addr id = vip_version_id(key);
	return last_version(s, &id);
}
