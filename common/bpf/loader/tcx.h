// Keeps a tc filter ahead of the programs that other software has attached by tcx (docs/internals/shared-uplinks.md).
//
// While there are such programs, the filter's program is attached by tcx, too. It outlives the process, as the filter
// does. The filter stays, and its id shows other processes which tcx program is ours.
// Threads: the control thread.
#pragma once

#include "common/bpf/loader/link_setup.h"

struct tcx_program {
	int fd;
	uint32_t id;
	int proxy_fd; // runs the program while that changes its place
	uint32_t replaced_id; // the id of the earlier process's program, which is to go; 0: none
};

// Puts the program ahead of other software's tcx programs, if there are any, and detaches the one that it replaces.
// Sets *is_changed if the program had to attach or move. Call it again whenever the list has changed.
// Returns 0 or ERR_IO.
NODISCARD int tcx_keep_first(struct filter_place at, const struct tcx_program *program, bool *is_changed,
                             struct error *err);

// Detaches the programs of the role's tc filters from tcx, so call it before you remove those filters. With
// CAP_SYS_ADMIN it also finds the role's programs that have lost their filter. Returns 0 or ERR_IO.
NODISCARD int tcx_remove(uint32_t link_index, enum shared_role role, struct error *err);
