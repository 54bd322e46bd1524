// What agents and operators ask for, one operation at a time.
#include "manager/core/snat/snat_state.h"

#include "common/model/replay/old_schemas.h"
#include "manager/core/snat/snat_state_parts.h"

// Each agent numbers requests by its own clock, so a lower number may be a new request from the VM's next host.
static bool is_repeated(const struct snat_demand *last, uint64_t seq, uint32_t schema)
{
	const uint64_t span = schema_replays_before(schema, SCHEMA_STAYS) ? SNAT_SEQ_SPAN : 1;
	return last->asked_ms != 0 && seq <= last->seq && last->seq - seq < span;
}

// How many ports the DIP is to get.
static uint32_t predict(const struct snat_demand *last, uint32_t n_asked, uint64_t now_ms, uint32_t range_size)
{
	uint32_t most = SNAT_DEMAND_RANGES * range_size;
	if (last->asked_ms == 0 || now_ms - last->asked_ms > SNAT_DEMAND_MS)
		return n_asked;
	uint32_t doubled = last->n_ports < most / 2 ? last->n_ports * 2 : most;
	return doubled > n_asked ? doubled : n_asked;
}

static uint32_t max_u32(uint32_t a, uint32_t b)
{
	return a > b ? a : b;
}

// The pools that serve a request: that of the VIP with as_is which it names, or else all of the DIP's without.
static const struct snat_pool *next_pool(const struct snat_state *s, const struct snat_op *op, uint32_t *at)
{
	const struct snat_pool *pool;
	while ((pool = snat_state_next_pool(s, &op->dip, at)) != NULL)
		if (pool->as_is ? ip_addr_equal(&op->vip, &pool->vip) : ip_addr_is_unspecified(&op->vip))
			break;
	return pool;
}

// What one request may get: as much as the DIP holds already, or its share of what its pools have left; at least 1.
static uint32_t most_of(const struct snat_state *s, const struct snat_op *op)
{
	const struct snat_pool *pool;
	uint32_t n_held = 0;
	uint32_t n_left = 0;
	for (uint32_t at = 0; (pool = next_pool(s, op, &at)) != NULL;) {
		n_held += snat_pool_lookup_holder(pool, &op->dip)->n_ranges * pool->range_size;
		n_left += (pool->n_unused + pool->n_freed) * pool->range_size;
	}
	return max_u32(max_u32(n_held, n_left / SNAT_DEMAND_SHARE), 1);
}

// Grants from one VIP until `wanted` ports are granted in all, as far as its ranges and the DIP's limit there go.
static void grant_from(struct snat_state *s, struct ip_addr vip, struct snat_now now, uint32_t wanted,
                       struct snat_outcome *out)
{
	struct snat_pool *pool = snat_state_own_pool(s, &vip);
	struct snat_holder *holder = pool != NULL ? snat_pool_lookup_holder(pool, &out->dip) : NULL;
	if (holder == NULL || holder->n_ranges >= pool->max_ranges)
		return;
	const uint32_t n_missing = (wanted - out->n_ports - 1) / pool->range_size + 1;
	const uint32_t n_allowed = pool->max_ranges - holder->n_ranges;
	const bool is_full = snat_state_is_full(s, now);
	const uint32_t n =
		is_full ? 0 : snat_state_grant(s, pool, holder, n_missing < n_allowed ? n_missing : n_allowed, now);
	if (out->n_ports == 0 && n > 0) {
		out->vip = vip;
		out->result = SNAT_DONE;
	} else if (out->n_ports == 0) {
		out->result = is_full ? SNAT_TOO_MANY_RUNS : SNAT_POOL_EMPTY; // it would be within the limit
	}
	out->n_ports += n * pool->range_size;
}

static void request(struct snat_state *s, const struct snat_op *op, const struct store *store, struct snat_outcome *out)
{
	const struct snat_pool *first = next_pool(s, op, &(uint32_t){ 0 });
	if (first == NULL) {
		out->result = SNAT_NOT_CONFIGURED;
		return;
	}
	const struct snat_demand last = snat_pool_lookup_holder(first, &op->dip)->demand;
	out->vip = first->vip;
	if (is_repeated(&last, op->seq, store->schema)) {
		out->result = SNAT_REPEATED;
		out->n_ports = op->seq == last.seq ? last.n_ports : 0; // what older ones got is not known any more
		return;
	}
	// The DIP's last request says nothing about the demand for one VIP.
	uint32_t predicted = first->as_is ? op->n_ports : predict(&last, op->n_ports, s->clock_ms, first->range_size);
	uint32_t most = most_of(s, op);
	uint32_t wanted = max_u32(predicted < most ? predicted : most, 1);
	const struct snat_pool *pool;
	out->result = SNAT_AT_LIMIT;
	for (uint32_t at = 0; out->n_ports < wanted && (pool = next_pool(s, op, &at)) != NULL;)
		grant_from(s, pool->vip, snat_now_of(s, store), wanted, out);
	if (out->result == SNAT_DONE)
		snat_state_put_demand(
			s,
			&(struct snat_demand){ .dip = op->dip, .seq = op->seq, .asked_ms = s->clock_ms, .n_ports = out->n_ports });
}

static void give_back(struct snat_state *s, const struct snat_op *op, const struct store *store,
                      struct snat_outcome *out)
{
	struct lease lease;
	const struct snat_pool *pool = snat_state_lookup_pool(s, &op->vip);
	bool is_held = pool != NULL && snat_pool_lookup_of(pool, &op->dip, op->first_port, &lease) &&
	               lease.first_port == op->first_port && lease.epoch == op->epoch;
	if (!is_held)
		return;
	snat_state_end_lease(s, &lease, store);
	out->result = SNAT_DONE;
	out->n_ports = lease.n_ports;
}

static void revoke_port(struct snat_state *s, const struct snat_op *op, const struct store *store,
                        struct snat_outcome *out)
{
	struct lease lease;
	if (!snat_state_lookup(s, &op->vip, op->first_port, &lease))
		return;
	snat_state_end_lease(s, &lease, store);
	out->result = SNAT_DONE;
	out->dip = lease.dip;
	out->n_ports = lease.n_ports;
}

static void revoke_dip(struct snat_state *s, const struct snat_op *op, const struct store *store,
                       struct snat_outcome *out)
{
	const struct ip_addr *vip;
	for (uint32_t at = 0; (vip = snat_dips_next_vip(&s->dips, &op->dip, &at)) != NULL;) {
		uint32_t n_ports = snat_state_end_all_of(s, vip, &op->dip, store);
		if (n_ports > 0 && out->n_ports == 0)
			out->vip = *vip;
		out->n_ports += n_ports;
	}
	if (out->n_ports > 0)
		out->result = SNAT_DONE;
}

struct snat_outcome snat_state_apply(struct snat_state *s, const struct snat_op *op, const struct store *store)
{
	struct snat_outcome out = {
		.kind = op->kind,
		.result = SNAT_NOT_HELD,
		.dip = op->dip,
		.vip = op->vip,
		.seq = op->seq,
	};
	struct snat_op asked = *op;
	if (replays_before(store, SCHEMA_CLUSTERS)) // earlier managers ignore the VIP of a request
		asked.vip = (struct ip_addr){ 0 };
	switch (op->kind) {
	case SNAT_REQUEST: request(s, &asked, store, &out); break;
	case SNAT_RETURN: give_back(s, op, store, &out); break;
	case SNAT_REVOKE:
		if (ip_addr_is_unspecified(&op->vip))
			revoke_dip(s, op, store, &out);
		else
			revoke_port(s, op, store, &out);
		break;
	}
	return out;
}
