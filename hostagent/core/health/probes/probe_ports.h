// The source ports of probes over UDP, and which VM may answer to each.
//
// UDP has no flag that marks an answer, and a VM must not reach the host's own UDP services at the probe address. So the packet path
// notes each probe that it delivers, and lets one datagram of that VM back to that port. The ports lie above Linux's range of ephemeral
// ones: no other socket of the host gets one by chance.
#pragma once

#include <stdint.h>

#define PROBE_FIRST_PORT 61000
#define PROBE_N_PORTS 1024

struct probe_ports {
	uint16_t asked[2][PROBE_N_PORTS]; // by family and port: the VM's port plus 1; 0: no answer is awaited
};

// Returns true if this is one of the source ports of probes over UDP.
static inline bool probe_ports_has(uint16_t udp_port)
{
	return udp_port >= PROBE_FIRST_PORT && udp_port < PROBE_FIRST_PORT + PROBE_N_PORTS;
}

// Records that the VM at vm_port may send one answer to this source port of a probe.
static inline void probe_ports_await(struct probe_ports *p, bool is_ip6, uint16_t udp_port, uint16_t vm_port)
{
	if (probe_ports_has(udp_port))
		p->asked[is_ip6][udp_port - PROBE_FIRST_PORT] = (uint16_t)(vm_port + 1);
}

// Returns true if this VM's answer to the port is awaited, and ends the wait. So each probe lets one datagram back.
static inline bool probe_ports_take(struct probe_ports *p, bool is_ip6, uint16_t udp_port, uint16_t vm_port)
{
	if (!probe_ports_has(udp_port) || p->asked[is_ip6][udp_port - PROBE_FIRST_PORT] != vm_port + 1)
		return false;
	p->asked[is_ip6][udp_port - PROBE_FIRST_PORT] = 0;
	return true;
}
