// The agent as a stand-in: it takes the connections that a mux gives it, reports them, and searches for those of others.
#include <stdlib.h>

#include "hostagent/core/path/resolve/stand_in_search.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT "198.51.100.7"
#define VIP "203.0.113.10"
#define MUX "10.0.0.31"
#define HERE "10.1.1.11"
#define THERE "10.1.2.11"
#define MARK_STAND_IN (ENCAP_UNSETTLED | ENCAP_STAND_IN | ENCAP_PASSED_PIN)

static struct agent_fixture f;

// `generations` of tcp 80 and udp 53.
static void set_up(const char *const *generations)
{
	fixture_init(&f, 8192);
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, fixture_keys());
	fixture_change(&f, fixture_two_histories(VIP, generations, generations));
	fixture_change(&f, test_put_node(OBJECT_MUX, "mux1", MUX));
}

static const char *const only_there[] = { THERE, NULL };

struct outcome {
	enum agent_verdict verdict;
	enum drop_reason reason;
	be32 to; // of a packet that is sent on
	uint16_t mark;
};

static struct outcome arrive(struct test_frame inner, const char *dip, uint16_t mark)
{
	struct test_frame frame = fixture_encapsulate(MUX, dip, &inner);
	encap_set_mark(test_data(&frame) + ETH_BYTES, mark);
	const struct agent_packet p = fixture_inbound(&f, &frame);
	const struct ip4_header *outer = (const struct ip4_header *)(p.frame + ETH_BYTES);
	return (struct outcome){ p.verdict, p.reason, outer->dst, be16_to(outer->id) };
}

static struct test_frame tcp(uint16_t port, uint8_t flags)
{
	return test_tcp(&(struct test_tuple){ .src = CLIENT, .dst = VIP, .src_port = port, .dst_port = 80 }, flags, NULL,
	                0);
}

static struct test_frame udp(uint16_t port)
{
	return test_udp(&(struct test_tuple){ .src = CLIENT, .dst = VIP, .src_port = port, .dst_port = 53 }, NULL, 20);
}

static void pass_us(uint64_t us)
{
	agent_set_now(&f.agent, mono_add_us(f.agent.now, us));
}

// Takes what is waiting, and what a pass adds now.
static uint32_t count_pins(enum pin_kind kind)
{
	uint32_t n = 0;
	for (bool goes_on = true; goes_on; f.agent.pin_reports.n = 0) {
		goes_on = agent_renew_pins(&f.agent);
		for (uint32_t i = 0; i < f.agent.pin_reports.n; i++)
			n += f.agent.pin_reports.items[i].kind == kind;
	}
	return n;
}

START_TEST(a_new_flow_begins_at_a_stand_in_only_if_the_mux_says_so)
{
	set_up(only_there);
	static const uint16_t other_marks[] = { 0, ENCAP_UNSETTLED, ENCAP_COUNTED | MARK_STAND_IN };
	for (size_t i = 0; i < sizeof other_marks / sizeof *other_marks; i++) {
		ck_assert_uint_eq(arrive(tcp(1000, TCP_SYN), HERE, other_marks[i]).to, test_ip4(THERE));
		ck_assert_uint_eq(arrive(udp(1000), HERE, other_marks[i]).to, test_ip4(THERE));
	}
	ck_assert_int_eq(arrive(tcp(1000, TCP_SYN), HERE, MARK_STAND_IN).verdict, AGENT_TO_VM);
	ck_assert_int_eq(arrive(udp(1000), HERE, MARK_STAND_IN).verdict, AGENT_TO_VM);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 2);
	ck_assert_uint_eq(f.agent.counters.flows_stood_in, 2);
	fixture_fini(&f);
}

START_TEST(its_flows_are_reported_in_each_pass_and_when_a_mux_asks_until_they_have_ended)
{
	set_up(only_there);
	(void)arrive(tcp(1000, TCP_SYN), HERE, MARK_STAND_IN);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 1);
	pass_us(PINNING_PASS_US - 1);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 0);
	pass_us(1);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 1);
	pass_us(1000);
	pinning_on_asked(&f.agent);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 1);
	fixture_pass(&f, 600);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 0);
	ck_assert(!f.agent.pinning.is_on);
	fixture_fini(&f);
}

START_TEST(a_new_process_finds_them_in_its_table_and_keeps_to_its_rate)
{
	set_up(only_there);
	for (uint16_t port = 1; port <= PINNING_BURST + 100; port++)
		ck_assert_int_eq(arrive(udp(port), HERE, MARK_STAND_IN).verdict, AGENT_TO_VM);
	f.agent.pin_reports.n = 0;
	f.agent.pinning = (struct pinning){ .limit = f.agent.pinning.limit };
	const struct flow_table flows = f.agent.flows;
	agent_use_flows(&f.agent, &flows);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), PINNING_BURST);
	pass_us(101 * 1000000 / PINNING_PINS_PER_S);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 100);
	fixture_fini(&f);
}

START_TEST(a_flow_at_an_earlier_owner_is_reported_again_once_its_generation_has_expired)
{
	set_up((const char *const[]){ HERE, THERE, NULL });
	(void)arrive(udp(1000), HERE, MARK_STAND_IN);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 1);
	for (int i = 0; i < 3; i++) {
		pass_us(PINNING_PASS_US);
		ck_assert_uint_eq(count_pins(PIN_STAND_IN), 0);
	}
	fixture_change(&f, fixture_two_histories(VIP, only_there, only_there));
	pass_us(PINNING_PASS_US);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 1);
	fixture_fini(&f);
}

START_TEST(a_flow_is_reported_even_if_its_bucket_belongs_to_another_dip_of_this_host)
{
	set_up((const char *const[]){ "10.1.1.12", NULL });
	ck_assert_int_eq(arrive(udp(1000), HERE, MARK_STAND_IN).verdict, AGENT_TO_VM);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 1);
	pass_us(PINNING_PASS_US);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 1);
	fixture_fini(&f);
}

START_TEST(a_failing_probe_is_reported_unless_a_mux_is_too_old_for_it)
{
	struct snat_order order = { .kind = SNAT_ORDER_REPORT,
		                        .health = SERVICE_ILL,
		                        .vip = test_ref4(VIP),
		                        .dip = test_ref4(HERE),
		                        .first_port = 80,
		                        .protocol = IP_PROTO_TCP };
	set_up(only_there);
	agent_snat_order(&f.agent, &order);
	ck_assert_uint_eq(pin_addr_to_ip4(&f.agent.pin_reports.items[0].dip), test_ip4(HERE));
	ck_assert_uint_eq(count_pins(PIN_FAILING), 1);
	order.health = SERVICE_WELL;
	agent_snat_order(&f.agent, &order);
	ck_assert_uint_eq(count_pins(PIN_SERVING), 1);
	fixture_fini(&f);
}

// ---- the search ----

#define N_OTHERS 5

// Plays the agents of 10.1.2.11 to 10.1.2.15, none of which knows the flow. Returns those that were asked, a bit each.
// The packet is lost at those of `dead`.
static uint32_t search(uint16_t port, uint16_t mark, uint32_t dead, enum chain_action *ret_end)
{
	const struct chain_flow flow = { .remote = test_ref4(CLIENT),
		                             .vip = test_ref4(VIP),
		                             .remote_port = be16_from(port),
		                             .vip_port = be16_from(80),
		                             .protocol = IP_PROTO_TCP,
		                             .kind = CHAIN_TCP };
	const struct endpoint_owners *owners =
		agent_config_lookup_owners(f.agent.config, flow.vip, flow.vip_port, flow.protocol);
	struct chain_step step = { .action = CHAIN_FORWARD, .to = test_ref4(HERE), .mark = mark };
	uint32_t asked = 0;
	for (uint32_t hops = 0; step.action == CHAIN_FORWARD && (asked & dead) == 0; hops++) {
		ck_assert_uint_le(hops, OWNERS_MAX + 2 * N_OTHERS + 1);
		ck_assert(stand_in_search_is_due(step.mark) && search_round_of(step.mark) == SEARCH_NONE);
		step = stand_in_search_step(&f.agent, owners, &flow, step.to, step.mark);
		if (step.action == CHAIN_FORWARD)
			asked |= 1U << ((be32_to(addr_ref_ip4(step.to)) & 0xff) - 11);
	}
	*ret_end = step.action;
	return asked;
}

static const char *const six[] = { HERE " 10.1.2.11 10.1.2.12 10.1.2.13 10.1.2.14 10.1.2.15", NULL };

START_TEST(a_search_asks_every_dip_and_some_retransmissions_get_past_any_dead_one)
{
	enum chain_action end;
	set_up(six);
	for (uint16_t port = 1; port < 200; port++) {
		ck_assert_uint_eq(search(port, port % 2 == 0 ? MARK_STAND_IN : ENCAP_UNSETTLED, 0, &end), (1U << N_OTHERS) - 1);
		ck_assert_int_eq(end, CHAIN_ADOPT);
	}
	for (uint32_t dead = 0; dead < N_OTHERS; dead++) {
		uint32_t n_asked[N_OTHERS] = { 0 };
		for (uint32_t i = 0; i < 1000; i++) {
			pass_us(1000);
			const uint32_t asked = search(1000, MARK_STAND_IN, 1U << dead, &end);
			for (uint32_t k = 0; k < N_OTHERS; k++)
				n_asked[k] += asked >> k & 1;
		}
		for (uint32_t k = 0; k < N_OTHERS; k++)
			ck_assert_uint_gt(n_asked[k], 150);
	}
	fixture_fini(&f);
}

START_TEST(a_search_ends_at_a_silent_or_dead_dip_only_if_the_mux_wants_it)
{
	enum chain_action end;
	set_up(six);
	struct change c = fixture_history(VIP, IP_PROTO_TCP, 80, (const char *const[]){ six[0], HERE " " THERE, NULL });
	struct vip_history *h = c.history;
	free(h->gone);
	free(h->silent);
	h->gone = malloc(sizeof *h->gone);
	h->silent = malloc(sizeof *h->silent);
	h->gone[h->n_gone++] = test_addr("10.1.2.12");
	h->silent[h->n_silent++] = test_addr("10.1.2.13");
	fixture_change(&f, c);
	uint32_t asked_last = 0;
	for (uint16_t port = 1; port < 200; port++) {
		ck_assert_uint_eq(search(port, ENCAP_UNSETTLED, 0, &end), 0x19);
		ck_assert_int_eq(end, CHAIN_ADOPT);
		asked_last |= search(port, ENCAP_UNSETTLED | ENCAP_ASKS_SILENT, 0, &end) ^ 0x19;
		ck_assert_int_eq(end, CHAIN_DROP);
	}
	ck_assert_uint_eq(asked_last, 0x06);
	fixture_fini(&f);
}

START_TEST(a_search_that_has_passed_over_a_silent_dip_is_not_ended_by_an_agent_with_another_version)
{
	enum chain_action end;
	set_up(six);
	struct change c = fixture_history(VIP, IP_PROTO_TCP, 80, (const char *const[]){ six[0], HERE " " THERE, NULL });
	c.history->silent = realloc(c.history->silent, sizeof *c.history->silent);
	c.history->silent[c.history->n_silent++] = test_addr("10.1.2.13");
	fixture_change(&f, c);
	const struct outcome first = arrive(tcp(1000, TCP_ACK), HERE, ENCAP_UNSETTLED | ENCAP_ASKS_SILENT);
	ck_assert(stand_in_search_has_begun(first.mark));
	fixture_change(&f, fixture_history(VIP, IP_PROTO_TCP, 80, six));
	search(1000, first.mark, 0, &end);
	ck_assert_int_eq(end, CHAIN_DROP);
	search(1000, ENCAP_UNSETTLED | ENCAP_ASKS_SILENT, 0, &end);
	ck_assert_int_eq(end, CHAIN_ADOPT);
	fixture_fini(&f);
}

START_TEST(the_owner_picks_up_an_unknown_connection_only_after_the_search)
{
	set_up((const char *const[]){ THERE, HERE, NULL });
	const struct outcome first = arrive(tcp(1000, TCP_ACK), HERE, ENCAP_UNSETTLED);
	ck_assert_uint_eq(first.to, test_ip4(THERE));
	ck_assert(stand_in_search_has_begun(first.mark));
	ck_assert_uint_eq(f.agent.counters.stand_in_searches, 1);
	fixture_change(&f, fixture_history(VIP, IP_PROTO_TCP, 80, (const char *const[]){ HERE, NULL }));
	ck_assert_int_eq(arrive(tcp(1000, TCP_ACK), HERE, first.mark).verdict, AGENT_TO_VM);
	fixture_fini(&f);
}

START_TEST(lost_connections_do_not_shorten_the_wait_of_others)
{
	static struct strays strays;
	const struct mono_time start = mono_from_us(1000000);
	const struct mono_time later = mono_add_us(start, STRAY_PATIENCE_US + 2000);
	uint32_t n_due = 0;
	for (uint64_t i = 0; i < 500; i++)
		strays_note(&strays, &(struct stray){ .hash = hash_mix64(i) }, start);
	for (uint64_t i = 0; i < 2000; i++)
		n_due += strays_are_due(&strays, &(struct stray){ .hash = hash_mix64(i) }, later);
	ck_assert_uint_eq(n_due, 500);
}

static void set_stays_at_holder(bool stays)
{
	const struct ip_addr addr = test_addr(VIP);
	struct vip_config *vip = vip_config_clone(store_lookup_vip(&f.store, &addr));
	vip->stays_at_holder = stays;
	fixture_change(&f, test_put_vip(vip));
}

START_TEST(flows_begin_at_a_holder_without_pins_until_the_vip_is_spread_again)
{
	set_up(only_there);
	set_stays_at_holder(true);
	ck_assert_int_eq(arrive(tcp(1000, TCP_SYN), HERE, ENCAP_UNSETTLED).verdict, AGENT_TO_VM);
	ck_assert_int_eq(arrive(udp(1000), HERE, 0).verdict, AGENT_TO_VM);
	for (int i = 0; i < 2; i++) {
		pass_us(PINNING_PASS_US);
		ck_assert_uint_eq(count_pins(PIN_STAND_IN), 0);
	}
	set_stays_at_holder(false);
	ck_assert_uint_eq(count_pins(PIN_STAND_IN), 2);
	fixture_fini(&f);
}

START_TEST(a_holder_searches_for_an_unknown_connection_or_lets_its_backend_reset_it)
{
	set_up(only_there);
	set_stays_at_holder(true);
	memset(&f.agent.strays, 0, sizeof f.agent.strays);
	ck_assert_uint_eq(arrive(tcp(1000, TCP_ACK), HERE, ENCAP_UNSETTLED).to, test_ip4(THERE));
	ck_assert_int_eq(arrive(tcp(1001, TCP_ACK), HERE, 0).reason, DROP_CHAIN_SKEW);
	pass_us(STRAY_PATIENCE_US);
	ck_assert_int_eq(arrive(tcp(1001, TCP_ACK), HERE, 0).verdict, AGENT_TO_VM);
	fixture_fini(&f);
}

SUITE_MAIN("stand_ins", a_new_flow_begins_at_a_stand_in_only_if_the_mux_says_so,
           its_flows_are_reported_in_each_pass_and_when_a_mux_asks_until_they_have_ended,
           a_new_process_finds_them_in_its_table_and_keeps_to_its_rate,
           a_flow_at_an_earlier_owner_is_reported_again_once_its_generation_has_expired,
           a_flow_is_reported_even_if_its_bucket_belongs_to_another_dip_of_this_host,
           a_failing_probe_is_reported_unless_a_mux_is_too_old_for_it,
           a_search_asks_every_dip_and_some_retransmissions_get_past_any_dead_one,
           a_search_ends_at_a_silent_or_dead_dip_only_if_the_mux_wants_it,
           a_search_that_has_passed_over_a_silent_dip_is_not_ended_by_an_agent_with_another_version,
           the_owner_picks_up_an_unknown_connection_only_after_the_search,
           lost_connections_do_not_shorten_the_wait_of_others,
           flows_begin_at_a_holder_without_pins_until_the_vip_is_spread_again,
           a_holder_searches_for_an_unknown_connection_or_lets_its_backend_reset_it)
