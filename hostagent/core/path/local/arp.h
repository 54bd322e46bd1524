// ARP from the uplink, from VMs and from the host's kernel.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Handles an ARP frame from the uplink, a VM or the host's kernel.
void arp_take(struct agent *a, struct agent_packet *io, struct decision *d);
