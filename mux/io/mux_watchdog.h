// The mux's watchdog (common/io/node/watchdog_process.h). A mux that hangs would keep its tun, and with it its routes.
// When the mux is dead, whoever killed it, the watchdog ends its sessions at the routers.
#pragma once

#include "common/bgp/session_guard.h"

extern const struct watchdog_program mux_watchdog;

// Runs the watchdog's process until the mux is dead, and returns the exit status.
int mux_watchdog_main(void);
