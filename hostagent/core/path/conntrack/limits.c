#include "hostagent/core/path/conntrack/limits.h"

#include "hostagent/core/path/conntrack/metering_begin.h"

// What a flow has added to the counts. After its handshake, these bits lie in the place of the client's ISN.
enum {
	COUNTED_AT_BACKEND = 1,
	COUNTED_FOR_CLIENT = 2,
	COUNTED_AS_CLOSING = 4,
	COUNTED_IN_RANGE = 8, // all ports of the DIP are one backend
};

static const struct ground *find_limits(const struct agent *a, const struct flow_tuple *t)
{
	if (t->protocol != IP_PROTO_TCP || a->meters == nullptr || a->config == nullptr)
		return nullptr;
	const struct ground *g = agent_config_authorization_of_flow(a->config, t, false);
	return g != nullptr && (g->max_connections | g->max_client_connections) != 0 ? g : nullptr;
}

bool limits_apply(const struct agent *a, const struct flow_tuple *t)
{
	return limits_exist(a) && find_limits(a, t) != nullptr;
}

bool limits_await_ack(const struct agent *a, const struct flow_entry *e)
{
	if (!limits_exist(a) || !flow_entry_is_half_open(e))
		return false;
	const struct flow_tuple t = flow_entry_tuple(&a->flows, e);
	return limits_apply(a, &t);
}

// The meter stands for the endpoint and the DIP, because it lasts as long as their flows do.
static struct limit_key backend_key(const struct agent *a, uint16_t meter, const struct flow_tuple *t, bool is_range)
{
	return (struct limit_key){ .hash =
		                           hash_mix64(((uint64_t)meter << 16 | (is_range ? 0 : t->dip_port)) ^ a->flows.seed) };
}

static struct limit_key client_key(struct limit_key backend, const struct flow_tuple *t)
{
	const size_t n_bytes = t->remote6 != nullptr ? IP6_ADDR_BYTES : sizeof t->remote;
	return (struct limit_key){ .hash = hash_bytes(flow_tuple_remote_bytes(t), n_bytes, backend.hash),
		                       .is_client = true };
}

// ---- Admission ----

enum limit_room limits_find_room(const struct agent *a, const struct flow_tuple *t)
{
	const struct ground *g = limits_exist(a) ? find_limits(a, t) : nullptr;
	if (g == nullptr)
		return LIMIT_ROOM;
	const uint16_t meter = meters_lookup(a->meters, metering_endpoint_key(a, t->vip, t->vip_port, t->protocol, t->dip));
	if (meter == METER_NONE)
		return LIMIT_ROOM;
	const struct limit_counts *counts = a->meters->limits;
	const struct limit_key backend = backend_key(a, meter, t, g->dip_port == 0);
	const uint32_t most_of_client = g->max_client_connections;
	if (most_of_client != 0 &&
	    limit_counts_read(counts, client_key(backend, t), most_of_client, a->now) >= most_of_client)
		return LIMIT_CLIENT_FULL;
	if (g->max_connections == 0)
		return LIMIT_ROOM;
	const uint32_t n_open = limit_counts_read(counts, backend, g->max_connections, a->now);
	if (n_open >= g->max_connections)
		return LIMIT_BACKEND_FULL;
	return n_open + a->meters->items[meter].n_pending >= g->max_connections ? LIMIT_RESERVED : LIMIT_ROOM;
}

// ---- Counts ----

// Returns how a flow in this state should be counted.
static uint32_t find_counting(const struct agent *a, const struct flow_tuple *t, enum flow_state state)
{
	const uint32_t open = 1u << FLOW_ESTABLISHED | 1u << FLOW_FIN_IN | 1u << FLOW_DISPUTED | 1u << FLOW_ASKED;
	const struct ground *g = (open >> state & 1) != 0 ? find_limits(a, t) : nullptr;
	if (g == nullptr)
		return 0;
	return (g->max_connections != 0 ? COUNTED_AT_BACKEND : 0) |
	       (g->max_client_connections != 0 ? COUNTED_FOR_CLIENT : 0) | (state == FLOW_FIN_IN ? COUNTED_AS_CLOSING : 0) |
	       (g->dip_port == 0 ? COUNTED_IN_RANGE : 0);
}

static void uncount(struct agent *a, uint16_t meter, const struct flow_tuple *t, uint32_t bits)
{
	const struct limit_key backend = backend_key(a, meter, t, (bits & COUNTED_IN_RANGE) != 0);
	if ((bits & COUNTED_AT_BACKEND) != 0)
		limit_counts_remove(a->meters->limits, backend, (bits & COUNTED_AS_CLOSING) != 0);
	if ((bits & COUNTED_FOR_CLIENT) != 0)
		limit_counts_remove(a->meters->limits, client_key(backend, t), (bits & COUNTED_AS_CLOSING) != 0);
}

// Returns `bits` without the counts that had no room.
static uint32_t count(struct agent *a, uint16_t meter, const struct flow_tuple *t, uint32_t bits)
{
	struct limit_counts *counts = a->meters->limits;
	const struct limit_key backend = backend_key(a, meter, t, (bits & COUNTED_IN_RANGE) != 0);
	const bool is_closing = (bits & COUNTED_AS_CLOSING) != 0;
	uint32_t missing = 0;
	if ((bits & COUNTED_AT_BACKEND) != 0 && !limit_counts_add(counts, backend, is_closing, a->now))
		missing |= COUNTED_AT_BACKEND;
	if ((bits & COUNTED_FOR_CLIENT) != 0 && !limit_counts_add(counts, client_key(backend, t), is_closing, a->now))
		missing |= COUNTED_FOR_CLIENT;
	counter_add(&a->counters.flows_unmetered, missing != 0);
	return bits & ~missing;
}

void limits_count_flow(struct agent *a, const struct flow_entry *e, bool is_removed)
{
	struct handshake *h = handshake_at(a, (size_t)(e - a->flows.entries));
	if (h->phase != PHASE_DONE || !flow_entry_is_balanced(e))
		return;
	const struct flow_tuple t = flow_entry_tuple(&a->flows, e);
	const uint32_t wanted = is_removed ? 0 : find_counting(a, &t, flow_entry_state(e));
	if (wanted == h->isn)
		return;
	const uint16_t meter = a->flows.meters[e - a->flows.entries];
	uncount(a, meter, &t, h->isn);
	h->isn = (uint8_t)count(a, meter, &t, wanted);
}
