#include "common/dpdk/sockets/packet_ring.h"

#include <sys/mman.h>
#include <sys/socket.h>

enum {
	RING_BYTES = PACKET_RING_SLOTS * PACKET_RING_SLOT_BYTES,
	BLOCK_BYTES = 64 << 10, // a multiple of every page size
};

int packet_ring_init(struct packet_ring *r, int fd)
{
	const int version = TPACKET_V2; // version 3 holds frames back until a block is full or a timer expires
	const int one = 1;
	const struct tpacket_req request = { .tp_block_size = BLOCK_BYTES,
		                                 .tp_block_nr = RING_BYTES / BLOCK_BYTES,
		                                 .tp_frame_size = PACKET_RING_SLOT_BYTES,
		                                 .tp_frame_nr = PACKET_RING_SLOTS };
	if (setsockopt(fd, SOL_PACKET, PACKET_VERSION, &version, sizeof version) != 0 ||
	    setsockopt(fd, SOL_PACKET, PACKET_COPY_THRESH, &one, sizeof one) != 0 ||
	    setsockopt(fd, SOL_PACKET, PACKET_RX_RING, &request, sizeof request) != 0)
		return -1;
	void *slots = mmap(nullptr, RING_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (slots == MAP_FAILED)
		return -1;
	(void)madvise(slots, RING_BYTES, MADV_DONTFORK); // a child's mapping would keep the socket open
	*r = (struct packet_ring){ .slots = slots };
	return 0;
}

void packet_ring_fini(struct packet_ring *r)
{
	if (r->slots != nullptr)
		munmap(r->slots, RING_BYTES);
	r->slots = nullptr;
}

uint16_t packet_ring_count_queued(const struct packet_ring *r, uint16_t n)
{
	for (uint16_t i = 0; i < n; i++) {
		const struct tpacket2_hdr *slot = packet_ring_peek(r, i);
		if (slot == nullptr || (slot->tp_status & TP_STATUS_COPY) == 0)
			return i;
	}
	return n;
}
