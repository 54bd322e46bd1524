// What the muxes and agents of a lost site know beyond its backup: newer leases, locators and revocations.
//
//   a mux     has all leases and revocations. The newest one decides who holds a port, and where a VM runs
//   an agent  speaks only for the DIPs of its own host. It has their locators, and the epochs of their leases, without
//             which their connections would end
//
// A node that is revoked, by the backup or by any mux, has no say. Nothing is added for an address that the backup
// lacks, or that another VM has by now. The ports of such an address are quarantined.
// Pure. Memory: the newest mux's state, and the DIPs and leases of all agents.
#pragma once

#include "common/model/objects/command.h"
#include "common/model/objects/store.h"

struct host_memory {
	char name[NAME_BYTES];
	uint64_t lease_version;
	struct lease_list leases;
	struct change_list dips; // that run on it, if its state is newer than the backup
	bool is_newer;
};

struct node_memory { // all 0 at first
	struct store revocations; // those that are newer than the backup's, and nothing else
	char mux[NAME_BYTES]; // "": none is newer than the backup
	struct store mux_state;
	struct snat_image mux_leases;
	uint32_t n_hosts;
	uint32_t capacity;
	struct host_memory *hosts;
};

struct merged_counts {
	uint32_t n_ports; // that have another holder than in the backup
	uint32_t n_locators;
};

void node_memory_fini(struct node_memory *m);

// These add a node's saved state, and may move data out of it. They return ERR_NO_MEMORY if out of memory.
NODISCARD int node_memory_add_mux(struct node_memory *m, const struct store *backup, uint64_t backup_lease_version,
                                  const char *name, struct store *state, struct snat_image *leases);
NODISCARD int node_memory_add_host(struct node_memory *m, const struct store *backup, const char *name,
                                   const struct store *state, struct snat_image *leases);

// Brings the backup's locators and leases up to date. The caller must commit m->revocations itself.
// Returns ERR_NO_MEMORY if out of memory, and the backup is then of no use.
NODISCARD int node_memory_merge(struct node_memory *m, struct store *backup, struct snat_image *leases, uint64_t now_ms,
                                struct merged_counts *ret_counts);

// The two halves of node_memory_merge, in their order.
NODISCARD int node_memory_merge_locators(const struct node_memory *m, struct store *backup, uint32_t *ret_n);
NODISCARD int node_memory_merge_leases(const struct node_memory *m, const struct store *backup,
                                       struct snat_image *leases, uint64_t now_ms, uint32_t *ret_n_ports);
