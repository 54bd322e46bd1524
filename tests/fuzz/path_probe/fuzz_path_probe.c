// Any bytes as a packet of either family: what is read as a probe of a path or as its answer is written again as the same bytes, and nothing
// that was not signed is authentic.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/packet/signed/path_probe.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint64_t cluster_id = 0x1122334455667788;

static void write_again(const uint8_t *message, const struct path_probe *p, const uint8_t *key)
{
	const struct pin_addr dst = p->sender;
	const bool is_ip6 = !pin_addr_is_ip4(&p->sender);
	const uint32_t n_bytes = path_probe_packet_bytes(is_ip6);
	uint8_t *packet = malloc(n_bytes); // exactly as large, so that ASan sees any byte beyond
	path_probe_write(p, key, &dst, n_bytes, packet);
	CHECK(memcmp(packet + n_bytes - PATH_MESSAGE_BYTES, message, PATH_MESSAGE_BYTES - PIN_TAG_BYTES) == 0);
	free(packet);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct parsed ip;
	struct path_probe p;
	if (size < ETH_BYTES || size > 9000)
		return 0;
	uint8_t *frame = malloc(size);
	memcpy(frame, data, size);
	const bool is_ip6 = frame_ether_type(frame) == be16_from(ETHER_IP6);
	const enum drop_reason reason =
		is_ip6 ? parse_ip6(frame, (uint32_t)size, ETH_BYTES, &ip) : parse_ip4(frame, (uint32_t)size, ETH_BYTES, &ip);
	if (reason == DROP_NONE && path_probe_has_port(&ip) && path_probe_read(frame, &ip, cluster_id, &p)) {
		// The fuzzer sees what is compared, and puts the tag that was wanted into its next input: so there the key is another one.
		[[gnu::nonstring]] static const uint8_t of_keys[SIPHASH_KEY_BYTES] = "a key of sixteen";
		const uint64_t halves[2] = { siphash24(of_keys, data, size), size };
		uint8_t key[SIPHASH_KEY_BYTES];
		REACHED("a message");
		memcpy(key, halves, sizeof key);
		CHECK(!path_probe_is_authentic(frame, &ip, key));
		write_again(frame + ip.l4_off + sizeof(struct udp_header), &p, key);
	}
	if (reason == DROP_NONE && ip.protocol == (is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP) &&
	    path_ping_read(frame, &ip, cluster_id, &p))
		write_again(frame + ip.l4_off + sizeof(struct icmp_header), &p, (const uint8_t *)"a key of sixteen");
	free(frame);
	return 0;
}
