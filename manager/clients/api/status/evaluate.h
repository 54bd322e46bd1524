// The parts of findings_make. Each adds what it finds; ERR_NO_MEMORY.
#pragma once

#include "manager/clients/api/status/findings.h"

// Evaluates the managers by their own answers, and checks the caller's certificate.
NODISCARD int evaluate_managers(const struct status_facts *facts, struct findings *f);

// Evaluates the muxes, the hosts, and the paths between them. Needs facts->state.
NODISCARD int evaluate_nodes(const struct status_facts *facts, struct findings *f);

// Compares the muxes' reports to find out which host, mux or path loses packets. Needs facts->state.
NODISCARD int evaluate_loss(const struct status_facts *facts, struct findings *f);

// Reports routers that several nodes have lost, and routers that refuse the tunnels' packets as too big. Removes the
// nodes' findings about a drained router, so call it after evaluate_nodes. Needs facts->state.
NODISCARD int evaluate_routers(const struct status_facts *facts, struct findings *f);

// Reports the prefixes and families in which the muxes do not reach VMs. Needs facts->state.
NODISCARD int evaluate_prefixes(const struct status_facts *facts, struct findings *f);

// Returns true if evaluate_prefixes reports this trouble of a mux.
bool evaluate_is_about_prefix(const struct trouble *t);

// Writes the object of the router whose loss would explain this trouble of the node, or "" if there is none.
void evaluate_name_router(const struct node_status *node, const struct trouble *t, char ret_object[NAME_BYTES]);

// Returns the mux's first report of a router that refuses its packets as too big, or NULL.
const struct trouble *evaluate_find_too_big(const struct node_status *mux);

// Reports VIPs that nobody announces or delivers, and muxes that do not hear each other. Needs facts->state.
NODISCARD int evaluate_announcing(const struct status_facts *facts, struct findings *f);

// Evaluates the VIPs by the DIPs that they have left, their marks and their traffic, and also checks the pools. Needs
// facts->state.
NODISCARD int evaluate_vips(const struct status_facts *facts, struct findings *f);

// Evaluates the VIPs in place of evaluate_vips when there is no leader. Needs facts->live.
NODISCARD int evaluate_live_vips(const struct status_facts *facts, struct findings *f);

// Evaluates the next hops and resolvers that private networks depend on. Needs facts->networks.
NODISCARD int evaluate_networks(const struct status_facts *facts, struct findings *f);

// Reports programs whose clocks differ from the leader's. Muxes and hosts are checked only if facts->nodes is set.
NODISCARD int evaluate_clocks(const struct status_facts *facts, struct findings *f);

// If only one server answers, and it is cut off from its network, makes that the cause of the findings about the silent
// ones. Call it last. Needs facts->state.
NODISCARD int evaluate_isolation(const struct status_facts *facts, struct findings *f);

// Adds a finding if a program's counters show that its certificate has expired or is due for renewal.
NODISCARD int evaluate_certificate(struct findings *f, const struct counter *counters, uint32_t n_counters,
                                   const char *object, const char *command);
