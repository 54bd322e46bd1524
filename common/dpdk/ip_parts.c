#include "common/dpdk/ip_parts.h"

#include <string.h>

#include "common/dpdk/eal.h"
#include "common/packet/ip4_cut.h"

// Cuts the last fragment off the frame, into a buffer of its own. Returns NULL if no buffer is left, or if the packet
// cannot be cut.
static struct rte_mbuf *cut_last(struct rte_mbuf *frame, uint32_t most_bytes, struct rte_mempool *pool)
{
	struct ip4_cut cut;
	uint8_t *d = rte_pktmbuf_mtod(frame, uint8_t *);
	struct rte_mbuf *part = rte_pktmbuf_alloc(pool);
	if (part == nullptr)
		return nullptr;
	uint8_t *to = rte_pktmbuf_mtod(part, uint8_t *);
	if (!ip4_cut_last(d + ETH_BYTES, frame->data_len - ETH_BYTES, most_bytes, to + ETH_BYTES, &cut)) {
		rte_pktmbuf_free(part);
		return nullptr;
	}
	memcpy(to, d, ETH_BYTES);
	part->data_len = (uint16_t)(ETH_BYTES + cut.second_bytes);
	part->pkt_len = part->data_len;
	frame->data_len = (uint16_t)(ETH_BYTES + cut.first_bytes);
	frame->pkt_len = frame->data_len;
	return part;
}

uint16_t ip_parts_cut(struct rte_mbuf *frame, uint16_t most_bytes, struct rte_mempool *pool,
                      struct rte_mbuf *ret_parts[IP_PARTS_MAX])
{
	const uint32_t room = dpdk_pool_data_bytes(pool) - ETH_BYTES;
	const uint32_t most = most_bytes < room ? most_bytes : room;
	uint16_t first = IP_PARTS_MAX; // the array fills from its end, since the last part is cut first
	while (frame->data_len > ETH_BYTES + most) {
		struct rte_mbuf *part = first > 1 ? cut_last(frame, most, pool) : nullptr;
		if (part == nullptr) {
			rte_pktmbuf_free_bulk(ret_parts + first, IP_PARTS_MAX - first);
			return 0;
		}
		ret_parts[--first] = part;
	}
	ret_parts[--first] = frame;
	memmove(ret_parts, ret_parts + first, (IP_PARTS_MAX - first) * sizeof *ret_parts);
	return (uint16_t)(IP_PARTS_MAX - first);
}
