// Passes a burst of the node's own frames through common/packet/bgp_snoop.h.
#pragma once

#include <rte_mbuf.h>

#include "common/io/os/clock.h"
#include "common/packet/bgp_snoop.h"

// Passes outgoing frames through the BGP snoop table, and frees those that the table rejects. Returns how many remain,
// at the front of the array.
static inline uint16_t record_bgp(struct bgp_book *book, struct rte_mbuf **mbufs, uint16_t n)
{
	const struct mono_time now = mono_from_us(clock_us(CLOCK_MONOTONIC));
	uint16_t n_left = 0;
	for (uint16_t i = 0; i < n; i++) {
		if (bgp_book_on_sending(book, rte_pktmbuf_mtod(mbufs[i], uint8_t *), mbufs[i]->data_len, 0, now))
			mbufs[n_left++] = mbufs[i];
		else
			rte_pktmbuf_free(mbufs[i]);
	}
	return n_left;
}
