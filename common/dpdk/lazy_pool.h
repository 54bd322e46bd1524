// A driver for pools of packet buffers that initialises a buffer only when all earlier ones are in use. Such a pool
// takes memory for its busiest moment, and not for its size.
//
// DPDK has no list of these buffers, and they have no bus addresses, so they suit neither devices nor AF_XDP.
// Threads: the main one chooses the driver, and any may use the pool.
#pragma once

#include <rte_mempool.h>

// Gives an empty pool the lazy driver. The pool must then get all its memory in one block. Returns false if DPDK's
// table of drivers is full.
bool lazy_pool_set_ops(struct rte_mempool *pool);
