// How operations send changes to the managers.
//
// A dry run takes the way of the command, with the caller's rights, until the leader would propose it. The leader then runs it
// against its state and takes it back.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/plan/schema_step.h"

struct submission {
	// Borrowed:
	struct change_list changes;
	struct snat_op_list ops;
	struct command_terms terms;
	bool wants_members; // the changes attach or stop a VM in a network
	// After a success:
	struct member_address members[2]; // if they are wanted
	uint64_t version; // of a dry run: the present one
	bool is_unchanged;
	struct schema_step schema;
};

// Sends a submission to the leader, as a dry run if the argument "dry_run" is set. `args` may be NULL. Raises the
// schema if the leader needs that for the changes. If the preconditions fail and the argument "if_version" is given,
// the error's reason is REASON_PRECONDITION.
NODISCARD int api_submit(struct api_call *call, const json_t *args, struct submission *s);

// Adds the fields of the shape Change to `result`, and returns it: "result" (`what`, or "unchanged"), "version", and where they apply
// "dry_run" and "schema".
json_t *submission_result(const struct submission *s, const char *what, json_t *result);
