// Callbacks that make DPDK's drivers pass jumbo frames in one buffer each. Ports with a standard MTU have none, and pay nothing.
// Threads: the main one, and jumbo_remove only while no worker uses the port. The callbacks run on the workers.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/dpdk/eal.h"

struct jumbo_callbacks {
	const struct rte_eth_rxtx_callback *rx[DPDK_WORKERS_MAX];
	const struct rte_eth_rxtx_callback *tx;
};

// Adds receive callbacks that join a chained frame into one buffer. Some NICs spread a long frame over several buffers
// although one would hold it: e1000 fills at most 8,192 bytes of each. Fails with ERR_NO_MEMORY.
NODISCARD int jumbo_join_received(struct jumbo_callbacks *c, uint16_t port, uint16_t n_queues, struct error *err);

// Adds a transmit callback that lets jumbo frames pass the tap's driver. That driver sends no frame beyond its MTU, and
// DPDK does not let the MTU rise above 1500. Fails with ERR_NO_MEMORY.
NODISCARD int jumbo_widen_tap(struct jumbo_callbacks *c, uint16_t port, struct error *err);

// Removes the callbacks that were added, also after a failure.
void jumbo_remove(struct jumbo_callbacks *c, uint16_t port);
