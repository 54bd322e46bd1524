// Asks the kernel which of the machine's sockets would get a packet.
#pragma once

#include "common/bpf/lib/parse.h"

enum socket_match {
	NO_SOCKET,
	SERVICE_SOCKET, // it listens or is unconnected
	OPENING_SOCKET,
	ENDED_SOCKET,
	OPEN_SOCKET,
};

// Fills in the tuple for looking up a packet's socket. Returns the size of the tuple.
static __always_inline __u32 write_socket_tuple(const struct packet *p, struct bpf_sock_tuple *t)
{
	if (!p->is_ip6) {
		t->ipv4 = (typeof(t->ipv4)){ p->src.words[3], p->dst.words[3], p->l4.src_port, p->l4.dst_port };
		return sizeof t->ipv4;
	}
	__builtin_memcpy(t->ipv6.saddr, &p->src, sizeof p->src);
	__builtin_memcpy(t->ipv6.daddr, &p->dst, sizeof p->dst);
	t->ipv6.sport = p->l4.src_port;
	t->ipv6.dport = p->l4.dst_port;
	return sizeof t->ipv6;
}

// Releases a socket that a lookup has found, and returns its kind. `socket` may be NULL.
static __always_inline enum socket_match release_socket(struct bpf_sock *socket)
{
	if (socket == nullptr)
		return NO_SOCKET;
	const __u32 state = socket->state;
	bpf_sk_release(socket);
	if (state == BPF_TCP_NEW_SYN_RECV)
		return OPENING_SOCKET;
	if (state == BPF_TCP_TIME_WAIT)
		return ENDED_SOCKET;
	if (state == BPF_TCP_LISTEN || state == BPF_TCP_CLOSE)
		return SERVICE_SOCKET;
	return OPEN_SOCKET;
}

// Returns the kind of TCP socket that would get this packet, as an enum socket_match.
// The verifier would refuse one function for both TCP and UDP.
SUBPROGRAM int match_tcp_socket(struct __sk_buff *skb, const struct packet *p)
{
	struct bpf_sock_tuple t = { .ipv6.sport = 0 };
	if (p == nullptr)
		return NO_SOCKET;
	const __u32 size = write_socket_tuple(p, &t);
	return release_socket(bpf_skc_lookup_tcp(skb, &t, size, BPF_F_CURRENT_NETNS, 0));
}

// Returns the kind of UDP socket that would get this packet, as an enum socket_match.
[[maybe_unused]] SUBPROGRAM int match_udp_socket(struct __sk_buff *skb, const struct packet *p)
{
	struct bpf_sock_tuple t = { .ipv6.sport = 0 };
	if (p == nullptr)
		return NO_SOCKET;
	const __u32 size = write_socket_tuple(p, &t);
	return release_socket(bpf_sk_lookup_udp(skb, &t, size, BPF_F_CURRENT_NETNS, 0));
}
