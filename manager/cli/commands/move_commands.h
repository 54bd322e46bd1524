// anantactl vm move and host evacuate, and what other commands need of moves.
#pragma once

#include "manager/cli/shell/command.h"

// --interface or --vhost-user, into dip->interface. `command` is named in complaints.
NODISCARD enum status move_read_interface(const char *command, const struct options *o, struct dip_info *dip);

// Adds "move" to a DIP's row, if other hosts have a part in it.
void move_put(json_t *row, const struct dip_info *dip);

// "host1", "host1 -> host2" while it is expected there, or "host2 (by host1)" while its packets may come that way.
json_t *move_format_host(const struct dip_info *dip);

enum status evacuate_host(struct cli *cli, const char *host);

// For `host attach --incoming --wait`: returns when the new host says that nothing keeps the VM from moving, or complains with the cause.
// `version` is that of the preparation.
NODISCARD enum status move_wait_ready(struct cli *cli, const struct dip_info *dip, uint64_t version);
