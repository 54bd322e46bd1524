// Takes the cluster to a later schema (common/model/schema.h), once all of its programs know it.
#pragma once

#include "manager/cli/shell/command.h"

// Up to *schema at most, which becomes the one that the cluster is at. All managers must answer. The leader refuses while a mux or agent that is
// connected would misunderstand what the state holds then.
enum status schema_raise(struct cli *cli, uint32_t *schema, bool *ret_is_raised);

// What changes come to that have a field which programs of an earlier schema do not follow.
struct schema_step {
	uint32_t from; // that the cluster is at
	uint32_t to; // that the command with the changes takes it to (command_terms.schema); 0: to none
	struct error refusal; // code 0, or why the leader will refuse them
};

// Nobody is asked when the changes have no such field. STATUS_UNREACHABLE: the cluster must be raised, and a manager does not answer.
enum status schema_step_for(struct cli *cli, const struct change_list *changes, struct schema_step *ret_step);

// Sets state->nodes_schema, if a history is so long that it matters to a plan's warnings, and the leader answers.
void schema_ask_for_nodes(struct cli *cli, struct store *state);

// Tells the user that the command has done it.
void schema_step_report(const struct schema_step *step);

// Submits changes, with the step that they need. They stay the caller's.
enum status schema_submit(struct cli *cli, const struct change_list *changes, uint64_t *ret_version,
                          bool *ret_is_unchanged);

struct submission {
	uint64_t version;
	bool is_unchanged;
	struct error err; // code 0, or why the command failed
};

// The same, bound to terms. With STATUS_DONE the caller reports ret->err.
enum status schema_submit_if(struct cli *cli, const struct change_list *changes, struct command_terms terms,
                             struct submission *ret);
