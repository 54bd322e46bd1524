// What the files of a connection share. Included by common/io/rpc/conn*.c only.
#pragma once

#include "common/io/rpc/conn.h"
#include "common/io/os/workers.h"
#include "common/tls/session.h"

#define CONN_HEADER_BYTES 4
#define CONN_RX_BYTES 4096
#define CONN_PEER_BYTES 108

//  CONNECTING --TCP--> SECURING --> OPEN --conn_close--> DRAINING --all written, or CLOSE_MS--> CLOSING --handles closed--> freed
//       |                 |          |                                                            ^
//       +-----------------+----------+-------------------- failure -------------------------------+
// An accepted connection begins with WAITING, until it is its turn to be secured (conn_handshake_queue.c). One over a Unix socket begins with OPEN.
enum conn_state { CONN_CONNECTING, CONN_WAITING, CONN_SECURING, CONN_OPEN, CONN_DRAINING, CONN_CLOSING };

struct conn_list {
	struct conn *first; // the oldest
	struct conn *last;
	uint32_t n;
};

#define CONN_SOURCES_MAX 1024

// An address with handshakes that are unfinished or have failed lately (conn_handshake_queue.c).
struct conn_source {
	struct ip_addr addr;
	uint64_t clear_ms; // when all of them are forgiven: GCRA's theoretical arrival time
	struct conn_list limited; // its connections that wait for that
};

union conn_socket {
	uv_handle_t handle;
	uv_stream_t stream;
	uv_tcp_t tcp;
	uv_pipe_t pipe;
};

struct conn {
	union conn_socket socket;
	uv_timer_t timer;
	uv_connect_t connect;
	struct conn_listener *listener; // NULL for connections that we made
	struct conn_list *list; // of the listener's that have not shown yet who they are; NULL: in none
	struct conn *previous;
	struct conn *next;
	bool is_patient; // waits for as long as it is told to,
	bool awaits_leader; // and until it is known who leads
	bool is_charged; // its handshake counts against its address
	bool is_newcomer; // and was welcome
	size_t newcomer_bytes; // that it has sent since its first word
	uint8_t rank; // enum conn_rank
	struct ip_addr addr; // of the peer, if it was accepted
	uint64_t accepted_ms;
	uint64_t answered_ms; // the peer, last in its handshake
	uint64_t took_ms; // the peer, to go on after that
	struct tls_session *tls; // NULL over a Unix socket, and while it waits for its turn
	const struct conn_handler *handler;
	void *user;
	enum conn_state state;
	struct error reason;
	char peer[CONN_PEER_BYTES];
	uint32_t n_users; // its handles, and a worker that has its TLS session
	uint64_t last_rx_ms;
	uint64_t last_tx_ms;
	uint64_t deadline_ms; // of connecting, securing or draining
	uint32_t ping_ms;
	uint32_t dead_ms;
	uint32_t ping_pause_ms; // that the last ping has announced; 0: the pause has ended
	uint64_t excused_until_ms; // the peer has announced a pause, and may be silent until then
	bool is_paused; // conn_pause
	bool is_suspect; // silent for too long, unless what it said waits to be read
	uint8_t *rx; // what was said, decrypted
	size_t rx_n;
	size_t rx_frame; // where the frame begins that is being delivered
	size_t rx_capacity;
};

#define CONN_SLOT_MS 250 // so long a client that does not go on with its handshake keeps others waiting, to begin with

// In which order handshakes begin.
enum conn_rank {
	CONN_FIRST, // operators and muxes
	CONN_URGENT, // agents for which VMs wait
	CONN_USUAL, // says nothing of itself
	CONN_PATIENT, // the other agents
	CONN_RANKS,
};

struct conn_listener {
	uv_loop_t *loop;
	int fd;
	uv_poll_t poll; // new connections
	uv_prepare_t turn; // once in each turn of the loop
	uv_timer_t wake; // so that there is one
	uint32_t n_open_handles;
	struct conn_listener_config config;
	bool is_pipe;
	bool is_stopping;
	uint64_t paused_ms; // since when nothing is accepted, for want of memory or descriptors; 0: it is
	uint32_t n_conns; // accepted ones that live; the listener's memory outlives them
	struct workers *workers; // that do the arithmetic of handshakes; NULL: the loop does
	uint64_t reads_began_ns; // in this turn of the loop; 0: none yet
	uint64_t pings_began_ns; // likewise
	uint64_t message_ms; // when the last one other than a ping came or went
	struct conn_list deferred; // open ones, read again in the next turn
	struct conn_list arriving; // their first word has not come
	struct conn_list waiting[CONN_RANKS];
	struct conn_list working; // their handshakes have begun, and it is this side's turn in them
	struct conn_list busy; // the peer's
	struct conn_list slow; // likewise, for longer than slot_ms
	uint64_t slot_ms;
	uint32_t n_begun; // handshakes
	struct conn_refusals refusals;
	struct conn_turns turns;
	uint64_t pause_logged_ms;
	uint64_t logged_ms; // a refusal
	uint64_t n_unlogged;
	char address[CONN_PEER_BYTES];
	uint64_t limit_logged_ms;
	uint32_t n_sources; // none after these is in use
	struct conn_source sources[CONN_SOURCES_MAX];
};

// ---- conn.c ----

// NULL when memory is short.
struct conn *conn_create(uv_loop_t *loop, bool is_pipe, const struct conn_handler *handler, void *user);
NODISCARD int conn_add_tls(struct conn *c, struct credentials *credentials, bool is_server); // ERR_NO_MEMORY
void conn_fail(struct conn *c, enum error_code code, const char *text);
void conn_schedule(struct conn *c); // its deadline has changed
void conn_on_ping(struct conn *c, const struct message *ping);
void conn_on_other_message(struct conn *c); // it was sent or received
void conn_begin_securing(struct conn *c);
void conn_open(struct conn *c);
void conn_flush(struct conn *c); // sends what the TLS session has to say
void conn_release(struct conn *c); // by one of its users
void conn_write_plainly(struct conn *c, const uint8_t *bytes, size_t n); // past TLS

bool conn_is_path(const char *address);
NODISCARD int conn_parse_address(const char *address, struct sockaddr_storage *ret_address, struct error *err);

// ---- conn_receive.c ----

void conn_start_reading(struct conn *c);
void conn_read_secured(struct conn *c); // what the TLS session has for this side

// ---- conn_handshake.c ----

void conn_handshake(struct conn *c, const uint8_t *bytes, size_t n); // of an accepted one, that is being secured

// ---- conn_listener.c ----

void conn_listener_admit(struct conn *c); // it has shown who it is
void conn_listener_forget(struct conn *c); // it is closing
void conn_listener_release(struct conn *c); // it is closed

// ---- conn_slices.c ----

// Must this connection wait for the loop's next turn? So do those that are not a listener's with threads: never.
bool conn_slices_defers_read(struct conn *c);
bool conn_slices_defers_ping(struct conn *c);
bool conn_slices_defer(struct conn *c); // it is read again then; false: it is none of those
bool conn_slices_is_deferred(const struct conn *c); // it has said something
void conn_slices_begin_turn(struct conn_listener *l);

// ---- conn_handshake_queue.c ----

void conn_turns_add(struct conn_listener *l, struct conn *c); // was accepted
void conn_turns_on_bytes(struct conn *c); // of its first word
void conn_turns_on_deadline(struct conn *c); // of its waiting
void conn_turns_on_work(struct conn *c); // this side computes the next step of its handshake,
void conn_turns_on_answer(struct conn *c); // and has answered
void conn_turns_on_secured(struct conn *c);
void conn_turns_refund(struct conn *c); // its handshake does not count against its address
void conn_turns_push(struct conn_list *list, struct conn *c);
void conn_turns_remove(struct conn *c); // from its list
void conn_turns_step(struct conn_listener *l); // once in each turn of the loop
uint32_t conn_turns_n_waiting(const struct conn_listener *l);
uint64_t conn_turns_longest_ms(const struct conn_listener *l); // that one waits
struct conn *conn_turns_first(const struct conn_listener *l); // who must go when there are too many; NULL: nobody
