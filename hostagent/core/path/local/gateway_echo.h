// A VM pings its gateway. The agent answers itself, so nothing reaches the infrastructure.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Returns true if the packet is a VM's ping of its gateway, or a later ICMP fragment to the gateway. It takes any
// packet of a VM, whose source address need not have been checked.
bool gateway_echo_is_one(const struct agent *a, const struct packet *p);

// Turns a ping of the gateway, or a fragment of one, into the reply to its VM.
void gateway_echo_take(struct agent *a, struct agent_packet *io, struct decision *d);
