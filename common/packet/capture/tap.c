#include "common/packet/capture/tap.h"

#include <string.h>

#include "common/base/memory.h"

static_assert((CAPTURE_RING_BYTES & (CAPTURE_RING_BYTES - 1)) == 0, "places are found by a mask");
static_assert(sizeof(struct capture_record) % 8 == 0, "records are aligned");

struct capture_tap *capture_tap_create(const struct capture_filter *filter, uint32_t snaplen)
{
	struct capture_tap *t = memory_aligned(64, sizeof *t);
	if (t == nullptr)
		return nullptr;
	t->filter = *filter;
	t->snaplen = snaplen < CAPTURE_SNAPLEN_MAX ? snaplen : CAPTURE_SNAPLEN_MAX;
	t->stride = t->snaplen > CAPTURE_LOOK_BYTES ? t->snaplen : CAPTURE_LOOK_BYTES;
	t->copies = memory_array(CAPTURE_BURST, t->stride);
	t->ring = memory_array(CAPTURE_RING_BYTES, 1);
	if (t->copies != nullptr && t->ring != nullptr)
		return t;
	capture_tap_destroy(t);
	return nullptr;
}

void capture_tap_destroy(struct capture_tap *t)
{
	if (t == nullptr)
		return;
	memory_free(t->copies);
	memory_free(t->ring);
	memory_free(t);
}

// ---- the worker ----

void capture_note(struct capture_tap *t, uint32_t i, const uint8_t *bytes, uint32_t n, uint32_t length)
{
	struct capture_note *note = &t->notes[i];
	struct capture_headers h;
	capture_read_headers(bytes, n, &h);
	note->found = capture_filter_find(&t->filter, &h);
	note->is_wanted = h.n > 0 && (t->filter.conditions & ~note->found & CAPTURE_LASTING) == 0;
	note->length = length;
	note->n_bytes = n < t->snaplen ? n : t->snaplen;
	if (note->is_wanted && bytes != capture_tap_copy(t, i))
		memcpy(capture_tap_copy(t, i), bytes, note->n_bytes);
}

// Reserves n contiguous bytes in the ring. Returns nullptr if the ring has no room.
static struct capture_record *reserve_record(struct capture_tap *t, uint32_t n, uint64_t *ret_written)
{
	const uint64_t written = atomic_load_explicit(&t->n_written, memory_order_relaxed);
	const uint32_t off = (uint32_t)written & (CAPTURE_RING_BYTES - 1);
	const uint32_t n_skipped = off + n > CAPTURE_RING_BYTES ? CAPTURE_RING_BYTES - off : 0;
	if (written + n_skipped + n - atomic_load_explicit(&t->n_read, memory_order_acquire) > CAPTURE_RING_BYTES)
		return nullptr;
	if (n_skipped > 0)
		memset(t->ring + off, 0, sizeof(uint32_t));
	*ret_written = written + n_skipped + n;
	return (struct capture_record *)(t->ring + (n_skipped > 0 ? 0 : off));
}

static void put_way(struct capture_record *r, const struct capture_headers *left)
{
	const struct capture_ends *inner = capture_inner(left);
	const struct capture_ends *tunnel = capture_tunnel(left);
	r->has_left = inner != nullptr;
	r->is_tunneled = tunnel != nullptr;
	if (inner != nullptr)
		r->left = *inner;
	if (tunnel != nullptr)
		memcpy(r->tunnel, tunnel->dst, sizeof r->tunnel);
}

void capture_settle(struct capture_tap *t, uint32_t i, uint16_t from_port, const struct capture_outcome *outcome)
{
	const struct capture_note *note = &t->notes[i];
	struct capture_headers left = { .n = 0 };
	uint64_t written;
	if (!note->is_wanted)
		return;
	if (outcome->frame != nullptr)
		capture_read_headers(outcome->frame, outcome->n_bytes, &left);
	if ((note->found | capture_filter_find(&t->filter, &left)) != t->filter.conditions)
		return;
	const uint32_t n_all = ((uint32_t)sizeof(struct capture_record) + note->n_bytes + 7) & ~7u;
	struct capture_record *r = reserve_record(t, n_all, &written);
	if (r == nullptr) {
		atomic_fetch_add_explicit(&t->n_lost, 1, memory_order_relaxed);
		return;
	}
	*r = (struct capture_record){
		.n_all = n_all,
		.n_bytes = note->n_bytes,
		.time_us = t->time_us,
		.length = note->length,
		.from_port = from_port,
		.to_port = outcome->port,
		.verdict = (uint8_t)outcome->verdict,
		.reason = (uint8_t)outcome->reason,
	};
	put_way(r, &left);
	memcpy(r + 1, capture_tap_copy(t, i), note->n_bytes);
	atomic_store_explicit(&t->n_written, written, memory_order_release);
}

// ---- the control thread ----

const struct capture_record *capture_tap_next(struct capture_tap *t, uint64_t *at)
{
	const uint64_t written = atomic_load_explicit(&t->n_written, memory_order_acquire);
	if (*at == written)
		return nullptr;
	const struct capture_record *r = (const struct capture_record *)(t->ring + (*at & (CAPTURE_RING_BYTES - 1)));
	if (r->n_all == 0) {
		*at += CAPTURE_RING_BYTES - (*at & (CAPTURE_RING_BYTES - 1));
		r = (const struct capture_record *)t->ring;
	}
	*at += r->n_all;
	return r;
}

void capture_tap_release(struct capture_tap *t, uint64_t at)
{
	atomic_store_explicit(&t->n_read, at, memory_order_release);
}
