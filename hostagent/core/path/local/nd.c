#include "hostagent/core/path/local/nd.h"

#include "hostagent/core/path/local/health_probe.h"
#include "hostagent/core/path/local/segment.h"
#include "hostagent/core/path/local/shared_address.h"
#include "common/packet/ethernet.h"

static const struct mac gateway_mac = AGENT_GATEWAY_MAC;

// Where the answer to this frame of n bytes begins, such that it ends where the frame does, or before: it may be longer than the
// solicitation, and there is room in front.
static uint8_t *answer_frame(struct agent_packet *p, uint32_t n)
{
	if (p->len < n)
		p->frame -= n - p->len;
	p->len = n;
	return p->frame;
}

// ---- From the uplink ----

// The kernel knows which link-local addresses the node has.
static bool is_for_node(const struct agent *a, const struct packet *p, const struct nd_info *nd)
{
	if (!mac_is_group((const struct mac *)p->frame))
		return packet_is_to_host(a, p);
	if (nd->type == ICMP6_NEIGHBOR_SOLICITATION)
		return ip6_addr_equal(nd->target, a->settings.address6) || ip6_is_link_local(nd->target);
	return nd_is_all_nodes(nd->dst);
}

static void from_uplink(struct agent *a, struct agent_packet *io, struct decision *d, const struct nd_info *nd)
{
	struct ip_addr who;
	memcpy(who.bytes, nd->type == ICMP6_NEIGHBOR_ADVERTISEMENT ? nd->target : nd->src, sizeof who.bytes);
	neighbor_table_on_nd(&a->neighbors6, nd, a->now);
	if (nd->has_mac)
		segment_note_sender(a, &who, agent_lookup_handle(a, who.bytes), &nd->mac);
	if (nd->type == ICMP6_NEIGHBOR_SOLICITATION && segment_answers_for(a, agent_lookup_handle(a, nd->target))) {
		const struct mac to = ((const struct eth_header *)io->frame)->src;
		nd_write_advertisement(answer_frame(io, ND_ADVERTISEMENT_BYTES), &a->settings.uplink_mac, nd, &to, ND_ROUTER,
		                       true);
		decide_as_is(d, AGENT_TO_UPLINK);
		counter_add(&a->counters.nd_replies, 1);
	} else if (is_for_node(a, &io->in, nd)) {
		decide_as_is(d, AGENT_TO_TAP);
	} else {
		decide_drop(d, DROP_NOT_FOR_US);
	}
}

// ---- From a VM ----

// Its DIPs, a link-local address of its own, and :: of who takes an address into use. Not the gateway's.
static bool may_be_source(const struct agent *a, uint16_t port, const uint8_t *src)
{
	static const uint8_t gateway[IP6_ADDR_BYTES] = AGENT_GATEWAY_IP6;
	if (ip6_is_link_local(src))
		return !ip6_addr_equal(src, gateway);
	return ip6_is_unspecified(src) || agent_port_may_ask_from(a, port, src, true);
}

static void answer_neighbor(struct agent *a, struct agent_packet *io, struct decision *d, const struct nd_info *nd)
{
	bool is_own = ip6_addr_equal(nd->src, nd->target) || agent_port_has_addr(a, io->port, nd->target, true);
	if (is_own || ip6_is_unspecified(nd->src)) {
		decide_drop(d, DROP_NOT_FOR_US);
		return;
	}
	uint8_t *frame = answer_frame(io, ND_ADVERTISEMENT_BYTES);
	nd_write_advertisement(frame, &gateway_mac, nd, &a->config->ports[io->port].mac, ND_ROUTER, false);
	decide_as_is(d, AGENT_TO_VM);
	counter_add(&a->counters.nd_replies, 1);
}

static uint32_t write_advertisement(const struct agent *a, uint16_t port, const uint8_t *dst, uint8_t *frame)
{
	struct nd_router r = { .mac = gateway_mac, .addr = AGENT_GATEWAY_IP6, .lifetime_s = AGENT_ROUTER_LIFETIME_S };
	r.has_dhcp = !a->config->dhcp_is_off;
	r.mtu = a->port_mtu[port] > IP6_MTU_MIN ? a->port_mtu[port] : IP6_MTU_MIN;
	const uint16_t lease = a->config->dhcp_of_port[port][true];
	if (lease != 0) {
		const struct agent_dhcp *d = &a->config->dhcp[lease - 1];
		r.lifetime_s = d->is_secondary ? 0 : AGENT_ROUTER_LIFETIME_S;
		r.n_routes = d->n_routes;
		r.routes = d->routes;
		r.routes_lifetime_s = AGENT_ROUTER_LIFETIME_S;
	}
	nd_write_router_advertisement(frame, &r, &a->config->ports[port].mac, dst);
	return ND_ROUTER_ADVERTISEMENT_BYTES + r.n_routes * ND_PREFIX_BYTES;
}

static void answer_router(struct agent *a, struct agent_packet *io, struct decision *d, const struct nd_info *nd)
{
	if (!a->config->ports[io->port].has_ip6) {
		decide_drop(d, DROP_NOT_FOR_US);
		return;
	}
	const uint8_t *dst = ip6_is_unspecified(nd->src) ? nullptr : nd->src;
	uint8_t *frame = answer_frame(io, ND_ROUTER_ADVERTISEMENT_BYTES); // routes use the room behind it, as DHCP does
	io->len = write_advertisement(a, io->port, dst, frame);
	decide_as_is(d, AGENT_TO_VM);
	counter_add(&a->counters.nd_replies, 1);
}

static void from_vm(struct agent *a, struct agent_packet *io, struct decision *d, const struct nd_info *nd)
{
	struct ip_addr target;
	memcpy(target.bytes, nd->target, sizeof target.bytes);
	if (nd->has_mac && !mac_equal(&nd->mac, &a->config->ports[io->port].mac)) {
		decide_drop(d, DROP_SPOOFED_MAC);
		return;
	}
	if (packet_network(a, &io->in) != nullptr && io->in.ip.l4_off != ETH_BYTES + IP6_BYTES) {
		decide_drop(d, DROP_ND_MALFORMED); // the port swaps no target behind an extension header
		return;
	}
	if (nd->type == ICMP6_NEIGHBOR_ADVERTISEMENT && shared_address_take(a, io->port, &target, !nd->is_solicited, d))
		return;
	if (!may_be_source(a, io->port, nd->src))
		decide_drop(d, DROP_SPOOFED_SOURCE);
	else if (nd->type == ICMP6_NEIGHBOR_SOLICITATION)
		answer_neighbor(a, io, d, nd);
	else if (nd->type == ICMP6_ROUTER_SOLICITATION)
		answer_router(a, io, d, nd);
	else
		decide_drop(d, DROP_NOT_FOR_US);
}

uint32_t agent_next_advertisement(struct agent *a, uint8_t *frame, uint16_t *ret_port)
{
	for (uint32_t n = a->config == nullptr ? 0 : a->config->n_ports; n > 0; n--) {
		uint16_t port = a->advertise_cursor < a->config->n_ports ? a->advertise_cursor : 0;
		a->advertise_cursor = (uint16_t)(port + 1);
		if (!a->config->ports[port].has_ip6 || !a->port_is_open[port] || a->config->is_standby[port] ||
		    !agent_owns_port(a, port) || mono_is_before(a->now, a->advertise_at[port]))
			continue;
		a->advertise_at[port] = mono_add_us(a->now, AGENT_ADVERTISE_US);
		*ret_port = port;
		return write_advertisement(a, port, nullptr, frame);
	}
	return 0;
}

// ---- From the host's kernel ----

// Which gateway it asks for with the probe address, it asks for in the host's own name (arp.c says why).
static void ask_in_own_name(const struct agent *a, struct agent_packet *p, const struct parsed *ip)
{
	struct ip6_header *header = (struct ip6_header *)(p->frame + ip->l3_off);
	struct icmp_header *icmp = (struct icmp_header *)(p->frame + ip->l4_off);
	icmp->checksum = checksum_apply(icmp->checksum, checksum_delta(header->src, a->settings.address6, IP6_ADDR_BYTES));
	memcpy(header->src, a->settings.address6, IP6_ADDR_BYTES);
}

// `nd`: NULL if it is malformed.
static void from_host(struct agent *a, struct agent_packet *io, struct decision *d, const struct nd_info *nd)
{
	const bool asks = nd != nullptr && nd->type == ICMP6_NEIGHBOR_SOLICITATION && !ip6_is_unspecified(nd->src);
	const bool is_probe = packet_is_from_prober(a, &io->in);
	decide_as_is(d, AGENT_TO_UPLINK);
	if (asks && a->config != nullptr &&
	    agent_config_lookup_dip(a->config, agent_lookup_handle(a, nd->target)) != AGENT_NO_PORT) {
		nd_write_advertisement(answer_frame(io, ND_ADVERTISEMENT_BYTES), &gateway_mac, nd, &a->settings.uplink_mac,
		                       ND_ROUTER, false);
		decide_as_is(d, AGENT_TO_TAP);
	} else if (is_probe && asks) {
		ask_in_own_name(a, io, &io->in.ip);
	} else if (is_probe) {
		health_probe_take(a, io, d);
	}
}

void nd_take(struct agent *a, struct agent_packet *io, struct decision *d)
{
	struct nd_info nd;
	const enum drop_reason reason = nd_parse(io->frame, &io->in.ip, &nd);
	if (io->in.origin == FROM_HOST)
		from_host(a, io, d, reason == DROP_NONE ? &nd : nullptr);
	else if (reason != DROP_NONE)
		decide_drop(d, reason);
	else
		(io->in.origin == FROM_VM ? from_vm : from_uplink)(a, io, d, &nd);
}
