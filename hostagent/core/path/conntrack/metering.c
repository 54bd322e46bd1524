#include "hostagent/core/path/conntrack/metering.h"

#include "hostagent/core/path/conntrack/limits.h"
#include "hostagent/core/path/conntrack/metering_begin.h"

#define ROUND_US 1000000u
#define RETRANSMIT_US 750000u // no TCP sends its SYN again much sooner than after 1 s (RFC 6298 section 2.1)

static struct handshake *handshake_of(const struct agent *a, const struct flow_entry *e)
{
	return handshake_at(a, (size_t)(e - a->flows.entries));
}

static uint32_t age_us(const struct handshake *h, struct mono_time now)
{
	return ((handshake_ticks(now) - h->begun) & TICK_MASK) * TICK_US;
}

static uint64_t hash_client(const struct agent *a, struct addr_ref client, uint16_t meter)
{
	return hash_mix64(((uint64_t)meter << 32 | client.value) ^ a->flows.seed);
}

// `addr6` is read only for IPv6.
static struct client identify_client(const struct agent *a, struct addr_ref addr, const uint8_t *addr6)
{
	struct client client = { .tag = client_tag(hash_client(a, addr, METER_NONE)) };
	if (a->config == nullptr)
		return client;
	if (addr_ref_is_ip6(addr))
		client.is_server = addr_map_lookup(&a->config->encap_sources6, agent_lookup_handle(a, addr6)) != nullptr;
	else
		client.is_server = addr_map_lookup(&a->config->encap_sources, addr) != nullptr;
	return client;
}

// ---- Meters of flows ----

void metering_on_adopted(struct agent *a, const struct flow_entry *e)
{
	const bool wants_meter = a->meters != nullptr && !addr_ref_equal(e->vip, e->dip);
	a->flows.meters[e - a->flows.entries] = METER_NONE;
	*handshake_of(a, e) = (struct handshake){ .phase = wants_meter ? PHASE_NO_METER_YET : PHASE_DONE };
	if (wants_meter)
		a->meters->n_waiting_flows++;
}

uint16_t metering_meter_of_whole(struct agent *a, struct addr_ref vip, struct addr_ref dip)
{
	const struct meter_key key = { .vip = vip, .dip = dip, .kind = TRAFFIC_OF_WHOLE };
	return a->meters != nullptr ? meters_get(a->meters, a->config, key) : METER_NONE;
}

uint16_t metering_meter_of_endpoint(struct agent *a, const struct flow_tuple *t)
{
	const struct meter_key key = metering_endpoint_key(a, t->vip, t->vip_port, t->protocol, t->dip);
	return a->meters != nullptr ? meters_get(a->meters, a->config, key) : METER_NONE;
}

void metering_keep_whole(struct agent *a, const struct agent_whole *w)
{
	const uint16_t number = metering_meter_of_whole(a, w->vip, w->dip);
	a->volumes.meter_of_port[metering_place_of(w)] = number;
	a->volumes.whole_of_port[metering_place_of(w)] = number != METER_NONE ? load64(&w->vip) : 0;
}

static uint16_t *datagram_meter(struct meters *m, struct addr_ref vip, struct addr_ref dip)
{
	return &m->of_datagrams[meters_bin_of_pair(vip, dip)];
}

void metering_on_first_fragment(struct agent *a, const struct flow_entry *e)
{
	if (metering_meter_of(a, e) != METER_NONE)
		*datagram_meter(a->meters, e->vip, e->dip) = metering_meter_of(a, e);
}

uint16_t metering_meter_of_fragment(struct agent *a, struct addr_ref vip, struct addr_ref dip)
{
	if (a->meters == nullptr)
		return METER_NONE;
	const uint16_t number = *datagram_meter(a->meters, vip, dip);
	const struct meter_key *key = &a->meters->items[number].key;
	if (addr_ref_equal(key->vip, vip) && addr_ref_equal(key->dip, dip))
		return number;
	return whole_map_lookup(&a->config->wholes, dip) != nullptr ? metering_meter_of_whole(a, vip, dip) : METER_NONE;
}

// ---- Outcomes ----

// Silence is normal without connections, and closed ports are in a range.
static bool is_normal(const struct meter *meter, enum traffic_outcome outcome)
{
	if (outcome == TRAFFIC_UNANSWERED)
		return meter->has_many_ports || meter->key.protocol != IP_PROTO_TCP;
	return outcome == TRAFFIC_REFUSED && meter->has_many_ports;
}

// `attempt` comes with the credibility of its packets, to which this adds what is known of its client.
static void add_evidence(struct agent *a, uint16_t number, struct addr_ref client, struct failed_attempt attempt)
{
	struct meters *m = a->meters;
	struct meter *meter = &m->items[number];
	if (is_normal(meter, attempt.outcome))
		return;
	attempt.is_datagram = meter->key.protocol != IP_PROTO_TCP;
	attempt.client_hash = hash_client(a, client, METER_NONE);
	attempt.is_of_served_client = recent_has(&m->served, hash_client(a, client, number));
	if (attempt.credibility == CREDIBLE_HARDLY && !attempt.is_of_served_client &&
	    !recent_note(&m->timed_out, attempt.client_hash))
		attempt.credibility = CREDIBLE_NOT; // a forged address does not come back
	if (attempt.credibility == CREDIBLE_LIKELY && attempt.is_of_served_client)
		attempt.credibility = CREDIBLE_SURELY;
	evidence_on_failed(&meter->evidence, &attempt, a->now);
}

static void note_failure(struct agent *a, uint16_t number, struct addr_ref client, struct failed_attempt attempt)
{
	a->meters->items[number].counts.outcomes[attempt.outcome]++;
	add_evidence(a, number, client, attempt);
}

static void note_success(struct agent *a, uint16_t number, struct addr_ref client, const uint8_t *client6,
                         uint32_t took_us)
{
	struct meter *meter = &a->meters->items[number];
	uint32_t bucket = 0;
	while (took_us > traffic_bucket_us(bucket))
		bucket++;
	meter->counts.outcomes[TRAFFIC_COMPLETED]++;
	meter->counts.handshakes[bucket]++;
	meter->counts.handshake_us += took_us;
	const uint64_t client_hash = hash_client(a, client, number);
	(void)recent_note(&a->meters->served, client_hash);
	evidence_on_served(&meter->evidence, a->now);
	if (successes_note(&meter->successes, client_hash, a->flows.now_s))
		evidence_on_client_served(&meter->evidence, identify_client(a, client, client6), a->now);
}

void metering_on_served(struct agent *a, uint16_t meter, const struct flow_tuple *t, uint32_t took_us)
{
	a->meters->items[meter].counts.begun++;
	note_success(a, meter, t->remote, t->remote6, took_us);
}

void metering_on_asked(struct agent *a, const struct flow_entry *e, struct first_packet attempt)
{
	const uint16_t number = metering_meter_of(a, e);
	const struct handshake *h = handshake_of(a, e);
	if (number != METER_NONE && h->phase == PHASE_DONE && a->meters->items[number].key.kind == TRAFFIC_OF_ENDPOINT)
		metering_begin_handshake(a, &a->meters->items[number], (uint32_t)(e - a->flows.entries), h->is_open, attempt);
}

static void stop_waiting(struct agent *a, struct handshake *h)
{
	h->phase = PHASE_DONE;
	h->isn = 0;
	a->meters->n_waiting_flows--;
}

static void conclude(struct agent *a, const struct flow_entry *e, enum traffic_outcome outcome,
                     enum credibility credibility)
{
	struct handshake *h = handshake_of(a, e);
	const uint16_t number = metering_meter_of(a, e);
	const uint32_t age = age_us(h, a->now);
	stop_waiting(a, h);
	a->meters->items[number].n_pending--;
	if (outcome == TRAFFIC_COMPLETED)
		note_success(a, number, e->remote, flow_table_addrs(&a->flows, e)->remote, age);
	else
		note_failure(a, number, e->remote,
		             (struct failed_attempt){
						 .outcome = outcome, .credibility = credibility, .begun = mono_from_us(a->now.us - age) });
}

void metering_on_egress_dropped(struct agent *a, uint16_t port)
{
	if (a->meters != nullptr)
		a->meters->egress_dropped_at[port] = a->now;
}

// A SYN-ACK has probably not left the host if the VM's egress limit has dropped packets since the SYN.
static enum traffic_outcome outcome_of_unfinished(const struct agent *a, const struct flow_entry *e,
                                                  enum credibility credibility)
{
	const struct handshake *h = handshake_of(a, e);
	if (h->phase == PHASE_ASKED)
		return TRAFFIC_UNANSWERED;
	const uint32_t port = credibility != CREDIBLE_NOT ? agent_config_lookup_dip(a->config, e->dip) : AGENT_NO_PORT;
	const uint64_t dropped_us = port != AGENT_NO_PORT ? a->meters->egress_dropped_at[port].us : 0;
	return dropped_us != 0 && dropped_us + age_us(h, a->now) + TICK_US > a->now.us ? TRAFFIC_LIMITED
	                                                                               : TRAFFIC_INCOMPLETE;
}

static void give_up(struct agent *a, const struct flow_entry *e, enum credibility credibility)
{
	conclude(a, e, outcome_of_unfinished(a, e, credibility), credibility);
}

void metering_on_response(struct agent *a, const struct flow_entry *e, enum traffic_outcome outcome)
{
	const struct handshake *h = handshake_of(a, e);
	if (h->phase >= PHASE_ASKED)
		conclude(a, e, outcome, h->credibility == CREDIBLE_NOT ? CREDIBLE_NOT : CREDIBLE_LIKELY);
}

void metering_on_refused(struct agent *a, const struct flow_entry *e)
{
	const uint16_t number = metering_meter_of(a, e);
	if (handshake_of(a, e)->phase >= PHASE_ASKED) {
		metering_on_response(a, e, TRAFFIC_REFUSED);
		return;
	}
	if (number == METER_NONE || a->meters->items[number].key.protocol != IP_PROTO_UDP)
		return;
	const struct failed_attempt attempt = { .outcome = TRAFFIC_REFUSED,
		                                    .credibility = CREDIBLE_LIKELY,
		                                    .begun = a->now };
	if (evidence_wants_refusal(&a->meters->items[number].evidence, hash_client(a, e->remote, METER_NONE), a->now))
		add_evidence(a, number, e->remote, attempt);
}

// A client's RST is no failure of ours: after a SYN-ACK it even shows that the way back works, as with a half-open scan. Anybody can provoke the
// VM's RST after a SYN-ACK, by a wrong acknowledgement.
static void follow_handshake(struct agent *a, const struct flow_entry *e, struct handshake *h)
{
	switch (flow_entry_served_state(e)) {
	case FLOW_SYN_ACK: h->phase = PHASE_ANSWERED; break;
	case FLOW_REFUSED:
		if (h->phase == PHASE_ASKED)
			metering_on_response(a, e, TRAFFIC_REFUSED);
		else
			give_up(a, e, CREDIBLE_NOT);
		break;
	case FLOW_RESET:
	case FLOW_RESET_IN: give_up(a, e, CREDIBLE_NOT); break;
	case FLOW_ESTABLISHED:
	case FLOW_FIN_IN:
	case FLOW_FIN_OUT:
	case FLOW_UDP: metering_on_response(a, e, TRAFFIC_COMPLETED); break;
	default: break;
	}
}

void metering_on_state(struct agent *a, const struct flow_entry *e)
{
	const uint16_t number = metering_meter_of(a, e);
	if (number == METER_NONE)
		return;
	struct handshake *h = handshake_of(a, e);
	a->meters->items[number].counts.open += (uint64_t)metering_is_open(e) - h->is_open;
	h->is_open = metering_is_open(e);
	if (h->phase != PHASE_DONE)
		follow_handshake(a, e, h);
	limits_follow(a, e, false);
}

// A flood that runs through its ports comes back sooner than a retransmission, or with another sequence number.
// A server that has no use for an as_is VIP routes the SYN back to the muxes, and that copy says nothing about the client.
void metering_on_syn(struct agent *a, const struct flow_entry *e, uint32_t isn)
{
	struct handshake *h = handshake_of(a, e);
	if (h->phase < PHASE_ASKED || h->credibility != CREDIBLE_HARDLY)
		return;
	const bool is_same = h->isn == (uint8_t)isn;
	if (is_same && age_us(h, a->now) >= RETRANSMIT_US)
		h->credibility = CREDIBLE_SURELY;
	else if (!is_same || !flow_entry_is_as_is(e))
		h->credibility = CREDIBLE_NOT;
}

static uint32_t end_of(const struct packet *p)
{
	const uint32_t payload = packet_end(p) - p->ip.l4_off - (packet_tcp(p)->data_offset >> 4) * 4u;
	return (be32_to(packet_tcp(p)->seq) + payload + ((p->ip.tcp_flags & TCP_FIN) != 0)) & TICK_MASK;
}

void metering_note_client_end(struct agent *a, const struct flow_entry *e, uint32_t seq)
{
	if (handshake_of(a, e)->phase < PHASE_ASKED)
		handshake_of(a, e)->begun = seq & TICK_MASK;
}

void metering_on_client_end(struct agent *a, const struct flow_entry *e, const struct packet *p)
{
	metering_note_client_end(a, e, end_of(p));
}

bool metering_is_client_end(const struct agent *a, const struct flow_entry *e, const struct packet *p)
{
	return ((handshake_of(a, e)->begun - end_of(p)) & TICK_MASK) <= 1;
}

uint32_t metering_age_us(const struct agent *a, const struct flow_entry *e)
{
	return age_us(handshake_of(a, e), a->now);
}

void metering_on_removed(struct agent *a, const struct flow_entry *e)
{
	struct handshake *h = handshake_of(a, e);
	const uint16_t number = metering_meter_of(a, e);
	if (h->phase == PHASE_NO_METER_YET)
		stop_waiting(a, h);
	else if (h->phase != PHASE_DONE)
		give_up(a, e, CREDIBLE_NOT);
	if (number == METER_NONE)
		return;
	limits_follow(a, e, true);
	a->meters->items[number].counts.open -= h->is_open;
	a->meters->items[number].n_flows--;
	a->flows.meters[e - a->flows.entries] = METER_NONE;
}

// A flood can fill the table, but cannot close a wall.
void metering_on_rejected(struct agent *a, uint16_t meter, struct addr_ref client, struct first_packet attempt,
                          enum traffic_outcome outcome)
{
	const enum credibility at_best = outcome == TRAFFIC_WALLED ? CREDIBLE_LIKELY : CREDIBLE_HARDLY;
	const enum credibility credibility = attempt.fits_a_client ? at_best : CREDIBLE_NOT;
	if (meter == METER_NONE)
		return;
	a->meters->items[meter].counts.begun++;
	note_failure(a, meter, client,
	             (struct failed_attempt){ .outcome = outcome, .credibility = credibility, .begun = a->now });
}

void metering_on_syn_over_limit(struct agent *a, uint16_t meter)
{
	a->meters->items[meter].counts.begun++;
	a->meters->items[meter].counts.outcomes[TRAFFIC_LIMITED]++;
	backend_load_skip_refusal(&a->meters->items[meter].load, false);
}

void metering_on_ack_over_limit(struct agent *a, const struct flow_entry *e)
{
	struct meter *meter = &a->meters->items[metering_meter_of(a, e)];
	if (handshake_of(a, e)->phase < PHASE_ASKED) // it has timed out, and has its outcome
		return;
	stop_waiting(a, handshake_of(a, e));
	meter->n_pending--;
	meter->counts.outcomes[TRAFFIC_LIMITED]++;
	backend_load_skip_refusal(&meter->load, true);
}

// A SYN's retransmissions count once, and datagrams of one socket once a period.
void metering_on_dropped(struct agent *a, const struct flow_tuple *t, const struct packet *p,
                         enum traffic_outcome outcome)
{
	const bool is_tcp = p->ip.protocol == IP_PROTO_TCP;
	if (a->meters == nullptr || (is_tcp && !tcp_is_syn(p->ip.tcp_flags)))
		return;
	const uint64_t attempt =
		hash_mix64(p->hash + (is_tcp ? metering_isn_of(p, IP_PROTO_TCP) : a->flows.now_s / EVIDENCE_PERIOD_S));
	const uint16_t number = metering_meter_of_endpoint(a, t);
	if (number != METER_NONE && !recent_note(&a->meters->dropped, attempt))
		metering_on_rejected(a, number, t->remote, metering_attempt_of(p, p->ip.protocol), outcome);
}

void metering_sample(const struct agent *a, struct dip_sample *sample)
{
	if (a->meters == nullptr || a->config == nullptr)
		return;
	const struct meter_key key = { .vip = agent_lookup_ref(a, &sample->key.vip),
		                           .dip = agent_lookup_ref(a, &sample->key.dip),
		                           .port = be16_from(sample->key.port),
		                           .protocol = sample->key.protocol };
	const uint16_t number = meters_lookup(a->meters, key);
	if (number == METER_NONE || !agent_owns_dip(a, key.dip))
		return;
	const struct meter *meter = &a->meters->items[number];
	successes_count(&meter->successes, a->flows.now_s, sample);
	sample->is_failing = meter->is_failing;
	if (meter->is_failing)
		evidence_sample(&meter->evidence, a->now, sample);
}

// ---- Time ----

static void join_adopted(struct agent *a, const struct flow_entry *e)
{
	struct handshake *h = handshake_of(a, e);
	if (h->phase != PHASE_NO_METER_YET || agent_config_lookup_dip(a->config, e->dip) == AGENT_NO_PORT)
		return;
	stop_waiting(a, h);
	if (metering_join(a, e, (uint32_t)(e - a->flows.entries)) == nullptr)
		return;
	h->is_open = metering_is_open(e);
	limits_follow(a, e, false);
}

void metering_review(struct agent *a, const struct flow_entry *e)
{
	if (a->meters == nullptr)
		return;
	if (limits_exist(a))
		join_adopted(a, e);
	if (metering_meter_of(a, e) != METER_NONE)
		limits_follow(a, e, false);
}

static void poll_flow(struct agent *a, const struct flow_entry *e)
{
	const struct handshake *h = handshake_of(a, e);
	if (h->phase == PHASE_NO_METER_YET)
		join_adopted(a, e);
	else if (age_us(h, a->now) >= TRAFFIC_DEADLINE_MS * 1000)
		give_up(a, e, h->credibility);
}

// A client with a long connection completes no handshakes, and neither does one that gets no answers.
static void note_open_flows(struct agent *a, uint32_t from, uint32_t to)
{
	for (uint32_t i = from; i < to && i < a->flows.high_water; i++) {
		struct evidence *evidence = &a->meters->items[a->flows.meters[i]].evidence;
		if (!evidence->wants_flows || evidence->other_flow_s == 0 || !handshake_at(a, i)->is_open)
			continue;
		const struct flow_entry *e = &a->flows.entries[i];
		const struct client client = identify_client(a, e->remote, flow_table_addrs(&a->flows, e)->remote);
		evidence_on_open_flow(evidence, client, flow_entry_idle_s(&a->flows, e));
	}
}

// Each place is due at its own moment of a round. Returns the first one that is not due before this moment.
static uint32_t due_at(uint32_t n_places, uint32_t round_us)
{
	return (uint32_t)((uint64_t)n_places * round_us / ROUND_US);
}

static void poll_between(struct agent *a, uint32_t from_us, uint32_t to_us)
{
	struct meters *m = a->meters;
	const struct handshake *handshakes = handshake_of(a, a->flows.entries);
	const uint32_t n_flows = m->n_waiting_flows > 0 ? a->flows.high_water : 0;
	const uint32_t last = due_at(a->flows.capacity, to_us);
	for (uint32_t i = due_at(a->flows.capacity, from_us), end = last < n_flows ? last : n_flows; i < end; i++)
		if (handshakes[i].phase != PHASE_DONE)
			poll_flow(a, &a->flows.entries[i]);
	if (mono_is_before(a->now, m->wants_flows_until))
		note_open_flows(a, due_at(a->flows.capacity, from_us), last);
	for (uint32_t i = due_at(m->capacity, from_us); i < due_at(m->capacity, to_us) && i < m->high_water; i++)
		meters_poll(m, (uint16_t)(i + 1), a->config, a->now);
}

void metering_tend(struct agent *a, uint64_t elapsed_us)
{
	if (a->meters == nullptr)
		return;
	const uint32_t from_us = a->meters->round_us;
	const uint32_t to_us = from_us + (elapsed_us < ROUND_US ? (uint32_t)elapsed_us : ROUND_US);
	poll_between(a, from_us, to_us < ROUND_US ? to_us : ROUND_US);
	if (to_us > ROUND_US)
		poll_between(a, 0, to_us - ROUND_US);
	a->meters->round_us = to_us % ROUND_US;
}
