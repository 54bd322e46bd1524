// The network and the tenant that a command line means.
#pragma once

#include "manager/cli/shell/command.h"
#include "manager/documents/network_json.h"

// NAME or NAME@TENANT, together with --tenant. If neither gives the tenant, the managers are asked for the only network
// of that name. It complains about a failure.
NODISCARD enum status cli_find_network(struct cli *cli, const char *text, struct network_name *ret_name);

// The same without asking: the tenant may stay empty.
NODISCARD enum status cli_parse_network(const struct cli *cli, const char *text, struct network_name *ret_name);

// The tenant of a new object that names none: that of a tenant's certificate, or else "default". It needs cli_connect,
// and may add to cli->state, into which the result then points.
NODISCARD int cli_default_tenant(struct cli *cli, const char **ret_tenant, struct error *err);
