// Receiving and sending on a DPDK port, and its counters, in a way that outlasts a reset of the card.
//
// A paused port gives and takes no frames, and none of these functions touches its driver. The state is kept by port id, as DPDK keeps its own.
// Threads: workers receive and send, each on its queue. The control thread does the rest.
#pragma once

#include <rte_ethdev.h>
#include <stdatomic.h>

#include "common/dpdk/offload.h"
#include "common/dpdk/frame_port.h"
#include "common/dpdk/link_ports.h"
#include "common/dpdk/packet_sender.h"
#include "common/dpdk/port.h"
#include "common/dpdk/rcu.h"

#define PORT_IO_LINKS RTE_MAX_ETHPORTS // the id under which two routed links are one port

// They never fall.
struct port_io_counters {
	uint64_t rx_missed; // for a full ring; with AF_XDP also frames longer than a buffer
	uint64_t rx_errors; // that a device has found damaged or too long
	uint64_t tx_refused;
	uint64_t resets;
};

struct port_io {
	atomic_bool is_paused;
	bool is_device;
	bool counts_missed_by_queue; // and not in the port's counter
	uint16_t n_senders;
	struct packet_sender *senders; // one for each queue; NULL: the driver sends
	struct port_io_counters counters;
	struct port_io_counters of_driver; // at the last reading
	struct offload offload;
};

extern struct port_io port_ios[RTE_MAX_ETHPORTS];
extern struct link_ports *port_io_links; // set by node_ports_open

// Sets up a port's state and, for AF_PACKET, its senders. dpdk_port_open calls it. Fails with ERR_NO_MEMORY or ERR_IO.
// Call port_io_fini after a failure, too.
NODISCARD int port_io_init(const struct dpdk_port *port, uint16_t vlan, struct error *err);
// Releases a port's state. dpdk_port_close calls it.
void port_io_fini(uint16_t port);

static inline bool port_io_is_paused(uint16_t port)
{
	return __builtin_expect(atomic_load_explicit(&port_ios[port].is_paused, memory_order_acquire), 0);
}

// Receives up to n frames from a single DPDK port, which cannot be PORT_IO_LINKS.
static inline uint16_t port_io_receive_one(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	return port_io_is_paused(port) ? 0 : rte_eth_rx_burst(port, queue, frames, n);
}

// Sends up to n frames on a single DPDK port, which cannot be PORT_IO_LINKS.
static inline uint16_t port_io_send_one(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	if (port_ios[port].senders != nullptr)
		return packet_sender_send(&port_ios[port].senders[queue], frames, n);
	return port_io_is_paused(port) ? 0 : rte_eth_tx_burst(port, queue, frames, n);
}

static inline uint16_t port_io_receive(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	return __builtin_expect(port == PORT_IO_LINKS, 0) ? link_ports_receive(port_io_links, queue, frames, n)
	                                                  : port_io_receive_one(port, queue, frames, n);
}

// Sends up to n frames, and returns how many it took. The others are at the end of the array, and the caller still owns
// them.
static inline uint16_t port_io_send(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	return __builtin_expect(port == PORT_IO_LINKS, 0) ? link_ports_send(port_io_links, queue, frames, n)
	                                                  : port_io_send_one(port, queue, frames, n);
}

// Prepares a large frame for port_io_send. Returns false if the NIC cannot cut the frame, so that the caller must. Two
// links cut frames only if their NICs are alike.
NODISCARD bool port_io_prepare_large(uint16_t port, uint16_t queue, struct rte_mbuf *frame);

// Returns the sum of the offload counters of all the port's queues and links.
struct offload_counters port_io_read_offloads(uint16_t port);

struct port_io_dropped {
	uint16_t n;
	uint64_t n_bytes;
};

// Disposes of the frames that port_io_send did not take, and returns how many it dropped. It always drops the first.
// Some drivers, such as the tap's, stop at a frame that is too long, so it tries once more to send shorter ones.
struct port_io_dropped port_io_give_up(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n);

// Pauses the port, and waits until no worker of `rcu` is in its driver.
void port_io_pause(uint16_t port, struct dpdk_rcu *rcu);
// Ends the port's pause, and counts a reset.
void port_io_resume(uint16_t port);

// Counts n frames that the kernel has dropped without reporting that to the driver.
void port_io_count_refused(uint16_t port, uint64_t n);

// Returns the counters of `frames` or, if that is NULL, of `port`. It can take milliseconds, since many NICs answer
// through their firmware.
struct port_io_counters port_io_read_counters(uint16_t port, struct frame_port *frames);
