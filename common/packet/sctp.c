#include "common/packet/sctp.h"

#include "common/base/crc32c.h"

// A CRC is linear: it changes by the CRC, begun with 0, of the bits that change, which here are the ports followed by zeros.
void sctp_rewrite_ports(uint8_t *frame, const struct parsed *p, be16 src_port, be16 dst_port)
{
	struct sctp_header *h = (struct sctp_header *)(frame + p->l4_off);
	uint32_t n_left = (uint32_t)p->l3_off + p->l3_bytes - p->l4_off - 4;
	uint32_t change = crc32c_add32(0, (uint32_t)(h->src_port ^ src_port) | (uint32_t)(h->dst_port ^ dst_port) << 16);
	for (; n_left >= 8; n_left -= 8)
		change = crc32c_add64(change, 0);
	for (; n_left > 0; n_left--)
		change = crc32c_add8(change, 0);
	h->src_port = src_port;
	h->dst_port = dst_port;
	h->checksum ^= change;
}
