#include "hostagent/core/path/explain/agent_explain.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/packet/sample_packet.h"
#include "hostagent/core/path/chained.h"
#include "hostagent/core/path/fastpath_forward.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/verdict.h"
#include "hostagent/core/snat/snat_moment.h"

#define FLOWS 64u // that the copy has room for
#define KNOWN_MAX 32u // of the agent's flows

#define ROOM_BYTES (AGENT_HEADROOM + ETH_BYTES + EXPLAIN_PACKET_BYTES + 64)

struct agent_explainer {
	struct agent agent;
	void *block; // of its flow table
	struct snat_moment snat;
	uint32_t n_known;
	const struct flow_entry *known[KNOWN_MAX];
	uint8_t room[ROOM_BYTES];
	uint8_t back_room[ROOM_BYTES]; // for the VM's answer
};

struct agent_explainer *agent_explainer_create(void)
{
	struct agent_explainer *x = memory_aligned(64, sizeof *x);
	if (x == NULL)
		return NULL;
	x->block = memory_aligned(4096, (flow_table_bytes(FLOWS) + 4095) & ~(size_t)4095);
	if (x->block != NULL)
		return x;
	memory_free(x);
	return NULL;
}

void agent_explainer_destroy(struct agent_explainer *x)
{
	if (x != NULL)
		memory_free(x->block);
	memory_free(x);
}

// ---- the copy ----

static void copy_flow(struct flow_table *to, const struct flow_table *from, const struct flow_entry *e)
{
	const struct flow_tuple tuple = flow_entry_tuple(from, e);
	struct flow_entry *copy = flow_table_insert(to, &tuple, e->state & ~(FLOW_HAS_FASTPATH | FLOW_IS_PACKED));
	if (copy == NULL)
		return;
	copy->seen_s = e->seen_s;
	if (flow_state_lacks_deltas(flow_entry_state(e)))
		copy->vm_isn = e->vm_isn; // or what else stands there
}

static void copy_agent(struct agent_explainer *x, const struct agent *a)
{
	struct agent *copy = &x->agent;
	*copy = *a;
	copy->looks_at = &a->flows;
	copy->fastpath = NULL;
	copy->fragments = NULL;
	copy->refusals = NULL;
	copy->settings.max_dip_flows = copy->settings.max_dip_evictable = UINT32_MAX;
	flow_table_init(&copy->flows, x->block, FLOWS, a->flows.seed, 0, a->flows.handles, a->now);
	copy->flows.lacks_room6 = a->flows.lacks_room6;
	for (uint32_t i = 0; i < x->n_known; i++)
		copy_flow(&copy->flows, &a->flows, x->known[i]);
	copy->flows.n_shown_ports = a->flows.n_shown_ports; // whether there are any
}

static bool is_known(const struct agent_explainer *x, const struct flow_entry *e)
{
	for (uint32_t i = 0; i < x->n_known; i++)
		if (x->known[i] == e)
			return true;
	return false;
}

static bool note_known(struct agent_explainer *x, const struct flow_entry *e)
{
	if (e == NULL || x->n_known == KNOWN_MAX || is_known(x, e))
		return false;
	x->known[x->n_known++] = e;
	return true;
}

// Has the agent a flow that the copy did not know, and that has a key of one of the copy's? Then the copy gets it.
static bool find_unknown(struct agent_explainer *x, const struct agent *a)
{
	const struct flow_table *flows = &x->agent.flows;
	bool is_any = false;
	for (uint32_t i = 0; i < flows->high_water; i++) {
		const struct flow_entry *e = &flows->entries[i];
		for (int direction = FLOW_INBOUND; e->state != FLOW_FREE && direction <= FLOW_REPLY; direction++) {
			const struct flow_key key = flow_entry_key(flows, e, (enum flow_direction)direction);
			is_any |= note_known(x, flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key)));
		}
	}
	return is_any;
}

// ---- the packet ----

static uint32_t write_packet(uint8_t *ip, const struct explain_query *q)
{
	const struct sample_packet sample = { .src = q->src.bytes,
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

static void address(const struct agent *a, struct agent_packet *p, bool is_from_vm)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	const bool is_ip6 = p->frame[ETH_BYTES] >> 4 == 6;
	if (is_from_vm)
		eth_put(p->frame, &gateway, &a->config->ports[p->port].mac, is_ip6);
	else
		eth_put(p->frame, &a->settings.uplink_mac, &gateway, is_ip6);
}

// The packet that a flow would be of: of one in a tunnel the one inside. False: it is none.
static bool read_packet(const struct agent *a, const struct agent_packet *p, enum flow_direction direction,
                        struct parsed *ret_ip)
{
	memset(ret_ip, 0, sizeof *ret_ip);
	bool is_ip6 = p->frame[ETH_BYTES] >> 4 == 6;
	enum drop_reason reason = frame_parse(p->frame, p->len, ETH_BYTES, is_ip6, ret_ip);
	if (reason == DROP_NONE && direction == FLOW_INBOUND && ip_protocol_is_tunnel(ret_ip->protocol)) {
		is_ip6 = ret_ip->protocol == IP_PROTO_IP6;
		reason = frame_parse(p->frame, (uint32_t)ret_ip->l3_off + ret_ip->l3_bytes, ret_ip->l4_off, is_ip6, ret_ip);
	}
	ret_ip->is_ip6 = is_ip6;
	if (reason != DROP_NONE)
		return false;
	if (is_ip6 && direction == FLOW_INBOUND)
		parsed_handle_inbound(a, p->frame, ret_ip);
	else if (is_ip6)
		(void)parsed_handle_outbound(a, p->frame, ret_ip);
	return true;
}

// ---- what came of it ----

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
		(void)text_copy(ret_reason, EXPLAIN_WORD_BYTES, drop_reason_name(p->reason));
	switch (p->verdict) {
	case AGENT_TO_UPLINK: return p->reason != DROP_NONE ? EXPLAIN_ANSWERED : EXPLAIN_SENT;
	case AGENT_TO_VM: return p->reason != DROP_NONE ? EXPLAIN_ANSWERED : EXPLAIN_DELIVERED;
	case AGENT_TO_TAP: return EXPLAIN_OWN;
	case AGENT_HOLD:
	case AGENT_HOLD_STREAM:
	case AGENT_HOLD_FRAGMENT: return EXPLAIN_HELD;
	case AGENT_CUT: break;
	case AGENT_DROP: return p->reason != DROP_NONE ? EXPLAIN_DROPPED : EXPLAIN_OWN;
	}
	return EXPLAIN_DROPPED;
}

static void note_flow(const struct agent *a, const struct flow_entry *e, struct explain_answer *r)
{
	(void)text_copy(r->flow, sizeof r->flow, flow_state_name(flow_entry_state(e)));
	r->silent_s = flow_entry_idle_s(&a->flows, e);
	r->is_direct = flow_entry_has_fastpath(e) && a->fastpath != NULL &&
	               (flow_entry_is_packed(e) || fastpath_flow_of(a, e)->state == FASTPATH_DIRECT);
}

static void note_tuple(const struct agent *a, const struct flow_entry *e, struct explain_answer *r)
{
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, e);
	r->dip = addr_of(a, tuple.dip);
	r->dip_port = be16_to(tuple.dip_port);
	r->shown_port = be16_to(tuple.shown_port);
	r->vip = addr_of(a, tuple.vip);
	r->vip_port = be16_to(tuple.vip_port);
}

static void note_owners(const struct agent *a, const struct flow_tuple *tuple, struct explain_answer *r)
{
	struct bucket_owners bucket;
	if (!chained_owners(a, tuple, &bucket))
		return;
	for (uint32_t i = 0; i < bucket.n; i++)
		r->dips[r->n_dips++].dip = addr_of(a, bucket.dips[i]);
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
		(void)text_format(r->interface, sizeof r->interface, "%.*s", (int)sizeof r->interface - 1,
		                  a->config->ports[port].interface);
}

// Flows that ever began here.
static uint64_t count_begun(const struct agent *a)
{
	const struct agent_counters *c = &a->counters;
	return c->flows_created + c->flows_adopted + c->flows_begun_by_service + c->snat_flows + c->flows_tracked +
	       c->flows_to_self;
}

// ---- the way ----

// One start. The flow of the packet, if any, is in the copy.
static struct agent_packet try_packet(struct agent_explainer *x, const struct agent *a, const struct explain_query *q,
                                      uint16_t vm_port)
{
	copy_agent(x, a);
	struct agent_packet p = make_packet(x->room, q);
	p.port = vm_port;
	address(a, &p, q->is_from_vm);
	if (q->is_from_vm)
		agent_outbound_scalar(&x->agent, &p, 1);
	else
		agent_inbound_scalar(&x->agent, &p, 1);
	return p;
}

// The VM's answer to a packet that was delivered, with the copy as it is by now.
static void try_answer(struct agent_explainer *x, const struct agent_packet *p, struct explain_answer *r)
{
	x->agent.snat = NULL; // an answer takes no port
	struct agent_packet back = { .frame = x->back_room + AGENT_HEADROOM, .len = p->len, .port = p->port };
	memcpy(back.frame, p->frame, p->len);
	sample_packet_turn(back.frame + ETH_BYTES);
	address(&x->agent, &back, true);
	agent_outbound_scalar(&x->agent, &back, 1);
	r->back = verdict_of(&back, r->back_reason);
}

static struct flow_entry *find_flow(const struct flow_table *flows, const struct flow_key *key)
{
	return flow_table_lookup(flows, key, flow_table_hash(flows, key));
}

// The port of the VM that has this address; AGENT_NO_PORT: none here has.
static uint16_t find_vm(const struct agent *a, const struct ip_addr *dip)
{
	const struct addr_ref ref =
		ip_addr_is_v4(dip) ? addr_ref_of_ip4(ip_addr_to_v4(dip)) : agent_lookup_handle(a, dip->bytes);
	return addr_ref_is_none(ref) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, ref);
}

static void refuse(struct explain_answer *r, enum drop_reason reason)
{
	r->verdict = EXPLAIN_DROPPED;
	(void)text_copy(r->reason, sizeof r->reason, drop_reason_name(reason));
}

static void note_verdict(const struct agent_packet *p, struct explain_answer *r)
{
	r->verdict = verdict_of(p, r->reason);
	if (p->verdict != AGENT_DROP && p->verdict != AGENT_HOLD)
		note_sent(p, r);
}

// Of a packet that went by a whole VIP, whose flow, if it has one, is that of the walls.
static void note_whole(const struct agent *a, const struct explain_query *q, const struct parsed *ip,
                       const uint8_t *dst, struct explain_answer *r)
{
	const struct whole_map *m = &a->config->wholes;
	const struct agent_whole *w =
		q->is_from_vm ? whole_map_lookup(m, ip->src) : whole_map_find_vip(m, a->flows.handles, dst, ip->is_ip6);
	r->is_whole = true;
	r->dip = addr_of(a, w->dip);
	r->vip = addr_of(a, w->vip);
	r->dip_port = r->vip_port = be16_to(q->is_from_vm ? ip->src_port : ip->dst_port);
}

static void explain_packet(struct agent_explainer *x, struct agent *a, const struct explain_query *q, uint16_t vm_port,
                           const struct parsed *ip, struct explain_answer *r)
{
	const enum flow_direction direction = q->is_from_vm ? FLOW_REPLY : FLOW_INBOUND;
	uint8_t remote6[IP6_ADDR_BYTES]; // the path writes over the packet
	struct flow_key key = packet_key(x->room + AGENT_HEADROOM, ip, direction);
	if (key.remote6 != NULL)
		key.remote6 = memcpy(remote6, key.remote6, sizeof remote6);
	uint8_t dst[IP6_ADDR_BYTES];
	memcpy(dst, x->room + AGENT_HEADROOM + ip->l3_off + (ip->is_ip6 ? 24 : 16), sizeof dst);
	const struct flow_entry *flow = find_flow(&a->flows, &key);
	x->n_known = 0;
	(void)note_known(x, flow);
	struct agent_packet p = try_packet(x, a, q, vm_port);
	while (find_unknown(x, a))
		p = try_packet(x, a, q, vm_port);
	note_verdict(&p, r);
	const struct flow_entry *now = find_flow(&x->agent.flows, &key);
	if (flow != NULL)
		note_flow(a, flow, r);
	r->begins = count_begun(&x->agent) != count_begun(a);
	if (now != NULL)
		note_tuple(&x->agent, now, r);
	if (q->is_from_vm ? x->agent.counters.whole_outbound_packets != a->counters.whole_outbound_packets
	                  : x->agent.counters.whole_inbound_packets != a->counters.whole_inbound_packets)
		note_whole(a, q, ip, dst, r);
	if (q->is_from_vm) {
		note_interface(a, vm_port, r);
		return;
	}
	const struct flow_tuple tuple = { .remote = ip->src,
		                              .vip = ip->dst,
		                              .remote_port = ip->src_port,
		                              .vip_port = ip->dst_port,
		                              .protocol = ip->protocol,
		                              .remote6 = key.remote6 };
	note_owners(a, &tuple, r);
	if (r->verdict != EXPLAIN_DELIVERED)
		return;
	note_interface(a, p.port, r);
	try_answer(x, &p, r);
}

void agent_explain(struct agent_explainer *x, struct agent *a, const struct explain_query *query,
                   struct explain_answer *ret_answer)
{
	memset(ret_answer, 0, sizeof *ret_answer);
	if (a->config == NULL) {
		refuse(ret_answer, DROP_NO_CONFIG);
		return;
	}
	const uint16_t vm_port = query->is_from_vm ? find_vm(a, &query->src) : AGENT_NO_PORT;
	if (query->is_from_vm && (vm_port == AGENT_NO_PORT || !a->port_is_open[vm_port])) {
		refuse(ret_answer, vm_port == AGENT_NO_PORT ? DROP_NOT_FOR_US : DROP_VM_NOT_READY);
		return;
	}
	struct agent_packet p = make_packet(x->room, query);
	struct parsed ip;
	if (!read_packet(a, &p, query->is_from_vm ? FLOW_REPLY : FLOW_INBOUND, &ip)) { // of no flow, whatever comes of it
		x->n_known = 0;
		p = try_packet(x, a, query, vm_port);
		note_verdict(&p, ret_answer);
		return;
	}
	const bool has_snat = a->snat != NULL;
	const struct flow_tuple tuple = { .remote = query->is_from_vm ? ip.dst : ip.src,
		                              .remote_port = query->is_from_vm ? ip.dst_port : ip.src_port,
		                              .dip = query->is_from_vm ? ip.src : ip.dst };
	if (has_snat && query->is_from_vm)
		snat_moment_keep(&x->snat, a->snat, &a->flows, &tuple);
	explain_packet(x, a, query, vm_port, &ip, ret_answer);
	if (has_snat && query->is_from_vm)
		snat_moment_put_back(&x->snat, a->snat);
}
