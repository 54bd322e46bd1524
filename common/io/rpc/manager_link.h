// A program's link to whichever manager leads: tries the managers in turn (manager_list.h), follows redirects, reconnects for ever (50 ms
// to 1 s apart, with jitter; at most 200 ms while any manager answers), subscribes when it is told to, and carries requests. Used by muxes, agents and anantactl.
//
//   IDLE --start--> CONNECTING --open--> OPEN --(redirect | close | refused)--> WAITING --timer--> CONNECTING
//
// A subscriber pings each CONN_SUBSCRIBER_PING_MS, or at the pace that the leader names. Once it has a first update it
// leaves a leader that is silent for CONN_SUBSCRIBER_DEAD_MS (before, CONN_DEAD_MS), for another manager first. It also
// keeps an idle connection to each other manager, on which a new leader invites it (manager_link_standby.c).
// Updates are put together from their parts and given out whole, in order: from_version is always the version held before
// (or it is a snapshot). What comes for another base closes the link, and a new subscription begins.
// A subscriber renews its certificate when the leader asks (renewal.h), and leaves a manager whose certificate is revoked, or whose
// authority is taken out of ca.crt.
// It also leaves a leader whose site is below SCHEMA_OLDEST, and takes no update from it.
// Threads: everything on the thread of its uv loop.
#pragma once

#include <uv.h>

#include "common/io/rpc/conn.h"
#include "common/model/objects/store.h"

// Among the counters of each node that subscribes: how many days its certificate holds.
#define LINK_CERTIFICATE_COUNTER "certificate_days"
#define LINK_CLOCK_COUNTER "clock_us" // what time it has, since 1970
#define LINK_CERTIFICATE_DUE_COUNTER "certificate_due" // 1: it is to be renewed (certificate_warn_s)

struct manager_link;

struct manager_link_handler {
	// A whole update took place: apply it, all of it; what its lists own may be moved out. A snapshot (update_is_snapshot)
	// replaces all objects; replaces_leases likewise says that the leases are all there are. A delta may be empty: then only
	// the versions went on (what changed does not concern this node). It is acknowledged afterwards, when the handler
	// returned 0; otherwise the link is closed and begins anew with a snapshot. May be NULL without subscription.
	int (*on_update)(struct update *update, void *user);
	// The leader asks for status: fill it (counters and dips are allocated with memory_*; the link frees them).
	void (*on_status_request)(struct node_status *status, void *user);
	// What the leader says beside updates: Fence, SnatReply; ExplainRequest, whose answer has its request_id. May be NULL.
	void (*on_notice)(const struct message *m, void *user);
	// The link to the leader came (true) or went; err says why. May be NULL.
	void (*on_state)(bool is_up, const struct error *err, void *user);
	// The manager at `source` refuses the subscriber because it was removed, or else because its certificate is revoked.
	// That holds at `version` of the state: UINT64_MAX if a leader says so. It comes with each attempt. May be NULL.
	void (*on_lockout)(const char *source, bool is_removed, uint64_t version, void *user);
	// A subscription is about to be sent: set its lease_digest. May be NULL.
	void (*on_subscribe)(struct subscribe *subscribe, void *user);
	// For a subscriber whose updates can be too large for one list; both or neither. on_part gets each part as it comes, a few in a
	// turn of the loop, and may move out what its changes own. on_update then gets the leases, and must not use the changes.
	int (*on_part)(struct update *part, void *user);
	void (*on_parts_end)(void *user); // after on_update, or in its place
};

struct manager_link_config {
	const char *const *managers; // ADDRESS:PORT, copied
	uint32_t n_managers;
	const char *managers_dir; // for manager_list_load; may be NULL
	struct credentials *credentials; // a reference is taken
	struct ip_addr sources[2]; // by is_ip6: the addresses of a dedicated uplink (manager_sources.h), or unspecified
	bool subscribes;
	bool status_varies; // of an agent: its brief status is checked for changes twice a second (status_report.h)
	struct subscribe subscribe; // role, node, program_version; have_version and cluster_id are kept by the link
	struct manager_link_handler handler;
	void *user;
};

NODISCARD int manager_link_create(uv_loop_t *loop, const struct manager_link_config *config,
                                  struct manager_link **ret_link, struct error *err);

// What a state that was kept says of the managers: they are tried before those that only the configuration names. From then on the link
// learns by itself, from its updates.
void manager_link_learn(struct manager_link *link, const struct store *store);

// Names the file of the node's saved state, which a restore may then read for what is newer than its backup.
void manager_link_offer_saved(struct manager_link *link, const char *path);

// Sets the other addresses of the subscriber's node. If they have changed, the link tells the leader.
void manager_link_set_other_addresses(struct manager_link *link, const struct ip_prefix *addresses, uint32_t n);

// From hold to release the subscriber is busy. An update waits for the release, and so does a new connection's
// subscription. An update whose on_update leaves the link held is acknowledged at the release, or has failed with `code`.
void manager_link_hold(struct manager_link *link);
void manager_link_release(struct manager_link *link, int code);

// Closes; pending requests fail with ERR_UNAVAILABLE before it returns. NULL is fine.
void manager_link_destroy(struct manager_link *link);

// Is there an open connection to a leader (for a subscriber: one that has accepted the subscription)?
bool manager_link_is_up(const struct manager_link *link);
uint64_t manager_link_received_bytes(const struct manager_link *l); // of all messages so far

// Returns the schema of the site as of the last update, or 0 before the first one.
uint32_t manager_link_site_schema(const struct manager_link *link);

// Has any reply said that the cluster has `networks.prefixes`?
bool manager_link_has_networks(const struct manager_link *link);

// Says in a status whose it is: name, role, version of the program.
void manager_link_describe(const struct manager_link *link, struct node_status *status);

// What is wrong with this program's certificate, as its files are now; NULL: nothing.
const char *manager_link_certificate_problem(struct manager_link *link);

// When any manager, or its machine, gave a sign of life last, in ms of the loop: it said something, or accepted or refused a connection. 0: none ever did.
uint64_t manager_link_heard_ms(const struct manager_link *link);

// On the present connection, the leader may be silent for so much longer than usual. For a link that does not subscribe.
void manager_link_allow_silence(struct manager_link *link, uint32_t extra_ms);

// Sends what is not answered as such (SnatAsk) to the leader; only while the link is up, else ERR_UNAVAILABLE. It may be lost
// with the connection.
int manager_link_send(struct manager_link *link, const struct message *m);

// Call it each second with all of the node's failures. They go to the leader if they have changed notably or the connection is new, inside
// a brief status.
void manager_link_report_failures(struct manager_link *link, const struct traffic_failure *items, uint32_t n);

// Those that it connects with; borrowed.
struct credentials *manager_link_credentials(const struct manager_link *link);

// What a request came to: reply != NULL, or err says why not (refused by the leader; or ERR_TIMEOUT, ERR_UNAVAILABLE).
// The reply is finished after the call. A reply in parts (Update, NodesReply, LeasesReply with `more`) calls it for each part.
typedef void (*manager_reply_fn)(struct message *reply, const struct error *err, void *user);

// Sends a request to the leader as soon as there is one, waiting up to timeout_ms for that and the reply together. A
// request whose connection broke is sent again only if it is safe to (it asks; it does not change): a command then fails
// with ERR_TIMEOUT, "it may have happened or not". *request stays the caller's; request_id is given by the link.
NODISCARD int manager_link_request(struct manager_link *link, const struct message *request, uint32_t timeout_ms,
                                   manager_reply_fn on_reply, void *user);
