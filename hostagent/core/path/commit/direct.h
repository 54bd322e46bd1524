// Records which connections go to a DIP itself (flows/direct_table.h), so that resolve/plain.c does not translate the
// VM's replies. The burst path takes the same steps without a decision.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Records that a remote has sent a packet to a DIP behind `port`. `remote` is the packet's source, as it has it.
static HOT_PATH void direct_note(struct agent *a, uint16_t port, struct flow_key reply, const uint8_t *remote,
                                 bool is_ip6, uint8_t tcp_flags)
{
	if (!direct_table_note(&a->direct, flow_table_hash(&a->flows, &reply), tcp_flags, a->flows.now_s))
		return;
	const struct addr_ref ref = is_ip6 ? agent_lookup_handle(a, remote) : addr_ref_of_ip4(load32(remote));
	if (!agent_is_inside(a, ref, is_ip6 ? remote : nullptr))
		a->has_outside_remotes[port][is_ip6] = true;
}

// Records what a decision that has been committed says about direct connections.
void direct_commit(struct agent *a, const struct packet *p, const struct decision *d);
