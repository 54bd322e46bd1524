#include "manager/clients/cli/doctor/reply_test.h"

#include <linux/filter.h>
#include <linux/if_ether.h>
#include <net/if.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <stdcountof.h>
#include <unistd.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/node/uplink/neighbor_lookup.h"
#include "common/io/os/scoped.h"
#include "common/packet/checksum.h"
#include "common/packet/headers.h"
#include "manager/clients/cli/doctor/network.h"
#include "manager/clients/cli/shell/socket_addr.h"

enum test_kind { SEEN_BY_ALL, SEEN_BY_OWN_FILTER, UNSEEN, FROM_VIP, TUNNELLED, N_TESTS };
enum { ROUNDS = 4, ROUND_MS = 100, FIRST_PORT = 61000, PORTS = 4000 }; // above Linux's ephemeral ports

static const uint8_t no_machine[MAC_BYTES] = { 0x02, 'a', 'n', 'a', 'n', 0xfe };

struct tester {
	int fd;
	int link_index;
	uint8_t router[MAC_BYTES];
	struct ip_addr own;
	const struct ip_addr *vip;
	uint32_t token; // the sequence number of all SYN-ACKs
	bool is_back[N_TESTS];
};

// ---- sending ----

static uint32_t ip_bytes(const struct tester *t)
{
	return ip_addr_is_v4(&t->own) ? IP4_BYTES : IP6_BYTES;
}

// Returns the sum of the pseudo-header.
static uint32_t write_ip(const struct tester *t, const struct ip_addr *src, uint8_t protocol, uint16_t n_payload,
                         uint8_t *packet)
{
	if (ip_addr_is_v4(src)) {
		struct ip4_header ip = { .version_ihl = 0x45,
			                     .total_length = be16_from(IP4_BYTES + n_payload),
			                     .ttl = 4,
			                     .protocol = protocol,
			                     .src = ip_addr_to_v4(src),
			                     .dst = ip_addr_to_v4(&t->own) };
		ip.checksum = checksum_compute(&ip, sizeof ip);
		memcpy(packet, &ip, sizeof ip);
		return checksum_add(packet + offsetof(struct ip4_header, src), 8,
		                    (uint32_t)be16_from(protocol) + be16_from(n_payload));
	}
	struct ip6_header ip = { .version_class_label = be32_from(6u << 28),
		                     .payload_length = be16_from(n_payload),
		                     .next_header = protocol,
		                     .hop_limit = 4 };
	memcpy(ip.src, src->bytes, sizeof ip.src);
	memcpy(ip.dst, t->own.bytes, sizeof ip.dst);
	memcpy(packet, &ip, sizeof ip);
	return checksum_pseudo_ip6(packet + offsetof(struct ip6_header, src), n_payload, protocol);
}

// The acknowledgement number of a SYN-ACK identifies the kind of its test.
static bool send_segment(const struct tester *t, enum test_kind kind, bool is_syn, const uint8_t *to)
{
	uint8_t packet[2 * IP6_BYTES + sizeof(struct tcp_header)];
	const bool is_ip4 = ip_addr_is_v4(&t->own);
	const be16 server_port = be16_from((uint16_t)(FIRST_PORT + t->token % PORTS));
	const be16 client_port = be16_from((uint16_t)(be16_to(server_port) + 1 + kind));
	struct tcp_header tcp = { .src_port = is_syn ? client_port : server_port,
		                      .dst_port = is_syn ? server_port : client_port,
		                      .seq = be32_from(is_syn ? kind : t->token),
		                      .ack = be32_from(is_syn ? 0 : kind + 1),
		                      .data_offset = 5 << 4,
		                      .flags = is_syn ? TCP_SYN : TCP_SYN | TCP_ACK,
		                      .window = UINT16_MAX };
	const uint16_t n_inner = (uint16_t)(ip_bytes(t) + sizeof tcp);
	const uint32_t n_outer = kind == TUNNELLED ? ip_bytes(t) : 0;
	if (kind == TUNNELLED)
		(void)write_ip(t, &t->own, is_ip4 ? IPPROTO_IPIP : IPPROTO_IPV6, n_inner, packet);
	const uint32_t pseudo =
		write_ip(t, kind == FROM_VIP ? t->vip : &t->own, IP_PROTO_TCP, sizeof tcp, packet + n_outer);
	tcp.checksum = (be16)~checksum_fold(checksum_add(&tcp, sizeof tcp, pseudo));
	memcpy(packet + n_outer + ip_bytes(t), &tcp, sizeof tcp);
	struct sockaddr_ll link = { AF_PACKET, be16_from(is_ip4 ? ETHER_IP4 : ETHER_IP6), t->link_index,
		                        .sll_halen = MAC_BYTES };
	memcpy(link.sll_addr, to, MAC_BYTES);
	return sendto(t->fd, packet, n_outer + n_inner, 0, (const struct sockaddr *)&link, sizeof link) >= 0;
}

static bool send_round(const struct tester *t)
{
	bool is_sent = send_segment(t, SEEN_BY_ALL, true, t->router);
	is_sent &= send_segment(t, SEEN_BY_OWN_FILTER, true, no_machine);
	for (enum test_kind kind = 0; kind < N_TESTS; kind++)
		if (!t->is_back[kind])
			is_sent &= send_segment(t, kind, false, t->router);
	return is_sent;
}

// ---- receiving ----

// The socket gets only incoming packets with the token, so a busy server cannot fill it.
static bool open_socket(struct tester *t)
{
	const uint32_t at_seq = ip_bytes(t) + offsetof(struct tcp_header, seq);
	struct sock_filter steps[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_PKTTYPE)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PACKET_HOST, 0, 6),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at_seq),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, t->token, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, at_seq + 8), // cut behind the acknowledgement number
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, ip_bytes(t) + at_seq),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, t->token, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, ip_bytes(t) + at_seq + 8),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	const struct sock_fprog filter = { countof(steps), steps };
	const struct sockaddr_ll link = { AF_PACKET, be16_from(ETH_P_ALL), .sll_ifindex = t->link_index };
	t->fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	return t->fd >= 0 && setsockopt(t->fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) == 0 &&
	       bind(t->fd, (const struct sockaddr *)&link, sizeof link) == 0;
}

static bool are_all_back(const struct tester *t)
{
	return memchr(t->is_back, false, sizeof t->is_back) == nullptr;
}

static void receive_round(struct tester *t)
{
	uint8_t packet[2 * IP6_BYTES + sizeof(struct tcp_header)];
	struct pollfd readable = { .fd = t->fd, .events = POLLIN };
	for (int i = 0; i < ROUNDS * N_TESTS && !are_all_back(t) && poll(&readable, 1, ROUND_MS) > 0; i++) {
		const ssize_t n = recv(t->fd, packet, sizeof packet, 0);
		const uint32_t kind = n >= IP4_BYTES ? be32_to(load32(packet + n - sizeof(be32))) - 1 : N_TESTS;
		if (kind < N_TESTS)
			t->is_back[kind] = true;
	}
}

// ---- the router ----

// A datagram makes the kernel ask for the router's MAC address.
static bool resolve_router(struct tester *t, const struct ip_addr *router)
{
	if (neighbor_lookup((uint32_t)t->link_index, router, t->router))
		return true;
	union socket_addr to = socket_addr_of(router, DISCARD_PORT);
	SCOPED_FD const int fd = socket(to.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	if (setsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &t->link_index, sizeof t->link_index) != 0)
		return false;
	if (sendto(fd, "", 0, 0, &to.any, sizeof to) != 0)
		return false;
	for (int waited_ms = 0; waited_ms < ROUND_MS; waited_ms += 10) {
		clock_sleep(10);
		if (neighbor_lookup((uint32_t)t->link_index, router, t->router))
			return true;
	}
	return false;
}

// Returns false if the interface with the address `own` has no default route.
static bool find_route(const struct ip_addr *own, struct default_route *ret_route)
{
	struct machine_network n = {};
	struct error err = {};
	bool is_found = false;
	const bool is_read = network_read(&n, &err) == 0;
	*ret_route = n.routes[!ip_addr_is_v4(own)];
	for (uint32_t i = 0; is_read && i < n.n_addresses; i++)
		is_found |= ip_addr_equal(&n.addresses[i].prefix.addr, own) &&
		            strcmp(n.addresses[i].interface, ret_route->interface) == 0;
	memory_free(n.addresses);
	return is_found && !ip_addr_is_unspecified(&ret_route->gateway);
}

// ---- the test ----

static enum reply_verdict verdict_of(const bool is_back[N_TESTS])
{
	if (is_back[UNSEEN])
		return is_back[FROM_VIP] ? REPLIES_PASS : REPLIES_NEED_OWN_SOURCE;
	return is_back[SEEN_BY_OWN_FILTER] ? REPLIES_NEED_STATE : REPLIES_DOUBTFUL;
}

struct reply_test reply_test_run(const struct ip_addr *own, const struct ip_addr *vip)
{
	struct tester t = { .own = *own, .vip = vip, .is_back[FROM_VIP] = vip == nullptr };
	struct default_route route;
	if (!find_route(own, &route))
		return (struct reply_test){ REPLIES_UNTESTED };
	t.link_index = (int)if_nametoindex(route.interface);
	t.token = (uint32_t)hash_mix64(clock_ms(CLOCK_REALTIME) << 22 ^ (uint64_t)getpid()) | 1u << 31;
	bool is_valid = open_socket(&t) && resolve_router(&t, &route.gateway);
	for (int round = 0; is_valid && round < ROUNDS && !are_all_back(&t); round++) {
		is_valid = send_round(&t);
		receive_round(&t);
	}
	if (t.fd >= 0)
		close(t.fd);
	if (!is_valid || !t.is_back[SEEN_BY_ALL])
		return (struct reply_test){ REPLIES_UNTESTED };
	return (struct reply_test){ verdict_of(t.is_back), !t.is_back[TUNNELLED] };
}

const char *reply_test_fault(enum reply_verdict verdict)
{
	if (verdict == REPLIES_NEED_STATE)
		return "a stateful firewall in front of this server drops its replies to clients that arrive at another server";
	if (verdict == REPLIES_NEED_OWN_SOURCE)
		return "a source filter in front of this server drops the replies that it sends from a VIP";
	return nullptr;
}
