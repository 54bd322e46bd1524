// A VIP's use of a DIP is bound to the DIP's owner (docs/adr/019-owners.md).
//
// A pair without a mark is bound to the DIP's present tenant. If the DIP has no tenant, an operator wrote the pair, and
// the pair follows the DIP's first tenant. A pair gets a mark when that would be wrong: a tenant wrote the pair for a
// DIP that is not its own, the DIP's tenant changed, or the DIP was deleted. If a tenant's certificate made the mark,
// the mark's cause is that certificate's name, because a DIP without a tenant belongs to the certificate through the
// prefixes of its grant.
//
// Most pairs that a tenant writes have a DIP without a tenant, and would all get the same mark. From SCHEMA_STAYS on,
// one common mark of the VIP, with an empty name, stands for them: it is the mark of each unmarked pair whose DIP has
// no tenant. A VIP has it only while an operator has written no such pair.
//
// Marks are bounded by the pairs in VIPs and their histories.
// Cost: the pairs of the DIPs and VIPs that a command changes.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/conditions/conditions.h"
#include "common/model/objects/machine.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/index/owned_array.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/address_rules.h"
#include "manager/core/state/cluster_state_parts.h"

struct pair {
	const struct vip_config *vip;
	struct ip_addr dip;
};

struct binder {
	struct cluster_state *state;
	struct progress *progress;
	uint32_t n;
	uint32_t capacity;
	struct pair *pairs; // to be evaluated
	struct addr_index added; // the DIPs that add_dip has seen, by enum dip_event
	int code;
};

enum dip_event { DIP_UNCHANGED, DIP_LEAVES_OWNER, DIP_GETS_FIRST_OWNER };

static const struct store_mark *mark_of(const struct binder *b, const struct pair *pair)
{
	const struct object_key key = object_key_of_binding(&pair->vip->vip, &pair->dip);
	return store_lookup_mark(&b->state->store, &key);
}

static const struct store_mark *lookup_common(const struct store *store, const struct ip_addr *vip)
{
	const struct object_key key = object_key_of_addr(OBJECT_BINDING, vip);
	return store_lookup_mark(store, &key);
}

// Returns the pair's own mark, or the VIP's common mark if that stands for the pair.
static const struct store_mark *effective_mark_of(const struct binder *b, const struct pair *pair)
{
	const struct store_mark *own = mark_of(b, pair);
	if (own != nullptr || store_owner(&b->state->store, &pair->dip)[0] != '\0')
		return own;
	return lookup_common(&b->state->store, &pair->vip->vip);
}

// Applies a change without reporting it to nodes, because only a change of is_disowned concerns them.
static void apply_silently(struct binder *b, struct change *c)
{
	if (b->code == 0)
		b->code = cluster_state_replace(b->state, c);
}

static void apply_and_report(struct binder *b, struct change *c)
{
	if (b->code == 0)
		b->code = cluster_state_touch(b->state, c, b->progress);
}

// Adds a pair to be evaluated. `tenant` is the tenant to which the pair is bound from now on, or NULL if its binding
// stays.
static void add_pair(struct binder *b, struct pair pair, const char *tenant)
{
	struct pair *pairs = memory_grow(b->pairs, b->n, &b->capacity, sizeof *pairs);
	if (pairs == nullptr) {
		b->code = ERR_NO_MEMORY;
		return;
	}
	b->pairs = pairs;
	pairs[b->n++] = pair;
	if (tenant == nullptr)
		return;
	const struct store_mark *mark = mark_of(b, &pair);
	struct change put = { .key = object_key_of_binding(&pair.vip->vip, &pair.dip),
		                  .mark = { .since_ms = b->progress->now_ms,
		                            .is_disowned = mark != nullptr && mark->info.is_disowned } };
	text_copy(put.mark.tenant, sizeof put.mark.tenant, tenant);
	if (b->progress->author.role == IDENTITY_TENANT)
		text_copy(put.mark.cause, sizeof put.mark.cause, b->progress->author.name);
	apply_silently(b, &put);
}

// Gives a pair without a mark a copy of its VIP's common one, if there is any.
static void copy_common(struct binder *b, const struct pair *pair)
{
	const struct store_mark *common = lookup_common(&b->state->store, &pair->vip->vip);
	if (common != nullptr && mark_of(b, pair) == nullptr)
		apply_silently(
			b, &(struct change){ .key = object_key_of_binding(&pair->vip->vip, &pair->dip), .mark = common->info });
}

// ---- DIPs that change their owner ----

static void add_pair_of_dip(struct binder *b, struct pair pair, enum dip_event event, const char *former)
{
	if (pair.vip == nullptr)
		return;
	if (event == DIP_GETS_FIRST_OWNER || (event == DIP_LEAVES_OWNER && former[0] == '\0'))
		copy_common(b, &pair);
	add_pair(b, pair, event == DIP_LEAVES_OWNER && mark_of(b, &pair) == nullptr ? former : nullptr);
}

// Adds the pairs of a DIP, but only once for each event, because thousands of VIPs of one command may name the same
// DIP. For DIP_LEAVES_OWNER, `former` is the DIP's former tenant.
static void add_dip(struct binder *b, const struct ip_addr *dip, enum dip_event event, const char *former)
{
	const struct cluster_state *s = b->state;
	uint32_t i = 0;
	if (b->code != 0 || addr_index_has(&b->added, event, dip))
		return;
	b->code = addr_index_insert(&b->added, event, dip);
	for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, dip, &i)) != nullptr;)
		add_pair_of_dip(b, (struct pair){ vip, *dip }, event, former);
	i = 0;
	for (const struct vip_history *h; (h = cluster_state_next_history(s, dip, &i)) != nullptr;)
		add_pair_of_dip(b, (struct pair){ store_lookup_vip(&s->store, &h->vip), *dip }, event, former);
}

// Policies come first, because they say which tenant owned a DIP before the command.
static void add_changed_dips(struct binder *b)
{
	const struct store *store = &b->state->store;
	const struct change_list *undo = &b->progress->undo;
	for (uint32_t i = 0; i < undo->n; i++) {
		const struct change *old = &undo->items[i];
		if (old->key.kind != OBJECT_DIP_POLICY)
			continue;
		const char *former = old->is_delete ? "" : old->policy->tenant;
		if (strcmp(former, store_owner(store, &old->key.addr)) != 0)
			add_dip(b, &old->key.addr, former[0] != '\0' ? DIP_LEAVES_OWNER : DIP_GETS_FIRST_OWNER, former);
	}
	for (uint32_t i = 0; i < undo->n; i++) {
		const struct change *old = &undo->items[i];
		if (old->key.kind == OBJECT_DIP && store_lookup_address(store, &old->key.addr) == nullptr)
			add_dip(b, &old->key.addr, DIP_LEAVES_OWNER, store_owner(store, &old->key.addr));
		else if (old->key.kind == OBJECT_DIP && old->is_delete)
			add_dip(b, &old->key.addr, DIP_UNCHANGED, nullptr);
	}
}

// Adds the pairs of the prefix's DIPs that have no tenant. The DIPs must be walked, because no index has the pairs that
// common marks stand for.
static void add_tenantless(struct binder *b, const struct paged_array *dips, const struct ip_prefix *prefix)
{
	const struct store *store = &b->state->store;
	const struct ip_addr first = object_index_first_of(prefix);
	if (replays_before(store, SCHEMA_STAYS) || store->bindings.n == 0)
		return;
	for (uint32_t i = owned_array_seek(dips, &first, ip_addr_compare_pointed); i < dips->n; i++) {
		const struct ip_addr *dip = &((const struct dip_info *)store_at(dips, i))->dip;
		if (!ip_prefix_contains(prefix, dip) && ip_addr_is_same_family(&first, dip))
			break;
		if (ip_prefix_contains(prefix, dip) && store_owner(store, dip)[0] == '\0')
			add_dip(b, dip, DIP_UNCHANGED, nullptr);
	}
}

static void add_granted(struct binder *b, const struct grant *g)
{
	for (uint32_t i = 0; g != nullptr && i < g->n_dips; i++) {
		struct object_walk walk = object_index_within(&b->state->index.tenant_bindings, &g->dips[i]);
		for (const struct store_mark *mark; (mark = object_walk_next(&walk)) != nullptr;) {
			struct pair pair = { .vip = store_lookup_vip(&b->state->store, &mark->key.addr) };
			if (ip_addr_parse(mark->key.name, &pair.dip, nullptr) == 0 && ip_prefix_contains(&g->dips[i], &pair.dip))
				add_pair_of_dip(b, pair, DIP_UNCHANGED, nullptr);
		}
		add_tenantless(b, &b->state->store.dips, &g->dips[i]);
		add_tenantless(b, &b->state->store.stopped, &g->dips[i]);
	}
}

static int compare_pairs(const void *a, const void *b)
{
	const struct pair *x = a;
	const struct pair *y = b;
	if (x->vip != y->vip)
		return ip_addr_compare(&x->vip->vip, &y->vip->vip);
	const struct object_key of_x = object_key_of_binding(&x->vip->vip, &x->dip);
	const struct object_key of_y = object_key_of_binding(&y->vip->vip, &y->dip);
	return object_key_compare(&of_x, &of_y);
}

// DIPs without a tenant change their owner with the prefixes of grants. The pairs are evaluated in the order of the
// store, since events follow it.
static void add_changed_grant(struct binder *b, const struct change *old)
{
	const uint32_t first = b->n;
	add_granted(b, old->is_delete ? nullptr : old->grant);
	add_granted(b, paged_array_lookup(&b->state->store.grants, &old->key.addr, ip_addr_compare_pointed));
	if (b->n > first)
		qsort(b->pairs + first, b->n - first, sizeof *b->pairs, compare_pairs);
}

// ---- pairs that are written ----

static void list_dips(struct binder *b, const struct vip_config *vip, struct addr_list *dips)
{
	if (b->code == 0)
		b->code = addr_list_of_dips(vip, dips);
}

// Lists, as a set, the DIPs of a document, which may be NULL, and those of the history that its VIP has now.
static int list_used_dips(const struct store *store, const struct ip_addr *vip, const struct vip_config *config,
                          struct addr_list *dips)
{
	const struct vip_history *history = store_lookup_history(store, vip);
	if (history != nullptr && vip_history_list_dips(history, &dips->items, &dips->n) != 0)
		return ERR_NO_MEMORY;
	dips->capacity = dips->n;
	return config != nullptr ? addr_list_of_dips(config, dips) : 0;
}

// Lists the DIPs of the pairs from before this change that a common mark stands for, or would stand for if the VIP had
// one.
static void list_unmarked(struct binder *b, const struct vip_config *old, const struct vip_config *vip,
                          struct addr_list *dips)
{
	uint32_t n = 0;
	if (b->code == 0)
		b->code = list_used_dips(&b->state->store, &vip->vip, old, dips);
	for (uint32_t i = 0; i < dips->n; i++) {
		const struct pair pair = { vip, dips->items[i] };
		if (store_owner(&b->state->store, &pair.dip)[0] == '\0' && mark_of(b, &pair) == nullptr)
			dips->items[n++] = pair.dip;
	}
	dips->n = n;
}

// Adds or removes the VIP's common mark before the author writes a pair whose DIP has no tenant. Returns true if the
// VIP has a common mark afterwards.
static bool update_common(struct binder *b, const struct vip_config *old, const struct vip_config *vip)
{
	const struct identity *author = &b->progress->author;
	const bool is_wanted = author->role == IDENTITY_TENANT && !replays_before(&b->state->store, SCHEMA_STAYS);
	if (is_wanted == (lookup_common(&b->state->store, &vip->vip) != nullptr))
		return is_wanted;
	struct change c = { .key = object_key_of_addr(OBJECT_BINDING, &vip->vip), .is_delete = !is_wanted };
	SCOPED(addr_list_fini) struct addr_list unmarked = {};
	c.mark.since_ms = b->progress->now_ms;
	text_copy(c.mark.cause, sizeof c.mark.cause, author->name);
	list_unmarked(b, old, vip, &unmarked);
	const bool has_common = is_wanted && unmarked.n == 0;
	for (uint32_t i = 0; !is_wanted && i < unmarked.n; i++)
		copy_common(b, &(struct pair){ vip, unmarked.items[i] });
	if (has_common || !is_wanted)
		apply_silently(b, &c);
	return has_common;
}

// Adds the pairs that the author has newly written. A document that is applied again, or changed elsewhere, says
// nothing about the pairs that it already had.
static void add_written(struct binder *b, const struct vip_config *old, const struct vip_config *vip)
{
	const bool is_by_tenant = b->progress->author.role == IDENTITY_TENANT;
	SCOPED(addr_list_fini) struct addr_list dips = {};
	SCOPED(addr_list_fini) struct addr_list kept = {};
	bool is_updated = false;
	bool has_common = false;
	if (vip->network[0] != '\0') // the DIPs of a network can only ever belong to its tenant
		return;
	if (!is_by_tenant && store_binding_of(&b->state->store, &vip->vip, 0) == nullptr)
		return;
	list_dips(b, vip, &dips);
	if (old != nullptr && strcmp(old->tenant, vip->tenant) == 0)
		list_dips(b, old, &kept);
	for (uint32_t i = 0; i < dips.n; i++) {
		const struct pair pair = { vip, dips.items[i] };
		if (addr_list_has(&kept, &pair.dip))
			continue;
		const char *owner = store_owner(&b->state->store, &pair.dip);
		if (owner[0] == '\0' && !is_updated) {
			has_common = update_common(b, old, vip);
			is_updated = true;
		}
		const struct store_mark *left = mark_of(b, &pair); // while the DIP is in the VIP's history
		if (has_common && owner[0] == '\0' && left == nullptr)
			add_pair(b, pair, nullptr);
		else if (is_by_tenant && strcmp(owner, vip->tenant) != 0)
			add_pair(b, pair, owner[0] != '\0' ? vip->tenant : "");
		else if (left != nullptr && owner[0] == '\0' && address_rules_find_rival(b->state, vip, &pair.dip) == nullptr)
			apply_and_report(b, &(struct change){ .key = left->key, .is_delete = true });
		else if (left != nullptr)
			add_pair(b, pair, owner);
	}
}

static void add_changed_vips(struct binder *b)
{
	const struct change_list *undo = &b->progress->undo;
	for (uint32_t i = 0; i < undo->n; i++) {
		const struct change *old = &undo->items[i];
		if (old->key.kind != OBJECT_VIP)
			continue;
		const struct vip_config *vip = store_lookup_vip(&b->state->store, &old->key.addr);
		const struct vip_config *before = old->is_delete ? nullptr : old->vip;
		if (vip != nullptr)
			add_written(b, before, vip);
		if (before != nullptr && vip_config_has_vm(before)) // another VIP may have waited for its VM
			add_dip(b, &before->vm.dip, DIP_UNCHANGED, nullptr);
	}
}

// Pairs from before the upgrade stay valid. But an address that no VM has may be left over from a deleted VM.
static void add_upgraded(struct binder *b)
{
	const struct store *store = &b->state->store;
	for (uint32_t i = 0; i < store->vips.n; i++) {
		SCOPED(addr_list_fini) struct addr_list dips = {};
		list_dips(b, store_vip(store, i), &dips);
		for (uint32_t k = 0; k < dips.n; k++)
			if (store_lookup_address(store, &dips.items[k]) == nullptr)
				add_pair_of_dip(b, (struct pair){ store_vip(store, i), dips.items[k] }, DIP_LEAVES_OWNER, "");
	}
}

// ---- evaluation ----

// Deletes the results of the VIP's probes of the DIP, and a tenant's drain of the DIP in all VIPs. They say nothing
// about the next owner's VM.
static void drop_marks(struct binder *b, const struct pair *pair)
{
	const struct object_key of_all = object_key_of_addr(OBJECT_DRAIN, &pair->dip);
	const struct store_mark *drain = store_lookup_mark(&b->state->store, &of_all);
	if (drain != nullptr && !drain->info.is_of_operator)
		apply_and_report(b, &(struct change){ .key = of_all, .is_delete = true });
	for (uint32_t i = 0; i < pair->vip->n_endpoints; i++) {
		const struct store_mark *mark =
			store_lookup_unhealthy(&b->state->store, &pair->dip, &pair->vip->vip, &pair->vip->endpoints[i]);
		if (mark != nullptr)
			apply_and_report(b, &(struct change){ .key = mark->key, .is_delete = true });
	}
}

// The VIP's tenant sees the event, so the event does not name the DIP's tenant.
static void set_disowned(struct binder *b, const struct pair *pair, struct change *put, bool is_disowned)
{
	char vip[IP_ADDR_TEXT_BYTES];
	ip_addr_format(&pair->vip->vip, vip);
	const struct cluster_event event =
		is_disowned
			? event_make(EVENT_DIP_DISOWNED, vip, "DIP %s has another owner, and counts as detached", put->key.name)
			: event_make(EVENT_DIP_DISOWNED_OVER, vip, "it may use DIP %s again", put->key.name);
	put->mark.is_disowned = is_disowned;
	put->mark.since_ms = b->progress->now_ms;
	apply_and_report(b, put);
	if (is_disowned)
		drop_marks(b, pair);
	if (b->code == 0 && vip_config_has_dip(pair->vip, &pair->dip))
		b->code = event_list_append(&b->progress->events, &event);
}

// A grant that is only deleted, as after a stolen key, takes no DIP away, and gives none back.
static bool is_granted_away(const struct cluster_state *s, const struct pair *pair, const struct mark_info *mark)
{
	struct identity writer = { .role = IDENTITY_TENANT };
	bool is_away = mark->is_disowned;
	text_copy(writer.name, sizeof writer.name, mark->cause);
	if (writer.name[0] == '\0')
		return false;
	if (store_lookup_machine(&s->store, &pair->dip) != nullptr) // no prefix grants it
		return true;
	const struct grant *g = store_lookup_grant(&s->store, &writer);
	if (grant_has_dip(g, &pair->dip) && grant_has_tenant(g, pair->vip->tenant))
		return false;
	const uint8_t most_bits = ip_addr_is_v4(&pair->dip) ? 32 : 128;
	for (struct ip_prefix around = { .addr = pair->dip }; around.bits <= most_bits; around.bits++) {
		const struct ip_addr first = object_index_first_of(&around);
		for (struct object_walk walk = object_index_at(&s->index.tenant_grants, &first);
		     (g = object_walk_next(&walk)) != nullptr;) {
			if (!grant_has_dip(g, &pair->dip))
				continue;
			if (grant_has_tenant(g, pair->vip->tenant))
				return false;
			is_away = true;
		}
	}
	return is_away;
}

static void evaluate_pair(struct binder *b, const struct pair *pair, bool may_restore)
{
	if (store_lookup_address(&b->state->store, &pair->dip) == nullptr)
		return;
	const struct store_mark *mark = effective_mark_of(b, pair);
	if (mark == nullptr)
		return;
	struct change c = { .key = object_key_of_binding(&pair->vip->vip, &pair->dip), .mark = mark->info };
	const char *owner = store_owner(&b->state->store, &pair->dip);
	const bool is_owned =
		strcmp(owner, pair->vip->tenant) == 0 ||
		(strcmp(owner, c.mark.tenant) == 0 && (owner[0] != '\0' || !is_granted_away(b->state, pair, &c.mark)));
	if (!is_owned && !c.mark.is_disowned)
		set_disowned(b, pair, &c, true);
	if (!is_owned || !may_restore || address_rules_find_rival(b->state, pair->vip, &pair->dip) != nullptr)
		return;
	if (c.mark.is_disowned)
		set_disowned(b, pair, &c, false);
	if (owner[0] != '\0')
		apply_silently(b, &(struct change){ .key = c.key, .is_delete = true });
}

int cluster_state_bind(struct cluster_state *s, struct progress *p)
{
	struct binder b = { .state = s, .progress = p };
	if (replays_before(&s->store, SCHEMA_OWNERS))
		return 0;
	add_changed_dips(&b);
	add_changed_vips(&b);
	for (uint32_t i = 0; i < p->undo.n; i++)
		if (p->undo.items[i].key.kind == OBJECT_GRANT &&
		    identity_id_role(&p->undo.items[i].key.addr) == IDENTITY_TENANT)
			add_changed_grant(&b, &p->undo.items[i]);
	if (p->raises_schema && schema_replays_before(p->old_schema, SCHEMA_OWNERS))
		add_upgraded(&b);
	// A DIP is translated to one VIP only, so the former owner's VIP must yield first.
	for (uint32_t i = 0; i < b.n; i++)
		evaluate_pair(&b, &b.pairs[i], false);
	for (uint32_t i = 0; i < b.n; i++)
		evaluate_pair(&b, &b.pairs[i], true);
	memory_free(b.pairs);
	addr_index_fini(&b.added);
	return b.code;
}

int cluster_state_unbind(struct cluster_state *s, const struct ip_addr *vip)
{
	const struct paged_array *all = &s->store.bindings;
	const struct object_key first = object_key_of_addr(OBJECT_BINDING, vip);
	const struct vip_config *config = store_lookup_vip(&s->store, vip);
	const uint32_t n_kept = config != nullptr && lookup_common(&s->store, vip) != nullptr;
	SCOPED(addr_list_fini) struct addr_list used = {};
	if (store_binding_of(&s->store, vip, n_kept) == nullptr)
		return 0;
	if (config != nullptr)
		TRY(list_used_dips(&s->store, vip, config, &used));
	for (uint32_t i = store_seek(all, &first) + n_kept; i < all->n;) {
		const struct store_mark *mark = store_mark_at(all, i);
		struct ip_addr dip;
		if (!ip_addr_equal(&mark->key.addr, vip))
			break;
		if (ip_addr_parse(mark->key.name, &dip, nullptr) == 0 && addr_list_has(&used, &dip))
			i++;
		else
			TRY(cluster_state_replace(s, &(struct change){ .key = mark->key, .is_delete = true }));
	}
	return 0;
}
