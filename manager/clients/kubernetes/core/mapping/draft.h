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

// Adds a problem to the outcome of every member.
void kube_draft_report(const struct kube_draft *d, const char *reason, const char *text);

// Adds a problem to `loser`, which says that the value of `winner` decides the option.
void kube_draft_report_clash(struct kube_member *loser, const struct kube_member *winner, enum kube_option option);

// Returns true if the member has the address of the present VIP and is not a guest.
bool kube_draft_holds(const struct kube_draft *d, const struct kube_member *m);

// Returns the Service's value for the option, or `in_force` if that value is unclear.
uint64_t kube_draft_value(const struct kube_service *s, enum kube_option option, uint64_t in_force);

// Returns the present VIP's endpoint for this port, or NULL.
const struct endpoint *kube_draft_present(const struct kube_draft *d, const struct kube_port *port);

// Writes the namespace to which the address belongs. Returns false if its share key is MetalLB's or kube-vip's, which
// belongs to no namespace.
bool kube_draft_home(const struct kube_draft *d, char ret_namespace[NAME_BYTES]);

// Returns true if both members are in the same namespace.
bool kube_draft_are_neighbors(const struct kube_member *a, const struct kube_member *b);

// ---- address.c ----

struct kube_place {
	struct ip_addr addr; // all 0: any of the pool
	const char *pool; // "": none
};

// Returns true if the Service's annotation for its pool, addresses or share key is unclear.
bool kube_address_is_unclear(const struct kube_service *s);

// Chooses the VIP's address or pool. Returns true if that place is new, and false if the present VIP stays where it is.
bool kube_address_choose(const struct kube_draft *d, struct kube_place *ret_place);

// Returns true if the member may use the group's address. A member that it refuses gets a problem.
bool kube_address_admits(const struct kube_draft *d, struct kube_member *m);
// Returns true if the member may use the pool. A member that it refuses gets a problem.
bool kube_address_check_pool(const struct kube_draft *d, struct kube_member *m, const char *pool);

// ---- pools.c ----

// Returns true if the pool has no addresses of this family. Returns false for an unknown pool.
bool kube_pool_lacks_family(const struct kube_group *g, const char *name, enum kube_family family);

// ---- pool_choice.c ----

// Chooses the pool for a member that requests none. If no pool can serve the member, it returns one whose checks or
// refusal say why, or else "".
const char *kube_pool_choose(const struct kube_draft *d, const struct kube_member *m);
// Writes the text of the problem for a draft that got no pool.
void kube_pool_explain_none(const struct kube_draft *d, char text[KUBE_PROBLEM_BYTES]);

// Fills the members' advice, if a pool other than `failed` has room for them.
void kube_pool_advise(const struct kube_draft *d, const char *failed);

// ---- labels.c ----

// Copies those labels of a member's Service to the VIP that the pool's advertisements need for their selectors. Returns
// 0 or ERR_NO_MEMORY.
NODISCARD int kube_labels_add(const struct kube_draft *d, struct vip_config *vip, const char *pool_name);

// ---- options.c ----

// Sets the VIP's naming and the options of the whole address. Returns 0 or ERR_NO_MEMORY.
NODISCARD int kube_options_add(const struct kube_draft *d);
void kube_options_add_to_ports(const struct kube_draft *d);

// Returns the Service's value for one of the controller's own options, or else the default, or 0.
uint64_t kube_options_choose(const struct kube_draft *d, const struct kube_service *s, enum kube_option option);

// Returns true if the member asks for egress and may have it. A member that may not gets a problem.
bool kube_options_admit_egress(const struct kube_draft *d, struct kube_member *m);

// ---- ports.c ----

// Returns true if the Service asks for ipMode Proxy and can have it.
bool kube_ports_want_proxy(struct kube_member *m);

// Assigns ports to the members in d->claims, and drops the members that get none.
void kube_ports_claim(struct kube_draft *d);

// Creates the VIP's endpoints from the claims, without DIPs.
NODISCARD int kube_ports_add(struct kube_draft *d);

// ---- backends.c ----

// Fills the SNAT list and the endpoints' DIPs.
NODISCARD int kube_backends_add(struct kube_draft *d);
