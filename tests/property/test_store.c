// The store and its views against plain arrays, over several pages, while allocations fail.
#include "common/base/memory.h"
#include "common/model/objects/store.h"
#include "tests/support/suite.h"

enum { N_KEYS = 6 * PAGED_ARRAY_PAGE, N_VIEWS = 4, N_STEPS = 40000 };

struct pair {
	struct store store;
	uint32_t ranks[N_KEYS]; // of each DIP; 0: absent
};

static struct ip_addr addr_of(uint32_t key)
{
	return ip_addr_from_v4(be32_from(0x0a000000 + key));
}

static void put(struct pair *p, uint32_t key, uint32_t rank)
{
	const struct ip_addr addr = addr_of(key);
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &addr),
		                .is_delete = rank == 0,
		                .dip = { .dip = addr, .rank = rank } };
	for (uint64_t n = 0;; n++) {
		memory_fail_after(n);
		if (store_apply(&p->store, &c) == 0)
			break;
		const struct dip_info *kept = store_lookup_dip(&p->store, &addr);
		ck_assert_uint_eq(kept != NULL ? kept->rank : 0, p->ranks[key]);
	}
	memory_fail_after(UINT64_MAX);
	p->ranks[key] = rank;
}

static void compare(const struct pair *p)
{
	struct store_cursor cursor = { 0 };
	struct change c;
	uint32_t n = 0;
	for (uint32_t key = 0; key < N_KEYS; key++) {
		const struct object_key k = { .kind = OBJECT_DIP, .addr = addr_of(key) };
		ck_assert_uint_eq(store_seek(&p->store.dips, &k), n);
		const struct dip_info *dip = p->ranks[key] != 0 ? store_dip(&p->store, n++) : NULL;
		ck_assert_ptr_eq(store_lookup_dip(&p->store, &k.addr), dip);
		ck_assert(dip == NULL || (store_walk(&p->store, &cursor, &c) && c.dip.rank == p->ranks[key]));
	}
	ck_assert(!store_walk(&p->store, &cursor, &c));
	ck_assert_uint_le(p->store.dips.n_pages, 4 * n / PAGED_ARRAY_PAGE + 1);
}

static void freeze(const struct pair *p, struct pair *view)
{
	compare(view);
	store_fini(&view->store);
	memcpy(view->ranks, p->ranks, sizeof p->ranks);
	uint64_t n = 0;
	do
		memory_fail_after(n++);
	while (store_freeze(&p->store, &view->store) != 0);
	memory_fail_after(UINT64_MAX);
}

START_TEST(views_keep_their_objects_while_the_store_grows_shrinks_and_ends)
{
	static struct pair live;
	static struct pair views[N_VIEWS];
	unsigned seed = test_seed();
	for (uint32_t step = 1; step <= N_STEPS; step++) {
		const bool is_put = rand_r(&seed) % 100 < (step < N_STEPS / 2 ? 90 : 2);
		put(&live, (uint32_t)rand_r(&seed) % N_KEYS, is_put ? step : 0);
		if (step % 1500 == 0)
			freeze(&live, &views[rand_r(&seed) % N_VIEWS]);
	}
	compare(&live);
	store_fini(&live.store);
	for (int i = 0; i < N_VIEWS; i++) {
		compare(&views[i]);
		store_fini(&views[i].store);
	}
}
END_TEST

START_TEST(objects_that_come_in_order_fill_their_pages)
{
	static struct pair p;
	for (uint32_t key = 0; key < N_KEYS; key++)
		put(&p, key, 1);
	compare(&p);
	ck_assert_uint_eq(p.store.dips.n_pages, N_KEYS / PAGED_ARRAY_PAGE);
	for (uint32_t key = 0; key < N_KEYS; key++)
		put(&p, key, 0);
	ck_assert_uint_eq(p.store.dips.n_pages, 0);
	store_fini(&p.store);
}
END_TEST

SUITE_MAIN("store", views_keep_their_objects_while_the_store_grows_shrinks_and_ends,
           objects_that_come_in_order_fill_their_pages)
