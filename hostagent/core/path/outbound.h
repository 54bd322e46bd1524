// What outbound.c and outbound_unknown.c share; internal to the core.
#pragma once

#include "common/packet/martian.h"
#include "hostagent/core/path/walled.h"
#include "hostagent/core/path/whole.h"

// To a VM of this host directly, else by the gateway. The packet is final but for its MAC addresses. `is_ip6` as of
// verdict_to_vm_as.
static HOT_PATH void outbound_forward_as(struct agent *a, struct agent_packet *p, bool is_ip6)
{
	uint16_t local_port = AGENT_NO_PORT;
	if (!is_ip6 || !addr_ref_is_none(p->remote_handle))
		local_port = agent_config_lookup_dip(a->config, is_ip6 ? p->remote_handle : p->ip.dst);
	if (local_port == AGENT_NO_PORT) {
		if (!is_ip6 && __builtin_expect(p->ip.l3_bytes > a->uplink_mtu, 0))
			oversized_leaves(a, p);
		verdict_to_gateway(a, p, p->hash, is_ip6);
		return;
	}
	if (__builtin_expect(a->config->is_walled[local_port], 0) && !walled_passes_plain(a, p, local_port, FLOW_INBOUND))
		return;
	if (verdict_to_vm_as(a, p, local_port, is_ip6))
		counter_add(&a->counters.local_packets, 1);
}

// A packet of no translated flow that the sender's walls have let pass. Over IPv6 stage 1 has dropped what is for no host.
static inline void outbound_forward_admitted(struct agent *a, struct agent_packet *p)
{
	if (__builtin_expect(!p->ip.is_ip6 && ip4_is_martian(addr_ref_ip4(p->ip.dst)), 0)) {
		verdict_drop(a, p, DROP_BAD_DESTINATION);
		return;
	}
	const struct agent_whole *whole = whole_any(a) ? whole_of_sender(a, p, &p->ip) : NULL;
	if (whole != NULL) {
		whole_send(a, p, whole);
		return;
	}
	outbound_forward_as(a, p, p->ip.is_ip6);
	if (p->verdict == AGENT_TO_UPLINK)
		counter_add(&a->counters.outbound_plain_packets, 1);
}

static HOT_PATH bool outbound_is_walled(const struct agent *a, const struct agent_packet *p)
{
	return walled_is_concerned(a, p->port, p->frame, &p->ip, FLOW_REPLY);
}

static inline void outbound_forward_plain(struct agent *a, struct agent_packet *p)
{
	if (!outbound_is_walled(a, p) || walled_passes_plain(a, p, p->port, FLOW_REPLY))
		outbound_forward_admitted(a, p);
}

// Do VMs reach its destination with their own address?
static inline bool outbound_is_to_inside(const struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	return ip->is_ip6 ? agent_config_is_inside6(a->config, parsed_dst6(p->frame, ip), p->remote_handle)
	                  : agent_config_is_inside(a->config, addr_ref_ip4(ip->dst));
}

// How the sender is SNATed towards this destination; NULL: not at all, the packet leaves as it is or with a whole VIP.
static inline const struct agent_snat *outbound_snat(const struct agent *a, const struct agent_packet *p,
                                                     const struct parsed *ip)
{
	const struct agent_snat *snat = agent_config_lookup_snat(a->config, ip->src);
	if (snat == NULL || outbound_is_to_inside(a, p, ip))
		return NULL;
	return whole_any(a) && whole_of_sender(a, p, ip) != NULL ? NULL : snat;
}

// What the new flow of the packet will be; SNAT chooses its VIP and port.
static inline struct flow_tuple outbound_tuple(const struct agent_packet *p)
{
	return (struct flow_tuple){ .remote = p->ip.dst,
		                        .dip = p->ip.src,
		                        .remote_port = p->ip.dst_port,
		                        .dip_port = p->ip.src_port,
		                        .protocol = p->ip.protocol,
		                        .remote6 = packet_remote6(p->frame, &p->ip, FLOW_REPLY) };
}

// Takes over the flow of a packet that nobody here knows; NULL: nothing says whose it is, or the walls have dropped the packet (p->reason).
struct flow_entry *outbound_adopt(struct agent *a, struct agent_packet *p);

// Begins the flow of a packet that none was taken over for; NULL: the packet has its verdict. From here nothing of a SNATed DIP
// reaches the outside but with a leased port.
struct flow_entry *outbound_begin(struct agent *a, struct agent_packet *p);

// A packet of a connection to the DIP itself.
void outbound_forward_known_plain(struct agent *a, struct agent_packet *p, const struct flow_entry *flow);
