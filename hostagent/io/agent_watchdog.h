// The agent's watchdog (common/io/watchdog_process.h). It also starts a graceful restart of each BGP session when the
// agent or BIRD ends or hangs, so that the routers keep the host's routes (common/packet/bgp_book.h).
// Threads: the control thread.
#pragma once

#include "common/io/watchdog_process.h"
#include "common/packet/bgp_book.h"
#include "hostagent/io/config.h"

extern const struct watchdog_program agent_watchdog;

// Returns the book for the worker to fill. NULL: this host's sessions are not guarded.
struct bgp_book *agent_watchdog_guard_sessions(struct watchdog_process *w, const struct agent_file_config *config);

// Passes on the passwords after a reload. A NULL watchdog is fine.
void agent_watchdog_set_peers(struct watchdog_process *w, const struct agent_file_config *config);

// Ends the watchdog and starts the graceful restart, within 0.1 s. The agent's routes must still exist. NULL is fine.
void agent_watchdog_stop(struct watchdog_process *w);

// The watchdog's main function. Returns its exit status.
int agent_watchdog_main(void);
