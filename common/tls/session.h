// One side of a connection by TLS 1.3, without its socket: what came from the peer goes in, what is for the peer comes out. Both
// sides show a certificate. The only place where bytes are encrypted; conn and Raft's transport use it.
//
//   created --receive (a client begins with nothing)--> handshake --both certificates are good--> ready: read, write
//
// The client is ready first: whether the server takes its certificate it learns from the server's first words.
// Errors: ERR_DENIED when a certificate is refused by this side or the other, ERR_MALFORMED for what is no TLS 1.3,
// ERR_UNAVAILABLE when the peer has ended it; what there is to say to the peer about it is in the output.
// Cost: a handshake takes some 0.3 ms of a core on either side. Memory: some 20 KB while idle.
// Threads: that of the credentials.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/tls/credentials.h"
#include "common/tls/hello.h"

struct tls_session;

// NULL when memory is short.
struct tls_session *tls_session_create(struct credentials *credentials, bool is_server);
void tls_session_destroy(struct tls_session *s); // NULL is fine

// What a client says of itself with its first word (hello.h); before the first receive. Without memory for it, it is served as others are.
void tls_session_introduce(struct tls_session *s, const struct hello *hello);

// The server must be an agent, and no manager. Of a client, before the first receive.
void tls_session_expect_agent(struct tls_session *s);

// The server's certificates may be out of date. Of a client that only asks for the time, before the first receive.
void tls_session_ignore_dates(struct tls_session *s);

// A server that does not lead turns a client away at once that has use for a leader only: both sides get ERR_NOT_LEADER, before any
// certificate is shown or looked at, which is most of a handshake's cost. Before the first receive.
void tls_session_turn_seekers_away(struct tls_session *s);

// A server lets this client in without a certificate, and sends it the authority's along. Before the first receive.
// A client with pinned credentials gets ERR_NOT_FOUND from a server that does not.
void tls_session_welcome_newcomer(struct tls_session *s);

// Takes bytes from the peer, and goes on with the handshake. They are borrowed until everything in them was read.
NODISCARD int tls_session_receive(struct tls_session *s, const uint8_t *bytes, size_t n, struct error *err);

bool tls_session_is_ready(const struct tls_session *s);

// Reads what is there into buf; *ret_n is 0 when there is nothing more.
NODISCARD int tls_session_read(struct tls_session *s, uint8_t *buf, size_t size, size_t *ret_n, struct error *err);

// Once it is ready. ERR_NO_MEMORY.
NODISCARD int tls_session_write(struct tls_session *s, const uint8_t *bytes, size_t n);

// What is for the peer now: memory for memory_free, or NULL for nothing.
uint8_t *tls_session_take_output(struct tls_session *s, size_t *ret_n);

// The peer's certificate, once it is ready. All 0 of a newcomer that has shown none.
const struct certificate *tls_session_peer(const struct tls_session *s);

// As server_names_read, of a peer that has shown a certificate.
NODISCARD int tls_session_peer_names(const struct tls_session *s, char *buf, struct error *err);

// Is the authority that vouched for it still among those of the credentials?
bool tls_session_is_trusted(const struct tls_session *s);

// By the present list of the credentials. The handshake refuses a retired issuer, except where a manager is the
// server: it must ask this itself, and can then say why it refuses.
enum issuer_status tls_session_issuer_status(const struct tls_session *s);
