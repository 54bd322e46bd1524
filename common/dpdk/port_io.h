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

// For dpdk_port_open and dpdk_port_close. ERR_NO_MEMORY, ERR_IO; port_io_fini is due in any case.
NODISCARD int port_io_init(const struct dpdk_port *port, uint16_t vlan, struct error *err);
void port_io_fini(uint16_t port);

static inline bool port_io_is_paused(uint16_t port)
{
	return __builtin_expect(atomic_load_explicit(&port_ios[port].is_paused, memory_order_acquire), 0);
}

static inline uint16_t port_io_receive_one(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	return port_io_is_paused(port) ? 0 : rte_eth_rx_burst(port, queue, frames, n);
}

static inline uint16_t port_io_send_one(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	if (port_ios[port].senders != NULL)
		return packet_sender_send(&port_ios[port].senders[queue], frames, n);
	return port_io_is_paused(port) ? 0 : rte_eth_tx_burst(port, queue, frames, n);
}

static inline uint16_t port_io_receive(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	return __builtin_expect(port == PORT_IO_LINKS, 0) ? link_ports_receive(port_io_links, queue, frames, n)
	                                                  : port_io_receive_one(port, queue, frames, n);
}

// Returns how many frames it took. The others are the last of the array, and stay the caller's.
static inline uint16_t port_io_send(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	return __builtin_expect(port == PORT_IO_LINKS, 0) ? link_ports_send(port_io_links, queue, frames, n)
	                                                  : port_io_send_one(port, queue, frames, n);
}

// Prepares a large frame for port_io_send. False: the NIC cannot cut it, so the caller must. Two links cut only if their NICs are alike.
NODISCARD bool port_io_prepare_large(uint16_t port, uint16_t queue, struct rte_mbuf *frame);

struct offload_counters port_io_read_offloads(uint16_t port);

struct port_io_dropped {
	uint16_t n;
	uint64_t n_bytes;
};

// Takes the frames that port_io_send has left, and drops the first. Some drivers, such as the tap's, stop at a frame that is too long. So those
// behind it that are shorter are offered once more.
struct port_io_dropped port_io_give_up(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n);

// Returns when no worker of `rcu` is in the driver any more.
void port_io_pause(uint16_t port, struct dpdk_rcu *rcu);
// Ends the pause, and counts a reset.
void port_io_resume(uint16_t port);

// For frames that the kernel has dropped without telling the driver.
void port_io_count_refused(uint16_t port, uint64_t n);

// Of `frames`, or if that is NULL of `port`. Slow: many cards answer by their firmware, within milliseconds.
struct port_io_counters port_io_read_counters(uint16_t port, struct frame_port *frames);
