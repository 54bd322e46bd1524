// An overlap is a VIP whose address a server has on one of its own interfaces, as the master of keepalived does.
// The server keeps the ports that the VIP does not serve (docs/internals/shared-uplinks.md). Pure.
#pragma once

#include "common/model/vip.h"

// Returns true if the VIP's SNAT policy or any of its endpoints has `as_is`.
static inline bool vip_config_is_as_is(const struct vip_config *vip)
{
	bool is_as_is = vip->snat.as_is;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		is_as_is |= vip->endpoints[i].as_is;
	return is_as_is;
}

// Returns true if a server's having this VIP's address counts as an overlap. Operators put a VIP on another interface
// than the uplink, such as lo, to accept as_is packets or to attract a routed VIP. That must not open the server's
// other ports to the VIP's clients.
static inline bool overlap_exists(const struct vip_config *vip, bool is_on_segment, bool is_on_uplink)
{
	return is_on_uplink || (is_on_segment && !vip_config_is_as_is(vip));
}
