// The traffic of the site profile (site_config.h). Bursts from the uplink alternate with bursts from a VM.
//
// Of the lasting connections, 70 % go to endpoints by Zipf's law and 10 % to whole VIPs. VMs have begun the others by SNAT, half of them with
// Fastpath. Packets are drawn evenly from all of them. One packet in 16 instead opens or closes a short connection, to an endpoint or by SNAT.
#pragma once

#include "tests/bench/agent/world.h"

// Opens the lasting connections in a world that has the site's configuration. Free the result with memory_free.
struct site *site_create(struct bench_world *w);

// Fills a burst. If it goes through the agent, site_check must follow.
void site_fill(struct site *s, bool is_outbound, struct agent_packet *packets, uint32_t n);

// Aborts unless each packet has the right verdict, VM, addresses and ports, and lasting connections stay on the burst path.
// Then the short connections move on.
void site_check(struct site *s, bool is_outbound, const struct agent_packet *packets, uint32_t n);
