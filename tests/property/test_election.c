// Muxes of a segment under random loss, one-way cuts, deaths, restarts, drains and differing VIPs.
#include "tests/support/suite.h"

#include "tests/unit/mux/core/segment/lan.h"

enum { N_VIPS = 12, N_ROUNDS = 60, N_FAULTS = 25 };

static uint32_t pick(struct lan *l, uint32_t n)
{
	return (uint32_t)rand_r(&l->seed) % n;
}

// Returns the milliseconds for which the other muxes may not know of it.
static uint32_t make_fault(struct lan *l)
{
	static const uint8_t losses[] = { 0, 0, 30, 70, 100 };
	const uint32_t m = pick(l, LAN_MUXES);
	switch (pick(l, 8)) {
	case 0: l->muxes[m].is_up = false; break;
	case 1: lan_start(l, m); break;
	case 2: lan_set_level(l, m, (enum hello_level)pick(l, 3)); break;
	case 3:
		l->muxes[m].store.version += pick(l, 2);
		lan_set_vip(l, m, pick(l, N_VIPS), pick(l, 2) == 0);
		return (ELECTION_GRACE_US + 2 * ELECTION_DEAD_US) / 1000;
	default: l->loss_percent[m][pick(l, LAN_MUXES)] = losses[pick(l, 5)]; return 0;
	}
	return ELECTION_DEAD_US / 1000 + 2;
}

static bool can_be_held(const struct lan *l, uint32_t vip)
{
	for (const struct lan_mux *m = l->muxes; m < l->muxes + LAN_MUXES; m++)
		if (m->is_up && m->segment->election.level != HELLO_OUT && m->segment->claims.items[vip].generation != 0)
			return true;
	return false;
}

static void heal(struct lan *l)
{
	memset(l->loss_percent, 0, sizeof l->loss_percent);
	for (uint32_t m = 0; m < LAN_MUXES; m++) {
		if (!l->muxes[m].is_up)
			lan_start(l, m);
		lan_set_level(l, m, HELLO_SERVING);
		for (uint32_t i = 0; i < N_VIPS; i++)
			lan_set_vip(l, m, i, true);
	}
}

START_TEST(every_vip_keeps_a_holder_under_any_loss_and_ends_with_one)
{
	const unsigned seed = test_seed();
	for (unsigned round = 0; round < N_ROUNDS; round++) {
		struct lan *l = lan_create(round % 2 == 1, LAN_MUXES, N_VIPS, seed + round);
		uint32_t unknown_ms = 0;
		for (uint32_t fault = 0; fault < N_FAULTS; fault++) {
			const uint32_t ms = make_fault(l);
			unknown_ms = ms > unknown_ms ? ms : unknown_ms;
			for (uint32_t left = pick(l, 2) == 0 ? pick(l, 50) : pick(l, 1500); left > 0; left--) {
				lan_run(l, 1);
				unknown_ms -= unknown_ms > 0;
				for (uint32_t i = 0; unknown_ms == 0 && i < N_VIPS; i++)
					ck_assert_msg((lan_holders(l, i) != 0) == can_be_held(l, i), "round %u, fault %u, VIP %u", round,
					              fault, i);
			}
		}
		heal(l);
		lan_run(l, 4000);
		ck_assert_msg(lan_is_settled(l), "round %u", round);
		lan_destroy(l);
	}
}
END_TEST

SUITE_MAIN("election", every_vip_keeps_a_holder_under_any_loss_and_ends_with_one)
