#include "hostagent/core/path/cache/agent_cache.h"

#include "hostagent/core/path/cache/reach.h"
#include "hostagent/core/path/cache/special_flows.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/fastpath/fastpath.h"

static enum punt_reason decide(void *user, struct cache_dry_run *t)
{
	struct agent *a = user;
	if (!reach_has_machine(a))
		return PUNT_RESTART;
	const enum punt_reason refusal = reach_name_port(a, reach_find_dip(a, &t->entry.key), t);
	if (refusal != PUNT_NONE)
		return refusal;
	if (t->entry.key.action == CACHE_SERVE)
		return services_decide(a, t);
	return special_flows_decide(a, t);
}

// Keeps a direct connection in the table while the filters carry its remote's packets.
static void prolong_direct(struct agent *a, const struct cache_key *key)
{
	const struct addr_ref remote = cache_addr_is_ip6(key->src)
	                                   ? flow_table_addr_hash(&a->flows, (const uint8_t *)key->src)
	                                   : reach_ref_of(a, key->src);
	const struct flow_key reply = flow_key_make(reach_ref_of(a, key->dst), remote, (be16)(key->ports >> 16),
	                                            (be16)key->ports, (uint8_t)key->protocol, FLOW_REPLY);
	(void)direct_table_note(&a->direct, flow_table_hash(&a->flows, &reply), key->protocol == IP_PROTO_TCP ? TCP_ACK : 0,
	                        a->flows.now_s);
}

static void count(void *user, const struct cache_traffic *t)
{
	struct agent *a = user;
	const enum flow_direction direction = t->key->action == CACHE_REPLY ? FLOW_REPLY : FLOW_INBOUND;
	if (t->key->action == CACHE_SERVE)
		return;
	record_sync_count(a, direction, t->cookie, t->counts.packets, t->counts.bytes);
	if (t->is_open && direction == FLOW_INBOUND && t->cookie.counted_as == COUNTED_AS_PLAIN && t->counts.packets > 0)
		prolong_direct(a, t->key);
	if (t->is_open && a->config != nullptr && t->cookie.flow != SPECIAL_NO_FLOW &&
	    a->flows.entries[t->cookie.flow].state != FLOW_FREE)
		agent_flow_see(a, &a->flows.entries[t->cookie.flow]);
}

static void prepare(void *user, struct cache_control *control, struct punt_list punt_lists[2])
{
	const struct agent *a = user;
	if (a->config == nullptr)
		return;
	control->hash_seed = a->config->hash.seed;
	control->hash_of_identifier = a->config->hash.of_identifier;
	services_fill_punt_lists(a, punt_lists);
}

bool agent_cache_create(struct agent *a, const struct cache_memory *memory)
{
	a->cache = flow_cache_create(memory, &(struct cache_program){ decide, count, prepare, a });
	a->records = memory->records;
	if (a->cache == nullptr)
		return false;
	a->news.n_granted = 0;
	record_sync_grant_openings(a);
	return true;
}

void agent_cache_review(struct agent *a)
{
	flow_cache_review(a->cache);
	record_sync_catch_up(a); // reads the flows that began under the earlier configuration
}

void agent_cache_update(struct agent *a)
{
	record_sync_poll(a);
	if (agent_flows_were_refused(a) && !a->news.knows_of_refusals)
		flow_cache_review(a->cache); // the filters must open no more flows
	a->news.knows_of_refusals = agent_flows_were_refused(a);
	(void)flow_cache_sweep(a->cache);
	uint64_t *n_remaps = &flow_cache_control_block(a->cache)->n_remaps;
	if (__atomic_load_n(n_remaps, __ATOMIC_RELAXED) != 0)
		counter_add(&a->counters.client_ports_changed, __atomic_exchange_n(n_remaps, 0, __ATOMIC_RELAXED));
	__atomic_store_n(&a->counters.cache_entries, flow_cache_totals(a->cache)->n_open, __ATOMIC_RELAXED);
	__atomic_store_n(&a->counters.cache_full, flow_cache_totals(a->cache)->n_without_room, __ATOMIC_RELAXED);
}
