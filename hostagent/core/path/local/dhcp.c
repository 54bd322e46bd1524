#include "hostagent/core/path/local/dhcp.h"

#define FLOATING_RENEW_S 30 // a guest whose floating IP is taken has no usable address until it asks again

// From the link-local address to all servers.
static bool is_request6(const uint8_t *frame, const struct parsed *ip, const uint8_t *server)
{
	static const uint8_t all_servers[IP6_ADDR_BYTES] = { 0xff, 0x02, [13] = 1, [15] = 2 };
	const uint8_t *src = parsed_src6(frame, ip);
	return ip->dst_port == be16_from(DHCP6_SERVER_PORT) && ip6_addr_equal(parsed_dst6(frame, ip), all_servers) &&
	       ip6_is_link_local(src) && !ip6_addr_equal(src, server);
}

static bool is_floating(const struct agent_dhcp *d)
{
	return !ip_addr_is_unspecified(&d->floating);
}

static uint32_t choose_renew_s(const struct agent_config *c, const struct agent_dhcp *d)
{
	if (is_floating(d) && (c->dhcp_renew_s == 0 || c->dhcp_renew_s > FLOATING_RENEW_S))
		return FLOATING_RENEW_S;
	return c->dhcp_renew_s;
}

static struct dhcp_lease lease_of(const struct agent *a, uint16_t port, const struct agent_dhcp *d,
                                  const uint8_t *server)
{
	const bool has_gateway = !ip_addr_is_unspecified(&d->gateway) && d->subnet_bits != 0 && !is_floating(d);
	struct dhcp_lease lease = { .server_mac = AGENT_GATEWAY_MAC,
		                        .client_mac = a->config->ports[port].mac,
		                        .server = server,
		                        .address = is_floating(d) ? d->floating.bytes : d->address.bytes,
		                        .renew_s = choose_renew_s(a->config, d),
		                        .host_name = text_is_host_name(d->vm) ? d->vm : nullptr,
		                        .gateway = has_gateway ? d->gateway.bytes : server,
		                        .subnet_bits = has_gateway ? d->subnet_bits : 32,
		                        .mtu = a->port_mtu[port],
		                        .omits_default_route = d->is_secondary,
		                        .n_routes = d->n_routes,
		                        .routes = d->routes };
	if (d->domain[0] != '\0' && d->is_secondary) // the site's resolvers would be asked from another network
		return lease;
	lease.domain = d->domain[0] != '\0' ? d->domain : nullptr;
	for (uint32_t i = 0; i < DHCP_DNS_MAX; i++)
		lease.dns[i] = ip_addr_is_unspecified(&d->dns[i]) ? nullptr : d->dns[i].bytes;
	return lease;
}

enum drop_reason dhcp_find_answer(const struct agent *a, const struct packet *p, struct dhcp_answer *ret_answer)
{
	static const uint8_t server6[IP6_ADDR_BYTES] = AGENT_GATEWAY_IP6;
	const struct ip_addr server4 = ip_addr_from_v4(be32_from(AGENT_DHCP_SERVER));
	const struct parsed ip = p->ip;
	const bool is_ip6 = ip.is_ip6;
	if (p->status != DROP_NONE || ip.protocol != IP_PROTO_UDP)
		return DROP_NOT_FOR_US;
	if (is_ip6 ? !is_request6(p->frame, &ip, server6) : ip.dst_port != be16_from(DHCP_SERVER_PORT))
		return DROP_NOT_FOR_US;
	const uint16_t number = a->config->dhcp_of_port[p->port][is_ip6];
	if (number == 0 || a->config->dhcp_is_off)
		return DROP_DHCP_IGNORED;
	const struct dhcp_lease lease =
		lease_of(a, p->port, &a->config->dhcp[number - 1], is_ip6 ? server6 : server4.bytes);
	return is_ip6 ? dhcp6_answer(p->frame, &ip, &lease, ret_answer) : dhcp4_answer(p->frame, &ip, &lease, ret_answer);
}

void dhcp_take(struct agent *a, struct agent_packet *io, struct decision *d)
{
	struct dhcp_answer answer;
	const enum drop_reason reason = dhcp_find_answer(a, &io->in, &answer);
	if (reason != DROP_NONE || answer.n == 0) {
		decide_drop(d, reason);
		return;
	}
	memcpy(io->frame, answer.frame, answer.n);
	io->len = answer.n;
	const struct agent_network *network = packet_network(a, &io->in);
	if (network != nullptr) // the answer goes to the private address, and the port expects the DIP
		(void)prefix_swap_frame(&network->from_vm, io->frame, io->len);
	decide_as_is(d, AGENT_TO_VM);
	counter_add(&a->counters.dhcp_replies, 1);
	const uint16_t number = a->config->dhcp_of_port[io->in.port][io->in.ip.is_ip6];
	if (is_floating(&a->config->dhcp[number - 1]))
		counter_add(&a->counters.dhcp_floating_replies, 1);
}
