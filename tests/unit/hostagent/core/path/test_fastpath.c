// Two agents that agree to leave the muxes: by handshakes, offers alone, and back again.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/flow_block.h"
#include "tests/unit/hostagent/two_hosts.h"

static struct two_hosts w;

// A connection from 10.1.1.11:port to the VIP's port, as its two VMs see it.
struct connection {
	uint32_t server; // host of the VM that serves
	uint16_t server_port; // and its VM port
	const char *dip;
	uint16_t port; // of the client
	uint16_t vip_port;
	uint16_t dip_port;
	uint16_t leased; // as the server sees the client
	uint8_t protocol;
};

static struct connection to_port(uint16_t port, uint16_t vip_port)
{
	struct connection c = { .dip = "10.1.2.11", .server = 1, .port = port, .vip_port = vip_port, .dip_port = 8080 };
	c.protocol = vip_port == 53 ? IP_PROTO_UDP : IP_PROTO_TCP;
	if (vip_port == 53)
		c.dip_port = 5353;
	if (vip_port == 81 || vip_port == 82) {
		c.server = 0;
		c.server_port = vip_port == 81 ? 1 : 0;
		c.dip = vip_port == 81 ? "10.1.1.12" : "10.1.1.11";
	}
	return c;
}

static struct test_frame segment(const struct test_tuple *t, const struct connection *c, uint8_t flags, uint32_t seq,
                                 uint32_t ack, uint32_t n)
{
	if (c->protocol == IP_PROTO_UDP)
		return test_udp(t, NULL, n);
	struct test_frame f = test_tcp(t, flags, NULL, n);
	struct parsed ip;
	ck_assert_int_eq(test_parse(test_data(&f), f.len, &ip), DROP_NONE);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&f) + ip.l4_off);
	tcp->seq = be32_from(seq);
	tcp->ack = be32_from(ack);
	test_fix_checksums(&f);
	return f;
}

static void client_sends(const struct connection *c, uint8_t flags, uint32_t seq, uint32_t ack, uint32_t n)
{
	struct test_tuple t = { .src = two_hosts_addr(&w, "10.1.1.11"),
		                    .dst = two_hosts_addr(&w, "203.0.113.30"),
		                    .src_port = c->port,
		                    .dst_port = c->vip_port };
	two_hosts_send(&w, 0, 0, segment(&t, c, flags, seq, ack, n));
}

static void server_sends(const struct connection *c, uint8_t flags, uint32_t seq, uint32_t ack, uint32_t n)
{
	struct test_tuple t = { .src = two_hosts_addr(&w, c->dip),
		                    .dst = two_hosts_addr(&w, "203.0.113.20"),
		                    .src_port = c->dip_port,
		                    .dst_port = c->leased };
	two_hosts_send(&w, c->server, c->server_port, segment(&t, c, flags, seq, ack, n));
}

// The next frame that a VM gets is that one's, with right checksums.
static struct parsed expect_got(uint32_t host, uint16_t port)
{
	struct got *got = two_hosts_take(&w);
	struct parsed ip;
	ck_assert_ptr_nonnull(got);
	const char *wrong = "";
	ck_assert_msg(test_checksums_ok(test_data(&got->frame), got->frame.len, &wrong), "wrong %s checksum", wrong);
	ck_assert_int_eq(test_parse(test_data(&got->frame), got->frame.len, &ip), DROP_NONE);
	ck_assert_uint_eq(got->host, host);
	ck_assert_uint_eq(got->port, port);
	return ip;
}

// From the client's VIP, and always from the same port of it.
static void server_gets(struct connection *c)
{
	struct parsed ip = expect_got(c->server, c->server_port);
	if (!w.is_ip6)
		ck_assert(addr_ref_equal(ip.src, test_ref4("203.0.113.20")) && addr_ref_equal(ip.dst, test_ref4(c->dip)));
	ck_assert_uint_eq(be16_to(ip.dst_port), c->dip_port);
	if (c->leased != 0)
		ck_assert_uint_eq(be16_to(ip.src_port), c->leased);
	c->leased = be16_to(ip.src_port);
}

static void client_gets(const struct connection *c)
{
	struct parsed ip = expect_got(0, 0);
	if (!w.is_ip6)
		ck_assert(addr_ref_equal(ip.src, test_ref4("203.0.113.30")) && addr_ref_equal(ip.dst, test_ref4("10.1.1.11")));
	ck_assert_uint_eq(be16_to(ip.src_port), c->vip_port);
	ck_assert_uint_eq(be16_to(ip.dst_port), c->port);
}

static void pass_ms(uint32_t ms)
{
	two_hosts_pass(&w, (uint64_t)ms * 1000);
}

static void set_up(bool is_ip6)
{
	two_hosts_init(&w, is_ip6, 256);
	two_hosts_allow(&w, true);
}

static uint64_t count(uint32_t host, size_t offset)
{
	return *(const uint64_t *)(const void *)((const uint8_t *)&w.hosts[host].agent.counters + offset);
}
#define COUNT(host, name) count(host, offsetof(struct agent_counters, name))

static uint64_t n_direct(uint32_t host)
{
	return w.hosts[host].agent.fastpath->n_direct;
}

// What one sends, and the other one gets.
static void client_says(struct connection *c, uint8_t flags, uint32_t seq, uint32_t ack, uint32_t n)
{
	client_sends(c, flags, seq, ack, n);
	pass_ms(1);
	server_gets(c);
}

static void server_says(const struct connection *c, uint8_t flags, uint32_t seq, uint32_t ack, uint32_t n)
{
	server_sends(c, flags, seq, ack, n);
	pass_ms(1);
	client_gets(c);
}

static void shake_hands(struct connection *c)
{
	client_says(c, TCP_SYN, 1000, 0, 0);
	server_says(c, TCP_SYN | TCP_ACK, 7000, 1001, 0);
	client_says(c, TCP_ACK, 1001, 7001, 0);
}

// A request and its answer, and the acknowledgement of that.
static void talk(struct connection *c)
{
	client_says(c, TCP_ACK, 1001, 7001, 100);
	server_says(c, TCP_ACK, 7001, 1101, 1000);
	client_says(c, TCP_ACK, 1101, 8001, 0);
}

START_TEST(after_the_handshake_nothing_passes_a_mux)
{
	for (uint32_t is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		set_up(is_ip6 == 1);
		struct connection c = to_port(40000, 80);
		shake_hands(&c);
		ck_assert_uint_eq(w.n_by_mux, 2); // the SYN, and the offer with the SYN-ACK
		ck_assert_uint_eq(w.n_direct, 2); // the acceptance and the acknowledgement
		for (uint32_t i = 0; i < 10; i++)
			talk(&c);
		ck_assert_uint_eq(w.n_by_mux, 2);
		ck_assert_uint_eq(w.n_direct, 32);
		ck_assert_uint_eq(n_direct(0), 1);
		ck_assert_uint_eq(n_direct(1), 1);
		ck_assert_uint_eq(COUNT(0, fastpath_packets), 21);
		two_hosts_fini(&w);
	}
}
END_TEST

// All 64 ports of the client's lease are in use towards port 80, so that the server's VM sees each of them already.
START_TEST(a_connection_whose_vm_sees_another_client_port_goes_direct)
{
	for (uint32_t i = 0; i < 2; i++) {
		set_up(i == 1);
		for (uint16_t port = 40000; port < 40064; port++) {
			struct connection c = to_port(port, 80);
			shake_hands(&c);
		}
		struct connection c = to_port(50000, 83);
		shake_hands(&c);
		ck_assert_uint_eq(COUNT(1, client_ports_changed), 1);
		const uint64_t before = w.n_by_mux;
		for (uint32_t k = 0; k < 3; k++)
			talk(&c);
		ck_assert_uint_eq(w.n_by_mux, before);
		ck_assert_uint_eq(n_direct(0), 65);
		ck_assert_uint_eq(n_direct(1), 65);
		two_hosts_fini(&w);
	}
}
END_TEST

static bool is_packed(uint32_t host)
{
	return flow_entry_is_packed(&w.hosts[host].agent.flows.entries[0]);
}

START_TEST(a_flow_that_goes_direct_both_ways_is_packed_until_something_is_unusual)
{
	struct fastpath_vip vip = { 0 };
	set_up(false);
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	talk(&c);
	ck_assert(is_packed(0) && is_packed(1));
	talk(&c);
	ck_assert_uint_eq(fastpath_read_vips(w.hosts[1].agent.fastpath, &vip, 1), 1);
	ck_assert_uint_eq(vip.vip.value, test_ip4("203.0.113.30"));
	ck_assert_uint_eq(vip.packets, 5);
	client_says(&c, TCP_ACK | TCP_FIN, 1101, 8001, 0);
	ck_assert(!is_packed(0) && !is_packed(1));
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 2);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(a_packed_flow_follows_the_other_side_back_to_the_muxes)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	talk(&c);
	fastpath_leave(&w.hosts[0].agent, &w.hosts[0].agent.flows.entries[0]);
	for (uint32_t ms = 0; ms <= FASTPATH_FELL_BACK_MS; ms += 20) {
		ck_assert_uint_eq(n_direct(1), 1);
		client_sends(&c, TCP_ACK, 1101, 8001, 0);
		pass_ms(20);
		server_gets(&c);
	}
	client_says(&c, TCP_ACK, 1101, 8001, 0);
	ck_assert_uint_eq(n_direct(1), 0);
	ck_assert_uint_eq(COUNT(1, fastpath_fallbacks), 1);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(without_fastpath_every_packet_to_a_vip_passes_a_mux)
{
	two_hosts_init(&w, false, 256);
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	talk(&c);
	ck_assert_uint_eq(w.n_by_mux, 6);
	ck_assert_uint_eq(w.n_direct, 0);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(vms_of_one_host_talk_inside_it)
{
	for (uint32_t i = 0; i < 4; i++) {
		set_up(i % 2 == 1);
		struct connection c = to_port(40000, i < 2 ? 81 : 82); // to the other VM, and to itself
		shake_hands(&c);
		talk(&c);
		ck_assert_uint_eq(w.n_by_mux, 2);
		ck_assert_uint_eq(w.n_direct, 0); // nothing left the host
		ck_assert_uint_eq(n_direct(0), 2); // both ends
		two_hosts_fini(&w);
	}
}
END_TEST

START_TEST(the_kill_switch_takes_a_flow_back_and_breaks_nothing)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	talk(&c);
	two_hosts_allow(&w, false);
	uint64_t before = w.n_direct;
	talk(&c);
	ck_assert_uint_eq(w.n_direct, before);
	ck_assert_uint_eq(w.n_by_mux, 5);
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 0);
	two_hosts_fini(&w);
}
END_TEST

// The server becomes a member of a network in which it keeps its address.
static void make_server_a_member(void)
{
	const struct ip_prefix block = { test_addr("10.1.2.0"), 25 };
	struct agent_fixture *f = &w.hosts[1];
	struct change settings = { .key.kind = OBJECT_SETTINGS, .settings = f->store.settings };
	settings.settings.n_network_prefixes = 1;
	settings.settings.network_prefixes[0] = block;
	fixture_change(f, settings);
	struct network *n = memory_array(1, sizeof *n);
	*n = (struct network){ .name = "prod", .tenant = "store", .n_subnets = 1, .n_blocks = 1 };
	n->subnets[0] = n->blocks[0] = block;
	ck_assert_int_eq(network_validate(n, NULL), 0);
	fixture_change(f, (struct change){ .key = object_key_of_addr(OBJECT_NETWORK, &n->id), .network = n });
}

static void set_servers_locator(struct ip_addr locator)
{
	struct change c = test_put_dip("10.1.2.11", "host2", "vm1");
	c.dip.locator = locator;
	c.dip.locator_stage = ip_addr_is_unspecified(&locator) ? LOCATOR_NONE : LOCATOR_ALONE;
	fixture_change(&w.hosts[1], c);
}

// The client's host knows the locator only from the handshake. So only the server's host can end its use.
START_TEST(a_flow_returns_to_the_muxes_when_its_vm_gives_up_its_locator)
{
	set_up(false);
	make_server_a_member();
	set_servers_locator(test_addr(TWO_HOSTS_LOCATOR));
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	talk(&c);
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 2);
	set_servers_locator((struct ip_addr){ 0 });
	server_says(&c, TCP_ACK, 8001, 1101, 0);
	ck_assert_uint_eq(n_direct(1), 0);
	for (uint32_t ms = 0; ms < 2 * FASTPATH_FELL_BACK_MS; ms++)
		server_says(&c, TCP_ACK, 8001, 1101, 0);
	ck_assert_uint_eq(n_direct(0), 0);
	talk(&c);
	two_hosts_fini(&w);
}
END_TEST

// Second by second, until both go direct.
static uint32_t talk_until_direct(struct connection *c)
{
	for (uint32_t i = 1; i <= 2 * FASTPATH_AGAIN_S; i++) {
		pass_ms(1000);
		talk(c);
		if (n_direct(0) == 1 && n_direct(1) == 1)
			return i;
	}
	return 0;
}

START_TEST(a_flow_that_began_without_is_offered_later)
{
	for (uint32_t i = 0; i < 4; i++) {
		two_hosts_init(&w, i % 2 == 1, 256);
		struct connection c = to_port(40000, i < 2 ? 80 : 53);
		if (i < 2) {
			shake_hands(&c);
		} else {
			client_says(&c, 0, 0, 0, 100);
		}
		two_hosts_allow(&w, true);
		ck_assert_uint_ne(talk_until_direct(&c), 0);
		uint64_t before = w.n_by_mux;
		talk(&c);
		ck_assert_uint_eq(w.n_by_mux, before);
		two_hosts_fini(&w);
	}
}
END_TEST

static const struct flow_entry *only_flow(uint32_t host)
{
	return &w.hosts[host].agent.flows.entries[0];
}

// Its probe has failed for a while, in which it said nothing to its client.
START_TEST(a_vm_that_speaks_again_is_heard_though_its_flow_goes_direct)
{
	set_up(false);
	struct connection c = to_port(40000, 53);
	client_says(&c, 0, 0, 0, 100);
	ck_assert_uint_ne(talk_until_direct(&c), 0);
	struct agent *server = &w.hosts[1].agent;
	struct snat_order order = { .kind = SNAT_ORDER_HEALTH,
		                        .vip = test_ref4("203.0.113.30"),
		                        .dip = test_ref4("10.1.2.11"),
		                        .first_port = 53,
		                        .protocol = IP_PROTO_UDP };
	static const uint8_t said[] = { SERVICE_DOUBTED, SERVICE_ILL, SERVICE_WELL };
	for (uint32_t i = 0; i < sizeof said; i++) {
		order.health = said[i];
		agent_snat_order(server, &order);
		agent_expire_flows(server, server->now, 10000);
	}
	ck_assert_int_eq(flow_entry_state(only_flow(1)), FLOW_UDP_IN);
	client_says(&c, 0, 0, 0, 100);
	server_says(&c, 0, 0, 0, 100);
	ck_assert_int_eq(flow_entry_state(only_flow(1)), FLOW_UDP);
	client_says(&c, 0, 0, 0, 100);
	ck_assert(is_packed(1));
	two_hosts_fini(&w);
}
END_TEST

START_TEST(a_look_up_after_a_pause_is_another_one_also_with_a_state_of_fastpath)
{
	set_up(false);
	struct connection c = to_port(40000, 53);
	client_says(&c, 0, 0, 0, 100);
	fastpath_watch(&w.hosts[0].agent, &w.hosts[0].agent.flows.entries[0]);
	server_says(&c, 0, 0, 0, 100);
	ck_assert_int_eq(flow_entry_state(only_flow(0)), FLOW_ANSWERED);
	pass_ms(FLOW_NEXT_QUERY_S * 1000);
	client_says(&c, 0, 0, 0, 100);
	ck_assert_int_eq(flow_entry_state(only_flow(0)), FLOW_QUERY);
	two_hosts_fini(&w);
}
END_TEST

static enum fastpath_state client_state(void)
{
	return (enum fastpath_state)w.hosts[0].agent.fastpath->flows[0].state;
}

// One packet each `gap_us` until the client's agent is in that state, or for `most_ms`, which is returned then; they arrive in order.
static uint32_t stream_ms(struct connection *c, uint32_t gap_us, enum fastpath_state until, uint32_t most_ms)
{
	uint32_t n_sent = 0;
	uint32_t n_got = 0;
	uint64_t begin_us = w.now_us;
	while (client_state() != until && w.now_us - begin_us < most_ms * 1000ul) {
		client_sends(c, TCP_ACK, 1001 + n_sent++, 7001, 1);
		two_hosts_pass(&w, gap_us);
		for (struct got *got; (got = two_hosts_take(&w)) != NULL; n_got++) {
			struct parsed ip;
			ck_assert_int_eq(test_parse(test_data(&got->frame), got->frame.len, &ip), DROP_NONE);
			const struct tcp_header *tcp = (const struct tcp_header *)(test_data(&got->frame) + ip.l4_off);
			ck_assert_uint_eq(be32_to(tcp->seq), 1001 + n_got);
		}
	}
	return (uint32_t)((w.now_us - begin_us) / 1000);
}

static struct connection begin_without(void)
{
	two_hosts_init(&w, false, 256);
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	two_hosts_allow(&w, true);
	return c;
}

START_TEST(a_stream_that_never_pauses_waits_once_and_goes_direct_in_order)
{
	struct connection c = begin_without();
	ck_assert_uint_lt(stream_ms(&c, 1000, FASTPATH_DIRECT, 20000), 20000);
	ck_assert_uint_gt(COUNT(0, fastpath_held), 0);
	ck_assert_uint_le(COUNT(0, fastpath_held), FASTPATH_GAP_MS + 3); // the clock has steps of two
	ck_assert_uint_eq(w.hosts[0].agent.fastpath->stream.n_held, 0);
	two_hosts_fini(&w);
}
END_TEST

// In the second half of a 32-bit count of milliseconds, just before both halves end, and after many wraps.
static const uint64_t uptimes_ms[] = { 30 * 86400000ull, (1ull << 31) - 2000, (1ull << 32) - 2000, 500 * 86400000ull };

START_TEST(a_stream_goes_direct_at_any_uptime)
{
	for (size_t i = 0; i < sizeof uptimes_ms / sizeof *uptimes_ms; i++) {
		struct connection c = begin_without();
		two_hosts_pass(&w, uptimes_ms[i] * 1000 - w.now_us);
		ck_assert_uint_lt(stream_ms(&c, 1000, FASTPATH_DIRECT, 20000), 20000);
		two_hosts_fini(&w);
	}
}
END_TEST

START_TEST(a_stream_with_too_many_packets_to_wait_stays_with_the_muxes_and_loses_none)
{
	struct connection c = begin_without();
	w.mux_us = 100;
	ck_assert_uint_lt(stream_ms(&c, 4000, FASTPATH_AGREED, 9000), 9000);
	ck_assert_uint_eq(stream_ms(&c, 8, FASTPATH_DIRECT, 1200), 1200);
	ck_assert_uint_ge(COUNT(0, fastpath_held), FASTPATH_HOLD_PACKETS - AGENT_BURST);
	ck_assert_uint_le(COUNT(0, fastpath_held), 2 * FASTPATH_HOLD_PACKETS); // once in a second
	ck_assert_uint_eq(COUNT(0, fastpath_packets), 0);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(where_the_edge_keeps_no_packets_a_stream_goes_direct_when_it_pauses)
{
	struct connection c = begin_without();
	w.hosts[0].agent.fastpath->stream.is_possible = false;
	ck_assert_uint_eq(stream_ms(&c, (FASTPATH_GAP_MS - 1) * 1000, FASTPATH_DIRECT, 12000), 12000);
	ck_assert_uint_eq(client_state(), FASTPATH_AGREED);
	pass_ms(FASTPATH_GAP_MS + 1);
	client_sends(&c, TCP_ACK, 5, 7001, 1);
	ck_assert_uint_eq(n_direct(0), 1);
	two_hosts_fini(&w);
}
END_TEST

static void close_both(struct connection *c)
{
	client_says(c, TCP_ACK | TCP_FIN, 1001, 7001, 0);
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 2);
	server_says(c, TCP_ACK | TCP_FIN, 7001, 1002, 0);
}

START_TEST(a_flow_counts_until_its_connection_is_over)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	close_both(&c);
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 0);
	uint64_t before = w.n_by_mux;
	client_says(&c, TCP_ACK, 1002, 7002, 0);
	ck_assert_uint_eq(w.n_by_mux, before); // what comes late goes direct all the same
	for (uint32_t h = 0; h < 2; h++)
		agent_flow_remove(&w.hosts[h].agent, &w.hosts[h].agent.flows.entries[0]);
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 0);
	two_hosts_fini(&w);
}
END_TEST

// Anybody can forge one (flow_state.h).
START_TEST(a_flow_counts_again_when_nobody_believed_its_rst)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	client_says(&c, TCP_RST, 5, 0, 0);
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 0);
	talk(&c);
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 2);
	two_hosts_fini(&w);
}
END_TEST

// ---- What goes wrong ----

static uint32_t n_to_lose;

static uint32_t lose_messages(struct two_hosts *world, struct flight *f)
{
	(void)world;
	if (!f->is_message || n_to_lose == 0)
		return 1;
	n_to_lose--;
	return 0;
}

START_TEST(a_lost_offer_costs_one_repetition)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	w.on_flight = lose_messages;
	n_to_lose = 1;
	client_says(&c, TCP_SYN, 1000, 0, 0);
	server_sends(&c, TCP_SYN | TCP_ACK, 7000, 1001, 0);
	pass_ms(1000);
	ck_assert_ptr_null(two_hosts_take(&w));
	server_sends(&c, TCP_SYN | TCP_ACK, 7000, 1001, 0); // as it is, this time
	pass_ms(1);
	client_gets(&c);
	ck_assert_uint_eq(n_direct(0), 0);
	client_says(&c, TCP_ACK, 1001, 7001, 0);
	ck_assert_uint_ne(talk_until_direct(&c), 0);
	two_hosts_fini(&w);
}
END_TEST

// The client's connection is with another VM, which its SYN came to as well (flow_table.h). This one's offer changes nothing about that.
START_TEST(an_acknowledgement_of_what_another_vm_said_is_known_as_such)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	client_says(&c, TCP_SYN, 1000, 0, 0);
	w.on_flight = lose_messages;
	n_to_lose = 1;
	server_sends(&c, TCP_SYN | TCP_ACK, 7000, 1001, 0);
	pass_ms(1);
	client_sends(&c, TCP_ACK, 1001, 5000000, 0);
	pass_ms(1);
	ck_assert_uint_eq(COUNT(1, handshakes_split), 1);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(who_never_answers_offers_gets_no_more_of_them_for_a_while)
{
	set_up(false);
	w.on_flight = lose_messages;
	n_to_lose = UINT32_MAX;
	for (uint16_t i = 0; i < FASTPATH_FAILURES; i++) {
		struct connection c = to_port((uint16_t)(40000 + i), 80);
		client_says(&c, TCP_SYN, 1000, 0, 0);
		server_sends(&c, TCP_SYN | TCP_ACK, 7000, 1001, 0);
		pass_ms(1000);
		ck_assert_ptr_null(two_hosts_take(&w));
		server_says(&c, TCP_SYN | TCP_ACK, 7000, 1001, 0);
	}
	struct connection next = to_port(50000, 80);
	shake_hands(&next); // no offer, and so no delay
	ck_assert_uint_eq(COUNT(1, fastpath_offers), FASTPATH_FAILURES);
	n_to_lose = 0;
	pass_ms(30 * 86400000u); // more than half the range of 32 bits
	struct connection much_later = to_port(50001, 80);
	shake_hands(&much_later);
	ck_assert_uint_eq(COUNT(1, fastpath_offers), FASTPATH_FAILURES + 1);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(a_lost_acceptance_breaks_nothing)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	client_says(&c, TCP_SYN, 1000, 0, 0);
	server_sends(&c, TCP_SYN | TCP_ACK, 7000, 1001, 0);
	w.on_flight = lose_messages;
	n_to_lose = 1;
	pass_ms(1);
	client_gets(&c);
	client_says(&c, TCP_ACK, 1001, 7001, 0);
	for (uint32_t i = 0; i < 20; i++) {
		pass_ms(1000);
		talk(&c);
	}
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 2);
	two_hosts_fini(&w);
}
END_TEST

// As TCP repeats it: after 200 ms, 400 ms, 800 ms.
START_TEST(data_that_nobody_acknowledges_goes_by_the_muxes_within_a_second)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	w.direct_is_cut = true;
	uint32_t waited_ms = 0;
	struct got *got = NULL;
	for (uint32_t timeout_ms = 200; got == NULL && waited_ms < 5000; timeout_ms *= 2) {
		client_sends(&c, TCP_ACK, 1001, 7001, 100);
		pass_ms(1);
		got = two_hosts_take(&w);
		if (got == NULL)
			pass_ms(timeout_ms);
		waited_ms += got == NULL ? timeout_ms : 0;
	}
	ck_assert_ptr_nonnull(got);
	ck_assert_uint_le(waited_ms, 1000);
	server_sends(&c, TCP_ACK, 7001, 1101, 0); // its agent heard it through a mux, and follows
	pass_ms(1);
	client_gets(&c);
	ck_assert_uint_eq(n_direct(0) + n_direct(1), 0);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(an_agent_that_lost_the_flow_says_so)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	struct agent *server = &w.hosts[1].agent;
	memset(&server->strays, 0, sizeof server->strays); // it does not adopt what it does not know
	for (uint32_t i = 0; i < server->flows.high_water; i++)
		if (server->flows.entries[i].state != FLOW_FREE)
			agent_flow_remove(server, &server->flows.entries[i]);
	client_sends(&c, TCP_ACK, 1001, 7001, 100);
	pass_ms(200);
	ck_assert_uint_eq(n_direct(0), 1);
	client_sends(&c, TCP_ACK, 1001, 7001, 100); // with a question
	pass_ms(1);
	ck_assert_uint_eq(n_direct(0), 0);
	ck_assert_uint_eq(COUNT(0, fastpath_fallbacks), 1);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(a_one_way_stream_goes_on_as_long_as_somebody_hears_it)
{
	set_up(false);
	struct connection c = to_port(40000, 53);
	for (uint32_t i = 0; i < 20000 && n_direct(0) == 0; i += 10) {
		client_sends(&c, 0, 0, 0, 100);
		pass_ms(10);
		server_gets(&c);
	}
	ck_assert_uint_eq(n_direct(0), 1);
	uint64_t before = w.n_by_mux;
	for (uint32_t i = 0; i < 500; i++) {
		client_sends(&c, 0, 0, 0, 100);
		pass_ms(10);
		server_gets(&c);
	}
	ck_assert_uint_eq(w.n_by_mux, before);
	w.host_is_dead[1] = true;
	for (uint32_t i = 0; i < 120; i++) {
		client_sends(&c, 0, 0, 0, 100);
		pass_ms(10);
	}
	ck_assert_uint_gt(w.n_by_mux, before);
	ck_assert_uint_eq(n_direct(0), 0);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(what_does_not_fit_with_an_outer_header_goes_by_the_muxes)
{
	set_up(false);
	struct connection c = to_port(40000, 53);
	while (n_direct(0) == 0) {
		client_sends(&c, 0, 0, 0, 1452);
		pass_ms(10);
		server_gets(&c);
	}
	uint64_t before = w.n_by_mux;
	client_sends(&c, 0, 0, 0, 1452); // 1480 bytes, and 20
	pass_ms(10);
	server_gets(&c);
	ck_assert_uint_eq(w.n_by_mux, before);
	client_sends(&c, 0, 0, 0, 1453);
	pass_ms(10);
	server_gets(&c);
	client_sends(&c, 0, 0, 0, 10); // and so do those behind it: they must not overtake it
	pass_ms(10);
	server_gets(&c);
	ck_assert_uint_eq(w.n_by_mux, before + 2);
	two_hosts_fini(&w);
}
END_TEST

// ---- Messages that are not to be believed ----

#define TRIES 10000
#define KINDS 5

static struct flight seen[KINDS + 1]; // of each kind the last one

static uint32_t remember(struct two_hosts *world, struct flight *f)
{
	(void)world;
	struct parsed outer;
	struct parsed ip;
	uint8_t *data = test_data(&f->frame);
	if (!f->is_message || test_parse(data, f->frame.len, &outer) != DROP_NONE)
		return 1;
	ck_assert_int_eq(parse_ip4(data, f->frame.len, outer.l4_off, &ip), DROP_NONE);
	seen[data[ip.l4_off + 8 + 5]] = *f;
	return 1;
}

// All five kinds, of one flow that goes direct in the end.
static struct connection gather_messages(void)
{
	memset(seen, 0, sizeof seen);
	two_hosts_init(&w, false, 256);
	w.on_flight = remember;
	struct connection c = to_port(40000, 80);
	shake_hands(&c);
	two_hosts_allow(&w, true);
	ck_assert_uint_ne(talk_until_direct(&c), 0);
	client_sends(&c, TCP_ACK, 1101, 8001, 100); // without an answer, so that it asks
	pass_ms(200);
	server_gets(&c);
	client_says(&c, TCP_ACK, 1101, 8001, 100);
	for (uint32_t kind = FASTPATH_OFFER; kind <= FASTPATH_ASK; kind++)
		ck_assert_msg(seen[kind].frame.len > 0, "no message of kind %u", kind);
	seen[FASTPATH_REFUSE] = seen[FASTPATH_CONFIRM]; // made one below
	return c;
}

// What both agents believe of all flows.
static uint64_t beliefs(void)
{
	uint64_t sum = 0;
	for (uint32_t h = 0; h < 2; h++) {
		const struct agent *a = &w.hosts[h].agent;
		for (uint32_t i = 0; i < a->flows.high_water; i++)
			if (flow_entry_has_fastpath(&a->flows.entries[i]))
				sum += hash_bytes(&a->fastpath->flows[i], sizeof *a->fastpath->flows, 1000 * h + i);
	}
	return sum;
}

static uint64_t n_refused(void)
{
	uint64_t n = 0;
	for (uint32_t h = 0; h < 2; h++)
		for (uint32_t r = DROP_FASTPATH_MALFORMED; r <= DROP_FASTPATH_MISDIRECTED; r++)
			n += w.hosts[h].agent.counters.drops[r];
	return n;
}

// A message of that kind about this flow, as its true sender would make it but for the key and what it answers.
static struct flight forge(enum fastpath_kind kind, uint64_t *random, const uint8_t *key, uint16_t key_id)
{
	struct flight f = seen[kind];
	struct parsed outer;
	struct parsed ip;
	struct fastpath_message m;
	uint8_t *data = test_data(&f.frame);
	ck_assert_int_eq(test_parse(data, f.frame.len, &outer), DROP_NONE);
	ck_assert_int_eq(parse_ip4(data, f.frame.len, outer.l4_off, &ip), DROP_NONE);
	ck_assert(fastpath_read(data, &ip, &m));
	m.kind = kind;
	m.key_id = key_id;
	m.count = (uint32_t)random_next(random);
	m.echo = (uint32_t)random_next(random);
	m.way = pin_addr_from_ip4(test_ip4("10.6.6.6"));
	(void)fastpath_write(&m, key, data + fastpath_packet_off(&ip), 0);
	return f;
}

static void expect_without_effect(const char *what, enum fastpath_kind kind, uint32_t host, struct test_frame frame)
{
	uint64_t believed = beliefs();
	two_hosts_arrive(&w, host, frame);
	w.n_flights = 0; // what was answered
	ck_assert_msg(beliefs() == believed, "%s, kind %d: believed", what, kind);
	ck_assert_ptr_null(two_hosts_take(&w));
}

static void expect_refused(const char *what, enum fastpath_kind kind, uint32_t host, struct test_frame frame)
{
	uint64_t before = n_refused();
	expect_without_effect(what, kind, host, frame);
	ck_assert_msg(n_refused() > before, "%s, kind %d: not refused", what, kind);
}

[[gnu::nonstring]] static const uint8_t right_key[SIPHASH_KEY_BYTES] = "the key of tests";

START_TEST(forged_and_changed_messages_are_refused)
{
	uint64_t random = 7;
	(void)gather_messages();
	for (enum fastpath_kind kind = FASTPATH_OFFER; kind <= FASTPATH_REFUSE; kind++)
		for (uint32_t i = 0; i < TRIES; i++) {
			uint8_t key[SIPHASH_KEY_BYTES];
			for (uint32_t b = 0; b < sizeof key; b += 8)
				store64(key + b, random_next(&random));
			expect_refused("forged", kind, seen[kind].host, forge(kind, &random, key, (uint16_t)(3 + i % 3)).frame);
			struct test_frame changed = seen[kind].frame;
			uint32_t at = changed.len - 1 - (uint32_t)(random_next(&random) % (FASTPATH_BYTES - 4)); // not the magic
			test_data(&changed)[at] ^= (uint8_t)(1 + random_next(&random) % 255);
			expect_refused("changed", kind, seen[kind].host, changed);
		}
	two_hosts_fini(&w);
}
END_TEST

START_TEST(true_messages_that_answer_nothing_are_refused)
{
	uint64_t random = 9;
	(void)gather_messages();
	for (enum fastpath_kind kind = FASTPATH_OFFER; kind <= FASTPATH_REFUSE; kind++) {
		for (uint32_t i = 0; i < TRIES; i++) {
			if (kind != FASTPATH_ASK)
				expect_refused("of another time", kind, seen[kind].host, forge(kind, &random, right_key, 3).frame);
			if (kind == FASTPATH_OFFER || kind == FASTPATH_ASK) // answered, to who refuses the answer
				expect_without_effect("repeated", kind, seen[kind].host, seen[kind].frame);
			else if (kind != FASTPATH_REFUSE)
				expect_refused("repeated", kind, seen[kind].host, seen[kind].frame);
		}
	}
	two_hosts_fini(&w);
}
END_TEST

static uint32_t lose_confirmations(struct two_hosts *world, struct flight *f)
{
	const struct test_frame before = seen[FASTPATH_CONFIRM].frame;
	(void)remember(world, f);
	return memcmp(&before, &seen[FASTPATH_CONFIRM].frame, sizeof before) == 0;
}

// While an acceptance waits for its confirmation, one of an earlier acceptance may come.
START_TEST(only_what_confirms_the_last_acceptance_is_believed)
{
	uint64_t random = 11;
	struct connection c = begin_without();
	memset(seen, 0, sizeof seen);
	w.on_flight = lose_confirmations;
	for (uint32_t s = 0; client_state() != FASTPATH_ACCEPTED && s < 2 * FASTPATH_AGAIN_S; s++) {
		pass_ms(1000);
		talk(&c);
	}
	ck_assert_int_eq(client_state(), FASTPATH_ACCEPTED);
	ck_assert_uint_gt(seen[FASTPATH_CONFIRM].frame.len, 0);
	for (uint32_t i = 0; i < TRIES; i++)
		expect_refused("of another time", FASTPATH_CONFIRM, 0, forge(FASTPATH_CONFIRM, &random, right_key, 3).frame);
	two_hosts_arrive(&w, 0, seen[FASTPATH_CONFIRM].frame); // the true one
	ck_assert_int_eq(client_state(), FASTPATH_AGREED);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(messages_for_somebody_else_are_refused)
{
	(void)gather_messages();
	for (enum fastpath_kind kind = FASTPATH_OFFER; kind <= FASTPATH_ASK; kind++)
		for (uint32_t i = 0; i < TRIES; i++) {
			// to the other VM of the host, or to the other host
			struct test_frame frame = seen[kind].frame;
			uint32_t host = i % 2;
			struct ip4_header *outer = (struct ip4_header *)(test_data(&frame) + ETH_BYTES);
			outer->dst = test_ip4(host == 1 ? "10.1.2.11" : "10.1.1.12");
			test_fix_checksums(&frame);
			if (host == 1 && seen[kind].host == 1)
				continue;
			expect_refused("misdirected", kind, host, frame);
		}
	two_hosts_fini(&w);
}
END_TEST

// The SYN-ACK inside acknowledges what the VM said in an earlier connection with the same ports.
START_TEST(an_offer_of_an_earlier_connection_is_refused)
{
	set_up(false);
	struct connection c = to_port(40000, 80);
	client_says(&c, TCP_SYN, 1000, 0, 0);
	w.on_flight = remember;
	server_sends(&c, TCP_SYN | TCP_ACK, 7000, 1001, 0);
	w.n_flights = 0; // held back
	struct test_frame offer = seen[FASTPATH_OFFER].frame;
	struct parsed outer;
	struct parsed ip;
	struct fastpath_message m;
	uint8_t *data = test_data(&offer);
	ck_assert_int_eq(test_parse(data, offer.len, &outer), DROP_NONE);
	ck_assert_int_eq(parse_ip4(data, offer.len, outer.l4_off, &ip), DROP_NONE);
	ck_assert(fastpath_read(data, &ip, &m));
	uint8_t *packet = data + fastpath_packet_off(&ip);
	struct tcp_header *tcp = (struct tcp_header *)(packet + IP4_BYTES);
	for (uint32_t i = 0; i < TRIES; i++) {
		tcp->ack = be32_from(1001 + 0x10000 + i * 400000);
		(void)fastpath_write(&m, right_key, packet, fastpath_packet_bytes(&ip));
		expect_refused("old", FASTPATH_OFFER, 0, offer);
	}
	ck_assert_uint_eq(w.hosts[0].agent.counters.drops[DROP_FASTPATH_STALE], TRIES);
	two_hosts_arrive(&w, 0, seen[FASTPATH_OFFER].frame); // the true one
	client_gets(&c);
	ck_assert_uint_eq(n_direct(0), 1);
	two_hosts_fini(&w);
}
END_TEST

// ---- limits ----

#define N_SERVICES 5

static void put_services(void)
{
	static const char *const dips[] = { "10.1.2.11", NULL };
	for (uint32_t i = 0; i < N_SERVICES; i++) {
		char vip[16];
		text_format(vip, sizeof vip, "203.0.113.%u", 31 + i);
		fixture_change(&w.hosts[1], test_put_vip(test_vip(vip, "store", dips)));
	}
}

// So many connections to that service begin at one instant, and its VM answers. Returns how many were offered to go direct.
static uint64_t offers_of(uint32_t service, uint32_t n)
{
	static uint16_t port = 1024;
	struct agent_fixture *host = &w.hosts[1];
	const uint64_t before = COUNT(1, fastpath_offers);
	char vip[16];
	text_format(vip, sizeof vip, "203.0.113.%u", 31 + service);
	for (uint32_t i = 0; i < n; i++, port++) {
		const struct test_tuple in = { .src = "203.0.113.20", .dst = vip, .src_port = port, .dst_port = 80 };
		const struct test_tuple out = { .src = "10.1.2.11",
			                            .dst = "203.0.113.20",
			                            .src_port = 8080,
			                            .dst_port = port,
			                            .src_mac = &host->config->ports[0].mac,
			                            .dst_mac = &FIXTURE_GATEWAY_MAC };
		const struct test_frame syn = test_tcp(&in, TCP_SYN, NULL, 0);
		struct test_frame frame = fixture_encapsulate("10.0.0.31", "10.1.2.11", &syn);
		ck_assert_int_eq(fixture_inbound(host, &frame).verdict, AGENT_TO_VM);
		frame = test_tcp(&out, TCP_SYN | TCP_ACK, NULL, 0);
		ck_assert_int_eq(fixture_outbound(host, 0, &frame).verdict, AGENT_TO_UPLINK);
	}
	return COUNT(1, fastpath_offers) - before;
}

START_TEST(a_vip_and_a_host_offer_no_more_connections_than_their_limits)
{
	two_hosts_init(&w, false, 1 << 16);
	two_hosts_allow(&w, true);
	put_services();
	ck_assert_uint_eq(offers_of(0, FASTPATH_VIP_PPS + 100), FASTPATH_VIP_PPS);
	ck_assert_uint_eq(COUNT(1, fastpath_limited), 100);
	ck_assert_uint_eq(offers_of(1, 10), 10); // another one has its own
	pass_ms(100);
	ck_assert_uint_eq(offers_of(0, FASTPATH_VIP_PPS), FASTPATH_VIP_PPS / 10);
	pass_ms(1000);
	uint64_t n = 0;
	for (uint32_t i = 0; i < N_SERVICES; i++)
		n += offers_of(i, FASTPATH_VIP_PPS);
	ck_assert_uint_eq(n, FASTPATH_OFFER_PPS);
	two_hosts_fini(&w);
}
END_TEST

// ---- keys of hosts ----

static struct cluster_key stolen;
static uint32_t n_misled; // messages and packets to an address of the thief's choice

static struct pin_addr whole(const char *ip4)
{
	return w.is_ip6 ? pin_addr_from_ip6(test_ip6(fixture_ip6(ip4))) : pin_addr_from_ip4(test_ip4(ip4));
}

// The thief even sees the messages: it turns each accept into one that names its own address.
static uint32_t name_another_way(struct two_hosts *world, struct flight *f)
{
	struct parsed outer;
	struct parsed ip;
	struct fastpath_message m;
	uint8_t *data = test_data(&f->frame);
	ck_assert_int_eq(test_parse(data, f->frame.len, &outer), DROP_NONE);
	if (((const struct ip4_header *)(data + ETH_BYTES))->dst == test_ip4("10.6.6.6")) {
		n_misled++;
		return 0;
	}
	if (f->is_message && parse_ip4(data, f->frame.len, outer.l4_off, &ip) == DROP_NONE &&
	    fastpath_read(data, &ip, &m) && m.kind == FASTPATH_ACCEPT) {
		m.way = whole("10.6.6.6");
		fastpath_rewrite(data, &ip, &m, stolen.bytes);
	}
	return 1;
}

START_TEST(under_keys_of_hosts_connections_go_direct_as_before)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		set_up(is_ip6);
		(void)two_hosts_give_keys(&w);
		struct connection c = to_port(40000, 80);
		shake_hands(&c);
		talk(&c);
		ck_assert(n_direct(0) == 1 && n_direct(1) == 1);
		two_hosts_fini(&w);
	}
}
END_TEST

START_TEST(a_stolen_key_names_no_way_by_an_offer_or_an_accept)
{
	struct connection c = begin_without();
	stolen = two_hosts_give_keys(&w);
	w.on_flight = name_another_way;
	const struct fastpath_message offer = { FASTPATH_OFFER,        IP_PROTO_TCP,        stolen.id,
		                                    be16_from(80),         be16_from(c.leased), whole("203.0.113.30"),
		                                    whole("203.0.113.20"), .count = 77,         .way = whole("10.6.6.6") };
	for (int is_own = 0; is_own < 2; is_own++) {
		struct test_frame inner = { .offset = TEST_HEADROOM,
			                        .len = ETH_BYTES + IP4_BYTES + sizeof(struct udp_header) + FASTPATH_BYTES };
		eth_put(test_data(&inner), &TEST_MAC_A, &TEST_MAC_B, false);
		(void)fastpath_write(&offer, is_own ? stolen.node.bytes : stolen.bytes, test_data(&inner) + inner.len, 0);
		two_hosts_arrive(&w, 0, fixture_encapsulate("10.0.0.22", "10.1.1.11", &inner));
	}
	ck_assert_uint_eq(w.hosts[0].agent.counters.drops[DROP_FASTPATH_FORGED], 2);
	struct connection other = to_port(40001, 80);
	shake_hands(&other);
	talk(&other);
	ck_assert_uint_ge(w.hosts[1].agent.counters.drops[DROP_FASTPATH_STALE], 1);
	ck_assert_uint_eq(n_direct(1), 0);
	ck_assert_uint_eq(n_misled, 0);
	two_hosts_fini(&w);
}
END_TEST

START_TEST(a_plain_flow_with_remote_port_0_gets_no_state)
{
	set_up(false);
	struct agent_fixture *host = &w.hosts[0];
	fixture_change(host, test_put_group("shop", "a", "in udp 5353 from anywhere"));
	fixture_change(host, test_put_policy("10.1.1.11", "shop", "a"));
	const struct test_tuple in = { .src = "10.1.2.11", .dst = "10.1.1.11", .src_port = 0, .dst_port = 5353 };
	const struct test_tuple out = vm_tuple(in.dst, in.dst_port, in.src, in.src_port);
	for (uint32_t i = 1; i <= 4; i++) {
		struct test_frame question = test_udp(&in, NULL, 20);
		struct test_frame answer = test_udp(&out, NULL, 20);
		ck_assert_int_eq(fixture_inbound(host, &question).verdict, AGENT_TO_VM);
		pass_ms(1000);
		ck_assert_int_eq(fixture_outbound(host, 0, &answer).verdict, AGENT_TO_UPLINK);
		pass_ms(1000);
		ck_assert(!flow_entry_has_fastpath(only_flow(0)));
		ck_assert_uint_eq(host->agent.counters.outbound_plain_packets, i);
	}
	two_hosts_fini(&w);
}
END_TEST

SUITE_MAIN("fastpath", a_flow_returns_to_the_muxes_when_its_vm_gives_up_its_locator,
           under_keys_of_hosts_connections_go_direct_as_before, a_stolen_key_names_no_way_by_an_offer_or_an_accept,
           a_vm_that_speaks_again_is_heard_though_its_flow_goes_direct,
           a_look_up_after_a_pause_is_another_one_also_with_a_state_of_fastpath,
           a_connection_whose_vm_sees_another_client_port_goes_direct, after_the_handshake_nothing_passes_a_mux,
           a_flow_that_goes_direct_both_ways_is_packed_until_something_is_unusual,
           a_packed_flow_follows_the_other_side_back_to_the_muxes, without_fastpath_every_packet_to_a_vip_passes_a_mux,
           vms_of_one_host_talk_inside_it, the_kill_switch_takes_a_flow_back_and_breaks_nothing,
           a_flow_that_began_without_is_offered_later, a_stream_that_never_pauses_waits_once_and_goes_direct_in_order,
           a_stream_goes_direct_at_any_uptime,
           a_stream_with_too_many_packets_to_wait_stays_with_the_muxes_and_loses_none,
           where_the_edge_keeps_no_packets_a_stream_goes_direct_when_it_pauses,
           a_flow_counts_until_its_connection_is_over, a_flow_counts_again_when_nobody_believed_its_rst,
           a_lost_offer_costs_one_repetition, an_acknowledgement_of_what_another_vm_said_is_known_as_such,
           who_never_answers_offers_gets_no_more_of_them_for_a_while, a_lost_acceptance_breaks_nothing,
           data_that_nobody_acknowledges_goes_by_the_muxes_within_a_second, an_agent_that_lost_the_flow_says_so,
           a_one_way_stream_goes_on_as_long_as_somebody_hears_it,
           what_does_not_fit_with_an_outer_header_goes_by_the_muxes, forged_and_changed_messages_are_refused,
           true_messages_that_answer_nothing_are_refused, only_what_confirms_the_last_acceptance_is_believed,
           messages_for_somebody_else_are_refused, an_offer_of_an_earlier_connection_is_refused,
           a_vip_and_a_host_offer_no_more_connections_than_their_limits, a_plain_flow_with_remote_port_0_gets_no_state)
