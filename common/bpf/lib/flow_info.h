// A packet's flow info for the flow cache: its key, its size, and whether it is plain enough for the filters to carry.
#pragma once

#include "common/bpf/lib/cache.h"
#include "common/packet/ecn.h"

enum {
	TCP_BYTES = sizeof(struct tcp_header),
	UDP_BYTES = sizeof(struct udp_header),
	PADDING_MAX = 24, // the most padding behind a short packet in an Ethernet frame
};

// The flags for adding and removing a tunnel's header. A NIC that merges segments may vouch for the result, and leave a
// wrong checksum in it. The kernel must keep that verdict, which still holds, since our tunnels have no L4 checksum.
#define TUNNEL_ROOM_FLAGS (BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_NO_CSUM_RESET)

// The flow info: the facts that the cache needs about a packet beyond a struct packet.
struct flow_info {
	struct cache_key key; // the key of the packet's flow
	__u64 hash;
	__u32 total; // bytes from the IP header on
	__u32 seq;
	__u32 ack;
	__u8 header_bytes; // the IP and L4 headers, which each packet of a large frame repeats
	__u8 flags; // TCP's flags
	__u8 tos;
};

// The beginning of an IP header of either family.
union ip_start {
	__u8 bytes[10];
	__be16 words[4];
};

// Initializes a packet's flow info with its key and hash. Returns false if there is no cache or the packet has no key.
// Such a packet needs no punt sequence number.
static __always_inline FLATTEN bool flow_info_init(struct flow_info *info, const struct packet *p,
                                                   enum cache_action action)
{
	const struct cache_head *head = find_head();
	if (head == nullptr)
		return false;
	if (!has_ports(p) || p->fragment == LATER_FRAGMENT)
		return false;
	if (p->is_ip6 != addr_is_ip6(&p->dst)) // a mapped address must not pass for one of IPv4
		return false;
	*info = (struct flow_info){
		.key = { .ports = join_ports(p->l4.src_port, p->l4.dst_port), .protocol = p->protocol, .action = action }
	};
	__builtin_memcpy(info->key.src, &p->src, sizeof info->key.src);
	__builtin_memcpy(info->key.dst, &p->dst, sizeof info->key.dst);
	info->hash = cache_hash(&info->key, head->seed);
	return true;
}

// Returns the packet's length according to its IP header, including that header.
static __always_inline __u32 total_of(const union ip_start *ip, const struct packet *p)
{
	if (p->is_ip6)
		return IP6_BYTES + bpf_ntohs(ip->words[2]);
	return bpf_ntohs(ip->words[1]);
}

// Returns true if the packet that begins at `off` is no fragment, and has no options or extension headers.
static __always_inline bool is_plain(const union ip_start *ip, const struct packet *p, __u32 off)
{
	const __u8 version = p->is_ip6 ? 6 : 4;
	if (ip->bytes[0] >> 4 != version)
		return false;
	return p->fragment == WHOLE && p->l4_off == off + ip_bytes(p);
}

// Returns true if this header is that of a whole TCP segment, and has no options.
static __always_inline bool is_plain_tcp4(const struct iphdr *ip)
{
	if (ip->version != 4 || ip->ihl != IP4_BYTES / 4 || ip->protocol != IPPROTO_TCP)
		return false;
	return (ip->frag_off & bpf_htons(IP4_OFFSET_MASK | IP4_MORE_FRAGMENTS)) == 0;
}

static __always_inline bool is_plain_tcp6(const struct ipv6hdr *ip)
{
	return ip->version == 6 && ip->nexthdr == IPPROTO_TCP;
}

// Fills in the header length and TCP's fields of the flow info. Returns false if the TCP header is malformed, or if UDP
// over IPv6 has no checksum.
static __always_inline bool measure_l4(struct frame f, const struct packet *p, struct flow_info *info)
{
	struct segment spare;
	if (p->protocol == IPPROTO_UDP) {
		const __be16 checksum = p->l4.echo_sequence; // they lie in the same place
		info->header_bytes = ip_bytes(p) + UDP_BYTES;
		return checksum != 0 || !p->is_ip6;
	}
	const struct segment *s = HEADER(f, p->l4_off, &spare);
	if (s == nullptr)
		return false;
	const __u32 tcp_bytes = (s->data_offset >> 4) * 4;
	info->header_bytes = ip_bytes(p) + tcp_bytes;
	info->seq = bpf_ntohl(s->seq);
	info->ack = bpf_ntohl(s->ack);
	info->flags = s->flags;
	return tcp_bytes >= TCP_BYTES;
}

// Returns the length of the frame. Under XDP, that covers only the first buffer.
static __always_inline __u32 frame_bytes(struct frame f)
{
	return f.is_xdp ? (__u32)(first_buffer_end(f) - frame_start(f)) : f.skb->len;
}

// Checks a packet's length against its headers and its frame. Returns the reason to punt the packet, or PUNT_NONE.
static __always_inline enum punt_reason check_length(struct frame f, __u32 off, const struct flow_info *info)
{
	if (info->total < info->header_bytes)
		return PUNT_HEADER;
	const __u32 padding_max = segment_bytes(f) != 0 ? 0 : PADDING_MAX;
	if (frame_bytes(f) - off - info->total > padding_max)
		return PUNT_HEADER;
	if (info->total > UINT16_MAX - IP6_BYTES) // no tunnel has room for it
		return PUNT_LARGE_FRAME;
	return PUNT_NONE;
}

// Checks the headers of the packet that begins at `off`, and fills in the rest of its flow info.
// Returns the reason to punt the packet, or PUNT_NONE.
static __always_inline enum punt_reason measure_packet(struct frame f, const struct packet *p, __u32 off,
                                                       struct flow_info *info)
{
	union ip_start spare;
	if (p->fragment != WHOLE)
		return PUNT_FRAGMENT;
	const union ip_start *ip = HEADER(f, off, &spare);
	if (ip == nullptr || !is_plain(ip, p, off))
		return PUNT_HEADER;
	info->total = total_of(ip, p);
	info->tos = ip_tos(ip->bytes);
	if (!measure_l4(f, p, info))
		return PUNT_HEADER;
	return check_length(f, off, info);
}

// Calls measure_packet for a frame under tc.
static __always_inline enum punt_reason measure(struct __sk_buff *skb, const struct packet *p, __u32 off,
                                                struct flow_info *info)
{
	return measure_packet(TC_FRAME(skb), p, off, info);
}

static __always_inline bool is_large_udp(const struct __sk_buff *skb, const struct packet *p)
{
	return skb->gso_size != 0 && p->protocol == IPPROTO_UDP;
}

static __always_inline bool is_within_mtu(const struct flow_info *info, __u32 gso_size, __u32 mtu)
{
	if (info->total <= mtu)
		return true;
	return gso_size != 0 && info->header_bytes + gso_size <= mtu;
}

// Returns true if the packet, or each segment of a large frame, is within the MTU.
static __always_inline bool fits(const struct __sk_buff *skb, const struct flow_info *info, __u32 mtu)
{
	return is_within_mtu(info, skb->gso_size, mtu);
}

// Returns the number of packets that a frame stands for.
static __always_inline __u32 packets_of(const struct __sk_buff *skb, const struct flow_info *info)
{
	const __u32 payload = info->total - info->header_bytes;
	const __u32 size = skb->gso_size;
	if (size == 0 || payload <= size)
		return 1;
	return 1 + (payload - 1) / size;
}

// Returns the total length of the `n_packets` that a frame stands for, each with its own headers.
static __always_inline __u32 bytes_of(const struct flow_info *info, __u32 n_packets)
{
	return info->total + (n_packets - 1) * info->header_bytes;
}

// Adds a frame's packets and bytes to the entry's counts. Returns the number of packets.
static __always_inline __u32 count_carried(const struct __sk_buff *skb, struct cache_entry *e,
                                           const struct flow_info *info)
{
	const __u32 n = packets_of(skb, info);
	ATOMIC_ADD(&e->counts.packets, n);
	ATOMIC_ADD(&e->counts.bytes, bytes_of(info, n));
	return n;
}
