// Snapshots that are taken part by part and applied in slices, against stores that get them whole.
#include "mux/core/tables/staged_update.h"

#include "common/base/memory.h"
#include "tests/support/cloud.h"
#include "tests/support/suite.h"

enum { SLICE = 16 };

static void fill(struct store *s, const struct cloud *c, bool is_of_mux)
{
	struct change_list list = { 0 };
	store_init(s);
	s->has_brief_dips = is_of_mux;
	for (uint32_t cursor = 0; cloud_next(c, &cursor, SLICE, &list); change_list_fini(&list))
		ck_assert_int_eq(store_apply_update(s, &list, false, 1), 0);
}

static void stage(struct staged_update *u, const struct store *s, const struct cloud *c)
{
	struct change_list list = { 0 };
	staged_update_begin(u, true);
	for (uint32_t cursor = 0; cloud_next(c, &cursor, SLICE, &list); change_list_fini(&list))
		ck_assert_int_eq(staged_update_add(u, s, &list), 0);
}

static void check_holds(const struct store *s, const struct cloud *c)
{
	struct store want;
	fill(&want, c, false);
	ck_assert(store_equal(s, &want));
	store_fini(&want);
}

START_TEST(a_snapshot_replaces_whatever_the_store_had)
{
	unsigned seed = test_seed();
	struct cloud c = cloud_default(2);
	struct store s;
	fill(&s, &c, true);
	for (int round = 0; round < 20; round++) {
		struct staged_update u;
		c = cloud_default(2 + 2 * ((unsigned)rand_r(&seed) % 3));
		c.has_ip6 = rand_r(&seed) % 2;
		c.has_vias = c.has_ip6 && rand_r(&seed) % 2;
		c.has_snat = rand_r(&seed) % 2;
		c.has_prefixes = rand_r(&seed) % 2;
		stage(&u, &s, &c);
		for (bool is_done = false; !is_done;) {
			const int n_dips = (int)s.dips.n;
			ck_assert_int_eq(staged_update_apply(&u, &s, SLICE, &is_done), 0);
			ck_assert_int_le(abs((int)s.dips.n - n_dips), SLICE);
		}
		staged_update_fini(&u);
		check_holds(&s, &c);
	}
	store_fini(&s);
}
END_TEST

START_TEST(objects_that_the_store_has_are_not_held_twice)
{
	const struct cloud c = cloud_default(8);
	struct staged_update u;
	struct store s;
	fill(&s, &c, true);
	stage(&u, &s, &c);
	ck_assert_uint_eq(u.n_kept, 1); // the settings
	staged_update_fini(&u);
	store_fini(&s);
}
END_TEST

START_TEST(a_snapshot_that_breaks_off_or_lacks_memory_changes_nothing)
{
	const struct cloud c = cloud_default(2);
	const struct cloud other = cloud_default(4);
	struct staged_update u;
	struct store s;
	fill(&s, &c, true);
	stage(&u, &s, &other);
	struct change vip = cloud_put_vip(&other, 0, false, 7);
	memory_fail_after(0);
	ck_assert_int_eq(staged_update_add(&u, &s, &(struct change_list){ .n = 1, .items = &vip }), ERR_NO_MEMORY);
	change_fini(&vip);
	staged_update_fini(&u);
	check_holds(&s, &c);
	store_fini(&s);
}
END_TEST

SUITE_MAIN("mux staged update", a_snapshot_replaces_whatever_the_store_had,
           objects_that_the_store_has_are_not_held_twice, a_snapshot_that_breaks_off_or_lacks_memory_changes_nothing)
