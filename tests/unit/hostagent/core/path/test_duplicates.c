// What ARP and Neighbor Discovery on the uplink say of addresses that are here.
#include "common/packet/nd.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

static const struct mac stranger = { { 2, 7, 7, 7, 7, 7 } };
static const struct mac broadcast = { { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff } };

static struct agent_fixture f;
static uint32_t now_s;

static void pass_to(uint32_t s)
{
	now_s = s;
	agent_set_now(&f.agent, mono_from_us(s * 1000000ULL));
}

static void say(const struct mac *mac, const char *ip)
{
	struct test_frame frame = test_arp(1, mac, ip, &TEST_MAC_A, "10.0.0.1", &broadcast);
	(void)fixture_inbound(&f, &frame);
}

// "10.0.0.21 07", "": by address, with the other machine's last byte and "?" where it may be a VM that moves.
static const char *read_all(void)
{
	static char text[512];
	struct duplicate items[DUPLICATES_MAX];
	const uint32_t n = duplicates_read(&f.agent.duplicates, mono_from_us(now_s * 1000000ULL), items);
	text[0] = '\0';
	for (uint32_t i = 0; i < n; i++) {
		char addr[IP_ADDR_TEXT_BYTES];
		const struct ip_addr host = test_addr("10.0.0.21");
		const bool is_dip = !ip_addr_equal(&items[i].addr, &host);
		const size_t used = strlen(text);
		(void)text_format(text + used, sizeof text - used, "%s%s %02x%s", used > 0 ? ", " : "",
		                  ip_addr_format(&items[i].addr, addr), items[i].other.bytes[5],
		                  duplicate_is_certain(&items[i], is_dip) ? "" : "?");
	}
	return text;
}

START_TEST(another_machine_with_an_address_of_this_host_is_noted)
{
	fixture_init(&f, 1024);
	pass_to(1000);
	say(&TEST_MAC_B, "10.0.0.21"); // this host
	say(&stranger, "10.0.0.77");
	say(&stranger, "0.0.0.0"); // a probe (RFC 5227)
	ck_assert_str_eq(read_all(), "");
	say(&stranger, "10.0.0.21");
	ck_assert_str_eq(read_all(), "10.0.0.21 07");
	pass_to(1179);
	ck_assert_str_eq(read_all(), "10.0.0.21 07");
	pass_to(1180);
	ck_assert_str_eq(read_all(), ""); // over
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_that_moves_is_told_from_a_second_one)
{
	fixture_init(&f, 1024);
	pass_to(1000);
	say(&FIXTURE_VM1_MAC, "10.1.1.11"); // it is on another host already
	say(&stranger, "10.1.2.11"); // which is not here
	ck_assert_str_eq(read_all(), "");
	say(&stranger, "10.1.1.11"); // the other host speaks for it
	ck_assert_str_eq(read_all(), "10.1.1.11 07?");
	pass_to(1030);
	ck_assert_str_eq(read_all(), "10.1.1.11 07?");
	say(&TEST_MAC_A, "10.1.1.11");
	ck_assert_str_eq(read_all(), "10.1.1.11 07"); // one cause, however many there are
	fixture_fini(&f);
}
END_TEST

START_TEST(so_it_is_with_addresses_of_ipv6)
{
	fixture_init(&f, 1024);
	fixture_add_ip6(&f);
	pass_to(1000);
	struct test_frame frame = { .offset = TEST_HEADROOM, .len = ND_SOLICITATION_BYTES };
	nd_write_solicitation(test_data(&frame), &stranger, test_ip6(fixture_ip6("10.1.1.11")),
	                      test_ip6(fixture_ip6("10.0.0.21")), NULL);
	(void)fixture_inbound(&f, &frame);
	ck_assert_str_eq(read_all(), "2001:db8::10:1:1:11 07?");
	fixture_fini(&f);
}
END_TEST

START_TEST(the_longest_silent_one_gives_way)
{
	static struct duplicates d;
	struct duplicate items[DUPLICATES_MAX];
	for (uint32_t i = 0; i <= DUPLICATES_MAX; i++) {
		const struct ip_addr addr = ip_addr_from_v4(be32_from(0x0a000001 + i));
		duplicates_note(&d, &addr, &TEST_MAC_B, &stranger, mono_from_us(1000 + i));
	}
	ck_assert_uint_eq(duplicates_read(&d, mono_from_us(2000), items), DUPLICATES_MAX);
	ck_assert_uint_eq(items[0].addr.bytes[15], 1 + DUPLICATES_MAX);
	ck_assert_uint_eq(items[1].addr.bytes[15], 2);
}
END_TEST

SUITE_MAIN("duplicates", another_machine_with_an_address_of_this_host_is_noted,
           a_vm_that_moves_is_told_from_a_second_one, so_it_is_with_addresses_of_ipv6, the_longest_silent_one_gives_way)
