// The steps in which the cluster's keys are replaced.
#include "common/model/cluster_keys.h"

#include <string.h>

#include "tests/support/suite.h"

static struct cluster_keys begin(void)
{
	static const struct cluster_key fresh[2] = { { .bytes = "the first key .." }, { .bytes = "the second key ." } };
	return cluster_keys_begin(fresh);
}

static struct cluster_keys step(const struct cluster_keys *k, uint8_t letter)
{
	struct cluster_key fresh = { 0 };
	memset(fresh.bytes, letter, sizeof fresh.bytes);
	return cluster_keys_step(k, &fresh);
}

static bool accepts(const struct cluster_keys *k, const struct cluster_key *signing)
{
	const struct cluster_key *key = cluster_keys_lookup(k, signing->id);
	return key != NULL && memcmp(key->bytes, signing->bytes, CLUSTER_KEY_BYTES) == 0;
}

// Whoever is one step behind, or one ahead, understands and is understood.
START_TEST(two_that_are_a_step_apart_accept_what_the_other_signs)
{
	struct cluster_keys old = begin();
	for (uint32_t i = 0; i < 200000; i++) { // the ids begin again from 1 meanwhile
		struct cluster_keys new = step(&old, (uint8_t)i);
		ck_assert_msg(accepts(&old, &new.signing) && accepts(&new, &old.signing) && new.other.id != 0 &&
		                  new.other.id != new.signing.id,
		              "step %u: keys %u and %u, before %u and %u", i, new.signing.id, new.other.id, old.signing.id,
		              old.other.id);
		old = new;
	}
}
END_TEST

START_TEST(a_key_is_known_a_step_before_it_signs_and_gone_a_step_after)
{
	static const struct {
		uint16_t signing;
		uint16_t other;
	} want[] = { { 1, 2 }, { 2, 1 }, { 2, 3 }, { 3, 2 }, { 3, 4 }, { 4, 3 } };
	struct cluster_keys k = begin();
	for (size_t i = 0; i < sizeof want / sizeof *want; i++, k = step(&k, 'x')) {
		ck_assert_uint_eq(k.signing.id, want[i].signing);
		ck_assert_uint_eq(k.other.id, want[i].other);
	}
	ck_assert_ptr_null(cluster_keys_lookup(&k, 0));
	ck_assert_ptr_null(cluster_keys_lookup(&k, 2));
	ck_assert_ptr_null(cluster_keys_lookup(&(struct cluster_keys){ 0 }, 0));
}
END_TEST

START_TEST(in_haste_both_keys_are_replaced_whatever_the_step)
{
	for (uint32_t first = 0; first < 4; first++) {
		struct cluster_keys k = begin();
		for (uint32_t i = 0; i < first; i++)
			k = step(&k, 'x');
		uint16_t last = k.signing.id > k.other.id ? k.signing.id : k.other.id;
		k = cluster_keys_hurry(&k);
		while (cluster_keys_are_due(&k, 0, 0))
			k = step(&k, 'y');
		ck_assert_uint_eq(k.signing.id, last + 1u);
		ck_assert_uint_eq(k.other.id, last + 2u);
	}
}
END_TEST

START_TEST(ordinary_steps_are_half_the_time_apart_and_none_when_it_is_0)
{
	struct cluster_keys k = begin();
	k.since_ms = 1000000;
	ck_assert(!cluster_keys_are_due(&k, 60, 1029999));
	ck_assert(cluster_keys_are_due(&k, 60, 1030000));
	ck_assert(!cluster_keys_are_due(&k, 60, 0)); // a clock that was set back
	ck_assert(!cluster_keys_are_due(&k, 0, UINT64_MAX));
}
END_TEST

SUITE_MAIN("cluster keys", two_that_are_a_step_apart_accept_what_the_other_signs,
           a_key_is_known_a_step_before_it_signs_and_gone_a_step_after,
           in_haste_both_keys_are_replaced_whatever_the_step,
           ordinary_steps_are_half_the_time_apart_and_none_when_it_is_0)
