// Connections that an operator or the end of a drain closes. All tests run over both families.
#include <stdcountof.h>

#include "common/base/scope.h"
#include "hostagent/core/path/cache/agent_cache.h"
#include "hostagent/core/path/cache/kernel_only.h"
#include "hostagent/core/path/conntrack/closing.h"
#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/explain/connection_scan.h"
#include "tests/support/suite.h"
#include "tests/unit/common/bpf/memory.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT of("198.51.100.7")
#define VIP of("203.0.113.60")
#define HERE of("10.1.1.11")
#define THERE of("10.1.2.11")

static struct agent_fixture f;
static bool is_ip6;

static const char *of(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void publish(const char *dip, bool closes)
{
	struct vip_config *vip = fixture_service(VIP, dip);
	text_copy(vip->tenant, sizeof vip->tenant, "shop");
	vip->closes_after_drain = closes;
	fixture_change(&f, test_put_valid_vip(vip));
}

// Sends a segment, or a datagram if there are no flags. Returns true if it passes.
static bool client_sends(uint16_t port, uint8_t flags)
{
	const struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = port, .dst_port = flags != 0 ? 80 : 53 };
	const struct test_frame inner = flags != 0 ? test_tcp(&t, flags, nullptr, 0) : test_udp(&t, nullptr, 20);
	struct test_frame frame = fixture_encapsulate(of("10.0.0.31"), HERE, &inner);
	return fixture_inbound(&f, &frame).verdict == AGENT_TO_VM;
}

static bool vm_sends(uint16_t port, uint8_t flags)
{
	const struct test_tuple t = vm_tuple(HERE, 8080, CLIENT, port);
	struct test_frame frame = test_tcp(&t, flags, nullptr, 0);
	return fixture_outbound(&f, 0, &frame).verdict == AGENT_TO_UPLINK;
}

// The client has connections from the ports 1 to `n`.
static void begin(uint16_t n, bool closes)
{
	fixture_init(&f, 2 * CLOSING_ENTRIES);
	fixture_share(&f);
	fixture_change(&f, fixture_cluster());
	publish(HERE, closes);
	fixture_pass(&f, 1);
	for (uint16_t port = 1; port <= n; port++)
		ck_assert(client_sends(port, TCP_SYN) && vm_sends(port, TCP_SYN | TCP_ACK) && client_sends(port, TCP_ACK));
}

static void end(void)
{
	fixture_check_meters(&f.agent);
	fixture_fini(&f);
}

static void expect_frame(enum agent_verdict verdict, uint8_t flags)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	struct agent_packet p;
	struct parsed ip;
	ck_assert(agent_next_idle_frame(&f.agent, frame, &p) && test_parse(p.frame, p.len, &ip) == DROP_NONE);
	ck_assert(p.verdict == verdict && ip.tcp_flags == flags);
}

// The connection from port 1 is the only closed one.
static void expect_resets(void)
{
	fixture_pass(&f, 1);
	expect_frame(AGENT_TO_VM, TCP_ACK);
	ck_assert(!vm_sends(1, TCP_ACK));
	expect_frame(AGENT_TO_VM, TCP_RST);
	expect_frame(AGENT_TO_UPLINK, TCP_RST);
}

// ---- An operator's request ----

static uint64_t count_closed(struct connections_request request, enum connections_action action)
{
	struct connection_scan s = { .request = request };
	s.request.action = action;
	while (!connection_scan_slice(&f.agent, &s))
		continue;
	ck_assert_int_eq(s.reply.action, action);
	return s.reply.n_closed;
}

START_TEST(both_ends_of_a_matching_connection_get_a_reset_and_the_others_go_on)
{
	const struct connections_request first = { .remote.port = 1 };
	begin(2, false);
	ck_assert_uint_eq(count_closed(first, CONNECTIONS_COUNT_OPEN), 1);
	ck_assert(client_sends(1, TCP_ACK));
	ck_assert_uint_eq(count_closed(first, CONNECTIONS_CLOSE), 1);
	expect_resets();
	ck_assert(!client_sends(1, TCP_ACK) && client_sends(2, TCP_ACK) && vm_sends(2, TCP_ACK));
	ck_assert_uint_eq(count_closed(first, CONNECTIONS_CLOSE), 0);
	ck_assert(f.agent.counters.flows_closed == 1 && client_sends(1, TCP_SYN));
	end();
}
END_TEST

START_TEST(the_last_query_is_a_syn_which_a_firewall_lets_pass)
{
	begin(1, false);
	ck_assert_uint_eq(count_closed((struct connections_request){}, CONNECTIONS_CLOSE), 1);
	for (uint32_t round = 1; round <= FAILOVER_ROUNDS; round++) {
		fixture_pass(&f, 1);
		expect_frame(AGENT_TO_VM, round < FAILOVER_ROUNDS ? TCP_ACK : TCP_SYN);
	}
	const struct test_tuple t = vm_tuple(HERE, 8080, CLIENT, 1);
	struct test_frame answer = test_tcp(&t, TCP_SYN | TCP_ACK, nullptr, 0);
	struct tcp_header *tcp = (void *)(test_data(&answer) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES));
	tcp->ack = be32_from(be32_to(f.agent.flows.entries->check) + 1);
	test_fix_checksums(&answer);
	ck_assert_int_eq(fixture_outbound(&f, 0, &answer).verdict, AGENT_DROP);
	expect_frame(AGENT_TO_VM, TCP_RST);
	ck_assert(flow_entry_state(f.agent.flows.entries) == FLOW_RESET && !failover_is_busy(&f.agent));
	end();
}
END_TEST

START_TEST(a_tenant_closes_only_its_own_connections)
{
	struct grant_tenant tenant = { "bank" };
	const struct connections_request request = { .is_restricted = true, .n_tenants = 1, .tenants = &tenant };
	begin(CONNECTION_SCAN_MATCHES + 1, false);
	ck_assert_uint_eq(count_closed(request, CONNECTIONS_CLOSE), 0);
	tenant = (struct grant_tenant){ "shop" };
	ck_assert_uint_eq(count_closed(request, CONNECTIONS_CLOSE), CONNECTION_SCAN_MATCHES + 1);
	end();
}
END_TEST

START_TEST(a_datagram_flow_is_removed)
{
	begin(1, false);
	ck_assert(client_sends(1, 0));
	ck_assert_uint_eq(count_closed((struct connections_request){ .protocol = IP_PROTO_UDP }, CONNECTIONS_CLOSE), 1);
	ck_assert(f.agent.flows.n_flows == 1 && client_sends(1, TCP_ACK));
	end();
}
END_TEST

START_TEST(a_flow_that_only_the_kernel_has_is_closed)
{
	begin(0, false);
	publish(of("10.0.0.21"), false);
	fixture_pass(&f, 1);
	struct cache_memory memory = test_cache_memory(64);
	ck_assert(agent_cache_create(&f.agent, &memory));
	const struct ip_addr addrs[] = { test_addr(CLIENT), test_addr(of("10.0.0.21")), test_addr(VIP) };
	struct shared_record *r = record_table_at(memory.records, RECORD_SMALL_BLOCKS * RECORD_SLOTS - 1);
	*r = (struct shared_record){
		.tuple = { .local_port = be16_from(5353), .remote_port = be16_from(1), .protocol = IP_PROTO_UDP },
		.vip_port = be16_from(53)
	};
	memcpy(&r->tuple.remote, &addrs[0], sizeof addrs[0]);
	memcpy(&r->tuple.local, &addrs[1], sizeof addrs[1]);
	memcpy(r->vip, &addrs[2], sizeof addrs[2]);
	struct flow_tuple tuple;
	ck_assert(kernel_only_read_tuple(&f.agent, r, &tuple));
	kernel_only_begin(&f.agent, r, &tuple, FLOW_UDP, metering_meter_of_endpoint(&f.agent, &tuple));
	ck_assert_uint_eq(count_closed((struct connections_request){ .remote.port = 2 }, CONNECTIONS_CLOSE), 0);
	ck_assert_uint_eq(count_closed((struct connections_request){ .remote.port = 1 }, CONNECTIONS_CLOSE), 1);
	ck_assert(!kernel_only_has_open_flows(&f.agent) && f.agent.flows.n_flows == 0);
	flow_cache_destroy(TAKE(f.agent.cache));
	test_cache_memory_free(&memory);
	fixture_fini(&f);
}
END_TEST

// ---- The end of a drain ----

// Applies a change as the control thread does. Returns true if connections were due to be closed.
static bool apply(struct change change)
{
	struct agent_config *present;
	ck_assert_int_eq(agent_config_create(&f.store, f.host, 4, f.handles, f.config, &present, nullptr), 0);
	fixture_change(&f, change);
	const bool is_due = closing_is_due(present, f.config);
	struct drain_closing closing = { .next = f.config };
	f.agent.config = present;
	do
		closing_end_drains(&f.agent, &closing);
	while (closing.at != 0);
	f.agent.config = f.config;
	agent_config_destroy(present);
	return is_due;
}

static bool set_owners(const char *first, const char *second)
{
	return apply(fixture_history(VIP, IP_PROTO_TCP, 80, (const char *const[]){ first, second, nullptr }));
}

START_TEST(a_drain_closes_its_connections_only_at_its_end_and_only_if_the_vip_says_so)
{
	for (int closes = 0; closes < 2; closes++) {
		begin(CLOSING_ENTRIES + 1, closes);
		ck_assert(client_sends(1, 0));
		ck_assert(!set_owners(HERE, THERE) && !set_owners(THERE, HERE) && !set_owners(HERE, THERE));
		ck_assert_uint_eq(f.agent.counters.flows_closed, 0);
		ck_assert_int_eq(set_owners(THERE, nullptr), closes);
		ck_assert_uint_eq(f.agent.counters.flows_closed, closes ? CLOSING_ENTRIES + 1 : 0);
		ck_assert_int_eq(vm_sends(1, TCP_ACK), !closes);
		end();
	}
}
END_TEST

START_TEST(a_backend_that_has_left_the_history_may_stand_in_while_it_changes)
{
	begin(0, true);
	ck_assert(!set_owners(HERE, THERE) && set_owners(THERE, nullptr));
	ck_assert(!set_owners(of("10.1.1.12"), THERE));
	end();
}
END_TEST

START_TEST(a_removed_backend_resets_both_ends_although_its_host_loses_the_vip)
{
	const struct ip_addr vip = test_addr(VIP);
	begin(1, true);
	ck_assert(!set_owners(HERE, THERE));
	publish(THERE, true);
	ck_assert(apply((struct change){ .key = object_key_of_addr(OBJECT_VIP, &vip), .is_delete = true }));
	expect_resets();
	fixture_pass(&f, 6);
	ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	end();
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		both_ends_of_a_matching_connection_get_a_reset_and_the_others_go_on,
		the_last_query_is_a_syn_which_a_firewall_lets_pass,
		a_tenant_closes_only_its_own_connections,
		a_datagram_flow_is_removed,
		a_flow_that_only_the_kernel_has_is_closed,
		a_drain_closes_its_connections_only_at_its_end_and_only_if_the_vip_says_so,
		a_backend_that_has_left_the_history_may_stand_in_while_it_changes,
		a_removed_backend_resets_both_ends_although_its_host_loses_the_vip,
	};
	const int status = suite_run("closing, IPv4", tests, countof(tests));
	is_ip6 = true;
	return status | suite_run("closing, IPv6", tests, countof(tests));
}
