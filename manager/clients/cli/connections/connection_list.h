// Closes connections for `connection close` and `dip drain --close`.
#pragma once

#include "manager/clients/cli/shell/call.h"

// Prints the result of the operation "connection.close", unless the output is JSON. Returns STATUS_UNREACHABLE if a
// host may have kept its connections.
enum status connection_close_report(const struct cli *cli, const json_t *result);
