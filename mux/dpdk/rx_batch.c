#include "mux/dpdk/rx_batch.h"

#include <rte_ring.h>

#include "common/dpdk/port_io.h"
#include "mux/core/path/own_first.h"
#include "mux/core/path/steering.h"
#include "mux/dpdk/frame_uplink.h"

static bool was_sent_here(const struct mux_settings *s, struct rte_mbuf *m)
{
	return m->data_len >= ETH_BYTES && memcmp(rte_pktmbuf_mtod(m, uint8_t *) + MAC_BYTES, &s->mac, MAC_BYTES) == 0;
}

// Is it another worker's? Then it is among those.
static bool is_others(struct rx_batch *g, const struct rx_source *from, const struct mux_settings *settings,
                      struct rte_mbuf *m)
{
	const uint32_t taker =
		steering_worker(settings, rte_pktmbuf_mtod(m, uint8_t *), m->data_len, from->n_workers, from->queue);
	if (__builtin_expect(taker == from->queue, 1))
		return false;
	g->takers[g->n_others] = (uint8_t)taker;
	g->others[g->n_others++] = m;
	return true;
}

static void sort(struct rx_batch *g, const struct rx_source *from, const struct mux_settings *settings,
                 struct rte_mbuf **mbufs, uint16_t n)
{
	for (uint16_t i = 0; i < n; i++)
		rte_prefetch0(rte_pktmbuf_mtod(mbufs[i], void *));
	for (uint16_t i = 0; i < n; i++) {
		struct rte_mbuf *m = mbufs[i];
		if (from->skips_sent && was_sent_here(settings, m))
			rte_pktmbuf_free(m);
		else if (from->n_workers > 1 && is_others(g, from, settings, m))
			continue;
		else if (__builtin_expect(own_first_is_own(settings, rte_pktmbuf_mtod(m, uint8_t *), m->data_len), 0))
			g->own[g->n_own++] = m;
		else
			g->rest[g->n_rest++] = m;
	}
}

uint32_t rx_batch_take(struct rx_batch *g, const struct rx_source *from, const struct mux_settings *settings)
{
	struct rte_mbuf *mbufs[RX_BATCH_HANDED_MAX];
	g->n_own = 0;
	g->n_rest = 0;
	g->n_others = 0;
	if (from->handed != NULL)
		sort(g, from, settings, mbufs,
		     (uint16_t)rte_ring_sc_dequeue_burst(from->handed, (void **)mbufs, RX_BATCH_HANDED_MAX, NULL));
	uint16_t n = RX_BATCH_BURST;
	for (uint32_t n_taken = 0; n == RX_BATCH_BURST && n_taken < RX_BATCH_MAX; n_taken += n) {
		n = __builtin_expect(from->frames == NULL, 1) ? port_io_receive(from->port, from->queue, mbufs, RX_BATCH_BURST)
		                                              : frame_uplink_receive(from->frames, mbufs, RX_BATCH_BURST);
		sort(g, from, settings, mbufs, n);
	}
	return (uint32_t)g->n_own + g->n_rest + g->n_others;
}
