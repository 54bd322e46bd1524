// The VIP of one family while kube_map builds it. Private to this folder.
#pragma once

#include "common/model/limits.h"
#include "manager/clients/kubernetes/core/mapping/group.h"

// A port that a Service has won. It becomes the endpoint of the same index.
struct kube_claim {
	struct kube_member *member;
	const struct kube_port *port;
};

struct kube_draft {
	const struct kube_group *group;
	enum kube_family family;
	const struct vip_config *present;
	const char *pool; // whose defaults apply
	struct kube_member **members; // those that take part, oldest first
	uint32_t n_members;
	struct kube_claim claims[LIMIT_ENDPOINTS_PER_VIP]; // by member
	uint32_t n_claims;
	struct vip_config *vip;
};

// Gives all members the problem.
void kube_draft_report(const struct kube_draft *d, const char *reason, const char *text);

// Tells `loser` that the value of `winner` holds.
void kube_draft_report_clash(struct kube_member *loser, const struct kube_member *winner, enum kube_option option);

// Does the member have the address of the present VIP?
bool kube_draft_holds(const struct kube_draft *d, const struct kube_member *m);

// The Service's value, or `in_force` if that is unclear.
uint64_t kube_draft_value(const struct kube_service *s, enum kube_option option, uint64_t in_force);

// The present endpoint of this port, or NULL.
const struct endpoint *kube_draft_present(const struct kube_draft *d, const struct kube_port *port);

// The namespace to which the address belongs. False: its key is MetalLB's or kube-vip's, which belongs to none.
bool kube_draft_home(const struct kube_draft *d, char ret_namespace[NAME_BYTES]);

// Are they in the same namespace?
bool kube_draft_are_neighbors(const struct kube_member *a, const struct kube_member *b);

// ---- address.c ----

struct kube_place {
	struct ip_addr addr; // all 0: any of the pool
	const char *pool; // "": none
};

bool kube_address_is_unclear(const struct kube_service *s);

// Returns false if the present VIP stays where it is.
bool kube_address_choose(const struct kube_draft *d, struct kube_place *ret_place);

// Each gives a member that it refuses the problem.
bool kube_address_admits(const struct kube_draft *d, struct kube_member *m);
bool kube_address_check_pool(const struct kube_draft *d, struct kube_member *m, const char *pool);

// ---- pools.c ----

// False for an unknown pool.
bool kube_pool_lacks_family(const struct kube_group *g, const char *name, enum kube_family family);

// ---- pool_choice.c ----

// If no pool can serve the member, it returns one whose checks or refusal say why, or else "".
const char *kube_pool_choose(const struct kube_draft *d, const struct kube_member *m);
void kube_pool_explain_none(const struct kube_draft *d, char text[KUBE_PROBLEM_BYTES]);

// Fills the members' advice, if a pool other than `failed` has room for them.
void kube_pool_advise(const struct kube_draft *d, const char *failed);

// ---- labels.c ----

NODISCARD int kube_labels_add(const struct kube_draft *d, struct vip_config *vip, const char *pool_name);

// ---- options.c ----

NODISCARD int kube_options_add(const struct kube_draft *d);
void kube_options_add_to_ports(const struct kube_draft *d);

// The Service's value of one of the controller's own options, or else the default, or 0.
uint64_t kube_options_choose(const struct kube_draft *d, const struct kube_service *s, enum kube_option option);

// Does the member ask for egress, and may it have it? If it may not, it gets the problem.
bool kube_options_admit_egress(const struct kube_draft *d, struct kube_member *m);

// ---- ports.c ----

// Whether the Service asks for ipMode Proxy and can have it.
bool kube_ports_want_proxy(struct kube_member *m);

// Fills the claims, and drops the members that get none.
void kube_ports_claim(struct kube_draft *d);

// Makes the endpoints, without DIPs.
NODISCARD int kube_ports_add(struct kube_draft *d);

// ---- backends.c ----

// Fills the SNAT list and the endpoints' DIPs.
NODISCARD int kube_backends_add(struct kube_draft *d);
