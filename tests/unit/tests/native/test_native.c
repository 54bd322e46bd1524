// The parts of the stand-in for the kernel that no comparison with the real one reaches.
#include "tests/support/suite.h"

#include <errno.h>
#include <linux/pkt_cls.h>

#include "tests/native/frame.h"
#include "tests/native/map.h"
#include "tests/support/packet_builder.h"
#include "tests/support/vip_builder.h"

#define VIP "203.0.113.10"

static struct native_frame frame_to_vip(void)
{
	static struct test_frame f;
	f = test_udp(&(struct test_tuple){ .src = "198.51.100.7", .dst = VIP, .src_port = 999, .dst_port = 53 }, NULL, 4);
	return (struct native_frame){ .skb.len = f.len, .data = test_data(&f), .capacity = TEST_FRAME_BYTES };
}

START_TEST(instances_keep_their_own_maps_and_settings_and_outlive_their_programs)
{
	enum { N = 100 };
	struct native_machine machine = { 0 };
	struct native_filters *filters[N];
	const struct ip_addr vip = test_addr(VIP);
	for (uint32_t i = 0; i < N; i++) {
		struct filter_set s;
		const struct shared_settings settings = { .port_peer = i, .n_cache_sets = 8 };
		filters[i] = native_load(&s, NATIVE_MUX, &settings, 0, &machine);
		ck_assert(filter_set_put(&s, ADDRESS_SET_VIPS, &vip, i % 2 * 128));
		filter_set_fini(&s);
	}
	for (uint32_t i = 0; i < N; i++) {
		struct native_frame frame = frame_to_vip();
		const int verdict = native_run(filters[i], FILTER_INGRESS, &frame);
		ck_assert_int_eq(verdict, i % 2 != 0 ? TC_ACT_REDIRECT : TC_ACT_UNSPEC);
		ck_assert_uint_eq(frame.target.ifindex, i % 2 * i);
	}
	for (uint32_t i = 0; i < N; i++)
		native_free(filters[i]);
	ck_assert_ptr_null(native_map_of(NATIVE_FIRST_MAP_FD));
}

START_TEST(a_full_lru_map_evicts_the_entry_that_filters_have_used_least_recently)
{
	const uint32_t keys[] = { 0, 1, 2, 3 };
	const int fd = native_map_create(&(struct native_shape){ BPF_MAP_TYPE_LRU_HASH, 0, 4, 4, 3 }, NULL);
	struct native_map *m = native_map_of(fd);
	uint32_t value;
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(native_map_update(m, &keys[i], &keys[i], BPF_NOEXIST), 0);
	ck_assert_ptr_nonnull(native_map_lookup(m, &keys[0]));
	ck_assert_int_eq(native_map_read(m, &keys[1], &value), 0);
	ck_assert_int_eq(native_map_update(m, &keys[3], &keys[3], BPF_NOEXIST), 0);
	for (int i = 0; i < 4; i++)
		ck_assert_int_eq(native_map_read(m, &keys[i], &value), i == 1 ? -ENOENT : 0);
	native_map_close(fd);
}

static int go_beyond_limits(struct __sk_buff *skb)
{
	const uint64_t tunnel = BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_ENCAP_L3_IPV4;
	uint32_t word = 1;
	ck_assert_int_eq(bpf_skb_store_bytes(skb, skb->len - 3, &word, sizeof word, 0), -EFAULT);
	ck_assert_int_eq(bpf_skb_load_bytes(skb, skb->len - 3, &word, sizeof word), -EFAULT);
	ck_assert_uint_eq(word, 0);
	ck_assert_int_lt(bpf_skb_adjust_room(skb, -IP4_BYTES, BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_FIXED_GSO), 0);
	ck_assert_int_eq(bpf_skb_adjust_room(skb, IP4_BYTES, BPF_ADJ_ROOM_MAC, tunnel), 0);
	return (int)bpf_skb_adjust_room(skb, IP4_BYTES, BPF_ADJ_ROOM_MAC, tunnel);
}

START_TEST(helpers_refuse_bytes_beyond_the_frame_and_a_second_tunnel)
{
	struct native_frame frame = frame_to_vip();
	ck_assert_int_eq(native_frame_run(&frame, go_beyond_limits), -EALREADY);
}

SUITE_MAIN("native", instances_keep_their_own_maps_and_settings_and_outlive_their_programs,
           a_full_lru_map_evicts_the_entry_that_filters_have_used_least_recently,
           helpers_refuse_bytes_beyond_the_frame_and_a_second_tunnel)
