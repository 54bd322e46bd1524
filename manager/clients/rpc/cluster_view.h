// The managers, each asked itself: who there is, who leads, who is a member.
#pragma once

#include "manager/clients/rpc/client.h"

// One manager, as far as it is known.
struct replica_view {
	struct replica_info info; // id 0 and no raft address: only its api address was given
	bool is_member; // as the leader says or, without one, whoever answers
	bool has_answered;
	bool has_lost_data; // it runs, but counts as one that has not answered. `reply` is valid all the same
	bool offers_copy; // it has no leader, and will answer reads that accept its copy
	struct cluster_reply reply;
	struct error err; // why not
};

struct cluster_view {
	uint32_t n;
	struct replica_view items[2 * REPLICAS_MAX]; // those given, and those learned
};

// Asks the given managers, and those that they name. ERR_NO_MEMORY.
NODISCARD int cluster_view_ask(const struct client_config *config, bool wants_digest, struct cluster_view *v,
                               struct error *err);

// The same for a caller that has its own connections. The view holds only the given addresses. `ask` fills in
// has_answered, reply and err, and fails only for lack of memory.
typedef int cluster_view_ask_fn(struct replica_view *managers, uint32_t n, void *user);
NODISCARD int cluster_view_complete(struct cluster_view *v, cluster_view_ask_fn *ask, void *user, struct error *err);

// Treats one of its managers as silent, and forgets who is a member according to it.
void cluster_view_ignore(struct cluster_view *v, struct replica_view *manager);

// NULL: none leads.
const struct replica_view *cluster_view_leader(const struct cluster_view *v);

// The leader that an answering manager follows, if that leader has not answered itself. Else NULL.
const struct replica_view *cluster_view_hidden_leader(const struct cluster_view *v);

// Another leader of this leader's cluster, if neither has a member at the other's address. Else NULL.
// The two may never meet, so that only a client of both can see the split.
const struct replica_view *cluster_view_separate_leader(const struct cluster_view *v, const struct cluster_reply *own);

// Who knows best what the cluster's version is: the leader, or whoever has come furthest.
const struct cluster_reply *cluster_view_best(const struct cluster_view *v);

bool cluster_reply_has_member_at(const struct cluster_reply *reply, const char *api);

// The value of a counter, by its text; `otherwise`: it is not among them.
uint64_t cluster_reply_counter(const struct cluster_reply *reply, const char *text, uint64_t otherwise);

// Returns true if the manager has hidden its counters, as it does from tenants and placers.
bool cluster_reply_is_filtered(const struct cluster_reply *reply);
