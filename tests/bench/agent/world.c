#include "tests/bench/agent/world.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/pages.h"
#include "common/model/networks/network.h"
#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "tests/support/packet_builder.h"
#include "tests/support/vip_builder.h"
#include "common/model/value_text.h"
#include "tests/support/wall_builder.h"

static const be32 mux_address = 0x1f00000a; // 10.0.0.31

// ---- Addresses: of IPv6 2001:db8:: and the four bytes of IPv4 ----

#define BLOCK 0x0a010000u // the /16 of the DIPs. If they are members, it is fd00:a::/64 over IPv6

static struct ip_addr addr_of(const struct bench_world *w, be32 addr)
{
	struct ip_addr a = { { 0x20, 0x01, 0x0d, 0xb8 } };
	if (!w->is_ip6)
		return ip_addr_from_v4(addr);
	store32(a.bytes + 12, addr);
	if (w->has_members && (be32_to(addr) & 0xffff0000u) == BLOCK)
		store32(a.bytes, be32_from(0xfd00000a));
	return a;
}

// As tables have it: of IPv6 the handle.
static struct addr_ref handle_of(const struct bench_world *w, be32 addr)
{
	struct ip_addr a = addr_of(w, addr);
	return addr_handles_give(w->handles, a.bytes);
}

uint64_t bench_random(struct bench_world *w)
{
	w->random ^= w->random >> 12;
	w->random ^= w->random << 25;
	w->random ^= w->random >> 27;
	return w->random * 0x2545f4914f6cdd1dULL;
}

// ---- Configuration: every VM serves one VIP of its own ----

static be32 dip_of(uint32_t vm)
{
	return be32_from(BLOCK + 11 + vm);
}

static be32 vip_of(uint32_t vm)
{
	return be32_from(0xcb007100u + vm);
}

void bench_put(struct store *s, struct change c)
{
	CHECK(store_apply(s, &c) == 0);
	change_fini(&c);
}

static void put_node(struct bench_world *w, enum object_kind kind, const char *name, be32 addr)
{
	struct change c = { .key = object_key_of_name(kind, name), .node = { .addr = addr_of(w, addr) } };
	CHECK(text_copy(c.node.name, sizeof c.node.name, name));
	bench_put(&w->store, c);
}

void bench_add_snat(struct vip_config *v, struct ip_addr dip)
{
	v->n_snat_dips = 1;
	v->snat_dips = memory_array(1, sizeof *v->snat_dips);
	v->snat_dips[0] = dip;
	v->snat = (struct snat_policy){ .range_size = 8,
		                            .first_port = 1024,
		                            .prealloc_ports = BENCH_SNAT_PORTS,
		                            .max_ports_per_dip = BENCH_SNAT_PORTS,
		                            .idle_s = 120 };
}

static void put_vm(struct bench_world *w, uint32_t vm)
{
	struct store *s = &w->store;
	struct ip_addr dip = addr_of(w, dip_of(vm));
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &dip), .dip = { .dip = dip, .host = "host1" } };
	text_format(c.dip.interface, sizeof c.dip.interface, "vm%u", vm);
	c.dip.mac[5] = (uint8_t)vm;
	c.dip.mac[0] = 2;
	bench_put(s, c);

	struct vip_config *v = memory_array(1, sizeof *v);
	v->vip = addr_of(w, vip_of(vm));
	if (w->is_whole) {
		v->vm.dip = dip;
		if (w->is_closed)
			test_add_open(v, "in tcp 80 from anywhere");
		bench_put(s, (struct change){ .key = object_key_of_addr(OBJECT_VIP, &v->vip), .vip = v });
		return;
	}
	v->n_endpoints = 1;
	v->endpoints = memory_array(1, sizeof *v->endpoints);
	if (w->is_snat)
		bench_add_snat(v, dip);
	v->endpoints[0] =
		(struct endpoint){ .name = "web", .protocol = IP_PROTO_TCP, .port = 80, .as_is = w->as_is, .n_dips = 1 };
	v->endpoints[0].dips = memory_array(1, sizeof *v->endpoints[0].dips);
	v->endpoints[0].dips[0] = (struct endpoint_dip){ .dip = dip, .port = w->as_is ? 80 : 8080, .weight = 1 };
	bench_put(s, (struct change){ .key = object_key_of_addr(OBJECT_VIP, &v->vip), .vip = v });
}

static void fill_generation(const struct bench_world *w, struct generation *g, be32 dip)
{
	g->n_members = 1;
	g->members = memory_array(1, sizeof *g->members);
	g->members[0] = (struct maglev_member){ .dip = addr_of(w, dip), .weight = 1 };
}

static void put_history(struct bench_world *w, uint32_t vm)
{
	struct vip_history *h = memory_array(1, sizeof *h);
	h->vip = addr_of(w, vip_of(vm));
	h->gone = memory_array(0, sizeof *h->gone);
	h->n_endpoints = 1;
	h->endpoints = memory_array(1, sizeof *h->endpoints);
	h->endpoints[0] = (struct endpoint_history){ .port = 80, .protocol = IP_PROTO_TCP, .n_generations = 2 };
	h->endpoints[0].generations = memory_array(2, sizeof *h->endpoints[0].generations);
	fill_generation(w, &h->endpoints[0].generations[0], be32_from(0x0a02000bu + vm));
	fill_generation(w, &h->endpoints[0].generations[1], dip_of(vm));
	bench_put(&w->store, (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &h->vip), .history = h });
}

// All rules have other ports and prefixes around those of the traffic. The one that allows it comes last.
static void put_groups(struct bench_world *w)
{
	char text[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < 10; i++) {
		(void)text_format(text, sizeof text, "%u", i);
		bench_put(&w->store, test_put_group("bench", text, ""));
	}
	for (uint32_t i = 0; i < 2 * w->n_rules; i++) {
		const bool is_in = i % 2 == 0;
		const uint32_t n_behind = w->n_rules - 1 - i / 2;
		const uint16_t port = (uint16_t)((is_in ? 8080 : 443) + n_behind);
		const struct ip_prefix prefix = { addr_of(w, be32_from((is_in ? 0x64400000u : 0x08000000u) + (n_behind << 8))),
			                              (uint8_t)((w->is_ip6 ? 96 : 0) + (n_behind == 0 ? 16 : 24)) };
		test_add_rule(paged_array_at(&w->store.groups, i * 5 / w->n_rules),
		              (struct group_rule){ .direction = is_in ? RULE_IN : RULE_OUT,
		                                   .traffic = { { prefix, true }, TRAFFIC_TCP, port, port } });
	}
	for (uint32_t vm = 0; vm < w->n_vms; vm++) {
		const struct ip_addr dip = addr_of(w, dip_of(vm));
		bench_put(&w->store, test_put_policy(ip_addr_format(&dip, text), "bench", "0 1 2 3 4 5 6 7 8 9"));
	}
}

// Clients that use the DIPs themselves must belong to the tenant.
static void close_vms(struct bench_world *w)
{
	for (uint32_t vm = 0; vm < w->n_vms; vm++) {
		const struct ip_addr dip = addr_of(w, dip_of(vm));
		bench_put(&w->store, test_put_closed(IP_ADDR_TEXT(&dip), "bench"));
	}
	for (uint32_t i = 0; w->is_plain && i < 4096; i++) {
		const struct ip_addr client = addr_of(w, be32_from(0x64400000u + i));
		bench_put(&w->store, test_put_closed(IP_ADDR_TEXT(&client), "bench"));
	}
}

static void put_networks(struct bench_world *w)
{
	struct cluster_settings *s = &w->store.settings;
	s->n_network_prefixes = 2;
	s->network_prefixes[0] = (struct ip_prefix){ test_addr(w->has_members ? "10.1.0.0" : "198.18.0.0"), 16 };
	s->network_prefixes[1] = (struct ip_prefix){ test_addr("fd00:a::"), 40 };
	struct network *n = memory_array(1, sizeof *n);
	*n = (struct network){ .name = "bench",
		                   .tenant = "bench",
		                   .n_subnets = 2,
		                   .subnets = { { test_addr("172.16.0.0"), 16 }, { test_addr("fd12::"), 64 } },
		                   .n_blocks = 2,
		                   .blocks = { s->network_prefixes[0], { test_addr("fd00:a::"), 64 } } };
	CHECK(network_validate(n, NULL) == 0);
	bench_put(&w->store, (struct change){ .key = object_key_of_addr(OBJECT_NETWORK, &n->id), .network = n });
}

static void put_all(struct bench_world *w)
{
	if (w->has_networks)
		put_networks(w);
	put_node(w, OBJECT_MUX, "mux1", mux_address);
	put_node(w, OBJECT_HOST, "host1", test_ip4("10.0.0.21"));
	for (uint32_t vm = 0; vm < w->n_vms; vm++)
		put_vm(w, vm);
	if (w->has_histories)
		bench_put(&w->store,
		          (struct change){ .key.kind = OBJECT_CLUSTER, .cluster = { .cluster_id = 1, .hash_seed = 7 } });
	for (uint32_t vm = 0; w->has_histories && vm < w->n_vms; vm++)
		put_history(w, vm);
	if (w->n_rules > 0)
		put_groups(w);
	else if (w->is_closed)
		close_vms(w);
}

static void make_config(struct bench_world *w, void (*fill_store)(struct store *s))
{
	store_init(&w->store);
	w->handles = addr_handles_create();
	CHECK(w->handles != NULL);
	if (fill_store != NULL)
		fill_store(&w->store);
	else
		put_all(w);
	w->store.cluster.began_closed = true;
	CHECK(agent_config_create(&w->store, "host1", (uint16_t)w->n_vms, w->handles, NULL, &w->config, NULL) == 0);
}

// ---- Frames ----

struct bench_flow {
	be32 client;
	be16 client_port;
	uint32_t vm;
};

static struct bench_flow flow_number(const struct bench_world *w, uint32_t n)
{
	uint32_t first = w->is_whole ? 0x08000000u : 0x64400000u; // to the inside, a VM sends from its DIP
	if (w->has_members && w->is_plain)
		first = BLOCK + 0x8000;
	return (struct bench_flow){ .client = be32_from(first + n / 32768),
		                        .client_port = be16_from((uint16_t)(1024 + n % 32768)),
		                        .vm = n % w->n_vms };
}

static uint32_t ip_bytes(const struct bench_world *w)
{
	return w->is_ip6 ? IP6_BYTES : IP4_BYTES;
}

static void write_ip(const struct bench_world *w, uint8_t *at, be32 src, be32 dst)
{
	if (!w->is_ip6) {
		*(struct ip4_header *)at = (struct ip4_header){ .version_ihl = 0x45,
			                                            .total_length = be16_from(IP4_TCP_BYTES),
			                                            .ttl = 64,
			                                            .protocol = IP_PROTO_TCP,
			                                            .src = src,
			                                            .dst = dst };
		return;
	}
	struct ip_addr from = addr_of(w, src);
	struct ip_addr to = addr_of(w, dst);
	encap_write_ip6(at, from.bytes, to.bytes, sizeof(struct tcp_header), false, ip6_begin(0, 0));
	((struct ip6_header *)at)->next_header = IP_PROTO_TCP;
}

static void write_tcp(const struct bench_world *w, uint8_t *at, be32 src, be32 dst, be16 src_port, be16 dst_port,
                      uint8_t flags)
{
	write_ip(w, at, src, dst);
	*(struct tcp_header *)(at + ip_bytes(w)) =
		(struct tcp_header){ .src_port = src_port, .dst_port = dst_port, .data_offset = 0x50, .flags = flags };
}

static void write_eth(const struct bench_world *w, uint8_t *frame, const struct mac *dst, const struct mac *src)
{
	eth_write_ip4(frame, dst, src);
	if (w->is_ip6)
		store16(frame + 2 * MAC_BYTES, be16_from(ETHER_IP6));
}

static uint32_t packet_bytes(const struct bench_world *w)
{
	return ip_bytes(w) + (uint32_t)sizeof(struct tcp_header);
}

static void write_outer(const struct bench_world *w, uint8_t *frame, be32 dip)
{
	struct encap_template t;
	struct ip_addr from = addr_of(w, mux_address);
	struct ip_addr to = addr_of(w, dip);
	write_eth(w, frame, &TEST_MAC_B, &TEST_MAC_A);
	encap_template_init(&t, mux_address, dip);
	if (w->is_ip6)
		encap_write_ip6(frame + ETH_BYTES, from.bytes, to.bytes, packet_bytes(w), true, ip6_begin(0, 0));
	else
		encap_write_ip4(frame + ETH_BYTES, &t, ip4_begin(0, packet_bytes(w)), 0);
}

static uint32_t write_inbound(const struct bench_world *w, uint8_t *frame, const struct bench_flow *f, uint8_t flags)
{
	if (w->is_plain) {
		write_eth(w, frame, &TEST_MAC_B, &TEST_MAC_A);
		write_tcp(w, frame + ETH_BYTES, f->client, dip_of(f->vm), f->client_port, be16_from(w->vm_port), flags);
		return ETH_BYTES + packet_bytes(w);
	}
	write_outer(w, frame, dip_of(f->vm));
	write_tcp(w, frame + ETH_BYTES + ip_bytes(w), f->client, vip_of(f->vm), f->client_port, be16_from(80), flags);
	return ETH_BYTES + ip_bytes(w) + packet_bytes(w);
}

static uint32_t write_reply(const struct bench_world *w, uint8_t *frame, const struct bench_flow *f)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	struct mac mac = { { 2, 0, 0, 0, 0, (uint8_t)f->vm } };
	write_eth(w, frame, &gateway, &mac);
	write_tcp(w, frame + ETH_BYTES, w->as_is ? vip_of(f->vm) : dip_of(f->vm), f->client, be16_from(w->vm_port),
	          f->client_port, TCP_ACK);
	return ETH_BYTES + packet_bytes(w);
}

// A connection that a VM begins: its destinations take turns.
static struct bench_flow snat_number(const struct bench_world *w, uint32_t n)
{
	uint32_t n_destinations = w->n_flows / w->n_vms / BENCH_FLOWS_PER_DESTINATION + 1;
	uint32_t k = n / w->n_vms;
	return (struct bench_flow){ .client = be32_from(0x08000000u + k % n_destinations),
		                        .client_port = be16_from((uint16_t)(1024 + k / n_destinations)),
		                        .vm = n % w->n_vms };
}

// To a destination of its own: whose ports are used up by open_full_destinations.
static struct bench_flow full_number(const struct bench_world *w, uint32_t n)
{
	return (struct bench_flow){ .client = be32_from(0x09000000u),
		                        .client_port = be16_from((uint16_t)(1024 + n / w->n_vms)),
		                        .vm = n % w->n_vms };
}

static uint32_t write_outbound(const struct bench_world *w, uint8_t *frame, const struct bench_flow *f, uint8_t flags)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	struct mac mac = { { 2, 0, 0, 0, 0, (uint8_t)f->vm } };
	write_eth(w, frame, &gateway, &mac);
	write_tcp(w, frame + ETH_BYTES, dip_of(f->vm), f->client, f->client_port, be16_from(443), flags);
	return ETH_BYTES + packet_bytes(w);
}

static uint32_t write_answer(const struct bench_world *w, uint8_t *frame, const struct bench_flow *f, be16 vip_port)
{
	write_outer(w, frame, dip_of(f->vm));
	write_tcp(w, frame + ETH_BYTES + ip_bytes(w), f->client, vip_of(f->vm), be16_from(443), vip_port, TCP_ACK);
	return ETH_BYTES + ip_bytes(w) + packet_bytes(w);
}

// Any flow; of a burst that comes from a VM port one of that VM, as the data plane receives from one port after the other.
static uint32_t draw_flow(struct bench_world *w, enum bench_path path, uint32_t vm)
{
	uint32_t number = (uint32_t)(bench_random(w) >> 32) % w->n_flows;
	uint32_t turn = number / w->n_vms;
	if (w->has_direct)
		turn = (turn & ~1u) | bench_is_direct(path);
	uint32_t wanted = turn * w->n_vms + (bench_is_outbound(path) ? vm : number % w->n_vms);
	return wanted < w->n_flows ? wanted : draw_flow(w, path, vm);
}

static uint32_t draw_vm(struct bench_world *w)
{
	return (uint32_t)(bench_random(w) >> 32) % w->n_vms;
}

static void fill_snat(struct bench_world *w, enum bench_path path, struct agent_packet *packets, uint32_t n)
{
	uint32_t vm = draw_vm(w);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t number = draw_flow(w, path, vm);
		if (path == BENCH_SNAT_NEW)
			number = w->next_new++;
		bool is_refused = path == BENCH_SNAT_REFUSED;
		struct bench_flow f = is_refused ? full_number(w, (BENCH_SNAT_PORTS + number % 1024) * w->n_vms + i % w->n_vms)
		                                 : snat_number(w, number);
		uint8_t *frame = w->frames[i] + AGENT_HEADROOM;
		bool is_known = path == BENCH_SNAT || bench_has_direct(path);
		uint32_t len = bench_is_answer(path) ? write_answer(w, frame, &f, w->vip_ports[number])
		                                     : write_outbound(w, frame, &f, is_known ? TCP_ACK : TCP_SYN);
		if (path == BENCH_DIRECT_REPLY)
			store16(frame + ETH_BYTES + (w->is_ip6 ? 2 : 4), be16_from(FASTPATH_MARK));
		packets[i] = (struct agent_packet){ .frame = frame, .len = len, .port = (uint16_t)f.vm };
	}
}

void bench_world_fill(struct bench_world *w, enum bench_path path, struct agent_packet *packets, uint32_t n)
{
	if (w->is_snat) {
		fill_snat(w, path, packets, n);
		return;
	}
	token_shares_init(&w->agent.chain_limit, AGENT_CHAIN_PPS, AGENT_CHAIN_PPS, w->agent.now);
	uint32_t vm = draw_vm(w);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t number = path == BENCH_NEW ? w->next_new++ : draw_flow(w, path, vm);
		struct bench_flow f = flow_number(w, path == BENCH_CHAIN ? w->n_flows + number : number);
		uint8_t *frame = w->frames[i] + AGENT_HEADROOM;
		uint32_t len = bench_is_outbound(path) ? write_reply(w, frame, &f)
		                                       : write_inbound(w, frame, &f, path == BENCH_NEW ? TCP_SYN : TCP_ACK);
		packets[i] = (struct agent_packet){ .frame = frame, .len = len, .port = (uint16_t)f.vm };
	}
}

// ---- Flows ----

static void open_flows(struct bench_world *w)
{
	struct agent_packet packets[AGENT_BURST];
	while (w->next_new < w->n_flows) {
		uint32_t n = w->n_flows - w->next_new < AGENT_BURST ? w->n_flows - w->next_new : AGENT_BURST;
		bench_world_fill(w, BENCH_NEW, packets, n);
		agent_inbound(&w->agent, packets, n);
	}
	CHECK(w->agent.flows.n_flows == w->n_flows);
}

static void establish(struct bench_world *w)
{
	for (uint32_t i = 0; i < w->agent.flows.high_water; i++) {
		struct flow_entry *e = &w->agent.flows.entries[i];
		if (e->state != FLOW_FREE)
			e->state = (uint8_t)((e->state & FLOW_IS_SNAT) | FLOW_ESTABLISHED);
	}
}

// As if they had begun one after the other, and nobody had answered: from now on one after the other expires.
static void let_expire(struct bench_world *w)
{
	struct flow_table *t = &w->agent.flows;
	for (uint32_t i = 0; i < t->high_water; i++) {
		struct flow_entry *e = &t->entries[i];
		uint64_t life_s = flow_state_timeout_s(flow_entry_state(e));
		e->seen_s = t->now_s - (uint32_t)(life_s * (t->high_water - i) / t->high_water);
	}
}

void bench_go_direct(struct bench_world *w, struct flow_entry *e, struct ip_addr way)
{
	struct agent *a = &w->agent;
	struct fastpath_flow *d = fastpath_flow_of(a, e);
	struct encap_template t;
	*d = (struct fastpath_flow){ .state = FASTPATH_DIRECT, .config = (uint32_t)w->config->version, .most_bytes = 1480 };
	d->way = ip_addr_is_v4(&way) ? addr_ref_of_ip4(ip_addr_to_v4(&way)) : flow_table_addr_hash(&a->flows, way.bytes);
	encap_template_init(&t, a->settings.address, addr_ref_ip4(d->way));
	d->sum = t.sum;
	memcpy(a->fastpath->ways6[e - a->flows.entries], way.bytes, sizeof way.bytes);
	d->vip = (uint16_t)fastpath_vip_place(a->fastpath, e->vip);
	e->state |= FLOW_HAS_FASTPATH;
	a->fastpath->n_direct++;
	if (!flow_entry_is_ip6(e))
		fastpath_pack(a, e); // as when packets came that way
}

static void start_fastpath(struct agent *a)
{
	a->fastpath = fastpath_create(a->flows.capacity, 7);
	CHECK(a->fastpath != NULL);
	agent_set_now(a, a->now);
}

// Every other flow of each VM goes direct, to hosts of 10.3.0.0/16.
static void make_direct(struct bench_world *w)
{
	struct flow_table *t = &w->agent.flows;
	start_fastpath(&w->agent);
	w->has_direct = true;
	for (uint32_t i = 0; i < t->high_water; i++)
		if (i / w->n_vms % 2 == 1 && t->entries[i].state != FLOW_FREE)
			bench_go_direct(w, &t->entries[i], addr_of(w, be32_from(0x0a030000u + i % 65536)));
}

static void open_full_destinations(struct bench_world *w)
{
	for (uint32_t n = 0; n < BENCH_SNAT_PORTS * w->n_vms; n++) {
		struct bench_flow f = full_number(w, n);
		struct agent_packet p = { .frame = w->frames[0] + AGENT_HEADROOM, .port = (uint16_t)f.vm };
		p.len = write_outbound(w, p.frame, &f, TCP_SYN);
		agent_outbound(&w->agent, &p, 1);
		CHECK(p.verdict == AGENT_TO_UPLINK);
	}
}

static void open_snat_flows(struct bench_world *w)
{
	struct agent_packet packets[AGENT_BURST];
	while (w->next_new < w->n_flows) {
		uint32_t first = w->next_new;
		uint32_t n = w->n_flows - first < AGENT_BURST ? w->n_flows - first : AGENT_BURST;
		bench_world_fill(w, BENCH_SNAT_NEW, packets, n);
		agent_outbound(&w->agent, packets, n);
		for (uint32_t i = 0; i < n; i++)
			w->vip_ports[first + i] = load16(packets[i].frame + ETH_BYTES + ip_bytes(w));
	}
	CHECK(w->agent.flows.n_flows == w->n_flows);
}

void bench_lease_ports(struct bench_world *w, struct ip_addr vip, struct ip_addr dip)
{
	for (uint32_t port = 1024; port < 1024 + BENCH_SNAT_PORTS; port += 8) {
		struct snat_order lease = { .kind = SNAT_ORDER_LEASE,
			                        .vip = addr_handles_give(w->handles, vip.bytes),
			                        .dip = addr_handles_give(w->handles, dip.bytes),
			                        .first_port = (uint16_t)port,
			                        .n_ports = 8,
			                        .epoch = 1 };
		agent_snat_order(&w->agent, &lease);
	}
}

static void start_snat(struct bench_world *w)
{
	struct snat_limits limits = snat_limits_default(w->n_flows);
	CHECK(snat_create(&limits, 7, 1, mono_from_us(1000), &w->agent.snat, NULL) == 0);
	struct snat_order rebuild = { .kind = SNAT_ORDER_REBUILD };
	agent_snat_order(&w->agent, &rebuild);
	w->vip_ports = memory_array(w->n_flows, sizeof *w->vip_ports);
	CHECK(w->vip_ports != NULL);
}

static void make_snat(struct bench_world *w, enum bench_path path)
{
	start_snat(w);
	for (uint32_t vm = 0; vm < w->n_vms; vm++)
		bench_lease_ports(w, addr_of(w, vip_of(vm)), addr_of(w, dip_of(vm)));
	open_snat_flows(w);
	if (path == BENCH_SNAT_REFUSED)
		open_full_destinations(w);
}

// Removes the flow of these addresses and ports, if there is one.
static void retire(struct bench_world *w, be32 local, be32 remote, be16 local_port, be16 remote_port,
                   enum flow_direction direction)
{
	struct flow_table *t = &w->agent.flows;
	struct ip_addr addr = addr_of(w, remote);
	struct flow_tuple tuple = { .remote = w->is_ip6 ? flow_table_addr_hash(t, addr.bytes) : addr_ref_of_ip4(remote),
		                        .vip = handle_of(w, local),
		                        .dip = handle_of(w, local),
		                        .remote_port = remote_port,
		                        .vip_port = local_port,
		                        .dip_port = local_port,
		                        .protocol = IP_PROTO_TCP,
		                        .remote6 = w->is_ip6 ? addr.bytes : NULL };
	struct flow_key key = flow_tuple_key(&tuple, direction);
	struct flow_entry *e = flow_table_lookup(t, &key, flow_table_hash(t, &key));
	if (e != NULL)
		agent_flow_remove(&w->agent, e);
}

void bench_world_retire(struct bench_world *w, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		uint32_t number = w->next_new - w->n_flows - n + i;
		struct bench_flow f = w->is_snat ? snat_number(w, number) : flow_number(w, number);
		if (w->is_snat)
			retire(w, dip_of(f.vm), f.client, f.client_port, be16_from(443), FLOW_REPLY);
		else
			retire(w, vip_of(f.vm), f.client, be16_from(80), f.client_port, FLOW_INBOUND);
	}
}

// ---- The whole ----

// As in hostagent/io/flows/flow_file.c, the entries lie in a file on tmpfs.
static uint8_t *make_block(struct bench_world *w, uint32_t capacity, bool huge)
{
	const size_t persistent = flow_table_persistent_bytes(capacity);
	const size_t used = agent_has_family(&w->agent, true) ? persistent : flow_table_persistent_bytes_ip4(capacity);
	const int fd = memfd_create("flows", MFD_CLOEXEC);
	w->block_bytes = flow_table_bytes(capacity);
	w->block = pages_reserve(w->block_bytes);
	CHECK(w->block != NULL && fd >= 0 && ftruncate(fd, (off_t)persistent) == 0);
	CHECK(mmap(w->block, persistent, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0) != MAP_FAILED);
	close(fd);
	(void)madvise(w->block, persistent, huge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
	CHECK(pages_populate(w->block, used) == 0);
	return w->block;
}

static void init_agent(struct bench_world *w, bool has_ip4, bool has_ip6)
{
	struct agent_settings settings = { .uplink_mac = TEST_MAC_B, .mss = 1440 };
	const struct ip_addr host = test_addr("2001:db8::10.0.0.21");
	const struct ip_addr gateways[] = { test_addr("10.0.0.1"), test_addr("2001:db8::10.0.0.1") };
	struct arp_info arp = { .operation = ARP_REPLY, .sender_mac = TEST_MAC_A, .sender_ip = test_ip4("10.0.0.1") };
	struct nd_info nd = {
		.type = ICMP6_NEIGHBOR_ADVERTISEMENT, .has_mac = true, .is_solicited = true, .is_override = true
	};
	if (has_ip6)
		memcpy(settings.address6, host.bytes, sizeof host.bytes);
	if (has_ip4)
		settings.address = test_ip4("10.0.0.21");
	agent_init(&w->agent, &settings, gateways + !has_ip4, has_ip4 + has_ip6);
	w->agent.meters = meters_create(TRAFFIC_METERS_MAX, &w->agent.volumes);
	CHECK(w->agent.meters != NULL);
	nd.mac = TEST_MAC_A;
	memcpy(nd.target, gateways[1].bytes, sizeof nd.target);
	neighbor_table_on_arp(&w->agent.neighbors, &arp, mono_from_us(1000));
	neighbor_table_on_nd(&w->agent.neighbors6, &nd, mono_from_us(1000));
}

// Where flows expire by themselves, those that have not been found yet need room, too.
static uint32_t capacity_of(const struct bench_options *o)
{
	uint32_t n_more = o->has_expiry ? o->n_flows / 2 : o->n_flows / 32;
	return o->n_flows + n_more + 1024 + (bench_is_snat(o->path) ? o->n_vms * BENCH_SNAT_PORTS : 0);
}

void bench_world_init(struct bench_world *w, const struct bench_options *o, void (*fill_store)(struct store *s))
{
	memset(w, 0, sizeof *w);
	w->is_ip6 = o->is_ip6;
	w->is_snat = bench_is_snat(o->path);
	w->is_whole = o->path == BENCH_VM || o->path == BENCH_VM_REPLY;
	w->has_histories = o->path == BENCH_CHAIN;
	w->n_flows = o->n_flows;
	w->n_vms = o->n_vms;
	w->n_rules = o->n_rules;
	w->is_closed = o->is_closed;
	w->is_plain = o->is_plain;
	w->vm_port = o->is_unserved ? 9090 : o->as_is || (w->is_whole && w->is_closed) ? 80 : 8080;
	w->as_is = o->as_is;
	w->has_networks = o->has_networks;
	w->has_members = o->has_members;
	w->random = 88172645463325252ULL;
	w->frames = aligned_alloc(4096, BENCH_FRAMES * BENCH_FRAME_BYTES);
	CHECK(w->frames != NULL);
	memset(w->frames, 0, BENCH_FRAMES * BENCH_FRAME_BYTES);
	make_config(w, fill_store);
	init_agent(w, !w->is_ip6, w->is_ip6 || fill_store != NULL);
	w->agent.config = w->config;
	for (uint32_t vm = 0; vm < o->n_vms; vm++)
		w->agent.port_is_open[vm] = true;
	uint32_t capacity = capacity_of(o);
	flow_table_init(&w->agent.flows, make_block(w, capacity, o->huge), capacity, 7, 7, w->handles, mono_from_us(1000));
	agent_set_now(&w->agent, mono_from_us(1000000000));
	if (fill_store != NULL) {
		start_snat(w);
		start_fastpath(&w->agent);
		return;
	}
	if (w->is_snat)
		make_snat(w, o->path);
	else if (w->is_closed || (!w->is_whole && !o->is_unserved))
		open_flows(w);
	if (o->has_expiry && bench_makes_flows(o->path))
		let_expire(w);
	else
		establish(w);
	if (bench_has_direct(o->path))
		make_direct(w);
}

void bench_world_fini(struct bench_world *w)
{
	snat_destroy(w->agent.snat);
	fastpath_destroy(w->agent.fastpath);
	memory_free(w->agent.meters);
	memory_free(w->vip_ports);
	pages_destroy(w->block, w->block_bytes);
	agent_config_destroy(w->config);
	store_fini(&w->store);
	addr_handles_destroy(w->handles);
	free(w->frames);
}
