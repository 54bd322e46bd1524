// anantactl tenant traffic: the usage by which tenants are billed, beside the counters of their VIPs.
#pragma once

#include "manager/clients/cli/shell/command_row.h"

enum status tenant_traffic_show(struct cli *cli, const char *tenant);
