// Which ports a mux leaves to the kernel, when it takes them back, and what it counts of them.
#include "tests/support/suite.h"

#include "mux/core/overload/budgets.h"
#include "mux/core/path/mux_cache.h"
#include "mux/core/path/vip_ping.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/common/bpf/memory.h"
#include "tests/unit/mux/fixture.h"

#define VIP "203.0.113.10"
#define CLIENT "198.51.100.7"
#define DIP_A "10.1.1.1"

static struct fixture *f;
static struct cache_memory memory;
static struct mux_cache *cache;
static struct samples samples;
static struct gate gate;
static struct cache_budgets budgets;
static struct mux_punts *punts;
static struct avoided avoided = { .dips = KEYED_ARRAY(struct avoided_dip, dip),
	                              .reports = KEYED_ARRAY(struct backend_report, key) };

static void begin(void)
{
	f = fixture_create(MUX_ADDRESS);
	f->avoided = &avoided;
	fixture_put_vip(f, test_letters_vip(VIP, "a"));
	f->worker.tables = f->tables;
	memory = test_cache_memory(64);
	memory.budgets = &budgets;
	cache = mux_cache_create(&memory, &f->worker, &samples, &gate, (struct gate_clock){ 0 });
	punts = memory_array(1, sizeof *punts);
	mux_cache_count_punts(cache, punts);
}

static void end(void)
{
	mux_cache_destroy(cache);
	memory_free(punts);
	test_cache_memory_free(&memory);
	keyed_array_fini(&avoided.dips);
	fixture_destroy(f);
}

static struct test_frame segment(uint16_t port)
{
	return test_tcp(&(struct test_tuple){ .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = port }, TCP_ACK,
	                NULL, 60);
}

static bool warm(uint16_t port)
{
	return test_cache_warm(mux_cache_flows(cache), segment(port), CACHE_WRAP);
}

static struct cache_entry *entry(void)
{
	return test_cache_entry(&memory, CACHE_WRAP);
}

static struct cache_counts *kernel_counts(void)
{
	return test_cache_counts(&memory, entry(), 1);
}

// The filters have carried so many packets of 100 bytes, in IPv4 tunnels.
static void carry(uint32_t n_packets)
{
	kernel_counts()->packets += n_packets;
	kernel_counts()->bytes += 100ull * n_packets;
	memory.cpus[0].outer_bytes += (uint64_t)ENCAP_BYTES * n_packets;
}

static bool leads_to(char letter)
{
	const struct ip_addr dip = test_letter(letter);
	const struct cache_entry *e = entry();
	if (e == NULL || e->table == 0)
		return e != NULL && memcmp(e->addr, &dip, sizeof dip) == 0;
	const struct cache_arena arena = { .items = memory.arena };
	const struct cache_dip owner =
		cache_arena_get_dip(&arena, e->table, *(uint8_t *)cache_arena_owners(&arena, e->table) / 2);
	return memcmp(owner.tunnel_dst, &dip, sizeof dip) == 0;
}

// As the control thread does after each change. True: the port still has an entry.
static bool review(void)
{
	f->worker.tables = f->tables;
	mux_cache_on_change(cache, &f->store, &avoided);
	return entry() != NULL;
}

static void pass_us(uint64_t us)
{
	f->worker.now = mono_add_us(f->worker.now, us);
	flow_cache_begin_iteration(mux_cache_flows(cache), f->worker.now, NULL);
	mux_cache_update(cache);
}

static void pin_to(char letter)
{
	const struct ip_addr dip = test_letter(letter);
	const struct pin pin = { .remote = pin_addr_from_ip4(test_ip4(CLIENT)),
		                     .vip = pin_addr_from_ip4(test_ip4(VIP)),
		                     .dip = pin_addr_from_ip4(ip_addr_to_v4(&dip)),
		                     .remote_port = be16_from(40000),
		                     .vip_port = be16_from(80),
		                     .protocol = IP_PROTO_TCP };
	struct test_frame frame = fixture_pin_frame(f, "10.0.1.1", f->worker.now_real_us, &pin, 1);
	ck_assert_int_eq(fixture_send(f, &frame).verdict, MUX_CONSUMED);
}

static void change_to_b(void)
{
	fixture_put_host(f, "host1", "10.0.1.1");
	fixture_put_vip(f, test_letters_vip(VIP, "b"));
	fixture_put_history(f, test_history(VIP, "a, b"));
}

static void put_snat(void)
{
	struct vip_config *vip = test_letters_vip(VIP, "a");
	memory_free(vip->snat_dips);
	vip->snat_dips = memory_array(1, sizeof *vip->snat_dips);
	vip->snat_dips[vip->n_snat_dips++] = test_letter('c');
	fixture_change(f, test_put_valid_vip(vip));
	fixture_lease(f, VIP, "10.1.1.3", 2048, 8);
}

// Three packets through the worker and three through the kernel must count alike.
static void assert_counts_alike(uint16_t port)
{
	const struct vip_counts counts = { 1, { &f->vips } };
	const uint32_t slot = vip_slots_of(&f->pair.slots, &f->store, 0);
	memset(&f->worker.counters, 0, sizeof f->worker.counters);
	memset(&f->vips, 0, sizeof f->vips);
	for (int i = 0; i < 3; i++) {
		struct test_frame frame = segment(port);
		(void)fixture_send(f, &frame);
	}
	struct mux_counters wanted = f->worker.counters;
	const struct vip_sums of_vip = vip_counts_sum(&counts, slot);
	wanted.burst_packets = 0;
	wanted.cached_packets = wanted.tx_packets = 3;
	wanted.tx_bytes = wanted.forwarded_bytes;
	wanted.cache_entries = 1;
	memset(&f->worker.counters, 0, sizeof f->worker.counters);
	memset(&f->vips, 0, sizeof f->vips);
	ck_assert(warm(port));
	carry(3);
	kernel_counts()->with_history = kernel_counts()->pinned = (uint32_t)wanted.pin_hits;
	pass_us(CACHE_SWEEP_US);
	const struct vip_sums of_cache = vip_counts_sum(&counts, slot);
	ck_assert_mem_eq(&f->worker.counters, &wanted, sizeof wanted);
	ck_assert_mem_eq(&of_cache, &of_vip, sizeof of_vip);
	flow_cache_close(mux_cache_flows(cache), &entry()->key);
}

START_TEST(cached_packets_count_as_the_workers_own_would)
{
	begin();
	put_snat();
	assert_counts_alike(80);
	assert_counts_alike(2050);
	change_to_b();
	pin_to('a');
	assert_counts_alike(80);
	end();
}

START_TEST(a_change_redirects_or_closes_an_entry_at_once)
{
	begin();
	ck_assert(warm(80) && leads_to('a'));
	fixture_put_vip(f, test_letters_vip("203.0.113.11", "c"));
	ck_assert(review());
	change_to_b();
	ck_assert(review() && leads_to('b') && !memory.control->has_pins);
	pin_to('a');
	pass_us(0);
	ck_assert(memory.control->has_pins);
	fixture_delete_history(f, VIP);
	fixture_delete_vip(f, VIP);
	ck_assert(!review() && !warm(80));
	end();
}

START_TEST(the_end_of_a_lease_closes_its_entries)
{
	begin();
	put_snat();
	ck_assert(!review() && warm(2050) && leads_to('c'));
	fixture_end_lease(f, VIP, "10.1.1.3", 2048, 8);
	f->worker.tables = f->tables;
	mux_cache_on_leases(cache);
	ck_assert_ptr_null(entry());
	end();
}

static bool stays_with(struct vip_limits limits, const char *denied)
{
	fixture_put_vip(f, test_letters_vip(VIP, "a"));
	ck_assert(review() || warm(80));
	struct vip_config *vip = test_letters_vip(VIP, "a");
	vip->limits = limits;
	if (denied != NULL)
		test_add_access(&vip->endpoints[0], denied, false);
	fixture_change(f, test_put_valid_vip(vip));
	return review() || warm(80);
}

START_TEST(the_filters_get_lists_and_limits)
{
	begin();
	ck_assert(stays_with((struct vip_limits){ 0 }, "198.51.100.0/24") && entry()->list != 0 && entry()->may_open);
	ck_assert_uint_eq(entry()->limits, 0);
	ck_assert(stays_with((struct vip_limits){ .pps = 100000 }, NULL) && entry()->list == 0 && entry()->limits != 0);
	end();
}

static void begin_with_silent_host(bool is_server)
{
	struct change host = test_put_node(OBJECT_HOST, "server1", DIP_A);
	const struct ip_addr dip = test_letter('a');
	begin();
	host.node.is_shared = is_server;
	fixture_change(f, host);
	fixture_change(f, test_put_dip(DIP_A, "server1", "eth"));
	ck_assert(!review() && warm(80));
	((struct avoided_dip *)keyed_array_put(&avoided.dips, &dip))->reach[REACH_FOR_TCP] = REACH_LOST;
	fixture_put_vip(f, test_letters_vip(VIP, "a b"));
}

static bool awaits_a(void)
{
	const struct ip_addr dip = test_letter('a');
	ck_assert(review());
	return entry()->earlier_table != 0 && memcmp(entry()->addr, &dip, sizeof dip) == 0;
}

START_TEST(an_entry_remembers_the_connections_of_a_silent_server_until_it_answers)
{
	begin_with_silent_host(true);
	ck_assert(awaits_a() && leads_to('b'));
	for (int i = 0; i < 5; i++) {
		carry(1);
		pass_us(CACHE_SWEEP_US);
	}
	const struct cache_arena arena = { .items = memory.arena };
	ck_assert(awaits_a() && cache_arena_get_dip(&arena, entry()->earlier_table, 0).ref == entry()->awaited);
	keyed_array_remove(&avoided.dips, (const struct ip_addr[]){ test_letter('a') });
	ck_assert(!awaits_a());
	end();
}

START_TEST(a_connection_stays_with_no_dead_or_removed_server_and_no_other_host)
{
	begin_with_silent_host(false);
	ck_assert(!awaits_a());
	end();
	begin_with_silent_host(true);
	fixture_put_history(f, test_history(VIP, "a b, b; a"));
	ck_assert(!awaits_a());
	end();
	begin_with_silent_host(true);
	fixture_put_vip(f, test_letters_vip(VIP, "b"));
	ck_assert(!awaits_a());
	end();
}

// ---- Punts ----

// The worker gets and processes the frame. Returns the reason that it has counted.
static enum punt_reason punt(struct test_frame frame, enum punt_reason of_punt_seq)
{
	const struct punt_counts before = punts->total;
	frame = test_cache_ticket(frame, CACHE_WRAP, of_punt_seq);
	mux_cache_on_frame(cache, test_data(&frame), frame.len);
	(void)fixture_send(f, &frame);
	for (enum punt_reason reason = PUNT_NONE; reason < PUNT_END; reason++)
		if (punts->total.packets[reason] != before.packets[reason])
			return reason;
	return PUNT_NONE;
}

static struct punt_counts punts_of_vip(void)
{
	return mux_punts_of_vip(punts, vip_slots_of(&f->pair.slots, &f->store, 0), 0);
}

static void begin_capture(const struct capture_filter *filter)
{
	flow_cache_begin_iteration(mux_cache_flows(cache), f->worker.now, filter);
	mux_cache_on_change(cache, NULL, NULL);
}

START_TEST(a_missing_entry_counts_by_its_cause_from_the_first_packet_after_a_change)
{
	struct capture_filter of_client = { .conditions = CAPTURE_CLIENT };
	memcpy(of_client.client, test_addr(CLIENT).bytes, sizeof of_client.client);
	begin();
	ck_assert_int_eq(punt(segment(80), PUNT_NO_ENTRY), PUNT_NO_ENTRY);
	ck_assert(warm(80) && !warm(81));
	ck_assert_int_eq(punt(segment(81), PUNT_NO_ENTRY), PUNT_NO_ENDPOINT);
	ck_assert_int_eq(punt(segment(80), PUNT_ORDER), PUNT_ORDER);
	ck_assert_int_eq(punt(segment(80), PUNT_CLIENT), PUNT_CLIENT);
	begin_capture(&of_client);
	ck_assert_int_eq(punt(segment(80), PUNT_CLIENT), PUNT_CAPTURE);
	const struct capture_filter of_all = { 0 };
	begin_capture(&of_all);
	ck_assert_int_eq(punt(segment(80), PUNT_NO_ENTRY), PUNT_CAPTURE);
	end();
}

START_TEST(the_muxes_own_pings_count_for_no_vip_and_those_of_clients_do)
{
	const struct test_tuple to_vip = { .src = CLIENT, .dst = VIP };
	const struct path_note ping = { .addr = pin_addr_from_ip4(test_ip4(VIP)) };
	struct test_frame own = segment(80);
	begin();
	own.len = vip_ping_write(&f->worker, f->tables, &ping, test_data(&own));
	ck_assert_int_eq(punt(own, PUNT_NONE), PUNT_CONTROL);
	ck_assert_int_eq(punt(test_icmp(&to_vip, ICMP_ECHO, 0, 1, 1, NULL, 8), PUNT_NONE), PUNT_PROTOCOL);
	const struct punt_counts counts = punts_of_vip();
	ck_assert_uint_eq(punt_counts_punted(&counts), 1);
	end();
}

// Each byte of the headers takes each value, and each frame is also cut off there.
START_TEST(carried_denied_and_punted_packets_add_up_to_those_received)
{
	begin();
	ck_assert(warm(80));
	carry(30);
	kernel_counts()->denied = 4;
	pass_us(CACHE_SWEEP_US);
	for (uint32_t at = 0; at < ETH_BYTES + IP4_BYTES + sizeof(struct tcp_header); at++) {
		struct test_frame frame = segment(80);
		for (uint32_t value = 0; value <= UINT8_MAX; value++) {
			test_data(&frame)[at] = (uint8_t)value;
			ck_assert_ptr_nonnull(punt_reason_name(punt(frame, value % (PUNT_OF_FILTERS_MAX + 1))));
		}
		frame.len = at;
		ck_assert_ptr_nonnull(punt_reason_name(punt(frame, PUNT_NONE)));
	}
	const struct mux_counters *c = &f->worker.counters;
	ck_assert_uint_eq(c->cached_packets + c->cache_denied + punt_counts_punted(&punts->total), c->rx_packets);
	ck_assert(punts->total.packets[PUNT_NEIGHBOR] > 0 && punts_of_vip().packets[PUNT_FRAGMENT] > 0);
	ck_assert_uint_eq(punts_of_vip().packets[PUNT_NONE], 34);
	mux_punts_begin_vip(punts, vip_slots_of(&f->pair.slots, &f->store, 0));
	const struct punt_counts of_next_vip = punts_of_vip();
	ck_assert_uint_eq(of_next_vip.packets[PUNT_NONE] + punt_counts_punted(&of_next_vip), 0);
	end();
}

SUITE_MAIN("mux-cache", a_missing_entry_counts_by_its_cause_from_the_first_packet_after_a_change,
           the_muxes_own_pings_count_for_no_vip_and_those_of_clients_do,
           carried_denied_and_punted_packets_add_up_to_those_received, cached_packets_count_as_the_workers_own_would,
           a_change_redirects_or_closes_an_entry_at_once, the_end_of_a_lease_closes_its_entries,
           the_filters_get_lists_and_limits, an_entry_remembers_the_connections_of_a_silent_server_until_it_answers,
           a_connection_stays_with_no_dead_or_removed_server_and_no_other_host)
