// Histories under an orchestrator: whoever owned a flow within drain_s is asked for it, however many changes came since.
#include <string.h>

#include "common/base/memory.h"
#include "common/model/replay/old_schemas.h"
#include "common/wire/changes.h"
#include "hostagent/core/config/owner_search.h"
#include "manager/core/state/generations.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define WEB "vip 203.0.113.10 shop drain_s=3600 web tcp 80 "

static struct cluster_state state;
static uint64_t now_ms;
static unsigned seed;

static uint64_t random64(void)
{
	return hash_mix64((uint64_t)rand_r(&seed));
}

static struct ip_addr dip_of(uint32_t i)
{
	return ip_addr_from_v4(be32_from(0x0a010001 + (i / 100 << 8) + i % 100));
}

static void apply(const char *text)
{
	(void)must_apply_at(&state, now_ms, text, NULL);
}

static void begin(uint32_t schema, uint32_t n_dips)
{
	char text[128];
	seed = test_seed();
	now_ms = TEST_TIME_MS;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	text_format(text, sizeof text, "cluster 7 ; schema %u", schema);
	apply(text);
	for (uint32_t i = 0; i < n_dips; i++) {
		const uint32_t h = i / 100;
		text_format(text, sizeof text, "host h%u 10.0.0.%u ; dip 10.1.%u.%u h%u vm%u if%u 02:00:00:00:%02x:%02x", h,
		            h + 1, h, 1 + i % 100, h, i, i, h, i % 100);
		apply(text);
	}
}

static const struct vip_history *history(void)
{
	return state.store.histories.n > 0 ? store_history(&state.store, 0) : NULL;
}

// Each endpoint of the document gets these DIPs, with random weights.
static void put(const char *document, uint32_t first, uint32_t n)
{
	struct state_command command = command_of(now_ms += 100, document);
	struct vip_config *vip = command.changes.items[0].vip;
	struct apply_result result;
	for (struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		e->dips = memory_resize(e->dips, n, sizeof *e->dips);
		for (e->n_dips = 0; e->n_dips < n; e->n_dips++)
			e->dips[e->n_dips] = (struct endpoint_dip){ .dip = dip_of(first + e->n_dips),
				                                        .port = 80,
				                                        .weight = (uint16_t)(1 + random64() % 1000) };
	}
	ck_assert_int_eq(cluster_state_apply(&state, &command, &result, NULL), 0);
	apply_result_fini(&result);
	state_command_fini(&command);
}

static void roll(uint32_t first, uint32_t end)
{
	for (uint32_t i = first; i < end; i++)
		put(WEB "10.1.0.1:80", i, 4);
}

// Through the bytes of a snapshot. ERR_MALFORMED if the reader refuses them.
static int send_history(bool has_repeated_owner)
{
	struct state_snapshot sent = { 0 };
	struct state_snapshot got;
	struct change c = { .key = object_key_of_addr(OBJECT_HISTORY, &history()->vip),
		                .history = vip_history_clone(history()) };
	uint8_t *bytes;
	size_t n;
	if (has_repeated_owner)
		c.history->endpoints[0].merged[1] = c.history->endpoints[0].merged[0];
	const size_t n_most = change_encoded_bytes(&c);
	ck_assert_int_eq(change_list_append(&sent.objects, &c), 0);
	ck_assert_int_eq(snapshot_encode(&sent, &bytes, &n), 0);
	ck_assert_uint_le(n, n_most);
	const int code = snapshot_decode(bytes, n, &got, NULL);
	if (code == 0) {
		ck_assert(vip_history_equal(got.objects.items[0].history, history()));
		state_snapshot_fini(&got);
	}
	memory_free(bytes);
	state_snapshot_fini(&sent);
	return code;
}

static void check_wire(void)
{
	ck_assert_int_eq(send_history(false), 0);
	ck_assert_int_eq(send_history(true), ERR_MALFORMED);
}

struct flow {
	uint64_t hash;
	uint64_t client_hash;
	struct ip_addr dip;
};

static bool is_asked(const struct owner_history *o, const struct flow *f)
{
	uint16_t owners[OWNERS_MAX];
	const bool has_more = owner_history_gather(o, f->hash, f->client_hash, owners);
	const struct ip_addr *dip = bsearch(&f->dip, o->dips, o->n_dips, sizeof *dip, ip_addr_compare_items);
	for (uint32_t i = 0; dip != NULL && i < OWNERS_MAX; i++)
		if (owners[i] == dip - o->dips)
			return true;
	return dip != NULL && has_more && o->is_unlisted[dip - o->dips];
}

START_TEST(every_owner_is_asked_while_weights_dips_table_sizes_and_affinity_change)
{
	enum { N_CHANGES = 120, N_EACH = 10 };
	static struct flow flows[N_CHANGES * N_EACH];
	struct owner_history o = { 0 };
	begin(SCHEMA_KNOWN, 100);
	roll(0, 1);
	for (uint32_t i = 0; i < N_CHANGES; i++) {
		put(i % 40 > 34 ? WEB "affinity=1 10.1.0.1:80" : WEB "10.1.0.1:80", i / 2, 4 + (uint32_t)(random64() % 9));
		struct owner_history before = o;
		const struct fold_options options = { .keeps_tables = true, .before = &before };
		ck_assert_int_eq(owner_history_fold(history(), history()->endpoints, &options, &o), 0);
		ck_assert_msg(i == 0 || memcmp(o.tables + 1, before.tables, (o.n_tables - 1) * sizeof *o.tables) == 0,
		              "one Maglev table for each change");
		owner_history_fini(&before);
		uint32_t n_lost = 0;
		for (uint32_t k = 0; k < i * N_EACH; k++)
			n_lost += !is_asked(&o, &flows[k]);
		ck_assert_uint_eq(n_lost, 0);
		for (uint32_t k = 0; k < N_EACH; k++) {
			struct flow *f = &flows[i * N_EACH + k];
			*f = (struct flow){ .hash = random64(), .client_hash = random64() };
			f->dip = o.dips[*owner_history_of(&o, o.is_by_client ? f->client_hash : f->hash)];
		}
	}
	check_wire();
	owner_history_fini(&o);
	cluster_state_fini(&state);
}
END_TEST

static bool are_latest_crowded(uint32_t n_generations)
{
	struct endpoint_history latest = history()->endpoints[0];
	struct owner_history o;
	uint32_t n_crowded = 0;
	latest.generations += latest.n_generations - n_generations;
	latest.n_generations = n_generations;
	ck_assert_int_eq(owner_history_build(history(), &latest, &o), 0);
	for (uint32_t b = 0; b < o.n_buckets; b++)
		n_crowded += o.has_more[b];
	const bool is_crowded = n_crowded > o.n_buckets / FOLD_CROWDED_PART;
	owner_history_fini(&o);
	return is_crowded;
}

START_TEST(a_fold_that_ends_early_loses_no_owner)
{
	struct owner_history all;
	begin(SCHEMA_KNOWN, 300);
	for (uint32_t i = 0; i < 24; i++)
		put(WEB "10.1.0.1:80", 4 * i, 200);
	ck_assert_int_eq(owner_history_build(history(), history()->endpoints, &all), 0);
	for (enum fold_depth depth = FOLD_UNTIL_CROWDED; depth <= FOLD_ALL_OR_PRESENT; depth++) {
		struct owner_history o;
		const struct fold_options options = { .depth = depth, .keeps_tables = true };
		ck_assert_int_eq(owner_history_fold(history(), history()->endpoints, &options, &o), 0);
		ck_assert_uint_lt(o.n_tables, history()->endpoints[0].n_generations);
		if (depth == FOLD_UNTIL_CROWDED) // how many generations that takes depends on the weights
			ck_assert(are_latest_crowded(o.n_tables) && !are_latest_crowded(o.n_tables - 1));
		else
			ck_assert_uint_eq(o.n_tables, 1);
		for (uint32_t i = 0; i < 10000; i++) {
			const uint64_t hash = random64();
			const uint16_t owner = owner_history_of(&all, hash)[i % OWNERS_MAX];
			ck_assert(owner == OWNER_NONE || is_asked(&o, &(struct flow){ .hash = hash, .dip = all.dips[owner] }));
		}
		owner_history_fini(&o);
	}
	owner_history_fini(&all);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_history_does_not_grow_with_its_changes)
{
	begin(SCHEMA_KNOWN, 4);
	for (int i = 0; i < 5000; i++)
		roll(0, 1);
	ck_assert_uint_eq(vip_history_count_members(history()), 4 * (GENERATIONS_MAX + 1));
	ck_assert_ptr_null(generations_find_bound(history()));
	cluster_state_fini(&state);
}
END_TEST

static bool has_dip(uint32_t i)
{
	const struct ip_addr dip = dip_of(i);
	return cluster_state_history_has(&state, &history()->vip, &dip);
}

START_TEST(a_removed_owner_stays_until_it_expires_or_is_detached)
{
	begin(SCHEMA_KNOWN, 100);
	roll(0, 90);
	replace_by_snapshot(&state);
	apply("-dip 10.1.0.2");
	ck_assert(has_dip(0) && !has_dip(1));
	now_ms = generations_expire_ms(history(), store_vip(&state.store, 0));
	ck_assert_uint_eq(now_ms, TEST_TIME_MS + 3601000);
	apply("");
	ck_assert(!has_dip(8) && has_dip(9));
	now_ms += 9000;
	apply("");
	ck_assert(!has_dip(88) && history()->endpoints[0].n_generations == 1);
	ck_assert_uint_eq(history()->endpoints[0].n_merged, 3); // these are still listed, and have not reported
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_replay_of_an_old_log_forgets_generations)
{
	begin(SCHEMA_OWNERS, 100);
	roll(0, GENERATIONS_MAX + 1);
	ck_assert(!has_dip(0) && history()->endpoints[0].n_merged == 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_history_full_of_distinct_owners_forgets_the_oldest_and_says_so)
{
	enum { N_ENDPOINTS = 32, N_DIPS = 128, N_SETS = HISTORY_MEMBERS_MAX / N_ENDPOINTS / N_DIPS };
	char document[2048] = WEB "10.1.0.1:80";
	for (uint32_t i = 1; i < N_ENDPOINTS; i++)
		text_format(document + strlen(document), 64, " , e%u tcp %u 10.1.0.1:80", i, 80 + i);
	begin(SCHEMA_KNOWN, (N_SETS + 1) * N_DIPS);
	for (uint32_t i = 0; i <= N_SETS; i++, now_ms += 1000) {
		ck_assert(i < 2 || has_dip(0));
		put(document, i * N_DIPS, N_DIPS);
	}
	ck_assert(!has_dip(N_DIPS - 1) && has_dip(N_DIPS));
	ck_assert_uint_eq(vip_history_count_members(history()), HISTORY_MEMBERS_MAX);
	ck_assert_ptr_nonnull(strstr(generations_find_bound(history()), "removed backends"));
	check_wire();
	cluster_state_fini(&state);
}
END_TEST

START_TEST(no_syn_searches_for_its_client_at_an_older_agent)
{
	struct change_list hosts = changes_of("host h1 10.0.0.2");
	struct state_command command = { .time_ms = TEST_TIME_MS, .changes = hosts };
	struct apply_result result;
	begin(SCHEMA_KNOWN, 102);
	hosts.items[0].node.knows_search = true;
	ck_assert_int_eq(cluster_state_apply(&state, &command, &result, NULL), 0);
	for (uint32_t i = 0; i < GENERATIONS_MAX + 4; i++) {
		put(WEB "affinity=1 10.1.0.1:80", 97, 5);
		ck_assert_uint_eq(history()->n_keepers, i < GENERATIONS_MAX ? 5 : 2);
	}
	apply_result_fini(&result);
	state_command_fini(&command);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_slow_start_takes_all_its_steps_in_a_full_history)
{
	begin(SCHEMA_KNOWN, 100);
	roll(0, 70);
	put(WEB "slow=40 10.1.0.1:80", 70, 4);
	for (uint32_t step = 1; step < SLOW_START_STEPS; step++) {
		check_wire();
		ck_assert_uint_eq(history()->endpoints[0].starts[0].step, step);
		now_ms += 10000;
		apply("");
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_search_comes_to_each_key_once_in_the_order_of_ranks)
{
	seed = test_seed();
	for (uint32_t round = 0; round < 500; round++) {
		uint64_t keys[50];
		const uint32_t n = round % 50;
		const uint64_t hash = random64();
		for (uint32_t i = 0; i < n; i++)
			keys[i] = (i > 0 ? keys[i - 1] : 0) + 1 + (random64() >> (6 + random64() % 58));
		uint32_t n_found = 0;
		uint64_t from = 0;
		for (uint32_t at; (at = search_find(keys, n, hash, from)) != SEARCH_NOT_FOUND && (keys[at] ^ hash) >= from;
		     n_found++)
			from = (keys[at] ^ hash) + 1;
		ck_assert_uint_eq(n_found, n);
		ck_assert_uint_eq(search_find(keys, n, hash, from), SEARCH_NOT_FOUND);
	}
}
END_TEST

SUITE_MAIN("property-long-history", no_syn_searches_for_its_client_at_an_older_agent,
           a_fold_that_ends_early_loses_no_owner,
           every_owner_is_asked_while_weights_dips_table_sizes_and_affinity_change,
           a_history_does_not_grow_with_its_changes, a_removed_owner_stays_until_it_expires_or_is_detached,
           the_replay_of_an_old_log_forgets_generations,
           a_history_full_of_distinct_owners_forgets_the_oldest_and_says_so,
           a_slow_start_takes_all_its_steps_in_a_full_history, a_search_comes_to_each_key_once_in_the_order_of_ranks)
