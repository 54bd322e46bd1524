// Prints the results of operations that change something (the shape Change).
#pragma once

#include "manager/clients/cli/shell/call.h"

// "group shop/db deleted (version 7)", where the result's field `noun` has the name; then change_report_end.
enum status change_report(struct cli *cli, const char *noun, json_t *result);

// Some commands name the resulting state, such as "drained", whether or not they have changed it, and scripts expect
// that word. This puts it into "result", and keeps the leader's "unchanged" as a flag, or as a note on stderr.
void change_report_name_state(const struct cli *cli, const char *state, json_t *result);
void change_report_unchanged(const struct cli *cli, json_t *result); // only the flag or the note

// change_report for a command that has no operation. Takes the warnings, which may be NULL.
enum status report_change(struct cli *cli, const char *noun, const char *name, const char *what, uint64_t version,
                          json_t *warnings);

// After the command's own text: change_report_notes, --wait, and the JSON. Frees the result.
enum status change_report_end(struct cli *cli, json_t *result);

// Prints "schema", "warnings" and "blocked_endpoints" on stderr, as far as the output format wants them there.
void change_report_notes(const struct cli *cli, json_t *result);

// Prints and frees the result of a dry run. STATUS_CHANGES: the command would change something.
enum status change_report_plan(const struct cli *cli, json_t *result);

// After cli_connect. A role or a tenant that may change no document still gets plans, which then ignore rights.
bool cli_only_previews(const struct cli *cli);

// Marks the failure of a dry run as a refusal, unless nobody has decided it.
void change_report_refused_plan(struct error *err);

void print_versions(const json_t *versions);
void print_warnings(const json_t *warnings);
void print_blocked_endpoints(const json_t *result);
void print_schema_raised(uint32_t schema); // nothing for 0
void print_schema_plan(const json_t *plan); // on stderr, if the change would raise the schema
