// The roles that a mux gives the DIPs a, b and c. The first one is on its own server.
#include "mux/core/health/role_notices.h"

#include <string.h>

#include "mux/core/health/avoidance.h"
#include "tests/support/suite.h"
#include "tests/unit/mux/fixture.h"

#define VIP "203.0.113.10"

static struct fixture *mux;
static struct avoidance avoidance;
static struct role_notices notices;
static struct role_source source;
static enum vip_presence presence;
static struct mono_time now;

static enum vip_presence find_presence(const struct vip_config *vip, const void *user)
{
	return presence;
}

static void follow(const char *vip)
{
	struct ip_addr addr = test_addr(vip);
	source = (struct role_source){ &mux->store, mux->tables, &avoidance.avoided, find_presence, NULL };
	ck_assert_int_eq(role_notices_follow(&notices, &source, &(struct tables_change){ .n_vips = 1, .vips = &addr }), 0);
}

static void put_vip(const char *addr, bool stays_at_holder, bool closes)
{
	struct vip_config *vip = test_letters_vip(addr, "a b c");
	vip->stays_at_holder = stays_at_holder;
	vip->closes_on_failover = closes;
	fixture_put_vip(mux, vip);
	follow(addr);
}

static void put_history(const char *generations, bool is_refusing)
{
	struct vip_history *history = test_history(VIP, generations);
	history->endpoints[0].is_refusing = is_refusing;
	fixture_put_history(mux, history);
	follow(VIP);
}

static void begin(void)
{
	mux = fixture_create(MUX_ADDRESS);
	avoidance_init(&avoidance);
	avoidance.avoided.has_leader = true;
	avoidance.avoided.own = test_letter('a');
	mux->avoided = &avoidance.avoided;
	role_notices_init(&notices);
	presence = PRESENCE_SETTLED;
	for (char name[] = "a"; name[0] <= 'c'; name[0]++) {
		char addr[IP_ADDR_TEXT_BYTES];
		const struct ip_addr dip = test_letter(name[0]);
		struct change host = test_put_node(OBJECT_HOST, name, ip_addr_format(&dip, addr));
		host.node.answers_probes = host.node.is_shared = true;
		fixture_change(mux, host);
		fixture_change(mux, test_put_dip(addr, name, name));
	}
}

static void end(void)
{
	role_notices_fini(&notices);
	avoidance_fini(&avoidance);
	fixture_destroy(mux);
}

// A letter for each DIP: Serving, Unused, standBy or Replaced.
static const char *sent_after_us(uint64_t us)
{
	static char text[4];
	struct path_note notes[ROLE_NOTICES_PER_STEP];
	memset(text, '-', 3);
	now = mono_add_us(now, us);
	for (uint32_t i = role_notices_step(&notices, &source, now, now.us, notes); i-- > 0;) {
		const struct role_notice n =
			role_notice_of_probe(&(struct path_probe){ .stamp_us = notes[i].stamp_us, .flags = notes[i].notice_flags });
		ck_assert(n.subject.port == 80 && n.subject.dip_tag == role_notice_tag(notes[i].addr.bytes));
		text[notes[i].addr.bytes[15] - 1] = "-SUBR"[n.role];
	}
	return text;
}

START_TEST(the_roles_in_a_holder_vip_follow_the_address_at_once_and_are_repeated)
{
	static const char *const roles[] = { "R--", "B--", "SUU", "SBB", "SRR" };
	begin();
	put_vip(VIP, true, false);
	for (presence = PRESENCE_CEDED; presence <= PRESENCE_SETTLED; presence++) {
		ck_assert_str_eq(sent_after_us(0), roles[presence]);
		ck_assert_str_eq(sent_after_us(ROLE_NOTICE_REPEAT_US - 1), "---");
		ck_assert_str_eq(sent_after_us(1), roles[presence]);
	}
	end();
}
END_TEST

START_TEST(a_holder_without_a_backend_of_its_own_replaces_nobody)
{
	begin();
	put_vip(VIP, true, true);
	put_history("b", false);
	ck_assert_str_eq(sent_after_us(0), "USU");
	presence = PRESENCE_AWAY;
	ck_assert_str_eq(sent_after_us(0), "BU-");
	ck_assert_str_eq(sent_after_us(ROLE_NOTICE_REPEAT_US), "B--");
	end();
}
END_TEST

START_TEST(a_spread_vip_causes_notices_only_if_it_closes_and_leaves_a_backend_out)
{
	begin();
	put_vip(VIP, false, false);
	put_history("a b", false);
	ck_assert_uint_eq(notices.vips.n, 0);
	put_vip(VIP, false, true);
	ck_assert_str_eq(sent_after_us(0), "--U");
	put_history("a b c", false);
	ck_assert_str_eq(sent_after_us(0), "--S");
	ck_assert_str_eq(sent_after_us(ROLE_NOTICE_REPEAT_US), "---");
	put_history("a b c", true);
	ck_assert_str_eq(sent_after_us(0), "UUU");
	fixture_delete_vip(mux, VIP);
	ck_assert_str_eq(sent_after_us(ROLE_NOTICE_REPEAT_US), "---");
	follow(VIP);
	ck_assert_uint_eq(notices.vips.n, 0);
	end();
}
END_TEST

START_TEST(notices_beyond_the_limit_of_a_step_follow_in_the_next)
{
	struct path_note notes[ROLE_NOTICES_PER_STEP];
	begin();
	for (uint32_t i = 1; i <= 100; i++) {
		char addr[IP_ADDR_TEXT_BYTES];
		(void)text_format(addr, sizeof addr, "203.0.113.%u", i);
		put_vip(addr, true, false);
	}
	ck_assert_uint_eq(role_notices_step(&notices, &source, now, now.us, notes), ROLE_NOTICES_PER_STEP);
	ck_assert_uint_eq(role_notices_step(&notices, &source, now, now.us, notes), 300 - ROLE_NOTICES_PER_STEP);
	end();
}
END_TEST

static uint32_t stamp_at(uint64_t wall_us)
{
	struct path_note notes[ROLE_NOTICES_PER_STEP];
	now = mono_add_us(now, ROLE_NOTICE_REPEAT_US);
	ck_assert_uint_gt(role_notices_step(&notices, &source, now, wall_us, notes), 0);
	const struct role_notice n =
		role_notice_of_probe(&(struct path_probe){ .stamp_us = notes[0].stamp_us, .flags = notes[0].notice_flags });
	ck_assert((notes[0].notice_flags & ROLE_NOTICE_DATED) != 0 && role_notice_is_of_now(n.stamp, wall_us));
	return n.stamp;
}

START_TEST(stamps_follow_the_real_time_and_go_back_only_with_a_clock_that_was_far_ahead)
{
	const uint64_t wall_us = 1800000000000000;
	begin();
	put_vip(VIP, true, false);
	const uint32_t first = stamp_at(wall_us);
	ck_assert_uint_gt(stamp_at(wall_us - PIN_STAMP_SKEW_US / 2), first);
	ck_assert_uint_lt(stamp_at(wall_us - 2 * PIN_STAMP_SKEW_US), first);
	end();
}
END_TEST

START_TEST(a_mux_fences_the_priorities_that_it_does_not_use_unless_it_may_be_out_of_date)
{
	begin();
	struct vip_config *vip = test_letters_vip(VIP, "a b c");
	vip->closes_on_failover = true;
	vip->endpoints[0].dips[2].is_backup = true;
	fixture_put_vip(mux, vip);
	put_history("a", false);
	ck_assert_str_eq(sent_after_us(0), "-UR");
	put_history("c", false);
	ck_assert_str_eq(sent_after_us(0), "RRS");
	avoidance.avoided.has_leader = false;
	ck_assert_str_eq(sent_after_us(ROLE_NOTICE_REPEAT_US), "UU-");
	const struct backend_key key = { test_addr(VIP), test_letter('c'), 80, IP_PROTO_TCP };
	((struct backend_report *)keyed_array_put(&avoidance.avoided.reports, &key))->until_us[BACKEND_SERVES] = UINT64_MAX;
	ck_assert_str_eq(sent_after_us(ROLE_NOTICE_REPEAT_US), "RR-");
	end();
}
END_TEST

SUITE_MAIN("role notices", a_mux_fences_the_priorities_that_it_does_not_use_unless_it_may_be_out_of_date,
           stamps_follow_the_real_time_and_go_back_only_with_a_clock_that_was_far_ahead,
           the_roles_in_a_holder_vip_follow_the_address_at_once_and_are_repeated,
           a_holder_without_a_backend_of_its_own_replaces_nobody,
           a_spread_vip_causes_notices_only_if_it_closes_and_leaves_a_backend_out,
           notices_beyond_the_limit_of_a_step_follow_in_the_next)
