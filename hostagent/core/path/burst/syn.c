#include "hostagent/core/path/burst/syn.h"

#include "common/packet/nat.h"
#include "hostagent/core/path/commit/open.h"
#include "hostagent/core/path/output/output.h"
#include "hostagent/core/path/output/rewrite.h"
#include "hostagent/core/path/resolve/self_call.h"

static const uint16_t *meter_chain_of(const struct agent *a, const struct packet *p)
{
	const struct meter_key key = { p->ip.dst, p->dip, p->target.endpoint->vip_port, IP_PROTO_TCP, TRAFFIC_OF_ENDPOINT };
	return &a->meters->chains[meters_chain_of(key)];
}

static struct endpoint_owners *const *owners_slot_of(const struct agent *a, const struct packet *p)
{
	const struct owners_map *m = &a->config->owners;
	return &m->slots[config_service_start(p->ip.dst, p->target.endpoint->vip_port, IP_PROTO_TCP) & m->mask];
}

void syn_burst_prefetch_slots(const struct agent *a, const struct packet *p)
{
	__builtin_prefetch(meter_chain_of(a, p));
	__builtin_prefetch(owners_slot_of(a, p));
}

void syn_burst_prefetch_items(const struct agent *a, const struct packet *p)
{
	const struct meter *meter = &a->meters->items[*meter_chain_of(a, p)];
	__builtin_prefetch(&meter->key);
	__builtin_prefetch(&meter->counts.open);
	__builtin_prefetch(*owners_slot_of(a, p)); // it may be NULL
}

// An earlier packet of the burst may have taken the key since stage 2.
static HOT_PATH bool is_free(const struct agent *a, uint64_t hash)
{
	return flow_table_candidate(&a->flows, hash) == FLOW_NO_CANDIDATE;
}

// ---- Opening the flow ----

// The functions that are not inline each make their own, so the usual one stays in registers.
FOR_EACH_FAMILY struct flow_tuple tuple_of(const struct packet *p, enum flow_direction direction, bool is_ip6)
{
	struct flow_tuple t;
	packet_put_tuple(p, direction, &t);
	t.protocol = IP_PROTO_TCP;
	t.remote6 = nullptr;
	if (is_ip6)
		t.remote6 = direction == FLOW_INBOUND ? parsed_src6(p->frame, &p->ip) : parsed_dst6(p->frame, &p->ip);
	if (direction == FLOW_INBOUND) {
		t.dip = p->dip;
		t.dip_port = p->target.dip_port;
	}
	return t;
}

APART static bool walls_allow(const struct agent *a, const struct packet *p, enum flow_direction direction)
{
	const struct walls *w = a->config->walls;
	const struct flow_tuple t = tuple_of(p, direction, p->ip.is_ip6);
	return (direction == FLOW_INBOUND ? walls_evaluate_in(w, &t, 0) : walls_evaluate_out(w, &t)) == DROP_NONE;
}

// These two give the packet its verdict, and return true.
APART static bool lack_room(struct agent *a, struct agent_packet *io, enum drop_reason reason)
{
	const struct packet *p = &io->in;
	struct decision d;
	decision_begin(&d, p);
	d.by = p->origin == FROM_VM ? BY_SNAT : BY_ENDPOINT;
	d.tuple = tuple_of(p, packet_direction(p), p->ip.is_ip6);
	commit_lack_room(a, p, &d, reason);
	if (logging_is_on(a))
		logging_on_dropped(a, &io->in, &d);
	output(a, io, &d);
	return true;
}

APART static bool lack_port(struct agent *a, struct agent_packet *io, enum snat_outcome outcome,
                            const struct snat_choice *choice)
{
	struct decision d;
	decision_begin(&d, &io->in);
	d.by = BY_SNAT;
	commit_lack_port(io, &d, outcome, choice);
	commit_count_held(a, io, &d);
	if (logging_is_on(a))
		logging_on_dropped(a, &io->in, &d);
	output(a, io, &d);
	return true;
}

// False: nothing gives way, and the packet has its verdict.
APART static bool make_room(struct agent *a, struct agent_packet *io)
{
	const struct packet *p = &io->in;
	const struct flow_tuple t = tuple_of(p, packet_direction(p), p->ip.is_ip6);
	const enum drop_reason reason = agent_flows_give_way(a, &t, p->origin != FROM_VM);
	return reason == DROP_NONE || !lack_room(a, io, reason);
}

FOR_EACH_FAMILY void rewrite(const struct agent *a, struct agent_packet *io, const struct flow_entry *e, uint32_t place,
                             bool is_reply, bool is_ip6)
{
	uint8_t *ip = io->frame + io->in.ip.l3_off;
	struct tcp_header *tcp = (struct tcp_header *)(io->frame + io->in.ip.l4_off);
	const uint16_t sign = is_reply ? UINT16_MAX : 0;
	if (is_ip6) {
		const struct flow_addrs *addrs = &a->flows.addrs6[place];
		memcpy(ip + (is_reply ? 8 : 24), is_reply ? addrs->vip : addrs->dip, IP6_ADDR_BYTES);
	} else {
		store16(ip + 10, burst_checksum_apply(load16(ip + 10), e->ip_delta ^ sign));
		store32(ip + (is_reply ? 12 : 16), addr_ref_ip4(is_reply ? e->vip : e->dip));
	}
	tcp->checksum = burst_checksum_apply(tcp->checksum, e->l4_delta ^ sign);
	store16(is_reply ? &tcp->src_port : &tcp->dst_port, is_reply ? e->vip_port : e->dip_port);
}

FOR_EACH_FAMILY void translate(struct agent *a, struct agent_packet *io, const struct flow_entry *flow, uint32_t place,
                               enum flow_direction direction, bool is_ip6)
{
	const struct packet *p = &io->in;
	const bool is_snat = direction == FLOW_REPLY;
	const uint32_t n_bytes = p->ip.l3_bytes;
	rewrite(a, io, flow, place, is_snat, is_ip6);
	metering_count_at(a, place, direction, n_bytes);
	counter_add(is_snat ? &a->counters.outbound_packets : &a->counters.inbound_packets, 1);
	counter_add(is_snat ? &a->counters.outbound_bytes : &a->counters.inbound_bytes, n_bytes);
	if (nat_clamp_syn((struct tcp_header *)(io->frame + p->ip.l4_off), rewrite_mss(a, p->port, p->dip)))
		counter_add(&a->counters.mss_clamped, 1);
}

// ---- Which SYNs are usual ----

// Returns false if the remote is certainly no martian and in no network's prefix. Most packets need only this check.
FOR_EACH_FAMILY bool is_unusual(const struct agent *a, const struct packet *p, bool is_inbound, bool is_ip6)
{
	if (is_ip6)
		return a->config->is_unusual[true][(is_inbound ? packet_src(p) : packet_dst(p))[0]];
	return a->config->is_unusual[false][be32_to(addr_ref_ip4(is_inbound ? p->ip.src : p->ip.dst)) >> 24];
}

APART static bool may_come_from_unusual(const struct agent *a, const struct packet *p)
{
	return !packet_is_from_martian(p) && network_allows_client(a, p, p->port);
}

FOR_EACH_FAMILY bool may_come(const struct agent *a, const struct packet *p, bool is_ip6)
{
	if (__builtin_expect(is_unusual(a, p, true, is_ip6), 0))
		return may_come_from_unusual(a, p);
	const struct agent_network *n = packet_network(a, p);
	const uint8_t *src = p->frame + p->ip.l3_off + (is_ip6 ? 8 : 12);
	return __builtin_expect(n == nullptr, 1) || network_allows_vip(a->config, n, src + (is_ip6 ? 16 : 4), src, is_ip6);
}

// A member also uses SNAT towards the plain VMs of this host.
FOR_EACH_FAMILY bool may_leave(const struct agent *a, const struct packet *p, bool is_ip6)
{
	if (__builtin_expect(is_unusual(a, p, false, is_ip6), 0)) {
		if (packet_is_to_martian(p))
			return false;
	} else if (__builtin_expect(packet_network(a, p) == nullptr, 1)) {
		return true;
	}
	return agent_config_lookup_dip(a->config, p->peer) == AGENT_NO_PORT && !packet_is_routed(a, p);
}

// Equal ports may be those of a "land" packet, and a local DIP may repeat a call to itself.
FOR_EACH_FAMILY bool has_usual_source(const struct agent *a, const struct packet *p, bool is_ip6)
{
	if (!may_come(a, p, is_ip6))
		return false;
	return p->ip.src_port != p->ip.dst_port && !packet_is_from_prober(a, p) && !self_call_is_one(a, p, p->dip) &&
	       (!a->has_self_calls || agent_config_lookup_dip(a->config, packet_sender(a, p)) == AGENT_NO_PORT);
}

// A history may last as long as a connection does. A SYN need not ask it at a DIP that gets new connections.
APART static bool asks_history(const struct agent_config *c, const struct packet *p)
{
	const struct endpoint_owners *o = agent_config_find_owners(c, p->ip.dst, p->ip.dst_port, IP_PROTO_TCP);
	return o != nullptr &&
	       (p->mark != 0 || o->history.is_by_client || o->history.has_candidates || !owners_is_present(o, p->dip));
}

static HOT_PATH bool needs_chain(const struct agent_config *c, const struct packet *p)
{
	return __builtin_expect(c->n_hashed_owners != 0, 0) && asks_history(c, p);
}

// ---- Both directions ----

FOR_EACH_FAMILY bool deliver(struct agent *a, struct agent_packet *io, bool is_ip6)
{
	const struct agent_config *c = a->config;
	const struct packet *p = &io->in;
	const struct packet_target *target = &p->target;
	if ((p->mark & be16_from(ENCAP_STAND_IN)) != 0)
		return false;
	if (target->endpoint == nullptr || target->endpoint->has_scalar_syns != 0 || !is_free(a, p->hash) ||
	    !is_free(a, target->reply_hash) || !has_usual_source(a, p, is_ip6) ||
	    !burst_port_takes(a, p->port, p->ip.l3_bytes) || needs_chain(c, p) ||
	    (c->has_walls[p->port] && !walls_allow(a, p, FLOW_INBOUND)))
		return false;
	io->reason = DROP_NONE;
	if (!agent_flows_have_room(a, p->dip) && !make_room(a, io))
		return true;
	const struct flow_tuple t = tuple_of(p, FLOW_INBOUND, is_ip6);
	const uint64_t hashes[] = { [FLOW_INBOUND] = p->hash, [FLOW_REPLY] = target->reply_hash };
	const uint32_t place = a->flows.free_head;
	struct flow_entry *flow = commit_add_flow(a, p, &t, FLOW_SYN, hashes, OPENS_NEW);
	if (flow == nullptr)
		return lack_room(a, io, DROP_NONE);
	if (target->endpoint->keeps_clients)
		client_flows_note(&a->flows, flow);
	translate(a, io, flow, place, FLOW_INBOUND, is_ip6);
	burst_give(a, io, io->frame + p->ip.l3_off, p->ip.l3_bytes, p->port, is_ip6);
	return true;
}

FOR_EACH_FAMILY bool send(struct agent *a, struct agent_packet *io, bool is_ip6)
{
	const struct packet *p = &io->in;
	const struct mac *gateway =
		neighbor_table_select(is_ip6 ? &a->neighbors6 : &a->neighbors, (uint32_t)(p->hash >> 32));
	const struct agent_snat *policy = a->snat != nullptr && !packet_is_from_vip(p) ? packet_snat(a, p) : nullptr;
	if (policy == nullptr || gateway == nullptr || !is_free(a, p->hash) || p->ip.l3_bytes > a->uplink_mtu ||
	    moves_await_flows(a, p->dip, MOVE_WAIT_EARLY))
		return false;
	if (!may_leave(a, p, is_ip6) || (walls_are_concerned(a, p, p->port) && !walls_allow(a, p, FLOW_REPLY)))
		return false;
	io->reason = DROP_NONE;
	if (!agent_flows_have_room(a, p->dip) && !make_room(a, io))
		return true;
	struct snat_choice choice;
	struct flow_tuple chosen = tuple_of(p, FLOW_REPLY, is_ip6);
	const enum snat_outcome outcome =
		snat_choose(a->snat, &a->flows, a->config, policy, &chosen, io->held_too_long, &choice);
	if (outcome != SNAT_CHOSEN)
		return lack_port(a, io, outcome, &choice);
	struct flow_tuple t = tuple_of(p, FLOW_REPLY, is_ip6);
	t.vip = chosen.vip;
	t.vip_port = chosen.vip_port;
	const uint64_t hashes[] = { [FLOW_INBOUND] = choice.inbound_hash, [FLOW_REPLY] = p->hash };
	const uint32_t place = a->flows.free_head;
	struct flow_entry *flow = commit_add_flow(a, p, &t, FLOW_SYN_OUT | FLOW_IS_SNAT, hashes, OPENS_SNAT);
	if (flow == nullptr)
		return lack_room(a, io, DROP_NONE);
	commit_take_port(a, p, flow, &chosen, &choice);
	translate(a, io, flow, place, FLOW_REPLY, is_ip6);
	eth_put(io->frame, gateway, &a->settings.uplink_mac, is_ip6);
	io->verdict = AGENT_TO_UPLINK;
	return true;
}

__attribute__((flatten)) bool syn_burst_deliver(struct agent *a, struct agent_packet *io)
{
	return io->in.ip.is_ip6 ? deliver(a, io, true) : deliver(a, io, false);
}

__attribute__((flatten)) bool syn_burst_send(struct agent *a, struct agent_packet *io)
{
	return io->in.ip.is_ip6 ? send(a, io, true) : send(a, io, false);
}
