#include "tests/unit/cache/rig.h"

#include <bpf/bpf.h>
#include <glob.h>
#include <linux/pkt_cls.h>
#include <stdio.h>

#include "common/io/clock.h"
#include "common/packet/capture/headers.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/cache/memory.h"

enum { N_SETS = 16, MUTATED_BYTES = ETH_BYTES + 2 * IP6_BYTES + 20 };

void rig_load(struct rig *r, bool is_mux, const char *own, const char *own6)
{
	struct error err = { 0 };
	const struct ip_addr addrs[2] = { test_addr(own), test_addr(own6) };
	const struct shared_settings settings = { .is_mux = is_mux,
		                                      .n_cache_sets = N_SETS,
		                                      .n_pin_sets = is_mux ? RIG_PINS / CACHE_PIN_WAYS : 0,
		                                      .own = { shared_addr_of(&addrs[0]), shared_addr_of(&addrs[1]) } };
	ck_assert_msg(steering_init(&r->steering, &settings, 4096, &err) == 0, "%s", err.text);
	ck_assert_int_eq(r->steering.cache_refusal, 0);
}

void rig_clear(struct rig *r)
{
	memset(r->steering.cache.sets, 0, N_SETS * sizeof(struct cache_set));
	memset(r->steering.cache.board, 0, offsetof(struct cache_board, n_reported));
}

void rig_warm(struct rig *r, struct test_frame frame)
{
	struct capture_headers h;
	struct ip_addr src, dst;
	capture_read_headers(test_data(&frame), frame.len, &h);
	flow_cache_begin_iteration(r->cache, mono_from_us(clock_us(CLOCK_MONOTONIC)), NULL);
	if (!test_cache_warm(r->cache, frame, r->action))
		return;
	const struct capture_ends *e = capture_inner(&h);
	memcpy(&src, e->src, sizeof src);
	memcpy(&dst, e->dst, sizeof dst);
	const struct shared_tuple tuple = { shared_addr_of(&src), shared_addr_of(&dst), e->src_port, e->dst_port,
		                                e->protocol };
	if (r->action == CACHE_REPLY)
		reply_tables_restore(&r->steering.replies, &tuple, true);
	else
		ck_assert(steering_put(&r->steering, STEERING_VIPS, &dst, 128));
}

// It grows with each frame that the filters carry. A mux's reports are only samples.
static uint64_t count_carried(const struct rig *r)
{
	const struct cache_memory *m = &r->steering.cache;
	uint64_t n = m->n_sets != 0 && r->action != CACHE_WRAP ? m->board->n_reported : 0;
	for (uint32_t i = 0; i < m->n_sets * CACHE_WAYS; i++)
		n += m->sets[i / CACHE_WAYS].entries[i % CACHE_WAYS].counts.packets;
	return n;
}

// Returns the filter's verdict. The kernel takes no frame that ends within its IP header.
static int run_filter(struct rig *r, enum steering_filter filter, struct test_frame *frame, uint32_t gso_size)
{
	struct test_frame in = *frame;
	struct __sk_buff context = { .gso_size = gso_size };
	memset(test_data(&in) + (filter == STEERING_EGRESS ? MAC_BYTES : 0), 0, MAC_BYTES);
	frame->offset = TEST_HEADROOM;
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = test_data(&in), .data_size_in = in.len, .data_out = test_data(frame),
	            .data_size_out = TEST_FRAME_BYTES, .ctx_in = &context, .ctx_size_in = sizeof context);
	if (bpf_prog_test_run_opts(r->steering.filters[filter].fd, &run) != 0) {
		ck_assert_uint_lt(in.len, ETH_BYTES + IP6_BYTES);
		*frame = in;
		return TC_ACT_UNSPEC;
	}
	frame->len = run.data_size_out;
	return (int)run.retval;
}

bool rig_run(struct rig *r, struct test_frame *frame, uint32_t gso_size)
{
	const uint64_t before = count_carried(r);
	const int verdict = run_filter(r, r->action == CACHE_REPLY ? STEERING_EGRESS : STEERING_INGRESS, frame, gso_size);
	const bool is_carried = count_carried(r) != before;
	r->has_denied = verdict == TC_ACT_SHOT;
	ck_assert(!is_carried || verdict == TC_ACT_REDIRECT);
	return is_carried;
}

static bool run_alone(struct rig *r, struct test_frame *frame, uint32_t gso_size)
{
	struct cache_board *board = r->steering.cache.board;
	const bool is_carried = rig_run(r, frame, gso_size);
	struct cache_ticket ticket;
	memcpy(&ticket, test_data(frame) + (r->action == CACHE_REPLY ? 0 : MAC_BYTES), sizeof ticket);
	if (ticket.mark == CACHE_TICKET_MARK)
		board->lanes[ticket.lane].done = ticket.number;
	return is_carried;
}

bool rig_carries(struct rig *r, struct test_frame frame, uint32_t gso_size)
{
	return run_alone(r, &frame, gso_size);
}

void rig_deliver(struct rig *r, struct test_frame frame)
{
	ck_assert_int_eq(run_filter(r, STEERING_DELIVER, &frame, 0), TC_ACT_REDIRECT);
}

void rig_hand_back(struct rig *r, struct test_frame *frame)
{
	flow_cache_on_frame(r->cache, test_data(frame), frame->len, r->action);
	flow_cache_on_sent(r->cache);
}

static uint32_t ip_packet_end(struct test_frame *f)
{
	const uint8_t *ip = test_data(f) + ETH_BYTES;
	return ETH_BYTES + (test_is_ip6(f) ? IP6_BYTES + (uint32_t)be16_to(load16(ip + 4)) : be16_to(load16(ip + 2)));
}

void rig_assert_equal(struct test_frame *of_scalar, struct test_frame *of_kernel, const char *what)
{
	char texts[2][512];
	const uint32_t end = ip_packet_end(of_scalar);
	if (of_kernel->len < end ||
	    memcmp(test_data(of_kernel) + 2 * MAC_BYTES, test_data(of_scalar) + 2 * MAC_BYTES, end - 2 * MAC_BYTES) != 0)
		ck_abort_msg("%s\nscalar: %s\nkernel: %s", what,
		             test_format(test_data(of_scalar), of_scalar->len, texts[0], sizeof texts[0]),
		             test_format(test_data(of_kernel), of_kernel->len, texts[1], sizeof texts[1]));
}

bool rig_compare_one(struct rig *r, struct test_frame frame, rig_scalar_fn scalar, void *user,
                     struct rig_totals *totals)
{
	char text[512];
	struct test_frame of_kernel = frame;
	const bool is_carried = run_alone(r, &of_kernel, 0);
	if (!is_carried && !r->has_denied) {
		ck_assert_uint_eq(of_kernel.len, frame.len);
		ck_assert_mem_eq(test_data(&of_kernel) + 2 * MAC_BYTES, test_data(&frame) + 2 * MAC_BYTES,
		                 frame.len - 2 * MAC_BYTES);
		totals->n_left++;
		return false;
	}
	test_format(test_data(&frame), frame.len, text, sizeof text);
	ck_assert_msg(scalar(&frame, user) == is_carried, "only the filters %s %s", is_carried ? "forward" : "drop", text);
	if (is_carried)
		rig_assert_equal(&frame, &of_kernel, text);
	++*(is_carried ? &totals->n_carried : &totals->n_denied);
	return is_carried;
}

void rig_compare(struct rig *r, const struct test_frame *frame, rig_scalar_fn scalar, void *user,
                 struct rig_totals *totals)
{
	static const uint8_t flips[] = { 0x01, 0x02, 0x04, 0x10, 0x40, 0x80, 0xff };
	if (flow_cache_totals(r->cache)->n_open == 0 || !rig_compare_one(r, *frame, scalar, user, totals))
		return;
	totals->n_flows++;
	for (uint32_t i = 2 * MAC_BYTES; i < frame->len && i < MUTATED_BYTES; i++) {
		for (size_t k = 0; k < sizeof flips; k++) {
			struct test_frame other = *frame;
			test_data(&other)[i] ^= flips[k];
			(void)rig_compare_one(r, other, scalar, user, totals);
		}
	}
	for (int more = -24; more <= 30 && frame->len + 30 <= TEST_FRAME_BYTES; more += 3) {
		struct test_frame other = *frame;
		other.len += (uint32_t)more;
		(void)rig_compare_one(r, other, scalar, user, totals);
	}
}

void rig_read_corpus(const char *name, void (*take)(const uint8_t *data, size_t n))
{
	static uint8_t data[1 << 16];
	char pattern[512];
	glob_t files;
	ck_assert(text_format(pattern, sizeof pattern, TESTS_DIR "/fuzz/corpus/%s/*", name) &&
	          glob(pattern, 0, NULL, &files) == 0);
	for (size_t i = 0; i < files.gl_pathc; i++) {
		FILE *file = fopen(files.gl_pathv[i], "rb");
		ck_assert_ptr_nonnull(file);
		take(data, fread(data, 1, sizeof data, file));
		(void)fclose(file);
	}
	globfree(&files);
}
