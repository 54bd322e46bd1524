// The network and the tenant that a command line means.
#pragma once

#include "manager/clients/cli/shell/command.h"
#include "manager/clients/documents/network_json.h"

// Parses NAME, NAME@TENANT or TENANT/NAME, together with --tenant, and prints an error if that fails. The tenant may
// stay empty.
NODISCARD enum status cli_parse_network(const struct cli *cli, const char *text, struct network_name *ret_name);

// Finds the tenant for a new object that names none: that of a tenant's certificate, or else "default". Call
// cli_connect first. It may add to cli->state, into which the result then points.
NODISCARD int cli_default_tenant(struct cli *cli, const char **ret_tenant, struct error *err);
