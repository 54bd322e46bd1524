// Swaps members' DIPs and their locators at the uplink, beneath the core (docs/internals/locators.md). So the core sees
// the same packets with and without locators. Only destinations change.
//
// The first n_bytes of the frame lie at `frame`, and include all its headers. Pure; any thread.
#pragma once

#include "hostagent/core/config/config.h"

// Returns true if this host knows any locator. Otherwise the functions below change nothing. `c` may be NULL.
static inline bool locators_are_used(const struct agent_config *c)
{
	return c != nullptr && (c->locators.n | c->local_locators.n) != 0;
}

// Gives a frame for the uplink the locator of its destination, if that is a member with one. Returns true if it did.
bool locators_to_uplink(const struct agent_config *c, uint8_t *frame, uint32_t n_bytes);

// Gives a frame from the uplink the DIP whose locator it is addressed to, and does the same for the destination that an
// ICMP error quotes. It also removes the tunnel in which a mux relays a member's packet. Returns by how many bytes the
// frame begins later for that, or 0.
uint32_t locators_from_uplink(const struct agent_config *c, uint8_t *frame, uint32_t n_bytes);
