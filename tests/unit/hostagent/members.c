#include "tests/unit/hostagent/members.h"

#include <stdio.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/packet/ip_layout.h"
#include "common/packet/martian.h"
#include "hostagent/core/path/network/port.h"

static const struct mac macs[MEMBERS_PORTS] = {
	{ { 2, 0, 0, 1, 1, 11 } }, { { 2, 0, 0, 0, 0, WEB } }, { { 2, 0, 0, 0, 0, DB } }, { { 2, 0, 0, 0, 0, TELLER } }
};

const char *members_addr(const char *ip4, bool is_ip6)
{
	static char texts[8][IP_ADDR_TEXT_BYTES];
	static uint32_t n_calls;
	const uint32_t addr = be32_to(test_ip4(ip4));
	if (!is_ip6)
		return ip4;
	if (addr >> 16 != 0x0a00 && addr >> 16 != 0xc612)
		return fixture_ip6(ip4);
	char *text = texts[n_calls++ % 8];
	CHECK(text_format(text, sizeof texts[0], "%s:%u::%u", addr >> 24 == 10 ? "fd12:0:0" : "fd00:a:0", addr >> 8 & 255,
	                  addr & 255));
	return text;
}

static struct ip_prefix prefix_of(const char *ip4, bool is_ip6)
{
	return (struct ip_prefix){ test_addr(members_addr(ip4, is_ip6)), is_ip6 ? 64 : 24 };
}

static void add_subnet(struct network *n, const char *subnet, const char *block)
{
	for (int is_ip6 = 0; is_ip6 <= 1; is_ip6++) {
		n->subnets[n->n_subnets++] = prefix_of(subnet, is_ip6);
		n->blocks[n->n_blocks++] = prefix_of(block, is_ip6);
	}
}

struct change members_network(const char *name)
{
	const bool is_shop = strcmp(name, "shop") == 0;
	struct network *n = memory_array(1, sizeof *n);
	CHECK(text_copy(n->name, sizeof n->name, "prod") && text_copy(n->tenant, sizeof n->tenant, name));
	add_subnet(n, "10.0.0.0", is_shop ? "198.18.7.0" : "198.18.8.0");
	if (is_shop) {
		add_subnet(n, "10.0.5.0", "198.18.9.0");
		n->n_dns = 2;
		n->dns = memory_array(n->n_dns, sizeof *n->dns);
		n->dns[0] = test_addr(fixture_ip6("192.0.2.53"));
		n->dns[1] = test_addr("192.0.2.53");
	}
	CHECK(network_validate(n, NULL) == 0);
	return (struct change){ .key = object_key_of_addr(OBJECT_NETWORK, &n->id), .network = n };
}

struct change members_put_dip(const char *dip, uint16_t port)
{
	static const char *const interfaces[MEMBERS_PORTS] = { "vm1", "web", "db", "teller" };
	struct change c = test_put_dip(dip, "host1", interfaces[port]);
	memcpy(c.dip.mac, &macs[port], sizeof c.dip.mac);
	return c;
}

static void put_settings(struct agent_fixture *f)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f->store.settings };
	c.settings.n_network_prefixes = 2;
	c.settings.network_prefixes[0] = (struct ip_prefix){ test_addr("198.18.0.0"), 15 };
	c.settings.network_prefixes[1] = (struct ip_prefix){ test_addr("fd00:a::"), 40 };
	for (int is_ip6 = 0; is_ip6 <= 1; is_ip6++) {
		const struct ip_prefix resolver = { test_addr(members_addr("192.0.2.53", is_ip6)), is_ip6 ? 128 : 32 };
		c.settings.open[c.settings.n_open++].traffic = (struct traffic){ { resolver, true }, TRAFFIC_UDP, 53, 53 };
	}
	fixture_change(f, c);
}

static void put_vip(struct agent_fixture *f, struct vip_config *vip, bool is_private)
{
	CHECK(text_copy(vip->network, sizeof vip->network, "prod"));
	vip->is_private = is_private;
	fixture_change(f, test_put_vip(vip));
}

static void put_vips(struct agent_fixture *f, bool is_ip6)
{
	put_vip(f, fixture_service(members_addr("198.18.7.200", is_ip6), members_addr("198.18.7.5", is_ip6)), true);
	struct vip_config *v = test_empty_vip(members_addr("198.18.7.201", is_ip6));
	test_add_endpoint(v, IP_PROTO_TCP, 81, 0, members_addr("198.18.7.6", is_ip6), 81)->as_is = true;
	put_vip(f, v, true);
	v = test_empty_vip(members_addr("203.0.113.40", is_ip6));
	(void)test_add_endpoint(v, IP_PROTO_TCP, 80, 0, members_addr("198.18.7.5", is_ip6), 8081);
	v->snat_dips[v->n_snat_dips++] = test_addr(members_addr("198.18.7.5", is_ip6));
	v->snat = snat_policy_default();
	put_vip(f, v, false);
	fixture_lease(f, members_addr("203.0.113.40", is_ip6), members_addr("198.18.7.5", is_ip6), MEMBERS_FIRST_LEASED, 8,
	              1);
	v = test_empty_vip(members_addr("203.0.113.50", is_ip6));
	v->vm.dip = test_addr(members_addr("198.18.7.6", is_ip6));
	put_vip(f, v, false);
}

void members_add(struct agent_fixture *f)
{
	static const char *const dips[MEMBERS_PORTS] = { NULL, "198.18.7.5", "198.18.7.6", "198.18.8.5" };
	fixture_change(f, test_delete(OBJECT_DIP, "10.1.1.12"));
	fixture_change(f, test_delete(OBJECT_DIP, fixture_ip6("10.1.1.12")));
	put_settings(f);
	fixture_change(f, members_network("shop"));
	fixture_change(f, members_network("bank"));
	for (uint16_t port = WEB; port < (uint16_t)MEMBERS_PORTS; port++) {
		fixture_change(f, members_put_dip(dips[port], port));
		fixture_change(f, members_put_dip(members_addr(dips[port], true), port));
		CHECK(agent_config_lookup_dip(f->config, test_ref4(dips[port])) == port);
		f->agent.port_is_open[port] = f->agent.port_was_open[port] = true;
	}
	put_vips(f, false);
	put_vips(f, true);
}

void members_add_routes(struct agent_fixture *f)
{
	static const char *const dips[] = { "198.18.7.5", "198.18.7.6", "198.18.7.7" };
	struct change c = members_network("shop");
	c.network->routes = memory_array(2, sizeof *c.network->routes);
	for (int is_ip6 = 0; is_ip6 <= 1; is_ip6++) {
		const struct ip_prefix prefix = { test_addr(members_addr("192.168.50.0", is_ip6)), is_ip6 ? 112 : 24 };
		c.network->routes[c.network->n_routes++] =
			(struct network_route){ { prefix, true }, test_addr(members_addr("10.0.0.6", is_ip6)) };
		for (size_t i = 0; i < sizeof dips / sizeof *dips; i++)
			fixture_change(f, test_put_policy(members_addr(dips[i], is_ip6), "shop", ""));
	}
	fixture_change(f, c);
}

void members_add_locators(struct agent_fixture *f)
{
	static const char *const dips[MEMBERS_PORTS] = { NULL, "198.18.7.5", "198.18.7.6", "198.18.8.5" };
	static const char *const locators[MEMBERS_PORTS] = { NULL, "10.1.1.251", "10.1.1.252", "10.1.1.253" };
	for (int is_ip6 = 0; is_ip6 <= 1; is_ip6++) {
		struct change far = test_put_policy(members_addr("198.18.7.7", is_ip6), "shop", "");
		far.policy->locator = test_addr(members_addr("10.1.2.254", is_ip6));
		fixture_change(f, far);
		for (uint16_t port = WEB; port < (uint16_t)MEMBERS_PORTS; port++) {
			struct change c = members_put_dip(members_addr(dips[port], is_ip6), port);
			c.dip.locator = test_addr(members_addr(locators[port], is_ip6));
			c.dip.locator_stage = LOCATOR_ALONE;
			fixture_change(f, c);
		}
	}
}

void members_init(struct agent_fixture *f, uint32_t n_flows)
{
	fixture_init(f, n_flows);
	fixture_add_ip6(f);
	fixture_add_snat(f, NULL);
	members_add(f);
}

struct test_tuple members_tuple(uint16_t port, const char *src, uint16_t src_port, const char *dst, uint16_t dst_port)
{
	return (struct test_tuple){ .src = src,
		                        .dst = dst,
		                        .src_port = src_port,
		                        .dst_port = dst_port,
		                        .src_mac = port != MEMBERS_UPLINK ? &macs[port] : NULL,
		                        .dst_mac = port != MEMBERS_UPLINK ? &FIXTURE_GATEWAY_MAC : NULL };
}

// ---- The ports ----

// Of a large frame, only the headers need be there.
static uint32_t bytes_at_hand(const struct agent_packet *p)
{
	const uint32_t len = p->len & ~AGENT_LARGE;
	return p->segment_bytes != 0 && len > AGENT_HEADERS_BYTES - ENCAP6_BYTES ? AGENT_HEADERS_BYTES - ENCAP6_BYTES : len;
}

static bool passes(struct agent_packet *p, enum drop_reason reason)
{
	if (reason == DROP_NONE)
		return true;
	p->verdict = AGENT_DROP;
	p->reason = reason;
	return false;
}

bool members_enter(const struct agent *a, struct agent_packet *p, uint16_t from)
{
	p->port = from != MEMBERS_UPLINK ? from : 0;
	return from == MEMBERS_UPLINK || passes(p, network_port_from_vm(a->config, from, p->frame, bytes_at_hand(p)));
}

void members_leave(const struct agent *a, struct agent_packet *p)
{
	if (p->verdict == AGENT_TO_VM)
		(void)passes(p, network_port_to_vm(a->config, p->port, p->frame, bytes_at_hand(p)));
}

struct agent_packet members_pass(struct agent_fixture *f, uint16_t from, struct test_frame *frame)
{
	struct agent_packet p = { .frame = test_data(frame), .len = frame->len };
	if (!members_enter(&f->agent, &p, from))
		return p;
	p = from == MEMBERS_UPLINK ? fixture_inbound(f, frame) : fixture_outbound(f, from, frame);
	members_leave(&f->agent, &p);
	return p;
}

// ---- The border, told by the addresses alone ----

enum place { ELSEWHERE, IN_SHOP, IN_BANK, IN_OTHER_BLOCK };

static const enum place places[MEMBERS_PORTS + 1] = { [WEB] = IN_SHOP, [DB] = IN_SHOP, [TELLER] = IN_BANK };

static enum place block_of(const uint8_t *addr, bool is_ip6)
{
	if (is_ip6 ? memcmp(addr, "\xfd\0\0\x0a\0", 5) != 0 : addr[0] != 198 || addr[1] / 2 != 9)
		return ELSEWHERE;
	const uint32_t number = is_ip6 ? be32_to(load32(addr + 4)) : (addr[1] - 18u) * 256 + addr[2];
	if (number == 7 || number == 9)
		return IN_SHOP;
	return number == 8 ? IN_BANK : IN_OTHER_BLOCK;
}

static bool is_private(const uint8_t *addr, bool is_ip6, enum place network)
{
	if (memcmp(addr, is_ip6 ? "\xfd\x12\0\0\0\0\0" : "\x0a\0", is_ip6 ? 7 : 2) != 0)
		return false;
	const uint8_t subnet = addr[is_ip6 ? 7 : 2];
	return subnet == 0 || (subnet == 5 && network == IN_SHOP);
}

static bool is_resolver(const uint8_t *addr, bool is_ip6)
{
	return is_ip6 ? memcmp(addr, test_ip6(fixture_ip6("192.0.2.53")), IP6_ADDR_BYTES) == 0
	              : load32(addr) == test_ip4("192.0.2.53");
}

static bool is_behind_db(const uint8_t *addr, bool is_ip6)
{
	return is_ip6 ? memcmp(addr, test_ip6(fixture_ip6("192.168.50.0")), 14) == 0 : memcmp(addr, "\xc0\xa8\x32", 3) == 0;
}

struct header {
	bool is_ip6;
	bool is_tunnel;
	const uint8_t *src;
	const uint8_t *dst;
};

static struct header header_of(const uint8_t *frame)
{
	const uint8_t *ip = frame + ETH_BYTES;
	const bool is_ip6 = frame_ether_type(frame) == be16_from(ETHER_IP6);
	const uint8_t protocol = ip[is_ip6 ? 6 : 9];
	const bool may_hide_tunnel = is_ip6 && (protocol == IP_PROTO_HOP_BY_HOP || protocol == IP_PROTO_ROUTING ||
	                                        protocol == IP_PROTO_FRAGMENT || protocol == IP_PROTO_DESTINATION);
	return (struct header){ is_ip6, ip_protocol_is_tunnel(protocol) || may_hide_tunnel, ip + (is_ip6 ? 8 : 12),
		                    ip + (is_ip6 ? 24 : 16) };
}

static bool is_error(const struct agent_packet *p)
{
	const uint32_t n_bytes = bytes_at_hand(p) - ETH_BYTES;
	const struct ip_layout layout = ip_layout_read(p->frame + ETH_BYTES, n_bytes);
	return ip_layout_quote_off(&layout, p->frame + ETH_BYTES, n_bytes) != 0;
}

static void check_leaving(uint16_t from, struct header now)
{
	const enum place src = block_of(now.src, now.is_ip6);
	const enum place dst = block_of(now.dst, now.is_ip6);
	if (dst != ELSEWHERE)
		CHECK(dst == places[from] && src == dst);
	else if (src != ELSEWHERE)
		CHECK(src == places[from] && is_resolver(now.dst, now.is_ip6));
}

static void check_arriving(struct header sent, uint16_t from, const struct agent_packet *p, struct header now)
{
	const enum place network = places[p->port];
	CHECK(block_of(now.src, now.is_ip6) == ELSEWHERE && block_of(now.dst, now.is_ip6) == ELSEWHERE);
	if (from == MEMBERS_UPLINK && (sent.is_tunnel || is_error(p)))
		return; // the tunnel's sender is a mux or a host
	const bool is_from_peer =
		from == MEMBERS_UPLINK ? block_of(sent.src, sent.is_ip6) == network : places[from] == network;
	if (is_private(now.src, now.is_ip6, network) || (from == DB && is_behind_db(now.src, now.is_ip6)))
		CHECK(is_from_peer);
	else if (from == MEMBERS_UPLINK)
		CHECK(is_resolver(now.src, now.is_ip6));
	else
		CHECK(from == p->port); // an answer of the agent, or a call to the VM's own floating IP
}

void members_check(const uint8_t sent[MEMBERS_SENT_BYTES], uint16_t from, const struct agent_packet *p)
{
	if ((p->verdict != AGENT_TO_VM && p->verdict != AGENT_TO_UPLINK) ||
	    frame_ether_type(p->frame) == be16_from(ETHER_ARP))
		return;
	const struct header now = header_of(p->frame);
	if (p->verdict == AGENT_TO_VM && p->port != PLAIN)
		check_arriving(header_of(sent), from, p, now);
	else if (from != MEMBERS_UPLINK)
		check_leaving(from, now);
}
