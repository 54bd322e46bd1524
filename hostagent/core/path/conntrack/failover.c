#include "hostagent/core/path/conntrack/failover.h"

#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/idle_resets.h"

// ---- Modes ----

static int compare_addresses(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct passive_backend, port));
}

// A muted flow comes out of the flow file as one that its backend has not answered yet.
static void restore_muted_flows(struct agent *a, const struct passive_table *table)
{
	for (uint32_t i = 0; i < a->flows.high_water; i++) {
		struct flow_entry *e = &a->flows.entries[i];
		if (flow_entry_served_state(e) != FLOW_UDP_IN)
			continue;
		const struct passive_backend key = { .vip = e->vip, .dip = e->dip };
		if (sorted_lookup(&key, table->items, table->n, sizeof key, compare_addresses) != nullptr)
			agent_flow_change_state(a, e, FLOW_UDP_LOST);
	}
}

void agent_use_passive(struct agent *a, const struct passive_table *table)
{
	if (a->config == nullptr) // the process has just started
		restore_muted_flows(a, table);
	a->failover.passive = *table;
	a->review.serial = 0;
	a->news.serial = 0;
	uint64_t n = 0;
	for (uint32_t i = 0; i < table->n; i++)
		n += table->items[i].mode != MODE_UNKNOWN && table->items[i].mode != MODE_ACTIVE;
	if (a->shard.index == HOST_SHARD)
		__atomic_store_n(&a->counters.backends_passive, n, __ATOMIC_RELAXED);
}

// The entries of one address in an endpoint. The first one may be for the whole address.
struct passive_run {
	const struct passive_backend *first;
	const struct passive_backend *end;
};

static struct passive_run find_entries(const struct agent *a, const struct flow_tuple *t)
{
	const struct passive_table *table = &a->failover.passive;
	struct passive_backend key = {
		.vip = t->vip, .dip = t->dip, .port = t->vip_port, .protocol = ip_protocol_of_endpoint(t->protocol)
	};
	if (a->config != nullptr && a->config->ranges.n > 0)
		key.port = agent_config_first_port(a->config, t->vip, t->vip_port, key.protocol);
	bool is_found;
	const uint32_t first = sorted_find(&key, table->items, table->n, sizeof key, passive_backend_compare, &is_found);
	uint32_t end = first;
	while (end < table->n && passive_backend_compare_address(&key, &table->items[end]) == 0)
		end++;
	return (struct passive_run){ table->items + first, table->items + end };
}

enum backend_mode failover_find_mode(const struct agent *a, const struct flow_tuple *t)
{
	const struct passive_run run = find_entries(a, t);
	enum backend_mode mode = MODE_ACTIVE;
	for (const struct passive_backend *b = run.first; b != run.end; b++)
		if (b->instance_port == 0 || b->instance_port == t->dip_port)
			mode = b->mode;
	return mode;
}

be16 failover_choose_instance(const struct agent *a, const struct flow_tuple *t, uint64_t hash, be16 preferred)
{
	const struct passive_run run = find_entries(a, t);
	uint32_t total = 0;
	for (const struct passive_backend *b = run.first; b != run.end; b++) {
		if (preferred != 0 && b->instance_port == preferred && b->share != 0)
			return preferred;
		total += b->share;
	}
	uint32_t place = hash_reduce(hash, total);
	for (const struct passive_backend *b = run.first; b != run.end; b++) {
		if (place < b->share)
			return b->instance_port;
		place -= b->share;
	}
	return t->dip_port;
}

bool failover_has_other_instance(const struct agent *a, const struct flow_tuple *t)
{
	const struct passive_run run = find_entries(a, t);
	for (const struct passive_backend *b = run.first; b != run.end; b++)
		if (b->share != 0 && b->instance_port != t->dip_port)
			return true;
	return false;
}

// ---- Flows ----

static bool must_stop(const struct agent *a, const struct flow_entry *e)
{
	const enum flow_state state = flow_entry_state(e);
	if (a->failover.passive.n == 0 || state == FLOW_FREE || state == FLOW_UDP_LOST)
		return false;
	if (flow_state_is_over(state) || !flow_entry_is_balanced(e) || ip_protocol_is_icmp(flow_entry_protocol(e)))
		return false;
	const struct flow_tuple t = flow_entry_tuple(&a->flows, e);
	return failover_stops(a, &t);
}

static void stop_flow(struct agent *a, struct flow_entry *e)
{
	if (flow_entry_protocol(e) != IP_PROTO_TCP) {
		counter_add(&a->counters.flows_muted, 1);
		agent_flow_change_state(a, e, FLOW_UDP_LOST);
		return;
	}
	counter_add(&a->counters.failover_resets, 1);
	if (flow_entry_has_fastpath(e))
		fastpath_leave(a, e);
	agent_flow_forbid(a, e, FLOW_END_FAILOVER);
}

// An earlier process may have aborted the connection, too.
void failover_review(struct agent *a, struct flow_entry *e)
{
	if (must_stop(a, e))
		stop_flow(a, e);
	if (flow_entry_is_aborted(e))
		a->failover.n_rounds = FAILOVER_ROUNDS;
}

// The segment has the number that its sender expects, and usually the one that its receiver expects. If not, the
// receiver answers its RST with an ACK (RFC 5961 section 3.2), which comes here in turn.
void failover_on_segment(struct agent *a, const struct packet *p, struct flow_entry *e)
{
	const bool is_from_vm = p->origin == FROM_VM;
	if ((p->ip.tcp_flags & TCP_RST) != 0) {
		if (is_from_vm) {
			agent_flow_change_state(a, e, FLOW_RESET);
			flow_entry_see(&a->flows, e);
		}
		return;
	}
	if ((p->ip.tcp_flags & TCP_ACK) == 0)
		return;
	const struct tcp_header *tcp = packet_tcp(p);
	(void)idle_resets_queue(a, e, WORD_RESET_VM, is_from_vm ? tcp->ack : tcp->seq);
	(void)idle_resets_queue(a, e, WORD_RESET_REMOTE, is_from_vm ? tcp->seq : tcp->ack);
	if (is_from_vm && tcp_is_syn_ack(p->ip.tcp_flags) && be32_to(tcp->ack) == be32_to(e->check) + 1) {
		// The backend has lost the connection, and has taken the query for a new one.
		agent_flow_change_state(a, e, FLOW_RESET);
		flow_entry_see(&a->flows, e);
		return;
	}
	if (a->failover.n_rounds == 0) // the answer to one more query ends the flow
		a->failover.n_rounds = 1;
}

// ---- Between packets ----

static void query_backends(struct agent *a)
{
	struct failover *f = &a->failover;
	if (f->n_rounds == 0 || mono_is_before(a->now, f->query_due))
		return;
	for (uint32_t i = 0; f->query_at < a->flows.high_water; i++) {
		if (i == FAILOVER_ENTRIES || a->idle_resets.n >= FAILOVER_QUERIES)
			return;
		const struct flow_entry *e = &a->flows.entries[f->query_at++];
		if (flow_entry_is_aborted(e) && !self_call_is_flow(a, e))
			(void)idle_resets_queue(a, e, f->n_rounds == 1 ? WORD_QUERY_BY_SYN : WORD_QUERY_VM, 0);
	}
	f->n_rounds--;
	f->query_at = 0;
	f->query_due = mono_add_us(a->now, FAILOVER_ROUND_US);
}

static void look_for_new_flows(struct agent *a, uint64_t elapsed_us)
{
	struct failover *f = &a->failover;
	if (f->passive.n == 0 || a->flows.n_flows == 0)
		return;
	const uint64_t n_due = a->flows.high_water * elapsed_us / FAILOVER_GRACE_US + 1;
	for (uint32_t i = 0; i < n_due && i < FAILOVER_ENTRIES && f->review_due.us == 0; i++) {
		if (f->sweep_at >= a->flows.high_water)
			f->sweep_at = 0;
		if (must_stop(a, &a->flows.entries[f->sweep_at++]))
			f->review_due = mono_add_us(a->now, FAILOVER_GRACE_US);
	}
}

void failover_poll(struct agent *a, uint64_t elapsed_us)
{
	struct failover *f = &a->failover;
	query_backends(a);
	if (f->review_due.us == 0) {
		look_for_new_flows(a, elapsed_us);
	} else if (!mono_is_before(a->now, f->review_due)) {
		f->review_due.us = 0;
		a->review.serial = 0;
	}
}
