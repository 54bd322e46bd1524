// What the files of the server share: the server itself and its connections. Included by manager/io only.
#pragma once

#include <sys/queue.h>

#include "common/base/token_bucket.h"
#include "common/io/conn.h"
#include "manager/audit/audit.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/distribution/sight.h"
#include "manager/core/health/health_view.h"
#include "manager/core/health/host_watch.h"
#include "manager/core/health/refused_peers.h"
#include "manager/core/muxes/mux_watch.h"
#include "manager/core/muxes/overload_ladder.h"
#include "manager/core/snat/snat_queue.h"
#include "manager/core/trust/share.h"
#include "manager/io/machine.h"
#include "manager/io/roster.h"
#include "manager/io/server.h"
#include "manager/io/snat_stats.h"
#include "manager/raft/replica.h"

// A connection. It subscribes at most once:
//
//   PEER_OPEN --Subscribe--> PEER_REGISTERING --applied, or proven--> PEER_SUBSCRIBED     (PEER_SEEKING before, while nobody leads)
//       |                          |                                        |
//       '------ asks only          '-- refused: closed                      '-- replaced, removed, leadership lost: closed
enum peer_state { PEER_OPEN, PEER_SEEKING, PEER_REGISTERING, PEER_SUBSCRIBED, PEER_CLOSING };

enum renewal_state { RENEWAL_NONE, RENEWAL_ASKED, RENEWAL_SIGNED };

// What the owner of a share uses of this manager: see trust/shares.c.
struct account {
	char name[NAME_BYTES];
	enum identity_role role;
	struct server *server;
	struct mono_time tat;
	uint32_t n_slots[SHARE_SLOTS];
	TAILQ_HEAD(, peer) peers; // that have delayed requests, in the order of their turns
	TAILQ_ENTRY(account) turn; // while it has such peers
	struct token_bucket refusals; // that may be written into the audit record
	uint64_t n_left_out; // of those, since the last line that says so
	uint64_t n_requests; // counters
	uint64_t n_delayed;
};

struct role_accounts {
	struct name_table accounts;
	uint32_t n_slots[SHARE_SLOTS];
	uint32_t n_waiting;
	TAILQ_HEAD(, account) waiting; // in the order of their turns
};

struct shares {
	struct role_accounts roles[IDENTITY_ROLES];
	uv_timer_t wake;
	struct mono_time apply_began; // of the last entry
	uint64_t n_steps;
	uint64_t n_proposed; // commands of peers,
	uint64_t n_finished; // and those that have their result
	uint32_t n_waiting; // requests
	uint64_t n_delayed; // counters
	uint64_t n_denied_early;
};

struct peer {
	struct server *server;
	struct conn *conn;
	struct peer *previous;
	struct peer *next;
	enum peer_state state;
	struct subscribe subscribe; // once it has asked to
	struct fencing_token fencing_token; // what it had heard of leaders then
	uint32_t schema; // that it knows
	uint64_t read_barrier; // of leadership that its subscription waits for; 0: none
	uint64_t sought_ms; // when it asked for the leader
	struct peer *previous_waiting; // for the one or the other
	struct peer *next_waiting;
	struct distribution distribution;
	struct command *commands; // that wait for their result
	uint32_t n_commands;
	uint32_t n_questions; // that wait
	struct token_bucket reports; // that it may send unasked
	char author[AUTHOR_BYTES]; // who is at the other end, for the versions of what it changes
	struct certificate certificate; // that it has shown, or has got since
	bool has_expired; // when it was shown: it is let in to be renewed only
	bool is_sighted; // it counts in `sightings`
	enum renewal_state renewal;
	uint64_t renew_after_ms; // it is not asked again before
	struct certificate renewed; // of RENEWAL_SIGNED
	struct snat_answer *answers; // to its requests, that wait for an Update to go before; oldest first
	struct snat_answer **answers_end;
	bool has_acked; // an update
	uint32_t busy_ms; // how much longer it may be silent, since it takes in an update
	uint64_t certificate_due_ms; // not looked at before; 0: never asked for
	uint64_t certificate_told_ms; // the due time whose answer has come
	bool is_replaced; // by a newer subscription
	uint64_t silent_ms; // when its connection was closed because it was silent: for so long
	bool is_noted; // there may be something to send to it
	struct peer *next_noted;
	struct account *account; // NULL: it was not let in
	STAILQ_HEAD(, delayed_request) delayed;
	size_t delayed_bytes;
	TAILQ_ENTRY(peer) turn; // while it has delayed requests
};

struct snat_pool_watch; // what was said of a VIP's pool
struct snat_gone_host; // since when a host is not connected

// The leader's work on leases. Everything in it is of one leadership, but for the counters.
struct snat_service {
	struct snat_queue *queue;
	struct mux_watch muxes;
	uint64_t noted_floor; // up to here the agents concerned were noted
	bool has_waiting; // an agent may wait for the floor to come to where it subscribed
	struct snat_answer *answers; // that wait for the floor; oldest first
	struct snat_answer **answers_end;
	struct peer *noted;
	uint32_t leadership; // counts them, so that what comes late is known as such
	uint32_t n_batches; // under way
	struct mono_time foreign_logged; // when a foreign request was logged last
	uv_timer_t wake; // when time alone brings something to do
	uv_timer_t second; // runs every second: pools and hosts
	uint32_t n_pools;
	struct snat_pool_watch *pools; // ascending by VIP
	uint32_t n_gone;
	struct snat_gone_host *gone; // ascending by name
	struct snat_stats stats;
};

// The leader's work on health: what is marked. Everything in it is of one leadership, but for the counters.
struct health_service {
	struct host_watch hosts;
	struct health_view view;
	bool is_proposed; // a command with marks is under way
	struct mono_time next; // no command with marks before
	struct mono_time begun; // this leadership
	struct mono_time subscribed; // the last agent
	struct mono_time crowd_begun; // connections wait for their turn since,
	struct mono_time crowd_seen; // and did then
	uint32_t schema; // by which the view was last looked at
	uv_timer_t wake;
	uint64_t n_reports; // counters
	uint64_t n_marks; // proposed: put or taken away
	uint64_t n_failed; // commands
	uint64_t n_path_asks; // to muxes
	uint64_t n_path_reports; // from muxes
};

// What follows when muxes stay overloaded.
struct overload_service {
	struct overload_ladder ladder;
	bool is_proposed; // a command with marks is under way
	uint32_t leadership; // of which that is
};

// What the leader has seen, until it is in the state.
struct event_service {
	struct event_list queue; // oldest first
	bool is_proposed; // a command with events is under way
	struct mono_time next; // no command with events before
	uint32_t n_unsaid; // dropped, which no event says yet
	uint64_t n_dropped; // a counter
	uv_timer_t wake;
};

// What was told of a mux.
struct mux_events {
	char name[NAME_BYTES];
	char state[32]; // as it says; "": not known
	bool is_up;
	bool is_overloaded;
};

// The troubles of muxes and agents that events speak of, and that are not over.
struct told_trouble;
struct trouble_events {
	uint32_t n;
	uint32_t capacity;
	struct told_trouble *items; // ascending by node, word and object
};

// When generations expire.
struct history_watch {
	bool is_proposed; // a command that drops them is under way
	bool is_known; // the time below, of this version of the state
	uint64_t version;
	uint64_t expire_ms;
};

// The cluster's keys, and who has them.
struct keys_service {
	bool is_proposed; // a step is under way
	uint64_t version; // with which the last step came, or this leadership began
};

// Who waits for acknowledgements.
struct wait_request;
struct wait_service {
	struct wait_request *first;
	uint32_t n;
	uv_timer_t timer;
};

// Who the managers are, and whether this is still one of them.
struct members_service {
	uv_timer_t timer;
	struct mono_time led_at; // when there was a leader last
	struct manager_poll *poll; // of the others, while there is none
	bool is_alone; // the others are lost, and not out of the state yet
	uint32_t n_vouched;
	uint64_t vouched[2 * REPLICAS_MAX]; // members that the others know of; a ring
	bool is_removed;
	void (*on_removed)(void *user);
	void *user;
};

struct admission {
	uv_timer_t timer;
	uint32_t generation; // of the credentials, at the last review
	uint64_t n_refused; // counters
	uint64_t n_refused_replicas;
};

struct reader_sighting;
struct sightings {
	uint32_t n;
	uint32_t capacity;
	struct reader_sighting *items;
};

struct renewal_service {
	uint64_t own_after_ms; // its own certificate is not renewed before
	uint64_t n_issued; // counters
	uint64_t n_failed;
};

struct audit_reading;
struct audit_service {
	struct audit *record;
	struct token_bucket refusals; // that may be written
	uint64_t n_left_out; // of those, since the last line that says so
	uint64_t prune_ms; // by the loop's clock
	struct audit_reading *readings;
};

// The certificates of managers and authorities that end soon.
struct certificate_watch {
	uint64_t own_due_ms; // not looked at before
	uint64_t authorities_due_ms;
	uint32_t n_authorities; // in ca.crt, when they were looked at
	uint64_t managers_due_ms;
	struct manager_poll *poll; // of other managers, for what they show now
	uint64_t told_ms[REPLICAS_MAX]; // of the managers in the order of the state
};

// A message that was not taken yet.
struct held_message {
	struct held_message *next;
	struct peer *peer;
	uint64_t read_barrier; // of leadership that it waits for
	bool is_question;
	struct account *account; // in which it has a slot; NULL: it is no request
	struct message message;
};

// Questions whose turn to be answered comes.
struct question_service {
	struct held_message *first;
	struct held_message **end;
	uint32_t n;
	uv_timer_t timer;
};

// The capture that is being made: see capture_service.c.
struct capture_source;
struct capture_service {
	uv_timer_t timer;
	struct peer *asker; // NULL: none is
	uint64_t request_id; // its
	uint64_t id; // of the capture; they rise
	bool has_begun; // at all nodes, and the asker knows it
	struct mono_time until;
	int64_t allowance; // bytes that may come before any node is told to go on
	uint32_t next; // whose turn that is
	uint32_t n_active; // sources that have not ended
	uint32_t n_sources;
	struct capture_source *sources;
};

// Subscriptions that wait for the same, the oldest first.
struct waiting_peers {
	struct peer *first;
	struct peer *last;
};

void waiting_peers_push(struct waiting_peers *list, struct peer *p);
void waiting_peers_remove(struct waiting_peers *list, struct peer *p);

// What waits for a read barrier: see read_barriers.c.
struct read_barriers {
	struct held_message *first;
	struct held_message **end;
	uint32_t n;
	struct waiting_peers muxes;
	struct waiting_peers agents;
	uint32_t n_subscriptions; // of both
	uint64_t done; // the number of the last one
	uint64_t doubt; // nothing is told to muxes and agents before this read barrier; 0: all is well
	uint64_t fence; // the read barrier that decisions about late muxes wait for; 0: none
	uint64_t settled_term; // that a node has heard of, and this leader was proven since
	uint64_t last_turn_ms; // of the loop
	uint64_t n_done; // counters
	uint64_t n_doubts;
	uint64_t n_stale; // messages that muxes and agents refused
};

// How many wait at most; more are refused (queues.c).
#define SERVER_WAITS_MAX 256
#define SERVER_SLICE_US \
	5000 // of a turn of the loop: so long subscribers are told things, and others accepted, before all else has its turn
#define SERVER_EVENTS_MAX 256
#define SERVER_QUESTIONS_MAX 1024

// Counters of what found no place.
struct refusals {
	uint64_t readers; // connections
	uint64_t commands;
	uint64_t questions;
	uint64_t waits;
	uint64_t snat_ends;
	uint64_t statuses;
};

// What cannot be read, and so was not stored.
enum unreadable_kind {
	UNREADABLE_MESSAGE, // that a peer has sent
	UNREADABLE_COMMAND, // on its way into the log
	UNREADABLE_UPDATE, // says the mux or agent that got it
	UNREADABLE_SNAPSHOT, // of this replica's state
	UNREADABLE_KINDS,
};

struct unreadable {
	uint64_t n; // a counter
	uint64_t n_told; // up to the last event
	struct mono_time next; // no event before
};

struct server {
	uv_loop_t *loop;
	struct manager_config config;
	struct credentials *credentials;
	struct machine machine;
	uint32_t first_schema; // that a cluster begins at which this manager makes; 0: not known, the first
	bool has_warned_of_defaults;
	struct replica *replica;
	struct conn_listener *listener;
	uint32_t max_conns; // that it takes
	uv_prepare_t pump; // sends updates, once in each turn of the loop in which something has changed
	uv_idle_t more; // is active while the pump has more to send: the loop does not sleep
	bool has_updates; // for the pump
	bool has_changes; // of objects: all subscribers are looked at
	uint32_t n_unpumped; // up to where the next look at them goes first
	bool is_other; // a backup was restored: whatever the leader knew is over
	bool is_stopping;
	struct { // a time that the state had come to, and since when
		uint64_t ms;
		struct mono_time since;
	} clock;
	uint32_t n_open; // what must be closed before the server is freed
	struct peer *peers;
	uint32_t n_readers; // of them
	struct roster roster; // of the subscribed ones
	struct snat_service snat;
	struct health_service health;
	struct event_service events;
	struct overload_service overload;
	uint64_t n_cut_off; // connections of nodes that sent more than they may
	uint32_t n_mux_events;
	struct mux_events mux_events[LIMIT_MUXES];
	struct trouble_events troubles;
	struct mono_time muxes_expected_until; // a leadership has begun
	struct history_watch history;
	struct keys_service keys;
	struct wait_service waits;
	struct members_service members;
	struct waiting_peers seekers; // of a leader
	struct read_barriers read_barriers;
	struct question_service questions;
	struct capture_service capture;
	struct { // the part of a backup that is on its way into the state
		bool is_pending;
		struct peer *peer; // who has sent it; NULL: gone meanwhile
		uint64_t request_id;
	} restoring;
	struct refusals refused;
	struct refused_peers refused_peers;
	struct refused_peers foreign_peers; // that have used a node's key from another address
	struct unreadable unreadable[UNREADABLE_KINDS];
	struct nodes_query *queries;
	uint32_t n_queries;
	struct explain_question *explains;
	uint32_t n_explains;
	struct certificate_watch certificates;
	struct admission admission;
	struct shares shares;
	struct sightings sightings;
	struct renewal_service renewal;
	struct audit_service audit;
	uint64_t n_denied; // a counter: messages that a certificate does not allow
	uint64_t next_request_id; // of status requests
};

// ---- server.c ----

// Does this replica answer for the cluster?
bool server_is_serving(const struct server *s);

// The api address of the leader if another replica leads, or "".
const char *server_leader_api(const struct server *s);

// Every message goes out by this one: it gets the term, the version of the state, and to subscribers what they had heard.
int server_send(struct peer *p, struct message *m);

void server_send_redirect(struct peer *p, uint64_t request_id);
void server_send_error(struct peer *p, uint64_t request_id, const struct error *err);

struct mono_time server_now(void);

// Says why, closes; the peer stays until its connection is closed.
void server_close_peer(struct peer *p, const struct error *why);

void server_release(struct server *s);

void server_have_turn(struct server *s); // the loop does not sleep before its next turn

// Refuses a message, sends it to the leader, queues it or takes it.
void server_route_message(struct peer *p, struct message *m);

// Does what a message asks for.
void server_take_message(struct peer *p, struct message *m);

// ---- read_barriers.c ----

void read_barriers_init(struct server *s);
void read_barriers_end(struct server *s); // leadership was lost: who waits is redirected
void read_barriers_forget_peer(struct peer *p);

// Once in each turn of the loop, before anything is sent; then once after.
bool read_barriers_are_sure(struct server *s); // may muxes and agents be told anything?
void read_barriers_end_turn(struct server *s);
bool read_barriers_accept(struct server *s); // subscriptions; false: the rest is for the next turn of the loop

// Keeps the message until it may be taken; false: it may be taken now.
bool read_barriers_hold(struct peer *p, struct message *m);

void read_barriers_await_subscription(struct peer *p);
void read_barriers_await_fence(struct server *s);
void read_barriers_on_stale(struct peer *p, const struct fencing_token *fencing_token);
void read_barriers_on_done(struct server *s, uint64_t number);
void read_barriers_fill(const struct server *s, struct counter *counters, uint32_t *n);

// ---- seekers.c ----

void seekers_add(struct peer *p, const struct message *m); // it subscribes, and this manager does not lead
void seekers_forget_peer(struct peer *p);
bool seekers_step(struct server *s); // once in each turn of the loop; false: the rest is for the next one

// ---- questions.c ----

void questions_start(struct server *s); // its handle, which counts in n_open
void questions_stop(struct server *s);
bool questions_is_one(const struct message *m);
bool questions_hold(struct peer *p, struct message *m); // true: its turn comes; false: it may be taken now
void questions_add(struct server *s, struct held_message *h); // takes it; its turn comes
void questions_forget_peer(struct peer *p);

// Takes what the message owns. NULL: there is no room, and the peer was told.
struct held_message *held_message_create(struct peer *p, struct message *m);
void held_message_destroy(struct held_message *h);

// ---- unreadable.c ----

void unreadable_note(struct server *s, enum unreadable_kind kind, const char *object, const char *why);
void unreadable_fill(const struct server *s, struct counter *counters, uint32_t *n);

// ---- gateways.c ----

// Refuses new VIPs and DIPs that have the address of a router. ERR_CONFLICT.
NODISCARD int gateways_check(const struct server *s, const struct change_list *changes, struct error *err);

// ---- refusals.c ----

void refusals_on_connection(const char *peer, const struct error *reason, void *user); // of a conn_listener_config
void refusals_on_admitted(struct peer *p);
void refusals_on_subscription(struct peer *p, const struct error *reason);
void refusals_on_identity(struct peer *p, const struct error *reason); // it has passed the handshake, and may not stay
// Why it is not connected; or NULL.
const struct refused_peer *refusals_lookup(const struct server *s, const struct node_info *node);
void refusals_add_to_status(const struct server *s, const struct node_info *node, struct node_status *status);
void refusals_add_to_marks(const struct server *s, struct change_list *changes); // of hosts that are gone

// ---- queues.c ----

void queues_fill(const struct server *s, struct counter *counters, uint32_t *n);

// ---- replies.c ----

// Sends what an update holds in as many Updates as it needs.
void server_send_update(struct peer *p, uint64_t request_id, const struct update *update);

void replies_send_state(struct peer *p, struct message *request);
void replies_send_events(struct peer *p, uint64_t request_id, uint64_t after_seq);
void replies_send_cluster(struct peer *p, uint64_t request_id, bool wants_digest);

// ---- commands.c ----

// A command's result (machine_result) comes to `on_done` unless the peer is gone by then. 0, or err says why it was not proposed.
typedef void (*command_fn)(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result);
NODISCARD int commands_propose(struct peer *p, uint64_t request_id, const struct change_list *changes,
                               const struct snat_op_list *ops, const struct command_terms *terms, command_fn on_done,
                               struct error *err);
void commands_on_request(struct peer *p, uint64_t request_id, const struct change_list *changes,
                         const struct snat_op_list *ops, const struct command_terms *terms);
void commands_answer(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result); // a command_fn
void commands_refuse(struct peer *p, uint64_t request_id, const struct change_list *changes, const struct error *err);
void commands_forget_peer(struct peer *p);

// Proposes a command, stamped with the time, for the server itself. As replica_propose.
NODISCARD int server_propose(struct server *s, const struct state_command *command, replica_result_fn on_done,
                             void *user, struct error *err);
uint64_t server_clock_ms(void); // milliseconds since 1970
uint64_t server_state_ms(struct server *s); // likewise, as commands are stamped with: never before the state's time

// ---- subscriptions.c ----

void subscriptions_on_request(struct peer *p, const struct message *m);
void subscriptions_on_read_barrier(struct peer *p); // that it waited for
void subscriptions_on_ack(struct peer *p, uint64_t version, uint64_t lease_version);
void subscriptions_forget_peer(struct peer *p, const char *why);
void subscriptions_end_all(struct server *s); // leadership was lost
void subscriptions_on_settings(struct server *s); // they have changed
bool subscriptions_pump(struct server *s); // all of them; false: the rest is for the next turn of the loop
void subscriptions_pump_muxes(struct server *s);
void subscriptions_send(struct peer *p); // what is due to it

// ---- nodes_query.c ----

// `interface`: that hosts are asked for, or "".
void nodes_query_begin(struct peer *p, uint64_t request_id, enum node_role role, const char *name,
                       const char *interface);
void nodes_query_on_status(struct peer *p, uint64_t request_id, struct node_status *status); // may be moved out
void nodes_query_forget_peer(struct peer *p);
void nodes_query_end_all(struct server *s);

// ---- explain_service.c ----

void explain_service_on_request(struct peer *p, uint64_t request_id, const struct explain_query *query);
void explain_service_on_reply(struct peer *p, const struct message *reply); // an EXPLAIN_REPLY, or an ERROR
void explain_service_forget_peer(struct peer *p);
void explain_service_end_all(struct server *s);

// ---- health_service.c ----

void health_service_init(struct server *s);
void health_service_start(struct server *s); // its handle, which counts in n_open
void health_service_stop(struct server *s);
void health_service_fini(struct server *s);
void health_service_begin(struct server *s); // leadership has begun, or was lost
void health_service_end(struct server *s);
void health_service_on_report(struct peer *p, const struct health_report *report);
void health_service_on_subscribe(struct peer *p); // of agents, as the next two
void health_service_on_unsubscribe(struct peer *p);
void health_service_on_ack(struct peer *p);
void health_service_on_applied(struct server *s, const struct change_list *changes);
void health_service_step(struct server *s); // proposes what is due
void health_service_fill(const struct server *s, struct counter *counters, uint32_t *n);

// ---- path_service.c ----

void path_service_on_subscribe(struct peer *p); // of muxes, as the next two
void path_service_on_unsubscribe(struct peer *p);
void path_service_on_report(struct peer *p, const struct path_list *paths, bool is_whole);
void path_service_step(struct server *s); // asks muxes about hosts that the managers have lost

// ---- overload_service.c ----

void overload_service_begin(struct server *s); // leadership has begun
void overload_service_run(struct server *s); // every second, at the leader
void overload_service_on_report(struct peer *p, const struct overload_report *report); // of muxes

// ---- event_service.c ----

void event_service_start(struct server *s); // its handle, which counts in n_open
void event_service_stop(struct server *s);
void event_service_fini(struct server *s);
void event_service_begin(struct server *s); // leadership has begun, or was lost
void event_service_end(struct server *s);
void event_service_add(struct server *s, const struct cluster_event *e); // nothing, unless this replica leads
void event_service_step(struct server *s); // proposes what is due

// ---- mux_events.c ----

void mux_events_begin(struct server *s); // leadership has begun
void mux_events_run(struct server *s); // every second, at the leader
void mux_events_on_subscribe(struct peer *p); // of muxes, as the next two
void mux_events_on_unsubscribe(struct peer *p, const char *why);
void mux_events_on_status(struct peer *p, const struct node_status *status);
void mux_events_on_overload(struct peer *p, const struct overload_report *report);
void mux_events_forget(struct server *s, const char *mux); // it was removed from the cluster

// ---- trouble_events.c ----

void trouble_events_begin(struct server *s); // leadership has begun
void trouble_events_fini(struct server *s);
void trouble_events_on_subscribe(struct peer *p); // of agents; muxes are asked by mux_events.c
void trouble_events_on_status(struct peer *p, const struct node_status *status);
void trouble_events_forget(struct server *s, enum node_role role, const char *node); // it was removed from the cluster

// ---- snat_service.c ----

NODISCARD int snat_service_init(struct server *s);
void snat_service_start(struct server *s); // its handles, which count in n_open
void snat_service_stop(struct server *s); // its handles are closed; each releases the server
void snat_service_fini(struct server *s);
void snat_service_begin(struct server *s); // leadership has begun, or was lost
void snat_service_end(struct server *s);

void snat_service_on_ask(struct peer *p, const struct snat_op_list *ops);
void snat_service_on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result);
void snat_service_on_subscribe(struct peer *p);
void snat_service_on_unsubscribe(struct peer *p);

// Whatever can be done now: muxes fenced, answers given, batches proposed.
void snat_service_step(struct server *s);

void snat_service_note(struct peer *p); // the step sends it what is due

bool snat_service_is_fenced(const struct server *s, const char *mux);

// ---- snat_answers.c ----

struct snat_outcome;
void snat_answers_on_outcome(struct server *s, const struct snat_outcome *outcome, uint64_t lease_version,
                             struct mono_time asked);
void snat_answers_refuse(struct peer *p, const struct snat_op *request, const struct error *err);
void snat_answers_release(struct server *s); // those that the floor has reached, to their peers
void snat_answers_flush(struct peer *p); // those whose leases have been sent before
void snat_answers_forget_peer(struct peer *p);
void snat_answers_clear(struct server *s);

// ---- snat_watch.c ----

void snat_watch_run(struct server *s); // every second, at the leader
void snat_watch_clear(struct server *s);
void snat_watch_note_empty(struct server *s, const struct ip_addr *vip); // a request was refused

// ---- certificate_watch.c ----

void certificate_watch_run(struct server *s); // every second, at the leader
void certificate_watch_on_status(struct peer *p, const struct node_status *status);
void certificate_watch_tell(struct server *s, const char *whose, uint64_t days);
void certificate_watch_end(struct server *s); // leadership was lost, or the server stops
void certificate_watch_fill(const struct server *s, struct counter *counters, uint32_t *n);

// ---- trust/admission.c ----

void admission_start(struct server *s); // its handle, which counts in n_open
void admission_stop(struct server *s);
void admission_on_accept(struct peer *p); // may close it
void admission_on_applied(struct server *s, const struct change_list *changes); // at every manager
void admission_review(struct server *s); // closes the connections that may not stay
bool admission_admits_replica(const struct conn *c, uint64_t id, bool is_open, void *user); // a replica_admits_fn
void admission_fill(const struct server *s, struct counter *counters, uint32_t *n);

// ---- trust/shares.c ----

void shares_start(struct server *s); // its handle, which counts in n_open
void shares_stop(struct server *s);
void shares_fini(struct server *s);
NODISCARD int shares_on_accept(struct peer *p, struct error *err); // ERR_LIMIT, ERR_NO_MEMORY
void shares_on_message(struct peer *p, struct message *m); // routes it, now or when its turn comes
void shares_forget_peer(struct peer *p);
void shares_step(struct server *s); // once in each turn of the loop
void shares_prune(struct server *s); // drops the accounts that have been idle for long
void shares_fill(const struct server *s, struct counter *counters, uint32_t *n);
struct account *shares_lookup(struct server *s, const char *who); // of "tenant/shop"; NULL: it has none

// The slot that a message takes until it is answered; SHARE_SLOTS: none.
enum share_slot shares_slot_of(const struct message *m);

// Returns the account, which stays until the slot is released.
struct account *account_take(struct account *a, enum share_slot slot);
void account_release(struct account *a, enum share_slot slot);
void account_charge_bytes(struct account *a, size_t n_bytes);
void account_charge_work(struct account *a, struct mono_time began);

// ---- trust/shares_query.c ----

void shares_query_answer(struct peer *p, uint64_t request_id, uint32_t skip);

// ---- trust/sightings.c ----

void sightings_on_accept(struct peer *p);
void sightings_forget_peer(struct peer *p);
void sightings_send(struct peer *p, uint64_t request_id, uint32_t skip);
void sightings_fini(struct server *s);

// Open connections of a person or program.
uint32_t sightings_count(const struct server *s, const struct identity *who);

// ---- trust/renewal_service.c ----

void renewal_service_tick(struct server *s); // twice a second, at every manager
void renewal_service_on_expired(struct peer *p); // it subscribes
void renewal_service_on_request(struct peer *p, const char *request);
void renewal_service_on_installed(struct peer *p);
void renewal_service_on_failure(struct peer *p, const char *why);
void renewal_service_fill(const struct server *s, struct counter *counters, uint32_t *n);

// ---- trust/audit_service.c ----

NODISCARD int audit_service_init(struct server *s);
void audit_service_tick(struct server *s); // twice a second, at every manager
void audit_service_on_command(const struct authored_command *done, void *user); // of a machine
void audit_service_note(struct server *s, enum audit_series_kind series, const char *who, const char *from,
                        const char *what, const char *object, const char *text);

// False: there are too many, and it is only counted.
bool audit_service_refusal(struct server *s, const char *who, const char *from, const char *object,
                           const struct error *err);
void audit_service_on_request(struct peer *p, uint64_t request_id, const struct audit_page *request);
void audit_service_forget_peer(struct peer *p);
void audit_service_fill(const struct server *s, struct counter *counters, uint32_t *n);

// ---- trust/reply_filters.c ----

struct sight peer_sight(const struct peer *p);
bool reply_filters_status(const struct sight *sight, struct node_status *status); // false: leave the node out
void reply_filters_leases(const struct sight *sight, struct leases_reply *reply);
void reply_filters_cluster(const struct sight *sight, struct cluster_reply *reply);

// ---- history_watch.c ----

void history_watch_run(struct server *s); // every second, at the leader

// ---- versions_query.c ----

void versions_query_answer(struct peer *p, uint64_t request_id, const struct ip_addr *vip, uint64_t version);
void versions_query_roll_back(struct peer *p, uint64_t request_id, const struct message *m);

// ---- wait_service.c ----

void wait_service_start(struct server *s); // its handle, which counts in n_open
void wait_service_stop(struct server *s);
void wait_service_end(struct server *s); // leadership was lost
void wait_service_on_request(struct peer *p, uint64_t request_id, uint64_t version, uint32_t timeout_ms);
void wait_service_forget_peer(struct peer *p);
void wait_service_step(struct server *s); // answers what can be answered

// Have all that are connected acknowledged it, and had those that are known time to come to this leader?
bool wait_service_is_done(const struct server *s, uint64_t version);

// ---- keys_service.c ----

struct cluster_keys keys_service_make(bool has_node_keys); // the first ones
void keys_service_begin(struct server *s); // leadership has begun
void keys_service_on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result);
void keys_service_step(struct server *s); // proposes the next step when it is due; also every second, at the leader
bool keys_service_awaits_acks(const struct server *s);

// ---- members_service.c ----

NODISCARD int members_service_check(const struct manager_config *config,
                                    struct error *err); // ERR_CONFLICT: it was removed
void members_service_start(struct server *s); // its handle, which counts in n_open
void members_service_stop(struct server *s);
NODISCARD int members_service_begin(
	struct server *s,
	struct change_list *changes); // leadership has begun; appends what is to be made known
void members_service_on_applied(struct server *s, const struct change_list *changes); // at the leader
// Does another manager list it as a member? If not, and this manager knows no leader, the others are asked.
bool members_service_is_vouched_for(struct server *s, uint64_t id);
void members_service_hand_over(struct peer *p, uint64_t request_id, uint64_t to);
uint32_t members_service_list(const struct server *s, struct replica_info *ret_infos); // into REPLICAS_MAX; how many
const char *members_service_api(const struct server *s, uint64_t id); // "": not known

// ---- backup_service.c ----

uint64_t backup_service_digest(const struct server *s); // of the whole state; 0: memory is short
void backup_service_send(struct peer *p, uint64_t request_id);
void backup_service_take(struct peer *p, uint64_t request_id, const struct state_part *part);
void backup_service_forget_peer(struct peer *p);

// ---- leases_query.c ----

void leases_query_answer(struct peer *p, uint64_t request_id, const struct ip_addr *vip, uint16_t port, uint64_t at_ms);

// ---- capture_service.c ----

void capture_service_start(struct server *s); // its handle, which counts in n_open
void capture_service_stop(struct server *s);
void capture_service_end(struct server *s); // leadership was lost
void capture_service_on_request(struct peer *p, uint64_t request_id, const struct capture_request *request);
void capture_service_on_reply(struct peer *p, struct message *m); // of a node
void capture_service_forget_peer(struct peer *p);
