// Which host may speak for an address: for its own addresses, its DIPs and their vias. The table is empty unless hosts have keys of
// their own (common/model/cluster_keys.h).
//
// Sorted arrays; a lookup is a binary search, which signed messages can afford. Memory: 56 bytes an address. It is made anew when a
// DIP or a host changes. Threads: made on the control thread; read by any worker.
#pragma once

#include "common/model/objects/store.h"
#include "common/packet/signed/pin.h"

struct speaker {
	struct ip_addr addr;
	struct ip_addr dip; // whose address or via this is; unspecified: it is the host's own
	struct ip_addr way; // to that DIP: its via, or the DIP itself
	uint64_t host_id;
};

struct speakers {
	bool is_filled;
	uint32_t n_dips;
	uint32_t n_others;
	struct speaker *items; // the DIPs, then the others
};

// ERR_NO_MEMORY.
NODISCARD int speakers_create(const struct store *store, struct speakers *ret_speakers);
void speakers_fini(struct speakers *s);

// NULL: it is no address of a host.
const struct speaker *speakers_lookup(const struct speakers *s, const struct pin_addr *addr);

// The key under which this mux and the host of an address sign. False: `key` is NULL, or it is a key of hosts and the address is of none.
bool speakers_find_key(const struct speakers *s, const struct cluster_key *key, const struct pin_addr *addr,
                       struct cluster_key *ret_key);

// May the host of `sender` say something about `addr`? Under a key that all hosts share, any may.
bool speakers_allow(const struct speakers *s, const struct cluster_key *key, const struct pin_addr *sender,
                    const struct pin_addr *addr);
