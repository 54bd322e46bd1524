// The commands that drain. Their --wait polls the drain's progress; managers, muxes and agents may come and go meanwhile.
#pragma once

#include "manager/clients/cli/shell/command.h"

enum status drain_mux(struct cli *cli, const char *name);
enum status drain_host(struct cli *cli, const char *host);
enum status evacuate_host(struct cli *cli, const char *host);
enum status drain_dip(struct cli *cli, const char *operand);
enum status undrain_dip(struct cli *cli, const char *operand);
