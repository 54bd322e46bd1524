// Finds a check's connections in what muxes and agents report. Pure. The fuzz target is tests/fuzz/capture.
//
// NAT may change a connection's address and port, so its first packet carries a mark: a SYN has an unusual MSS, and a datagram a token.
#pragma once

#include "common/wire/capture.h"
#include "manager/clients/cli/check/check.h"

#define EVIDENCE_DATAGRAM_BYTES 34

// Returns the MSS that marks the SYN of connection `i`. The value is odd, and too small for any tunnel to clamp.
static inline uint16_t evidence_mss(const struct check *c, uint32_t i)
{
	return (uint16_t)(601 + 2 * (c->token % 150 + i));
}

// Writes the UDP payload of connection `i`: a DNS query for TOKEN.invalid, which both name servers and echo servers
// answer.
void evidence_write_datagram(const struct check *c, uint32_t i, uint8_t datagram[EVIDENCE_DATAGRAM_BYTES]);

// Matches a packet that `node` has captured to the check's connections, and records how far they got. Packets of other
// clients are ignored.
void evidence_add_packet(struct check *c, const char *node, const struct captured_packet *p);

// Records what a mux, and then the last host, report about the connection after it has ended. `at_host` is NULL if no
// host has answered.
void evidence_add_explanation(struct check_connection *k, const struct explain_answer *at_mux, const char *host,
                              const struct explain_answer *at_host);
