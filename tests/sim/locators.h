// Locators (--locators): the hosts' prefixes, the swaps at the uplinks, the leader's plan and the members' own routes.
//
// Each packet that leaves for a locator remembers the DIP that its sender meant. No other VM may get it.
#pragma once

#include "tests/sim/sim.h"

static inline bool sim_has_locators(const struct sim *s)
{
	return s->options.locator_bits > 0;
}

void locators_fill_host(const struct sim *s, struct node_info *host);

// Returns the host whose prefix contains the address, or NONE.
uint32_t locators_find_host(const struct sim *s, be32 address);

// Returns true if the routers have a route for this VM's DIP. Otherwise its packets go to the muxes.
bool locators_is_routed(const struct sim *s, uint32_t vm);

void locators_on_host_sends(struct sim *s, uint32_t host, struct sim_packet *p);
void locators_on_host_receives(struct sim *s, uint32_t host, struct sim_packet *p);
void locators_on_arrival(struct sim *s, uint32_t vm, const struct sim_packet *p);

// Puts the DIP in the place of the locator in a mux's tunnel, so that the checks of other files see a DIP.
// locators_hide_dip undoes that.
be32 locators_show_dip(const struct sim *s, uint32_t mux, uint8_t *frame);
void locators_hide_dip(struct sim_packet *p, be32 destination);

void locators_tick(struct sim *s);
