// A VM pings its gateway. The agent answers itself, so nothing reaches the infrastructure.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Of any packet of a VM, whose source address need not have been checked.
bool gateway_echo_is_one(const struct agent *a, const struct packet *p);

void gateway_echo_take(struct agent *a, struct agent_packet *io, struct decision *d);
