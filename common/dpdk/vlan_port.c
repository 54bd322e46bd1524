#include "common/dpdk/vlan_port.h"

#include <rte_malloc.h>
#include <rte_mbuf.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/dpdk/eal.h"
#include "common/packet/vlan.h"

enum { QUEUES_MAX = DPDK_WORKERS_MAX };

struct vlan_port {
	uint16_t port;
	uint16_t n_queues;
	uint16_t id;
	const struct rte_eth_rxtx_callback *rx[QUEUES_MAX];
	const struct rte_eth_rxtx_callback *tx[QUEUES_MAX];
};

void vlan_port_choose_offloads(const struct rte_eth_dev_info *info, struct rte_eth_conf *conf)
{
	conf->rxmode.offloads |= info->rx_offload_capa & RTE_ETH_RX_OFFLOAD_VLAN_STRIP;
}

// Whatever it is, it is not for this port.
static void make_foreign(struct rte_mbuf *m)
{
	if (m->data_len >= ETH_BYTES)
		rte_pktmbuf_mtod(m, struct eth_header *)->ether_type = be16_from(ETHER_VLAN);
}

static void remove_tag(struct rte_mbuf *m, uint16_t vlan)
{
	const bool is_stripped = (m->ol_flags & RTE_MBUF_F_RX_VLAN_STRIPPED) != 0;
	uint8_t *frame = rte_pktmbuf_mtod(m, uint8_t *);
	if (is_stripped && (m->vlan_tci & VLAN_ID_MASK) == vlan)
		return;
	if (is_stripped || !vlan_has_tag(frame, m->data_len, vlan)) {
		make_foreign(m);
		return;
	}
	vlan_remove_tag(frame);
	(void)rte_pktmbuf_adj(m, VLAN_TAG_BYTES);
}

static uint16_t on_received(uint16_t port, uint16_t queue, struct rte_mbuf **packets, uint16_t n, uint16_t n_max,
                            void *user)
{
	(void)port;
	(void)queue;
	(void)n_max;
	const struct vlan_port *v = user;
	for (uint16_t i = 0; i < n; i++)
		remove_tag(packets[i], v->id);
	return n;
}

// False: there is no room for a tag, and without one the frame must not leave.
static bool write_tag(struct rte_mbuf *m, const struct vlan_port *v)
{
	if (vlan_has_tag(rte_pktmbuf_mtod(m, uint8_t *), m->data_len, v->id))
		return true; // the port had no room for it the last time
	uint8_t *frame = (uint8_t *)rte_pktmbuf_prepend(m, VLAN_TAG_BYTES);
	if (frame == nullptr)
		return false;
	vlan_insert_tag(frame, v->id);
	if ((m->ol_flags & RTE_MBUF_F_TX_TUNNEL_MASK) != 0) // a NIC that cuts the frame finds the headers by these lengths
		m->outer_l2_len = ETH_BYTES + VLAN_TAG_BYTES;
	else if ((m->ol_flags & RTE_MBUF_F_TX_TCP_SEG) != 0)
		m->l2_len = ETH_BYTES + VLAN_TAG_BYTES;
	return true;
}

// Those that it does not return among the first are the sender's again.
static uint16_t on_sending(uint16_t port, uint16_t queue, struct rte_mbuf **packets, uint16_t n, void *user)
{
	const struct vlan_port *v = user;
	uint16_t n_tagged = 0;
	(void)port;
	(void)queue;
	for (uint16_t i = 0; i < n; i++) {
		struct rte_mbuf *m = packets[i];
		if (!write_tag(m, v))
			continue;
		packets[i] = packets[n_tagged];
		packets[n_tagged++] = m;
	}
	return n_tagged;
}

int vlan_port_start(uint16_t port, uint16_t n_queues, uint16_t vlan, struct vlan_port **ret_vlan, struct error *err)
{
	CHECK(n_queues <= QUEUES_MAX);
	struct vlan_port *v = memory_array(1, sizeof *v);
	if (v == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the VLAN of port %u", port);
	*v = (struct vlan_port){ .port = port, .n_queues = n_queues, .id = vlan };
	for (uint16_t q = 0; q < n_queues; q++) {
		v->rx[q] = rte_eth_add_rx_callback(port, q, on_received, v);
		v->tx[q] = rte_eth_add_tx_callback(port, q, on_sending, v);
		if (v->rx[q] != nullptr && v->tx[q] != nullptr)
			continue;
		vlan_port_stop(v);
		return error_set(err, ERR_NO_MEMORY, "out of memory for the VLAN of port %u", port);
	}
	*ret_vlan = v;
	return 0;
}

// DPDK leaves the memory of what it removes to the caller.
void vlan_port_stop(struct vlan_port *v)
{
	if (v == nullptr)
		return;
	for (uint16_t q = 0; q < v->n_queues; q++) {
		if (v->rx[q] != nullptr && rte_eth_remove_rx_callback(v->port, q, v->rx[q]) == 0)
			rte_free((void *)v->rx[q]);
		if (v->tx[q] != nullptr && rte_eth_remove_tx_callback(v->port, q, v->tx[q]) == 0)
			rte_free((void *)v->tx[q]);
	}
	memory_free(v);
}
