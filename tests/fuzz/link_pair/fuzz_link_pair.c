// Any bytes as a frame from a routed link, and as one from the inside: nothing beyond it is touched, and traffic keeps all but its MACs.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/packet/link_pair.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct link_config numbered[PAIR_LINKS] = {
	{ .mac = { { 2, 0, 0, 0, 1, 1 } },
	  .subnets = { { 31, { 10, 2, 1, 1 }, { 10, 2, 1, 0 } }, { 64, { 0xfd, 1, [15] = 2 }, { 0xfd, 1, [15] = 1 } } } },
	{ .mac = { { 2, 0, 0, 0, 2, 1 } },
	  .subnets = { { 31, { 10, 2, 2, 1 }, { 10, 2, 2, 0 } }, { 64, { 0xfd, 2, [15] = 2 }, { 0xfd, 2, [15] = 1 } } } },
};

static const struct link_config unnumbered[PAIR_LINKS] = {
	[1] = { .mac = { { 2, 0, 0, 0, 2, 1 } },
	        .subnets[1] = { 64, { 0xfe, 0x80, [15] = 2 }, { 0xfe, 0x80, [15] = 9 } },
	        .is_unnumbered = true },
};

static void pass_frame(const struct link_config links[PAIR_LINKS], const uint8_t *data, size_t size)
{
	struct link_pair pair;
	uint8_t *frame = malloc(size > NEIGHBOR_FRAME_BYTES ? size : NEIGHBOR_FRAME_BYTES);
	struct link_frame f = { memcpy(frame, data, size), (uint32_t)size, 1 };
	link_pair_init(&pair, links);
	const enum link_class class = link_pair_sort_received(&pair, &f);
	if (class == LINK_TRAFFIC || class == LINK_ECHO)
		CHECK(size < ETH_BYTES || memcmp(frame + ETH_BYTES, data + ETH_BYTES, size - ETH_BYTES) == 0);
	else if (link_pair_on_received(&pair, &f, mono_from_us(1)) == LINK_TO_TAP)
		REACHED("a packet of a session");
	if (links == unnumbered && pair.routers[1][1].entries[0].ip6[0] != 0)
		REACHED("a router that was found");
	f = (struct link_frame){ memcpy(frame, data, size), (uint32_t)size, 0 };
	if (link_pair_on_sending(&pair, &f) == LINK_TO_EITHER)
		CHECK(memcmp(frame, data, size) == 0);
	free(frame);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size == 0 || size > 9000)
		return 0;
	pass_frame(numbered, data, size);
	pass_frame(unnumbered, data, size);
	return 0;
}
