// The VM of 10.1.1.11 moves from host1 to host2: what the two agents say and do, and where its packets go meanwhile.
#include "common/base/memory.h"
#include "hostagent/core/path/moves/moves.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/losses.h"
#include "hostagent/core/path/local/own_frames.h"
#include "hostagent/core/path/local/mux_probe.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT "198.51.100.7"
#define VIP "203.0.113.10"
#define DIP "10.1.1.11"
#define NEIGHBOR "10.1.1.12"
#define MUX "10.0.0.31"
#define PREPARED ((uint64_t)7 << MOVE_SWITCH_BITS)
#define INCOMING "incoming"

enum { N_FLOWS = 4 * FLOWS_END_BUDGET, QUEUE_MAX = 64, PORT_THERE = 1 };

struct side {
	struct agent_fixture f;
	struct moves moves;
	struct dip_info asked; // last
	uint32_t n_arrivals;
	bool is_connecting;
};

struct message_on_way {
	struct side *to;
	size_t n;
	uint8_t bytes[MOVE_MESSAGE_BYTES_MAX];
};

static struct side sides[2];
static struct side *const source = &sides[0];
static struct side *const target = &sides[1];
static struct message_on_way queue[QUEUE_MAX];
static uint32_t n_queued;
static uint32_t n_closed;
static char link_tokens[2]; // one link at a time: each side's end is named by who connected
static struct mono_time now;
static bool is_ip6;
static bool is_cut; // nothing arrives

static const char *of(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void *links_of[QUEUE_MAX];

static void *connect_to(const struct node_info *host, void *user)
{
	struct side *s = user;
	s->is_connecting = !is_cut;
	return is_cut ? NULL : &link_tokens[s - sides];
}

static void send_bytes(void *link, const uint8_t *bytes, size_t n, void *user)
{
	ck_assert_uint_lt(n_queued, QUEUE_MAX);
	links_of[n_queued] = link;
	queue[n_queued] = (struct message_on_way){ .to = user == source ? target : source, .n = n };
	memcpy(queue[n_queued++].bytes, bytes, n);
}

static bool is_busy(void *link, void *user)
{
	return false;
}

static void close_link(void *link, void *user)
{
	n_closed++;
}

static bool run(struct addr_ref dip, moves_work_fn *work, void *arg, void *user)
{
	struct agent *a = &((struct side *)user)->f.agent;
	const uint32_t n_before = a->flows.n_flows;
	work(a, arg);
	ck_assert_uint_le(n_before, a->flows.n_flows + MOVE_RECORDS_MAX); // other VMs wait meanwhile
	return true;
}

static bool place(const struct dip_info *dip, void *user)
{
	fixture_change(&((struct side *)user)->f,
	               (struct change){ .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip });
	return true;
}

static void on_arrived(const struct dip_info *dip, void *user)
{
	((struct side *)user)->n_arrivals++;
}

static void ask(const struct dip_info *step, void *user)
{
	((struct side *)user)->asked = *step;
}

// Until nothing more happens at this time.
static void settle(uint64_t later_us)
{
	now = mono_add_us(now, later_us);
	for (bool is_more = true; is_more;) {
		is_more = false;
		for (struct side *s = sides; s < sides + 2; s++) {
			agent_set_now(&s->f.agent, now);
			is_more |= moves_poll(&s->moves, now) == 0 || s->is_connecting;
			if (s->is_connecting)
				moves_on_open(&s->moves, &link_tokens[s - sides]);
			s->is_connecting = false;
		}
		for (uint32_t i = 0; i < n_queued && !is_cut; i++, is_more = true)
			moves_on_bytes(&queue[i].to->moves, links_of[i], queue[i].to == source ? "host2" : "host1", queue[i].bytes,
			               queue[i].n, now);
		n_queued = 0;
	}
}

static struct dip_info info_at(const struct side *s)
{
	const struct ip_addr dip = test_addr(of(DIP));
	return *store_lookup_dip(&s->f.store, &dip);
}

static void update(struct side *s, struct dip_info dip)
{
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip.dip), .dip = dip };
	moves_merge(&s->moves, &(struct change_list){ .n = 1, .items = &put });
	fixture_change(&s->f, put);
	ck_assert_int_eq(moves_on_store(&s->moves, now), 0);
}

static struct dip_info prepare(uint64_t number)
{
	struct dip_info dip = info_at(source);
	dip.move =
		(struct dip_move){ .number = number, .other_host = "host2", .other_interface = INCOMING, .is_incoming = true };
	update(source, dip);
	update(target, dip);
	settle(0);
	return dip;
}

static void set_up(bool wants_ip6)
{
	is_ip6 = wants_ip6;
	is_cut = false;
	memset(sides, 0, sizeof sides);
	fixture_init(&source->f, N_FLOWS);
	fixture_init_host2(&target->f, N_FLOWS);
	for (struct side *s = sides; s < sides + 2; s++) {
		fixture_add_ip6(&s->f);
		fixture_add_snat(&s->f, NULL);
		fixture_add_snat6(&s->f, NULL);
		fixture_lease(&s->f, of("203.0.113.20"), of(DIP), 1024, 8, 1);
		s->moves =
			(struct moves){ .host = s->f.host,
			                .store = &s->f.store,
			                .handles = s->f.handles,
			                .flow_capacity = N_FLOWS,
			                .io = { connect_to, send_bytes, is_busy, close_link, run, place, on_arrived, ask, s } };
	}
	now = source->f.agent.now;
}

static void tear_down(void)
{
	for (struct side *s = sides; s < sides + 2; s++) {
		moves_fini(&s->moves);
		fixture_fini(&s->f);
	}
}

static struct test_frame from_mux(uint16_t port, uint8_t flags)
{
	const struct test_frame inner = test_tcp(
		&(struct test_tuple){ .src = of(CLIENT), .dst = of(VIP), .src_port = port, .dst_port = 80 }, flags, NULL, 0);
	return fixture_encapsulate(of(MUX), of(DIP), &inner);
}

static void open_inbound(uint16_t first, uint16_t n)
{
	for (uint16_t i = 0; i < n; i++) {
		struct test_frame frame = from_mux((uint16_t)(first + i), TCP_SYN);
		ck_assert_int_eq(fixture_inbound(&source->f, &frame).verdict, AGENT_TO_VM);
	}
}

// The VIP's port with which the VM's datagram leaves.
static be16 send_datagram(struct side *s, uint16_t port, const char *to)
{
	const struct test_tuple t = vm_tuple(of(DIP), port, of(to), 9000);
	struct test_frame frame = test_udp(&t, NULL, 8);
	const struct agent_packet p = fixture_outbound(&s->f, s == source ? 0 : PORT_THERE, &frame);
	ck_assert_msg(p.verdict == AGENT_TO_UPLINK, "%s", drop_reason_name(p.reason));
	return load16(p.frame + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES));
}

static void first_frame(struct side *s)
{
	moves_on_frame(&s->moves, s == target ? INCOMING : "vm1", now);
	settle(0);
}

// What the source sends on, at the target.
static struct agent_packet by_source(struct test_frame frame, uint32_t n_more)
{
	static struct test_frame sent;
	const uint32_t len = frame.len;
	const struct agent_packet p = fixture_inbound(&source->f, &frame);
	ck_assert_msg(p.verdict == AGENT_TO_UPLINK && p.len == len + n_more, "%s", drop_reason_name(p.reason));
	ck_assert(test_checksums_ok(p.frame, p.len, NULL));
	sent = (struct test_frame){ .offset = TEST_HEADROOM, .len = p.len };
	memcpy(test_data(&sent), p.frame, p.len);
	memcpy(test_data(&sent), &TEST_MAC_B, MAC_BYTES);
	return fixture_inbound(&target->f, &sent);
}

START_TEST(flows_are_copied_ahead_and_the_last_ones_with_the_claim)
{
	for (int family = 0; family < 2; family++) {
		set_up(family == 1);
		open_inbound(10000, 1000);
		const be16 early = send_datagram(source, 5000, CLIENT);
		prepare(PREPARED);
		for (uint32_t n = MOVE_RECORDS_MAX; n < 1001; n += MOVE_RECORDS_MAX) {
			ck_assert_uint_eq(target->f.agent.flows.n_flows, n);
			settle(MOVE_PORTION_US);
		}
		ck_assert_uint_eq(target->f.agent.flows.n_flows, 1001);
		ck_assert(target->f.config->is_standby[PORT_THERE]);
		settle(MOVE_PASS_US);
		ck_assert_uint_eq(source->moves.counters.move_flows_sent, 1001);
		const be16 late = send_datagram(source, 5001, CLIENT);
		first_frame(target);
		ck_assert_uint_eq(source->moves.counters.move_flows_sent, 1002);
		ck_assert(!target->f.config->is_standby[PORT_THERE] && source->f.config->is_standby[0]);
		ck_assert_uint_eq(send_datagram(target, 5001, CLIENT), late);
		ck_assert_uint_eq(send_datagram(target, 5000, "192.0.2.9"), early); // its mapping has come along
		for (uint16_t port = 6000; port < 6006; port++) {
			const be16 next = send_datagram(target, port, "192.0.2.8");
			ck_assert(next != early && next != late);
		}
		const struct agent_packet p = by_source(from_mux(10999, TCP_SYN), 0);
		ck_assert(p.verdict == AGENT_TO_VM && p.port == PORT_THERE && target->f.agent.counters.flows_created == 0);
		ck_assert(target->n_arrivals == 1 && target->asked.move.step == MOVE_SWITCH &&
		          target->asked.move.number == PREPARED + 1);
		tear_down();
	}
}
END_TEST

START_TEST(only_the_host_that_runs_the_vm_logs_its_connections)
{
	set_up(false);
	for (struct side *s = sides; s < sides + 2; s++) {
		struct change policy = test_put_policy(DIP, "shop", "");
		policy.policy->logs_connections = true;
		fixture_start_log(&s->f);
		fixture_change(&s->f, policy);
	}
	open_inbound(10000, 2);
	prepare(PREPARED);
	struct test_frame reset = from_mux(10000, TCP_RST);
	ck_assert_int_eq(fixture_inbound(&source->f, &reset).verdict, AGENT_TO_VM);
	first_frame(target);
	ck_assert_int_eq(by_source(from_mux(10001, TCP_RST), 0).verdict, AGENT_TO_VM);
	struct dip_info dip = info_at(source);
	dip.move = (struct dip_move){ .number = dip.move.number, .first_host = "host1" };
	update(source, dip);
	fixture_pass(&target->f, 60);
	ck_assert_uint_eq(source->f.agent.flows.n_flows + target->f.agent.flows.n_flows, 0);
	ck_assert_str_eq(fixture_take_events(&source->f), "begin new, begin new, end reset_by_remote");
	ck_assert_str_eq(fixture_take_events(&target->f), "end reset_by_remote");
	tear_down();
}
END_TEST

START_TEST(a_call_of_the_vm_to_itself_moves_with_its_other_flows)
{
	for (int family = 0; family < 2; family++) {
		set_up(family == 1);
		const struct test_tuple t = { .src = of(DIP), .dst = of(VIP), .src_port = 40000, .dst_port = 80 };
		const struct test_frame call = test_tcp(&t, TCP_SYN, NULL, 0);
		struct test_frame frame = fixture_encapsulate(of(MUX), of(DIP), &call);
		ck_assert_int_eq(fixture_inbound(&source->f, &frame).verdict, AGENT_TO_VM);
		open_inbound(10000, 1);
		prepare(PREPARED);
		first_frame(target);
		ck_assert(target->f.agent.flows.n_flows == 2 && target->f.agent.has_self_calls);
		tear_down();
	}
}
END_TEST

START_TEST(a_direct_connection_of_a_neighbor_is_not_taken_for_one_of_the_vip_after_a_move)
{
	for (int family = 0; family < 2; family++) {
		set_up(family == 1);
		const struct test_tuple call = vm_tuple(of(NEIGHBOR), 40000, of(DIP), 8080);
		const struct test_tuple reply = vm_tuple(of(DIP), 8080, of(NEIGHBOR), 40000);
		struct test_frame frame = test_tcp(&call, TCP_SYN, NULL, 0);
		memcpy(test_data(&frame) + MAC_BYTES, &FIXTURE_VM2_MAC, MAC_BYTES);
		ck_assert_int_eq(fixture_outbound(&source->f, 1, &frame).verdict, AGENT_TO_VM);
		prepare(PREPARED);
		first_frame(target);
		ck_assert_uint_eq(target->f.agent.flows.n_flows, 1);
		frame = test_tcp(&reply, TCP_ACK, NULL, 0);
		ck_assert_int_eq(fixture_outbound(&target->f, PORT_THERE, &frame).verdict, AGENT_TO_UPLINK);
		ck_assert(target->f.agent.counters.flows_adopted == 0 && target->f.agent.counters.outbound_plain_packets == 1);
		tear_down();
	}
}
END_TEST

START_TEST(a_claim_during_the_first_pass_gets_the_rest_at_once)
{
	set_up(false);
	open_inbound(10000, 1000);
	prepare(PREPARED);
	ck_assert_uint_lt(target->f.agent.flows.n_flows, 1000);
	const struct addr_ref dip = addr_ref_of_ip4(test_ip4(DIP));
	ck_assert(!losses_hide_moved_flows(&target->f.agent, dip, 60));
	first_frame(target);
	ck_assert(losses_hide_moved_flows(&target->f.agent, dip, 60)); // the source may have forgotten connections
	ck_assert(target->f.agent.flows.n_flows == 1000 && source->moves.counters.move_flows_sent == 1000);
	ck_assert_uint_eq(target->n_arrivals, 1);
	tear_down();
}
END_TEST

static void pass_seconds(unsigned seconds)
{
	fixture_pass(&source->f, seconds);
	fixture_pass(&target->f, seconds);
	now = source->f.agent.now;
}

START_TEST(a_copy_does_not_expire_before_its_original_would)
{
	for (unsigned later_s = 1; later_s <= FLOW_COPY_SEEN_S; later_s++) {
		set_up(false);
		(void)send_datagram(source, 5000, CLIENT);
		prepare(PREPARED);
		pass_seconds(later_s);
		(void)send_datagram(source, 5000, CLIENT);
		first_frame(target);
		pass_seconds(299);
		ck_assert_uint_eq(target->f.agent.flows.n_flows, 1);
		pass_seconds(2 * FLOW_COPY_SEEN_S + 2);
		ck_assert_uint_eq(target->f.agent.flows.n_flows, 0);
		tear_down();
	}
}
END_TEST

START_TEST(without_an_answer_the_taker_goes_on_and_repeats_its_claim)
{
	set_up(false);
	open_inbound(10000, 1);
	const struct dip_info prepared = prepare(PREPARED);
	open_inbound(10001, 1);
	is_cut = true;
	first_frame(target);
	settle(MOVE_TIMEOUT_US - 1);
	ck_assert_int_eq(strcmp(info_at(target).host, "host1"), 0);
	settle(1);
	ck_assert(strcmp(info_at(target).host, "host2") == 0 && target->moves.counters.moves_unanswered == 1);
	update(target, prepared); // the managers do not know yet
	ck_assert_int_eq(strcmp(info_at(target).host, "host2"), 0);
	is_cut = false;
	moves_on_close(&target->moves, &link_tokens[1]);
	moves_on_close(&source->moves, &link_tokens[1]);
	settle(MOVE_PASS_US);
	ck_assert(strcmp(info_at(source).host, "host2") == 0 && target->f.agent.flows.n_flows == 2);
	tear_down();
}
END_TEST

START_TEST(a_vm_that_resumes_at_the_source_claims_back_but_its_stale_frames_do_not)
{
	set_up(false);
	prepare(PREPARED);
	first_frame(target);
	const struct dip_info switched = info_at(target);
	const be16 port = send_datagram(target, 5000, CLIENT);
	settle(MOVE_STALE_US - 1);
	first_frame(source);
	ck_assert_int_eq(strcmp(info_at(source).host, "host2"), 0);
	settle(1);
	first_frame(source);
	update(source, switched);
	update(target, switched);
	for (const struct side *s = sides; s < sides + 2; s++)
		ck_assert(strcmp(info_at(s).host, "host1") == 0 && info_at(s).move.number == PREPARED + 2 &&
		          info_at(s).move.first_host[0] == '\0');
	ck_assert_uint_eq(send_datagram(source, 5000, CLIENT), port);
	tear_down();
}
END_TEST

START_TEST(only_the_expected_host_gets_flows_or_the_dip)
{
	uint8_t bytes[MOVE_MESSAGE_BYTES_MAX];
	static const struct {
		const char *peer;
		enum move_kind kind;
		uint64_t number;
	} rows[] = { { "host3", MOVE_FETCH, PREPARED },      { "host3", MOVE_CLAIM, PREPARED + 1 },
		         { "", MOVE_CLAIM, PREPARED + 1 },       { "host2", MOVE_CLAIM, 2 * PREPARED + 1 },
		         { "host2", MOVE_CLAIM, PREPARED },      { "host2", MOVE_FLOWS, PREPARED },
		         { "host2", MOVE_YIELDED, PREPARED + 1 } };
	set_up(false);
	open_inbound(10000, 1);
	is_cut = true;
	prepare(PREPARED);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const size_t n = move_wire_write(
			&(struct move_message){ .kind = rows[i].kind, .dip = test_addr(DIP), .number = rows[i].number }, bytes);
		n_closed = 0;
		moves_on_bytes(&source->moves, bytes, rows[i].peer, bytes, n, now);
		(void)moves_poll(&source->moves, now);
		ck_assert_msg(n_closed == 1 && n_queued == 0 && strcmp(info_at(source).host, "host1") == 0, "row %zu", i);
	}
	tear_down();
}
END_TEST

START_TEST(what_a_move_that_was_called_off_has_copied_is_forgotten)
{
	set_up(false);
	open_inbound(10000, 3);
	struct dip_info dip = prepare(PREPARED);
	agent_flows_end(&source->f.agent, test_ref4(DIP));
	open_inbound(20000, 1);
	prepare(2 * PREPARED); // the target has not seen the first one end
	settle(MOVE_PASS_US);
	ck_assert_uint_eq(target->f.agent.flows.n_flows, 1);
	dip.move = (struct dip_move){ .number = 2 * PREPARED };
	update(source, dip);
	update(target, dip);
	ck_assert(source->f.agent.flows.n_flows == 1 && target->f.agent.flows.n_flows == 0 && target->moves.n == 0);
	tear_down();
}
END_TEST

START_TEST(many_flows_of_an_earlier_copy_end_in_portions_and_take_no_new_one_along)
{
	set_up(false);
	open_inbound(10000, 2 * FLOWS_END_BUDGET);
	prepare(PREPARED);
	for (uint32_t n = 0; n < 2 * FLOWS_END_BUDGET; n += MOVE_RECORDS_MAX)
		settle(MOVE_PORTION_US);
	ck_assert_uint_eq(target->f.agent.flows.n_flows, 2 * FLOWS_END_BUDGET);
	agent_flows_end(&source->f.agent, test_ref4(DIP));
	agent_flows_go_on_ending(&source->f.agent, UINT32_MAX);
	open_inbound(20000, 1);
	prepare(2 * PREPARED);
	settle(MOVE_PASS_US);
	ck_assert_uint_eq(target->f.agent.flows.n_flows, 1);
	ck_assert_uint_eq(target->f.agent.ending.n, 0);
	tear_down();
}
END_TEST

START_TEST(a_copy_outlives_a_packet_that_a_mux_sends_to_another_dip_of_the_target)
{
	set_up(false);
	open_inbound(10000, 1);
	prepare(PREPARED);
	struct test_frame inner = test_tcp(
		&(struct test_tuple){ .src = CLIENT, .dst = VIP, .src_port = 10000, .dst_port = 80 }, TCP_ACK, NULL, 0);
	struct test_frame frame = fixture_encapsulate(MUX, "10.1.2.11", &inner);
	fixture_change(&target->f, fixture_cluster());
	fixture_change(&target->f, fixture_history(VIP, IP_PROTO_TCP, 80, (const char *const[]){ DIP, "10.1.2.11", NULL }));
	ck_assert_int_eq(fixture_inbound(&target->f, &frame).verdict, AGENT_TO_UPLINK);
	ck_assert_uint_eq(dip_flows_read(&target->f.agent.dip_flows, test_ref4(DIP)), 1);
	fixture_change(&target->f, test_delete(OBJECT_HISTORY, VIP));
	inner = test_tcp(&(struct test_tuple){ .src = CLIENT, .dst = VIP, .src_port = 10000, .dst_port = 80 }, TCP_SYN,
	                 NULL, 0);
	frame = fixture_encapsulate(MUX, "10.1.2.11", &inner);
	ck_assert_int_eq(fixture_inbound(&target->f, &frame).verdict, AGENT_TO_VM);
	ck_assert(target->f.agent.flows.n_flows == 1 && dip_flows_read(&target->f.agent.dip_flows, test_ref4(DIP)) == 0);
	tear_down();
}
END_TEST

static struct test_frame plain(uint32_t n, uint8_t ttl)
{
	return test_udp(&(struct test_tuple){ .src = of(CLIENT), .dst = of(DIP), .src_port = 9, .dst_port = 9, .ttl = ttl },
	                NULL, n);
}

START_TEST(the_source_forwards_plain_packets_and_says_what_does_not_fit)
{
	for (int family = 0; family < 2; family++) {
		set_up(family == 1);
		const uint32_t header = is_ip6 ? IP6_BYTES : IP4_BYTES;
		source->f.agent.uplink_mtu = 1500;
		prepare(PREPARED);
		first_frame(target);
		struct test_frame wanted = plain(1492 - 2 * header, 63);
		struct agent_packet p = by_source(plain(1492 - 2 * header, 64), header);
		ck_assert(p.verdict == AGENT_TO_VM && p.len == wanted.len);
		ck_assert_mem_eq(p.frame + ETH_BYTES, test_data(&wanted) + ETH_BYTES, p.len - ETH_BYTES);
		struct test_frame frame = plain(1493 - 2 * header, 64);
		if (!is_ip6) {
			store16(test_data(&frame) + ETH_BYTES + 6, 0);
			p = fixture_inbound(&source->f, &frame);
			ck_assert(p.verdict == AGENT_CUT && p.part_bytes == 1480);
			store16(test_data(&frame) + ETH_BYTES + 6, be16_from(IP4_DONT_FRAGMENT));
		}
		p = fixture_inbound(&source->f, &frame);
		ck_assert(p.verdict == AGENT_TO_UPLINK && p.reason == DROP_TOO_BIG);
		ck_assert_uint_eq(be16_to(load16(p.frame + ETH_BYTES + header + 6)), 1500 - header);
		frame = plain(8, 1);
		ck_assert_int_eq(fixture_inbound(&source->f, &frame).reason, DROP_MOVE_LOOP);
		frame = fixture_encapsulate(of(CLIENT), of(DIP), &wanted);
		ck_assert_int_eq(fixture_inbound(&source->f, &frame).reason, DROP_ENCAP_SOURCE);
		tear_down();
	}
}
END_TEST

START_TEST(the_source_lets_go_when_it_has_been_quiet_and_only_if_the_network_follows)
{
	for (int follows = 0; follows < 2; follows++) {
		set_up(false);
		source->moves.network_follows = follows == 1;
		open_inbound(10000, 1);
		prepare(PREPARED);
		first_frame(target);
		settle(MOVE_LINGER_US - MOVE_ASK_US);
		ck_assert_int_eq(source->asked.move.step, MOVE_NONE);
		(void)by_source(from_mux(10000, TCP_SYN), 0);
		settle(MOVE_ASK_US);
		ck_assert_int_eq(source->asked.move.step, follows ? MOVE_NONE : MOVE_DONE);
		settle(MOVE_QUIET_US);
		ck_assert_int_eq(source->asked.move.step, follows ? MOVE_DONE_ALL : MOVE_DONE);
		struct dip_info dip = info_at(source);
		dip.move = (struct dip_move){ .number = dip.move.number, .first_host = "host1" };
		update(source, dip);
		ck_assert_uint_eq(source->f.agent.flows.n_flows, 0);
		ck_assert_int_eq(by_source(from_mux(10000, TCP_SYN), 0).verdict, AGENT_TO_VM);
		tear_down();
	}
}
END_TEST

// ---- Restarts ----

static void close_links(void)
{
	moves_on_close(&target->moves, &link_tokens[1]);
	moves_on_close(&source->moves, &link_tokens[1]);
}

// The store and the flows are in files.
static void restart(struct side *s)
{
	moves_fini(&s->moves);
	close_links();
	ck_assert_int_eq(moves_on_store(&s->moves, now), 0);
}

static enum drop_reason send_segment(struct side *s, uint16_t port, uint8_t flags)
{
	const struct test_tuple t = vm_tuple(of(DIP), port, of(CLIENT), 9000);
	struct test_frame frame = test_tcp(&t, flags, NULL, 0);
	return fixture_outbound(&s->f, s == source ? 0 : PORT_THERE, &frame).reason;
}

START_TEST(a_direct_connection_from_the_outside_keeps_the_dip_after_a_move)
{
	for (int family = 0; family < 2; family++) {
		set_up(family == 1);
		const struct test_tuple call = { .src = of(CLIENT), .dst = of(DIP), .src_port = 9000, .dst_port = 22 };
		struct test_frame frame = test_tcp(&call, TCP_ACK, nullptr, 0);
		ck_assert_int_eq(fixture_inbound(&source->f, &frame).verdict, AGENT_TO_VM);
		prepare(PREPARED);
		first_frame(target);
		ck_assert_int_eq(send_segment(target, 22, TCP_ACK), DROP_NONE);
		ck_assert_uint_eq(target->f.agent.counters.outbound_plain_packets, 1);
		tear_down();
	}
}
END_TEST

START_TEST(no_connection_is_reset_while_its_flow_is_still_to_come)
{
	enum { BY_FRAME, BY_MANAGERS, UNPREPARED, WAYS };
	for (int i = 0; i < 4 * WAYS; i++) {
		const int way = i / 4;
		set_up(i & 1);
		ck_assert_int_eq(send_segment(source, 5000, TCP_SYN), DROP_NONE);
		is_cut = true;
		struct dip_info dip = info_at(source);
		dip.move = (struct dip_move){ .other_host = "host2", .other_interface = INCOMING };
		dip_info_switch(&dip, "host2", PREPARED + 1);
		if (way != UNPREPARED)
			prepare(PREPARED);
		if (way == BY_FRAME) {
			first_frame(target);
			settle(MOVE_TIMEOUT_US);
			ck_assert_int_eq(send_segment(target, 5000, TCP_ACK), DROP_MOVE_PENDING);
		}
		update(target, dip);
		restart(&sides[i / 2 % 2]);
		ck_assert_int_eq(send_segment(target, 5000, TCP_ACK), DROP_MOVE_PENDING);
		ck_assert_int_eq(send_segment(target, 5001, TCP_SYN), DROP_MOVE_PENDING); // it might take the same port
		ck_assert_int_eq(send_segment(target, 8080, TCP_ACK), DROP_MOVE_PENDING);
		struct test_frame frame = from_mux(10000, TCP_ACK);
		ck_assert_int_eq(fixture_inbound(&target->f, &frame).reason, DROP_MOVE_PENDING);
		frame = from_mux(10001, TCP_SYN);
		ck_assert_int_eq(fixture_inbound(&target->f, &frame).verdict, AGENT_TO_VM);
		is_cut = false;
		update(source, dip);
		settle(MOVE_PASS_US);
		is_cut = true; // nothing is waited for a second time
		restart(target);
		update(target, dip);
		ck_assert_int_eq(send_segment(target, 5000, TCP_ACK), DROP_NONE);
		ck_assert_int_eq(send_segment(target, 5002, TCP_ACK), DROP_SNAT_NO_FLOW);
		tear_down();
	}
}
END_TEST

START_TEST(the_wait_for_flows_ends_in_two_steps)
{
	set_up(false);
	is_cut = true;
	prepare(PREPARED);
	first_frame(target);
	settle(MOVE_EARLY_US - 1);
	ck_assert_int_eq(send_segment(target, 5001, TCP_SYN), DROP_MOVE_PENDING);
	settle(1);
	ck_assert_int_eq(send_segment(target, 5001, TCP_SYN), DROP_NONE);
	settle(MOVE_CLAIM_US - MOVE_EARLY_US - 1);
	ck_assert_int_eq(send_segment(target, 5000, TCP_ACK), DROP_MOVE_PENDING);
	settle(1);
	ck_assert_int_eq(send_segment(target, 5000, TCP_ACK), DROP_SNAT_NO_FLOW);
	tear_down();
}
END_TEST

// ---- The way between the hosts ----

static bool is_tunnel_filtered;

static void probe_tunnel(const struct dip_info *dip, const struct ip_addr *host, void *user)
{
	struct test_frame frame = { .offset = TEST_HEADROOM };
	frame.len = moves_write_tunnel_probe(&source->f.agent, dip, host, test_data(&frame));
	memcpy(test_data(&frame), &TEST_MAC_B, MAC_BYTES);
	if (!is_tunnel_filtered)
		ck_assert_int_eq(fixture_inbound(&target->f, &frame).reason, DROP_NONE);
}

static enum move_obstacle obstacle_after(uint32_t n_passes)
{
	const struct ip_addr dip = test_addr(of(DIP));
	for (uint32_t i = 0; i < n_passes; i++)
		settle(MOVE_PASS_US);
	return moves_find_blocker(&target->moves, &dip);
}

static void revoke_at(struct side *s, enum object_kind kind, const char *name)
{
	const struct object_key key = object_key_of_name(kind, name);
	struct change put;
	ck_assert(store_get_change(&s->f.store, &key, &put) == 0 && !put.is_delete);
	put.node.is_revoked = true;
	fixture_change(&s->f, put);
	ck_assert_int_eq(moves_on_store(&s->moves, now), 0);
}

START_TEST(a_move_is_ready_when_the_link_and_the_tunnel_work)
{
	for (int family = 0; family < 2; family++) {
		set_up(family == 1);
		source->moves.probe_tunnel = probe_tunnel;
		is_cut = is_tunnel_filtered = true;
		prepare(PREPARED);
		ck_assert_int_eq(obstacle_after(20), MOVE_BLOCKER_LINK);
		is_cut = false;
		ck_assert_int_eq(obstacle_after(20), MOVE_BLOCKER_TUNNEL);
		is_tunnel_filtered = false;
		ck_assert_int_eq(obstacle_after(2), MOVE_BLOCKER_NONE);
		revoke_at(target, OBJECT_HOST, "host1");
		ck_assert_int_eq(obstacle_after(0), MOVE_BLOCKER_REVOKED);
		tear_down();
	}
}
END_TEST

// The VM was stopped on host1 and started on host2.
static void start_at_target(void)
{
	struct dip_info dip = info_at(source);
	dip.move = (struct dip_move){ .first_host = "host1" };
	(void)text_copy(dip.host, sizeof dip.host, "host2");
	(void)text_copy(dip.interface, sizeof dip.interface, INCOMING);
	update(source, dip);
	update(target, dip);
}

START_TEST(the_first_host_forwards_for_a_vm_that_has_started_elsewhere)
{
	for (int follows = 0; follows < 2; follows++) {
		set_up(false);
		source->moves.network_follows = follows == 1;
		start_at_target();
		ck_assert_int_eq(by_source(from_mux(10000, TCP_SYN), 0).verdict, AGENT_TO_VM);
		ck_assert_int_eq(send_segment(target, 5000, TCP_SYN), DROP_NONE);
		settle(0);
		settle(MOVE_LINGER_US);
		ck_assert_int_eq(source->asked.move.step, follows ? MOVE_DONE_ALL : MOVE_NONE);
		tear_down();
	}
}
END_TEST

enum probe_way { BY_SOURCE, DIRECTLY, TO_HOST };

// A mux probes the DIP. Returns whether the target's answer names it for the next probe.
static bool probe_dip(uint32_t n_bytes, enum probe_way way)
{
	const char *to = way == TO_HOST ? target->f.address : DIP;
	const struct ip_addr addrs[] = { test_addr(of(MUX)), test_addr(of(DIP)), test_addr(of(to)) };
	const struct pin_addr dst = pin_addr_from_ip6(addrs[2].bytes);
	const struct pin_addr dip = pin_addr_from_ip6(addrs[1].bytes);
	const struct cluster_key *key = &target->f.config->keys.signing;
	struct path_probe probe = { .kind = PATH_PROBE,
		                        .key_id = key->id,
		                        .cluster_id = FIXTURE_CLUSTER_ID,
		                        .stamp_us = 1,
		                        .sender = pin_addr_from_ip6(addrs[0].bytes) };
	struct test_frame inner = plain(0, 64);
	struct parsed ip;
	path_probe_write(&probe, cluster_key_own_bytes(key), &dst, n_bytes, test_data(&inner) + ETH_BYTES);
	inner.len = ETH_BYTES + n_bytes;
	struct test_frame frame = fixture_encapsulate(of(MUX), of(to), &inner);
	const struct agent_packet p = way != BY_SOURCE ? fixture_inbound(&target->f, &frame) : by_source(frame, 0);
	ck_assert_msg(p.verdict == AGENT_TO_UPLINK, "%s", drop_reason_name(p.reason));
	ck_assert(frame_parse(p.frame, p.len, ETH_BYTES, is_ip6, &ip) == DROP_NONE &&
	          path_probe_read(p.frame, &ip, FIXTURE_CLUSTER_ID, &probe));
	return pin_addr_equal(&probe.next, &dip);
}

START_TEST(probes_of_a_forwarded_dip_do_not_count_against_its_host_and_find_a_changed_route)
{
	for (int family = 0; family < 2; family++) {
		uint32_t n_named = 0;
		set_up(family == 1);
		fixture_change(&target->f, fixture_cluster());
		fixture_change(&target->f, fixture_keys());
		start_at_target();
		for (int i = 0; i < 4; i++) {
			ck_assert(!probe_dip(path_probe_packet_bytes(is_ip6), BY_SOURCE));
			n_named += probe_dip(1000, BY_SOURCE);
			settle(MOVE_QUIET_US);
		}
		settle(MOVE_QUIET_US);
		ck_assert(n_named > 0 && target->asked.move.step == MOVE_NONE);
		(void)probe_dip(1000, DIRECTLY);
		(void)by_source(from_mux(10000, TCP_SYN), 0); // not all routers have the route
		settle(MOVE_QUIET_US);
		ck_assert_int_eq(target->asked.move.step, MOVE_NONE);
		(void)probe_dip(1000, DIRECTLY);
		settle(MOVE_QUIET_US);
		ck_assert_int_eq(target->asked.move.step, MOVE_DONE_ALL);
		tear_down();
	}
}
END_TEST

START_TEST(a_dip_that_muxes_miss_again_and_again_is_unreached_until_a_packet_comes)
{
	for (int family = 0; family < 2; family++) {
		set_up(family == 1);
		const struct ip_addr dip = test_addr(of(DIP));
		fixture_change(&target->f, fixture_cluster());
		fixture_change(&target->f, fixture_keys());
		start_at_target();
		settle(MOVE_QUIET_US);
		for (uint32_t i = 0, n_lost = 0; i < 4 * MOVE_LOST_MAX; i++) {
			n_lost += probe_dip(1000, TO_HOST);
			(void)probe_dip(path_probe_packet_bytes(is_ip6), TO_HOST);
			settle(MOVE_QUIET_US);
			ck_assert_int_eq(moves_is_unreached(&target->moves, &dip), n_lost >= MOVE_LOST_MAX);
		}
		ck_assert(moves_is_unreached(&target->moves, &dip));
		(void)probe_dip(1000, BY_SOURCE);
		settle(MOVE_QUIET_US);
		ck_assert(!moves_is_unreached(&target->moves, &dip));
		tear_down();
	}
}
END_TEST

// ---- Revoked nodes ----

START_TEST(a_revoked_host_gets_neither_flows_nor_the_dip)
{
	set_up(false);
	prepare(PREPARED);
	revoke_at(source, OBJECT_HOST, "host2");
	open_inbound(10000, 1);
	settle(MOVE_PASS_US);
	first_frame(target);
	ck_assert(strcmp(info_at(source).host, "host1") == 0 && source->moves.counters.move_flows_sent == 0);
	tear_down();
}
END_TEST

START_TEST(no_tunnel_leads_from_or_to_a_revoked_node)
{
	for (int family = 0; family < 2; family++) {
		set_up(family == 1);
		start_at_target();
		const struct test_frame inner = test_tcp(
			&(struct test_tuple){ .src = of(CLIENT), .dst = of(VIP), .src_port = 9, .dst_port = 80 }, TCP_SYN, NULL, 0);
		for (int is_revoked = 0; is_revoked < 2; is_revoked++) {
			struct test_frame frames[] = { fixture_encapsulate(of(source->f.address), of(DIP), &inner),
				                           from_mux(9, TCP_SYN) };
			const enum drop_reason wanted = is_revoked ? DROP_ENCAP_SOURCE : DROP_NONE;
			ck_assert_int_eq(by_source(frames[1], 0).reason, wanted);
			ck_assert_int_eq(fixture_inbound(&target->f, &frames[0]).reason, wanted);
			ck_assert_int_eq(fixture_inbound(&target->f, &frames[1]).reason, wanted);
			revoke_at(target, OBJECT_HOST, "host1");
			revoke_at(target, OBJECT_MUX, "mux1");
		}
		revoke_at(source, OBJECT_HOST, "host2");
		struct test_frame frame = from_mux(9, TCP_SYN);
		ck_assert_int_eq(fixture_inbound(&source->f, &frame).reason, DROP_NO_NEXT_HOP);
		tear_down();
	}
}
END_TEST

// ---- What the giver may hand over ----

static void lease_to_neighbor(void)
{
	const struct ip_addr addr = test_addr(of("203.0.113.20"));
	const struct ip_addr dips[] = { test_addr(of(DIP)), test_addr(of("10.1.2.11")) };
	struct vip_config *vip = vip_config_clone(store_lookup_vip(&target->f.store, &addr));
	memory_free(vip->snat_dips);
	vip->snat_dips = memory_copy(dips, sizeof dips);
	vip->n_snat_dips = 2;
	fixture_change(&target->f, test_put_vip(vip));
	fixture_lease(&target->f, of("203.0.113.20"), of("10.1.2.11"), 1032, 8, 2);
}

START_TEST(a_copy_is_taken_only_if_the_configuration_allows_it)
{
	static const struct {
		const char *what;
		const char *vip;
		uint16_t vip_port;
		uint16_t dip_port;
		uint8_t flags;
		bool is_taken;
	} rows[] = {
		{ "of its endpoint", VIP, 80, 8080, 0, true },
		{ "of a foreign VIP", "203.0.113.99", 80, 8080, 0, false },
		{ "of no endpoint", VIP, 81, 8080, 0, false },
		{ "to an earlier port of the VM", VIP, 80, 8000, 0, true },
		{ "that begins at another port of the VM", VIP, 80, 22, FLOW_SYN, false },
		{ "of its lease", "203.0.113.20", 1031, 5000, FLOW_IS_SNAT, true },
		{ "of another VM's lease", "203.0.113.20", 1032, 5000, FLOW_IS_SNAT, false },
		{ "of a VIP without SNAT", VIP, 80, 8080, FLOW_IS_SNAT, false },
		{ "to the DIP itself", DIP, 22, 22, 0, true },
		{ "to the DIP itself, with another port", DIP, 80, 22, 0, false },
		{ "to another DIP", "10.1.2.11", 22, 22, 0, false },
	};
	uint8_t bytes[MOVE_MESSAGE_BYTES_MAX];
	for (size_t i = 0; i < 2 * sizeof rows / sizeof *rows; i++) {
		const typeof(*rows) *row = &rows[i / 2];
		set_up(i & 1);
		prepare(PREPARED);
		lease_to_neighbor();
		struct move_message m = { .kind = MOVE_FLOWS, .dip = test_addr(of(DIP)), .number = PREPARED, .n_records = 1 };
		m.records[0] =
			(struct flow_record){ .remote = test_addr(of(CLIENT)),
			                      .vip = test_addr(of(row->vip)),
			                      .dip_port = be16_from(row->dip_port),
			                      .vip_port = be16_from(row->vip_port),
			                      .remote_port = be16_from(9000),
			                      .protocol = IP_PROTO_TCP,
			                      .state = row->flags == FLOW_SYN ? FLOW_SYN : FLOW_ESTABLISHED | row->flags };
		moves_on_bytes(&target->moves, &link_tokens[1], "host1", bytes, move_wire_write(&m, bytes), now);
		ck_assert_msg(target->f.agent.flows.n_flows == row->is_taken &&
		                  target->moves.counters.move_flows_denied == !row->is_taken,
		              "a flow %s", row->what);
		tear_down();
	}
}
END_TEST

// A link that one side has closed ends at the other one, too.
static void pass_with_closing(void)
{
	if (n_closed > 0)
		moves_on_close(&source->moves, &link_tokens[1]);
	n_closed = 0;
	settle(MOVE_PASS_US);
}

START_TEST(a_flow_whose_vip_comes_late_is_fetched_again_but_not_for_ever)
{
	for (int comes = 0; comes < 2; comes++) {
		set_up(false);
		struct change vip = test_delete(OBJECT_VIP, VIP);
		fixture_change(&target->f, vip);
		open_inbound(10000, 1);
		prepare(PREPARED);
		for (uint32_t i = 0; i < 2 * MOVE_COPIES_MAX; i++)
			pass_with_closing();
		ck_assert_uint_eq(target->moves.counters.move_flows_denied, 1 + MOVE_COPIES_MAX);
		first_frame(target);
		ck_assert_int_eq(send_segment(target, 5000, TCP_ACK), DROP_MOVE_PENDING);
		if (comes)
			fixture_change(&target->f,
			               test_put_vip(vip_config_clone(store_lookup_vip(&source->f.store, &vip.key.addr))));
		pass_with_closing();
		ck_assert_int_eq(send_segment(target, 5000, TCP_ACK), DROP_SNAT_NO_FLOW);
		ck_assert_int_eq(target->f.agent.flows.n_flows, comes);
		tear_down();
	}
}
END_TEST

START_TEST(a_copy_ends_unless_it_is_in_the_leases_that_follow_the_switch)
{
	for (int i = 0; i < 4; i++) {
		const bool is_leased = i >= 2;
		set_up(i & 1);
		fixture_end(&target->f, of("203.0.113.20"), of(DIP), 1024, 1);
		ck_assert_int_eq(send_segment(source, 5000, TCP_SYN), DROP_NONE);
		prepare(PREPARED);
		first_frame(target);
		moves_on_leases(&target->moves, now); // from before the switch
		settle(MOVE_LEASES_US);
		ck_assert_int_eq(send_segment(target, 5000, TCP_ACK), DROP_NONE);
		update(target, info_at(target));
		if (is_leased)
			fixture_lease(&target->f, of("203.0.113.20"), of(DIP), 1024, 8, 2);
		moves_on_leases(&target->moves, now);
		settle(MOVE_LEASES_US);
		ck_assert_int_eq(send_segment(target, 5000, TCP_ACK), is_leased ? DROP_NONE : DROP_SNAT_NO_FLOW);
		tear_down();
	}
}
END_TEST

START_TEST(the_walls_judge_copies_whether_they_come_before_or_after_the_switch)
{
	for (int is_late = 0; is_late < 2; is_late++) {
		set_up(false);
		open_inbound(10000, 1);
		fixture_add_access(&target->f, VIP, 80, CLIENT "/32", false);
		is_cut = is_late;
		prepare(PREPARED);
		first_frame(target);
		for (int i = 0; i < 2; i++, is_cut = false) {
			settle(MOVE_PASS_US);
			(void)agent_review_flows(&target->f.agent);
		}
		ck_assert(target->moves.counters.move_flows_taken == 1 && target->f.agent.flows.n_flows == 0);
		tear_down();
	}
}
END_TEST

SUITE_MAIN("agent moves", a_copy_ends_unless_it_is_in_the_leases_that_follow_the_switch,
           a_dip_that_muxes_miss_again_and_again_is_unreached_until_a_packet_comes,
           a_copy_is_taken_only_if_the_configuration_allows_it,
           a_flow_whose_vip_comes_late_is_fetched_again_but_not_for_ever,
           the_walls_judge_copies_whether_they_come_before_or_after_the_switch,
           no_connection_is_reset_while_its_flow_is_still_to_come, the_wait_for_flows_ends_in_two_steps,
           a_move_is_ready_when_the_link_and_the_tunnel_work,
           the_first_host_forwards_for_a_vm_that_has_started_elsewhere,
           probes_of_a_forwarded_dip_do_not_count_against_its_host_and_find_a_changed_route,
           a_revoked_host_gets_neither_flows_nor_the_dip, no_tunnel_leads_from_or_to_a_revoked_node,
           flows_are_copied_ahead_and_the_last_ones_with_the_claim, only_the_host_that_runs_the_vm_logs_its_connections,
           a_call_of_the_vm_to_itself_moves_with_its_other_flows,
           a_direct_connection_of_a_neighbor_is_not_taken_for_one_of_the_vip_after_a_move,
           a_direct_connection_from_the_outside_keeps_the_dip_after_a_move,
           a_claim_during_the_first_pass_gets_the_rest_at_once, a_copy_does_not_expire_before_its_original_would,
           without_an_answer_the_taker_goes_on_and_repeats_its_claim,
           a_vm_that_resumes_at_the_source_claims_back_but_its_stale_frames_do_not,
           only_the_expected_host_gets_flows_or_the_dip, what_a_move_that_was_called_off_has_copied_is_forgotten,
           many_flows_of_an_earlier_copy_end_in_portions_and_take_no_new_one_along,
           a_copy_outlives_a_packet_that_a_mux_sends_to_another_dip_of_the_target,
           the_source_forwards_plain_packets_and_says_what_does_not_fit,
           the_source_lets_go_when_it_has_been_quiet_and_only_if_the_network_follows)
