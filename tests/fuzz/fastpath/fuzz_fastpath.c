// Any bytes as a packet of either family: what is read as a message of Fastpath is written again as the same bytes, and nothing that
// was not signed is authentic.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/packet/signed/fastpath.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

// The fuzzer sees what is compared, and puts the tag that was wanted into its next input: so there the key is another one.
static void make_key(const uint8_t *data, size_t size, uint8_t ret_key[SIPHASH_KEY_BYTES])
{
	[[gnu::nonstring]] static const uint8_t of_keys[SIPHASH_KEY_BYTES] = "a key of sixteen";
	const uint64_t half = siphash24(of_keys, data, size);
	memcpy(ret_key, &half, sizeof half);
	memcpy(ret_key + sizeof half, &half, sizeof half);
}

static void write_again(const uint8_t *frame, const struct parsed *ip, const struct fastpath_message *m,
                        const uint8_t *key)
{
	uint32_t n_packet = fastpath_packet_bytes(ip);
	uint32_t at = fastpath_packet_off(ip);
	CHECK(at + n_packet == (uint32_t)ip->l3_off + ip->l3_bytes);
	uint8_t *copy = malloc(FASTPATH_HEADERS_MAX + n_packet);
	uint8_t *end = copy + FASTPATH_HEADERS_MAX;
	memcpy(end, frame + at, n_packet);
	CHECK(fastpath_write(m, key, end, n_packet) <= FASTPATH_HEADERS_MAX);
	uint32_t n_signed = FASTPATH_BYTES - 8; // the tag is another one
	CHECK(memcmp(end - FASTPATH_BYTES, frame + at - FASTPATH_BYTES, n_signed) == 0);
	free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct parsed ip;
	struct fastpath_message m;
	uint8_t key[SIPHASH_KEY_BYTES];
	if (size < ETH_BYTES || size > 9000)
		return 0;
	uint8_t *frame = malloc(size); // exactly as large, so that ASan sees any byte beyond
	memcpy(frame, data, size);
	bool is_ip6 = frame_ether_type(frame) == be16_from(ETHER_IP6);
	enum drop_reason reason =
		is_ip6 ? parse_ip6(frame, (uint32_t)size, ETH_BYTES, &ip) : parse_ip4(frame, (uint32_t)size, ETH_BYTES, &ip);
	if (reason == DROP_NONE && fastpath_is_message(frame, &ip) && fastpath_read(frame, &ip, &m)) {
		REACHED("a message");
		make_key(data, size, key);
		CHECK(!fastpath_is_authentic(frame, &ip, key));
		write_again(frame, &ip, &m, key);
	}
	free(frame);
	return 0;
}
