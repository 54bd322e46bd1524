#include "manager/core/queries/query_answer.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/core/networks/dependencies.h"
#include "manager/core/pools/pool_search.h"
#include "manager/core/queries/query_keys.h"
#include "manager/core/state/dirty_vips.h"
#include "manager/core/trust/share.h"

#define BYTES_PER_WORK 64 // of documents

// The keys of a page; some may be there twice.
struct selection {
	const struct sight *sight;
	const struct store *store;
	uint32_t with;
	uint32_t work;
	uint32_t n;
	uint32_t capacity;
	struct object_key *keys;
	const struct network *last_network;
	bool is_short; // of memory
};

static void add_key(struct selection *s, struct object_key key)
{
	struct object_key *keys = memory_grow(s->keys, s->n, &s->capacity, sizeof *keys);
	s->work += QUERY_OBJECT_WORK;
	s->is_short |= keys == nullptr;
	if (keys == nullptr)
		return;
	s->keys = keys;
	keys[s->n++] = key;
}

static void add_mark(struct selection *s, const struct store_mark *mark)
{
	if (mark != nullptr)
		add_key(s, mark->key);
}

// Adds an address's marks whose names begin with `prefix`.
static void add_marks(struct selection *s, enum object_kind kind, const struct ip_addr *addr, const char *prefix)
{
	const struct paged_array *marks = store_objects(s->store, kind);
	struct object_key first = object_key_of_name(kind, prefix);
	first.addr = *addr;
	for (uint32_t i = store_seek(marks, &first); i < marks->n; i++) {
		const struct object_key *key = &store_mark_at(marks, i)->key;
		if (!ip_addr_equal(&key->addr, addr) || strncmp(key->name, prefix, strlen(prefix)) != 0)
			break;
		add_key(s, *key);
	}
}

// Adds a host if it is wanted. A host that is gone is added in any case, with its mark, since it may be revoked.
static void add_host(struct selection *s, const char *name, bool is_wanted)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, name);
	const struct store_mark *gone = store_lookup_mark(s->store, &key);
	add_mark(s, gone);
	if (is_wanted || gone != nullptr)
		add_key(s, object_key_of_name(OBJECT_HOST, name));
}

static void add_group(struct selection *s, const struct ip_addr *id)
{
	s->work += share_document_bytes(nullptr, store_lookup_group(s->store, id)) / BYTES_PER_WORK;
	add_key(s, object_key_of_addr(OBJECT_GROUP, id));
}

// Adds a network, unless `network` is NULL. The members of a network follow one another, so the comparison with the
// last network avoids most repetitions.
static void add_network(struct selection *s, const struct network *network)
{
	if (network == nullptr || network == s->last_network)
		return;
	s->last_network = network;
	s->work += network->n_routes * (uint32_t)sizeof *network->routes / BYTES_PER_WORK;
	add_key(s, object_key_of_addr(OBJECT_NETWORK, &network->id));
}

// Adds a DIP and the related objects that the query asks for, but not the DIP's marks.
static void add_dip(struct selection *s, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_address(s->store, addr);
	const struct dip_policy *policy =
		(s->with & (WITH_POLICY | WITH_GROUPS)) != 0 ? store_lookup_policy(s->store, addr) : nullptr;
	s->work++;
	if (dip == nullptr || !(sight_is_whole(s->sight) || visibility_has_dip(s->sight, addr)))
		return;
	add_key(s, object_key_of_addr(OBJECT_DIP, addr));
	if ((s->with & WITH_NETWORK) != 0)
		add_network(s, block_index_lookup(&s->sight->state->index.blocks, addr));
	add_host(s, dip->host, (s->with & WITH_HOST) != 0);
	if (dip->move.first_host[0] != '\0')
		add_host(s, dip->move.first_host, (s->with & WITH_HOST) != 0);
	if (policy != nullptr)
		add_key(s, object_key_of_addr(OBJECT_DIP_POLICY, addr));
	for (uint32_t i = 0; policy != nullptr && (s->with & WITH_GROUPS) != 0 && i < policy->n_groups; i++)
		add_group(s, &policy->groups[i]);
}

// Adds the VIP's DIPs, each with the marks that count in this VIP.
static void add_dips_of(struct selection *s, const struct vip_config *vip)
{
	char text[IP_ADDR_TEXT_BYTES];
	char endpoints[NAME_BYTES];
	SCOPED(addr_list_fini) struct addr_list dips = {};
	text_format(endpoints, sizeof endpoints, "%s ", ip_addr_format(&vip->vip, text));
	s->is_short |= addr_list_of_dips(vip, &dips) != 0;
	for (uint32_t i = 0; i < dips.n; i++) {
		struct object_key drain = object_key_of_addr(OBJECT_DRAIN, &dips.items[i]);
		add_dip(s, &dips.items[i]);
		add_mark(s, store_lookup_mark(s->store, &drain));
		text_copy(drain.name, sizeof drain.name, text);
		add_mark(s, store_lookup_mark(s->store, &drain));
		add_mark(s, store_lookup_closed_port(s->store, &dips.items[i]));
		add_marks(s, OBJECT_UNHEALTHY, &dips.items[i], endpoints);
	}
}

static uint32_t work_of_vip(const struct store *store, const struct ip_addr *vip)
{
	return share_document_bytes(store_lookup_vip(store, vip), nullptr) / BYTES_PER_WORK;
}

static void add_vip(struct selection *s, const struct ip_addr *addr)
{
	const struct vip_history *history = (s->with & WITH_HISTORY) != 0 ? store_lookup_history(s->store, addr) : nullptr;
	s->work += work_of_vip(s->store, addr);
	add_key(s, object_key_of_addr(OBJECT_VIP, addr));
	add_marks(s, OBJECT_VIP_DIVERT, addr, "");
	add_marks(s, OBJECT_VIP_BLACKHOLE, addr, "");
	add_marks(s, OBJECT_BINDING, addr, "");
	if (history != nullptr) {
		add_key(s, object_key_of_addr(OBJECT_HISTORY, addr));
		s->work += vip_history_count_members(history) / 4;
	}
	const struct vip_config *vip = store_lookup_vip(s->store, addr);
	if ((s->with & WITH_NETWORK) != 0 && vip->network[0] != '\0') {
		const struct ip_addr id = network_id(vip->tenant, vip->network);
		add_network(s, store_lookup_network(s->store, &id));
	}
	if ((s->with & WITH_DIPS) != 0)
		add_dips_of(s, vip);
}

static void add_gone_host(struct selection *s, const struct object_key *key)
{
	uint32_t i = 0;
	add_host(s, key->name, true);
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s->sight->state, key->name, &i)) != nullptr;) {
		if (strcmp(dip->move.first_host, key->name) == 0 &&
		    store_lookup_gone_host(s->store, &dip->dip) == store_lookup_mark(s->store, key) &&
		    visibility_has_dip(s->sight, &dip->dip)) {
			add_dip(s, &dip->dip);
			break;
		}
	}
}

static void add_marks_of_dip(struct selection *s, const struct ip_addr *dip)
{
	add_marks(s, OBJECT_DRAIN, dip, "");
	add_marks(s, OBJECT_UNHEALTHY, dip, "");
}

static void add_dependencies(struct selection *s, const struct network *network)
{
	struct dependency d;
	for (uint32_t cursor = 0; dependencies_next(network, &cursor, &d);) {
		add_dip(s, &d.dip);
		add_mark(s, store_lookup_closed_port(s->store, &d.dip));
		if (d.route == nullptr)
			add_key(s, object_key_of_addr(OBJECT_VIP, &d.dip));
	}
}

static void add_found(struct selection *s, const struct object_key *key)
{
	if (key->kind == OBJECT_VIP) {
		add_vip(s, &key->addr);
	} else if (key->kind == OBJECT_DIP) {
		add_dip(s, &key->addr);
		add_marks_of_dip(s, &key->addr);
	} else if (key->kind == OBJECT_GROUP) {
		add_group(s, &key->addr);
	} else if (key->kind == OBJECT_NETWORK) {
		add_network(s, store_lookup_network(s->store, &key->addr));
	} else if (key->kind == OBJECT_HOST) {
		add_host(s, key->name, true);
	} else if (key->kind == OBJECT_HOST_GONE) {
		add_gone_host(s, key);
	} else {
		add_key(s, *key);
		if (key->kind == OBJECT_POOL) // the leader adds its usage
			s->work += 2 * POOL_FREE_COUNTED;
		if (key->kind == OBJECT_MUX)
			add_key(s, object_key_of_name(OBJECT_MUX_DRAIN, key->name));
	}
}

// Applies the query's tests of a VIP's health, whose cost grows with the size of the VIP.
static bool has_wanted_health(struct cluster_state *state, const struct query *q, struct selection *s,
                              const struct ip_addr *vip)
{
	if (q->by != QUERY_TROUBLE && !q->filter.is_impaired)
		return true;
	s->work += 2 * work_of_vip(s->store, vip);
	if (q->by == QUERY_TROUBLE && dirty_vips_settle(state, vip))
		return false;
	if (!q->filter.is_impaired)
		return true;
	const struct vip_health h = vip_health_of(s->store, store_lookup_vip(s->store, vip));
	return vip_health_grade(&h) != GRADE_WHOLE;
}

static void select_page(struct cluster_state *state, struct query_keys *keys, struct selection *s,
                        struct query_answer *a)
{
	const struct query *q = keys->query;
	const bool sees_all = sight_is_whole(s->sight);
	const bool is_named_dip = q->kind == OBJECT_DIP && q->by == QUERY_KEY;
	struct object_key key;
	struct object_key next = keys->from;
	for (bool is_selected; !a->page.has_next && query_keys_next(keys, &key, &is_selected);) {
		s->work += sees_all && q->by != QUERY_PREFIX ? 1 : 4;
		if (q->by == QUERY_DIP)
			s->work += q->n_addrs / 4;
		if (key.kind == OBJECT_HOST_GONE)
			s->work += 4 * addr_index_count(&state->index.attached, addr_index_key_of_name(key.name));
		if (is_selected && key.kind == OBJECT_VIP)
			is_selected = has_wanted_health(state, q, s, &key.addr);
		if (key.kind == OBJECT_NETWORK && q->by == QUERY_TROUBLE) {
			const struct network *network = store_lookup_network(s->store, &key.addr);
			s->work += network != nullptr ? network->n_routes : 0;
			if (is_selected)
				add_dependencies(s, network);
		}
		if (is_selected && vip_versions_cover(key.kind))
			a->page.found_version = vip_versions_present(&state->versions, &key.addr, true);
		if (is_selected)
			add_found(s, &key);
		else if (is_named_dip) // it can be drained although no VM has it
			add_marks_of_dip(s, &key.addr);
		a->page.n_found += is_selected;
		if (is_selected || sees_all || a->page.n_found == 0)
			next = keys->from;
		a->page.has_next =
			!keys->is_over && (s->work >= QUERY_PAGE_WORK || (q->limit != 0 && a->page.n_found == q->limit));
	}
	if (!a->page.has_next)
		return;
	a->is_private = !sees_all && !is_named_dip && a->page.n_found == 0;
	a->page.next.addr = next.addr;
	memcpy(a->page.next.name, next.name, sizeof next.name);
}

static int compare_keys(const void *a, const void *b)
{
	return object_key_compare(a, b);
}

static int copy_objects(struct selection *s, struct change_list *objects)
{
	qsort(s->keys, s->n, sizeof *s->keys, compare_keys);
	for (uint32_t i = 0; i < s->n; i++) {
		struct change c;
		if (i > 0 && object_key_equal(&s->keys[i - 1], &s->keys[i]))
			continue;
		if (store_get_change(s->store, &s->keys[i], &c) != 0 || (!c.is_delete && change_list_append(objects, &c) != 0))
			return ERR_NO_MEMORY;
	}
	sight_filter_objects(s->sight, true, objects);
	return 0;
}

static struct query_totals totals_of(const struct sight *sight)
{
	const struct store *store = &sight->state->store;
	if (!sight_is_whole(sight) && (sight->role != IDENTITY_PLACER || sight->grant != nullptr))
		return (struct query_totals){};
	return (struct query_totals){ .is_known = true,
		                          .n_vips = sight_is_whole(sight) ? store->vips.n : 0,
		                          .n_attached = store->dips.n,
		                          .n_stopped = store->stopped.n };
}

int query_answer(struct cluster_state *state, const struct identity *who, const struct query *q,
                 struct query_answer *ret_answer, struct error *err)
{
	const struct sight sight = sight_of(state, who);
	struct selection s = { .sight = &sight, .store = &state->store, .with = q->with };
	struct query_answer a = { .page.is_selected = true };
	struct query_keys keys;
	TRY(query_keys_init(&keys, &sight, q, err));
	add_key(&s, (struct object_key){ .kind = OBJECT_CLUSTER });
	add_key(&s, (struct object_key){ .kind = OBJECT_SETTINGS });
	add_key(&s, (struct object_key){ .kind = OBJECT_KEYS });
	select_page(state, &keys, &s, &a);
	query_keys_fini(&keys);
	const int code = s.is_short ? ERR_NO_MEMORY : copy_objects(&s, &a.objects);
	memory_free(s.keys);
	if (code != 0) {
		change_list_fini(&a.objects);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	if (q->by == QUERY_TROUBLE)
		a.page.totals = totals_of(&sight);
	a.work = s.work;
	*ret_answer = a;
	return 0;
}
