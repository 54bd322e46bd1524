// Runs a check's connections, and follows them through the cluster as far as the caller's role allows.
#pragma once

#include "manager/clients/cli/check/check.h"
#include "manager/clients/cli/shell/command.h"

// Runs the check's connections and traces them through the cluster. It never fails: c->blind says what could not be
// queried.
// cli->state must hold the VIP, unless c->config is NULL. `client` is this machine's address behind NAT, or
// unspecified.
void check_follow(struct cli *cli, struct check *c, const struct ip_addr *client);
