// Internal interface of the link to the managers. Only common/io/rpc/manager_link*.c include it.
#pragma once

#include "common/io/os/state_dir.h"
#include "common/io/rpc/manager_link.h"
#include "common/io/rpc/manager_list.h"
#include "common/io/rpc/manager_sources.h"
#include "common/io/rpc/renewal.h"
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

// What a node tells a manager on a standby link.
struct standby_registration {
	bool has_status; // it has no leader, and answers requests for its status
	bool is_urgent; // it has no leader, and its VMs wait for SNAT ports
};

// A subscriber's idle connection to one manager (manager_link_standby.c).
struct standby_link {
	struct manager_link *link;
	char manager[ENDPOINT_TEXT_BYTES]; // "": the slot is free
	uint64_t standby_after_ms; // of the loop: a node that has a leader does not connect before
	uint64_t status_after_ms; // likewise for a node that has none
	struct standby_conn {
		struct conn *conn; // NULL: none
		uint32_t generation; // of the credentials with which it was made
		struct standby_registration registration; // the last one
		uint64_t registered_ms; // 0: the connection is not open yet
		uint32_t n_unanswered; // registrations
		bool will_invite; // says the manager's last answer
		bool takes_status; // likewise
	} now;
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
	bool is_leader_too_old; // the present connection ends for that reason
	uint64_t heard_ms; // any manager or its machine, on connections before the present one
	char silent[ENDPOINT_TEXT_BYTES]; // has just timed out, and is tried last
	uint32_t n_redirects;
	uint32_t backoff_ms;
	uint32_t n_unanswered; // managers in a row of which no word came
	bool has_networks;
	uint32_t site_schema;
	bool must_register_again; // the leader has omitted the other addresses of the node, and would take them now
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
	uint64_t told_term; // of it, with the present subscription; 0 once the leader has repeated it
	uint64_t n_stale; // messages refused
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
	bool has_had_leader; // one has sent an update
	uint64_t history; // of the last leader
	struct standby_link standbys[REPLICAS_MAX];
	uint32_t ping_ms; // that the leader has named; 0: none
	uint64_t led_ms; // when the subscriber lost its last leader, or began
	char follower[ENDPOINT_TEXT_BYTES]; // the first manager that has turned this client's search away; "": none
	uint64_t copy_since_ms; // the first answer from a copy on the present connection; 0: none
	char saved_path[STATE_PATH_BYTES]; // of the node's saved state; "": it has none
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
// Records how a connection to `target` has ended, so that the next one can try another source address.
void link_note_attempt(struct manager_link *l, const char *target, const struct conn *c, bool is_answered);
// Returns true if this agent has asked for SNAT ports lately, so that its VMs will soon need more.
bool link_is_urgent(const struct manager_link *l);
// Makes the open connection `c` to `manager` the link's own, in place of the present one, and subscribes on it.
void link_adopt(struct manager_link *l, struct conn *c, const char *manager);

// manager_link_standby.c
// Opens, checks and closes the standby links. Call it regularly, and when the link has lost its leader.
void link_poll_standbys(struct manager_link *l);
// Chooses a random time for each missing standby link, so that a site's nodes do not all connect at once. Call it when
// the link has found a leader.
void link_spread_standbys(struct manager_link *l);
// Returns true if the search for a leader should pass over this manager, because it would invite the node if it led.
bool link_awaits_invitation(const struct manager_link *l, const char *manager);
// Closes all standby links. No callback follows.
void link_close_standbys(struct manager_link *l);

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

// manager_link_saved.c
// Sends a part of the node's saved state on the present connection.
void link_send_saved(struct manager_link *l, uint32_t part);

// manager_link_status.c
// Sends an agent's brief status to the leader if a report is due, or if `may_have_changed` and the status differs.
void link_report_status(struct manager_link *l, bool may_have_changed);
// Answers a status request on the connection `c`.
void link_send_status(struct manager_link *l, struct conn *c, const struct message *request);
