// Packets for a DIP whose VM runs on another host than the one that the network sends them to (docs/guides/moves.md).
//
//   encapsulated   mux -> DIP [client -> VIP]   ==>   DIP -> its host [client -> VIP]      no longer than it came
//   plain          client -> DIP                ==>   DIP -> its host [client -> DIP]      with FASTPATH_MARK
//
// A tunnel between two members counts as a plain packet.
// The outer source says whose packet it is; of a DIP with a via it is that. The host takes it only while the DIP's move names a host that
// forwards. Each such hop counts in the packet's TTL.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Decides to forward a PACKET_MOVED_AWAY to the host that its VM has moved to, or to cut or drop it.
void moves_send_on(const struct agent *a, const struct packet *p, struct decision *d);

// Decides to take a PACKET_MOVED_HERE through the stages again, as it came to the host that forwarded it.
void moves_restore(const struct packet *p, struct decision *d);

// Forwards a packet to the host's outside address like one from a mux, if it is for a DIP that has left. Returns true
// if it has decided.
bool moves_resolve_outside(const struct agent *a, const struct packet *p, struct decision *d);
