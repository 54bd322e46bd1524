// Muxes that share the VIPs of a segment.
#include "tests/support/suite.h"

#include "common/model/routes/announce.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/mux/core/segment/lan.h"

enum { N_VIPS = 60, TAKEOVER_MS = 145, TRIAL_MS = 4000, PROBATION_MS = 30000, SLACK_MS = 200 };

static struct lan *settled(bool is_ip6, uint32_t n_muxes)
{
	struct lan *l = lan_create(is_ip6, n_muxes, N_VIPS, 1);
	lan_run(l, 2000);
	ck_assert(lan_is_settled(l));
	return l;
}

static uint32_t count_held(const struct lan *l, uint32_t mux)
{
	return claims_count_held(&l->muxes[mux].segment->claims);
}

static uint64_t count_announcements(const struct lan *l)
{
	uint64_t n = 0;
	for (uint32_t m = 0; m < l->n_muxes; m++)
		n += l->muxes[m].segment->counters.announcements;
	return n;
}

START_TEST(vips_spread_and_their_holder_answers_defends_and_announces_them)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct lan *l = settled(is_ip6, 3);
		for (uint32_t m = 0; m < 3; m++)
			ck_assert_uint_ge(count_held(l, m), N_VIPS / 6);
		ck_assert_uint_eq(count_announcements(l), 3 * N_VIPS);
		for (uint32_t i = 0; i < N_VIPS; i++)
			ck_assert(lan_ask(l, i, false) == 1 && lan_ask(l, i, true) == 1);
		lan_run(l, 120000);
		ck_assert_uint_eq(count_announcements(l), 5 * N_VIPS);
		lan_destroy(l);
	}
}
END_TEST

START_TEST(only_the_vips_of_a_dead_mux_move_although_its_hellos_are_replayed)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct lan *l = settled(is_ip6, 3);
		const struct segment_frame older = l->hellos[0][1];
		int8_t before[N_VIPS];
		lan_run(l, 40);
		memcpy(before, l->cache, sizeof before);
		l->muxes[0].is_up = false;
		for (uint32_t ms = 0; ms < 1000; ms++) {
			lan_deliver(l, 1, ms % 2 == 0 ? &older : &l->hellos[0][1]);
			lan_run(l, 1);
			ck_assert(ms < TAKEOVER_MS || lan_is_settled(l));
		}
		for (uint32_t i = 0; i < N_VIPS; i++)
			ck_assert(before[i] == 0 || l->cache[i] == before[i]);
		lan_start(l, 1); // it has forgotten what it has seen
		lan_deliver(l, 1, &older);
		ck_assert_uint_eq(election_count_alive(&l->muxes[1].segment->election), 0);
		lan_destroy(l);
	}
}
END_TEST

START_TEST(a_draining_mux_answers_until_another_one_does)
{
	struct lan *l = settled(false, 2);
	const uint32_t n = count_held(l, 0);
	lan_set_level(l, 0, HELLO_DRAINING);
	ck_assert_uint_eq(count_held(l, 0), n);
	lan_run(l, 45);
	ck_assert(lan_is_settled(l) && count_held(l, 0) == 0);
	lan_set_level(l, 1, HELLO_OUT);
	lan_run(l, 45);
	ck_assert(lan_is_settled(l) && count_held(l, 0) == N_VIPS);
	lan_destroy(l);
}
END_TEST

START_TEST(a_holder_wins_its_neighbors_back_after_a_suspicion_that_it_never_noticed)
{
	struct lan *l = settled(false, 2);
	l->loss_percent[0][1] = 100;
	lan_run(l, 200);
	ck_assert_uint_eq(count_held(l, 1), N_VIPS);
	l->loss_percent[0][1] = 0;
	lan_run(l, 200);
	ck_assert_uint_eq(l->muxes[0].segment->election.n_lost, 0);
	ck_assert(lan_is_settled(l));
	lan_destroy(l);
}
END_TEST

START_TEST(a_holder_announces_again_when_a_mux_dies_that_held_its_vips_in_doubt)
{
	struct lan *l = settled(false, 2);
	lan_run(l, PROBATION_MS); // the first announcements are over
	l->loss_percent[0][1] = 100;
	lan_run(l, TAKEOVER_MS / 2);
	l->loss_percent[1][0] = 100; // or the holder would hear the other's announcements, and answer them
	lan_run(l, TAKEOVER_MS / 2 + 10);
	ck_assert_uint_eq(count_held(l, 1), N_VIPS);
	l->muxes[1].is_up = false;
	lan_run(l, TAKEOVER_MS);
	ck_assert(lan_is_settled(l));
	lan_destroy(l);
}
END_TEST

START_TEST(an_update_that_reaches_the_muxes_one_by_one_disturbs_no_other_vip)
{
	struct lan *l = settled(false, 3);
	const uint64_t n = count_announcements(l);
	for (uint32_t m = 0; m < 6; m++) {
		lan_set_vip(l, m % 3, m < 3 ? 7 : 8, false);
		lan_run(l, 100);
	}
	lan_run(l, 2000);
	ck_assert_uint_eq(count_announcements(l), n);
	for (uint32_t m = 0; m < 3; m++) {
		lan_set_vip(l, m, 7, true);
		ck_assert_uint_ne(lan_holders(l, 7), 0);
		lan_run(l, 20);
	}
	lan_run(l, 2000);
	ck_assert_uint_eq(count_announcements(l), n + 3);
	lan_destroy(l);
}
END_TEST

// The first `n_disputed` VIPs may be unannounced, since a mux with a newer configuration may have deleted them.
static void check_one_holder_each(const struct lan *l, uint32_t n_disputed)
{
	for (uint32_t i = 0; i < N_VIPS; i++) {
		const uint32_t holders = lan_holders(l, i);
		ck_assert_msg(__builtin_popcount(holders) == 1, "VIP %u has the holders %u", i, holders);
		ck_assert(i < n_disputed || holders == 1u << l->cache[i]);
	}
}

START_TEST(a_mux_with_an_old_configuration_keeps_its_share_and_the_vips_that_only_it_has)
{
	struct lan *l = settled(false, 2);
	int8_t before[N_VIPS];
	memcpy(before, l->cache, sizeof before);
	for (uint32_t vip = 0; vip < 10; vip++) {
		l->muxes[0].store.version++;
		lan_set_vip(l, 0, vip, false);
		lan_run(l, 3000);
		check_one_holder_each(l, vip + 1);
		ck_assert_mem_eq(l->cache + vip + 1, before + vip + 1, N_VIPS - vip - 1);
	}
	lan_destroy(l);
}
END_TEST

START_TEST(muxes_of_two_histories_agree_on_one_holder_of_each_vip)
{
	for (uint32_t i = 0; i < 8; i++) {
		struct lan *l = settled(i % 2, 2 + i / 2 % 2);
		for (uint32_t m = 0; m < l->n_muxes; m++) {
			const uint32_t history = m % 2;
			l->muxes[m].store.version = i < 4 ? history : 7;
			lan_start(l, m);
			segment_set_vip(l->muxes[m].segment, history, NULL, false);
			l->muxes[m].segment->election.generation = 0; // it has never had that VIP
			lan_commit(l, m);
		}
		lan_run(l, 1000);
		check_one_holder_each(l, 2);
		for (uint32_t m = 0; m < l->n_muxes; m++) {
			lan_run(l, PROBATION_MS);
			lan_set_level(l, m, HELLO_DRAINING);
			lan_run(l, 300);
			check_one_holder_each(l, 2);
			ck_assert_uint_le(count_held(l, m), 1);
			lan_set_level(l, m, HELLO_SERVING);
			lan_run(l, 300);
			check_one_holder_each(l, 2);
			ck_assert_uint_gt(count_held(l, m), 1);
		}
		lan_destroy(l);
	}
}
END_TEST

START_TEST(muxes_one_step_of_the_keys_apart_agree_and_others_hold_everything)
{
	struct lan *l = settled(true, 2);
	for (uint32_t i = 0; i < 12; i++) {
		const uint32_t m = i < 8 ? i % 2 : 0;
		struct cluster_keys *keys = &l->muxes[m].store.keys;
		*keys = cluster_keys_step(keys, &(struct cluster_key){ .node = { true, { (uint8_t)(i / 2) } } });
		lan_commit(l, m);
		lan_run(l, 700);
		ck_assert(i >= 8 ||
		          l->muxes[0].segment->counters.hellos_refused + l->muxes[1].segment->counters.hellos_refused == 0);
	}
	ck_assert(count_held(l, 0) == N_VIPS && count_held(l, 1) == N_VIPS);
	lan_destroy(l);
}
END_TEST

START_TEST(a_hello_that_is_changed_or_meant_for_another_mux_is_refused)
{
	struct lan *l = settled(false, 3);
	const uint32_t n_bytes = l->hellos[0][1].len - ETH_BYTES - IP4_BYTES - sizeof(struct udp_header);
	for (uint32_t i = 1; i <= n_bytes; i++) {
		struct segment_frame f = l->hellos[0][1];
		f.data[f.len - i] ^= 1;
		lan_deliver(l, 1, &f);
	}
	lan_deliver(l, 1, &l->hellos[0][2]);
	ck_assert_uint_eq(l->muxes[1].segment->counters.hellos_refused, n_bytes + 1);
	lan_destroy(l);
}
END_TEST

// Returns true if the first `n_bytes` of the hello are a valid hello.
static bool is_valid_prefix(const struct segment *s, const struct hello *h, uint32_t n_bytes)
{
	uint8_t frame[SEGMENT_FRAME_BYTES];
	struct hello decoded;
	const struct parsed p = { .l3_off = ETH_BYTES,
		                      .l4_off = ETH_BYTES + IP4_BYTES,
		                      .l3_bytes = (uint16_t)(IP4_BYTES + sizeof(struct udp_header) + n_bytes) };
	(void)hello_encode(h, s->cluster_id, &s->keys.signing, &s->config.mac, frame);
	return hello_decode(frame, &p, s->cluster_id, &s->keys, &decoded);
}

// A mux of 0.7.0 greets a peer without bids until it has heard it, and sends all pages only to a peer with the flag.
START_TEST(only_a_first_greeting_may_lack_its_bids_and_all_bids_announce_pages)
{
	enum { AT_BIDS = HELLO_BYTES + 14, AT_FLAGS = AT_BIDS + 8, N_BYTES = AT_BIDS + 19, KNOWS_PAGES = 4 };
	struct lan *l = settled(false, 2);
	const struct segment *s = l->muxes[1].segment;
	for (uint64_t echo = 0; echo < 2; echo++) {
		const struct hello h = { .from = s->election.addr, .echo = echo };
		for (uint32_t n = 0; n <= N_BYTES; n++)
			ck_assert_int_eq(is_valid_prefix(s, &h, n), n == N_BYTES || (n == AT_BIDS && echo == 0));
	}
	ck_assert_uint_eq(l->hellos[0][1].data[ETH_BYTES + IP4_BYTES + sizeof(struct udp_header) + AT_FLAGS], KNOWS_PAGES);
	lan_destroy(l);
}
END_TEST

START_TEST(an_address_in_use_is_left_alone_but_a_latecomer_takes_no_vip_away)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct lan *l = lan_create(is_ip6, 1, 2, 1);
		const struct claim *claim = &l->muxes[0].segment->claims.items[0];
		l->has_squatter = true;
		lan_run(l, 10000);
		ck_assert(claim_has_conflict(claim) && l->cache[0] == -1 && lan_ask(l, 0, false) == 0 && l->cache[1] == 0);
		l->has_squatter = false;
		lan_run(l, 4100);
		ck_assert(!claim_has_conflict(claim) && lan_is_settled(l));
		lan_run(l, PROBATION_MS);
		l->has_squatter = true;
		lan_run(l, 62000);
		ck_assert(claim_has_conflict(claim) && lan_ask(l, 0, false) == 1);
		lan_destroy(l);
	}
}
END_TEST

START_TEST(a_new_vip_is_answered_for_at_once_and_announced_after_three_probes)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct lan *l = settled(is_ip6, 1);
		lan_create_vip(l, 0);
		ck_assert(lan_ask(l, 0, false) == 1 && !l->is_override && lan_ask(l, 0, true) == 0);
		for (uint32_t n = 1; n <= 3; n++) {
			ck_assert_uint_eq(l->n_probes, n);
			lan_run(l, 999);
			ck_assert_uint_eq(l->n_probes, n);
			lan_run(l, 1);
		}
		lan_run(l, 999);
		ck_assert_uint_eq(l->n_announcements, 0);
		lan_run(l, SLACK_MS);
		ck_assert_uint_gt(l->n_announcements, 0);
		ck_assert(lan_ask(l, 0, false) == 1 && l->is_override == is_ip6 && lan_ask(l, 0, true) == 1);
		lan_destroy(l);
	}
}
END_TEST

START_TEST(an_owner_that_wakes_during_the_probation_gets_its_address_and_its_neighbors_back)
{
	static const uint32_t naps_ms[] = { 1, 1500, 2500, TRIAL_MS + 500, 15000, 27000 };
	for (uint32_t i = 0; i < 4 * sizeof naps_ms / sizeof *naps_ms; i++) {
		const uint32_t nap_ms = naps_ms[i / 4];
		struct lan *l = settled(i % 2 == 1, i % 4 < 2 ? 1 : 3);
		lan_create_vip(l, 0);
		lan_run(l, nap_ms);
		ck_assert_uint_ge(lan_ask(l, 0, false), 1);
		l->has_squatter = true;
		lan_run(l, 2 * PROBATION_MS);
		ck_assert_msg(lan_holders(l, 0) == 0 && l->cache[0] == LAN_SQUATTER, "case %u", i);
		ck_assert(nap_ms > 2000 || l->n_announcements == 0);
		for (uint32_t m = 0; m < l->n_muxes; m++) {
			const struct claim *claim = &l->muxes[m].segment->claims.items[0];
			ck_assert(claim_has_conflict(claim) && claim->other.bytes[5] == LAN_SQUATTER);
		}
		l->has_squatter = false;
		lan_run(l, TRIAL_MS + SLACK_MS);
		ck_assert(lan_is_settled(l));
		lan_destroy(l);
	}
}
END_TEST

static bool is_held_by(struct lan *l, uint32_t mux)
{
	return lan_holders(l, 0) == 1u << mux && l->cache[0] == (int8_t)mux && lan_ask(l, 0, false) > 0;
}

START_TEST(a_vip_follows_the_machine_that_has_its_address)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct lan *l = settled(is_ip6, 3);
		lan_run(l, PROBATION_MS);
		const uint32_t elected = lan_holders(l, 0);
		for (uint32_t m = 0; m < l->n_muxes; m++) {
			lan_set_local(l, m, true);
			lan_run(l, SLACK_MS);
			ck_assert(is_held_by(l, m));
			lan_run(l, 61000);
			ck_assert(is_held_by(l, m) && lan_is_settled(l));
			lan_set_local(l, m, false);
		}
		lan_run(l, 1100 + SLACK_MS);
		ck_assert(lan_holders(l, 0) == elected && lan_is_settled(l));
		lan_destroy(l);
	}
}
END_TEST

START_TEST(a_keeper_keeps_its_vip_while_muxes_restart_and_loses_it_with_its_power)
{
	for (uint32_t i = 0; i < 6; i++) {
		const uint32_t keeper = i / 2;
		struct lan *l = lan_create(i % 2 != 0, 3, 1, i); // the muxes have not heard each other yet
		lan_set_local(l, keeper, true);
		lan_run(l, PROBATION_MS);
		ck_assert(is_held_by(l, keeper));
		for (uint32_t m = 0; m < l->n_muxes; m++) {
			ck_assert_int_eq(l->muxes[m].segment->claims.items[0].state, m == keeper ? CLAIM_ALONE : CLAIM_KEPT);
			l->muxes[m].is_up = false;
			lan_run(l, 5000);
			ck_assert(l->cache[0] == (int8_t)keeper && (lan_holders(l, 0) & ~(1u << keeper)) == 0);
			lan_start(l, m);
			lan_run(l, 1000);
			ck_assert_msg(is_held_by(l, keeper), "case %u, mux %u: holders %u, cache %d", i, m, lan_holders(l, 0),
			              l->cache[0]);
		}
		l->muxes[keeper].is_up = l->muxes[keeper].has_vip = false;
		lan_run(l, 1100 + SLACK_MS);
		ck_assert(lan_is_settled(l));
		lan_destroy(l);
	}
}
END_TEST

START_TEST(an_owner_that_answers_now_and_then_is_reported)
{
	struct lan *l = settled(false, 1);
	lan_create_vip(l, 0);
	for (int i = 0; i < 2; i++) {
		const uint32_t n = l->n_probes;
		l->has_squatter = true;
		while (l->n_probes == n)
			lan_run(l, 1);
		l->has_squatter = false;
		lan_run(l, 1500);
	}
	ck_assert(claim_has_conflict(&l->muxes[0].segment->claims.items[0]) && l->n_announcements == 0);
	lan_destroy(l);
}
END_TEST

START_TEST(a_machine_that_appears_after_the_probation_is_reported_and_gets_no_neighbor)
{
	struct lan *l = settled(false, 2);
	lan_create_vip(l, 0);
	lan_run(l, PROBATION_MS + SLACK_MS);
	const uint32_t holder = (uint32_t)l->cache[0];
	l->has_squatter = true;
	for (uint32_t ms = 0; ms < 70000; ms++) {
		if (ms == 65000) {
			ck_assert(claim_has_conflict(&l->muxes[holder].segment->claims.items[0]));
			lan_start(l, holder);
			ck_assert_uint_ge(lan_ask(l, 0, false), 1);
		}
		lan_run(l, 1);
		if (l->cache[0] == LAN_SQUATTER || (ms < 65000 && lan_holders(l, 0) == 0))
			ck_abort_msg("at %u ms", ms);
	}
	ck_assert(lan_is_settled(l));
	lan_destroy(l);
}
END_TEST

START_TEST(neither_a_takeover_nor_a_restart_waits_for_probes)
{
	struct lan *l = settled(false, 2);
	lan_create_vip(l, 0);
	lan_run(l, 500);
	ck_assert_uint_eq(lan_ask(l, 0, false), 1);
	const uint32_t holder = (uint32_t)l->cache[0];
	l->muxes[holder].is_up = false;
	lan_run(l, TAKEOVER_MS);
	ck_assert(lan_is_settled(l));
	l->muxes[1 - holder].is_up = false;
	lan_start(l, holder);
	lan_run(l, CLAIM_SHORT_PROBING_US / 1000 + 1);
	ck_assert(lan_is_settled(l));
	lan_destroy(l);
}
END_TEST

START_TEST(a_mux_that_starts_takes_no_unknown_mux_for_a_foreign_machine)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct lan *l = settled(is_ip6, 2);
		for (uint32_t m = 0; m < 2; m++) {
			struct change forget = test_delete(OBJECT_MUX, m == 0 ? "b" : "a");
			ck_assert_int_eq(store_apply(&l->muxes[m].store, &forget), 0);
		}
		lan_commit(l, 0);
		lan_start(l, 1);
		lan_run(l, 300);
		ck_assert_uint_eq(count_held(l, 1), N_VIPS);
		lan_destroy(l);
	}
}
END_TEST

START_TEST(a_latecomer_takes_no_vip_away_while_the_muxes_restart_in_turn)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct lan *l = settled(is_ip6, 2);
		lan_run(l, TRIAL_MS);
		l->has_squatter = true;
		for (uint32_t i = 0; i < 4; i++) {
			lan_start(l, i % 2);
			lan_run(l, 300);
			ck_assert_uint_eq(lan_ask(l, 0, false), 1);
			lan_run(l, 2000);
			ck_assert(lan_is_settled(l));
		}
		lan_destroy(l);
	}
}
END_TEST

START_TEST(all_muxes_leave_an_address_in_use_alone_but_a_single_answer_delays_them_briefly)
{
	for (int stays = 0; stays < 2; stays++) {
		struct lan *l = lan_create(false, 3, 1, 1);
		l->has_squatter = true;
		lan_run(l, 50);
		l->has_squatter = stays;
		lan_run(l, stays ? 5000 : 850);
		ck_assert(stays ? l->cache[0] == -1 && lan_holders(l, 0) == 0 : lan_is_settled(l));
		lan_destroy(l);
	}
}
END_TEST

START_TEST(a_mux_that_cannot_receive_keeps_no_neighbor)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct lan *l = settled(is_ip6, 3);
		uint32_t lost_ms = 0;
		l->loss_percent[1][0] = l->loss_percent[2][0] = 100;
		lan_run(l, 700);
		for (uint32_t ms = 0; ms < 70000; ms++) {
			if (ms == 5000)
				lan_start(l, 0); // it cannot resolve its peers, so even its hellos end
			lan_run(l, 1);
			lost_ms = memchr(l->cache, 0, N_VIPS) != NULL ? lost_ms + 1 : 0;
			if (lost_ms > 45)
				ck_abort_msg("at %u ms", ms);
		}
		lan_destroy(l);
	}
}
END_TEST

START_TEST(muxes_that_refuse_each_others_hellos_do_not_answer_each_other_for_ever)
{
	struct lan *l = settled(false, 2);
	l->muxes[0].store.keys = cluster_keys_begin((struct cluster_key[]){ { .bytes = "third" }, { .bytes = "fourth" } });
	lan_commit(l, 0);
	lan_run(l, 3000);
	const uint64_t n = count_announcements(l);
	lan_run(l, 60000);
	ck_assert_uint_eq(count_announcements(l), n + 4 * N_VIPS);
	lan_destroy(l);
}
END_TEST

START_TEST(a_mux_without_vips_in_its_subnet_sends_nothing)
{
	static const char *const outside[] = { "10.1.0.5", "10.0.0.0", "10.0.255.255", "2001:db8::5" };
	struct lan *l = lan_create(false, 2, 0, 1);
	for (uint32_t i = 0; i < 4; i++) {
		const struct ip_addr vip = test_addr(outside[i]);
		segment_set_vip(l->muxes[0].segment, i, &vip, false);
	}
	lan_commit(l, 0);
	lan_run(l, 2000);
	ck_assert_uint_eq(l->muxes[0].n_sent, 0);
	lan_destroy(l);
}
END_TEST

START_TEST(the_most_vips_are_announced_at_a_pace_and_those_that_moved_come_first)
{
	struct lan *l = lan_create(false, 2, LIMIT_VIPS, 1);
	lan_run(l, 55000);
	ck_assert(lan_is_settled(l));
	const uint32_t ms = count_held(l, 0) * 1000 / CLAIM_FRAMES_PER_S;
	l->muxes[0].is_up = false;
	lan_run(l, ms - 200);
	ck_assert(count_held(l, 1) == LIMIT_VIPS && !lan_is_settled(l));
	lan_run(l, 400);
	ck_assert(lan_is_settled(l));
	lan_destroy(l);
}
END_TEST

START_TEST(the_most_muxes_agree_on_one_holder)
{
	static struct election e;
	struct ip_addr peers[LIMIT_MUXES];
	uint32_t n_holders[N_VIPS] = { 0 };
	const struct mono_time now = { 0 };
	for (uint32_t m = 0; m < LIMIT_MUXES; m++) {
		for (uint32_t k = 0; k < LIMIT_MUXES; k++)
			peers[k] = ip_addr_from_v4(be32_from(0x0a000001 + (m + k) % LIMIT_MUXES));
		election_init(&e, &peers[0], m);
		election_set_peers(&e, peers + 1, LIMIT_MUXES - 1, now);
		election_set_digest(&e, 7, now);
		election_set_level(&e, HELLO_SERVING);
		for (uint32_t k = 0; k < e.n_peers; k++)
			election_on_hello(
				&e, &e.peers[k],
				&(struct hello){
					.level = HELLO_SERVING, .echo = e.stamp_base, .digest = 7, .penalties = PENALTIES_NEUTRAL },
				now);
		for (uint32_t i = 0; i < N_VIPS; i++)
			n_holders[i] += election_hold(&e, (struct election_vip){ .hash = i, .generation = 1 }) == HOLD_FULL;
	}
	for (uint32_t i = 0; i < N_VIPS; i++)
		ck_assert_uint_eq(n_holders[i], 1);
}
END_TEST

START_TEST(a_private_vip_is_held_although_it_lies_outside_the_subnet)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct lan *l = lan_create(is_ip6, 1, 0, 1);
		struct cluster_settings *settings = &l->muxes[0].store.settings;
		struct announce_status status = { .routing = ROUTING_NONE, .n_network_prefixes = 2 };
		const struct ip_addr vips[] = { test_addr("198.18.0.5"), test_addr("fd00:a::5") };
		ck_assert(ip_prefix_parse("198.18.0.0/15", &status.network_prefixes[0], NULL) == 0 &&
		          ip_prefix_parse("fd00:a::/40", &status.network_prefixes[1], NULL) == 0);
		settings->n_network_prefixes = 2;
		memcpy(settings->network_prefixes, status.network_prefixes, sizeof settings->network_prefixes);
		*(is_ip6 ? &status.subnet6 : &status.subnet) = l->muxes[0].segment->config.subnet;
		for (uint32_t i = 0; i < 2; i++)
			segment_set_vip(l->muxes[0].segment, i, &vips[i], false);
		lan_commit(l, 0);
		lan_run(l, 2000);
		ck_assert(count_held(l, 0) == 1 && claim_is_held(&l->muxes[0].segment->claims.items[is_ip6]));
		ck_assert(announce_is_possible(&status, &vips[is_ip6], true));
		ck_assert(!announce_is_possible(&status, &vips[!is_ip6], true));
		lan_destroy(l);
	}
}
END_TEST

SUITE_MAIN("segment", the_most_muxes_agree_on_one_holder, a_mux_that_starts_takes_no_unknown_mux_for_a_foreign_machine,
           vips_spread_and_their_holder_answers_defends_and_announces_them,
           only_the_vips_of_a_dead_mux_move_although_its_hellos_are_replayed,
           a_draining_mux_answers_until_another_one_does,
           a_new_vip_is_answered_for_at_once_and_announced_after_three_probes,
           an_owner_that_wakes_during_the_probation_gets_its_address_and_its_neighbors_back,
           an_owner_that_answers_now_and_then_is_reported, a_vip_follows_the_machine_that_has_its_address,
           a_keeper_keeps_its_vip_while_muxes_restart_and_loses_it_with_its_power,
           a_machine_that_appears_after_the_probation_is_reported_and_gets_no_neighbor,
           neither_a_takeover_nor_a_restart_waits_for_probes,
           a_holder_wins_its_neighbors_back_after_a_suspicion_that_it_never_noticed,
           a_holder_announces_again_when_a_mux_dies_that_held_its_vips_in_doubt,
           an_update_that_reaches_the_muxes_one_by_one_disturbs_no_other_vip,
           a_mux_with_an_old_configuration_keeps_its_share_and_the_vips_that_only_it_has,
           muxes_of_two_histories_agree_on_one_holder_of_each_vip,
           muxes_one_step_of_the_keys_apart_agree_and_others_hold_everything,
           only_a_first_greeting_may_lack_its_bids_and_all_bids_announce_pages,
           a_hello_that_is_changed_or_meant_for_another_mux_is_refused,
           an_address_in_use_is_left_alone_but_a_latecomer_takes_no_vip_away,
           a_latecomer_takes_no_vip_away_while_the_muxes_restart_in_turn,
           all_muxes_leave_an_address_in_use_alone_but_a_single_answer_delays_them_briefly,
           a_mux_that_cannot_receive_keeps_no_neighbor,
           muxes_that_refuse_each_others_hellos_do_not_answer_each_other_for_ever,
           a_mux_without_vips_in_its_subnet_sends_nothing,
           the_most_vips_are_announced_at_a_pace_and_those_that_moved_come_first,
           a_private_vip_is_held_although_it_lies_outside_the_subnet)
