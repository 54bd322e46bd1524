#include "hostagent/core/path/conntrack/passing.h"

#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/insert.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/metering_begin.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/conntrack/pinning.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/packet/keys.h"

#define BEGUN_BITS 11
#define BEGUN_MASK ((1u << BEGUN_BITS) - 1)

// A passed flow's word in flow_table.handshakes.
struct __attribute__((may_alias)) passed_word {
	uint32_t : 3; // they stay 0, which says that the flow has no handshake and is not open (struct handshake)
	uint32_t stage : 3; // enum passed_stage
	uint32_t isn : 8; // the lowest bits of the client's
	uint32_t n_packets : 7; // up to PASSING_PIN_PACKETS. Before the first one, the number of offers
	uint32_t begun_s : BEGUN_BITS;
};

static struct passed_word *word_of(const struct agent *a, const struct flow_entry *flow)
{
	return (struct passed_word *)handshake_at(a, (size_t)(flow - a->flows.entries));
}

enum passed_stage passing_stage(const struct agent *a, const struct flow_entry *flow)
{
	return word_of(a, flow)->stage;
}

uint32_t passing_count_asked(const struct agent *a, const struct flow_entry *flow)
{
	const struct passed_word *w = word_of(a, flow);
	return w->stage == PASSED_OFFERED || w->stage == PASSED_TAKEN ? w->n_packets : 0;
}

bool passing_is_repeated(const struct agent *a, const struct flow_entry *flow, const struct packet *syn)
{
	const struct passed_word *w = word_of(a, flow);
	return w->stage == PASSED_RESTORED || w->isn == (uint8_t)be32_to(packet_tcp(syn)->seq);
}

static bool is_last(const struct packet *p)
{
	return (p->ip.tcp_flags & (TCP_FIN | TCP_RST)) != 0;
}

bool passing_wants_pin(const struct agent *a, const struct flow_entry *flow, const struct packet *p)
{
	const struct passed_word *w = word_of(a, flow);
	if (is_last(p))
		return false;
	if (w->n_packets == PASSING_PIN_PACKETS)
		return true;
	return w->stage == PASSED_OPEN && ((a->flows.now_s - w->begun_s) & BEGUN_MASK) >= PASSING_PIN_S;
}

// ---- Loads ----

struct backend_load passing_read_load(const struct agent *a, const struct packet *p, struct addr_ref dip)
{
	const struct meter_key key = metering_endpoint_key(a, p->ip.dst, p->ip.dst_port, IP_PROTO_TCP, dip);
	const uint16_t number = a->meters != nullptr ? meters_lookup(a->meters, key) : METER_NONE;
	if (number == METER_NONE)
		return (struct backend_load){};
	const struct meter *meter = &a->meters->items[number];
	struct backend_load load = meter->load;
	backend_load_update(&load, &meter->counts, meter->n_pending, a->now);
	return load;
}

// Returns the meter of a DIP of this shard, or NULL if it has none or `dip` is none.
static struct meter *get_meter(struct agent *a, const struct packet *p, struct addr_ref dip)
{
	const struct flow_tuple t = { .vip = p->ip.dst, .dip = dip, .vip_port = p->ip.dst_port, .protocol = IP_PROTO_TCP };
	const uint16_t number = addr_ref_is_none(dip) ? METER_NONE : metering_meter_of_endpoint(a, &t);
	return number != METER_NONE ? &a->meters->items[number] : nullptr;
}

// Counters only grow, so a SYN that has come back makes up for the next one that is passed.
static void store_loads(struct agent *a, const struct packet *p, const struct passing *passing)
{
	for (uint32_t i = 0; i < passing->n_sides; i++) {
		struct meter *meter = get_meter(a, p, passing->sides[i].dip);
		if (meter != nullptr)
			meter->load = passing->sides[i].load;
	}
	struct meter *taker = get_meter(a, p, passing->taker);
	if (taker != nullptr) {
		taker->counts.taken++;
		offers_on_taken(&taker->load);
	}
	struct meter *owner = passing->is_passed || passing->is_returned ? get_meter(a, p, passing->owner) : nullptr;
	if (owner == nullptr)
		return;
	owner->n_returned += passing->is_returned;
	if (passing->is_passed && owner->n_returned > 0) {
		owner->n_returned--;
	} else if (passing->is_passed) {
		owner->counts.passed++;
		counter_add(&a->counters.balance_passed, 1);
	}
}

// ---- Flows ----

// Dates the flow ahead, so that it expires as late as an established one, although its state says that it is refused.
static void keep_as_established(const struct agent *a, struct flow_entry *flow)
{
	const struct flow_idles *idles = a->config != nullptr ? &a->config->idles : nullptr;
	const uint32_t timeout_s = flow_idles_timeout_s(idles, flow->vip, FLOW_ESTABLISHED);
	const uint32_t refused_s = flow_state_timeout_s(FLOW_REFUSED);
	flow->seen_s = a->flows.now_s + (timeout_s > refused_s ? timeout_s - refused_s : 0);
}

void passing_on_adopted(struct agent *a, struct flow_entry *flow)
{
	agent_flow_began(a, flow);
	a->flows.meters[flow - a->flows.entries] = METER_NONE;
	*word_of(a, flow) = (struct passed_word){ .stage = PASSED_RESTORED, .n_packets = PASSING_PIN_PACKETS };
	flow->passed_to = ADDR_REF_NONE;
	keep_as_established(a, flow);
}

// The reply key is taken if the client has a passed connection from the same port to another VIP of this DIP.
static void record_flow(struct agent *a, const struct packet *p, const struct passing *passing, enum passed_stage stage)
{
	struct flow_tuple t = packet_tuple(p, FLOW_INBOUND);
	t.dip = passing->owner;
	t.dip_port = 0;
	if (flow_of_tuple(a, &t, FLOW_INBOUND) != nullptr || flow_of_tuple(a, &t, FLOW_REPLY) != nullptr)
		return;
	if (agent_flows_make_room(a, &t, false) != DROP_NONE)
		return;
	const struct flow_key keys[] = { flow_tuple_key(&t, FLOW_INBOUND), flow_tuple_key(&t, FLOW_REPLY) };
	const uint64_t hashes[] = {
		[FLOW_INBOUND] = flow_table_hash(&a->flows, &keys[0]), [FLOW_REPLY] = flow_table_hash(&a->flows, &keys[1])
	};
	struct flow_entry *flow = agent_flow_insert(a, &t, FLOW_REFUSED, hashes);
	if (flow == nullptr)
		return;
	flow->passed_to = passing->to;
	*word_of(a, flow) = (struct passed_word){ .stage = stage,
		                                      .n_packets = passing->n_asked % PASSING_PIN_PACKETS,
		                                      .isn = (uint8_t)be32_to(packet_tcp(p)->seq),
		                                      .begun_s = a->flows.now_s & BEGUN_MASK };
}

// A candidate that already knows the client's port takes a connection without an answer, and the ACK then shows that.
static void follow_flow(struct agent *a, const struct packet *p, struct flow_entry *flow)
{
	struct passed_word *w = word_of(a, flow);
	const bool wants_pin = passing_wants_pin(a, flow, p);
	if (w->stage == PASSED_OFFERED)
		offers_on_heard(&a->silent_candidates, flow->passed_to);
	if (passing_count_asked(a, flow) > 0)
		w->n_packets = 0;
	if (wants_pin)
		w->n_packets = PASSING_PIN_PACKETS;
	else if (w->n_packets < PASSING_PIN_PACKETS)
		w->n_packets++;
	if (wants_pin || is_last(p))
		w->stage = PASSED_DONE;
	else if (w->stage != PASSED_DONE)
		w->stage = PASSED_OPEN;
	if (w->stage == PASSED_OPEN)
		keep_as_established(a, flow);
	else
		flow->seen_s = a->flows.now_s;
	counter_add(&a->counters.balance_forwarded, 1);
}

void passing_pin_at_neighbor(struct agent *a, const struct packet *p, const struct flow_entry *flow)
{
	if (flow_entry_served_state(flow) != FLOW_ESTABLISHED || metering_age_us(a, flow) < PASSING_PIN_S * 1000000)
		return;
	const struct endpoint_owners *owners = chain_owners_of_flow(a, flow);
	if (owners != nullptr && owners->history.has_candidates)
		pinning_report(a, flow, PIN_DETOUR, p->hash);
}

void passing_commit(struct agent *a, const struct packet *p, const struct decision *d)
{
	const struct passing *passing = &d->passing;
	if (passing->step != PASSING_FOLLOW) {
		store_loads(a, p, passing);
		offers_on_heard(&a->silent_candidates, passing->heard);
	}
	switch (passing->step) {
	case PASSING_NOTHING: break;
	case PASSING_OFFER:
		counter_add(&a->counters.balance_offers, 1);
		offers_on_sent(&a->silent_candidates, passing->to, a->now);
		record_flow(a, p, passing, PASSED_OFFERED);
		break;
	case PASSING_PASS: record_flow(a, p, passing, PASSED_TAKEN); break;
	case PASSING_FOLLOW: follow_flow(a, p, flow_to_change(a, d->flow)); break;
	case PASSING_UNANSWERED: counter_add(&a->counters.balance_unanswered, 1); break;
	case PASSING_WITHHELD: counter_add(&a->counters.balance_withheld, 1); break;
	}
}
