// anantactl vip history|rollback, and vip show --version.
#pragma once

#include "manager/cli/changes/change_report.h"

enum status show_vip_history(struct cli *cli, const char *operand);
enum status roll_vip_back(struct cli *cli, const char *operand);

// The configuration of a VIP at a version that is kept, as the caller's.
NODISCARD enum status get_vip_version(struct cli *cli, const struct ip_addr *vip, struct vip_config **ret_config);

// --if-version of one VIP; *ret_given: it was there.
NODISCARD enum status read_if_version(struct cli *cli, uint64_t *ret_version, bool *ret_given);

// "vip 203.0.113.10 applied (version 7)"; then waits, with --wait.
NODISCARD enum status report_vip(struct cli *cli, const struct ip_addr *vip, const char *what, uint64_t version);

// The same with the warnings of plan.h, which it frees: on stderr, or in the document. NULL: none are known.
NODISCARD enum status report_vip_with(struct cli *cli, const struct ip_addr *vip, const char *what, uint64_t version,
                                      json_t *warnings);

// "group shop/db deleted (version 7)", and waits where --wait says so. Frees the warnings, which may be NULL.
enum status report_change(struct cli *cli, const char *noun, const char *name, const char *what, uint64_t version,
                          json_t *warnings);

// The same for a VIP, group or DIP, with the warnings of blocked_endpoints.h.
enum status report_reviewed(struct cli *cli, struct object_key changed, const char *name, const char *what,
                            uint64_t version, json_t *warnings);

void print_versions(const struct cli *cli, const struct vip_version_list *list);

// Of an option that was given.
enum status read_number_option(struct cli *cli, option_set bit, uint64_t *ret_number);
