// Random packets between members, plain VMs, VIPs and the outside. The burst path must do what the scalar one does, and
// nothing may cross the border of a network (members_check), whatever flows the earlier packets have left.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/packet/icmp.h"
#include "tests/property/agent_twins.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/members.h"

enum { N_WORLDS = 12, N_BURSTS = 500, N_FLOWS = 1024, PROTO_GRE = 47 };

#define PICK(t, list) ((list)[twins_pick(t, sizeof(list) / sizeof *(list))])

static const char *const remotes[] = { "198.51.100.7", "192.0.2.53", "10.1.1.11",    "10.1.2.11",   "10.0.0.5",
	                                   "10.0.0.6",     "10.0.0.7",   "10.0.5.7",     "10.0.0.200",  "198.18.7.5",
	                                   "198.18.7.6",   "198.18.7.7", "198.18.7.200", "198.18.8.5",  "198.18.8.7",
	                                   "198.18.9.7",   "10.2.0.23",  "203.0.113.50", "203.0.113.51" };
static const char *const dips[MEMBERS_PORTS] = { "10.1.1.11", "198.18.7.5", "198.18.7.6", "198.18.8.5" };
static const char *const own_addresses[MEMBERS_PORTS] = { "10.1.1.11", "10.0.0.5", "10.0.0.6", "10.0.0.5" };
static const char *const vips_at_vms[MEMBERS_PORTS] = { "203.0.113.10", "10.0.0.200", "10.0.0.201", "203.0.113.51" };
static const uint16_t local_ports[] = { 8080, 8081, 5353, 81, 4000 };
static const uint16_t remote_ports[] = { 53, 4000, 80 };

static const struct service {
	const char *vip;
	uint16_t port;
	uint16_t vm;
} services[] = { { "203.0.113.10", 80, PLAIN }, { "198.18.7.200", 80, WEB },
	             { "198.18.7.200", 53, WEB },   { "198.18.7.201", 81, DB },
	             { "203.0.113.40", 80, WEB },   { "203.0.113.40", MEMBERS_FIRST_LEASED, WEB },
	             { "203.0.113.50", 4000, DB },  { "203.0.113.51", 4000, TELLER } };

static const char *addr(const struct twins *t, const char *ip4)
{
	return members_addr(ip4, t->is_ip6);
}

static struct test_frame any_error(struct twins *t, const struct test_tuple *tuple)
{
	struct test_tuple back = members_tuple(MEMBERS_UPLINK, tuple->dst, tuple->dst_port, tuple->src, tuple->src_port);
	if (twins_pick(t, 2) == 0)
		back.dst = addr(t, PICK(t, remotes));
	const struct test_frame quoted = test_udp(&back, NULL, 16);
	return test_icmp_error(tuple, t->is_ip6 ? ICMP6_TIME_EXCEEDED : ICMP_TIME_EXCEEDED, 0, &quoted, UINT32_MAX);
}

static struct test_frame any_packet(struct twins *t, const struct test_tuple *tuple)
{
	static const uint8_t flags[] = { TCP_SYN, TCP_SYN | TCP_ACK, TCP_ACK, TCP_ACK, TCP_ACK, TCP_RST };
	static const uint8_t echoes[2][2] = { { ICMP_ECHO, ICMP_ECHO_REPLY }, { ICMP6_ECHO, ICMP6_ECHO_REPLY } };
	const unsigned kind = twins_pick(t, 16);
	if (kind == 0)
		return any_error(t, tuple);
	if (kind == 1)
		return test_icmp(tuple, PICK(t, echoes[t->is_ip6]), 0, 7, 1, NULL, 16);
	if (kind == 2)
		return test_ip_proto(tuple, PROTO_GRE, NULL, 16);
	return kind < 8 ? test_udp(tuple, NULL, 16) : test_tcp(tuple, PICK(t, flags), NULL, 16);
}

static struct test_frame any_frame(struct twins *t, uint16_t from)
{
	const char *remote = addr(t, PICK(t, remotes));
	const uint16_t remote_port = PICK(t, remote_ports);
	struct test_tuple tuple;
	if (from != MEMBERS_UPLINK) {
		const char *src = twins_pick(t, 5) == 0 ? vips_at_vms[from] : own_addresses[from];
		tuple = members_tuple(from, addr(t, src), PICK(t, local_ports), remote, remote_port);
		return any_packet(t, &tuple);
	}
	if (twins_pick(t, 2) == 0) {
		const char *dip = addr(t, PICK(t, dips));
		tuple = members_tuple(from, remote, remote_port, dip, PICK(t, local_ports));
		return any_packet(t, &tuple);
	}
	const struct service *s = &PICK(t, services);
	tuple = members_tuple(from, remote, remote_port, addr(t, s->vip), s->port);
	const struct test_frame inner = any_packet(t, &tuple);
	return fixture_encapsulate(t->is_ip6 ? fixture_ip6("10.0.0.31") : "10.0.0.31", addr(t, dips[s->vm]), &inner);
}

static void send_burst(struct twins *t)
{
	static struct test_frame frames[2][AGENT_BURST];
	uint8_t sent[AGENT_BURST][MEMBERS_SENT_BYTES];
	struct agent_packet packets[2][AGENT_BURST];
	const uint16_t from = twins_pick(t, 2) == 0 ? MEMBERS_UPLINK : (uint16_t)twins_pick(t, MEMBERS_PORTS);
	uint32_t n = 0;
	for (uint32_t n_left = 1 + twins_pick(t, AGENT_BURST); n_left > 0; n_left--) {
		t->is_ip6 = twins_pick(t, 2) == 0;
		frames[0][n] = any_frame(t, from);
		memcpy(sent[n], test_data(&frames[0][n]), sizeof sent[n]);
		packets[0][n] = (struct agent_packet){ .frame = test_data(&frames[0][n]), .len = frames[0][n].len };
		if (!members_enter(&t->one.agent, &packets[0][n], from))
			continue;
		frames[1][n] = frames[0][n];
		packets[1][n] = packets[0][n];
		packets[1][n].frame = test_data(&frames[1][n]);
		n++;
	}
	(from == MEMBERS_UPLINK ? agent_inbound : agent_outbound)(&t->one.agent, packets[0], n);
	for (uint32_t i = 0; i < n; i++) {
		(from == MEMBERS_UPLINK ? agent_inbound_scalar : agent_outbound_scalar)(&t->other.agent, &packets[1][i], 1);
		twins_expect_same_packet(t, &packets[0][i], &packets[1][i]);
		const bool is_for_vm = packets[0][i].verdict == AGENT_TO_VM;
		members_leave(&t->one.agent, &packets[0][i]);
		// The core has decided it all. Only an error can quote what the port must refuse.
		ck_assert(!is_for_vm || packets[0][i].verdict == AGENT_TO_VM || packet_is_icmp(&packets[1][i].in.ip));
		members_check(sent[i], from, &packets[0][i]);
	}
}

// The worlds differ in their walls, and in their floating IPs: none, the database's, or also one on the
// teller's interface.
static void begin(struct agent_fixture *f, unsigned world)
{
	members_init(f, N_FLOWS);
	f->agent.fastpath = fastpath_create(N_FLOWS, 7);
	struct change host = test_put_node(OBJECT_HOST, "host3", "10.2.0.23");
	host.node.addr6 = test_addr(fixture_ip6("10.2.0.23"));
	fixture_change(f, host);
	fixture_change(
		f, test_put_group("shop", "a",
	                      "in udp from anywhere, in tcp from 10.0.0.0/24, in tcp from fd12::/64, out any to anywhere"));
	if (world % 2 == 1)
		fixture_close_walls(f);
	for (int is_ip6 = 0; is_ip6 <= 1; is_ip6++) {
		if (world % 3 != 0)
			fixture_change(f, test_put_policy(members_addr(dips[world % 3], is_ip6), "shop", "a"));
		if (world < N_WORLDS / 4)
			fixture_change(f, test_delete(OBJECT_VIP, members_addr("203.0.113.50", is_ip6)));
		if (world < N_WORLDS / 2)
			continue;
		struct vip_config *vip = test_empty_vip(members_addr("203.0.113.51", is_ip6));
		vip->vm.dip = test_addr(members_addr(dips[TELLER], is_ip6));
		vip->vm.as_is = true;
		fixture_change(f, test_put_vip(vip));
	}
}

START_TEST(both_paths_agree_and_no_packet_crosses_a_border)
{
	static struct twins t;
	const unsigned first = test_seed();
	for (unsigned world = 0; world < N_WORLDS; world++) {
		t.seed = first + world;
		begin(&t.one, world);
		begin(&t.other, world);
		for (int i = 0; i < N_BURSTS; i++)
			send_burst(&t);
		twins_expect_same_state(&t);
		const struct agent_counters *c = &t.one.agent.counters;
		ck_assert(c->drops[DROP_OUTSIDE_NETWORK] > 500 && c->inbound_plain_packets > 50 && c->local_packets > 5);
		ck_assert(c->inbound_packets > 50 && c->outbound_packets > 10 && c->outbound_plain_packets > 20);
		ck_assert_uint_lt(t.one.agent.n_scalar + 100, t.other.agent.n_scalar);
		while (agent_review_flows(&t.one.agent))
			continue;
		ck_assert_uint_eq(c->flows_forbidden, 0); // no flow has begun that a review would end
		twins_end(&t);
	}
}
END_TEST

SUITE_MAIN("agent members", both_paths_agree_and_no_packet_crosses_a_border)
