// A site with every feature at once: ordinary packets stay on the burst path, and each instruction set does what the scalar path does.
#include "tests/support/suite.h"

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/model/fields.h"
#include "mux/core/path/burst/lanes.h"
#include "mux/core/path/burst/vectors.h"
#include "mux/core/path/encap_sources.h"
#include "tests/unit/mux/fixture.h"
#include "tests/unit/mux/random_frames.h"

// The last byte of a VIP. Each exists in both families.
enum feature {
	PLAIN = 1,
	NARROW,
	WIDE,
	HISTORY,
	AFFINITY,
	BY_LOAD,
	RANGE,
	LEASES,
	WHOLE,
	BESIDE,
	LIST,
	VM_LIST,
	RANGE_LIST,
	LIMITS,
	VIA,
	N_FEATURES
};
enum { LEASED_PORT = 2000, DENIED_CLIENT = 200 };

struct twin {
	struct fixture *f;
	struct gate *gate;
};

static struct twin staged, scalar;
static typeof(burst_path_take) *take;

struct addr_text {
	char text[IP_ADDR_TEXT_BYTES];
};

static struct addr_text addr(bool is_ip6, const char *network, unsigned host)
{
	struct addr_text a;
	(void)text_format(a.text, sizeof a.text, "%s%s.%u", is_ip6 ? "2001:db8::" : "", network, host);
	return a;
}

static struct access_rule *deny_one_client(bool is_ip6, uint32_t *ret_n)
{
	const struct access_rule rule = { .prefix = { test_addr(addr(is_ip6, "198.51.100", DENIED_CLIENT).text),
		                                          is_ip6 ? 128 : 32 } };
	*ret_n = 1;
	return memory_copy(&rule, sizeof rule);
}

static void add_endpoint(struct vip_config *vip, enum feature feature, bool is_ip6, uint8_t protocol)
{
	const bool is_range = feature == RANGE || feature == RANGE_LIST;
	struct endpoint *e = test_add_endpoint(vip, protocol, 80, is_range ? 90 : 0, "10.1.1.1", 0);
	e->n_dips = feature == NARROW ? NARROW_DIPS_MAX : feature == WIDE ? NARROW_DIPS_MAX + 1 : 3;
	e->dips = memory_resize(e->dips, e->n_dips, sizeof *e->dips);
	for (uint32_t i = 0; i < e->n_dips; i++)
		e->dips[i] =
			(struct endpoint_dip){ .dip = test_addr(addr(is_ip6, feature == VIA ? "10.1.2" : "10.1.1", i + 1).text),
			                       .port = is_range ? 0 : 80,
			                       .weight = 1 };
	if (feature == LIST || feature == RANGE_LIST)
		e->access = deny_one_client(is_ip6, &e->n_access);
}

static void put_history(struct fixture *f, const char *vip, bool is_ip6, enum feature feature)
{
	struct vip_history *h = test_history(vip, "a b, a b c");
	for (uint32_t i = 0; i < 2; i++) {
		struct generation *g = &h->endpoints[0].generations[i];
		g->is_by_client = feature == AFFINITY;
		g->has_candidates = feature == BY_LOAD;
		for (uint32_t k = 0; k < g->n_members; k++)
			g->members[k].dip = test_addr(addr(is_ip6, "10.1.1", k + 1).text);
	}
	fixture_put_history(f, h);
}

static void put_vip(struct fixture *f, enum feature feature, bool is_ip6)
{
	const struct addr_text name = addr(is_ip6, "203.0.113", feature);
	const struct addr_text vm = addr(is_ip6, "10.1.3", feature);
	const struct ip_addr dip = test_addr(vm.text);
	struct vip_config *vip = test_empty_vip(name.text);
	if (feature != WHOLE && feature != VM_LIST) {
		add_endpoint(vip, feature, is_ip6, IP_PROTO_TCP);
		add_endpoint(vip, feature, is_ip6, IP_PROTO_UDP);
	}
	if (feature == WHOLE || feature == VM_LIST || feature == BESIDE)
		vip->vm.dip = dip;
	if (feature == VM_LIST)
		vip->vm.access = deny_one_client(is_ip6, &vip->vm.n_access);
	if (feature == LEASES) {
		vip->snat_dips[0] = dip;
		vip->n_snat_dips = 1;
	}
	for (uint32_t i = 0; feature == LIMITS && i < vip_limits_record.n_fields; i++)
		field_set_number(&vip_limits_record.fields[i], &vip->limits, 10000 * vip_limits_record.fields[i].least);
	struct error err = { 0 };
	ck_assert_msg(vip_config_validate(vip, &err) == 0, "%s", err.text);
	fixture_put_vip(f, vip);
	if (feature == LEASES)
		fixture_lease(f, name.text, vm.text, LEASED_PORT, 8);
	if (feature == HISTORY || feature == AFFINITY || feature == BY_LOAD)
		put_history(f, name.text, is_ip6, feature);
	if (feature == VIA)
		fixture_put_via(f, addr(is_ip6, "10.1.2", 1).text, addr(!is_ip6, "10.9.0", 1).text);
}

static struct twin create_twin(void)
{
	const struct ip_prefix sources[] = { { test_addr("10.0.4.0"), 28 }, { test_addr("2001:db8:4::"), 124 } };
	struct twin t = { fixture_create(MUX_ADDRESS), memory_array(1, sizeof *t.gate) };
	struct mux_worker *w = &t.f->worker;
	struct vip_config *prefix = test_empty_vip("2001:db8:7::");
	gate_init(t.gate, 0, w->now);
	encap_sources_init(&w->settings.encap_sources, sources, 2, w->settings.address, ENCAP_TTL_MAX);
	w->spreads_sources = true;
	for (enum feature feature = PLAIN; feature < N_FEATURES; feature++) {
		put_vip(t.f, feature, false);
		put_vip(t.f, feature, true);
	}
	prefix->vm = (struct vip_vm){ .dip = test_addr("2001:db8:8::"), .prefix_bits = 64 };
	fixture_put_vip(t.f, prefix);
	for (uint8_t i = 2; i <= 3; i++) {
		ck_assert(neighbor_table_insert(&w->neighbors, test_ip4(addr(false, "10.0.0", i).text)));
		ck_assert(neighbor_table_insert6(&w->neighbors6, test_ip6(addr(true, "10.0.0", i).text)));
		fixture_resolve(t.f, addr(false, "10.0.0", i).text, &(struct mac){ { 2, 4, 0, 0, 0, i } });
		fixture_resolve(t.f, addr(true, "10.0.0", i).text, &(struct mac){ { 2, 6, 0, 0, 0, i } });
	}
	return t;
}

__attribute__((constructor)) static void skip_without_vectors(void)
{
	if (vectors_best() != MUX_VECTORS_OFF)
		return;
	puts("this CPU lacks AVX2, so the mux takes the scalar path");
	exit(SKIPPED_EXIT);
}

static void with_each_variant(void (*test)(void))
{
	for (enum mux_vectors v = 0; v < MUX_VECTORS_OFF && vectors_can_run(v); v++) {
		staged = create_twin();
		scalar = create_twin();
		staged.f->worker.settings.vectors = v;
		scalar.f->worker.settings.vectors = MUX_VECTORS_OFF;
		take = burst_path_take;
		test();
		staged.f->worker.counters.burst_packets = 0;
		ck_assert_mem_eq(&staged.f->worker.counters, &scalar.f->worker.counters, sizeof(struct mux_counters));
		ck_assert_mem_eq(&staged.f->vips, &scalar.f->vips, sizeof(struct vip_counters));
		fixture_destroy(staged.f);
		fixture_destroy(scalar.f);
		memory_free(staged.gate);
		memory_free(scalar.gate);
	}
}

// Returns how many frames the burst path has forwarded.
static uint64_t compare(struct test_frame *frames, uint32_t n)
{
	static struct test_frame copies[MUX_BURST_MAX];
	struct mux_frame a[MUX_BURST_MAX];
	struct mux_frame b[MUX_BURST_MAX];
	const uint64_t before = staged.f->worker.counters.burst_packets;
	for (uint32_t i = 0; i < n; i++) {
		copies[i] = frames[i];
		a[i] = (struct mux_frame){ .data = test_data(&frames[i]), .len = frames[i].len };
		b[i] = (struct mux_frame){ .data = test_data(&copies[i]), .len = copies[i].len };
	}
	scalar.f->worker.now.us = staged.f->worker.now.us += 100000;
	ck_assert_uint_eq(take(staged.gate, &staged.f->worker, staged.f->tables, a, n),
	                  burst_path_take(scalar.gate, &scalar.f->worker, scalar.f->tables, b, n));
	for (uint32_t i = 0; i < n; i++)
		if (a[i].verdict != b[i].verdict || a[i].reason != b[i].reason || a[i].len != b[i].len ||
		    memcmp(a[i].data, b[i].data, a[i].len) != 0)
			ck_abort_msg("frame %u of %u differs: %s against %s", i, n, drop_reason_name(a[i].reason),
			             drop_reason_name(b[i].reason));
	return staged.f->worker.counters.burst_packets - before;
}

static struct test_frame packet(unsigned *seed, bool is_ip6, enum feature feature, unsigned client)
{
	static const uint16_t other_ports[N_FEATURES] = {
		[RANGE] = 90, [RANGE_LIST] = 85, [LEASES] = LEASED_PORT, [WHOLE] = 22, [BESIDE] = 22
	};
	const struct addr_text src = addr(is_ip6, "198.51.100", client);
	const struct addr_text dst = addr(is_ip6, "203.0.113", feature);
	const struct test_tuple t = { .src = src.text,
		                          .dst = is_ip6 && feature == WHOLE && client % 2 == 0 ? "2001:db8:7::99" : dst.text,
		                          .src_port = (uint16_t)pick(seed, 65536),
		                          .dst_port =
		                              other_ports[feature] != 0 && pick(seed, 2) == 0 ? other_ports[feature] : 80 };
	return pick(seed, 2) == 0 ? test_udp(&t, NULL, 8 + pick(seed, 99))
	                          : test_tcp(&t, pick(seed, 2) == 0 ? TCP_SYN : TCP_ACK, NULL, pick(seed, 99));
}

// Denied, cut short, or for no VIP.
static struct test_frame odd_packet(unsigned *seed, bool is_ip6)
{
	struct test_frame f = packet(seed, is_ip6, pick(seed, 4) == 0 ? 0 : LIST + pick(seed, 3), DENIED_CLIENT);
	f.len = pick(seed, 3) == 0 ? pick(seed, f.len) : f.len;
	return f;
}

static void send_mixtures(void)
{
	static struct test_frame frames[MUX_BURST_MAX];
	unsigned seed = test_seed();
	for (uint32_t round = 0; round < 600; round++) {
		const uint32_t n = 1 + round % MUX_BURST_MAX;
		uint32_t n_ordinary = 0;
		for (uint32_t i = 0; i < n; i++) {
			const bool is_ip6 = (round % 3 == 2 ? pick(&seed, 2) : round % 3) == 1;
			const bool is_ordinary = round % 5 < 2 || pick(&seed, 4) > 0;
			frames[i] = is_ordinary
			                ? packet(&seed, is_ip6, PLAIN + pick(&seed, N_FEATURES - PLAIN), pick(&seed, DENIED_CLIENT))
			                : odd_packet(&seed, is_ip6);
			n_ordinary += is_ordinary;
		}
		ck_assert_uint_eq(compare(frames, n), n_ordinary);
	}
	const struct mux_counters *c = &staged.f->worker.counters;
	ck_assert(c->snat_packets > 0 && c->whole_packets > 0 && c->history_packets > 0 &&
	          c->drops[DROP_ACCESS_DENIED] > 0);
}

START_TEST(no_feature_and_no_neighbour_pushes_an_ordinary_packet_off_the_burst_path)
{
	with_each_variant(send_mixtures);
}
END_TEST

static void send_without_histories(void)
{
	static struct test_frame frames[BURST_FRAMES];
	unsigned seed = test_seed();
	for (unsigned i = 0; i < 8; i++)
		fixture_delete_history(i < 4 ? staged.f : scalar.f, addr(i % 2 == 0, "203.0.113", HISTORY + i / 2 % 2).text);
	for (unsigned round = 0; round < 2 * (N_FEATURES - PLAIN); round++) {
		for (uint32_t i = 0; i < BURST_FRAMES; i++)
			frames[i] = packet(&seed, round % 2 == 0, PLAIN + round / 2, i);
		ck_assert_uint_eq(compare(frames, BURST_FRAMES), BURST_FRAMES);
	}
}

START_TEST(full_bursts_to_one_vip_stay_on_the_burst_path)
{
	with_each_variant(send_without_histories);
}
END_TEST

static const struct test_tuple plain[] = {
	{ .src = "198.51.100.1", .dst = "203.0.113.1", .src_port = 4000, .dst_port = 80 },
	{ .src = "2080:db8::1", .dst = "2001:db8::203.0.113.1", .src_port = 4000, .dst_port = 80 },
};

static void send_every_byte(void)
{
	static struct test_frame frames[MUX_BURST_MAX];
	const uint32_t n = take == burst_path_take_short ? 1 : MUX_BURST_MAX;
	staged.f->worker.side = scalar.f->worker.side = NULL;
	for (unsigned kind = 0; kind < 4; kind++) {
		struct test_frame f =
			kind < 2 ? test_tcp(&plain[kind], TCP_ACK, NULL, 4) : test_udp(&plain[kind - 2], NULL, 12);
		if (kind == 3)
			store16(test_data(&f) + ETH_BYTES + IP6_BYTES + offsetof(struct udp_header, checksum),
			        1); // one byte from none
		for (uint32_t i = 0; i < f.len * 256; i++) {
			frames[i % n] = f;
			test_data(&frames[i % n])[i / 256] = (uint8_t)i;
			if ((i + 1) % n == 0)
				(void)compare(frames, n);
		}
	}
}

START_TEST(every_value_of_every_header_byte_has_the_scalar_outcome)
{
	with_each_variant(send_every_byte);
}
END_TEST

static void send_around_the_mtu(void)
{
	for (uint32_t i = 0; i < 4; i++) {
		const uint32_t headers = 2 * (i / 2 == 0 ? IP4_BYTES : IP6_BYTES) + sizeof(struct tcp_header);
		struct test_frame f = test_tcp(&plain[i / 2], TCP_ACK, NULL, MUX_MTU - headers + i % 2);
		ck_assert_uint_eq(compare(&f, 1), i % 2 == 0);
	}
}

START_TEST(a_packet_that_just_fits_stays_on_the_burst_path_although_another_dip_has_a_via)
{
	with_each_variant(send_around_the_mtu);
}
END_TEST

static void send_short_bursts(void)
{
	static struct test_frame frames[BURST_LONG_MIN];
	unsigned seed = test_seed();
	take = burst_path_take_short;
	for (uint32_t round = 0; round < 2000; round++) {
		const uint32_t n = round % BURST_LONG_MIN;
		const uint32_t n_simple = pick(&seed, n + 1);
		for (uint32_t i = 0; i < n; i++) {
			const bool is_ip6 = pick(&seed, 2) == 0;
			const enum feature last = i < n_simple ? WIDE : VIA;
			frames[i] = i < n_simple || pick(&seed, 4) > 0
			                ? packet(&seed, is_ip6, PLAIN + pick(&seed, last), pick(&seed, DENIED_CLIENT))
			                : odd_packet(&seed, is_ip6);
		}
		ck_assert_uint_ge(compare(frames, n), n_simple);
	}
	send_around_the_mtu();
	send_every_byte();
}

START_TEST(short_bursts_have_the_scalar_outcome)
{
	with_each_variant(send_short_bursts);
}
END_TEST

static void send_short_under_overload(void)
{
	struct test_frame f = test_tcp(&plain[0], TCP_ACK, NULL, 0);
	take = burst_path_take_short;
	staged.gate->overload.state = scalar.gate->overload.state = OVERLOAD_SUSPECTED;
	(void)compare(&f, 1);
	ck_assert_uint_eq(staged.gate->n_active, 1);
}

START_TEST(short_bursts_count_for_fair_shares)
{
	with_each_variant(send_short_under_overload);
}
END_TEST

static void check_widths(void)
{
	for (enum feature feature = NARROW; feature <= WIDE; feature++) {
		const struct vip_entry *e = vip_lookup(staged.f->tables, test_ref4(addr(false, "203.0.113", feature).text),
		                                       be16_from(80), IP_PROTO_TCP);
		struct maglev_member members[NARROW_DIPS_MAX + 1];
		uint16_t *want = memory_array(e->n_buckets, sizeof *want);
		for (uint32_t i = 0; i < e->dips->n; i++)
			members[i] = (struct maglev_member){ test_addr(addr(false, "10.1.1", i + 1).text), 1 };
		ck_assert_int_eq(maglev_build(members, e->dips->n, want, e->n_buckets), 0);
		ck_assert_int_eq((e->traits & ENDPOINT_IS_WIDE) != 0, feature == WIDE);
		for (uint32_t i = 0; i < e->n_buckets; i++)
			if (vip_entry_bucket(e, i) != want[i] * 2U)
				ck_abort_msg("bucket %u of %u DIPs", i, e->dips->n);
		memory_free(want);
	}
}

START_TEST(a_bucket_has_one_byte_up_to_128_dips)
{
	with_each_variant(check_widths);
}
END_TEST

static void take_a_shortcut_away(void)
{
	const struct ip_addr first = test_addr(plain[1].dst);
	const size_t at = vip_shortcut_at(first.bytes);
	struct ip_addr second = first;
	char text[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 1; i == 1 || vip_shortcut_at(second.bytes) != at; i++)
		store32(second.bytes + 8, be32_from(i));
	for (int i = 0; i < 2; i++)
		fixture_put_vip(i == 0 ? staged.f : scalar.f,
		                test_vip(ip_addr_format(&second, text), "t", (const char *[]){ "2001:db8::9", NULL }));
	ck_assert(ip_addr_equal(&staged.f->tables->shortcuts[at].addr, &second));
	struct test_frame f = test_tcp(&plain[1], TCP_ACK, NULL, 0);
	ck_assert_uint_eq(compare(&f, 1), 1);
	fixture_delete_vip(staged.f, text);
	ck_assert(!ip_addr_equal(&staged.f->tables->shortcuts[at].addr, &second));
}

START_TEST(ipv6_vips_may_compete_for_a_shortcut_and_a_deleted_one_leaves_none)
{
	with_each_variant(take_a_shortcut_away);
}
END_TEST

static void wrong_hash(struct burst *b, uint64_t seed)
{
	lanes_avx2.hash(b, seed);
	b->bucket_hashes[BURST_FRAMES / 2] ^= 1;
}

static uint32_t wrong_wrap4(struct burst *b, uint32_t mtu, be32 source, uint32_t source_mask, uint32_t ttl)
{
	return lanes_avx2.encap4(b, mtu, source, source_mask / 2, ttl);
}

START_TEST(the_check_at_the_start_passes_each_variant_and_finds_a_wrong_one)
{
	struct lanes wrong[] = { lanes_avx2, lanes_avx2 };
	wrong[0].hash = wrong_hash;
	wrong[1].encap4 = wrong_wrap4;
	ck_assert_int_eq(lanes_check(&wrong[0]), ERR_INVALID);
	ck_assert_int_eq(lanes_check(&wrong[1]), ERR_INVALID);
	ck_assert_int_eq(vectors_choose(MUX_VECTORS_AVX512), vectors_best());
	ck_assert_int_eq(vectors_choose(MUX_VECTORS_AVX2), MUX_VECTORS_AVX2);
	ck_assert_int_eq(vectors_choose(MUX_VECTORS_OFF), MUX_VECTORS_OFF);
	memory_fail_after(0);
	ck_assert_int_eq(vectors_choose(MUX_VECTORS_AVX2), MUX_VECTORS_OFF);
}
END_TEST

SUITE_MAIN("mux burst path", no_feature_and_no_neighbour_pushes_an_ordinary_packet_off_the_burst_path,
           full_bursts_to_one_vip_stay_on_the_burst_path, every_value_of_every_header_byte_has_the_scalar_outcome,
           a_packet_that_just_fits_stays_on_the_burst_path_although_another_dip_has_a_via,
           short_bursts_have_the_scalar_outcome, short_bursts_count_for_fair_shares,
           a_bucket_has_one_byte_up_to_128_dips, ipv6_vips_may_compete_for_a_shortcut_and_a_deleted_one_leaves_none,
           the_check_at_the_start_passes_each_variant_and_finds_a_wrong_one)
