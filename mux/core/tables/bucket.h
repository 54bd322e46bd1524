// The meaning of a bucket, which the worker and the filters (mux/bpf) share.
#pragma once

#include "common/packet/encap.h"

// A bucket holds twice the index of its owner, plus this flag if other DIPs owned it before.
#define BUCKET_HAD_OTHERS 1u

enum pin_outcome { PIN_NONE, PIN_HIT, PIN_PASSED };

// Returns the outer header's mark for a packet in a flagged bucket. The mark asks a stand-in to pin each flow that has
// no pin yet.
static inline uint16_t bucket_mark(uint16_t of_endpoint, bool is_at_stand_in, enum pin_outcome outcome)
{
	if (!is_at_stand_in)
		return of_endpoint | (outcome == PIN_PASSED ? ENCAP_PASSED_PIN : 0);
	return of_endpoint | ENCAP_STAND_IN | (outcome == PIN_HIT ? 0 : ENCAP_PASSED_PIN);
}
