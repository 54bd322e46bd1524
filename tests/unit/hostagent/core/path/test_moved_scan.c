// Which buckets an agent reports for its earlier owners, and when it must stay silent. The backend HERE has the flows.
#include <stdcountof.h>

#include "common/base/scope.h"
#include "hostagent/core/path/cache/agent_cache.h"
#include "hostagent/core/path/cache/kernel_only.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/explain/moved_scan.h"
#include "tests/support/suite.h"
#include "tests/unit/common/bpf/memory.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT "198.51.100.7"
#define VIP "203.0.113.60"
#define HERE "10.1.1.11"
#define THERE "10.1.2.11"

constexpr uint32_t DRAIN_S = 60;
constexpr uint32_t IDLE_S = 300;
constexpr int NO_REPORT = -1;

static struct agent_fixture f;
static struct moved_scan scan;
static struct owner_reports reports; // of the last scan
static bool is_ip6;
static uint8_t protocol; // of the endpoint
static uint16_t first_port;
static uint16_t port; // that clients use
static const char *dip = HERE;

static const char *of(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static struct vip_config *make_vip(void)
{
	struct vip_config *vip = test_empty_vip(of(VIP));
	test_add_endpoint(vip, protocol, first_port, port != first_port ? port : 0, of(dip), port != first_port ? 0 : port);
	vip->drain_s = DRAIN_S;
	vip->idle_tcp_s = IDLE_S;
	return vip;
}

// The flow table is new, and no configuration has been reviewed yet.
static void begin_cold(uint8_t of_endpoint, uint16_t first, uint16_t used)
{
	protocol = of_endpoint;
	first_port = first;
	port = used;
	fixture_init(&f, 8192);
	fixture_share(&f);
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, test_put_valid_vip(make_vip()));
}

static void begin(uint8_t of_endpoint, uint16_t first, uint16_t used)
{
	begin_cold(of_endpoint, first, used);
	*flow_table_config_version(&f.agent.flows) = 1;
}

static void end(void)
{
	moved_scan_fini(&scan);
	owner_report_list_fini(&reports.list);
	fixture_fini(&f);
}

static struct test_frame make_packet(const struct test_tuple *t, uint8_t flags)
{
	if (protocol == IP_PROTO_ANY)
		return test_ip_proto(t, 50, nullptr, 20);
	return protocol == IP_PROTO_TCP ? test_tcp(t, flags, nullptr, 0) : test_udp(t, nullptr, 20);
}

static void send_request(uint16_t client_port, uint8_t flags)
{
	const struct test_tuple t = { .src = of(CLIENT), .dst = of(VIP), .src_port = client_port, .dst_port = port };
	const struct test_frame inner = make_packet(&t, flags);
	struct test_frame frame = fixture_encapsulate(of("10.0.0.31"), of(dip), &inner);
	ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_VM);
}

static void send_reply(uint16_t client_port, uint8_t flags)
{
	const struct test_tuple t = vm_tuple(of(dip), port, of(CLIENT), client_port);
	struct test_frame frame = make_packet(&t, flags);
	ck_assert_int_eq(fixture_outbound(&f, 0, &frame).verdict, AGENT_TO_UPLINK);
}

static void open_flows(uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		const uint16_t client_port = (uint16_t)(10000 + i);
		send_request(client_port, TCP_SYN);
		send_reply(client_port, TCP_SYN | TCP_ACK);
		send_request(client_port, TCP_ACK);
	}
}

// Returns a history in which THERE has taken over all buckets, or shares them.
static struct change make_history(bool is_shared)
{
	char both[128];
	text_format(both, sizeof both, "%s %s", of(dip), of(THERE));
	const char *const generations[] = { of(dip), is_shared ? both : of(THERE), nullptr };
	return fixture_history(of(VIP), protocol, first_port, generations);
}

static void delete_history(void)
{
	const struct ip_addr vip = test_addr(of(VIP));
	fixture_change(&f, (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &vip), .is_delete = true });
}

static bool poll_scan(void)
{
	return moved_scan_poll(&scan, &f.store, f.host, f.handles, f.agent.now);
}

static void start_scan(void)
{
	moved_scan_on_change(&scan, f.agent.now);
	for (int i = 0; i < 4 && !poll_scan(); i++)
		fixture_pass(&f, 1);
}

// Returns the number of reported buckets.
static int finish_scan(void)
{
	owner_report_list_fini(&reports.list);
	ck_assert(poll_scan());
	while (scan.shard == 0)
		moved_scan_slice(&f.agent, &scan);
	reports = moved_scan_finish(&scan, &f.store, f.agent.now);
	ck_assert_uint_le(reports.list.n, 1);
	return reports.list.n == 0 ? NO_REPORT : (int)reports.list.items->buckets.n;
}

static int run_scan(void)
{
	start_scan();
	return finish_scan();
}

// Does what the managers do with the last report.
static void place_owner(void)
{
	const struct owner_report *r = reports.list.items;
	struct vip_history *h = vip_history_clone(store_lookup_history(&f.store, &r->vip));
	struct merged_owner owner = { .dip = r->dip, .until_s = MERGED_NO_END, .buckets = r->buckets };
	endpoint_history_free_merged(h->endpoints);
	const struct endpoint_history placed = { .n_merged = 1, .merged = &owner };
	ck_assert_int_eq(endpoint_history_copy_merged(&placed, h->endpoints), 0);
	fixture_change(&f, (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &h->vip), .history = h });
}

static uint32_t count_flows(enum chain_way way)
{
	uint32_t n = 0;
	for (const struct flow_entry *e = f.agent.flows.entries; e < f.agent.flows.entries + f.agent.flows.high_water;
	     e++) {
		const struct flow_tuple tuple = chain_tuple_of(&f.agent, e);
		n += e->state != FLOW_FREE && chain_way_back(&f.agent, &tuple) == way;
	}
	return n;
}

// ---- Buckets ----

START_TEST(the_reported_buckets_lead_to_every_moved_flow_of_each_kind_of_endpoint)
{
	static const struct {
		uint8_t protocol;
		uint16_t first_port, port;
		bool is_by_client;
		uint32_t n_flows;
		int n_least, n_most;
	} rows[] = {
		{ IP_PROTO_TCP, 80, 80, false, 40, 35, 40 },     { IP_PROTO_UDP, 53, 53, false, 40, 35, 40 },
		{ IP_PROTO_TCP, 5000, 5999, false, 40, 35, 40 }, { IP_PROTO_ANY, 0, 0, false, 1, 1, 1 },
		{ IP_PROTO_TCP, 80, 80, true, 40, 1, 1 },
	};
	for (size_t i = 0; i < countof(rows); i++) {
		begin(rows[i].protocol, rows[i].first_port, rows[i].port);
		open_flows(rows[i].n_flows);
		const struct change c = make_history(false);
		c.history->endpoints->generations[1].is_by_client = rows[i].is_by_client;
		fixture_change(&f, c);
		const int n = run_scan();
		ck_assert_msg(n >= rows[i].n_least && n <= rows[i].n_most, "row %zu: %d buckets", i, n);
		ck_assert(reports.version == f.store.version && reports.list.items->buckets.as_of_ms == 1000);
		place_owner();
		ck_assert_uint_eq(count_flows(CHAIN_BY_CHAIN), rows[i].n_flows);
		ck_assert_int_eq(run_scan(), NO_REPORT);
		end();
	}
}
END_TEST

START_TEST(flows_at_an_owner_a_candidate_or_a_holder_have_not_moved)
{
	begin(IP_PROTO_TCP, 80, 80);
	open_flows(20);
	fixture_change(&f, make_history(true));
	const int n_moved = (int)count_flows(CHAIN_BY_CHAIN);
	ck_assert(n_moved > 0 && n_moved < 20);
	ck_assert_int_eq(run_scan(), n_moved);
	const struct change balanced = make_history(true);
	balanced.history->endpoints->generations[1].has_candidates = true;
	fixture_change(&f, balanced);
	ck_assert_int_eq(run_scan(), 0);
	fixture_change(&f, make_history(true));
	const struct change held = test_put_valid_vip(make_vip());
	held.vip->stays_at_holder = true;
	fixture_change(&f, held);
	ck_assert_int_eq(run_scan(), 0);
	end();
}
END_TEST

START_TEST(too_many_buckets_are_reported_as_those_of_a_smaller_table)
{
	constexpr uint32_t N_FLOWS = 6000;
	char many[2048] = "";
	begin(IP_PROTO_UDP, 53, 53);
	open_flows(N_FLOWS);
	for (unsigned i = 1; i <= 50; i++) {
		char other[32];
		text_format(other, sizeof other, "10.1.3.%u", i);
		text_format(many + strlen(many), sizeof many - strlen(many), "%s ", of(other));
	}
	fixture_change(&f, fixture_history(of(VIP), protocol, port, (const char *const[]){ of(dip), many, nullptr }));
	ck_assert_int_le(run_scan(), BUCKET_SET_MAX);
	ck_assert_uint_lt(reports.list.items->buckets.n_buckets, maglev_table_size(50));
	place_owner();
	ck_assert_uint_eq(count_flows(CHAIN_BY_CHAIN), N_FLOWS);
	end();
}
END_TEST

START_TEST(a_connection_counts_until_shortly_after_its_end_but_a_clients_reset_ends_nothing)
{
	begin(IP_PROTO_TCP, 80, 80);
	open_flows(2);
	fixture_change(&f, make_history(false));
	send_reply(10000, TCP_RST);
	send_request(10001, TCP_RST);
	ck_assert_int_eq(run_scan(), 2);
	place_owner();
	ck_assert_int_eq(run_scan(), 1);
	end();
}
END_TEST

START_TEST(a_flow_that_only_the_kernel_has_is_reported)
{
	dip = "10.0.0.21";
	begin(IP_PROTO_UDP, 53, 53);
	struct cache_memory memory = test_cache_memory(64);
	ck_assert(agent_cache_create(&f.agent, &memory));
	const struct ip_addr client = test_addr(of(CLIENT)), vip = test_addr(of(VIP)), local = test_addr(of(dip));
	struct shared_record *r = record_table_at(memory.records, RECORD_SMALL_BLOCKS * RECORD_SLOTS - 1);
	*r = (struct shared_record){ .tuple = { .remote_port = be16_from(10000), .protocol = IP_PROTO_UDP } };
	r->vip_port = r->tuple.local_port = be16_from(53);
	memcpy(&r->tuple.remote, client.bytes, sizeof client.bytes);
	memcpy(&r->tuple.local, local.bytes, sizeof local.bytes);
	memcpy(r->vip, vip.bytes, sizeof vip.bytes);
	struct flow_tuple tuple;
	ck_assert(kernel_only_read_tuple(&f.agent, r, &tuple));
	kernel_only_begin(&f.agent, r, &tuple, FLOW_UDP, metering_meter_of_endpoint(&f.agent, &tuple));
	fixture_change(&f, make_history(false));
	ck_assert_int_eq(run_scan(), 1);
	place_owner();
	ck_assert_int_eq(chain_way_back(&f.agent, &tuple), CHAIN_BY_CHAIN);
	flow_cache_destroy(TAKE(f.agent.cache));
	test_cache_memory_free(&memory);
	end();
}
END_TEST

// ---- Silence ----

START_TEST(after_a_lost_table_nothing_is_reported_of_tcp_for_drain_s)
{
	begin_cold(IP_PROTO_UDP, 53, 53);
	fixture_change(&f, make_history(false));
	ck_assert_int_eq(run_scan(), 0);
	end();
	begin_cold(IP_PROTO_TCP, 80, 80);
	fixture_change(&f, make_history(false));
	fixture_pass(&f, DRAIN_S - 10);
	ck_assert_int_eq(run_scan(), NO_REPORT);
	fixture_pass(&f, 10);
	ck_assert_int_eq(run_scan(), 0);
	end();
}
END_TEST

static void let_flows_expire(void)
{
	while (f.agent.flows.n_flows > 0)
		fixture_pass(&f, 1);
}

static void restart(void)
{
	const struct flow_table flows = f.agent.flows;
	memset(f.agent.losses, 0, sizeof f.agent.losses);
	f.agent.review = (struct flow_review){};
	agent_use_flows(&f.agent, &flows);
	moved_scan_fini(&scan);
}

START_TEST(an_expired_moved_connection_stops_the_reports_for_drain_s_across_a_restart)
{
	begin(IP_PROTO_TCP, 80, 80);
	open_flows(1);
	fixture_change(&f, make_history(false));
	restart();
	ck_assert_int_eq(run_scan(), 1);
	let_flows_expire();
	ck_assert_int_eq(run_scan(), NO_REPORT);
	restart();
	ck_assert_int_eq(run_scan(), NO_REPORT);
	fixture_pass(&f, DRAIN_S);
	ck_assert_int_eq(run_scan(), 0);
	end();
}
END_TEST

START_TEST(a_connection_that_expired_before_the_change_is_mentioned_for_drain_s)
{
	begin(IP_PROTO_TCP, 80, 80);
	send_request(10000, TCP_SYN); // no connection comes of it
	let_flows_expire();
	fixture_change(&f, make_history(false));
	ck_assert(run_scan() == 0 && !reports.list.items->has_forgotten);
	delete_history();
	open_flows(1);
	let_flows_expire();
	fixture_change(&f, make_history(false));
	ck_assert(run_scan() == 0 && reports.list.items->has_forgotten);
	fixture_pass(&f, DRAIN_S);
	ck_assert(run_scan() == 0 && !reports.list.items->has_forgotten);
	end();
}
END_TEST

static void put_move(const char *host, const char *other_host, enum move_wait wait)
{
	const struct ip_addr addr = test_addr(of(dip));
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &addr), .dip = *store_lookup_dip(&f.store, &addr) };
	text_copy(c.dip.host, sizeof c.dip.host, host);
	c.dip.move = (struct dip_move){ .number = (1 << MOVE_SWITCH_BITS) + 1, .other_interface = "vm1", .wait = wait };
	text_copy(c.dip.move.other_host, sizeof c.dip.move.other_host, other_host);
	fixture_change(&f, c);
}

START_TEST(a_backend_whose_flows_are_at_another_host_gets_no_report)
{
	begin(IP_PROTO_UDP, 53, 53);
	fixture_change(&f, make_history(false));
	start_scan();
	put_move("host2", "host1", MOVE_WAIT_NONE);
	ck_assert_int_eq(finish_scan(), NO_REPORT);
	put_move("host1", "host2", MOVE_WAIT_LATE);
	ck_assert_int_eq(run_scan(), NO_REPORT);
	put_move("host1", "host2", MOVE_WAIT_NONE);
	ck_assert_int_eq(run_scan(), 0);
	end();
}
END_TEST

START_TEST(a_scan_is_void_if_the_hash_changes_under_it)
{
	begin(IP_PROTO_UDP, 53, 53);
	open_flows(MOVED_SCAN_ENTRIES + 1);
	fixture_change(&f, make_history(false));
	start_scan();
	const struct change c = make_history(false);
	c.history->endpoints->generations[1].is_by_client = true;
	fixture_change(&f, c);
	moved_scan_slice(&f.agent, &scan);
	fixture_change(&f, make_history(false));
	ck_assert_int_eq(finish_scan(), NO_REPORT);
	end();
}
END_TEST

// ---- Life ----

START_TEST(one_scan_follows_the_history_and_has_the_flows_pinned_that_began_too_late)
{
	begin(IP_PROTO_UDP, 53, 53);
	fixture_change(&f, make_history(true));
	ck_assert_int_eq(run_scan(), 0);
	struct vip_config *vip = make_vip();
	vip->endpoints->dips = memory_resize(vip->endpoints->dips, 2, sizeof *vip->endpoints->dips);
	vip->endpoints->dips[vip->endpoints->n_dips++] =
		(struct endpoint_dip){ .dip = test_addr(of(THERE)), .port = port, .weight = 1 };
	delete_history();
	open_flows(20);
	fixture_change(&f, test_put_valid_vip(vip)); // no history leads to half of them
	start_scan();
	f.agent.pinning.is_on = f.agent.pinning.has_found = false;
	ck_assert_int_eq(finish_scan(), NO_REPORT);
	ck_assert(f.agent.pinning.is_on);
	start_scan();
	ck_assert_int_eq(scan.phase, MOVED_SCAN_IDLE);
	end();
}
END_TEST

START_TEST(a_plan_that_lacks_memory_is_made_again)
{
	begin(IP_PROTO_UDP, 53, 53);
	open_flows(1);
	fixture_change(&f, make_history(false));
	moved_scan_on_change(&scan, f.agent.now);
	uint64_t n = 0;
	for (; scan.phase == MOVED_SCAN_PAUSED; n++) {
		fixture_pass(&f, MOVED_SCAN_PAUSE_US / 1'000'000 + 1);
		memory_fail_after(n);
		ck_assert(!poll_scan());
		memory_fail_after(UINT64_MAX);
	}
	ck_assert_uint_gt(n, 3);
	ck_assert_int_eq(run_scan(), 1);
	end();
}
END_TEST

// A history may last for days.
START_TEST(a_syn_stays_on_the_burst_path_beside_a_history_unless_the_chain_has_a_say)
{
	begin(IP_PROTO_TCP, 80, 80);
	fixture_change(&f, make_history(true));
	send_request(9999, TCP_SYN); // creates the meter
	const uint64_t n_scalar = f.agent.n_scalar;
	for (uint16_t client_port = 10000; client_port < 10020; client_port++)
		send_request(client_port, TCP_SYN);
	ck_assert_uint_eq(f.agent.n_scalar, n_scalar);
	fixture_change(&f, make_history(false));
	const struct test_tuple t = { .src = of(CLIENT), .dst = of(VIP), .src_port = 20000, .dst_port = port };
	const struct test_frame syn = make_packet(&t, TCP_SYN);
	struct test_frame frame = fixture_encapsulate(of("10.0.0.31"), of(dip), &syn);
	ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_UPLINK);
	end();
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		the_reported_buckets_lead_to_every_moved_flow_of_each_kind_of_endpoint,
		flows_at_an_owner_a_candidate_or_a_holder_have_not_moved,
		too_many_buckets_are_reported_as_those_of_a_smaller_table,
		a_connection_counts_until_shortly_after_its_end_but_a_clients_reset_ends_nothing,
		a_flow_that_only_the_kernel_has_is_reported,
		after_a_lost_table_nothing_is_reported_of_tcp_for_drain_s,
		an_expired_moved_connection_stops_the_reports_for_drain_s_across_a_restart,
		a_connection_that_expired_before_the_change_is_mentioned_for_drain_s,
		a_backend_whose_flows_are_at_another_host_gets_no_report,
		a_scan_is_void_if_the_hash_changes_under_it,
		one_scan_follows_the_history_and_has_the_flows_pinned_that_began_too_late,
		a_plan_that_lacks_memory_is_made_again,
		a_syn_stays_on_the_burst_path_beside_a_history_unless_the_chain_has_a_say,
	};
	const int status = suite_run("moved scan, IPv4", tests, countof(tests));
	is_ip6 = true;
	return status | suite_run("moved scan, IPv6", tests, countof(tests));
}
