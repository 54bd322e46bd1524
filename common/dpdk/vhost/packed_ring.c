#include "common/dpdk/vhost/packed_ring.h"

// Places count from the oldest descriptor, which the guest overwrites next.
struct ring {
	struct vring_packed_desc *descs;
	uint32_t n;
	uint32_t oldest; // 0 to 2n - 1; below n the wrap counter is 1
};

static struct vring_packed_desc *desc_at(const struct ring *r, uint32_t place)
{
	return &r->descs[(r->oldest + place) % r->n];
}

static bool wrap_at(const struct ring *r, uint32_t place)
{
	return (r->oldest + place) % (2 * r->n) < r->n;
}

static uint16_t flags_at(const struct ring *r, uint32_t place)
{
	return __atomic_load_n(&desc_at(r, place)->flags, __ATOMIC_ACQUIRE);
}

static bool is_waiting(const struct ring *r, uint32_t place, uint16_t flags)
{
	return (flags & (PACKED_AVAIL | PACKED_USED)) == (wrap_at(r, place) ? PACKED_AVAIL : PACKED_USED);
}

static uint32_t chain_length(const struct ring *r, uint32_t place)
{
	uint32_t n = 1;
	while (place + n < r->n && (flags_at(r, place + n - 1) & VRING_DESC_F_NEXT) != 0)
		n++;
	return n;
}

// One used descriptor stands for a whole chain, or for a batch that ends with its id. The others seem to wait.
static uint32_t skip_rest(const struct ring *r, uint32_t place, bool is_in_order)
{
	const bool follows_used = place > 0 && desc_at(r, place - 1)->addr != 0; // a new ring is all zeros
	const int id = follows_used ? desc_at(r, place - 1)->id : -1;
	if ((flags_at(r, place) & VRING_DESC_F_WRITE) != 0) { // a guest's receive buffers are all alike
		const uint32_t n = chain_length(r, place);
		const bool is_rest =
			place + n < r->n ? n < chain_length(r, place + n) : desc_at(r, place + n - 1)->id == id && n > 1;
		return is_rest ? place + n : place;
	}
	for (uint32_t i = place; is_in_order && i < r->n; i++)
		if (desc_at(r, i)->id == id && (flags_at(r, i) & VRING_DESC_F_NEXT) == 0)
			return i + 1;
	return place; // the rest of a sent frame is read as a frame, and dropped; the guest skips its mark
}

uint16_t packed_ring_recover(struct vring_packed_desc *descs, uint16_t n, bool is_in_order)
{
	struct ring r = { .descs = descs, .n = n };
	const uint16_t lap = flags_at(&r, 0) & PACKED_AVAIL;
	uint32_t guest_idx = 1;
	while (guest_idx < n && (flags_at(&r, guest_idx) & PACKED_AVAIL) == lap)
		guest_idx++;
	r.oldest = (guest_idx + (lap != 0 ? r.n : 0)) % (2 * r.n);

	uint32_t place = n;
	while (place > 0 && is_waiting(&r, place - 1, flags_at(&r, place - 1)))
		place--;
	if (place < n)
		place = skip_rest(&r, place, is_in_order);

	for (uint32_t i = 0; i < place; i++) {
		uint16_t flags = flags_at(&r, i);
		if (is_waiting(&r, i, flags)) // and the guest does not overwrite it just now
			(void)__atomic_compare_exchange_n(&desc_at(&r, i)->flags, &flags, flags ^ PACKED_USED, false,
			                                  __ATOMIC_RELEASE, __ATOMIC_RELAXED);
	}
	return (uint16_t)((r.oldest + place) % r.n | (wrap_at(&r, place) ? PACKED_WRAP : 0));
}
