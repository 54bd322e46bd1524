// The configuration file of a mux or an agent that has options for the fabric. An operator's other fields stay.
#pragma once

#include "manager/clients/cli/site/inputs.h"

// Compares the file with the options, and has the installed program check the file that would result. Changes nothing.
void node_file_inspect(const struct site *s, enum join_role role, const struct fabric *wanted, struct site_facts *f);

// Writes the role's configuration file. It adds the options to `fresh`, of which it takes ownership, or with
// `keeps_edits` to the present file. The result may hold a password, so only root can read it.
NODISCARD int node_file_write(enum join_role role, json_t *fresh, bool keeps_edits, const struct fabric *wanted,
                              struct error *err);
