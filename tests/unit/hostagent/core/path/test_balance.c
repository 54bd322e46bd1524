// Balancing by load between two hosts, in both families: offers, passed flows, pins and silent candidates.
#include "hostagent/core/path/conntrack/passing.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/balanced_site.h"

static struct balanced_site site;
static const struct agent_counters *const at_owner = &site.hosts[0].agent.counters;
static struct agent *const candidate = &site.hosts[1].agent;

static char client_sends(uint16_t port, uint8_t flags)
{
	return balanced_client_sends(&site, port, flags);
}

static char connect_from(uint16_t port)
{
	const char vm = client_sends(port, TCP_SYN);
	ck_assert_int_ne(vm, '-');
	ck_assert_int_eq(balanced_vm_sends(&site, vm, port, TCP_SYN | TCP_ACK), AGENT_TO_UPLINK);
	ck_assert_int_eq(client_sends(port, TCP_ACK), vm);
	return vm;
}

static void close_at(char vm, uint16_t port)
{
	ck_assert_int_eq(client_sends(port, TCP_FIN | TCP_ACK), vm);
	ck_assert_int_eq(balanced_vm_sends(&site, vm, port, TCP_FIN | TCP_ACK), AGENT_TO_UPLINK);
}

static uint16_t port_of_a(void)
{
	return balanced_port_of(&site, 'A');
}

// Returns the port of a connection that A has passed to C.
static uint16_t pass_one(void)
{
	const uint16_t port = port_of_a();
	ck_assert_int_eq(connect_from(port), 'C');
	return port;
}

static struct traffic_counts counts_of(char vm)
{
	return balanced_counts(&site, vm);
}

// A has four connections, and C has none.
static void begin(bool is_ip6)
{
	balanced_init(&site, is_ip6, BALANCED_FLOWS);
	balanced_configure(&site, "A");
	for (int i = 0; i < 4; i++)
		ck_assert_int_eq(connect_from(port_of_a()), 'A');
	balanced_configure(&site, "A,AC");
}

#define IN_BOTH_FAMILIES(name) BALANCED_TEST(name, site, begin(is_ip6))

IN_BOTH_FAMILIES(a_candidate_takes_connections_until_it_has_as_many_as_the_owner)
{
	for (int i = 0; i < 4; i++) {
		ck_assert_int_eq(client_sends(port_of_a(), TCP_SYN), 'C');
		ck_assert_uint_eq(site.n_hops, 3);
	}
	ck_assert_int_eq(client_sends(port_of_a(), TCP_SYN), 'A');
	ck_assert_uint_eq(site.n_hops, 2);
	ck_assert_uint_eq(at_owner->balance_offers, 5);
	ck_assert(counts_of('A').passed == 4 && counts_of('A').begun == 5);
	ck_assert(counts_of('C').taken == 4 && counts_of('C').begun == 4);
	ck_assert_uint_eq(at_owner->flows_replaced + at_owner->chain_forwarded + at_owner->handshakes_split, 0);
}

IN_BOTH_FAMILIES(loads_are_compared_for_their_weights)
{
	balanced_configure(&site, "A,AC3");
	for (int i = 0; i < 12; i++)
		pass_one();
	ck_assert_int_eq(connect_from(port_of_a()), 'A');
}

IN_BOTH_FAMILIES(an_owner_without_connections_asks_nobody)
{
	ck_assert_int_eq(client_sends(balanced_port_of(&site, 'C'), TCP_SYN), 'C');
	ck_assert_uint_eq(site.n_hops, 0);
}

IN_BOTH_FAMILIES(a_candidate_on_the_same_shard_is_asked_without_a_packet)
{
	balanced_configure(&site, "A,AB");
	const uint32_t n_flows = site.hosts[0].agent.flows.n_flows;
	ck_assert_int_eq(connect_from(port_of_a()), 'B');
	ck_assert_uint_eq(site.hosts[0].agent.flows.n_flows, n_flows + 1);
	ck_assert(at_owner->balance_offers == 0 && counts_of('A').passed == 1 && counts_of('B').taken == 1);
}

IN_BOTH_FAMILIES(a_candidate_whose_vm_is_not_ready_declines)
{
	candidate->port_is_open[0] = false;
	ck_assert_int_eq(connect_from(port_of_a()), 'A');
	ck_assert_uint_eq(at_owner->balance_offers, 1);
}

IN_BOTH_FAMILIES(a_repeated_syn_follows_and_a_new_one_from_the_port_is_decided_again)
{
	const uint16_t port = port_of_a();
	ck_assert_int_eq(client_sends(port, TCP_SYN), 'C');
	for (int i = 0; i < 3; i++)
		pass_one();
	balanced_wait(&site, 1000000);
	ck_assert_int_eq(connect_from(port), 'C');
	ck_assert(at_owner->balance_offers == 4 && counts_of('A').passed == 4 && counts_of('C').taken == 4);
	close_at('C', port);
	pass_one();
	site.isn += 77;
	ck_assert_int_eq(connect_from(port), 'A');
}

IN_BOTH_FAMILIES(an_unanswered_offer_costs_one_syn_and_pauses_the_offers)
{
	const uint16_t port = port_of_a();
	site.is_cut = true;
	ck_assert_int_eq(client_sends(port, TCP_SYN), '-');
	balanced_wait(&site, OFFERS_ANSWER_US);
	ck_assert_int_eq(connect_from(port_of_a()), 'A');
	balanced_wait(&site, OFFERS_PAUSE_US - OFFERS_ANSWER_US - 1);
	ck_assert_int_eq(connect_from(port_of_a()), 'A');
	balanced_wait(&site, 1);
	ck_assert_int_eq(connect_from(port), 'A');
	ck_assert(at_owner->balance_offers == 1 && at_owner->balance_unanswered == 1 && at_owner->balance_withheld == 2);
	site.is_cut = false;
	pass_one();
}

IN_BOTH_FAMILIES(only_a_connection_that_lasts_or_carries_much_gets_a_pin)
{
	const uint16_t brief = pass_one();
	const uint16_t bulky = pass_one();
	const uint16_t lasting = pass_one();
	for (uint32_t i = 1; i < PASSING_PIN_PACKETS; i++)
		ck_assert_int_eq(client_sends(bulky, TCP_ACK), 'C');
	ck_assert_uint_eq(candidate->pin_reports.n, 0);
	ck_assert_int_eq(client_sends(bulky, TCP_ACK), 'C');
	ck_assert_uint_eq(candidate->pin_reports.n, 1);
	balanced_wait(&site, PASSING_PIN_S * 1000000ull);
	close_at('C', brief);
	ck_assert_int_eq(client_sends(brief, TCP_ACK), 'C');
	ck_assert_uint_eq(candidate->pin_reports.n, 1);
	ck_assert_int_eq(client_sends(lasting, TCP_ACK), 'C');
	ck_assert_uint_eq(candidate->pin_reports.n, 2);
}

// Uses up the chain's rate limit at the owner, with packets that nobody knows.
static void flood_with_strays(void)
{
	const uint16_t port = port_of_a();
	memset(&site.hosts[0].agent.strays, 0, sizeof site.hosts[0].agent.strays); // the VM must not adopt them
	for (uint32_t i = 0; at_owner->drops[DROP_CHAIN_LIMITED] == 0; i++) {
		ck_assert_uint_le(i, 2 * AGENT_CHAIN_PPS);
		(void)client_sends(port, TCP_ACK);
	}
}

IN_BOTH_FAMILIES(a_passed_flow_outlives_silence_and_a_restart_and_needs_no_share_of_the_chains_limit)
{
	const uint16_t before = pass_one();
	balanced_restart(&site, 0);
	for (int i = 0; i < 2; i++)
		fixture_pass(&site.hosts[i], 2); // the flows find their meters
	const uint16_t after = pass_one();
	for (int i = 0; i < 2; i++)
		fixture_pass(&site.hosts[i], 600);
	flood_with_strays();
	ck_assert_int_eq(client_sends(before, TCP_ACK), 'C');
	ck_assert_int_eq(client_sends(after, TCP_ACK), 'C');
	ck_assert_uint_eq(candidate->pin_reports.n, 2);
}

IN_BOTH_FAMILIES(a_passed_flow_keeps_no_drain_waiting_and_goes_soon_after_its_end)
{
	struct agent *a = &site.hosts[0].agent;
	const struct ip_addr dip = test_addr(balanced_dip(&site, 'A'));
	const uint16_t port = pass_one();
	ck_assert_uint_eq(agent_dip_flows(a, agent_lookup_ref(a, &dip)), 4);
	ck_assert_uint_eq(a->flows.n_flows, 5);
	close_at('C', port);
	fixture_pass(&site.hosts[0], 30);
	ck_assert_uint_eq(a->flows.n_flows, 4);
}

IN_BOTH_FAMILIES(the_chain_finds_a_passed_connection_after_any_change)
{
	const uint16_t port = pass_one();
	static const char *const histories[] = { "AC,AB", "AC,B", "AC,A", "AC,ABC", "AC,BC,AB" };
	for (size_t i = 0; i < sizeof histories / sizeof *histories; i++) {
		balanced_configure(&site, histories[i]);
		ck_assert_msg(client_sends(port, TCP_ACK) == 'C', "%s", histories[i]);
	}
}

// Gives A and B 40 connections each, and adds C.
static void add_third_backend(void)
{
	balanced_configure(&site, "AB");
	while (counts_of('A').open + counts_of('B').open < 80) {
		balanced_wait(&site, OFFERS_FREE_US);
		(void)connect_from(site.next_port++);
	}
	balanced_configure(&site, "AB,ABC");
	balanced_configure(&site, "ABC");
}

static uint32_t count_at_c(uint32_t n_connections)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < n_connections; i++) {
		balanced_wait(&site, OFFERS_FREE_US);
		n += connect_from(site.next_port++) == 'C';
	}
	return n;
}

IN_BOTH_FAMILIES(a_new_backend_gets_all_connections_and_the_search_finds_them_without_any_hint)
{
	add_third_backend();
	const uint16_t first = site.next_port;
	ck_assert_uint_eq(count_at_c(30), 30);
	for (uint16_t port = first; port < site.next_port; port++)
		ck_assert_int_eq(client_sends(port, TCP_ACK), 'C');
	ck_assert_uint_eq(at_owner->chain_forwarded, 0);
	balanced_restart(&site, 0);
	for (uint16_t port = first; port < site.next_port; port++)
		ck_assert_int_eq(client_sends(port, TCP_ACK), 'C');
	balanced_configure(&site, "ABC,AB");
	for (uint16_t port = first; port < site.next_port; port++)
		ck_assert_int_eq(client_sends(port, TCP_ACK), 'C');
	ck_assert_uint_gt(at_owner->chain_searches, 0);
}

// A mux that has not seen the new SYN still has the pin of the client's earlier connection.
IN_BOTH_FAMILIES(a_stale_pin_to_a_closed_connection_does_not_hide_the_next_one)
{
	add_third_backend();
	const uint16_t first = site.next_port;
	ck_assert_uint_eq(count_at_c(30), 30);
	for (uint16_t port = first; port < site.next_port; port++)
		close_at('C', port);
	candidate->port_is_open[0] = false;
	site.isn += 777;
	for (uint16_t port = first; port < site.next_port; port++) {
		if (balanced_owner(&site, port) == 'C')
			continue;
		const char vm = connect_from(port);
		const struct test_frame ack = balanced_segment(&site, port, TCP_ACK);
		const struct test_frame frame =
			fixture_encapsulate(balanced_addr(&site, "10.0.0.31"), balanced_dip(&site, 'C'), &ack);
		ck_assert_int_eq(balanced_arrives(&site, 'C', frame), vm);
	}
}

// Gives C as many connections as A has, while the SYN that it has taken is on its way.
static void fill_candidate(uint32_t n_hops)
{
	if (n_hops != 3)
		return;
	site.before_hop = nullptr;
	site.is_by_hash = true;
	balanced_configure_host(&site, 1, "A,AC");
	for (int i = 0; i < 4; i++)
		ck_assert_int_eq(connect_from(balanced_port_of(&site, 'C')), 'C');
	site.is_by_hash = false;
	balanced_configure_host(&site, 1, "A,AC");
}

IN_BOTH_FAMILIES(a_candidate_that_has_filled_up_meanwhile_returns_the_syn)
{
	site.before_hop = fill_candidate;
	ck_assert_int_eq(connect_from(port_of_a()), 'A');
	pass_one();
	ck_assert(counts_of('A').passed == 1 && counts_of('C').taken == 1);
}

IN_BOTH_FAMILIES(during_an_upgrade_an_owner_asks_only_the_candidate_of_the_bucket)
{
	site.hosts[0].agent.passes_anywhere = candidate->passes_anywhere = false;
	add_third_backend();
	const uint16_t first = site.next_port;
	ck_assert_uint_lt(count_at_c(30), 30);
	balanced_restart(&site, 0);
	for (uint16_t port = first; port < site.next_port; port++)
		ck_assert_int_ne(client_sends(port, TCP_ACK), '-');
	ck_assert_uint_eq(at_owner->chain_searches, 0);
}

IN_BOTH_FAMILIES(an_icmp_error_about_a_passed_connection_reaches_the_candidate)
{
	const struct test_tuple back = { .src = balanced_addr(&site, BALANCED_VIP),
		                             .dst = balanced_addr(&site, BALANCED_CLIENT),
		                             .src_port = 80,
		                             .dst_port = pass_one() };
	const struct test_frame quoted = test_tcp(&back, TCP_ACK, NULL, 0);
	const struct test_tuple t = { .src = balanced_addr(&site, "192.0.2.1"), .dst = balanced_addr(&site, BALANCED_VIP) };
	const struct test_frame error =
		test_icmp_error(&t, site.is_ip6 ? ICMP6_TIME_EXCEEDED : ICMP_TIME_EXCEEDED, 0, &quoted, site.is_ip6 ? 48 : 28);
	const struct test_frame frame =
		fixture_encapsulate(balanced_addr(&site, "10.0.0.31"), balanced_dip(&site, 'A'), &error);
	ck_assert_int_eq(balanced_arrives(&site, 'A', frame), 'C');
}

IN_BOTH_FAMILIES(a_port_that_has_just_closed_stays_and_a_late_fin_never_leaves_untranslated)
{
	const uint16_t port = port_of_a();
	candidate->port_is_open[0] = false;
	ck_assert_int_eq(connect_from(port), 'A');
	candidate->port_is_open[0] = true;
	close_at('A', port);
	ck_assert_int_eq(connect_from(port), 'A');
	close_at('A', port);
	balanced_wait(&site, 2000000);
	ck_assert_int_eq(connect_from(port), 'C');
	ck_assert_int_eq(balanced_vm_sends(&site, 'A', port, TCP_FIN | TCP_ACK), AGENT_DROP);
	ck_assert_int_eq(client_sends(port, TCP_ACK), 'C');
}

IN_BOTH_FAMILIES(in_a_flood_connections_stay_with_their_owner)
{
	for (uint32_t i = 0; i < 4 * OFFERS_FLOOD_HANDSHAKES; i++)
		(void)client_sends(port_of_a(), TCP_SYN);
	const uint64_t n_offers = at_owner->balance_offers;
	for (int i = 0; i < 1000; i++)
		ck_assert_int_eq(client_sends(port_of_a(), TCP_SYN), 'A');
	ck_assert_uint_eq(at_owner->balance_offers, n_offers);
	ck_assert_uint_le(counts_of('A').passed, OFFERS_FLOOD_HANDSHAKES + 4);
}

// The connections end at once, so that the owner stays the busier one.
IN_BOTH_FAMILIES(offers_beyond_the_rate_limit_stay_with_their_owner)
{
	uint32_t n_kept = 0;
	for (uint32_t i = 0; n_kept == 0; i++) {
		const uint16_t port = port_of_a();
		ck_assert_uint_le(i, AGENT_CHAIN_PPS);
		n_kept += connect_from(port) == 'A';
		ck_assert_int_ne(client_sends(port, TCP_RST), '-');
	}
	ck_assert_uint_ge(at_owner->balance_offers, AGENT_CHAIN_PPS / 10);
	ck_assert_uint_eq(at_owner->balance_withheld, 1);
}

IN_BOTH_FAMILIES(a_candidate_that_refuses_its_clients_takes_no_more)
{
	for (int i = 0; i < 2; i++) {
		const uint16_t port = port_of_a();
		ck_assert_int_eq(client_sends(port, TCP_SYN), 'C');
		ck_assert_int_eq(balanced_vm_sends(&site, 'C', port, TCP_RST | TCP_ACK), AGENT_TO_UPLINK);
	}
	ck_assert_int_eq(connect_from(port_of_a()), 'A');
}

IN_BOTH_FAMILIES(the_syns_of_other_endpoints_stay_on_the_burst_path)
{
	const struct test_tuple t = { .src = balanced_addr(&site, BALANCED_CLIENT),
		                          .dst = balanced_addr(&site, "203.0.113.10"),
		                          .src_port = 999,
		                          .dst_port = 80 };
	const struct test_frame syn = test_tcp(&t, TCP_SYN, NULL, 0);
	const uint64_t n_scalar = site.hosts[0].agent.n_scalar;
	const struct test_frame frame =
		fixture_encapsulate(balanced_addr(&site, "10.0.0.31"), balanced_dip(&site, 'A'), &syn);
	ck_assert_int_eq(balanced_arrives(&site, 'A', frame), 'A');
	ck_assert_uint_eq(site.hosts[0].agent.n_scalar, n_scalar);
	ck_assert_uint_eq(site.hosts[0].config->n_hashed_owners, 0);
}

SUITE_MAIN("balance", a_candidate_takes_connections_until_it_has_as_many_as_the_owner,
           loads_are_compared_for_their_weights, an_owner_without_connections_asks_nobody,
           a_candidate_on_the_same_shard_is_asked_without_a_packet, a_candidate_whose_vm_is_not_ready_declines,
           a_repeated_syn_follows_and_a_new_one_from_the_port_is_decided_again,
           an_unanswered_offer_costs_one_syn_and_pauses_the_offers,
           only_a_connection_that_lasts_or_carries_much_gets_a_pin,
           a_passed_flow_outlives_silence_and_a_restart_and_needs_no_share_of_the_chains_limit,
           a_passed_flow_keeps_no_drain_waiting_and_goes_soon_after_its_end,
           the_chain_finds_a_passed_connection_after_any_change,
           a_new_backend_gets_all_connections_and_the_search_finds_them_without_any_hint,
           a_stale_pin_to_a_closed_connection_does_not_hide_the_next_one,
           a_candidate_that_has_filled_up_meanwhile_returns_the_syn,
           during_an_upgrade_an_owner_asks_only_the_candidate_of_the_bucket,
           an_icmp_error_about_a_passed_connection_reaches_the_candidate,
           a_port_that_has_just_closed_stays_and_a_late_fin_never_leaves_untranslated,
           in_a_flood_connections_stay_with_their_owner, offers_beyond_the_rate_limit_stay_with_their_owner,
           a_candidate_that_refuses_its_clients_takes_no_more, the_syns_of_other_endpoints_stay_on_the_burst_path)
