#include "manager/clients/cli/capture/packet_order.h"

#include "common/base/memory.h"

void packet_order_fini(struct packet_order *o)
{
	for (uint32_t i = 0; i < o->n; i++)
		memory_free(o->heap[i].packet.bytes);
	memory_free(o->heap);
	*o = (struct packet_order){};
}

static bool is_before(const struct ordered_packet *a, const struct ordered_packet *b)
{
	if (a->packet.time_us != b->packet.time_us)
		return a->packet.time_us < b->packet.time_us;
	return a->number < b->number;
}

static void swap(struct ordered_packet *a, struct ordered_packet *b)
{
	struct ordered_packet t = *a;
	*a = *b;
	*b = t;
}

static uint64_t bytes_of(const struct ordered_packet *p)
{
	return sizeof *p + p->packet.n_bytes;
}

int packet_order_put(struct packet_order *o, struct captured_packet *packet, uint32_t interface)
{
	struct ordered_packet *heap = memory_grow(o->heap, o->n, &o->capacity, sizeof *heap);
	if (heap == nullptr)
		return ERR_NO_MEMORY;
	o->heap = heap;
	uint32_t i = o->n++;
	heap[i] = (struct ordered_packet){ .packet = *packet, .number = o->n_ever++, .interface = interface };
	o->n_bytes += bytes_of(&heap[i]);
	packet->bytes = nullptr;
	packet->n_bytes = 0;
	for (; i > 0 && is_before(&heap[i], &heap[(i - 1) / 2]); i = (i - 1) / 2)
		swap(&heap[i], &heap[(i - 1) / 2]);
	return 0;
}

bool packet_order_take(struct packet_order *o, struct ordered_packet *ret_packet)
{
	struct ordered_packet *heap = o->heap;
	if (o->n == 0)
		return false;
	*ret_packet = heap[0];
	o->n_bytes -= bytes_of(&heap[0]);
	heap[0] = heap[--o->n];
	for (uint32_t i = 0, child; (child = 2 * i + 1) < o->n; i = child) {
		if (child + 1 < o->n && is_before(&heap[child + 1], &heap[child]))
			child++;
		if (!is_before(&heap[child], &heap[i]))
			break;
		swap(&heap[i], &heap[child]);
	}
	return true;
}
