// Earlier owners that nobody reaches: who is asked there, what goes on without them, and what becomes of the muxes' old pins.
#include <string.h>

#include "common/base/memory.h"
#include "hostagent/core/chain/chain.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

// Every bucket of tcp 80 and udp 53: owners 10.1.1.11 (vm1, here), then 10.1.2.13, then 10.1.2.12.
#define CLIENT "198.51.100.7"
#define VIP "203.0.113.10"
#define MUX "10.0.0.31"

static struct agent_fixture f;

static struct ip_addr *list(const char *const *dips, uint32_t *ret_n)
{
	struct ip_addr *list = memory_array(4, sizeof *list);
	for (*ret_n = 0; dips != NULL && dips[*ret_n] != NULL; ++*ret_n)
		list[*ret_n] = test_addr(dips[*ret_n]);
	return list;
}

static void change_owners(const char *const *silent, const char *const *gone)
{
	static const char *const owners[] = { "10.1.2.12", "10.1.2.13", "10.1.1.11", NULL };
	struct change c = fixture_two_histories(VIP, owners, owners);
	memory_free(c.history->gone);
	c.history->gone = list(gone, &c.history->n_gone);
	c.history->silent = list(silent, &c.history->n_silent);
	fixture_change(&f, c);
}

static void set_up(const char *const *silent)
{
	fixture_init(&f, 64);
	memset(&f.agent.strays, 0, sizeof f.agent.strays);
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, fixture_keys());
	change_owners(silent, NULL);
}

static const char *const none[] = { NULL };
static const char *const second[] = { "10.1.2.13", NULL };
static const char *const both[] = { "10.1.2.12", "10.1.2.13", NULL };

// "vm0", "10.1.2.13" (sent on there), "drop chain_skew".
static const char *fate_of(struct test_frame inner, uint16_t mark)
{
	static char text[400];
	struct test_frame frame = fixture_encapsulate(MUX, "10.1.1.11", &inner);
	((struct ip4_header *)(test_data(&frame) + ETH_BYTES))->id = be16_from(mark);
	test_fix_checksums(&frame);
	struct agent_packet p = fixture_inbound(&f, &frame);
	fixture_text(&p, text, sizeof text);
	if (p.verdict == AGENT_TO_VM)
		text_format(text, sizeof text, "vm%u", p.port);
	const struct ip_addr to = ip_addr_from_v4(((const struct ip4_header *)(p.frame + ETH_BYTES))->dst);
	return p.verdict == AGENT_TO_UPLINK ? ip_addr_format(&to, text) : text;
}

static const char *fate_of_tcp(uint8_t flags, uint16_t mark)
{
	struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = 80 };
	return fate_of(test_tcp(&t, flags, NULL, 0), mark);
}

static const char *fate_of_udp(uint16_t src_port)
{
	struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = src_port, .dst_port = 53 };
	return fate_of(test_udp(&t, "query", 5), 0);
}

START_TEST(datagrams_do_not_ask_a_silent_owner_and_tcp_asks_it_last)
{
	static const struct {
		const char *what;
		const char *const *silent;
		const char *udp;
		const char *tcp;
	} rows[] = {
		{ "all can be reached", none, "10.1.2.13", "10.1.2.13" },
		{ "the second cannot", second, "10.1.2.12", "10.1.2.12" },
		{ "both cannot", both, "vm0", "10.1.2.13" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		set_up(rows[i].silent);
		const char *udp = fate_of_udp(5000);
		ck_assert_msg(strcmp(udp, rows[i].udp) == 0, "%s: UDP %s", rows[i].what, udp);
		const char *tcp = fate_of_tcp(TCP_ACK, 0);
		ck_assert_msg(strcmp(tcp, rows[i].tcp) == 0, "%s: TCP %s", rows[i].what, tcp);
		ck_assert_str_eq(fate_of_tcp(TCP_SYN, 0), "vm0");
		fixture_fini(&f);
	}
}
END_TEST

// The client hears of it with the next packet, not after five more seconds.
START_TEST(a_connection_whose_host_was_silent_and_is_dead_is_the_present_owners_at_once)
{
	static const struct {
		uint32_t silent_ms;
		const char *want;
	} rows[] = { { 4900, "drop chain_skew" }, { 5100, "vm0" } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		set_up(both);
		ck_assert_str_eq(fate_of_tcp(TCP_ACK, 0), "10.1.2.13");
		agent_set_now(&f.agent, mono_add_us(f.agent.now, rows[i].silent_ms * 1000u));
		change_owners(none, both);
		ck_assert_str_eq(fate_of_tcp(TCP_ACK, 0), rows[i].want);
		fixture_fini(&f);
	}
}
END_TEST

static uint32_t n_pins(void)
{
	uint32_t n = f.agent.pin_reports.n;
	f.agent.pin_reports.n = 0;
	return n;
}

// A client that lost its VM connects again from the same port: muxes still have the pin of the connection before.
START_TEST(a_flow_whose_pin_was_passed_is_pinned_anew_but_not_for_a_syn)
{
	set_up(both);
	ck_assert_str_eq(fate_of_tcp(TCP_SYN, ENCAP_PASSED_PIN), "vm0");
	ck_assert_str_eq(fate_of_tcp(TCP_SYN, ENCAP_PASSED_PIN), "vm0");
	ck_assert_uint_eq(n_pins(), 0); // anybody can send a SYN in the client's name
	struct test_tuple t = vm_tuple("10.1.1.11", 8080, CLIENT, 40000);
	struct test_frame answer = test_tcp(&t, TCP_SYN | TCP_ACK, NULL, 0);
	((struct tcp_header *)(test_data(&answer) + ETH_BYTES + IP4_BYTES))->seq = 0;
	test_fix_checksums(&answer);
	ck_assert_int_eq(fixture_outbound(&f, 0, &answer).verdict, AGENT_TO_UPLINK);
	ck_assert_str_eq(fate_of_tcp(TCP_ACK, ENCAP_PASSED_PIN), "vm0");
	ck_assert_uint_eq(n_pins(), 1);
	agent_set_now(&f.agent, mono_add_us(f.agent.now, 2 * PIN_REPORTS_AGAIN_US));
	ck_assert_str_eq(fate_of_tcp(TCP_ACK, 0), "vm0"); // the mux has it
	ck_assert_uint_eq(n_pins(), 0);
	ck_assert_str_eq(fate_of_tcp(TCP_ACK, ENCAP_PASSED_PIN), "vm0"); // another one does not
	ck_assert_uint_eq(n_pins(), 1);
	ck_assert_uint_eq(f.agent.counters.chain_delivered, 0);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent silent owners", datagrams_do_not_ask_a_silent_owner_and_tcp_asks_it_last,
           a_connection_whose_host_was_silent_and_is_dead_is_the_present_owners_at_once,
           a_flow_whose_pin_was_passed_is_pinned_anew_but_not_for_a_syn)
