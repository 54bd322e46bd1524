// The client's side of TLS for health probes, without its socket: what came from the server goes in, what is for it comes out.
//
// Unlike session.h it talks to tenants' servers. It offers TLS 1.2 and 1.3, shows no certificate, and accepts any: the agent knows no
// tenant's authority, and the bytes never leave the host. It refuses what would let a server make a handshake costly: finite-field
// Diffie-Hellman, renegotiation, and more than PROBE_CLIENT_CHAIN_BYTES of certificates.
// Threads: one.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

#define PROBE_CLIENT_CHAIN_BYTES (32 << 10)

struct probe_clients; // what all clients share; it must outlive them
struct probe_client;

// NULL without memory, as below.
struct probe_clients *probe_clients_create(void);
void probe_clients_destroy(struct probe_clients *clients); // NULL is fine, as below

// server_name is for SNI, protocol for ALPN; "": none.
struct probe_client *probe_client_create(struct probe_clients *clients, const char *server_name, const char *protocol);
void probe_client_destroy(struct probe_client *c);

// Takes bytes from the server and goes on with the handshake, which a call without bytes begins.
// ERR_MALFORMED with the reason, ERR_UNAVAILABLE when the server has closed, ERR_NO_MEMORY.
NODISCARD int probe_client_receive(struct probe_client *c, const uint8_t *bytes, size_t n, struct error *err);

// Has the handshake completed?
bool probe_client_is_ready(const struct probe_client *c);

// Once it is ready. *ret_n is 0 when there is nothing more. Errors as above.
NODISCARD int probe_client_read(struct probe_client *c, uint8_t *buf, size_t size, size_t *ret_n, struct error *err);
NODISCARD int probe_client_write(struct probe_client *c, const uint8_t *bytes, size_t n, struct error *err);

// Says close_notify.
void probe_client_close(struct probe_client *c);

// Moves what is for the server into buf, as far as it fits; returns how much.
size_t probe_client_take_output(struct probe_client *c, uint8_t *buf, size_t size);
