// The agent is the DHCP and DHCPv6 server of each VM port, at 169.254.0.1 and fe80::1. It answers from the VM's attachment.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// A request to the server's own address, or any IP packet of a VM to a group.
void dhcp_take(struct agent *a, struct agent_packet *io, struct decision *d);

enum drop_reason dhcp_find_answer(const struct agent *a, const struct packet *p, struct dhcp_answer *ret_answer);
