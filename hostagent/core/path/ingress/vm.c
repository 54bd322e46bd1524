// Frames from a VM: is it the VM's to send?
#include "hostagent/core/path/ingress/classify.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/ingress/source_route.h"
#include "hostagent/core/path/local/gateway_echo.h"
#include "hostagent/core/path/local/vrrp.h"

// From one of its DIPs, from a VIP on its interface, or from an address that it routes for.
// An IPv4 packet from 0.0.0.0/8 would have the handle of an IPv6 DIP (common/packet/addr_ref.h).
static bool has_own_source(const struct agent *a, struct packet *p)
{
	p->dip = p->ip.src;
	if (addr_ref_is_handle(p->ip.src) == p->ip.is_ip6 && agent_config_lookup_dip(a->config, p->ip.src) == p->port)
		return true;
	p->as_is = whole_on_interface(a, p->port, packet_src(p), p->ip.is_ip6);
	p->dip = p->as_is != nullptr ? p->as_is->dip : as_is_sender(a, p->port, packet_src(p), p->ip.is_ip6);
	if (addr_ref_is_none(p->dip))
		p->dip = routes_find_router(a, p->port, packet_src(p), p->ip.is_ip6);
	return !addr_ref_is_none(p->dip);
}

// Only hosts and muxes speak through tunnels inside the data centre. A VM's tunnel leaves with a whole VIP.
// A member's may also travel inside a tunnel of ours.
static bool may_tunnel(const struct agent *a, const struct packet *p)
{
	if (packet_is_forwarded(a, p) || packet_is_routed(a, p))
		return true;
	if (packet_network(a, p) != nullptr && packet_is_to_inside(a, p))
		return false;
	return p->as_is != nullptr ? !packet_is_to_inside(a, p) : whole_of_sender(a, p) != nullptr;
}

static enum drop_reason check_route(const struct packet *p)
{
	const uint32_t options_at = ETH_BYTES + IP4_BYTES;
	if (!p->ip.is_ip6)
		return p->ip.l4_off != options_at &&
		               source_route_is_in_options(p->frame + options_at, p->ip.l4_off - options_at)
		           ? DROP_SOURCE_ROUTE
		           : DROP_NONE;
	return !packet_has_ports(&p->ip) && source_route_is_hidden6(p->frame, p->ip) ? DROP_IP6_EXTENSION : DROP_NONE;
}

// A DIP's IPv4 packet to a martian meets the walls first, and is dropped by its resolver.
static enum drop_reason check_addresses(const struct agent *a, struct packet *p)
{
	if (!has_own_source(a, p))
		return DROP_SPOOFED_SOURCE;
	if ((p->ip.is_ip6 || packet_is_from_vip(p)) && packet_is_to_martian(p))
		return DROP_BAD_DESTINATION;
	if (ip_protocol_is_tunnel(p->ip.protocol) && !may_tunnel(a, p))
		return DROP_VM_ENCAP;
	return (packet_is_from_vip(p) || p->status != DROP_NONE) && packet_is_to_prober(a, p) ? DROP_PROBE_NOT_ANSWER
	                                                                                      : DROP_NONE;
}

static bool is_too_big(const struct agent *a, const struct packet *p)
{
	return !packet_fits(p, a->uplink_mtu) && !packet_may_be_fragmented(p) &&
	       agent_config_lookup_dip(a->config, p->peer) == AGENT_NO_PORT;
}

static void to_unicast(const struct agent *a, struct packet *p)
{
	p->peer = p->ip.is_ip6 ? parsed_handle_outbound(a, p->frame, &p->ip) : p->ip.dst;
	enum drop_reason reason = check_route(p);
	if (reason == DROP_NONE && packet_is_icmp(&p->ip) && gateway_echo_is_one(a, p)) {
		p->kind = is_too_big(a, p) && check_addresses(a, p) == DROP_NONE ? PACKET_TOO_BIG : PACKET_GATEWAY_ECHO;
		return;
	}
	reason = reason != DROP_NONE ? reason : check_addresses(a, p);
	if (reason != DROP_NONE) {
		classify_invalid(p, reason);
	} else if (is_too_big(a, p)) {
		p->kind = PACKET_TOO_BIG;
	} else {
		classify_packet(a, p);
		if (!packet_is_from_vip(p))
			classify_service(a, p);
		else if (p->as_is != nullptr && p->as_is->by_dhcp && packet_is_dhcp_renewal(&p->ip))
			p->kind = PACKET_DHCP;
	}
}

// Any single destination MAC is the gateway's (local/arp.c), also one that the VM knew before it was attached here.
static void on_ip(const struct agent *a, struct agent_packet *io, bool is_ip6)
{
	struct packet *p = &io->in;
	const bool is_to_group = mac_is_group((const struct mac *)io->frame);
	if (!classify_parse(p, io->len, ETH_BYTES, is_ip6))
		classify_invalid(p, is_to_group && !is_ip6 ? DROP_NOT_FOR_US : p->status);
	else if (is_ip6 && p->status == DROP_NONE && nd_is_nd(p->frame, &p->ip))
		p->kind = PACKET_ND;
	else if (__builtin_expect(a->config->shares.peers.n > 0, 0) && vrrp_is_for_peers(a, p))
		p->kind = PACKET_VRRP;
	else if (is_to_group)
		p->kind = PACKET_DHCP;
	else
		to_unicast(a, p);
}

void ingress_vm(const struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	const struct eth_header *eth = (const struct eth_header *)io->frame;
	if (!classify_begin(io, FROM_VM) && (a->config != nullptr || p->kind == PACKET_UNCUT))
		return;
	if (a->config == nullptr) {
		classify_invalid(p, DROP_NO_CONFIG);
	} else if (!mac_equal(&eth->src, &a->config->ports[p->port].mac)) {
		p->notes = NOTE_OTHER_MAC;
		classify_invalid(p, DROP_SPOOFED_MAC);
	} else if (eth->ether_type == be16_from(ETHER_IP4)) {
		on_ip(a, io, false);
	} else {
		p->notes = NOTE_OWN_MAC;
		if (eth->ether_type == be16_from(ETHER_IP6))
			on_ip(a, io, true);
		else if (eth->ether_type == be16_from(ETHER_ARP))
			p->kind = PACKET_ARP;
		else
			classify_invalid(p, DROP_ETHER_TYPE);
	}
}
