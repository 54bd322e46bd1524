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

// PACKET_MOVED_AWAY.
void moves_send_on(const struct agent *a, const struct packet *p, struct decision *d);

// PACKET_MOVED_HERE: it passes the stages again, as it came to the host that forwarded it.
void moves_restore(const struct packet *p, struct decision *d);

// A packet to the host's outside address may be for a DIP that has left. It is then forwarded as one from a mux is.
bool moves_resolve_outside(const struct agent *a, const struct packet *p, struct decision *d);
