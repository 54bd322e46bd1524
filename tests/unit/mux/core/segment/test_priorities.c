// Pools that allow only some muxes, and that prefer some.
#include "tests/support/suite.h"

#include "tests/unit/mux/core/segment/lan.h"

enum { N_MUXES = 3, N_VIPS = 300, MOST_PLACEMENTS = 2 * PRIORITIES_MAX };

static int weights[MOST_PLACEMENTS][N_MUXES]; // -1: barred

static void configure(struct lan *l, uint32_t n_placements, bool stays_at_holder)
{
	for (uint32_t m = 0; m < l->n_muxes; m++) {
		for (uint32_t vip = 0; vip < l->n_vips; vip++) {
			const int weight = weights[vip % n_placements][m];
			const struct vip_service service = { .placement = 1 + vip % n_placements,
				                                 .weight = (int16_t)weight,
				                                 .is_barred = weight < 0,
				                                 .stays_at_holder = stays_at_holder };
			claims_set_service(&l->muxes[m].segment->claims, vip, service);
		}
		lan_commit(l, m);
	}
}

// A bit for each running mux with at least this weight.
static uint32_t muxes_with(const struct lan *l, uint32_t placement, int least)
{
	uint32_t muxes = 0;
	for (uint32_t m = 0; m < N_MUXES; m++)
		muxes |= (uint32_t)(l->muxes[m].is_up && weights[placement][m] >= least) << m;
	return muxes;
}

static void check_holders(const struct lan *l, uint32_t n_placements)
{
	for (uint32_t vip = 0; vip < l->n_vips; vip++) {
		const uint32_t holders = lan_holders(l, vip);
		const uint32_t allowed = muxes_with(l, vip % n_placements, 0);
		ck_assert_uint_eq(holders & ~allowed, 0);
		ck_assert_int_eq(holders != 0, allowed != 0);
		if (n_placements > PRIORITIES_MAX || holders == 0)
			continue;
		ck_assert_uint_eq(holders, 1u << l->cache[vip]);
		ck_assert_uint_eq(muxes_with(l, vip % n_placements, weights[vip % n_placements][l->cache[vip]] + 1), 0);
	}
}

START_TEST(the_heaviest_allowed_mux_holds_each_vip_and_none_is_lost_beyond_the_limit)
{
	unsigned seed = test_seed();
	for (uint32_t n_placements = PRIORITIES_MAX; n_placements <= MOST_PLACEMENTS; n_placements += PRIORITIES_MAX) {
		struct lan *l = lan_create(seed % 2, N_MUXES, N_VIPS, seed);
		for (int round = 0; round < 4; round++) {
			for (uint32_t p = 0; p < n_placements; p++) {
				weights[p][0] = rand_r(&seed) % 2 == 0 ? -1 : 1; // its list is full
				for (uint32_t m = 1; m < N_MUXES; m++)
					weights[p][m] = rand_r(&seed) % 4 - 1;
			}
			configure(l, n_placements, false);
			lan_run(l, 2000);
			check_holders(l, n_placements);
		}
		l->muxes[1].is_up = false;
		lan_run(l, 500);
		check_holders(l, n_placements);
		lan_destroy(l);
	}
}

static uint32_t holders_after(struct lan *l, uint32_t ms)
{
	lan_run(l, ms);
	return lan_holders(l, 0);
}

START_TEST(a_drain_and_a_failed_backend_outweigh_a_weight_but_not_a_bar)
{
	for (int stays_at_holder = 0; stays_at_holder < 2; stays_at_holder++) {
		struct lan *l = lan_create(false, N_MUXES, 1, test_seed());
		for (uint32_t m = 0; m < N_MUXES; m++) {
			for (uint32_t k = 0; k < N_MUXES; k++)
				weights[0][k] = k == m ? 0 : -1;
			configure(l, 1, stays_at_holder);
			ck_assert_uint_eq(holders_after(l, m == 0 ? 5000 : 20), 1u << m);
		}
		weights[0][1] = 50;
		configure(l, 1, stays_at_holder);
		ck_assert_uint_eq(holders_after(l, 2 * ROLES_PREFER_US / 1000), 2);
		lan_set_level(l, 1, HELLO_DRAINING);
		ck_assert_uint_eq(holders_after(l, 100), 4);
		lan_set_level(l, 2, HELLO_OUT);
		ck_assert_uint_eq(holders_after(l, 100), 2);
		lan_set_level(l, 1, HELLO_SERVING);
		lan_set_level(l, 2, HELLO_SERVING);
		const struct vip_service failed = {
			.placement = 1, .weight = 50, .shortfall = SHORTFALL_TOTAL, .stays_at_holder = stays_at_holder
		};
		claims_set_service(&l->muxes[1].segment->claims, 0, failed);
		lan_commit(l, 1);
		ck_assert_uint_eq(holders_after(l, 100), 4);
		lan_destroy(l);
	}
}

SUITE_MAIN("priorities", the_heaviest_allowed_mux_holds_each_vip_and_none_is_lost_beyond_the_limit,
           a_drain_and_a_failed_backend_outweigh_a_weight_but_not_a_bar)
