#include "hostagent/core/path/local/arp.h"

#include "hostagent/core/path/local/segment.h"
#include "hostagent/core/path/local/shared_address.h"
#include "common/packet/ethernet.h"

static const struct mac gateway_mac = AGENT_GATEWAY_MAC;

static void reply(struct agent_packet *io, struct decision *d, const struct mac *mac, enum agent_verdict verdict)
{
	arp_write_reply(io->frame, mac);
	io->len = ARP_FRAME_BYTES;
	decide_as_is(d, verdict);
}

// A gratuitous ARP of a DIP comes from its VM, or from another host that has it now. It needs no answer (RFC 5227).
static void from_uplink(struct agent *a, struct agent_packet *io, struct decision *d, const struct arp_info *arp)
{
	const struct ip_addr sender = ip_addr_from_v4(arp->sender_ip);
	const bool is_gratuitous = arp->sender_ip == arp->target_ip;
	neighbor_table_on_arp(&a->neighbors, arp, a->now);
	segment_note_sender(a, &sender, arp_addr_ref(arp->sender_ip), &arp->sender_mac);
	if (arp->operation == ARP_REQUEST && !is_gratuitous && segment_answers_for(a, arp_addr_ref(arp->target_ip))) {
		reply(io, d, &a->settings.uplink_mac, AGENT_TO_UPLINK);
		counter_add(&a->counters.arp_replies, 1);
	} else if (is_gratuitous || arp->target_ip == a->settings.address) {
		decide_as_is(d, AGENT_TO_TAP);
	} else {
		decide_drop(d, DROP_NOT_FOR_US);
	}
}

static bool has_address(const struct agent *a, uint16_t port, be32 addr)
{
	return agent_port_has_addr(a, port, (const uint8_t *)&addr, false);
}

// The VM's whole world is behind the gateway: whatever it asks for, the answer is the gateway's MAC. Not for its own
// address, so that its duplicate address detection (RFC 5227) finds no duplicate. The same holds for an address that
// it shares, but an ordinary request for that is answered, since a backup may well connect to its master.
static void from_vm(struct agent *a, struct agent_packet *io, struct decision *d, const struct arp_info *arp)
{
	const bool is_probe = arp->sender_ip == 0;
	const bool is_gratuitous = arp->sender_ip == arp->target_ip;
	const struct ip_addr sender = ip_addr_from_v4(arp->sender_ip);
	const struct ip_addr target = ip_addr_from_v4(arp->target_ip);
	const bool is_own = is_gratuitous || has_address(a, io->port, arp->target_ip) ||
	                    (is_probe && shared_address_is_at(a, io->port, &target));
	if (!mac_equal(&arp->sender_mac, &a->config->ports[io->port].mac)) {
		decide_drop(d, DROP_SPOOFED_MAC);
		return;
	}
	if ((is_gratuitous || arp->operation == ARP_REPLY) && shared_address_take(a, io->port, &sender, is_gratuitous, d))
		return;
	if (!is_probe && !agent_port_may_ask_from(a, io->port, (const uint8_t *)&arp->sender_ip, false)) {
		decide_drop(d, DROP_SPOOFED_SOURCE);
	} else if (arp->operation != ARP_REQUEST || is_own) {
		decide_drop(d, DROP_NOT_FOR_US);
	} else {
		reply(io, d, &gateway_mac, AGENT_TO_VM);
		counter_add(&a->counters.arp_replies, 1);
	}
}

// The kernel asks for a DIP as for a neighbour (io/health/probe_socket.c): it is behind the gateway's MAC address, as
// from the VMs' side. With the sysctl arp_announce, it asks from the host's address instead of the probe address.
// It may ask for a real gateway, too, with the address of the packet that waits for it (a late RST to a VM, say): then it asks
// in the host's own name, for everything that the host sends waits for the same answer.
static void from_host(const struct agent *a, struct agent_packet *io, struct decision *d, const struct arp_info *arp)
{
	const bool asks = arp->operation == ARP_REQUEST && arp->sender_ip != 0 && arp->sender_ip != arp->target_ip;
	if (asks && a->config != nullptr &&
	    agent_config_lookup_dip(a->config, arp_addr_ref(arp->target_ip)) != AGENT_NO_PORT) {
		reply(io, d, &gateway_mac, AGENT_TO_TAP);
	} else if (!agent_is_prober(a, (const uint8_t *)&arp->sender_ip, false)) {
		decide_as_is(d, AGENT_TO_UPLINK);
	} else if (arp->operation != ARP_REQUEST) {
		decide_drop(d, DROP_PROBE_NOT_LOCAL);
	} else {
		((struct arp_packet *)(io->frame + ETH_BYTES))->sender_ip = a->settings.address;
		decide_as_is(d, AGENT_TO_UPLINK);
	}
}

void arp_take(struct agent *a, struct agent_packet *io, struct decision *d)
{
	struct arp_info arp;
	const enum drop_reason reason = arp_parse(io->frame, io->len, &arp);
	if (io->in.origin == FROM_HOST) {
		if (reason == DROP_NONE)
			from_host(a, io, d, &arp);
		else
			decide_as_is(d, AGENT_TO_UPLINK);
	} else if (reason != DROP_NONE) {
		decide_drop(d, reason);
	} else {
		(io->in.origin == FROM_VM ? from_vm : from_uplink)(a, io, d, &arp);
	}
}
