// What the two sides of a connection tell each other in the clear, before the costly part of a TLS handshake.
//
// A client's first word (ClientHello) names what it wants in the form of ALPN (RFC 7301). Servers that do not know the names ignore them.
// A server that is busy tells a patient client that its turn will come, by a record which may come at any time of a TLS 1.3 handshake and
// means nothing (change_cipher_spec, RFC 8446 section 5).
//
// Who says it has proven nothing: it decides in which order handshakes begin, and who serves the connection.
#pragma once

#include <stddef.h>
#include <stdint.h>

struct hello {
	bool is_whole; // there is no need to wait for more bytes; also of what is no TLS
	bool seeks_leader; // it has use for a leader only
	bool is_patient; // an agent: it lets others go first, and understands that it must wait
	bool is_urgent; // an operator or mux; or an agent for which VMs wait: it goes before others of its kind
	bool is_newcomer; // it wants to join with a token, and may have no certificate
};

// Pre-parses the first `n` bytes of a connection for the ALPN names of a ClientHello.
struct hello hello_read(const uint8_t *bytes, size_t n);

// Writes the hello's names in ALPN format into `ret_names`, which has HELLO_NAMES_BYTES. Returns their length.
#define HELLO_NAMES_BYTES 64
#define HELLO_NEWCOMER_NAME "ananta/join"
size_t hello_write_names(const struct hello *hello, uint8_t *ret_names);

#define HELLO_WAIT_BYTES 6
extern const uint8_t hello_wait[HELLO_WAIT_BYTES];

// Returns how many bytes at the beginning are only "wait" records (hello_wait).
size_t hello_count_waits(const uint8_t *bytes, size_t n);
