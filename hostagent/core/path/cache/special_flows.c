#include "hostagent/core/path/cache/special_flows.h"

#include "common/packet/ethernet.h"
#include "hostagent/core/path/cache/services.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/filter/filter.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/local/local.h"
#include "hostagent/core/path/lookup/lookup.h"
#include "hostagent/core/path/resolve/resolve.h"

// A packet from the middle of a flow, made from its key.
struct rebuilt_packet {
	struct agent_packet io;
	uint8_t frame[AGENT_HEADERS_BYTES];
};

// Nothing here reads its checksums.
static uint32_t write_frame(uint8_t *frame, const struct cache_key *key, bool is_ip6)
{
	const uint32_t l3_bytes = is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t l4_bytes = sizeof(struct tcp_header);
	uint8_t *ip = frame + ETH_BYTES;
	if (is_ip6) {
		*(struct ip6_header *)ip = (struct ip6_header){ .version_class_label = ip6_begin(0, 0),
			                                            .payload_length = be16_from((uint16_t)l4_bytes),
			                                            .next_header = (uint8_t)key->protocol,
			                                            .hop_limit = ENCAP_TTL };
		memcpy(ip + offsetof(struct ip6_header, src), key, 2 * IP6_ADDR_BYTES);
	} else {
		*(struct ip4_header *)ip = (struct ip4_header){ .version_ihl = 0x45,
			                                            .total_length = be16_from((uint16_t)(l3_bytes + l4_bytes)),
			                                            .ttl = ENCAP_TTL,
			                                            .protocol = (uint8_t)key->protocol,
			                                            .src = (be32)(key->src[1] >> 32),
			                                            .dst = (be32)(key->dst[1] >> 32) };
	}
	// A datagram gets the same header, with ones for its length and checksum.
	*(struct tcp_header *)(ip + l3_bytes) = (struct tcp_header){ .src_port = (be16)key->ports,
		                                                         .dst_port = (be16)(key->ports >> 16),
		                                                         .seq = UINT32_MAX,
		                                                         .data_offset = (uint8_t)(l4_bytes / 4 << 4),
		                                                         .flags = TCP_ACK };
	return ETH_BYTES + l3_bytes + l4_bytes;
}

// A client's packet enters as if a mux had just sent it to the machine's DIP. The filters give a machine that is its
// own client a stand-in address, which the cache does not know.
static bool rebuilt_enter(const struct agent *a, const struct cache_key *key, struct rebuilt_packet *ret_packet)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	const bool is_ip6 = cache_addr_is_ip6(key->dst);
	struct agent_packet *io = &ret_packet->io;
	const struct packet *p = &io->in;
	*io = (struct agent_packet){ .frame = ret_packet->frame,
		                         .len = write_frame(ret_packet->frame, key, is_ip6),
		                         .port = a->config->machine_port };
	eth_put(io->frame, &gateway, &a->config->ports[io->port].mac, is_ip6);
	if (key->action == CACHE_REPLY)
		ingress_vm(a, io);
	else
		ingress_handed(a, io, &(struct handover){ .dip = agent_machine_dip(a, is_ip6), .origin = FROM_MUX });
	return p->kind == PACKET_FLOW && !local_is_concerned(p) &&
	       (p->origin == FROM_VM || !agent_config_is_machine(a->config, packet_sender(a, p)));
}

static bool rebuilt_decide(const struct agent *a, const struct rebuilt_packet *packet, struct decision *ret_decision)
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

// Returns true if the agent does nothing for the flow's packets but rewrite and count them.
static bool only_follows(const struct agent *a, const struct packet *p, const struct decision *d)
{
	return d->by == BY_FLOW && d->flow_op == OP_FOLLOW && (d->notes & ~(uint32_t)NOTE_OWN_MAC) == 0 &&
	       flow_entry_is_steady(d->flow, packet_direction(p), 0) && !flow_state_is_query(flow_entry_state(d->flow)) &&
	       !flow_review_would_end(a, d->flow);
}

// The dry run puts a packet from the middle of the flow through the stages that only decide.
enum punt_reason special_flows_decide(const struct agent *a, struct cache_dry_run *t)
{
	struct cache_entry *e = &t->entry;
	struct rebuilt_packet packet;
	struct decision d;
	if (!rebuilt_enter(a, &e->key, &packet) || !rebuilt_decide(a, &packet, &d) || d.flow == NULL)
		return PUNT_SPECIAL_FLOW;
	if (flow_entry_state(d.flow) == FLOW_UDP_DOUBTED) // only until the machine's next answer
		return PUNT_FLOW_STATE;
	if (!only_follows(a, &packet.io.in, &d))
		return PUNT_SPECIAL_FLOW;
	if (services_has_permit(a, d.flow))
		return PUNT_FLOW_STATE;
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, d.flow);
	services_translate(a, &tuple, (enum cache_action)e->key.action, e->addr, &e->ports);
	e->mtu = e->key.action == CACHE_REPLY ? a->uplink_mtu : services_machine_mtu(a);
	t->cookie =
		(struct cache_cookie){ .flow = (uint32_t)(d.flow - a->flows.entries), .meter = metering_meter_of(a, d.flow) };
	return PUNT_NONE;
}
