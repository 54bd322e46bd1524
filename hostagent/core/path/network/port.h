// The port of a member: private addresses on the VM's side, and DIPs on the agent's (docs/internals/networks.md).
//
// The edge calls these once for each frame: after it has received one from a VM, and before it sends one to a VM. The
// core must not, since held and segmented frames pass it twice. They swap the addresses of IP, those that an ICMP error
// quotes, and those in ARP and Neighbor Discovery. A frame is refused if an address that is not swapped could be taken
// for one that was, or lies in another network. It may be half swapped then.
//
// The first n_bytes of the frame lie at `frame`, and include all its headers. Pure; any thread.
#pragma once

#include "common/packet/drop.h"
#include "hostagent/core/config/config.h"

enum port_direction { PORT_FROM_VM, PORT_TO_VM };

// Completes network_port_swap for the frames that need a closer look, and has the same result. `swapped` is the result
// of prefix_swap_frame.
enum drop_reason network_port_finish(const struct agent_config *c, const struct agent_network *n,
                                     enum port_direction direction, uint8_t *frame, uint32_t n_bytes, uint32_t swapped);

// Swaps private addresses and DIPs in a frame at a port of the network `n`. Returns DROP_NONE or DROP_OUTSIDE_NETWORK.
static HOT_PATH enum drop_reason network_port_swap(const struct agent_config *c, const struct agent_network *n,
                                                   enum port_direction direction, uint8_t *frame, uint32_t n_bytes)
{
	const bool is_to_vm = direction == PORT_TO_VM;
	const uint32_t swapped = prefix_swap_frame(is_to_vm ? &n->to_vm : &n->from_vm, frame, n_bytes);
	const uint8_t *ip = frame + ETH_BYTES;
	if (swapped == (is_to_vm ? SWAPPED_DESTINATION : SWAPPED_SOURCE)) {
		if (ip[0] == 0x45 && !c->is_unusual[false][ip[is_to_vm ? 12 : 16]])
			return DROP_NONE;
		if (ip[0] >> 4 == 6 && !c->is_unusual[true][ip[is_to_vm ? 8 : 24]] && ip[6] != IP_PROTO_ICMP6)
			return DROP_NONE;
	} else if (swapped == SWAPPED_BOTH && ip[6] != IP_PROTO_ICMP6) { // IPv4 seldom has this byte, and then takes longer
		return DROP_NONE;
	}
	return network_port_finish(c, n, direction, frame, n_bytes, swapped);
}

// Applies network_port_swap to a frame from the VM at any port. The frames of a plain VM stay as they are, as do all
// while `c` is NULL.
enum drop_reason network_port_from_vm(const struct agent_config *c, uint16_t port, uint8_t *frame, uint32_t n_bytes);
// Applies network_port_swap to a frame for the VM at any port. The frames of a plain VM stay as they are, as do all
// while `c` is NULL.
enum drop_reason network_port_to_vm(const struct agent_config *c, uint16_t port, uint8_t *frame, uint32_t n_bytes);

// Gives a capture's copy of a frame the addresses that its VM sees, also inside a tunnel. That is the VM at `port`, or
// with a number beyond all ports the one to which the frame is addressed.
void network_port_show(const struct agent_config *c, uint16_t port, uint8_t *frame, uint32_t n_bytes);
