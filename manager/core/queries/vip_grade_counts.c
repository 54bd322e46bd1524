#include "manager/core/queries/vip_grade_counts.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/core/queries/query_answer.h"
#include "manager/core/state/dirty_vips.h"

static int grade_some(struct cluster_state *state)
{
	const struct ip_addr *addr;
	for (uint32_t work = 0; work < QUERY_PAGE_WORK && (addr = dirty_vips_next_ungraded(state)) != nullptr;) {
		const struct vip_config *vip = store_lookup_vip(&state->store, addr);
		work += QUERY_OBJECT_WORK;
		for (uint32_t i = 0; i < vip->n_endpoints; i++)
			work += vip->endpoints[i].n_dips;
		TRY(dirty_vips_grade(state, vip));
	}
	return 0;
}

// The tenants that a reader sees, as keys, so that the pass over all entries needs no look-up in the store.
struct tenant_keys {
	bool has_all;
	uint32_t n;
	uint64_t items[LIMIT_GRANT_TENANTS];
};

static bool has_key(const struct tenant_keys *keys, uint64_t key)
{
	for (uint32_t i = 0; i < keys->n; i++)
		if (keys->items[i] == key)
			return true;
	return keys->has_all;
}

// Collects the keys of the tenants that the reader sees. Returns the number of these tenants' VIPs.
static uint32_t find_tenants(const struct sight *sight, struct tenant_keys *keys)
{
	const struct grant *g = sight->role == IDENTITY_TENANT ? sight->grant : nullptr;
	uint32_t n_vips = 0;
	keys->has_all = sight_is_whole(sight) || grant_has_tenant(g, GRANT_ALL_TENANTS);
	for (uint32_t i = 0; g != nullptr && i < g->n_tenants; i++) {
		const uint64_t key = addr_index_key_of_name(g->tenants[i].name);
		if (has_key(keys, key))
			continue;
		keys->items[keys->n++] = key;
		n_vips += addr_index_count(&sight->state->index.vips, key);
	}
	return keys->has_all ? sight->state->store.vips.n : n_vips;
}

static void count_grades(const struct sight *sight, struct vip_grade_counts *c)
{
	struct tenant_keys keys = {};
	uint32_t n_faulty[GRADE_WHOLE] = {};
	c->n_vips = find_tenants(sight, &keys);
	for (uint32_t i = 0; i < sight->state->graded.n; i++) {
		const struct graded_vip *v = paged_array_at(&sight->state->graded, i);
		if (!has_key(&keys, v->tenant_key))
			continue;
		c->n_down += v->grade == GRADE_DOWN;
		c->n_away += v->grade == GRADE_AWAY;
		c->n_reduced += v->grade == GRADE_REDUCED;
		if (v->is_faulty && n_faulty[v->grade]++ < VIP_COUNTS_EXAMPLES && sight_has_vip(sight, &v->vip))
			c->worst[c->n_worst++] = v->vip;
		else
			c->n_unlisted += v->is_faulty;
	}
}

static void count_fault(const struct cluster_state *state, const struct traffic_finding *f, struct ip_addr *last_vip,
                        struct traffic_findings *reply)
{
	if (reply->n < VIP_COUNTS_EXAMPLES)
		reply->items[reply->n++] = *f;
	else
		reply->census.n_unlisted++;
	if (ip_addr_equal(last_vip, &f->key.vip))
		return;
	*last_vip = f->key.vip;
	const enum vip_grade grade = dirty_vips_last_grade(state, last_vip);
	reply->census.n_failing += grade == GRADE_REDUCED || grade == GRADE_WHOLE;
	reply->census.n_reduced -= grade == GRADE_REDUCED;
}

static int count_failing(const struct sight *sight, const struct traffic_judge *judge, struct traffic_findings *reply)
{
	struct findings_request request = {};
	struct traffic_findings page = { .has_more = true };
	struct ip_addr last_vip = {};
	while (page.has_more) {
		if (traffic_evaluator_list(judge, sight, &request, &page) != 0)
			return ERR_NO_MEMORY;
		for (uint32_t i = 0; i < page.n; i++) {
			request.after = page.items[i].key;
			if (traffic_finding_is_fault(&page.items[i]))
				count_fault(sight->state, &page.items[i], &last_vip, reply);
		}
		memory_free(page.items);
	}
	return 0;
}

int vip_grade_counts_collect(struct cluster_state *state, const struct sight *sight, const struct traffic_judge *judge,
                             struct traffic_findings *reply)
{
	TRY(grade_some(state));
	if (dirty_vips_next_ungraded(state) != nullptr)
		return 0;
	reply->items = memory_array(VIP_COUNTS_EXAMPLES, sizeof *reply->items);
	reply->census.worst = memory_array(VIP_COUNTS_WORST_MAX, sizeof *reply->census.worst);
	if (reply->items == nullptr || reply->census.worst == nullptr)
		return ERR_NO_MEMORY;
	reply->census.is_known = true;
	count_grades(sight, &reply->census);
	return count_failing(sight, judge, reply);
}
