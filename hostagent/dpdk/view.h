// What the worker works with: a configuration and the VM ports that are open. Immutable once published.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/bpf/cache/usage_layout.h"
#include "common/dpdk/frame_port.h"
#include "hostagent/core/config/config.h"

// Where the workers count usage (loop_usage.h). It is published by itself, since the flow cache does not depend on it.
struct usage_view {
	struct usage_counts *ports; // USAGE_PORTS of them, which outlive the workers
	struct site_table site;
};

struct view {
	uint64_t generation; // another one for every view, from 1
	const struct agent_config *config; // NULL: none has arrived
	bool has_room6; // flows of IPv6 can be remembered
	uint16_t n_open;
	uint16_t open[AGENT_PORTS_MAX]; // VM ports that are open
	struct frame_port *port[AGENT_PORTS_MAX]; // NULL: it is not open
	uint16_t mtu[AGENT_PORTS_MAX]; // of an open VM port
};
