#include "common/dpdk/lazy_pool.h"

#include <errno.h>
#include <rte_malloc.h>
#include <rte_mbuf.h>
#include <rte_ring.h>
#include <stdatomic.h>

struct lazy_pool {
	uint8_t *block;
	_Atomic uint32_t n_untouched; // at the start of the block
	struct rte_ring returned; // last, since its slots follow
};

static int create_ring(struct rte_mempool *pool)
{
	const uint32_t n_slots = rte_align32pow2(pool->size + 1);
	const size_t n_bytes = offsetof(struct lazy_pool, returned) + (size_t)rte_ring_get_memsize(n_slots);
	struct lazy_pool *lazy = rte_zmalloc(pool->name, n_bytes, alignof(struct lazy_pool));
	if (lazy == nullptr)
		return -ENOMEM;
	pool->pool_data = lazy;
	return rte_ring_init(&lazy->returned, pool->name, n_slots, 0);
}

static void destroy_ring(struct rte_mempool *pool)
{
	rte_free(pool->pool_data);
}

static int adopt_block(struct rte_mempool *pool, unsigned n, void *block, rte_iova_t iova, size_t n_bytes,
                       rte_mempool_populate_obj_cb_t *on_buffer, void *user)
{
	struct lazy_pool *lazy = pool->pool_data;
	lazy->block = block;
	lazy->n_untouched = n;
	return (int)n;
}

static int put_buffers(struct rte_mempool *pool, void *const *buffers, unsigned n)
{
	struct lazy_pool *lazy = pool->pool_data;
	return rte_ring_mp_enqueue_bulk(&lazy->returned, buffers, n, nullptr) == n ? 0 : -ENOBUFS;
}

// False: none is left.
static __attribute__((cold)) bool add_untouched_buffer(struct rte_mempool *pool)
{
	struct lazy_pool *lazy = pool->pool_data;
	uint32_t n = lazy->n_untouched;
	do {
		if (n == 0)
			return false;
	} while (!atomic_compare_exchange_weak(&lazy->n_untouched, &n, n - 1));
	const size_t stride = pool->header_size + pool->elt_size + pool->trailer_size;
	void *buffer = lazy->block + (n - 1) * stride + pool->header_size;
	*rte_mempool_get_header(buffer) = (struct rte_mempool_objhdr){ .mp = pool, .iova = RTE_BAD_IOVA };
	rte_pktmbuf_init(pool, nullptr, buffer, n - 1);
	return put_buffers(pool, &buffer, 1) == 0;
}

// A thread's cache asks for hundreds of buffers in advance. If it gets none, DPDK asks again for those that are needed.
static bool is_for_cache(struct rte_mempool *pool, void **buffers)
{
	const struct rte_mempool_cache *cache = rte_mempool_default_cache(pool, rte_lcore_id());
	return cache != nullptr && buffers == cache->objs;
}

static int get_buffers(struct rte_mempool *pool, void **buffers, unsigned n)
{
	struct lazy_pool *lazy = pool->pool_data;
	while (rte_ring_mc_dequeue_bulk(&lazy->returned, buffers, n, nullptr) != n)
		if (is_for_cache(pool, buffers) || !add_untouched_buffer(pool))
			return -ENOBUFS;
	return 0;
}

static unsigned count_buffers(const struct rte_mempool *pool)
{
	const struct lazy_pool *lazy = pool->pool_data;
	return rte_ring_count(&lazy->returned) + lazy->n_untouched;
}

bool lazy_pool_set_ops(struct rte_mempool *pool)
{
	static const struct rte_mempool_ops ops = { .name = "ananta_lazy",
		                                        .alloc = create_ring,
		                                        .free = destroy_ring,
		                                        .enqueue = put_buffers,
		                                        .dequeue = get_buffers,
		                                        .get_count = count_buffers,
		                                        .populate = adopt_block };
	if (rte_mempool_set_ops_byname(pool, ops.name, nullptr) == 0)
		return true;
	(void)rte_mempool_register_ops(&ops);
	return rte_mempool_set_ops_byname(pool, ops.name, nullptr) == 0;
}
