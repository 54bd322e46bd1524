#include "mux/dpdk/frame_uplink.h"

#include "common/dpdk/frame_checksum.h"
#include "common/packet/encap.h"
#include "mux/core/path/own_first.h"

// A packet that was cut out of a large frame is marked in the fields where a NIC would report a matching rule:
// hash.fdir has the frame's index in `kept`, the packet's place in the frame and its length.
#define IS_CUT RTE_MBUF_F_RX_FDIR_ID
#define IS_STUB RTE_MBUF_F_RX_FDIR_FLX // its TCP checksum is that of a payload of zeros

void frame_uplink_init(struct frame_uplink *u, struct frame_port *port, struct rte_mempool *pool)
{
	*u = (struct frame_uplink){ .port = port, .pool = pool };
}

void frame_uplink_begin_turn(struct frame_uplink *u, const struct mux_settings *stub_settings)
{
	for (; u->n_kept > 0; u->n_kept--)
		rte_pktmbuf_free(u->kept[u->n_kept - 1]);
	u->stub_settings = stub_settings;
}

void frame_uplink_fini(struct frame_uplink *u)
{
	frame_uplink_begin_turn(u, nullptr);
	rte_pktmbuf_free_bulk(u->received + u->first, u->n_received);
	rte_pktmbuf_free_bulk(u->waiting, u->n_waiting);
	u->n_received = u->n_waiting = 0;
}

// ---- receiving ----

static void leave_first(struct frame_uplink *u)
{
	u->first++;
	u->n_received--;
	u->cut_pool = nullptr;
}

// Begins to cut a large frame into packets. If they are too long for the worker's buffers, as from a client with jumbo
// frames, they get buffers from the frame's pool, so that the pipeline can answer them.
static bool begin_cut(struct frame_uplink *u, const struct rte_mbuf *large)
{
	u->cut_pool = u->pool;
	if (large_cut_begin(&u->cut, large, u->cut_pool))
		return true;
	u->cut_pool = large->pool;
	return large_cut_begin(&u->cut, large, u->cut_pool);
}

// Returns true if the frame's further packets need no payload in the pipeline. An outer IPv6 header can still make an
// IPv4 packet too long. With DF the pipeline then only answers, and the answer to the first packet is enough.
static bool may_cut_stubs(const struct frame_uplink *u)
{
	const struct segments *s = &u->cut.segments;
	if (u->stub_settings == nullptr || !u->port->takes_tunnels || s->outer_off != 0 ||
	    own_first_is_own(u->stub_settings, s->headers, s->headers_bytes))
		return false;
	const uint32_t l3_bytes = segments_packet_bytes_max(s) - ETH_BYTES;
	if (frame_ether_type(s->headers) == be16_from(ETHER_IP6))
		return l3_bytes + ENCAP6_BYTES <= u->stub_settings->mtu;
	const struct ip4_header *ip = (const struct ip4_header *)(s->headers + ETH_BYTES);
	return (ip->fragment & be16_from(IP4_DONT_FRAGMENT)) != 0 && l3_bytes + ENCAP_BYTES <= u->stub_settings->mtu;
}

// Like large_cut_next, but skips the payload.
static uint16_t cut_stubs(struct large_cut *c, struct rte_mempool *pool, struct rte_mbuf **stubs, uint16_t n)
{
	n = (uint16_t)RTE_MIN((uint32_t)n, c->segments.n_left);
	if (rte_pktmbuf_alloc_bulk(pool, stubs, n) != 0)
		return 0;
	for (uint16_t i = 0; i < n; i++) {
		struct rte_mbuf *m = stubs[i];
		c->segments.n_copied = segments_missing(&c->segments);
		c->part_off += c->segments.n_copied;
		m->pkt_len = m->data_len = (uint16_t)segments_end(&c->segments, rte_pktmbuf_mtod(m, uint8_t *));
		m->ol_flags = IS_STUB;
	}
	for (; c->part_off > c->part->data_len; c->part = c->part->next)
		c->part_off -= c->part->data_len;
	return n;
}

static uint16_t cut_next(struct frame_uplink *u, struct rte_mbuf **packets, uint16_t n)
{
	if (u->cut.segments.idx == 0)
		return large_cut_next(&u->cut, u->cut_pool, packets, 1);
	return may_cut_stubs(u) ? cut_stubs(&u->cut, u->cut_pool, packets, n)
	                        : large_cut_next(&u->cut, u->cut_pool, packets, n);
}

// Cuts up to n packets out of the first received frame, which is large, and returns their number.
static uint16_t cut_first(struct frame_uplink *u, struct rte_mbuf **packets, uint16_t n)
{
	struct rte_mbuf *large = u->received[u->first];
	uint16_t n_cut = 0;
	const bool is_readable = u->cut_pool != nullptr || begin_cut(u, large);
	u->kept[u->n_kept] = large; // it counts once it is cut to its end
	if (is_readable) {
		const uint32_t idx = u->cut.segments.idx;
		n_cut = cut_next(u, packets, n);
		for (uint16_t i = 0; i < n_cut; i++) {
			struct rte_mbuf *m = packets[i];
			m->ol_flags |= IS_CUT;
			m->tso_segsz = large->tso_segsz;
			m->hash.fdir.lo = u->n_kept;
			m->hash.fdir.hi = (idx + i) << 16 | m->data_len;
		}
	}
	if (n_cut > 0 && u->cut.segments.n_left > 0)
		return n_cut;
	u->n_unreadable += !is_readable;
	u->n_unbuffered += is_readable && n_cut == 0;
	leave_first(u);
	u->n_kept++;
	return n_cut;
}

static uint16_t give_received(struct frame_uplink *u, struct rte_mbuf **packets, uint16_t n)
{
	uint16_t n_given = 0;
	while (n_given < n && u->n_received > 0 && u->n_kept < FRAME_UPLINK_KEPT) {
		struct rte_mbuf *m = u->received[u->first];
		if (frame_is_large(m)) {
			n_given = (uint16_t)(n_given + cut_first(u, packets + n_given, (uint16_t)(n - n_given)));
			continue;
		}
		packets[n_given++] = m;
		leave_first(u);
	}
	return n_given;
}

static uint16_t receive_more(struct frame_uplink *u, struct rte_mbuf **packets, uint16_t n)
{
	const uint16_t n_received = frame_port_receive(u->port, packets, n < FRAME_UPLINK_BURST ? n : FRAME_UPLINK_BURST);
	uint16_t n_ordinary = 0;
	while (n_ordinary < n_received && !frame_is_large(packets[n_ordinary]))
		n_ordinary++;
	if (__builtin_expect(n_ordinary == n_received, 1))
		return n_received;
	u->first = 0;
	u->n_received = (uint16_t)(n_received - n_ordinary);
	memcpy(u->received, packets + n_ordinary, u->n_received * sizeof *packets);
	return (uint16_t)(n_ordinary + give_received(u, packets + n_ordinary, (uint16_t)(n - n_ordinary)));
}

// A short burst means that the port has no more: the worker estimates its backlog from that.
uint16_t frame_uplink_receive(struct frame_uplink *u, struct rte_mbuf **packets, uint16_t n)
{
	const uint16_t n_given = give_received(u, packets, n);
	return n_given == n || u->n_received > 0
	           ? n_given
	           : (uint16_t)(n_given + receive_more(u, packets + n_given, (uint16_t)(n - n_given)));
}

// ---- sending ----

bool frame_uplink_put(struct frame_uplink *u, struct rte_mbuf *const *packets, uint16_t n)
{
	if (u->n_waiting + n > FRAME_UPLINK_ROOM)
		return false;
	memcpy(u->waiting + u->n_waiting, packets, n * sizeof *packets);
	u->n_waiting = (uint16_t)(u->n_waiting + n);
	return true;
}

// A frame that packets are joined to.
struct joining {
	struct rte_mbuf *first;
	struct segments headers; // of the first packet
	uint32_t next; // what hash.fdir.hi of the next packet begins with
	uint8_t last_flags;
};

// Returns true if the pipeline has only put n_bytes in front of a packet that was cut out of a large frame.
static bool has_only_grown(const struct rte_mbuf *m, uint32_t n_bytes)
{
	return (m->ol_flags & IS_CUT) != 0 && m->nb_segs == 1 && m->data_len == (m->hash.fdir.hi & UINT16_MAX) + n_bytes;
}

// Returns the offset of a packet's payload in its large frame. `s` describes the encapsulated packet.
static uint32_t payload_offset(const struct rte_mbuf *m, const struct segments *s)
{
	return ETH_BYTES + (uint32_t)(s->headers_bytes - s->l3_off) + (m->hash.fdir.hi >> 16) * m->tso_segsz;
}

// Reads the headers of an encapsulated packet of a large frame. Returns false for any other packet.
static bool read_encapsulated(struct segments *s, const struct rte_mbuf *m)
{
	return (m->ol_flags & IS_CUT) != 0 &&
	       segments_begin(s, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len, m->pkt_len, m->tso_segsz) &&
	       s->outer_off != 0 && has_only_grown(m, (uint32_t)s->l3_off - ETH_BYTES);
}

// Copies the payload into a stub. Returns false if the pipeline has made another packet out of the stub. Such a packet
// must not leave, since it may quote the buffer's old bytes.
static bool fill_stub(const struct frame_uplink *u, struct rte_mbuf *m)
{
	struct segments s;
	if (!read_encapsulated(&s, m))
		return false;
	uint8_t *to = rte_pktmbuf_mtod_offset(m, uint8_t *, s.headers_bytes);
	const void *payload = rte_pktmbuf_read(u->kept[m->hash.fdir.lo], payload_offset(m, &s), s.payload_left, to);
	if (payload != to)
		memcpy(to, payload, s.payload_left);
	struct tcp_header *tcp = rte_pktmbuf_mtod_offset(m, struct tcp_header *, s.l4_off);
	tcp->checksum = (be16)~checksum_fold(checksum_add(to, s.payload_left, (be16)~tcp->checksum));
	return true;
}

// Returns true if later packets may be joined to this one. They may not if its outer header carries a mark (encap.h),
// since that applies to a single packet.
static bool begin_joining(struct joining *j, struct rte_mbuf *m)
{
	const uint8_t *frame = rte_pktmbuf_mtod(m, const uint8_t *);
	if (!read_encapsulated(&j->headers, m))
		return false;
	const bool is_ip6 = frame[ETH_BYTES] >> 4 == 6;
	const bool inner_is_ip6 = frame[j->headers.l3_off] >> 4 == 6;
	if (is_ip6 != inner_is_ip6 || load16(frame + ETH_BYTES + (is_ip6 ? 2 : 4)) != 0)
		return false;
	j->first = m;
	j->next = (m->hash.fdir.hi >> 16) + 1;
	j->last_flags = 0;
	return true;
}

// Compares the Ethernet and outer IP headers of two packets, except for lengths and checksums.
static bool has_same_outer(const uint8_t *a, const uint8_t *b)
{
	const uint8_t *ip = a + ETH_BYTES, *other = b + ETH_BYTES;
	if (memcmp(a, b, ETH_BYTES) != 0)
		return false;
	if (ip[0] >> 4 == 6)
		return load32(ip) == load32(other) && memcmp(ip + 6, other + 6, IP6_BYTES - 6) == 0;
	return load16(ip) == load16(other) && memcmp(ip + 4, other + 4, 6) == 0 && load64(ip + 12) == load64(other + 12);
}

static bool join_packet(struct joining *j, struct rte_mbuf *m)
{
	const struct segments *s = &j->headers;
	const uint8_t *frame = rte_pktmbuf_mtod(m, const uint8_t *);
	const uint32_t n_payload = m->data_len - (uint32_t)s->headers_bytes;
	if (!has_only_grown(m, (uint32_t)s->l3_off - ETH_BYTES) || m->hash.fdir.lo != j->first->hash.fdir.lo ||
	    m->hash.fdir.hi >> 16 != j->next || j->first->pkt_len + n_payload > UINT16_MAX ||
	    !has_same_outer(rte_pktmbuf_mtod(j->first, const uint8_t *), frame))
		return false;
	j->last_flags = frame[s->l4_off + offsetof(struct tcp_header, flags)];
	rte_pktmbuf_free_seg(m);
	j->first->pkt_len += n_payload;
	j->next++;
	return true;
}

// Chains references to `part`, from `offset` on, until `m` is as long as its pkt_len. Returns false if no buffer is
// left.
static bool attach_payload(struct rte_mbuf *m, struct rte_mbuf *part, uint32_t offset)
{
	struct rte_mbuf *last = m;
	for (; offset >= part->data_len; part = part->next)
		offset -= part->data_len;
	for (uint32_t n_left = m->pkt_len - m->data_len; n_left > 0; n_left -= last->data_len) {
		last->next = rte_pktmbuf_alloc(m->pool);
		if (last->next == nullptr)
			return false;
		last = last->next;
		m->nb_segs++;
		rte_pktmbuf_attach(last, part);
		last->data_off = (uint16_t)(last->data_off + offset);
		last->data_len = (uint16_t)RTE_MIN(n_left, part->data_len - offset);
		part = part->next;
		offset = 0;
	}
	return true;
}

// Completes the headers of a joined frame, and attaches its payload. Returns false if no buffer is left.
static bool end_joining(const struct frame_uplink *u, struct joining *j)
{
	struct rte_mbuf *m = j->first;
	if (m->pkt_len == m->data_len)
		return true;
	uint8_t *frame = rte_pktmbuf_mtod(m, uint8_t *);
	segments_rejoin(&j->headers, frame, m->pkt_len, j->last_flags);
	if (frame[ETH_BYTES] >> 4 == 4)
		encap_set_mark(frame + ETH_BYTES, ENCAP_COUNTED);
	m->ol_flags |= RTE_MBUF_F_TX_TCP_SEG;
	return attach_payload(m, u->kept[m->hash.fdir.lo], payload_offset(m, &j->headers) + m->tso_segsz);
}

static void drop_unsent(struct rte_mbuf *m, struct frame_uplink_sent *sent)
{
	sent->n_unsent += frame_packets(m);
	sent->n_bytes -= m->pkt_len;
	rte_pktmbuf_free(m);
}

// Joins the waiting packets in place, and returns the number of frames that are left.
static uint16_t join_all(struct frame_uplink *u, struct frame_uplink_sent *sent)
{
	uint16_t n_left = 0;
	for (uint16_t i = 0; i < u->n_waiting;) {
		struct joining j;
		struct rte_mbuf *m = u->waiting[i++];
		bool is_complete = (m->ol_flags & IS_STUB) == 0 || fill_stub(u, m);
		if (is_complete && begin_joining(&j, m)) {
			while (i < u->n_waiting && join_packet(&j, u->waiting[i]))
				i++;
			is_complete = end_joining(u, &j);
		}
		if (is_complete)
			u->waiting[n_left++] = m;
		else
			drop_unsent(m, sent);
	}
	return n_left;
}

static void send_waiting(struct frame_uplink *u, struct frame_uplink_sent *sent)
{
	sent->n_packets = u->n_waiting;
	for (uint16_t i = 0; i < u->n_waiting; i++)
		sent->n_bytes += u->waiting[i]->pkt_len;
	const uint16_t n = u->port->takes_tunnels ? join_all(u, sent) : u->n_waiting;
	const uint16_t n_taken = frame_port_send(u->port, u->waiting, n);
	for (uint16_t i = n_taken; i < n; i++)
		drop_unsent(u->waiting[i], sent);
	sent->n_packets -= sent->n_unsent;
	u->n_waiting = 0;
}

struct frame_uplink_sent frame_uplink_flush(struct frame_uplink *u)
{
	struct frame_uplink_sent sent = { .n_unbuffered = u->n_unbuffered };
	if (u->n_waiting > 0)
		send_waiting(u, &sent);
	const struct frame_port_counters *c = &u->port->counters;
	sent.n_unreadable = u->n_unreadable + (uint32_t)(c->rx_refused - u->seen.rx_refused);
	sent.n_too_big = (uint32_t)(c->tx_refused - u->seen.tx_refused);
	u->seen.rx_refused = c->rx_refused;
	u->seen.tx_refused = c->tx_refused;
	u->n_unreadable = u->n_unbuffered = 0;
	return sent;
}
