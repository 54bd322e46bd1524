// The programs' sockets. They carry bytes instead of packets, at once and without a limit.
//
// While the servers do not reach each other, datagrams get lost and TCP retransmits with Linux's backoff. A server that
// has lost its power says nothing, and later resets the connections that it has forgotten.
#pragma once

#include "tests/pair/os/server.h"

void sockets_start(void);

// Call it after the server's processes have ended.
void sockets_forget(const struct server *s);
