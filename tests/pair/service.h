// A server's network stack with the service behind it. It keeps no state, and answers TCP and UDP on SERVICE_PORT.
#pragma once

#include "tests/pair/os/server.h"

void service_on_frame(struct server *s, const uint8_t *frame, uint32_t n);
