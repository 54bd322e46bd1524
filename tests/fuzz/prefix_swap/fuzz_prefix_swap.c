// Any bytes as a frame whose prefixes are swapped. Nothing beyond them is touched, the short way for TCP and UDP agrees
// with the general one, and swapping back restores the frame.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/packet/prefix_swap.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

// Each pair is added in both directions, so the swap is its own opposite, whatever addresses the frame has.
static struct prefix_swap make_swap(void)
{
	static const struct {
		uint8_t subnet[16];
		uint8_t block[16];
		uint32_t n_bits;
	} pairs[] = {
		{ { [10] = 0xff, 0xff, 10, 0, 0, 0 }, { [10] = 0xff, 0xff, 198, 18, 7, 0 }, 24 },
		{ { [10] = 0xff, 0xff, 172, 16, 0, 8 }, { [10] = 0xff, 0xff, 198, 19, 1, 64 }, 29 },
		{ { 0xfd, 0x12 }, { 0xfd, 0, 0, 0x0a, 0, 0, 0, 7 }, 64 },
	};
	struct prefix_swap s = { 0 };
	for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
		prefix_swap_add(&s, pairs[i].subnet, pairs[i].block, pairs[i].n_bits);
		prefix_swap_add(&s, pairs[i].block, pairs[i].subnet, pairs[i].n_bits);
	}
	return s;
}

// A checksum of 0xffff may come back as 0.
static void check_restored(const uint8_t *frame, const uint8_t *original, uint32_t n)
{
	for (uint32_t i = 0; i + 1 < n; i += 2)
		CHECK(load16(frame + i) % UINT16_MAX == load16(original + i) % UINT16_MAX);
	CHECK(n % 2 == 0 || frame[n - 1] == original[n - 1]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size == 0 || size > 2000)
		return 0;
	const struct prefix_swap s = make_swap();
	const uint32_t n = (uint32_t)size;
	uint8_t *frame = malloc(n); // exactly as large, so that ASan sees any byte beyond
	uint8_t *twin = malloc(n);
	CHECK(frame != NULL && twin != NULL);
	memcpy(frame, data, n);
	memcpy(twin, data, n);
	const uint32_t swapped = prefix_swap_frame(&s, frame, n);
	CHECK(prefix_swap_any_frame(&s, twin, n) == swapped && memcmp(frame, twin, n) == 0);
	if (swapped == SWAPPED_BOTH)
		REACHED("both addresses are swapped");
	if ((swapped & SWAPPED_QUOTED_DESTINATION) != 0)
		REACHED("the packet inside an error is swapped");
	if ((swapped & ~(uint32_t)(SWAP_NOT_IP | SWAP_HAS_QUOTE)) == 0)
		CHECK(memcmp(frame, data, n) == 0);
	CHECK(prefix_swap_frame(&s, frame, n) == swapped);
	check_restored(frame, data, n);
	free(frame);
	free(twin);
	return 0;
}
