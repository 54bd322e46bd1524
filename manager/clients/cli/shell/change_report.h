// Prints the results of operations that change something (the shape Change).
#pragma once

#include "manager/clients/cli/shell/call.h"

// Prints a line like "group shop/db deleted (version 7)", and then calls change_report_end. The result's field `noun`
// holds the object's name.
enum status change_report(struct cli *cli, const char *noun, json_t *result);

// Sets the field "result" to `state`, and keeps the leader's "unchanged" as a flag or as a note on stderr. Some
// commands name the resulting state, such as "drained", whether or not they have changed it, and scripts expect that
// word.
void change_report_name_state(const struct cli *cli, const char *state, json_t *result);
// Reports that nothing has changed: as the flag "unchanged" in a JSON result, or else as a note on stderr.
void change_report_unchanged(const struct cli *cli, json_t *result);

// Reports a change as change_report does, for a command that has no operation. It takes ownership of `warnings`, which
// may be NULL.
enum status report_change(struct cli *cli, const char *noun, const char *name, const char *what, uint64_t version,
                          json_t *warnings);

// Finishes a command after its own text: it calls change_report_notes, waits if --wait is given, and prints the JSON if
// that is the output format. It frees the result.
enum status change_report_end(struct cli *cli, json_t *result);

// Prints "schema" and "warnings" on stderr, as far as the output format wants them there.
void change_report_notes(const struct cli *cli, json_t *result);

// Prints and frees the result of a dry run. Returns STATUS_CHANGES if the command would change something.
enum status change_report_plan(const struct cli *cli, json_t *result);

// Returns true if the caller's role or tenant may change no document. Such a caller still gets plans, which then ignore
// rights. Call cli_connect first.
bool cli_only_previews(const struct cli *cli);

// Marks the failure of a dry run as a refusal, unless it is a timeout, an outage or a lack of memory.
void change_report_refused_plan(struct error *err);

void print_warnings(const json_t *warnings);
// Prints the warnings of a dry run's result that plan_print and print_schema_plan do not show. The plan may be NULL.
void print_plan_warnings(const json_t *plan, const json_t *result);
// Reports on stderr that the cluster is now at this schema. It prints nothing for 0.
void print_schema_raised(uint32_t schema);
// Prints a warning on stderr if the planned change would raise the schema.
void print_schema_plan(const json_t *plan);
