// Clients that keep a TCP connection open across events, as a database's do.
#pragma once

#include "tests/pair/frames.h"
#include "tests/pair/site.h"

// Each has a client port of its own below this one, by which a service tells it from a short connection.
enum { OPEN_PORTS_END = 10000, OPEN_PER_VIP = 6 };

struct open_connection {
	uint16_t port; // 0: none
	struct server *server; // that has accepted it; NULL: none has
	bool is_answered; // its last segment was
	bool is_reset;
};

// Sends a segment on each of a VIP's connections that is still open.
void connections_send(const struct vip *v);

// Does so for all VIPs, and retransmits as a client would until all are answered or it gives up.
void connections_try(void);

// Returns the OPEN_PER_VIP connections of a VIP.
const struct open_connection *connections_of(const struct vip *v);

// Opens new connections in place of those that have no answer, and of half of the others.
void connections_renew(void);

// Takes a segment that a server has sent to a port below OPEN_PORTS_END.
void connections_on_segment(const struct server *from, const struct vip *v, const uint8_t *frame,
                            const struct parsed *p);

// Records that a server has answered a new or an open connection.
void connections_on_write(const struct server *by, const struct vip *v);

// Returns the longest time since the last call for which both servers took turns at answering the VIP's connections.
uint64_t connections_take_overlap_us(const struct vip *v);
