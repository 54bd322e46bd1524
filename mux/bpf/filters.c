// The mux's tc filters on a shared uplink (docs/internals/shared-uplinks.md). Upgrades find programs and maps by name.
#include "common/bpf/neighbors.h"
#include "mux/bpf/overlaps.h"
#include "mux/bpf/wrap.h"

static __always_inline bool mux_takes(const struct shared_addr *addr)
{
	if (is_own(addr))
		return false;
	return has(&vips, addr) || has(&addresses, addr);
}

// The mux gets the packet, unless its cache carries it.
static __always_inline int to_mux(struct __sk_buff *skb, struct packet *p)
{
	if (skb->pkt_type != PACKET_HOST)
		return to_program(skb);
	make_plain(skb);
	const enum wrap_outcome outcome = cache_wrap(skb, p);
	if (outcome == LEFT_TO_MUX)
		return (int)bpf_redirect(settings.port_peer, 0);
	if (outcome == DENIED)
		return TC_ACT_SHOT;
	skb->tc_index = SENT;
	return route_packet(skb, p);
}

// ---- The machine's interface ----

SEC("tc")
int ananta_ingress(struct __sk_buff *skb)
{
	struct packet p = { 0 };
	note_activity(INGRESS);
	forget_sending(skb);
	if (is_delivered(skb)) {
		skb->cb[0] = HANDED_OVER; // tells the agent's filter that this mux knows the value
		return NOT_OURS;
	}
	if (is_for_others(skb))
		return NOT_OURS;
	if (!parse_frame(skb, &p))
		return arp_ingress(skb, mux_takes);
	if (border_refuses_packet(skb, &p))
		return TC_ACT_SHOT;
	if (mux_takes(&p.dst)) {
		const enum receiver receiver = is_overlap(&p.dst) ? overlaps_find_receiver(skb, &p) : PROGRAM;
		if (receiver == PROGRAM)
			return to_mux(skb, &p);
		if (receiver == BOTH)
			copy_to_program(skb);
	}
	if (is_nd(&p))
		return copy_nd(skb, &p, mux_takes);
	if (is_own(&p.dst) && is_control_message(skb, &p))
		return to_program(skb);
	return NOT_OURS;
}

SEC("tc")
int ananta_egress(struct __sk_buff *skb)
{
	struct packet p = { 0 };
	struct ethernet e;
	note_activity(EGRESS);
	if (is_delivered(skb)) // the machine forwards it
		skb->tc_index = 0;
	if (is_tagged(skb) || !LOAD(skb, 0, &e))
		return NOT_OURS;
	if (is_ip4_to_wire(skb, &e))
		return NOT_OURS;
	if (!parse_frame(skb, &p))
		return arp_egress(skb, mux_takes);
	if (is_nd(&p))
		return copy_nd(skb, &p, mux_takes);
	if (is_looped(&e, &p, mux_takes))
		return to_machine(skb);
	return NOT_OURS;
}

// ---- The mux's uplink ----

// The filter of an agent on this machine may take the mux's packets, except those that it would mistake for the
// machine's own.
SEC("tc")
int ananta_send(struct __sk_buff *skb)
{
	struct packet p = { 0 };
	const bool is_ip = parse_frame(skb, &p);
	const bool is_final = !is_ip || is_source(&p.src);
	return send_for_program(skb, &p, is_ip, is_final);
}
