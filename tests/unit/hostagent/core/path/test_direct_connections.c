// Connections to and from a DIP itself go on when the VM gets SNAT, a floating IP or an endpoint on their port.
// Each test runs for both families, for TCP and UDP, and with and without a security group.
#include <stdcountof.h>

#include "common/packet/ethernet.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define VM "10.1.1.11"
#define REMOTE "198.51.100.7"
#define STRANGER "198.51.100.8"

constexpr uint32_t N_FLOWS = 64;
constexpr uint16_t VM_PORT = 7000;
constexpr uint16_t REMOTE_PORT = 40000;

enum feature { SNAT, FLOATING_IP, ENDPOINT, N_FEATURES };

static const char *const vips[N_FEATURES] = { "203.0.113.20", "203.0.113.50", "203.0.113.60" };
static struct agent_fixture f;
static enum feature feature;
static bool is_ip6;
static bool is_udp;
static bool has_group;

static const char *of(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

// Ends the previous case and sets up the next one. Returns false after the last.
static bool next_case(uint32_t *n)
{
	if (*n > 0)
		fixture_fini(&f);
	is_ip6 = (*n & 1) != 0;
	is_udp = (*n & 2) != 0;
	has_group = (*n & 4) != 0;
	feature = (enum feature)((*n)++ / 8);
	if (feature == N_FEATURES)
		return false;
	fixture_init(&f, N_FLOWS);
	fixture_add_ip6(&f);
	if (has_group) {
		fixture_change(&f, test_put_group("shop", "g", "in any from anywhere, out any to anywhere"));
		fixture_change(&f, test_put_policy(of(VM), "shop", "g"));
	}
	return true;
}

static void turn_on(void)
{
	if (feature == SNAT) {
		fixture_add_snat(&f, nullptr);
		fixture_add_snat6(&f, nullptr);
		fixture_lease(&f, of(vips[SNAT]), of(VM), 2048, 8, 1);
	} else {
		struct vip_config *vip = test_empty_vip(of(vips[feature]));
		if (feature == FLOATING_IP)
			vip->vm.dip = test_addr(of(VM));
		else
			test_add_endpoint(vip, is_udp ? IP_PROTO_UDP : IP_PROTO_TCP, 80, 0, of(VM), VM_PORT);
		fixture_change(&f, test_put_valid_vip(vip));
	}
	fixture_pass(&f, 1);
}

static struct test_frame packet(struct test_tuple t, uint8_t flags)
{
	return is_udp ? test_udp(&t, nullptr, 20) : test_tcp(&t, flags, nullptr, 0);
}

static void remote_sends(uint8_t flags)
{
	struct test_frame frame = packet(
		(struct test_tuple){ .src = of(REMOTE), .dst = of(VM), .src_port = REMOTE_PORT, .dst_port = VM_PORT }, flags);
	memcpy(test_data(&frame), &f.agent.settings.uplink_mac, MAC_BYTES);
	ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_VM);
}

static void remote_sends_to_vip(uint8_t flags)
{
	const struct test_frame inner = packet(
		(struct test_tuple){
			.src = of(REMOTE), .dst = of(vips[feature]), .src_port = REMOTE_PORT, .dst_port = VM_PORT },
		flags);
	struct test_frame frame = fixture_encapsulate(of("10.0.0.31"), of(VM), &inner);
	ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_VM);
}

// Returns true if the VM's packet leaves the host with this source.
static bool leaves_with(const char *source, const char *to, uint16_t port, uint8_t flags)
{
	struct test_tuple t = vm_tuple(of(VM), VM_PORT, of(to), port);
	t.src_mac = &FIXTURE_VM1_MAC;
	struct test_frame frame = packet(t, flags);
	const struct agent_packet p = fixture_outbound(&f, 0, &frame);
	if (p.verdict != AGENT_TO_UPLINK)
		return false;
	ck_assert(test_checksums_ok(p.frame, p.len, nullptr));
	const uint8_t *ip = p.frame + ETH_BYTES;
	return is_ip6 ? memcmp(ip + 8, test_ip6(of(source)), IP6_ADDR_BYTES) == 0 : load32(ip + 12) == test_ip4(source);
}

#define EXPECT(condition)                                                                                      \
	ck_assert_msg(condition, "%s: feature %d, IPv6 %d, UDP %d, group %d", #condition, feature, is_ip6, is_udp, \
	              has_group)

static bool keeps_dip(uint8_t flags)
{
	return leaves_with(VM, REMOTE, REMOTE_PORT, flags);
}

static void remote_connects(void)
{
	remote_sends(TCP_SYN);
	EXPECT(keeps_dip(TCP_SYN | TCP_ACK));
	remote_sends(TCP_ACK);
}

static void talk(void)
{
	for (int i = 0; i < 3; i++) { // the last round takes the burst path
		EXPECT(keeps_dip(TCP_ACK));
		remote_sends(TCP_ACK);
	}
}

START_TEST(an_open_connection_goes_on_if_the_vm_speaks_next)
{
	for (uint32_t n = 0; next_case(&n);) {
		remote_connects();
		fixture_pass(&f, is_udp ? 200 : 3600);
		turn_on();
		talk();
	}
}

START_TEST(an_open_connection_goes_on_if_the_remote_speaks_next)
{
	for (uint32_t n = 0; next_case(&n);) {
		remote_connects();
		turn_on();
		remote_sends(TCP_ACK);
		talk();
	}
}

START_TEST(a_connection_that_the_vm_has_begun_goes_on)
{
	for (uint32_t n = 0; next_case(&n);) {
		EXPECT(keeps_dip(TCP_SYN));
		remote_sends(TCP_SYN | TCP_ACK);
		turn_on();
		talk();
	}
}

START_TEST(a_forbidden_connection_stays_direct_and_returns_with_its_rule)
{
	for (uint32_t n = 0; next_case(&n);) {
		if (!has_group)
			continue;
		EXPECT(keeps_dip(TCP_SYN));
		remote_sends(TCP_SYN | TCP_ACK);
		turn_on();
		talk();
		fixture_pass(&f, 200);
		talk();
		fixture_pass(&f, 200); // only the flow still says that the connection is direct
		fixture_change(&f, test_put_group("shop", "g", "in any from anywhere"));
		fixture_pass(&f, 1);
		EXPECT(!keeps_dip(TCP_ACK));
		fixture_change(&f, test_put_group("shop", "g", "in any from anywhere, out any to anywhere"));
		talk();
	}
}

START_TEST(a_new_connection_works_and_survives_a_restart)
{
	for (uint32_t n = 0; next_case(&n);) {
		turn_on();
		remote_connects();
		talk();
		struct flow_table attached;
		struct error err;
		ck_assert_int_eq(flow_table_attach(&attached, f.block, flow_table_bytes(N_FLOWS), N_FLOWS, TEST_OWNER,
		                                   f.handles, f.agent.now, &err),
		                 0);
		agent_use_flows(&f.agent, &attached);
		memset(&f.agent.direct, 0, sizeof f.agent.direct);
		memset(f.agent.has_outside_remotes, 0, sizeof f.agent.has_outside_remotes);
		talk();
	}
}

START_TEST(a_tcp_connection_outlives_its_flow)
{
	for (uint32_t n = 0; next_case(&n);) {
		if (is_udp)
			continue;
		turn_on();
		remote_connects();
		fixture_pass(&f, flow_state_timeout_s(FLOW_ESTABLISHED) + 60);
		EXPECT(f.agent.flows.n_flows == 0);
		talk();
	}
}

START_TEST(no_other_packet_keeps_the_dip)
{
	for (uint32_t n = 0; next_case(&n);) {
		if (feature == ENDPOINT)
			continue;
		remote_connects();
		EXPECT(leaves_with(VM, STRANGER, REMOTE_PORT, TCP_SYN)); // nobody answers
		turn_on();
		EXPECT(!leaves_with(VM, REMOTE, REMOTE_PORT + 1, TCP_ACK));
		EXPECT(!leaves_with(VM, STRANGER, REMOTE_PORT, TCP_ACK));
		EXPECT(leaves_with(vips[feature], STRANGER, REMOTE_PORT, TCP_SYN));
	}
}

START_TEST(the_vm_begins_a_translated_connection_with_the_ports_of_an_earlier_direct_one)
{
	for (uint32_t n = 0; next_case(&n);) {
		if (feature == ENDPOINT)
			continue;
		turn_on();
		remote_connects();
		talk();
		fixture_pass(&f, is_udp ? DIRECT_SHORT_S + 20 : 0);
		EXPECT(leaves_with(vips[feature], REMOTE, REMOTE_PORT, TCP_SYN));
		EXPECT(leaves_with(vips[feature], REMOTE, REMOTE_PORT, TCP_ACK));
	}
}

START_TEST(a_client_changes_from_the_dip_to_the_floating_ip_and_keeps_its_port)
{
	for (uint32_t n = 0; next_case(&n);) {
		if (feature != FLOATING_IP)
			continue;
		turn_on();
		remote_connects();
		talk();
		remote_sends(TCP_RST);
		remote_sends_to_vip(TCP_SYN);
		EXPECT(leaves_with(vips[feature], REMOTE, REMOTE_PORT, TCP_SYN | TCP_ACK));
		remote_sends_to_vip(TCP_ACK);
		EXPECT(leaves_with(vips[feature], REMOTE, REMOTE_PORT, TCP_ACK));
	}
}

START_TEST(a_connection_of_a_floating_ip_does_not_become_a_direct_one)
{
	for (uint32_t n = 0; next_case(&n);) {
		if (feature != FLOATING_IP)
			continue;
		turn_on();
		remote_sends_to_vip(TCP_SYN);
		EXPECT(leaves_with(vips[feature], REMOTE, REMOTE_PORT, TCP_SYN | TCP_ACK));
		remote_sends_to_vip(TCP_ACK);
		fixture_change(&f, test_delete(OBJECT_VIP, of(vips[feature])));
		feature = SNAT;
		turn_on();
		EXPECT(!keeps_dip(TCP_ACK));
	}
}

START_TEST(short_connections_and_datagrams_do_not_displace_an_idle_connection)
{
	static struct direct_table table;
	static const uint8_t flags[] = { TCP_SYN, TCP_ACK, TCP_FIN | TCP_ACK, TCP_ACK };
	direct_table_note(&table, 1, TCP_ACK, 0);
	for (uint32_t hash = 2; hash < 100; hash++) { // all in one bucket
		for (size_t i = 0; i < countof(flags); i++)
			direct_table_note(&table, hash, flags[i], hash);
		direct_table_note(&table, 1000 + hash, 0, hash);
		ck_assert(direct_table_has(&table, 1000 + hash, hash));
	}
	ck_assert(direct_table_has(&table, 1, 30 * 86400));
	ck_assert(!direct_table_has(&table, 99, 100 + DIRECT_SHORT_S));
}

SUITE_MAIN("direct connections", an_open_connection_goes_on_if_the_vm_speaks_next,
           an_open_connection_goes_on_if_the_remote_speaks_next, a_connection_that_the_vm_has_begun_goes_on,
           a_forbidden_connection_stays_direct_and_returns_with_its_rule, a_new_connection_works_and_survives_a_restart,
           a_tcp_connection_outlives_its_flow, no_other_packet_keeps_the_dip,
           the_vm_begins_a_translated_connection_with_the_ports_of_an_earlier_direct_one,
           a_client_changes_from_the_dip_to_the_floating_ip_and_keeps_its_port,
           a_connection_of_a_floating_ip_does_not_become_a_direct_one,
           short_connections_and_datagrams_do_not_displace_an_idle_connection)
