// A probe over UDP, of any type: the one datagram that it sends, and what the first one that comes back says.
// Fuzz target: tests/fuzz/probes/fuzz_udp_probe.c.
#pragma once

#include "hostagent/core/health/probes/probe_what.h"

struct datagram_probe {
	size_t n;
	uint8_t request[PROBE_SEND_BYTES];
};

// Builds the probe's request. `nonce` is random, and lets DNS and NTP tell their answer from that of an earlier probe.
void datagram_probe_init(struct datagram_probe *d, const struct probe_what *what, uint64_t nonce);

// Returns true if the answer shows that the server is healthy. Otherwise ret_reason gets the failure reason.
bool datagram_probe_judge(const struct datagram_probe *d, const struct probe_what *what, const uint8_t *answer,
                          size_t n, char ret_reason[PROBE_OBJECTION_BYTES]);
