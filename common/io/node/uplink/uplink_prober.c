#include "common/io/node/uplink/uplink_prober.h"

#include <net/if.h>
#include <netpacket/packet.h>
#include <unistd.h>

#include "common/io/os/socket_address.h"
#include "common/io/node/uplink/neighbor_lookup.h"
#include "common/packet/checksum.h"
#include "common/packet/mtu.h"
#include "common/packet/nd.h"
#include "common/packet/sample_packet.h"

enum {
	GATEWAYS_MAX = PROOF_PEERS_MAX / 2,
	REPLIES_MAX = 256, // the most replies that one step reads
	TYPE_FILTER = 1, // ICMP_FILTER and ICMP6_FILTER, whose headers clash with ours; a set bit blocks its type
};

static bool uses_ip6(const struct uplink_prober *p)
{
	return !ip_addr_is_v4(&p->source);
}

static const char *interface_of(const struct uplink_prober *p)
{
	return p->config.node->uplink_is_shared ? p->config.node->uplink_interface : p->config.node->tap;
}

static void add_peer(struct uplink_prober *p, const struct ip_addr *addr, uint32_t n_max)
{
	if (p->n_peers < n_max && ip_addr_is_v4(addr) != uses_ip6(p))
		p->peers[p->n_peers++] = *addr;
}

static struct ip_addr link_local_of(struct netlink *nl, const char *interface)
{
	struct netlink_link link;
	struct ip_addr addr = {};
	struct error err = {};
	if (netlink_get_link(nl, interface, &link, &err) == 0)
		nd_link_local((const struct mac *)link.mac, addr.bytes);
	return addr;
}

// Asks only the link's gateway, since the way to a manager could take either link.
static void probe_link(struct uplink_prober *p, uint32_t link_idx, struct ip_addr source)
{
	p->source = source;
	add_peer(p, &p->config.node->links[link_idx].gateways[uses_ip6(p)], GATEWAYS_MAX);
	uplink_proof_init(&p->proof, p->n_peers);
}

void uplink_prober_init(struct uplink_prober *p, const struct uplink_prober_config *config, uint32_t link_idx,
                        bool is_ip6, struct netlink *nl)
{
	const struct node_config *node = config->node;
	const struct ip_prefix *own = node_config_address(node, is_ip6);
	*p = (struct uplink_prober){ .proof.result = PROOF_OFF, .config = *config, .echo_fd = -1, .frame_fd = -1 };
	if (!node->uplink_proof)
		return;
	if (node_config_is_unnumbered(node) && is_ip6)
		probe_link(p, link_idx, link_local_of(nl, node->tap));
	if (node_config_is_unnumbered(node) || own == nullptr)
		return;
	if (node->n_links > 0) {
		probe_link(p, link_idx, node->links[link_idx].addresses[is_ip6].addr);
		return;
	}
	p->source = own->addr;
	for (uint32_t i = 0; i < node->n_gateways; i++)
		add_peer(p, &node->gateways[i], GATEWAYS_MAX);
	uplink_proof_init(&p->proof, p->n_peers);
	for (uint32_t i = 0; i < node->n_managers; i++) {
		struct ip_addr manager;
		uint16_t port;
		if (ip_endpoint_parse(node->managers[i], &manager, &port, nullptr) == 0 && !netlink_is_local(nl, &manager))
			add_peer(p, &manager, PROOF_PEERS_MAX);
	}
}

static void close_echo_socket(struct uplink_prober *p)
{
	if (p->echo_fd >= 0)
		close(p->echo_fd);
	p->echo_fd = -1;
}

void uplink_prober_fini(struct uplink_prober *p)
{
	close_echo_socket(p);
	if (p->frame_fd >= 0)
		close(p->frame_fd);
}

// ---- Requests ----

static bool set_option(int fd, int level, int name, int value)
{
	return setsockopt(fd, level, name, &value, sizeof value) == 0;
}

// The socket never fragments, ignores the path MTU that the kernel has learned, and receives only echo replies.
static bool configure_echo_socket(int fd, bool is_ip6)
{
	uint32_t filter[8];
	if (!is_ip6)
		return set_option(fd, SOL_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE) &&
		       set_option(fd, SOL_IP, IP_RECVFRAGSIZE, 1) &&
		       set_option(fd, SOL_RAW, TYPE_FILTER, ~(1 << ICMP_ECHO_REPLY));
	memset(filter, 0xff, sizeof filter);
	filter[ICMP6_ECHO_REPLY / 32] &= ~(1u << ICMP6_ECHO_REPLY % 32);
	return set_option(fd, SOL_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE) &&
	       set_option(fd, SOL_IPV6, IPV6_DONTFRAG, 1) && set_option(fd, SOL_IPV6, IPV6_RECVFRAGSIZE, 1) &&
	       setsockopt(fd, SOL_ICMPV6, TYPE_FILTER, filter, sizeof filter) == 0;
}

static void open_echo_socket(struct uplink_prober *p)
{
	const struct sockaddr_storage own = socket_address_of(&p->source, 0);
	const char *interface = interface_of(p);
	p->echo_fd =
		socket(own.ss_family, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, uses_ip6(p) ? IPPROTO_ICMPV6 : IPPROTO_ICMP);
	if (p->echo_fd < 0 || !configure_echo_socket(p->echo_fd, uses_ip6(p)) ||
	    setsockopt(p->echo_fd, SOL_SOCKET, SO_BINDTODEVICE, interface, (socklen_t)strlen(interface)) != 0 ||
	    bind(p->echo_fd, (const struct sockaddr *)&own, sizeof own) != 0)
		close_echo_socket(p);
}

// Only a packet socket sends a frame that is longer than its packet.
static void send_padded(struct uplink_prober *p, const struct ip_addr *peer, const uint8_t *packet)
{
	struct sockaddr_ll to = { .sll_family = AF_PACKET,
		                      .sll_protocol = be16_from(uses_ip6(p) ? ETHER_IP6 : ETHER_IP4),
		                      .sll_ifindex = (int)if_nametoindex(interface_of(p)),
		                      .sll_halen = MAC_BYTES };
	if (!neighbor_lookup((uint32_t)to.sll_ifindex, peer, to.sll_addr))
		return;
	if (p->frame_fd < 0)
		p->frame_fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (p->frame_fd >= 0)
		(void)sendto(p->frame_fd, packet, p->config.long_bytes, 0, (const struct sockaddr *)&to, sizeof to);
}

// All requests have one identifier, so that a firewall which tracks connections accepts the reply to a padded one.
static void send_request(struct uplink_prober *p, const struct ip_addr *peer, enum echo_kind kind, uint16_t seq)
{
	const struct sample_packet sample = { .src = p->source.bytes,
		                                  .dst = peer->bytes,
		                                  .src_port = p->config.echo_id,
		                                  .protocol = IP_PROTO_ICMP,
		                                  .is_ip6 = uses_ip6(p) };
	const struct sockaddr_storage to = socket_address_of(peer, 0);
	uint8_t packet[MTU_MAX] = {}; // the zeros of a full request leave the checksum right
	const size_t ip_bytes = sample_packet_write(packet, &sample) - sizeof(struct icmp_header);
	struct icmp_header *echo = (struct icmp_header *)(packet + ip_bytes);
	echo->seq = be16_from(seq);
	echo->checksum = checksum_update16(echo->checksum, 0, echo->seq);
	if (kind == ECHO_PADDED)
		send_padded(p, peer, packet);
	else
		(void)sendto(p->echo_fd, echo, kind == ECHO_FULL ? p->config.long_bytes - ip_bytes : sizeof *echo, 0,
		             (const struct sockaddr *)&to, sizeof to);
}

// ---- Replies ----

// Handles one echo reply. Returns false if no reply is left.
static bool receive_reply(struct uplink_prober *p)
{
	uint8_t start[128] = {};
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
	struct sockaddr_storage from = {};
	struct iovec part = { start, sizeof start };
	struct msghdr h = { .msg_name = &from,
		                .msg_namelen = sizeof from,
		                .msg_iov = &part,
		                .msg_iovlen = 1,
		                .msg_control = control,
		                .msg_controllen = sizeof control };
	const ssize_t n = recvmsg(p->echo_fd, &h, MSG_TRUNC);
	if (n < 0)
		return false;
	// The kernel includes the header of IPv4, but not that of IPv6. It adds a control message only after a reassembly.
	const struct icmp_header *echo = (const void *)(start + (uses_ip6(p) ? 0 : 4 * (start[0] & 0xf)));
	const bool is_whole = n + (uses_ip6(p) ? IP6_BYTES : 0) == p->config.node->mtu && CMSG_FIRSTHDR(&h) == nullptr;
	const struct ip_addr sender = socket_address_ip(&from);
	for (uint32_t i = 0; i < p->n_peers; i++)
		if (be16_to(echo->id) == p->config.echo_id && ip_addr_equal(&sender, &p->peers[i]))
			uplink_proof_on_reply(&p->proof, i, be16_to(echo->seq), is_whole);
	return true;
}

void uplink_prober_step(struct uplink_prober *p, struct mono_time now)
{
	uint16_t seq;
	for (int i = 0; p->echo_fd >= 0 && i < REPLIES_MAX; i++)
		if (!receive_reply(p))
			break;
	if (!uplink_proof_step(&p->proof, now)) {
		close_echo_socket(p);
		return;
	}
	if (p->echo_fd < 0)
		open_echo_socket(p);
	for (uint32_t i = 0; p->echo_fd >= 0 && i < p->n_peers; i++)
		for (enum echo_kind kind = ECHO_FULL; kind < ECHO_KINDS; kind++)
			if (uplink_proof_request(&p->proof, i, kind, &seq))
				send_request(p, &p->peers[i], kind, seq);
}
