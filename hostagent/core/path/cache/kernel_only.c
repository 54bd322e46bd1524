#include "hostagent/core/path/cache/kernel_only.h"

#include "hostagent/core/path/cache/reach.h"
#include "hostagent/core/path/commit/open.h"
#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/conntrack/room.h"

bool kernel_only_read_tuple(const struct agent *a, const struct shared_record *r, struct flow_tuple *ret_tuple)
{
	const bool is_ip6 = cache_addr_is_ip6(r->vip);
	const uint8_t *remote = (const uint8_t *)&r->tuple.remote;
	const struct addr_ref dip = r->is_of_vm ? reach_ref_of(a, &r->tuple.local) : agent_machine_dip(a, is_ip6);
	*ret_tuple = (struct flow_tuple){
		.remote = is_ip6 ? flow_table_addr_hash(&a->flows, remote) : addr_ref_of_ip4(r->tuple.remote.words[3]),
		.vip = reach_ref_of(a, r->vip),
		.dip = dip,
		.remote_port = r->tuple.remote_port,
		.vip_port = r->vip_port,
		.dip_port = r->tuple.local_port,
		.protocol = (uint8_t)r->tuple.protocol,
		.as_is = memcmp(r->vip, &r->tuple.local, sizeof r->vip) == 0,
		.remote6 = is_ip6 ? remote : nullptr,
	};
	return !addr_ref_is_none(ret_tuple->vip) && !addr_ref_is_none(dip) && (!r->is_of_vm || agent_owns_dip(a, dip));
}

// ---- Counts of open flows ----

static void count_open(struct agent *a, uint16_t number, int change)
{
	struct meter *meter = &a->meters->items[number];
	struct unlisted_count *of_dip = &a->news.unlisted[addr_ref_is_handle(meter->key.dip)];
	meter->n_unlisted += (uint32_t)change;
	meter->counts.open += (uint64_t)change;
	__atomic_store_n(&of_dip->dip.value, meter->key.dip.value, __ATOMIC_RELAXED);
	counter_add(&of_dip->n, (uint64_t)change);
}

static void end_count(struct agent *a, struct shared_record *r)
{
	if (r->meter != METER_NONE && a->meters->items[r->meter].n_unlisted > 0) // agent_use_flows clears the meters
		count_open(a, r->meter, -1);
	r->meter = METER_NONE;
}

void kernel_only_begin(struct agent *a, struct shared_record *r, const struct flow_tuple *t, enum flow_state state,
                       uint16_t meter)
{
	r->kernel_only_state = (uint8_t)state;
	r->seen_s = a->flows.now_s;
	if (logging_is_on(a))
		logging_on_kernel_only(a, t, state);
	if (state != FLOW_UDP)
		return;
	r->meter = meter;
	count_open(a, meter, 1);
	a->meters->items[meter].kernel_only_port_shift = (uint16_t)(be16_to(t->dip_port) - be16_to(t->vip_port));
	a->meters->items[meter].are_kernel_only_as_is = t->as_is;
}

bool kernel_only_find_translation(const struct agent *a, struct flow_tuple *t)
{
	if (t->protocol == IP_PROTO_TCP || !kernel_only_has_open_flows(a))
		return false;
	const struct meter_key key = metering_endpoint_key(a, t->vip, t->vip_port, t->protocol, t->dip);
	const uint16_t number = meters_lookup(a->meters, key);
	if (number == METER_NONE || a->meters->items[number].n_unlisted == 0)
		return false;
	t->dip_port = be16_from((uint16_t)(be16_to(t->vip_port) + a->meters->items[number].kernel_only_port_shift));
	t->as_is = a->meters->items[number].are_kernel_only_as_is;
	return true;
}

void kernel_only_note_reuse(struct agent *a, struct shared_record *r)
{
	if (r->meter == METER_NONE || r->kernel_only_state != FLOW_FREE)
		return;
	counter_add(&a->counters.flows_gave_way_datagram, 1);
	end_count(a, r);
}

// ---- Entries ----

static enum drop_reason make_room(struct agent *a, struct decision *d, enum flow_state state)
{
	if (!opening_plan(a, d, state == FLOW_SYN ? CLAIM_DELIVERED : CLAIM_LATEST, state, OPENS_BY_FILTER))
		return DROP_FLOW_CONFLICT;
	for (uint32_t i = 0; i < d->n_displaced; i++)
		agent_flow_end(a, flow_to_change(a, d->displaced[i]), FLOW_END_REPLACED);
	counter_add(&a->counters.flows_replaced, d->n_displaced);
	const enum drop_reason reason = agent_flows_make_room(a, &d->tuple, true);
	// The machine has accepted that connection by now, so it would hang without a flow.
	return d->tuple.protocol == IP_PROTO_TCP && !flow_table_is_full(&a->flows) ? DROP_NONE : reason;
}

struct flow_entry *kernel_only_add_entry(struct agent *a, struct shared_record *r, const struct flow_tuple *t,
                                         enum flow_state state)
{
	struct decision d = { .tuple = *t };
	const enum drop_reason reason = make_room(a, &d, state);
	struct flow_entry *flow =
		reason == DROP_NONE ? commit_add_flow(a, nullptr, t, d.state, d.hashes, d.opening) : nullptr;
	if (flow == nullptr) {
		counter_add(&a->counters.drops[reason != DROP_NONE ? reason : DROP_FLOW_TABLE_FULL], 1);
		r->permit = 0;
		return nullptr;
	}
	const struct agent_endpoint *e = agent_config_lookup_endpoint(a->config, t->vip, t->vip_port, t->protocol, t->dip);
	if (e != nullptr && e->keeps_clients)
		client_flows_note(&a->flows, flow);
	if (flow_review_would_end(a, flow)) { // the pass may be beyond it already
		a->review.serial = 0;
		r->permit = 0;
	}
	return flow;
}

// A flow with an entry leaves a service that has stopped answering (conntrack/unanswered.h). A kernel-only flow just
// ends.
static bool has_expired(const struct agent *a, const struct shared_record *r, struct addr_ref vip)
{
	if (r->meter != METER_NONE && r->seen_s < a->meters->items[r->meter].lost_before_s)
		return true;
	return a->flows.now_s - r->seen_s > flow_idles_timeout_s(&a->config->idles, vip, r->kernel_only_state);
}

static void end(struct agent *a, struct shared_record *r)
{
	counter_add(&a->counters.flows_expired, 1);
	end_count(a, r);
	r->kernel_only_state = FLOW_FREE;
	r->permit = 0;
	r->is_forgotten = true;
}

struct flow_entry *kernel_only_promote(struct agent *a, struct shared_record *r)
{
	const enum flow_state state = r->kernel_only_state;
	struct flow_tuple tuple;
	if (state == FLOW_FREE)
		return nullptr;
	if (!kernel_only_read_tuple(a, r, &tuple) || has_expired(a, r, tuple.vip) || !flow_review_allows(a, &tuple)) {
		end(a, r);
		return nullptr;
	}
	struct flow_entry *flow = kernel_only_add_entry(a, r, &tuple, state);
	end_count(a, r);
	r->kernel_only_state = FLOW_FREE;
	if (flow == nullptr)
		return nullptr;
	flow->seen_s = r->seen_s;
	metering_note_client_end(a, flow, r->client_seq);
	return flow;
}

// ---- Time ----

static bool is_forbidden(const struct agent *a, const struct shared_record *r)
{
	struct flow_tuple tuple;
	return !kernel_only_read_tuple(a, r, &tuple) || !flow_review_allows(a, &tuple);
}

static uint32_t timeout_s(const struct agent *a, const struct shared_record *r)
{
	return flow_idles_timeout_s(&a->config->idles, a->meters->items[r->meter].key.vip, FLOW_UDP);
}

static void expire_block(struct agent *a, struct record_block *b, bool reviews)
{
	if (!reviews && b->due_s - a->flows.now_s - 1 < a->news.least_timeout_s) // also if that has become shorter
		return;
	b->due_s = a->flows.now_s + a->news.least_timeout_s; // for the flows that are yet to come
	for (uint32_t slot = 0; slot < RECORD_SLOTS; slot++) {
		struct shared_record *r = &b->records[slot];
		if (r->meter == METER_NONE || b->dirty[slot] != RECORD_CLEAN)
			continue;
		if (r->kernel_only_state == FLOW_FREE)
			kernel_only_note_reuse(a, r);
		else if (has_expired(a, r, a->meters->items[r->meter].key.vip) || (reviews && is_forbidden(a, r)))
			end(a, r);
		else if (r->seen_s + timeout_s(a, r) < b->due_s)
			b->due_s = r->seen_s + timeout_s(a, r);
	}
}

static uint32_t find_least_timeout_s(const struct flow_idles *idles)
{
	uint32_t least = flow_state_timeout_s(FLOW_UDP);
	for (uint32_t i = 0; i < idles->n; i++)
		if (idles->list[i].udp_s != 0 && idles->list[i].udp_s < least)
			least = idles->list[i].udp_s;
	return least;
}

void kernel_only_expire(struct agent *a, uint64_t elapsed_us)
{
	struct record_sync *n = &a->news;
	const uint32_t n_blocks = record_table_count_blocks(a->records);
	if (n->serial != a->config->serial) {
		n->serial = a->config->serial;
		n->n_to_review = n_blocks;
		n->least_timeout_s = find_least_timeout_s(&a->config->idles);
	}
	if (!kernel_only_has_open_flows(a)) {
		n->empty_s = a->flows.now_s;
		n->n_to_review = 0;
		return;
	}
	if (n->n_to_review == 0 && a->flows.now_s < n->empty_s + n->least_timeout_s)
		return;
	for (uint64_t i = 0; i <= n_blocks * elapsed_us / FLOW_SWEEP_US; i++) {
		n->expired = n->expired + 1 < n_blocks ? n->expired + 1 : 0;
		expire_block(a, record_table_block(a->records, n->expired * RECORD_SLOTS), n->n_to_review > 0);
		n->n_to_review -= n->n_to_review > 0;
	}
}

void kernel_only_save(struct agent *a, struct shared_record *r)
{
	if (r->meter != METER_NONE && a->flows.now_s - r->seen_s <= 1u << HOLD_LOOSE)
		(void)kernel_only_promote(a, r);
}
