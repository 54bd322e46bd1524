// The one connection type, of whoever talks to a manager: by TLS over TCP, or over an agent's Unix socket, which files' permissions
// guard. (Pins and Fastpath's messages are signed datagrams: common/packet/signed/pin.h, fastpath.h.) Frames are a u32 length (network
// order) and an Envelope.
//
//   connecting --TCP--> securing --certificates are good, and the server's first word came--> open --> closed
//
// A listener secures a few connections at a time, and the others wait for their turn (conn_handshake_queue.c), so that the loop has time for
// everything else however many come at once.
// Both sides show certificates (common/tls/session.h); who is connected to must be a manager, or for a move an agent. There is no TCP connection without
// TLS. A connection that is not open CONN_SECURE_MS after its TCP connection was made is closed, and so is one that shows a bad
// certificate or speaks something else: on_accept is called for those only that have shown who they are.
//
// A connection sends a ping when it was silent for CONN_PING_MS and closes when nothing came for CONN_DEAD_MS, or as
// conn_set_liveness says. Time in which this program did not run does not count as the peer's silence: what came meanwhile
// is read first. What cannot be sent at once is queued up to CONN_QUEUE_BYTES; beyond that the peer is too slow and the connection closes. A frame
// over MESSAGE_MAX_BYTES, or one that does not decode, closes it, with the reason; who sent the latter gets it as an ERROR.
// The accepting side may announce a pause with a ping: its next ping comes so much later, and the peer waits so much
// longer. Any other message in either direction ends the pause, so a peer that has sent something waits as usual.
// Threads: everything on the thread of its uv loop. No callback is made from inside conn_connect or conn_send.
#pragma once

#include <uv.h>

#include "common/tls/credentials.h"
#include "common/wire/message.h"

#define CONN_PING_MS 1000
#define CONN_DEAD_MS 4000
#define CONN_CONNECT_MS 1000
#define CONN_SECURE_MS 4000
#define CONN_LEADER_SURE_MS 200 // a leader that is heard so long after somebody asked for one is there
// Of subscribers, which watch each other more closely: pings, and how long a mux or agent bears a silent leader.
#define CONN_SUBSCRIBER_PING_MS 500
#define CONN_SUBSCRIBER_DEAD_MS 1500
#define CONN_PING_PAUSE_MAX_MS 3500
#define CONN_PING_PAUSE_USUAL_MS 2000 // the longest pause for an agent that pings at the usual pace
// Of standby links, which are idle until their manager leads.
#define CONN_STANDBY_PING_MS 30000
#define CONN_STANDBY_DEAD_MS 90000
// Of one source address: so many handshakes may be unfinished or have failed, and one of them is forgiven in each interval. Those that succeed are free.
#define CONN_SOURCE_HANDSHAKES 256
#define CONN_SOURCE_INTERVAL_MS 50
#define CONN_QUEUE_BYTES (64u << 20)
#define CONN_BYTES_TAG 0 // no Envelope begins so: a field has a number (protobuf, "Message Structure")

struct conn;

struct conn_handler {
	void (*on_open)(struct conn *c, void *user); // connected; for accepted ones not called. May be NULL.
	// Takes nothing: the message is finished after the call; a handler that keeps parts moves them out (and zeroes them).
	void (*on_message)(struct conn *c, struct message *m, void *user);
	// Instead of messages: frames that begin with CONN_BYTES_TAG, without it. Borrowed. May be NULL.
	void (*on_bytes)(struct conn *c, const uint8_t *bytes, size_t n, void *user);
	// The last call for this connection, after which it is freed by itself; also after a failed connect and conn_close.
	void (*on_close)(struct conn *c, const struct error *reason, void *user);
	// Everything that was queued is with the kernel; for those who send a lot. May be NULL.
	void (*on_drained)(struct conn *c, void *user);
	// A ping may carry a version, its bookmark: the sender is asked for one (0: none), and the receiver is told. May be NULL.
	uint64_t (*take_bookmark)(struct conn *c, void *user);
	void (*on_bookmark)(struct conn *c, uint64_t version, void *user);
	// The pause to announce with a ping, up to CONN_PING_PAUSE_MAX_MS. May be NULL.
	uint32_t (*ping_pause_ms)(struct conn *c, void *user);
};

struct conn_config {
	const char *address; // "10.0.0.11:7400" or the path of a Unix socket ("/run/...")
	struct credentials
		*credentials; // a reference is taken; NULL for Unix sockets only. Read again when their files have changed
	const struct conn_handler *handler;
	void *user;
	struct ip_addr source; // unspecified: the kernel chooses, as it does if the machine lacks this address
	bool seeks_leader; // a manager that does not lead closes with ERR_NOT_LEADER, at little cost for both
	bool is_patient; // lets others go first, and waits for as long as the manager says that its turn will come
	bool is_urgent; // it goes before others that are as patient
	bool is_to_agent; // the peer must be an agent, and no manager
	bool ignores_dates; // of the peer's certificates
};

// Begins to connect; on_open or on_close follows. ERR_INVALID for an address that cannot be parsed, ERR_NO_MEMORY.
NODISCARD int conn_connect(uv_loop_t *loop, const struct conn_config *config, struct conn **ret_conn,
                           struct error *err);

// Queues a message; it is not changed. ERR_LIMIT when it is too large or the queue is full (the connection then closes),
// ERR_UNAVAILABLE when the connection is closing.
int conn_send(struct conn *c, const struct message *m);

// The same for an envelope that is encoded already (message_encode).
int conn_send_bytes(struct conn *c, const uint8_t *bytes, size_t n);

// The short form of a reply that is an error.
int conn_send_error(struct conn *c, uint64_t request_id, const struct error *err);

// Closes after what is queued was written, or at once when the peer does not read; on_close comes later.
void conn_close(struct conn *c);

// Pings after so long without a message of our own, closes (ERR_TIMEOUT) after so long without one of the peer's, who must ping
// more often than that.
void conn_set_liveness(struct conn *c, uint32_t ping_ms, uint32_t dead_ms);

// Reads nothing more from the peer until conn_resume, so that it has to wait. That is no silence of its own.
void conn_pause(struct conn *c);
void conn_resume(struct conn *c);

// Inside on_message: the bytes that the message was decoded from. Borrowed.
const uint8_t *conn_message_bytes(const struct conn *c, size_t *ret_n);

// Since when nothing has come from the peer.
uint64_t conn_silent_ms(const struct conn *c);

// When the peer or its machine answered last, in ms of the loop; to accept or refuse the connection is an answer. 0: it never did.
uint64_t conn_heard_ms(const struct conn *c);

size_t conn_queued_bytes(const struct conn *c);

void conn_set_user(struct conn *c, void *user);
void conn_set_handler(struct conn *c, const struct conn_handler *handler);

// "10.0.0.31:51234", or the socket's path.
const char *conn_peer(const struct conn *c);

// The peer's certificate, once the connection is open; NULL over a Unix socket.
const struct certificate *conn_certificate(const struct conn *c);
NODISCARD int conn_server_names(const struct conn *c, char *buf, struct error *err); // in it, as server_names_read

// Is the authority of that certificate still in ca.crt, as it was read last?
bool conn_is_trusted(const struct conn *c);
enum issuer_status conn_issuer_status(const struct conn *c); // as tls_session_issuer_status

// Reads them again when their files have changed, and logs it; before each connection this is done by itself.
void conn_refresh(struct credentials *credentials);

struct conn_listener;

// Clients that ask to join (common/tls/hello.h) are the one exception to certificates on both sides, and have a handler of their own. Their
// handshakes count against their address like failed ones, and they are closed after CONN_NEWCOMER_BYTES.
#define CONN_NEWCOMER_BYTES 8192
struct conn_newcomers {
	bool (*are_welcome)(void *user); // if not, they need a certificate like all others
	void (*on_accept)(struct conn *c, void *user);
	struct conn_handler handler;
};

struct conn_listener_config {
	const char *address; // as conn_connect, and so are the next two
	struct credentials *credentials;
	const struct conn_handler *handler;
	const struct conn_newcomers *newcomers; // may be NULL
	uint32_t n_threads; // that do the arithmetic of handshakes, up to 4; 0: the loop does
	uint32_t max_conns; // more are closed at once, and counted; those go first that have not shown yet who they are
	bool (*leads)(void *user); // whether connections that seek a leader are let in; NULL: they are
	// When another leader was heard last, in ms of the loop; 0: there is none. Patient ones that seek it wait until that is known. May be NULL.
	uint64_t (*leader_heard_ms)(void *user);
	void (*on_refused)(const char *peer, const struct error *reason, void *user); // it was not let in. May be NULL
	void (*on_accept)(struct conn *c, void *user); // must set the handler's user by conn_set_user before it returns
	void *user;
};

// ERR_IO with the system's reason; ERR_INVALID; ERR_NO_MEMORY. A stale Unix socket that nobody listens on is replaced.
NODISCARD int conn_listener_create(uv_loop_t *loop, const struct conn_listener_config *config,
                                   struct conn_listener **ret_listener, struct error *err);

// Could a listener have this TCP address now? ERR_CONFLICT: the port is in use; ERR_IO, ERR_INVALID. It disturbs no listener.
NODISCARD int conn_listener_check(const char *address, struct error *err);

// Stops accepting; connections stay. NULL is fine. The memory goes with the loop's next turn.
void conn_listener_destroy(struct conn_listener *l);

// Why connections were not served, since the listener was made.
struct conn_refusals {
	uint64_t n_full; // there were max_conns
	uint64_t n_denied; // a certificate of one side was refused by the other
	uint64_t n_garbled; // they spoke no TLS 1.3, or went away in the middle of its handshake
	uint64_t n_slow; // no handshake in CONN_SECURE_MS
	uint64_t n_bad_frames; // of peers that were let in
};

struct conn_refusals conn_listener_refusals(const struct conn_listener *l);

// How connections took turns.
struct conn_turns {
	uint64_t n_waiting; // now
	uint64_t longest_ms; // that one of them waits already
	uint64_t n_waited; // ever: their handshakes did not begin in 100 ms
	uint64_t n_handshakes; // begun
	uint64_t n_turned_away; // they seek a leader, and this is none
	uint64_t n_put_off; // they cannot wait any longer, and must come again
	uint64_t n_left; // they went away while they waited
	uint64_t n_limited; // ever: they had to wait because their address was at its limit. Not among n_waiting meanwhile
	uint64_t n_pauses; // in accepting, for want of memory or descriptors
};

struct conn_turns conn_listener_turns(const struct conn_listener *l);
