#include "hostagent/core/path/explain/agent_explain.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/packet/sample_packet.h"
#include "hostagent/core/path/cache/record_sync.h"
#include "hostagent/core/path/cache/services.h"
#include "hostagent/core/path/commit/commit.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/filter/filter.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/local/local.h"
#include "hostagent/core/path/lookup/lookup.h"
#include "hostagent/core/path/network/locators.h"
#include "hostagent/core/path/network/port.h"
#include "hostagent/core/path/output/output.h"
#include "hostagent/core/path/output/rewrite.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/resolve/resolve.h"
#include "hostagent/core/path/resolve/self_call.h"
#include "hostagent/core/path/scalar/pipeline.h"
#include "hostagent/core/snat/snat_moment.h"

struct agent_explainer {
	struct snat_moment snat;
	struct agent_packet io; // on its way between shards
	bool is_noted; // the answer describes the packet's decision
	bool is_whole_packet;
	bool is_reply; // `io` is the VM's answer
	uint8_t room[AGENT_HEADROOM + ETH_BYTES + EXPLAIN_PACKET_BYTES + 64];
};

struct agent_explainer *agent_explainer_create(void)
{
	return memory_aligned(64, sizeof(struct agent_explainer));
}

void agent_explainer_destroy(struct agent_explainer *x)
{
	memory_free(x);
}

// ---- the packet ----

static uint32_t write_packet(uint8_t *ip, const struct explain_query *q)
{
	const bool is_from_vip = q->is_from_vm && !ip_addr_is_unspecified(&q->source);
	const struct sample_packet sample = { .src = is_from_vip ? q->source.bytes : q->src.bytes,
		                                  .dst = q->dst.bytes,
		                                  .src_port = q->src_port,
		                                  .dst_port = q->dst_port,
		                                  .protocol = q->protocol,
		                                  .tcp_flags = q->is_first ? TCP_SYN : TCP_ACK,
		                                  .is_ip6 = !ip_addr_is_v4(&q->dst) };
	if (q->inner.n_packet == 0)
		return sample_packet_write(ip, &sample);
	memcpy(ip, q->inner.packet, q->inner.n_packet);
	return q->inner.n_packet;
}

static struct agent_packet make_packet(uint8_t *room, const struct explain_query *q)
{
	uint8_t *frame = room + AGENT_HEADROOM;
	return (struct agent_packet){ .frame = frame, .len = ETH_BYTES + write_packet(frame + ETH_BYTES, q) };
}

static void enter(const struct agent *a, struct agent_packet *io, bool is_from_vm)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	const bool is_ip6 = io->frame[ETH_BYTES] >> 4 == 6;
	if (is_from_vm) {
		eth_put(io->frame, &gateway, &a->config->ports[io->port].mac, is_ip6);
		ingress_vm(a, io);
	} else {
		eth_put(io->frame, &a->settings.uplink_mac, &gateway, is_ip6);
		ingress_uplink(a, io);
	}
}

// The query names DIPs, but a member sends private addresses.
static enum drop_reason pass_port(const struct agent *a, struct agent_packet *io)
{
	static const struct mac none;
	eth_put(io->frame, &none, &none, io->frame[ETH_BYTES] >> 4 == 6);
	network_port_show(a->config, io->port, io->frame, io->len);
	return network_port_from_vm(a->config, io->port, io->frame, io->len);
}

// ---- what comes of it ----

static struct ip_addr addr_of(const struct agent *a, struct addr_ref ref)
{
	struct ip_addr addr;
	addr_handles_expand(a->flows.handles, ref, addr.bytes);
	return addr;
}

static struct ip_addr addr_in(const uint8_t *ip, bool is_dst)
{
	struct ip_addr addr;
	if (ip[0] >> 4 != 6)
		return ip_addr_from_v4(load32(ip + (is_dst ? 16 : 12)));
	memcpy(addr.bytes, ip + (is_dst ? 24 : 8), sizeof addr.bytes);
	return addr;
}

static uint8_t verdict_of(const struct agent_packet *p, char *ret_reason)
{
	if (p->reason != DROP_NONE)
		text_copy(ret_reason, EXPLAIN_WORD_BYTES, drop_reason_name(p->reason));
	switch (p->verdict) {
	case AGENT_TO_UPLINK: return p->reason != DROP_NONE ? EXPLAIN_ANSWERED : EXPLAIN_SENT;
	case AGENT_TO_VM: return p->reason != DROP_NONE ? EXPLAIN_ANSWERED : EXPLAIN_DELIVERED;
	case AGENT_RELAY:
	case AGENT_TO_TAP: return EXPLAIN_OWN;
	case AGENT_HOLD:
	case AGENT_HOLD_STREAM:
	case AGENT_HOLD_FRAGMENT: return EXPLAIN_HELD;
	case AGENT_CUT:
	case AGENT_HAND_OVER: break;
	case AGENT_DROP: return p->reason != DROP_NONE ? EXPLAIN_DROPPED : EXPLAIN_OWN;
	}
	return EXPLAIN_DROPPED;
}

static void note_flow(const struct agent *a, const struct flow_entry *e, struct explain_answer *r)
{
	text_copy(r->flow, sizeof r->flow, flow_state_name(flow_entry_state(e)));
	r->silent_s = flow_entry_idle_s(&a->flows, e);
	r->is_cached = a->cache != nullptr && services_has_permit(a, e);
	for (enum cache_action action = CACHE_UNWRAP; a->cache != nullptr && action <= CACHE_REPLY; action++) {
		const struct cache_key key = agent_flow_cache_key(a, e, action);
		r->is_cached |= flow_cache_find(a->cache, &key) != nullptr;
	}
	r->is_direct = flow_entry_has_fastpath(e) && a->fastpath != nullptr &&
	               (flow_entry_is_packed(e) || fastpath_flow_of(a, e)->state == FASTPATH_DIRECT);
}

static void note_tuple(const struct agent *a, struct flow_tuple tuple, struct explain_answer *r)
{
	r->dip = addr_of(a, tuple.dip);
	r->dip_port = be16_to(tuple.dip_port);
	r->as_is = tuple.as_is;
	r->shown_port = be16_to(tuple.shown_port);
	r->vip = addr_of(a, tuple.vip);
	r->vip_port = be16_to(tuple.vip_port);
}

static void note_owners(const struct agent *a, const struct flow_tuple *tuple, struct explain_answer *r)
{
	struct bucket_owners bucket;
	if (!chain_owners(a, tuple, &bucket))
		return;
	for (uint32_t i = 0; i < bucket.n; i++)
		r->dips[r->n_dips++].dip = addr_of(a, bucket.dips[i]);
}

// The packet itself keeps the DIP, by which the client finds the next host.
static void note_locator(const struct agent *a, const struct agent_packet *p, struct explain_answer *r)
{
	uint8_t headers[ETH_BYTES + IP6_BYTES];
	const uint32_t n = p->len < sizeof headers ? p->len : sizeof headers;
	memcpy(headers, p->frame, n);
	if (locators_to_uplink(a->config, headers, n))
		r->locator = addr_in(headers + ETH_BYTES, true);
}

static void note_sent(const struct agent_packet *p, struct explain_answer *r)
{
	const uint8_t *ip = p->frame + ETH_BYTES;
	const uint32_t n = p->len - ETH_BYTES;
	if (r->verdict == EXPLAIN_SENT) {
		r->from = addr_in(ip, false);
		r->to = addr_in(ip, true);
	}
	r->outer.n_packet = (uint16_t)(n < EXPLAIN_PACKET_BYTES ? n : EXPLAIN_PACKET_BYTES);
	memcpy(r->outer.packet, ip, r->outer.n_packet);
}

static void note_interface(const struct agent *a, uint16_t port, struct explain_answer *r)
{
	if (port < a->config->n_ports)
		text_format(r->interface, sizeof r->interface, "%.*s", (int)sizeof r->interface - 1,
		            a->config->ports[port].interface);
}

// The flow of a whole VIP's packet, if it has one, is that of the walls.
static void note_decision(const struct agent *a, const struct packet *p, const struct decision *d,
                          struct explain_answer *r)
{
	struct flow_tuple tuple = packet_tuple(p, packet_direction(p));
	const struct flow_entry *flow = lookup_flow(a, p);
	if (p->origin == FROM_VM && packet_is_from_vip(p) && d->by != BY_WHOLE) // only the resolver finds this VM's flow
		flow = (d->notes & NOTE_STALE) != 0 ? d->stale : d->flow;
	if (packet_is_from_tunnel(p)) // a foreign address may be another DIP's
		flow = d->flow;
	if (flow != nullptr && !flow_entry_is_passed(flow))
		note_flow(a, flow, r);
	if (p->origin == FROM_MUX)
		note_owners(a, &tuple, r);
	if (d->action == ACTION_ROUTE && p->ip.is_ip6)
		memcpy(r->next_hop.bytes, d->next_hop, sizeof r->next_hop.bytes);
	else if (d->action == ACTION_ROUTE)
		r->next_hop = ip_addr_from_v4(load32(d->next_hop));
	r->is_whole = d->by == BY_WHOLE && d->reason == DROP_NONE;
	if (r->is_whole) {
		tuple.vip = d->vip;
		tuple.dip = d->dip;
		note_tuple(a, tuple, r);
	} else if (decision_opens(d)) {
		note_tuple(a, d->tuple, r);
	} else if (d->flow != nullptr && !flow_entry_is_passed(d->flow)) {
		note_tuple(a, flow_entry_tuple(&a->flows, d->flow), r);
	}
}

// ---- the stages ----

// Local, lookup, resolve and filter, and the peek at SNAT.
static void decide(struct agent_explainer *x, const struct agent *a, const struct agent_packet *io, struct decision *d)
{
	const struct packet *p = &io->in;
	decision_begin(d, p);
	if (local_is_concerned(p)) {
		decide_drop(d, local_peek(a, p));
		return;
	}
	d->flow = lookup_flow(a, p);
	resolve(a, p, d);
	filter(a, p, d);
	if (d->by != BY_SNAT || a->snat == nullptr)
		return;
	struct flow_tuple tuple = packet_tuple(p, FLOW_REPLY);
	tuple.dip = d->dip;
	tuple.as_is = packet_is_from_vip(p);
	snat_moment_keep(&x->snat, a->snat, &a->flows, &tuple);
	// Only the choice of a port gives a DIP its slot, and a DIP without one gets no ICMP errors.
	commit_peek_snat(a, x->snat.was_added && !decision_opens(d) ? nullptr : a->snat, io, d);
	snat_moment_put_back(&x->snat, a->snat);
}

// Shows the frame that a decision gives, through all further passes. *d is the last one afterwards. Returns whether a flow begins.
static bool preview(struct agent_explainer *x, const struct agent *a, struct agent_packet *io, struct decision *d)
{
	bool begins = false;
	for (uint32_t n_passes = 1;; n_passes++) {
		begins = begins || (decision_opens(d) && d->opening != OPENS_UNCOUNTED && d->opening != OPENS_OTHER_PORT);
		output_preview(a, io, d);
		if (!output_goes_again(a, io, d) || n_passes == PIPELINE_PASSES_MAX)
			return begins;
		ingress_again(a, io, d);
		decide(x, a, io, d);
	}
}

// The VM's answer to a packet that `first` has delivered. It finds the table as commit would have left it: a flow that the packet has opened or
// revived passes the walls.
static void explain_reply(struct agent_explainer *x, const struct agent *a, struct agent_packet *io,
                          const struct decision *first)
{
	const struct packet *p = &io->in;
	struct flow_entry opened;
	struct decision d;
	x->is_reply = true;
	sample_packet_reverse(io->frame + ETH_BYTES);
	enter(a, io, true);
	decision_begin(&d, p);
	d.flow = decision_spares(first, lookup_flow(a, p));
	if (decision_opens(first)) {
		flow_entry_make(&first->tuple, first->state, &opened);
		d.flow = &opened;
	}
	if (local_is_concerned(p))
		decide_drop(&d, local_peek(a, p));
	else if (first->by != BY_SELF_CALL || !self_call_reply(p, &d, d.flow))
		resolve(a, p, &d);
	if (!decision_opens(first))
		filter(a, p, &d);
	if (d.flow == &opened) {
		d.tuple = first->tuple;
		d.flow = nullptr;
	}
	if (d.flow_op == OP_OPEN_SNAT) // an answer takes no port
		decide_drop(&d, DROP_SNAT_EXHAUSTED);
	(void)preview(x, a, io, &d);
}

// The port of the VM that has this address; AGENT_NO_PORT: none here has.
static uint16_t find_vm(const struct agent *a, const struct ip_addr *dip)
{
	const struct addr_ref ref = agent_lookup_ref(a, dip);
	return addr_ref_is_none(ref) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, ref);
}

static void refuse(struct explain_answer *r, enum drop_reason reason)
{
	r->verdict = EXPLAIN_DROPPED;
	text_copy(r->reason, sizeof r->reason, drop_reason_name(reason));
}

static void note_verdict(const struct agent_packet *p, struct explain_answer *r)
{
	r->verdict = verdict_of(p, r->reason);
	if (p->verdict != AGENT_DROP && p->verdict != AGENT_HOLD)
		note_sent(p, r);
}

// Takes the packet that ingress has read as far as this shard can.
static uint32_t follow(struct agent_explainer *x, const struct agent *a, const struct explain_query *query,
                       struct explain_answer *r)
{
	struct agent_packet *io = &x->io;
	struct decision d;
	decide(x, a, io, &d);
	if (!x->is_noted && d.action != ACTION_HAND_OVER) {
		x->is_noted = true;
		x->is_whole_packet = io->in.status == DROP_NONE;
		if (x->is_whole_packet && io->in.kind <= PACKET_OTHER)
			note_decision(a, &io->in, &d, r);
	}
	if (preview(x, a, io, &d) && !x->is_reply)
		r->begins = true;
	if (io->verdict != AGENT_HAND_OVER && !x->is_reply) {
		note_verdict(io, r);
		if (r->verdict == EXPLAIN_SENT)
			note_locator(a, io, r);
		if (query->is_from_vm || !x->is_whole_packet || r->verdict != EXPLAIN_DELIVERED)
			return NO_SHARD;
		note_interface(a, io->port, r);
		explain_reply(x, a, io, &d);
	}
	if (io->verdict == AGENT_HAND_OVER)
		return io->port;
	r->back = verdict_of(io, r->back_reason);
	return NO_SHARD;
}

static uint32_t begin(struct agent_explainer *x, const struct agent *a, const struct explain_query *query,
                      struct explain_answer *r)
{
	memset(r, 0, sizeof *r);
	if (a->config == nullptr) {
		refuse(r, DROP_NO_CONFIG);
		return NO_SHARD;
	}
	const uint16_t vm_port = query->is_from_vm ? find_vm(a, &query->src) : AGENT_NO_PORT;
	if (query->is_from_vm && (vm_port == AGENT_NO_PORT || !a->port_is_open[vm_port])) {
		refuse(r, vm_port == AGENT_NO_PORT ? DROP_NOT_FOR_US : DROP_VM_NOT_READY);
		return NO_SHARD;
	}
	x->is_noted = x->is_reply = false;
	x->io = make_packet(x->room, query);
	x->io.port = vm_port;
	note_interface(a, vm_port, r);
	if (query->is_from_vm && pass_port(a, &x->io) != DROP_NONE) {
		refuse(r, DROP_OUTSIDE_NETWORK);
		return NO_SHARD;
	}
	enter(a, &x->io, query->is_from_vm);
	const uint32_t shard =
		query->is_from_vm ? a->config->shard_of_port[vm_port] : steering_find_shard(a, x->io.frame, x->io.len);
	return shard == a->shard.index ? follow(x, a, query, r) : shard;
}

// The packet's flow may have begun in the kernel.
static void sync_flow_record(struct agent_explainer *x, struct agent *a, const struct explain_query *q)
{
	static const struct mac none;
	struct capture_headers h;
	const struct agent_packet io = make_packet(x->room, q);
	eth_put(io.frame, &none, &none, io.frame[ETH_BYTES] >> 4 == 6);
	capture_read_headers(io.frame, io.len, &h);
	if (h.n > 0)
		record_sync_read_flow(a, &h, q->is_from_vm ? FLOW_REPLY : FLOW_INBOUND);
}

uint32_t agent_explain(struct agent_explainer *x, struct agent *a, const struct explain_query *query,
                       struct explain_answer *ret_answer)
{
	if (x->io.verdict != AGENT_HAND_OVER && a->cache != nullptr)
		sync_flow_record(x, a, query);
	if (x->io.verdict != AGENT_HAND_OVER)
		return begin(x, a, query, ret_answer);
	const struct handover h = agent_unpack_handover(a, x->io.frame);
	x->io.verdict = AGENT_DROP;
	ingress_handed(a, &x->io, &h);
	a->shard.n_hops = h.n_hops;
	const uint32_t next = follow(x, a, query, ret_answer);
	a->shard.n_hops = 0;
	return next;
}
