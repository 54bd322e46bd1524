// The memory of DPDK on a shared uplink.
#include <rte_malloc.h>
#include <rte_memzone.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/dpdk/eal.h"
#include "common/dpdk/vhost/ring_memory.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/ring_port.h"

enum { N_FRAMES = 4000, BURST = 1000 };

static struct dpdk_eal eal;

static size_t count_resident_bytes(void *start, size_t n_bytes)
{
	const size_t page_bytes = (size_t)getpagesize();
	size_t n = 0;
	for (size_t at = 0; at < n_bytes; at += page_bytes) {
		uint8_t state;
		ck_assert_int_eq(mincore((uint8_t *)start + at, 1, &state), 0);
		n += (state & 1) * page_bytes;
	}
	return n;
}

START_TEST(a_pool_takes_memory_only_for_its_busiest_moment)
{
	struct rte_mbuf *burst[BURST];
	const struct rte_mempool_memhdr *block = STAILQ_FIRST(&eal.pool->mem_list);
	for (uint32_t n = 0; n < 2 * eal.pool->size; n += BURST) {
		ck_assert_int_eq(rte_pktmbuf_alloc_bulk(eal.pool, burst, BURST), 0);
		rte_pktmbuf_free_bulk(burst, BURST);
	}
	ck_assert_uint_lt(count_resident_bytes(block->addr, block->len), block->len / 2);
}
END_TEST

START_TEST(each_buffer_can_be_had_once)
{
	static struct rte_mbuf *all[N_FRAMES];
	const uint32_t last = dpdk_pool_data_bytes(eal.frame_pool) / sizeof(uint32_t) - 1;
	for (uint32_t i = 0; i < N_FRAMES; i++) {
		ck_assert_uint_eq(rte_mempool_avail_count(eal.frame_pool), N_FRAMES - i);
		all[i] = rte_pktmbuf_alloc(eal.frame_pool);
		ck_assert_ptr_nonnull(all[i]);
		rte_pktmbuf_mtod(all[i], uint32_t *)[last] = i;
	}
	ck_assert_ptr_null(rte_pktmbuf_alloc(eal.frame_pool));
	for (uint32_t i = 0; i < N_FRAMES; i++)
		ck_assert_uint_eq(rte_pktmbuf_mtod(all[i], uint32_t *)[last], i);
	rte_pktmbuf_free_bulk(all, N_FRAMES);
	ck_assert(rte_mempool_full(eal.frame_pool));
}
END_TEST

START_TEST(a_buffer_can_refer_to_another)
{
	struct rte_mbuf *frame = rte_pktmbuf_alloc(eal.frame_pool);
	struct rte_mbuf *reference = rte_pktmbuf_clone(frame, eal.pool);
	rte_pktmbuf_free(frame);
	ck_assert(!rte_mempool_full(eal.frame_pool));
	rte_pktmbuf_free(reference);
	ck_assert(rte_mempool_full(eal.frame_pool) && rte_mempool_full(eal.pool));
}
END_TEST

START_TEST(the_heap_has_room_for_all_vms_but_no_descriptors_of_its_pages)
{
	const struct rte_fbarray *descriptors = &rte_mem_virt2memseg_list(eal.pool)->memseg_arr;
	const size_t n_bytes = (size_t)descriptors->len * descriptors->elt_sz;
	ck_assert_uint_lt(count_resident_bytes(descriptors->data, n_bytes), n_bytes / 10);
	const struct rte_memzone *zone = rte_memzone_reserve("zone", 1 << 16, SOCKET_ID_ANY, RTE_MEMZONE_IOVA_CONTIG);
	ck_assert_int_eq(rte_memzone_free(zone), 0);
	// It ends with the EAL, since rte_free would write to all of it.
	ck_assert_ptr_nonnull(rte_malloc(NULL, (size_t)ring_memory_heap_mb(VHOST_PORTS_MAX) << 20, 0));
}
END_TEST

int main(void)
{
	static const struct node_config node = { .name = "lazy", .mtu = NODE_MTU_DEFAULT, .uplink_is_shared = true };
	const struct dpdk_eal_config config = { .program = "test",
		                                    .node = &node,
		                                    .n_workers = 1,
		                                    .n_ports_max = 2,
		                                    .n_frame_buffers = N_FRAMES,
		                                    .n_vhost_ports = VHOST_PORTS_MAX };
	const TTest *const tests[] = { a_pool_takes_memory_only_for_its_busiest_moment, each_buffer_can_be_had_once,
		                           a_buffer_can_refer_to_another,
		                           the_heap_has_room_for_all_vms_but_no_descriptors_of_its_pages };
	struct error err = { 0 };
	if (dpdk_eal_start(&config, &eal, &err) != 0) {
		fprintf(stderr, "%s\n", err.text);
		return EXIT_FAILURE;
	}
	return ring_port_run("lazy-pool", tests, sizeof tests / sizeof *tests, NULL);
}
