// The controller's decisions. The caller passes in what Kubernetes and the managers say, and takes actions (actions.h) when it has room for them.
//
//   Services, slices, Nodes --.                    .--> requests to the managers, one at a time
//   VIPs, usable DIPs --------+--> dirty groups ---+--> checks that VIPs are served, one at a time
//   outcomes, leadership -----'                    '--> writes to Services, any number at a time
//
// A group is a VIP name with its Services and its VIP of each family. An action is computed when it is taken, so none waits and grows stale.
// Except for the news of an outage, there are no actions unless this controller leads and all lists are complete.
// All state comes from the lists: a restart loses only the backoff.
//
// Cost: a Service or slice costs its group and O(log n). A Node or DIP that really changes costs all groups, in steps.
// Threads: one owner. After ERR_NO_MEMORY the view is incomplete, so no further action comes and the program must end.
#pragma once

#include "common/base/mono.h"
#include "common/model/objects/store.h"
#include "common/model/traffic_finding.h"
#include "manager/clients/kubernetes/core/mapping/mapping.h"
#include "manager/clients/kubernetes/core/sync/actions.h"

struct kube_sync;

struct kube_sync_config {
	const struct kube_mapping_config *mapping; // this and the class must outlive the kube_sync
	const char *class;
	bool is_default_class;
	bool is_rebuilt; // the cluster was rebuilt, so the owner's VIPs are ours whatever UID they carry
	uint64_t relist_us; // between lists of the managers' objects
};

NODISCARD int kube_sync_create(const struct kube_sync_config *config, struct kube_sync **ret_sync);
void kube_sync_destroy(struct kube_sync *s);

// ---- facts ----

enum kube_source {
	KUBE_SOURCE_SERVICES, // of all types, because one that changes its type keeps our finalizer
	KUBE_SOURCE_SLICES,
	KUBE_SOURCE_NODES,
	KUBE_SOURCE_NAMESPACES, // optional unless kube_pool_policies_need_namespaces
	KUBE_SOURCE_MANAGERS, // the owner's VIPs and the usable DIPs, as one list
	KUBE_SOURCES,
};

// The end of a list removes what was not put since its beginning. A list of Kubernetes stops all actions until one ends. A periodic list of the
// managers does not, and may overlap requests. Beginning again aborts the list before.
void kube_sync_list_begin(struct kube_sync *s, enum kube_source source);
void kube_sync_list_end(struct kube_sync *s, enum kube_source source, struct mono_time now);
void kube_sync_list_abort(struct kube_sync *s, enum kube_source source, struct mono_time now);

// An item of a list or a watch event. These take ownership.
void kube_sync_on_service(struct kube_sync *s, struct kube_service *service, bool is_deleted);
void kube_sync_on_slice(struct kube_sync *s, struct kube_slice *slice, bool is_deleted);
void kube_sync_on_node(struct kube_sync *s, struct kube_node *node, bool is_deleted);
void kube_sync_on_namespace(struct kube_sync *s, struct kube_namespace *namespace, bool is_deleted);

// An item of the managers' list, from a page of this version. Takes ownership.
void kube_sync_on_vip(struct kube_sync *s, struct vip_config *vip, uint64_t version);

// All DIPs that the tenant may use, in any order. Call it before the managers' list ends, and whenever they may have changed.
void kube_sync_on_dips(struct kube_sync *s, const struct kube_dip *dips, uint32_t n);

// A mux of this name exists. DIPs on its host remember that. O(DIPs).
void kube_sync_on_mux(struct kube_sync *s, const char *name);

// All pools that the tenant may use. Takes the list, which holds nothing else, and leaves it empty.
void kube_sync_on_pools(struct kube_sync *s, struct change_list *pools);

// `state` has the hosts that are gone, and the VIPs that are not whole with their DIPs. Call it about once a second:
// its calls are the clock of the Services' alarms, and of the checks that VIPs are still announced. O(Services + DIPs).
void kube_sync_on_health(struct kube_sync *s, const struct store *state, const struct traffic_findings *findings,
                         struct mono_time now);

// Both void the managers' list, including one under way. Actions under way still need their outcomes.
void kube_sync_on_leadership(struct kube_sync *s, bool is_leader);
void kube_sync_on_managers_lost(struct kube_sync *s);

// The managers cannot be used; `reason` is a constant. This voids their list, and tells the Services that have no
// address. With `concerns_all`, the condition of the others becomes unknown. Repeat it about once a second for new
// Services: it costs O(Services). The end of the managers' next list ends the outage.
void kube_sync_on_outage(struct kube_sync *s, const char *reason, const char *text, bool concerns_all);

// ---- actions ----

// Does a bounded amount of work. Call it after facts and outcomes and at kube_sync_due, and then take actions. ERR_NO_MEMORY.
NODISCARD int kube_sync_step(struct kube_sync *s, struct mono_time now);

// Ask after taking actions. The time may have passed; UINT64_MAX: never.
struct mono_time kube_sync_due(const struct kube_sync *s);

// Should the caller begin a list of KUBE_SOURCE_MANAGERS?
bool kube_sync_wants_list(const struct kube_sync *s);

// The Nodes that are not excluded, and have addresses of a family but no usable DIP of it. The caller then asks for the DIPs more often.
uint32_t kube_sync_n_unknown_nodes(const struct kube_sync *s);

// NULL: there is none now. Each action needs exactly one outcome, and is valid until then.
const struct kube_sync_request *kube_sync_next_request(struct kube_sync *s);
struct kube_check *kube_sync_next_check(struct kube_sync *s);
const struct kube_write *kube_sync_next_write(struct kube_sync *s);

// `err` is NULL on success. ERR_INVALID, ERR_NOT_FOUND, ERR_CONFLICT, ERR_LIMIT, ERR_DENIED and ERR_VERSION mean that the managers refused the command.
// After any other code it may or may not take effect. `found` holds all pages of a lookup, and loses its VIPs; it is NULL for a command.
void kube_sync_on_answer(struct kube_sync *s, const struct error *err, uint64_t version, struct change_list *found,
                         struct mono_time now);
void kube_sync_on_checked(struct kube_sync *s, struct mono_time now);
void kube_sync_on_written(struct kube_sync *s, const struct kube_write *write, bool is_done, struct mono_time now);

// ---- observation ----

struct kube_sync_stats {
	bool is_active; // it leads, and all lists are complete
	bool is_in_sync; // it is active, and nothing is to do but wait for the retry of a refused change or failed check
	uint32_t n_services; // ours
	uint32_t n_ready; // of these, with a true condition
	uint32_t n_vips;
	uint32_t n_foreign_vips; // with another cluster's UID or another owner
	uint32_t n_pending; // changes, checks and writes that wait
	uint32_t n_refused; // groups whose last change the managers refused
	uint64_t reconciles;
	uint64_t vips_applied;
	uint64_t vips_deleted;
	uint64_t refusals;
	uint64_t spills; // new VIPs whose first pool was full
	uint64_t drifts; // VIPs that a periodic list found changed or missing
};

// O(groups).
struct kube_sync_stats kube_sync_stats(const struct kube_sync *s);

// O(1).
bool kube_sync_is_in_sync(const struct kube_sync *s);
