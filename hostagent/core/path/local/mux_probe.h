// The answer to a mux's probe of the path to this host (common/packet/signed/path_probe.h). The probe comes in a tunnel to the host, or to a DIP
// or via here, and the answer goes as replies do.
//
// Only a mux of the configuration is answered, at the address from which it asked, when the probe is signed; the answer is shorter than the
// probe. So nobody gets more out of the host than he sends, and one that was recorded and is sent again brings the mux an answer that it
// ignores. No flow is made, and no VM gets anything.
#pragma once

#include "common/packet/signed/path_probe.h"
#include "hostagent/core/path/packet/decision.h"

// Returns true if the encapsulated packet at p->ip is a mux's probe: it has the port of probes at both ends, and the
// same destination as its outer header. A tenant's packet goes to a VIP instead.
static inline bool mux_probe_is_one(const struct packet *p)
{
	const uint8_t *outer = p->frame + ETH_BYTES;
	if (__builtin_expect(!path_probe_has_port(&p->ip), 1) || !packet_has_outer(p) ||
	    (outer[0] >> 4 == 6) != p->ip.is_ip6)
		return false;
	if (p->ip.is_ip6)
		return ip6_addr_equal(parsed_dst6(p->frame, &p->ip), ((const struct ip6_header *)outer)->dst);
	return addr_ref_ip4(p->ip.dst) == ((const struct ip4_header *)outer)->dst;
}

// Checks a mux's probe and writes the answer over it. A probe that carries a role notice is queued for the control
// thread instead.
void mux_probe_take(struct agent *a, struct agent_packet *io, struct decision *d);

// Takes the next role notice or request for reports, for the control thread. Returns false if there is none.
bool mux_probe_next_report(struct agent *a, struct snat_report *ret_report);
