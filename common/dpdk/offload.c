#include "common/dpdk/offload.h"

#include <rte_malloc.h>

#include "common/dpdk/frame_checksum.h"
#include "common/io/os/log.h"
#include "common/packet/checksum.h"
#include "common/packet/segments.h"

#define TX_CUTTING (RTE_ETH_TX_OFFLOAD_TCP_TSO | RTE_ETH_TX_OFFLOAD_TCP_CKSUM | RTE_ETH_TX_OFFLOAD_MULTI_SEGS)
#define RX_MERGING (RTE_ETH_RX_OFFLOAD_TCP_LRO | RTE_ETH_RX_OFFLOAD_TCP_CKSUM | RTE_ETH_RX_OFFLOAD_SCATTER)

// ---- Choosing ----

static bool has_all(uint64_t bits, uint64_t wanted)
{
	return (bits & wanted) == wanted;
}

static bool is_driver(const struct rte_eth_dev_info *info, const char *prefix)
{
	return strncmp(info->driver_name, prefix, strlen(prefix)) == 0;
}

static uint16_t buffer_limit(uint16_t of_driver)
{
	return of_driver == 0 || of_driver > OFFLOAD_BUFFERS_MAX ? OFFLOAD_BUFFERS_MAX : of_driver;
}

struct offload_plan offload_choose(const struct rte_eth_dev_info *info, uint16_t mtu)
{
	struct offload_plan plan = { .driver = info->driver_name,
		                         .mtu = mtu,
		                         .frame_buffers_max = buffer_limit(info->tx_desc_lim.nb_seg_max),
		                         .packet_buffers_max = buffer_limit(info->tx_desc_lim.nb_mtu_seg_max) };
	// The first three choose a NIC only when they send, which is too late to ask it about a frame. The tap's offloads are software.
	if (is_driver(info, "net_bonding") || is_driver(info, "net_failsafe") || is_driver(info, "net_netvsc") ||
	    is_driver(info, "net_tap"))
		return plan;
	if (has_all(info->tx_offload_capa, TX_CUTTING))
		plan.tx =
			info->tx_offload_capa & (TX_CUTTING | RTE_ETH_TX_OFFLOAD_IPV4_CKSUM | RTE_ETH_TX_OFFLOAD_IPIP_TNL_TSO);
	plan.rx = info->rx_offload_capa & RTE_ETH_RX_OFFLOAD_TCP_CKSUM;
	if (is_driver(info, "net_virtio") && has_all(info->rx_offload_capa, RX_MERGING))
		plan.rx = RX_MERGING;
	return plan;
}

static const char *say(uint64_t bits, uint64_t wanted)
{
	return has_all(bits, wanted) ? "yes" : "no";
}

void offload_log(const struct offload_plan *plan, const char *port_name)
{
	log_info("uplink-offloads", "port=%s cuts=%s cuts_tunnels=%s checks=%s merges=%s", port_name,
	         say(plan->tx, TX_CUTTING), say(plan->tx, RTE_ETH_TX_OFFLOAD_IPIP_TNL_TSO),
	         say(plan->rx, RTE_ETH_RX_OFFLOAD_TCP_CKSUM), say(plan->rx, RX_MERGING));
}

// A driver's name is a constant, so the pointers are equal.
bool offload_cuts_alike(const struct offload_plan *a, const struct offload_plan *b)
{
	return a->driver == b->driver && a->tx == b->tx && a->frame_buffers_max == b->frame_buffers_max &&
	       a->packet_buffers_max == b->packet_buffers_max;
}

// ---- Receiving ----

// Some drivers call every checksum good that the NIC has not looked at, such as one in a tunnel that it does not know.
static bool is_seen_as_tcp(const struct rte_mbuf *m)
{
	return (m->packet_type & RTE_PTYPE_L4_MASK) == RTE_PTYPE_L4_TCP ||
	       (m->packet_type & RTE_PTYPE_INNER_L4_MASK) == RTE_PTYPE_INNER_L4_TCP;
}

static bool accept_received(struct offload_counters *counters, struct rte_mbuf *m)
{
	const uint64_t verdict = m->ol_flags & RTE_MBUF_F_RX_L4_CKSUM_MASK;
	if ((m->ol_flags & RTE_MBUF_F_RX_LRO) != 0 || verdict == RTE_MBUF_F_RX_L4_CKSUM_NONE) {
		m->packet_type = RTE_PTYPE_UNKNOWN; // a NIC's own type may leave out tags and options
		if (!frame_accept_from_virtio(m))
			return false;
		counter_add(&counters->merged, frame_is_large(m) ? frame_count_segments(m) : 0);
	} else if (verdict == RTE_MBUF_F_RX_L4_CKSUM_GOOD && is_seen_as_tcp(m)) {
		m->ol_flags |= FRAME_IS_CHECKED;
		counter_add(&counters->checked, 1);
	}
	return true;
}

static uint16_t on_received(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n, uint16_t n_max,
                            void *user)
{
	struct offload_counters *counters = user;
	uint16_t n_kept = 0;
	(void)port;
	(void)queue;
	(void)n_max;
	for (uint16_t i = 0; i < n; i++) {
		if (accept_received(counters, frames[i])) {
			frames[n_kept++] = frames[i];
		} else {
			counter_add(&counters->refused, 1);
			rte_pktmbuf_free(frames[i]);
		}
	}
	return n_kept;
}

int offload_start(struct offload *o, uint16_t port, uint16_t n_queues, struct error *err)
{
	for (uint16_t q = 0; q < n_queues && o->plan.rx != 0; q++) {
		o->queues[q].callback = rte_eth_add_rx_callback(port, q, on_received, &o->queues[q].counters);
		if (o->queues[q].callback == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory for the offloads of port %u", port);
	}
	return 0;
}

void offload_stop(struct offload *o, uint16_t port)
{
	for (uint16_t q = 0; q < DPDK_WORKERS_MAX; q++) {
		if (o->queues[q].callback != nullptr && rte_eth_remove_rx_callback(port, q, o->queues[q].callback) == 0)
			rte_free((void *)o->queues[q].callback);
		o->queues[q].callback = nullptr;
	}
}

// ---- Sending ----

static bool is_ip6_at(const struct segments *s, uint16_t off)
{
	return s->headers[off] >> 4 == 6;
}

// NICs differ in what they do with IP options, CWR and URG, and they would repair a wrong IPv4 checksum.
static bool has_plain_headers(const struct offload_plan *plan, const struct segments *s)
{
	const bool is_ip6 = is_ip6_at(s, s->l3_off);
	const struct tcp_header *tcp = (const struct tcp_header *)(s->headers + s->l4_off);
	if (s->outer_off != 0 && !(is_ip6_at(s, s->outer_off) && has_all(plan->tx, RTE_ETH_TX_OFFLOAD_IPIP_TNL_TSO)))
		return false;
	return s->l4_off == s->l3_off + (is_ip6 ? IP6_BYTES : IP4_BYTES) && (tcp->flags & (TCP_CWR | TCP_URG)) == 0 &&
	       (is_ip6 || checksum_compute(s->headers + s->l3_off, IP4_BYTES) == 0);
}

static bool has_plain_lengths(const struct offload_plan *plan, const struct segments *s, uint32_t frame_bytes)
{
	return s->n_left > 1 && s->segment_bytes >= OFFLOAD_SEGMENT_BYTES_MIN &&
	       segments_packet_bytes_max(s) - ETH_BYTES <= plan->mtu && frame_bytes == s->headers_bytes + s->payload_left &&
	       frame_bytes <= UINT16_MAX;
}

// A packet lies in the headers' buffer, in one at each end of its payload, and in those between.
static bool has_few_buffers(const struct offload_plan *plan, const struct rte_mbuf *frame)
{
	for (const struct rte_mbuf *m = frame->next; m != nullptr; m = m->next)
		if (m->data_len == 0 ||
		    3 + (m->next != nullptr ? frame->tso_segsz / m->data_len : 0) > plan->packet_buffers_max)
			return false;
	return frame->nb_segs <= plan->frame_buffers_max;
}

static void describe(const struct offload_plan *plan, const struct segments *s, struct rte_mbuf *m)
{
	const bool is_ip6 = is_ip6_at(s, s->l3_off);
	const bool is_tunnel = s->outer_off != 0;
	m->tx_offload = rte_mbuf_tx_offload(is_tunnel ? 0 : ETH_BYTES, (uint64_t)s->l4_off - s->l3_off,
	                                    (uint64_t)s->headers_bytes - s->l4_off, s->segment_bytes,
	                                    is_tunnel ? IP6_BYTES : 0, is_tunnel ? ETH_BYTES : 0, 0);
	m->ol_flags |= RTE_MBUF_F_TX_TCP_CKSUM | (is_ip6 ? RTE_MBUF_F_TX_IPV6 : RTE_MBUF_F_TX_IPV4);
	if (is_tunnel)
		m->ol_flags |= RTE_MBUF_F_TX_TUNNEL_IPIP | RTE_MBUF_F_TX_OUTER_IPV6;
	if (!is_ip6 && has_all(plan->tx, RTE_ETH_TX_OFFLOAD_IPV4_CKSUM))
		m->ol_flags |= RTE_MBUF_F_TX_IP_CKSUM;
}

bool offload_prepare(struct offload *o, uint16_t port, uint16_t queue, struct rte_mbuf *frame)
{
	const struct offload_plan *plan = &o->plan;
	uint8_t *data = rte_pktmbuf_mtod(frame, uint8_t *);
	uint8_t ip_before[IP4_BYTES]; // a driver may clear the checksum and then refuse the frame
	struct segments s;
	if (plan->tx == 0 || !segments_begin(&s, data, frame->data_len, frame->pkt_len, frame->tso_segsz) ||
	    !has_plain_headers(plan, &s) || !has_plain_lengths(plan, &s, frame->pkt_len) || !has_few_buffers(plan, frame))
		return false;
	describe(plan, &s, frame);
	memcpy(ip_before, data + s.l3_off, sizeof ip_before);
	if (rte_eth_tx_prepare(port, queue, &frame, 1) != 1) {
		memcpy(data + s.l3_off, ip_before, sizeof ip_before);
		return false;
	}
	counter_add(&o->queues[queue].counters.cut, s.n_left);
	return true;
}

void offload_add_counters(const struct offload *o, struct offload_counters *sum)
{
	for (uint16_t q = 0; q < DPDK_WORKERS_MAX; q++) {
		const struct offload_counters *c = &o->queues[q].counters;
		sum->cut += counter_read(&c->cut);
		sum->checked += counter_read(&c->checked);
		sum->merged += counter_read(&c->merged);
		sum->refused += counter_read(&c->refused);
	}
}
