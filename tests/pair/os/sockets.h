// The programs' sockets. They carry bytes instead of packets, at once and without a limit.
//
// While the servers do not reach each other, datagrams get lost and TCP retransmits with Linux's backoff. A server that
// has lost its power says nothing, and later resets the connections that it has forgotten.
#pragma once

#include "tests/pair/os/server.h"

void sockets_start(void);

// Call it after the server's processes have ended.
void sockets_forget(const struct server *s);

// Returns the number of TCP connections that programs have tried to open since the last call.
uint32_t sockets_take_n_connects(void);
