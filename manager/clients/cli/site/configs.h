// The configuration files of a site's programs. Pure.
#pragma once

#include "common/model/objects/object.h"
#include "common/tls/issuer.h"
#include "manager/clients/cli/site/site.h"

// Returns this machine's entry in a list of managers: its id, and its API and Raft addresses.
struct manager_info configs_replica(const struct site *s, uint64_t id, bool prefers_ip6);

json_t *configs_manager(uint64_t id, const struct manager_info *cluster, uint32_t n, const struct issuer *issuer);

// Builds the configuration of a mux or an agent. It takes ownership of `managers`, a list of addresses.
json_t *configs_node(const struct site *s, enum join_role role, json_t *managers, uint64_t memory_mb);
// Builds the gateway's configuration. It takes ownership of `managers`, a list of addresses.
json_t *configs_gateway(const struct site *s, json_t *managers);
