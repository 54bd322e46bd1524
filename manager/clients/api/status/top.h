// The VIPs with the most packets. Each mux reports its LOAD_TALKERS_MAX busiest, and the others count as idle there.
#pragma once

#include "manager/clients/api/base/operation.h"

struct load_list {
	uint32_t n;
	struct vip_load *items; // the busiest first; for memory_free
};

// Sums each VIP's load over all muxes, and sorts the busiest VIP first. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int top_add_up(const struct node_list *nodes, struct load_list *ret_sums);

NODISCARD int top_show(struct api_call *call, json_t *args, json_t **ret_result);
