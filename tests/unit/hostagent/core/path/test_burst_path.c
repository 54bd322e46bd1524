// No feature, and no other frame of their burst, sends ordinary packets of open connections down the scalar path.
#include "common/packet/ethernet.h"
#include "common/packet/sample_packet.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define DIP "10.1.1.11"
#define VIP "203.0.113.60"
#define REMOTE "198.51.100.7"

enum kind { ENDPOINT, RANGE, AS_IS, SHOWN_PORT, PLAIN, WHOLE, WHOLE_AS_IS, WHOLE_DIRECT, SNAT, OUTSIDE, N_KINDS };
enum { GROUPS = 1, LISTS = 2, VIAS = 4, HOST_FEATURES = 8, CLOSED = 16, N_WORLDS = 32 };
enum { N = 12, FIRST_PORT = 2048 };

static struct agent_fixture f;
static enum kind kind;
static unsigned features;

// The next packet of each connection. Families alternate, and every third one is of UDP.
static struct test_frame frames[N];

static const char *of(bool is_ip6, const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void put_vip(bool is_ip6)
{
	const bool is_whole = kind >= WHOLE && kind <= WHOLE_DIRECT;
	struct vip_config *v = kind == AS_IS || kind == RANGE ? fixture_as_is(of(is_ip6, VIP))
	                                                      : fixture_service(of(is_ip6, VIP), of(is_ip6, DIP));
	for (uint32_t i = 0; i < v->n_endpoints; i++) {
		v->endpoints[i].as_is = kind == AS_IS;
		if ((features & LISTS) != 0)
			test_add_access(&v->endpoints[i], is_ip6 ? "2001:db8::/32" : "198.51.100.0/24", true);
	}
	if (is_whole)
		v->vm = (struct vip_vm){ test_addr(of(is_ip6, DIP)), .as_is = kind == WHOLE_AS_IS,
			                     .is_direct = kind == WHOLE_DIRECT };
	if (is_whole && (features & CLOSED) != 0)
		test_add_open(v, "in any from anywhere");
	fixture_change(&f, test_put_vip(v));
}

static void put_policy(bool is_ip6)
{
	struct change c = test_put_policy(of(is_ip6, DIP), "shop", (features & GROUPS) != 0 ? "all" : "");
	c.policy->egress_pps = (features & HOST_FEATURES) != 0 ? 1000000 : 0;
	c.policy->firewall = (features & (CLOSED | GROUPS)) == CLOSED ? FIREWALL_CLOSED : FIREWALL_UNNAMED;
	fixture_change(&f, c);
	if (kind == PLAIN && (features & CLOSED) != 0)
		fixture_change(&f, test_put_closed(of(is_ip6, REMOTE), "shop"));
}

static void put_dip(bool is_ip6)
{
	const struct ip_addr dip = test_addr(of(is_ip6, DIP));
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &dip), .dip = *store_lookup_dip(&f.store, &dip) };
	c.dip.outside_slot = kind == OUTSIDE;
	if ((features & HOST_FEATURES) != 0)
		c.dip.move = (struct dip_move){
			.number = 1 << MOVE_SWITCH_BITS, .other_host = "host2", .other_interface = "vm9", .is_incoming = true
		};
	fixture_change(&f, c);
}

static void put_snat(void)
{
	struct change host = test_put_node(OBJECT_HOST, "host1", "10.0.0.21");
	const char *vip = kind == SNAT ? "203.0.113.20" : "192.0.2.200";
	fixture_add_snat(&f, NULL);
	if (kind == SNAT) {
		fixture_add_snat6(&f, NULL);
	} else {
		host.node.outside = (struct outside){ { test_addr(vip), test_addr(fixture_ip6(vip)) }, .n_ports = 2048 };
		fixture_change(&f, host);
		fixture_change(&f, test_delete(OBJECT_VIP, "203.0.113.20"));
		fixture_change(&f, test_delete(OBJECT_VIP, "203.0.113.21"));
	}
	for (int is_ip6 = 0; is_ip6 <= 1; is_ip6++)
		fixture_lease(&f, of(is_ip6, vip), of(is_ip6, DIP), FIRST_PORT, 64, 1);
}

// HOST_FEATURES: an egress limit, a prepared move, and another VM whose MTU is too small for the packets.
static void set_up(void)
{
	static const uint16_t mtus[AGENT_PORTS_MAX] = { 1500, 1280 };
	fixture_init(&f, 256);
	fixture_add_ip6(&f);
	fixture_close_walls(&f);
	fixture_change(&f, test_put_group("shop", "all", "in any from anywhere, out any to anywhere"));
	if ((features & VIAS) != 0)
		fixture_add_vias(&f);
	if ((features & HOST_FEATURES) != 0)
		agent_put_port_mtus(&f.agent, mtus);
	for (int is_ip6 = 0; is_ip6 <= 1; is_ip6++) {
		put_dip(is_ip6);
		put_vip(is_ip6);
		put_policy(is_ip6);
	}
	if (kind >= SNAT)
		put_snat();
	fixture_keep_ports(&f); // else any datagram without a flow may be an endpoint's answer
}

static void begin_connections(const char *dst)
{
	for (uint32_t i = 0; i < N; i++) {
		const bool is_udp = i % 3 == 0;
		const uint16_t port = kind == RANGE || kind >= PLAIN ? 5500 : is_udp ? 53 : 80;
		const struct test_tuple t = { .src = of(i % 2, kind >= SNAT ? DIP : REMOTE),
			                          .dst = of(i % 2, dst),
			                          .src_port = (uint16_t)(40000 + i),
			                          .dst_port = port };
		frames[i] = is_udp ? test_udp(&t, NULL, 1300) : test_tcp(&t, TCP_SYN, NULL, 1300);
	}
}

static struct agent_packet packet_of(uint32_t i, bool is_from_vm, uint8_t flags)
{
	const bool is_ip6 = i % 2 == 1;
	const bool has_via = (features & VIAS) != 0;
	struct tcp_header *tcp =
		(struct tcp_header *)(test_data(&frames[i]) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES));
	if (i % 3 != 0) {
		tcp->flags = flags;
		tcp->seq = tcp->ack = 0;
	}
	eth_put(test_data(&frames[i]), &TEST_MAC_B, &FIXTURE_VM1_MAC, is_ip6);
	if (!is_from_vm && kind != PLAIN && kind != WHOLE_DIRECT && kind != OUTSIDE)
		frames[i] = fixture_encapsulate(of(is_ip6 != has_via, "10.0.0.31"),
		                                of(is_ip6 != has_via, has_via ? "10.2.1.11" : DIP), &frames[i]);
	return (struct agent_packet){ .frame = test_data(&frames[i]), .len = frames[i].len };
}

// Sends one burst with a runt behind each packet, and turns the packets round. Returns how many of them took the scalar path.
static uint64_t send_all(bool is_from_vm, uint8_t flags)
{
	const uint64_t before = f.agent.n_scalar;
	struct agent_packet packets[2 * N];
	uint8_t runt[4] = { 0 };
	char text[512];
	for (size_t i = 0; i < N; i++) {
		packets[2 * i] = packet_of(i, is_from_vm, flags);
		packets[2 * i + 1] = (struct agent_packet){ .frame = runt, .len = sizeof runt };
	}
	(is_from_vm ? agent_outbound : agent_inbound)(&f.agent, packets, 2 * N);
	for (size_t i = 0; i < N; i++) {
		const struct agent_packet *p = &packets[2 * i];
		ck_assert_msg(p->verdict == (is_from_vm ? AGENT_TO_UPLINK : AGENT_TO_VM), "kind %d, features %u: %s", kind,
		              features, fixture_text(p, text, sizeof text));
		memmove(test_data(&frames[i]), p->frame, p->len);
		frames[i].len = p->len;
		sample_packet_reverse(test_data(&frames[i]) + ETH_BYTES);
	}
	return f.agent.n_scalar - before - N;
}

static void open_connections(const char *dst)
{
	begin_connections(dst);
	const uint64_t n_first = send_all(kind >= SNAT, TCP_SYN);
	if (kind == ENDPOINT || kind == RANGE || kind >= SNAT)
		ck_assert_uint_eq(n_first, N / 3); // only the datagrams
	(void)send_all(kind < SNAT, TCP_SYN | TCP_ACK);
	(void)send_all(kind >= SNAT, TCP_ACK);
}

START_TEST(open_connections_stay_on_the_burst_path_with_any_features)
{
	for (unsigned i = 0; i < N_KINDS * N_WORLDS; i++) {
		kind = i / N_WORLDS;
		features = i % N_WORLDS;
		set_up();
		if (kind == SHOWN_PORT)
			open_connections("203.0.113.10");
		open_connections(kind >= SNAT ? REMOTE : kind == PLAIN ? DIP : VIP);
		ck_assert_msg(send_all(kind < SNAT, TCP_ACK) == 0, "from the server: kind %d, features %u", kind, features);
		ck_assert_msg(send_all(kind >= SNAT, TCP_ACK) == 0, "from the client: kind %d, features %u", kind, features);
		ck_assert_uint_eq(f.agent.counters.client_ports_changed, kind == SHOWN_PORT ? N : 0);
		ck_assert_uint_eq(f.agent.counters.outside_inbound_packets, kind == OUTSIDE ? 2 * N : 0);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(the_groups_judge_each_first_packet)
{
	features = GROUPS;
	for (int is_from_vm = 0; is_from_vm <= 1; is_from_vm++) {
		kind = is_from_vm ? SNAT : ENDPOINT;
		set_up();
		fixture_change(&f, test_put_group("shop", "all", "in tcp 22 from anywhere, out tcp 22 to anywhere"));
		begin_connections(is_from_vm ? REMOTE : VIP);
		for (uint32_t i = 0; i < N; i++) {
			struct agent_packet p = packet_of(i, is_from_vm, TCP_SYN);
			(is_from_vm ? agent_outbound : agent_inbound)(&f.agent, &p, 1);
			ck_assert_int_eq(p.reason, is_from_vm ? DROP_GROUP_OUT : DROP_GROUP_IN);
		}
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
		fixture_fini(&f);
	}
}
END_TEST

SUITE_MAIN("burst path", the_groups_judge_each_first_packet, open_connections_stay_on_the_burst_path_with_any_features)
