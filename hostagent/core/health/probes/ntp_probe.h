// A probe's NTP request, and what its answer says (RFC 5905 section 7.3). Fuzz target: tests/fuzz/probes/fuzz_ntp_probe.c.
//
// The server is healthy when it says that it is synchronized. Its time is not compared with the host's, and the request does not
// reveal that: a nonce stands in the place of the transmit timestamp.
#pragma once

#include "hostagent/core/health/probes/probe_what.h"

#define NTP_PROBE_BYTES 48

// Writes the probe's NTP request, and returns its length.
size_t ntp_probe_write(uint64_t nonce, uint8_t request[NTP_PROBE_BYTES]);

// Returns true if the NTP answer shows that the server is healthy. Otherwise ret_reason gets the failure reason.
bool ntp_probe_evaluate(const uint8_t request[NTP_PROBE_BYTES], const uint8_t *answer, size_t n,
                        char ret_reason[PROBE_OBJECTION_BYTES]);
