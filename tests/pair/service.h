// A server's network stack with the service behind it. It answers TCP and UDP on SERVICE_PORT. It remembers only
// the connections that stay open (connections.h), and resets one that it does not know.
#pragma once

#include "tests/pair/os/server.h"

// Makes the server forget its connections, as the end of the service or of the power does.
void service_forget(const struct server *s);

// Returns true if the service has accepted a connection from this port, and nothing has ended it on purpose since.
bool service_has_accepted(const struct server *s, uint16_t port);

void service_on_frame(struct server *s, const uint8_t *frame, uint32_t n);
