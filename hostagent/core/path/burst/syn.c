#include "hostagent/core/path/burst/syn.h"

#include "common/packet/nat.h"
#include "hostagent/core/path/commit/open.h"
#include "hostagent/core/path/conntrack/opening.h"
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
	cache_prefetch(meter_chain_of(a, p));
	cache_prefetch(owners_slot_of(a, p));
}

void syn_burst_prefetch_items(const struct agent *a, const struct packet *p)
{
	const struct meter *meter = &a->meters->items[*meter_chain_of(a, p)];
	cache_prefetch(&meter->key);
	cache_prefetch(&meter->counts.open);
	__builtin_prefetch(*owners_slot_of(a, p)); // it may be NULL
}

// An earlier packet of the burst may have taken the key since stage 2.
static HOT_PATH bool is_free(const struct agent *a, uint64_t hash)
{
	return flow_table_candidate(&a->flows, hash) == FLOW_NO_CANDIDATE;
}

// Opens the flow and rewrites the packet. False: there is no room or no port, and the packet has its verdict.
static HOT_PATH bool open_flow(struct agent *a, struct agent_packet *io, struct decision *d,
                               enum flow_direction direction)
{
	const struct packet *p = &io->in;
	const bool is_snat = direction == FLOW_REPLY;
	io->reason = DROP_NONE;
	d->by = is_snat ? BY_SNAT : BY_ENDPOINT;
	d->hashes[direction] = p->hash;
	const struct flow_entry *flow = commit_open(a, io, d, is_snat);
	if (__builtin_expect(flow == NULL, 0)) {
		output(a, io, d);
		return false;
	}
	if (is_snat)
		rewrite_reply_as(&a->flows, io->frame, &p->ip, flow, flow_entry_deltas(flow), p->ip.is_ip6);
	else
		rewrite_inbound_as(&a->flows, io->frame, &p->ip, flow, flow_entry_deltas(flow), p->ip.is_ip6);
	if (nat_clamp_mss(io->frame, &p->ip, rewrite_mss(a, p->port, p->dip)))
		counter_add(&a->counters.mss_clamped, 1);
	metering_count(a, metering_meter_of(a, flow), direction, 1, p->ip.l3_bytes);
	counter_add(is_snat ? &a->counters.outbound_packets : &a->counters.inbound_packets, 1);
	counter_add(is_snat ? &a->counters.outbound_bytes : &a->counters.inbound_bytes, p->ip.l3_bytes);
	return true;
}

// The one question that most packets ask about martians and private networks. False: neither is concerned.
static HOT_PATH bool is_unusual(const struct agent *a, const struct packet *p, bool is_inbound)
{
	if (__builtin_expect(packet_network(a, p) != NULL, 0))
		return true;
	if (p->ip.is_ip6)
		return a->config->is_unusual[true][(is_inbound ? packet_src(p) : packet_dst(p))[0]];
	return a->config->is_unusual[false][be32_to(addr_ref_ip4(is_inbound ? p->ip.src : p->ip.dst)) >> 24];
}

APART static bool may_come(const struct agent *a, const struct packet *p)
{
	return !packet_is_from_martian(p) && network_allows_client(a, p, p->port);
}

// A member also uses SNAT towards the plain VMs of this host.
APART static bool may_leave(const struct agent *a, const struct packet *p)
{
	return !packet_is_to_martian(p) && agent_config_lookup_dip(a->config, p->peer) == AGENT_NO_PORT &&
	       !packet_is_routed(a, p);
}

// Equal ports may be those of a "land" packet, and a local DIP may repeat a call to itself.
static HOT_PATH bool has_usual_source(const struct agent *a, const struct packet *p)
{
	if (__builtin_expect(is_unusual(a, p, true), 0) && !may_come(a, p))
		return false;
	return p->ip.src_port != p->ip.dst_port && !packet_is_from_prober(a, p) && !self_call_is_one(a, p, p->dip) &&
	       (!a->has_self_calls || agent_config_lookup_dip(a->config, packet_sender(a, p)) == AGENT_NO_PORT);
}

bool syn_burst_deliver(struct agent *a, struct agent_packet *io)
{
	const struct agent_config *c = a->config;
	const struct packet *p = &io->in;
	const struct packet_target *target = &p->target;
	struct decision d;
	if ((p->mark & be16_from(ENCAP_STAND_IN)) != 0)
		return false;
	if (target->endpoint == NULL || target->endpoint->as_is || !is_free(a, p->hash) ||
	    !is_free(a, target->reply_hash) || !has_usual_source(a, p) || !burst_port_takes(a, p->port, p->ip.l3_bytes) ||
	    agent_config_lookup_owners(c, p->ip.dst, p->ip.dst_port, IP_PROTO_TCP) != NULL)
		return false;
	decision_begin(&d, p);
	packet_put_tuple(p, FLOW_INBOUND, &d.tuple);
	d.tuple.dip = p->dip;
	d.tuple.dip_port = target->dip_port;
	if (c->has_walls[p->port] && walls_judge_in(c->walls, &d.tuple, 0) != DROP_NONE)
		return false;
	opening_decide(&d, FLOW_SYN, OPENS_NEW);
	d.hashes[FLOW_REPLY] = target->reply_hash;
	d.keeps_client = target->endpoint->keeps_clients;
	if (open_flow(a, io, &d, FLOW_INBOUND))
		burst_give(a, io, io->frame + p->ip.l3_off, p->ip.l3_bytes, p->port, p->ip.is_ip6);
	return true;
}

bool syn_burst_send(struct agent *a, struct agent_packet *io)
{
	const struct packet *p = &io->in;
	const struct mac *gateway =
		neighbor_table_select(p->ip.is_ip6 ? &a->neighbors6 : &a->neighbors, (uint32_t)(p->hash >> 32));
	struct decision d;
	d.policy = a->snat != NULL && !packet_is_from_vip(p) ? packet_snat(a, p) : NULL;
	if (d.policy == NULL || gateway == NULL || !is_free(a, p->hash) || p->ip.l3_bytes > a->uplink_mtu ||
	    moves_await_flows(a, p->dip, MOVE_WAIT_EARLY))
		return false;
	if (__builtin_expect(is_unusual(a, p, false), 0) && !may_leave(a, p))
		return false;
	decision_begin(&d, p);
	packet_put_tuple(p, FLOW_REPLY, &d.tuple);
	if (walls_are_concerned(a, p, p->port) && walls_judge_out(a->config->walls, &d.tuple) != DROP_NONE)
		return false;
	opening_decide(&d, FLOW_SYN_OUT | FLOW_IS_SNAT, OPENS_SNAT);
	if (open_flow(a, io, &d, FLOW_REPLY)) {
		eth_put(io->frame, gateway, &a->settings.uplink_mac, p->ip.is_ip6);
		io->verdict = AGENT_TO_UPLINK;
	}
	return true;
}
