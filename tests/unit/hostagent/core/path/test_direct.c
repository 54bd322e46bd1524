// Direct floating IPs on a segment: who answers ARP and ND, and when the host announces and probes.
#include "hostagent/core/direct_vips.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define VIP "10.0.0.80"
#define HERE "10.1.1.11"
#define ELSEWHERE "10.1.2.11"

static struct agent_fixture f;
static struct direct_vips vips;
static bool is_ip6;

static const char *of(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void set_up(bool uses_ip6)
{
	is_ip6 = uses_ip6;
	fixture_init(&f, 16);
	fixture_add_ip6(&f);
	f.agent.settings.direct.subnets[0] = (struct ip_prefix){ test_addr("10.0.0.21"), 24 };
	f.agent.settings.direct.subnets[1] = (struct ip_prefix){ test_addr(fixture_ip6("10.0.0.21")), 112 };
}

static void tear_down(void)
{
	direct_vips_fini(&vips);
	fixture_fini(&f);
}

static void give(const char *vip, const char *dip, bool is_direct, enum announce announce)
{
	struct vip_config *v = test_empty_vip(of(vip));
	v->vm = (struct vip_vm){ .dip = test_addr(of(dip)), .is_direct = is_direct };
	v->announce = (uint8_t)announce;
	fixture_change(&f, test_put_valid_vip(v));
}

static bool is_answered(const char *sender, const char *target)
{
	static const struct mac all = { { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff } };
	struct test_frame frame = test_arp(ARP_REQUEST, &TEST_MAC_A, sender, &all, target, &all);
	if (is_ip6) {
		const struct ip_addr addrs[] = { test_addr(of(sender)), test_addr(of(target)) };
		nd_write_solicitation(test_data(&frame), &TEST_MAC_A, addrs[0].bytes, addrs[1].bytes, NULL);
		frame.len = ND_SOLICITATION_BYTES;
	}
	return fixture_inbound(&f, &frame).verdict == AGENT_TO_UPLINK;
}

static struct mono_time update_at(uint32_t second)
{
	f.agent.now = mono_from_us((1000 + second) * 1000000ull);
	ck_assert_int_eq(direct_vips_update(&vips, f.config, &f.agent.settings.direct, f.agent.port_is_open, f.agent.now),
	                 0);
	return f.agent.now;
}

START_TEST(a_host_answers_for_its_direct_vips_in_its_subnet_unless_bgp_announces_them)
{
	static const struct {
		const char *vip;
		const char *dip;
		bool is_direct;
		bool has_bgp;
		uint8_t announce;
		bool is_answered;
	} rows[] = {
		{ VIP, HERE, true, false, ANNOUNCE_DEFAULT, true },
		{ VIP, HERE, true, true, ANNOUNCE_SEGMENT, true },
		{ VIP, HERE, true, true, ANNOUNCE_DEFAULT, false },
		{ VIP, HERE, true, false, ANNOUNCE_BGP, false },
		{ VIP, HERE, false, false, ANNOUNCE_SEGMENT, false },
		{ VIP, ELSEWHERE, true, false, ANNOUNCE_SEGMENT, false },
		{ "10.0.1.80", HERE, true, false, ANNOUNCE_SEGMENT, false },
	};
	for (size_t n = 0; n < 2 * sizeof rows / sizeof *rows; n++) {
		const size_t i = n / 2;
		set_up(n % 2);
		f.agent.settings.direct.has_bgp = rows[i].has_bgp;
		give(rows[i].vip, rows[i].dip, rows[i].is_direct, rows[i].announce);
		ck_assert_msg(is_answered("10.0.0.1", rows[i].vip) == rows[i].is_answered, "row %zu", i);
		ck_assert(!is_answered("10.0.0.1", rows[i].dip));
		tear_down();
	}
}
END_TEST

START_TEST(a_vip_is_announced_four_times_and_then_probed)
{
	char sent[16] = "...............";
	struct direct_frame frame;
	set_up(false);
	give(VIP, HERE, true, ANNOUNCE_DEFAULT);
	for (uint32_t s = 0; sent[s] != '\0'; s++)
		if (direct_vips_take_due(&vips, update_at(s), &frame, 1) == 1)
			sent[s] = frame.is_probe ? 'p' : 'a';
	ck_assert_str_eq(sent, "aaa.a...p.....p");
	for (uint32_t s = 15; s < 200; s++)
		ck_assert_uint_eq(direct_vips_take_due(&vips, update_at(s), &frame, 1), s % 60 == 14);
	tear_down();
}
END_TEST

// Every sequence of five changes, against a model of three flags.
START_TEST(a_vip_is_announced_whenever_the_host_begins_to_answer_for_it)
{
	for (uint32_t sequence = 0; sequence < 2 * 243; sequence++) {
		bool flags[3] = { true, true, true };
		bool was_held = false;
		struct direct_frame frame;
		set_up(sequence % 2);
		for (uint32_t step = 0, rest = sequence / 2; step <= 5; step++, rest /= 3) {
			give(VIP, flags[0] ? HERE : ELSEWHERE, flags[1], ANNOUNCE_DEFAULT);
			f.agent.port_is_open[0] = flags[2];
			const bool is_held = flags[0] && flags[1] && flags[2];
			const uint64_t generation = vips.generation;
			ck_assert(is_answered("10.0.0.1", VIP) == is_held);
			ck_assert_uint_eq(direct_vips_take_due(&vips, update_at(0), &frame, 0), 0);
			ck_assert_uint_eq(direct_vips_take_due(&vips, update_at(0), &frame, 1), is_held && !was_held);
			ck_assert((vips.generation != generation) == (is_held != was_held));
			was_held = is_held;
			flags[rest % 3] = !flags[rest % 3];
		}
		tear_down();
	}
}
END_TEST

START_TEST(another_machine_contests_a_vip_only_after_the_time_of_a_move)
{
	for (int family = 0; family < 2; family++) {
		struct duplicate heard[DUPLICATES_MAX];
		set_up(family);
		give(VIP, HERE, true, ANNOUNCE_DEFAULT);
		for (uint32_t s = 0; s < 7; s++) {
			const struct mono_time now = update_at(s);
			(void)is_answered(VIP, "10.0.0.1");
			ck_assert_uint_eq(duplicates_read(&f.agent.duplicates, now, heard), 1);
			ck_assert(direct_vips_is_contested(&vips, heard) == (s >= 5));
		}
		give(VIP, ELSEWHERE, true, ANNOUNCE_DEFAULT);
		(void)update_at(7);
		ck_assert(!direct_vips_is_contested(&vips, heard));
		tear_down();
	}
}
END_TEST

SUITE_MAIN("direct VIPs", a_host_answers_for_its_direct_vips_in_its_subnet_unless_bgp_announces_them,
           a_vip_is_announced_four_times_and_then_probed, a_vip_is_announced_whenever_the_host_begins_to_answer_for_it,
           another_machine_contests_a_vip_only_after_the_time_of_a_move)
