#include "hostagent/core/path/conntrack/recovery.h"

#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/packet/keys.h"

constexpr uint32_t IN_FLIGHT_BYTES_MAX = 1u << 24;

// ---- The table ----

// VMs that keep the VIP can have equal keys, so the VM's port counts, too.
static uint64_t tag_of(const struct agent *a, struct flow_key reply_key, uint16_t vm_port)
{
	return hash_mix64(flow_table_hash(&a->flows, &reply_key) + vm_port);
}

static uint32_t first_of_set(uint64_t tag)
{
	return hash_reduce(tag, RECOVERY_SETS) * RECOVERY_WAYS;
}

static bool is_open(const struct agent *a, const struct recovery_query *q)
{
	return q->n_unanswered > 0 && mono_elapsed_us(q->asked, a->now) < RECOVERY_ANSWER_US;
}

static bool is_recent(const struct agent *a, const struct recovery_query *q)
{
	return mono_elapsed_us(q->asked, a->now) < RECOVERY_REPEAT_US;
}

// Returns the place for a new query, or NULL if it must wait.
static struct recovery_query *choose_place(struct agent *a, uint64_t tag)
{
	struct recovery_query *set = &a->recovery.queries[first_of_set(tag)];
	struct recovery_query *best = set;
	for (struct recovery_query *q = set; q < set + RECOVERY_WAYS; q++) {
		if (q->tag == tag)
			return is_recent(a, q) ? nullptr : q;
		if (is_open(a, q) == is_open(a, best) ? mono_is_before(q->asked, best->asked) : is_open(a, best))
			best = q;
	}
	return is_open(a, best) && is_recent(a, best) ? nullptr : best;
}

const struct recovery_query *recovery_lookup(const struct agent *a, const struct packet *p, uint16_t vm_port)
{
	const uint64_t tag = tag_of(a, packet_key(p->frame, &p->ip, FLOW_REPLY), vm_port);
	const struct recovery_query *set = &a->recovery.queries[first_of_set(tag)];
	for (const struct recovery_query *q = set; q < set + RECOVERY_WAYS; q++)
		if (q->tag == tag && is_open(a, q))
			return q;
	return nullptr;
}

// ---- Queries ----

// Returns true if the VM would get a new connection with this packet's addresses and this tuple.
static bool may_reach(const struct agent *a, const struct packet *p, const struct flow_tuple *t, uint16_t vm_port)
{
	if (!a->port_is_open[vm_port] || moves_is_away(a, t->dip) || failover_stops(a, t))
		return false;
	if (packet_is_from_martian(p) || packet_is_from_prober(a, p))
		return false;
	if (!network_allows_client(a, p, vm_port) &&
	    network_route_of_client(a->config, t->dip, packet_dst(p), packet_src(p)) == nullptr)
		return false;
	return !a->config->has_walls[vm_port] || walls_evaluate_in(a->config->walls, t, 0) == DROP_NONE;
}

static void queue_query(struct agent *a, const struct packet *p, const struct recovery_query *query)
{
	struct recovery *r = &a->recovery;
	struct recovery_query *q = r->n_queued < RECOVERY_QUEUED_MAX ? choose_place(a, query->tag) : nullptr;
	if (q == nullptr)
		return;
	const uint8_t n_earlier = q->tag == query->tag && is_open(a, q) ? q->n_unanswered : 0;
	const struct tcp_header *tcp = packet_tcp(p);
	*q = *query;
	q->asked = a->now;
	q->seq = be32_to(tcp->seq) - 1;
	q->ack = be32_to(tcp->ack) - RECOVERY_ACK_LAG;
	q->window = tcp->window;
	q->n_unanswered = (uint8_t)(n_earlier + (n_earlier < UINT8_MAX));
	r->queue[(r->first + r->n_queued++) % RECOVERY_QUEUED_MAX] = (uint16_t)(q - r->queries);
	r->until = mono_add_us(a->now, RECOVERY_ANSWER_US);
	a->has_open_queries = true;
}

static struct flow_key reply_key_of(const struct agent *a, const struct recovery_query *q)
{
	const bool is_ip6 = addr_ref_is_ip6(q->dip);
	const struct addr_ref remote =
		is_ip6 ? flow_table_addr_hash(&a->flows, q->remote) : addr_ref_of_ip4(load32(q->remote));
	struct flow_key key =
		flow_key_make(recovery_addr_at_vm(q), remote, q->dip_port, q->port_at_vm, IP_PROTO_TCP, FLOW_REPLY);
	key.remote6 = is_ip6 ? q->remote : nullptr;
	return key;
}

// Asks about the connection with the translation that a new flow at this DIP would get. A removed DIP has no endpoint
// here, but keeps its authorization while it is an earlier owner.
static void ask_backend(struct agent *a, const struct packet *p, struct addr_ref dip)
{
	const struct agent_config *c = a->config;
	if (!agent_owns_dip(a, dip))
		return;
	struct decision plan = { .tuple = packet_tuple(p, FLOW_INBOUND) };
	struct flow_tuple *t = &plan.tuple;
	t->dip = dip;
	t->dip_port = 0;
	const struct ground *g = agent_config_authorization_of_flow(c, t, false);
	if (g == nullptr || g->protocol != IP_PROTO_TCP)
		return;
	const uint16_t vm_port = agent_config_lookup_dip(c, dip);
	const bool is_self_call = addr_ref_equal(packet_sender(a, p), dip) && vm_port != c->machine_port;
	t->dip_port = g->dip_port != 0 && !g->as_is ? g->dip_port : t->vip_port;
	t->as_is = g->as_is && !is_self_call;
	if (!may_reach(a, p, t, vm_port))
		return;
	if (!is_self_call && !opening_plan(a, &plan, t->as_is ? CLAIM_UNUSED : CLAIM_SHOWN_PORT, FLOW_FREE, OPENS_ADOPTED))
		return;
	struct recovery_query q = { .vip = t->vip,
		                        .dip = dip,
		                        .vip_port = t->vip_port,
		                        .dip_port = t->dip_port,
		                        .remote_port = t->remote_port,
		                        .port_at_vm = t->shown_port != 0 ? t->shown_port : t->remote_port,
		                        .as_is = t->as_is,
		                        .is_self_call = is_self_call };
	memcpy(q.remote, is_self_call ? packet_dst(p) : packet_src(p), p->ip.is_ip6 ? IP6_ADDR_BYTES : sizeof(be32));
	q.tag = tag_of(a, reply_key_of(a, &q), vm_port);
	queue_query(a, p, &q);
}

COLD_PATH void recovery_ask(struct agent *a, const struct packet *p, const struct decision *d)
{
	const bool has_flow = d->flow != nullptr && !flow_entry_is_passed(d->flow);
	if (has_flow || d->by != BY_CHAIN || d->reason == DROP_CHAIN_LIMITED)
		return;
	if ((p->ip.tcp_flags & (TCP_SYN | TCP_RST | TCP_ACK)) != TCP_ACK)
		return;
	const struct flow_tuple tuple = packet_tuple(p, FLOW_INBOUND);
	struct bucket_owners bucket;
	if (!chain_owners(a, &tuple, &bucket))
		bucket = (struct bucket_owners){ .n = 1, .dips = { p->dip } };
	for (uint32_t i = (d->notes & NOTE_STRAY) != 0 ? 0 : 1; i < bucket.n; i++)
		ask_backend(a, p, bucket.dips[i]);
	if (chain_position(&bucket, p->dip) == CHAIN_NOT_OWNER)
		ask_backend(a, p, p->dip);
	// A search passes over the DIPs of a shard that it has reached.
	for (uint32_t i = 0; bucket.more != MORE_NONE && i < a->config->n_dips; i++)
		ask_backend(a, p, a->config->dips[i].ref);
}

// A flow that has begun since the query was queued would take the VM's answer for a packet of its own connection.
const struct recovery_query *recovery_next(struct agent *a)
{
	struct recovery *r = &a->recovery;
	while (r->n_queued > 0) {
		const struct recovery_query *q = &r->queries[r->queue[r->first]];
		r->first = (r->first + 1) % RECOVERY_QUEUED_MAX;
		r->n_queued--;
		if (a->config != nullptr && flow_of_key(a, reply_key_of(a, q)) == nullptr)
			return q;
	}
	return nullptr;
}

// ---- Answers ----

static bool is_near(be32 number, uint32_t other)
{
	return be32_to(number) - other + IN_FLIGHT_BYTES_MAX < 2 * IN_FLIGHT_BYTES_MAX;
}

bool recovery_fits(const struct recovery_query *q, const struct packet *p)
{
	const struct tcp_header *tcp = packet_tcp(p);
	return (p->ip.tcp_flags & (TCP_RST | TCP_ACK)) == TCP_ACK && is_near(tcp->seq, q->ack) && is_near(tcp->ack, q->seq);
}

void recovery_on_answer(struct agent *a, const struct packet *p)
{
	a->recovery.queries[recovery_lookup(a, p, p->port) - a->recovery.queries].n_unanswered--;
}
