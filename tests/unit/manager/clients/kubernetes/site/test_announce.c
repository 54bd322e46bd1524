#include <string.h>

#include "common/model/typed_addr.h"
#include "manager/clients/kubernetes/core/site/mux_subnets.h"
#include "manager/clients/kubernetes/decode/announce.h"
#include "tests/support/suite.h"

enum { N_MUXES = 3, N_SETS = 1 << N_MUXES };

static struct label racks[N_MUXES] = { { "rack", "a" }, { "rack", "b" }, { "rack", "c" } };
static const struct kube_labels labels[N_MUXES] = { { 1, &racks[0] }, { 1, &racks[1] }, { 1, &racks[2] } };
static const struct kube_muxes muxes = { N_MUXES, { { "z", &labels[0] }, { "y", &labels[1] }, { "x", &labels[2] } } };

static json_t *make_selector(uint32_t set)
{
	json_t *values = json_pack("[s]", "unused");
	for (uint32_t i = 0; i < N_MUXES; i++)
		if ((set >> i & 1) != 0)
			json_array_append_new(values, json_string(racks[i].value));
	return json_pack("{s:[{s:s, s:s, s:o}]}", "matchExpressions", "key", "rack", "operator", "In", "values", values);
}

// -1: the mux may not answer.
static int weight_of(const struct pool *pool, const char *mux)
{
	int sum = 0;
	bool may_answer = false;
	for (const struct advertisement *a = pool->advertisements; a < pool->advertisements + pool->n_advertisements; a++) {
		if (a->by == ADVERTISE_SEGMENT && advertisement_has_mux(a, mux)) {
			may_answer = true;
			sum += a->weight;
		}
	}
	return may_answer ? sum : -1;
}

START_TEST(exactly_the_selected_muxes_answer_with_the_sum_of_their_preferences)
{
	for (uint32_t sets = 0; sets < N_SETS * N_SETS * N_SETS; sets++) {
		const uint32_t selected = sets % N_SETS;
		const uint32_t liked = sets / N_SETS % N_SETS;
		const uint32_t loved = sets / N_SETS / N_SETS;
		struct pool pool = { 0 };
		json_t *entries =
			json_pack("[{s:s, s:[o, o], s:[{s:i, s:o}, {s:i, s:o}]}]", "by", "segment", "node_selectors",
		              make_selector(selected & 1), make_selector(selected & ~1u), "preferred_nodes", "weight", 1,
		              "preference", make_selector(liked), "weight", 100, "preference", make_selector(loved));
		ck_assert_int_eq(kube_announce_resolve(entries, &muxes, &pool, &(struct error){ 0 }), 0);
		ck_assert_uint_gt(pool.n_advertisements, 0);
		for (uint32_t i = 0; i < N_MUXES; i++) {
			const bool is_selected = (selected >> i & 1) != 0;
			const int sum = (int)((liked >> i & 1) + 100 * (loved >> i & 1));
			ck_assert_int_eq(weight_of(&pool, muxes.items[i].name), is_selected ? sum : -1);
			ck_assert(kube_announce_selects(entries, &labels[i]) == is_selected);
		}
		fields_release(&pool_announce_record, &pool);
		json_decref(entries);
	}
}
END_TEST

START_TEST(an_entry_for_all_nodes_names_no_mux_and_each_service_selector_gets_its_fields)
{
	struct pool pool = { 0 };
	json_t *entries = json_pack("[{s:s, s:[s], s:[{}], s:[o, {}]}]", "by", "bgp", "peers", "tor", "node_selectors",
	                            "service_selectors", make_selector(1));
	ck_assert_int_eq(kube_announce_resolve(entries, &muxes, &pool, &(struct error){ 0 }), 0);
	ck_assert(!kube_announce_selects(entries, &labels[0]));
	ck_assert_uint_eq(pool.n_advertisements, 2);
	for (uint32_t i = 0; i < 2; i++) {
		ck_assert_uint_eq(pool.advertisements[i].n_muxes, 0);
		ck_assert_str_eq(pool.advertisements[i].peers[0].name, "tor");
	}
	ck_assert_ptr_nonnull(strstr(pool.advertisements[0].selector, "rack in"));
	ck_assert_str_eq(pool.advertisements[1].selector, "");
	fields_release(&pool_announce_record, &pool);
	json_decref(entries);
}
END_TEST

// Frees the entries.
static int try_entries(json_t *entries)
{
	struct pool pool = { 0 };
	const int code = kube_announce_resolve(entries, &muxes, &pool, &(struct error){ 0 });
	fields_release(&pool_announce_record, &pool);
	json_decref(entries);
	return code;
}

START_TEST(a_mistake_is_refused_even_while_no_node_matches)
{
	ck_assert_int_eq(try_entries(json_pack("[{s:s, s:[s], s:[o]}]", "by", "segment", "peers", "tor", "node_selectors",
	                                       make_selector(0))),
	                 ERR_INVALID);
	ck_assert_int_eq(try_entries(json_pack("[{s:s, s:[]}]", "by", "segment", "nodes")), ERR_INVALID);
	ck_assert_int_eq(try_entries(json_array()), ERR_INVALID);
}
END_TEST

static json_t *make_entry(int n_preferences)
{
	json_t *list = json_array();
	for (int i = 0; i < n_preferences; i++)
		json_array_append_new(list, json_pack("{s:i}", "weight", 1));
	return json_pack("{s:s, s:o}", "by", "segment", "preferred_nodes", list);
}

START_TEST(preferences_count_towards_the_limit)
{
	ck_assert_int_eq(try_entries(json_pack("[o]", make_entry(LIMIT_ADVERTISEMENTS - 1))), 0);
	ck_assert_int_eq(try_entries(json_pack("[o]", make_entry(LIMIT_ADVERTISEMENTS))), ERR_INVALID);
	ck_assert_int_eq(try_entries(json_pack("[o, o]", make_entry(LIMIT_ADVERTISEMENTS - 1), make_entry(0))), ERR_LIMIT);
}
END_TEST

// ---- subnets ----

static void add_mux(struct store *state, const char *address)
{
	struct node_info mux = { 0 };
	ck_assert(text_copy(mux.name, sizeof mux.name, address));
	ck_assert_int_eq(ip_addr_parse(address, &mux.addr, NULL), 0);
	struct change put = { .key = object_key_of_name(OBJECT_MUX, address), .node = mux };
	ck_assert_int_eq(store_apply(state, &put), 0);
}

static void add_subnet(struct mux_subnets *s, const char *text)
{
	struct optional_prefix subnet = { .is_set = true };
	ck_assert_int_eq(typed_prefix_parse_any(text, &subnet.prefix, NULL), 0);
	mux_subnets_add(s, &subnet);
}

static enum pool_location locate(const struct mux_subnets *s, const struct store *state, const char *ranges)
{
	struct pool pool = { 0 };
	ck_assert_int_eq(pool_parse_ranges(&pool, ranges, &(struct error){ 0 }), 0);
	const enum pool_location location = mux_subnets_locate(s, state, &pool);
	fields_release(&pool_record, &pool);
	return location;
}

START_TEST(a_pool_is_off_link_only_if_the_subnets_of_all_muxes_are_known)
{
	struct mux_subnets s = { 0 };
	struct store state;
	store_init(&state);
	ck_assert_int_eq(locate(&s, &state, "10.0.1.80"), POOL_UNLOCATED);
	add_mux(&state, "10.0.1.1");
	add_mux(&state, "10.0.1.2");
	add_subnet(&s, "10.0.1.1/24");
	add_subnet(&s, "10.0.9.1/24"); // of a mux that has left
	ck_assert_int_eq(locate(&s, &state, "10.0.1.80,2001:db8::1"), POOL_ON_LINK);
	ck_assert_int_eq(locate(&s, &state, "10.0.1.80-10.0.2.80"), POOL_OFF_LINK);
	ck_assert_int_eq(locate(&s, &state, "10.0.1.80,10.0.9.80"), POOL_OFF_LINK);
	add_mux(&state, "10.0.2.1");
	ck_assert_int_eq(locate(&s, &state, "10.0.1.80"), POOL_ON_LINK);
	ck_assert_int_eq(locate(&s, &state, "10.0.2.80"), POOL_UNLOCATED);
	add_subnet(&s, "10.0.2.1/24");
	ck_assert_int_eq(locate(&s, &state, "10.0.2.80"), POOL_ON_LINK);
	store_fini(&state);
}
END_TEST

SUITE_MAIN("kubernetes-announce", exactly_the_selected_muxes_answer_with_the_sum_of_their_preferences,
           an_entry_for_all_nodes_names_no_mux_and_each_service_selector_gets_its_fields,
           a_mistake_is_refused_even_while_no_node_matches, preferences_count_towards_the_limit,
           a_pool_is_off_link_only_if_the_subnets_of_all_muxes_are_known)
