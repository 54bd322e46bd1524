// Frames from the host's kernel. They leave as they are, unless they concern health probes (local/health_probe.h).
#include "hostagent/core/path/ingress/classify.h"
#include "hostagent/core/path/ingress/ingress.h"

static enum packet_kind kind_of(const struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	const be16 type = frame_ether_type(io->frame);
	const bool is_ip6 = type == be16_from(ETHER_IP6);
	if (type == be16_from(ETHER_ARP))
		return PACKET_ARP;
	if ((is_ip6 ? ip6_is_unspecified(a->settings.probe_address6) : type != be16_from(ETHER_IP4)) ||
	    !classify_parse(p, io->len, ETH_BYTES, is_ip6))
		return PACKET_HOST;
	if (is_ip6 && p->status == DROP_NONE && nd_is_nd(p->frame, &p->ip))
		return PACKET_ND;
	return packet_is_from_prober(a, p) ? PACKET_HEALTH_PROBE : PACKET_HOST;
}

void ingress_host(const struct agent *a, struct agent_packet *io)
{
	io->in.kind = (uint8_t)(classify_begin(io, FROM_HOST) ? kind_of(a, io) : PACKET_HOST);
}
