// Any bytes as an IP packet whose address is replaced (the first byte says which one): nothing beyond them is touched, and putting the old
// address back restores the packet.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/packet/address_nat.h"
#include "common/packet/headers.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t other[IP6_ADDR_BYTES] = { 0x20, 1, 0x0d, 0xb8, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12 };

// A checksum of 0xffff may come back as 0.
static bool is_same_word(const uint8_t *a, const uint8_t *b)
{
	return load16(a) % UINT16_MAX == load16(b) % UINT16_MAX;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size < 1 + IP4_BYTES || size > 2000 || (data[1] >> 4 == 6 && size < 1 + IP6_BYTES))
		return 0;
	const enum nat_side side = (data[0] & 1) != 0 ? NAT_DESTINATION : NAT_SOURCE;
	const uint8_t *original = data + 1;
	const uint32_t n = (uint32_t)size - 1;
	const bool is_ip6 = original[0] >> 4 == 6;
	const size_t addr_bytes = is_ip6 ? IP6_ADDR_BYTES : sizeof(be32);
	const size_t at = (is_ip6 ? 8 : 12) + (side == NAT_DESTINATION ? addr_bytes : 0);
	const size_t header_bytes = is_ip6 ? IP6_BYTES : IP4_BYTES;
	if (memmem(original, n, other, addr_bytes) != NULL) // an error that quotes it would change on the way back only
		return 0;
	uint8_t *packet = malloc(n); // exactly as large, so that ASan sees any byte beyond
	CHECK(packet != NULL);
	memcpy(packet, original, n);
	address_nat_rewrite(packet, n, side, other);
	CHECK(memcmp(packet + at, other, addr_bytes) == 0);
	if (memmem(packet + header_bytes, n - header_bytes, other, addr_bytes) != NULL)
		REACHED("the packet inside an error is rewritten");
	address_nat_rewrite(packet, n, side, original + at);
	for (uint32_t i = 0; i + 1 < n; i += 2)
		CHECK(is_same_word(packet + i, original + i));
	CHECK(packet[n - 1] == original[n - 1] || n % 2 == 0);
	free(packet);
	return 0;
}
