// Gives a machine of a running site an address of the family that it lacks. `init` or `join` does that when --address
// names one.
//
// The managers learn the address first, since they refuse a node that brings one by itself. The record gets it last, so
// an interrupted run is planned in the same way again.
#pragma once

#include "manager/clients/cli/site/inputs.h"
#include "manager/clients/cli/site/step_list.h"

// Returns true if `next` has an address of a family that the machine's record lacks.
bool second_family_is_added(const struct site_facts *f, const struct site *next);

// Adds the request's address of the missing family to *s, if it names one. Fails with ERR_INVALID.
NODISCARD int second_family_choose(const struct site_request *r, const struct site_facts *f, struct site *s,
                                   struct error *err);

// Adds the steps for p->site, if it has a new family. They include the request's other changes of the configuration.
void second_family_plan(const struct site_facts *f, struct site_plan *p);

// Puts the machine's addresses into a node's configuration, if it has a new family.
void second_family_configure(const struct site_facts *f, const struct site *next, json_t *config);
// Does the same to the role's file.
NODISCARD int second_family_write(const struct site_facts *f, const struct site *next, enum join_role role,
                                  struct error *err);
