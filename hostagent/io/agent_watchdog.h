// The agent's watchdog (common/io/node/watchdog_process.h). It also guards the BGP sessions.
#pragma once

#include "common/bgp/session_guard.h"

extern const struct watchdog_program agent_watchdog;

// Runs the watchdog's process until the agent is dead, and returns the exit status.
int agent_watchdog_main(void);
