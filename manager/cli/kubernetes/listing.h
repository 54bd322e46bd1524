// Reads the Services of `kubernetes plan`. A file holds API objects in JSON: single ones or Lists, one after another.
#pragma once

#include "manager/cli/shell/command.h"

// Appends the Services of type LoadBalancer in all files of -f, or else in standard input, to the list. It prints its
// errors, and warns of what it skips.
NODISCARD enum status kube_listing_read(const struct options *o, json_t *services);
