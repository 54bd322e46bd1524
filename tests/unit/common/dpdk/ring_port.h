// Ports of DPDK that are rings of buffers, for tests of the packet loops: a program receives what the test puts into a ring, and what it
// sends comes out of another one. Two ports may send into one ring: it has what both sent, in order.
#pragma once

#include <check.h>
#include <rte_mempool.h>
#include <rte_ring.h>

#include "common/dpdk/frame_port.h"
#include "tests/support/packet_builder.h"

#define RING_PORT_FRAMES 511 // that a ring has room for

// Starts the EAL without files and huge pages. `lcores` as its option has it. False: it did not start.
bool ring_port_start_eal(const char *program, const char *lcores);

// NULL: there is no memory.
struct rte_ring *ring_port_create_ring(const char *name);

// A port of n queues, which is started. False: DPDK refused.
bool ring_port_open(const char *name, struct rte_ring *const *received, struct rte_ring *const *sent, uint16_t n,
                    struct rte_mempool *pool, uint16_t *ret_port);

// From now on the port's first queue stops at each frame of more than so many bytes, as the tap's driver does. 0: no longer.
void ring_port_refuse(uint16_t port, uint32_t most_bytes);

// A port of a VM over two rings, which never sleeps; frame_port_close frees it, not the rings.
struct frame_port *ring_port_create_vm(struct rte_ring *received, struct rte_ring *sent);

// Puts a copy of the frame into a ring; aborts the test when there is no room.
void ring_port_put(struct rte_ring *ring, struct rte_mempool *pool, const struct test_frame *frame);

// The next frame of a ring. False: it is empty.
bool ring_port_take(struct rte_ring *ring, struct test_frame *ret_frame);

// Runs the tests one after the other in this process, which has the EAL, and ends that; `teardown` after each, also when it failed (NULL: none).
// Returns what main returns.
int ring_port_run(const char *suite_name, const TTest *const *tests, size_t n, void (*teardown)(void));
