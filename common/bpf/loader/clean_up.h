// --clean-up and --release, which remove the state that a mux or an agent leaves in the kernel when it ends.
#pragma once

#include "common/io/node/node_config.h"

#define CLEAN_UP_FLAG                                                                                         \
	{                                                                                                         \
		.name = "clean-up", .help = "remove the stopped program's filters and interfaces; needs no --config", \
		.needs_no_config = true                                                                               \
	}

#define RELEASE_FLAG                                                                                          \
	{                                                                                                         \
		.name = "release", .help = "give a shared uplink's addresses back to the machine; needs no --config", \
		.needs_no_config = true                                                                               \
	}

// Runs --clean-up: removes a stopped program's filters, veths and routes, and restores its uplink if that was not
// shared. An agent's filters stay until the last direct connection whose client port they change has ended.
// The configuration file at `path` names that uplink. The file may be missing or broken, and `path` may be NULL.
// Refuses while the program runs. Returns the exit status.
int clean_up(const char *program, enum node_role role, const char *path);

// Runs --release: gives a shared uplink's addresses back to the machine, and leaves other uplinks and the ports of VMs
// as they are. Refuses while the program runs. Returns the exit status.
int clean_up_release(const char *program, enum node_role role);
