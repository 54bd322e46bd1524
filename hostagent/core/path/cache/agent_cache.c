#include "hostagent/core/path/cache/agent_cache.h"

#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/path/output/egress.h"

// Does the agent do nothing for the flow's packets but rewrite and count them?
static bool only_follows(const struct agent *a, const struct packet *p, const struct decision *d)
{
	return d->by == BY_FLOW && d->flow_op == OP_FOLLOW && (d->notes & ~(uint32_t)NOTE_OWN_MAC) == 0 &&
	       flow_entry_is_steady(d->flow, packet_direction(p), 0) && !flow_state_is_query(flow_entry_state(d->flow)) &&
	       !flow_review_would_end(a, d->flow);
}

// The trial of a flow puts a packet from its middle through the stages that only decide.
static bool decide_flow(const struct agent *a, struct cache_trial *t)
{
	struct cache_entry *e = &t->entry;
	const struct cache_report middle = { .key = e->key, .l4_bytes = sizeof(struct tcp_header), .tcp_flags = TCP_ACK };
	struct rebuilt_packet packet;
	struct decision d;
	if (!rebuilt_enter(a, &middle, &packet) || !rebuilt_decide(a, &packet, &d) || !only_follows(a, &packet.io.in, &d))
		return false;
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, d.flow);
	reports_translate(a, &tuple, (enum cache_action)e->key.action, e->addr, &e->ports);
	e->mtu = e->key.action == CACHE_REPLY ? a->uplink_mtu : services_machine_mtu(a);
	t->cookie =
		(struct cache_cookie){ .flow = (uint32_t)(d.flow - a->flows.entries), .meter = metering_meter_of(a, d.flow) };
	return true;
}

static enum punt_reason decide(void *user, struct cache_trial *t)
{
	const struct agent *a = user;
	t->is_volatile = true;
	if (!reports_can_be_read(a))
		return PUNT_RESTART;
	if (t->entry.key.action != CACHE_UNWRAP && a->config->has_egress_limits &&
	    egress_is_limited(a, &(struct agent_packet){ .port = a->config->machine_port }, 1))
		return PUNT_RATE_LIMIT;
	if (t->entry.key.action == CACHE_SERVE)
		return services_decide(a, t) ? PUNT_NONE : PUNT_NO_ENDPOINT;
	return decide_flow(a, t) ? PUNT_NONE : PUNT_SPECIAL_FLOW;
}

static void count(void *user, const struct cache_traffic *t)
{
	struct agent *a = user;
	reports_count(a, t->key, t->cookie.meter, t->counts.packets, t->counts.bytes);
	if (t->is_open && a->config != NULL)
		agent_flow_see(a, &a->flows.entries[t->cookie.flow]);
}

static void prepare(void *user, struct cache_board *board, struct cache_kept kept[2])
{
	const struct agent *a = user;
	if (a->config == NULL)
		return;
	board->hash_seed = a->config->hash.seed;
	board->hash_of_identifier = a->config->hash.of_identifier;
	services_keep_clients(a, kept);
}

bool agent_cache_create(struct agent *a, const struct cache_memory *memory)
{
	a->cache = flow_cache_create(memory, &(struct cache_program){ decide, count, prepare, a });
	return a->cache != NULL;
}

void agent_cache_update(struct agent *a)
{
	(void)flow_cache_sweep(a->cache);
	__atomic_store_n(&a->counters.cache_entries, flow_cache_totals(a->cache)->n_open, __ATOMIC_RELAXED);
	__atomic_store_n(&a->counters.cache_full, flow_cache_totals(a->cache)->n_without_room, __ATOMIC_RELAXED);
}
