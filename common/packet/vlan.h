// Tags of VLANs (IEEE 802.1Q): 4 bytes between a frame's MAC addresses and its Ethernet type.
#pragma once

#include <string.h>

#include "common/packet/headers.h"

#define VLAN_TAG_BYTES 4
#define VLAN_ID_MAX 4094u
#define VLAN_ID_MASK 0x0fffu // the rest of the tag is the frame's priority

enum { ETHER_VLAN = 0x8100 };

struct vlan_header {
	struct mac dst;
	struct mac src;
	be16 tag_type;
	be16 tag;
	be16 ether_type;
} PACKED;

// Returns true if the frame has the tag of VLAN `id`.
static inline bool vlan_has_tag(const uint8_t *frame, uint32_t len, uint16_t id)
{
	const struct vlan_header *h = (const struct vlan_header *)frame;
	return len >= sizeof *h && h->tag_type == be16_from(ETHER_VLAN) && (be16_to(h->tag) & VLAN_ID_MASK) == id;
}

// Inserts a VLAN tag. The frame begins at frame + VLAN_TAG_BYTES before the call, and at `frame` afterwards.
static inline void vlan_insert_tag(uint8_t *frame, uint16_t id)
{
	struct vlan_header *h = (struct vlan_header *)frame;
	memmove(frame, frame + VLAN_TAG_BYTES, 2 * MAC_BYTES);
	h->tag_type = be16_from(ETHER_VLAN);
	h->tag = be16_from(id);
}

// Removes the VLAN tag. Afterwards the frame begins at frame + VLAN_TAG_BYTES.
static inline void vlan_remove_tag(uint8_t *frame)
{
	memmove(frame + VLAN_TAG_BYTES, frame, 2 * MAC_BYTES);
}
