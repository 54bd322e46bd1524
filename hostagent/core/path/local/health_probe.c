#include "hostagent/core/path/local/health_probe.h"

#include "common/packet/ethernet.h"

static void to_vm(struct agent *a, const struct packet *p, struct decision *d)
{
	d->dip = p->ip.is_ip6 ? agent_lookup_handle(a, packet_dst(p)) : p->ip.dst;
	const uint16_t port = a->config == nullptr ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, d->dip);
	if (port == AGENT_NO_PORT) {
		decide_drop(d, DROP_PROBE_NOT_LOCAL);
		return;
	}
	if (!agent_owns_port(a, port)) {
		decide_hand_over(d, a->config->shard_of_port[port], FROM_HOST, d->dip, 0);
		return;
	}
	if (p->ip.protocol == IP_PROTO_UDP)
		probe_ports_await(&a->probe_ports, p->ip.is_ip6, be16_to(p->ip.src_port), port);
	decide_to_vm(d, port, REWRITE_NONE, COUNT_NOTHING);
}

bool health_probe_is_answer(const struct agent *a, const struct packet *p)
{
	struct icmp_error error;
	if (p->ip.protocol == IP_PROTO_TCP)
		return (p->ip.tcp_flags & (TCP_ACK | TCP_RST)) != 0;
	if (!packet_is_icmp(&p->ip) || icmp_error_parse(p->frame, &p->ip, &error) != DROP_NONE)
		return false;
	if (p->ip.is_ip6)
		return agent_is_prober(a, icmp_error_src6(p->frame, &error), true) &&
		       ip6_addr_equal(icmp_error_dst6(p->frame, &error), packet_src(p));
	return error.src.value == a->settings.probe_address && addr_ref_equal(error.dst, p->ip.src);
}

void health_probe_take(struct agent *a, struct agent_packet *io, struct decision *d)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	const struct packet *p = &io->in;
	if (p->origin == FROM_HOST) {
		to_vm(a, p, d);
	} else if (p->ip.protocol == IP_PROTO_UDP
	               ? !probe_ports_take(&a->probe_ports, p->ip.is_ip6, be16_to(p->ip.dst_port), p->port)
	               : !health_probe_is_answer(a, p)) {
		decide_drop(d, DROP_PROBE_NOT_ANSWER);
	} else if (!token_bucket_take(&a->probe_limit[p->port], a->now)) {
		decide_drop(d, DROP_PROBE_LIMITED);
	} else {
		eth_put(io->frame, &a->settings.uplink_mac, &gateway, p->ip.is_ip6);
		decide_as_is(d, AGENT_TO_TAP);
	}
}
