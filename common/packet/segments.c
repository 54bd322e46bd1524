#include "common/packet/segments.h"

#include <stddef.h>
#include <string.h>

#include "common/packet/checksum.h"
#include "common/packet/parse.h"

enum {
	FLAGS_OF_LAST = TCP_FIN | TCP_PSH,
	FLAGS_OF_NONE = TCP_SYN | TCP_RST, // what stands for no data
	LENGTH_MAX = UINT16_MAX, // of an IPv4 packet, and of what an IPv6 header has behind it
};

// ---- reading the frame

static bool read_ip4(struct segments *s, const uint8_t *frame, uint32_t headers_bytes, uint32_t *ret_l3_bytes)
{
	const struct ip4_header *ip = (const struct ip4_header *)(frame + s->l3_off);
	if (headers_bytes < (uint32_t)s->l3_off + IP4_BYTES || ip->version_ihl >> 4 != 4)
		return false;
	const uint32_t ip_bytes = (ip->version_ihl & 0x0fu) * 4u;
	s->l4_off = (uint16_t)(s->l3_off + ip_bytes);
	*ret_l3_bytes = be16_to(ip->total_length);
	return ip_bytes >= IP4_BYTES && ip->protocol == IP_PROTO_TCP &&
	       (ip->fragment & be16_from(IP4_MORE_FRAGMENTS | IP4_OFFSET_MASK)) == 0;
}

static bool read_ip6(struct segments *s, const uint8_t *frame, uint32_t headers_bytes, uint32_t *ret_l3_bytes)
{
	const struct ip6_header *ip = (const struct ip6_header *)(frame + s->l3_off);
	if (headers_bytes < (uint32_t)s->l3_off + IP6_BYTES || frame[s->l3_off] >> 4 != 6)
		return false;
	struct ip6_walk walk = { .off = s->l3_off + IP6_BYTES, .next_header = ip->next_header, .is_first = true };
	if (ip6_walk_extensions(frame, headers_bytes, &walk) != DROP_NONE || walk.next_header != IP_PROTO_TCP)
		return false;
	s->l4_off = (uint16_t)walk.off;
	*ret_l3_bytes = IP6_BYTES + be16_to(ip->payload_length);
	return true;
}

// Is there a tunnel's header, and of which family is what follows it?
static bool skip_outer(struct segments *s, const uint8_t *frame, uint32_t headers_bytes, bool *is_ip6)
{
	const uint8_t *outer = frame + ETH_BYTES;
	const uint32_t outer_bytes = *is_ip6 ? IP6_BYTES : IP4_BYTES;
	if (headers_bytes < ETH_BYTES + outer_bytes)
		return false;
	const uint8_t protocol =
		*is_ip6 ? ((const struct ip6_header *)outer)->next_header : ((const struct ip4_header *)outer)->protocol;
	if (!ip_protocol_is_tunnel(protocol))
		return true;
	s->outer_off = ETH_BYTES;
	s->l3_off = (uint16_t)(ETH_BYTES + outer_bytes);
	*is_ip6 = protocol == IP_PROTO_IP6;
	return true;
}

// The sum of what is the same in all packets.
static uint32_t sum_headers(const struct segments *s, bool is_ip6)
{
	const uint8_t *l4 = s->headers + s->l4_off;
	const struct tcp_header *tcp = (const struct tcp_header *)l4;
	const uint8_t *ip = s->headers + s->l3_off;
	uint32_t sum = is_ip6 ? checksum_add(ip + offsetof(struct ip6_header, src), 32, 0)
	                      : checksum_add(ip + offsetof(struct ip4_header, src), 8, 0);
	sum = checksum_add(l4, offsetof(struct tcp_header, seq), sum + be16_from(IP_PROTO_TCP));
	sum = checksum_add(&tcp->ack, 4, sum) + tcp->window;
	return checksum_add(tcp + 1, s->headers_bytes - s->l4_off - (uint32_t)sizeof *tcp, sum + tcp->urgent);
}

bool segments_begin(struct segments *s, const uint8_t *frame, uint32_t headers_bytes, uint32_t frame_bytes,
                    uint16_t segment_bytes)
{
	uint32_t l3_bytes;
	*s = (struct segments){ .headers = frame, .l3_off = ETH_BYTES, .segment_bytes = segment_bytes };
	if (headers_bytes < ETH_BYTES || headers_bytes > frame_bytes || segment_bytes == 0)
		return false;
	bool is_ip6 = frame_ether_type(frame) == be16_from(ETHER_IP6);
	if ((!is_ip6 && frame_ether_type(frame) != be16_from(ETHER_IP4)) || !skip_outer(s, frame, headers_bytes, &is_ip6) ||
	    !(is_ip6 ? read_ip6(s, frame, headers_bytes, &l3_bytes) : read_ip4(s, frame, headers_bytes, &l3_bytes)))
		return false;
	const struct tcp_header *tcp = (const struct tcp_header *)(frame + s->l4_off);
	if (headers_bytes < s->l4_off + sizeof *tcp || (tcp->flags & FLAGS_OF_NONE) != 0)
		return false;
	s->headers_bytes = (uint16_t)(s->l4_off + (tcp->data_offset >> 4) * 4u);
	const uint32_t end = s->l3_off + l3_bytes;
	if (s->headers_bytes < s->l4_off + sizeof *tcp || s->headers_bytes > headers_bytes || s->headers_bytes > end ||
	    end > frame_bytes)
		return false;
	s->payload_left = end - s->headers_bytes;
	s->n_left = s->payload_left == 0 ? 1 : (s->payload_left + segment_bytes - 1) / segment_bytes;
	s->headers_sum = sum_headers(s, is_ip6);
	return s->n_left <= SEGMENTS_MAX;
}

// ---- writing the packets

// Copies and sums in one pass; the compiler makes vectors of it.
static uint32_t copy_and_add(uint8_t *restrict to, const uint8_t *restrict from, uint32_t n)
{
	uint32_t sum = 0;
	uint32_t i = 0;
	for (; i + 2 <= n; i += 2) {
		uint16_t word = load16(from + i);
		store16(to + i, word);
		sum += word;
	}
	if (i < n) {
		to[i] = from[i];
		sum += from[i];
	}
	return sum;
}

void segments_copy(struct segments *s, uint8_t *packet, const uint8_t *payload, uint32_t n)
{
	uint32_t sum = copy_and_add(packet + s->headers_bytes + s->n_copied, payload, n);
	if (s->n_copied % 2 != 0) // its bytes are the others ones of their words (RFC 1071 section 2 (B))
		sum = __builtin_bswap16(checksum_fold(sum));
	s->sum = checksum_join(s->sum, sum);
	s->n_copied += n;
}

static void put16(be16 *at, be16 value, be16 *checksum)
{
	*checksum = checksum_update16(*checksum, *at, value);
	*at = value;
}

// `n_bytes`: the packet's, from this header on. Each one after the first has the next identification if they count.
static void end_ip(uint8_t *packet, uint32_t n_bytes, uint32_t idx)
{
	if (packet[0] >> 4 == 6) {
		((struct ip6_header *)packet)->payload_length = be16_from((uint16_t)(n_bytes - IP6_BYTES));
		return;
	}
	struct ip4_header *ip = (struct ip4_header *)packet;
	be16 total = ip->total_length, id = ip->id, checksum = ip->checksum;
	put16(&total, be16_from((uint16_t)n_bytes), &checksum);
	put16(&id, be16_from((uint16_t)(be16_to(id) + idx)), &checksum);
	ip->total_length = total;
	ip->id = id;
	ip->checksum = checksum;
}

static void end_tcp(const struct segments *s, struct tcp_header *tcp, uint32_t tcp_bytes)
{
	tcp->seq = be32_from(be32_to(tcp->seq) + s->idx * s->segment_bytes);
	if (s->idx > 0)
		tcp->flags &= (uint8_t)~TCP_CWR;
	if (s->n_left > 1)
		tcp->flags &= (uint8_t)~FLAGS_OF_LAST;
	uint32_t sum = checksum_join(s->headers_sum, s->sum);
	sum = checksum_join(sum, (uint32_t)be16_from((uint16_t)tcp_bytes) + load16(&tcp->data_offset));
	tcp->checksum = (be16)~checksum_fold(checksum_join(sum, tcp->seq));
}

uint32_t segments_end(struct segments *s, uint8_t *packet)
{
	const uint32_t n_bytes = s->headers_bytes + s->n_copied;
	memcpy(packet, s->headers, s->headers_bytes);
	if (s->outer_off != 0)
		end_ip(packet + s->outer_off, n_bytes - s->outer_off, 0);
	end_ip(packet + s->l3_off, n_bytes - s->l3_off, s->idx);
	end_tcp(s, (struct tcp_header *)(packet + s->l4_off), n_bytes - s->l4_off);
	s->payload_left -= s->n_copied;
	s->n_copied = 0;
	s->sum = 0;
	s->idx++;
	s->n_left--;
	return n_bytes;
}

void segments_rejoin(const struct segments *s, uint8_t *headers, uint32_t n_bytes, uint8_t last_flags)
{
	if (s->outer_off != 0)
		end_ip(headers + s->outer_off, n_bytes - s->outer_off, 0);
	end_ip(headers + s->l3_off, n_bytes - s->l3_off, 0);
	((struct tcp_header *)(headers + s->l4_off))->flags |= last_flags & FLAGS_OF_LAST;
}

// ---- merging

static struct segment read_tcp(struct segment s, uint32_t l4_bytes, bool is_padded)
{
	const struct tcp_header *tcp = (const struct tcp_header *)(s.frame + s.l4_off);
	const uint32_t tcp_bytes = l4_bytes < sizeof *tcp ? 0 : (tcp->data_offset >> 4) * 4u;
	if (tcp_bytes < sizeof *tcp || tcp_bytes > l4_bytes)
		return s;
	s.headers_bytes = (uint8_t)(s.l4_off + tcp_bytes);
	s.payload_bytes = (uint16_t)(l4_bytes - tcp_bytes);
	const bool is_plain = s.payload_bytes > 0 && !is_padded && (tcp->flags & (FLAGS_OF_NONE | TCP_URG)) == 0;
	s.kind = is_plain ? SEGMENT_PLAIN : SEGMENT_ALONE;
	return s;
}

static struct segment read_segment4(struct segment s, uint32_t len)
{
	const struct ip4_header *ip = (const struct ip4_header *)(s.frame + ETH_BYTES);
	const uint32_t total = len < ETH_BYTES + IP4_BYTES ? 0 : be16_to(ip->total_length);
	if (total < IP4_BYTES || total > len - ETH_BYTES)
		return s;
	if (ip->protocol != IP_PROTO_TCP) {
		s.kind = SEGMENT_NONE;
		return s;
	}
	if (ip->version_ihl != 0x45 || (ip->fragment & be16_from(IP4_MORE_FRAGMENTS | IP4_OFFSET_MASK)) != 0)
		return s;
	s.l4_off = ETH_BYTES + IP4_BYTES;
	return read_tcp(s, total - IP4_BYTES, total != len - ETH_BYTES);
}

static struct segment read_segment6(struct segment s, uint32_t len)
{
	const struct ip6_header *ip = (const struct ip6_header *)(s.frame + ETH_BYTES);
	if (len < ETH_BYTES + IP6_BYTES)
		return s;
	const uint32_t l4_bytes = be16_to(ip->payload_length);
	if (l4_bytes > len - ETH_BYTES - IP6_BYTES)
		return s;
	if (ip->next_header == IP_PROTO_UDP || ip->next_header == IP_PROTO_ICMP6)
		s.kind = SEGMENT_NONE;
	if (ip->next_header != IP_PROTO_TCP)
		return s;
	s.l4_off = ETH_BYTES + IP6_BYTES;
	s.is_ip6 = true;
	return read_tcp(s, l4_bytes, l4_bytes != len - ETH_BYTES - IP6_BYTES);
}

struct segment segment_read(uint8_t *frame, uint32_t len)
{
	struct segment s = { .kind = SEGMENT_UNREADABLE };
	s.frame = frame;
	if (len >= ETH_BYTES && frame_ether_type(frame) == be16_from(ETHER_IP4))
		return read_segment4(s, len);
	if (len >= ETH_BYTES && frame_ether_type(frame) == be16_from(ETHER_IP6))
		return read_segment6(s, len);
	s.kind = SEGMENT_NONE;
	return s;
}

static bool is_same_flow(const struct segment *a, const struct segment *b)
{
	if (a->is_ip6 != b->is_ip6 || load32(a->frame + a->l4_off) != load32(b->frame + b->l4_off))
		return false;
	const uint32_t n = a->is_ip6 ? 32 : 8; // both addresses, which are in front of the ports
	return memcmp(a->frame + a->l4_off - n, b->frame + b->l4_off - n, n) == 0;
}

// Of the TCP header and, over IPv4, the IP header.
static bool has_right_checksums(const struct segment *s)
{
	const uint32_t l4_bytes = s->headers_bytes - s->l4_off + s->payload_bytes;
	const uint8_t *l4 = s->frame + s->l4_off;
	const uint32_t n_addrs = s->is_ip6 ? 32 : 8;
	if (!s->is_ip6 && checksum_compute(s->frame + ETH_BYTES, IP4_BYTES) != 0)
		return false;
	if (s->is_checked)
		return true;
	uint32_t sum = checksum_add(l4 - n_addrs, n_addrs + l4_bytes, be16_from((uint16_t)l4_bytes));
	return checksum_fold(checksum_join(sum, be16_from(IP_PROTO_TCP))) == UINT16_MAX;
}

// Is all the same in front of the ports that cutting leaves as it is?
static bool has_same_ip(struct merged *m, const struct segment *next)
{
	const uint8_t *a = m->first.frame, *b = next->frame;
	if (memcmp(a, b, ETH_BYTES) != 0)
		return false;
	if (next->is_ip6) {
		const struct ip6_header *ip = (const struct ip6_header *)(a + ETH_BYTES);
		const struct ip6_header *other = (const struct ip6_header *)(b + ETH_BYTES);
		return ip->version_class_label == other->version_class_label && ip->hop_limit == other->hop_limit;
	}
	const struct ip4_header *ip = (const struct ip4_header *)(a + ETH_BYTES);
	const struct ip4_header *other = (const struct ip4_header *)(b + ETH_BYTES);
	if (ip->tos != other->tos || ip->ttl != other->ttl || ip->fragment != other->fragment)
		return false;
	const uint16_t step = (uint16_t)(be16_to(other->id) - be16_to(ip->id));
	if (m->n_packets == 1) // one that is never fragmented needs none (RFC 6864), and some senders do not count then
		m->id_step = step == 0 && (ip->fragment & be16_from(IP4_DONT_FRAGMENT)) != 0 ? 0 : 1;
	return step == (uint16_t)(m->id_step * m->n_packets);
}

static bool has_same_tcp(const struct merged *m, const struct segment *next)
{
	const struct tcp_header *tcp = (const struct tcp_header *)(m->first.frame + m->first.l4_off);
	const struct tcp_header *other = (const struct tcp_header *)(next->frame + next->l4_off);
	const uint32_t n_options = next->headers_bytes - next->l4_off - (uint32_t)sizeof *tcp;
	return next->headers_bytes == m->first.headers_bytes && other->ack == tcp->ack && other->window == tcp->window &&
	       be32_to(other->seq) == be32_to(tcp->seq) + m->payload_bytes && (other->flags & TCP_CWR) == 0 &&
	       ((other->flags ^ tcp->flags) & ~(TCP_CWR | FLAGS_OF_LAST)) == 0 &&
	       memcmp(tcp + 1, other + 1, n_options) == 0;
}

bool segment_is_last(const struct segment *s)
{
	return (s->frame[s->l4_off + offsetof(struct tcp_header, flags)] & FLAGS_OF_LAST) != 0;
}

void merged_begin(struct merged *m, const struct segment *first)
{
	*m = (struct merged){ .first = *first, .payload_bytes = first->payload_bytes, .n_packets = 1 };
	m->is_closed = segment_is_last(first);
}

enum merge_verdict merged_take(struct merged *m, const struct segment *next)
{
	if (!is_same_flow(&m->first, next))
		return MERGE_OTHER_FLOW;
	const bool fits = !m->is_closed && next->kind == SEGMENT_PLAIN && next->payload_bytes <= m->first.payload_bytes &&
	                  next->headers_bytes - ETH_BYTES + m->payload_bytes + next->payload_bytes <= LENGTH_MAX;
	m->is_closed = true;
	if (!fits || !has_same_ip(m, next) || !has_same_tcp(m, next) || !has_right_checksums(next))
		return MERGE_REFUSED;
	if (!m->is_checked && !has_right_checksums(&m->first))
		return MERGE_REFUSED;
	m->is_checked = true;
	m->last_flags = next->frame[next->l4_off + offsetof(struct tcp_header, flags)] & FLAGS_OF_LAST;
	m->is_closed = m->last_flags != 0 || next->payload_bytes < m->first.payload_bytes;
	m->payload_bytes += next->payload_bytes;
	m->n_packets++;
	return MERGE_TAKEN;
}

void merged_end(struct merged *m)
{
	if (m->n_packets == 1)
		return;
	end_ip(m->first.frame + ETH_BYTES, m->first.headers_bytes - ETH_BYTES + m->payload_bytes, 0);
	m->first.frame[m->first.l4_off + offsetof(struct tcp_header, flags)] |= m->last_flags;
}
