// A mux's filters and its worker under load: on several CPUs, under limits, and with many services.
#include "tests/support/suite.h"

#include "common/base/hash.h"
#include "common/bpf/loader/arena_chunks.h"
#include "tests/unit/common/bpf/memory.h"
#include "tests/unit/mux/bpf/mux_rig.h"

#define VIP "203.0.113.10"
#define OTHER_VIP "203.0.113.11"
#define CLIENT "198.51.100.7"

static struct rig rig;
static struct fixture *mux;
static struct mux_cache *cache;

static struct test_frame segment(const char *client, const char *vip, uint8_t flags)
{
	const struct test_tuple t = { .src = client, .dst = vip, .src_port = 40000, .dst_port = 80 };
	return test_tcp(&t, flags, NULL, 60);
}

static void begin(void)
{
	rig_load(&rig, NATIVE_MUX, MUX_ADDRESS, MUX_ADDRESS6);
	rig.machine.now_ns = 1000000000; // an allowance counts only nine years
	mux = mux_rig_create(&rig);
	fixture_put_vip(mux, test_letters_vip(VIP, "a"));
	cache = mux_rig_start(&rig, mux);
	rig_warm(&rig, segment(CLIENT, VIP, TCP_ACK));
}

static void end(void)
{
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
}

static void sweep(void)
{
	rig_advance(&rig, CACHE_SWEEP_US);
	mux_cache_update(cache);
}

static void send_on(uint32_t cpu, struct test_frame frame, uint32_t n)
{
	rig.machine.cpu = cpu;
	for (uint32_t i = 0; i < n; i++)
		ck_assert(rig_carries(&rig, frame, 0));
}

START_TEST(each_cpu_counts_and_samples_by_itself_and_the_samples_show_each_clients_share)
{
	begin();
	const struct cache_memory *m = &rig.filter_set.cache;
	for (uint32_t round = 1; round <= 2; round++) { // the first one has far more samples than slots
		uint64_t n_packets[2] = { 0 };
		uint32_t n_samples = 0;
		send_on(0, segment("198.51.100.8", VIP, TCP_ACK), 1000);
		send_on(1, segment(CLIENT, VIP, TCP_ACK), 3000);
		sweep();
		for (struct sample s; samples_take(&mux_rig_samples, &s); n_samples++)
			n_packets[ip_addr_to_v4(&s.src) == test_ip4(CLIENT)] += s.n;
		ck_assert_uint_le(n_samples, CACHE_SAMPLES);
		ck_assert_uint_eq(n_packets[0] + n_packets[1], 4000);
		ck_assert_double_eq_tol((double)n_packets[1], 3000, 300);
		ck_assert_uint_eq(mux->worker.counters.cached_packets, round * 4000);
		ck_assert_uint_eq(test_cache_counts(m, test_cache_entry(m, CACHE_WRAP), 1)->packets, round * 3000);
	}
	ck_assert_uint_lt(m->cpus[1].n_samples, 3000 + CACHE_SAMPLES);
	end();
}

// ---- Limits ----

enum path { CPU_0, CPU_1, WORKER, PATHS };

static void put_vip(const char *addr, struct vip_limits limits)
{
	const bool is_ip6 = strchr(addr, ':') != NULL;
	const char *dip = is_ip6 ? "2001:db8:d::1" : "10.1.1.1";
	struct vip_config *vip = test_vip(addr, "t", (const char *const[]){ dip, NULL });
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 80, 0, dip, 80);
	vip->limits = limits;
	fixture_change(mux, test_put_valid_vip(vip));
	mux->worker.tables = mux->tables;
	mux_cache_on_change(cache, &mux->store, mux->avoided);
	const struct test_tuple t = { is_ip6 ? "2001:db8:c::1" : CLIENT, addr, .src_port = 1, .dst_port = 80 };
	rig_warm(&rig, test_tcp(&t, TCP_ACK, NULL, 0));
	rig_warm(&rig, test_udp(&t, NULL, 0));
}

// The filters must forward or drop the frame.
static bool passes(enum path path, struct test_frame frame, uint32_t gso_size)
{
	if (path == WORKER)
		return mux_rig_process(&frame, mux) && (gate_is_policing(&mux_rig_gate) || mux_cache_admit(cache, 1) == 1);
	rig.machine.cpu = path;
	const bool is_carried = rig_carries(&rig, frame, gso_size);
	ck_assert(is_carried || rig.verdict == TC_ACT_SHOT);
	return is_carried;
}

static struct test_frame random_packet(unsigned *seed, const char *vip, bool is_ip6)
{
	static const char *const clients[2][2] = { { CLIENT, "198.51.100.8" }, { "2001:db8:c::1", "2001:db8:c::2" } };
	static const uint8_t flags[] = { TCP_SYN, TCP_SYN, TCP_SYN | TCP_ACK, TCP_ACK, TCP_RST | TCP_ACK };
	static const uint8_t options[12];
	const struct test_tuple t = { clients[is_ip6][pick(seed, 2)], vip, (uint16_t)(1 + pick(seed, 30)), .dst_port = 80 };
	if (pick(seed, 6) == 0)
		return test_udp(&t, NULL, pick(seed, 500));
	return test_tcp_options(&t, flags[pick(seed, sizeof flags)], options, 8 + 4 * pick(seed, 2), NULL, pick(seed, 500));
}

START_TEST(two_cpus_and_the_worker_drop_and_count_exactly_as_one_gate_does)
{
	static struct gate gate;
	static struct vip_counters vips;
	static struct mux_worker alone;
	unsigned seed = (unsigned)test_seed();
	begin();
	gate_init(&gate, 0, mono_from_us(0));
	mux_worker_init(&alone, &mux->worker.settings, &vips, mono_from_us(0));
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const char *vip = is_ip6 ? "2001:db8:f::1" : VIP;
		put_vip(vip, (struct vip_limits){ .pps = 50, .bps = 100000, .syn_per_s = 20 });
		for (uint32_t i = 0; i < 3000; i++) {
			struct test_frame f = random_packet(&seed, vip, is_ip6);
			rig_advance(&rig, 10000ull * pick(&seed, 3));
			alone.now = mono_from_us(rig.machine.now_ns / 1000);
			const bool is_wanted = gate_ask(&gate, &alone, mux->tables, test_data(&f), f.len) == DROP_NONE;
			ck_assert_msg(passes(pick(&seed, PATHS), f, 0) == is_wanted, "packet %u to %s", i, vip);
		}
		sweep();
	}
	const struct vip_limit_signs *signs = &vips.limit_signs[1];
	const uint64_t *drops = alone.counters.drops;
	ck_assert(signs->mid_stream > 0 && signs->syns_retried > 0 && signs->syns_in_a_row > 0);
	ck_assert(drops[DROP_OVER_VIP_SYN] > 0 && drops[DROP_OVER_VIP_PPS] > 0 && drops[DROP_OVER_VIP_BPS] > 0);
	ck_assert_mem_eq(mux->worker.counters.drops, drops, sizeof alone.counters.drops);
	ck_assert_mem_eq(mux->vips.refused, vips.refused, 2 * sizeof *vips.refused);
	ck_assert_mem_eq(mux->vips.limit_signs, vips.limit_signs, 2 * sizeof *signs);
	ck_assert_uint_eq(mux->worker.counters.rx_packets, 6000);
	end();
}

// The worker does not sweep meanwhile, as if it were away.
START_TEST(a_fast_limit_is_exact_and_fair_and_few_packets_write_its_due)
{
	static const enum path paths[] = { CPU_0, CPU_0, CPU_0, CPU_0, CPU_0, CPU_0, CPU_1, WORKER };
	double n_passed[PATHS] = { 0 };
	uint32_t n_writes = 0;
	begin();
	put_vip(VIP, (struct vip_limits){ .pps = 250000, .burst_ms = 10 });
	const struct test_frame f = segment(CLIENT, VIP, TCP_ACK);
	for (uint32_t us = 0; us < 100000; us++) {
		const enum path path = paths[hash_mix64(us) % 8];
		const uint64_t due = mux_rig_gate.dues[0].packet;
		rig_advance(&rig, 1);
		n_passed[path] += passes(path, f, 0);
		n_writes += path != WORKER && mux_rig_gate.dues[0].packet != due;
	}
	ck_assert_double_eq_tol(n_passed[CPU_0] + n_passed[CPU_1] + n_passed[WORKER], 27500, 200);
	ck_assert_double_eq_tol(n_passed[CPU_1], 27500.0 / 8, 200);
	ck_assert_double_eq_tol(n_passed[WORKER], 27500.0 / 8, 200);
	ck_assert_uint_lt(n_writes, 500);
	end();
}

START_TEST(traffic_at_its_limit_loses_nothing_even_with_the_shortest_burst)
{
	begin();
	put_vip(VIP, (struct vip_limits){ .pps = 100000, .burst_ms = 1 });
	for (uint32_t i = 0; i < 10000; i++) {
		rig_advance(&rig, 10);
		ck_assert(passes(hash_mix64(i) % PATHS, segment(CLIENT, VIP, TCP_ACK), 0));
	}
	end();
}

START_TEST(a_large_frame_pays_for_each_packet_and_a_punted_one_only_in_the_worker)
{
	const struct test_tuple t = { CLIENT, VIP, .src_port = 1, .dst_port = 80 };
	const struct test_frame too_big = test_tcp(&t, TCP_ACK, NULL, MUX_MTU);
	uint32_t n_frames = 0;
	begin();
	put_vip(VIP, (struct vip_limits){ .pps = 1000 });
	for (int i = 0; i < 200; i++)
		ck_assert_int_eq(rig_punt_reason(&rig, too_big, 0), PUNT_TOO_BIG);
	while (n_frames < 200 && passes(CPU_0, segment(CLIENT, VIP, TCP_ACK), 6))
		n_frames++;
	ck_assert_uint_eq(n_frames, 11);
	ck_assert(!passes(CPU_1, too_big, 0));
	sweep();
	ck_assert_uint_eq(mux->worker.counters.drops[DROP_OVER_VIP_PPS], 10 + 1);
	ck_assert(mux->worker.counters.cache_limited == 11 && mux->worker.counters.cache_denied == 0);
	end();
}

// For a second, VIP gets 18,000 packets and OTHER_VIP 2,000. Returns how many of each pass.
static void flood(bool has_worker, double ret_n_passed[2])
{
	const struct test_frame frames[] = { segment(CLIENT, VIP, TCP_ACK), segment(CLIENT, OTHER_VIP, TCP_ACK) };
	ret_n_passed[0] = ret_n_passed[1] = 0;
	for (uint32_t i = 0; i < 20000; i++) {
		const bool is_other = i % 10 == hash_mix64(i / 10) % 10;
		const enum path path = hash_mix64(i) % (has_worker ? PATHS : WORKER);
		rig_advance(&rig, 50);
		ret_n_passed[is_other] += passes(path, frames[is_other], 0);
		if (!has_worker)
			continue;
		mux_rig_gate.seen.n_offered += path == WORKER;
		mux->worker.now = mono_add_us(mux->worker.now, 50);
		mux_cache_update(cache);
		if (gate_is_window_over(&mux_rig_gate, mux->worker.now))
			mux_cache_end_window(cache, mux->worker.now);
	}
}

START_TEST(max_pps_gives_fair_shares_and_still_holds_without_the_worker)
{
	double n_passed[2];
	gate_init(&mux_rig_gate, 10000, mono_from_us(0));
	begin();
	put_vip(OTHER_VIP, (struct vip_limits){ 0 });
	flood(true, n_passed);
	flood(true, n_passed);
	ck_assert(gate_is_policing(&mux_rig_gate));
	ck_assert_uint_eq(mux_rig_gate.overload.offered_pps, 20000);
	ck_assert_double_eq_tol(n_passed[0], 8000, 100);
	ck_assert_double_eq(n_passed[1], 2000);
	ck_assert(mux->vips.refused[0].over_share > 15000 && mux->worker.counters.drops[DROP_OVER_MAX_PPS] > 0);
	flood(false, n_passed);
	flood(false, n_passed);
	flood(false, n_passed);
	ck_assert_double_eq_tol(n_passed[0] + n_passed[1], 10000, 10);
	ck_assert_double_lt(n_passed[1], 2000);
	end();
}

START_TEST(a_limit_that_comes_later_gives_fair_shares_by_the_open_entries_and_ends_again)
{
	double n_passed[2];
	begin();
	put_vip(OTHER_VIP, (struct vip_limits){ 0 });
	mux_cache_set_max_pps(cache, 10000);
	flood(true, n_passed);
	flood(true, n_passed);
	ck_assert_double_eq_tol(n_passed[0], 8000, 100);
	ck_assert_double_eq(n_passed[1], 2000);
	mux_cache_set_max_pps(cache, 0);
	flood(true, n_passed);
	flood(true, n_passed);
	flood(true, n_passed);
	ck_assert(n_passed[0] == 18000 && !gate_is_policing(&mux_rig_gate));
	end();
}

// ---- Many services and ports ----

static const struct cache_totals *totals(void)
{
	return flow_cache_totals(rig.cache);
}

// Like rig_compare_one, which would read the counts of all entries.
static bool is_wrapped_alike(struct test_frame frame)
{
	struct test_frame of_filters = frame;
	struct test_frame of_scalar = frame;
	memset(test_data(&of_filters), 0, MAC_BYTES);
	// NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): it takes unnamed padding for a field
	(void)rig_filter(&rig, FILTER_INGRESS, &of_filters, (struct __sk_buff){ 0 });
	if (of_filters.len == frame.len) {
		rig_hand_back(&rig, &of_filters);
		return false;
	}
	ck_assert(mux_rig_process(&of_scalar, mux));
	rig_assert_equal(&of_scalar, &of_filters, &frame);
	return true;
}

static void update_vip(struct vip_config *vip)
{
	struct ip_addr addr = vip->vip;
	const struct tables_change change = { .n_vips = 1, .vips = &addr };
	fixture_change(mux, test_put_valid_vip(vip));
	mux->worker.tables = mux->tables;
	mux_cache_on_update(cache, &(struct tables_update){ &mux->store, &change, .avoided = mux->avoided });
}

static struct test_frame datagram(const char *vip, uint32_t port)
{
	return test_udp(&(struct test_tuple){ CLIENT, vip, .src_port = 40000, .dst_port = (uint16_t)port }, NULL, 0);
}

START_TEST(the_default_cache_holds_as_many_services_as_a_site_may_have_vips)
{
	enum { N_PORTS = 250, N_SITE_VIPS = LIMIT_VIPS / N_PORTS };
	char vips[N_SITE_VIPS][16];
	char dip[16];
	uint32_t n_carried = 0;
	rig_n_sets = 65536 / CACHE_WAYS;
	begin();
	for (uint32_t info = 0; info < N_SITE_VIPS; info++) {
		ck_assert(text_format(vips[info], sizeof vips[info], "198.18.0.%u", 1 + info));
		struct vip_config *vip = test_empty_vip(vips[info]);
		for (uint32_t port = 1; port <= N_PORTS; port++) {
			ck_assert(text_format(dip, sizeof dip, "10.128.%u.%u", info, port));
			(void)test_add_endpoint(vip, IP_PROTO_UDP, (uint16_t)port, 0, dip, 53);
		}
		update_vip(vip);
	}
	ck_assert_uint_eq(rig.filter_set.cache.control->growth.n_wanted, 0);
	for (uint32_t i = 0; i < LIMIT_VIPS; i++) {
		test_cache_show(rig.cache, datagram(vips[i / N_PORTS], 1 + i % N_PORTS), CACHE_WRAP, CACHE_HOT_PACKETS);
		if (i % 3000 == 2999) // the first chunk comes too late
			ck_assert(arena_chunks_poll(rig.filter_set.object, &rig.filter_set.cache));
	}
	for (uint32_t i = 0; i < LIMIT_VIPS; i++) {
		const struct test_frame f = datagram(vips[i / N_PORTS], 1 + i % N_PORTS);
		for (uint32_t k = 0; k < 200 && n_carried == i; k++) // some ports compete for a slot in which to warm up
			n_carried += is_wrapped_alike(f);
	}
	sweep();
	ck_assert_uint_eq(n_carried, LIMIT_VIPS);
	ck_assert_uint_eq(mux->worker.counters.cached_packets, LIMIT_VIPS);
	ck_assert_uint_eq(totals()->n_without_room, 0);
	end();
}

static void assert_all_ports_carried(void)
{
	for (uint32_t port = 1; port <= UINT16_MAX; port++) {
		if (is_wrapped_alike(datagram(VIP, port)))
			continue;
		rig_warm(&rig, datagram(VIP, port));
		ck_assert_msg(is_wrapped_alike(datagram(VIP, port)), "port %u", port);
	}
}

static struct vip_config *whole_vip_with_range(void)
{
	struct vip_config *vip = test_empty_vip(VIP);
	vip->vm.dip = test_letter('a');
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 10000, 20000, "10.1.1.2", 0);
	return vip;
}

START_TEST(ranges_and_whole_vips_need_few_entries_and_yield_to_a_new_endpoint_or_a_capture)
{
	const struct capture_filter capture = { .conditions = CAPTURE_PORT, .port = be16_from(15000) };
	rig_n_sets = 512;
	begin();
	update_vip(whole_vip_with_range());
	assert_all_ports_carried();
	ck_assert_uint_le(totals()->n_open, 4 * CACHE_RANGE_PORTS);
	struct vip_config *vip = whole_vip_with_range();
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 30000, 0, "10.1.1.3", 53);
	update_vip(vip);
	assert_all_ports_carried();
	flow_cache_begin_iteration(rig.cache, mono_from_us(rig.machine.now_ns / 1000), &capture);
	mux_cache_on_change(cache, NULL, NULL);
	ck_assert(!is_wrapped_alike(datagram(VIP, 15000)) && is_wrapped_alike(datagram(VIP, 16000)));
	end();
}

// ---- Strays ----

static struct test_frame ping(const char *vip)
{
	return test_icmp(&(struct test_tuple){ .src = CLIENT, .dst = vip }, ICMP_ECHO, 0, 7, 1, NULL, 8);
}

// Takes a frame through the filters, and through the worker if they punt it. Returns true if the filters drop it.
static bool is_dropped_in_kernel(struct test_frame frame)
{
	memset(test_data(&frame), 0, MAC_BYTES);
	// NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): it takes unnamed padding for a field
	if (rig_filter(&rig, FILTER_INGRESS, &frame, (struct __sk_buff){ 0 }) == TC_ACT_SHOT)
		return true;
	ck_assert_uint_eq(rig.last.target.ifindex, RIG_PORT_PEER);
	mux->worker.now = mono_from_us(rig.machine.now_ns / 1000);
	mux_cache_on_frame(cache, test_data(&frame), frame.len);
	flow_cache_on_sent(rig.cache);
	(void)mux_rig_process(&frame, mux);
	return false;
}

// Sends 100,000 copies in two seconds, and 100 pings to OTHER_VIP. Returns how many copies reach the worker.
static uint32_t flood_with(struct test_frame frame)
{
	uint32_t n_punted = 0;
	rig_put(&rig, ADDRESS_SET_VIPS, OTHER_VIP);
	for (uint32_t i = 0; i < 100000; i++) {
		rig_advance(&rig, 20);
		rig.machine.cpu = i % 2;
		n_punted += !is_dropped_in_kernel(frame);
		ck_assert(i % 1000 != 0 || !is_dropped_in_kernel(ping(OTHER_VIP)));
		mux_cache_update(cache);
	}
	sweep();
	return n_punted;
}

START_TEST(the_worker_gets_only_the_pings_that_it_answers_and_another_vip_keeps_its_share)
{
	const struct mux_counters *c;
	begin();
	rig.path = RIG_XDP;
	c = &mux->worker.counters;
	put_vip(OTHER_VIP, (struct vip_limits){ 0 });
	ck_assert_double_eq_tol(flood_with(ping(VIP)), 3 * MUX_ECHO_RATE_PER_S, 20);
	ck_assert_double_eq_tol((double)c->icmp_echo_replies, 3 * MUX_ECHO_RATE_PER_S + 100, 20);
	ck_assert_uint_eq(c->icmp_echo_replies + c->drops[DROP_RATE_LIMITED], 100100);
	put_vip(VIP, (struct vip_limits){ .pps = 100 });
	ck_assert_uint_lt(flood_with(ping(VIP)), 300);
	ck_assert_uint_gt(c->cache_limited, 99700);
	end();
}

START_TEST(the_worker_gets_only_the_packets_to_closed_ports_that_it_refuses)
{
	struct vip_config *vip = test_letters_vip(VIP, "a");
	vip->refuses_other_ports = true;
	begin();
	put_vip(OTHER_VIP, (struct vip_limits){ 0 });
	update_vip(vip);
	const double n_answers = MUX_REFUSALS_SAVED + 2 * MUX_REFUSAL_RATE_PER_S;
	ck_assert_double_eq_tol(flood_with(datagram(VIP, 53)), n_answers, 100);
	ck_assert_double_eq_tol((double)mux->worker.counters.refused_no_endpoint, n_answers, 100);
	ck_assert_uint_eq(mux->worker.counters.refused_no_endpoint + mux->worker.counters.drops[DROP_NO_ENDPOINT], 100000);
	end();
}

static struct vip_config *vip_with_snat(void)
{
	struct vip_config *vip = test_empty_vip(VIP);
	vip->snat_dips[vip->n_snat_dips++] = test_letter('a');
	return vip;
}

START_TEST(a_scan_needs_one_entry_which_yields_to_a_lease_an_endpoint_or_a_capture_and_ends_with_the_scan)
{
	const struct capture_filter capture = { .conditions = CAPTURE_PORT, .port = be16_from(7) };
	uint32_t n_punted = 0;
	begin();
	update_vip(vip_with_snat());
	for (uint32_t port = 0; port <= UINT16_MAX; port++)
		n_punted += !is_dropped_in_kernel(datagram(VIP, port));
	ck_assert(n_punted == CACHE_HOT_PACKETS && totals()->n_open == 1);
	fixture_lease(mux, VIP, "10.1.1.1", 2048, 8);
	mux_cache_on_leases(cache);
	ck_assert(!is_dropped_in_kernel(datagram(VIP, 2055)) && is_dropped_in_kernel(datagram(VIP, 2056)));
	struct vip_config *vip = vip_with_snat();
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 53, 0, "10.1.1.3", 53);
	update_vip(vip);
	ck_assert(!is_dropped_in_kernel(datagram(VIP, 53)) && is_dropped_in_kernel(datagram(VIP, 54)));
	for (uint32_t i = 0; i <= CACHE_ADDRESS_IDLE_US / CACHE_SWEEP_US + 1; i++)
		sweep();
	ck_assert_uint_eq(totals()->n_open, 0);
	rig_warm(&rig, datagram(VIP, 7));
	ck_assert(is_dropped_in_kernel(datagram(VIP, 7)));
	flow_cache_begin_iteration(rig.cache, mono_from_us(rig.machine.now_ns / 1000), &capture);
	mux_cache_on_change(cache, NULL, NULL);
	ck_assert(!is_dropped_in_kernel(datagram(VIP, 7)));
	end();
}

START_TEST(the_leases_of_256_ports_share_one_entry)
{
	enum { FIRST = 1024, N_PORTS = 4096 };
	char dip[16];
	begin();
	update_vip(vip_with_snat());
	for (uint32_t port = FIRST; port < FIRST + N_PORTS; port += 8) {
		ck_assert(text_format(dip, sizeof dip, "10.1.1.%u", 1 + port / 8 % 100));
		fixture_lease(mux, VIP, dip, (uint16_t)port, 8);
	}
	for (uint32_t port = FIRST; port < FIRST + N_PORTS; port++) {
		if (port % CACHE_RANGE_PORTS == 0)
			rig_warm(&rig, datagram(VIP, port));
		ck_assert_msg(is_wrapped_alike(datagram(VIP, port)), "port %u", port);
	}
	ck_assert_uint_eq(totals()->n_open, N_PORTS / CACHE_RANGE_PORTS);
	fixture_end_lease(mux, VIP, "10.1.1.29", FIRST, 8);
	mux_cache_on_leases(cache);
	ck_assert(!is_wrapped_alike(datagram(VIP, FIRST)) && is_wrapped_alike(datagram(VIP, FIRST + 8)));
	end();
}

START_TEST(a_flow_that_is_faster_than_the_worker_returns_to_the_kernel)
{
	struct test_frame unusual = segment(CLIENT, VIP, TCP_ACK);
	unusual.len += 100;
	begin();
	ck_assert_int_eq(rig_punt_reason(&rig, unusual, 0), PUNT_HEADER);
	for (uint32_t window = 1; window <= 3; window++) {
		ck_assert_int_eq(rig_punt_reason(&rig, segment(CLIENT, VIP, TCP_ACK), 0), PUNT_ORDER);
		mux_rig_gate.seen = (struct overload_window){ .has_backlog = true, .n_missed = 1 };
		mux_cache_end_window(cache, mono_from_us((uint64_t)window * OVERLOAD_WINDOW_US));
	}
	send_on(0, segment(CLIENT, VIP, TCP_ACK), 1);
	end();
}

SUITE_MAIN("mux-load", the_default_cache_holds_as_many_services_as_a_site_may_have_vips,
           ranges_and_whole_vips_need_few_entries_and_yield_to_a_new_endpoint_or_a_capture,
           the_worker_gets_only_the_pings_that_it_answers_and_another_vip_keeps_its_share,
           the_worker_gets_only_the_packets_to_closed_ports_that_it_refuses,
           a_scan_needs_one_entry_which_yields_to_a_lease_an_endpoint_or_a_capture_and_ends_with_the_scan,
           the_leases_of_256_ports_share_one_entry, a_flow_that_is_faster_than_the_worker_returns_to_the_kernel,
           two_cpus_and_the_worker_drop_and_count_exactly_as_one_gate_does,
           a_fast_limit_is_exact_and_fair_and_few_packets_write_its_due,
           traffic_at_its_limit_loses_nothing_even_with_the_shortest_burst,
           a_large_frame_pays_for_each_packet_and_a_punted_one_only_in_the_worker,
           max_pps_gives_fair_shares_and_still_holds_without_the_worker,
           a_limit_that_comes_later_gives_fair_shares_by_the_open_entries_and_ends_again,
           each_cpu_counts_and_samples_by_itself_and_the_samples_show_each_clients_share)
