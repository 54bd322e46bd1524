// Starting DPDK for a program: EAL arguments from the node's configuration, one pool of packet buffers, worker lcores.
//
// Defaults are those of a laptop that runs a dozen of these: no hugepages, no shared files, no PCI, as little memory as the
// ports need, every thread on whichever CPU is free. "eal" in the configuration replaces the memory arguments (and, where it
// names them, --lcores and --file-prefix): on a server it is ["--in-memory", "-m", "1024", "--lcores", "0,1@4"].
//
// The pool is one for the process, because a buffer travels from port to port without a copy, and because AF_XDP pins what
// it registers: it is sized for n_ports_max ports (and n_buffers_held) at start (2.4 KB a buffer: 15 MB for a mux, 55 MB for ten ports) and never
// grows. When it is empty ports receive nothing until buffers come back; nothing fails. Jumbo frames make the buffers longer (common/packet/mtu.h).
// On a shared uplink, a buffer takes memory only from its first use on (lazy_pool.h).
// Threads: all calls but dpdk_take_tap_signals from the main thread.
#pragma once

#include <rte_mbuf.h>
#include <rte_mempool.h>

#include "common/base/error.h"
#include "common/io/node/node_config.h"
#include "common/packet/mtu.h"

#define DPDK_WORKERS_MAX 16
#define DPDK_BUFFERS_PER_QUEUE 2304 // AF_XDP keeps 2048 in its fill and receive rings; the rest is under way
#define DPDK_BUFFERS_SHARED 1408 // in bursts, transmit rings and the workers' caches

struct dpdk_eal_config {
	const char *program; // "ananta-mux"; with the node's name it makes the file prefix
	const struct node_config *node; // name, uplink device, eal arguments
	uint32_t n_workers; // worker lcores beside the main one, 1 to DPDK_WORKERS_MAX
	uint32_t n_without_queues; // of them: they use none of the ports' queues
	uint32_t n_ports_max; // ports that may be open at a time, the uplink and the tap among them
	uint32_t n_buffers_held; // that the program keeps for a while, beside those that are in ports and bursts
	uint32_t n_frame_buffers; // of FRAME_ORDINARY_BYTES, for ports of VMs (frame_port.h); 0: none
	uint32_t n_vhost_ports; // whose rings the default heap has room for; what they do not use is only address space
	const struct dpdk_eal_config
		*fallback; // sizes the pools if the memory of "eal" is too small for these; may be NULL
};

struct dpdk_eal {
	struct rte_mempool *pool;
	struct rte_mempool *frame_pool; // NULL: not asked for
	uint32_t wanted_mb; // if the pools are the fallback's: the memory that the others need; else 0
	uint32_t n_workers;
	unsigned workers[DPDK_WORKERS_MAX]; // lcore ids, for rte_eal_remote_launch
};

// Starts the EAL and makes the pools; once in a process. The log of DPDK (warnings and worse) goes to log_event.
// ERR_IO or ERR_INVALID with what EAL refused. ERR_LIMIT: DPDK can use none of the allowed CPUs.
NODISCARD int dpdk_eal_start(const struct dpdk_eal_config *config, struct dpdk_eal *ret_eal, struct error *err);

// The thread that reads a tap calls this first. The tap's driver sees a packet only after a real-time signal. If another thread gets
// that signal, the reader spins until that thread runs. So dpdk_eal_start blocks these signals in its thread and in all later ones.
void dpdk_take_tap_signals(void);

// A pool of n packet buffers, as dpdk_eal_start makes it for a standard MTU; for programs that start the EAL themselves (benchmarks). NULL when
// memory is short.
struct rte_mempool *dpdk_pool_create(uint32_t n);
// The same, but each buffer fills a page, as AF_XDP with zero copy needs it.
struct rte_mempool *dpdk_pool_create_in_pages(uint32_t n);
// As the first one, with buffers of FRAME_ORDINARY_BYTES.
struct rte_mempool *dpdk_frame_pool_create(uint32_t n);

// How many bytes a buffer holds beside its headroom.
static inline uint32_t dpdk_pool_data_bytes(struct rte_mempool *pool)
{
	return (uint32_t)rte_pktmbuf_data_room_size(pool) - RTE_PKTMBUF_HEADROOM;
}

// After all workers returned and all ports are closed.
void dpdk_eal_stop(struct dpdk_eal *eal);
