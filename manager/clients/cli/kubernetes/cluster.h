// The managers have no object for a Kubernetes cluster. It is a tenant whose grant has the verb "renew", with its tokens, hosts and VIPs.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Returns true if the grant belongs to a Kubernetes cluster. `g` may be NULL.
static inline bool grant_is_of_cluster(const struct grant *g)
{
	return g != nullptr && g->who.role == IDENTITY_TENANT && (g->verbs & GRANT_RENEW) != 0;
}

// Fetches all managers, grants, pools, tokens and revocation statuses into cli->state.
NODISCARD enum status kube_cluster_query(struct cli *cli);

// Returns true if the token belongs to the cluster `name` and can still be used.
bool kube_cluster_has_token(const struct store *s, const char *name, const struct token *t);

// Appends changes that revoke all of the cluster's tokens. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int kube_cluster_revoke_tokens(const struct store *s, const char *name, struct change_list *changes);

// Appends a copy of each pool that lists the cluster as a tenant. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int kube_cluster_copy_pools(const struct store *s, const char *name, struct change_list *pools);

// Chooses the pool for the Services that name none. `given` is the value of --pool, or NULL.
NODISCARD int kube_cluster_choose_pool(const struct store *s, const char *name, const char *given,
                                       const struct pool **ret_pool, struct error *err);

enum status kube_cluster_add(struct cli *cli, const char *name);
enum status kube_cluster_plan(struct cli *cli, const char *name);
enum status kube_cluster_values(struct cli *cli, const char *operand);
