#include "common/dpdk/jumbo.h"

#include <rte_ethdev.h>
#include <rte_malloc.h>

#include "common/base/check.h"

// A frame that does not fit is longer than the MTU. It keeps its first buffer, and the packet path counts it as truncated.
static uint16_t join(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n, uint16_t n_max, void *user)
{
	(void)port;
	(void)queue;
	(void)n_max;
	(void)user;
	for (uint16_t i = 0; i < n; i++) {
		struct rte_mbuf *m = frames[i];
		if ((m->ol_flags & RTE_MBUF_F_RX_LRO) != 0 || rte_pktmbuf_linearize(m) == 0)
			continue;
		rte_pktmbuf_free(m->next);
		m->next = nullptr;
		m->nb_segs = 1;
		m->pkt_len = m->data_len;
	}
	return n;
}

int jumbo_join_received(struct jumbo_callbacks *c, uint16_t port, uint16_t n_queues, struct error *err)
{
	CHECK(n_queues <= DPDK_WORKERS_MAX);
	for (uint16_t q = 0; q < n_queues; q++) {
		c->rx[q] = rte_eth_add_rx_callback(port, q, join, nullptr);
		if (c->rx[q] == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory for the jumbo frames of port %u", port);
	}
	return 0;
}

// The driver compares pkt_len with its MTU, and writes data_len bytes.
static uint16_t understate_length(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n, void *user)
{
	(void)port;
	(void)queue;
	(void)user;
	for (uint16_t i = 0; i < n; i++)
		if (frames[i]->pkt_len > RTE_ETHER_MAX_LEN)
			frames[i]->pkt_len = RTE_ETHER_MAX_LEN;
	return n;
}

int jumbo_widen_tap(struct jumbo_callbacks *c, uint16_t port, struct error *err)
{
	c->tx = rte_eth_add_tx_callback(port, 0, understate_length, nullptr);
	return c->tx != nullptr ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory for the jumbo frames of port %u", port);
}

// DPDK leaves the memory of a removed callback to the caller.
void jumbo_remove(struct jumbo_callbacks *c, uint16_t port)
{
	for (uint16_t q = 0; q < DPDK_WORKERS_MAX; q++)
		if (c->rx[q] != nullptr && rte_eth_remove_rx_callback(port, q, c->rx[q]) == 0)
			rte_free((void *)c->rx[q]);
	if (c->tx != nullptr && rte_eth_remove_tx_callback(port, 0, c->tx) == 0)
		rte_free((void *)c->tx);
	*c = (struct jumbo_callbacks){ .tx = nullptr };
}
