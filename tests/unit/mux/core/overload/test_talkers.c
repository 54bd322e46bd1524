// Who sends how much to whom: rates from counters, and heavy sources from samples.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "mux/core/overload/heavy_sources.h"
#include "mux/core/overload/samples.h"
#include "mux/core/overload/talkers.h"
#include "tests/support/packet_builder.h"
#include "tests/support/vip_builder.h"

enum { N_VIPS = 40 };

static struct talkers *talkers;
static struct vip_counters *vips; // of one worker; another one has counted nothing
static struct vip_counts counts;
static struct vip_slots *slots;
static struct vip_load loads[LOAD_TALKERS_MAX];
static uint32_t load_slots[LOAD_TALKERS_MAX];
static struct mono_time now;

static void begin(void)
{
	talkers = memory_array(1, sizeof *talkers);
	static const struct vip_counters idle;
	vips = memory_array(1, sizeof *vips);
	counts = (struct vip_counts){ .n = 2, .workers = { &idle, vips } };
	slots = memory_array(1, sizeof *slots);
	now = mono_from_us(5000000);
	slots->n_high = N_VIPS;
	for (uint32_t i = 0; i < N_VIPS; i++) {
		slots->slots[i] = (struct vip_slot){ .is_used = true, .vip = ip_addr_from_v4(be32_from(0xcb007100u + i)) };
		talkers_begin_vip(talkers, &counts, i);
	}
	talkers_note(talkers, &counts, slots, now);
}

static void end(void)
{
	memory_free(talkers);
	memory_free(vips);
	memory_free(slots);
}

// The i-th VIP gets i packets of 100 bytes each millisecond, of which a half is above its share.
static void run_ms(uint32_t ms)
{
	for (uint32_t m = 0; m < ms; m++) {
		now.us += 1000;
		for (uint32_t i = 0; i < N_VIPS; i++) {
			vips->endpoints[i].packets += i - i / 2;
			vips->endpoints[i].bytes += 100u * (i - i / 2);
			vips->refused[i].over_share += i / 2;
			vips->refused[i].bytes += 100u * (i / 2);
		}
		if (now.us % TALKER_NOTE_US == 0)
			talkers_note(talkers, &counts, slots, now);
	}
}

START_TEST(the_rates_of_a_steady_load_are_exact_at_any_moment)
{
	begin();
	for (uint32_t i = 0; i < 60; i++) {
		run_ms(317);
		if (now.us < 6000000)
			continue;
		ck_assert_uint_eq(talkers_list(talkers, &counts, slots, now, TALKERS_BY_PACKETS, 32, loads, load_slots), 32);
		for (uint32_t k = 0; k < 32; k++) {
			const uint32_t per_ms = N_VIPS - 1 - k;
			ck_assert_uint_eq(load_slots[k], per_ms);
			ck_assert(ip_addr_equal(&loads[k].vip, &slots->slots[per_ms].vip));
			ck_assert_uint_eq(loads[k].offered_pps, per_ms * 1000);
			ck_assert_uint_eq(loads[k].offered_bps, per_ms * 800000);
			ck_assert_uint_eq(loads[k].long_pps, per_ms * 1000);
			ck_assert_uint_eq(loads[k].over_share_pps, per_ms / 2 * 1000);
		}
	}
	end();
}
END_TEST

START_TEST(short_rates_forget_what_was_a_second_ago_and_long_ones_after_ten)
{
	begin();
	run_ms(3000);
	now.us += 1000000; // silence
	talkers_note(talkers, &counts, slots, now);
	now.us += 600000;
	ck_assert_uint_eq(talkers_list(talkers, &counts, slots, now, TALKERS_BY_EXCESS, 1, loads, load_slots), 1);
	ck_assert_uint_eq(loads[0].offered_pps, 0);
	ck_assert_uint_eq(loads[0].long_pps, 39000 * 3000 / 4600);
	for (uint32_t i = 0; i < TALKER_NOTES; i++) {
		now.us += 1000000;
		talkers_note(talkers, &counts, slots, now);
	}
	ck_assert_uint_eq(talkers_list(talkers, &counts, slots, now, TALKERS_BY_PACKETS, 32, loads, load_slots), 0);
	end();
}
END_TEST

START_TEST(a_new_vip_begins_at_nothing_whoever_had_its_slot)
{
	begin();
	run_ms(2000);
	talkers_begin_vip(talkers, &counts, 39);
	talkers_list(talkers, &counts, slots, now, TALKERS_BY_PACKETS, 1, loads, load_slots);
	ck_assert_uint_eq(load_slots[0], 38);
	end();
}
END_TEST

START_TEST(heavy_sources_are_found_in_a_flood_of_others)
{
	static struct heavy_sources heavy;
	const struct ip_addr vip = test_addr("203.0.113.10");
	const struct ip_addr other = test_addr("203.0.113.11");
	struct source_load found[LOAD_SOURCES_MAX];
	heavy.seed = 7;
	for (uint32_t i = 0; i < 100000; i++) { // ten seconds of 10,000 samples, each for 10 packets
		struct ip_addr src = ip_addr_from_v4(be32_from(0x20000000u + i * 2654435761u % 0x1fffffff));
		if (i % 5 == 0)
			src = test_addr("198.51.100.7"); // 20,000 a second
		else if (i % 20 == 1)
			src = test_addr("198.51.100.8"); // 5,000
		heavy_sources_add(&heavy, &vip, &src, 10);
		if (i % 10000 == 9999)
			heavy_sources_on_second(&heavy);
	}
	const uint32_t n = heavy_sources_of(&heavy, &vip, found);
	const struct ip_addr first = test_addr("198.51.100.7");
	const struct ip_addr second = test_addr("198.51.100.8");
	ck_assert_uint_ge(n, 2);
	ck_assert(ip_addr_equal(&found[0].addr, &first) && ip_addr_equal(&found[1].addr, &second));
	ck_assert(found[0].pps > 8000 && found[0].pps <= 20000);
	ck_assert(found[1].pps > 1000 && found[1].pps <= 5000);
	ck_assert(n == 2 || found[2].pps < found[1].pps / 4);
	ck_assert_uint_eq(heavy_sources_of(&heavy, &other, found), 0);
	for (uint32_t i = 0; i < 200; i++)
		heavy_sources_on_second(&heavy);
	ck_assert_uint_eq(heavy_sources_of(&heavy, &vip, found), 0);
}
END_TEST

START_TEST(samples_stand_for_all_packets_and_are_bounded)
{
	static struct samples samples;
	struct sample sample;
	uint64_t n_packets = 0;
	uint64_t n_samples = 0;
	const struct test_tuple t = { .src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 1, .dst_port = 2 };
	const struct test_tuple t6 = { .src = "2001:db8::7", .dst = "2001:db8::10", .src_port = 1, .dst_port = 2 };
	struct test_frame frames[] = { test_udp(&t, NULL, 9), test_udp(&t6, NULL, 9) };
	now = mono_from_us(1000);
	for (uint32_t i = 0; i < 100000; i++) { // ten packets each 10 us
		now.us += 10;
		const uint32_t at = samples_pick(&samples, 10, now);
		ck_assert_uint_le(at, 10);
		if (at < 10)
			samples_put(&samples, test_data(&frames[i / 10 % 2]), frames[i / 10 % 2].len);
		while (i < 50000 && samples_take(&samples, &sample)) { // later nobody comes
			n_packets += sample.n;
			n_samples++;
			const bool is_v4 = ip_addr_is_v4(&sample.src);
			const struct ip_addr dst = test_addr(is_v4 ? "203.0.113.10" : "2001:db8::10");
			ck_assert(ip_addr_equal(&sample.dst, &dst));
		}
	}
	ck_assert(n_samples > 4990 && n_samples <= 5000);
	while (samples_take(&samples, &sample))
		n_packets += sample.n;
	ck_assert_uint_eq(n_packets + samples.n_since, 1000000);
}
END_TEST

static struct ip_addr nth_vip(uint32_t i)
{
	return ip_addr_from_v4(be32_from(0xc6120001u + i));
}

// The first VIP has no endpoint.
static void begin_with_vips(struct store *store, uint32_t n)
{
	char text[IP_ADDR_TEXT_BYTES];
	begin();
	store_init(store);
	for (uint32_t i = 0; i < n; i++) {
		const struct ip_addr vip = nth_vip(i);
		ip_addr_format(&vip, text);
		struct change put =
			test_put_vip(i == 0 ? test_empty_vip(text) : test_vip(text, "shop", (const char *[]){ "10.1.1.11", NULL }));
		ck_assert_int_eq(store_apply(store, &put), 0);
	}
	vip_slots_init(slots);
	ck_assert_int_eq(vip_slots_update(slots, store, NULL), 0);
}

START_TEST(vips_without_a_packet_are_listed_up_to_the_limit)
{
	static struct ip_addr unused[UNUSED_VIPS_MAX];
	const struct ip_addr from[] = { nth_vip(0), nth_vip(2), nth_vip(UNUSED_VIPS_MAX + 1) };
	struct store store;
	begin_with_vips(&store, UNUSED_VIPS_MAX + 2);
	const uint32_t slot = vip_slots_of(slots, &store, 1);
	vips->refused[slot].denied = 1;
	ck_assert_uint_eq(talkers_list_unused(talkers, &counts, slots, &store, &from[0], unused), UNUSED_VIPS_MAX);
	ck_assert(ip_addr_equal(&unused[0], &from[1]));
	ck_assert_uint_eq(talkers_list_unused(talkers, &counts, slots, &store, &from[2], unused), 1);
	talkers_begin_vip(talkers, &counts, slot);
	ck_assert_uint_eq(talkers_list_unused(talkers, &counts, slots, &store, &from[0], unused), UNUSED_VIPS_MAX + 1);
	store_fini(&store);
	end();
}
END_TEST

START_TEST(the_last_drop_by_a_limit_is_remembered)
{
	const struct ip_addr vip = nth_vip(1);
	struct store store;
	begin_with_vips(&store, 2);
	vips->refused[vip_slots_lookup(slots, &vip)].over_limits = 7;
	ck_assert_uint_eq(talkers_arrivals(talkers, &counts, slots, &vip, now).limited_ago_s, 0);
	run_ms(20000);
	const struct vip_arrivals a = talkers_arrivals(talkers, &counts, slots, &vip, now);
	ck_assert(a.n_over_limits == 7 && a.limited_ago_s == 19 && a.counted_s == 20);
	store_fini(&store);
	end();
}
END_TEST

SUITE_MAIN("talkers", vips_without_a_packet_are_listed_up_to_the_limit, the_last_drop_by_a_limit_is_remembered,
           the_rates_of_a_steady_load_are_exact_at_any_moment,
           short_rates_forget_what_was_a_second_ago_and_long_ones_after_ten,
           a_new_vip_begins_at_nothing_whoever_had_its_slot, heavy_sources_are_found_in_a_flood_of_others,
           samples_stand_for_all_packets_and_are_bounded)
