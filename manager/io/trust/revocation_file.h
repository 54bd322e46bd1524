// Keeps the manager's copy of the revocations (manager/core/trust/revocation_copy.h) in the file "revocations" of its
// TLS directory, which a loss of data_dir spares. At the leader, it commits those that the state has lost.
#pragma once

#include "manager/core/trust/revocation_copy.h"
#include "manager/io/service.h"

struct revocation_file {
	struct revocation_copy copy;
	bool is_stale; // the state's revocations have changed since the copy's last update
	bool is_dirty; // the file differs from the copy
	bool has_failed; // the last write
	bool is_proposed;
};

void revocation_file_load(struct revocation_file *f, const struct manager_config *config);

// Updates the copy and its file if the state has changed or was replaced. Every manager calls it.
void revocation_file_update(struct revocation_file *f, const struct server *s);

// Proposes the revocations that the state has lost. Only the leader calls it.
void revocation_file_propose(struct revocation_file *f, struct server *s);

// Returns the revocation of this identity that the state has lost, or NULL.
const struct standing *revocation_file_lookup_lost(const struct revocation_file *f, const struct server *s,
                                                   const struct identity *who);
