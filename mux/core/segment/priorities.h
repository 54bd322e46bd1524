// What the pools allow a mux, and how much they prefer it, as its hellos carry it. The VIPs of one placement
// (struct vip_announcement) share an entry, so the number of VIPs does not matter.
//
// Only placements with a weight or a bar are listed. If they do not fit, the mux counts as barred from all that are not
// listed. No mux leaves a VIP to a barred one, so an overflow can add a holder, but it never takes the last one away.
// Pure.
#pragma once

#include <stdint.h>
#include <string.h>

#define PRIORITIES_MAX 32
#define PRIORITY_BARRED INT16_MIN
#define PRIORITY_OFF_LINK (-4096) // is added to the weight of a mux that has no interface in the VIP's subnet

struct priorities {
	uint32_t placements[PRIORITIES_MAX];
	int16_t weights[PRIORITIES_MAX]; // or PRIORITY_BARRED
	uint8_t n;
	bool has_overflowed;
};

// Returns the weight of a placement. One that is not listed has 0, or PRIORITY_BARRED after an overflow.
static inline int priorities_lookup(const struct priorities *s, uint32_t placement)
{
	for (uint32_t i = 0; i < s->n; i++)
		if (s->placements[i] == placement)
			return s->weights[i];
	return s->has_overflowed && placement != 0 ? PRIORITY_BARRED : 0;
}

// Adds a placement's weight, or records an overflow if the list is full. The lowest weight counts, since a mux may lack
// the interface for only some VIPs of a placement.
static inline void priorities_add(struct priorities *s, uint32_t placement, int16_t weight)
{
	uint32_t i = 0;
	while (i < s->n && i < PRIORITIES_MAX && s->placements[i] != placement)
		i++;
	if (i == PRIORITIES_MAX) {
		s->has_overflowed = true;
	} else if (i == s->n) {
		s->placements[s->n] = placement;
		s->weights[s->n++] = weight;
	} else if (weight < s->weights[i]) {
		s->weights[i] = weight;
	}
}

static inline bool priorities_equal(const struct priorities *a, const struct priorities *b)
{
	return a->n == b->n && a->has_overflowed == b->has_overflowed &&
	       memcmp(a->placements, b->placements, a->n * sizeof *a->placements) == 0 &&
	       memcmp(a->weights, b->weights, a->n * sizeof *a->weights) == 0;
}
