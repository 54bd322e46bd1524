// A probe's DNS query, and what its answer says (RFC 1035 section 4.1). Fuzz target: tests/fuzz/probes/fuzz_dns_probe.c.
//
// With a name, the query asks for its A record, and the server is healthy when it answers NOERROR, with or without records. Without
// one it asks for the root's name servers, and any answer counts: a server that does not recurse refuses that query.
#pragma once

#include "hostagent/core/health/probes/probe_what.h"

#define DNS_PROBE_BYTES (12 + PROBE_NAME_BYTES + 1 + 4)

// Writes the probe's DNS query, and returns its length. `name` is empty, or one that vip_config_validate accepts.
size_t dns_probe_write(const char *name, uint16_t id, uint8_t query[DNS_PROBE_BYTES]);

// Returns true if the DNS answer shows that the server is healthy. Otherwise ret_reason gets the failure reason.
bool dns_probe_evaluate(const uint8_t *query, size_t n_query, const uint8_t *answer, size_t n,
                        char ret_reason[PROBE_OBJECTION_BYTES]);
