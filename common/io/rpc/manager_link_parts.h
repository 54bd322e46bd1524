// Internal interface of the link to the managers. Only common/io/rpc/manager_link*.c include it.
#pragma once

#include "common/io/rpc/manager_link.h"
#include "common/io/rpc/manager_list.h"
#include "common/io/rpc/manager_sources.h"
#include "common/io/rpc/renewal.h"
#include "common/io/rpc/status_links.h"
#include "common/io/rpc/status_report.h"

enum link_state { LINK_IDLE, LINK_CONNECTING, LINK_OPEN, LINK_WAITING };

struct pending {
	struct pending *next;
	uint64_t id;
	uint64_t deadline_ms;
	uint32_t timeout_ms; // for the answer, and again after each part of it
	bool was_sent; // on the present connection
	bool is_command; // must not be sent twice
	bool is_capture; // which changes nothing
	manager_reply_fn on_reply;
	void *user;
	size_t n;
	uint8_t bytes[];
};

// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): a program has few links, so the fields go by their subject
struct manager_link {
	uv_loop_t *loop;
	struct manager_link_config config;
	struct manager_list managers;
	struct manager_sources sources;
	char redirect[ENDPOINT_TEXT_BYTES]; // where to next; "" for the next of the list
	char target[ENDPOINT_TEXT_BYTES]; // of the present connection
	char trouble[ERROR_TEXT_BYTES]; // why the last connection ended
	char full[ENDPOINT_TEXT_BYTES]; // the manager that has no room for this client's connection; "": none
	char limit[ERROR_TEXT_BYTES]; // what it has said
	bool is_over_limit; // the present connection, for that reason
	uint64_t heard_ms; // any manager or its machine, on connections before the present one
	char silent[ENDPOINT_TEXT_BYTES]; // did not answer any more; passed over once
	uint32_t n_redirects;
	uint32_t backoff_ms;
	uint32_t n_unanswered; // managers in a row of which no word came
	bool has_networks;
	uint64_t n_received_bytes;
	uint32_t n_sought; // managers that were asked for a leader alone; since one has led
	uint64_t asked_ms; // for SNAT ports, last; 0: never
	bool is_seeking; // the present connection is such a one
	enum link_state state;
	bool is_up;
	bool is_destroyed;
	struct conn *conn;
	uv_timer_t retry;
	uv_timer_t deadlines;
	uv_timer_t review;
	struct renewal renewal;
	struct store revoked; // the revocation status of managers, and nothing else
	uint32_t n_open_handles;
	struct pending *pending; // oldest first
	uint32_t n_pending;
	char refusal[ERROR_TEXT_BYTES]; // the last one that was logged since the link was up,
	uint64_t refused_ms; // and when
	uint32_t n_denied; // managers in a row that refused the certificate, or whose own was refused
	uint64_t next_id;
	struct fencing_token fencing_token; // of subscribers: the newest from any leader
	uint32_t schema; // of the state that updates are of
	struct cluster_info cluster; // as the subscriber has it
	uint8_t compatibility; // its setting, likewise
	uint64_t told_term; // of it, with the present subscription; 0 once the leader has repeated it
	uint64_t n_stale; // messages refused
	bool was_asked_briefly; // on the present connection, so its leader keeps reports whatever the schema
	struct status_report report;
	struct failure_report failures;
	uint64_t acked_version; // on the present connection; bookmarks have led from there to have_version
	bool has_update; // parts of an update are being collected
	struct update update;
	struct update waiting_part; // has arrived while the link was held
	bool has_waiting_part;
	bool is_held;
	bool is_applying; // the subscriber has an update, which leads to the next two
	uint64_t next_version;
	uint64_t next_lease_version;
	bool is_subscribed; // on the present connection
	bool offers_status; // until a leader says otherwise
	struct status_links status_links;
	uint64_t led_ms; // when the subscriber last had a leader, or began
	char follower[ENDPOINT_TEXT_BYTES]; // the first manager that has turned this client's search away; "": none
	uint64_t copy_since_ms; // the first answer from a copy on the present connection; 0: none
};

// manager_link.c
// Marks the link as up or down, and reports a change to the on_state handler.
void link_set_up(struct manager_link *l, bool is_up, const struct error *why);
// Resets the backoff and the search for a leader, because an answer shows that there is one.
void link_note_leader(struct manager_link *l);
// Returns ERR_DENIED if the manager's certificate is revoked, its CA is no longer trusted, or its issuer is retired.
int link_check_manager(const struct manager_link *l, const struct conn *conn, struct error *err);
// Returns the source address for a connection to `target`. An unspecified address lets the kernel choose.
struct ip_addr link_choose_source(struct manager_link *l, const char *target);

// manager_link_requests.c
// Sends the pending requests that were not yet sent on the present connection.
void link_send_pending(struct manager_link *l);
// Handles the loss of the connection: fails the commands that were already sent, and queues the other requests again.
void link_requeue_pending(struct manager_link *l, const struct error *reason);
// Fails all pending requests with `reason`.
void link_fail_all(struct manager_link *l, const struct error *reason);
// Passes a reply, or a part of one, to the callback of its pending request.
void link_on_reply(struct manager_link *l, struct message *m);

// manager_link_updates.c
// Discards the parts of an update that have arrived so far.
void link_drop_update(struct manager_link *l);
// Collects one part of an update, and hands the update to the subscriber after the last part.
void link_on_update_part(struct manager_link *l, struct update *part);
// Advances an agent to `version` with an empty update, since no change up to that version concerns it.
void link_on_bookmark(struct conn *c, uint64_t version, void *user);
// Sends the subscription request on the present connection.
void link_subscribe(struct manager_link *l);

// manager_link_status.c
// Sends an agent's brief status to the leader if a report is due, or if `may_have_changed` and the status differs.
void link_report_status(struct manager_link *l, bool may_have_changed);
// Answers a status request on the connection `c`.
void link_send_status(struct manager_link *l, struct conn *c, const struct message *request);
// Answers a request on a status link, or closes the connection if link_check_manager refuses the manager.
void link_on_status_request(struct conn *c, const struct message *request, void *user);
// Opens status links to the managers once the node has had no leader for a while, and closes them when it has one.
void link_update_status_links(struct manager_link *l);
