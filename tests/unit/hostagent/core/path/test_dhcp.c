// DHCP and DHCPv6 as a VM meets them: requests through the agent, and what the answers say.
#include <string.h>

#include "common/packet/dhcp/dhcp.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define BYTES(...) (const uint8_t[]){ __VA_ARGS__ }, sizeof((const uint8_t[]){ __VA_ARGS__ })
#define DIP6 0x20, 1, 0xd, 0xb8, 0, 0, 0, 0, 0, 0x10, 0, 1, 0, 1, 0, 0x11
#define OTHER6 0x20, 1, 0xd, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x53
#define CLIENT_ID 0, 1, 0, 4, 9, 9, 9, 9
#define SERVER_ID 0, 2, 0, 10, 0, 3, 0, 1, 0x02, 0x61, 0x6e, 0x61, 0x6e, 0x74
#define IA(n_more) 0, 3, 0, 12 + (n_more), 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0
#define IA_ADDRESS(...) 0, 5, 0, 24, __VA_ARGS__, 0, 0, 0, 0, 0, 0, 0, 0

enum { BOOTP_BYTES = 240 };

static struct agent_fixture f;
static struct test_frame frame;

struct answer {
	struct agent_packet p;
	const uint8_t *message;
	const uint8_t *end;
};

static void attach_with(const char *dip, const char *dns, const char *gateway, uint8_t subnet_bits)
{
	const struct ip_addr addr = test_addr(dip);
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &addr), .dip = *store_lookup_dip(&f.store, &addr) };
	ck_assert(text_copy(c.dip.vm, sizeof c.dip.vm, "web.a"));
	c.dip.dns[0] = test_addr(dns);
	c.dip.gateway = gateway != NULL ? test_addr(gateway) : (struct ip_addr){ 0 };
	c.dip.subnet_bits = subnet_bits;
	fixture_change(&f, c);
}

static struct answer send_frame(void)
{
	struct answer a = { .p = fixture_outbound(&f, 0, &frame) };
	struct parsed ip;
	if (a.p.verdict != AGENT_TO_VM)
		return a;
	ck_assert_uint_eq(a.p.port, 0);
	ck_assert_int_eq(test_parse(a.p.frame, a.p.len, &ip), DROP_NONE);
	ck_assert(test_checksums_ok(a.p.frame, a.p.len, NULL));
	ck_assert_uint_eq(be16_to(ip.dst_port), ip.is_ip6 ? 546 : 68);
	a.message = a.p.frame + ip.l4_off + 8;
	a.end = a.p.frame + a.p.len;
	return a;
}

// By broadcast, or from the address `own` to the server's.
static struct answer ask4(const char *own, const uint8_t *options, size_t n)
{
	static const struct mac all = { { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff } };
	uint8_t message[512] = { 1, 1, 6, 0, 'x', 'i', 'd', '!', [236] = 99, 130, 83, 99 };
	struct test_tuple t = { .src = "0.0.0.0",
		                    .dst = "255.255.255.255",
		                    .src_port = 68,
		                    .dst_port = 67,
		                    .src_mac = &FIXTURE_VM1_MAC,
		                    .dst_mac = &all };
	if (own != NULL) {
		t = vm_tuple(own, 68, "169.254.0.1", 67);
		t.src_mac = &FIXTURE_VM1_MAC;
		store32(message + 12, test_ip4(own));
	}
	memcpy(message + 28, &FIXTURE_VM1_MAC, MAC_BYTES);
	memcpy(message + BOOTP_BYTES, options, n);
	frame = test_udp(&t, message, (uint32_t)(BOOTP_BYTES + n));
	return send_frame();
}

static struct answer ask6(const uint8_t *message, size_t n)
{
	static const struct mac group = { { 0x33, 0x33, 0, 1, 0, 2 } };
	const struct test_tuple t = { .src = "fe80::11",
		                          .dst = "ff02::1:2",
		                          .src_port = 546,
		                          .dst_port = 547,
		                          .src_mac = &FIXTURE_VM1_MAC,
		                          .dst_mac = &group };
	frame = test_udp(&t, message, (uint32_t)n);
	return send_frame();
}

static bool has(const struct answer *a, const uint8_t *bytes, size_t n)
{
	ck_assert_ptr_nonnull(a->message);
	return memmem(a->message, (size_t)(a->end - a->message), bytes, n) != NULL;
}

START_TEST(a_vm_is_offered_its_dip_with_all_that_it_needs_and_gets_it)
{
	uint16_t mtus[AGENT_PORTS_MAX] = { 1450 };
	fixture_init(&f, 64);
	agent_put_port_mtus(&f.agent, mtus);
	attach_with("10.1.1.11", "10.0.0.53", NULL, 0);
	struct answer a = ask4(NULL, BYTES(53, 1, 1, 61, 2, 7, 7, 255));
	ck_assert(has(&a, BYTES(2, 1, 6, 0, 'x', 'i', 'd', '!', 0, 0, 0, 0, 0, 0, 0, 0, 10, 1, 1, 11)));
	ck_assert(has(&a, BYTES(99, 130, 83, 99, 53, 1, 2, 54, 4, 169, 254, 0, 1)));
	ck_assert(has(&a, BYTES(61, 2, 7, 7)) && has(&a, BYTES(51, 4, 0, 1, 0x51, 0x80)));
	ck_assert(has(&a, BYTES(1, 4, 255, 255, 255, 255)) && has(&a, BYTES(3, 4, 169, 254, 0, 1)));
	ck_assert(has(&a, BYTES(121, 14, 32, 169, 254, 0, 1, 0, 0, 0, 0, 0, 169, 254, 0, 1)));
	ck_assert(has(&a, BYTES(6, 4, 10, 0, 0, 53)) && has(&a, BYTES(26, 2, 5, 0xaa)));
	ck_assert(has(&a, BYTES(12, 5, 'w', 'e', 'b', '.', 'a')));
	a = ask4(NULL, BYTES(53, 1, 3, 50, 4, 10, 1, 1, 11, 54, 4, 169, 254, 0, 1, 255));
	ck_assert(has(&a, BYTES(99, 53, 1, 5)));
	a = ask4("10.1.1.11", BYTES(53, 1, 3, 255));
	ck_assert(has(&a, BYTES(99, 53, 1, 5)) && has(&a, BYTES(10, 1, 1, 11, 10, 1, 1, 11)));
	ck_assert_uint_eq(f.agent.counters.dhcp_replies, 3);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_gateway_of_the_attachment_brings_its_subnet)
{
	fixture_init(&f, 64);
	attach_with("10.1.1.11", "10.0.0.53", "10.1.1.1", 24);
	struct answer a = ask4(NULL, BYTES(53, 1, 1, 255));
	ck_assert(has(&a, BYTES(1, 4, 255, 255, 255, 0)) && has(&a, BYTES(3, 4, 10, 1, 1, 1)) && !has(&a, BYTES(121, 14)));
	fixture_fini(&f);
}
END_TEST

START_TEST(another_address_is_refused_and_the_rest_is_not_answered)
{
	fixture_init(&f, 64);
	struct answer a = ask4(NULL, BYTES(53, 1, 3, 50, 4, 10, 1, 1, 12, 255));
	ck_assert(has(&a, BYTES(99, 53, 1, 6)) && !has(&a, BYTES(10, 1, 1)));
	ck_assert_uint_eq(a.p.frame[0], 0xff);
	ck_assert_int_eq(ask4(NULL, BYTES(53, 1, 3, 50, 4, 10, 1, 1, 11, 54, 4, 10, 0, 0, 67, 255)).p.reason,
	                 DROP_DHCP_IGNORED);
	ck_assert_int_eq(ask4("10.1.1.12", BYTES(53, 1, 3, 255)).p.reason, DROP_SPOOFED_SOURCE);
	ck_assert_int_eq(ask4(NULL, BYTES(53, 1, 1, 12, 9, 'a')).p.reason, DROP_DHCP_MALFORMED);
	ck_assert_int_eq(ask4(NULL, BYTES(53, 1, 2, 255)).p.reason, DROP_DHCP_MALFORMED);
	a = ask4("10.1.1.11", BYTES(53, 1, 7, 255));
	ck_assert(a.p.verdict == AGENT_DROP && a.p.reason == DROP_NONE);
	ck_assert_int_eq(ask6(BYTES(1, 1, 2, 3, CLIENT_ID, IA(0))).p.reason, DROP_DHCP_IGNORED); // it has no DIP of IPv6
	struct change off = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
	off.settings.dhcp_is_off = true;
	fixture_change(&f, off);
	ck_assert_int_eq(ask4(NULL, BYTES(53, 1, 1, 255)).p.reason, DROP_DHCP_IGNORED);
	fixture_fini(&f);
}
END_TEST

START_TEST(over_ipv6_a_vm_is_advertised_its_dip_and_gets_it)
{
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	attach_with(fixture_ip6("10.1.1.11"), "2001:db8::53", NULL, 0);
	struct answer a = ask6(BYTES(1, 1, 2, 3, CLIENT_ID, IA(0), 0, 39, 0, 1, 1));
	ck_assert(has(&a, BYTES(2, 1, 2, 3, CLIENT_ID, SERVER_ID)) && has(&a, BYTES(0, 7, 0, 1, 255)));
	ck_assert(has(&a, BYTES(0, 3, 0, 40, 0, 0, 0, 7)) &&
	          has(&a, BYTES(0, 5, 0, 24, DIP6, 0, 1, 0x51, 0x80, 0, 1, 0x51, 0x80)));
	ck_assert(has(&a, BYTES(0, 23, 0, 16, OTHER6)) && has(&a, BYTES(0, 39, 0, 7, 6, 3, 'w', 'e', 'b', 1, 'a')));
	a = ask6(BYTES(3, 1, 2, 4, CLIENT_ID, SERVER_ID, IA(28), IA_ADDRESS(DIP6)));
	ck_assert(has(&a, BYTES(7, 1, 2, 4)) && has(&a, BYTES(DIP6, 0, 1, 0x51, 0x80)));
	a = ask6(BYTES(1, 1, 2, 5, CLIENT_ID, IA(0), 0, 14, 0, 0));
	ck_assert(has(&a, BYTES(7, 1, 2, 5)) && has(&a, BYTES(0, 14, 0, 0)) && has(&a, BYTES(DIP6)));
	a = ask6(BYTES(11, 1, 2, 6));
	ck_assert(has(&a, BYTES(0, 23, 0, 16, OTHER6)) && !has(&a, BYTES(DIP6)));
	fixture_fini(&f);
}
END_TEST

START_TEST(over_ipv6_another_address_is_ended_and_wrong_requests_are_not_answered)
{
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	struct answer a = ask6(BYTES(6, 1, 2, 3, CLIENT_ID, IA(28), IA_ADDRESS(OTHER6)));
	ck_assert(has(&a, BYTES(IA_ADDRESS(OTHER6))) && has(&a, BYTES(DIP6, 0, 1, 0x51, 0x80)));
	a = ask6(BYTES(4, 1, 2, 3, CLIENT_ID, IA(28), IA_ADDRESS(OTHER6)));
	ck_assert(has(&a, BYTES(0, 13, 0, 2, 0, 4)));
	a = ask6(BYTES(4, 1, 2, 3, CLIENT_ID, IA(28), IA_ADDRESS(DIP6)));
	ck_assert(has(&a, BYTES(0, 13, 0, 2, 0, 0)));
	ck_assert_int_eq(ask6(BYTES(3, 1, 2, 3, CLIENT_ID, 0, 2, 0, 1, 5, IA(0))).p.reason, DROP_DHCP_IGNORED);
	ck_assert_int_eq(ask6(BYTES(1, 1, 2, 3, IA(0))).p.reason, DROP_DHCP_MALFORMED);
	ck_assert_int_eq(ask6(BYTES(1, 1, 2, 3, CLIENT_ID, IA(1))).p.reason, DROP_DHCP_MALFORMED);
	ck_assert_int_eq(ask6(BYTES(12, 1, 2, 3, CLIENT_ID)).p.reason, DROP_DHCP_MALFORMED);
	fixture_fini(&f);
}
END_TEST

static void give(const char *vip, const char *dip, bool by_dhcp)
{
	struct vip_config *v = test_empty_vip(vip);
	v->vm = (struct vip_vm){ .dip = test_addr(dip), .as_is = true, .by_dhcp = by_dhcp };
	fixture_change(&f, test_put_valid_vip(v));
}

static uint64_t hash_offer(void)
{
	const struct answer a = ask4(NULL, BYTES(53, 1, 1, 255));
	return hash_bytes(a.p.frame, a.p.len, 0);
}

START_TEST(a_floating_ip_replaces_the_dip_in_the_lease_only_while_it_asks_for_that)
{
	fixture_init(&f, 64);
	attach_with("10.1.1.11", "10.0.0.53", "10.1.1.1", 24);
	const uint64_t plain = hash_offer();
	give("203.0.113.50", "10.1.1.11", false);
	ck_assert_uint_eq(hash_offer(), plain);
	give("203.0.113.50", "10.1.1.11", true);
	struct answer a = ask4("10.1.1.11", BYTES(53, 1, 3, 255));
	ck_assert(has(&a, BYTES(99, 53, 1, 6)));
	a = ask4(NULL, BYTES(53, 1, 1, 255));
	ck_assert(has(&a, BYTES(203, 0, 113, 50)) && !has(&a, BYTES(10, 1, 1)) && has(&a, BYTES(6, 4, 10, 0, 0, 53)));
	ck_assert(has(&a, BYTES(1, 4, 255, 255, 255, 255)) && has(&a, BYTES(3, 4, 169, 254, 0, 1)));
	a = ask4("203.0.113.50", BYTES(53, 1, 3, 255));
	ck_assert(has(&a, BYTES(99, 53, 1, 5)));
	give("203.0.113.50", "10.1.1.12", true);
	a = ask4(NULL, BYTES(53, 1, 3, 50, 4, 203, 0, 113, 50, 255));
	ck_assert(has(&a, BYTES(99, 53, 1, 6)));
	ck_assert_uint_eq(hash_offer(), plain);
	ck_assert_uint_eq(f.agent.counters.dhcp_floating_replies, 3);
	fixture_fini(&f);
}
END_TEST

START_TEST(over_ipv6_a_renewal_exchanges_the_dip_and_the_floating_ip)
{
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	give("2001:db8::53", fixture_ip6("10.1.1.11"), true);
	struct answer a = ask6(BYTES(5, 1, 2, 3, CLIENT_ID, SERVER_ID, IA(28), IA_ADDRESS(DIP6)));
	ck_assert(has(&a, BYTES(0, 0, 0, 30, 0, 0, 0, 48, 0, 5, 0, 24, OTHER6, 0, 0, 0, 150)));
	ck_assert(has(&a, BYTES(IA_ADDRESS(DIP6))));
	give("2001:db8::53", fixture_ip6("10.1.2.11"), true);
	a = ask6(BYTES(5, 1, 2, 3, CLIENT_ID, SERVER_ID, IA(28), IA_ADDRESS(OTHER6)));
	ck_assert(has(&a, BYTES(0, 0, 0xa8, 0xc0, 0, 1, 0x0e, 0, 0, 5, 0, 24, DIP6, 0, 1, 0x51, 0x80)));
	ck_assert(has(&a, BYTES(IA_ADDRESS(OTHER6))));
	fixture_fini(&f);
}
END_TEST

START_TEST(a_lease_has_timers_only_with_the_setting_or_a_floating_ip)
{
	static const struct {
		uint32_t setting;
		bool is_floating;
		uint8_t renew_s, rebind_s, lease_s;
	} rows[] = {
		{ 0, true, 30, 48, 150 }, { 60, true, 30, 48, 150 }, { 2, true, 2, 3, 122 }, { 125, false, 125, 200, 250 }
	};
	fixture_init(&f, 64);
	struct answer a = ask4(NULL, BYTES(53, 1, 1, 255));
	ck_assert(has(&a, BYTES(51, 4, 0, 1, 0x51, 0x80, 1, 4)));
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct change put = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
		put.settings.dhcp_renew_s = rows[i].setting;
		give("203.0.113.50", "10.1.1.11", rows[i].is_floating);
		fixture_change(&f, put);
		a = ask4(NULL, BYTES(53, 1, 1, 255));
		ck_assert(has(&a, BYTES(51, 4, 0, 0, 0, rows[i].lease_s)));
		ck_assert(has(&a, BYTES(58, 4, 0, 0, 0, rows[i].renew_s, 59, 4, 0, 0, 0, rows[i].rebind_s)));
	}
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent dhcp", a_vm_is_offered_its_dip_with_all_that_it_needs_and_gets_it,
           a_gateway_of_the_attachment_brings_its_subnet, another_address_is_refused_and_the_rest_is_not_answered,
           over_ipv6_a_vm_is_advertised_its_dip_and_gets_it,
           over_ipv6_another_address_is_ended_and_wrong_requests_are_not_answered,
           a_floating_ip_replaces_the_dip_in_the_lease_only_while_it_asks_for_that,
           over_ipv6_a_renewal_exchanges_the_dip_and_the_floating_ip,
           a_lease_has_timers_only_with_the_setting_or_a_floating_ip)
