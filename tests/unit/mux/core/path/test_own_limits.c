// A flood at the mux's own address reaches its kernel at a bounded rate, and takes nothing from BGP, BFD and the managers.
#include "tests/support/suite.h"
#include "tests/unit/mux/fixture.h"

#define MANAGER "10.0.0.11"

static bool passes(struct fixture *f, struct test_frame frame)
{
	struct mux_frame m = { .data = test_data(&frame), .len = frame.len };
	mux_pipeline_burst(&f->worker, f->tables, &m, 1);
	return m.verdict == MUX_TO_TAP;
}

// 100,000 packets in a second to the port of BFD, from many addresses or in the router's name.
static void flood(const char *mux, const char *router, bool is_in_routers_name)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	char source[IP_ADDR_TEXT_BYTES];
	uint32_t n_passed = 0;
	f->worker.routers = (struct own_peers){ 1, { test_addr(router) } };
	f->worker.managers = (struct own_peers){ 1, { test_addr(MANAGER) } };
	for (uint32_t i = 0; i < 100000; i++) {
		f->worker.now = mono_add_us(f->worker.now, 10);
		(void)text_format(source, sizeof source, "%s%u", strchr(mux, ':') != NULL ? "2001:db8:9::" : "198.51.100.",
		                  i % 251);
		n_passed += passes(
			f, test_udp(&(struct test_tuple){ is_in_routers_name ? router : source, mux, 50000, 3784, .ttl = 254 },
		                NULL, 24));
		if (i % 1000 != 999)
			continue;
		ck_assert(passes(f, test_udp(&(struct test_tuple){ router, mux, 50000, 3784, .ttl = 255 }, NULL, 24)));
		ck_assert(
			passes(f, test_tcp(&(struct test_tuple){ router, mux, 179, 40000, .ttl = is_in_routers_name ? 255 : 1 },
		                       TCP_ACK, NULL, 19)));
		ck_assert(passes(
			f, test_tcp(&(struct test_tuple){ .src = MANAGER, .dst = MUX_ADDRESS, .src_port = 7400, .dst_port = 40000 },
		                TCP_ACK, NULL, 100)));
	}
	ck_assert(n_passed >= MUX_OWN_RATE_PER_S && n_passed < 5 * MUX_OWN_RATE_PER_S);
	ck_assert_uint_eq(f->worker.counters.drops[DROP_OWN_LIMITED], 100000 - n_passed);
	fixture_destroy(f);
}

START_TEST(a_flood_from_many_addresses_leaves_routers_and_managers_alone)
{
	flood(MUX_ADDRESS, MUX_GATEWAY, false);
	flood(MUX_ADDRESS6, "2001:db8:f::1", false);
}
END_TEST

START_TEST(a_flood_in_the_routers_name_leaves_sessions_with_ttl_security_alone)
{
	flood(MUX_ADDRESS, MUX_GATEWAY, true);
	flood(MUX_ADDRESS6, "2001:db8:f::1", true);
}
END_TEST

SUITE_MAIN("own limits", a_flood_from_many_addresses_leaves_routers_and_managers_alone,
           a_flood_in_the_routers_name_leaves_sessions_with_ttl_security_alone)
