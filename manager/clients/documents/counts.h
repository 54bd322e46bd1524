// Counts the VIPs, groups and access list entries of JSON or YAML text by their keys, many times faster than a parser. Input that no cluster
// can hold is then refused before it is parsed. The counts are lower bounds (aliases are not followed), so the reader counts again.
// Fuzz target: tests/fuzz/document.
#pragma once

#include <stddef.h>

#include "common/base/error.h"

struct census {
	size_t n_vips;
	size_t n_groups;
	size_t n_access; // entries of "allow" and "deny"
};

// Adds the text's counts to *c. With `may_be_foreign`, a text that could be a playbook or alert rules adds nothing.
void census_add(struct census *c, const char *text, size_t n, bool may_be_foreign);

// Returns ERR_LIMIT if the counts exceed a cluster's limits. An upgraded cluster may keep longer access lists than a
// new one, so these count only with `is_new_cluster`.
NODISCARD int census_check(const struct census *c, bool is_new_cluster, struct error *err);
