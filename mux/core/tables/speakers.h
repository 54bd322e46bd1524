// Which host may speak for an address: for its own addresses, its DIPs and their vias. The table is empty unless hosts have keys of
// their own (common/model/cluster_keys.h).
//
// Memory: some 50 bytes an address. Threads: changed while no worker reads it (tables_pair.h); read by any worker.
#pragma once

#include "common/packet/signed/pin.h"
#include "mux/core/tables/tables_change.h"

struct speaker {
	struct ip_addr dip; // whose address or via this is; unspecified: it is the host's own
	struct ip_addr way; // to that DIP: its via, or the DIP itself
	uint64_t host_id;
};

struct speakers {
	bool is_filled;
	struct keyed_array dips; // struct speaker
	struct keyed_array vias;
	struct keyed_array hosts; // by address
	struct keyed_array revoked; // hosts, by id: their DIPs stay in the table, and lookups pass over them
};

// Builds the table from the store's DIPs and hosts. Fails with ERR_NO_MEMORY.
NODISCARD int speakers_create(const struct store *store, struct speakers *ret_speakers);
void speakers_fini(struct speakers *s);

// Applies a change to the table. `store` must have the change already. Fails with ERR_NO_MEMORY, and the caller may
// then only call speakers_fini.
NODISCARD int speakers_update(struct speakers *s, const struct store *store, const struct tables_change *change);

// Returns the speaker for an address, or NULL if the address belongs to no host.
const struct speaker *speakers_lookup(const struct speakers *s, const struct pin_addr *addr);

// Derives from `key` the key with which this mux and the host of an address sign. Returns false if `key` is NULL, or if
// hosts have keys of their own and the address belongs to no host.
bool speakers_find_key(const struct speakers *s, const struct cluster_key *key, const struct pin_addr *addr,
                       struct cluster_key *ret_key);

// Returns true if the host of `sender` may speak for `addr`. Under a key that all hosts share, any host may.
bool speakers_allow(const struct speakers *s, const struct cluster_key *key, const struct pin_addr *sender,
                    const struct pin_addr *addr);
