// The table of remembered clients: its bound, who loses an entry when it is full, and what a restart keeps.
#include <stdcountof.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "hostagent/core/flows/stick_table.h"
#include "tests/support/suite.h"

constexpr uint32_t NOW_S = 1000;
constexpr uint32_t TIMEOUT_S = 600;

static struct stick_entry entry_of(uint32_t client, uint32_t vip, uint32_t seen_s)
{
	return (struct stick_entry){ .key = { ip_addr_from_v4(client), ip_addr_from_v4(vip), ip_addr_from_v4(1) },
		                         .seen_s = seen_s,
		                         .timeout_s = TIMEOUT_S };
}

static bool insert(struct stick_table *t, uint32_t client, uint32_t vip, uint32_t seen_s)
{
	const struct stick_entry e = entry_of(client, vip, seen_s);
	return stick_table_insert(t, &e, NOW_S);
}

static bool has(const struct stick_table *t, uint32_t client, uint32_t vip, uint32_t now_s)
{
	const struct stick_entry e = entry_of(client, vip, 0);
	return stick_table_lookup(t, &e.key, now_s) != nullptr;
}

START_TEST(an_entry_lasts_for_its_timeout_from_the_latest_packet)
{
	SCOPED_MEMORY void *block = memory_array(1, stick_table_bytes(STICK_WAYS));
	struct stick_table t = stick_table_attach(block, STICK_WAYS, 7);
	for (uint32_t i = 0; i < 2 * STICK_WAYS; i++)
		ck_assert(!insert(&t, 1, 1, NOW_S - i));
	ck_assert(has(&t, 1, 1, NOW_S + TIMEOUT_S - 1) && !has(&t, 1, 1, NOW_S + TIMEOUT_S));
	ck_assert(!has(&t, 2, 1, NOW_S) && !has(&t, 1, 2, NOW_S));
}
END_TEST

START_TEST(a_flood_evicts_the_oldest_clients_of_its_own_vip)
{
	SCOPED_MEMORY void *block = memory_array(1, stick_table_bytes(STICK_WAYS));
	struct stick_table t = stick_table_attach(block, STICK_WAYS, 7);
	for (uint32_t client = 0; client < STICK_WAYS / 2; client++)
		ck_assert(!insert(&t, client, 1, NOW_S - 500));
	for (uint32_t client = 0; client < 100; client++)
		ck_assert_int_eq(insert(&t, client, 2, NOW_S - 100 + client), client >= STICK_WAYS / 2);
	for (uint32_t client = 0; client < 100; client++) {
		ck_assert_int_eq(has(&t, client, 1, NOW_S), client < STICK_WAYS / 2);
		ck_assert_int_eq(has(&t, client, 2, NOW_S), client >= 100 - STICK_WAYS / 2);
	}
}
END_TEST

START_TEST(the_default_table_loses_less_than_a_percent_of_100000_clients)
{
	constexpr uint32_t capacity = 1'048'576 / FLOWS_PER_STICK_ENTRY;
	SCOPED_MEMORY void *block = memory_array(1, stick_table_bytes(capacity));
	struct stick_table t = stick_table_attach(block, capacity, 7);
	uint32_t n_evicted = 0;
	for (uint32_t client = 0; client < 100'000; client++)
		n_evicted += insert(&t, client, 1, NOW_S);
	ck_assert_uint_lt(n_evicted, 1000);
}
END_TEST

START_TEST(only_a_block_with_the_same_seed_and_capacity_keeps_its_entries)
{
	static const struct {
		uint32_t capacity;
		uint64_t seed;
		bool is_kept;
	} cases[] = { { 16, 7, true }, { 16, 8, false }, { 17, 7, false } };
	SCOPED_MEMORY void *block = memory_array(1, stick_table_bytes(17));
	for (size_t i = 0; i < countof(cases); i++) {
		struct stick_table t = stick_table_attach(block, 16, 7);
		ck_assert(!insert(&t, 1, 1, NOW_S));
		t = stick_table_attach(block, cases[i].capacity, cases[i].seed);
		ck_assert_int_eq(has(&t, 1, 1, NOW_S), cases[i].is_kept);
	}
}
END_TEST

SUITE_MAIN("stick table", an_entry_lasts_for_its_timeout_from_the_latest_packet,
           a_flood_evicts_the_oldest_clients_of_its_own_vip,
           the_default_table_loses_less_than_a_percent_of_100000_clients,
           only_a_block_with_the_same_seed_and_capacity_keeps_its_entries)
