// A burst does to its frames what the same frames do one by one: random bursts over random VIPs, damaged packets among them.
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/memory.h"
#include "mux/core/path/burst/vectors.h"
#include "mux/core/path/encap_sources.h"
#include "tests/unit/mux/fixture.h"
#include "tests/unit/mux/random_frames.h"

#define REFUSING_VIP "203.0.113.31"

enum { N_BURSTS = 3000, N_PINS = 600, BURST_US = 20000, MANY_ENDPOINTS = 5000 };

// Some seeds make no random endpoint refuse, so this VIP has one of each protocol that does.
static void put_refusing_vip(struct fixture *f)
{
	struct vip_config *vip = test_empty_vip(REFUSING_VIP);
	(void)test_add_endpoint(vip, IP_PROTO_TCP, 80, 0, "10.1.1.11", 8080);
	test_add_endpoint(vip, IP_PROTO_TCP, 81, 0, "10.1.1.11", 8080)->n_dips = 0;
	test_add_endpoint(vip, IP_PROTO_UDP, 81, 0, "10.1.1.11", 8080)->n_dips = 0;
	fixture_change(f, test_put_valid_vip(vip));
}

// Other histories for a third of the VIPs: most bursts have packets with and without.
static void change_histories(struct fixture *f, unsigned seed)
{
	const struct ip_addr refusing = test_addr(REFUSING_VIP);
	for (uint32_t i = 0; i < f->store.vips.n; i++)
		if (!ip_addr_equal(&store_vip(&f->store, i)->vip, &refusing) && pick(&seed, 3) == 0)
			fixture_put_history(f, test_random_history(&seed, store_vip(&f->store, i)));
}

static struct fixture *with_vips(unsigned seed)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	pins_init(&f->pins, N_PINS, f->pins.sets); // few: some go for others
	neighbor_table_insert(&f->worker.neighbors, test_ip4("10.0.0.2"));
	const struct ip_prefix sources[] = { { test_addr("10.0.4.0"), 28 }, { test_addr("2001:db8:4::"), 124 } };
	encap_sources_init(&f->worker.settings.encap_sources, sources, 2, f->worker.settings.address, ENCAP_TTL_MAX);
	for (unsigned i = 0; i < N_VIPS; i++)
		fixture_put_vip(f, test_random_vip(&seed, i + 1));
	put_refusing_vip(f);
	fixture_put_host(f, "host1", RANDOM_HOST);
	change_histories(f, seed);
	for (unsigned i = 0; i < N_VIPS; i++)
		fixture_put_vip(f, test_random_vip6(&seed, i + 1));
	return f;
}

// Leases and ends the same in both.
static void change_leases(struct fixture *a, struct fixture *b, unsigned *seed)
{
	for (uint32_t i = 0; i < a->pair.snat.items.n; i++) {
		char vip[IP_ADDR_TEXT_BYTES];
		char dip[IP_ADDR_TEXT_BYTES];
		uint16_t port = (uint16_t)(1024 + pick(seed, N_LEASED / 8) * 8);
		bool is_ip6 = !ip_addr_is_v4(&((const struct snat_map *)paged_array_at(&a->pair.snat.items, i))->vip);
		ip_addr_format(&((const struct snat_map *)paged_array_at(&a->pair.snat.items, i))->vip, vip);
		snprintf(dip, sizeof dip, "%s10.1.7.%u", is_ip6 ? "2001:db8::" : "", 1 + pick(seed, 3));
		if (pick(seed, 4) == 0) {
			fixture_end_lease(a, vip, dip, port, 8);
			fixture_end_lease(b, vip, dip, port, 8);
		} else {
			fixture_lease(a, vip, dip, port, 8);
			fixture_lease(b, vip, dip, port, 8);
		}
	}
}

// Ways of the other family to the first DIP of each VIP and to one that leases ports, in both; or none.
static void set_ways(struct fixture *a, struct fixture *b, bool are_there)
{
	char dip[IP_ADDR_TEXT_BYTES], via[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < a->store.vips.n; i++) {
		const struct ip_addr *first = &store_vip(&a->store, i)->endpoints[0].dips[0].dip;
		bool is_ip6 = !ip_addr_is_v4(first);
		ip_addr_format(first, dip);
		snprintf(via, sizeof via, is_ip6 ? "10.9.0.%u" : "2001:db8:9::%u", i + 1);
		fixture_put_via(a, dip, are_there ? via : NULL);
		fixture_put_via(b, dip, are_there ? via : NULL);
	}
	fixture_put_via(a, "10.1.7.1", are_there ? "2001:db8:9::7:1" : NULL);
	fixture_put_via(b, "10.1.7.1", are_there ? "2001:db8:9::7:1" : NULL);
	fixture_put_via(a, "2001:db8::10.1.7.1", are_there ? "10.9.7.1" : NULL);
	fixture_put_via(b, "2001:db8::10.1.7.1", are_there ? "10.9.7.1" : NULL);
}

static uint32_t n_over_ip6, n_across;

// What went to DIPs, by its outer header.
static void count_families(const struct mux_frame *f)
{
	if (f->verdict != MUX_TO_UPLINK || f->len < ETH_BYTES + IP6_BYTES)
		return;
	const uint8_t *ip = f->data + ETH_BYTES;
	bool is_ip6 = frame_ether_type(f->data) == be16_from(ETHER_IP6);
	uint8_t protocol = is_ip6 ? ip[6] : ip[9];
	n_over_ip6 += is_ip6 && protocol == IP_PROTO_IP6;
	n_across += protocol == (is_ip6 ? IP_PROTO_IPIP : IP_PROTO_IP6);
}

static void compare_frames(const struct mux_frame *a, const struct mux_frame *b, unsigned seed)
{
	ck_assert_msg(a->verdict == b->verdict && a->reason == b->reason, "seed %u: %d/%s against %d/%s", seed, a->verdict,
	              drop_reason_name(a->reason), b->verdict, drop_reason_name(b->reason));
	if (a->verdict == MUX_DROP || a->verdict == MUX_CONSUMED)
		return;
	ck_assert_msg(a->len == b->len, "seed %u: %u against %u bytes", seed, a->len, b->len);
	ck_assert_mem_eq(a->data, b->data, a->len);
}

static uint32_t n_released;

static void compare_side_frames(struct fixture *staged, struct fixture *scalar, unsigned seed)
{
	struct side_frame a, b;
	side_frames_expire(&staged->worker);
	side_frames_expire(&scalar->worker);
	while (fixture_next(staged, &a)) {
		ck_assert(fixture_next(scalar, &b));
		ck_assert_uint_eq(a.slot, b.slot);
		compare_frames(&a.frame, &b.frame, seed);
		n_released += a.frame.verdict == MUX_TO_UPLINK && !a.is_spare;
	}
	ck_assert(!fixture_next(scalar, &b));
	staged->worker.now = scalar->worker.now = mono_add_us(staged->worker.now, BURST_US);
}

static void run_burst(struct fixture *staged, struct fixture *scalar, unsigned *seed, unsigned burst_seed)
{
	static struct test_frame originals[MUX_BURST_MAX], copies[MUX_BURST_MAX];
	struct mux_frame frames[MUX_BURST_MAX];
	uint32_t n = pick(seed, 4) > 0 ? MUX_BURST_MAX : pick(seed, MUX_BURST_MAX + 1);
	unsigned of_100 = pick(seed, 4) == 0 ? 80 : 5; // one by one among IPv4, and many on end
	bool has_pins = pick(seed, 3) > 0; // at the end: in a burst they count from the next one on
	for (uint32_t i = 0; i < n; i++) {
		originals[i] = has_pins && i + 2 >= n ? random_pins(staged, seed) : random_frame(seed, of_100);
		random_damage(&originals[i], seed);
		copies[i] = originals[i];
		frames[i] = (struct mux_frame){ .data = test_data(&originals[i]), .len = originals[i].len };
	}
	staged->worker.settings.oversized = scalar->worker.settings.oversized =
		pick(seed, 2) == 0 ? MUX_OVERSIZED_CUT : MUX_OVERSIZED_DROP;
	staged->worker.spreads_sources = scalar->worker.spreads_sources = pick(seed, 2) == 0;
	staged->worker.settings.vectors = pick(seed, 2) == 0 ? vectors_at_most(MUX_VECTORS_AVX2) : vectors_best();
	mux_pipeline_burst(&staged->worker, staged->tables, frames, n);
	scalar->worker.counters.burst_packets = staged->worker.counters.burst_packets; // only this one may differ
	for (uint32_t i = 0; i < n; i++) {
		struct mux_frame one = { .data = test_data(&copies[i]), .len = copies[i].len };
		mux_pipeline_one(&scalar->worker, scalar->tables, &one);
		compare_frames(&frames[i], &one, burst_seed);
		count_families(&one);
		fixture_keep(staged, &frames[i]);
		fixture_keep(scalar, &one);
	}
	compare_side_frames(staged, scalar, burst_seed);
}

// As many as anybody wants, or none: in a burst endpoints that refuse are served after others, so that who is the last one to be
// told so may differ.
static void set_refusals(struct fixture *f, bool are_there)
{
	token_shares_init(&f->worker.refusals, MUX_REFUSAL_RATE_PER_S, MUX_REFUSALS_SAVED, f->worker.now);
	if (!are_there)
		fixture_spend(&f->worker.refusals, f->worker.now);
}

START_TEST(a_burst_equals_its_frames_one_by_one)
{
	unsigned seed = test_seed();
	struct fixture *staged = with_vips(seed);
	struct fixture *scalar = with_vips(seed);
	for (int i = 0; i < N_BURSTS; i++) {
		unsigned burst_seed = seed + (unsigned)i;
		if (i == N_BURSTS / 2) { // a second gateway answers from here on
			fixture_resolve(staged, "10.0.0.2", &MUX_MAC);
			fixture_resolve(scalar, "10.0.0.2", &MUX_MAC);
		}
		if (i == N_BURSTS * 3 / 4)
			staged->worker.neighbors.entries[0].is_avoided = scalar->worker.neighbors.entries[0].is_avoided = true;
		if (i == N_BURSTS / 3 || i == N_BURSTS / 2)
			set_ways(staged, scalar, i == N_BURSTS / 3);
		unsigned s = burst_seed;
		set_refusals(staged, i < N_BURSTS / 2);
		set_refusals(scalar, i < N_BURSTS / 2);
		if (i % 50 == 0)
			change_leases(staged, scalar, &s);
		if (i % 500 == 499) {
			change_histories(staged, burst_seed);
			change_histories(scalar, burst_seed);
		}
		run_burst(staged, scalar, &s, burst_seed);
	}
	ck_assert_mem_eq(&staged->worker.counters, &scalar->worker.counters, sizeof staged->worker.counters);
	ck_assert_mem_eq(&staged->vips, &scalar->vips, sizeof staged->vips);
	const struct mux_counters *c = &staged->worker.counters; // the test does test something
	ck_assert_uint_gt(c->forwarded_packets, N_BURSTS);
	ck_assert_uint_gt(c->snat_packets, N_BURSTS);
	ck_assert_uint_gt(c->icmp_errors_steered, 100);
	ck_assert_uint_gt(c->history_packets, N_BURSTS / 3);
	ck_assert_uint_gt(c->pin_hits, 100);
	ck_assert_uint_gt(c->pins_passed, 0);
	ck_assert_uint_gt(c->refused_tcp, 0);
	ck_assert_uint_gt(c->refused_udp, 0);
	ck_assert_uint_gt(c->drops[DROP_ENDPOINT_REFUSING], 0);
	ck_assert_uint_gt(c->pins_taken, N_BURSTS / 3);
	ck_assert_msg(n_released > 40, "%u released", n_released);
	ck_assert_uint_gt(n_over_ip6, N_BURSTS / 2);
	ck_assert_uint_gt(n_across, N_BURSTS / 6);
	ck_assert_uint_gt(c->fragment_packets, 200);
	ck_assert_uint_gt(c->packets_cut, 20);
	ck_assert_uint_gt(c->icmp_errors_sent, 20);
	ck_assert_uint_gt(c->pins_ignored, N_BURSTS / 3);
	ck_assert_uint_gt(c->pins_evicted, N_BURSTS / 10);
	ck_assert_uint_gt(c->drops[DROP_PIN_MALFORMED], 10);
	ck_assert_uint_gt(c->drops[DROP_PIN_FORGED], 10);
	ck_assert_uint_eq(staged->pins.n_pins, scalar->pins.n_pins);
	ck_assert_mem_eq(staged->pins.sets, scalar->pins.sets, pins_memory_bytes(N_PINS)); // what was used, too
	ck_assert_uint_gt(c->drops[DROP_SNAT_NO_LEASE], 100);
	ck_assert_uint_gt(c->drops[DROP_ICMP_UNKNOWN], 100);
	for (int reason = DROP_RUNT; reason <= DROP_ICMP_IGNORED; reason++)
		ck_assert_msg(reason == DROP_NO_CONFIG || staged->worker.counters.drops[reason] > 0, "no %s among the frames",
		              drop_reason_name((enum drop_reason)reason));
	fixture_destroy(staged);
	fixture_destroy(scalar);
}
END_TEST

// More than MANY_ENDPOINTS, of both families.
static struct fixture *with_many_endpoints(void)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	for (uint32_t i = 0; i * LIMIT_ENDPOINTS_PER_VIP <= MANY_ENDPOINTS; i++) {
		static const char *const dips[] = { "10.1.0.1", NULL };
		static const char *const dips6[] = { "2001:db8::10.1.0.1", NULL };
		char text[IP_ADDR_TEXT_BYTES];
		snprintf(text, sizeof text, i % 4 == 0 ? "2001:db8::203.0.113.%u" : "203.0.113.%u", i + 1);
		struct vip_config *vip = test_vip(text, "many", i % 4 == 0 ? dips6 : dips);
		vip->endpoints = memory_resize(vip->endpoints, LIMIT_ENDPOINTS_PER_VIP, sizeof *vip->endpoints);
		for (uint32_t k = 1; k < LIMIT_ENDPOINTS_PER_VIP; k++) {
			struct endpoint *e = &vip->endpoints[vip->n_endpoints++];
			*e = vip->endpoints[0];
			e->port = (uint16_t)(80 + k);
			snprintf(e->name, sizeof e->name, "e%u", k);
			e->dips = memory_copy(e->dips, sizeof *e->dips);
		}
		ck_assert_int_eq(vip_config_validate(vip, NULL), 0);
		fixture_put_vip(f, vip);
	}
	ck_assert_uint_gt(f->tables->n_entries, BURST_CACHED_ENTRIES);
	ck_assert_uint_gt(f->tables->n_buckets, BURST_CACHED_BUCKETS);
	return f;
}

START_TEST(bursts_to_many_endpoints_are_no_different)
{
	struct fixture *staged = with_many_endpoints();
	struct fixture *scalar = with_many_endpoints();
	unsigned first = test_seed();
	for (unsigned i = 0; i < 300; i++) {
		unsigned seed = first + i;
		run_burst(staged, scalar, &seed, seed);
	}
	ck_assert_uint_gt(staged->worker.counters.forwarded_packets, 500);
	ck_assert_mem_eq(&staged->vips, &scalar->vips, sizeof staged->vips);
	fixture_destroy(staged);
	fixture_destroy(scalar);
}
END_TEST

// A third of the VIPs is a VM's altogether, and a third beside its endpoints.
static struct fixture *with_vms(unsigned seed)
{
	struct fixture *f = with_vips(seed);
	for (uint32_t i = 0; i < f->store.vips.n; i++) {
		char text[IP_ADDR_TEXT_BYTES];
		const struct vip_config *old = store_vip(&f->store, i);
		if (i % 3 == 0 || (i % 3 == 1 && old->n_snat_dips > 0))
			continue;
		struct vip_config *vip = i % 3 == 1 ? vip_config_clone(old) : test_empty_vip(ip_addr_format(&old->vip, text));
		vip->refuses_other_ports = false;
		vip->vm.dip = test_addr(ip_addr_is_v4(&vip->vip) ? "10.1.8.1" : "2001:db8::10.1.8.1");
		if (i % 3 == 2)
			fixture_delete_history(f, text);
		fixture_put_vip(f, vip);
	}
	return f;
}

START_TEST(bursts_to_vms_with_whole_vips_are_no_different)
{
	const unsigned first = test_seed();
	struct fixture *staged = with_vms(first);
	struct fixture *scalar = with_vms(first);
	for (unsigned i = 0; i < 600; i++) {
		unsigned seed = first + i;
		if (i == 300) {
			fixture_resolve(staged, "10.0.0.2", &MUX_MAC);
			fixture_resolve(scalar, "10.0.0.2", &MUX_MAC);
		}
		if (i == 500) {
			fixture_put_via(staged, "10.1.8.1", "2001:db8:9::8");
			fixture_put_via(scalar, "10.1.8.1", "2001:db8:9::8");
		}
		set_refusals(staged, true);
		set_refusals(scalar, true);
		run_burst(staged, scalar, &seed, seed);
	}
	ck_assert_uint_gt(staged->worker.counters.whole_packets, 2000);
	ck_assert_mem_eq(&staged->worker.counters, &scalar->worker.counters, sizeof staged->worker.counters);
	ck_assert_mem_eq(&staged->vips, &scalar->vips, sizeof staged->vips);
	fixture_destroy(staged);
	fixture_destroy(scalar);
}
END_TEST

// A message that is taken after a later one of its host counts as a replay.
START_TEST(the_messages_of_a_host_are_taken_in_their_order)
{
	enum { N_MESSAGES = 8 };
	static const char *const dips[] = { "10.1.0.1", NULL };
	static const char *const senders[] = { RANDOM_HOST, "2001:db8:f::1:1" };
	static struct test_frame messages[2 * N_MESSAGES];
	for (int has_endpoint = 0; has_endpoint < 2; has_endpoint++) { // at the port of pins, which changes their path
		struct mux_frame frames[2 * N_MESSAGES];
		struct fixture *f = fixture_create(MUX_ADDRESS);
		struct vip_config *vip = test_vip("203.0.113.1", "any", dips);
		vip->endpoints[0].port = has_endpoint ? PIN_PORT : 80;
		fixture_put_vip(f, vip);
		fixture_put_host(f, "host1", senders[0]);
		fixture_put_host(f, "host2", senders[1]);
		const struct pin pin = { .remote = pin_addr_from_ip4(test_ip4("198.51.100.1")),
			                     .vip = pin_addr_from_ip4(test_ip4("203.0.113.1")),
			                     .dip = pin_addr_from_ip4(test_ip4(dips[0])),
			                     .protocol = IP_PROTO_TCP };
		for (uint32_t i = 0; i < 2 * N_MESSAGES; i++) {
			messages[i] = fixture_pin_frame(f, senders[i % 2], MUX_NOW_REAL_US + i, &pin, 1);
			frames[i] = (struct mux_frame){ .data = test_data(&messages[i]), .len = messages[i].len };
		}
		mux_pipeline_burst(&f->worker, f->tables, frames, 2 * N_MESSAGES);
		for (uint32_t i = 0; i < 2 * N_MESSAGES; i++)
			ck_assert_msg(frames[i].verdict == MUX_CONSUMED, "message %u: %s", i, drop_reason_name(frames[i].reason));
		fixture_destroy(f);
	}
}
END_TEST

START_TEST(an_empty_burst_does_nothing)
{
	struct fixture *f = with_vips(1);
	struct mux_counters before = f->worker.counters;
	mux_pipeline_burst(&f->worker, f->tables, NULL, 0);
	ck_assert_mem_eq(&f->worker.counters, &before, sizeof before);
	fixture_destroy(f);
}
END_TEST

SUITE_MAIN("mux burst", a_burst_equals_its_frames_one_by_one, bursts_to_many_endpoints_are_no_different,
           bursts_to_vms_with_whole_vips_are_no_different, the_messages_of_a_host_are_taken_in_their_order,
           an_empty_burst_does_nothing)
