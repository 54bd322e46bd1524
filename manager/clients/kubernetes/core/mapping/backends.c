// Decides which nodes get a Service's connections, and which may send from its address.
#include <stdlib.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/kubernetes/core/mapping/draft.h"
#include "manager/clients/kubernetes/core/mapping/mapping.h"
#include "manager/clients/kubernetes/core/mapping/subset.h"

#define EGRESS_MANY_NODES 128 // beyond this, the default preallocation would leave few ports for busy nodes

enum pod_filter { PODS_READY, PODS_TERMINATING, PODS_ALL };

struct pod {
	struct ip_addr dip; // of its node
	struct ip_addr addr;
};

// The pods that were found on usable nodes, and the reasons why others were left out.
struct pod_counts {
	struct pod *pods;
	uint32_t n_pods;
	uint32_t capacity;
	bool is_out_of_memory;
	const char *stranger; // the first node without a DIP
	bool has_excluded;
	bool has_nodeless;
	bool has_ready_holder; // a pod is on a ready node with a mux
	bool skips_unready; // nodes
};

static void report_unknown_node(const struct kube_draft *d, struct kube_member *m, const char *node)
{
	if (node != nullptr)
		kube_problems_add(&m->outcome.problems, "UnknownNode",
		                  "node %.100s is left out, because it has no %s address that is a DIP of tenant %s; check its "
		                  "agent and `anantactl dip list`",
		                  node, kube_family_name(d->family), d->group->config->tenant);
}

static bool slice_has_port(const struct kube_slice *s, const struct kube_port *port)
{
	for (uint32_t i = 0; i < s->n_ports; i++)
		if (s->ports[i].port != 0 && s->ports[i].protocol == port->protocol &&
		    strcmp(s->ports[i].name, port->name) == 0)
			return true;
	return false;
}

static void add_pod(struct pod_counts *c, const struct kube_backend *node, struct pod pod)
{
	if (c->skips_unready && node->is_unready)
		return;
	c->has_ready_holder |= node->has_mux && !node->is_unready;
	struct pod *pods = memory_grow(c->pods, c->n_pods, &c->capacity, sizeof *pods);
	if (pods == nullptr) {
		c->is_out_of_memory = true;
		return;
	}
	c->pods = pods;
	pods[c->n_pods++] = pod;
}

static void count_pod(const struct kube_draft *d, const struct kube_endpoint *e, enum pod_filter filter,
                      struct pod_counts *c)
{
	if ((filter == PODS_READY && !e->is_ready) || (filter == PODS_TERMINATING && !(e->is_serving && e->is_terminating)))
		return;
	const struct kube_backend *node = e->node != nullptr ? kube_node_set_lookup(d->group->nodes, e->node) : nullptr;
	if (node == nullptr)
		c->has_nodeless = true;
	else if (node->is_excluded && filter != PODS_ALL)
		c->has_excluded = true;
	else if (!ip_addr_is_unspecified(&node->dips[d->family]))
		add_pod(c, node, (struct pod){ node->dips[d->family], e->addr });
	else if (c->stranger == nullptr || strcmp(node->name, c->stranger) < 0)
		c->stranger = node->name;
}

// A `port` of NULL stands for any.
static void count_pods(const struct kube_draft *d, struct kube_member *m, const struct kube_port *port,
                       enum pod_filter filter, struct pod_counts *c)
{
	c->stranger = nullptr;
	for (uint32_t i = 0; i < m->n_slices; i++) {
		const struct kube_slice *s = m->slices[i];
		if (s->family != d->family || (port != nullptr && !slice_has_port(s, port)))
			continue;
		for (uint32_t k = 0; k < s->n_endpoints; k++)
			count_pod(d, &s->endpoints[k], filter, c);
	}
	report_unknown_node(d, m, c->stranger);
}

static int compare_pods(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct pod));
}

// Frees the pods, and returns their nodes. A pod that is in two slices counts once. The caller owns the result's
// `items`, which is NULL if out of memory.
static struct kube_candidates weigh_nodes(struct pod_counts *c)
{
	struct kube_candidates nodes = { .items =
		                                 c->is_out_of_memory ? nullptr : memory_array(c->n_pods, sizeof *nodes.items) };
	if (c->n_pods > 0)
		qsort(c->pods, c->n_pods, sizeof *c->pods, compare_pods);
	for (uint32_t i = 0; nodes.items != nullptr && i < c->n_pods; i++) {
		const struct pod *pod = &c->pods[i];
		if (i == 0 || !ip_addr_equal(&pod[-1].dip, &pod->dip))
			nodes.items[nodes.n++] = (struct kube_candidate){ .dip = pod->dip, .weight = 1 };
		else if (!ip_addr_equal(&pod[-1].addr, &pod->addr) && nodes.items[nodes.n - 1].weight < LIMIT_WEIGHT)
			nodes.items[nodes.n - 1].weight++;
	}
	memory_free(c->pods);
	return nodes;
}

// ---- egress ----

static int add_egress(struct kube_draft *d)
{
	struct vip_config *vip = d->vip;
	struct pod_counts counts = {};
	for (uint32_t i = 0; i < d->n_members; i++)
		if (kube_options_admit_egress(d, d->members[i]))
			count_pods(d, d->members[i], nullptr, PODS_ALL, &counts);
	struct kube_candidates nodes = weigh_nodes(&counts);
	if (nodes.items == nullptr)
		return ERR_NO_MEMORY;
	if (nodes.n > LIMIT_SNAT_DIPS_PER_VIP) {
		kube_draft_report(d, "LimitExceeded",
		                  "some pods cannot leave with the address, because they run on too many nodes");
		nodes.n = LIMIT_SNAT_DIPS_PER_VIP;
	}
	vip->snat.prealloc_grows = nodes.n <= EGRESS_MANY_NODES;
	if (!vip->snat.prealloc_grows)
		vip->snat.prealloc_ports = vip->snat.range_size;
	vip->snat_dips = memory_array(nodes.n, sizeof *vip->snat_dips);
	for (; vip->snat_dips != nullptr && vip->n_snat_dips < nodes.n; vip->n_snat_dips++)
		vip->snat_dips[vip->n_snat_dips] = nodes.items[vip->n_snat_dips].dip;
	memory_free(nodes.items);
	return vip->snat_dips != nullptr ? 0 : ERR_NO_MEMORY;
}

// ---- endpoints ----

// Each port gets an equal part of the VIP's DIPs.
static int choose_dips(const struct kube_draft *d, const struct kube_claim *c, const struct kube_candidates *from,
                       uint64_t n_wanted, const struct endpoint *present)
{
	uint32_t limit = (LIMIT_DIPS_PER_VIP - d->vip->n_snat_dips) / d->n_claims;
	if (limit > LIMIT_DIPS_PER_ENDPOINT)
		limit = LIMIT_DIPS_PER_ENDPOINT;
	if (n_wanted <= limit)
		limit = (uint32_t)n_wanted;
	else if (from->n > limit)
		kube_problems_add(&c->member->outcome.problems, "LimitExceeded",
		                  "each port uses only %u nodes, because the address has no room for more", limit);
	struct endpoint *e = &d->vip->endpoints[c - d->claims];
	const int code = kube_subset_choose(from, limit, present, hash_bytes(d->vip->name, strlen(d->vip->name), 0), e);
	for (uint32_t i = 0; i < e->n_dips; i++)
		e->dips[i].port = e->as_is ? 0 : c->port->node_port;
	return code;
}

// kube-proxy fails the health check of a node whose pods all terminate, but still forwards to them. ALL_DOWN_SEND keeps
// such nodes in use.
static int add_local(const struct kube_draft *d, const struct kube_claim *c)
{
	struct pod_counts counts = {};
	struct kube_member *m = c->member;
	count_pods(d, m, c->port, PODS_READY, &counts);
	// The address leaves a node that is not ready, if another node can hold it.
	if (d->vip->stays_at_holder && counts.has_ready_holder) {
		counts.n_pods = 0;
		counts.skips_unready = true;
		count_pods(d, m, c->port, PODS_READY, &counts);
	}
	if (counts.n_pods == 0)
		count_pods(d, m, c->port, PODS_TERMINATING, &counts);
	if (counts.n_pods == 0 && (counts.has_excluded || counts.has_nodeless))
		kube_problems_add(&m->outcome.problems, "NoNodes", "externalTrafficPolicy is Local, but the endpoints %s",
		                  counts.has_excluded ? "are on nodes that are excluded from load balancers"
		                                      : "have no nodeName of an existing Node");
	const struct kube_candidates nodes = weigh_nodes(&counts);
	if (nodes.items == nullptr)
		return ERR_NO_MEMORY;
	const int code = choose_dips(d, c, &nodes, nodes.n, kube_draft_present(d, c->port));
	memory_free(nodes.items);
	return code;
}

// All ports of a Service follow one endpoint, because affinity needs the same nodes for each.
static const struct endpoint *find_present_subset(const struct kube_draft *d, const struct kube_member *m)
{
	for (const struct kube_claim *c = d->claims; c < d->claims + d->n_claims; c++) {
		const struct endpoint *e = c->member == m ? kube_draft_present(d, c->port) : nullptr;
		if (e != nullptr)
			return e;
	}
	return nullptr;
}

// Returns true if pods, a sync group or the pool can tie the address to a cordoned node.
static bool is_holder_constrained(const struct kube_draft *d)
{
	const struct pool *pool = kube_pool_lookup(d->group, d->pool);
	bool is_constrained = d->vip->sync_group[0] != '\0';
	for (uint32_t i = 0; i < d->n_members; i++)
		is_constrained |= d->members[i]->service->is_local;
	for (uint32_t i = 0; pool != nullptr && i < pool->n_advertisements; i++)
		is_constrained |= pool->advertisements[i].n_muxes > 0;
	return is_constrained;
}

// Any mux may come to hold the address, and needs a backend on its own node then. A subset would miss most of them.
static int add_holders(const struct kube_draft *d, const struct kube_claim *c, const struct endpoint *present)
{
	const struct kube_candidates *nodes = &d->group->nodes->best_holders[d->family];
	if (nodes->n == 0 || is_holder_constrained(d))
		nodes = &d->group->nodes->holders[d->family];
	return choose_dips(d, c, nodes, nodes->n, present);
}

static int add_cluster(const struct kube_draft *d, const struct kube_claim *c)
{
	const struct kube_candidates *nodes = &d->group->nodes->candidates[d->family];
	const struct endpoint *present = find_present_subset(d, c->member);
	if (d->vip->stays_at_holder && d->group->nodes->holders[d->family].n > 0)
		return add_holders(d, c, present);
	uint64_t n_wanted =
		kube_draft_value(c->member->service, KUBE_OPTION_MAX_NODES, present != nullptr ? present->n_dips : 0);
	if (n_wanted == 0)
		n_wanted = kube_options_choose(d, c->member->service, KUBE_OPTION_MAX_NODES);
	if (n_wanted == 0)
		n_wanted = d->group->config->max_nodes;
	// A controller that has just started has seen no mux yet, and must not take the holder's backend away.
	if (d->vip->stays_at_holder && present != nullptr && n_wanted < present->n_dips)
		n_wanted = present->n_dips;
	// A full subset misses nothing. Reporting would rewrite every Service of a large cluster whenever a node joins.
	if (nodes->n < n_wanted)
		report_unknown_node(d, c->member, nodes->stranger);
	return choose_dips(d, c, nodes, n_wanted, present);
}

int kube_backends_add(struct kube_draft *d)
{
	TRY(add_egress(d));
	for (const struct kube_claim *c = d->claims; c < d->claims + d->n_claims; c++)
		TRY(c->member->service->is_local ? add_local(d, c) : add_cluster(d, c));
	return 0;
}
