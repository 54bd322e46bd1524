#include "tests/property/agent_twins.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/hostagent/direct_flows.h"

enum { N_FLOWS = 256, FIRST_LEASED = 2048, N_LEASED = 8 };

static const char *const remotes[] = { "198.51.100.7", "198.51.100.8", "203.0.113.99", "10.1.1.12" };
static const uint16_t remote_ports[] = { 443, 40000, 40001, 53 };

unsigned twins_pick(struct twins *t, unsigned n)
{
	return (unsigned)rand_r(&t->seed) % n;
}

static void add_gateways(struct neighbor_table *t, bool has_two)
{
	t->entries[t->n++] = (struct neighbor){ .has_mac = true, .is_avoided = true }; // no path may use it
	if (has_two)
		t->entries[t->n++] = (struct neighbor){ .has_mac = true, .mac = { { 2, 9, 8, 7, 6, 5 } } };
}

static void begin(struct agent_fixture *f, unsigned seed)
{
	fixture_init(f, N_FLOWS);
	fixture_add_ip6(f);
	add_gateways(&f->agent.neighbors, seed % 3 == 0);
	add_gateways(&f->agent.neighbors6, seed % 3 == 1);
	fixture_add_snat(f, NULL);
	fixture_add_snat6(f, NULL);
	fixture_lease(f, "203.0.113.20", "10.1.1.11", FIRST_LEASED, N_LEASED, 1);
	fixture_lease(f, fixture_ip6("203.0.113.20"), fixture_ip6("10.1.1.11"), FIRST_LEASED, N_LEASED, 1);
	f->agent.fastpath = fastpath_create(N_FLOWS, 7);
	ck_assert_ptr_nonnull(f->agent.fastpath);
	f->agent.settings.mss = 120; // not all packets fit the direct way
}

// ---- Frames ----

// Of this burst's family.
static const char *addr(const struct twins *t, const char *ip4)
{
	return t->is_ip6 ? fixture_ip6(ip4) : ip4;
}

static uint8_t any_flags(struct twins *t)
{
	static const uint8_t seldom[] = { TCP_SYN, TCP_SYN | TCP_ACK, TCP_ACK | TCP_FIN, TCP_RST, 0 };
	return twins_pick(t, 4) == 0 ? seldom[twins_pick(t, sizeof seldom)] : TCP_ACK;
}

static struct test_frame packet_of(struct twins *t, const struct test_tuple *tuple, bool is_udp)
{
	static const uint8_t options[12] = { 1, 1, 8, 10 };
	uint32_t n = twins_pick(t, 3) == 0 ? 0 : twins_pick(t, t->payload_bytes_max);
	if (is_udp) {
		struct test_frame f = test_udp(tuple, NULL, n);
		if (twins_pick(t, 4) == 0)
			((struct udp_header *)(test_data(&f) + ETH_BYTES + (t->is_ip6 ? IP6_BYTES : IP4_BYTES)))->checksum = 0;
		return f;
	}
	return test_tcp_options(tuple, any_flags(t), options, twins_pick(t, 2) * sizeof options, NULL, n);
}

// DSCP and ECN of half of them.
static void put_tos(struct twins *t, struct test_frame *f)
{
	uint8_t *ip = test_data(f) + ETH_BYTES;
	if (twins_pick(t, 2) == 0)
		return;
	if (t->is_ip6)
		store16(ip, be16_from((uint16_t)(0x6000 | twins_pick(t, 256) << 4)));
	else
		ip[1] = (uint8_t)twins_pick(t, 256);
}

// To an endpoint, or the answer to what a VM began.
struct test_frame twins_inbound_frame(struct twins *t)
{
	bool is_udp = twins_pick(t, 4) == 0;
	bool is_snat = twins_pick(t, 2) == 0;
	struct test_tuple tuple = { .src = addr(t, remotes[twins_pick(t, 4)]),
		                        .src_port = remote_ports[twins_pick(t, 4)],
		                        .dst = addr(t, is_snat ? "203.0.113.20" : "203.0.113.10"),
		                        .dst_port = is_snat  ? (uint16_t)(FIRST_LEASED + twins_pick(t, N_LEASED))
		                                    : is_udp ? 53
		                                             : 80 };
	struct test_frame inner = packet_of(t, &tuple, is_udp);
	put_tos(t, &inner);
	struct test_frame f = fixture_encapsulate(addr(t, twins_pick(t, 20) == 0 ? "10.0.0.99" : "10.0.0.31"),
	                                          addr(t, twins_pick(t, 20) == 0 ? "10.1.1.12" : "10.1.1.11"), &inner);
	if (twins_pick(t, 2) == 0)
		store16(test_data(&f) + ETH_BYTES + (t->is_ip6 ? 2 : 4), be16_from(FASTPATH_MARK));
	put_tos(t, &f);
	return f;
}

// Of the VM behind this port, which may say that it is the other one.
struct test_frame twins_outbound_frame(struct twins *t, uint16_t port)
{
	static const char *const dips[] = { "10.1.1.11", "10.1.1.12" };
	bool is_udp = twins_pick(t, 4) == 0;
	bool is_service = twins_pick(t, 2) == 0;
	struct test_tuple tuple = { .src = addr(t, dips[twins_pick(t, port == 0 ? 20 : 2) == 0 ? 1 - port : port]),
		                        .src_port = is_service ? (is_udp ? 5353 : 8080) : (uint16_t)(5000 + twins_pick(t, 4)),
		                        .dst = addr(t, remotes[twins_pick(t, 4)]),
		                        .dst_port = remote_ports[twins_pick(t, 4)],
		                        .src_mac = port == 0 ? &FIXTURE_VM1_MAC : &FIXTURE_VM2_MAC,
		                        .dst_mac = &FIXTURE_GATEWAY_MAC };
	struct test_frame f = packet_of(t, &tuple, is_udp);
	put_tos(t, &f);
	return f;
}

// ---- Both ----

// Whether a VM has any flow is looked at before the packets of a burst make some: a fragment that is for none waits for its first one, or does
// not. So each VM that will have flows begins with one.
static void send_first(struct twins *t)
{
	for (int i = 0; i < 4; i++) {
		t->is_ip6 = i >= 2;
		const struct test_tuple tuple = {
			.src = addr(t, remotes[0]), .dst = addr(t, "203.0.113.10"), .src_port = 7, .dst_port = 80
		};
		const struct test_frame inner = test_tcp(&tuple, TCP_SYN, NULL, 0);
		struct test_frame f = fixture_encapsulate(addr(t, "10.0.0.31"), addr(t, "10.1.1.11"), &inner);
		struct agent_packet p = { .frame = test_data(&f), .len = f.len };
		agent_inbound_scalar(i % 2 == 0 ? &t->one.agent : &t->other.agent, &p, 1);
		ck_assert_int_eq(p.verdict, AGENT_TO_VM);
	}
}

// Half of the established flows go direct from now on. Some go to a VM of this host, or over the other family.
static void go_direct(struct agent *a)
{
	for (uint32_t i = 0; i < a->flows.high_water; i += 2) {
		const char *way = i % 8 == 0 ? "10.1.1.12" : "10.1.2.11";
		const bool is_ip6 = flow_entry_is_ip6(&a->flows.entries[i]) != (i % 10 == 4);
		fixture_go_direct(a, i, test_addr(is_ip6 ? fixture_ip6(way) : way));
	}
}

void twins_pass_time(struct twins *t)
{
	uint8_t message[2][AGENT_MESSAGE_BYTES];
	t->now_us += twins_pick(t, 100000);
	agent_set_now(&t->one.agent, mono_from_us(t->now_us));
	agent_set_now(&t->other.agent, mono_from_us(t->now_us));
	go_direct(&t->one.agent);
	go_direct(&t->other.agent);
	for (uint32_t n = 1; n > 0;) {
		n = agent_next_message(&t->one.agent, message[0], NULL);
		ck_assert_uint_eq(n, agent_next_message(&t->other.agent, message[1], NULL));
		ck_assert_int_eq(memcmp(message[0], message[1], n), 0);
	}
}

// What the state of Fastpath says of a packed flow is out of date.
static void unpack(struct agent *a)
{
	for (uint32_t i = 0; i < a->flows.high_water; i++)
		(void)fastpath_unpack(a, &a->flows.entries[i]);
}

void twins_unpack(struct twins *t)
{
	unpack(&t->one.agent);
	unpack(&t->other.agent);
}

void twins_expect_same_packet(const struct twins *t, const struct agent_packet *a, const struct agent_packet *b)
{
	char text[2][512];
	ck_assert_msg(a->verdict == b->verdict && a->reason == b->reason, "seed %u: %s, scalar: %s", t->seed,
	              fixture_text(a, text[0], sizeof text[0]), fixture_text(b, text[1], sizeof text[1]));
	if (a->verdict == AGENT_DROP)
		return;
	ck_assert_uint_eq(a->port, b->port);
	ck_assert_msg(a->len == b->len && memcmp(a->frame, b->frame, a->len) == 0, "seed %u: %s, scalar: %s", t->seed,
	              fixture_text(a, text[0], sizeof text[0]), fixture_text(b, text[1], sizeof text[1]));
}

// The burst path may begin meters in another order.
static void expect_same_traffic(const struct agent_fixture *one, const struct agent_fixture *other)
{
	struct traffic_row row;
	fixture_check_meters(&one->agent);
	for (uint16_t i = 1; i <= FIXTURE_METERS; i++) {
		if (!meters_read(one->agent.meters, i, one->config, &row))
			continue;
		const struct traffic_counts counts = fixture_traffic(other, &row.key);
		ck_assert_mem_eq(&row.counts, &counts, sizeof counts);
	}
}

void twins_expect_same_state(struct twins *t)
{
	struct agent *a = &t->one.agent;
	struct agent *b = &t->other.agent;
	ck_assert_int_eq(memcmp(&a->counters, &b->counters, sizeof a->counters), 0);
	expect_same_traffic(&t->one, &t->other);
	expect_same_traffic(&t->other, &t->one);
	ck_assert_uint_eq(a->flows.high_water, b->flows.high_water);
	ck_assert_int_eq(memcmp(a->flows.entries, b->flows.entries, a->flows.high_water * sizeof *a->flows.entries), 0);
	twins_unpack(t);
	ck_assert_int_eq(memcmp(a->flows.entries, b->flows.entries, a->flows.high_water * sizeof *a->flows.entries), 0);
	ck_assert_int_eq(memcmp(a->fastpath->flows, b->fastpath->flows, N_FLOWS * sizeof *a->fastpath->flows), 0);
	ck_assert_int_eq(memcmp(a->fastpath->vips, b->fastpath->vips, sizeof a->fastpath->vips), 0);
}

void twins_begin(struct twins *t, unsigned seed)
{
	t->seed = seed;
	t->now_us = 1000000000;
	begin(&t->one, seed);
	begin(&t->other, seed);
	send_first(t);
}

void twins_end(struct twins *t)
{
	fixture_fini(&t->one);
	fixture_fini(&t->other);
}
