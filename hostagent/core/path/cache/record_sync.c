#include "hostagent/core/path/cache/record_sync.h"

#include <stdcountof.h>

#include "common/bpf/cache/punt_counts.h"
#include "hostagent/core/flows/delivered.h"
#include "hostagent/core/path/cache/reach.h"
#include "hostagent/core/path/cache/services.h"
#include "hostagent/core/path/commit/open.h"
#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/limits.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/conntrack/syn_acks.h"
#include "hostagent/core/path/packet/keys.h"

#define AGE_MAX_US 1000000u // an older event counts as this old, or its handshake would time out before its answer

struct dirty_record {
	struct shared_record *record;
	struct record_reading reading;
	struct flow_tuple tuple;
};

static bool has_event(const struct dirty_record *n, enum record_event event)
{
	return record_count_events(n->reading.events, event) != 0;
}

static enum flow_direction direction_of(enum record_event event)
{
	return record_is_event_of_machine(event) ? FLOW_REPLY : FLOW_INBOUND;
}

static uint8_t flags_of(const struct dirty_record *n, enum record_event event)
{
	return n->tuple.protocol == IP_PROTO_TCP ? record_tcp_flags(event) : 0;
}

// ---- Counts ----

static void count_at_port(struct agent *a, enum flow_direction direction, uint16_t port, uint64_t n_packets)
{
	if (port == AGENT_NO_PORT || n_packets == 0)
		return;
	counter_add(&a->n_cached[port][direction], n_packets);
	if (direction == FLOW_REPLY && vm_macs_is_doubtful(&a->vm_macs, port))
		vm_macs_note_own(&a->vm_macs, port);
}

void record_sync_count(struct agent *a, enum flow_direction direction, struct cache_cookie of, uint64_t n_packets,
                       uint64_t n_bytes)
{
	struct agent_counters *c = &a->counters;
	const bool is_reply = direction == FLOW_REPLY;
	counter_add(&c->cached_packets, n_packets);
	counter_add(is_reply ? &c->tx_packets : &c->rx_packets, n_packets);
	count_at_port(a, direction, of.port, n_packets);
	if ((of.counted_as & COUNTED_AS_PLAIN) != 0) {
		counter_add(is_reply ? &c->outbound_plain_packets : &c->inbound_plain_packets, n_packets);
		return;
	}
	if ((of.counted_as & COUNTED_AS_WHOLE) != 0)
		counter_add(is_reply ? &c->whole_outbound_packets : &c->whole_inbound_packets, n_packets);
	if ((of.counted_as & COUNTED_AS_OUTSIDE) != 0)
		counter_add(&c->outside_inbound_packets, n_packets);
	counter_add(is_reply ? &c->outbound_packets : &c->inbound_packets, n_packets);
	counter_add(is_reply ? &c->outbound_bytes : &c->inbound_bytes, n_bytes);
	a->volumes.of[of.meter][direction].packets += n_packets;
	a->volumes.of[of.meter][direction].bytes += n_bytes;
	if (a->punts != nullptr)
		a->meters->punts[of.meter].packets[PUNT_NONE] += n_packets;
}

static void count_reading(struct agent *a, const struct dirty_record *n, uint16_t meter)
{
	const struct cache_cookie of = { .meter = meter, .port = agent_config_lookup_dip(a->config, n->tuple.dip) };
	for (enum flow_direction direction = FLOW_INBOUND; direction <= FLOW_REPLY; direction++) {
		const uint64_t volume = n->reading.volumes[direction];
		record_sync_count(a, direction, of, volume >> RECORD_BYTE_BITS, volume % (1ull << RECORD_BYTE_BITS));
	}
	counter_add(&a->counters.mss_clamped, record_count_events(n->reading.events, EVENT_CLAMPS));
}

// ---- Times ----

static uint32_t span_us(uint32_t from_us, uint32_t to_us, uint32_t most_us)
{
	if ((int32_t)(to_us - from_us) < 0)
		return 0;
	return to_us - from_us < most_us ? to_us - from_us : most_us;
}

static enum record_event completing_event(const struct dirty_record *n)
{
	return n->tuple.protocol == IP_PROTO_TCP ? EVENT_COMPLETED : EVENT_ANSWERED;
}

static uint32_t handshake_us(const struct dirty_record *n)
{
	return span_us(n->record->asked_us, n->record->completed_us, TRAFFIC_DEADLINE_MS * 1000);
}

// Returns how long before `now` an event has happened, as far as a handshake's duration depends on it.
static uint32_t age_us(const struct dirty_record *n, enum record_event event, struct mono_time now)
{
	const uint32_t of_completion = span_us(n->record->completed_us, (uint32_t)now.us, AGE_MAX_US);
	if (event == completing_event(n))
		return of_completion;
	if (event != EVENT_ASKED)
		return 0;
	if (has_event(n, completing_event(n)))
		return of_completion + handshake_us(n);
	return span_us(n->record->asked_us, (uint32_t)now.us, AGE_MAX_US);
}

// ---- A flow with an entry ----

static struct first_packet attempt_of(const struct dirty_record *n)
{
	return (struct first_packet){ n->record->client_seq,
		                          metering_fits_a_client(n->tuple.protocol, n->record->syn_bytes) };
}

static void apply_event(struct agent *a, const struct dirty_record *n, struct flow_entry *flow, enum record_event event)
{
	if (event == EVENT_ANSWERED)
		syn_acks_on_sent(a, flow, n->record->awaited_ack - 1);
	agent_flow_touch(a, flow, direction_of(event), flags_of(n, event));
	if (event == EVENT_CLIENT_FIN || event == EVENT_CLIENT_RST)
		metering_note_client_end(a, flow, n->record->client_seq);
	if (event != EVENT_ANSWERED)
		return;
	flow_entry_note_isn(flow, n->record->awaited_ack - 1);
}

// Each event has its own time, so that a handshake takes as long as it did.
static void apply_events(struct agent *a, const struct dirty_record *n, struct flow_entry *flow, bool has_just_opened)
{
	if (failover_is_muted(a, flow)) // a reply from before that must not revive it
		return;
	const struct mono_time now = a->now;
	for (enum record_event event = EVENT_ASKED; n->reading.events != 0 && event < EVENT_NONE; event++) {
		if (!has_event(n, event))
			continue;
		a->now.us = now.us - age_us(n, event, now);
		if (event == EVENT_ASKED && has_just_opened)
			metering_on_asked(a, flow, attempt_of(n));
		else if (event == EVENT_ASKED && n->tuple.protocol == IP_PROTO_TCP)
			metering_on_syn(a, flow, n->record->client_seq);
		apply_event(a, n, flow, event);
	}
	a->now = now;
	if (n->tuple.protocol != IP_PROTO_TCP && n->reading.volumes[FLOW_REPLY] != 0)
		agent_flow_touch(a, flow, FLOW_REPLY, 0);
	agent_flow_see(a, flow);
}

// ---- A new flow ----

static enum flow_state first_state(const struct dirty_record *n)
{
	return flow_state_first(n->tuple.protocol, FLOW_INBOUND, TCP_SYN);
}

// Returns the state in which a new flow can stay kernel-only, or FLOW_FREE if it needs an entry. A VM's
// datagram flow always does, since only the flow table moves with a VM.
static enum flow_state find_kernel_only_state(const struct agent *a, const struct dirty_record *n)
{
	if (!has_event(n, completing_event(n)) || n->record->hold != HOLD_LOOSE)
		return FLOW_FREE;
	if (n->tuple.protocol != IP_PROTO_TCP)
		return n->record->is_of_vm ? FLOW_FREE : FLOW_UDP;
	enum flow_state state = FLOW_ESTABLISHED;
	for (enum record_event event = EVENT_CLIENT_FIN; event < EVENT_NONE; event++)
		if (has_event(n, event))
			state = flow_state_after(state, direction_of(event), flags_of(n, event));
	return flow_state_is_over(state) ? state : FLOW_FREE;
}

// Affinity looks for a client's earlier flows in the flow table. So does a packet whose endpoint has changed meanwhile.
static bool needs_entry(const struct agent *a, const struct flow_tuple *t)
{
	const struct agent_endpoint *e = agent_config_lookup_endpoint(a->config, t->vip, t->vip_port, t->protocol, t->dip);
	return e == nullptr || e->keeps_clients || !flow_review_is_translated_as(t, e);
}

// Returns true if the record and the flow translate their client's packets alike.
static bool has_same_translation(const struct dirty_record *n, const struct flow_entry *flow)
{
	return addr_ref_equal(flow->dip, n->tuple.dip) && flow->dip_port == n->tuple.dip_port &&
	       flow_entry_is_as_is(flow) == n->tuple.as_is;
}

// A tuple can lose its record before its flow ends. Returns true if the filters' new flow amounts to the same flow.
static bool continues(const struct dirty_record *n, const struct flow_entry *flow)
{
	const uint32_t states = 1u << FLOW_SYN | 1u << FLOW_SYN_ACK | 1u << FLOW_UDP_IN | 1u << FLOW_UDP;
	if ((states >> flow_entry_state(flow) & 1) == 0 || flow_entry_has_shown_port(flow))
		return false;
	return has_same_translation(n, flow);
}

// Returns true if the filters' new connection has ended the flow of the same client's port. That flow may be at
// another DIP of this host than the one with which the client has now completed a handshake.
static bool replaces(const struct dirty_record *n, const struct flow_entry *flow)
{
	if (flow_state_is_over(flow_entry_state(flow)))
		return true;
	return !addr_ref_equal(flow->dip, n->tuple.dip) && has_event(n, EVENT_COMPLETED);
}

// open_flow and follow_flow return the flow's meter.
static uint16_t open_flow(struct agent *a, const struct dirty_record *n)
{
	const uint16_t meter = metering_meter_of_endpoint(a, &n->tuple);
	const enum flow_state state = find_kernel_only_state(a, n);
	counter_add(&a->counters.cache_opened, 1);
	if (state != FLOW_FREE && meter != METER_NONE && !needs_entry(a, &n->tuple)) {
		metering_on_served(a, meter, &n->tuple, handshake_us(n));
		commit_note_opening(a, &n->tuple, OPENS_NEW);
		kernel_only_begin(a, n->record, &n->tuple, state, meter);
		return meter;
	}
	struct flow_entry *flow = kernel_only_add_entry(a, n->record, &n->tuple, first_state(n));
	if (flow == nullptr) {
		metering_on_rejected(a, meter, n->tuple.remote, attempt_of(n), TRAFFIC_LIMITED);
		if (logging_is_on(a))
			logging_on_kernel_only(a, &n->tuple, FLOW_FREE);
		return meter;
	}
	commit_note_opening(a, &n->tuple, OPENS_NEW);
	apply_events(a, n, flow, true);
	return meter;
}

static uint16_t follow_flow(struct agent *a, const struct dirty_record *n)
{
	struct shared_record *r = n->record;
	const struct flow_entry *flow = flow_of_tuple(a, &n->tuple, FLOW_INBOUND);
	const bool opens = r->is_new && has_event(n, EVENT_ASKED);
	if (opens && flow != nullptr && replaces(n, flow)) {
		counter_add(&a->counters.flows_replaced, 1);
		agent_flow_end(a, flow_to_change(a, flow), FLOW_END_REPLACED);
		flow = nullptr;
	}
	if (opens && flow == nullptr)
		return open_flow(a, n);
	if (flow == nullptr && r->kernel_only_state == FLOW_UDP)
		flow = kernel_only_promote(a, r);
	if (flow == nullptr) {
		if (r->kernel_only_state == FLOW_FREE || r->is_of_vm) // a VM must not keep a finished connection for ever
			r->permit = 0;
		return metering_meter_of_endpoint(a, &n->tuple);
	}
	if (opens && !continues(n, flow))
		r->permit = 0;
	if (has_same_translation(n, flow)) // otherwise the flow is another connection from the client's port
		apply_events(a, n, flow_to_change(a, flow), false);
	return metering_meter_of(a, flow);
}

// ---- Records ----

static void sync_record(struct agent *a, uint32_t place)
{
	struct shared_record *r = record_table_at(a->records, place);
	struct dirty_record n = { .record = r, .reading = record_table_begin_reading(a->records, place) };
	kernel_only_note_reuse(a, r);
	if (r->is_new && r->tuple.protocol == IP_PROTO_TCP && has_event(&n, EVENT_ASKED) && a->room.n_set_aside > 0)
		a->room.n_set_aside--;
	const uint16_t meter = kernel_only_read_tuple(a, r, &n.tuple) ? follow_flow(a, &n) : METER_NONE;
	count_reading(a, &n, meter);
	flow_cache_on_permit_used(a->cache, r->permit);
	if (has_event(&n, EVENT_ASKED))
		r->is_new = false;
	record_table_end_reading(a->records, place);
	counter_add(&a->news.n_read, 1);
}

// Reads a dirty record, after those of its tuple's earlier connections. In any other order, a finished connection
// would end the flow of an open one. These records can have only the slots of two sets in each part of the table.
static void read_record(struct agent *a, uint32_t place)
{
	uint32_t places[4 * RECORD_WAYS];
	uint32_t n = 0;
	while (n < countof(places) && record_table_is_dirty(a->records, place)) {
		const struct shared_record *r = record_table_at(a->records, place);
		const uint32_t earlier = __atomic_load_n(&r->earlier, __ATOMIC_RELAXED);
		places[n++] = place;
		if (!r->is_new || earlier == 0 || !record_follows(r, record_table_at(a->records, earlier - 1)))
			break;
		place = earlier - 1;
	}
	while (n > 0)
		sync_record(a, places[--n]);
}

static bool may_end_soon(const struct agent *a, const struct shared_record *r)
{
	return r->is_new && !r->is_answered && !record_is_over(r) &&
	       span_us(r->asked_us, (uint32_t)a->now.us, RECORD_SYNC_PERIOD_US) < RECORD_SYNC_PERIOD_US;
}

static void prefetch_flow(const struct agent *a, const struct shared_record *r)
{
	struct flow_tuple tuple;
	if (!kernel_only_read_tuple(a, r, &tuple))
		return;
	const struct flow_key key = flow_tuple_key(&tuple, FLOW_INBOUND);
	flow_table_prefetch(&a->flows, flow_table_hash(&a->flows, &key));
}

static void read_batch(struct agent *a, const struct record_batch *batch, bool is_patient)
{
	for (uint32_t i = 0; i < batch->n; i++)
		prefetch_flow(a, record_table_at(a->records, batch->places[i]));
	for (uint32_t i = 0; i < batch->n; i++) {
		if (is_patient && may_end_soon(a, record_table_at(a->records, batch->places[i])))
			record_table_postpone(a->records, batch->places[i]);
		else
			read_record(a, batch->places[i]);
	}
}

// Reads about `n_most` dirty records, from the place `at` on. Returns where it has stopped, or 0 at the end of the
// table.
static uint32_t read_some(struct agent *a, uint32_t at, uint32_t n_most, bool is_patient)
{
	struct record_batch batch;
	uint32_t n = 0;
	do {
		at = record_table_find_dirty(a->records, at, &batch);
		read_batch(a, &batch, is_patient);
		n += batch.n;
	} while (at != 0 && n < n_most);
	return at;
}

// A round postpones the youngest records, so only connections of the last two rounds can be unread. That bound frees
// the entry of a connection whose record was evicted before the worker read it.
void record_sync_grant_openings(struct agent *a)
{
	int64_t *n_spare = &flow_cache_control_block(a->cache)->n_spare_openings;
	const int64_t n_unused = __atomic_load_n(n_spare, __ATOMIC_RELAXED);
	const uint32_t n_opened = (uint32_t)(a->news.n_granted - n_unused);
	const uint32_t n_recent = a->news.n_opened_before + n_opened;
	const int64_t n_unread = a->room.n_set_aside > n_unused ? a->room.n_set_aside - n_unused : 0;
	a->news.n_granted = agent_flows_set_aside(a, n_unread < n_recent ? (uint32_t)n_unread : n_recent);
	a->news.n_opened_before = n_opened;
	__atomic_fetch_add(n_spare, a->news.n_granted - n_unused, __ATOMIC_RELAXED);
}

void record_sync_poll(struct agent *a)
{
	a->news.has_caught_up = false;
	if (record_sync_due_in_us(a) > 0)
		return;
	if (a->news.at == 0)
		a->news.began = a->now;
	if (!reach_has_machine(a)) {
		a->news.at = 0;
		return;
	}
	if (a->news.at == 0) {
		kernel_only_expire(a, RECORD_SYNC_PERIOD_US);
		record_sync_grant_openings(a);
	}
	a->news.at = read_some(a, a->news.at, RECORD_SYNC_BATCH, true);
}

void record_sync_catch_up(struct agent *a)
{
	if (reach_has_machine(a))
		(void)read_some(a, 0, RECORD_SYNC_AT_ONCE, false);
}

uint32_t record_sync_save(struct agent *a, uint32_t at)
{
	for (const uint32_t end = at + RECORD_SYNC_AT_ONCE; at < end; at++) {
		if (record_table_block(a->records, at) == nullptr)
			return 0;
		read_record(a, at);
		if (kernel_only_has_open_flows(a))
			kernel_only_save(a, record_table_at(a->records, at));
	}
	return at;
}

// ---- The flow of a packet ----

// Reads the record of this tuple, and adds its flow to the flow table. Returns false if there is no such record.
static bool read_tuple(struct agent *a, const void *local, be16 local_port, const struct cache_key *of_client)
{
	struct shared_tuple t = { .local_port = local_port,
		                      .remote_port = (be16)of_client->ports,
		                      .protocol = of_client->protocol };
	memcpy(&t.local, local, sizeof t.local);
	memcpy(&t.remote, of_client->src, sizeof t.remote);
	const int place = record_table_find(a->records, &t);
	if (place == NO_RECORD)
		return false;
	read_record(a, (uint32_t)place);
	(void)kernel_only_promote(a, record_table_at(a->records, (uint32_t)place));
	return true;
}

// Reads the record of a flow that has begun at another DIP of this host than the one that a mux has chosen now. Unless
// the flow has an entry, only a pass over the dirty records finds it. One pass does for all packets that the worker has
// received before it.
static void read_flow_of_other_dip(struct agent *a, const struct cache_key *of_client)
{
	const struct flow_entry *flow = reach_find_flow(a, of_client);
	if (flow != nullptr) {
		const struct shared_tuple tuple = flow_delivered_tuple(&a->flows, flow);
		const int place = record_table_find(a->records, &tuple);
		if (place != NO_RECORD)
			read_record(a, (uint32_t)place);
	} else if (!a->news.has_caught_up) {
		a->news.has_caught_up = true;
		record_sync_catch_up(a);
	}
}

// Reads the dirty records before the worker chooses by load, because the filters carry the ends of connections.
static void read_loads(struct agent *a, const struct cache_key *of_client)
{
	if (a->config->n_owners == a->config->n_hashed_owners ||
	    mono_elapsed_us(a->news.loads_read, a->now) < RECORD_SYNC_LOAD_US)
		return;
	const struct endpoint_owners *o = agent_config_lookup_owners(
		a->config, reach_ref_of(a, of_client->dst), (be16)(of_client->ports >> 16), (uint8_t)of_client->protocol);
	if (o == nullptr || !o->history.has_candidates)
		return;
	const struct flow_entry *flow = reach_find_flow(a, of_client);
	if (flow != nullptr && !flow_state_is_over(flow_entry_state(flow))) // the packet begins no connection
		return;
	a->news.loads_read = a->now;
	(void)read_some(a, 0, RECORD_SYNC_AT_ONCE, true);
}

// Reads the dirty records before the worker refuses a client at a limit, since a connection may just have ended.
static void read_ends(struct agent *a, const struct cache_key *of_client, const uint8_t *tunnel_dst)
{
	struct cache_entry port = { .key = cache_serve_key(of_client, tunnel_dst) };
	struct flow_tuple t;
	if (a->news.has_caught_up || !services_find_translation(a, &port, &t))
		return;
	const struct flow_entry *flow = reach_find_flow(a, of_client);
	if (flow != nullptr && !flow_state_is_over(flow_entry_state(flow)) && !flow_entry_is_half_open(flow))
		return;
	if (flow != nullptr && flow_entry_state(flow) == FLOW_SYN_ACK) // it may be at another DIP of this host
		t = flow_entry_tuple(&a->flows, flow);
	else if (addr_ref_is_ip6(t.vip))
		t.remote6 = (const uint8_t *)of_client->src;
	else
		t.remote = reach_ref_of(a, of_client->src);
	if (limits_find_room(a, &t) < LIMIT_BACKEND_FULL)
		return;
	a->news.has_caught_up = true;
	record_sync_catch_up(a);
}

// Reads the records of a client's packet in a tunnel. Returns false if the tunnel's DIP has no endpoint for it.
// The filters translate by the port's entry, which may be older than the configuration, or closed by now.
// A kernel-only flow may be older than both.
static bool read_flow_to_endpoint(struct agent *a, const struct cache_key *of_client, const uint8_t *tunnel_dst)
{
	struct cache_entry by_config = { .key = cache_serve_key(of_client, tunnel_dst) };
	struct flow_tuple ignored;
	read_loads(a, of_client);
	if (limits_exist(a))
		read_ends(a, of_client, tunnel_dst);
	const struct cache_entry *e = flow_cache_find(a->cache, &by_config.key);
	if (e == nullptr && services_find_translation(a, &by_config, &ignored))
		e = &by_config;
	if (e != nullptr && !read_tuple(a, e->addr, (be16)(e->ports >> 16), of_client) && reach_has_vms(a))
		read_flow_of_other_dip(a, of_client);
	struct cache_entry earlier = { .key = by_config.key };
	if (services_find_kernel_only_translation(a, &earlier) && (e == nullptr || !services_translate_alike(e, &earlier)))
		(void)read_tuple(a, earlier.addr, (be16)(earlier.ports >> 16), of_client);
	return e != nullptr;
}

// Reads the record with the tuple that a packet to a DIP or a whole VIP has at its VM.
static void read_flow_to_vm(struct agent *a, const struct cache_key *of_client)
{
	const struct addr_ref dip = reach_find_dip(a, of_client);
	uint8_t local[IP6_ADDR_BYTES];
	if (addr_ref_is_none(dip) || agent_config_is_machine(a->config, dip))
		return;
	addr_handles_expand(agent_handles(a), dip, local);
	(void)read_tuple(a, local, (be16)(of_client->ports >> 16), of_client);
}

// Reads the records of a client's requests to a VM's UDP services, since the VM may answer from another port
// (resolve/other_port.h).
static void read_requests(struct agent *a, const struct cache_key *of_client)
{
	uint32_t n = 0;
	const struct addr_ref dip = reach_ref_of(a, of_client->dst);
	if (of_client->protocol != IP_PROTO_UDP || addr_ref_is_none(dip) || agent_config_is_machine(a->config, dip))
		return;
	const struct agent_service *services = agent_config_find_udp_services(a->config, dip, &n);
	for (uint32_t i = 0; i < n; i++)
		(void)read_tuple(a, of_client->dst, services[i].endpoint.dip_port, of_client);
}

void record_sync_read_flow(struct agent *a, const struct capture_headers *h, enum flow_direction direction)
{
	const struct capture_ends *packet = &h->ends[h->n - 1];
	if (!packet->has_ports || !reach_has_machine(a))
		return;
	const bool is_from_client = (direction == FLOW_INBOUND) != packet->is_quoted;
	const be16 client_port = is_from_client ? packet->src_port : packet->dst_port;
	const be16 port = is_from_client ? packet->dst_port : packet->src_port;
	struct cache_key key = { .ports = client_port | (uint32_t)port << 16,
		                     .protocol = packet->protocol,
		                     .action = CACHE_UNWRAP };
	memcpy(key.src, is_from_client ? packet->src : packet->dst, sizeof key.src);
	memcpy(key.dst, is_from_client ? packet->dst : packet->src, sizeof key.dst);
	if (direction == FLOW_INBOUND) {
		if (capture_tunnel(h) == nullptr || !read_flow_to_endpoint(a, &key, h->ends[0].dst))
			read_flow_to_vm(a, &key);
	} else {
		(void)read_tuple(a, key.dst, port, &key);
		read_requests(a, &key);
	}
}

struct punt news_on_frame(struct agent *a, uint8_t *frame, uint32_t n_bytes, enum cache_action action)
{
	const struct punt punt = flow_cache_on_frame(a->cache, frame, n_bytes, action);
	if (punt.headers.n > 0)
		record_sync_read_flow(a, &punt.headers, action == CACHE_REPLY ? FLOW_REPLY : FLOW_INBOUND);
	return punt;
}
