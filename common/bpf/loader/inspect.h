// Reads what the kernel runs on a shared interface, for the programs and for anantactl, which has no libbpf.
// Threads: any.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/model/shared_names.h"

#define XDP_HOOK_NAME "ananta_xdp_hook" // xdp.h; other releases recognize it by this name

enum { TCX_PROGRAMS_MAX = 64, PROGRAM_NAME_BYTES = 16 };

// From Linux 6.6 on, these programs run before all tc filters.
struct tcx_list {
	uint32_t n;
	uint32_t ids[TCX_PROGRAMS_MAX]; // the first one runs first
	uint64_t revision; // changes with the list
};

// The kernel's headers may be older than tcx.
static inline uint32_t tcx_attach_type(bool is_egress)
{
	return is_egress ? 47 : 46;
}

// The list is empty on a kernel without tcx. False: the caller lacks CAP_NET_ADMIN. It waits for the routing lock.
bool inspect_tcx(uint32_t link_index, bool is_egress, struct tcx_list *ret_list);

// Both need CAP_SYS_ADMIN. Without it the name is empty, and there is no map: -1. The caller closes the map.
void inspect_program_name(uint32_t id, char ret_name[PROGRAM_NAME_BYTES]);
int inspect_open_map(uint32_t program_id, const char *name);

// Is it a filter of this role, loaded by any process? False without CAP_SYS_ADMIN.
bool inspect_is_of_role(uint32_t program_id, enum shared_role role);

// Is it the XDP hook of any mux? Without CAP_SYS_ADMIN, only the alias of SHARED_MUX_PORT shows that.
bool inspect_is_xdp_hook(uint32_t program_id, const char *mux_alias);

struct activity {
	uint64_t filter_tick; // the kernel's clock when the filter last saw a packet
	uint64_t link_pkts;
};

// `map_fd` is the filters' map `activity`. What cannot be read is 0.
struct activity inspect_activity(int map_fd, const char *interface, bool is_egress);

// Large receive offload merges packets into frames that no veth passes on.
bool inspect_has_lro(const char *interface);

// Is it impossible to turn on the offload that `ethtool -k` lists under this name? False without such an interface.
bool inspect_lacks_offload(const char *interface, const char *name);

// Is that offload on?
bool inspect_uses_offload(const char *interface, const char *name);
