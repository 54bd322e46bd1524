// The flows of passive backends, and a server's own calls. Each test runs over both families.
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "hostagent/core/path/network/self_source.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT "198.51.100.7"
#define VIP "203.0.113.10"
#define DIP "10.1.1.11"
#define PORT 40000

static struct agent_fixture f;
static bool is_ip6;

static const char *of(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static struct addr_ref ref(const char *ip4)
{
	const struct ip_addr addr = test_addr(of(ip4));
	return agent_lookup_ref(&f.agent, &addr);
}

static void in_both_families(void (*test)(void))
{
	for (int i = 0; i < 2; i++) {
		is_ip6 = i == 1;
		fixture_init(&f, 4 * IDLE_WORDS_MAX);
		fixture_share(&f);
		test();
		fixture_check_meters(&f.agent);
		fixture_fini(&f);
	}
}

#define FAMILY_TEST(name)              \
	static void name##_body(void);     \
	START_TEST(name)                   \
	{                                  \
		in_both_families(name##_body); \
	}                                  \
	END_TEST                           \
	static void name##_body(void)

static void set_mode(enum backend_mode mode)
{
	static struct passive_backend items[2];
	items[0] = (struct passive_backend){ ref(VIP), ref(DIP), be16_from(53), IP_PROTO_UDP, .mode = mode };
	items[1] = (struct passive_backend){ ref(VIP), ref(DIP), be16_from(80), IP_PROTO_TCP, .mode = mode };
	agent_use_passive(&f.agent, &(struct passive_table){ mode == MODE_ACTIVE ? 0 : 2, items });
	while (agent_review_flows(&f.agent))
		continue;
}

// Without flags, it is a datagram.
static struct test_frame packet_of(const struct test_tuple *t, uint8_t flags, uint32_t seq, uint32_t ack)
{
	if (flags == 0)
		return test_udp(t, NULL, 30);
	struct test_frame frame = test_tcp(t, flags, NULL, 0);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&frame) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES));
	tcp->seq = be32_from(seq);
	tcp->ack = be32_from(ack);
	test_fix_checksums(&frame);
	return frame;
}

static enum drop_reason outcome_of(struct agent_packet p)
{
	return p.verdict == AGENT_DROP ? p.reason : DROP_NONE;
}

static enum drop_reason client_sends(uint16_t port, uint8_t flags)
{
	const struct test_tuple t = { .src = of(CLIENT), .dst = of(VIP), .src_port = port, .dst_port = flags ? 80 : 53 };
	const struct test_frame inner = packet_of(&t, flags, 2000, 1001);
	struct test_frame frame = fixture_encapsulate(of("10.0.0.31"), of(DIP), &inner);
	return outcome_of(fixture_inbound(&f, &frame));
}

static enum drop_reason vm_sends(uint16_t port, uint8_t flags)
{
	struct test_tuple t = vm_tuple(DIP, flags ? 8080 : 5353, of(CLIENT), port);
	t.src = of(DIP);
	struct test_frame frame = packet_of(&t, flags, 1000, 2001);
	return outcome_of(fixture_outbound(&f, 0, &frame));
}

static void open_connection(uint16_t port)
{
	ck_assert_int_eq(client_sends(port, TCP_SYN), DROP_NONE);
	ck_assert_int_eq(vm_sends(port, TCP_SYN | TCP_ACK), DROP_NONE);
	ck_assert_int_eq(client_sends(port, TCP_ACK), DROP_NONE);
}

static void exchange_datagrams(void)
{
	ck_assert_int_eq(client_sends(PORT, 0), DROP_NONE);
	ck_assert_int_eq(vm_sends(PORT, 0), DROP_NONE);
}

static void expect_frame(enum agent_verdict verdict, const char *want)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	struct agent_packet p;
	char got[512];
	ck_assert_msg(agent_next_idle_frame(&f.agent, frame, &p), "no frame, want %s", want);
	ck_assert_msg(strstr(fixture_text(&p, got, sizeof got), want) != NULL, "got %s, want %s", got, want);
	ck_assert(p.verdict == verdict && test_checksums_ok(p.frame, p.len, NULL));
}

static uint32_t count_frames(void)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	uint32_t n = 0;
	for (struct agent_packet p; agent_next_idle_frame(&f.agent, frame, &p);)
		n++;
	return n;
}

FAMILY_TEST(a_standby_sends_no_datagram_until_it_is_active_again)
{
	exchange_datagrams();
	open_connection(PORT);
	set_mode(MODE_STANDBY);
	const struct snat_order recovery = { SNAT_ORDER_HEALTH, ref(VIP), ref(DIP), 53, .protocol = IP_PROTO_UDP };
	agent_snat_order(&f.agent, &recovery);
	for (uint32_t i = 0; i < 400; i++) {
		fixture_pass(&f, 1);
		ck_assert_int_eq(vm_sends(PORT, 0), DROP_BACKEND_PASSIVE);
	}
	ck_assert_int_eq(vm_sends(PORT + 1, 0), DROP_BACKEND_PASSIVE);
	ck_assert(f.agent.flows.n_flows == 2 && f.agent.counters.flows_muted == 1);
	ck_assert_int_eq(vm_sends(PORT, TCP_ACK), DROP_NONE);
	set_mode(MODE_UNKNOWN);
	ck_assert_int_eq(vm_sends(PORT, 0), DROP_BACKEND_PASSIVE);
	set_mode(MODE_ACTIVE);
	ck_assert_int_eq(vm_sends(PORT, 0), DROP_NONE);
	set_mode(MODE_UNKNOWN);
	ck_assert_int_eq(vm_sends(PORT, 0), DROP_NONE);
}

FAMILY_TEST(a_muted_flow_stays_muted_in_the_next_process)
{
	exchange_datagrams();
	set_mode(MODE_STANDBY);
	f.agent.config = NULL;
	set_mode(MODE_UNKNOWN);
	f.agent.config = f.config;
	ck_assert_int_eq(vm_sends(PORT, 0), DROP_BACKEND_PASSIVE);
}

FAMILY_TEST(a_client_that_still_reaches_a_passive_backend_is_served_for_a_moment)
{
	exchange_datagrams();
	set_mode(MODE_CLOSING);
	exchange_datagrams();
	open_connection(PORT);
	fixture_pass(&f, 1);
	ck_assert_int_eq(client_sends(PORT, TCP_ACK), DROP_NONE);
	fixture_pass(&f, 2);
	ck_assert_int_eq(vm_sends(PORT, 0), DROP_BACKEND_PASSIVE);
	ck_assert_int_eq(client_sends(PORT, TCP_ACK), DROP_FAILOVER_CLOSED);
}

// Gives the DIP's TCP endpoint a second instance, at port 8081.
static void add_instance(void)
{
	const struct ip_addr addr = test_addr(of(VIP));
	struct vip_config *vip = vip_config_clone(store_lookup_vip(&f.store, &addr));
	struct endpoint *e = vip->endpoints + (vip_config_lookup_endpoint(vip, IP_PROTO_TCP, 80) - vip->endpoints);
	e->dips = memory_resize(e->dips, e->n_dips + 1, sizeof *e->dips);
	e->dips[e->n_dips++] = (struct endpoint_dip){ .dip = test_addr(of(DIP)), .port = 8081, .weight = 1 };
	ck_assert_int_eq(vip_config_validate(vip, nullptr), 0);
	fixture_change(&f, test_put_vip(vip));
}

FAMILY_TEST(a_fenced_backend_gets_no_new_connection)
{
	add_instance();
	open_connection(PORT);
	set_mode(MODE_FENCED);
	ck_assert_int_eq(client_sends(PORT, TCP_ACK), DROP_FAILOVER_CLOSED);
	ck_assert_int_eq(client_sends(PORT + 1, TCP_SYN), DROP_FAILOVER_CLOSED);
	set_mode(MODE_ACTIVE);
	open_connection(PORT + 1);
}

FAMILY_TEST(instances_share_new_connections_by_weight_and_keep_their_open_ones)
{
	constexpr uint16_t n_clients = 100;
	struct passive_backend items[] = {
		{ ref(VIP), ref(DIP), be16_from(80), IP_PROTO_TCP, MODE_ACTIVE, be16_from(8080), 1 },
		{ ref(VIP), ref(DIP), be16_from(80), IP_PROTO_TCP, MODE_ACTIVE, be16_from(8081), 3 },
	};
	add_instance();
	open_connection(PORT);
	agent_use_passive(&f.agent, &(struct passive_table){ 2, items });
	for (uint16_t i = 1; i <= n_clients; i++)
		ck_assert_int_eq(client_sends(PORT + i, TCP_SYN), DROP_NONE);
	uint32_t n_at_second = 0;
	for (uint32_t i = 0; i < f.agent.flows.high_water; i++)
		n_at_second += f.agent.flows.entries[i].dip_port == be16_from(8081);
	ck_assert_msg(n_at_second > 60 && n_at_second < 90, "%u", n_at_second);
	items[0].share = 0;
	ck_assert_int_eq(vm_sends(PORT, TCP_ACK), DROP_NONE);
	set_mode(MODE_ACTIVE);
}

FAMILY_TEST(each_end_of_an_aborted_connection_gets_the_number_that_it_expects)
{
	open_connection(PORT);
	set_mode(MODE_CLOSING);
	fixture_pass(&f, 1);
	expect_frame(AGENT_TO_VM, ":8080 tcp A");
	ck_assert_int_eq(vm_sends(PORT, TCP_ACK), DROP_FAILOVER_CLOSED);
	expect_frame(AGENT_TO_VM, ":8080 tcp R seq 2001");
	expect_frame(AGENT_TO_UPLINK, ":40000 tcp R seq 1000");
	set_mode(MODE_ACTIVE);
	ck_assert_int_eq(client_sends(PORT, TCP_ACK), DROP_FAILOVER_CLOSED);
	expect_frame(AGENT_TO_VM, ":8080 tcp R seq 2000");
	expect_frame(AGENT_TO_UPLINK, ":40000 tcp R seq 1001");
	ck_assert_int_eq(vm_sends(PORT, TCP_RST), DROP_NONE);
	fixture_pass(&f, 11);
	ck_assert(f.agent.flows.n_flows == 0 && f.agent.counters.failover_resets == 1);
}

FAMILY_TEST(only_a_new_connection_gets_through_an_aborted_flow)
{
	static const uint8_t flags[] = { TCP_ACK, TCP_FIN | TCP_ACK, TCP_SYN | TCP_ACK, TCP_FIN };
	unsigned seed = 1;
	open_connection(PORT);
	set_mode(MODE_CLOSING);
	for (uint32_t i = 0; i < 1000; i++) {
		switch (rand_r(&seed) % 5) {
		case 0: ck_assert_int_eq(client_sends(PORT, flags[rand_r(&seed) % 4]), DROP_FAILOVER_CLOSED); break;
		case 1: ck_assert_int_eq(vm_sends(PORT, flags[rand_r(&seed) % 4]), DROP_FAILOVER_CLOSED); break;
		case 2: ck_assert_int_eq(client_sends(PORT, TCP_RST), DROP_NONE); break;
		case 3: set_mode((enum backend_mode)(rand_r(&seed) % (MODE_CLOSING + 1))); break;
		default: fixture_pass(&f, 1);
		}
	}
	open_connection(PORT);
	ck_assert_uint_eq(count_frames(), 0);
}

FAMILY_TEST(more_connections_than_the_queue_holds_are_queried_in_each_round)
{
	const uint32_t n = IDLE_WORDS_MAX + 10;
	uint32_t n_queries = 0;
	for (uint32_t i = 0; i < n; i++)
		open_connection((uint16_t)(PORT + i));
	set_mode(MODE_CLOSING);
	while (failover_is_busy(&f.agent)) {
		fixture_pass(&f, 1);
		n_queries += count_frames();
	}
	ck_assert_uint_eq(n_queries, n * FAILOVER_ROUNDS);
}

static void set_options(const char *vip, bool is_on)
{
	const struct ip_addr addr = test_addr(of(vip));
	struct vip_config *config = vip_config_clone(store_lookup_vip(&f.store, &addr));
	config->stays_at_holder = true;
	config->closes_on_failover = config->calls_itself_as_vip = is_on;
	fixture_change(&f, test_put_vip(config));
}

FAMILY_TEST(a_holder_that_closes_on_failover_lets_its_backend_reset_strays_at_once)
{
	memset(&f.agent.strays, 0, sizeof f.agent.strays);
	set_options(VIP, false);
	ck_assert_int_eq(client_sends(PORT, TCP_ACK), DROP_CHAIN_SKEW);
	set_options(VIP, true);
	ck_assert_int_eq(client_sends(PORT, TCP_ACK), DROP_NONE);
}

static struct test_frame datagram(const char *src, uint16_t src_port, const char *dst, uint16_t dst_port)
{
	return test_udp(&(struct test_tuple){ .src = of(src), .dst = of(dst), .src_port = src_port, .dst_port = dst_port },
	                NULL, 30);
}

// The client calls the machine through its VIP, and the reply must find its way back.
static void expect_source(const char *client, uint16_t port, const char *shown)
{
	const struct test_frame inner = datagram(client, port, "203.0.113.70", 53);
	struct test_frame frame = fixture_encapsulate(of("10.0.0.31"), of(f.address), &inner);
	const struct agent_packet p = fixture_inbound(&f, &frame);
	self_source_to_machine(&f.agent, p.frame, p.len);
	struct test_frame want = datagram(shown, port, f.address, 5353);
	ck_assert_mem_eq(p.frame + ETH_BYTES, test_data(&want) + ETH_BYTES, want.len - ETH_BYTES);
	frame = datagram(f.address, 5353, shown, port);
	self_source_from_machine(&f.agent, test_data(&frame), frame.len);
	want = datagram(f.address, 5353, client, port);
	ck_assert_mem_eq(test_data(&frame), test_data(&want), want.len);
}

FAMILY_TEST(the_machine_sees_the_vip_in_the_place_of_its_own_address_only)
{
	expect_source(f.address, PORT, f.address);
	set_options("203.0.113.70", true);
	expect_source(f.address, PORT, "203.0.113.70");
	expect_source(f.address, 5353, f.address);
	expect_source(CLIENT, PORT, CLIENT);
	expect_source("203.0.113.70", PORT + 1, "203.0.113.70");
}

SUITE_MAIN("agent failover", a_fenced_backend_gets_no_new_connection,
           instances_share_new_connections_by_weight_and_keep_their_open_ones,
           a_muted_flow_stays_muted_in_the_next_process, a_standby_sends_no_datagram_until_it_is_active_again,
           a_client_that_still_reaches_a_passive_backend_is_served_for_a_moment,
           each_end_of_an_aborted_connection_gets_the_number_that_it_expects,
           only_a_new_connection_gets_through_an_aborted_flow,
           more_connections_than_the_queue_holds_are_queried_in_each_round,
           a_holder_that_closes_on_failover_lets_its_backend_reset_strays_at_once,
           the_machine_sees_the_vip_in_the_place_of_its_own_address_only)
