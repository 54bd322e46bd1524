// Changes of any size as one: in one command when they fit, else in parts that wait in the managers' state until the last one
// commits (manager/core/state/staging.h). What is interrupted leaves nothing.
#pragma once

#include "manager/clients/rpc/client.h"

// All take effect or none, and with them the schema of the terms, unless a VIP or the settings were changed after their since_version. Their
// stage is empty. Without changes it only finds out whether that is so. Errors as client_submit.
NODISCARD int transaction_submit(struct client *c, const struct change_list *changes, const struct command_terms *whole,
                                 uint64_t *ret_version, bool *ret_is_unchanged, struct error *err);

// Of a dry run in parts the leader checks only what it can without running the changes.
bool transaction_needs_parts(const struct change_list *changes, const struct command_terms *terms);

// The change that an error of transaction_submit concerns. NULL: it concerns the transaction as a whole.
const struct change *transaction_find_refused(const struct change_list *changes, const struct error *err);
