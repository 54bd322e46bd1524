// Tables that are changed in place against tables that are made from scratch, through random changes; both of the pair.
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/memory.h"
#include "mux/core/tables/family.h"
#include "mux/core/tables/vip_lines.h"
#include "tests/support/cloud.h"
#include "tests/unit/mux/fixture.h"

enum { N_VIPS = 40, N_STEPS = 400 };

static unsigned pick(unsigned *seed, unsigned n)
{
	return (unsigned)rand_r(seed) % n;
}

// ---- equality ----

static void check_entry(const struct vip_entry *a, const struct vip_entry *b)
{
	ck_assert_ptr_nonnull(a);
	ck_assert_ptr_nonnull(b);
	ck_assert(a->key == b->key && a->slot == b->slot && a->traits == b->traits && a->n_buckets == b->n_buckets);
	if (b->owners == NULL) {
		ck_assert_ptr_null(a->owners);
		ck_assert_ptr_eq(a->snat, b->snat);
		return;
	}
	const struct endpoint_dips *x = a->dips;
	const struct endpoint_dips *y = b->dips;
	ck_assert_mem_eq(a->owners, b->owners, a->n_buckets << (a->traits & ENDPOINT_IS_WIDE));
	ck_assert_uint_eq(x->n, y->n);
	ck_assert_mem_eq(x->items, y->items, x->n * sizeof x->items[0]);
}

static void check_vip_policies(const struct vip_policies *a, const struct vip_policies *b)
{
	ck_assert(a->n_with_policy == b->n_with_policy && a->n_limited == b->n_limited && a->n_endpoints == b->n_endpoints);
	ck_assert_mem_eq(a->bins, b->bins, sizeof a->bins);
	for (uint32_t slot = 0; slot < b->n_slots; slot++) {
		const struct vip_policy *x = &a->vips[slot];
		ck_assert_mem_eq(x, &b->vips[slot], sizeof *x);
		if (x->limits_idx != 0)
			ck_assert_mem_eq(&a->limits[x->limits_idx], &b->limits[x->limits_idx], sizeof *a->limits);
	}
	for (uint32_t i = 0; i <= b->mask; i++) {
		const struct endpoint_policy *y = &b->endpoints[i];
		const struct endpoint_policy *x = y->key == 0 ? NULL : vip_policies_lookup(a, y->key);
		if (y->key != 0)
			ck_assert(x != NULL && x->slot == y->slot && x->list->n_rules == y->list->n_rules);
	}
}

static void check_senders(const struct pin_senders *a, const struct pin_senders *b)
{
	const struct pin_sender *senders = b->items.items;
	ck_assert_uint_eq(a->items.n, b->items.n);
	ck_assert(memcmp(a->is_taken, b->is_taken, sizeof a->is_taken) == 0);
	for (uint32_t i = 0; i < b->items.n; i++)
		ck_assert_uint_eq(pin_senders_lookup(a, senders[i].addr), senders[i].slot);
}

static bool have_same_items(const struct keyed_array *a, const struct keyed_array *b)
{
	for (uint32_t i = 0; i < b->n; i++) {
		const void *item = keyed_array_lookup(a, keyed_array_at(b, i));
		if (item == NULL || memcmp(item, keyed_array_at(b, i), b->item_bytes) != 0)
			return false;
	}
	return a->n == b->n;
}

static void check_speakers(const struct speakers *a, const struct speakers *b)
{
	ck_assert(have_same_items(&a->dips, &b->dips) && have_same_items(&a->vias, &b->vias));
	ck_assert(have_same_items(&a->hosts, &b->hosts) && have_same_items(&a->revoked, &b->revoked));
}

static void check_vias(const struct vias *a, const struct vias *b)
{
	ck_assert_uint_eq(a->n, b->n);
	for (uint32_t i = 0; b->n > 0 && i <= b->mask; i++)
		if (!addr_ref_is_none(b->items[i].dip))
			ck_assert(addr_ref_equal(vias_find(a, b->items[i].dip), b->items[i].via));
}

static void check_endpoints(const struct vip_endpoints *a, const struct vip_endpoints *b)
{
	ck_assert_uint_eq(a->n, b->n);
	for (uint32_t i = 0; i < b->n; i++)
		ck_assert(ip_addr_equal(&a->items[i]->vip, &b->items[i]->vip) && a->items[i]->port == b->items[i]->port &&
		          a->items[i]->protocol == b->items[i]->protocol);
}

// As many entries, and each of the one in the other: so all of them.
static void check_equal(const struct mux_tables *a, const struct mux_tables *b)
{
	ck_assert_uint_eq(a->n_entries, b->n_entries);
	for (uint32_t i = 0; i < (b->line_mask + 1) * VIP_LINE_ENTRIES; i++) {
		const struct vip_entry *e = &b->lines[i / VIP_LINE_ENTRIES].entries[i % VIP_LINE_ENTRIES];
		if (e->key != 0)
			check_entry(vip_lookup_key(a, e->key), e);
	}
	ck_assert_uint_eq(a->n_endpoints, b->n_endpoints);
	for (uint32_t slot = 0; slot < b->n_slots; slot++)
		if (b->endpoints[slot].n > 0)
			check_endpoints(&a->endpoints[slot], &b->endpoints[slot]);
	ck_assert_mem_eq(a->endpoint_ports, b->endpoint_ports, sizeof a->endpoint_ports);
	ck_assert(a->n_with_history == b->n_with_history && a->n_flagged == b->n_flagged);
	ck_assert(a->n_refusing == b->n_refusing && a->n_buckets == b->n_buckets);
	check_vip_policies(a->vip_policies, b->vip_policies);
	check_senders(a->pin_senders, b->pin_senders);
	check_speakers(&a->speakers, &b->speakers);
	check_vias(&a->vias, &b->vias);
}

static void check_against_scratch(const struct fixture *f)
{
	struct mux_tables *scratch;
	struct mux_tables_sources from = fixture_sources(f);
	struct mux_tables before = { .pin_senders = f->tables->pin_senders }; // slots of senders depend on what was
	before.vip_policies = f->tables->vip_policies;
	ck_assert_int_eq(vip_lines_reserve(&before, 0), 0);
	from.before = &before;
	ck_assert_int_eq(mux_tables_create(&from, &scratch), 0);
	check_equal(f->pair.live, scratch);
	check_equal(f->pair.spare, scratch);
	mux_tables_destroy(scratch);
	memory_free(before.lines);
}

// ---- changes ----

static void policy(struct vip_config *vip, unsigned *seed)
{
	struct endpoint *e = &vip->endpoints[pick(seed, vip->n_endpoints)];
	if (pick(seed, 3) == 0)
		vip->limits = (struct vip_limits){ .pps = 1000 + pick(seed, 3), .burst_ms = 10 };
	if (pick(seed, 3) == 0) {
		e->access = memory_array(1, sizeof *e->access);
		e->access[0] = (struct access_rule){ { vip->vip, ip_addr_is_v4(&vip->vip) ? 32 : 128 }, true };
		e->n_access = 1;
	}
	ck_assert_int_eq(vip_config_validate(vip, NULL), 0);
}

static struct vip_config *random_vip(unsigned *seed)
{
	const unsigned n = 1 + pick(seed, N_VIPS);
	struct vip_config *vip = n % 4 == 0 ? test_random_vip6(seed, n) : test_random_vip(seed, n);
	policy(vip, seed);
	return vip;
}

static const struct vip_config *any_vip(const struct fixture *f, unsigned *seed)
{
	return f->store.vips.n == 0 ? NULL : store_vip(&f->store, pick(seed, f->store.vips.n));
}

static void delete_of(struct fixture *f, enum object_kind kind, struct ip_addr vip)
{
	fixture_change(f, (struct change){ .key = object_key_of_addr(kind, &vip), .is_delete = true });
}

static void change_anything(struct fixture *f, unsigned *seed)
{
	const struct vip_config *vip = any_vip(f, seed);
	char name[16];
	char addr[24];
	switch (pick(seed, 10)) {
	case 0:
	case 1:
	case 2:
		if (vip != NULL)
			delete_of(f, OBJECT_VIP, vip->vip);
		break;
	case 3:
	case 4:
		if (vip != NULL)
			fixture_put_history(f, test_random_history(seed, vip));
		break;
	case 5:
		if (f->store.histories.n > 0)
			delete_of(f, OBJECT_HISTORY, store_history(&f->store, 0)->vip);
		break;
	case 6:
		snprintf(name, sizeof name, "host%u", pick(seed, 20));
		snprintf(addr, sizeof addr, "10.0.1.%u", 1 + pick(seed, 30));
		fixture_put_host(f, name, addr);
		break;
	default: fixture_put_vip(f, random_vip(seed)); break;
	}
}

START_TEST(what_changes_vip_by_vip_equals_what_is_made_from_scratch)
{
	unsigned seed = test_seed();
	struct fixture *f = fixture_create(MUX_ADDRESS);
	fixture_rebuild(f);
	for (int i = 0; i < N_STEPS; i++) {
		change_anything(f, &seed);
		check_against_scratch(f);
	}
	fixture_destroy(f);
}
END_TEST

START_TEST(a_via_changes_the_templates_of_its_dip)
{
	unsigned seed = 11;
	struct fixture *f = fixture_create(MUX_ADDRESS);
	for (int i = 0; i < 20; i++)
		fixture_put_vip(f, random_vip(&seed));
	const struct ip_addr dip = any_vip(f, &seed)->endpoints[0].dips[0].dip;
	char text[IP_ADDR_TEXT_BYTES];
	fixture_put_via(f, ip_addr_format(&dip, text), ip_addr_is_v4(&dip) ? "2001:db8::77" : "10.7.7.7");
	check_against_scratch(f);
	ck_assert_uint_eq(f->tables->vias.n, 1);
	fixture_put_via(f, text, NULL);
	check_against_scratch(f);
	ck_assert_uint_eq(f->tables->vias.n, 0);
	fixture_destroy(f);
}
END_TEST

// ---- updates of several objects ----

// Managers give an address to one host or via at a time.
static bool is_in_use(const struct store *s, const struct ip_addr *addr)
{
	bool is = false;
	for (uint32_t i = 0; i < s->hosts.n; i++)
		is = is || ip_addr_equal(&store_host(s, i)->addr, addr) || ip_addr_equal(&store_host(s, i)->addr6, addr);
	for (uint32_t i = 0; i < s->dips.n; i++)
		is = is || ip_addr_equal(&store_dip(s, i)->via, addr);
	return is;
}

// One of a few, so that they change hands; unspecified if it is in use.
static struct ip_addr spare_addr(const struct store *s, unsigned *seed, bool is_v4)
{
	struct ip_addr addr = test_addr(is_v4 ? "10.77.0.0" : "fd77::");
	addr.bytes[15] = (uint8_t)(1 + pick(seed, 24));
	return is_in_use(s, &addr) ? (struct ip_addr){ { 0 } } : addr;
}

static struct change random_dip(const struct store *s, unsigned *seed, const char *host)
{
	struct change c = test_put_dip("10.1.1.1", host, "vm");
	if (s->dips.n > 0 && pick(seed, 3) != 0) {
		c.dip.dip = store_dip(s, pick(seed, s->dips.n))->dip;
	} else if (s->vips.n > 0) {
		const struct endpoint *e = &store_vip(s, pick(seed, s->vips.n))->endpoints[0];
		c.dip.dip = e->dips[pick(seed, e->n_dips)].dip;
	}
	c.key.addr = c.dip.dip;
	c.dip.via = spare_addr(s, seed, !ip_addr_is_v4(&c.dip.dip));
	return c;
}

static struct change random_change(const struct store *s, unsigned *seed)
{
	char host[16];
	struct change c = { .key.kind = OBJECT_KEYS };
	const unsigned kind = pick(seed, 40);
	snprintf(host, sizeof host, "host%u", pick(seed, 8));
	if (kind == 0) {
		c.keys.signing = c.keys.other = (struct cluster_key){ .id = 1, .node.is_set = pick(seed, 4) != 0 };
		return c;
	}
	if (kind < 10) {
		c = test_put_vip(random_vip(seed));
	} else if (kind < 20) {
		c = test_put_node(OBJECT_HOST, host, "10.77.0.1");
		c.node.addr = spare_addr(s, seed, true);
		c.node.addr6 = spare_addr(s, seed, false);
		c.node.is_revoked = pick(seed, 4) == 0;
	} else {
		c = random_dip(s, seed, host);
	}
	const struct change deletion = { .key = c.key, .is_delete = true };
	if (pick(seed, 5) < 3)
		return c;
	change_fini(&c);
	return deletion;
}

// The DIPs of a VIP that is gone must not stay in the index.
static void check_users(const struct tables_pair *p, const struct tables_update *u)
{
	static struct tables_pair scratch;
	uint32_t n_ignored;
	tables_pair_init(&scratch);
	ck_assert_int_eq(tables_pair_prepare(&scratch, u, &n_ignored), 0);
	tables_pair_turn(&scratch, u);
	ck_assert_uint_eq(p->users.links.n, scratch.users.links.n);
	tables_pair_fini(&scratch);
}

START_TEST(updates_of_vips_dips_vias_and_hosts_in_place_equal_what_is_made_from_scratch)
{
	static const struct lease_list no_leases;
	unsigned seed = test_seed();
	struct fixture *f = fixture_create(MUX_ADDRESS);
	struct tables_change change = { 0 };
	const struct tables_update update = {
		.store = &f->store, .change = &change, .leases = &no_leases, .handles = f->handles
	};
	fixture_rebuild(f);
	for (int i = 0; i < N_STEPS / 2; i++) {
		struct store before;
		uint32_t n_ignored;
		ck_assert_int_eq(store_freeze(&f->store, &before), 0);
		tables_change_begin(&change, false);
		for (unsigned n = 1 + pick(&seed, 16); n > 0; n--) {
			struct change c = random_change(&f->store, &seed);
			ck_assert(tables_change_note(&change, &before, &c) == 0 && store_apply(&f->store, &c) == 0);
		}
		tables_change_end(&change);
		ck_assert(!change.is_all && tables_pair_prepare(&f->pair, &update, &n_ignored) == 0);
		f->tables = f->pair.spare;
		tables_pair_turn(&f->pair, &update);
		check_against_scratch(f);
		tables_change_fini(&change);
		store_fini(&before);
	}
	check_users(&f->pair, &update);
	fixture_destroy(f);
}
END_TEST

// ---- memory ----

// One more change, of which the n-th allocation fails. Returns the code of its preparation.
static int change_with_failure(struct fixture *f, struct change c, uint64_t n)
{
	static const struct lease_list no_leases;
	struct tables_change change;
	uint32_t n_ignored;
	const struct mux_tables *live = f->pair.live;
	const struct tables_update update = {
		.store = &f->store, .change = &change, .leases = &no_leases, .handles = f->handles
	};
	ck_assert_int_eq(tables_change_init(&change, &f->store, &(struct change_list){ .n = 1, .items = &c }, false), 0);
	ck_assert_int_eq(store_apply(&f->store, &c), 0);
	memory_fail_after(n);
	int code = tables_pair_prepare(&f->pair, &update, &n_ignored);
	if (code == 0)
		tables_pair_turn(&f->pair, &update);
	memory_fail_after(UINT64_MAX);
	if (code != 0)
		ck_assert_ptr_eq(f->pair.live, live);
	tables_change_fini(&change);
	return code;
}

START_TEST(every_failed_allocation_leaves_the_workers_tables_and_the_next_change_makes_all_good)
{
	static const char *const one[] = { "10.1.1.11", NULL };
	static const char *const two[] = { "10.1.1.11", "10.1.1.12", NULL };
	unsigned seed = 7;
	struct fixture *f = fixture_create(MUX_ADDRESS);
	for (int i = 0; i < 10; i++)
		fixture_put_vip(f, random_vip(&seed));
	uint32_t n_failed = 0;
	for (uint64_t n = 0; n < 60; n++) {
		fixture_put_vip(f, test_vip("203.0.113.200", "shop", n % 2 == 0 ? one : two));
		n_failed +=
			change_with_failure(f, test_put_vip(test_vip("203.0.113.200", "shop", n % 2 == 0 ? two : one)), n) != 0;
		fixture_rebuild(f); // as the snapshot does that a mux asks for then
		check_against_scratch(f);
	}
	ck_assert_uint_gt(n_failed, 3);
	fixture_destroy(f);
}
END_TEST

// ---- what an update changes ----

START_TEST(an_update_says_which_vips_it_changes_and_whether_that_is_all)
{
	static const char *const dips[] = { "10.1.1.11", NULL };
	const struct {
		struct change change;
		struct tables_change want;
	} cases[] = {
		{ test_put_vip(test_vip("203.0.113.1", "shop", dips)), { .n_vips = 1 } },
		{ test_put_vip(test_vip("203.0.113.9", "shop", dips)), { .n_vips = 1, .announces = true } },
		{ test_delete(OBJECT_VIP, "203.0.113.1"), { .n_vips = 1 } },
		{ test_put_node(OBJECT_HOST, "host1", "10.0.0.21"), { .has_hosts = true } },
		{ test_put_node(OBJECT_MUX, "mux1", "10.0.0.31"), { 0 } },
		{ test_delete(OBJECT_DIP, "10.1.1.11"), { 0 } }, // that it never had
		{ test_delete(OBJECT_DIP, "10.1.1.12"), { 0 } },
		{ test_delete(OBJECT_MUX_DRAIN, "mux1"), { .announces = true } },
		{ { .key = { .kind = OBJECT_CLUSTER }, .cluster = { 1, 2 } }, { .is_all = true } },
	};
	struct fixture *f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_vip("203.0.113.1", "shop", dips));
	fixture_put_via(f, "10.1.1.12", "2001:db8::1");
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct change c = cases[i].change;
		const struct tables_change *want = &cases[i].want;
		struct change twice[2] = { c, c };
		struct tables_change got;
		ck_assert_int_eq(tables_change_init(&got, &f->store, &(struct change_list){ 2, 2, twice }, false), 0);
		ck_assert_msg(got.n_vips == want->n_vips && got.is_all == want->is_all && got.has_hosts == want->has_hosts &&
		                  got.announces == want->announces,
		              "case %zu", i);
		tables_change_fini(&got);
		change_fini(&c);
	}
	fixture_destroy(f);
}
END_TEST

// ---- handles ----

START_TEST(handles_of_addresses_that_went_are_used_again_and_all_others_stay)
{
	const struct cloud cloud = cloud_default(2);
	struct fixture *f = fixture_create(MUX_ADDRESS);
	const struct ip_addr vip = cloud_vip(0, true);
	const struct ip_addr lessee = test_addr("fd09::1");
	struct vip_config *whole = test_empty_vip("2001:db8:9::1");
	char text[IP_ADDR_TEXT_BYTES];
	whole->vm.dip = test_addr("fd09::2");
	fixture_put_vip(f, whole);
	fixture_change(f, cloud_put_vip(&cloud, 0, true, 1));
	fixture_lease(f, ip_addr_format(&vip, text), "fd09::1", 1032, 8);
	fixture_put_host(f, "host1", "fd09::3");
	fixture_put_via(f, "fd09::4", "10.9.0.4");
	fixture_put_via(f, "10.9.0.5", "fd09::5");
	for (uint32_t i = 0; i < 5 * ADDR_HANDLES_SWEEP_MIN; i++) {
		struct change c = { .dip = { .dip = cloud_dip(100 + i, true), .via = cloud_dip(100, false) } };
		c.key = object_key_of_addr(OBJECT_DIP, &c.dip.dip);
		fixture_change(f, c);
		CHECK(memcmp(addr_handle_address(f->handles, family_lookup(f->handles, &c.dip.dip)), &c.dip.dip,
		             IP6_ADDR_BYTES) == 0);
		delete_of(f, OBJECT_DIP, c.dip.dip);
	}
	ck_assert_uint_lt(f->handles->n, 3 * ADDR_HANDLES_SWEEP_MIN);
	check_against_scratch(f);
	const struct addr_ref found = snat_map_lookup(mux_tables_lookup_vip(f->tables, &vip)->snat, 1032);
	ck_assert(addr_ref_equal(found, family_lookup(f->handles, &lessee)));
	fixture_destroy(f);
}
END_TEST

SUITE_MAIN("mux tables pair", updates_of_vips_dips_vias_and_hosts_in_place_equal_what_is_made_from_scratch,
           what_changes_vip_by_vip_equals_what_is_made_from_scratch, a_via_changes_the_templates_of_its_dip,
           every_failed_allocation_leaves_the_workers_tables_and_the_next_change_makes_all_good,
           an_update_says_which_vips_it_changes_and_whether_that_is_all,
           handles_of_addresses_that_went_are_used_again_and_all_others_stay)
