// Which muxes reach a host, by their reports (common/model/objects/host_path.h), as the leader keeps them for each host.
//
// A mux has a number, by which hosts keep its word. A mux that says nothing of a host counts neither for nor against it.
// A mux's ranges are stored once, and say what the leader presumes of every host that the mux does not list.
// Pure. Threads: one owner. Cost: LIMIT_MUXES bytes for each host that has explicit paths.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/model/limits.h"
#include "common/model/objects/host_path.h"

// The muxes that have reported. Their numbers are their places.
struct path_muxes {
	uint32_t n; // places in use, gaps included
	char names[LIMIT_MUXES][NAME_BYTES]; // "": free
	uint32_t n_told
		[LIMIT_MUXES]; // how many connected hosts got no packets of it, or no large ones, when an event said so last
	struct path_range ranges[LIMIT_MUXES]; // each mux's last one, extended to the first name
	uint32_t n_complete[PATH_FAMILY_SETS]; // muxes whose ranges cover all names, by their families
	uint32_t n_partial; // muxes whose ranges cover only some
};

#define PATH_MUX_NONE UINT32_MAX

// Returns the number of this mux, or PATH_MUX_NONE if it has not reported.
uint32_t path_muxes_find(const struct path_muxes *m, const char *mux);
// Returns the number of this mux, and assigns one if the mux is new.
// Returns PATH_MUX_NONE if there are LIMIT_MUXES other muxes already.
uint32_t path_muxes_add(struct path_muxes *m, const char *mux);
// Frees a mux's number. The caller must first remove that mux's range, and its report from every host.
void path_muxes_remove(struct path_muxes *m, uint32_t mux);
void path_muxes_set_range(struct path_muxes *m, uint32_t mux, const struct path_range *range);
// Returns the number of muxes whose ranges say that they reach a host with this name and these families.
uint32_t path_muxes_count_reaching(const struct path_muxes *m, const char *host, uint32_t families);

// Returns the families over which a range says that its mux reaches a host with this name and these families.
uint32_t path_range_reaches(const struct path_range *range, const char *host, uint32_t families);

// Of one host; all 0: nothing was said of it.
struct host_paths {
	struct path_sum sum;
	uint32_t n_reaching[PATH_FAMILIES]; // muxes whose packets arrive over IPv4, over IPv6
	uint32_t n_failing[PATH_FAMILIES]; // whose do not
	uint8_t *by_mux; // the state over IPv4 in the lower half, that over IPv6 in the upper one
};

void host_paths_clear(struct host_paths *p);
// Stores a mux's report of its paths to the host. Returns ERR_NO_MEMORY if out of memory, but never for a report in
// which both paths are unknown.
NODISCARD int host_paths_set(struct host_paths *p, uint32_t mux, const struct host_path *path);
// Returns the address families over which no mux reaches the host, as the bits 1 << PATH_IP4 and 1 << PATH_IP6. A
// family on which no mux has reported does not count.
uint32_t host_paths_broken(const struct host_paths *p);
// Returns a mux's report of its paths to the host. The host's name is not filled in.
struct host_path host_paths_get(const struct host_paths *p, uint32_t mux);
