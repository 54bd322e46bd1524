// Chooses the name, the interface and the addresses with which a machine takes part in a site. Pure.
#pragma once

#include "manager/clients/cli/site/inputs.h"

// For a machine that has no certificate yet. ERR_INVALID names the option that settles the matter.
NODISCARD int choice_make(const struct site_request *r, const struct site_facts *f, struct site *s, struct error *err);

// For any other; `s` is a copy of the record, and gets the interface that has the address now.
// ERR_CONFLICT: the request or the network contradicts the record.
NODISCARD int choice_confirm(const struct site_request *r, const struct site_facts *f, struct site *s,
                             struct error *err);

// The port that is asked for, or else the record's, or else the usual one.
uint16_t choice_gateway_port(const struct site_request *r, const struct site_facts *f);

// `interface`: NULL for any.
const struct machine_address *choice_find_address(const struct machine_network *n, const char *interface,
                                                  const struct ip_addr *addr);
