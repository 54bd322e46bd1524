// The ports of two routed links as one uplink. common/packet/link_pair.h decides, and this module moves the buffers.
//
// Each worker reads and writes its own queue of both ports. What concerns a link itself (ARP, Neighbor Discovery, BGP, BFD) passes through a ring to the first
// worker, which owns the tap, and never reaches the core. Such frames are sent before all others. Traffic that one link has no room for takes the
// other, if that is as good: a link without a carrier must not hold up the caller's queue.
// Threads: receive and send by the worker of the queue, and the first one must receive ten times a second or more; the rest by the control thread.
#pragma once

#include "common/dpdk/frame_port.h"
#include "common/dpdk/poller.h"
#include "common/packet/link_pair.h"

struct bgp_book;
struct link_ports;

struct link_ports_config { // the ports are borrowed
	uint32_t n_links;
	struct link_config links[PAIR_LINKS];
	const struct dpdk_port *ports[PAIR_LINKS];
	struct frame_port *frames[PAIR_LINKS]; // NULL: the links are ports of DPDK
	const struct dpdk_port *tap;
};

NODISCARD int link_ports_create(const struct link_ports_config *config, struct link_ports **ret_ports,
                                struct error *err); // ERR_NO_MEMORY
void link_ports_destroy(struct link_ports *p); // NULL is fine

// Before the workers start: passes the links' own frames through the book (common/packet/bgp_book.h), unless it is NULL.
void link_ports_record_bgp(struct link_ports *p, struct bgp_book *book);

// Lets the second link wake the worker of a queue, as the first one does. NULL is fine. ERR_IO.
NODISCARD int link_ports_watch(struct link_ports *p, struct dpdk_poller *poller, uint16_t queue, struct error *err);

// Like rte_eth_rx_burst and rte_eth_tx_burst. Frames that were not taken are moved to the end of the array.
uint16_t link_ports_receive(struct link_ports *p, uint16_t queue, struct rte_mbuf **frames, uint16_t n);
uint16_t link_ports_send(struct link_ports *p, uint16_t queue, struct rte_mbuf **frames, uint16_t n);

// The same as a port, where the links take large frames. It needs no closing.
struct frame_port *link_ports_frames(struct link_ports *p);

uint32_t link_ports_count(const struct link_ports *p);
uint16_t link_ports_id(const struct link_ports *p, uint32_t link); // DPDK's
struct gateway_set *link_ports_gateways(struct link_ports *p); // NULL for NULL
