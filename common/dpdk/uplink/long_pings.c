#include "common/dpdk/uplink/long_pings.h"

#include <rte_ethdev.h>
#include <rte_malloc.h>

#include "common/packet/checksum.h"
#include "common/packet/headers.h"

// The zeros that are appended leave the sums as they are, so only the lengths count.
static void lengthen_packet(uint8_t *packet, struct icmp_header *echo, bool is_ip6, uint16_t n_bytes)
{
	struct ip4_header *ip4 = (struct ip4_header *)packet;
	struct ip6_header *ip6 = (struct ip6_header *)packet;
	if (is_ip6 && be16_to(ip6->payload_length) == LONG_PINGS_TAP_MTU - IP6_BYTES) {
		const be16 length = be16_from(n_bytes - IP6_BYTES);
		echo->checksum = checksum_update16(echo->checksum, ip6->payload_length, length);
		ip6->payload_length = length;
	} else if (!is_ip6 && be16_to(ip4->total_length) == LONG_PINGS_TAP_MTU) {
		ip4->checksum = checksum_update16(ip4->checksum, ip4->total_length, be16_from(n_bytes));
		ip4->total_length = be16_from(n_bytes);
	}
}

// A short packet in a padded frame only gets more padding.
static void lengthen_request(const struct long_pings *p, struct rte_mbuf *m)
{
	const be16 ether_type = rte_pktmbuf_mtod(m, struct eth_header *)->ether_type;
	const bool is_ip6 = ether_type == be16_from(ETHER_IP6);
	uint8_t *packet = rte_pktmbuf_mtod_offset(m, uint8_t *, ETH_BYTES);
	struct icmp_header *echo = (struct icmp_header *)(packet + (is_ip6 ? IP6_BYTES : IP4_BYTES));
	const bool is_echo4 = ether_type == be16_from(ETHER_IP4) &&
	                      ((struct ip4_header *)packet)->protocol == IP_PROTO_ICMP && echo->type == ICMP_ECHO;
	const bool is_echo6 =
		is_ip6 && ((struct ip6_header *)packet)->next_header == IP_PROTO_ICMP6 && echo->type == ICMP6_ECHO;
	if ((!is_echo4 && !is_echo6) || be16_to(echo->id) != p->echo_id)
		return;
	const uint16_t n_more = (uint16_t)(p->mtu - LONG_PINGS_TAP_MTU);
	char *more = rte_pktmbuf_append(m, n_more);
	if (more == nullptr)
		return;
	memset(more, 0, n_more);
	lengthen_packet(packet, echo, is_ip6, p->mtu);
}

static uint16_t on_received(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n, uint16_t n_max,
                            void *user)
{
	for (uint16_t i = 0; i < n; i++)
		if (frames[i]->data_len == ETH_BYTES + LONG_PINGS_TAP_MTU)
			lengthen_request(user, frames[i]);
	return n;
}

void long_pings_start(struct long_pings *p)
{
	if (p->callbacks.tx == nullptr && jumbo_widen_tap(&p->callbacks, p->tap, nullptr) == 0)
		p->callbacks.rx[0] = rte_eth_add_rx_callback(p->tap, 0, on_received, p);
}

void long_pings_stop(struct long_pings *p, struct dpdk_rcu *rcu)
{
	if (p->callbacks.tx == nullptr)
		return;
	(void)rte_eth_remove_rx_callback(p->tap, 0, p->callbacks.rx[0]);
	(void)rte_eth_remove_tx_callback(p->tap, 0, p->callbacks.tx);
	dpdk_rcu_synchronize(rcu);
	rte_free((void *)p->callbacks.rx[0]);
	rte_free((void *)p->callbacks.tx);
	p->callbacks = (struct jumbo_callbacks){ .tx = nullptr };
}
