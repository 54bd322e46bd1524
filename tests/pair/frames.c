#include "tests/pair/frames.h"

#include "common/packet/arp.h"
#include "common/packet/nd.h"
#include "tests/pair/lan.h"

#include <netinet/ip.h>
#include <netinet/ip6.h>

enum { TYPE_IP4 = 0x0800, TYPE_ARP = 0x0806, TYPE_IP6 = 0x86dd };

static int ether_type(const uint8_t *frame)
{
	return frame[ETH_BYTES - 2] << 8 | frame[ETH_BYTES - 1];
}

static struct ip_addr read_addr(const uint8_t *frame, size_t offset4, size_t offset6)
{
	struct ip_addr addr = ip_addr_from_v4(0);
	if (ether_type(frame) == TYPE_IP6)
		memcpy(addr.bytes, frame + ETH_BYTES + offset6, 16);
	else
		memcpy(addr.bytes + 12, frame + ETH_BYTES + offset4, 4);
	return addr;
}

struct ip_addr frame_src(const uint8_t *frame)
{
	return read_addr(frame, offsetof(struct ip, ip_src), offsetof(struct ip6_hdr, ip6_src));
}

struct ip_addr frame_dst(const uint8_t *frame)
{
	return read_addr(frame, offsetof(struct ip, ip_dst), offsetof(struct ip6_hdr, ip6_dst));
}

bool frame_is_arp(const uint8_t *frame)
{
	return ether_type(frame) == TYPE_ARP;
}

bool frame_is_tunnel(const uint8_t *frame)
{
	uint8_t protocol = 0;
	if (ether_type(frame) == TYPE_IP4)
		protocol = frame[ETH_BYTES + offsetof(struct ip, ip_p)];
	if (ether_type(frame) == TYPE_IP6)
		protocol = frame[ETH_BYTES + offsetof(struct ip6_hdr, ip6_nxt)];
	return protocol == IPPROTO_IPIP || protocol == IPPROTO_IPV6;
}

// Its texts last until the next call.
static struct test_tuple reverse_tuple(const struct server *sender, const uint8_t *frame, const struct parsed *p)
{
	static char texts[2][IP_ADDR_TEXT_BYTES];
	const struct ip_addr src = frame_src(frame);
	const struct ip_addr dst = frame_dst(frame);
	return (struct test_tuple){ .src = ip_addr_format(&dst, texts[0]),
		                        .dst = ip_addr_format(&src, texts[1]),
		                        .src_port = ntohs(p->dst_port),
		                        .dst_port = ntohs(p->src_port),
		                        .src_mac = sender != NULL ? &sender->mac : &router_mac,
		                        .dst_mac = &router_mac };
}

struct test_frame frame_answer_tcp(const struct server *sender, const uint8_t *frame, const struct parsed *p,
                                   uint8_t flags)
{
	const struct tcp_header *segment = (const struct tcp_header *)(frame + p->l4_off);
	const struct test_tuple tuple = reverse_tuple(sender, frame, p);
	struct test_frame f = test_tcp(&tuple, flags, NULL, 0);
	struct tcp_header *answer = (struct tcp_header *)(test_data(&f) + f.len) - 1;
	answer->seq = segment->ack;
	answer->ack = htonl(ntohl(segment->seq) + ((segment->flags & (TCP_SYN | TCP_FIN)) != 0));
	test_fix_checksums(&f);
	return f;
}

struct test_frame frame_answer_udp(const struct server *sender, const uint8_t *frame, const struct parsed *p,
                                   bool is_open)
{
	enum { UNREACHABLE4 = 3, PORT4 = 3, UNREACHABLE6 = 1, PORT6 = 4 };
	const struct test_tuple tuple = reverse_tuple(sender, frame, p);
	if (is_open)
		return test_udp(&tuple, NULL, 1);
	if (p->is_ip6)
		return test_icmp(&tuple, UNREACHABLE6, PORT6, 0, 0, frame + p->l3_off, p->l3_bytes);
	return test_icmp(&tuple, UNREACHABLE4, PORT4, 0, 0, frame + p->l3_off, p->l3_bytes);
}

bool frame_parse_nd(const uint8_t *frame, uint32_t n, struct nd_info *ret_nd)
{
	struct parsed p;
	return test_parse(frame, n, &p) == DROP_NONE && nd_is_nd(frame, &p) && nd_parse(frame, &p, ret_nd) == DROP_NONE;
}

void frame_answer_neighbor(struct server *sender, const uint8_t *frame, uint32_t n)
{
	const struct ip_addr *own = sender != NULL ? sender->addrs : router_addrs;
	const struct mac *mac = sender != NULL ? &sender->mac : &router_mac;
	uint8_t answer[ND_FRAME_BYTES_MAX];
	struct arp_info arp;
	struct nd_info nd;
	if (frame_is_arp(frame) && arp_parse(frame, n, &arp) == DROP_NONE) {
		if (arp.operation != ARP_REQUEST || arp.target_ip != ip_addr_to_v4(&own[0]))
			return;
		memcpy(answer, frame, ARP_FRAME_BYTES);
		arp_write_reply(answer, mac);
		lan_send(sender, answer, ARP_FRAME_BYTES);
	} else if (frame_parse_nd(frame, n, &nd)) {
		if (nd.type != ICMP6_NEIGHBOR_SOLICITATION || memcmp(nd.target, &own[1], sizeof nd.target) != 0)
			return;
		nd_write_advertisement(answer, mac, &nd, (const struct mac *)(frame + MAC_BYTES), ND_HOST, false);
		lan_send(sender, answer, ND_ADVERTISEMENT_BYTES);
	}
}
