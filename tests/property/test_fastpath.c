// Fastpath changes the way that packets take, and nothing else: whatever happens to its messages (lost, repeated, late, in another
// order), whenever it is switched off and on, and when agents restart, each packet of a VM arrives once, in order, as from and to the VIP.
//
// Ways are as in a data centre: each keeps the order of a flow, and that through a mux is the longer one. Packets are not lost, but for
// the SYN-ACK inside an offer, which its VM repeats.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "hostagent/core/path/fastpath/fastpath.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/flow_block.h"
#include "tests/unit/hostagent/two_hosts.h"

#define CONNECTIONS 24
#define PHASE_STEPS 3000
#define ISN_CLIENT 1000u
#define ISN_SERVER 5000u

enum side { CLIENT, SERVER };

struct connection {
	uint16_t client_port; // VM port on host 0
	uint16_t port;
	uint16_t vip_port;
	uint16_t leased; // 0: the server has not heard of it
	bool is_open[2]; // the side may speak
	uint32_t n_sent[2];
	uint32_t n_got[2];
	uint64_t silent_until_us[2];
	uint64_t syn_at_us; // when the client's SYN is sent, or sent again; UINT64_MAX: it was answered
	uint64_t syn_ack_at_us; // likewise
};

struct world {
	struct two_hosts w;
	struct connection connections[CONNECTIONS];
	uint64_t last_due_us[128][4][2][2]; // of what a flow sent, by leased port, VIP's port, side and way
	uint64_t random;
	bool is_on;
	bool is_busy;
	uint32_t n_steps;
};

struct datum {
	uint32_t connection;
	uint32_t number;
};

static const char *const vm_dips[] = { "10.1.1.11", "10.1.1.12" };
static const uint16_t vip_ports[] = { 80, 53, 81, 82 };

static bool is_udp(const struct connection *c)
{
	return c->vip_port == 53;
}

static uint32_t server_host(const struct connection *c)
{
	return c->vip_port == 80 || c->vip_port == 53;
}

static uint16_t server_port(const struct connection *c)
{
	return c->vip_port == 81 ? 1 : 0;
}

static const char *server_dip(const struct connection *c)
{
	return server_host(c) == 1 ? "10.1.2.11" : vm_dips[server_port(c)];
}

static uint32_t below(struct world *x, uint32_t n)
{
	return (uint32_t)((random_next(&x->random) >> 32) % n);
}

// ---- The network ----

static uint64_t *last_due_of(struct world *x, const struct flight *f)
{
	struct test_frame frame = f->frame;
	struct parsed outer;
	struct parsed ip;
	uint8_t *data = test_data(&frame);
	ck_assert_int_eq(test_parse(data, frame.len, &outer), DROP_NONE);
	enum drop_reason reason = outer.protocol == IP_PROTO_IP6 ? parse_ip6(data, frame.len, outer.l4_off, &ip)
	                                                         : parse_ip4(data, frame.len, outer.l4_off, &ip);
	ck_assert_int_eq(reason, DROP_NONE);
	bool is_from_client = be16_to(ip.dst_port) < 1024;
	uint32_t leased = be16_to(is_from_client ? ip.src_port : ip.dst_port);
	uint32_t vip_port = be16_to(is_from_client ? ip.dst_port : ip.src_port);
	uint32_t i = 0;
	while (vip_ports[i] != vip_port)
		i++;
	return &x->last_due_us[leased - 1024][i][is_from_client][f->is_by_mux];
}

static uint32_t on_flight(struct two_hosts *w, struct flight *f)
{
	struct world *x = w->context;
	if (f->is_message) {
		f->due_us = w->now_us + below(x, below(x, 4) == 0 ? 50000 : 500);
		uint32_t fate = below(x, 100);
		return fate < 15 ? 0 : fate < 30 ? 2 : 1;
	}
	f->due_us = w->now_us + (f->is_by_mux ? 150 + below(x, below(x, 10) == 0 ? 3500 : 300) : 20 + below(x, 100));
	uint64_t *last = last_due_of(x, f);
	if (f->due_us <= *last)
		f->due_us = *last + 1;
	*last = f->due_us;
	return 1;
}

// ---- VMs ----

static void send_from(struct world *x, struct connection *c, enum side side, uint8_t flags)
{
	struct two_hosts *w = &x->w;
	bool is_client = side == CLIENT;
	struct datum d = { .connection = (uint32_t)(c - x->connections), .number = c->n_sent[side] };
	struct test_tuple t = { .src = two_hosts_addr(w, is_client ? vm_dips[c->client_port] : server_dip(c)),
		                    .dst = two_hosts_addr(w, is_client ? "203.0.113.30" : "203.0.113.20"),
		                    .src_port = is_client   ? c->port
		                                : is_udp(c) ? 5353
		                                            : 8080,
		                    .dst_port = is_client ? c->vip_port : c->leased };
	struct test_frame f = is_udp(c) ? test_udp(&t, &d, sizeof d) : test_tcp(&t, flags, &d, sizeof d);
	struct parsed ip;
	ck_assert_int_eq(test_parse(test_data(&f), f.len, &ip), DROP_NONE);
	if (!is_udp(c)) {
		struct tcp_header *tcp = (struct tcp_header *)(test_data(&f) + ip.l4_off);
		tcp->seq = be32_from(is_client ? ISN_CLIENT : ISN_SERVER);
		tcp->ack = be32_from((flags & TCP_ACK) == 0 ? 0 : (is_client ? ISN_SERVER : ISN_CLIENT) + 1);
		test_fix_checksums(&f);
	}
	c->n_sent[side] += (flags & TCP_SYN) == 0;
	two_hosts_send(w, is_client ? 0 : server_host(c), is_client ? c->client_port : server_port(c), f);
}

static void on_got(struct world *x, struct got *got)
{
	struct parsed ip;
	struct datum d;
	uint8_t *data = test_data(&got->frame);
	ck_assert(test_checksums_ok(data, got->frame.len, NULL));
	ck_assert_int_eq(test_parse(data, got->frame.len, &ip), DROP_NONE);
	memcpy(&d, data + ip.l4_off + (ip.protocol == IP_PROTO_UDP ? 8 : 20), sizeof d);
	ck_assert_uint_lt(d.connection, CONNECTIONS);
	struct connection *c = &x->connections[d.connection];
	enum side to = be16_to(ip.dst_port) == c->port && be16_to(ip.src_port) == c->vip_port ? CLIENT : SERVER;
	if (to == SERVER) {
		ck_assert(c->leased == 0 || c->leased == be16_to(ip.src_port));
		c->leased = be16_to(ip.src_port);
	}
	if ((ip.tcp_flags & TCP_SYN) == 0) {
		ck_assert_msg(d.number == c->n_got[to], "connection %u to port %u, to side %d: got %u, expected %u",
		              d.connection, c->vip_port, to, d.number, c->n_got[to]);
		c->n_got[to]++;
		c->is_open[to] = true;
		c->syn_ack_at_us = UINT64_MAX;
	} else if (to == CLIENT) {
		c->is_open[CLIENT] = true;
		c->syn_at_us = UINT64_MAX;
	} else if (!c->is_open[SERVER]) {
		c->syn_ack_at_us = x->w.now_us;
	}
}

static void repeat(struct world *x, struct connection *c, enum side side, uint64_t *at_us)
{
	if (*at_us > x->w.now_us)
		return;
	*at_us = x->w.now_us + 1000000;
	send_from(x, c, side, side == CLIENT ? TCP_SYN : TCP_SYN | TCP_ACK);
}

static void speak(struct world *x, struct connection *c, enum side side)
{
	if (!c->is_open[side] || c->silent_until_us[side] > x->w.now_us)
		return;
	for (uint32_t n = 1 + below(x, 4); n > 0; n--)
		send_from(x, c, side, TCP_ACK);
	uint32_t pause = x->is_busy ? 20 : below(x, 20);
	c->silent_until_us[side] = x->w.now_us + (pause == 0 ? 2000000 : pause < 4 ? 12000 : 0);
}

// All that Fastpath knows is gone, as when the agent's process is replaced.
static void restart(struct world *x, uint32_t host)
{
	struct agent *a = &x->w.hosts[host].agent;
	two_hosts_pass(&x->w, 20000); // what waits with the old one would be lost
	for (uint32_t i = 0; i < a->flows.high_water; i++)
		if (flow_entry_has_fastpath(&a->flows.entries[i]))
			fastpath_leave(a, &a->flows.entries[i]);
	fastpath_destroy(a->fastpath);
	a->fastpath = fastpath_create(a->flows.capacity, random_next(&x->random));
	a->fastpath->stream.is_possible = true;
	agent_set_now(a, mono_from_us(x->w.now_us));
}

// At times one connection speaks without a pause, and begins so on the muxes' way.
static struct connection *who_speaks(struct world *x)
{
	uint32_t phase = x->n_steps++ / PHASE_STEPS;
	bool was_busy = x->is_busy;
	x->is_busy = phase % 3 == 2;
	for (uint32_t host = 0; x->is_busy && !was_busy && host < 2; host++)
		restart(x, host);
	return &x->connections[x->is_busy ? phase / 3 % CONNECTIONS : below(x, CONNECTIONS)];
}

static void step(struct world *x)
{
	uint32_t what = below(x, x->is_on ? 5000 : 200);
	if (what == 0)
		two_hosts_allow(&x->w, x->is_on = !x->is_on);
	else if (what == 1)
		restart(x, below(x, 2));
	struct connection *c = who_speaks(x);
	repeat(x, c, CLIENT, &c->syn_at_us);
	repeat(x, c, SERVER, &c->syn_ack_at_us);
	speak(x, c, CLIENT);
	speak(x, c, SERVER);
	if (x->is_busy)
		two_hosts_pass(&x->w, below(x, FASTPATH_GAP_MS * 1000 - 1000));
	else
		two_hosts_pass(&x->w, below(x, 50) == 0 ? 200000 : below(x, 400));
	for (struct got *got; (got = two_hosts_take(&x->w)) != NULL;)
		on_got(x, got);
}

static void begin(struct world *x, uint64_t seed, bool is_ip6)
{
	memset(x, 0, sizeof *x);
	x->random = seed;
	x->is_on = true;
	two_hosts_init(&x->w, is_ip6, 256);
	two_hosts_allow(&x->w, true);
	x->w.on_flight = on_flight;
	x->w.context = x;
	for (uint32_t i = 0; i < CONNECTIONS; i++) {
		struct connection *c = &x->connections[i];
		*c = (struct connection){ .client_port = i % 2,
			                      .port = (uint16_t)(40000 + i),
			                      .vip_port = vip_ports[i / 2 % 4] };
		c->syn_ack_at_us = UINT64_MAX;
		c->syn_at_us = is_udp(c) ? UINT64_MAX : x->w.now_us + i * 100000;
		c->is_open[CLIENT] = is_udp(c);
	}
}

static void end(struct world *x)
{
	two_hosts_pass(&x->w, 100000);
	for (struct got *got; (got = two_hosts_take(&x->w)) != NULL;)
		on_got(x, got);
	for (uint32_t i = 0; i < CONNECTIONS; i++)
		for (uint32_t side = 0; side < 2; side++)
			ck_assert_uint_eq(x->connections[i].n_got[!side], x->connections[i].n_sent[side]);
	two_hosts_fini(&x->w);
}

START_TEST(packets_arrive_once_and_in_order_whatever_becomes_of_messages)
{
	static struct world x;
	uint64_t seed = test_seed();
	uint64_t n_direct = 0;
	uint64_t n_by_mux = 0;
	uint64_t n_held = 0;
	for (uint32_t round = 0; round < 4; round++) {
		begin(&x, seed + round, round % 2 == 1);
		for (uint32_t i = 0; i < 30000; i++)
			step(&x);
		n_direct += x.w.hosts[0].agent.counters.fastpath_packets + x.w.hosts[1].agent.counters.fastpath_packets;
		n_by_mux += x.w.n_by_mux;
		n_held += x.w.hosts[0].agent.counters.fastpath_held + x.w.hosts[1].agent.counters.fastpath_held;
		end(&x);
	}
	printf("%lu packets direct, %lu by muxes, %lu waited in between\n", (unsigned long)n_direct,
	       (unsigned long)n_by_mux, (unsigned long)n_held);
	ck_assert_uint_gt(n_direct, 20000);
	ck_assert_uint_gt(n_by_mux, 1000);
}
END_TEST

SUITE_MAIN("fastpath order", packets_arrive_once_and_in_order_whatever_becomes_of_messages)
