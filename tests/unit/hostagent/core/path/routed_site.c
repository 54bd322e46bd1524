#include "tests/unit/hostagent/core/path/routed_site.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/packet/ethernet.h"
#include "common/packet/ip4_cut.h"

enum { N_FLOWS = 4096, QUEUE_MAX = 16, FABRIC = AGENT_NO_PORT };

const struct site_vm site_vms[SITE_VMS] = {
	[PLAIN] = { NULL, "10.1.1.11", "10.1.1.11" },      [WEB] = { "shop", "10.0.0.5", "198.18.7.5" },
	[DB] = { "shop", "10.0.0.6", "198.18.7.6" },       [TELLER] = { "bank", "10.0.0.5", "198.18.8.5" },
	[VPN] = { "shop", "10.0.0.7", "198.18.7.7" },      [NODE] = { "shop", "10.0.5.8", "198.18.9.8" },
	[BANK_VPN] = { "bank", "10.0.0.7", "198.18.8.7" },
};

static const char *const host_names[] = { "host1", "host2" };
static const char *const host_addresses[] = { "10.0.0.21", "10.0.0.22" };
static const char *const interfaces[SITE_VMS] = { "vm1", "web", "db", "teller", "vpn", "node", "bank-vpn" };

const char *site_addr(const struct routed_site *s, const char *ip4)
{
	return members_addr(ip4, s->is_ip6);
}

static void put_dip(struct routed_site *s, uint32_t vm, const struct dip_move *move)
{
	for (int host = 0; host < 2; host++) {
		struct change c = test_put_dip(site_addr(s, site_vms[vm].dip), host_names[s->host_of[vm]], interfaces[vm]);
		c.dip.move = *move;
		memcpy(c.dip.mac, (uint8_t[]){ 2, 0, 0, 0, 0, (uint8_t)vm }, MAC_BYTES); // as in members.c
		fixture_change(&s->hosts[host], c);
	}
}

// It keeps the store of host1, and so knows the same networks and VIPs.
static void become_host2(struct agent_fixture *f)
{
	f->host = host_names[1];
	f->agent.settings.address = test_ip4(host_addresses[1]);
	memcpy(f->agent.settings.address6, test_ip6(fixture_ip6(host_addresses[1])), IP6_ADDR_BYTES);
	fixture_change(f, test_delete(OBJECT_DIP, "10.1.2.11"));
	fixture_change(f, test_delete(OBJECT_DIP, fixture_ip6("10.1.2.11")));
}

void site_init(struct routed_site *s, bool is_ip6)
{
	memset(s, 0, sizeof *s);
	s->is_ip6 = is_ip6;
	for (int host = 0; host < 2; host++) {
		members_init(&s->hosts[host], N_FLOWS);
		s->hosts[host].agent.uplink_mtu = s->hosts[host].agent.settings.mtu = SITE_MTU;
		for (uint32_t vm = WEB; vm < SITE_VMS; vm++)
			fixture_change(&s->hosts[host], test_put_policy(site_addr(s, site_vms[vm].dip), site_vms[vm].tenant, ""));
	}
	become_host2(&s->hosts[1]);
	for (uint32_t vm = VPN; vm < SITE_VMS; vm++) {
		s->host_of[vm] = s->routed_to[vm] = 1;
		put_dip(s, vm, &(struct dip_move){ 0 });
	}
}

void site_fini(struct routed_site *s)
{
	fixture_fini(&s->hosts[0]);
	fixture_fini(&s->hosts[1]);
}

static void review(struct agent_fixture *f)
{
	while (agent_review_flows(&f->agent))
		continue;
}

void site_set_routes_on(struct routed_site *s, uint32_t host, const char *tenant, const struct site_route *routes,
                        uint32_t n)
{
	struct change c = members_network(tenant);
	c.network->n_routes = n;
	c.network->routes = memory_array(n, sizeof *c.network->routes);
	for (uint32_t i = 0; i < n; i++) {
		struct ip_prefix prefix = { test_addr(site_addr(s, routes[i].prefix)), routes[i].bits };
		if (s->is_ip6)
			prefix = routes[i].bits == 0 ? (struct ip_prefix){ 0 }
			                             : (struct ip_prefix){ prefix.addr, (uint8_t)(64 + 2 * routes[i].bits) };
		c.network->routes[i] =
			(struct network_route){ { prefix, true }, test_addr(site_addr(s, site_vms[routes[i].via].address)) };
	}
	CHECK(network_validate(c.network, NULL) == 0);
	fixture_change(&s->hosts[host], c);
	review(&s->hosts[host]);
}

void site_set_routes(struct routed_site *s, const char *tenant, const struct site_route *routes, uint32_t n)
{
	site_set_routes_on(s, 0, tenant, routes, n);
	site_set_routes_on(s, 1, tenant, routes, n);
}

void site_set_rules(struct routed_site *s, uint32_t vm, const char *rules)
{
	const struct site_vm *v = &site_vms[vm];
	for (int host = 0; host < 2; host++) {
		fixture_change(&s->hosts[host], test_put_group(v->tenant, interfaces[vm], rules));
		fixture_change(&s->hosts[host], test_put_policy(site_addr(s, v->dip), v->tenant, interfaces[vm]));
		review(&s->hosts[host]);
	}
}

void site_move(struct routed_site *s, uint32_t vm)
{
	struct dip_move move = { .number = (1 << MOVE_SWITCH_BITS) + 1 };
	CHECK(text_copy(move.other_host, sizeof move.other_host, host_names[s->host_of[vm]]));
	s->host_of[vm] = !s->host_of[vm];
	put_dip(s, vm, &move);
}

uint16_t site_port_of(const struct routed_site *s, uint32_t vm)
{
	const struct agent_fixture *f = &s->hosts[s->host_of[vm]];
	const char *dip = site_addr(s, site_vms[vm].dip);
	return agent_config_lookup_dip(f->config,
	                               s->is_ip6 ? agent_lookup_handle(&f->agent, test_ip6(dip)) : test_ref4(dip));
}

// ---- The way of a frame ----

struct waiting_frame {
	uint32_t host;
	uint16_t port; // or FABRIC
	struct test_frame frame;
};

struct queue {
	uint32_t n;
	struct waiting_frame items[QUEUE_MAX];
};

static struct test_frame frame_of(const uint8_t *bytes, uint32_t len)
{
	struct test_frame f = { .offset = TEST_HEADROOM, .len = len };
	memcpy(test_data(&f), bytes, len);
	return f;
}

static void push(struct queue *q, uint32_t host, uint16_t port, struct test_frame frame)
{
	CHECK(q->n < QUEUE_MAX);
	q->items[q->n++] = (struct waiting_frame){ host, port, frame };
}

static void arrive(struct routed_site *s, uint32_t vm, struct test_frame frame)
{
	CHECK(s->n_arrivals < SITE_ARRIVALS_MAX);
	s->arrivals[s->n_arrivals++] = (struct site_arrival){ vm, frame };
}

static bool is_to(struct test_frame *f, const char *addr)
{
	const uint8_t *ip = test_data(f) + ETH_BYTES;
	return test_is_ip6(f) ? ip6_addr_equal(ip + 24, test_ip6(addr)) : load32(ip + 16) == test_ip4(addr);
}

static void cross_fabric(struct routed_site *s, struct queue *q, struct test_frame f)
{
	CHECK(f.len <= ETH_BYTES + SITE_MTU);
	eth_put(test_data(&f), &TEST_MAC_B, &TEST_MAC_A, s->is_ip6);
	for (uint32_t vm = 0; vm < SITE_VMS; vm++) {
		if (!is_to(&f, site_addr(s, site_vms[vm].dip)))
			continue;
		s->n_tunnels += ip_protocol_is_tunnel(test_data(&f)[ETH_BYTES + (s->is_ip6 ? 6 : 9)]);
		push(q, s->routed_to[vm], FABRIC, f);
		return;
	}
	for (uint32_t host = 0; host < 2; host++) {
		if (is_to(&f, s->is_ip6 ? fixture_ip6(host_addresses[host]) : host_addresses[host])) {
			push(q, host, FABRIC, f);
			return;
		}
	}
	arrive(s, SITE_OUTSIDE, f);
}

// No test frame needs more than two fragments.
static void cut(struct queue *q, uint32_t host, const struct agent_packet *p)
{
	struct test_frame first = frame_of(p->frame, p->len);
	struct test_frame second = first;
	struct ip4_cut parts;
	CHECK(ip4_cut_last(test_data(&first) + ETH_BYTES, p->len - ETH_BYTES, p->part_bytes, test_data(&second) + ETH_BYTES,
	                   &parts));
	first.len = ETH_BYTES + parts.first_bytes;
	second.len = ETH_BYTES + parts.second_bytes;
	push(q, host, p->port, first);
	push(q, host, p->port, second);
}

static void settle(struct routed_site *s, struct queue *q, uint32_t host, struct agent_packet *p)
{
	members_leave(&s->hosts[host].agent, p);
	if (s->reason == DROP_NONE)
		s->reason = p->reason;
	if (p->verdict == AGENT_TO_UPLINK)
		cross_fabric(s, q, frame_of(p->frame, p->len));
	if (p->verdict == AGENT_CUT)
		cut(q, host, p);
	for (uint32_t vm = 0; p->verdict == AGENT_TO_VM && vm < SITE_VMS; vm++)
		if (s->host_of[vm] == host && site_port_of(s, vm) == p->port)
			arrive(s, vm, frame_of(p->frame, p->len));
}

static void run(struct routed_site *s, struct queue *q, struct waiting_frame *w)
{
	static struct test_frame held[2][AGENT_FRAGMENT_SLOTS];
	struct agent_fixture *f = &s->hosts[w->host];
	struct agent_packet p = { .frame = test_data(&w->frame), .len = w->frame.len };
	if (w->port == FABRIC) {
		(s->is_scalar ? agent_inbound_scalar : agent_inbound)(&f->agent, &p, 1);
	} else {
		p.port = w->port;
		(s->is_scalar ? agent_outbound_scalar : agent_outbound)(&f->agent, &p, 1);
	}
	if (p.verdict == AGENT_HOLD_FRAGMENT) {
		held[w->host][p.hold_slot] = frame_of(p.frame, p.len);
		p.frame = test_data(&held[w->host][p.hold_slot]);
		f->held[p.hold_slot] = p;
	}
	settle(s, q, w->host, &p);
	while (fixture_next_fragment(f, &p))
		settle(s, q, w->host, &p);
}

void site_send(struct routed_site *s, uint32_t from, struct test_frame frame)
{
	static struct queue q;
	q.n = s->n_arrivals = s->n_tunnels = 0;
	s->reason = DROP_NONE;
	if (from == SITE_OUTSIDE) {
		cross_fabric(s, &q, frame);
	} else {
		const struct agent *a = &s->hosts[s->host_of[from]].agent;
		const uint16_t port = site_port_of(s, from);
		struct agent_packet p = { .frame = test_data(&frame), .len = frame.len };
		memcpy(p.frame, &FIXTURE_GATEWAY_MAC, MAC_BYTES);
		memcpy(p.frame + MAC_BYTES, &a->config->ports[port].mac, MAC_BYTES);
		if (members_enter(a, &p, port))
			push(&q, s->host_of[from], port, frame);
		s->reason = p.reason;
	}
	for (uint32_t i = 0; i < q.n; i++)
		run(s, &q, &q.items[i]);
}
