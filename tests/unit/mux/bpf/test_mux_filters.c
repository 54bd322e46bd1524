// A mux's real filters against its scalar path: the golden tables, the fuzz corpus, random sites, and the punts.
#include "tests/support/suite.h"

#include <stdio.h>

#include "common/packet/checksum.h"
#include "mux/core/path/encap_sources.h"
#include "tests/golden/table.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/common/bpf/builds.h"
#include "tests/unit/mux/bpf/mux_rig.h"

static struct rig rig;
static struct rig_totals totals;
static struct fixture *mux;
static enum rig_path path;

static void load_filters(void)
{
	rig_load(&rig, NATIVE_MUX, MUX_ADDRESS, MUX_ADDRESS6);
	rig.path = path;
	totals = (struct rig_totals){ 0 };
}

static void offer(struct fixture *f, struct test_frame frame)
{
	struct mux_cache *cache = mux_rig_start(&rig, f);
	rig_warm(&rig, frame);
	rig_compare(&rig, &frame, mux_rig_process, f, &totals);
	rig_run_everywhere(&rig, &frame);
	mux_cache_destroy(cache);
}

static void finish(const char *what, unsigned least_flows)
{
	printf("%s: %u flows, %u frames carried, %u denied, %u left to the mux\n", what, totals.n_flows, totals.n_carried,
	       totals.n_denied, totals.n_left);
	ck_assert_uint_ge(totals.n_flows, least_flows);
	ck_assert(path != RIG_XDP || rig.n_by_xdp > totals.n_carried / 10);
	rig_unload(&rig);
}

// On a shared uplink the kernel finds the gateway, so a mux never lacks one.
static bool has_gateway;

static bool note_gateway(void *world, const char *words)
{
	has_gateway &= strcmp(words, "no gateway") != 0;
	return golden_world.set(world, words);
}

static void *create_with_gateway(void)
{
	has_gateway = true;
	return golden_world.create();
}

static const char *offer_and_send(void *world, const char *port, struct test_frame *frame, struct test_frame *ret_out)
{
	if (has_gateway)
		offer(world, *frame);
	return golden_world.send(world, port, frame, ret_out);
}

START_TEST(the_filters_agree_with_the_mux_on_the_golden_tables)
{
	struct golden_world world = golden_world;
	world.create = create_with_gateway;
	world.set = note_gateway;
	world.send = offer_and_send;
	load_filters();
	ck_assert_uint_eq(golden_run_all(TESTS_DIR "/golden/mux*.golden", &world).n_failed, 0);
	finish("golden tables", 50);
}

static void offer_input(const uint8_t *data, size_t n)
{
	for (size_t at = 0; at + 2 + ETH_BYTES <= n;) {
		struct test_frame frame = { .offset = TEST_HEADROOM, .len = load16(data + at) & 2047 };
		at += 2;
		frame.len = frame.len <= n - at ? frame.len : (uint32_t)(n - at);
		memcpy(test_data(&frame), data + at, frame.len);
		at += frame.len;
		offer(mux, frame);
	}
}

START_TEST(the_filters_agree_with_the_mux_on_the_fuzz_corpus)
{
	unsigned seed = 4711; // the VIPs of tests/fuzz/mux
	load_filters();
	mux = fixture_create(MUX_ADDRESS);
	for (unsigned i = 1; i <= 8; i++)
		fixture_put_vip(mux, test_random_vip(&seed, i + 8));
	for (unsigned i = 1; i <= 4; i++)
		fixture_put_vip(mux, test_random_vip6(&seed, i + 8));
	rig_read_corpus("mux", offer_input);
	fixture_destroy(mux);
	finish("fuzz corpus", 50);
}

// Most random frames are for ports that no endpoint has.
static struct test_frame frame_to_endpoint(unsigned *seed)
{
	for (;;) {
		struct parsed p;
		struct test_frame frame = random_frame(seed, 30);
		if (test_parse(test_data(&frame), frame.len, &p) == DROP_NONE && be16_to(p.dst_port) - 80u < 2)
			return frame;
	}
}

START_TEST(the_filters_agree_with_the_mux_on_histories_pins_stand_ins_lists_and_sources)
{
	unsigned seed = test_seed();
	uint64_t n_pin_hits = 0;
	load_filters();
	mux = mux_rig_create(&rig);
	mux_rig_add_random_site(mux, &seed);
	for (int round = 0; round < 400; round++) {
		struct mux_counters of_filters = { 0 };
		struct test_frame pins = random_pins(mux, &seed);
		(void)fixture_send(mux, &pins);
		mux->worker.spreads_sources = round % 2 == 0;
		struct mux_cache *cache = mux_rig_start(&rig, mux);
		mux_cache_update(cache);
		for (int i = 0; i < 100; i++) {
			const struct test_frame frame = i % 10 == 0 ? random_frame(&seed, 30) : frame_to_endpoint(&seed);
			rig_warm(&rig, frame);
			const struct mux_counters before = mux->worker.counters;
			if (!rig_compare_one(&rig, frame, mux_rig_process, mux, &totals))
				continue;
			of_filters.pin_hits += mux->worker.counters.pin_hits - before.pin_hits;
			of_filters.history_packets += mux->worker.counters.history_packets - before.history_packets;
		}
		const struct mux_counters before = mux->worker.counters;
		flow_cache_begin_iteration(rig.cache, mono_from_us(UINT64_MAX / 2000), NULL);
		mux_cache_update(cache);
		ck_assert_uint_eq(mux->worker.counters.pin_hits - before.pin_hits, of_filters.pin_hits);
		ck_assert_uint_eq(mux->worker.counters.history_packets - before.history_packets, of_filters.history_packets);
		n_pin_hits += of_filters.pin_hits;
		mux_cache_destroy(cache);
	}
	ck_assert(totals.n_carried > 1000 && totals.n_denied > 10 && n_pin_hits > 0);
	mux_rig_destroy(mux);
	finish("random site", 0);
}

static struct test_frame segment(uint32_t n_bytes)
{
	const struct test_tuple t = { .src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 40000, .dst_port = 80 };
	return test_tcp(&t, TCP_ACK, NULL, n_bytes - IP4_BYTES - 20);
}

static bool carries(struct test_frame frame)
{
	return rig_run(&rig, &frame, 0);
}

START_TEST(no_packet_overtakes_one_that_the_worker_has_and_the_lease_ends)
{
	struct test_frame queue[2] = { segment(100), segment(100) };
	load_filters();
	mux = golden_world.create();
	struct mux_cache *cache = mux_rig_start(&rig, mux);
	rig_warm(&rig, queue[0]);
	struct test_frame too_long = segment(MUX_MTU - 19);
	ck_assert(!rig_run(&rig, &too_long, 0) && !rig_run(&rig, &queue[1], 0));
	rig_hand_back(&rig, &too_long);
	ck_assert(!rig_run(&rig, &queue[0], 0)); // the second one is still on its way
	rig_hand_back(&rig, &queue[1]);
	rig_hand_back(&rig, &queue[0]);
	ck_assert(carries(segment(100)) && carries(segment(MUX_MTU - 20)));
	rig.filter_set.cache.head->until_ns = 1;
	ck_assert(!carries(segment(100)));
	mux_cache_destroy(cache);
	fixture_destroy(mux);
	rig_unload(&rig);
}

START_TEST(the_filters_and_the_mux_choose_one_outer_source_for_the_machines_own_packets)
{
	const struct ip_prefix sources = { test_addr("10.0.4.0"), 28 };
	const struct test_tuple t = { .src = MUX_ADDRESS, .dst = "203.0.113.10", .src_port = 40000, .dst_port = 80 };
	const struct test_frame frame = test_tcp(&t, TCP_ACK, NULL, 0);
	load_filters();
	mux = golden_world.create();
	encap_sources_init(&mux->worker.settings.encap_sources, &sources, 1, mux->worker.settings.address, ENCAP_TTL);
	mux->worker.spreads_sources = true;
	offer(mux, frame);
	fixture_destroy(mux);
	finish("own packets", 1);
}

// The last byte of the DIP to which the filters send this segment. Only one with PSH has data.
static uint8_t dip_of(uint16_t client_port, uint8_t flags, uint32_t seq)
{
	const struct test_tuple t = {
		.src = "198.51.100.7", .dst = "203.0.113.10", .src_port = client_port, .dst_port = 80
	};
	struct test_frame frame = test_tcp(&t, flags, NULL, (flags & TCP_PSH) != 0 ? 10 : 0);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&frame) + ETH_BYTES + IP4_BYTES);
	tcp->seq = tcp->ack = be32_from(seq);
	ck_assert(rig_run(&rig, &frame, 0));
	return test_data(&frame)[ETH_BYTES + IP4_BYTES - 1];
}

// A test cannot move the kernel's clock, so it moves what the filters have noted.
static void age_waiters(uint32_t by_ms)
{
	for (uint32_t i = 0; i < CACHE_WAITERS; i++)
		rig.filter_set.cache.control->waiters[i].seen_ms -= by_ms;
}

START_TEST(a_connection_stays_with_a_silent_server_until_its_own_client_repeats_a_segment)
{
	struct change host = test_put_node(OBJECT_HOST, "server1", "10.1.1.1");
	host.node.is_shared = true;
	load_filters();
	mux = mux_rig_create(&rig);
	fixture_change(mux, host);
	fixture_change(mux, test_put_dip("10.1.1.1", "server1", "eth"));
	fixture_put_vip(mux, test_letters_vip("203.0.113.10", "a"));
	struct mux_cache *cache = mux_rig_start(&rig, mux);
	rig_warm(&rig, segment(100));
	mux_rig_avoid(test_letter('a'));
	fixture_put_vip(mux, test_letters_vip("203.0.113.10", "a b"));
	mux->worker.tables = mux->tables;
	mux_cache_on_change(cache, &mux->store, mux->avoided);
	for (uint32_t seq = 100; seq < 200; seq += 10) {
		ck_assert(dip_of(1, TCP_ACK, seq) == 1 && dip_of(2, TCP_ACK, seq) == 1);
		age_waiters(200);
		ck_assert(dip_of(1, TCP_ACK | TCP_PSH, seq) == 1); // the next request has the numbers of that ACK
		age_waiters(200);
	}
	ck_assert(dip_of(3, TCP_SYN, 1) == 2 && dip_of(3, TCP_ACK, 2) == 2);
	ck_assert(dip_of(1, TCP_ACK | TCP_PSH, 190) == 2 && dip_of(1, TCP_ACK, 200) == 2 && dip_of(2, TCP_ACK, 200) == 1);
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
}

// As a sender leaves it to its NIC.
static void make_checksum_partial(struct test_frame *f, uint8_t protocol)
{
	const uint32_t l4_off = ETH_BYTES + (test_is_ip6(f) ? IP6_BYTES : IP4_BYTES);
	const uint32_t addr_bytes = test_is_ip6(f) ? 32 : 8;
	uint8_t *l4 = test_data(f) + l4_off;
	const uint32_t sum = checksum_add(l4 - addr_bytes, addr_bytes, be16_from((uint16_t)(f->len - l4_off + protocol)));
	store16(l4 + (protocol == IP_PROTO_TCP ? 16 : 6), checksum_fold(sum));
}

static void send_with_partial_checksum(struct test_frame whole, uint8_t protocol)
{
	struct test_frame partial = whole;
	struct test_frame out;
	make_checksum_partial(&partial, protocol);
	rig_warm(&rig, whole);
	ck_assert(rig_compare_one(&rig, whole, mux_rig_process, mux, &totals));
	out = partial;
	rig.completed = &whole;
	ck_assert(rig_run(&rig, &out, 0));
	rig.completed = NULL;
	ck_assert(mux_rig_process(&whole, mux));
	rig_assert_equal(&whole, &out, &partial);
}

START_TEST(a_partial_checksum_leaves_complete_at_any_length)
{
	static const struct test_tuple flows[] = {
		{ .src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 40000, .dst_port = 80 },
		{ .src = "2001:db8:c::7", .dst = "2001:db8::10", .src_port = 40000, .dst_port = 80 },
	};
	uint8_t payload[1300];
	unsigned seed = 1;
	for (size_t i = 0; i < sizeof payload; i++)
		payload[i] = (uint8_t)pick(&seed, 256);
	rig_has_partial_checksums = true;
	load_filters();
	rig_has_partial_checksums = false;
	mux = mux_rig_create(&rig);
	mux_rig_add_vip(mux, flows[0].dst, "10.1.1.1");
	mux_rig_add_vip(mux, flows[1].dst, "2001:db8:1::1");
	struct mux_cache *cache = mux_rig_start(&rig, mux);
	for (uint32_t i = 0; i < 2 * sizeof payload; i++) {
		send_with_partial_checksum(test_tcp(&flows[i % 2], TCP_ACK, payload, i / 2), IP_PROTO_TCP);
		send_with_partial_checksum(test_udp(&flows[i % 2], payload, i / 2), IP_PROTO_UDP);
	}
	ck_assert(path != RIG_XDP || rig.n_by_xdp > totals.n_carried); // which counts only the complete ones
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
}

// ---- Closed ports, leases, pings and fragments ----

enum { WEB, WITH_SNAT, WHOLE, STRAY_VIPS };
static const char *const stray_vips[2][STRAY_VIPS] = { { "203.0.113.1", "203.0.113.2", "203.0.113.3" },
	                                                   { "2001:db8::1", "2001:db8::2", "2001:db8::3" } };

static void add_stray_vips(bool is_ip6)
{
	const char *const *vips = stray_vips[is_ip6];
	const char *dips[] = { is_ip6 ? "2001:db8:1::1" : "10.1.1.1", is_ip6 ? "2001:db8:1::2" : "10.1.1.2" };
	struct vip_config *vip = test_empty_vip(vips[WEB]);
	(void)test_add_endpoint(vip, IP_PROTO_TCP, 80, 0, dips[0], 80);
	(void)test_add_endpoint(vip, IP_PROTO_TCP, 1020, 1700, dips[0], 0);
	fixture_change(mux, test_put_valid_vip(vip));
	vip = test_empty_vip(vips[WITH_SNAT]);
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 80, 0, dips[0], 80);
	vip->snat_dips[vip->n_snat_dips++] = test_addr(dips[0]);
	fixture_change(mux, test_put_valid_vip(vip));
	for (uint16_t i = 0; i < 20; i++)
		fixture_lease(mux, vips[WITH_SNAT], dips[i % 2], 1024 + 24 * i, 8);
	struct endpoint lists = { 0 };
	test_add_access(&lists, is_ip6 ? "2001:db8:c::4/126" : "198.51.100.4/30", false);
	vip = test_empty_vip(vips[WHOLE]);
	vip->vm = (struct vip_vm){ .dip = test_addr(dips[1]), .n_access = lists.n_access, .access = lists.access };
	fixture_change(mux, test_put_valid_vip(vip));
}

static struct mux_cache *start_with_stray_vips(void)
{
	const struct ip_prefix sources[] = { { test_addr("10.0.4.0"), 28 }, { test_addr("2001:db8:4::"), 124 } };
	load_filters();
	mux = mux_rig_create(&rig);
	encap_sources_init(&mux->worker.settings.encap_sources, sources, 2, mux->worker.settings.address, ENCAP_TTL_MAX);
	mux->worker.spreads_sources = true;
	add_stray_vips(false);
	add_stray_vips(true);
	return mux_rig_start(&rig, mux);
}

static struct test_frame fragment_of(const struct test_tuple *t, uint16_t piece)
{
	struct test_frame f = test_udp(t, NULL, 56);
	test_set_fragment(&f, piece * 8, piece < 2);
	return f;
}

static void compare_stray(struct test_frame frame)
{
	rig_warm(&rig, frame);
	(void)rig_compare_one(&rig, frame, mux_rig_process, mux, &totals);
}

// The scalar path gets each frame that the filters decide, so each of its counters doubles when theirs are added.
static void assert_counted_alike(struct mux_cache *cache)
{
	static struct vip_counters vips;
	struct mux_counters of_scalar = mux->worker.counters;
	const struct mux_counters *sum = &mux->worker.counters;
	vips = mux->vips;
	rig_advance(&rig, CACHE_SWEEP_US);
	mux_cache_update(cache);
	for (int reason = 0; reason < DROP_REASON_COUNT; reason++)
		ck_assert_msg(sum->drops[reason] == 2 * of_scalar.drops[reason], "drops for reason %d", reason);
	ck_assert(sum->rx_packets == 2 * of_scalar.rx_packets && sum->forwarded_bytes == 2 * of_scalar.forwarded_bytes);
	ck_assert(sum->snat_bytes == 2 * of_scalar.snat_bytes && sum->whole_packets == 2 * of_scalar.whole_packets);
	for (uint32_t slot = 0; slot < 2 * STRAY_VIPS; slot++) {
		ck_assert_uint_eq(mux->vips.endpoints[slot].bytes, 2 * vips.endpoints[slot].bytes);
		ck_assert_uint_eq(mux->vips.snat[slot].packets, 2 * vips.snat[slot].packets);
		ck_assert_uint_eq(mux->vips.refused[slot].bytes, 2 * vips.refused[slot].bytes);
	}
}

START_TEST(the_filters_decide_and_count_strays_as_the_mux_does)
{
	static const uint16_t edges[] = { 0, 79, 80, 81, 1019, 1020, 1023, 1024, 1700, 1701, 65535 };
	char client[32];
	unsigned seed = test_seed();
	rig_n_sets = 256;
	struct mux_cache *cache = start_with_stray_vips();
	for (unsigned i = 0; i < 3000; i++) {
		const bool is_ip6 = pick(&seed, 2) == 0;
		const unsigned vip = pick(&seed, STRAY_VIPS);
		ck_assert(text_format(client, sizeof client, is_ip6 ? "2001:db8:c::%u" : "198.51.100.%u", 1 + pick(&seed, 20)));
		struct test_tuple t = { client, stray_vips[is_ip6][vip], 40000, .dst_port = (uint16_t)pick(&seed, 2000) };
		if (i % 3 == 0)
			t.dst_port = edges[pick(&seed, sizeof edges / sizeof *edges)];
		compare_stray(i % 2 == 0 ? test_udp(&t, NULL, i % 100) : test_tcp(&t, TCP_SYN, NULL, 0));
		if (vip == WHOLE)
			compare_stray(test_icmp(&t, is_ip6 ? ICMP6_ECHO : ICMP_ECHO, 0, 7, 1, NULL, i % 100));
		for (uint16_t piece = 0; piece < 3; piece++)
			compare_stray(fragment_of(&t, piece));
	}
	const struct mux_counters *c = &mux->worker.counters;
	ck_assert(c->drops[DROP_NO_ENDPOINT] > 1000 && c->drops[DROP_SNAT_NO_LEASE] > 200 &&
	          c->drops[DROP_FRAGMENT] > 3000);
	ck_assert(c->drops[DROP_ACCESS_DENIED] > 200 && c->snat_packets > 30 && c->whole_packets > 3000);
	const uint64_t rx_bytes = c->rx_bytes;
	assert_counted_alike(cache);
	ck_assert_uint_eq(c->rx_bytes, 2 * rx_bytes);
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	finish("strays", 0);
}

// No port in use has an entry here, so the port map meets each packet.
START_TEST(a_port_map_drops_exactly_the_ports_that_the_mux_drops)
{
	struct mux_cache *cache = start_with_stray_vips();
	for (unsigned i = 0; i < 4; i++) {
		const bool is_ip6 = i >= 2;
		const unsigned vip = i % 2 == 0 ? WEB : WITH_SNAT;
		const char *client = is_ip6 ? "2001:db8:c::1" : "198.51.100.1";
		for (uint16_t port = 1; port <= 2100; port++) {
			const struct test_tuple t = { client, stray_vips[is_ip6][vip], 40000, .dst_port = port };
			struct test_frame frame = vip == WEB ? test_tcp(&t, TCP_SYN, NULL, 0) : test_udp(&t, NULL, 0);
			if (port == 1)
				rig_warm(&rig, frame);
			ck_assert(!carries(frame));
			ck_assert_msg((rig.verdict == TC_ACT_SHOT) != mux_rig_process(&frame, mux), "port %u", port);
		}
	}
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
}

// A fragment without its first one waits at the mux, so only the drops of whole packets have the same reasons.
START_TEST(the_filters_leave_each_unusual_stray_to_the_mux)
{
	struct mux_cache *cache = start_with_stray_vips();
	rig.varies_drops = true;
	for (unsigned i = 0; i < 2 * STRAY_VIPS; i++) {
		const bool is_ip6 = i >= STRAY_VIPS;
		const struct test_tuple t = { is_ip6 ? "2001:db8:c::1" : "198.51.100.1", stray_vips[is_ip6][i % STRAY_VIPS],
			                          40000, 1032, .ttl = 3 };
		const struct test_frame frames[] = {
			test_udp(&t, NULL, 8), test_tcp(&t, TCP_SYN, NULL, 0),
			fragment_of(&t, 0),    fragment_of(&t, 1),
			fragment_of(&t, 2),    test_icmp(&t, is_ip6 ? ICMP6_ECHO : ICMP_ECHO, 0, 7, 1, NULL, 8)
		};
		for (size_t k = 0; k < sizeof frames / sizeof *frames; k++) {
			rig_warm(&rig, frames[k]);
			rig_compare(&rig, &frames[k], mux_rig_process, mux, &totals);
		}
	}
	const uint64_t *drops = mux->worker.counters.drops;
	for (int reason = 0; reason < DROP_REASON_COUNT; reason++) {
		const bool is_of_datagram =
			reason == DROP_FRAGMENT || reason == DROP_FRAGMENT_OVERLAP || reason == DROP_FRAGMENT_HOLD_FULL;
		const bool is_of_port =
			reason == DROP_NO_ENDPOINT || reason == DROP_SNAT_NO_LEASE || reason == DROP_ACCESS_DENIED;
		ck_assert_msg(drops[reason] == 0 || is_of_datagram || is_of_port, "drops for reason %d", reason);
	}
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	finish("varied strays", 28);
}

// ---- A dedicated uplink ----

static void add_gateway(const char *addr, const struct mac *mac)
{
	if (strchr(addr, ':') != NULL)
		ck_assert(neighbor_table_insert6(&mux->worker.neighbors6, test_ip6(addr)));
	else
		ck_assert(neighbor_table_insert(&mux->worker.neighbors, test_ip4(addr)));
	fixture_resolve(mux, addr, mac);
}

// Returns how many of 100 flows the filters send to the fixture's first gateway.
static unsigned compare_gateways(const char *client, const char *vip)
{
	unsigned n_first = 0;
	for (uint16_t port = 1; port <= 100; port++) {
		struct test_frame of_scalar = test_udp(&(struct test_tuple){ client, vip, port, .dst_port = 80 }, NULL, 0);
		struct test_frame of_filters = of_scalar;
		rig_warm(&rig, of_filters);
		ck_assert(rig_run(&rig, &of_filters, 0) && mux_rig_process(&of_scalar, mux));
		ck_assert_mem_eq(test_data(&of_filters), test_data(&of_scalar), MAC_BYTES);
		n_first += memcmp(test_data(&of_filters), &GATEWAY_MAC, MAC_BYTES) == 0;
	}
	return n_first;
}

static struct mux_cache *start_dedicated(void)
{
	rig_is_dedicated = true;
	load_filters();
	rig_is_dedicated = false;
	mux = mux_rig_create(&rig);
	mux_rig_add_vip(mux, "203.0.113.10", "10.1.1.1");
	mux_rig_add_vip(mux, "2001:db8::10", "2001:db8:1::1");
	return mux_rig_start(&rig, mux);
}

START_TEST(on_a_dedicated_uplink_each_flow_takes_the_workers_gateway)
{
	struct mux_cache *cache = start_dedicated();
	add_gateway("10.0.0.2", &(struct mac){ { 2, 0, 0, 0, 0, 4 } });
	add_gateway("fe80::2", &(struct mac){ { 2, 0, 0, 0, 0, 6 } });
	mux_cache_update(cache);
	ck_assert_double_eq_tol(compare_gateways("198.51.100.7", "203.0.113.10"), 50, 25);
	ck_assert_double_eq_tol(compare_gateways("2001:db8:c::7", "2001:db8::10"), 50, 25);
	ck_assert_uint_eq(rig.n_by_xdp, path == RIG_XDP ? 200 : 0);
	mux->worker.neighbors.entries[0].is_avoided = true;
	mux_cache_update(cache);
	ck_assert_uint_eq(compare_gateways("198.51.100.7", "203.0.113.10"), 0);
	mux->worker.neighbors.entries[1].has_mac = false;
	mux_cache_update(cache);
	ck_assert(!carries(segment(100)) && rig.verdict == TC_ACT_REDIRECT);
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
}

START_TEST(on_a_dedicated_uplink_the_worker_gets_all_other_frames_and_answers_by_a_gateway)
{
	static const char *const destinations[] = { MUX_ADDRESS, "203.0.113.99" };
	struct mux_cache *cache = start_dedicated();
	mux_cache_update(cache);
	for (size_t i = 0; i < sizeof destinations / sizeof *destinations; i++) {
		const struct test_tuple t = { "198.51.100.7", destinations[i], .src_port = 40000, .dst_port = 179 };
		ck_assert(!carries(test_tcp(&t, TCP_SYN, NULL, 0)) && rig.verdict == TC_ACT_REDIRECT);
	}
	struct test_frame frame = segment(100); // for another machine's MAC address
	// NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): it takes unnamed padding for a field
	ck_assert_int_eq(rig_filter(&rig, FILTER_INGRESS, &frame, (struct __sk_buff){ 0 }), TC_ACT_SHOT);
	memcpy(test_data(&frame), &(struct mac){ { SHARED_NEXT_HOP } }, MAC_BYTES);
	// NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): it takes unnamed padding for a field
	ck_assert_int_eq(rig_filter(&rig, FILTER_SEND, &frame, (struct __sk_buff){ 0 }), TC_ACT_REDIRECT);
	ck_assert_mem_eq(test_data(&frame), &GATEWAY_MAC, MAC_BYTES);
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
}

int main(void)
{
	const TTest *const tests[] = { the_filters_agree_with_the_mux_on_the_golden_tables,
		                           the_filters_agree_with_the_mux_on_the_fuzz_corpus,
		                           the_filters_agree_with_the_mux_on_histories_pins_stand_ins_lists_and_sources,
		                           the_filters_and_the_mux_choose_one_outer_source_for_the_machines_own_packets,
		                           a_connection_stays_with_a_silent_server_until_its_own_client_repeats_a_segment,
		                           no_packet_overtakes_one_that_the_worker_has_and_the_lease_ends,
		                           the_filters_decide_and_count_strays_as_the_mux_does,
		                           a_port_map_drops_exactly_the_ports_that_the_mux_drops,
		                           the_filters_leave_each_unusual_stray_to_the_mux,
		                           on_a_dedicated_uplink_each_flow_takes_the_workers_gateway,
		                           on_a_dedicated_uplink_the_worker_gets_all_other_frames_and_answers_by_a_gateway,
		                           a_partial_checksum_leaves_complete_at_any_length };
	path = RIG_TC;
	const int code = builds_run_suite("cache-mux-filters, tc", tests, sizeof tests / sizeof *tests);
	if (code != EXIT_SUCCESS)
		return code;
	path = RIG_XDP;
	return builds_run_suite("cache-mux-filters, XDP", tests, sizeof tests / sizeof *tests);
}
