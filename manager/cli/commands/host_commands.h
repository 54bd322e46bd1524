// anantactl vm start and vm stop, which attach and detach as the commands of hosts do.
#pragma once

#include "manager/cli/shell/command.h"

enum status start_vm(struct cli *cli, const char *vm);
enum status stop_vm(struct cli *cli, const char *vm);

enum status list_hosts(struct cli *cli, const char *operand);
enum status show_host(struct cli *cli, const char *operand);
enum status remove_host(struct cli *cli, const char *operand);
