// anantactl tenant ...
#pragma once

#include "manager/cli/shell/command.h"

#define QUOTA_OPTIONS                                                                                \
	(OPTION_MAX_VIPS | OPTION_MAX_ENDPOINTS | OPTION_MAX_PORTS | OPTION_MAX_GROUPS | OPTION_MAX_MB | \
	 OPTION_MAX_NETWORKS | OPTION_MAX_ADDRESSES)

enum status tenant_list_show(struct cli *cli, const char *operand);
enum status tenant_traffic_show(struct cli *cli, const char *tenant);
enum status tenant_quotas_set(struct cli *cli, const char *tenant);
