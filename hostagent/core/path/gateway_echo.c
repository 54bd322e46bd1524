// A VM pings its gateway.
#include "common/packet/martian.h"
#include "hostagent/core/path/nd_path.h"
#include "hostagent/core/path/services.h"
#include "hostagent/core/path/whole.h"

static struct ip_addr destination_of(const uint8_t *frame, const struct parsed *ip)
{
	struct ip_addr dst;
	if (!ip->is_ip6)
		return ip_addr_from_v4(addr_ref_ip4(ip->dst));
	memcpy(dst.bytes, parsed_dst6(frame, ip), sizeof dst.bytes);
	return dst;
}

// The agent answers ARP for every address, so it cannot see which one a VM has been given by hand. It takes the customary one: the first of
// the DIP's /24 or /64.
static struct ip_addr gateway_of(const struct agent_dhcp *d)
{
	if (!ip_addr_is_unspecified(&d->gateway))
		return d->gateway;
	struct ip_addr first = d->dip;
	if (!ip_addr_is_v4(&first))
		memset(first.bytes + IP6_ADDR_BYTES / 2, 0, IP6_ADDR_BYTES / 2);
	first.bytes[IP6_ADDR_BYTES - 1] = 1;
	return first;
}

// A VM, a mux or a host answers for itself, if the walls allow it.
static bool is_taken(const struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	const struct agent_config *c = a->config;
	const struct peer_key key =
		ip->is_ip6 ? peer_key_of_ip6(parsed_dst6(p->frame, ip)) : peer_key_of_ip4(addr_ref_ip4(ip->dst));
	return agent_config_is_known(c, packet_peer(p, ip)) ||
	       (c->walls != NULL && walls_find_peer(c->walls, key)->groups != NULL);
}

static bool is_to_gateway(const struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	static const uint8_t gateway6[IP6_ADDR_BYTES] = AGENT_GATEWAY_IP6;
	const struct ip_addr dst = destination_of(p->frame, ip);
	if (ip->is_ip6 ? ip6_addr_equal(dst.bytes, gateway6) : ip->dst.value == be32_from(AGENT_DHCP_SERVER))
		return true;
	const uint16_t number = a->config->dhcp_of_port[p->port][ip->is_ip6];
	if (number == 0)
		return false;
	const struct ip_addr gateway = gateway_of(&a->config->dhcp[number - 1]);
	return ip_addr_equal(&dst, &gateway) && !is_taken(a, p, ip);
}

static bool is_from_vm(const struct agent *a, const struct agent_packet *p, const struct parsed *ip)
{
	const uint8_t *src = ip->is_ip6 ? parsed_src6(p->frame, ip) : (const uint8_t *)&ip->src;
	if (ip->is_ip6 && ip6_is_link_local(src))
		return !ip6_addr_equal(src, parsed_dst6(p->frame, ip));
	const struct addr_ref dip = ip->is_ip6 ? ip->src : arp_addr_ref(ip->src.value);
	return agent_config_lookup_dip(a->config, dip) == p->port || whole_is_on_interface(a, p->port, src, ip->is_ip6);
}

// Each fragment is turned round by itself. The VM discards later ones whose first one was no request.
COLD_PATH bool gateway_echo_take(struct agent *a, struct agent_packet *p, struct parsed ip, enum drop_reason reason)
{
	struct fragment fragment = { 0 };
	if (!packet_is_icmp(&ip) || !is_to_gateway(a, p, &ip) || !is_from_vm(a, p, &ip))
		return false;
	if (reason == DROP_FRAGMENT)
		reason = fragment_parse(p->frame, &ip, &fragment);
	if (reason != DROP_NONE || (fragment.begin == 0 && p->frame[ip.l4_off] != (ip.is_ip6 ? ICMP6_ECHO : ICMP_ECHO)))
		return false;
	if (fragment.begin == 0) {
		icmp_write_echo_reply(p->frame, &ip);
		counter_add(&a->counters.gateway_echoes, 1);
	} else {
		icmp_write_echo_reply_fragment(p->frame, &ip);
	}
	p->len = ETH_BYTES + (uint32_t)ip.l3_bytes;
	p->verdict = AGENT_TO_VM;
	return true;
}
