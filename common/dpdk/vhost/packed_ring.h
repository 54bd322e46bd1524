// Finds the device's position in a packed ring (virtio 1.2 section 2.8) that another process has served. QEMU loses it when the backend ends,
// and tells the next backend an old one. Refusing packed rings is no way out: QEMU does not connect a running guest to a backend with fewer features.
//
// Only the guest changes a descriptor's AVAIL bit, once in each lap, so the guest's position is where that bit changes. librte_vhost uses buffers in
// order, so the descriptors that wait are those between the newest used one and that position.
//
//   index   0     1     2      3      4     5
//   lap     n     n     n      n      n-1   n-1
//           used  used  waits  waits  used  used
//                       ^ device      ^ guest
//
// The guest may run meanwhile, and no content of the ring does harm. No worker may use the ring. Cost: two passes.
#pragma once

#include <linux/virtio_ring.h>
#include <stdint.h>

#define PACKED_AVAIL (1u << VRING_PACKED_DESC_F_AVAIL)
#define PACKED_USED (1u << VRING_PACKED_DESC_F_USED)
#define PACKED_WRAP 0x8000u

// Returns the device's index in a ring of n descriptors, with PACKED_WRAP for the wrap counter. n is at least 1. It
// marks all descriptors before that index as used, since a backend marks the first of a burst last, and may have died
// before that. `is_in_order` says that VIRTIO_F_IN_ORDER was negotiated.
uint16_t packed_ring_recover(struct vring_packed_desc *descs, uint16_t n, bool is_in_order);
