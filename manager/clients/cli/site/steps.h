// Carries out the steps of a plan. Each one can be killed at any point, and repeated.
#pragma once

#include "manager/clients/cli/site/membership.h"

#define STEPS_SERVE_MS 60000 // how long a step waits for a program by default

struct site_run {
	struct site site; // what the record says, from the first step on
	const struct site_request *request;
	const struct site_facts *facts;
	const struct invitation *invitation; // of `join`
	uint32_t wait_ms; // for a role to serve, or for a drain
	bool are_units_enabled;
	char backup_dir[64]; // "": none was made
	struct error warning; // the last step's, if it could do only a part of its work
};

NODISCARD int steps_run(struct site_run *run, const struct site_step *step, struct error *err);
