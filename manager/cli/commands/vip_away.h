// VIPs that are taken away from muxes: by hand, and what is shown of them.
#pragma once

#include "manager/cli/shell/command.h"

enum status blackhole_vip(struct cli *cli, const char *operand);
enum status divert_vip(struct cli *cli, const char *operand);

// What managers may do with the VIP when muxes stay overloaded.
enum status set_vip_policy(struct cli *cli, const char *operand);

// Takes back every mark of the VIP, also the managers' own.
enum status restore_vip(struct cli *cli, const char *operand);

// "withdrawn since ...", a line for each mark; nothing when there is none.
void vip_away_print(const struct store *state, const struct ip_addr *vip);

// The same as a list.
json_t *vip_away_make(const struct store *state, const struct ip_addr *vip);

// The versions of a VIP that is configured, the present one first and with its document. ERR_NOT_FOUND: it is not.
NODISCARD int get_present_vip(struct cli *cli, const struct ip_addr *vip, struct vip_version_list *ret_list,
                              struct error *err);
