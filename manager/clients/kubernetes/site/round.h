// Internal interface of `ananta-kubernetes site`.
//
// The ConfigMap ananta-site holds the chart's values, and the Secret of that name holds the record:
//
//   id, founder          the site, and the Node that has claimed the Secret for it
//   managers             their addresses
//   fenced               the addresses of managers that a recovery has given up, until they have joined again
//   context, published   an operator's context for all nodes, and when it was made
//   applied              the pools and settings that the leader has last applied
//   announced            for each pool whose advertisements the site has made, their source
//   retained             for each pool, the addresses that are no longer in its values but still in use
//   retained_until       a new site keeps them at least until then, in seconds
//   departed             for each Node that was deleted lately, when the leader noticed that, in seconds
//
// A node that has no manager's data says so in a key of its own, SITE_REPORT and its name. That needs no conditional
// write. The value is the site's id, and the next write of the record removes the key.
#pragma once

#include "common/model/objects/store.h"
#include "common/tls/credentials.h"
#include "manager/clients/rpc/cluster_view.h"
#include "manager/clients/kubernetes/api/blocking.h"
#include "manager/clients/kubernetes/core/objects/objects.h"
#include "manager/clients/kubernetes/core/objects/selector.h"
#include "manager/clients/kubernetes/core/site/mux_subnets.h"
#include "manager/clients/kubernetes/core/site/next_step.h"
#include "manager/clients/kubernetes/core/site/lease_watch.h"
#include "manager/clients/kubernetes/core/site/manager_counts.h"
#include "manager/clients/kubernetes/secret/secret.h"
#include "manager/clients/kubernetes/site/links.h"

#define SITE_OBJECT "ananta-site"
#define SITE_KEY "site.json"
#define SITE_REPORT "empty."
#define SITE_TENANT "kubernetes"
#define SITE_FILES "/etc/ananta"
#define SITE_ROOTS_TLS SITE_FILES "/operator-tls"
#define SITE_MANAGER_DATA "/var/lib/ananta/manager"
#define SITE_HOLDER_BYTES 256
#define SITE_SCRATCH "/run" // the container's own

// What outlasts a round. Times are of CLOCK_MONOTONIC.
struct site_process {
	struct kube_blocking api;
	struct site_links links;
	struct lease_watch leases;
	struct site_spare {
		struct lease_age lease; // the controller's
		uint64_t began_ms;
		pid_t pid; // 0: it does not run
	} spare;
	const char *node_name;
	json_t *imported; // the context that `kubectl exec` finds
	bool is_set_up;
	bool has_recovered; // and managers have been fenced ever since
	char site_id[2 * NAME_BYTES]; // in the last round
	uint64_t unstranded_ms;
	uint64_t published_ms;
	uint64_t unexpired_ms;
	bool has_checked_console;
	uint32_t n_silent;
	struct silence {
		uint64_t id; // a manager's
		uint64_t since_ms;
	} silent[2 * REPLICAS_MAX];
	// For announce.c:
	uint64_t pools_version; // of the state, at or before the query for `pools`
	struct store pools;
	json_t *warnings; // of the last round, as keys
	struct mux_subnets subnets;
};

struct site_node {
	char name[NAME_BYTES]; // in the site
	struct kube_node *object;
	struct kube_labels labels;
	bool may_serve;
	bool is_up;
	bool is_awaited; // it may have the data of another manager
};

struct site_round {
	struct site_process *process;
	json_t *values;
	json_t *failover; // NULL: the values set lostAfterSeconds
	json_t *secret;
	json_t *record;
	struct site_node own;
	uint32_t n_nodes; // 0, unless this node leads or may take over
	struct site_node *nodes;
	char managers[KUBE_MANAGERS_TEXT_BYTES];
	const char *tls_dir;
	struct cluster_view view; // fenced managers count as silent
	struct client *client; // if there is a leader
	struct store state;
	struct site_manager known[2 * REPLICAS_MAX]; // for each item of the view
	bool watches_kubelets;
	bool is_settled; // the node had nothing to do or to wait for
	bool leads;
	bool has_expired; // the certificate of one of this node's programs
	struct site_member_facts facts;
};

// ---- observe.c ----

// Gathers the round's facts from Kubernetes, this node and the managers. *r must be zeroed except for `process`. The
// caller frees it with site_round_fini, also on failure.
NODISCARD int site_observe(struct site_round *r, struct error *err);
// Reads the site's id from this node's mark file. *ret_id is NULL if the node has none, and the caller frees it with
// memory_free.
NODISCARD int site_read_mark(char **ret_id, struct error *err);
void site_round_fini(struct site_round *r);

// Returns the Node's first address of a family, or NULL.
const struct ip_addr *site_node_address(const struct site_node *n, bool is_ip6);

// Writes the address at which a manager on that node would listen into `buf`, which has IP_ENDPOINT_TEXT_BYTES. Returns
// buf.
const char *site_node_api(const struct site_node *n, char *buf);

// Returns the address at which this node's manager has answered, or "".
const char *site_own_manager(const struct site_round *r);

// ---- leases.c ----

struct lease_reading site_read_lease(const struct site_round *r, const char *namespace, const char *name,
                                     char ret_holder[SITE_HOLDER_BYTES]);
// Reads the kubelets' Leases if this node may have to recover the site, and sets r->facts.have_others_stopped.
void site_watch_kubelets(struct site_round *r);

// ---- recovery.c ----

// Returns true if the record's list `key` contains the manager's address `api`.
bool site_record_lists(const struct site_round *r, const char *key, const char *api);
bool site_is_fenced(const struct site_round *r, const struct replica_view *m);
// Fences the other managers, and restarts this node's manager as the only one.
NODISCARD int site_recover(struct site_round *r, struct error *err);
// Makes this node's manager give up its history.
NODISCARD int site_yield(struct site_round *r, struct error *err);

// Makes root's context name only the present leader. `join` asks the managers of that context whether this node's was
// removed, and the former ones may all have left.
NODISCARD int site_point_root_at_leader(const struct site_round *r, struct error *err);

// Removes the managers that have joined again from the record's fenced list. Only the leader's node calls it.
NODISCARD int site_lift_fences(struct site_round *r, struct error *err);
// Sends REPAIR_SUPERSEDE if this node has recovered the site and the leader sees nodes with a newer state. Only the
// leader's node calls it.
NODISCARD int site_admit_fenced_nodes(struct site_round *r, struct error *err);

// ---- spare.c ----

// Starts or stops the spare controller. It only logs a failure.
void site_keep_spare(const struct site_round *r);

// ---- commands.c ----

#define SITE_WORDS(...) ((const char *const[]){ __VA_ARGS__, nullptr })

// Runs anantactl for this machine. The caller owns its JSON output in *ret_output, unless `ret_output` is NULL.
NODISCARD int site_run_locally(const char *const *words, json_t **ret_output, struct error *err);
// Runs anantactl as an operator of the site. The caller owns its JSON output in *ret_output, unless `ret_output` is
// NULL.
NODISCARD int site_run(const struct site_round *r, const char *const *words, json_t **ret_output, struct error *err);

// Writes r->record into the Secret. Returns ERR_CONFLICT if another node has changed it since it was read.
NODISCARD int site_save_record(struct site_round *r, struct error *err);

// Writes or removes this node's report that it has no manager's data.
NODISCARD int site_save_report(const struct site_round *r, bool lacks_data, struct error *err);
bool site_has_reports(const struct site_round *r);

// ---- files.c ----

// Restricts the site's directories to their owner, because the container runtime creates them readable for anybody on
// the node.
void site_protect_files(void);

// Returns true if a mounted directory of the site was deleted on the node. Such a mount takes no new files, and the
// next container gets a new one.
bool site_has_lost_mount(void);

// Removes the leftover files of a node that has lost the record of `init` or `join`. Those commands would refuse such
// files, and they name any that stay.
void site_remove_leftovers(void);
// Marks the agent's directory of flows as a possible leftover, for site_remove_leftovers.
void site_mark_flows(void);

// Writes a file in SITE_FILES if its content differs. After a failure, the next round tries again.
void site_keep_file(const char *name, const json_t *content);

// ---- guest.c ----

// Returns the suffix for a new site's id, which marks the site as a guest, or "". A new site inherits the ports of a
// lost one.
const char *site_id_suffix(const struct site_round *r);
// Returns the console's port as text, or "" for anantactl's default.
const char *site_console_port(const struct site_round *r);

// Writes this Node's labels, and whether the site is a guest, into POD_NODE_FILE.
void site_describe_node(const struct site_round *r);

// ---- announce.c ----

// Returns true if a pool or a peer selects the node by its labels.
bool site_selects_node(const struct site_round *r, const struct site_node *n);

// Gives the pool the advertisements that the values have for its name, by kube_announce_resolve. It does nothing if the
// values have none.
NODISCARD int site_resolve_advertisements(const struct site_round *r, struct pool *pool, struct error *err);
NODISCARD int site_announce_pools(struct site_round *r, struct error *err);

// ---- keys.c ----

// Renews root's operator certificate on a node that has the issuer. It only logs a failure, which must not keep the
// node from other repairs.
void site_renew_root(const struct site_round *r);

// Writes the managers' addresses and a new operator's context into the record, if either is out of date. Only the
// leader's node calls it.
NODISCARD int site_publish_context(struct site_round *r, struct error *err);
// Creates a new token for the controller and writes it into the Secrets, if theirs is out of date. Only the leader's
// node calls it.
NODISCARD int site_publish_token(struct site_round *r, struct error *err);
// Notes in the record when a Node was found deleted, unless that is noted already. Only the leader's node calls it.
NODISCARD int site_note_departure(struct site_round *r, const char *name, struct error *err);
// Cuts off the certificates that deleted Nodes may still hold, once newer ones are published. Only the leader's node
// calls it.
NODISCARD int site_end_departed_keys(struct site_round *r, struct error *err);

// ---- values.c ----

// Checks a file with the ConfigMap's site.json, as far as that is possible without managers.
NODISCARD int site_check_values(const char *path, struct error *err);
NODISCARD int site_apply_values(struct site_round *r, struct error *err);

// Reads the pools into r->process, unless the managers' state is still the same.
NODISCARD int site_refresh_pools(const struct site_round *r, struct error *err);

NODISCARD int site_put_pool(const struct site_round *r, const struct pool *pool, struct error *err);

// Keeps a copy of the applied values beside a manager's data. If it differs from the record later, one of the two has
// come from a backup.
void site_note_values(const struct site_round *r);

// ---- mux_drains.c ----

NODISCARD int site_drain_muxes(struct site_round *r, struct error *err);

// ---- leader.c ----

// Carries out all duties of the leader's node, even if some fail, and returns the first error.
NODISCARD int site_lead(struct site_round *r, struct error *first);
