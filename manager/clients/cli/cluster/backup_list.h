// anantactl cluster backups: the backups that the managers have taken by themselves.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Lists the backups in `dir`. Without a directory, it lists those on this machine, and says where the others are.
enum status backup_list_print(struct cli *cli, const char *dir);
