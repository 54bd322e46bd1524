// Requests to the managers, one at a time, waiting for the answer: what anantactl needs of the network.
//
// Errors: what the cluster refuses (ERR_INVALID, ERR_NOT_FOUND, ERR_CONFLICT, ERR_LIMIT), or that it could not be asked
// (ERR_UNAVAILABLE, ERR_TIMEOUT). Requests fail with ERR_VERSION if the site's schema is below SCHEMA_OLDEST.
#pragma once

#include "common/model/objects/store.h"
#include "common/wire/message.h"

struct client;
struct live_view;

struct client_config {
	uint32_t n_managers;
	const char *managers[REPLICAS_MAX]; // ADDRESS:PORT
	struct credentials *credentials; // borrowed
	uint32_t timeout_ms; // for each request
	struct bearer bearer; // see client_act_for
	bool is_for_reading; // as in struct message
	bool accepts_copy; // likewise
	// api_submit calls it before it raises the cluster's schema, and changes nothing if it returns false. May be NULL.
	bool (*confirm_raise)(const char *notice, const void *user);
	const void *user;
};

NODISCARD int client_create(const struct client_config *config, struct client **ret_client, struct error *err);
void client_destroy(struct client *c);

// For a gateway: further requests are those of the caller with this token, or the gateway's own for NULL. It sends nothing. `from` may be NULL.
// ERR_UNAUTHENTICATED: the text is no token. Requests fail with that code when the managers refuse the token.
NODISCARD int client_act_for(struct client *c, const char *token, const struct ip_addr *from, struct error *err);
void client_set_reading(struct client *c, bool is_for_reading); // for further requests

// Lets further requests reach a site that is too old, in order to finalize it or to back it up.
void client_accept_old_site(struct client *c);

// Returns the highest schema that a reply has named for the site, or 0 before the first reply.
uint32_t client_site_schema(const struct client *c);

// Returns ERR_VERSION, with both ways to upgrade a site that is at this schema.
int client_refuse_old_site(struct error *err, uint32_t schema);

// Returns the error of schema_refuse_old if the manager that sent this reply is too old.
NODISCARD int client_check_manager(const struct cluster_reply *reply, struct error *err);

// Whose copy of the state has answered, since there was no leader.
struct copy_source {
	uint64_t manager; // 0: only a leader has answered
	uint64_t version;
};

// Begins a new look at the cluster, which may read a copy or not. The next two are about the requests since then.
void client_accept_copy(struct client *c, bool accepts_copy);
struct copy_source client_copy_source(const struct client *c);

// Not NULL once a copy has answered a query. The health marks in the answers then follow from this view.
const struct live_view *client_live_view(const struct client *c);

// Asks `has_room` after each answer, with the bytes of all answers from now on, until a request may have changed
// something. After a refusal all requests fail. NULL ends this.
void client_limit_input(struct client *c, bool (*has_room)(size_t n_bytes, void *user), void *user);
bool client_has_lifted_limit(const struct client *c);

// Its configuration with the present caller, to ask each manager itself. The addresses are still borrowed.
const struct client_config *client_config_of(const struct client *c);

// Exchanges pings and reconnects, without waiting. An idle client needs it at least once a second.
void client_keep_alive(struct client *c);

// Is it connected to the leader, with its last request answered in full?
bool client_is_idle(const struct client *c);

// Has the leader said that the cluster has `networks.prefixes`?
bool client_has_networks(const struct client *c);

// Returns the spans in which the dates of the last reply cannot be relied on.
struct time_spans client_uncertain_times(const struct client *c);

// Is it between two requests, and did the leader answer the last one?
bool client_can_ask_now(const struct client *c);

// For network_cache.c.
struct network_cache *client_network_cache(struct client *c);

// Runs long work on another thread and waits for it, so that the leader gets its pings meanwhile. The work must not use the client.
void client_work(struct client *c, void (*work)(void *user), void *user);

// Further requests may take so much longer, and the leader may be silent meanwhile.
void client_allow_delay(struct client *c, uint32_t extra_ms);

// Any request whose answer is one message of this type. *ret_reply is finished by the caller on success.
NODISCARD int client_request(struct client *c, const struct message *m, enum message_type answer,
                             struct message *ret_reply, struct error *err);

NODISCARD int client_command(struct client *c, const struct change_list *changes, uint64_t *ret_version,
                             struct error *err);

// The same, bound to terms or as a part of a transaction. *ret_is_unchanged: everything was so already.
NODISCARD int client_submit(struct client *c, const struct change_list *changes, const struct command_terms *terms,
                            uint64_t *ret_version, bool *ret_is_unchanged, struct error *err);

// The versions of a VIP, oldest first, without their configurations (version 0), or one with it; for vip_version_list_fini.
NODISCARD int client_get_versions(struct client *c, const struct ip_addr *vip, uint64_t version,
                                  struct vip_version_list *ret_versions, struct error *err);

// Waits until all that are connected have acknowledged the version, for so long.
NODISCARD int client_wait(struct client *c, uint64_t version, uint32_t timeout_ms, struct wait_reply *ret_reply,
                          struct error *err);

// The same for operations on leases.
NODISCARD int client_operate(struct client *c, const struct snat_op_list *ops, uint64_t *ret_version,
                             struct error *err);

// The leader is to hand over: to a manager, or (0) to whichever is ready. That it will is all that is known then.
NODISCARD int client_transfer(struct client *c, uint64_t to, struct error *err);

// The whole state, as bytes of snapshot_encode; for memory_free.
NODISCARD int client_get_backup(struct client *c, uint8_t **ret_bytes, size_t *ret_n, struct error *err);

// The next part of a state that is to be restored.
NODISCARD int client_restore(struct client *c, const struct state_part *part, uint64_t *ret_version, struct error *err);

// All objects; the store is the caller's to finish on success.
NODISCARD int client_get_state(struct client *c, struct store *ret_state, struct error *err);

// Likewise, but only what says how the endpoints of this VIP would fare, which the cluster may have otherwise, or not at all.
NODISCARD int client_get_vip_context(struct client *c, const struct vip_config *vip, struct store *ret_state,
                                     struct error *err);

// All pages of a query, which may have any number of addresses. The store has the version of the first page, and is empty after a failure.
NODISCARD int client_query(struct client *c, struct query query, struct store *ret_state, struct error *err);

// Adds to the store of the last client_query. The objects that it has stay, and so do pointers to them.
NODISCARD int client_query_more(struct client *c, struct query query, struct store *state, struct error *err);

// Adds to any store, and does not count as the last query. *ret_is_complete: no limit has cut it short.
NODISCARD int client_query_aside(struct client *c, struct query query, struct store *state, bool *ret_is_complete,
                                 struct error *err);

// Of the last query.
struct query_totals client_totals(const struct client *c);
const struct query_page *client_last_page(const struct client *c);
const struct query_cursor *client_next_cursor(const struct client *c); // NULL unless its limit cut it short

// Sorted by role and name.
struct node_list {
	uint32_t n;
	struct node_status *items;
};

// The muxes or hosts (ROLE_NONE: both), or the one of a name ("" for all).
NODISCARD int client_get_nodes(struct client *c, enum node_role role, const char *name, struct node_list *ret_nodes,
                               struct error *err);

// All pages of any request.
// With a vip_page of 0 it fetches all pages of the muxes' VIPs.
NODISCARD int client_list_nodes(struct client *c, const struct nodes_request *which, struct node_list *ret_nodes,
                                struct error *err);

// At least the hosts of the store's DIPs, with DETAIL_NONZERO.
NODISCARD int client_ask_hosts_of(struct client *c, const struct store *state, struct traffic_ask traffic,
                                  struct node_list *ret_nodes, struct error *err);
NODISCARD int client_get_hosts_of(struct client *c, const struct store *state, struct node_list *ret_nodes,
                                  struct error *err);

struct node_status *node_list_lookup(const struct node_list *list, enum node_role role, const char *name);
void node_list_fini(struct node_list *list);

// The status of one host, with what it says of one of its interfaces: why no VM may have it, and what was refused of its VM.
NODISCARD int client_ask_interface(struct client *c, const char *host, const char *interface,
                                   struct node_list *ret_nodes, struct error *err);

// The leases that are asked for, sorted by VIP, port and time, each once; and how the VIPs' pools are.
NODISCARD int client_get_leases(struct client *c, const struct leases_request *which, struct leases_reply *ret_leases,
                                struct error *err);
void client_leases_fini(struct leases_reply *leases);

// What becomes of a packet at the mux or agent that the query names.
NODISCARD int client_explain(struct client *c, const struct explain_query *query, struct explain_answer *ret_answer,
                             struct error *err);

// The events that are kept after a number (0: all), oldest first; for event_list_fini.
NODISCARD int client_get_events(struct client *c, uint64_t after_seq, struct event_list *ret_events, struct error *err);

struct client_capture {
	// Each part of the answer; what it owns may be moved out. False: that is enough.
	bool (*on_reply)(struct capture_reply *reply, void *user);
	bool (*on_tick)(void *user); // some times a second; false likewise
	void *user;
};

// Until the capture ends, or a signal (SIGINT, SIGTERM) ends it, which is as good. Once for a client.
NODISCARD int client_capture(struct client *c, const struct capture_request *what, const struct client_capture *capture,
                             struct error *err);

// For a capture's callbacks. The first call asks for the packets that the nodes still have, and a second one stops waiting for them.
void client_end_capture(struct client *c);

// Asks one server (a manager, or an agent's socket, for which credentials may be NULL) directly, without looking for the leader.
// *ret_reply is finished by the caller on success.
NODISCARD int client_ask(struct credentials *credentials, const char *address, uint32_t timeout_ms,
                         const struct message *request, struct message *ret_reply, struct error *err);

// The same request to several servers at once: ok[i] says whether replies[i] came in time.
NODISCARD int client_ask_all(struct credentials *credentials, uint32_t n, const char *const *addresses,
                             uint32_t timeout_ms, const struct message *request, struct message *replies, bool *ok,
                             struct error *errs);
