// The swap of DIPs and locators at the uplink, in both families.
#include "hostagent/core/path/network/locators.h"

#include <string.h>

#include "common/packet/icmp.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/members.h"

#define WEB_DIP "198.18.7.5"
#define WEB_LOCATOR "10.1.1.251"
#define FAR_DIP "198.18.7.7"
#define FAR_LOCATOR "10.1.2.254"

static struct agent_fixture f;
static bool is_ip6;

static void begin(int family)
{
	is_ip6 = family != 0;
	members_init(&f, 16);
	members_add_routes(&f);
	members_add_locators(&f);
}

static struct test_tuple between(const char *src, const char *dst)
{
	return members_tuple(MEMBERS_UPLINK, members_addr(src, is_ip6), 4000, members_addr(dst, is_ip6), 53);
}

static struct test_frame datagram(const char *src, const char *dst)
{
	const struct test_tuple t = between(src, dst);
	return test_udp(&t, NULL, 20);
}

static struct test_frame tunnel(const char *src, const char *dst, struct test_frame inner)
{
	struct test_tuple t = between(src, dst);
	if (is_ip6 && strcmp(src, "10.0.0.31") == 0)
		t.src = fixture_ip6(src);
	return test_ipip(&t, &inner);
}

static void assert_same(const uint8_t *frame, uint32_t len, struct test_frame wanted)
{
	ck_assert_uint_eq(len, wanted.len);
	ck_assert_mem_eq(frame, test_data(&wanted), len);
}

static void assert_sent_as(struct test_frame frame, struct test_frame wanted)
{
	(void)locators_to_uplink(f.config, test_data(&frame), frame.len);
	assert_same(test_data(&frame), frame.len, wanted);
}

static void assert_received_as(struct test_frame frame, struct test_frame wanted)
{
	const uint32_t n_removed = locators_from_uplink(f.config, test_data(&frame), frame.len);
	assert_same(test_data(&frame) + n_removed, frame.len - n_removed, wanted);
}

START_TEST(only_members_packets_and_tunnels_leave_for_a_locator)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		const struct test_frame inner = datagram("198.51.100.7", "203.0.113.40");
		assert_sent_as(datagram(WEB_DIP, FAR_DIP), datagram(WEB_DIP, FAR_LOCATOR));
		assert_sent_as(tunnel("10.1.1.11", FAR_DIP, inner), tunnel("10.1.1.11", FAR_LOCATOR, inner));
		assert_sent_as(datagram("10.1.1.11", FAR_DIP), datagram("10.1.1.11", FAR_DIP));
		assert_sent_as(datagram(WEB_DIP, "198.18.7.200"), datagram(WEB_DIP, "198.18.7.200"));
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_packet_for_a_locator_of_this_host_gets_its_dip)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		const struct test_frame inner = datagram("198.51.100.7", "203.0.113.40");
		assert_received_as(datagram(FAR_DIP, WEB_LOCATOR), datagram(FAR_DIP, WEB_DIP));
		assert_received_as(tunnel("10.0.0.31", WEB_LOCATOR, inner), tunnel("10.0.0.31", WEB_DIP, inner));
		assert_received_as(datagram(WEB_DIP, FAR_LOCATOR), datagram(WEB_DIP, FAR_LOCATOR));
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(a_relayed_packet_leaves_its_tunnel_only_at_its_own_member)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		const struct test_frame answer = datagram("192.0.2.53", WEB_DIP);
		const struct test_frame stale = datagram("192.0.2.53", "198.18.7.6");
		assert_received_as(tunnel("10.0.0.31", WEB_LOCATOR, answer), answer);
		assert_received_as(tunnel("10.0.0.31", WEB_LOCATOR, stale), tunnel("10.0.0.31", WEB_DIP, stale));
		assert_received_as(tunnel("198.51.100.7", WEB_LOCATOR, answer), tunnel("198.51.100.7", WEB_DIP, answer));
		struct test_frame refused = tunnel("10.0.0.31", WEB_DIP, stale);
		ck_assert_int_eq(members_pass(&f, MEMBERS_UPLINK, &refused).verdict, AGENT_DROP);
		fixture_fini(&f);
	}
}
END_TEST

// A member may route for addresses that the fabric has, too.
START_TEST(a_muxs_probe_gets_the_dip_inside_too_but_a_routed_packet_does_not)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		const struct test_frame inner = datagram("192.0.2.53", WEB_LOCATOR);
		assert_received_as(tunnel("10.0.0.31", WEB_LOCATOR, inner),
		                   tunnel("10.0.0.31", WEB_DIP, datagram("192.0.2.53", WEB_DIP)));
		assert_received_as(tunnel(FAR_DIP, WEB_LOCATOR, inner), tunnel(FAR_DIP, WEB_DIP, inner));
		fixture_fini(&f);
	}
}
END_TEST

static struct test_frame too_big(const char *dst, struct test_frame quoted)
{
	const struct test_tuple t = between("192.0.2.1", dst);
	if (is_ip6)
		return test_icmp_error(&t, ICMP6_PACKET_TOO_BIG, 0, &quoted, UINT32_MAX);
	return test_icmp_error(&t, ICMP_UNREACHABLE, ICMP_FRAGMENTATION_NEEDED, &quoted, UINT32_MAX);
}

START_TEST(a_routers_error_quotes_the_dip_again)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		assert_received_as(tunnel("10.0.0.31", WEB_LOCATOR, too_big(WEB_DIP, datagram(WEB_DIP, FAR_LOCATOR))),
		                   too_big(WEB_DIP, datagram(WEB_DIP, FAR_DIP)));
		const struct test_frame of_plain_vm = too_big("10.1.1.11", datagram("10.1.1.11", FAR_LOCATOR));
		assert_received_as(of_plain_vm, of_plain_vm);
		struct test_frame garbage = datagram(WEB_DIP, FAR_LOCATOR);
		test_data(&garbage)[ETH_BYTES] = 0; // no IP version
		assert_received_as(too_big(WEB_DIP, garbage), too_big(WEB_DIP, garbage));
		fixture_fini(&f);
	}
}
END_TEST

static bool hears_of_loop(bool is_tcp)
{
	const struct test_tuple sent = between(WEB_DIP, "198.18.7.200");
	const struct test_frame quoted = is_tcp ? test_tcp(&sent, TCP_SYN, NULL, 0) : test_udp(&sent, NULL, 20);
	const struct test_tuple t = between("192.0.2.1", WEB_DIP);
	struct test_frame error = test_icmp_error(&t, is_ip6 ? ICMP6_TIME_EXCEEDED : ICMP_TIME_EXCEEDED, 0, &quoted, 64);
	return members_pass(&f, MEMBERS_UPLINK, &error).verdict == AGENT_TO_VM;
}

START_TEST(with_locators_a_routing_loop_aborts_no_connection_and_traceroute_works)
{
	for (int family = 0; family < 2; family++) {
		begin(family);
		ck_assert(hears_of_loop(true));
		struct change settings = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
		settings.settings.has_locators = true;
		fixture_change(&f, settings);
		ck_assert(!hears_of_loop(true));
		ck_assert(hears_of_loop(false));
		fixture_fini(&f);
	}
}
END_TEST

SUITE_MAIN("agent-locators", with_locators_a_routing_loop_aborts_no_connection_and_traceroute_works,
           only_members_packets_and_tunnels_leave_for_a_locator, a_packet_for_a_locator_of_this_host_gets_its_dip,
           a_relayed_packet_leaves_its_tunnel_only_at_its_own_member,
           a_muxs_probe_gets_the_dip_inside_too_but_a_routed_packet_does_not, a_routers_error_quotes_the_dip_again)
