// A probe's DNS query, and what its answer says (RFC 1035 section 4.1). Fuzz target: tests/fuzz/probes/fuzz_dns_probe.c.
//
// With a name, the query asks for its A record, and the server is healthy when it answers NOERROR, with or without records. Without
// one it asks for the root's name servers, and any answer counts: a server that does not recurse refuses that query.
#pragma once

#include "hostagent/core/health/probes/probe_what.h"

#define DNS_PROBE_BYTES (12 + PROBE_NAME_BYTES + 1 + 4)

// `name` is empty, or as vip_config_validate takes it. Returns the query's length.
size_t dns_probe_write(const char *name, uint16_t id, uint8_t query[DNS_PROBE_BYTES]);

// Is the server healthy? If not, ret_objection says why.
bool dns_probe_judge(const uint8_t *query, size_t n_query, const uint8_t *answer, size_t n,
                     char ret_objection[PROBE_OBJECTION_BYTES]);
