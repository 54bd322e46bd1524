// What a service sees of the server, and the hooks by which the server calls it.
#pragma once

#include "common/base/mono.h"
#include "common/io/rpc/conn.h"
#include "common/io/os/iteration_meter.h"
#include "manager/io/formation.h"
#include "manager/io/machine.h"
#include "manager/raft/replica.h"

struct clock_watch;
struct node;
struct peer;

#define SERVER_THREADS 2 // for TLS handshakes
#define SERVER_CONNS_MAX 82000 // two for every host and mux, which may reconnect before its old one ends
#define SERVER_READERS_MAX 500 // of them: of operators, viewers and managers; the others are for muxes and agents
#define SERVER_PEER_COMMANDS_MAX 64
#define SERVER_PEER_QUESTIONS_MAX 16 // that wait
#define SERVER_PEER_QUERIES_MAX 4 // of the next
#define SERVER_REPORTS_PER_S 5000 // of a mux or agent: SNAT requests, health, load
#define SERVER_REPORTS_BURST 10000
#define SERVER_QUERIES_MAX 32
#define SERVER_REFUSALS_PER_S 20 // that the audit record takes: of each client's share, and of all others together
#define SERVER_REFUSALS_BURST 200
#define SERVER_STATUS_MS 1000

struct server_start {
	struct formation_outcome formation; // of an empty data_dir
	uint32_t max_conns; // 0: SERVER_CONNS_MAX
	bool is_alone; // the others are lost: this one goes on as the only manager
	struct credentials *credentials; // its own; a reference is taken
	struct clock_watch *clock; // it runs until the server is stopped
	bool takes_over; // with is_alone: the voter was rolled back, and stays a member
	void (*on_removed)(void *user); // the others have removed it from the cluster: it is to be stopped
	void (*on_restart)(void *user); // it is to be stopped and started again, and notes in its data_dir say how
	void *user;
};

// How long one loop iteration may spend on one task, such as updating or accepting subscribers, before other work runs.
#define SERVER_SLICE_US 5000
#define SERVER_TIMERS_MAX 24

// Counters of what found no place.
struct queue_refusals {
	uint64_t readers; // connections
	uint64_t commands;
	uint64_t questions;
	uint64_t waits;
	uint64_t snat_ends;
	uint64_t statuses;
};

struct server {
	uv_loop_t *loop;
	struct manager_config config;
	struct server_start start;
	struct credentials *credentials;
	struct machine machine;
	struct replica *replica;
	struct conn_listener *listener;
	uint32_t max_conns; // that it takes
	uint32_t n_open; // what must be closed before the server is freed
	uv_prepare_t pump; // sends updates, once in each loop iteration in which something has changed
	uv_idle_t more; // is active while the pump has more to send: the loop does not sleep
	bool has_updates; // for the pump
	bool is_other; // a backup was restored: whatever the leader knew is over
	bool is_stopping;
	struct { // a time that the state had come to, and since when
		uint64_t ms;
		struct mono_time since;
	} clock;
	struct peer *peers;
	uint32_t n_readers; // of them
	const uint64_t *lease_floor; // the lease version that all live muxes have; the SNAT service owns it
	uint32_t leadership; // counts those that have ended, so that a late result is known as such
	struct mono_time muxes_expected_until; // a leadership has begun
	uint64_t defers_changes_until_ms; // of the loop: it may have been rolled back, so clients must repeat their changes
	uint64_t next_request_id; // of requests to nodes
	uv_timer_t tick;
	uv_timer_t second;
	struct turn_meter turns;
	uint32_t n_timers;
	uv_timer_t *timers[SERVER_TIMERS_MAX];
	struct queue_refusals refused;
	uint64_t n_cut_off; // connections of nodes that sent more than they may
	uint64_t n_denied; // messages that a certificate does not allow
	uint64_t n_authenticated; // requests with a valid access token
	uint64_t n_unauthenticated;
	// The state of each service, which the service defines.
	struct roster *roster;
	struct schema_floor *floor;
	struct clock_service *clocks;
	struct read_barriers *read_barriers;
	struct certificate_watch *certificates;
	struct nodes_queries *queries;
	struct state_queries *state_queries;
	struct explain_service *explains;
	struct scatters *scatters;
	struct waiting_peers *pending_subscribers;
	struct copy_reads *copy_reads;
	struct standby_links *standby_links;
	struct snat_service *snat;
	struct snat_watch *snat_watch;
	struct leases_queries *leases_queries;
	struct agent_queue *agents;
	struct mux_rounds *mux_rounds;
	struct health_service *health;
	struct event_service *events;
	struct wait_service *waits;
	struct members_service *members;
	struct lineage_service *lineage;
	struct rival_service *rivals;
	struct rollback_service *rollbacks;
	struct history_watch *history;
	struct history_bounds *history_bounds;
	struct keys_service *keys;
	struct block_rest_service *block_rests;
	struct source_service *sources;
	struct told_muxes *mux_events;
	struct mux_lag *mux_lag;
	struct overload_service *overload;
	struct trouble_events *troubles;
	struct traffic_service *traffic;
	struct usage_service *usage;
	struct restoring *restoring;
	struct auto_backups *backups;
	struct saved_states *saved_states;
	struct streams *streams;
	struct question_service *questions;
	struct refusals *refusals;
	struct recovery *recovery;
	struct unreadables *unreadable;
	struct admission *admission;
	struct renewal_service *renewal;
	struct join_service *joins;
	struct access_service *access;
	struct audit_service *audit;
	struct sightings *sightings;
	struct shares *shares;
	struct long_work *long_work;
	struct descriptors *descriptors;
};

// A row of the table in server/service_table.c. Any hook may be NULL.
struct service {
	size_t offset; // see SERVICE_STATE
	size_t size;
	// At every manager:
	int (*init)(struct server *s); // before Raft starts; ERR_NO_MEMORY
	void (*start)(struct server *s);
	void (*tick)(struct server *s); // twice a second
	void (*accept_peer)(struct peer *p); // may close it
	void (*reuse_peer)(struct peer *p); // its standby link is about to carry a subscription. May close it
	void (*forget_peer)(struct peer *p); // drops what waits for it: it has closed, or its caller changes
	void (*release_peer)(struct peer *p); // just before it is freed
	void (*fill)(const struct server *s, struct counter *counters, uint32_t *n);
	void (*stop)(struct server *s);
	void (*fini)(struct server *s);
	// At the leader:
	void (*begin)(struct server *s);
	void (*applied)(struct server *s, const struct change_list *changes, const struct apply_result *result);
	void (*step)(struct server *s); // in each loop iteration that has_updates asks for
	void (*second)(struct server *s);
	void (*hold_foreign)(struct peer *p, bool *is_held); // may keep open a refused subscriber of another site
	void (*node_up)(struct node *node);
	void (*node_served)(struct node *node); // an agent was sent what was due
	void (*mux_drained)(struct node *node); // the kernel has taken all that was sent to it
	void (*node_ack)(struct node *node);
	void (*node_status)(struct node *node, const struct node_status *status);
	void (*node_down)(struct node *node, const char *why);
	void (*end)(struct server *s);
};

// The server allocates what this member points to, zeroed, before `init`, and frees it after `fini`.
#define SERVICE_STATE(member) \
	.offset = offsetof(struct server, member), .size = sizeof *((struct server *)nullptr)->member

extern const struct service *const services[]; // ends with NULL

#define SERVICES_CALL(hook, ...)                                                     \
	do {                                                                             \
		for (const struct service *const *row_ = services; *row_ != nullptr; row_++) \
			if ((*row_)->hook != nullptr)                                            \
				(*row_)->hook(__VA_ARGS__);                                          \
	} while (0)

// Allocates and initializes the state of each service. Returns ERR_NO_MEMORY if out of memory.
// The caller must call services_fini either way.
NODISCARD int services_init(struct server *s);
void services_start(struct server *s);
void services_end_leadership(struct server *s);
void services_stop(struct server *s);
void services_fini(struct server *s);

// Initialises a timer whose data is the server, and which is closed when the server stops.
void server_add_timer(struct server *s, uv_timer_t *timer);

// Returns true if this replica answers for the cluster: it leads, its state has a cluster at SCHEMA_OLDEST or later,
// and it is not stopping.
bool server_is_serving(const struct server *s);

// Returns the API address of the manager `id`, or "" if it is not known.
const char *server_api_of(const struct server *s, uint64_t id);

// Returns the leader's API address if another replica leads, and otherwise "".
const char *server_leader_api(const struct server *s);

struct mono_time server_now(void);
// Keeps the event loop from sleeping before its next iteration.
void server_have_turn(struct server *s);
// Counts one of the server's `n_open` resources as closed, and frees the server after the last one.
void server_release(struct server *s);
