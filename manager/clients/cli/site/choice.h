// Chooses the name, the interface and the addresses with which a machine takes part in a site. Pure.
#pragma once

#include "manager/clients/cli/site/inputs.h"

// Chooses the name, interface and addresses of a machine that has no certificate yet. Returns ERR_INVALID with a
// message that names the option which settles the choice.
NODISCARD int choice_make(const struct site_request *r, const struct site_facts *f, struct site *s, struct error *err);

// Checks the request and the network against the record of a machine that has a certificate. `s` is a copy of the
// record, and gets the interface that has the address now. Returns ERR_CONFLICT if either contradicts the record.
NODISCARD int choice_confirm(const struct site_request *r, const struct site_facts *f, struct site *s,
                             struct error *err);

// Returns the gateway's port: the requested one, or else the record's, or else the default.
uint16_t choice_gateway_port(const struct site_request *r, const struct site_facts *f);

// Returns the machine's entry for `addr` on `interface`, or NULL if it has none. An `interface` of NULL matches any.
const struct machine_address *choice_find_address(const struct machine_network *n, const char *interface,
                                                  const struct ip_addr *addr);
