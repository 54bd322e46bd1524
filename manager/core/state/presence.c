#include "manager/core/state/presence.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/objects/machine.h"
#include "common/model/priorities.h"
#include "common/model/replay/old_schemas.h"

static uint32_t count_present(const struct endpoint_verdict *v)
{
	return (uint32_t)(v->n_dips - v->n_detached - v->n_closed);
}

// Evaluates the DIP as an endpoint of the VIP would.
static bool is_present(const struct store *store, const struct vip_config *vip, const struct ip_addr *dip)
{
	struct endpoint_dip member = { .dip = *dip };
	const struct endpoint alone = { .n_dips = 1, .dips = &member };
	const struct endpoint_verdict verdict = generations_verdict(store, vip, &alone);
	return count_present(&verdict) == 1;
}

// Returns the VIP's weight by the number of its present DIPs, or 0 if the weight follows from its configuration.
static uint32_t find_weight(const struct store *store, const struct vip_config *vip,
                            const struct endpoint_verdict *verdicts)
{
	uint32_t n = 0;
	if (vip->weight != 0)
		return 0;
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		n += is_present(store, vip, &vip->snat_dips[i]);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (count_present(&verdicts[i]) > n)
			n = count_present(&verdicts[i]);
	n = n > 0 ? n : 1;
	return n < vip_longest_list(vip) ? n : 0;
}

// Returns true if the DIP's agent supports searches. An agent in an old log may lack that support, and would begin a
// connection for any SYN that searches for its client there.
static bool may_be_searched(const struct store *store, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_dip(store, addr);
	const struct node_info *host = dip != nullptr ? store_lookup_host(store, dip->host) : nullptr;
	return host != nullptr && host->knows_search;
}

// Returns true if an instance of this listed address is healthy, and not outside the serving priorities.
static bool has_healthy_instance(const struct store *store, const struct ip_addr *vip, const struct endpoint *e,
                                 const struct endpoint_dip *d, uint64_t serving)
{
	for (; d != nullptr; d = endpoint_next_instance(e, d))
		if (store_lookup_backend_health(store, vip, e, d) == nullptr &&
		    !priorities_outrank(serving, endpoint_dip_priority(d)))
			return true;
	return false;
}

// Sorts the DIPs of an endpoint's generations by whether their health and priority let them keep clients.
static int classify_members(const struct store *store, const struct vip_config *vip, const struct endpoint_history *h,
                            struct addr_list *eligible, struct addr_list *ineligible)
{
	const struct vip_history *before = store_lookup_history(store, &vip->vip);
	const struct endpoint *e = vip_config_lookup_endpoint(vip, h->protocol, h->port);
	const bool trusts_removed = e->probe.type == PROBE_NONE || replays_before(store, SCHEMA_CLUSTERS);
	const uint64_t serving = store->schema >= SCHEMA_EXPLICIT ? priorities_find_serving(e, h) : 0;
	SCOPED_MEMORY struct ip_addr *dips = nullptr;
	uint32_t n = 0;
	TRY(endpoint_history_list_dips(h, &dips, &n));
	for (uint32_t i = 0; i < n; i++) {
		const struct endpoint_dip *listed = endpoint_lookup_dip(e, &dips[i]);
		const bool was_keeper = before != nullptr && vip_history_is_keeper(before, &dips[i]);
		const bool is_eligible = listed != nullptr ? has_healthy_instance(store, &vip->vip, e, listed, serving)
		                                           : trusts_removed && was_keeper && !priorities_outrank(serving, 1);
		const bool may_be_asked = h->n_merged == 0 || may_be_searched(store, &dips[i]);
		TRY(addr_list_append(is_eligible && may_be_asked ? eligible : ineligible, &dips[i]));
	}
	return 0;
}

static int find_keepers(const struct store *store, const struct vip_config *vip, struct vip_history *h)
{
	SCOPED(addr_list_fini) struct addr_list eligible = {};
	SCOPED(addr_list_fini) struct addr_list ineligible = {};
	for (uint32_t i = 0; i < h->n_endpoints; i++)
		if (endpoint_history_present(&h->endpoints[i])->is_by_client)
			TRY(classify_members(store, vip, &h->endpoints[i], &eligible, &ineligible));
	addr_list_make_set(&eligible);
	addr_list_make_set(&ineligible);
	for (uint32_t i = 0; i < eligible.n; i++) {
		const struct ip_addr dip = eligible.items[i];
		bool is_unhealthy;
		(void)sorted_find(&dip, ineligible.items, ineligible.n, sizeof dip, ip_addr_compare_items, &is_unhealthy);
		if (!is_unhealthy && is_present(store, vip, &dip) && !vip_history_is_gone(h, &dip) &&
		    store_lookup_gone_host(store, &dip) == nullptr)
			eligible.items[h->n_keepers++] = dip;
	}
	h->keepers = memory_copy(eligible.items, h->n_keepers * sizeof *h->keepers);
	return h->keepers == nullptr ? ERR_NO_MEMORY : 0;
}

// Lists the servers' addresses that the VIP's endpoints may use as soon as they report that they serve.
static int find_wanted(const struct store *store, const struct vip_config *vip, struct vip_history *h)
{
	SCOPED(addr_list_fini) struct addr_list wanted = {};
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
		for (const struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++)
			if (dip_info_is_machine(store_lookup_dip(store, &d->dip)) && is_present(store, vip, &d->dip) &&
			    store_lookup_drain(store, &d->dip, &vip->vip) == nullptr)
				TRY(addr_list_append(&wanted, &d->dip));
	addr_list_make_set(&wanted);
	h->n_wanted = wanted.n <= HISTORY_WANTED_MAX ? wanted.n : 0;
	h->wanted = memory_copy(wanted.items, h->n_wanted * sizeof *h->wanted);
	return h->wanted == nullptr ? ERR_NO_MEMORY : 0;
}

int presence_complete(const struct store *store, const struct vip_config *vip, const struct endpoint_verdict *verdicts,
                      struct vip_history **history)
{
	if (replays_before(store, SCHEMA_OWNERS))
		return 0;
	const uint32_t weight = find_weight(store, vip, verdicts);
	if (*history == nullptr && weight == 0)
		return 0;
	if (*history == nullptr)
		*history = memory_array(1, sizeof **history);
	if (*history == nullptr)
		return ERR_NO_MEMORY;
	(*history)->vip = vip->vip;
	(*history)->weight = weight;
	int code = find_keepers(store, vip, *history);
	if (code == 0 && !replays_before(store, SCHEMA_RELEASES) && (*history)->n_endpoints > 0)
		code = find_wanted(store, vip, *history);
	if (code != 0)
		vip_history_destroy(*history);
	return code;
}

int presence_list_vips(const struct cluster_state *s, const struct object_key *key, struct addr_list *vips)
{
	const bool is_port = key->kind == OBJECT_UNHEALTHY && key->name[0] == '\0';
	if (replays_before(&s->store, SCHEMA_OWNERS) ||
	    (key->kind != OBJECT_DIP && key->kind != OBJECT_DIP_POLICY && !is_port))
		return 0;
	uint32_t i = 0;
	for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, &key->addr, &i)) != nullptr;)
		if (vip->n_snat_dips > 1 && addr_list_append(vips, &vip->vip) != 0)
			return ERR_NO_MEMORY;
	i = 0;
	for (const struct vip_history *h; (h = cluster_state_next_history(s, &key->addr, &i)) != nullptr;)
		if (h->n_keepers > 0 && addr_list_append(vips, &h->vip) != 0)
			return ERR_NO_MEMORY;
	return 0;
}
