// Muxes whose backends fail and return, and VIPs that stay at their holder.
#include "tests/support/suite.h"

#include "tests/unit/mux/core/segment/lan.h"

enum { TENURE_MS = SUCCESSION_COVER_US / 1000 + 2000, N_EXACT = 2 * PENALTIES_LISTED_MAX };

static void set_service(struct lan *l, uint32_t mux, uint32_t vip, struct vip_service service)
{
	claims_set_service(&l->muxes[mux].segment->claims, vip, service);
	l->muxes[mux].due = l->now;
}

static uint32_t holder_after(struct lan *l, uint32_t ms)
{
	lan_run(l, ms);
	ck_assert(lan_is_settled(l));
	return (uint32_t)l->cache[0];
}

START_TEST(each_vip_goes_to_a_mux_that_can_serve_it_and_has_one_holder_even_beyond_the_limit)
{
	unsigned seed = test_seed();
	for (uint32_t n_vips = N_EXACT; n_vips <= 2 * N_EXACT; n_vips += N_EXACT) {
		struct lan *l = lan_create(seed % 2, 3, n_vips, seed);
		for (int round = 0; round < 8; round++) {
			uint32_t able[2 * N_EXACT]; // a bit for each mux
			for (uint32_t vip = 0; vip < n_vips; vip++) {
				able[vip] = round == 0 ? vip % 8 : (uint32_t)rand_r(&seed) % 8;
				for (uint32_t m = 0; m < 3; m++)
					set_service(l, m, vip,
					            (struct vip_service){ .shortfall = (able[vip] >> m & 1) != 0 ? SHORTFALL_NONE
					                                                                         : SHORTFALL_TOTAL });
			}
			(void)holder_after(l, 2000);
			for (uint32_t vip = 0; n_vips == N_EXACT && vip < n_vips; vip++)
				ck_assert(able[vip] == 0 || (lan_holders(l, vip) & able[vip]) != 0);
		}
		lan_destroy(l);
	}
}

// `servers` has a bit for each mux whose server has a backend.
static void place_backends(struct lan *l, uint32_t vip, uint32_t servers)
{
	struct vip_service service = { .stays_at_holder = true, .absent_servers = UINT32_MAX };
	for (uint32_t m = 0; m < l->n_muxes; m++)
		if ((servers >> m & 1) != 0)
			service.absent_servers &= ~l->muxes[m].segment->election.server_bits;
	for (uint32_t m = 0; m < l->n_muxes; m++) {
		service.shortfall = (servers >> m & 1) != 0 ? SHORTFALL_NONE : SHORTFALL_TOTAL;
		set_service(l, m, vip, service);
	}
}

START_TEST(without_bids_hundreds_of_holders_follow_their_backends_and_then_stay)
{
	enum { N = 500 };
	unsigned seed = test_seed();
	struct lan *l = lan_create(true, 3, N, seed);
	l->muxes[2].lacks_bids = true;
	l->n_bids_left = BIDS_PER_PAGE;
	lan_start(l, 2);
	uint32_t servers[N];
	for (int round = 0; round < 2; round++) {
		for (uint32_t vip = 0; vip < N; vip++) {
			servers[vip] = 1 + (uint32_t)rand_r(&seed) % 7;
			place_backends(l, vip, servers[vip]);
		}
		for (uint32_t m = 0; m < 3; m++)
			lan_commit(l, m);
		(void)holder_after(l, 5500);
		for (uint32_t vip = 0; vip < N; vip++)
			ck_assert_msg((lan_holders(l, vip) & servers[vip]) != 0, "VIP %u in round %d", vip, round);
	}
	int8_t before[N];
	memcpy(before, l->cache, sizeof before);
	(void)holder_after(l, 2 * TENURE_MS);
	ck_assert_mem_eq(before, l->cache, sizeof before);
	lan_destroy(l);
}

// ---- tenure, which decides between muxes without bids ----

static const struct vip_service serving = { .stays_at_holder = true };

static void commit_service(struct lan *l, uint32_t mux, struct vip_service service)
{
	set_service(l, mux, 0, service);
	lan_commit(l, mux);
}

static void restart_after(struct lan *l, uint32_t mux, uint32_t ms)
{
	l->muxes[mux].is_up = false;
	ck_assert_uint_ne(holder_after(l, ms), mux);
	lan_start(l, mux);
	l->muxes[mux].segment->claims.items[0].hold = HOLD_NONE; // a real mux knows the service from its first step
	commit_service(l, mux, serving);
}

static struct lan *create_site(uint32_t n_muxes)
{
	struct lan *l = lan_create(true, n_muxes, 1, 1);
	for (uint32_t m = 0; m < n_muxes; m++)
		l->muxes[m].lacks_bids = true;
	const uint32_t holder = holder_after(l, 2000);
	for (uint32_t m = 0; m < n_muxes; m++)
		commit_service(l, m, serving);
	ck_assert_uint_eq(holder_after(l, TENURE_MS), holder);
	return l;
}

START_TEST(a_vip_returns_after_a_restart_but_not_after_a_loss)
{
	for (uint32_t n = 2; n <= 3; n++) {
		struct lan *l = create_site(n);
		const uint32_t favourite = holder_after(l, 0);
		restart_after(l, favourite, TENURE_MS);
		const uint32_t successor = holder_after(l, 4000);
		ck_assert_uint_ne(successor, favourite);
		for (uint32_t i = 0; i < 2 * n; i++) { // as in two upgrades
			restart_after(l, i % n, 10000);
			ck_assert_uint_eq(holder_after(l, 4000), successor);
		}
		lan_destroy(l);
	}
}

START_TEST(a_vip_returns_after_a_restart_of_the_agent_but_not_of_the_service)
{
	for (int i = 0; i < 4; i++) {
		const bool is_agent = i % 2 == 1;
		const struct vip_service failed = { .shortfall = SHORTFALL_TOTAL,
			                                .stays_at_holder = true,
			                                .awaits_agent = is_agent };
		struct lan *l = create_site(2);
		if (i >= 2) // the hash then favours the standby
			restart_after(l, holder_after(l, 0), TENURE_MS);
		const uint32_t first = holder_after(l, 4000);
		commit_service(l, 1 - first, failed); // the standby restarts first
		commit_service(l, 1 - first, serving);
		commit_service(l, first, failed);
		ck_assert_uint_ne(holder_after(l, 50), first);
		lan_run(l, 3000);
		commit_service(l, first, serving);
		for (int ms = 0; ms < 3 * TENURE_MS; ms += 1000)
			ck_assert_int_eq(holder_after(l, 1000) == first, is_agent);
		lan_destroy(l);
	}
}

// Two muxes that learn of one change in different order may both take the VIP for a moment.
START_TEST(the_holder_corrects_a_late_announcement_of_another_mux)
{
	struct lan *l = create_site(2);
	const uint32_t holder = holder_after(l, 505); // between two hellos
	struct lan_mux *other = &l->muxes[1 - holder];
	other->segment->claims.items[0].hold = HOLD_FULL;
	other->segment->claims.items[0].announce_at = other->segment->claims.due = other->due = l->now;
	lan_run(l, 2);
	ck_assert_int_eq(l->cache[0], 1 - holder);
	other->segment->claims.items[0].hold = HOLD_NONE;
	ck_assert_uint_eq(holder_after(l, 2 * CLAIM_PAUSE_US / 1000), holder);
	lan_destroy(l);
}

SUITE_MAIN("penalties", without_bids_hundreds_of_holders_follow_their_backends_and_then_stay,
           the_holder_corrects_a_late_announcement_of_another_mux,
           each_vip_goes_to_a_mux_that_can_serve_it_and_has_one_holder_even_beyond_the_limit,
           a_vip_returns_after_a_restart_but_not_after_a_loss,
           a_vip_returns_after_a_restart_of_the_agent_but_not_of_the_service)
