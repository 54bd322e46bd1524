// The general form of the burst path (burst.h). It takes a parsed packet that the special forms have declined, if it needs no decision:
//
//   of a steady flow   with a shown port, with an unusual state of Fastpath, after a detour, to the outside address, or with an unusual header
//   of a whole VIP     over IPv6, without a mux, or with security groups, access lists or endpoints
//
// False: the packet leaves the path, as it came.
#pragma once

#include "hostagent/core/path/burst/burst.h"

// Returns true if this is a single TCP or UDP packet from the middle of a connection.
static HOT_PATH bool known_burst_may_take(const struct packet *p)
{
	return p->kind == PACKET_FLOW && (p->ip.tcp_flags & (TCP_SYN | TCP_FIN | TCP_RST)) == 0 && p->segment_bytes == 0 &&
	       packet_has_ports(&p->ip) && !packet_is_piece(p);
}

// Delivers a packet to a VIP that known_burst_may_take has accepted. Returns false if the packet leaves the burst path,
// unchanged.
bool known_burst_deliver(struct agent *a, struct agent_packet *io);
// Sends a VM's packet that known_burst_may_take has accepted. Returns false if the packet leaves the burst path,
// unchanged.
bool known_burst_send(struct agent *a, struct agent_packet *io);

// Sends a VM's packet out of the host with the whole VIP `w` as its source. The packet has passed its walls. Returns
// false if it leaves the burst path, unchanged.
bool known_burst_send_whole(struct agent *a, struct agent_packet *io, const struct agent_whole *w);
