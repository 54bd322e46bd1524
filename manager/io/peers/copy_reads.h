// A manager that has no leader answers reads from its own copy of the state, if the request accepts that
// (docs/internals/without-a-leader.md).
#pragma once

#include "manager/io/service.h"

#define COPY_AFTER_MS 3000 // without a leader. Readers wait out an election, and the nodes have time to connect
// In a larger site, nobody reads a copy, and nodes open no status links.
#define COPY_HOSTS_MAX 256
#define COPY_VIPS_MAX 1024

extern const struct service copy_reads_hooks;

static inline bool copy_reads_are_affordable(const struct store *store)
{
	return store->hosts.n <= COPY_HOSTS_MAX && store->vips.n <= COPY_VIPS_MAX;
}

// Returns the state for reads and for checks of rights. That is the machine's state, or the replay of the disk's log
// while the machine still lacks entries that the disk had at the start.
struct cluster_state *server_readable_state(const struct server *s);

// Replays the disk's log into a readable copy, once, if no leader is known. Call it before a reader is admitted.
// Returns true if server_readable_state has become newer, so that connections must be reviewed.
bool copy_reads_prepare(struct server *s);

// Returns true if this manager should answer the message from its own copy of the state. For a CLUSTER_REQUEST, it
// returns true if reads will be answered that way unless a leader appears.
bool copy_reads_cover(const struct server *s, const struct message *m);
