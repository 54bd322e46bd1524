#include "manager/core/distribution/explain_visibility.h"

#include <stdcountof.h>
#include <string.h>

#include "manager/core/trust/rights.h"

static bool has_vip_at(const struct sight *sight, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_match_vip(&sight->state->store, addr);
	return vip != nullptr && sight_has_vip(sight, &vip->vip);
}

static bool owns_dip(const struct sight *sight, const struct ip_addr *dip)
{
	return rights_has_dip(&sight->state->store, sight->grant, dip);
}

static bool leads_to(const struct sight *sight, const struct explain_trail *trail, const char *host)
{
	const struct dip_info *dip = store_lookup_dip(&sight->state->store, &trail->to);
	if (dip == nullptr)
		dip = cluster_state_lookup_via(sight->state, &trail->to);
	return dip != nullptr && strcmp(dip->host, host) == 0 && visibility_has_dip(sight, &dip->dip);
}

bool explain_is_for_receiver(const struct sight *sight, const struct explain_query *query)
{
	const struct network *network = block_index_lookup(&sight->state->index.blocks, &query->src);
	const struct dip_info *receiver = store_lookup_dip(&sight->state->store, &query->dst);
	if (receiver == nullptr || strcmp(receiver->host, query->name) != 0)
		return false;
	if (block_index_lookup(&sight->state->index.blocks, &query->dst) == nullptr)
		return dip_policy_is_closed(store_lookup_policy(&sight->state->store, &query->dst)) &&
		       owns_dip(sight, &query->dst);
	return network != nullptr && network_find_block(network, &query->dst) >= 0 && owns_dip(sight, &query->src);
}

int explain_visibility_admit(const struct sight *sight, const struct explain_trail *trail, struct explain_query *query,
                             struct error *err)
{
	bool is_own;
	if (sight_is_whole(sight))
		return 0;
	if (query->inner.n_packet > 0) {
		is_own = !query->is_from_vm && (trail->is_routed || has_vip_at(sight, &trail->vip)) &&
		         leads_to(sight, trail, query->name);
		query->dst = trail->vip;
		query->inner = trail->packet;
	} else if (query->is_from_vm) {
		is_own = owns_dip(sight, &query->src);
	} else {
		is_own = has_vip_at(sight, &query->dst) || explain_is_for_receiver(sight, query);
	}
	return is_own ? 0
	              : error_set(err, ERR_DENIED,
	                          "explain: a tenant may trace only packets to its own VIPs and from its own DIPs");
}

// Has a VM on the sender's host decided?
static bool is_of_receiver(const struct explain_answer *a)
{
	static const char *const reasons[] = { "group_in", "vm_closed", "access_denied", "vm_not_ready" };
	const bool has_left_sender = a->interface[0] != '\0';
	for (size_t i = 0; has_left_sender && i < countof(reasons); i++)
		if (strcmp(a->reason, reasons[i]) == 0)
			return true;
	return a->verdict == EXPLAIN_DELIVERED;
}

// Another tenant's VM looks like any destination, wherever it runs and whatever its rules say.
static void hide_receiver(const struct explain_query *query, struct explain_answer *a)
{
	if (is_of_receiver(a)) {
		a->verdict = EXPLAIN_SENT;
		memset(a->reason, 0, sizeof a->reason);
	}
	a->from = (struct ip_addr){ { 0 } };
	a->to = a->verdict == EXPLAIN_SENT ? query->dst : a->from;
	a->is_direct = false;
	a->begins = a->begins && ip_addr_equal(&a->dip, &query->src);
}

void explain_visibility_filter(const struct sight *sight, const struct explain_query *query,
                               struct explain_answer *answer, struct explain_trail *trail)
{
	if (sight_is_whole(sight))
		return;
	const bool is_routed = !ip_addr_is_unspecified(&answer->next_hop); // so it stays in the tenant's network
	const bool goes_on =
		(!query->is_from_vm || is_routed) && answer->verdict == EXPLAIN_SENT && answer->outer.n_packet > 0;
	*trail =
		goes_on ? (struct explain_trail){ query->dst, answer->to, answer->outer, is_routed } : (struct explain_trail){};
	answer->outer = (struct explain_packet){ .n_packet = goes_on };
	answer->is_overloaded = false;
	if (query->is_from_vm && !is_routed && !owns_dip(sight, &query->dst) && !has_vip_at(sight, &query->dst))
		hide_receiver(query, answer);
}
