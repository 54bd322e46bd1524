// The agent is the DHCP and DHCPv6 server of each VM port, at 169.254.0.1 and fe80::1. It answers from the VM's attachment.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Answers a VM's DHCP or DHCPv6 request in place, or drops the packet. It takes requests to the server's own address,
// and any IP packet of a VM to a group.
void dhcp_take(struct agent *a, struct agent_packet *io, struct decision *d);

// Builds the answer to a VM's DHCP or DHCPv6 request, without changing the agent. Returns DROP_NONE, or the reason to
// drop the packet.
enum drop_reason dhcp_find_answer(const struct agent *a, const struct packet *p, struct dhcp_answer *ret_answer);
