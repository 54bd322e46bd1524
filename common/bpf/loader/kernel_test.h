// --test-kernel: tries the kernel features that a shared uplink needs. A version number cannot show them, because
// distributions backport features and omit modules.
#pragma once

#include "common/bpf/loader/filter_set.h"

#define KERNEL_TEST_FLAG                                                                                 \
	{                                                                                                    \
		.name = "test-kernel", .help = "test whether the kernel can share an uplink; needs no --config", \
		.needs_no_config = true                                                                          \
	}

// Runs --test-kernel: loads the filters, and attaches one to a new veth pair. It moves the process into a new network
// namespace for that, so the machine stays unchanged. Returns the exit status.
int kernel_test_run(const struct filter_builds *builds);
