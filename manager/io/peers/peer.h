// A connection to the API port, and its subscription if it has one.
#pragma once

#include <sys/queue.h>

#include "common/base/token_bucket.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/distribution/explain_visibility.h"
#include "manager/io/service.h"

// A connection. It subscribes at most once:
//
//   PEER_OPEN --Subscribe--> PEER_REGISTERING --applied, or proven--> PEER_SUBSCRIBED     (PEER_SEEKING before, while nobody leads)
//       |                          |                                        |
//       '------ asks only          '-- refused: closed                      '-- replaced, removed, leadership lost: closed
enum peer_state { PEER_OPEN, PEER_SEEKING, PEER_REGISTERING, PEER_SUBSCRIBED, PEER_CLOSING };

enum renewal_state { RENEWAL_NONE, RENEWAL_ASKED, RENEWAL_SIGNED };

// Decides for whom a message speaks (manager/io/access/callers.h). False: it has been refused or redirected.
struct peer_guard {
	bool (*admit)(struct peer *p, const struct message *m); // as it arrives
	bool (*confirm)(struct peer *p, const struct message *m); // after it may have waited
};

// A peer's part of the standby links (manager/io/services/standby_links.h).
struct standby_place {
	struct waiting_peers *list; // NULL: it waits for no invitation, and is not in the window
	uint64_t invited_ms; // of the loop
	bool is_idle; // it has rare pings
	bool gives_status;
	bool has_registered; // and has not subscribed since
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
	uint64_t sought_generation; // of its list of issuers then
	struct standby_place standby;
	struct peer *previous_waiting; // for a read barrier, a leader or an invitation
	struct peer *next_waiting;
	struct distribution distribution;
	struct node *node; // the leader's record of it; NULL: it never came to PEER_SUBSCRIBED
	struct command *commands; // that wait for their result
	uint32_t n_commands;
	uint32_t n_questions; // that wait
	struct token_bucket reports; // that it may send unasked
	struct identity who; // whose rights count: the certificate's identity, or that of a gateway's caller
	struct caller caller;
	const struct peer_guard *guard;
	char author[AUTHOR_BYTES]; // `who` as text, for the versions of what it changes
	struct certificate certificate; // that it has shown, or has got since
	bool has_expired; // or was not yet valid, when it was shown: it may only be renewed, or ask for the time
	bool is_in_last_seen; // it counts in `sightings`
	enum renewal_state renewal;
	uint64_t renew_after_ms; // of uptime: it is not asked again before
	struct certificate renewed; // of RENEWAL_SIGNED
	uint64_t renewed_generation; // likewise
	uint64_t issuer_generation; // of its list of issuers; 0: it takes none
	struct explain_trail trail; // of a tenant
	bool reads_copy; // its latest request is answered without a leader (copy_reads.h)
	bool has_acked; // an update
	uint32_t named_ping_ms; // with an agent's last update; 0: none
	uint32_t ping_ms; // that it keeps, as far as it has acknowledged; 0: CONN_SUBSCRIBER_PING_MS
	uint32_t busy_ms; // how much longer it may be silent, since it takes in an update
	struct account *account; // of `who`; NULL: it was not let in
	struct account *gateway_account; // has a gateway's SLOT_CONNECTION; NULL: `account` has it
	STAILQ_HEAD(, delayed_request) delayed;
	size_t delayed_bytes;
	TAILQ_ENTRY(peer) turn; // while it has delayed requests
};

// Peers that wait for the same, the oldest first.
struct waiting_peers {
	struct peer *first;
	struct peer *last;
	uint32_t n;
};

void waiting_peers_push(struct waiting_peers *list, struct peer *p);
void waiting_peers_remove(struct waiting_peers *list, struct peer *p);

extern const struct conn_handler peer_handler;
// Creates the peer for a newly accepted connection, or refuses the connection. `user` is the server.
void peer_on_accept(struct conn *c, void *user);

// Sends a message to the peer. It first fills in the term, the state's version and schema and, for a subscriber, the
// term that the subscriber had heard of.
int server_send(struct peer *p, struct message *m);
// Does the same for a part of an update whose body is encoded already (message_encode_with_body).
int server_send_encoded(struct peer *p, const uint8_t *body, size_t n_body);

// Sends the peer the leader's API address, which is empty if no other manager is known to lead.
void server_send_redirect(struct peer *p, uint64_t request_id);
void server_send_error(struct peer *p, uint64_t request_id, const struct error *err);

// Sends the error `why`, unless it is NULL, and closes the peer's connection. The peer stays allocated until the
// connection is closed.
void server_close_peer(struct peer *p, const struct error *why);
