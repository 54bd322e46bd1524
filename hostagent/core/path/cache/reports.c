#include "hostagent/core/path/cache/reports.h"

#include "common/cache/punt_counts.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/commit/commit.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/filter/filter.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/local/local.h"
#include "hostagent/core/path/lookup/lookup.h"
#include "hostagent/core/path/output/count.h"
#include "hostagent/core/path/resolve/resolve.h"

#define REPLAY_BURST 16u
#define REPORT_AGE_MAX_US 1000000u // an older one counts as so old, or its handshake would time out before its answer

// ---- A packet that is rebuilt from its report ----

// It has no payload, so its sequence number is the one behind the real payload. Nothing here reads checksums or
// options.
static uint32_t write_frame(uint8_t *frame, const struct cache_report *r, bool is_ip6)
{
	const bool is_tcp = r->key.protocol == IP_PROTO_TCP;
	const uint32_t l3_bytes = is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t l4_bytes = r->l4_bytes;
	uint8_t *ip = frame + ETH_BYTES;
	if (is_ip6) {
		*(struct ip6_header *)ip = (struct ip6_header){ .version_class_label = ip6_begin(0, 0),
			                                            .payload_length = be16_from((uint16_t)l4_bytes),
			                                            .next_header = (uint8_t)r->key.protocol,
			                                            .hop_limit = ENCAP_TTL };
		memcpy(ip + offsetof(struct ip6_header, src), &r->key, 2 * IP6_ADDR_BYTES);
	} else {
		*(struct ip4_header *)ip = (struct ip4_header){ .version_ihl = 0x45,
			                                            .total_length = be16_from((uint16_t)(l3_bytes + l4_bytes)),
			                                            .ttl = ENCAP_TTL,
			                                            .protocol = (uint8_t)r->key.protocol,
			                                            .src = (be32)(r->key.src[1] >> 32),
			                                            .dst = (be32)(r->key.dst[1] >> 32) };
	}
	// A datagram gets the same header, with ones for its length and checksum.
	const uint32_t seq = r->seq + ((r->tcp_flags & TCP_SYN) == 0 ? r->payload_bytes : 0);
	*(struct tcp_header *)(ip + l3_bytes) = (struct tcp_header){ .src_port = (be16)r->key.ports,
		                                                         .dst_port = (be16)(r->key.ports >> 16),
		                                                         .seq = is_tcp ? be32_from(seq) : UINT32_MAX,
		                                                         .ack = be32_from(r->ack),
		                                                         .data_offset = (uint8_t)(l4_bytes / 4 << 4),
		                                                         .flags = r->tcp_flags };
	return ETH_BYTES + l3_bytes + l4_bytes;
}

// A client's packet enters as if a mux had just sent it to the machine's DIP. The filters give a machine that is its
// own client a stand-in address, which the cache does not know.
bool rebuilt_enter(const struct agent *a, const struct cache_report *r, struct rebuilt_packet *ret_packet)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	const bool is_ip6 = cache_addr_is_ip6(r->key.dst);
	struct agent_packet *io = &ret_packet->io;
	const struct packet *p = &io->in;
	*io = (struct agent_packet){ .frame = ret_packet->frame,
		                         .len = write_frame(ret_packet->frame, r, is_ip6),
		                         .port = a->config->machine_port };
	eth_put(io->frame, &gateway, &a->config->ports[io->port].mac, is_ip6);
	if (r->key.action == CACHE_REPLY)
		ingress_vm(a, io);
	else
		ingress_handed(a, io, &(struct handover){ .dip = agent_machine_dip(a, is_ip6), .origin = FROM_MUX });
	return p->kind == PACKET_FLOW && !local_is_concerned(p) &&
	       (p->origin == FROM_VM || !agent_config_is_machine(a->config, packet_sender(a, p)));
}

bool rebuilt_decide(const struct agent *a, const struct rebuilt_packet *packet, struct decision *ret_decision)
{
	const struct packet *p = &packet->io.in;
	struct decision *d = ret_decision;
	decision_begin(d, p);
	d->flow = lookup_flow(a, p);
	resolve(a, p, d);
	filter(a, p, d);
	if (d->rewrite != REWRITE_FLOW)
		return false;
	return p->origin == FROM_VM ? d->action == ACTION_TO_UPLINK
	                            : d->action == ACTION_TO_VM && d->port == a->config->machine_port;
}

void reports_translate(const struct agent *a, const struct flow_tuple *t, enum cache_action action,
                       uint64_t ret_addr[2], uint32_t *ret_ports)
{
	const be16 port_at_vm = t->shown_port != 0 ? t->shown_port : t->remote_port;
	const bool is_reply = action == CACHE_REPLY;
	addr_handles_expand(agent_handles(a), is_reply || t->as_is ? t->vip : t->dip, (uint8_t *)ret_addr);
	*ret_ports = is_reply ? t->vip_port | (uint32_t)t->remote_port << 16 : port_at_vm | (uint32_t)t->dip_port << 16;
}

void reports_count(struct agent *a, const struct cache_key *key, uint16_t meter, uint32_t n_packets, uint64_t n_bytes)
{
	struct agent_counters *c = &a->counters;
	const bool is_reply = key->action == CACHE_REPLY;
	const enum flow_direction direction = is_reply ? FLOW_REPLY : FLOW_INBOUND;
	counter_add(&c->cached_packets, n_packets);
	counter_add(&a->n_cached[direction], n_packets);
	counter_add(is_reply ? &c->tx_packets : &c->rx_packets, n_packets);
	counter_add(is_reply ? &c->outbound_packets : &c->inbound_packets, n_packets);
	counter_add(is_reply ? &c->outbound_bytes : &c->inbound_bytes, n_bytes);
	a->volumes.of[meter][direction].packets += n_packets;
	a->volumes.of[meter][direction].bytes += n_bytes;
	if (a->punts != NULL)
		a->meters->punts[meter].packets[PUNT_NONE] += n_packets;
}

// ---- Replaying ----

// False: the worker has a flow that stays in the way.
static bool plan_opening(const struct agent *a, const struct cache_report *r, const struct packet *p,
                         struct decision *d)
{
	const struct flow_entry *old = lookup_flow(a, p);
	if (addr_ref_is_none(p->ip.dst) || (old != NULL && !opening_is_new_connection(p, old)))
		return false;
	decision_begin(d, p);
	packet_put_tuple(p, FLOW_INBOUND, &d->tuple);
	d->tuple.dip = p->dip;
	d->tuple.dip_port = (be16)(r->ports >> 16);
	d->tuple.as_is = memcmp(r->addr, r->key.dst, sizeof r->addr) == 0 && !addr_ref_equal(p->ip.dst, p->dip);
	d->by = BY_ENDPOINT;
	decide_to_vm(d, p->port, REWRITE_FLOW, COUNT_INBOUND);
	if (!opening_plan(a, d, CLAIM_LATEST, flow_state_first(p->ip.protocol, FLOW_INBOUND, r->tcp_flags), OPENS_NEW))
		return false;
	d->keeps_client = p->target.endpoint != NULL && p->target.endpoint->keeps_clients;
	return true;
}

static bool agrees(const struct agent *a, const struct cache_report *r, const struct decision *d)
{
	const struct flow_tuple tuple = d->flow != NULL ? flow_entry_tuple(&a->flows, d->flow) : d->tuple;
	uint64_t addr[2];
	uint32_t ports;
	reports_translate(a, &tuple, (enum cache_action)r->key.action, addr, &ports);
	return memcmp(addr, r->addr, sizeof addr) == 0 && ports == r->ports;
}

// Returns the packet's flow. NULL: it has none, and the filters must leave it to the worker.
static const struct flow_entry *follow(struct agent *a, const struct cache_report *r,
                                       const struct rebuilt_packet *packet)
{
	struct decision d;
	const bool opens = (r->traits & CACHE_OPENED) != 0 && plan_opening(a, r, &packet->io.in, &d);
	if (!opens && !(rebuilt_decide(a, packet, &d) && agrees(a, r, &d)))
		return NULL;
	const bool is_first_answer =
		d.flow != NULL && flow_entry_state(d.flow) == FLOW_UDP_IN && r->key.action == CACHE_REPLY;
	commit(a, &packet->io, &d);
	counter_add(&a->counters.drops[d.reason], d.reason != DROP_NONE); // no room
	if (d.notes >= NOTE_KEEPALIVE)
		count_notes(a, &packet->io.in, &d);
	if (opens && d.flow != NULL && flow_review_would_end(a, d.flow)) // the pass may be beyond it already
		a->review.serial = 0;
	if (d.flow != NULL && !is_first_answer)
		flow_cache_on_report(a->cache, r);
	return d.flow;
}

// Each packet has its own time, so that a handshake takes as long as it did. `packet` is NULL if it could not enter.
static void replay(struct agent *a, const struct cache_report *r, const struct rebuilt_packet *packet)
{
	const struct mono_time now = a->now;
	const uint64_t age_us = r->time_ns != 0 ? mono_elapsed_us(mono_from_us(r->time_ns / 1000), now) : 0;
	a->now.us -= age_us < REPORT_AGE_MAX_US ? age_us : REPORT_AGE_MAX_US;
	const struct flow_entry *flow = packet != NULL ? follow(a, r, packet) : NULL;
	a->now = now;
	reports_count(a, &r->key, flow != NULL ? metering_meter_of(a, flow) : METER_NONE, r->n_packets, r->bytes);
	counter_add(&a->counters.mss_clamped, (r->traits & CACHE_CLAMPED) != 0);
	counter_add(&a->counters.cache_opened, (r->traits & CACHE_OPENED) != 0);
	if (flow == NULL)
		flow_cache_recall(a->cache, &r->key);
}

// A whole burst enters first, so that it waits for the flow table's memory only once.
static void replay_burst(struct agent *a, struct cache_board *board, uint32_t n)
{
	struct rebuilt_packet packets[REPLAY_BURST];
	bool has_entered[REPLAY_BURST];
	for (uint32_t i = 0; i < n; i++) {
		const struct cache_report *r = board_report(board, i);
		struct packet *p = &packets[i].io.in;
		has_entered[i] = rebuilt_enter(a, r, &packets[i]);
		if (!has_entered[i] || (r->traits & CACHE_OPENED) == 0)
			continue;
		p->target = target_find(a, p, p->dip);
		flow_table_prefetch(&a->flows, p->target.reply_hash);
	}
	for (uint32_t i = 0; i < n; i++)
		replay(a, board_report(board, i), has_entered[i] ? &packets[i] : NULL);
	board_release_reports(board, n);
}

uint32_t reports_replay(struct agent *a)
{
	struct cache_board *board = flow_cache_board(a->cache);
	const uint32_t n = reports_can_be_read(a) ? board_count_reports(board) : 0;
	for (uint32_t i = 0; i < n; i += REPLAY_BURST)
		replay_burst(a, board, n - i < REPLAY_BURST ? n - i : REPLAY_BURST);
	return n;
}
