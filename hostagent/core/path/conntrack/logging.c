#include "hostagent/core/path/conntrack/logging.h"

#include "common/base/memory.h"
#include "common/bpf/cache/record_table.h"
#include "hostagent/core/flows/delivered.h"
#include "hostagent/core/path/conntrack/review_progress.h"

constexpr uint32_t REFUSED_DATAGRAMS_S = 60; // the refused datagrams of one tuple get a line in each such period

static const char *const end_reasons[] = {
	[FLOW_END_IDLE] = "idle",
	[FLOW_END_EVICTED] = "evicted",
	[FLOW_END_REPLACED] = "replaced",
	[FLOW_END_FORBIDDEN] = "forbidden",
	[FLOW_END_REMOVED] = "backend_removed",
	[FLOW_END_VM_GONE] = "vm_gone",
	[FLOW_END_ABORTED] = "aborted",
	[FLOW_END_FAILOVER] = "failover",
	[FLOW_END_BACKEND_FULL] = "backend_full",
	[FLOW_END_CLIENT_LIMIT] = "client_limit",
};

struct worker_log *worker_log_create(uint32_t flow_capacity)
{
	return memory_array(1, sizeof(struct worker_log) + flow_capacity * sizeof(struct log_subject *));
}

// ---- Lines ----

static void put_line(struct agent *a, struct log_subject *s, const struct flow_tuple *t, bool is_outbound,
                     enum log_event event, const char *reason)
{
	struct log_line *line = s != nullptr ? log_queue_reserve(&a->log->queue, s) : nullptr;
	if (line == nullptr)
		return;
	line->event = event;
	line->reason = reason;
	line->time = a->now;
	line->is_outbound = is_outbound;
	line->protocol = t->protocol;
	line->as_is = t->as_is;
	addr_handles_expand(agent_handles(a), t->dip, line->dip.bytes);
	if (t->remote6 != nullptr)
		memcpy(line->remote.bytes, t->remote6, IP6_ADDR_BYTES);
	else
		line->remote = ip_addr_from_v4(addr_ref_ip4(t->remote));
	if (!addr_ref_equal(t->vip, t->dip)) {
		addr_handles_expand(agent_handles(a), t->vip, line->vip.bytes);
	} else if (!addr_ref_equal(s->names.vip, t->dip)) { // the flow of a floating IP has only the DIP
		line->vip = s->names.vip_addr;
		line->as_is = s->names.as_is;
	}
	if (!ip_protocol_is_icmp(t->protocol)) {
		line->remote_port = be16_to(t->remote_port);
		line->remote_port_at_vm = be16_to(t->shown_port != 0 ? t->shown_port : t->remote_port);
		line->vip_port = ip_addr_is_unspecified(&line->vip) ? 0 : be16_to(t->vip_port);
		line->dip_port = be16_to(t->dip_port);
	}
	log_queue_publish(&a->log->queue);
}

// ---- Subjects ----

// An outside address has no subject of its own.
static struct log_subject *find_subject(const struct agent *a, struct addr_ref vip, struct addr_ref dip)
{
	const struct log_table *table = a->config != nullptr ? a->config->log_table : nullptr;
	struct log_subject *s = log_table_lookup(table, vip, dip);
	return s != nullptr ? s : log_table_lookup(table, dip, dip);
}

// Returns the floating IP that an untranslated packet of the DIP uses, or else the DIP.
static struct addr_ref find_floating_ip(const struct agent *a, const struct packet *p, struct addr_ref dip)
{
	const struct agent_whole *w = p->origin == FROM_VM ? p->as_is : whole_of_receiver(a, p);
	if (w == nullptr && p->origin == FROM_VM && !packet_is_direct(a, p, nullptr) && !packet_is_routed(a, p))
		w = whole_of_sender(a, p);
	return w != nullptr ? w->vip : dip;
}

// Returns the VIP of a flow whose first packet this process has not logged, or its DIP if it has none.
static struct addr_ref guess_vip(const struct agent *a, const struct flow_entry *e)
{
	const struct agent_config *c = a->config;
	const uint16_t port = agent_config_lookup_dip(c, e->dip);
	if (!addr_ref_equal(e->vip, e->dip) || flow_entry_is_direct(e) || port == AGENT_NO_PORT || !c->may_have_whole[port])
		return e->vip;
	const struct flow_tuple t = flow_entry_tuple(&a->flows, e);
	const struct agent_network *network = agent_config_network_of(c, e->dip);
	const bool is_inside = network != nullptr
	                           ? agent_network_has(network, flow_tuple_remote_bytes(&t), t.remote6 != nullptr)
	                           : agent_is_inside(a, agent_peer_of(a, &t), t.remote6);
	const struct agent_whole *w = whole_map_lookup(&c->wholes, e->dip);
	if (w != nullptr)
		return is_inside ? e->dip : w->vip;
	for (uint32_t i = 0; !is_inside && i <= c->wholes.mask; i++) // one that the VM has on its interface
		if (!addr_ref_is_none(c->wholes.slots[i].key) && addr_ref_equal(c->wholes.slots[i].dip, e->dip))
			return c->wholes.slots[i].vip;
	return e->dip;
}

static struct log_subject **subject_of(const struct agent *a, const struct flow_entry *e)
{
	return &a->log->subjects[e - a->flows.entries];
}

static void set_subject(struct agent *a, const struct flow_entry *e, struct log_subject *s)
{
	struct log_subject *old = *subject_of(a, e);
	if (s == old)
		return;
	*subject_of(a, e) = log_subject_ref(s);
	log_subject_unref(old);
}

// Returns true if another host or another worker has the flow's VM now.
static bool is_copy(const struct agent *a, const struct flow_entry *e)
{
	if (moves_is_away(a, e->dip))
		return true;
	return agent_config_lookup_dip(a->config, e->dip) != AGENT_NO_PORT && !agent_owns_dip(a, e->dip);
}

void logging_review(struct agent *a, const struct flow_entry *e)
{
	const struct log_subject *old = *subject_of(a, e);
	if (old == nullptr && a->config->log_table == nullptr)
		return;
	if (is_copy(a, e)) {
		set_subject(a, e, nullptr);
		return;
	}
	const struct flow_tuple t = flow_entry_tuple(&a->flows, e);
	if (!agent_config_allows_flow(a->config, &t, flow_entry_is_begun_by_vm(e)) || flow_review_awaits_handover(a, e))
		return;
	const struct addr_ref vip = old != nullptr && addr_ref_equal(e->vip, e->dip) ? old->names.vip : guess_vip(a, e);
	// The flow of a floating IP outlasts that address, and its next owner must not get the line.
	if (old != nullptr && !addr_ref_equal(vip, e->vip)) {
		const struct ground key = { .vip = vip, .dip = e->dip, .protocol = AUTHORIZATION_PAIR };
		const struct ground *pair = agent_config_find_authorization(a->config, &key);
		if (pair == nullptr || pair->tenant != agent_config_hash_name(a->config, old->names.tenant))
			return;
	}
	set_subject(a, e, find_subject(a, vip, e->dip));
}

// ---- Flows ----

static bool is_final(enum flow_state state)
{
	return flow_state_is_over(state) || state == FLOW_DISPUTED;
}

static bool has_ended(const struct flow_entry *e)
{
	return is_final(flow_entry_state(e)) || flow_entry_is_forbidden(e);
}

static void log_flow(struct agent *a, const struct flow_entry *e, enum log_event event, const char *reason)
{
	if (a->config != nullptr && (*subject_of(a, e) == nullptr || is_copy(a, e))) // the review may not have come yet
		logging_review(a, e);
	if (*subject_of(a, e) == nullptr)
		return;
	struct flow_tuple t = flow_entry_tuple(&a->flows, e);
	if (a->records != nullptr && a->config != nullptr && agent_config_is_machine(a->config, e->dip)) {
		const struct shared_tuple delivered = flow_delivered_tuple(&a->flows, e);
		t.shown_port = record_table_find_port(a->records, &delivered); // the filters may have chosen another one
	}
	if (self_call_is_flow(a, e)) {
		t.remote = t.dip;
		t.remote6 = t.remote6 != nullptr ? agent_addr6(a, t.dip) : nullptr;
	}
	put_line(a, *subject_of(a, e), &t, flow_entry_is_begun_by_vm(e), event, reason);
}

void logging_on_opened(struct agent *a, const struct flow_entry *e, const struct packet *p)
{
	constexpr uint32_t first_states = 1u << FLOW_SYN | 1u << FLOW_SYN_OUT | 1u << FLOW_UDP_IN | 1u << FLOW_QUERY |
	                                  1u << FLOW_ICMP | 1u << FLOW_PINGED;
	if (a->config->log_table == nullptr)
		return;
	const bool is_translated = p == nullptr || !addr_ref_equal(e->vip, e->dip);
	set_subject(a, e, find_subject(a, is_translated ? e->vip : find_floating_ip(a, p, e->dip), e->dip));
	const bool is_new = (first_states >> flow_entry_state(e) & 1) != 0 || e->state == (FLOW_UDP | FLOW_IS_SNAT);
	if (*subject_of(a, e) != nullptr && !has_ended(e))
		log_flow(a, e, LOG_BEGIN, is_new ? "new" : "midstream");
}

static const char *describe_end(enum flow_state before, enum flow_state after, enum flow_direction direction)
{
	if (after == FLOW_CLOSED)
		return "closed";
	if (direction == FLOW_INBOUND)
		return before == FLOW_SYN_OUT ? "refused_by_remote" : "reset_by_remote";
	if (before == FLOW_ASKED) // the agent itself resets it (idle_resets.h)
		return end_reasons[FLOW_END_IDLE];
	return after == FLOW_REFUSED ? "refused_by_backend" : "reset_by_backend";
}

// Anybody can forge a RST, so a connection that has ended may go on after all.
void logging_on_packet(struct agent *a, const struct flow_entry *e, enum flow_direction direction, uint8_t tcp_flags)
{
	const enum flow_state before = flow_entry_state(e);
	const enum flow_state after = flow_state_after(before, direction, tcp_flags);
	if (is_final(before) == is_final(after))
		return;
	if (is_final(after))
		log_flow(a, e, LOG_END, describe_end(before, after, direction));
	else
		log_flow(a, e, LOG_BEGIN, after == FLOW_SYN_ACK ? "new" : "midstream");
}

void logging_on_revived(struct agent *a, const struct flow_entry *e)
{
	log_flow(a, e, LOG_BEGIN, "midstream");
}

void logging_on_ended(struct agent *a, const struct flow_entry *e, enum flow_end why)
{
	if (why == FLOW_END_NONE || has_ended(e))
		return;
	const enum flow_state state = flow_entry_state(e);
	const bool is_unanswered = why == FLOW_END_IDLE && (state == FLOW_SYN || state == FLOW_SYN_OUT);
	log_flow(a, e, LOG_END, is_unanswered ? "unanswered" : end_reasons[why]);
}

void logging_on_removed(struct agent *a, const struct flow_entry *e, enum flow_end why)
{
	logging_on_ended(a, e, why);
	set_subject(a, e, nullptr);
}

// A query's record may go to another flow at any time, so its end cannot wait for its expiry.
void logging_on_kernel_only(struct agent *a, const struct flow_tuple *t, enum flow_state state)
{
	struct log_subject *s = find_subject(a, t->vip, t->dip);
	const enum flow_direction last = state == FLOW_RESET_IN ? FLOW_INBOUND : FLOW_REPLY;
	put_line(a, s, t, false, LOG_BEGIN, "new");
	if (state == FLOW_FREE)
		put_line(a, s, t, false, LOG_END, end_reasons[FLOW_END_EVICTED]);
	else
		put_line(a, s, t, false, LOG_END, state == FLOW_UDP ? "answered" : describe_end(FLOW_ESTABLISHED, state, last));
}

// Such flows must not take the room of those that connections depend on.
bool logging_has_room(const struct agent *a, const struct packet *p, const struct decision *d)
{
	const struct addr_ref dip = d->tuple.dip;
	if (a->flows.n_flows < a->flows.capacity / 2 && dip_flows_count(&a->dip_flows, dip) < a->settings.max_dip_flows / 4)
		return true;
	const struct log_subject *s = find_subject(a, find_floating_ip(a, p, dip), dip);
	const bool is_first = p->ip.protocol != IP_PROTO_TCP || tcp_is_syn(p->ip.tcp_flags);
	if (s != nullptr && is_first)
		log_queue_drop(s);
	return false;
}

// ---- Refusals ----

static bool is_refusal(enum drop_reason reason)
{
	switch ((int)reason) {
	case DROP_ACCESS_DENIED:
	case DROP_GROUP_IN:
	case DROP_GROUP_OUT:
	case DROP_VM_CLOSED:
	case DROP_INFRASTRUCTURE:
	case DROP_BLOCKED:
	case DROP_OUTSIDE_NETWORK:
	case DROP_NO_ROUTE:
	case DROP_BACKEND_FULL:
	case DROP_CLIENT_LIMIT:
	case DROP_FLOW_TABLE_FULL:
	case DROP_DIP_FLOWS_FULL:
	case DROP_FLOW_CONFLICT:
	case DROP_SNAT_EXHAUSTED:
	case DROP_SNAT_HOLD_TIMEOUT: return true;
	default: return false;
	}
}

static bool may_begin_connection(const struct packet *p)
{
	if (packet_may_have_flow(p))
		return p->ip.protocol != IP_PROTO_TCP || tcp_is_syn(p->ip.tcp_flags);
	return packet_is_icmp_of_kind(p, ICMP_KIND_ECHO);
}

// Returns the first of the sender's SNAT VIPs that is logged, or else the DIP.
static struct addr_ref find_snat_vip(const struct agent *a, const struct agent_snat *snat)
{
	for (uint32_t i = 0; i < snat->n_vips; i++) {
		const struct addr_ref vip = a->config->snat_vips[snat->first_vip + i].vip;
		if (log_table_lookup(a->config->log_table, vip, snat->dip) != nullptr)
			return vip;
	}
	return snat->dip;
}

void logging_on_dropped(struct agent *a, const struct packet *p, const struct decision *d)
{
	if (!is_refusal(d->reason) || a->config == nullptr || a->config->log_table == nullptr || !may_begin_connection(p))
		return;
	const bool is_outbound = p->origin == FROM_VM;
	struct flow_tuple t = packet_tuple(p, packet_direction(p));
	t.vip = t.dip = d->dip;
	const struct agent_snat *snat = is_outbound ? packet_snat(a, p) : nullptr;
	if (snat != nullptr) {
		t.vip = find_snat_vip(a, snat);
		t.vip_port = 0;
	} else if (!is_outbound && (d->by == BY_ENDPOINT || d->by == BY_SELF_CALL)) {
		t.vip = p->ip.dst;
		const struct agent_endpoint *e = agent_config_lookup_endpoint(a->config, t.vip, t.vip_port, t.protocol, t.dip);
		t.dip_port = e != nullptr ? agent_endpoint_dip_port(e, t.vip_port) : 0;
		t.as_is = e != nullptr && e->as_is;
	}
	struct log_subject *s =
		find_subject(a, addr_ref_equal(t.vip, t.dip) ? find_floating_ip(a, p, t.dip) : t.vip, t.dip);
	if (s == nullptr)
		return;
	const uint32_t attempt = t.protocol == IP_PROTO_TCP ? packet_tcp(p)->seq : a->flows.now_s / REFUSED_DATAGRAMS_S;
	if (!recent_note(&a->log->refusals, hash_mix64(packet_hash(a, p) + attempt)))
		put_line(a, s, &t, is_outbound, LOG_REFUSED, drop_reason_name(d->reason));
}
