// Recognizes the mux's own messages among the machine's packets.
#pragma once

#include "common/bpf/lib/parse.h"
#include "common/packet/signed/path_probe.h"
#include "mux/core/segment/hello.h"

// Returns true if the packet is a mux's ping to a VIP, the reply to one, or an error that quotes one.
static __always_inline bool is_path_ping(struct __sk_buff *skb, const struct packet *p)
{
	__be32 words[2]; // identifier and sequence number, and the start of the message
	__u32 off = p->l4_off + offsetof(struct icmp_header, id);
	if (!ip_protocol_is_icmp(p->protocol) || p->fragment != WHOLE)
		return false;
	if (p->l4.echo_id != bpf_htons(PATH_PORT))
		off += ICMP_BYTES + ip_bytes(p);
	if (!LOAD(skb, off, &words))
		return false;
	return words[0] == bpf_htonl(PATH_PORT << 16) && words[1] == bpf_htonl(PATH_MAGIC);
}

// Returns true if the packet is an ICMP error that quotes a mux's probe, with its outer header.
static __always_inline bool quotes_path_probe(struct __sk_buff *skb, const struct packet *p)
{
	__be32 words[3]; // the UDP header, and the start of the message
	if (!ip_protocol_is_icmp(p->protocol) || p->fragment != WHOLE)
		return false;
	if (!LOAD(skb, p->l4_off + ICMP_BYTES + 2 * ip_bytes(p), &words))
		return false;
	return words[0] == bpf_htonl(PATH_PORT << 16 | PATH_PORT) && words[2] == bpf_htonl(PATH_MAGIC);
}

static __always_inline bool is_control_message(struct __sk_buff *skb, const struct packet *p)
{
	if (is_path_ping(skb, p) || quotes_path_probe(skb, p))
		return true;
	return is_udp_to(p, PIN_PORT) || is_udp_to(p, PATH_PORT) || is_udp_to(p, HELLO_PORT);
}
