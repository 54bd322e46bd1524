// What the configuration says about pools: who may use each, and who gets it without a request.
#pragma once

#include "common/model/pools/pool.h"
#include "manager/clients/kubernetes/core/objects/objects.h"

#define KUBE_POOL_RULES_MAX 256 // patterns of namespaces, in all pools together

enum kube_assign {
	KUBE_ASSIGN_AS_DEFAULT, // the pool may be a Service's default, but nothing spills over into it
	KUBE_ASSIGN_AUTO,
	KUBE_ASSIGN_ON_REQUEST,
};

struct kube_pool_policy {
	char pool[NAME_BYTES];
	enum kube_assign assign;
	uint32_t priority; // the lowest goes first; 0: last
	uint32_t first_pattern;
	uint32_t n_patterns;
	struct kube_selectors namespace_selectors; // they add to the patterns
	struct kube_selectors service_selectors;
};

struct kube_pool_policies {
	uint32_t n;
	uint32_t n_patterns;
	struct kube_pool_policy items[LIMIT_POOLS]; // in the order of the configuration
	char patterns[KUBE_POOL_RULES_MAX][NAME_BYTES];
};

void kube_pool_policies_fini(struct kube_pool_policies *all);
bool kube_pool_policies_need_namespaces(const struct kube_pool_policies *all);

// Returns the pool's policy, which is all 0 if the configuration does not mention the pool.
const struct kube_pool_policy *kube_pool_policy_of(const struct kube_pool_policies *all, const char *pool);

// Returns true if the pool is only for some namespaces or Services.
bool kube_pool_policy_is_limited(const struct kube_pool_policy *p);

bool kube_pool_policy_has_namespace(const struct kube_pool_policies *all, const struct kube_pool_policy *p,
                                    const struct kube_service *s);
bool kube_pool_policy_admits(const struct kube_pool_policies *all, const struct kube_pool_policy *p,
                             const struct kube_service *s);
