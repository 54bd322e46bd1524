// The chain's bits in the mark of an outer header (chain.h). The worker and the filters (hostagent/bpf) share them.
#pragma once

#include "common/packet/encap.h"

#define CHAIN_MARK 0x8000u // else it comes from a mux
#define CHAIN_MARK_ADOPT 0x4000u
#define CHAIN_MARK_HOPS 0x0007u
#define CHAIN_MARKS_DETOUR (CHAIN_MARK | ENCAP_PASSED_PIN) // any of them: muxes should learn where the flow is

// Between the owner of a bucket and a candidate, a mux's mark also has one of these (path/resolve/balance.h).
enum pass_mark {
	PASS_FOLLOWS = 0x20, // the packet belongs to a passed connection. By itself, that asks for no pin
	PASS_OFFER = 0x40, // the owner's load follows the SYN
	PASS_TAKEN = 0x60,
	PASS_DECLINED = 0x80,
	PASS_MASK = 0xe0,
};

// Returns true if this tunnel mark shows a detour, so that muxes should learn where the packet's flow is. The segments
// of a mux's large frame have marks that only count, and are no detour.
static inline bool chain_is_detour(be16 mark)
{
	return (mark & be16_from(CHAIN_MARKS_DETOUR)) != 0 &&
	       (mark & be16_from(CHAIN_MARK | ENCAP_COUNTED)) != be16_from(ENCAP_COUNTED);
}
