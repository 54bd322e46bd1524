// The proof of an uplink, against a model of a link with one gateway and one manager.
#include "tests/support/suite.h"

#include <string.h>

#include "common/model/uplink/uplink_proof.h"

#define SECOND_US 1000000u

enum { GATEWAY, MANAGER, PEERS };

struct network {
	bool loses_outbound; // long frames
	bool loses_inbound;
	bool is_silent[PEERS];
	bool ignores_long_pings[PEERS];
	bool fragments; // the gateway's long replies
	uint32_t refill_s; // the gateway earns one reply in this time; 0: it has no limit
	uint32_t burst; // of its replies
	uint32_t n_tokens;
	uint32_t n_requests;
};

static void deliver(struct network *n, struct uplink_proof *p, uint32_t peer, enum echo_kind kind, uint16_t seq)
{
	const bool is_full = kind == ECHO_FULL;
	n->n_requests++;
	if ((n->loses_outbound && kind != ECHO_SHORT) || n->is_silent[peer] || (is_full && n->ignores_long_pings[peer]))
		return;
	if (peer == GATEWAY && n->refill_s != 0) {
		if (n->n_tokens == 0)
			return;
		n->n_tokens--;
	}
	if (!is_full || !n->loses_inbound)
		uplink_proof_on_reply(p, peer, seq, is_full && !(peer == GATEWAY && n->fragments));
}

static void step(struct network *n, struct uplink_proof *p, uint32_t now_s)
{
	uint16_t seq;
	if (n->refill_s != 0 && now_s % n->refill_s == 0 && n->n_tokens < n->burst)
		n->n_tokens++;
	if (!uplink_proof_step(p, mono_from_us((uint64_t)now_s * SECOND_US)))
		return;
	for (uint32_t peer = 0; peer < PEERS; peer++)
		for (enum echo_kind kind = ECHO_FULL; kind < ECHO_KINDS; kind++)
			if (uplink_proof_request(p, peer, kind, &seq))
				deliver(n, p, peer, kind, seq);
}

static enum proof_result run(struct network *n, struct uplink_proof *p, uint32_t from_s, uint32_t to_s)
{
	for (uint32_t now_s = from_s; now_s < to_s; now_s++)
		step(n, p, now_s);
	return p->result;
}

START_TEST(each_network_gets_its_result_in_one_round)
{
	static const struct {
		const char *what;
		struct network network;
		enum proof_result want;
	} cases[] = {
		{ "a good link", { .fragments = false }, PROOF_PASSED },
		{ "outbound loss", { .loses_outbound = true }, PROOF_LOST_OUTBOUND },
		{ "inbound loss", { .loses_inbound = true }, PROOF_LOST_INBOUND },
		{ "both", { .loses_outbound = true, .loses_inbound = true }, PROOF_LOST_OUTBOUND },
		{ "nobody answers", { .is_silent = { true, true } }, PROOF_UNPROVED },
		{ "only the manager answers", { .is_silent = { true, false } }, PROOF_PASSED },
		{ "the gateway ignores long pings", { .ignores_long_pings = { true, false } }, PROOF_PASSED },
		{ "a narrow path to the manager",
		  { .is_silent = { true, false }, .ignores_long_pings = { false, true } },
		  PROOF_UNPROVED },
		{ "a reply in fragments", { .fragments = true, .is_silent = { false, true } }, PROOF_UNPROVED },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct network n = cases[i].network;
		struct uplink_proof p;
		uplink_proof_init(&p, 1);
		ck_assert_msg(run(&n, &p, 0, PROOF_ATTEMPTS + 1) == cases[i].want, "%s: %s", cases[i].what,
		              proof_result_name(p.result));
	}
}
END_TEST

START_TEST(a_good_link_costs_one_request_for_ever)
{
	struct network n = { 0 };
	struct uplink_proof p;
	uplink_proof_init(&p, 1);
	ck_assert_int_eq(run(&n, &p, 0, 100000), PROOF_PASSED);
	ck_assert_uint_eq(n.n_requests, 1);
}
END_TEST

START_TEST(a_failure_ends_by_itself_and_a_restart_finds_a_new_one)
{
	struct network n = { .loses_inbound = true };
	struct uplink_proof p;
	uplink_proof_init(&p, 1);
	ck_assert_int_eq(run(&n, &p, 0, 1000), PROOF_LOST_INBOUND);
	n.loses_inbound = false;
	ck_assert_int_eq(run(&n, &p, 1000, 1008), PROOF_PASSED);
	n.loses_outbound = true;
	uplink_proof_restart(&p);
	ck_assert_int_eq(run(&n, &p, 1008, 1008 + PROOF_ATTEMPTS), PROOF_PASSED);
	ck_assert_int_eq(run(&n, &p, 1008 + PROOF_ATTEMPTS, 1009 + PROOF_ATTEMPTS), PROOF_LOST_OUTBOUND);
}
END_TEST

START_TEST(silent_peers_are_asked_seldom_but_never_given_up)
{
	struct network n = { .is_silent = { true, true } };
	struct uplink_proof p;
	uplink_proof_init(&p, 1);
	(void)run(&n, &p, 0, 3600);
	n.n_requests = 0;
	ck_assert_int_eq(run(&n, &p, 3600, 7200), PROOF_UNPROVED);
	ck_assert_uint_le(n.n_requests, 12 * 21);
	n.is_silent[GATEWAY] = false;
	ck_assert_int_eq(run(&n, &p, 7200, 7202 + PROOF_PAUSE_MAX_US / SECOND_US), PROOF_PASSED);
}
END_TEST

START_TEST(no_rate_limit_of_a_gateway_causes_a_failure)
{
	unsigned seed = test_seed();
	for (int i = 0; i < 2000; i++) {
		struct network n = { .is_silent = { false, true } };
		struct uplink_proof p;
		n.refill_s = 1 + (uint32_t)rand_r(&seed) % 20;
		n.burst = 1 + (uint32_t)rand_r(&seed) % 4;
		uplink_proof_init(&p, 1);
		for (uint32_t now_s = 0; now_s < 100; now_s++) {
			if (rand_r(&seed) % 2 == 0) // other machines use the tokens up
				n.n_tokens = 0;
			if (p.result == PROOF_PASSED && p.n_attempts == 0)
				uplink_proof_restart(&p);
			step(&n, &p, now_s);
			ck_assert(!proof_has_failed(p.result));
		}
	}
}
END_TEST

START_TEST(a_few_short_replies_are_no_failure_and_replies_of_other_rounds_no_proof)
{
	struct network n = { .loses_outbound = true };
	struct uplink_proof p;
	uint16_t old_seq;
	uplink_proof_init(&p, 1);
	step(&n, &p, 0);
	ck_assert(uplink_proof_request(&p, GATEWAY, ECHO_FULL, &old_seq));
	uplink_proof_restart(&p);
	(void)run(&n, &p, 0, PROOF_STRIKES); // the first attempt has no short request
	n.is_silent[GATEWAY] = true;
	uplink_proof_on_reply(&p, GATEWAY, old_seq, true);
	for (uint32_t seq = 0; seq <= UINT16_MAX; seq++)
		uplink_proof_on_reply(&p, PROOF_PEERS_MAX, (uint16_t)seq, true);
	ck_assert_int_eq(run(&n, &p, PROOF_STRIKES, PROOF_ATTEMPTS + 1), PROOF_UNPROVED);
	ck_assert_uint_eq(p.n_attempts, 0);
}
END_TEST

START_TEST(each_failure_names_a_setting_in_a_sentence_that_fits)
{
	char text[EVENT_CAUSE_BYTES];
	for (enum uplink_mode mode = UPLINK_UNKNOWN; mode <= UPLINK_SHARED; mode++)
		for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
			const struct uplink_status u = {
				.mode = mode, .mtu = 9000, .ip4 = PROOF_LOST_OUTBOUND, .ip6 = PROOF_LOST_INBOUND
			};
			const char *last = strstr(uplink_explain_proof(&u, is_ip6, text), "or lower ");
			ck_assert_ptr_nonnull(last);
			ck_assert_str_eq(last, mode == UPLINK_SHARED ? "or lower the interface's MTU" : "or lower mtu");
			ck_assert((strstr(text, "uplink.zero_copy") != NULL) == (is_ip6 && mode == UPLINK_AF_XDP_ZERO_COPY));
		}
	ck_assert(uplink_is_virtual_function("iavf") && uplink_is_virtual_function("net_ixgbe_vf"));
	ck_assert(!uplink_is_virtual_function("vif") && !uplink_is_virtual_function(""));
}
END_TEST

SUITE_MAIN("uplink proof", each_network_gets_its_result_in_one_round, a_good_link_costs_one_request_for_ever,
           a_failure_ends_by_itself_and_a_restart_finds_a_new_one, silent_peers_are_asked_seldom_but_never_given_up,
           no_rate_limit_of_a_gateway_causes_a_failure,
           a_few_short_replies_are_no_failure_and_replies_of_other_rounds_no_proof,
           each_failure_names_a_setting_in_a_sentence_that_fits)
