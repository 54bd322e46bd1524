// Reads which BPF programs and offloads a shared interface has, for the programs and for anantactl, which has no
// libbpf.
// Threads: any.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/model/shared_names.h"

#define XDP_HOOK_NAME "ananta_xdp_hook" // xdp.h; other releases recognize it by this name

enum { TCX_PROGRAMS_MAX = 64, PROGRAM_NAME_BYTES = 16 };

// An interface's tcx programs of one direction. From Linux 6.6 on, these programs run before all tc filters.
struct tcx_list {
	uint32_t n;
	uint32_t ids[TCX_PROGRAMS_MAX]; // the first one runs first
	uint64_t revision; // changes with the list
};

// Returns the value of BPF_TCX_EGRESS or BPF_TCX_INGRESS, since the kernel's headers may be older than tcx.
static inline uint32_t tcx_attach_type(bool is_egress)
{
	return is_egress ? 47 : 46;
}

// Lists an interface's tcx programs of one direction. The list is empty on a kernel without tcx.
// Returns false if the caller lacks CAP_NET_ADMIN. It waits for the kernel's routing lock.
bool inspect_tcx(uint32_t link_index, bool is_egress, struct tcx_list *ret_list);

// Reads the name of the BPF program with this id. Without CAP_SYS_ADMIN, the name is empty.
void inspect_program_name(uint32_t id, char ret_name[PROGRAM_NAME_BYTES]);
// Opens the named map of one of Ananta's ingress or egress filters or of its XDP hook. The caller closes the result.
// Returns -1 if there is no such map, or without CAP_SYS_ADMIN.
int inspect_open_map(uint32_t program_id, const char *name);

// Returns true if the program is an ingress or egress filter of this role, loaded by any process.
// Returns false without CAP_SYS_ADMIN.
bool inspect_is_of_role(uint32_t program_id, enum shared_role role);

// Returns true if the program is the XDP hook of any mux. Without CAP_SYS_ADMIN, only `mux_alias` shows that, which is
// the alias of SHARED_MUX_PORT.
bool inspect_is_xdp_hook(uint32_t program_id, const char *mux_alias);

struct activity {
	uint64_t filter_tick; // the kernel's clock when the filter last saw a packet
	uint64_t link_pkts;
};

// Returns the interface's packet count in one direction, and the time of the filter's last packet. `map_fd` is the
// filters' map `activity`. A value that cannot be read is 0.
struct activity inspect_activity(int map_fd, const char *interface, bool is_egress);

// Returns true if large receive offload is on. It merges packets into frames that no veth passes on.
bool inspect_has_lro(const char *interface);

// Returns true if the offload that `ethtool -k` lists under this name cannot be turned on.
// Returns false if there is no such interface.
bool inspect_lacks_offload(const char *interface, const char *name);

// Returns true if the offload that `ethtool -k` lists under this name is on.
bool inspect_uses_offload(const char *interface, const char *name);
