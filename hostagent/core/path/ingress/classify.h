// The steps of ingress that do not depend on where a frame comes from.
#pragma once

#include "hostagent/core/path/local/mux_probe.h"
#include "common/packet/ethernet.h"

// Initializes io->in for a new frame. Returns false if that already settles its kind: it is too short, or a large frame
// that must be cut.
bool classify_begin(struct agent_packet *io, enum packet_origin origin);

static inline void classify_invalid(struct packet *p, enum drop_reason reason)
{
	p->kind = PACKET_INVALID;
	p->status = (uint8_t)reason;
}

// Parses the IP packet at l3_off. Returns false if it is invalid. A fragment, or a packet with a malformed TCP, UDP or
// ICMP header, may still be forwarded.
bool classify_parse(struct packet *p, uint32_t len, uint32_t l3_off, bool is_ip6);

// Gives a tenant's packet one of the kinds up to PACKET_FRAGMENT and its hash, and prefetches its bucket.
void classify_packet(const struct agent *a, struct packet *p);

// Changes the kind of a whole packet to a VIP if it is a Fastpath message or a mux's probe. The burst path also calls
// this for a packet that it gives up.
static HOT_PATH void classify_message(const struct agent *a, struct packet *p)
{
	if (p->ip.protocol != IP_PROTO_UDP)
		return;
	if (p->ip.src_port == FASTPATH_PORT && a->fastpath != nullptr && fastpath_is_message(p->frame, &p->ip))
		p->kind = PACKET_FASTPATH;
	else if (mux_probe_is_one(p))
		p->kind = PACKET_MUX_PROBE;
}

// Changes the kind of a DIP's whole packet if it is for the host's prober or the agent's DHCP server. The burst path
// also calls this for a packet that it gives up.
static HOT_PATH void classify_service(const struct agent *a, struct packet *p)
{
	if (packet_is_to_prober(a, p))
		p->kind = p->segment_bytes != 0 ? PACKET_UNCUT : PACKET_HEALTH_PROBE;
	else if (packet_is_dhcp_renewal(&p->ip))
		p->kind = PACKET_DHCP;
}
