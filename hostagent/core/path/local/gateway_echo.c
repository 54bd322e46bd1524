#include "hostagent/core/path/local/gateway_echo.h"

#include "common/packet/icmp.h"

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
	struct ip_addr first = d->address;
	if (!ip_addr_is_v4(&first))
		memset(first.bytes + IP6_ADDR_BYTES / 2, 0, IP6_ADDR_BYTES / 2);
	first.bytes[IP6_ADDR_BYTES - 1] = 1;
	return first;
}

// A VM, a mux or a host answers for itself, if the walls allow it.
static bool is_taken(const struct agent *a, const struct packet *p)
{
	const struct agent_config *c = a->config;
	const struct peer_key key =
		p->ip.is_ip6 ? peer_key_of_ip6(parsed_dst6(p->frame, &p->ip)) : peer_key_of_ip4(addr_ref_ip4(p->ip.dst));
	return agent_config_is_known(c, p->peer) ||
	       (c->walls != nullptr && walls_find_peer(c->walls, key)->groups != nullptr);
}

// Each subnet has its gateway at its first address.
static bool is_to_subnet_gateway(const struct agent_network *n, const uint8_t *dst, bool is_ip6)
{
	const struct prefix_pair *block = prefix_swap_lookup(&n->to_vm, dst, is_ip6);
	if (block == nullptr)
		return false;
	return is_ip6 ? load32(dst + 8) == 0 && load32(dst + 12) == be32_from(1)
	              : (load32(dst) & ~block->mask) == be32_from(1);
}

static bool is_to_gateway(const struct agent *a, const struct packet *p)
{
	static const uint8_t gateway6[IP6_ADDR_BYTES] = AGENT_GATEWAY_IP6;
	const struct ip_addr dst = destination_of(p->frame, &p->ip);
	if (p->ip.is_ip6 ? ip6_addr_equal(dst.bytes, gateway6) : p->ip.dst.value == be32_from(AGENT_DHCP_SERVER))
		return true;
	if (packet_network(a, p) != nullptr)
		return is_to_subnet_gateway(packet_network(a, p), packet_dst(p), p->ip.is_ip6);
	const uint16_t number = a->config->dhcp_of_port[p->port][p->ip.is_ip6];
	if (number == 0)
		return false;
	const struct ip_addr gateway = gateway_of(&a->config->dhcp[number - 1]);
	return ip_addr_equal(&dst, &gateway) && !is_taken(a, p);
}

static bool is_from_vm(const struct agent *a, const struct packet *p)
{
	if (p->ip.is_ip6 && ip6_is_link_local(packet_src(p)))
		return !ip6_addr_equal(packet_src(p), packet_dst(p));
	return agent_port_has_addr(a, p->port, packet_src(p), p->ip.is_ip6);
}

// Where it begins in its datagram; -1: it is malformed.
static int64_t offset_of(const struct packet *p)
{
	struct fragment fragment = {};
	const enum drop_reason reason =
		p->status == DROP_FRAGMENT ? fragment_parse(p->frame, &p->ip, &fragment) : p->status;
	return reason == DROP_NONE ? (int64_t)fragment.begin : -1;
}

// Each fragment is turned round by itself. The VM discards later ones whose first one was no request.
bool gateway_echo_is_one(const struct agent *a, const struct packet *p)
{
	if (!packet_is_icmp(&p->ip) || !is_to_gateway(a, p) || !is_from_vm(a, p))
		return false;
	const int64_t offset = offset_of(p);
	return offset > 0 || (offset == 0 && packet_icmp(p)->type == (p->ip.is_ip6 ? ICMP6_ECHO : ICMP_ECHO));
}

void gateway_echo_take(struct agent *a, struct agent_packet *io, struct decision *d)
{
	if (offset_of(&io->in) == 0) {
		icmp_write_echo_reply(io->frame, &io->in.ip);
		counter_add(&a->counters.gateway_echoes, 1);
	} else {
		icmp_write_echo_reply_fragment(io->frame, &io->in.ip);
	}
	io->len = packet_end(&io->in);
	decide_as_is(d, AGENT_TO_VM);
}
