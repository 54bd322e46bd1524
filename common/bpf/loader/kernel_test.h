// --test-kernel: tries the kernel features that a shared uplink needs. A version number cannot show them, because
// distributions backport features and omit modules.
#pragma once

#include "common/bpf/loader/steering.h"

#define KERNEL_TEST_FLAG                                                                                 \
	{                                                                                                    \
		.name = "test-kernel", .help = "test whether the kernel can share an uplink; needs no --config", \
		.needs_no_config = true                                                                          \
	}

// Moves the process into a new network namespace, so the machine stays unchanged. Returns the exit status.
int kernel_test_run(const struct filter_builds *builds);
