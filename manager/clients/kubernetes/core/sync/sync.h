// The controller's decisions. The caller passes in what Kubernetes and the managers say, and takes actions (actions.h) when it has room for them.
//
//   Services, slices, Nodes --.                    .--> requests to the managers, one at a time
//   VIPs, usable DIPs --------+--> dirty groups ---+--> checks that VIPs are served, one at a time
//   outcomes, leadership -----'                    '--> writes to Services, any number at a time
//
// A group is a VIP name with its Services and its VIP of each family. An action is computed when it is taken, so none waits and grows stale.
// Except for reports of an outage, there are no actions unless this controller leads and all lists are complete.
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
	uint64_t proxy_delay_us; // in which kube-proxy follows a change of a Service; 0: at once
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

// Begins a list of the source's objects, and aborts any list of that source under way. A list of Kubernetes stops all
// actions until one ends. A periodic list of the managers does not, and may overlap requests.
void kube_sync_list_begin(struct kube_sync *s, enum kube_source source);
// Ends the source's list, and removes the objects that were not put since it began.
void kube_sync_list_end(struct kube_sync *s, enum kube_source source, struct mono_time now);
void kube_sync_list_abort(struct kube_sync *s, enum kube_source source, struct mono_time now);

// Handles a Service from a list or a watch event, and takes ownership of it.
void kube_sync_on_service(struct kube_sync *s, struct kube_service *service, bool is_deleted);
// Handles an EndpointSlice from a list or a watch event, and takes ownership of it.
void kube_sync_on_slice(struct kube_sync *s, struct kube_slice *slice, bool is_deleted);
// Handles a Node from a list or a watch event, and takes ownership of it.
void kube_sync_on_node(struct kube_sync *s, struct kube_node *node, bool is_deleted);
// Handles a namespace from a list or a watch event, and takes ownership of it.
void kube_sync_on_namespace(struct kube_sync *s, struct kube_namespace *namespace, bool is_deleted);

// Handles a VIP from the managers' list, and takes ownership of it. `version` is that of its page.
void kube_sync_on_vip(struct kube_sync *s, struct vip_config *vip, uint64_t version);

// Replaces the DIPs that the tenant may use. They may come in any order. Call it before the managers' list ends, and
// whenever they may have changed.
void kube_sync_on_dips(struct kube_sync *s, const struct kube_dip *dips, uint32_t n);

// Notes the schema of the site. Call it before the managers' list ends.
void kube_sync_on_schema(struct kube_sync *s, uint32_t schema);

// Notes that a mux of this name exists, in the DIPs on its host. It costs O(DIPs).
void kube_sync_on_mux(struct kube_sync *s, const char *name);

// Replaces the pools that the tenant may use. It takes over the list, which must hold only pools, and leaves it empty.
void kube_sync_on_pools(struct kube_sync *s, struct change_list *pools);

// Updates the Services' alarms. `state` has the hosts that are gone, and the VIPs that are not whole with their DIPs.
// Call it about once a second: its calls are the clock of the alarms, and of the checks that VIPs are still announced.
// It costs O(Services + DIPs).
void kube_sync_on_health(struct kube_sync *s, const struct store *state, const struct traffic_findings *findings,
                         struct mono_time now);

// Records whether this controller leads. A change invalidates the managers' list, including one under way. Actions
// under way still need their outcomes.
void kube_sync_on_leadership(struct kube_sync *s, bool is_leader);
// Invalidates the managers' list, including one under way. Actions under way still need their outcomes.
void kube_sync_on_managers_lost(struct kube_sync *s);

// Records that the managers cannot be used. This invalidates their list, and reports the outage to the Services that
// have no address. With `concerns_all`, the condition of the others becomes unknown. `reason` must be a constant.
// Repeat the call about once a second for new Services: it costs O(Services). The outage ends when the managers' next
// list does.
void kube_sync_on_outage(struct kube_sync *s, const char *reason, const char *text, bool concerns_all);

// ---- actions ----

// Runs the due timers and reconciles a bounded number of dirty groups. Call it after facts and outcomes and at
// kube_sync_due, and then take actions. Returns 0 or ERR_NO_MEMORY.
NODISCARD int kube_sync_step(struct kube_sync *s, struct mono_time now);

// Returns the time at which kube_sync_step is next due, which may have passed, or UINT64_MAX for never. Call it after
// taking actions.
struct mono_time kube_sync_due(const struct kube_sync *s);

// Returns true if the caller should begin a list of KUBE_SOURCE_MANAGERS.
bool kube_sync_wants_list(const struct kube_sync *s);

// Returns the number of Nodes that are not excluded, and have addresses of a family but no usable DIP of it. While
// there are any, the caller asks for the DIPs more often.
uint32_t kube_sync_n_unknown_nodes(const struct kube_sync *s);

// Returns the next request to the managers, or NULL if there is none now. It needs exactly one kube_sync_on_answer, and
// is valid until then.
const struct kube_sync_request *kube_sync_next_request(struct kube_sync *s);
// Returns the next check that VIPs are served, or NULL if there is none now. It needs exactly one kube_sync_on_checked,
// and is valid until then.
struct kube_check *kube_sync_next_check(struct kube_sync *s);
// Returns the next write to a Service, or NULL if there is none now. It needs exactly one kube_sync_on_written, and is
// valid until then.
const struct kube_write *kube_sync_next_write(struct kube_sync *s);

// Handles the outcome of the running request. `err` is NULL on success. ERR_INVALID, ERR_NOT_FOUND, ERR_CONFLICT,
// ERR_LIMIT, ERR_DENIED and ERR_VERSION mean that the managers refused the command. After any other code it may or may
// not take effect.
// `found` holds all pages of a lookup, and loses its VIPs. It is NULL for a command.
void kube_sync_on_answer(struct kube_sync *s, const struct error *err, uint64_t version, struct change_list *found,
                         struct mono_time now);
// Handles the results that the caller has filled into the running check.
void kube_sync_on_checked(struct kube_sync *s, struct mono_time now);
// Handles the outcome of a write, and frees the write. `is_done` says whether it succeeded.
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

// Returns the counters and the present counts of Services and VIPs. It costs O(groups).
struct kube_sync_stats kube_sync_stats(const struct kube_sync *s);

// Returns true if the controller may act and no change, check or write is pending. It costs O(1).
bool kube_sync_is_in_sync(const struct kube_sync *s);
