// Puts a flow on Fastpath without its signed messages.
#pragma once

#include "hostagent/core/path/fastpath/fastpath.h"

// It changes only an established flow that has no state of Fastpath yet. `way` is the other end of its tunnel.
static inline void fixture_go_direct(struct agent *a, uint32_t place, struct ip_addr way)
{
	struct flow_entry *e = &a->flows.entries[place];
	if (flow_entry_state(e) != FLOW_ESTABLISHED || flow_entry_has_fastpath(e))
		return;
	const bool is_ip6 = !ip_addr_is_v4(&way);
	const bool is_here = agent_config_lookup_dip(a->config, agent_lookup_ref(a, &way)) != AGENT_NO_PORT;
	const struct addr_ref ref = is_ip6 ? flow_table_addr_hash(&a->flows, way.bytes) : agent_lookup_ref(a, &way);
	struct encap_template t;
	encap_template_init(&t, a->settings.address, addr_ref_ip4(ref));
	a->fastpath->flows[place] = (struct fastpath_flow){ .state = FASTPATH_DIRECT,
		                                                .way = ref,
		                                                .sum = t.sum,
		                                                .is_here = is_here,
		                                                .is_other = is_here || is_ip6,
		                                                .config = (uint32_t)a->config->version,
		                                                .most_bytes = fastpath_most_bytes(a, is_ip6),
		                                                .vip = (uint16_t)fastpath_vip_place(a->fastpath, e->vip) };
	memcpy(a->fastpath->ways6[place], way.bytes, IP6_ADDR_BYTES);
	a->fastpath->n_direct++;
	e->state |= FLOW_HAS_FASTPATH;
}
