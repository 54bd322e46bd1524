// A port of a VM: gives and takes frames as the VM's card has them, ordinary and large ones. Kinds: packet_port.h (taps, veths), vhost_port.h.
//
// An ordinary frame is one buffer, linear, with complete checksums; up to FRAME_ORDINARY_BYTES.
// A large frame is TCP, of IPv4 or IPv6, and stands for several packets with one header each: a chain of buffers, all headers in the first one,
// RTE_MBUF_F_TX_TCP_SEG in ol_flags, the payload bytes of each packet in tso_segsz. Its TCP checksum field means nothing, nor do other flags
// and l2_len, l3_len, l4_len, since what lies in between changes headers: each sender reads the headers and writes the sum that its device wants.
//
// A port that is awake is polled for frames in each loop iteration. When it has none, it says whether it may be left
// alone until its descriptor has an event:
//
//   n = frame_port_receive(port, frames, 32);
//   if (n == 0 && frame_port_sleep(port)) ... // do not poll it again until `fd` has an event (EPOLLIN | EPOLLET)
//
// Threads: receive, send, sleep by one worker; look and close by the control thread, close when no worker has the port any more. Fields are written
// by the control thread, in open and look; a worker gets copies by its view.
#pragma once

#include <rte_mbuf.h>
#include <stdint.h>

#include "common/base/counter.h"
#include "common/packet/headers.h"

#define FRAME_ORDINARY_BYTES 9216u // VMs with an MTU of 9000
#define FRAME_LARGE_BYTES (65535u + ETH_BYTES)
#define FRAME_IS_CHECKED RTE_MBUF_F_LAST_FREE // in ol_flags: the NIC has verified the TCP checksum

struct frame_port;

struct frame_port_ops {
	// Up to n frames, complete as above; 0: there are none now. They come from `pool`.
	uint16_t (*receive)(struct frame_port *p, struct rte_mbuf **frames, uint16_t n);
	// Takes frames in order, and returns how many: those are the port's to free. The others, which it has no room for, stay the caller's. It takes
	// large frames always, and cuts them (large_frames.h) for a device that does not.
	uint16_t (*send)(struct frame_port *p, struct rte_mbuf **frames, uint16_t n);
	// Asked when a receive gave nothing. True: the next frame will be an event, and until then nothing need be done. False: go on asking; there is
	// something already, or the port waits for a while before it has the other side signal, which may be dear. The next receive ends the
	// sleep; events that nobody waits for may come, and mean nothing.
	bool (*sleep)(struct frame_port *p);
	// Brings mtu, mac, has_carrier, trouble and wants_large up to date. False: the device is gone, or is another one by now; the port is to be closed.
	bool (*look)(struct frame_port *p);
	// Closes and frees it.
	void (*close)(struct frame_port *p);
};

// One writer for each, read by any thread.
struct frame_port_counters {
	uint64_t
		rx_refused; // frames of the VM that no packet can be made of: offloads that nobody offered it, headers that are none
	uint64_t rx_missed; // lost because nobody fetched them in time, or had buffers for them
	uint64_t tx_refused; // frames that the device did not take for their own sake: longer than its MTU
	uint64_t pauses; // sleeps that a timer ends (common/packet/offload/moderation.h)
};

struct frame_port {
	const struct frame_port_ops *ops;
	struct rte_mempool *pool; // what is received lies in its buffers
	int fd; // for epoll, the same one from open to close. A kind whose descriptors change keeps them in an epoll descriptor of its own
	uint16_t n_queues; // that the device uses; one worker serves them all
	uint16_t mtu; // 0: not known
	struct mac mac; // of the host's end; all 0: it has none (vhost-user)
	bool has_carrier; // somebody listens at the other end
	const char
		*trouble; // what is wrong with the device or its other end, in words for operators; NULL: nothing is known
	bool wants_large; // the device takes large frames as they are: merging pays
	bool is_cheap_to_poll; // a receive makes no system call
	bool takes_tunnels; // also those with an outer header
	uint32_t filtered_link; // of a VM: the interface on which a filter carries its packets (packet_filter.h), or 0
	bool is_veth; // of such a port
	struct frame_port *next_queue; // of an uplink: the same device for the next worker, or NULL
	struct frame_port_counters counters;
};

// Returns the port for this queue of the device whose queue 0 is `first`. Returns NULL if `first` is NULL, or if there
// is no such queue.
static inline struct frame_port *frame_port_queue(struct frame_port *first, uint16_t queue)
{
	for (; first != nullptr && queue > 0; queue--)
		first = first->next_queue;
	return first;
}

static inline uint16_t frame_port_receive(struct frame_port *p, struct rte_mbuf **frames, uint16_t n)
{
	return p->ops->receive(p, frames, n);
}

static inline uint16_t frame_port_send(struct frame_port *p, struct rte_mbuf **frames, uint16_t n)
{
	return p->ops->send(p, frames, n);
}

static inline bool frame_port_sleep(struct frame_port *p)
{
	return p->ops->sleep(p);
}

static inline bool frame_port_look(struct frame_port *p)
{
	return p->ops->look(p);
}

// Closes and frees the port. Accepts NULL.
static inline void frame_port_close(struct frame_port *p)
{
	if (p != nullptr)
		p->ops->close(p);
}

static inline bool frame_is_large(const struct rte_mbuf *m)
{
	return (m->ol_flags & RTE_MBUF_F_TX_TCP_SEG) != 0;
}
