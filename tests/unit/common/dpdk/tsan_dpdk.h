// What DPDK's libraries do out of ThreadSanitizer's sight, told to it: with the tsan preset this stands in front of every file that uses DPDK.
//
// Packets change hands through rings of memory pools and drivers, and the end of a worker is told by a word that rte_eal_wait_lcore polls. All of
// that is compiled into the libraries, without instrumentation. An mbuf that was let go of (freed, sent) is one that the next owner has got
// (allocated, received): that much is told, of this mbuf alone, so that a race about anything else is still seen.
#pragma once

#include <rte_ethdev.h>
#include <rte_launch.h>
#include <rte_lcore.h>
#include <rte_malloc.h>
#include <rte_mbuf.h>
#include <rte_ring.h>
#include <sanitizer/tsan_interface.h>

static inline void tsan_let_go(struct rte_mbuf *const *mbufs, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (mbufs[i] != NULL)
			__tsan_release(mbufs[i]);
}

static inline void tsan_get(struct rte_mbuf *const *mbufs, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		__tsan_acquire(mbufs[i]);
}

static inline uint16_t tsan_rx_burst(uint16_t port, uint16_t queue, struct rte_mbuf **mbufs, uint16_t n)
{
	const uint16_t n_got = rte_eth_rx_burst(port, queue, mbufs, n);
	tsan_get(mbufs, n_got);
	return n_got;
}

static inline uint16_t tsan_tx_burst(uint16_t port, uint16_t queue, struct rte_mbuf **mbufs, uint16_t n)
{
	tsan_let_go(mbufs, n);
	return rte_eth_tx_burst(port, queue, mbufs, n);
}

static inline struct rte_mbuf *tsan_alloc(struct rte_mempool *pool)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
	if (m != NULL)
		__tsan_acquire(m);
	return m;
}

static inline void tsan_free(struct rte_mbuf *m)
{
	tsan_let_go(&m, 1);
	rte_pktmbuf_free(m);
}

static inline void tsan_free_bulk(struct rte_mbuf **mbufs, unsigned n)
{
	tsan_let_go(mbufs, n);
	rte_pktmbuf_free_bulk(mbufs, n);
}

// Of a ring whose other end is a driver's (net_ring).
static inline int tsan_enqueue(struct rte_ring *r, void *mbuf)
{
	__tsan_release(mbuf);
	return rte_ring_enqueue(r, mbuf);
}

static inline int tsan_dequeue(struct rte_ring *r, void **ret_mbuf)
{
	const int code = rte_ring_dequeue(r, ret_mbuf);
	if (code == 0)
		__tsan_acquire(*ret_mbuf);
	return code;
}

// NOLINTBEGIN(readability-identifier-naming): the sanitizer's names
void AnnotateIgnoreWritesBegin(const char *file, int line);
void AnnotateIgnoreWritesEnd(const char *file, int line);
// NOLINTEND(readability-identifier-naming)

// DPDK's heap clears freed memory under a spinlock that the sanitizer does not see.
static inline void tsan_heap_free(void *memory)
{
	AnnotateIgnoreWritesBegin(__FILE__, __LINE__);
	rte_free(memory);
	AnnotateIgnoreWritesEnd(__FILE__, __LINE__);
}

struct tsan_worker {
	lcore_function_t *run;
	void *argument;
};

__attribute__((weak)) struct tsan_worker tsan_workers[RTE_MAX_LCORE];

static inline int tsan_run(void *argument)
{
	struct tsan_worker *w = (struct tsan_worker *)argument;
	const int code = w->run(w->argument);
	__tsan_release(w);
	return code;
}

static inline int tsan_remote_launch(lcore_function_t *run, void *argument, unsigned lcore)
{
	tsan_workers[lcore] = (struct tsan_worker){ run, argument };
	return rte_eal_remote_launch(tsan_run, &tsan_workers[lcore], lcore);
}

static inline int tsan_wait_lcore(unsigned lcore)
{
	const int code = rte_eal_wait_lcore(lcore);
	__tsan_acquire(&tsan_workers[lcore]);
	return code;
}

#define rte_eth_rx_burst tsan_rx_burst
#define rte_eth_tx_burst tsan_tx_burst
#define rte_pktmbuf_alloc tsan_alloc
#define rte_pktmbuf_free tsan_free
#define rte_pktmbuf_free_bulk tsan_free_bulk
#define rte_ring_enqueue tsan_enqueue
#define rte_ring_dequeue tsan_dequeue
#define rte_free tsan_heap_free
#define rte_eal_remote_launch tsan_remote_launch
#define rte_eal_wait_lcore tsan_wait_lcore
