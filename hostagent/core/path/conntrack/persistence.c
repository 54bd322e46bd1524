#include "hostagent/core/path/conntrack/persistence.h"

#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/packet/addresses.h"

struct stick_key persistence_key(const struct agent *a, const struct flow_tuple *t)
{
	struct stick_key key = { .client = ip_addr_from_v4(addr_ref_ip4(t->remote)) };
	if (t->remote6 != nullptr)
		memcpy(key.client.bytes, t->remote6, sizeof key.client.bytes);
	addr_handles_expand(agent_handles(a), t->vip, key.vip.bytes);
	addr_handles_expand(agent_handles(a), t->dip, key.dip.bytes);
	return key;
}

bool persistence_read_tuple(const struct agent *a, const struct stick_entry *e, struct flow_tuple *ret_tuple)
{
	const bool is_ip6 = !ip_addr_is_v4(&e->key.vip);
	*ret_tuple = (struct flow_tuple){ .remote = addr_ref_of_ip4(ip_addr_to_v4(&e->key.client)),
		                              .vip = agent_lookup_ref(a, &e->key.vip),
		                              .dip = agent_lookup_ref(a, &e->key.dip),
		                              .vip_port = e->vip_port,
		                              .dip_port = e->dip_port,
		                              .protocol = e->protocol,
		                              .remote6 = is_ip6 ? e->key.client.bytes : nullptr };
	return !addr_ref_is_none(ret_tuple->vip) && !addr_ref_is_none(ret_tuple->dip);
}

// A DIP whose host the leader misses is no keeper, but its filters may serve on while it is present.
const struct endpoint_owners *persistence_find_owners(const struct agent *a, const struct flow_tuple *t)
{
	const struct endpoint_owners *o = chain_find_endpoint(a->config, t->vip, t->vip_port, t->protocol);
	if (o == nullptr || o->affinity_timeout_s == 0)
		return nullptr;
	return owners_is_present(o, t->dip) || owners_is_keeper(o, t->dip) ? o : nullptr;
}

static void note_outcome(struct agent *a, const struct flow_entry *e, bool was_served)
{
	if (a->config == nullptr || !flow_entry_is_balanced(e))
		return;
	const struct flow_tuple t = chain_tuple_of(a, e);
	const struct endpoint_owners *o = persistence_find_owners(a, &t);
	if (o == nullptr)
		return;
	const struct stick_entry entry = { .key = persistence_key(a, &t),
		                               .seen_s = e->seen_s,
		                               .timeout_s = o->affinity_timeout_s,
		                               .vip_port = o->vip_port,
		                               .dip_port = t.dip_port,
		                               .protocol = o->protocol };
	if (was_served)
		counter_add(&a->counters.affinity_evictions, stick_table_insert(&a->sticks, &entry, a->flows.now_s));
	else if (!owners_is_present(o, t.dip))
		stick_table_remove(&a->sticks, &entry.key);
}

void persistence_on_ended(struct agent *a, const struct flow_entry *e, bool was_established)
{
	const enum flow_state state = flow_entry_state(e);
	const bool has_failed = state == FLOW_REFUSED || state == FLOW_FORBIDDEN || state == FLOW_UDP_LOST;
	if (has_failed || was_established)
		note_outcome(a, e, !has_failed);
}

void persistence_on_removed(struct agent *a, const struct flow_entry *e)
{
	const enum flow_state state = flow_entry_state(e);
	if (!flow_state_is_over(state) && !flow_entry_is_evictable(e))
		note_outcome(a, e, state != FLOW_UDP_DOUBTED || e->asked_ms == 0);
}
