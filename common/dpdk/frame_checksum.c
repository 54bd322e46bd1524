#include "common/dpdk/frame_checksum.h"

#include <rte_hash_crc.h>
#include <rte_ip.h>
#include <rte_net.h>
#include <rte_sctp.h>

#include "common/packet/checksum.h"
#include "common/packet/segments.h"

enum { SCTP_CHECKSUM_OFFSET = 8, IP4_SRC_OFFSET = 12, IP6_SRC_OFFSET = 8 };

enum drop_reason frame_read_headers(const struct rte_mbuf *m, struct parsed *ret_parsed)
{
	const uint8_t *frame = rte_pktmbuf_mtod(m, const uint8_t *);
	if (m->data_len < ETH_BYTES)
		return DROP_RUNT;
	const be16 type = frame_ether_type(frame);
	if (type == be16_from(ETHER_IP4))
		return parse_ip4(frame, m->pkt_len, ETH_BYTES, ret_parsed);
	if (type == be16_from(ETHER_IP6))
		return parse_ip6(frame, m->pkt_len, ETH_BYTES, ret_parsed);
	return DROP_ETHER_TYPE;
}

bool frame_complete_checksum(struct rte_mbuf *m, uint32_t start, uint32_t offset)
{
	if (start + offset + 2 > m->data_len)
		return false;
	uint8_t *l4 = rte_pktmbuf_mtod_offset(m, uint8_t *, start);
	const uint32_t n = m->data_len - start;
	if (offset == SCTP_CHECKSUM_OFFSET) {
		if (offset + 4 > n)
			return false;
		store32(l4 + offset, 0);
		const uint32_t crc = ~rte_hash_crc(l4, n, UINT32_MAX);
		memcpy(l4 + offset, &(rte_le32_t){ rte_cpu_to_le_32(crc) }, sizeof crc);
		return true;
	}
	const uint16_t sum = rte_raw_cksum(l4, n);
	store16(l4 + offset, sum == UINT16_MAX ? UINT16_MAX : (be16)~sum); // 0 would mean that there is none (RFC 768)
	return true;
}

void frame_write_pseudo_sum(struct rte_mbuf *m, const struct parsed *ip)
{
	uint8_t *frame = rte_pktmbuf_mtod(m, uint8_t *);
	const uint8_t *l3 = frame + ip->l3_off;
	const uint32_t l4_bytes = (uint32_t)ip->l3_off + ip->l3_bytes - ip->l4_off;
	const uint32_t sum = ip->is_ip6 ? checksum_pseudo_ip6(l3 + IP6_SRC_OFFSET, l4_bytes, IP_PROTO_TCP)
	                                : checksum_add(l3 + IP4_SRC_OFFSET, 8,
	                                               (uint32_t)be16_from(IP_PROTO_TCP) + be16_from((uint16_t)l4_bytes));
	((struct tcp_header *)(frame + ip->l4_off))->checksum = checksum_fold(sum);
}

uint32_t frame_count_segments(const struct rte_mbuf *m)
{
	struct segments s;
	return segments_begin(&s, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len, m->pkt_len, m->tso_segsz)
	           ? s.n_left
	           : 1; // nobody sends it
}

// Returns the offset of the transport header. DPDK has parsed the frame, and its type gives that for plain headers.
static uint32_t find_transport(const struct rte_mbuf *m, uint32_t *ret_type)
{
	struct rte_net_hdr_lens lens;
	const uint32_t lower = m->packet_type & (RTE_PTYPE_L2_MASK | RTE_PTYPE_L3_MASK);
	*ret_type = m->packet_type;
	if (lower == (RTE_PTYPE_L2_ETHER | RTE_PTYPE_L3_IPV4))
		return ETH_BYTES + IP4_BYTES;
	if (lower == (RTE_PTYPE_L2_ETHER | RTE_PTYPE_L3_IPV6))
		return ETH_BYTES + IP6_BYTES;
	*ret_type = rte_net_get_ptype(m, &lens, RTE_PTYPE_L2_MASK | RTE_PTYPE_L3_MASK | RTE_PTYPE_L4_MASK);
	return (uint32_t)lens.l2_len + lens.l3_len;
}

// DPDK does not say where the checksum is, but it leaves only those incomplete that rte_net_get_ptype finds.
static bool complete_checksum(struct rte_mbuf *m)
{
	uint32_t type;
	const uint32_t start = find_transport(m, &type);
	switch (type & RTE_PTYPE_L4_MASK) {
	case RTE_PTYPE_L4_TCP: return frame_complete_checksum(m, start, offsetof(struct tcp_header, checksum));
	case RTE_PTYPE_L4_UDP: return frame_complete_checksum(m, start, offsetof(struct udp_header, checksum));
	case RTE_PTYPE_L4_SCTP: return frame_complete_checksum(m, start, offsetof(struct rte_sctp_hdr, cksum));
	default: return false;
	}
}

bool frame_accept_from_virtio(struct rte_mbuf *m)
{
	const uint64_t flags = m->ol_flags;
	m->ol_flags = flags & (RTE_MBUF_F_INDIRECT | RTE_MBUF_F_EXTERNAL);
	if ((flags & RTE_MBUF_F_RX_LRO) != 0) {
		struct parsed ip;
		m->ol_flags |= RTE_MBUF_F_TX_TCP_SEG;
		return frame_read_headers(m, &ip) == DROP_NONE && ip.protocol == IP_PROTO_TCP &&
		       frame_may_have_segments(&ip, m->tso_segsz);
	}
	if (m->nb_segs > 1)
		return false;
	return (flags & RTE_MBUF_F_RX_L4_CKSUM_MASK) != RTE_MBUF_F_RX_L4_CKSUM_NONE || complete_checksum(m);
}
