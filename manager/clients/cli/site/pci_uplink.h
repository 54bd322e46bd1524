// Uplinks that DPDK's own drivers serve: `join --uplink PCI-ADDRESS`.
//
// Only the mux and the agent know those drivers, so they inspect, take and return the NICs (card_setup.h).
#pragma once

#include "manager/clients/cli/site/inputs.h"
#include "manager/clients/cli/site/step_list.h"

// Fills `pci` and `links` of the facts.
void pci_uplink_inspect(const struct site *s, enum join_role role, struct fabric_facts *f);
// Reads the output of --plan-nics. Pure.
void pci_uplink_read_plan(const json_t *plan, struct pci_facts *ret_facts);

// Refuses a machine that lacks something, and adds the warnings to the plan. Pure.
NODISCARD int pci_uplink_precheck(const struct fabric *wanted, const struct site_facts *f, struct site_plan *p,
                                  struct error *err);
// Adds the step that takes the NICs, if it is needed. Pure.
void pci_uplink_plan(const struct site_facts *f, struct site_plan *p);

// Adds DPDK's arguments to a new configuration. Pure.
void pci_uplink_configure(const struct pci_facts *f, json_t *config);

// Takes the NICs now, and has the role's unit do so before each start.
NODISCARD int pci_uplink_take(const struct site *s, enum join_role role, struct error *err);
// Undoes pci_uplink_take, if that has begun.
NODISCARD int pci_uplink_give_back(const struct site *s, enum join_role role, struct error *err);
