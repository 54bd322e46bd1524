// The parts of findings_make. Each adds what it finds; ERR_NO_MEMORY.
#pragma once

#include "manager/clients/api/status/findings.h"

// The managers, as each says itself; and the certificate of the person who asks.
NODISCARD int judge_managers(const struct status_facts *facts, struct findings *f);

// Muxes, hosts, and the paths between them. Needs a state.
NODISCARD int judge_nodes(const struct status_facts *facts, struct findings *f);

// Which host, mux or path loses packets, by comparing what the muxes say. Needs a state.
NODISCARD int judge_loss(const struct status_facts *facts, struct findings *f);

// VIPs that nobody announces or delivers, and muxes that do not hear each other. Needs a state.
NODISCARD int judge_announcing(const struct status_facts *facts, struct findings *f);

// What VIPs have left of their DIPs. Needs a state.
NODISCARD int judge_vips(const struct status_facts *facts, struct findings *f);

// The same without a leader. Needs `live`.
NODISCARD int evaluate_live_vips(const struct status_facts *facts, struct findings *f);

// The next hops and resolvers that private networks depend on. Needs `networks`.
NODISCARD int evaluate_networks(const struct status_facts *facts, struct findings *f);

// Do all programs have the leader's time? Needs a state.
NODISCARD int judge_clocks(const struct status_facts *facts, struct findings *f);

// A certificate that has expired or is to be renewed, as the program's counters say.
NODISCARD int judge_certificate(struct findings *f, const struct counter *counters, uint32_t n_counters,
                                const char *object, const char *command);
