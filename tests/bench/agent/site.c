#include "tests/bench/agent/site.h"

#include "common/base/memory.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/output/tunnel.h"
#include "tests/bench/agent/site_config.h"
#include "tests/bench/common/zipf.h"
#include "tests/support/packet_builder.h"

enum { L4_BYTES = 20, HANDSHAKE_STEPS = 3, N_STEPS = 6, N_SHORT = 64, SHORT_ONE_IN = 16 };

// The packets of a short connection. Its two sides take turns.
static const uint8_t script[N_STEPS] = { TCP_SYN,           TCP_SYN | TCP_ACK, TCP_ACK,
	                                     TCP_FIN | TCP_ACK, TCP_FIN | TCP_ACK, TCP_ACK };

struct connection {
	struct site_vip of;
	struct ip_addr remote;
	struct ip_addr vip;
	struct ip_addr at_vm;
	uint16_t remote_port;
	uint16_t vip_port; // 0: SNAT has not chosen it yet
	uint16_t vm_port;
	uint8_t step; // of the script
	bool is_direct;
};

// Lasting connections are numbered by VM and then by VIP, so that they need no large table, which would compete for the cache.
struct site {
	struct bench_world *world;
	uint16_t vips[SITE_VIPS]; // in that order
	uint32_t first_of_vip[SITE_VIPS + 1];
	uint32_t first_of_vm[SITE_VMS + 1];
	uint32_t n_begun;
	uint64_t n_scalar; // what the agent should have counted by now
	uint64_t n_packets;
	struct connection short_ones[N_SHORT];
	struct connection lasting[AGENT_BURST];
	struct connection *sent[AGENT_BURST];
};

static uint64_t next_random(void *world)
{
	return bench_random(world);
}

static uint32_t draw(struct site *s, uint32_t n)
{
	return hash_reduce(bench_random(s->world), n);
}

// ---- Connections ----

static uint32_t vip_of_connection(const struct site *s, uint32_t number)
{
	uint32_t at = 0;
	for (uint32_t n = SITE_VIPS; n > 1; n -= n / 2)
		at += s->first_of_vip[at + n / 2] <= number ? n / 2 : 0;
	return s->vips[at];
}

static struct connection connection_of(const struct site *s, uint32_t vip, uint32_t number)
{
	const struct site_vip v = site_vip_of(vip);
	const bool is_lasting = number < s->world->n_flows;
	const uint32_t remote = number / 32;
	const uint16_t client_port = (uint16_t)(32768 + number % 28001);
	struct connection c = { .of = v, .step = HANDSHAKE_STEPS - 1, .vip = site_addr(SITE_NET_VIPS + vip, v.is_ip6) };
	c.is_direct = v.role == SITE_SNAT && is_lasting && number % 2 == 0;
	c.remote = site_addr(c.is_direct ? SITE_NET_PEERS + remote % 65536 : SITE_NET_REMOTES + remote, v.is_ip6);
	c.at_vm = v.as_is ? c.vip : site_addr(SITE_NET_DIPS + v.vm, v.is_ip6);
	if (v.role == SITE_SNAT) {
		c.remote_port = SITE_PORT;
		c.vip_port = is_lasting ? be16_to(s->world->vip_ports[number]) : 0;
		c.vm_port = client_port;
	} else {
		c.remote_port = client_port;
		c.vip_port = (uint16_t)(SITE_PORT + (v.has_range ? number % SITE_RANGE_PORTS : 0));
		c.vm_port = site_dip_port(&v, c.vip_port);
	}
	return c;
}

static bool is_turn_of_vm(const struct connection *c)
{
	return (c->step % 2 == 0) == (c->of.role == SITE_SNAT);
}

static void begin_short(struct site *s, struct connection *c)
{
	do
		*c = connection_of(s, vip_of_connection(s, draw(s, s->world->n_flows)), s->world->n_flows + s->n_begun++);
	while (c->of.is_udp || c->of.role == SITE_WHOLE);
	c->step = 0;
}

static struct flow_entry *flow_of(struct site *s, const struct connection *c)
{
	struct agent *a = &s->world->agent;
	const struct flow_tuple t = { .remote = c->of.is_ip6 ? flow_table_addr_hash(&a->flows, c->remote.bytes)
		                                                 : addr_ref_of_ip4(ip_addr_to_v4(&c->remote)),
		                          .vip = addr_handles_give(s->world->handles, c->vip.bytes),
		                          .remote_port = be16_from(c->remote_port),
		                          .vip_port = be16_from(c->vip_port),
		                          .protocol = IP_PROTO_TCP,
		                          .remote6 = c->of.is_ip6 ? c->remote.bytes : NULL };
	const struct flow_entry *e = flow_of_tuple(a, &t, FLOW_INBOUND);
	CHECK(e != NULL);
	return flow_to_change(a, e);
}

// ---- Frames ----

static const uint8_t *wire_bytes(const struct ip_addr *addr)
{
	return addr->bytes + (ip_addr_is_v4(addr) ? 12 : 0);
}

// Returns where its payload begins.
static uint8_t *write_ip(uint8_t *at, struct ip_addr src, struct ip_addr dst, uint8_t protocol, uint32_t n_bytes,
                         uint16_t mark)
{
	const struct tunnel t = { wire_bytes(&src), wire_bytes(&dst), !ip_addr_is_v4(&src), mark };
	tunnel_write(at, &t, false, 0, n_bytes);
	at[t.is_ip6 ? 6 : 9] = protocol;
	return at + tunnel_bytes(t.is_ip6);
}

static uint8_t *write_outer(struct site *s, uint8_t *frame, const struct connection *c)
{
	const bool has_via = site_has_via(c->of.vm);
	const bool is_ip6 = c->of.is_ip6 != has_via;
	const uint32_t src = c->is_direct ? SITE_NET_HOSTS + draw(s, SITE_HOSTS) : SITE_NET_SOURCES + draw(s, SITE_SOURCES);
	eth_put(frame, &TEST_MAC_B, &TEST_MAC_A, is_ip6);
	return write_ip(frame + ETH_BYTES, site_addr(src, is_ip6),
	                site_addr((has_via ? SITE_NET_VIAS : SITE_NET_DIPS) + c->of.vm, is_ip6),
	                c->of.is_ip6 ? IP_PROTO_IP6 : IP_PROTO_IPIP, tunnel_bytes(c->of.is_ip6) + L4_BYTES,
	                c->is_direct ? FASTPATH_MARK : 0);
}

static struct agent_packet write_packet(struct site *s, uint32_t i, const struct connection *c, bool is_outbound)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	const uint8_t protocol = c->of.is_udp ? IP_PROTO_UDP : IP_PROTO_TCP;
	const be16 src_port = be16_from(is_outbound ? c->vm_port : c->remote_port);
	const be16 dst_port = be16_from(is_outbound ? c->remote_port : c->vip_port);
	uint8_t *frame = s->world->frames[i] + AGENT_HEADROOM;
	uint8_t *l4;
	if (is_outbound) {
		eth_put(frame, &gateway, &s->world->config->ports[c->of.vm].mac, c->of.is_ip6);
		l4 = write_ip(frame + ETH_BYTES, c->at_vm, c->remote, protocol, L4_BYTES, 0);
	} else {
		l4 = write_ip(write_outer(s, frame, c), c->remote, c->vip, protocol, L4_BYTES, 0);
	}
	*(struct tcp_header *)l4 = (struct tcp_header){
		.src_port = src_port, .dst_port = dst_port, .ack = be32_from(1), .data_offset = 0x50, .flags = script[c->step]
	};
	if (c->of.is_udp)
		*(struct udp_header *)l4 = (struct udp_header){ src_port, dst_port, be16_from(L4_BYTES), 1 };
	return (struct agent_packet){ .frame = frame, .len = (uint32_t)(l4 + L4_BYTES - frame), .port = c->of.vm };
}

// The connection learns the port that SNAT has chosen.
static void check_packet(struct connection *c, bool is_outbound, const struct agent_packet *p)
{
	const size_t n = c->of.is_ip6 ? IP6_ADDR_BYTES : sizeof(be32);
	const uint8_t *l4 = p->frame + p->len - L4_BYTES;
	CHECK(p->reason == DROP_NONE && p->hold_slot == 0);
	CHECK(is_outbound ? p->verdict == AGENT_TO_UPLINK : p->verdict == AGENT_TO_VM && p->port == c->of.vm);
	CHECK(p->len == ETH_BYTES + (is_outbound && c->is_direct ? 2 : 1) * tunnel_bytes(c->of.is_ip6) + L4_BYTES);
	if (c->vip_port == 0)
		c->vip_port = be16_to(load16(l4));
	CHECK(memcmp(l4 - 2 * n, wire_bytes(is_outbound ? &c->vip : &c->remote), n) == 0);
	CHECK(memcmp(l4 - n, wire_bytes(is_outbound ? &c->remote : &c->at_vm), n) == 0);
	CHECK(be16_to(load16(l4)) == (is_outbound ? c->vip_port : c->remote_port));
	CHECK(be16_to(load16(l4 + 2)) == (is_outbound ? c->remote_port : c->vm_port));
}

// ---- Bursts ----

void site_fill(struct site *s, bool is_outbound, struct agent_packet *packets, uint32_t n)
{
	const uint32_t vm = site_vip_of(vip_of_connection(s, draw(s, s->world->n_flows))).vm;
	const uint32_t first = is_outbound ? s->first_of_vm[vm] : 0;
	const uint32_t end = s->first_of_vm[is_outbound ? vm + 1 : SITE_VMS];
	const uint32_t first_short = draw(s, N_SHORT);
	for (uint32_t i = 0; i < n; i++) {
		struct connection *c = &s->short_ones[(first_short + i) % N_SHORT];
		if (is_turn_of_vm(c) != is_outbound || draw(s, SHORT_ONE_IN / 2) != 0) {
			const uint32_t number = first + draw(s, end - first);
			c = &s->lasting[i];
			*c = connection_of(s, vip_of_connection(s, number), number);
		}
		s->sent[i] = c;
		packets[i] = write_packet(s, i, c, is_outbound);
	}
}

void site_check(struct site *s, bool is_outbound, const struct agent_packet *packets, uint32_t n)
{
	struct agent *a = &s->world->agent;
	for (uint32_t i = 0; i < n; i++) {
		struct connection *c = s->sent[i];
		check_packet(c, is_outbound, &packets[i]);
		s->n_scalar += c != &s->lasting[i] && (c->step > 0 || c->of.has_history || c->of.as_is);
		if (++c->step < N_STEPS)
			continue;
		CHECK(flow_entry_state(flow_of(s, c)) == FLOW_CLOSED);
		agent_flow_remove(a, flow_of(s, c));
		begin_short(s, c);
	}
	s->n_packets += n;
	CHECK(a->n_scalar <= s->n_scalar + 2 + s->n_packets / 10000); // a key may share its signature with another
	agent_set_now(a, mono_from_us(a->now.us + 1)); // for the egress limits
}

// ---- Setting up ----

static uint32_t draw_vip(struct site *s, const struct zipf *zipf)
{
	const uint32_t tenth = draw(s, 10);
	if (tenth < 7)
		return zipf_draw(zipf, next_random, s->world);
	const uint32_t vm = tenth < 9 ? draw(s, SITE_SNAT_VMS) : SITE_SNAT_VMS + draw(s, SITE_VMS - SITE_SNAT_VMS);
	return SITE_ENDPOINTS + 2 * vm + (draw(s, 4) == 0);
}

static void number_connections(struct site *s)
{
	uint32_t counts[SITE_VIPS] = { 0 };
	struct zipf zipf;
	zipf_init(&zipf, SITE_ENDPOINTS, 1);
	for (uint32_t i = 0; i < s->world->n_flows; i++)
		counts[draw_vip(s, &zipf)]++;
	for (uint32_t vm = 0, at = 0; vm < SITE_VMS; vm++) {
		for (uint32_t vip = 0; vip < SITE_VIPS; vip++) {
			if (site_vip_of(vip).vm != vm)
				continue;
			s->vips[at] = (uint16_t)vip;
			s->first_of_vip[at + 1] = s->first_of_vip[at] + counts[vip];
			at++;
		}
		s->first_of_vm[vm + 1] = s->first_of_vip[at];
	}
}

static void open_lasting(struct site *s, uint32_t number)
{
	struct connection c = connection_of(s, vip_of_connection(s, number), number);
	const bool goes_direct = c.is_direct;
	c.is_direct = false;
	for (c.step = 0; c.step < HANDSHAKE_STEPS; c.step++) {
		struct agent_packet p = write_packet(s, 0, &c, is_turn_of_vm(&c));
		(is_turn_of_vm(&c) ? agent_outbound : agent_inbound)(&s->world->agent, &p, 1);
		check_packet(&c, is_turn_of_vm(&c), &p);
	}
	s->world->vip_ports[number] = be16_from(c.vip_port);
	if (goes_direct)
		bench_go_direct(s->world, flow_of(s, &c), site_addr(SITE_NET_OTHER_DIPS + number % 65536, c.of.is_ip6));
}

struct site *site_create(struct bench_world *w)
{
	const uint64_t prime = 2654435761u; // it scatters each VIP's flows over the table
	struct site *s = memory_array(1, sizeof *s);
	CHECK(s != NULL);
	s->world = w;
	number_connections(s);
	for (uint32_t i = 0; i < 2 * SITE_SNAT_VMS; i++)
		bench_lease_ports(w, site_addr(SITE_NET_VIPS + SITE_ENDPOINTS + i, i % 2),
		                  site_addr(SITE_NET_DIPS + i / 2, i % 2));
	for (uint32_t i = 0; i < w->n_flows; i++)
		open_lasting(s, (uint32_t)(i * prime % w->n_flows));
	for (uint32_t i = 0; i < N_SHORT; i++)
		begin_short(s, &s->short_ones[i]);
	s->n_scalar = w->agent.n_scalar;
	return s;
}
