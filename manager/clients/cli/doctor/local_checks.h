// The checks of `anantactl doctor --local`: what a mux, a host or a manager needs of its own machine and of the network next to it. They
// work without a leader, and change nothing: they read /proc, /sys and the kernel's tables, and ask managers who they are.
#pragma once

#include "common/io/node/node_config.h"
#include "manager/clients/cli/doctor/report.h"
#include "manager/config/config.h"

enum program { PROGRAM_MANAGER, PROGRAM_MUX, PROGRAM_AGENT };

struct machine {
	const char *path; // of the program's configuration file
	enum program program;
	struct node_config node; // of a mux or an agent
	char local_socket[108]; // of an agent
	char routes_interface[16]; // of a mux
	struct manager_config manager; // of a manager
	const char *tls_dir;
	uint32_t n_managers;
	const char *managers[REPLICAS_MAX]; // ADDRESS:PORT
	struct credentials *credentials; // once they are checked; NULL: they cannot be used
	uint32_t timeout_ms; // for an answer
	bool has_silent_gateway; // a check has reported one, or its cause
	bool is_cut_off; // a check has found why this machine may not reach others
	bool is_running; // the mux or agent
};

// Reads the configuration file of a manager, mux or agent. Its fields show which program it belongs to. Returns ERR_IO,
// or ERR_INVALID with a message that names the field and its valid values.
NODISCARD int machine_read(const char *path, struct machine *ret_machine, struct error *err);

// Runs all checks that apply to the machine's program, in order, and adds their results to the report.
void local_checks_run(struct machine *m, struct report *r);
