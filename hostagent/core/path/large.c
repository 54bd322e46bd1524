#include "hostagent/core/path/large.h"

#include "hostagent/core/chain/chain.h"
#include "hostagent/core/path/chained.h"
#include "hostagent/core/path/fastpath_forward.h"
#include "hostagent/core/path/outbound.h"
#include "hostagent/core/path/probe_path.h"

// With an outer header in front of it, its length must be one that IP can say.
#define LARGE_PACKET_BYTES_MAX (UINT16_MAX - ENCAP6_BYTES)

static bool cut_outbound(struct agent_packet *p)
{
	p->verdict = AGENT_CUT;
	p->wait = WAIT_NOTHING;
	return false;
}

static bool cut_inbound(struct agent_packet *p)
{
	p->port = AGENT_NO_PORT;
	return cut_outbound(p);
}

// Without extension headers, which may be longer than what is in the first buffer.
static bool is_plain_ip6(const uint8_t *frame, uint32_t len, uint32_t l3_off)
{
	if (len < l3_off + IP6_BYTES)
		return false;
	uint8_t next_header = ((const struct ip6_header *)(frame + l3_off))->next_header;
	return next_header == IP_PROTO_TCP || ip_protocol_is_tunnel(next_header);
}

static bool parse(const struct agent_packet *p, uint32_t l3_off, bool is_ip6, struct parsed *ret_ip)
{
	if (is_ip6 && !is_plain_ip6(p->frame, p->len, l3_off))
		return false;
	return frame_parse(p->frame, p->len, l3_off, is_ip6, ret_ip) == DROP_NONE;
}

// The packet, behind its outer header if it has one.
static bool parse_inner(const struct agent_packet *p, struct parsed *ret_ip)
{
	if (p->len < ETH_BYTES || !parse(p, ETH_BYTES, frame_ether_type(p->frame) == be16_from(ETHER_IP6), ret_ip))
		return false;
	if (!ip_protocol_is_tunnel(ret_ip->protocol))
		return true;
	bool has_options = ret_ip->l4_off > ETH_BYTES + ENCAP6_BYTES;
	return !has_options && parse(p, ret_ip->l4_off, ret_ip->protocol == IP_PROTO_IP6, ret_ip);
}

static bool begin(struct agent_packet *p)
{
	struct parsed ip;
	p->len &= ~AGENT_LARGE;
	if (!parse_inner(p, &ip) || ip.protocol != IP_PROTO_TCP || (ip.tcp_flags & (TCP_SYN | TCP_RST)) != 0)
		return false;
	const struct tcp_header *tcp = (const struct tcp_header *)(p->frame + ip.l4_off);
	uint32_t payload_off = ip.l4_off + (uint32_t)(tcp->data_offset >> 4) * 4;
	uint32_t end = (uint32_t)ip.l3_off + ip.l3_bytes;
	if (payload_off >= end || end != p->len || ip.l3_bytes > LARGE_PACKET_BYTES_MAX)
		return false;
	p->n_packets = (uint16_t)((end - payload_off + p->segment_bytes - 1) / p->segment_bytes);
	p->header_bytes = (uint16_t)(payload_off - ip.l3_off);
	return true;
}

bool large_begin_inbound(struct agent_packet *p)
{
	return begin(p) || cut_inbound(p);
}

bool large_begin_outbound(struct agent_packet *p)
{
	return begin(p) || cut_outbound(p);
}

// A flow that is half-open or has ended may not be the one that is meant, and a detour is told to the muxes.
static bool is_usual(const struct agent *a, const struct agent_packet *p, const struct flow_entry *flow)
{
	const uint16_t port = agent_config_lookup_dip(a->config, flow->dip);
	return !flow_entry_is_half_open(flow) && !chained_has_ended(a, flow) && port != AGENT_NO_PORT &&
	       oversized_fits_port(a, p, port) && !chain_is_detour(chained_mark(p));
}

const struct flow_entry *large_passes_inbound(struct agent *a, struct agent_packet *p)
{
	const struct flow_entry *flow = packet_flow(a, p, FLOW_INBOUND);
	bool is_plain = packet_is_plain(p);
	if (flow == NULL || (!is_plain && !is_usual(a, p, flow))) {
		(void)cut_inbound(p);
		return NULL;
	}
	p->wait = is_plain ? WAIT_PLAIN : p->ip.is_ip6 ? WAIT_INBOUND6 : WAIT_INBOUND;
	return flow;
}

// May the VM's packet be of a connection through a VIP that nobody here remembers?
static bool may_be_adopted(const struct agent *a, const struct agent_packet *p)
{
	return agent_config_is_served(a->config, p->ip.src, p->ip.src_port, p->ip.protocol) &&
	       !packet_is_to_cluster(a, p, &p->ip) && !(whole_any(a) && whole_of_sender(a, p, &p->ip) != NULL);
}

bool large_passes_outbound(struct agent *a, struct agent_packet *p)
{
	const struct flow_entry *flow = packet_flow(a, p, FLOW_REPLY);
	bool is_translated = flow != NULL && !addr_ref_equal(flow->vip, flow->dip);
	bool is_plain = outbound_snat(a, p, &p->ip) == NULL && !probe_path_is_destination(a, p->frame, &p->ip) &&
	                (flow != NULL || !may_be_adopted(a, p));
	const struct addr_ref peer = packet_peer(p, &p->ip);
	const uint16_t local_port = addr_ref_is_none(peer) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, peer);
	if ((!is_translated && !is_plain) || (local_port != AGENT_NO_PORT && !oversized_fits_port(a, p, local_port)))
		return cut_outbound(p);
	p->wait = p->ip.is_ip6 ? WAIT_REPLY6 : WAIT_REPLY;
	return true;
}

// ---- Counters ----

struct large_counters large_counters_inbound(struct agent *a, const struct flow_entry *flow)
{
	struct agent_counters *c = &a->counters;
	struct large_counters l = { .list = { { &c->inbound_packets, &c->inbound_bytes, c->inbound_packets },
		                                  { &c->inbound_plain_packets, NULL, c->inbound_plain_packets } } };
	if (flow == NULL || !flow_entry_has_fastpath(flow))
		return l;
	struct fastpath_vip *vip = &a->fastpath->vips[fastpath_flow_of(a, flow)->vip];
	l.list[2].packets = &vip->packets;
	l.list[2].bytes = &vip->bytes;
	l.list[2].before = vip->packets;
	return l;
}

struct large_counters large_counters_outbound(struct agent *a)
{
	struct agent_counters *c = &a->counters;
	return (struct large_counters){ .list = { { &c->outbound_packets, &c->outbound_bytes, c->outbound_packets },
		                                      { &c->fastpath_packets, &c->fastpath_bytes, c->fastpath_packets },
		                                      { &c->outbound_plain_packets, NULL, c->outbound_plain_packets },
		                                      { &c->local_packets, NULL, c->local_packets } } };
}

void large_counters_end(struct large_counters *c, const struct agent_packet *p)
{
	for (uint32_t i = 0; i < sizeof c->list / sizeof *c->list && c->list[i].packets != NULL; i++) {
		uint64_t n_more = (*c->list[i].packets - c->list[i].before) * (p->n_packets - 1u);
		counter_add(c->list[i].packets, n_more);
		if (c->list[i].bytes != NULL)
			counter_add(c->list[i].bytes, n_more * p->header_bytes);
	}
}
