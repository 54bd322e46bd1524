// anantactl tenant traffic: the sums of the hosts' counters over each tenant's VIPs.
#pragma once

#include "manager/cli/shell/command.h"

enum status tenant_traffic_show(struct cli *cli, const char *tenant); // NULL: all that the reader may see
