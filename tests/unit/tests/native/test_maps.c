// The stand-in's maps against those of the real kernel, under random operations.
#include "tests/support/suite.h"

#include <bpf/bpf.h>
#include <unistd.h>

#include "common/bpf/lib/maps.h"
#include "tests/native/map.h"
#include "tests/unit/common/dpdk/netns.h"

// An array reads only the first word. A prefix may have bits set behind its length.
static struct shared_prefix random_key(unsigned *seed)
{
	static const uint32_t lengths[] = { 0, 1, 7, 8, 9, 127, 128 };
	const uint32_t bits = lengths[rand_r(seed) % 7];
	const uint32_t first = rand_r(seed) & 0x8081;
	return (struct shared_prefix){ bits, { { first, 0, 0, rand_r(seed) & 0x01000000 } } };
}

static void compare_maps(struct native_shape shape, unsigned n_flags)
{
	unsigned seed = test_seed();
	LIBBPF_OPTS(bpf_map_create_opts, options, .map_flags = shape.flags);
	const int real = bpf_map_create(shape.type, "", shape.key_bytes, shape.value_bytes, shape.max_entries, &options);
	const int native = native_map_create(&shape, NULL);
	ck_assert(real >= 0 && real < NATIVE_FIRST_MAP_FD);
	for (uint32_t i = 0; i < 20000; i++) {
		const struct shared_prefix key = random_key(&seed);
		const unsigned flags = rand_r(&seed) % n_flags;
		uint32_t values[2] = { 0 };
		ck_assert_int_eq(bpf_map_lookup_elem(native, &key, &values[0]), bpf_map_lookup_elem(real, &key, &values[1]));
		ck_assert_uint_eq(values[0], values[1]);
		if (rand_r(&seed) % 2 == 0)
			ck_assert_int_eq(bpf_map_delete_elem(native, &key), bpf_map_delete_elem(real, &key));
		else
			ck_assert_int_eq(bpf_map_update_elem(native, &key, &i, flags), bpf_map_update_elem(real, &key, &i, flags));
	}
	close(real);
	close(native);
}

START_TEST(a_hash_map_that_is_often_full_answers_as_the_kernels)
{
	compare_maps((struct native_shape){ BPF_MAP_TYPE_HASH, BPF_F_NO_PREALLOC, sizeof(struct shared_prefix), 4, 30 }, 4);
}

START_TEST(an_array_answers_as_the_kernels)
{
	compare_maps((struct native_shape){ BPF_MAP_TYPE_ARRAY, 0, 4, 4, 9 }, 4);
}

// Kernels differ in what they do with flags and with a full map.
START_TEST(an_lpm_map_answers_as_the_kernels)
{
	const uint32_t key_bytes = sizeof(struct shared_prefix);
	compare_maps((struct native_shape){ BPF_MAP_TYPE_LPM_TRIE, BPF_F_NO_PREALLOC, key_bytes, 4, 1000 }, 1);
}

int main(void)
{
	const TTest *const tests[] = { a_hash_map_that_is_often_full_answers_as_the_kernels,
		                           an_array_answers_as_the_kernels, an_lpm_map_answers_as_the_kernels };
	return netns_enter() ? suite_run("native-maps", tests, sizeof tests / sizeof *tests) : SKIPPED_EXIT;
}
