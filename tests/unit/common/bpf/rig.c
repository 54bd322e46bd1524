#include "tests/unit/common/bpf/rig.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <glob.h>
#include <linux/if_packet.h>
#include <stdio.h>
#include <sys/mman.h>
#include <stdlib.h>

#include "common/bpf/cache/counters.h"
#include "common/packet/capture/headers.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/common/bpf/memory.h"

enum { MUTATED_BYTES = ETH_BYTES + 2 * IP6_BYTES + 20 };

#define START_NS 1000000000000000000ull

uint32_t rig_n_sets = 16;

// ---- Loading ----

static void load_natively(struct rig *r, enum native_role role, const struct shared_settings *settings)
{
	r->filters = native_load(&r->filter_set, role, settings, RIG_FLOWS, &r->machine);
}

struct rig_build rig_build = { load_natively, rig_run_natively };
bool rig_has_partial_checksums;
bool rig_is_dedicated;

static struct shared_addr shared_addr_from(const char *text)
{
	const struct ip_addr addr = test_addr(text);
	return shared_addr_of(&addr);
}

void rig_load(struct rig *r, enum native_role role, const char *own, const char *own6)
{
	const struct shared_settings settings = {
		.uplink = RIG_UPLINK,
		.port_peer = RIG_PORT_PEER,
		.machine_peer = RIG_MACHINE_PEER,
		.n_cache_sets = rig_n_sets,
		.n_pin_sets = role == NATIVE_MUX ? RIG_PINS / CACHE_PIN_WAYS : 0,
		.uses_xdp = role == NATIVE_MUX,
		.has_partial_checksums = rig_has_partial_checksums,
		.is_dedicated = rig_is_dedicated,
		.own = { shared_addr_from(own), shared_addr_from(own6) },
		.hairpin = { shared_addr_from(RIG_HAIRPIN), shared_addr_from(RIG_HAIRPIN6) },
	};
	*r = (struct rig){ .machine.now_ns = START_NS, .action = role == NATIVE_MUX ? CACHE_WRAP : CACHE_UNWRAP };
	rig_build.load(r, role, &settings);
	r->filter_set.cache.head->seed = 1; // all builds must give the same punt sequence
}

void rig_unload(struct rig *r)
{
	filter_set_fini(&r->filter_set);
	native_free(r->filters);
}

void rig_clear(struct rig *r)
{
	memset(r->filter_set.cache.sets, 0, rig_n_sets * sizeof(struct cache_set));
	memset(r->filter_set.cache.control, 0, offsetof(struct cache_control, monotonic_offset_ns));
}

void rig_forget_records(struct rig *r)
{
	const struct record_table *t = &r->filter_set.replies.records;
	for (uint32_t i = 0; t->small != NULL && i < RECORD_SMALL_BLOCKS; i++)
		memset(t->small[i].slots, 0, sizeof t->small[i].slots);
}

// The large part goes with native_reset.
static void reset_reply_tables(struct reply_tables *replies)
{
	struct reply_tables small = { .object = replies->object, .records = replies->records, .n_spare = replies->n_spare };
	small.records.large = replies->records.small = NULL;
	replies->records.signs = NULL;
	reply_tables_fini(replies);
	*replies = small;
	if (small.object != NULL) // the pages come back as zeros
		CHECK(madvise(small.records.small, RECORD_SMALL_BLOCKS * sizeof(struct record_block), MADV_DONTNEED) == 0);
}

void rig_reset(struct rig *r)
{
	const struct cache_memory *m = &r->filter_set.cache;
	reset_reply_tables(&r->filter_set.replies);
	native_reset(r->filters);
	r->filter_set.summary = (struct shared_summary){ 0 };
	rig_clear(r);
	*m->head = (struct cache_head){ .seed = m->head->seed };
	r->machine = (struct native_machine){ .now_ns = START_NS };
}

// ---- The program's part ----

void rig_put(struct rig *r, enum address_set_id set, const char *addr)
{
	const struct ip_addr parsed = test_addr(addr);
	CHECK(filter_set_put(&r->filter_set, set, &parsed, 128));
}

void rig_update_map(struct rig *r, const char *map, const void *key, const void *value)
{
	CHECK(bpf_map_update_elem(bpf_object__find_map_fd_by_name(r->filter_set.object, map), key, value, BPF_ANY) == 0);
	CHECK(filter_set_note_filled(&r->filter_set, SHARED_ROUTES));
}

void rig_advance(struct rig *r, uint64_t us)
{
	r->machine.now_ns += us * 1000;
	flow_cache_begin_iteration(r->cache, mono_from_us(r->machine.now_ns / 1000), NULL);
}

void rig_warm(struct rig *r, struct test_frame frame)
{
	struct capture_headers h;
	struct ip_addr src, dst;
	capture_read_headers(test_data(&frame), frame.len, &h);
	rig_advance(r, 0);
	const uint32_t n_open = flow_cache_totals(r->cache)->n_open;
	if (r->warm_program != NULL)
		r->warm_program(frame);
	const bool has_program_opened = flow_cache_totals(r->cache)->n_open > n_open;
	if (!test_cache_warm(r->cache, frame, r->action) && !has_program_opened)
		return;
	const struct capture_ends *e = capture_inner(&h);
	memcpy(&src, e->src, sizeof src);
	memcpy(&dst, e->dst, sizeof dst);
	const struct shared_tuple tuple = { shared_addr_of(&src), shared_addr_of(&dst), e->src_port, e->dst_port,
		                                e->protocol };
	if (r->action == CACHE_REPLY)
		reply_tables_restore(&r->filter_set.replies, &tuple, true);
	else
		CHECK(filter_set_put(&r->filter_set, ADDRESS_SET_VIPS, &dst, 128));
}

// ---- Running ----

static uint64_t count_unread(const struct record_table *t)
{
	uint64_t n = 0;
	uint32_t at = 0;
	do {
		struct record_batch batch;
		at = record_table_find_dirty(t, at, &batch);
		for (uint32_t i = 0; i < batch.n; i++) {
			const struct record_block *b = record_table_block(t, batch.places[i]);
			CHECK(b != NULL);
			const uint64_t *volumes = b->records[batch.places[i] % RECORD_SLOTS].volumes;
			n += (volumes[0] >> RECORD_BYTE_BITS) + (volumes[1] >> RECORD_BYTE_BITS);
			record_table_postpone(t, batch.places[i]);
		}
	} while (at != 0);
	return n;
}

uint64_t rig_count_carried(const struct rig *r)
{
	const struct cache_memory *m = &r->filter_set.cache;
	uint64_t n = m->records != NULL ? count_unread(m->records) : 0;
	static struct cache_arena arena;
	const struct counters counters = { .arena = &arena, .n_cpus = m->n_cpus };
	arena.items = m->arena;
	for (uint32_t i = 0; i < m->n_sets * CACHE_WAYS; i++) {
		const struct cache_entry *e = &m->sets[i / CACHE_WAYS].entries[i % CACHE_WAYS];
		n += e->counts.packets;
		if (e->counters != 0 && m->sets[i / CACHE_WAYS].tags[i % CACHE_WAYS] != CACHE_FREE)
			n += counters_read(&counters, e->counters).counts.packets;
	}
	return n;
}

static uint32_t packet_type_of(const uint8_t *dst_mac)
{
	if (memcmp(dst_mac, "\xff\xff\xff\xff\xff\xff", MAC_BYTES) == 0)
		return PACKET_BROADCAST;
	if ((dst_mac[0] & 1) != 0)
		return PACKET_MULTICAST;
	return memcmp(dst_mac, &(struct mac){ 0 }, MAC_BYTES) == 0 ? PACKET_HOST : PACKET_OTHERHOST;
}

static void count_clone(void *user, const struct native_frame *frame, struct native_target target)
{
	struct rig *r = user;
	r->n_clones++;
	r->clone_target = target;
}

int rig_filter(struct rig *r, enum filter_id filter, struct test_frame *frame, struct __sk_buff context)
{
	memmove(frame->buf + TEST_HEADROOM, test_data(frame), frame->len);
	frame->offset = TEST_HEADROOM;
	context.len = frame->len;
	context.pkt_type = packet_type_of(test_data(frame));
	if (context.ifindex == 0)
		context.ifindex = RIG_UPLINK;
	r->last = (struct native_frame){ context, test_data(frame), TEST_FRAME_BYTES, .on_clone = count_clone, .user = r };
	r->last.is_encapsulated = r->is_encapsulated;
	r->n_clones = 0;
	r->verdict = frame->len >= ETH_BYTES ? rig_build.run(r, filter) : TC_ACT_UNSPEC; // no driver passes on less
	frame->len = r->last.skb.len;
	return r->verdict;
}

static int run_filter(struct rig *r, enum filter_id filter, struct test_frame *frame, uint32_t gso_size)
{
	if (filter == FILTER_FROM_VM)
		memcpy(test_data(frame), &RIG_GATEWAY_MAC, MAC_BYTES);
	else if (filter != FILTER_DELIVER || !r->serves_vm)
		memset(test_data(frame) + (filter == FILTER_EGRESS ? MAC_BYTES : 0), 0, MAC_BYTES);
	return rig_filter(r, filter, frame, (struct __sk_buff){ .gso_size = gso_size });
}

void rig_run_everywhere(struct rig *r, const struct test_frame *frame)
{
	for (enum filter_id filter = 0; filter < N_FILTERS; filter++) {
		struct test_frame copies[2] = { *frame, *frame };
		if (r->filter_set.filters[filter].fd < 0)
			continue;
		(void)rig_filter(r, filter, &copies[0], (struct __sk_buff){ 0 });
		(void)run_filter(r, filter, &copies[1], 0);
	}
}

bool rig_run(struct rig *r, struct test_frame *frame, uint32_t gso_size)
{
	const uint64_t before = rig_count_carried(r);
	const enum filter_id of_replies = r->serves_vm ? FILTER_FROM_VM : FILTER_EGRESS;
	const int verdict = run_filter(r, r->action == CACHE_REPLY ? of_replies : FILTER_INGRESS, frame, gso_size);
	const bool is_carried = rig_count_carried(r) != before;
	CHECK(!is_carried || verdict == TC_ACT_REDIRECT || (verdict == TC_ACT_UNSPEC && r->action != CACHE_REPLY));
	return is_carried;
}

static struct punt_seq ticket_of(const struct rig *r, struct test_frame *frame)
{
	struct punt_seq stamp;
	memcpy(&stamp, test_data(frame) + (r->action == CACHE_REPLY ? 0 : MAC_BYTES), sizeof stamp);
	return stamp;
}

static bool run_alone(struct rig *r, struct test_frame *frame, uint32_t gso_size)
{
	const bool is_carried = rig_run(r, frame, gso_size);
	const struct punt_seq stamp = ticket_of(r, frame);
	if (stamp.mark == PUNT_SEQ_MARK)
		r->filter_set.cache.control->lanes[stamp.lane].done = stamp.number;
	return is_carried;
}

bool rig_carries(struct rig *r, struct test_frame frame, uint32_t gso_size)
{
	return run_alone(r, &frame, gso_size);
}

enum punt_reason rig_punt_reason(struct rig *r, struct test_frame frame, uint32_t gso_size)
{
	struct test_frame out = frame;
	if (rig_run(r, &out, gso_size))
		return PUNT_NONE;
	const struct punt_seq stamp = ticket_of(r, &out);
	const uint32_t of_replies = r->serves_vm ? RIG_VM_LINK : RIG_MACHINE_PEER;
	const uint32_t program = r->action == CACHE_REPLY ? of_replies : RIG_PORT_PEER;
	if (r->last.target.ifindex != program || stamp.mark != PUNT_SEQ_MARK || !stamp.has_reason)
		rig_fail("it does not reach the program with a ticket", &frame);
	rig_assert_untouched(&out, &frame);
	return stamp.reason;
}

void rig_deliver(struct rig *r, struct test_frame frame)
{
	(void)run_filter(r, FILTER_DELIVER, &frame, 0);
}

void rig_hand_back(struct rig *r, struct test_frame *frame)
{
	flow_cache_on_frame(r->cache, test_data(frame), frame->len, r->action);
	flow_cache_on_sent(r->cache);
}

// ---- Comparing ----

static void print_frame(const char *what, struct test_frame *f)
{
	char text[512];
	(void)fprintf(stderr, "%s: %s\n", what, test_format(test_data(f), f->len, text, sizeof text));
	for (uint32_t i = 0; i < f->len && i < MUTATED_BYTES; i++)
		(void)fprintf(stderr, i % 2 == 0 ? " %02x" : "%02x", test_data(f)[i]);
	(void)fputc('\n', stderr);
}

void rig_fail(const char *problem, struct test_frame *frame)
{
	print_frame(problem, frame);
	abort();
}

static bool have_same_start(struct test_frame *a, struct test_frame *b, uint32_t end)
{
	const uint32_t from = 2 * MAC_BYTES;
	return end <= from || memcmp(test_data(a) + from, test_data(b) + from, end - from) == 0;
}

static uint32_t ip_packet_end(struct test_frame *f)
{
	const uint8_t *ip = test_data(f) + ETH_BYTES;
	return ETH_BYTES + (test_is_ip6(f) ? IP6_BYTES + (uint32_t)be16_to(load16(ip + 4)) : be16_to(load16(ip + 2)));
}

void rig_assert_equal(struct test_frame *of_scalar, struct test_frame *of_filters, struct test_frame *original)
{
	const uint32_t end = ip_packet_end(of_scalar);
	if (of_filters->len >= end && have_same_start(of_scalar, of_filters, end))
		return;
	print_frame("scalar path", of_scalar);
	print_frame("filters", of_filters);
	rig_fail("these differ, for", original);
}

void rig_assert_untouched(struct test_frame *of_filters, struct test_frame *original)
{
	if (of_filters->len == original->len && have_same_start(of_filters, original, original->len))
		return;
	print_frame("filters", of_filters);
	rig_fail("they have changed a frame that they do not carry", original);
}

// Returns true if a frame has a substitute of its source port, as that of a direct flow whose tuple is taken.
static bool is_remapped(struct test_frame *of_filters, struct test_frame *original)
{
	uint32_t off = ETH_BYTES;
	while (off + 2 < original->len && load16(test_data(of_filters) + off) == load16(test_data(original) + off))
		off += 2;
	for (uint32_t remap = 1; off + 2 < original->len && remap <= RECORD_REMAPS; remap++)
		if (load16(test_data(of_filters) + off) == record_remap_port(load16(test_data(original) + off), remap))
			return true;
	return false;
}

bool rig_compare_one(struct rig *r, struct test_frame frame, rig_scalar_fn scalar, void *user,
                     struct rig_totals *totals)
{
	struct test_frame of_filters = frame;
	const bool is_carried = run_alone(r, &of_filters, 0);
	const bool is_with_worker = r->serves_vm && r->action == CACHE_REPLY; // its socket has what the filter drops
	if (!is_carried && (r->verdict != TC_ACT_SHOT || is_with_worker)) {
		if (r->verdict != TC_ACT_UNSPEC || !is_remapped(&of_filters, &frame))
			rig_assert_untouched(&of_filters, &frame);
		totals->n_left++;
		return false;
	}
	struct test_frame of_scalar = frame;
	if (scalar(&of_scalar, user) != is_carried)
		rig_fail(is_carried ? "only the filters forward" : "only the filters drop", &frame);
	if (is_carried)
		rig_assert_equal(&of_scalar, &of_filters, &frame);
	++*(is_carried ? &totals->n_carried : &totals->n_denied);
	return is_carried;
}

void rig_compare(struct rig *r, const struct test_frame *frame, rig_scalar_fn scalar, void *user,
                 struct rig_totals *totals)
{
	static const uint8_t flips[] = { 0x01, 0x02, 0x04, 0x10, 0x40, 0x80, 0xff };
	if (flow_cache_totals(r->cache)->n_open == 0)
		return;
	if (!rig_compare_one(r, *frame, scalar, user, totals) && !(r->varies_drops && r->verdict == TC_ACT_SHOT))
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
	CHECK(text_format(pattern, sizeof pattern, TESTS_DIR "/fuzz/corpus/%s/*", name) &&
	      glob(pattern, 0, NULL, &files) == 0);
	for (size_t i = 0; i < files.gl_pathc; i++) {
		FILE *file = fopen(files.gl_pathv[i], "rb");
		CHECK(file != NULL);
		take(data, fread(data, 1, sizeof data, file));
		(void)fclose(file);
	}
	globfree(&files);
}
