// The next hops that a mux's filters remember, and the order of a flow between XDP and tc.
#include "tests/support/suite.h"

#include "mux/core/path/encap_sources.h"
#include "tests/unit/mux/bpf/mux_rig.h"

enum { MS = 1000000, N_FLOWS = 200 };

static const struct site {
	const char *client;
	const char *vip;
	const char *dip;
	const char *own;
} sites[] = { { "198.51.100.7", "203.0.113.10", "10.1.1.1", MUX_ADDRESS },
	          { "2001:db8:c::7", "2001:db8::10", "2001:db8:1::1", MUX_ADDRESS6 } };

static const struct site *site;
static struct rig rig;
static struct fixture *mux;
static struct mux_cache *cache;

static struct test_frame segment_of(uint16_t flow, uint32_t n_bytes)
{
	const struct test_tuple t = { .src = site->client, .dst = site->vip, .src_port = 40000 + flow, .dst_port = 80 };
	struct test_frame f = test_tcp(&t, TCP_ACK, NULL, n_bytes);
	memset(test_data(&f), 0, MAC_BYTES);
	return f;
}

static void start_mux(const char *dip)
{
	const struct ip_prefix sources[] = { { test_addr("10.0.4.0"), 28 }, { test_addr("2001:db8:4::"), 124 } };
	rig_load(&rig, NATIVE_MUX, MUX_ADDRESS, MUX_ADDRESS6);
	mux = mux_rig_create(&rig);
	mux_rig_add_vip(mux, site->vip, dip);
	encap_sources_init(&mux->worker.settings.encap_sources, sources, 2, mux->worker.settings.address, ENCAP_TTL_MAX);
	mux->worker.spreads_sources = true;
	cache = mux_rig_start(&rig, mux);
	rig_warm(&rig, segment_of(0, 0));
	rig.filter_set.summary.has_single_paths = true;
	filter_set_renew_hops(&rig.filter_set);
}

static void stop_mux(void)
{
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
}

// A gateway is the last byte of its MAC address. The kernel would choose `routed`, where 0 means that it has no route.
static uint8_t gateway_of(struct test_frame f, struct __sk_buff context, uint8_t routed)
{
	context.ingress_ifindex = RIG_UPLINK;
	ck_assert_int_eq(rig_filter(&rig, FILTER_INGRESS, &f, context), TC_ACT_REDIRECT);
	ck_assert_uint_eq(rig.last.target.ifindex, RIG_UPLINK);
	if (rig.last.target.is_routed)
		test_data(&f)[MAC_BYTES - 1] = routed;
	if (test_data(&f)[MAC_BYTES - 1] != 0)
		ck_assert_int_eq(rig_filter(&rig, FILTER_EGRESS, &f, rig.last.skb), TC_ACT_UNSPEC);
	return test_data(&f)[MAC_BYTES - 1];
}

static uint8_t by_tc(uint16_t flow, uint8_t routed)
{
	return gateway_of(segment_of(flow, 0), (struct __sk_buff){ 0 }, routed);
}

// 0: it passes the frame on.
static uint8_t xdp_gateway_of(struct test_frame f)
{
	struct native_frame frame = { .skb.len = f.len, .data = test_data(&f), .capacity = TEST_FRAME_BYTES };
	const int verdict = native_run_fd(rig.filters, rig.filter_set.xdp_fd, &frame);
	ck_assert(verdict == XDP_TX || verdict == XDP_PASS);
	return verdict == XDP_TX ? frame.data[MAC_BYTES - 1] : 0;
}

static uint8_t by_xdp(uint16_t flow)
{
	return xdp_gateway_of(segment_of(flow, 0));
}

START_TEST(a_cpu_remembers_a_hop_for_a_second_or_until_a_change)
{
	start_mux(site->dip);
	ck_assert(by_tc(0, 1) == 1 && by_tc(1, 2) == 1);
	rig.machine.now_ns += 1000 * MS;
	ck_assert(by_tc(0, 2) == 1);
	rig.machine.now_ns += 60 * MS;
	ck_assert(by_tc(0, 2) == 2 && by_tc(0, 3) == 2);
	filter_set_renew_hops(&rig.filter_set);
	ck_assert(by_tc(0, 0) == 0 && by_tc(0, 3) == 3 && by_tc(0, 4) == 3);
	rig.machine.cpu = 1;
	ck_assert(by_tc(0, 4) == 4);
	stop_mux();
}

START_TEST(a_marked_packet_neither_uses_nor_teaches_a_hop)
{
	const struct __sk_buff marked = { .mark = 7 };
	start_mux(site->dip);
	ck_assert(by_tc(0, 0) == 0 && gateway_of(segment_of(0, 0), marked, 1) == 1);
	ck_assert(by_tc(0, 2) == 2 && gateway_of(segment_of(0, 0), marked, 1) == 1);
	stop_mux();
}

static struct test_frame with_dscp(uint16_t flow, uint8_t dscp)
{
	struct test_frame f = segment_of(flow, 0);
	store16(test_data(&f) + ETH_BYTES, be16_from(test_is_ip6(&f) ? 0x6000 | dscp << 6 : 0x4500 | dscp << 2));
	return f;
}

START_TEST(each_outer_source_and_dscp_keeps_its_own_path)
{
	unsigned n_learned = 0;
	start_mux(site->dip);
	rig.filter_set.summary.has_single_paths = false;
	filter_set_renew_hops(&rig.filter_set);
	for (int flow = 0; flow < N_FLOWS; flow++)
		n_learned += by_tc(flow, (uint8_t)(1 + flow)) == 1 + flow;
	ck_assert_uint_eq(n_learned, ENCAP_SOURCES_MAX);
	for (uint8_t dscp = 1; dscp < 64; dscp++)
		for (int flow = 0; flow < N_FLOWS; flow++)
			ck_assert(gateway_of(with_dscp(flow, dscp), (struct __sk_buff){ 0 }, dscp) == dscp);
	stop_mux();
}

// Returns the number of DIPs whose hop is remembered.
static unsigned visit_dips(uint32_t n_dips)
{
	unsigned n = 0;
	for (uint32_t i = 0; i < n_dips; i++) {
		for (uint32_t k = 0; k < rig.filter_set.cache.n_sets * CACHE_WAYS; k++) {
			struct cache_entry *e = &rig.filter_set.cache.sets[k / CACHE_WAYS].entries[k % CACHE_WAYS];
			struct ip_addr dip = test_addr(site->dip);
			store16(dip.bytes + 14, be16_from((uint16_t)i));
			memcpy(e->addr, &dip, sizeof e->addr);
			e->table = 0;
		}
		ck_assert(by_tc(0, 1 + i % 251) == 1 + i % 251);
		n += by_tc(0, 0) != 0;
	}
	return n;
}

START_TEST(a_full_table_keeps_its_hops_and_leaves_further_ones_to_the_kernel)
{
	start_mux(site->dip);
	ck_assert_uint_eq(visit_dips(SHARED_NEXT_HOPS / 2), SHARED_NEXT_HOPS / 2);
	ck_assert_uint_eq(visit_dips(2 * SHARED_NEXT_HOPS), SHARED_NEXT_HOPS);
	stop_mux();
}

START_TEST(xdp_overtakes_no_packet_that_is_on_its_way_to_tc)
{
	start_mux(site->dip);
	ck_assert(by_xdp(0) == 0 && by_xdp(0) == 0 && by_tc(0, 1) == 1);
	ck_assert(by_xdp(1) == 1 && by_xdp(0) == 0);
	ck_assert(gateway_of(segment_of(0, 20), (struct __sk_buff){ .gso_size = 10 }, 0) == 1); // GRO has merged both
	ck_assert(by_xdp(0) == 1);
	ck_assert(xdp_gateway_of(segment_of(0, MUX_MTU - 40)) == 0 && by_xdp(0) == 0); // and tc never gets these
	rig.machine.now_ns += 110 * MS;
	ck_assert(by_xdp(0) == 1);
	stop_mux();
}

START_TEST(xdp_gives_tc_only_a_flows_first_packet_of_a_poll)
{
	start_mux(site->dip);
	ck_assert(by_tc(0, 1) == 1);
	for (int i = 0; i < 10000; i++) {
		rig.machine.now_ns += MS / 5;
		ck_assert(by_xdp(0) == 1);
	}
	ck_assert(by_xdp(1) == 0 && by_xdp(0) == 1 && by_tc(1, 2) == 2 && by_xdp(0) == 2);
	filter_set_renew_hops(&rig.filter_set);
	ck_assert(by_xdp(0) == 2);
	rig.machine.now_ns += MS;
	ck_assert(by_xdp(0) == 0 && by_tc(0, 3) == 3 && by_xdp(0) == 3);
	stop_mux();
}

START_TEST(even_a_flow_without_a_pause_follows_a_change)
{
	start_mux(site->dip);
	ck_assert(by_tc(0, 1) == 1 && by_xdp(0) == 1);
	filter_set_renew_hops(&rig.filter_set);
	for (int i = 0; by_xdp(0) != 0; i++) {
		rig.machine.now_ns += MS / 10;
		ck_assert_int_lt(i, 400);
	}
	stop_mux();
}

START_TEST(xdp_leaves_other_macs_impostors_overlaps_and_the_machine_to_tc)
{
	const struct ip_addr vip = test_addr(site->vip);
	struct test_frame for_other = segment_of(0, 0);
	test_data(&for_other)[1] = 1;
	start_mux(site->dip);
	ck_assert(by_tc(0, 1) == 1 && xdp_gateway_of(for_other) == 0);
	ck_assert(
		filter_set_put_overlap(&rig.filter_set, &vip, store_lookup_vip(&mux->store, &vip), (struct takeover[2]){ 0 }));
	ck_assert(by_xdp(0) == 0 && filter_set_put_overlap(&rig.filter_set, &vip, NULL, NULL) && by_xdp(0) == 1);
	rig_put(&rig, ADDRESS_SET_NETWORKS, site->client);
	ck_assert(by_xdp(0) == 0 && filter_set_read_impostors(&rig.filter_set).n_frames == 0);
	stop_mux();
	start_mux(site->own);
	struct test_frame for_own_agent = segment_of(0, 0);
	ck_assert_int_eq(rig_filter(&rig, FILTER_INGRESS, &for_own_agent, (struct __sk_buff){}), TC_ACT_UNSPEC);
	ck_assert(for_own_agent.len > segment_of(0, 0).len && by_xdp(0) == 0);
	stop_mux();
}

int main(void)
{
	const TTest *const tests[] = { a_cpu_remembers_a_hop_for_a_second_or_until_a_change,
		                           a_marked_packet_neither_uses_nor_teaches_a_hop,
		                           each_outer_source_and_dscp_keeps_its_own_path,
		                           a_full_table_keeps_its_hops_and_leaves_further_ones_to_the_kernel,
		                           xdp_overtakes_no_packet_that_is_on_its_way_to_tc,
		                           xdp_gives_tc_only_a_flows_first_packet_of_a_poll,
		                           even_a_flow_without_a_pause_follows_a_change,
		                           xdp_leaves_other_macs_impostors_overlaps_and_the_machine_to_tc };
	site = &sites[0];
	const int status = suite_run("next hops, IPv4", tests, sizeof tests / sizeof *tests);
	site = &sites[1];
	return suite_run("next hops, IPv6", tests, sizeof tests / sizeof *tests) | status;
}
