#include "hostagent/core/path/state/vm_macs.h"

#include "common/packet/arp.h"
#include "common/packet/ethernet.h"
#include "common/packet/nd.h"
#include "hostagent/core/path/state/gateway.h"

// A request from 0.0.0.0 would be a rival's probe to a guest that is checking the address for conflicts (RFC 5227).
static be32 gateway_of_port(const struct agent_config *c, uint16_t port)
{
	const uint16_t lease = c->dhcp_of_port[port][false];
	if (lease == 0 || ip_addr_is_unspecified(&c->dhcp[lease - 1].gateway))
		return be32_from(AGENT_DHCP_SERVER);
	const struct agent_dhcp *d = &c->dhcp[lease - 1];
	const be32 to_block = ip_addr_to_v4(&d->address) ^ ip_addr_to_v4(&c->dips[lease - 1].dip); // the port swaps it back
	return ip_addr_to_v4(&d->gateway) ^ to_block;
}

uint32_t vm_macs_write_probe(const struct agent_config *c, uint16_t port, const struct ip_addr *addr, uint8_t *frame)
{
	static const uint8_t gateway6[IP6_ADDR_BYTES] = AGENT_GATEWAY_IP6;
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	if (ip_addr_is_v4(addr)) {
		arp_write_request(frame, &gateway, gateway_of_port(c, port), ip_addr_to_v4(addr), nullptr);
		return ARP_FRAME_BYTES;
	}
	nd_write_solicitation(frame, &gateway, gateway6, addr->bytes, nullptr);
	return ND_SOLICITATION_BYTES;
}

// A VM of IPv6 tells an unknown MAC by itself when it starts.
uint32_t vm_macs_write_query(const struct vm_macs *m, const struct agent_config *c, const struct agent_dip *dip,
                             const struct mac *configured, uint8_t *frame)
{
	static const struct mac none;
	const bool is_ip4 = ip_addr_is_v4(&dip->dip);
	const bool may_have_changed = vm_macs_is_doubtful(m, dip->port) || m->traffic[dip->port].n_deaf >= VM_MACS_DEAF;
	if (mac_equal(configured, &none) ? !is_ip4 : !may_have_changed)
		return 0;
	return vm_macs_write_probe(c, dip->port, &dip->dip, frame);
}

void vm_macs_end_round(struct vm_macs *m, uint16_t port, uint32_t n_questions, uint64_t rx_packets, uint64_t tx_packets)
{
	struct vm_traffic *t = &m->traffic[port];
	if (n_questions > 0)
		vm_macs_note_asked(m, port);
	t->n_deaf = n_questions > 0 || rx_packets != t->rx_packets ? 0 : t->n_deaf + (tx_packets != t->tx_packets);
	t->rx_packets = rx_packets;
	t->tx_packets = tx_packets;
}
