// Which blocks the mux asks hugepages for. Whether it gets them is up to the kernel.
#include "tests/support/suite.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "mux/io/heap.h"

static bool is_advised(const void *block)
{
	FILE *file = fopen("/proc/self/smaps", "re");
	char line[512] = "";
	bool is_inside = false;
	ck_assert_ptr_nonnull(file);
	while (fgets(line, sizeof line, file) != NULL && !(is_inside && strstr(line, "VmFlags:") == line)) {
		char *rest;
		const uintptr_t begin = strtoul(line, &rest, 16);
		if (*rest == '-')
			is_inside = begin <= (uintptr_t)block && (uintptr_t)block < strtoul(rest + 1, NULL, 16);
	}
	fclose(file);
	ck_assert(is_inside);
	return strstr(line, " hg") != NULL;
}

START_TEST(only_large_blocks_and_a_large_heap_get_hugepages)
{
	enum { BLOCK_BYTES = 1 << 16, N_SMALL = HEAP_SMALL_BYTES / BLOCK_BYTES, N_BLOCKS = 6 * N_SMALL };
	const bool has_hugepages = access("/sys/kernel/mm/transparent_hugepage", F_OK) == 0;
	void *blocks[N_BLOCKS];
	heap_configure();
	heap_use_hugepages();
	void *large = memory_aligned(64, HEAP_SMALL_BYTES);
	for (int i = 0; i < N_BLOCKS; i++)
		blocks[i] = memory_array(1, BLOCK_BYTES);
	ck_assert(!is_advised(blocks[N_SMALL - 2]));
	ck_assert(is_advised(blocks[2 * N_SMALL]) == has_hugepages);
	ck_assert(is_advised(blocks[N_BLOCKS - 1]) == has_hugepages);
	ck_assert(is_advised(large) == has_hugepages);
	for (int i = 0; i < N_BLOCKS; i++)
		memory_free(blocks[i]);
	memory_free(large);
}
END_TEST

SUITE_MAIN("mux heap", only_large_blocks_and_a_large_heap_get_hugepages)
