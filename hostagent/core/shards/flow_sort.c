#include "hostagent/core/shards/flow_sort.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "hostagent/core/flows/flow_table_layout.h"

// ---- Placing ports ----

struct port_flows {
	uint16_t port;
	uint8_t home; // the table that has most of them, or NO_SHARD
	uint32_t n_at_home;
	uint64_t n;
};

struct shard_load {
	uint32_t n_ports;
	int64_t room; // ports that leave give none back, so flows can move in any order
};

static uint16_t port_of(const struct agent_config *c, struct addr_ref dip)
{
	const uint16_t port = agent_config_lookup_dip(c, dip);
	const struct agent_move *m = port == AGENT_NO_PORT ? agent_config_lookup_move(c, dip) : nullptr;
	return m != nullptr ? m->port : port;
}

static void count_flows(const struct flow_table *t, uint8_t shard, const struct agent_config *c,
                        struct port_flows *ports)
{
	uint32_t n[AGENT_PORTS_MAX] = {};
	for (uint32_t i = 0; i < t->high_water; i++) {
		const uint16_t port = t->entries[i].state != FLOW_FREE ? port_of(c, t->entries[i].dip) : AGENT_NO_PORT;
		if (port != AGENT_NO_PORT)
			n[port]++;
	}
	for (uint16_t i = 0; i < c->n_ports; i++) {
		ports[i].n += n[i];
		if (n[i] > ports[i].n_at_home) {
			ports[i].n_at_home = n[i];
			ports[i].home = shard;
		}
	}
}

static int compare_busiest_first(const void *a, const void *b)
{
	const struct port_flows *p = a;
	const struct port_flows *q = b;
	if (p->n != q->n)
		return p->n > q->n ? -1 : 1;
	return p->port - q->port;
}

// The shard with the fewest ports among those that have room, or else the one with the most room.
static uint8_t choose_shard(const struct shard_load *loads, uint32_t n_shards, int64_t n_flows)
{
	uint8_t best = 0;
	for (uint32_t i = 1; i < n_shards; i++) {
		const bool both_have_room = loads[i].room >= n_flows && loads[best].room >= n_flows;
		if (both_have_room && loads[i].n_ports != loads[best].n_ports ? loads[i].n_ports < loads[best].n_ports
		                                                              : loads[i].room > loads[best].room)
			best = (uint8_t)i;
	}
	return best;
}

static void place_port(struct agent_config *c, const struct port_flows *p, struct shard_load *loads, uint32_t n_shards)
{
	const uint8_t to = choose_shard(loads, n_shards, (int64_t)p->n);
	if (p->home < n_shards) {
		if (loads[to].room < (int64_t)p->n || loads[to].n_ports + 2 > loads[p->home].n_ports)
			return;
		loads[p->home].n_ports--;
	}
	c->shard_of_port[p->port] = to;
	loads[to].n_ports++;
	loads[to].room -= (int64_t)p->n;
}

// A crowded shard first gives away every other port, so that the busiest ones do not end up together.
static void even_out(struct agent_config *c, struct port_flows *ports, struct shard_load *loads, uint32_t n_shards)
{
	for (uint32_t round = 0; round < 2; round++)
		for (uint32_t i = 0; i < c->n_ports; i++)
			if ((i % n_shards == 0) == round && ports[i].home < n_shards && ports[i].port != c->machine_port)
				place_port(c, &ports[i], loads, n_shards);
}

void flow_sort_place(const struct flow_tables *tables, struct agent_config *c)
{
	const uint32_t n_shards = tables->n_shards;
	struct port_flows ports[AGENT_PORTS_MAX];
	struct shard_load loads[AGENT_WORKERS_MAX];
	if (n_shards <= 1)
		return;
	for (uint16_t i = 0; i < c->n_ports; i++)
		ports[i] = (struct port_flows){ .port = i, .home = i == c->machine_port ? HOST_SHARD : NO_SHARD };
	for (uint8_t i = 0; i < AGENT_WORKERS_MAX; i++) {
		count_flows(&tables->of[i], i, c, ports);
		loads[i] = (struct shard_load){ .room = tables->of[i].capacity - tables->of[i].n_flows };
	}
	qsort(ports, c->n_ports, sizeof *ports, compare_busiest_first);
	for (const struct port_flows *p = ports; p < ports + c->n_ports; p++) {
		c->shard_of_port[p->port] = p->home;
		if (p->home < n_shards) {
			loads[p->home].n_ports++;
			loads[p->home].room -= (int64_t)(p->n - p->n_at_home);
		}
	}
	for (const struct port_flows *p = ports; p < ports + c->n_ports; p++)
		if (p->home >= n_shards && p->n > 0)
			place_port(c, p, loads, n_shards);
	even_out(c, ports, loads, n_shards);
	agent_config_place_rest(c, nullptr, n_shards);
}

// ---- Moving flows ----

static bool outranks(const struct flow_entry *e, const struct flow_entry *other)
{
	if (flow_entry_is_passed(e) != flow_entry_is_passed(other))
		return flow_entry_is_passed(other);
	if (flow_entry_is_evictable(e) != flow_entry_is_evictable(other))
		return flow_entry_is_evictable(other);
	return e->seen_s > other->seen_s;
}

// Two shards may have one key, for example after a client has reused its port for another VM. False: the flow in `to` stays.
static bool free_keys(struct flow_table *to, const struct flow_tuple *tuple, const struct flow_entry *e)
{
	const struct flow_key keys[] = { flow_tuple_key(tuple, FLOW_INBOUND), flow_tuple_key(tuple, FLOW_REPLY) };
	struct flow_entry *others[2];
	for (size_t i = 0; i < 2; i++) {
		others[i] = flow_table_lookup(to, &keys[i], flow_table_hash(to, &keys[i]));
		if (others[i] != nullptr && !outranks(e, others[i]))
			return false;
	}
	for (size_t i = 0; i < 2; i++)
		if (others[i] != nullptr && others[i]->state != FLOW_FREE)
			flow_table_remove(to, others[i]);
	return true;
}

static bool evict(struct flow_table *t, uint32_t *cursor)
{
	for (; *cursor < t->high_water; ++*cursor)
		if (flow_entry_is_evictable(&t->entries[*cursor])) {
			flow_table_remove(t, &t->entries[*cursor]);
			return true;
		}
	return false;
}

static void move_flow(struct flow_table *to, uint32_t *cursor, struct flow_table *from, struct flow_entry *e,
                      struct flow_sort_counts *counts)
{
	const struct flow_tuple tuple = flow_entry_tuple_for(to, from, e);
	const bool is_wanted = free_keys(to, &tuple, e);
	if (is_wanted && flow_table_is_full(to) && !flow_entry_is_evictable(e))
		counts->n_lost += evict(to, cursor);
	if (!is_wanted || flow_table_insert_copy(to, &tuple, e))
		counts->n_moved++;
	else
		counts->n_lost++;
	atomic_signal_fence(memory_order_seq_cst);
	flow_table_remove(from, e);
}

// A table must not claim an older configuration than the flows that it gets began under.
static void share_config_version(const struct flow_tables *tables)
{
	uint64_t newest = 0;
	for (const struct flow_table *t = tables->of; t < tables->of + AGENT_WORKERS_MAX; t++)
		if (t->capacity > 0 && *flow_table_config_version(t) > newest)
			newest = *flow_table_config_version(t);
	for (uint32_t i = 0; i < tables->n_shards; i++)
		*flow_table_config_version(&tables->of[i]) = newest;
}

struct flow_sort_counts flow_sort(struct flow_tables *tables, const struct agent_config *c)
{
	struct flow_sort_counts counts = {};
	uint32_t cursors[AGENT_WORKERS_MAX] = {};
	share_config_version(tables);
	for (uint32_t shard = tables->n_shards == 1; shard < AGENT_WORKERS_MAX;
	     shard++) { // a lone shard gives nothing away
		struct flow_table *from = &tables->of[shard];
		for (uint32_t i = 0; i < from->high_water; i++) {
			struct flow_entry *e = &from->entries[i];
			const uint32_t to = e->state != FLOW_FREE ? agent_config_shard_of(c, e->dip) : shard;
			if (to != shard)
				move_flow(&tables->of[to], &cursors[to], from, e, &counts);
		}
	}
	return counts;
}
