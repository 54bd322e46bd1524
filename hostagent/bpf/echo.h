// Echoes a mux's probe while the agent is away. The mux then knows that the filters still forward, and does not take
// the machine for lost (docs/internals/failover.md). The filters have no key, so the echo is the probe itself.
#pragma once

#include "common/bpf/lib/redirect.h"
#include "common/packet/signed/path_probe.h"
#include "hostagent/bpf/decap.h"

// Returns true if a plain tunnel from a mux holds that mux's probe of this host. `p` gets the probe's headers.
static __always_inline bool parse_probe(struct __sk_buff *skb, struct packet *p)
{
	__be32 words[3]; // the UDP header, and the start of the message
	if (!parse_frame(skb, p) || (!is_own(&p->dst) && !agent_takes(&p->dst)))
		return false;
	const struct shared_addr mux = p->src;
	if (!parse_ip(skb, p->l4_off, (int)p->is_ip6, p) || p->protocol != IPPROTO_UDP || !addr_equal(&p->src, &mux))
		return false;
	if (p->l4_off != ETH_BYTES + 2 * ip_bytes(p) || !LOAD(skb, p->l4_off, &words))
		return false;
	return words[0] == bpf_htonl(PATH_PORT << 16 | PATH_PORT) && words[2] == bpf_htonl(PATH_MAGIC);
}

// Sends a probe back from the machine's address, without its tunnel. The program still gets a copy, because the next
// agent can answer before it replaces the filters. Returns the verdict, which is NOT_OURS for any other frame.
// The frame must be a plain tunnel from a mux.
__noinline int echo_probe(struct __sk_buff *skb)
{
	struct packet p;
	if (!is_agent_away() || is_cache_expired() || !parse_probe(skb, &p))
		return NOT_OURS;
	copy_to_program(skb);
	if (bpf_skb_adjust_room(skb, -(int)ip_bytes(&p), BPF_ADJ_ROOM_MAC, TUNNEL_ROOM_FLAGS) != 0)
		return TC_ACT_SHOT;
	const __u32 ports = join_ports(p.l4.src_port, p.l4.dst_port);
	struct shared_addr addr = p.src;
	p.l4_off = ETH_BYTES + ip_bytes(&p);
	translate(skb, &p, &addr, ports, false);
	addr = of_family(settings.own, p.is_ip6);
	translate(skb, &p, &addr, ports, true);
	skb->tc_index = SENT;
	return route_packet(skb, &p);
}
