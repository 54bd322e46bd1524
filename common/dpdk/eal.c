#include "common/dpdk/eal.h"

#include <limits.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_lcore.h>
#include <rte_malloc.h>
#include <rte_mbuf.h>
#include <rte_mbuf_pool_ops.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/dpdk/cpus.h"
#include "common/dpdk/frame_port.h"
#include "common/dpdk/lazy_pool.h"
#include "common/dpdk/library_log.h"
#include "common/dpdk/memory_policy.h"
#include "common/dpdk/port.h"
#include "common/dpdk/vhost/ring_memory.h"
#include "common/dpdk/xsk.h"
#include "common/io/os/log.h"
#include "common/io/os/pages.h"

enum {
	ARGS_MAX = NODE_EAL_ARGS_MAX + 16,
	ARG_BYTES = 256, // the configuration bounds each argument but the list of CPUs
	POOL_CACHE = 256,
	OVERHEAD_BYTES_PER_BUFFER = 304, // mbuf, mempool header and spreading, beside headroom and data
	ZERO_COPY_BYTES = 4096, // of a buffer with its headers
	ZERO_COPY_SENT = 2048, // buffers that a queue's NIC may hold until it has sent them
	PINNED_RINGS_MB = 64, // VFIO pins the whole heap, and by default maps at most 65,535 pages
	WORKER_MEMORY_MB = 1, // the rings of each further worker
	OTHER_MEMORY_MB = 8, // rings, device structures, per-lcore caches
};

struct args {
	int n;
	size_t n_bytes;
	char text[(size_t)ARGS_MAX * ARG_BYTES + CPUS_TEXT_BYTES];
	char *argv[ARGS_MAX + 1]; // rte_eal_init permutes it
};

static void args_add(struct args *a, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void args_add(struct args *a, const char *format, ...)
{
	CHECK(a->n < ARGS_MAX);
	char *arg = a->text + a->n_bytes;
	va_list list;
	va_start(list, format);
	const bool is_whole = text_vformat(arg, sizeof a->text - a->n_bytes, format, list);
	va_end(list);
	CHECK(is_whole);
	a->n_bytes += strlen(arg) + 1;
	a->argv[a->n++] = arg;
}

static uint32_t pool_buffers(const struct dpdk_eal_config *config)
{
	const uint32_t n_queues = config->n_workers - config->n_without_queues;
	const uint32_t n_ports = config->n_ports_max + (config->node->n_links > 1 ? 1 : 0); // the second link
	const uint32_t n_sent = config->node->uplink_zero_copy ? (n_ports - 1) * n_queues * ZERO_COPY_SENT : 0;
	return n_ports * n_queues * DPDK_BUFFERS_PER_QUEUE + config->n_workers * DPDK_BUFFERS_SHARED +
	       config->n_buffers_held + n_sent;
}

static uint16_t pool_data_bytes(const struct dpdk_eal_config *config)
{
	return dpdk_port_buffer_bytes(config->node, config->n_frame_buffers > 0);
}

static uint32_t memory_mb(const struct dpdk_eal_config *config)
{
	const uint64_t more_bytes = RTE_PKTMBUF_HEADROOM + OVERHEAD_BYTES_PER_BUFFER;
	const uint64_t buffer_bytes =
		config->node->uplink_zero_copy ? ZERO_COPY_BYTES : pool_data_bytes(config) + more_bytes;
	const uint64_t bytes =
		pool_buffers(config) * buffer_bytes + config->n_frame_buffers * (FRAME_ORDINARY_BYTES + more_bytes);
	return (uint32_t)(bytes >> 20) + OTHER_MEMORY_MB + (config->n_workers - 1) * WORKER_MEMORY_MB;
}

// "(0-2)@(0,1,5)": all lcores on all CPUs that this process may use, the kernel schedules them. Pinning is for servers,
// where "eal" says so.
static void add_lcores(struct args *a, uint32_t n_workers, const cpu_set_t *allowed)
{
	char text[CPUS_TEXT_BYTES];
	args_add(a, "--lcores=(0-%u)@(%s)", n_workers, cpus_format(allowed, text));
}

static int read_allowed_cpus(cpu_set_t *ret_cpus, struct error *err)
{
	const int n_unusable = cpus_read_allowed(ret_cpus);
	if (CPU_COUNT(ret_cpus) == 0)
		return error_set(err, ERR_LIMIT, "DPDK can use only CPUs 0 to %d, and the program's affinity has none of them",
		                 CPU_SETSIZE - 1);
	if (n_unusable > 0)
		log_info("cpus-unused", "n=%d text=\"DPDK can use only CPUs 0 to %d\"", n_unusable, CPU_SETSIZE - 1);
	return 0;
}

// A PCI device is probed by its address ("0000:3b:00.0", "3b:00.0"); all others are made by name.
static bool is_pci(const char *device)
{
	unsigned domain, bus, slot, function;
	return sscanf(device, "%x:%x:%x.%x", &domain, &bus, &slot, &function) == 4 ||
	       sscanf(device, "%x:%x.%x", &bus, &slot, &function) == 3;
}

static uint32_t rings_mb(const struct dpdk_eal_config *config)
{
	const uint32_t mb = ring_memory_heap_mb(config->n_vhost_ports);
	return is_pci(config->node->uplink_device) && mb > PINNED_RINGS_MB ? PINNED_RINGS_MB : mb;
}

// Those of the uplink, and no other card of the machine.
static void allow_cards(struct args *a, const struct node_config *node)
{
	if (is_pci(node->uplink_device))
		args_add(a, "--allow=%s", node->uplink_device);
	if (is_pci(node->links[1].device))
		args_add(a, "--allow=%s", node->links[1].device);
	else if (!is_pci(node->uplink_device))
		args_add(a, "--no-pci");
}

static void build_args(struct args *a, const struct dpdk_eal_config *config, const cpu_set_t *allowed)
{
	const struct node_config *node = config->node;
	args_add(a, "%s", config->program);
	for (uint32_t i = 0; i < node->n_eal_args; i++)
		args_add(a, "%s", node->eal_args[i]);
	if (node->n_eal_args == 0) {
		args_add(a, "--no-huge");
		args_add(a, "--no-shconf");
		args_add(a, "-m");
		args_add(a, "%u", memory_mb(config) + rings_mb(config));
	}
	if (!node_config_names_lcores(node))
		add_lcores(a, config->n_workers, allowed);
	if (!node_config_has_eal_arg(node, "--file-prefix") && !node_config_has_eal_arg(node, "--in-memory"))
		args_add(a, "--file-prefix=%s-%s", config->program, node->name);
	if (!node_config_has_eal_arg(node, "--telemetry"))
		args_add(a, "--no-telemetry");
	if (!node_config_has_eal_arg(node, "-a") && !node_config_has_eal_arg(node, "--allow"))
		allow_cards(a, node);
	if (!node_config_has_eal_arg(node, "--log-level")) {
		args_add(a, "--log-level=warning");
		args_add(a, "--log-level=lib.vhost.*:critical"); // complains of each VM that ends or does not run
	}
	// The tap's driver complains of features that nobody here asks of it (flow rules, secondary processes).
	args_add(a, "--log-level=pmd.net.tap:critical");
}

static int collect_workers(uint32_t n_workers, struct dpdk_eal *eal, struct error *err)
{
	unsigned lcore;
	eal->n_workers = 0;
	RTE_LCORE_FOREACH_WORKER(lcore)
	if (eal->n_workers < n_workers)
		eal->workers[eal->n_workers++] = lcore;
	if (eal->n_workers < n_workers)
		return error_set(err, ERR_INVALID,
		                 "eal: the lcores given leave %u for workers, %u are needed (one more for control)",
		                 eal->n_workers, n_workers);
	return 0;
}

enum pool_layout {
	POOL_ORDINARY,
	POOL_GAPLESS, // even in hugepages. DPDK 22.11 tells AF_XDP only of as many bytes as the buffers have together
	POOL_IN_PAGES, // gapless, and each buffer fills a page, which is all that a NIC can be given with zero copy
	POOL_LAZY, // gapless, and nothing touches a buffer before its first use
};

static void free_block(struct rte_mempool_memhdr *header, void *block)
{
	rte_free(block);
}

// Without hugepages, DPDK would either lay one buffer into each page of 4 KB, or give the buffers no bus address. The
// first takes twice the memory, and makes all buffers compete for a few sets of the cache. The second leaves a PCI
// device deaf. Behind an IOMMU the bus address is the virtual one, so one block serves.
static int populate_gapless(struct rte_mempool *pool)
{
	const size_t n_bytes = (size_t)pool->size * (pool->header_size + pool->elt_size + pool->trailer_size);
	void *block = rte_malloc_socket(pool->name, n_bytes, (unsigned)getpagesize(), pool->socket_id);
	if (block == NULL)
		return -ENOMEM;
	const rte_iova_t iova = rte_eal_iova_mode() == RTE_IOVA_VA ? (uintptr_t)block : RTE_BAD_IOVA;
	const int n = rte_mempool_populate_iova(pool, block, iova, n_bytes, free_block, block);
	if (n <= 0)
		rte_free(block);
	return n;
}

static bool choose_pool_driver(struct rte_mempool *pool, enum pool_layout layout)
{
	if (layout == POOL_LAZY && lazy_pool_set_ops(pool))
		return true;
	return rte_mempool_set_ops_byname(pool, rte_mbuf_best_mempool_ops(), NULL) == 0;
}

static struct rte_mempool *create_pool_on(int numa_node, const char *name, uint32_t n, uint16_t data_bytes,
                                          enum pool_layout layout)
{
	const bool is_gapless = layout != POOL_ORDINARY || !rte_eal_has_hugepages();
	struct rte_pktmbuf_pool_private priv = { .mbuf_data_room_size = (uint16_t)(data_bytes + RTE_PKTMBUF_HEADROOM) };
	unsigned flags = is_gapless ? RTE_MEMPOOL_F_NO_IOVA_CONTIG : 0;
	if (layout == POOL_IN_PAGES) {
		flags |= RTE_MEMPOOL_F_NO_SPREAD;
		priv.mbuf_data_room_size =
			(uint16_t)(ZERO_COPY_BYTES - rte_mempool_calc_obj_size(sizeof(struct rte_mbuf), flags, NULL));
	}
	unsigned element_bytes = (unsigned)sizeof(struct rte_mbuf) + priv.mbuf_data_room_size;
	struct rte_mempool *pool =
		rte_mempool_create_empty(name, n, element_bytes, POOL_CACHE, sizeof priv, numa_node, flags);
	if (pool == NULL)
		return NULL;
	rte_pktmbuf_pool_init(pool, &priv);
	if (!choose_pool_driver(pool, layout) ||
	    (is_gapless ? populate_gapless(pool) : rte_mempool_populate_default(pool)) <= 0) {
		rte_mempool_free(pool);
		return NULL;
	}
	rte_mempool_obj_iter(pool, rte_pktmbuf_init, NULL);
	return pool;
}

// DPDK chooses the node of hugepages itself. Ordinary pages follow the thread's policy.
static struct rte_mempool *create_pool(const char *name, uint32_t n, uint16_t data_bytes, enum pool_layout layout)
{
	const int node = rte_eal_has_hugepages() ? memory_policy_preferred() : SOCKET_ID_ANY;
	struct rte_mempool *pool = create_pool_on(node, name, n, data_bytes, layout);
	if (pool != NULL || node == SOCKET_ID_ANY)
		return pool;
	log_warn("numa-memory-elsewhere", "node=%d text=\"the node has too few free hugepages for the packet buffers\"",
	         node);
	return create_pool_on(SOCKET_ID_ANY, name, n, data_bytes, layout);
}

struct rte_mempool *dpdk_pool_create(uint32_t n)
{
	return create_pool("packets", n, mtu_class_of(NODE_MTU_DEFAULT).buffer_bytes, POOL_ORDINARY);
}

struct rte_mempool *dpdk_pool_create_in_pages(uint32_t n)
{
	return create_pool("packets", n, mtu_class_of(NODE_MTU_DEFAULT).buffer_bytes, POOL_IN_PAGES);
}

struct rte_mempool *dpdk_frame_pool_create(uint32_t n)
{
	return create_pool("frames", n, FRAME_ORDINARY_BYTES, POOL_ORDINARY);
}

// What pools should leave for ports, workers and the rings of VMs.
static uint32_t spare_mb(const struct dpdk_eal_config *config)
{
	return OTHER_MEMORY_MB + config->n_workers * WORKER_MEMORY_MB +
	       RTE_MIN(rings_mb(config), (uint32_t)PINNED_RINGS_MB);
}

static bool heap_has(uint32_t mb)
{
	void *block = rte_malloc(NULL, (size_t)mb << 20, 0);
	const bool has = mb == 0 || block != NULL;
	rte_free(block);
	return has;
}

static enum pool_layout layout_for_uplink(const struct node_config *node, enum pool_layout usual)
{
	if (node->uplink_zero_copy)
		return POOL_IN_PAGES;
	return node_config_uses_xdp(node) ? POOL_GAPLESS : usual;
}

// On a shared uplink, the machine has other uses for its memory. "eal" may ask for hugepages, which are never lazy.
static bool has_lazy_memory(const struct node_config *node)
{
	return node->uplink_is_shared && node->n_eal_args == 0;
}

// False: they do not fit, or leave less than left_mb, and none was made.
static bool create_pools(const struct dpdk_eal_config *config, uint32_t left_mb, struct dpdk_eal *eal)
{
	const enum pool_layout layout = has_lazy_memory(config->node) ? POOL_LAZY : POOL_ORDINARY;
	const uint32_t n_frames = config->n_frame_buffers;
	eal->pool =
		create_pool("packets", pool_buffers(config), pool_data_bytes(config), layout_for_uplink(config->node, layout));
	eal->frame_pool = n_frames > 0 ? create_pool("frames", n_frames, FRAME_ORDINARY_BYTES, layout) : NULL;
	if (eal->pool != NULL && (config->n_frame_buffers == 0 || eal->frame_pool != NULL) && heap_has(left_mb))
		return true;
	rte_mempool_free(eal->frame_pool);
	rte_mempool_free(eal->pool);
	eal->pool = eal->frame_pool = NULL;
	return false;
}

static void mask_tap_signals(int how)
{
	sigset_t signals;
	sigemptyset(&signals);
	for (int i = SIGRTMIN; i <= SIGRTMAX; i++)
		sigaddset(&signals, i);
	pthread_sigmask(how, &signals, NULL);
}

void dpdk_take_tap_signals(void)
{
	mask_tap_signals(SIG_UNBLOCK);
}

// DPDK writes a descriptor for each 4 KB of its heap, which makes 10 MB in an agent. It needs them only to map memory
// for devices and to free hugepages, and a shared uplink has neither.
static int drop_page_descriptors(const struct rte_memseg_list *list, void *user)
{
	struct rte_fbarray *descriptors = &rte_mem_virt2memseg_list(list->base_va)->memseg_arr;
	const size_t n_bytes = (size_t)descriptors->len * descriptors->elt_sz;
	for (unsigned i = 0; i < descriptors->len; i++)
		(void)rte_fbarray_set_free(descriptors, i);
	memset(descriptors->data, 0, n_bytes);
	pages_trim(descriptors->data, n_bytes);
	return 0;
}

static int init_eal(const struct dpdk_eal_config *config, struct error *err)
{
	static struct args args; // EAL keeps pointers into it
	cpu_set_t allowed = { 0 };
	if (!node_config_names_lcores(config->node) && read_allowed_cpus(&allowed, err) != 0)
		return ERR_LIMIT;
	args = (struct args){ 0 };
	build_args(&args, config, &allowed);
	library_log_redirect();
	mask_tap_signals(SIG_BLOCK);
	if (rte_eal_init(args.n, args.argv) < 0)
		return error_set(err, ERR_IO, "DPDK did not start: %s (its own messages are above)", rte_strerror(rte_errno));
	if (has_lazy_memory(config->node))
		(void)rte_memseg_list_walk(drop_page_descriptors, NULL);
	return 0;
}

int dpdk_eal_start(const struct dpdk_eal_config *config, struct dpdk_eal *ret_eal, struct error *err)
{
	CHECK(config->n_workers >= 1 && config->n_workers <= DPDK_WORKERS_MAX);
	int code = init_eal(config, err);
	if (code != 0)
		return code;
	xsk_silence_libraries();
	code = collect_workers(config->n_workers, ret_eal, err);
	if (code != 0) {
		rte_eal_cleanup();
		return code;
	}
	ret_eal->wanted_mb = 0;
	if (config->fallback != NULL && config->node->n_eal_args > 0) {
		if (create_pools(config, spare_mb(config), ret_eal))
			return 0;
		ret_eal->wanted_mb = memory_mb(config) + spare_mb(config);
		config = config->fallback;
	}
	if (!create_pools(config, 0, ret_eal)) {
		rte_eal_cleanup();
		return error_set(err, ERR_NO_MEMORY,
		                 "out of memory for %u packet buffers (%u MB are needed; see -m of \"eal\")",
		                 pool_buffers(config) + config->n_frame_buffers, memory_mb(config));
	}
	return 0;
}

void dpdk_eal_stop(struct dpdk_eal *eal)
{
	char runtime_dir[PATH_MAX];
	snprintf(runtime_dir, sizeof runtime_dir, "%s", rte_eal_get_runtime_dir());
	rte_mempool_free(eal->frame_pool);
	rte_mempool_free(eal->pool);
	eal->pool = eal->frame_pool = NULL;
	rte_eal_cleanup();
	(void)!rmdir(runtime_dir); // DPDK makes it and leaves it; one that is not empty is somebody else's too
}
