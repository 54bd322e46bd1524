// Clients, scanners and floods against one DIP, through the agent: what it counts, and when it says that clients fail.
#include <stdio.h>

#include "common/base/memory.h"
#include "common/model/objects/machine.h"
#include "common/packet/icmp.h"
#include "hostagent/core/health/ejections.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define VIP "203.0.113.10"
#define DIP "10.1.1.11"
#define STEP_MS 100u
#define FORGED 0u // as a sender's address: another one each time
#define SERVER 999u // a mux's

enum fault { SOUND, PORT_CLOSED, FIREWALL_REJECTS, VM_SILENT, NO_WAY_BACK, WRONG_GROUP };

struct sender {
	uint32_t address; // a number for it
	uint32_t every_ms; // 0: it sends nothing
	uint32_t n_at_once; // 0: one
	uint32_t takeover_timeout_ms; // it sends its SYN again each second until then
	bool is_bare; // no TCP options
	bool never_answers;
	bool resets; // a half-open scan
	enum fault meets; // instead of the site's fault
};

struct attempt {
	const struct sender *by;
	uint32_t address;
	uint16_t port;
	uint32_t age_ms;
	enum fault meets;
};

static struct agent_fixture f;
static struct site {
	bool is_ip6;
	const char *vip;
	uint16_t vip_port;
	uint16_t dip_port;
	enum fault fault;
	uint32_t fault_percent; // of connections
	uint32_t loss_percent; // of packets outside the host
	uint64_t random;
	uint32_t n_attempts;
	uint32_t n_waiting;
	struct attempt waiting[1024];
	struct ejections ejections;
	uint32_t n_ejections;
	struct probes probes;
	struct listeners listeners;
} site;

static const struct sender client = { .address = 1, .every_ms = 200, .takeover_timeout_ms = 5000 };

static void begin(bool is_ip6, uint32_t n_flows)
{
	site = (struct site){ .is_ip6 = is_ip6, .vip = VIP, .vip_port = 80, .dip_port = 8080, .fault_percent = 100 };
	probes_init(&site.probes, 1);
	fixture_init(&f, n_flows);
	fixture_add_ip6(&f);
}

static void end(void)
{
	fixture_check_meters(&f.agent);
	probes_fini(&site.probes);
	ejections_fini(&site.ejections);
	fixture_fini(&f);
}

static const char *at(const char *ip4)
{
	return site.is_ip6 ? fixture_ip6(ip4) : ip4;
}

static const char *client_at(uint32_t address)
{
	static char text[16];
	if (address == SERVER)
		return at("10.0.0.31");
	snprintf(text, sizeof text, "100.%u.%u.%u", 64 + (address >> 16 & 63), address >> 8 & 255, address & 255);
	return at(address == client.address ? "192.0.2.1" : text);
}

static bool happens(uint32_t percent)
{
	return hash_mix64(++site.random) % 100 < percent;
}

static bool arrives(struct test_frame inner)
{
	struct test_frame frame = fixture_encapsulate(at("10.0.0.31"), at(DIP), &inner);
	return fixture_inbound(&f, &frame).verdict == AGENT_TO_VM;
}

static void leave(struct test_frame frame)
{
	ck_assert_int_eq(fixture_outbound(&f, 0, &frame).verdict, AGENT_TO_UPLINK);
}

static struct test_tuple way_in(const struct attempt *a)
{
	return (struct test_tuple){
		.src = client_at(a->address), .dst = at(site.vip), .src_port = a->port, .dst_port = site.vip_port
	};
}

static struct test_tuple way_out(const struct attempt *a)
{
	return vm_tuple(at(DIP), site.dip_port, client_at(a->address), a->port);
}

static bool send_in(const struct attempt *a, uint8_t flags, uint32_t n)
{
	static const uint8_t options[12] = { 2, 4, 5, 0, 1, 3, 3, 8, 1, 1, 4, 2 };
	const struct test_tuple t = way_in(a);
	return arrives(test_tcp_options(&t, flags, options, flags == TCP_SYN && !a->by->is_bare ? 12 : 0, NULL, n));
}

static void send_out(const struct attempt *a, uint8_t flags, uint32_t n)
{
	const struct test_tuple t = way_out(a);
	leave(test_tcp(&t, flags, NULL, n));
}

static void reject(const struct attempt *a, bool is_tcp)
{
	const struct test_tuple out = way_out(a);
	const struct test_tuple in = { .src = out.dst, .dst = out.src, .src_port = a->port, .dst_port = site.dip_port };
	const struct test_frame asked = is_tcp ? test_tcp(&in, TCP_SYN, NULL, 0) : test_udp(&in, NULL, 20);
	const uint8_t prohibited = site.is_ip6 ? 1 : 13;
	const uint8_t closed = site.is_ip6 ? ICMP6_PORT_UNREACHABLE : ICMP_PORT_UNREACHABLE;
	leave(test_icmp_error(&out, site.is_ip6 ? ICMP6_UNREACHABLE : ICMP_UNREACHABLE, is_tcp ? prohibited : closed,
	                      &asked, UINT32_MAX));
}

// False: the client has heard nothing.
static bool connect_once(const struct attempt *a)
{
	if (happens(site.loss_percent) || !send_in(a, TCP_SYN, 0) || a->meets == VM_SILENT)
		return false;
	if (a->meets == FIREWALL_REJECTS)
		reject(a, true);
	else
		send_out(a, a->meets == PORT_CLOSED ? TCP_RST | TCP_ACK : TCP_SYN | TCP_ACK, 0);
	if (a->meets == PORT_CLOSED || a->meets == FIREWALL_REJECTS)
		return true;
	if (a->meets == NO_WAY_BACK || a->by->never_answers || happens(site.loss_percent) || happens(site.loss_percent))
		return false;
	ck_assert(send_in(a, a->by->resets ? TCP_RST : TCP_ACK, 0));
	if (!a->by->resets)
		send_out(a, TCP_RST, 0);
	return true;
}

static void start(const struct sender *s)
{
	const enum fault fault = happens(site.fault_percent) ? site.fault : SOUND;
	const struct attempt a = { .by = s,
		                       .address = s->address != FORGED ? s->address : 1000 + site.n_attempts,
		                       .port = (uint16_t)(10000 + site.n_attempts % 50000),
		                       .meets = s->meets != SOUND ? s->meets : fault };
	site.n_attempts++;
	if (connect_once(&a) || s->takeover_timeout_ms == 0)
		return;
	ck_assert_uint_lt(site.n_waiting, 1024);
	site.waiting[site.n_waiting++] = a;
}

static void pass_ms(uint32_t ms)
{
	agent_set_now(&f.agent, mono_add_us(f.agent.now, ms * 1000ull));
	agent_expire_flows(&f.agent, f.agent.now, ms * 1000ull);
}

static struct dip_failure unexplained_failure(void)
{
	struct dip_failure found;
	for (uint16_t i = 1; f.agent.meters->n_failing > 0 && i <= FIXTURE_METERS; i++)
		if (meters_read_failure(f.agent.meters, i, f.config, &found) &&
		    !bans_explain(&found, service_port_of(&f.store, &site.listeners, &found.report.key)))
			return found;
	return (struct dip_failure){ 0 };
}

static struct traffic_failure failure(void)
{
	const struct traffic_failure found = unexplained_failure().report;
	return found.is_early ? (struct traffic_failure){ 0 } : found;
}

static void update_ejections(void)
{
	const struct ejection_facts facts = { &f.store, "host1", &site.probes, &site.listeners, f.agent.now };
	const struct dip_failure found = unexplained_failure();
	ejections_step(&site.ejections, &facts);
	site.n_ejections += ejections_on_failure(&site.ejections, &facts, &found);
}

static bool is_out(void)
{
	return site.ejections.n > 0 && site.ejections.items[0].is_out;
}

// Returns the most failures that the agent has reported at any time.
static uint32_t run(uint32_t seconds, const struct sender *senders, uint32_t n)
{
	uint32_t most = 0;
	for (uint32_t ms = 0; ms < seconds * 1000; ms += STEP_MS) {
		for (const struct sender *s = senders; s < senders + n; s++)
			for (uint32_t i = 0; s->every_ms != 0 && ms % s->every_ms == 0 && (i == 0 || i < s->n_at_once); i++)
				start(s);
		pass_ms(STEP_MS);
		for (uint32_t i = site.n_waiting; i-- > 0;) {
			struct attempt *a = &site.waiting[i];
			a->age_ms += STEP_MS;
			if (a->age_ms >= a->by->takeover_timeout_ms || (a->age_ms % 1000 == 0 && connect_once(a)))
				*a = site.waiting[--site.n_waiting];
		}
		const struct traffic_failure now = failure();
		most = now.n_failed > most ? now.n_failed : most;
		update_ejections();
	}
	return most;
}

static void set_fault(enum fault fault)
{
	site.fault = fault;
	fixture_change(&f, test_put_group("blue", "web",
	                                  fault == WRONG_GROUP ? "in tcp 80 from anywhere" : "in tcp 8080 from anywhere"));
	fixture_change(&f, test_put_policy(at(DIP), "blue", "web"));
}

static struct traffic_counts counts_of(const char *vip, uint8_t protocol, uint16_t port, enum traffic_source kind)
{
	return fixture_traffic(&f, &(struct traffic_key){ test_addr(at(vip)), test_addr(at(DIP)), port, protocol, kind });
}

static struct traffic_counts counts(void)
{
	return counts_of(site.vip, IP_PROTO_TCP, 80, TRAFFIC_OF_ENDPOINT);
}

static void put_vip(const char *tenant, uint16_t last_port, uint16_t dip_port, uint8_t eject_after)
{
	struct vip_config *vip = test_empty_vip(VIP);
	(void)text_copy(vip->tenant, sizeof vip->tenant, tenant);
	test_add_endpoint(vip, IP_PROTO_TCP, 80, last_port, DIP, dip_port)->eject_after = eject_after;
	fixture_change(&f, test_put_valid_vip(vip));
}

static const struct attempt one = { .by = &client, .address = 1, .port = 5000 };

static void open_one(void)
{
	ck_assert(send_in(&one, TCP_SYN, 0));
	send_out(&one, TCP_SYN | TCP_ACK, 0);
	pass_ms(32);
	ck_assert(send_in(&one, TCP_ACK, 0));
}

// ---- Counts ----

START_TEST(a_connection_counts_its_handshake_its_packets_and_its_end)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const uint32_t headers = is_ip6 ? 60 : 40;
		begin(is_ip6, 64);
		open_one();
		ck_assert(send_in(&one, TCP_ACK, 100));
		send_out(&one, TCP_ACK, 700);
		const struct traffic_counts wanted = { .begun = 1,
			                                   .outcomes[TRAFFIC_COMPLETED] = 1,
			                                   .open = 1,
			                                   .packets_in = 3,
			                                   .packets_out = 2,
			                                   .bytes_in = 3 * headers + 12 + 100,
			                                   .bytes_out = 2 * headers + 700,
			                                   .handshakes[7] = 1,
			                                   .handshake_us = 32000 };
		const struct traffic_counts got = counts();
		ck_assert_int_eq(memcmp(&got, &wanted, sizeof got), 0);
		send_out(&one, TCP_FIN | TCP_ACK, 0);
		ck_assert_uint_eq(counts().open, 1);
		ck_assert(send_in(&one, TCP_FIN | TCP_ACK, 0));
		ck_assert_uint_eq(counts().open, 0);
		end();
	}
}
END_TEST

START_TEST(udp_flows_count_as_answered_refused_or_silent_and_silence_is_no_failure)
{
	begin(false, 64);
	site.vip_port = 53;
	for (uint16_t i = 0; i < 9; i++) {
		const struct attempt a = { .address = 1, .port = (uint16_t)(5000 + i) };
		site.dip_port = i == 2 ? 40000 : 5353; // as TFTP answers
		const struct test_tuple in = way_in(&a);
		const struct test_tuple out = way_out(&a);
		ck_assert(arrives(test_udp(&in, NULL, 20)) && arrives(test_udp(&in, NULL, 20)));
		if (i == 0)
			reject(&a, false);
		else if (i < 3)
			leave(test_udp(&out, NULL, 20));
	}
	ck_assert_uint_eq(run(10, &client, 0), 0);
	const struct traffic_counts c = counts_of(VIP, IP_PROTO_UDP, 53, TRAFFIC_OF_ENDPOINT);
	ck_assert(c.begun == 9 && c.packets_in == 18 && c.packets_out == 2);
	ck_assert(c.outcomes[TRAFFIC_REFUSED] == 1 && c.outcomes[TRAFFIC_COMPLETED] == 2 &&
	          c.outcomes[TRAFFIC_UNANSWERED] == 6);
	end();
}
END_TEST

START_TEST(later_fragments_count_with_their_endpoint)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		begin(is_ip6, 64);
		site.vip_port = 53;
		site.dip_port = 5353;
		for (uint16_t i = 0; i < 4; i++) {
			const struct test_tuple t = i < 2 ? way_in(&one) : way_out(&one);
			struct test_frame piece = test_udp(&t, NULL, 792);
			test_set_fragment(&piece, i % 2 * 100, i % 2 == 0);
			if (i < 2)
				ck_assert(arrives(piece));
			else
				leave(piece);
		}
		const struct traffic_counts c = counts_of(VIP, IP_PROTO_UDP, 53, TRAFFIC_OF_ENDPOINT);
		ck_assert(c.packets_in == 2 && c.packets_out == 2);
		ck_assert(c.bytes_in == f.agent.counters.inbound_bytes && c.bytes_out == f.agent.counters.outbound_bytes);
		end();
	}
}
END_TEST

START_TEST(snat_and_whole_vips_count_their_bytes)
{
	for (int is_whole = 0; is_whole < 2; is_whole++) {
		begin(false, 64);
		site.vip = "203.0.113.20";
		site.dip_port = site.vip_port = 2048;
		if (is_whole) {
			struct vip_config *vip = test_empty_vip(site.vip);
			vip->vm.dip = test_addr(DIP);
			fixture_change(&f, test_put_valid_vip(vip));
		} else {
			fixture_add_snat(&f, NULL);
			fixture_lease(&f, site.vip, DIP, 2048, 8, 1);
		}
		send_out(&one, TCP_SYN, 0);
		site.vip_port = is_whole ? 2048 : be16_to(f.agent.flows.entries[0].vip_port);
		ck_assert(send_in(&one, TCP_SYN | TCP_ACK, 0));
		send_out(&one, TCP_ACK, 10);
		ck_assert(send_in(&one, TCP_ACK, 500));
		fixture_pass(&f, 2);
		const struct traffic_counts c = counts_of(site.vip, 0, 0, is_whole ? TRAFFIC_OF_WHOLE : TRAFFIC_OF_SNAT);
		ck_assert(c.bytes_out == 90 && c.bytes_in == 580 && c.begun == !is_whole && c.open == !is_whole);
		end();
	}
}
END_TEST

START_TEST(a_restarted_agent_finds_the_open_connections)
{
	begin(false, 64);
	open_one();
	agent_use_flows(&f.agent, &f.agent.flows);
	pass_ms(1000);
	send_out(&one, TCP_ACK, 60);
	ck_assert(counts().open == 1 && counts().begun == 0 && counts().bytes_out == 100);
	ck_assert_uint_eq(f.agent.meters->n_waiting_flows, 0);
	end();
}
END_TEST

START_TEST(a_new_owner_starts_at_zero_and_a_deleted_vip_leaves_no_meter)
{
	begin(false, 64);
	put_vip("blue", 0, 8080, 0);
	open_one();
	put_vip("red", 0, 8080, 0);
	ck_assert_uint_eq(counts().bytes_in, 0);
	fixture_pass(&f, 1);
	open_one();
	ck_assert(counts().begun == 1 && counts().open == 1 && counts().packets_in == 2);
	fixture_change(&f, test_delete(OBJECT_VIP, VIP));
	fixture_pass(&f, 2);
	ck_assert_uint_eq(f.agent.meters->n, 0);
	end();
}
END_TEST

START_TEST(one_dip_cannot_take_all_meters_and_a_full_table_drops_nothing)
{
	begin(false, 64);
	memory_free(f.agent.meters);
	struct meters *m = f.agent.meters = meters_create(TRAFFIC_METERS_MAX, &f.agent.volumes);
	struct meter_key key = { .vip = test_ref4("192.0.2.1"), .dip = test_ref4("10.9.0.1") };
	while (meters_get(m, f.config, key) != METER_NONE)
		key.port++;
	ck_assert_uint_eq(m->n, 6144);
	for (uint32_t i = 0; i < 4096; i++) {
		key.dip.value += 256;
		(void)meters_get(m, f.config, key);
	}
	ck_assert_uint_eq(m->n, TRAFFIC_METERS_MAX);
	open_one();
	ck_assert(f.agent.counters.flows_unmetered == 1 && counts().begun == 0);
	pass_ms(1000);
	start(&client);
	ck_assert(m->n == 1 && counts().begun == 1);
	fixture_fini(&f);
}
END_TEST

// ---- Verdicts ----

static const enum traffic_outcome outcome_of[] = { [PORT_CLOSED] = TRAFFIC_REFUSED,
	                                               [FIREWALL_REJECTS] = TRAFFIC_REFUSED,
	                                               [VM_SILENT] = TRAFFIC_UNANSWERED,
	                                               [NO_WAY_BACK] = TRAFFIC_INCOMPLETE,
	                                               [WRONG_GROUP] = TRAFFIC_WALLED };

START_TEST(each_fault_is_named_within_12_seconds_and_ends_with_its_repair)
{
	static const struct sender kinds[] = {
		{ .address = 1, .every_ms = 3000, .takeover_timeout_ms = 3000 },
		{ .address = 1, .every_ms = 500 }, // gives up before it would retransmit
		{ .address = FORGED, .every_ms = 100, .n_at_once = 5, .takeover_timeout_ms = 4000 }, // a crowd
	};
	for (enum fault fault = PORT_CLOSED; fault <= WRONG_GROUP; fault++)
		for (uint32_t i = 0; i < 6; i++) {
			const struct sender *s = &kinds[i % 3];
			begin((fault + i) % 2, 4096);
			ck_assert_uint_eq(run(i < 3 ? 0 : 3, s, 1), 0);
			const uint32_t n_before = site.n_attempts;
			set_fault(fault);
			run(12, s, 1);
			ck_assert_msg(failure().n_failed >= 3 && failure().cause == outcome_of[fault], "fault %u, case %u", fault,
			              i);
			run(6, s, 0);
			// Two waiting attempts may share a place among the recent ones, and then count again.
			const uint32_t n = site.n_attempts - n_before;
			const uint64_t counted = counts().outcomes[outcome_of[fault]];
			ck_assert(counted >= n && counted <= n + (fault == WRONG_GROUP ? n / 10 : 0));
			set_fault(SOUND);
			run(2, s, 1);
			ck_assert_msg(run(12, s, 1) == 0, "fault %u, case %u", fault, i);
			end();
		}
}
END_TEST

START_TEST(a_full_share_of_flows_is_named)
{
	begin(false, 64);
	f.agent.settings.max_dip_flows = 1;
	open_one();
	run(5, &client, 1);
	ck_assert(failure().cause == TRAFFIC_LIMITED && failure().n_failed >= 3);
	ck_assert_uint_eq(counts().outcomes[TRAFFIC_LIMITED], site.n_attempts);
	end();
}
END_TEST

START_TEST(an_egress_limit_is_blamed_only_while_it_drops)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		begin(is_ip6, 64);
		struct change limit = test_put_policy(at(DIP), "blue", "");
		limit.policy->egress_pps = 1;
		fixture_change(&f, limit);
		pass_ms(1000);
		for (struct attempt a = one; a.port < one.port + 5; a.port++) {
			ck_assert(send_in(&a, TCP_SYN, 0));
			const struct test_tuple t = way_out(&a);
			struct test_frame reply = test_tcp(&t, TCP_SYN | TCP_ACK, NULL, 0);
			ck_assert_int_eq(fixture_outbound(&f, 0, &reply).verdict == AGENT_DROP, a.port != one.port);
		}
		run(6, &client, 0);
		ck_assert(failure().cause == TRAFFIC_LIMITED && counts().outcomes[TRAFFIC_INCOMPLETE] == 0);
		ck_assert(!connect_once(&(struct attempt){ .by = &client, .address = 1, .port = 6000, .meets = NO_WAY_BACK }));
		run(6, &client, 0);
		ck_assert_uint_eq(counts().outcomes[TRAFFIC_INCOMPLETE], 1);
		end();
	}
}
END_TEST

START_TEST(a_high_share_of_failures_is_named_and_a_low_one_is_not)
{
	const struct sender busy = { .address = 1, .every_ms = 100, .n_at_once = 10, .takeover_timeout_ms = 3000 };
	for (uint32_t i = 0; i < 4; i++) {
		begin(false, 4096);
		site.fault = i < 2 ? PORT_CLOSED : NO_WAY_BACK;
		site.fault_percent = i % 2 ? 50 : 5;
		put_vip("blue", 0, 8080, 3);
		ck_assert((run(12, &busy, 1) > 0) == i % 2);
		ck_assert((failure().n_served > 0) == i % 2 && site.n_ejections == 0);
		end();
	}
}
END_TEST

START_TEST(a_failure_ends_without_traffic_or_with_another_port)
{
	begin(false, 256);
	site.fault = PORT_CLOSED;
	run(2, &client, 1);
	run(TRAFFIC_FAILURE_S - 2, &client, 0);
	ck_assert_uint_eq(failure().n_failed, 10);
	run(3, &client, 0);
	ck_assert_uint_eq(failure().n_failed, 0);
	ck_assert_uint_gt(run(2, &client, 1), 0);
	put_vip(store_lookup_vip(&f.store, (struct ip_addr[]){ test_addr(VIP) })->tenant, 0, 8081, 0);
	run(1, &client, 0);
	ck_assert(failure().n_failed == 0 && counts().begun == 20);
	end();
}
END_TEST

// The leader raises nothing below three.
START_TEST(an_hour_with_loss_and_scans_raises_nothing)
{
	const struct sender senders[] = {
		client,
		{ .address = FORGED, .every_ms = 700 },
		{ .address = 2, .every_ms = 500, .is_bare = true, .resets = true },
		{ .address = 3, .every_ms = 900, .is_bare = true, .never_answers = true },
		{ .address = 4, .every_ms = 1100, .meets = FIREWALL_REJECTS },
		{ .address = 5, .every_ms = 2000, .takeover_timeout_ms = 2000, .meets = VM_SILENT },
	};
	begin(false, 2048);
	put_vip("blue", 0, 8080, 3);
	site.loss_percent = 1;
	site.random = hash_mix64(test_seed());
	ck_assert_uint_lt(run(3600, senders, 6), 3);
	ck_assert(site.n_ejections == 0 && counts().outcomes[TRAFFIC_COMPLETED] > 22000 &&
	          counts().outcomes[TRAFFIC_INCOMPLETE] > 10000);
	end();
}
END_TEST

START_TEST(no_flood_indicts_a_dip_though_it_may_silence_the_vm)
{
	for (uint32_t i = 0; i < 48; i++) {
		const bool silences = i / 16 == 2;
		const struct sender senders[] = {
			{ .address = i & 1 ? FORGED : client.address,
			  .is_bare = i & 2,
			  .every_ms = 100,
			  .n_at_once = i & 4 ? 30 : 4,
			  .never_answers = true },
			client,
		};
		begin(false, i & 8 ? 128 : 8192);
		put_vip("blue", 0, 8080, 3);
		run(1, &client, i >= 16);
		site.fault = silences ? VM_SILENT : SOUND;
		ck_assert_msg(run(12, senders, i >= 16 ? 2 : 1) == 0, "case %u", i);
		site.fault = SOUND;
		ck_assert_msg(run(20, &client, i >= 16) == 0 && site.ejections.n == 0, "case %u", i);
		end();
	}
}
END_TEST

START_TEST(slow_scans_of_an_idle_service_raise_nothing)
{
	static const struct sender scanners[] = {
		{ .address = FORGED, .every_ms = 1000, .never_answers = true },
		{ .address = 2, .every_ms = 1000, .never_answers = true, .is_bare = true, .takeover_timeout_ms = 3000 },
		{ .address = 2, .every_ms = 1000, .resets = true },
	};
	for (uint32_t i = 0; i < 3; i++) {
		begin(false, 256);
		ck_assert_uint_eq(run(30, &scanners[i], 1), 0);
		end();
	}
}
END_TEST

START_TEST(a_range_has_one_meter_and_its_closed_ports_are_no_failure)
{
	begin(false, 256);
	put_vip("blue", 200, 0, 0);
	site.fault = PORT_CLOSED;
	for (site.vip_port = site.dip_port = 80; site.vip_port <= 200; site.dip_port = ++site.vip_port)
		start(&client);
	ck_assert(run(6, &client, 0) == 0 && f.agent.meters->n == 1 && counts().outcomes[TRAFFIC_REFUSED] == 121);
	end();
}
END_TEST

// ---- Passive health ----

START_TEST(only_the_vms_own_failures_eject_it_and_only_on_request)
{
	const struct sender slow = { .address = 1, .every_ms = 1000, .takeover_timeout_ms = 2000 };
	for (enum fault fault = PORT_CLOSED; fault <= WRONG_GROUP; fault++)
		for (uint8_t eject_after = 0; eject_after <= 5; eject_after += 5) {
			begin(false, 256);
			put_vip("blue", 0, 8080, eject_after);
			set_fault(fault);
			run(4, &slow, 1);
			ck_assert(run(6, &slow, 0) == 4 && site.ejections.n == 0);
			run(1, &slow, 1);
			run(EJECTION_US / 1000000, &slow, 0);
			ck_assert_uint_eq(site.ejections.n, eject_after != 0 && fault <= VM_SILENT);
			ejections_fini(&site.ejections);
			ck_assert(run(1, &slow, 0) == 5 && site.ejections.n == 0); // it gets another try
			end();
		}
}
END_TEST

// ---- Bans ----

#define STANDBY "10.1.2.11"

static const struct sender bystander = { .address = 99, .every_ms = 1000, .takeover_timeout_ms = 3000 };

// Only the control thread's rules read the changes that tests make in place.
static struct vip_config *stored_vip(void)
{
	return (struct vip_config *)store_lookup_vip(&f.store, (struct ip_addr[]){ test_addr(at(VIP)) });
}

static void begin_pair(bool is_ip6, uint8_t protocol, bool stays_at_holder)
{
	begin(is_ip6, 4096);
	struct vip_config *vip = test_empty_vip(at(VIP));
	struct endpoint *e = test_add_endpoint(vip, protocol, 80, 0, at(DIP), 8080);
	e->dips = memory_resize(e->dips, ++e->n_dips, sizeof *e->dips);
	e->dips[1] = e->dips[0];
	e->dips[1].dip = test_addr(at(STANDBY));
	if (protocol == IP_PROTO_TCP)
		e->probe = (struct probe){ .type = PROBE_TCP, .interval_ms = 2000, .timeout_ms = 1000, .up = 2, .down = 2 };
	vip->stays_at_holder = stays_at_holder;
	fixture_change(&f, test_put_vip(vip));
	ck_assert_int_eq(probes_configure(&site.probes, &f.store, "host1", f.agent.now), 0);
	run(1, &client, 0);
}

START_TEST(a_few_banned_clients_are_no_failure_while_another_is_recent)
{
	for (enum fault ban = PORT_CLOSED; ban <= VM_SILENT; ban++)
		for (uint32_t n = 1; n <= CLIENTS_FEW + 1; n++) {
			struct sender banned[CLIENTS_FEW + 1];
			begin_pair(n % 2, IP_PROTO_TCP, true);
			run(1, &bystander, 1);
			for (uint32_t i = 0; i < n; i++) {
				banned[i] = (struct sender){ .address = 1 + i, .every_ms = 1000, .takeover_timeout_ms = 2000 };
				if (i == 0)
					start(&banned[i]);
				banned[i].meets = ban;
			}
			ck_assert_int_eq(run(BANS_RECENT_S - 2, banned, n) > 0, n > CLIENTS_FEW);
			ck_assert_int_eq(site.n_ejections, n > CLIENTS_FEW);
			ck_assert(run(4, banned, n) > 0 && site.n_ejections == 1);
			end();
		}
}
END_TEST

START_TEST(an_idle_client_hides_no_outage_that_hits_two_others_together)
{
	const struct sender senders[] = { { .address = 1, .every_ms = 1000 }, { .address = 2, .every_ms = 1000 } };
	for (uint32_t gap_s = EVIDENCE_TOGETHER_S - 1; gap_s <= EVIDENCE_TOGETHER_S + 1; gap_s += 2) {
		begin_pair(false, IP_PROTO_TCP, false);
		start(&bystander);
		run(1, senders, 2);
		site.fault = FIREWALL_REJECTS;
		ck_assert_uint_eq(run(gap_s, senders, 1), 0);
		ck_assert_int_eq(run(5, senders, 2) > 0, gap_s < EVIDENCE_TOGETHER_S);
		end();
	}
}
END_TEST

START_TEST(a_busy_ban_is_no_high_share_and_an_outage_shows_with_the_other_clients_next_attempt)
{
	const struct sender senders[] = { { .address = 1, .every_ms = 100, .meets = FIREWALL_REJECTS }, bystander };
	begin_pair(false, IP_PROTO_TCP, false);
	start(&client);
	ck_assert_uint_eq(run(30, senders, 2), 0);
	site.fault = FIREWALL_REJECTS;
	ck_assert_uint_gt(run(2, senders, 2), 0);
	end();
}
END_TEST

START_TEST(a_connection_in_use_speaks_for_its_dip_however_old_it_is)
{
	begin_pair(false, IP_PROTO_TCP, true);
	open_one();
	start(&bystander);
	site.fault = FIREWALL_REJECTS;
	for (int i = 0; i < 10; i++) {
		ck_assert(send_in(&one, TCP_ACK, 10));
		ck_assert(run(100, &bystander, 1) == 0 && site.n_ejections == 0);
	}
	end();
}
END_TEST

START_TEST(a_check_from_a_server_hides_an_outage_only_briefly)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		begin_pair(is_ip6, IP_PROTO_TCP, false);
		start(&client);
		start(&(struct sender){ .address = SERVER });
		site.fault = FIREWALL_REJECTS;
		ck_assert_uint_eq(run(CLIENTS_SERVER_S - 1, &client, 1), 0);
		ck_assert_uint_gt(run(2, &client, 1), 0);
		end();
	}
}
END_TEST

// ---- Holders ----

static void set_generation(const char *dips)
{
	fixture_change(&f, fixture_history(VIP, IP_PROTO_TCP, 80, (const char *const[]){ dips, NULL }));
}

static void begin_failing_holder(bool has_served)
{
	begin_pair(false, IP_PROTO_TCP, true);
	run(1, &client, has_served);
	site.fault = VM_SILENT;
}

START_TEST(a_holder_gives_way_once_until_it_has_served_again_or_the_hold_down_is_over)
{
	for (int has_served = 0; has_served < 2; has_served++) {
		begin_failing_holder(has_served);
		run(12, &client, 1);
		ck_assert(is_out());
		run(EJECTION_HOLD_DOWN_US / 1000000 - 5, &client, 1);
		ck_assert(!is_out() && site.n_ejections == 1);
		run(60, &client, 1);
		ck_assert_uint_eq(site.n_ejections, 2);
		open_one();
		run(13, &client, 1);
		ck_assert_uint_eq(site.n_ejections, 3);
		end();
	}
}
END_TEST

START_TEST(a_holder_waits_for_a_standby_but_one_that_has_just_taken_over_does_not_hand_back)
{
	for (int has_served = 0; has_served < 2; has_served++) {
		begin_failing_holder(has_served);
		set_generation(DIP);
		ck_assert(run(60, &client, 1) > 0 && site.n_ejections == 0);
		set_generation(DIP " " STANDBY);
		run(2, &client, 1);
		ck_assert_int_eq(is_out(), has_served);
		end();
	}
}
END_TEST

START_TEST(a_preferred_holder_stays_out_until_the_standby_fails_or_its_service_restarts)
{
	for (int restarts = 0; restarts < 2; restarts++) {
		begin_failing_holder(true);
		(void)text_copy(stored_vip()->preferred, NAME_BYTES, "host1");
		run(12, &client, 1);
		set_generation(STANDBY);
		run(500, &client, 0);
		ck_assert(is_out());
		if (restarts)
			(void)probe_health_on_failure(&site.probes.targets[0].health, "refused", f.agent.now);
		else
			set_generation(DIP " " STANDBY);
		run(1, &client, 0);
		ck_assert(!is_out());
		end();
	}
}
END_TEST

START_TEST(a_holder_stays_for_scans_and_for_its_probe_and_where_its_vip_does_not_allow_it)
{
	enum { SCAN, FORGERY, PROBE_FAILS, SLOW_PROBE, TURNED_OFF, WOULD_REFUSE, CASES };
	const struct sender scan = { .address = FORGED, .every_ms = 500, .takeover_timeout_ms = 3000 };
	for (int i = 0; i < CASES; i++) {
		begin_failing_holder(true);
		fixture_change(&f, fixture_cluster());
		site.fault = i == FORGERY ? NO_WAY_BACK : VM_SILENT;
		stored_vip()->endpoints->probe.interval_ms = i == SLOW_PROBE ? 60000 : 2000;
		stored_vip()->endpoints->ignores_refusals = i == TURNED_OFF;
		stored_vip()->when_all_down = i == WOULD_REFUSE ? ALL_DOWN_REFUSE : ALL_DOWN_SEND; // there is no leader
		for (int round = 0; round < 25; round++) {
			run(2, i == SCAN ? &scan : &client, round < 15);
			if (i == PROBE_FAILS && round < 14)
				(void)probe_health_on_failure(&site.probes.targets[0].health, "refused", f.agent.now);
		}
		ck_assert_msg(site.n_ejections == 0, "case %d", i);
		end();
	}
}
END_TEST

// ---- UDP ----

// Each sender has one flow, and the first ones are refused.
static void send_datagrams(uint32_t seconds, uint32_t n_senders, uint32_t n_refused)
{
	for (; seconds > 0; seconds--) {
		for (uint32_t i = 0; i < n_senders; i++) {
			const struct attempt a = { .address = 1 + i, .port = 5000 };
			const struct test_tuple in = way_in(&a);
			ck_assert(arrives(test_udp(&in, NULL, 20)));
			if (i < n_refused)
				reject(&a, false);
		}
		run(1, &client, 0);
	}
}

START_TEST(one_flow_shows_a_dead_udp_service_but_a_restart_does_not)
{
	for (int i = 0; i < 8; i++) {
		const bool is_off = i >= 4;
		begin_pair(i & 1, IP_PROTO_UDP, i & 2);
		stored_vip()->endpoints->ignores_refusals = is_off;
		send_datagrams(10, 1, 0);
		send_datagrams(2, 1, 1);
		send_datagrams(70, 1, 0);
		ck_assert_uint_eq(site.n_ejections, 0);
		send_datagrams(3, 1, 1);
		ck_assert_int_eq(is_out(), !is_off);
		send_datagrams(EJECTION_US / 1000000 + 1, 1, 0);
		ck_assert(!is_out());
		end();
	}
}
END_TEST

START_TEST(banned_senders_eject_nothing_beside_one_that_gets_no_answers)
{
	begin_pair(false, IP_PROTO_UDP, false);
	send_datagrams(600, 4, 3);
	ck_assert(site.n_ejections == 0 && failure().n_failed == 0);
	send_datagrams(3, 4, 4);
	ck_assert(is_out());
	send_datagrams(100, 4, 3);
	ck_assert(site.n_ejections == 1 && failure().n_failed == 0);
	end();
}
END_TEST

START_TEST(on_a_server_the_socket_distinguishes_a_ban_from_a_dead_service)
{
	begin_pair(false, IP_PROTO_UDP, false);
	struct listener socket = { test_addr(DIP), 8080, IP_PROTO_UDP };
	struct dip_info *dip = (struct dip_info *)store_lookup_dip(&f.store, &socket.addr);
	(void)text_copy(dip->interface, sizeof dip->interface, SHARED_MACHINE_PORT);
	site.listeners = (struct listeners){ 1, &socket };
	send_datagrams(1, 2, 0);
	send_datagrams(10, 1, 1);
	ck_assert_uint_eq(site.n_ejections, 0);
	site.listeners.n = 0;
	send_datagrams(1, 1, 1);
	ck_assert(is_out());
	site.listeners.n = 1;
	send_datagrams(1, 1, 0);
	ck_assert(!is_out());
	end();
}
END_TEST

// 'u' or 'h' for the one result that is due, '-' for none.
static char collect(void)
{
	struct health_report report = { 0 };
	ejections_collect(&site.ejections, &report);
	ck_assert(report.n <= 1 && (report.n == 0 || report.items[0].is_passive));
	const char said = "-uh"[report.n == 0 ? 0 : 1 + report.items[0].is_healthy];
	health_report_fini(&report);
	return said;
}

START_TEST(each_leader_hears_of_an_ejection_and_of_its_end)
{
	begin_pair(false, IP_PROTO_UDP, false);
	send_datagrams(2, 3, 3);
	ck_assert_int_eq(collect(), '-'); // no leader has the whole report
	for (int leader = 0; leader < 2; leader++) {
		ejections_forget(&site.ejections, true);
		ck_assert_int_eq(collect(), 'u');
		ck_assert_int_eq(collect(), '-');
	}
	run(60, &client, 0);
	ck_assert_int_eq(collect(), 'h');
	send_datagrams(2, 3, 3);
	ck_assert_int_eq(collect(), 'u');
	ejections_forget(&site.ejections, false);
	run(60, &client, 0);
	ck_assert(collect() == '-' && site.ejections.n == 0); // the next whole report ends it
	end();
}
END_TEST

SUITE_MAIN("agent metering", a_connection_counts_its_handshake_its_packets_and_its_end,
           udp_flows_count_as_answered_refused_or_silent_and_silence_is_no_failure,
           later_fragments_count_with_their_endpoint, snat_and_whole_vips_count_their_bytes,
           a_restarted_agent_finds_the_open_connections, a_new_owner_starts_at_zero_and_a_deleted_vip_leaves_no_meter,
           one_dip_cannot_take_all_meters_and_a_full_table_drops_nothing,
           each_fault_is_named_within_12_seconds_and_ends_with_its_repair, a_full_share_of_flows_is_named,
           an_egress_limit_is_blamed_only_while_it_drops, a_high_share_of_failures_is_named_and_a_low_one_is_not,
           a_failure_ends_without_traffic_or_with_another_port, an_hour_with_loss_and_scans_raises_nothing,
           no_flood_indicts_a_dip_though_it_may_silence_the_vm, slow_scans_of_an_idle_service_raise_nothing,
           a_range_has_one_meter_and_its_closed_ports_are_no_failure,
           only_the_vms_own_failures_eject_it_and_only_on_request,
           a_few_banned_clients_are_no_failure_while_another_is_recent,
           a_busy_ban_is_no_high_share_and_an_outage_shows_with_the_other_clients_next_attempt,
           a_connection_in_use_speaks_for_its_dip_however_old_it_is,
           an_idle_client_hides_no_outage_that_hits_two_others_together,
           a_check_from_a_server_hides_an_outage_only_briefly,
           a_holder_gives_way_once_until_it_has_served_again_or_the_hold_down_is_over,
           a_holder_waits_for_a_standby_but_one_that_has_just_taken_over_does_not_hand_back,
           a_preferred_holder_stays_out_until_the_standby_fails_or_its_service_restarts,
           a_holder_stays_for_scans_and_for_its_probe_and_where_its_vip_does_not_allow_it,
           one_flow_shows_a_dead_udp_service_but_a_restart_does_not,
           banned_senders_eject_nothing_beside_one_that_gets_no_answers,
           on_a_server_the_socket_distinguishes_a_ban_from_a_dead_service,
           each_leader_hears_of_an_ejection_and_of_its_end)
