// What a mux does for members that have locators, in both families.
#include <string.h>

#include "common/packet/icmp.h"
#include "tests/support/suite.h"
#include "tests/unit/mux/fixture.h"

static const struct family {
	const char *member, *locator, *moved, *peer, *unused, *resolver, *vip;
	uint32_t n_outer;
} families[] = {
	{ "198.18.0.2", "10.1.1.254", "10.1.2.254", "198.18.0.3", "198.18.0.9", "192.0.2.53", "203.0.113.10", ENCAP_BYTES },
	{ "fd00:a::2", "2001:db8:1::fe", "2001:db8:2::fe", "fd00:a::3", "fd00:a::9", "2001:db8:53::53", "2001:db8:5::10",
	  ENCAP6_BYTES },
};

static void put_member(struct fixture *f, const char *dip, const char *locator, enum locator_stage stage)
{
	struct change c = test_put_dip(dip, "host1", "web");
	c.dip.locator = test_addr(locator);
	c.dip.locator_stage = (uint8_t)stage;
	fixture_change(f, c);
}

static struct fixture *begin(const struct family *a, enum locator_stage stage)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	c.settings.network_prefixes[c.settings.n_network_prefixes++] = (struct ip_prefix){ test_addr("198.18.0.0"), 15 };
	c.settings.network_prefixes[c.settings.n_network_prefixes++] = (struct ip_prefix){ test_addr("fd00:a::"), 40 };
	fixture_change(f, c);
	put_member(f, a->member, a->locator, stage);
	fixture_put_vip(f, test_vip(a->vip, "shop", (const char *[]){ a->member, NULL }));
	return f;
}

static struct test_frame syn(const char *src, const char *dst)
{
	return test_tcp(&(struct test_tuple){ .src = src, .dst = dst, .src_port = 4000, .dst_port = 80 }, TCP_SYN, NULL, 0);
}

static void assert_goes_to(const struct mux_frame *m, const char *text)
{
	const struct ip_addr addr = test_addr(text);
	ck_assert_int_eq(m->verdict, MUX_TO_UPLINK);
	if (ip_addr_is_v4(&addr))
		ck_assert_uint_eq(outer_dst(m), ip_addr_to_v4(&addr));
	else
		ck_assert_mem_eq(m->data + ETH_BYTES + 24, addr.bytes, sizeof addr.bytes);
}

static void assert_vip_leads_to(struct fixture *f, const struct family *a, const char *addr)
{
	struct test_frame frame = syn(a->resolver, a->vip);
	const struct mux_frame m = fixture_send(f, &frame);
	assert_goes_to(&m, addr);
}

START_TEST(a_vips_tunnel_goes_to_the_published_locator_and_follows_a_move)
{
	for (const struct family *a = families; a < families + 2; a++) {
		struct fixture *f = begin(a, LOCATOR_ACCEPTED);
		assert_vip_leads_to(f, a, a->member);
		put_member(f, a->member, a->locator, LOCATOR_PUBLISHED);
		assert_vip_leads_to(f, a, a->locator);
		put_member(f, a->member, a->moved, LOCATOR_ALONE);
		assert_vip_leads_to(f, a, a->moved);
		put_member(f, a->member, a->moved, LOCATOR_ACCEPTED);
		assert_vip_leads_to(f, a, a->member);
		fixture_destroy(f);
	}
}
END_TEST

START_TEST(a_packet_for_a_member_is_relayed_unchanged_in_a_tunnel)
{
	for (const struct family *a = families; a < families + 2; a++) {
		struct fixture *f = begin(a, LOCATOR_ALONE);
		struct test_frame frame = syn(a->resolver, a->member);
		struct test_frame sent = frame;
		const struct mux_frame m = fixture_send(f, &frame);
		assert_goes_to(&m, a->locator);
		ck_assert_uint_eq(m.len, sent.len + a->n_outer);
		ck_assert_mem_eq(m.data + ETH_BYTES + a->n_outer, test_data(&sent) + ETH_BYTES, sent.len - ETH_BYTES);
		ck_assert_uint_eq(f->worker.counters.relayed_packets, 1);
		fixture_destroy(f);
	}
}
END_TEST

START_TEST(only_a_member_hears_that_an_address_is_unused)
{
	for (const struct family *a = families; a < families + 2; a++) {
		struct fixture *f = begin(a, LOCATOR_ALONE);
		struct test_frame frame = syn(a->peer, a->unused);
		const struct mux_frame m = fixture_send(f, &frame);
		const uint8_t *icmp = m.data + ETH_BYTES + a->n_outer;
		assert_goes_to(&m, a->peer);
		ck_assert(test_checksums_ok(m.data, m.len, NULL));
		ck_assert_uint_eq(icmp[0], a == families ? ICMP_UNREACHABLE : ICMP6_UNREACHABLE);
		ck_assert_uint_eq(icmp[1], a == families ? ICMP_HOST_UNREACHABLE : ICMP6_ADDRESS_UNREACHABLE);
		frame = syn(a->resolver, a->unused);
		ck_assert_int_eq(fixture_send(f, &frame).reason, DROP_NOT_A_VIP);
		put_member(f, a->member, a->locator, LOCATOR_ACCEPTED);
		frame = syn(a->peer, a->unused);
		ck_assert_int_eq(fixture_send(f, &frame).reason, DROP_NOT_A_VIP);
		fixture_destroy(f);
	}
}
END_TEST

SUITE_MAIN("relay", a_vips_tunnel_goes_to_the_published_locator_and_follows_a_move,
           a_packet_for_a_member_is_relayed_unchanged_in_a_tunnel, only_a_member_hears_that_an_address_is_unused)
