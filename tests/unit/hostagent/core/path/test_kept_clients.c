// Client affinity while DIPs change: new flows of a client go to the VM at which it has an open one. Two hosts, both families.
#include "common/base/memory.h"
#include "hostagent/core/path/explain/connection_scan.h"
#include "hostagent/core/path/explain/moved_scan.h"
#include "hostagent/core/path/resolve/affinity.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define VIP "203.0.113.40"
#define CLIENT "198.51.100.1"
#define OTHER "198.51.100.2"
#define N_FLOWS 65536

enum { CONTROL = 21, CONTROL_AT_VM = 2121, DATA = 50000, MEDIA = 5060 };

// A and B are on the first host, C is on the second.
static const char *const dips[] = { "10.1.1.11", "10.1.1.12", "10.1.2.11" };
static struct agent_fixture hosts[2];
static bool is_ip6;
static bool is_data_as_is;
static uint32_t timeout_s;
static char present;
static struct parsed got; // by the VM

static const char *of(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static struct ip_addr dip_of(char vm)
{
	return test_addr(of(dips[vm - 'A']));
}

static void add_endpoint(struct vip_config *vip, uint16_t port, const char *listed)
{
	const uint16_t at_vm = port == CONTROL ? CONTROL_AT_VM : port == DATA ? 0 : port;
	struct endpoint *e = test_add_endpoint(vip, port == MEDIA ? IP_PROTO_UDP : IP_PROTO_TCP, port,
	                                       port == DATA ? DATA + 99 : 0, of(dips[0]), at_vm);
	e->affinity = AFFINITY_CLIENT;
	e->affinity_timeout_s = timeout_s;
	e->as_is = port == DATA && is_data_as_is;
	e->dips = memory_resize(e->dips, 3, sizeof *e->dips);
	for (e->n_dips = 0; *listed != '\0'; listed++)
		e->dips[e->n_dips++] = (struct endpoint_dip){ .dip = dip_of(*listed), .port = at_vm, .weight = 1 };
}

static struct vip_history *make_history(const struct vip_config *vip, const char *owners, const char *keepers)
{
	struct vip_history *h = memory_array(1, sizeof *h);
	h->vip = vip->vip;
	h->endpoints = memory_array(vip->n_endpoints, sizeof *h->endpoints);
	for (; h->n_endpoints < vip->n_endpoints; h->n_endpoints++) {
		struct endpoint_history *e = &h->endpoints[h->n_endpoints];
		e->port = vip->endpoints[h->n_endpoints].port;
		e->protocol = vip->endpoints[h->n_endpoints].protocol;
		e->generations = memory_array(strlen(owners), sizeof *e->generations);
		e->merged = memory_array(strlen(owners), sizeof *e->merged);
		for (const char *vm = owners; *vm != '\0'; vm++) {
			if (*vm >= 'a') {
				e->merged[e->n_merged++].dip = dip_of((char)(*vm - 'a' + 'A'));
				continue;
			}
			const struct maglev_member member = { .dip = dip_of(*vm), .weight = 1 };
			e->generations[e->n_generations++] = (struct generation){ .is_by_client = true,
				                                                      .n_members = 1,
				                                                      .members = memory_copy(&member, sizeof member) };
		}
	}
	h->keepers = memory_array(3, sizeof *h->keepers);
	for (; *keepers != '\0'; keepers++)
		h->keepers[h->n_keepers++] = dip_of(*keepers);
	return h;
}

// `owners` of all buckets, the oldest first. Small letters are merged owners.
static void configure(const char *listed, const char *owners, const char *keepers)
{
	present = owners[strlen(owners) - 1];
	for (int i = 0; i < 2; i++) {
		struct vip_config *vip = test_empty_vip(of(VIP));
		add_endpoint(vip, CONTROL, listed);
		add_endpoint(vip, DATA, listed);
		add_endpoint(vip, MEDIA, listed);
		const struct change history = { .key = object_key_of_addr(OBJECT_HISTORY, &vip->vip),
			                            .history = make_history(vip, owners, keepers) };
		fixture_change(&hosts[i], test_put_valid_vip(vip));
		fixture_change(&hosts[i], history);
		while (agent_review_flows(&hosts[i].agent))
			;
	}
}

// Returns the VM that gets the packet, or '-'.
static char client_sends(const char *client, uint16_t from, uint16_t to, uint8_t flags)
{
	const struct test_tuple t = { .src = of(client), .dst = of(VIP), .src_port = from, .dst_port = to };
	const struct test_frame inner = to == MEDIA ? test_udp(&t, NULL, 20) : test_tcp(&t, flags, NULL, 0);
	struct test_frame frame = fixture_encapsulate(of("10.0.0.31"), of(dips[present - 'A']), &inner);
	for (int host = present == 'C';; host = !host) {
		const struct agent_packet p = fixture_inbound(&hosts[host], &frame);
		if (p.verdict == AGENT_TO_VM && test_parse(p.frame, p.len, &got) == DROP_NONE)
			return (char)('A' + 2 * host + p.port);
		if (p.verdict != AGENT_TO_UPLINK)
			return '-';
		frame.offset = (uint32_t)(p.frame - frame.buf);
		frame.len = p.len;
		*(struct mac *)p.frame = TEST_MAC_B;
	}
}

// The answer to the client's last packet.
static void vm_sends(char vm, const char *client, uint8_t flags)
{
	struct agent_fixture *host = &hosts[vm == 'C'];
	ck_assert_int_ne(vm, '-');
	const struct test_tuple t = { .src = of(dips[vm - 'A']),
		                          .dst = of(client),
		                          .src_port = be16_to(got.dst_port),
		                          .dst_port = be16_to(got.src_port),
		                          .src_mac = &host->config->ports[vm == 'B'].mac };
	struct test_frame frame = t.src_port == MEDIA ? test_udp(&t, NULL, 20) : test_tcp(&t, flags, NULL, 0);
	ck_assert_int_eq(fixture_outbound(host, vm == 'B', &frame).verdict, AGENT_TO_UPLINK);
}

static char connect_to(const char *client, uint16_t from, uint16_t to)
{
	const char vm = client_sends(client, from, to, TCP_SYN);
	vm_sends(vm, client, TCP_SYN | TCP_ACK);
	ck_assert_int_eq(client_sends(client, from, to, TCP_ACK), vm);
	return vm;
}

static char transfer(const char *client, uint16_t from)
{
	const uint16_t port = (uint16_t)(DATA + from % 100);
	const char vm = connect_to(client, from, port);
	ck_assert_uint_eq(be16_to(got.dst_port), port);
	vm_sends(vm, client, TCP_RST);
	return vm;
}

// In each family, with CLIENT logged in at A from port 1000.
static void run(void (*story)(void))
{
	for (int family = 0; family < 2; family++) {
		is_ip6 = family != 0;
		fixture_init(&hosts[0], N_FLOWS);
		fixture_init_host2(&hosts[1], N_FLOWS);
		for (int i = 0; i < 2; i++) {
			fixture_add_ip6(&hosts[i]);
			fixture_change(&hosts[i], fixture_cluster());
			hosts[i].agent.settings.mtu = 1600;
			alignas(64) static struct stick_entry blocks[2][65];
			if (timeout_s != 0)
				hosts[i].agent.sticks = stick_table_attach(memset(blocks[i], 0, sizeof blocks[i]), 64, 1);
		}
		configure("A", "A", "A");
		ck_assert_int_eq(connect_to(CLIENT, 1000, CONTROL), 'A');
		story();
		fixture_fini(&hosts[0]);
		fixture_fini(&hosts[1]);
	}
}

static void change_owners(void)
{
	static const char *const owners[] = { "AB", "AC", "ABC", "ACB", "BAC", "CAB" };
	for (uint16_t i = 0; i < 6; i++) {
		configure("ABC", owners[i], "ABC");
		ck_assert_int_eq(transfer(CLIENT, 2000 + i), 'A');
		ck_assert_int_eq(client_sends(CLIENT, 2000 + i, MEDIA, 0), 'A');
		ck_assert_int_eq(transfer(OTHER, 2000 + i), present);
	}
	ck_assert_uint_eq(hosts[0].agent.counters.flows_kept_with_client, 12);
}

START_TEST(a_client_stays_wherever_its_vm_is_among_the_owners)
{
	run(change_owners);
}
END_TEST

static void remove_from_as_is(void)
{
	is_data_as_is = false;
	configure("C", "AC", "AC");
	ck_assert_int_eq(client_sends(CLIENT, 2000, DATA, TCP_SYN), 'A');
	ck_assert_uint_eq(hosts[0].agent.flows.n_as_is, 1);
	is_data_as_is = true;
}

START_TEST(a_removed_dip_gets_the_vip_as_it_did_when_it_was_listed)
{
	is_data_as_is = true;
	run(remove_from_as_is);
	is_data_as_is = false;
}
END_TEST

static void merge_owners(void)
{
	static const char *const owners[] = { "aB", "aC", "abC", "acB", "abcC", "aCB", "aBC", "cAB" };
	for (uint16_t i = 0; i < 64; i++) { // each port has its own order of search
		configure("ABC", owners[i % 8], "ABC");
		ck_assert_int_eq(client_sends(CLIENT, 1000, CONTROL, TCP_ACK), 'A');
		ck_assert_int_eq(transfer(CLIENT, 2000 + i), 'A');
		ck_assert_int_eq(client_sends(CLIENT, 2000 + i, MEDIA, 0), 'A');
		ck_assert_int_eq(transfer(OTHER, 2000 + i), present);
	}
	configure("C", "aC", "C");
	ck_assert_int_eq(client_sends(CLIENT, 1000, CONTROL, TCP_ACK), 'A');
	ck_assert_int_eq(client_sends(CLIENT, 2000, MEDIA, 0), 'A');
	ck_assert_int_eq(client_sends(OTHER, 2000, MEDIA, 0), 'C');
	for (uint32_t i = 0; i < AGENT_CHAIN_PPS; i++)
		(void)client_sends(CLIENT, 2000, MEDIA, 0);
	ck_assert_uint_eq(hosts[1].agent.counters.chain_searches_limited, 1);
	ck_assert_int_eq(client_sends(CLIENT, 1000, CONTROL, TCP_ACK), 'A');
}

START_TEST(a_search_finds_flows_and_clients_at_merged_owners)
{
	run(merge_owners);
}
END_TEST

static void remove_dip(void)
{
	configure("C", "AC", "AC");
	ck_assert_int_eq(transfer(CLIENT, 2000), 'A');
	ck_assert_int_eq(transfer(CLIENT, 2099), 'A');
	ck_assert_int_eq(connect_to(CLIENT, 1001, CONTROL), 'A');
	ck_assert_uint_eq(be16_to(got.dst_port), CONTROL_AT_VM);
	ck_assert_int_eq(client_sends(CLIENT, 2000, MEDIA, 0), 'C');
}

START_TEST(a_removed_dip_keeps_clients_where_its_port_is_known)
{
	run(remove_dip);
}
END_TEST

static void let_go(void)
{
	ck_assert_int_eq(client_sends(OTHER, 1000, CONTROL, TCP_SYN), 'A');
	configure("AC", "AC", "C"); // A is unhealthy
	ck_assert_int_eq(transfer(CLIENT, 2000), 'C');
	ck_assert_uint_eq(hosts[1].agent.counters.chain_forwarded, 0);
	configure("AC", "C", "AC"); // drain_s is over
	ck_assert_int_eq(transfer(CLIENT, 2001), 'C');
	configure("AC", "AC", "AC");
	ck_assert_int_eq(transfer(OTHER, 2002), 'C'); // a SYN is no connection
	vm_sends(client_sends(CLIENT, 1000, CONTROL, TCP_FIN | TCP_ACK), CLIENT, TCP_FIN | TCP_ACK);
	ck_assert_int_eq(transfer(CLIENT, 2003), 'C');
}

START_TEST(a_client_moves_without_a_keeper_or_an_open_connection)
{
	run(let_go);
}
END_TEST

static void split_client(void)
{
	ck_assert_int_eq(client_sends(CLIENT, 3000, MEDIA, 0), 'A');
	configure("AC", "AC", "C");
	ck_assert_int_eq(connect_to(CLIENT, 1001, CONTROL), 'C');
	configure("AC", "AC", "AC");
	ck_assert_int_eq(client_sends(CLIENT, 3000, MEDIA, 0), 'A');
	ck_assert_int_eq(client_sends(CLIENT, 3001, MEDIA, 0), 'C');
	ck_assert_int_eq(transfer(CLIENT, 2000), 'C');
}

START_TEST(a_client_at_two_vms_keeps_its_flows_and_begins_new_ones_at_the_latest)
{
	run(split_client);
}
END_TEST

static void bury_and_restart(void)
{
	struct flow_table next;
	for (uint16_t i = 0; i < 4 * CLIENT_FLOWS_SEARCHED; i++) {
		ck_assert_int_eq(transfer(CLIENT, 2000 + i), 'A');
		ck_assert_int_eq(client_sends(CLIENT, 2000 + i, CONTROL, TCP_SYN), 'A');
	}
	configure("AC", "AC", "AC");
	ck_assert_int_eq(transfer(CLIENT, 3000), 'A');
	ck_assert_int_eq(flow_table_attach(&next, hosts[0].block, flow_table_bytes(N_FLOWS), N_FLOWS, TEST_OWNER,
	                                   hosts[0].handles, hosts[0].agent.now, NULL),
	                 0);
	agent_use_flows(&hosts[0].agent, &next);
	fixture_pass(&hosts[0], 300);
	ck_assert_int_eq(transfer(CLIENT, 3001), 'A');
}

START_TEST(a_silent_connection_is_found_among_many_and_after_a_restart)
{
	run(bury_and_restart);
}
END_TEST

static void flood(void)
{
	uint32_t n_served = 0;
	configure("AC", "AC", "AC");
	for (uint16_t i = 0; i < AGENT_CHAIN_PPS + 1000; i++)
		n_served += client_sends(OTHER, 2000 + i, CONTROL, TCP_SYN) == 'C';
	ck_assert_uint_eq(n_served, AGENT_CHAIN_PPS + 1000);
	ck_assert_uint_le(hosts[1].agent.counters.chain_forwarded, AGENT_CHAIN_PPS);
	ck_assert_int_eq(client_sends(CLIENT, 1000, CONTROL, TCP_ACK), 'A');
}

START_TEST(syns_beyond_the_limit_of_the_chain_begin_at_the_present_owner)
{
	run(flood);
}
END_TEST

static void speak_first(void)
{
	const struct test_tuple t = vm_tuple(of(dips[0]), MEDIA, of(OTHER), 1000);
	struct test_frame frame = test_udp(&t, NULL, 20);
	ck_assert_int_eq(fixture_outbound(&hosts[0], 0, &frame).verdict, AGENT_TO_UPLINK);
	ck_assert_uint_eq(hosts[0].agent.counters.flows_begun_by_service, 1);
	configure("ABC", "AC", "ABC");
	ck_assert_int_eq(transfer(OTHER, 2000), 'A');
}

START_TEST(a_flow_that_the_vm_began_keeps_its_client)
{
	run(speak_first);
}
END_TEST

// ---- With a timeout ----

constexpr uint32_t TIMEOUT_S = 900;

static void run_with_timeout(void (*story)(void))
{
	timeout_s = TIMEOUT_S;
	run(story);
	timeout_s = 0;
}

// Returns the VM that a client's next connection would reach. That SYN leaves no memory.
static char locate(const char *client)
{
	static uint16_t port = 30000;
	return client_sends(client, port++, CONTROL, TCP_SYN);
}

static void log_out(void)
{
	vm_sends(client_sends(CLIENT, 1000, CONTROL, TCP_FIN | TCP_ACK), CLIENT, TCP_FIN | TCP_ACK);
}

static void wait_for_timeout(void)
{
	fixture_pass(&hosts[0], TIMEOUT_S); // the time counts from the connection's end
	log_out();
	vm_sends(client_sends(OTHER, 1000, CONTROL, TCP_SYN), OTHER, TCP_SYN | TCP_ACK);
	ck_assert_int_eq(client_sends(OTHER, 1000, CONTROL, TCP_RST), 'A');
	configure("AC", "AC", "AC");
	ck_assert_int_eq(locate(OTHER), 'C');
	fixture_pass(&hosts[0], TIMEOUT_S - 1);
	ck_assert_uint_eq(hosts[0].agent.flows.n_flows, 0);
	ck_assert_int_eq(transfer(CLIENT, 2000), 'A');
	fixture_pass(&hosts[0], TIMEOUT_S - 1);
	ck_assert_int_eq(locate(CLIENT), 'A');
	fixture_pass(&hosts[0], 1);
	ck_assert_int_eq(locate(CLIENT), 'C');
}

START_TEST(a_client_stays_for_the_timeout_after_each_connection_but_not_after_a_handshake)
{
	run_with_timeout(wait_for_timeout);
}
END_TEST

static void pause_datagrams(void)
{
	vm_sends(client_sends(OTHER, 1000, MEDIA, 0), OTHER, 0);
	configure("AC", "AC", "AC");
	for (uint32_t s = 0; s < TIMEOUT_S; s += 100) {
		ck_assert_int_eq(locate(OTHER), 'A');
		fixture_pass(&hosts[0], 100);
	}
	ck_assert_int_eq(locate(OTHER), 'C');
}

START_TEST(a_udp_client_stays_for_the_timeout_before_and_after_its_flow_expires)
{
	run_with_timeout(pause_datagrams);
}
END_TEST

// Returns the number of endpoints in whose history A has reported a bucket.
static uint32_t scan_first_host(void)
{
	struct agent_fixture *f = &hosts[0];
	struct moved_scan scan = {};
	uint32_t n = 0;
	*flow_table_losses(&f->agent.flows) = (struct flow_losses){};
	memset(f->agent.losses, 0, sizeof f->agent.losses);
	moved_scan_on_change(&scan, f->agent.now);
	while (!moved_scan_poll(&scan, &f->store, f->host, f->handles, f->agent.now))
		fixture_pass(f, 1);
	while (scan.shard == 0)
		moved_scan_slice(&f->agent, &scan);
	struct owner_reports reports = moved_scan_finish(&scan, &f->store, f->agent.now);
	ck_assert_uint_eq(reports.list.n, 3);
	for (uint32_t i = 0; i < reports.list.n; i++)
		n += reports.list.items[i].buckets.n;
	owner_report_list_fini(&reports.list);
	moved_scan_fini(&scan);
	return n;
}

static void report_open_client(void)
{
	configure("AC", "aC", "AC");
	ck_assert_uint_eq(scan_first_host(), 3);
}

static void report_remembered_client(void)
{
	log_out();
	fixture_pass(&hosts[0], TIMEOUT_S / 2);
	report_open_client();
	fixture_pass(&hosts[0], TIMEOUT_S);
	ck_assert_uint_eq(scan_first_host(), 0);
}

START_TEST(a_client_keeps_its_dip_in_the_histories_of_all_endpoints)
{
	run(report_open_client);
	run_with_timeout(report_remembered_client);
}
END_TEST

static void lose_keeper(void)
{
	log_out();
	fixture_pass(&hosts[0], 10);
	configure("C", "aC", "AC"); // A is removed
	ck_assert_int_eq(locate(CLIENT), 'C');
	configure("AC", "aC", "C"); // A is unhealthy, or an idle backup
	ck_assert_int_eq(transfer(CLIENT, 2000), 'C');
	ck_assert_uint_eq(scan_first_host(), 0);
	configure("AC", "CA", "AC");
	ck_assert_int_eq(locate(CLIENT), 'C');
}

START_TEST(only_a_listed_keeper_holds_a_client_and_does_not_take_it_back_later)
{
	run_with_timeout(lose_keeper);
}
END_TEST

static void refuse(void)
{
	log_out();
	vm_sends(locate(CLIENT), CLIENT, TCP_RST | TCP_ACK);
	configure("AC", "AC", "AC");
	ck_assert_int_eq(locate(CLIENT), 'A');
	vm_sends('A', CLIENT, TCP_RST | TCP_ACK);
	ck_assert_int_eq(locate(CLIENT), 'C');
}

START_TEST(a_drained_backend_forgets_a_client_that_it_refuses)
{
	run_with_timeout(refuse);
}
END_TEST

static void find_port(void)
{
	const struct agent *a = &hosts[0].agent;
	struct flow_tuple t = flow_entry_tuple(&a->flows, a->flows.entries);
	ck_assert_uint_eq(be16_to(affinity_find_port(a, &t)), CONTROL_AT_VM);
	log_out();
	fixture_pass(&hosts[0], 1);
	ck_assert_int_eq(transfer(CLIENT, 2001), 'A');
	ck_assert_uint_eq(be16_to(affinity_find_port(a, &t)), CONTROL_AT_VM);
	fixture_pass(&hosts[0], TIMEOUT_S - 1);
	ck_assert_uint_eq(affinity_find_port(a, &t), 0);
}

START_TEST(a_client_has_its_own_backend_port_in_each_endpoint)
{
	run_with_timeout(find_port);
}
END_TEST

// Returns the number of listed connections and clients.
static uint32_t scan_connections(struct connections_request request)
{
	struct listed_connection items[4];
	struct connection_scan s = { .request = request, .reply.items = items };
	s.request.limit = 4;
	while (!connection_scan_slice(&hosts[0].agent, &s))
		continue;
	return s.reply.n_items;
}

static void close_clients(void)
{
	struct grant_tenant all = { GRANT_ALL_TENANTS };
	ck_assert_int_eq(transfer(OTHER, 2000), 'A');
	ck_assert_int_eq(transfer(CLIENT, 2000), 'A');
	fixture_pass(&hosts[0], 20);
	ck_assert_uint_eq(scan_connections((struct connections_request){}), 3);
	const struct connections_request of_tenant = { .is_restricted = true, .n_tenants = 1, .tenants = &all };
	ck_assert_uint_eq(scan_connections(of_tenant), 1);
	configure("AC", "AC", "AC");
	(void)scan_connections((struct connections_request){ .action = CONNECTIONS_CLOSE, .remote.port = 1000 });
	ck_assert(locate(CLIENT) == 'C' && locate(OTHER) == 'A');
	(void)scan_connections((struct connections_request){ .action = CONNECTIONS_CLOSE });
	ck_assert_int_eq(locate(OTHER), 'C');
}

START_TEST(an_operator_lists_remembered_clients_and_closes_them)
{
	run_with_timeout(close_clients);
}
END_TEST

SUITE_MAIN("kept clients", a_client_stays_for_the_timeout_after_each_connection_but_not_after_a_handshake,
           a_udp_client_stays_for_the_timeout_before_and_after_its_flow_expires,
           a_client_keeps_its_dip_in_the_histories_of_all_endpoints,
           only_a_listed_keeper_holds_a_client_and_does_not_take_it_back_later,
           a_client_has_its_own_backend_port_in_each_endpoint, a_drained_backend_forgets_a_client_that_it_refuses,
           an_operator_lists_remembered_clients_and_closes_them, a_search_finds_flows_and_clients_at_merged_owners,
           a_client_stays_wherever_its_vm_is_among_the_owners, a_removed_dip_keeps_clients_where_its_port_is_known,
           a_removed_dip_gets_the_vip_as_it_did_when_it_was_listed,
           a_client_moves_without_a_keeper_or_an_open_connection,
           a_client_at_two_vms_keeps_its_flows_and_begins_new_ones_at_the_latest,
           a_silent_connection_is_found_among_many_and_after_a_restart,
           syns_beyond_the_limit_of_the_chain_begin_at_the_present_owner, a_flow_that_the_vm_began_keeps_its_client)
