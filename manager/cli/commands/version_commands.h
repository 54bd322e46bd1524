// anantactl vip history|rollback, and vip show --version.
#pragma once

#include "manager/cli/changes/change_report.h"

// "group shop/db deleted (version 7)", and waits where --wait says so. Frees the warnings, which may be NULL.
enum status report_change(struct cli *cli, const char *noun, const char *name, const char *what, uint64_t version,
                          json_t *warnings);

// The same for a VIP, group or DIP, with the warnings of blocked_endpoints.h.
enum status report_reviewed(struct cli *cli, struct object_key changed, const char *name, const char *what,
                            uint64_t version, json_t *warnings);

// Of an option that was given.
enum status read_number_option(struct cli *cli, option_set bit, uint64_t *ret_number);
