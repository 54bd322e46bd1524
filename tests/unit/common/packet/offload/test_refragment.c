// The fragments of a reassembled datagram can be read as its parts, and fit any tunnel.
#include <string.h>

#include "common/packet/offload/refragment.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

static const struct test_tuple tuples[] = {
	{ .src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 40000, .dst_port = 53 },
	{ .src = "2001:db8::7", .dst = "2001:db8::10", .src_port = 40000, .dst_port = 53 },
};

static bool read_frame(struct refragment *r, struct test_frame frame)
{
	*r = (struct refragment){ .frame_bytes = frame.len, .id = 0x1234 };
	return refragment_read(r, test_data(&frame), frame.len);
}

START_TEST(each_fragment_equals_the_one_that_the_builder_makes)
{
	for (uint32_t i = 0; i < 2 * 700; i++) {
		struct refragment r;
		struct test_frame whole = test_udp(&tuples[i % 2], NULL, 1200 + i / 2);
		ck_assert(read_frame(&r, whole));
		uint32_t at = r.payload_off;
		for (uint32_t idx = 0; idx < r.n_fragments; idx++) {
			const uint32_t n = refragment_payload_bytes(&r, idx);
			uint8_t fragment[ETH_BYTES + 1280];
			struct test_frame wanted = test_ip_proto(&tuples[i % 2], IP_PROTO_UDP, test_data(&whole) + at, n);
			test_set_fragment(&wanted, (uint16_t)((at - r.payload_off) / 8), at + n < whole.len);
			ck_assert(n > 0 && wanted.len == r.headers_bytes + n && wanted.len <= sizeof fragment);
			memcpy(fragment, test_data(&whole), r.headers_bytes);
			refragment_finish(&r, fragment, idx);
			ck_assert_mem_eq(fragment, test_data(&wanted), r.headers_bytes);
			at += n;
		}
		ck_assert_uint_eq(at, whole.len);
	}
}

START_TEST(segments_fragments_and_damaged_datagrams_stay_whole)
{
	struct refragment r;
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct test_frame f = test_udp(&tuples[is_ip6], NULL, 1600);
		f.len--;
		ck_assert(!read_frame(&r, f) && !read_frame(&r, test_tcp(&tuples[is_ip6], TCP_ACK, NULL, 1600)));
		f.len++;
		test_set_fragment(&f, 0, true);
		ck_assert(!read_frame(&r, f));
	}
}

SUITE_MAIN("refragment", each_fragment_equals_the_one_that_the_builder_makes,
           segments_fragments_and_damaged_datagrams_stay_whole)
