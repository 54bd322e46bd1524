// The key of a flow's record in the kernel.
#pragma once

#include "common/bpf/cache/records.h"
#include "hostagent/core/flows/flow_table.h"

// Returns the key of a flow's record in the kernel.
static inline struct shared_tuple flow_delivered_tuple(const struct flow_table *flows, const struct flow_entry *e)
{
	struct shared_tuple t = { .local_port = e->dip_port,
		                      .remote_port = flow_entry_port_at_vm(e),
		                      .protocol = flow_entry_protocol(e) };
	addr_handles_expand(flows->handles, flow_entry_addr_at_vm(e), (uint8_t *)&t.local);
	if (flow_entry_is_ip6(e))
		memcpy(&t.remote, flow_table_addrs(flows, e)->remote, sizeof t.remote);
	else
		addr_handles_expand(flows->handles, e->remote, (uint8_t *)&t.remote);
	return t;
}
