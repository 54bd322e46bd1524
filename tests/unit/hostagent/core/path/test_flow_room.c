// Who gives way when there is no room for a new flow: quotas of a DIP, and the full table.
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/room.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define VIP "203.0.113.10"
#define MUX "10.0.0.31"
#define VM1 "10.1.1.11"
#define VM2 "10.1.1.12"

static struct agent_fixture f;

static void set_up(uint32_t n_flows, uint32_t max_dip_flows, uint32_t max_dip_evictable)
{
	fixture_init(&f, n_flows);
	f.agent.settings.max_dip_flows = max_dip_flows;
	f.agent.settings.max_dip_evictable = max_dip_evictable;
}

// Packets of one kind, from as many clients as are asked for.
struct clients {
	struct test_frame frame;
	uint32_t inner_off;
};

static struct clients clients_make(const char *dip, uint16_t vip_port, uint8_t flags)
{
	struct test_tuple t = { .src = "198.51.100.7", .dst = VIP, .src_port = 40000, .dst_port = vip_port };
	struct test_frame inner = vip_port == 53 ? test_udp(&t, "query", 5) : test_tcp(&t, flags, NULL, 0);
	return (struct clients){ .frame = fixture_encapsulate(MUX, dip, &inner), .inner_off = ETH_BYTES + IP4_BYTES };
}

// The n-th client's packet through the agent. True: a VM gets it.
static bool deliver(struct clients *c, uint32_t n)
{
	struct test_frame frame = c->frame;
	struct ip4_header *ip = (struct ip4_header *)(test_data(&frame) + c->inner_off);
	ip->src = be32_from(0x2d000000u + n);
	struct agent_packet p = fixture_inbound(&f, &frame);
	return p.verdict == AGENT_TO_VM;
}

// The n-th client of one VM has a connection, as it would after a handshake.
static struct flow_entry *establish(const char *dip, uint16_t vip_port, uint32_t n)
{
	struct flow_tuple tuple = {
		.remote = addr_ref_of_ip4(be32_from(0x2d000000u + n)),
		.vip = test_ref4(VIP),
		.dip = test_ref4(dip),
		.remote_port = be16_from(40000),
		.vip_port = be16_from(vip_port),
		.dip_port = be16_from(8080),
		.protocol = IP_PROTO_TCP,
	};
	struct flow_entry *e = flow_table_insert(&f.agent.flows, &tuple, FLOW_ESTABLISHED);
	ck_assert_ptr_nonnull(e);
	agent_flow_began(&f.agent, e);
	return e;
}

static uint32_t n_established(void)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < f.agent.flows.high_water; i++)
		n += f.agent.flows.entries[i].state == FLOW_ESTABLISHED;
	return n;
}

// What the quotas go by is what the table holds.
static void check_counts(void)
{
	static struct dip_flows counted;
	memset(&counted, 0, sizeof counted);
	for (uint32_t i = 0; i < f.agent.flows.high_water; i++) {
		const struct flow_entry *e = &f.agent.flows.entries[i];
		if (e->state != FLOW_FREE)
			dip_flows_add(&counted, e->dip, flow_entry_is_balanced(e), flow_entry_is_evictable(e));
		if (e->state != FLOW_FREE && agent_flow_is_over(e))
			dip_flows_turn_over(&counted, e->dip, true);
	}
	static const char *const dips[] = { VM1, VM2 };
	for (uint32_t i = 0; i < 2; i++) {
		uint32_t want = dip_flows_place(&counted, test_ref4(dips[i]));
		uint32_t got = dip_flows_place(&f.agent.dip_flows, test_ref4(dips[i]));
		ck_assert_uint_eq(f.agent.dip_flows.n_flows[got], counted.n_flows[want]);
		ck_assert_uint_eq(f.agent.dip_flows.n_evictable[got], counted.n_evictable[want]);
		ck_assert_uint_eq(f.agent.dip_flows.n_over[got], counted.n_over[want]);
		ck_assert_uint_eq((uint32_t)f.agent.dip_flows.slots[got], (uint32_t)counted.slots[want]);
	}
}

START_TEST(a_syn_flood_costs_none_of_100000_established_connections)
{
	enum { ESTABLISHED = 100000, CAPACITY = 110000, FLOOD = 50000 };
	set_up(CAPACITY, 0xffffffffu, 0xffffffffu); // without quotas: the table itself is flooded
	for (uint32_t i = 0; i < ESTABLISHED; i++)
		(void)establish(i % 2 == 0 ? VM1 : VM2, i % 2 == 0 ? 80 : 81, i);
	struct clients flood = clients_make(VM2, 81, TCP_SYN);
	uint32_t n_refused = 0;
	for (uint32_t i = 0; i < FLOOD; i++)
		n_refused += !deliver(&flood, ESTABLISHED + i);
	ck_assert_uint_eq(n_refused, 0); // a client among them gets its chance
	ck_assert_uint_eq(n_established(), ESTABLISHED);
	ck_assert_uint_eq(f.agent.counters.flows_gave_way_idle, 0);
	ck_assert_uint_eq(f.agent.counters.flows_gave_way_loose, FLOOD - (CAPACITY - ESTABLISHED));
	struct clients web = clients_make(VM1, 80, TCP_ACK);
	struct clients api = clients_make(VM2, 81, TCP_ACK);
	for (uint32_t i = 0; i < ESTABLISHED; i++)
		ck_assert(deliver(i % 2 == 0 ? &web : &api, i));
	ck_assert_uint_eq(f.agent.counters.flows_adopted, 0); // each was known
	check_counts();
	fixture_fini(&f);
}
END_TEST

START_TEST(half_open_flows_of_a_dip_stay_within_its_quota_and_the_oldest_go)
{
	set_up(1024, 1024, 100);
	struct clients flood = clients_make(VM1, 80, TCP_SYN);
	struct clients other = clients_make(VM2, 81, TCP_SYN);
	ck_assert(deliver(&other, 0));
	for (uint32_t i = 1; i <= 500; i++)
		ck_assert(deliver(&flood, i));
	uint32_t at = dip_flows_place(&f.agent.dip_flows, test_ref4(VM1));
	ck_assert_uint_eq(f.agent.dip_flows.n_evictable[at], 100);
	ck_assert_uint_eq(f.agent.flows.n_flows, 101);
	for (uint32_t i = 0; i < f.agent.flows.high_water; i++) {
		const struct flow_entry *e = &f.agent.flows.entries[i];
		uint32_t n = be32_to(addr_ref_ip4(e->remote)) - 0x2d000000u;
		ck_assert(e->state == FLOW_FREE || n == 0 || n > 400);
	}
	check_counts();
	fixture_fini(&f);
}
END_TEST

START_TEST(unanswered_udp_gives_way_and_answered_udp_does_not)
{
	set_up(64, 64, 64);
	struct clients flood = clients_make(VM1, 53, 0);
	ck_assert(deliver(&flood, 0));
	struct test_tuple answer = vm_tuple(VM1, 5353, "45.0.0.0", 40000);
	answer.src_mac = &FIXTURE_VM1_MAC;
	struct test_frame frame = test_udp(&answer, "answer", 6);
	ck_assert_int_eq(fixture_outbound(&f, 0, &frame).verdict, AGENT_TO_UPLINK);
	for (uint32_t i = 1; i <= 1000; i++)
		ck_assert(deliver(&flood, i));
	uint32_t n_answered = 0;
	for (uint32_t i = 0; i < 64; i++)
		n_answered += f.agent.flows.entries[i].state == FLOW_UDP;
	ck_assert_uint_eq(n_answered, 1);
	check_counts();
	fixture_fini(&f);
}
END_TEST

// The n-th client's question or SYN, and the VM's answer. True: both have passed.
static bool exchange(const char *dip, uint16_t vip_port, uint32_t n)
{
	char client[IP_ADDR_TEXT_BYTES];
	const struct ip_addr addr = ip_addr_from_v4(be32_from(0x2d000000u + n));
	const uint16_t port = strcmp(dip, VM1) == 0 ? 0 : 1;
	struct clients c = clients_make(dip, vip_port, TCP_SYN);
	struct test_tuple t = vm_tuple(dip, vip_port == 53 ? 5353 : 8080, ip_addr_format(&addr, client), 40000);
	t.src_mac = port == 0 ? &FIXTURE_VM1_MAC : &FIXTURE_VM2_MAC;
	struct test_frame answer = vip_port == 53 ? test_udp(&t, "answer", 6) : test_tcp(&t, TCP_SYN | TCP_ACK, NULL, 0);
	return deliver(&c, n) && fixture_outbound(&f, port, &answer).verdict == AGENT_TO_UPLINK;
}

static bool connect_to(const char *dip, uint16_t vip_port, uint32_t n)
{
	struct clients acks = clients_make(dip, vip_port, TCP_ACK);
	return exchange(dip, vip_port, n) && deliver(&acks, n);
}

START_TEST(a_busy_dns_server_answers_everybody_and_leaves_room_for_connections)
{
	for (int has_quota = 0; has_quota < 2; has_quota++) {
		set_up(1024, has_quota ? 512 : UINT32_MAX, 256);
		for (uint32_t i = 0; i < 20000; i++) {
			ck_assert(exchange(VM1, 53, i));
			ck_assert(i % 200 != 0 || (connect_to(VM1, 80, i) && connect_to(VM2, 81, i)));
		}
		ck_assert_uint_eq(n_established(), 200);
		ck_assert(f.agent.counters.flows_gave_way_datagram > 19000 && !agent_flows_were_refused(&f.agent));
		check_counts();
		fixture_check_meters(&f.agent);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(an_endpoint_that_fills_its_dips_room_with_connections_shuts_out_no_other)
{
	set_up(1024, 512, 256);
	for (uint32_t i = 0; i < 512; i++)
		ck_assert(connect_to(VM2, 81, i));
	ck_assert(!connect_to(VM2, 81, 512) && agent_flows_were_refused(&f.agent));
	uint32_t n = 0;
	while (connect_to(VM2, 82, 1000 + n))
		n++;
	ck_assert(n > 512 / 16 && n <= 512 / 8 && n_established() == 512 + n);
	fixture_pass(&f, FLOWS_REFUSED_S);
	ck_assert(!agent_flows_were_refused(&f.agent));
	fixture_fini(&f);
}
END_TEST

START_TEST(a_full_table_takes_idle_flows_of_the_heaviest_dip_only)
{
	set_up(64, 64, 64);
	for (uint32_t i = 0; i < 64; i++)
		(void)establish(i < 24 ? VM1 : VM2, i < 24 ? 80 : 81, i);
	struct clients newcomers = clients_make(VM1, 80, TCP_SYN);
	ck_assert(!deliver(&newcomers, 100)); // all are active
	ck_assert_uint_eq(f.agent.counters.drops[DROP_FLOW_TABLE_FULL], 1);
	agent_set_now(&f.agent, at_s(1000 + FLOW_IDLE_S));
	ck_assert(deliver(&newcomers, 101));
	ck_assert_uint_eq(f.agent.counters.flows_gave_way_idle, 1);
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(VM1)), 25);
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(VM2)), 39);
	check_counts();
	fixture_fini(&f);
}
END_TEST

START_TEST(a_syn_flood_takes_no_idle_flow_of_a_heavier_dip)
{
	set_up(1024, 1024, 1024);
	for (uint32_t i = 0; i < 900; i++)
		(void)establish(VM1, 80, i);
	agent_set_now(&f.agent, at_s(1000 + FLOW_IDLE_S));
	struct clients flood = clients_make(VM2, 81, TCP_SYN);
	for (uint32_t i = 0; i < 5000; i++)
		ck_assert(deliver(&flood, 1000 + i));
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(VM1)), 900);
	check_counts();
	fixture_fini(&f);
}
END_TEST

START_TEST(a_dip_at_its_quota_is_refused_and_others_are_not)
{
	set_up(64, 10, 64);
	for (uint32_t i = 0; i < 10; i++)
		(void)establish(VM1, 80, i);
	struct clients more = clients_make(VM1, 80, TCP_SYN);
	struct clients other = clients_make(VM2, 81, TCP_SYN);
	char text[512];
	struct test_frame syn = more.frame;
	const struct agent_packet answer = fixture_inbound(&f, &syn);
	fixture_text(&answer, text, sizeof text);
	ck_assert_msg(answer.verdict == AGENT_TO_UPLINK && strstr(text, "ip4 " VIP ":80 > ") != NULL &&
	                  strstr(text, " tcp R") != NULL && strstr(text, "bad") == NULL,
	              "%s", text);
	ck_assert_uint_eq(f.agent.counters.drops[DROP_DIP_FLOWS_FULL], 1);
	ck_assert(deliver(&other, 100));
	agent_set_now(&f.agent, at_s(1000 + FLOW_IDLE_S));
	ck_assert(deliver(&more, 101)); // one of its own was idle
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(VM1)), 10);
	fixture_fini(&f);
}
END_TEST

// The VM may have accepted the connection by then, and it would find no room again.
START_TEST(the_last_handshakes_that_fit_are_not_evicted_until_they_are_overdue)
{
	for (int is_table_full = 0; is_table_full < 2; is_table_full++) {
		set_up(is_table_full ? 1024 : 2048, is_table_full ? UINT32_MAX : 1024, 1024);
		for (uint32_t i = 0; i < 1020; i++)
			ck_assert(connect_to(VM1, 80, i));
		struct clients syns = clients_make(VM1, 80, TCP_SYN);
		for (uint32_t i = 0; i < 10; i++)
			ck_assert_int_eq(deliver(&syns, 2000 + i), i < 4);
		ck_assert_uint_eq(f.agent.counters.flows_gave_way_loose, 0);
		agent_set_now(&f.agent, at_s(1000 + FLOWS_HANDSHAKE_S));
		ck_assert(deliver(&syns, 3000));
		check_counts();
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(counts_are_those_of_the_table_whatever_happens)
{
	static const uint8_t flags[] = { TCP_SYN, TCP_ACK, TCP_RST, TCP_FIN | TCP_ACK };
	set_up(64, 30, 20);
	uint64_t seed = test_seed();
	for (uint32_t step = 0; step < 20000; step++) {
		bool is_first = random_below(&seed, 3) > 0;
		uint32_t client = random_below(&seed, 60);
		struct clients c = clients_make(is_first ? VM1 : VM2, is_first ? 80 : 81, flags[random_below(&seed, 4)]);
		(void)deliver(&c, client);
		if (random_below(&seed, 2) == 0) {
			char remote[32];
			text_format(remote, sizeof remote, "45.0.0.%u", client);
			struct test_tuple t = vm_tuple(is_first ? VM1 : VM2, 8080, remote, 40000);
			t.src_mac = is_first ? &FIXTURE_VM1_MAC : &FIXTURE_VM2_MAC;
			uint8_t answer = random_below(&seed, 4) == 0 ? TCP_SYN | TCP_ACK : flags[1 + random_below(&seed, 3)];
			struct test_frame frame = test_tcp(&t, answer, NULL, 0);
			(void)fixture_outbound(&f, is_first ? 0 : 1, &frame);
		}
		if (random_below(&seed, 100) == 0)
			agent_set_now(&f.agent, mono_from_us(f.agent.now.us + 9000000));
		if (step % 100 == 0)
			check_counts();
		uint32_t at = dip_flows_place(&f.agent.dip_flows, test_ref4(VM1));
		ck_assert_uint_le(f.agent.dip_flows.n_flows[at], 30);
	}
	ck_assert_uint_gt(f.agent.counters.flows_gave_way_loose, 0);
	struct flow_table same = f.agent.flows;
	agent_use_flows(&f.agent, &same);
	check_counts();
	fixture_fini(&f);
}
END_TEST

START_TEST(the_flows_of_a_vm_that_is_gone_end_by_and_by_and_those_of_others_stay)
{
	static const char *const dips[] = { "10.1.1.11", "10.1.1.12" };
	fixture_init(&f, 4 * FLOWS_END_BUDGET);
	for (uint32_t i = 0; i < 3 * FLOWS_END_BUDGET; i++) {
		struct flow_tuple t = { .remote = addr_ref_of_ip4(be32_from(0x0b000000u + i)),
			                    .vip = test_ref4("203.0.113.10"),
			                    .dip = test_ref4(dips[i % 3 == 0]),
			                    .protocol = IP_PROTO_TCP };
		struct flow_entry *e = flow_table_insert(&f.agent.flows, &t, FLOW_ESTABLISHED);
		ck_assert_ptr_nonnull(e);
		agent_flow_began(&f.agent, e);
	}
	agent_flows_end(&f.agent, test_ref4(dips[0]));
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(dips[0])), FLOWS_END_BUDGET);
	agent_flows_end(&f.agent, test_ref4(dips[0])); // one more, or the same one again
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(dips[0])), 0);
	agent_expire_flows(&f.agent, f.agent.now, 1000);
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(dips[1])), FLOWS_END_BUDGET);
	ck_assert_uint_eq(f.agent.ending.n, 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_drain_does_not_wait_for_connections_that_are_over)
{
	set_up(1024, 1024, 1024);
	struct flow_entry *closed = establish(VM1, 80, 1);
	struct flow_entry *reset = establish(VM1, 80, 2);
	agent_flow_move(&f.agent, closed, FLOW_INBOUND, TCP_FIN | TCP_ACK);
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(VM1)), 2);
	agent_flow_move(&f.agent, closed, FLOW_REPLY, TCP_FIN | TCP_ACK);
	agent_flow_move(&f.agent, reset, FLOW_INBOUND, TCP_RST);
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(VM1)), 0);
	agent_flow_move(&f.agent, reset, FLOW_REPLY, TCP_ACK); // the VM did not believe it
	agent_flow_remove(&f.agent, closed);
	ck_assert_uint_eq(agent_dip_flows(&f.agent, test_ref4(VM1)), 1);
	check_counts();
	fixture_fini(&f);
}
END_TEST

// Sent from the DIP, or answered with a RST, it would end the connection.
START_TEST(a_vms_packet_of_a_lost_flow_is_dropped_without_room)
{
	for (int has_snat = 0; has_snat < 2; has_snat++) {
		for (int has_quota = 0; has_quota < 2; has_quota++) {
			set_up(64, has_quota ? 10 : UINT32_MAX, 64);
			if (has_snat)
				fixture_add_snat(&f, NULL);
			for (uint32_t i = 0; i < (has_quota ? 10 : 64); i++)
				(void)establish(VM1, 80, i);
			const struct test_tuple t = vm_tuple(VM1, 8080, "198.51.100.7", 40000);
			struct test_frame frame = test_tcp(&t, TCP_ACK, NULL, 10);
			const struct agent_packet p = fixture_outbound(&f, 0, &frame);
			ck_assert_int_eq(p.verdict, AGENT_DROP);
			ck_assert_int_eq(p.reason, has_quota ? DROP_DIP_FLOWS_FULL : DROP_FLOW_TABLE_FULL);
			check_counts();
			fixture_fini(&f);
		}
	}
}
END_TEST

static void put_service(const char *vip, const char *tenant, const char *dip)
{
	struct vip_config *v = fixture_service(vip, dip);
	ck_assert(text_copy(v->tenant, sizeof v->tenant, tenant));
	fixture_change(&f, test_put_vip(v));
}

// Opens connections to a VM until it is refused, and returns their number.
static uint32_t fill(const char *dip)
{
	static uint32_t client;
	uint32_t n = 0;
	for (; agent_flows_make_room(&f.agent, &(struct flow_tuple){ .dip = test_ref4(dip) }, false) == DROP_NONE; n++)
		(void)establish(dip, 80, client++);
	return n;
}

START_TEST(the_reserve_of_the_table_is_kept_only_if_another_tenant_is_there)
{
	static const struct {
		const char *tenant;
		uint32_t max_dip_flows;
		uint32_t n_first;
		uint32_t n_second;
	} rows[] = {
		{ "shop", 512, 512, 512 }, { "chat", 896, 896, 64 }, { "chat", 1000, 1000, 24 }, { "chat", 512, 512, 384 }
	};
	for (size_t i = 0; i < 2 * countof(rows); i++) {
		set_up(1024, rows[i / 2].max_dip_flows, 1024);
		const struct ip_addr vip = test_addr(VIP);
		fixture_change(&f, (struct change){ .key = object_key_of_addr(OBJECT_VIP, &vip), .is_delete = true });
		if (i % 2 == 0) {
			fixture_change(&f, test_put_policy(VM1, rows[i / 2].tenant, ""));
			fixture_change(&f, test_put_policy(VM2, "shop", ""));
		} else {
			put_service("203.0.113.31", rows[i / 2].tenant, VM1);
			put_service("203.0.113.32", "shop", VM2);
		}
		ck_assert_uint_eq(fill(VM1), rows[i / 2].n_first);
		ck_assert_uint_eq(fill(VM2), rows[i / 2].n_second);
		ck_assert_uint_eq(n_established(), rows[i / 2].n_first + rows[i / 2].n_second);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(one_tenant_cannot_take_all_snat_blocks_or_mappings)
{
	set_up(4096, 4096, 4096);
	fixture_change(&f, test_put_policy(VM1, "chat", ""));
	fixture_change(&f, test_put_policy(VM2, "shop", ""));
	fixture_add_snat(&f, nullptr);
	struct snat *s = f.agent.snat;
	for (uint16_t i = 0; i < 64; i++)
		fixture_lease(&f, "203.0.113.20", VM1, (uint16_t)(1024 + 8 * i), 8, 1);
	ck_assert_uint_eq(s->n_free_blocks, 8);
	fixture_lease(&f, "203.0.113.20", VM2, 2048, 32, 1);
	ck_assert_uint_eq(s->n_free_blocks, 4);
	s->limits.n_mappings = 64;
	for (uint16_t port = 0; port < 2; port++) {
		for (uint16_t i = 0; i < 100; i++) {
			struct test_tuple t = vm_tuple(port == 0 ? VM1 : VM2, 40000 + i, "198.51.100.7", 5000);
			t.src_mac = port == 0 ? &FIXTURE_VM1_MAC : &FIXTURE_VM2_MAC;
			struct test_frame frame = test_udp(&t, "x", 1);
			(void)fixture_outbound(&f, port, &frame);
		}
		ck_assert_uint_eq(s->n_mappings, port == 0 ? 56 : 60);
	}
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent flow room", the_reserve_of_the_table_is_kept_only_if_another_tenant_is_there,
           one_tenant_cannot_take_all_snat_blocks_or_mappings,
           the_flows_of_a_vm_that_is_gone_end_by_and_by_and_those_of_others_stay,
           a_syn_flood_costs_none_of_100000_established_connections,
           half_open_flows_of_a_dip_stay_within_its_quota_and_the_oldest_go,
           unanswered_udp_gives_way_and_answered_udp_does_not,
           a_busy_dns_server_answers_everybody_and_leaves_room_for_connections,
           an_endpoint_that_fills_its_dips_room_with_connections_shuts_out_no_other,
           a_full_table_takes_idle_flows_of_the_heaviest_dip_only, a_syn_flood_takes_no_idle_flow_of_a_heavier_dip,
           a_dip_at_its_quota_is_refused_and_others_are_not,
           the_last_handshakes_that_fit_are_not_evicted_until_they_are_overdue,
           counts_are_those_of_the_table_whatever_happens, a_drain_does_not_wait_for_connections_that_are_over,
           a_vms_packet_of_a_lost_flow_is_dropped_without_room)
