// The guest's side of a vhost-user port: a virtio-net driver with one pair of split rings (virtio 1.2, sections 2.7
// and 5.1). It plays a VM, or the wire behind a node's uplink.
//
// It carries small IPv4 packets, answers ARP for its own address, and asks for no interrupts when it receives.
// Threads: one.
#pragma once

#include <linux/virtio_ring.h>
#include <stdint.h>

#include "common/packet/headers.h"

// An IPv4 packet. Its header has its length.
struct nic_packet {
	uint8_t bytes[128];
};

// Packets that have arrived. `n` also counts those for which `items` has no room.
struct nic_inbox {
	struct nic_packet *items;
	uint32_t capacity;
	uint32_t n;
};

struct nic_config {
	uint32_t ring_size; // a power of two
	be32 address;
	struct mac own_mac;
	struct mac peer_mac; // the destination of its frames
	bool wants_offloads; // those of a Linux guest
};

struct nic;

// Sets the device up over a connected vhost-user socket, which the caller keeps open. Returns NULL if that fails.
struct nic *nic_create(int socket_fd, const struct nic_config *config);
void nic_destroy(struct nic *nic);

// Returns true if the device completes checksums. TCP packets must then carry the sum of their pseudo-header.
bool nic_has_offloads(const struct nic *nic);

void nic_set_peer(struct nic *nic, const struct mac *mac);

// Returns the number of sent frames that the device has not taken yet.
uint32_t nic_count_waiting(const struct nic *nic);
uint32_t nic_count_free(const struct nic *nic);

// Queues a packet, for which there must be a free slot. The device sees it after nic_flush.
void nic_put(struct nic *nic, const struct nic_packet *packet);
void nic_flush(struct nic *nic);

// Sleeps until at most `n_left` frames are waiting, or for `timeout_ms`.
void nic_await_taken(struct nic *nic, uint32_t n_left, int timeout_ms);

// Adds the TCP and tunnel packets that have arrived to `inbox`, and gives their buffers back to the device.
void nic_receive(struct nic *nic, struct nic_inbox *inbox);
