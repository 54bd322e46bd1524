// The client's side of TLS for health probes, without its socket: what came from the server goes in, what is for it comes out.
//
// Unlike session.h it talks to tenants' servers. It offers TLS 1.2 and 1.3, shows no certificate, and accepts any: the agent knows no
// tenant's authority, and the bytes never leave the host. It refuses what would let a server make a handshake costly: finite-field
// Diffie-Hellman, renegotiation, and more than PROBE_CLIENT_CHAIN_BYTES of certificates.
// Threads: one.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

#define PROBE_CLIENT_CHAIN_BYTES (32 << 10)

struct probe_clients; // what all clients share; it must outlive them
struct probe_client;

// Creates the TLS context that all probe clients share. Returns NULL if out of memory.
struct probe_clients *probe_clients_create(void);
// Frees the shared context. Accepts NULL.
void probe_clients_destroy(struct probe_clients *clients);

// Creates the client for one connection, or returns NULL if out of memory. `server_name` is for SNI, and `protocol` for
// ALPN. Either may be "" for none.
struct probe_client *probe_client_create(struct probe_clients *clients, const char *server_name, const char *protocol);
// Frees the client. Accepts NULL.
void probe_client_destroy(struct probe_client *c);

// Takes bytes from the server, and continues the handshake. A call without bytes begins the handshake.
// Fails with ERR_MALFORMED and the reason, with ERR_UNAVAILABLE if the server has closed, or with ERR_NO_MEMORY.
NODISCARD int probe_client_receive(struct probe_client *c, const uint8_t *bytes, size_t n, struct error *err);

// Returns true if the handshake has completed.
bool probe_client_is_ready(const struct probe_client *c);

// Reads decrypted bytes once the handshake has completed. Sets *ret_n to 0 if there are no more. It fails as
// probe_client_receive does.
NODISCARD int probe_client_read(struct probe_client *c, uint8_t *buf, size_t size, size_t *ret_n, struct error *err);
// Encrypts bytes for the server once the handshake has completed. It fails as probe_client_receive does.
NODISCARD int probe_client_write(struct probe_client *c, const uint8_t *bytes, size_t n, struct error *err);

// Queues a close_notify alert for the server.
void probe_client_close(struct probe_client *c);

// Moves the bytes that wait to be sent to the server into `buf`, as far as they fit. Returns their number.
size_t probe_client_take_output(struct probe_client *c, uint8_t *buf, size_t size);
