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

// Creates one uplink from the ports of the links. Fails with ERR_NO_MEMORY.
NODISCARD int link_ports_create(const struct link_ports_config *config, struct link_ports **ret_ports,
                                struct error *err);
// Frees the uplink and the frames that still wait in it. Accepts NULL.
void link_ports_destroy(struct link_ports *p);

// Makes the links' own frames pass through the BGP snoop table (common/packet/bgp_snoop.h), unless `book` is NULL. Call
// it before the workers start.
void link_ports_record_bgp(struct link_ports *p, struct bgp_book *book);

// Lets the second link wake the worker of a queue, as the first one does. `p` may be NULL. Fails with ERR_IO.
NODISCARD int link_ports_watch(struct link_ports *p, struct dpdk_poller *poller, uint16_t queue, struct error *err);

// Receives up to n frames from this queue of both links, like rte_eth_rx_burst.
uint16_t link_ports_receive(struct link_ports *p, uint16_t queue, struct rte_mbuf **frames, uint16_t n);
// Sends up to n frames on this queue of the links, like rte_eth_tx_burst. It moves the frames that it does not take to
// the end of the array.
uint16_t link_ports_send(struct link_ports *p, uint16_t queue, struct rte_mbuf **frames, uint16_t n);

// Returns the uplink as a frame port if the links take large frames, and otherwise NULL. That port needs no closing.
struct frame_port *link_ports_frames(struct link_ports *p);

uint32_t link_ports_count(const struct link_ports *p);
// Returns the DPDK port id of a link.
uint16_t link_ports_id(const struct link_ports *p, uint32_t link);
// Returns the gateway set of the links, or NULL if `p` is NULL.
struct gateway_set *link_ports_gateways(struct link_ports *p);
