// The control thread's view of the worker's meters (core/traffic/meters.h).
#pragma once

#include "common/model/dip_traffic.h"
#include "hostagent/dpdk/data_plane.h"

struct traffic_control {
	struct data_plane *dp;
	uint32_t n_failures;
	struct traffic_failure *failures; // as of the last traffic_control_tend
};

void traffic_control_fini(struct traffic_control *t);

// About once a second. It does not disturb the worker while nothing fails.
void traffic_control_tend(struct traffic_control *t);

// The rows of one VIP, or of all with NULL, in no order; the caller frees them. ERR_NO_MEMORY, or ERR_TIMEOUT if the worker does not answer.
NODISCARD int traffic_control_read(const struct traffic_control *t, const struct ip_addr *vip,
                                   struct traffic_row **ret_rows, uint32_t *ret_n);
