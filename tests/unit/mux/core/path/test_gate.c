// What the gate lets in: access lists, limits, and fair shares of an overloaded mux.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "mux/core/overload/limit_watch.h"
#include "mux/core/path/gate.h"
#include "tests/unit/mux/fixture.h"

#define VICTIM "203.0.113.10"
#define FLOODED "203.0.113.11"
#define VICTIM6 "2001:db8::10"
#define CLIENT "198.51.100.7"

static struct fixture *f;
static struct gate *g;

static struct vip_config *letters(const char *vip)
{
	return test_letters_vip(vip, "a");
}

static void begin(uint64_t max_pps)
{
	f = fixture_create(MUX_ADDRESS);
	g = memory_array(1, sizeof *g);
	gate_init(g, max_pps, f->worker.now);
}

static void end(void)
{
	memory_free(g);
	fixture_destroy(f);
}

static enum drop_reason ask(const struct test_frame *frame)
{
	struct test_frame copy = *frame;
	return gate_ask(g, &f->worker, f->tables, test_data(&copy), copy.len);
}

static enum drop_reason ask_tcp(const char *src, const char *dst, uint16_t port, uint8_t flags)
{
	struct test_tuple t = { .src = src, .dst = dst, .src_port = 40000, .dst_port = port };
	struct test_frame frame = test_tcp(&t, flags, NULL, 100);
	return ask(&frame);
}

static void put_access(struct vip_config *vip, uint32_t endpoint, const char *prefix, bool allows)
{
	struct endpoint *e = &vip->endpoints[endpoint];
	e->access = memory_resize(e->access, e->n_access + 1, sizeof *e->access);
	e->access[e->n_access] = (struct access_rule){ .allows = allows };
	ck_assert_int_eq(ip_prefix_parse(prefix, &e->access[e->n_access++].prefix, NULL), 0);
	ck_assert_int_eq(vip_config_validate(vip, NULL), 0);
}

// ---- access lists ----

START_TEST(sources_that_an_endpoint_denies_are_kept_out_and_counted)
{
	begin(0);
	struct vip_config *vip = letters(VICTIM);
	put_access(vip, 0, "198.51.100.0/24", false);
	put_access(vip, 0, "198.51.100.8/32", true);
	fixture_put_vip(f, letters(FLOODED));
	ck_assert(gate_is_open(g, f->tables));
	fixture_put_vip(f, vip);
	ck_assert(!gate_is_open(g, f->tables));
	ck_assert_int_eq(ask_tcp(CLIENT, VICTIM, 80, TCP_SYN), DROP_ACCESS_DENIED);
	ck_assert_int_eq(ask_tcp("198.51.100.8", VICTIM, 80, TCP_SYN), DROP_NONE); // the longest prefix decides
	ck_assert_int_eq(ask_tcp("192.0.2.1", VICTIM, 80, TCP_SYN), DROP_ACCESS_DENIED); // one is allowed: nobody else is
	ck_assert_int_eq(ask_tcp(CLIENT, VICTIM, 81, TCP_SYN), DROP_NONE); // another port, or VIP
	ck_assert_int_eq(ask_tcp(CLIENT, FLOODED, 80, TCP_SYN), DROP_NONE);
	ck_assert_uint_eq(f->vips.refused[vip_lookup(f->tables, test_ref4(VICTIM), 0, 0)->slot].denied, 2);
	ck_assert_uint_eq(f->worker.counters.drops[DROP_ACCESS_DENIED], 2);
	ck_assert_uint_eq(f->worker.counters.rx_packets, 2);
	end();
}
END_TEST

START_TEST(fragments_and_ipv6_are_no_way_around_an_access_list)
{
	begin(0);
	struct vip_config *vip = letters(VICTIM);
	put_access(vip, 0, "198.51.100.0/24", false);
	fixture_put_vip(f, vip);
	unsigned seed = 3;
	struct vip_config *vip6 = test_random_vip6(&seed, 10);
	const struct endpoint *e = &vip6->endpoints[0];
	const uint16_t port = e->port;
	const uint8_t protocol = e->protocol;
	char text[IP_ADDR_TEXT_BYTES];
	ip_addr_format(&vip6->vip, text);
	put_access(vip6, 0, "2001:db8:7::/48", false);
	fixture_put_vip(f, vip6);
	struct test_tuple t = { .src = CLIENT, .dst = VICTIM, .src_port = 40000, .dst_port = 80 };
	struct test_frame frame = test_tcp(&t, TCP_ACK, NULL, 100);
	test_set_fragment(&frame, 0, true);
	ck_assert_int_eq(ask(&frame), DROP_ACCESS_DENIED);
	frame = test_tcp(&t, TCP_ACK, NULL, 100);
	test_set_fragment(&frame, 10, false);
	ck_assert_int_eq(ask(&frame), DROP_NONE); // it waits for the first one, in vain
	for (uint32_t options = 0; options <= 8; options += 8) {
		struct test_tuple t6 = { "2001:db8:7::1", text, 40000, port, .ip_options_bytes = options };
		for (int is_denied = 0; is_denied < 2; is_denied++, t6.src = "2001:db8:7::2") {
			t6.src = is_denied ? "2001:db8:7::1" : "2001:db8:8::1";
			frame = protocol == IP_PROTO_TCP ? test_tcp(&t6, TCP_SYN, NULL, 0) : test_udp(&t6, NULL, 9);
			ck_assert_int_eq(ask(&frame), is_denied ? DROP_ACCESS_DENIED : DROP_NONE);
		}
	}
	end();
}
END_TEST

// Inside, a VIP of IPv6 is known by 32 bits that an IPv4 packet may have for its destination (common/packet/addr_ref.h).
START_TEST(an_ipv4_packet_uses_up_no_limit_of_a_vip_of_ipv6)
{
	begin(0);
	unsigned seed = 3;
	struct vip_config *vip = test_random_vip6(&seed, 10);
	vip->limits = (struct vip_limits){ .pps = 1, .burst_ms = 1 };
	fixture_put_vip(f, vip);
	for (unsigned i = 0; i < 64; i++) {
		char name[IP_ADDR_TEXT_BYTES];
		text_format(name, sizeof name, "0.0.0.%u", i % 32);
		ck_assert_int_eq(ask_tcp(CLIENT, name, 80, TCP_SYN), DROP_NONE);
	}
	end();
}
END_TEST

START_TEST(lists_that_stay_are_shared_by_the_next_tables)
{
	begin(0);
	struct vip_config *vip = letters(VICTIM);
	put_access(vip, 0, "198.51.100.0/24", false);
	fixture_put_vip(f, vip);
	const uint64_t key = vip_key(test_ref4(VICTIM), be16_from(80), IP_PROTO_TCP);
	const struct access_list *list = vip_policies_lookup(f->tables->vip_policies, key)->list;
	fixture_put_vip(f, letters(FLOODED));
	ck_assert_ptr_eq(vip_policies_lookup(f->tables->vip_policies, key)->list, list);
	vip = letters(VICTIM);
	put_access(vip, 0, "198.51.100.0/25", false);
	fixture_put_vip(f, vip);
	ck_assert_uint_eq(vip_policies_lookup(f->tables->vip_policies, key)->list->rules[0].prefix.bits, 25);
	end();
}
END_TEST

// Guarded VIPs are told apart from others by a bin of their addresses first, which several may share.
START_TEST(a_vip_keeps_its_list_when_another_one_of_its_bin_goes)
{
	char other[IP_ADDR_TEXT_BYTES] = VICTIM;
	for (uint32_t i = 1; strcmp(other, VICTIM) == 0; i++) {
		const be32 addr = be32_from(0xcb007200u + i); // from 203.0.114.1 on
		const struct ip_addr text = ip_addr_from_v4(addr);
		if (vip_policies_bin(addr_ref_of_ip4(addr)) == vip_policies_bin(test_ref4(VICTIM)))
			ip_addr_format(&text, other);
	}
	begin(0);
	const char *const vips[] = { VICTIM, other };
	for (uint32_t i = 0; i < 2; i++) {
		struct vip_config *vip = letters(vips[i]);
		put_access(vip, 0, "198.51.100.0/24", false);
		fixture_put_vip(f, vip);
	}
	fixture_delete_vip(f, other);
	ck_assert_int_eq(ask_tcp(CLIENT, VICTIM, 80, TCP_SYN), DROP_ACCESS_DENIED);
	fixture_delete_vip(f, VICTIM);
	ck_assert(gate_is_open(g, f->tables));
	end();
}
END_TEST

// ---- limits ----

// Sends `n` packets, spread over a second; how many are let in.
static uint32_t let_in_of(uint32_t n, uint8_t flags, enum drop_reason reason)
{
	uint32_t n_in = 0;
	for (uint32_t i = 0; i < n; i++) {
		enum drop_reason got = ask_tcp(CLIENT, VICTIM, 80, flags);
		ck_assert(got == DROP_NONE || got == reason);
		n_in += got == DROP_NONE;
		f->worker.now.us += 1000000 / n;
	}
	return n_in;
}

START_TEST(limits_hold_always_with_their_bursts)
{
	static const struct {
		struct vip_limits limits;
		uint8_t flags;
		enum drop_reason reason;
		uint32_t per_s;
	} cases[] = {
		{ { .pps = 1000 }, TCP_ACK, DROP_OVER_VIP_PPS, 1000 },
		{ { .bps = 1120000 }, TCP_ACK, DROP_OVER_VIP_BPS, 1000 }, // packets of 140 bytes
		{ { .syn_per_s = 1000, .burst_ms = 500 }, TCP_SYN, DROP_OVER_VIP_SYN, 1000 },
		{ { .syn_per_s = 1000 }, TCP_ACK, DROP_NONE, 10000 },
		{ { .syn_per_s = 1000 }, TCP_SYN | TCP_ACK, DROP_NONE, 10000 }, // the reply to a DIP's connection
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		begin(0);
		struct vip_config *vip = letters(VICTIM);
		vip->limits = cases[i].limits;
		ck_assert_int_eq(vip_config_validate(vip, NULL), 0);
		const uint32_t burst = cases[i].per_s < 10000 ? cases[i].per_s * vip->limits.burst_ms / 1000 : 0;
		fixture_put_vip(f, vip);
		fixture_put_vip(f, letters(FLOODED));
		uint32_t n = let_in_of(10000, cases[i].flags, cases[i].reason);
		ck_assert(n >= cases[i].per_s + burst - 2 && n <= cases[i].per_s + burst + 2);
		n = let_in_of(10000, cases[i].flags, cases[i].reason); // the burst is used up
		ck_assert(n >= cases[i].per_s - 2 && n <= cases[i].per_s + 2);
		ck_assert_int_eq(ask_tcp(CLIENT, FLOODED, 80, cases[i].flags), DROP_NONE);
		end();
	}
}
END_TEST

// ---- fair shares ----

struct sender {
	const char *vip;
	uint32_t per_ms; // packets
	uint32_t n_in;
	uint32_t n;
};

// What the worker does (mux/dpdk/loop.c), a millisecond at a time, with a limit of packets a second.
static void run_ms(struct sender *senders, uint32_t n_senders, uint32_t ms, uint64_t max_pps)
{
	for (uint32_t m = 0; m < ms; m++) {
		f->worker.now.us += 1000;
		g->seen.n_turns++;
		uint32_t n_over = 0;
		for (uint32_t i = 0; i < n_senders; i++) {
			for (uint32_t k = 0; k < senders[i].per_ms; k++) {
				bool is_in = gate_is_open(g, f->tables) || ask_tcp(CLIENT, senders[i].vip, 80, TCP_ACK) == DROP_NONE;
				senders[i].n++;
				senders[i].n_in += is_in;
				g->seen.n_offered++;
				g->seen.n_served += is_in;
				n_over += is_in;
			}
		}
		if (!gate_is_policing(g) && n_over * 1000ull > max_pps)
			g->seen.n_over += n_over - max_pps / 1000;
		if (gate_is_window_over(g, f->worker.now))
			gate_end_window(g, f->worker.now);
	}
}

START_TEST(a_flood_on_one_vip_costs_the_others_nothing)
{
	begin(20000);
	fixture_put_vip(f, letters(VICTIM));
	fixture_put_vip(f, letters(FLOODED));
	struct sender calm[] = { { .vip = VICTIM, .per_ms = 5 }, { .vip = FLOODED, .per_ms = 5 } };
	run_ms(calm, 2, 1000, 20000);
	ck_assert(gate_is_open(g, f->tables)); // 10,000 a second are no overload
	struct sender flood[] = { { .vip = VICTIM, .per_ms = 5 }, { .vip = FLOODED, .per_ms = 95 } };
	run_ms(flood, 2, 100, 20000);
	ck_assert(gate_is_policing(g));
	flood[0] = (struct sender){ .vip = VICTIM, .per_ms = 5 };
	flood[1] = (struct sender){ .vip = FLOODED, .per_ms = 95 };
	run_ms(flood, 2, 2000, 20000);
	ck_assert_uint_eq(flood[0].n_in, flood[0].n); // not one is lost
	ck_assert(flood[1].n_in >= 2 * 14500 &&
	          flood[1].n_in <= 2 * 15500 + 1600); // and the rest is the other's, with one burst
	ck_assert_uint_eq(f->vips.refused[vip_lookup(f->tables, test_ref4(VICTIM), 0, 0)->slot].over_share, 0);
	ck_assert_uint_gt(f->worker.counters.drops[DROP_OVER_FAIR_SHARE], 150000);
	run_ms(calm, 2, 2200, 20000);
	ck_assert(gate_is_open(g, f->tables));
	end();
}
END_TEST

// In each gap the others leave room, which the next pulse must not find open.
START_TEST(a_flood_that_pulses_gets_hardly_more_than_a_steady_one)
{
	static const uint32_t pulse_ms[] = { 5, 20, 30, 60 };
	for (size_t i = 0; i < sizeof pulse_ms / sizeof *pulse_ms; i++) {
		begin(20000);
		fixture_put_vip(f, letters(VICTIM));
		fixture_put_vip(f, letters(FLOODED));
		struct sender flood[] = { { .vip = VICTIM, .per_ms = 5 }, { .vip = FLOODED, .per_ms = 200 } };
		run_ms(flood, 2, 100, 20000);
		ck_assert(gate_is_policing(g));
		flood[0].n = flood[0].n_in = flood[1].n_in = 0;
		for (uint32_t ms = 0; ms < 2000; ms += pulse_ms[i]) {
			flood[1].per_ms = flood[1].per_ms == 0 ? 200 : 0;
			run_ms(flood, 2, pulse_ms[i], 20000);
		}
		ck_assert_uint_eq(flood[0].n_in, flood[0].n);
		ck_assert_uint_le(flood[1].n_in, 2 * 15000 * 6 / 5 + 1600); // a burst, and what the level rises in a gap
		end();
	}
}
END_TEST

// What the others ask for in one window is much, and in the next nothing.
START_TEST(who_is_above_its_share_gets_all_that_the_others_leave)
{
	begin(1000);
	fixture_put_vip(f, letters(VICTIM));
	fixture_put_vip(f, letters(FLOODED));
	struct sender flood[] = { { .vip = VICTIM }, { .vip = FLOODED, .per_ms = 5 } };
	run_ms(flood, 2, 1000, 1000);
	flood[1].n_in = 0;
	for (uint32_t i = 0; i < 400; i++) {
		flood[0].per_ms = 6;
		run_ms(flood, 2, 1, 1000);
		flood[0].per_ms = 0;
		run_ms(flood, 2, 24, 1000);
	}
	ck_assert_uint_eq(flood[0].n_in, flood[0].n);
	ck_assert(flood[1].n_in > 7600 * 9 / 10 && flood[1].n_in < 7600 * 11 / 10);
	end();
}
END_TEST

struct endless_flood {
	uint32_t victim_one_in; // packets
	bool has_own_traffic;
	bool has_losses;
};

// The ring is always full. Forwarding takes 20 us, and dropping 12. Returns how many are forwarded in a second.
static uint32_t run_endless(struct endless_flood flood)
{
	uint32_t n_forwarded = 0;
	for (uint32_t i = 0, end_us = (uint32_t)f->worker.now.us + 1000000; f->worker.now.us < end_us; i++) {
		const bool is_in = ask_tcp(CLIENT, i % flood.victim_one_in == 0 ? VICTIM : FLOODED, 80, TCP_ACK) == DROP_NONE;
		overload_note_turn(&g->overload, &g->seen,
		                   (struct overload_turn){ .begun = f->worker.now, .is_full = true, .n_served = is_in });
		f->worker.now.us += is_in ? 20 : 12;
		n_forwarded += is_in;
		g->seen.n_offered++;
		g->seen.n_own = flood.has_own_traffic;
		g->seen.n_missed = flood.has_losses;
		if (gate_is_window_over(g, f->worker.now))
			gate_end_window(g, f->worker.now);
	}
	return n_forwarded;
}

START_TEST(a_flooded_worker_gives_up_speed_only_to_protect_somebody)
{
	static const struct endless_flood floods[] = {
		{ .victim_one_in = 2 },
		{ .victim_one_in = 100 },
		{ .victim_one_in = 2, .has_own_traffic = true },
		{ .victim_one_in = 2, .has_losses = true },
	};
	for (size_t i = 0; i < sizeof floods / sizeof *floods; i++) {
		begin(0);
		fixture_put_vip(f, letters(VICTIM));
		fixture_put_vip(f, letters(FLOODED));
		(void)run_endless(floods[i]);
		const uint32_t n = run_endless(floods[i]);
		ck_assert(gate_is_policing(g));
		ck_assert_msg(i == 0 ? n > 49000 : n < 25000, "flood %zu: %u of 50,000", i, n);
		end();
	}
}
END_TEST

START_TEST(the_default_weight_is_that_of_the_history)
{
	struct vip_history *h = memory_array(1, sizeof *h);
	*h = (struct vip_history){ .vip = test_addr(VICTIM), .weight = 2 };
	begin(11000);
	fixture_put_vip(f, test_letters_vip(VICTIM, "abcde"));
	const uint32_t slot = vip_slots_lookup(&f->pair.slots, &h->vip);
	fixture_put_history(f, h);
	ck_assert_uint_eq(f->tables->vip_policies->vips[slot].weight, 2);
	fixture_delete_history(f, VICTIM);
	ck_assert_uint_eq(f->tables->vip_policies->vips[slot].weight, 5);
	end();
}
END_TEST

START_TEST(shares_are_by_weight_and_those_of_no_vip_have_the_least)
{
	begin(11000);
	struct vip_config *heavy = letters(VICTIM);
	heavy->weight = 7;
	struct vip_config *light = letters(FLOODED);
	light->weight = 3;
	fixture_put_vip(f, heavy);
	fixture_put_vip(f, light);
	struct sender all[] = { { .vip = VICTIM, .per_ms = 50 },
		                    { .vip = FLOODED, .per_ms = 50 },
		                    { .vip = "203.0.113.99", .per_ms = 50 } };
	run_ms(all, 3, 500, 11000);
	ck_assert_uint_eq(gate_share_pps(g, 7), 7001);
	for (uint32_t i = 0; i < 3; i++)
		all[i].n_in = 0;
	run_ms(all, 3, 1000, 11000);
	ck_assert(all[0].n_in > 6900 && all[0].n_in < 7100);
	ck_assert(all[1].n_in > 2900 && all[1].n_in < 3100);
	ck_assert(all[2].n_in > 950 && all[2].n_in < 1050);
	end();
}
END_TEST

struct senders {
	uint32_t n; // packets in each second's burst, of which a limit of 10 a second admits two
	uint8_t flags;
	bool has_options;
	bool has_many_sources;
	bool keeps_ports; // from second to second
	bool misses_endpoint;
};

static struct {
	struct limit_watch *watch;
	bool is_ip6;
	const char *vip;
	uint16_t n_sent;
} limited;

static void begin_limited(bool is_ip6, struct vip_limits limits)
{
	begin(0);
	limited.watch = memory_array(1, sizeof *limited.watch);
	limited.is_ip6 = is_ip6;
	limited.vip = is_ip6 ? "2001:db8:5::10" : VICTIM;
	limited.n_sent = 0;
	struct vip_config *vip = letters(limited.vip);
	vip->limits = limits;
	vip->limits.burst_ms = 100;
	fixture_put_vip(f, vip);
}

static void end_limited(void)
{
	memory_free(limited.watch);
	end();
}

// The only VIP has the first slot.
static void send_burst(struct senders s)
{
	static const uint8_t options[12] = { 2, 4, 5, 0, 1, 3, 3, 8, 1, 1, 4, 2 };
	for (uint32_t i = 0; i < s.n; i++) {
		char src[IP_ADDR_TEXT_BYTES];
		(void)text_format(src, sizeof src, "%s%u", limited.is_ip6 ? "2001:db8:c::" : "198.51.100.",
		                  s.has_many_sources ? 1 + i : 1);
		const struct test_tuple t = { .src = src,
			                          .dst = limited.vip,
			                          .src_port = (uint16_t)(s.keeps_ports ? 1000 + i : 2000u + limited.n_sent++),
			                          .dst_port = s.misses_endpoint ? 81 : 80 };
		const struct test_frame frame = test_tcp_options(&t, s.flags, options, s.has_options ? 12 : 0, NULL, 0);
		f->vips.endpoints[0].packets += ask(&frame) == DROP_NONE;
	}
}

// Returns whether the mux then reports the VIP.
static bool is_hurt_by(uint32_t seconds, struct senders s)
{
	const struct vip_counts counts = { 1, { &f->vips } };
	struct ip_addr vip;
	ck_assert_int_eq(ip_addr_parse(limited.vip, &vip, NULL), 0);
	for (; seconds > 0; seconds--) {
		send_burst(s);
		f->worker.now = mono_add_us(f->worker.now, 1000000);
		limit_watch_on_second(limited.watch, &counts);
		limit_watch_note(limited.watch, 0, &vip, &counts);
	}
	return limited.watch->n_failures > 0;
}

static const struct senders nobody;

START_TEST(a_limit_on_syns_is_reported_for_clients_and_not_for_floods)
{
	static const struct {
		struct senders senders;
		uint32_t seconds;
		bool is_hurt;
	} cases[] = {
		{ { 10, TCP_SYN, .has_options = true }, 1, true },
		{ { 4, TCP_SYN, .has_options = true }, 1, false },
		{ { LIMIT_WATCH_FLOOD_SYNS, TCP_SYN, .has_options = true }, 3, true },
		{ { LIMIT_WATCH_FLOOD_SYNS + 1, TCP_SYN, .has_options = true }, 3, false },
		{ { 200, TCP_SYN, .has_options = true, .has_many_sources = true, .keeps_ports = true }, 2, true },
		{ { 50, TCP_SYN, .has_options = true, .has_many_sources = true }, 3, false },
		{ { 50, TCP_SYN, .keeps_ports = true }, 3, false },
		{ { 50, TCP_SYN, .has_options = true, .keeps_ports = true, .misses_endpoint = true }, 3, false },
	};
	for (uint32_t i = 0; i < 4 * (sizeof cases / sizeof *cases); i++) {
		begin_limited(i & 1, i & 2 ? (struct vip_limits){ .pps = 10 } : (struct vip_limits){ .syn_per_s = 10 });
		(void)is_hurt_by(cases[i / 4].seconds, cases[i / 4].senders);
		ck_assert_msg(is_hurt_by(1, nobody) == cases[i / 4].is_hurt, "case %u", i);
		end_limited();
	}
}
END_TEST

START_TEST(neither_a_former_limit_nor_the_edges_of_a_flood_are_reported)
{
	const struct senders edge = { 90, TCP_SYN, .has_options = true };
	begin_limited(false, (struct vip_limits){ .syn_per_s = 10 });
	ck_assert(!is_hurt_by(1, nobody));
	send_burst(edge);
	limit_watch_on_second(limited.watch, &(struct vip_counts){ 1, { &f->vips } });
	ck_assert(!is_hurt_by(2, nobody));
	ck_assert(!is_hurt_by(1, edge));
	ck_assert(!is_hurt_by(3, (struct senders){ 150, TCP_SYN, .has_options = true }));
	ck_assert(!is_hurt_by(1, edge) && !is_hurt_by(2, nobody));
	end_limited();
}
END_TEST

START_TEST(a_limit_is_reported_when_it_cuts_connections_and_not_when_it_sheds_a_flood)
{
	const struct senders with_timestamps = { 9, TCP_ACK, .has_options = true };
	const struct senders first_syn = { 1, TCP_SYN, .has_options = true, .keeps_ports = true };
	begin_limited(false, (struct vip_limits){ .pps = 10 });
	for (int i = 0; i < 5; i++) {
		send_burst((struct senders){ 100, .flags = TCP_SYN });
		ck_assert(!is_hurt_by(1, with_timestamps));
	}
	ck_assert(!is_hurt_by(5, (struct senders){ 100, TCP_RST | TCP_ACK, .has_options = true }));
	ck_assert(!is_hurt_by(5, (struct senders){ 100, TCP_ACK, .has_options = true, .misses_endpoint = true }));
	ck_assert(!is_hurt_by(5, (struct senders){ 100, TCP_ACK, .keeps_ports = true }));
	ck_assert(!is_hurt_by(LIMIT_WATCH_CLEAN_S, first_syn));
	ck_assert(!is_hurt_by(1, with_timestamps));
	ck_assert(is_hurt_by(1, with_timestamps));
	ck_assert(!is_hurt_by(LIMIT_WATCH_CLEAN_S, first_syn));
	for (int i = 0; i < 9; i++)
		send_burst((struct senders){ 1, TCP_ACK, .keeps_ports = true });
	ck_assert(is_hurt_by(TRAFFIC_FAILURE_S, nobody));
	ck_assert(!is_hurt_by(1, nobody));
	end_limited();
}
END_TEST

SUITE_MAIN("gate", sources_that_an_endpoint_denies_are_kept_out_and_counted,
           fragments_and_ipv6_are_no_way_around_an_access_list, an_ipv4_packet_uses_up_no_limit_of_a_vip_of_ipv6,
           lists_that_stay_are_shared_by_the_next_tables, a_vip_keeps_its_list_when_another_one_of_its_bin_goes,
           limits_hold_always_with_their_bursts, a_flood_on_one_vip_costs_the_others_nothing,
           a_flood_that_pulses_gets_hardly_more_than_a_steady_one,
           a_flooded_worker_gives_up_speed_only_to_protect_somebody,
           who_is_above_its_share_gets_all_that_the_others_leave, the_default_weight_is_that_of_the_history,
           shares_are_by_weight_and_those_of_no_vip_have_the_least,
           a_limit_on_syns_is_reported_for_clients_and_not_for_floods,
           neither_a_former_limit_nor_the_edges_of_a_flood_are_reported,
           a_limit_is_reported_when_it_cuts_connections_and_not_when_it_sheds_a_flood)
