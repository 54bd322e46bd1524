// The addresses that this host's VMs share with others (common/model/objects/dip_sharing.h), as part of a snapshot.
#pragma once

#include "common/base/mono.h"
#include "common/base/sorted.h"
#include "common/model/ip_addr.h"

// Both lists are sorted by this key.
struct share_key {
	uint16_t port;
	struct ip_addr addr;
};

// What a VM has shown of a shared address. A time of 0 means never.
struct share_signs {
	uint64_t announced_us;
	uint64_t answered_us; // to a probe
	uint64_t peer_us; // the last VRRP packet of another sharer
};

// The control thread's own record (hostagent/core/claims.h).
struct share_claim {
	struct share_signs signs;
	struct mono_time since;
	uint64_t sent_us; // the announcement in the command that is under way
	uint64_t committed_us; // the leader has heard of all announcements up to this time
	struct mono_time announce_at; // the earliest time of the next claim
	struct mono_time report_at; // and of the next report that the VM has the address, or has not
};

// This is the only part of a snapshot that changes while it is in use. The port's worker writes `signs` atomically.
struct share_state {
	struct share_signs signs;
	struct share_claim claim;
	bool is_yielded; // the host attracts no packets for it (claims_yield). The control thread writes it atomically
};

// A VM's DIP, with an address that it shares or with another sharer of one.
struct agent_share {
	struct share_key key;
	struct ip_addr sharer;
};

struct share_list {
	uint32_t n;
	uint32_t capacity;
	struct agent_share *items;
};

struct agent_shares {
	struct share_list addresses;
	struct share_state *states; // one for each of `addresses`
	struct share_list peers; // each once for a port
};

static inline int share_key_compare(const void *a, const void *b)
{
	const struct share_key *x = a;
	const struct share_key *y = b;
	return x->port != y->port ? x->port - y->port : ip_addr_compare(&x->addr, &y->addr);
}

// Returns the list's entry for this port and address, or NULL if there is none.
static inline const struct agent_share *share_list_lookup(const struct share_list *list, uint16_t port,
                                                          const struct ip_addr *addr)
{
	const struct share_key key = { port, *addr };
	return sorted_lookup(&key, list->items, list->n, sizeof *list->items, share_key_compare);
}
