// The command line of config-bench.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "tests/support/cloud.h"

struct bench_options {
	uint32_t n_vips; // of one endpoint each
	uint32_t n_dips; // of each endpoint
	uint32_t n_changes; // measured
	bool is_json;
	bool is_restored; // the cloud, by cloud_state_restore
	struct cloud cloud; // with hosts, it is measured in place of the VIPs above
};

// Reads the command line; prints what is wrong, or the help, and ends the program.
struct bench_options bench_options_read(int argc, char **argv);
