// Decides whether the machine's network can carry its roles, before `init` or `join` changes anything.
//
// A check refuses only a set-up that cannot work, and warns of one that needs the operator's attention. To add one,
// gather its facts in facts.c, write a function in precheck.c, and list it in that file's table. Pure.
#pragma once

#include "manager/clients/cli/site/inputs.h"

enum { PRECHECK_WARNINGS_MAX = 12 };

struct precheck_warnings {
	uint32_t n;
	char items[PRECHECK_WARNINGS_MAX][ERROR_TEXT_BYTES];
};

// Checks the interface and the addresses that were chosen for the machine. Returns the first refusal, and appends to
// `warnings`. `roles` has a bit for each join_role.
NODISCARD int precheck_network(const struct site_facts *f, const struct site *s, unsigned roles,
                               struct precheck_warnings *warnings, struct error *err);
