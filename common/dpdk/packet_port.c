#include "common/dpdk/packet_port.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <rte_random.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/counter.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/dpdk/frame_checksum.h"
#include "common/dpdk/large_frames.h"
#include "common/dpdk/packet_sender.h"
#include "common/dpdk/packet_tunnel.h"
#include "common/dpdk/packet_vlan.h"
#include "common/dpdk/port.h"
#include "common/dpdk/sockets/packet_ring.h"
#include "common/io/netlink/kernel_claims.h"
#include "common/io/os/scoped.h"
#include "common/model/stored_causes.h"
#include "common/packet/offload/gso.h"
#include "common/packet/offload/refragment.h"
#include "common/packet/vlan.h"

enum {
	BATCH = 32,
	CHAIN = (FRAME_LARGE_BYTES + FRAME_ORDINARY_BYTES - 1) / FRAME_ORDINARY_BYTES, // buffers that hold a large frame
	SENT_PARTS = 1024, // for all frames that are sent at once; this is also IOV_MAX
	SOCKET_BYTES = 4 << 20, // the socket's buffer in each direction, for some 60 large frames
	GSO_UDP_L4 = 5, // VIRTIO_NET_HDR_GSO_UDP_L4 of newer headers
	HEADER_BYTES = sizeof(struct virtio_net_hdr),
	TAG_BYTES = 4, // of 802.1Q
};

// The buffers of one message. The kernel's header goes into the first buffer's headroom, because a ninth iovec would
// make the kernel allocate memory for each message.
struct received {
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct tpacket_auxdata))];
	uint32_t n_missing; // so many buffers at the front must be refilled
	struct rte_mbuf *buffers[CHAIN];
	struct iovec parts[CHAIN];
};

struct packet_buffers {
	struct rte_mempool *pool;
	struct mmsghdr in[BATCH];
	struct received received[BATCH];
	struct mmsghdr out[BATCH];
	struct virtio_net_hdr sent[BATCH];
	struct iovec sent_parts[SENT_PARTS];
};

struct packet_port {
	struct frame_port port;
	struct packet_buffers *buffers;
	struct packet_ring ring;
	uint64_t n_unqueued; // long frames that found a slot, but no room in the queue; the worker counts them
	uint64_t n_dropped; // by the kernel; the control thread counts them
	char interface[IFNAMSIZ];
	int link_index;
	uint16_t vlan; // of a trunk; 0: untagged
	uint8_t tag[TAG_BYTES]; // of that VLAN, as it is sent
	bool is_tap;
	bool is_uplink;
	uint32_t longest_frame; // a longer datagram has been reassembled; 0: none has
	bool is_empty; // as the last receive found it
	// Received frames that are held back because one of them must be cut. They are given out before any new frame.
	uint16_t left_first;
	uint16_t n_left;
	uint32_t n_cut; // the packets that were cut from the first of these frames
	struct gso gso; // describes the first frame while n_cut is above 0
	struct refragment datagram;
	struct rte_mbuf *left[BATCH];
};

// ---- Buffers ----

struct packet_buffers *packet_buffers_create(struct rte_mempool *pool)
{
	struct packet_buffers *b = memory_array(1, sizeof *b);
	if (b == nullptr)
		return nullptr;
	b->pool = pool;
	for (uint32_t i = 0; i < BATCH; i++) {
		struct received *r = &b->received[i];
		r->n_missing = CHAIN;
		b->in[i].msg_hdr = (struct msghdr){ .msg_iov = r->parts, .msg_iovlen = CHAIN, .msg_control = r->control };
	}
	return b;
}

void packet_buffers_destroy(struct packet_buffers *b)
{
	for (uint32_t i = 0; b != nullptr && i < BATCH; i++)
		for (uint32_t k = b->received[i].n_missing; k < CHAIN; k++)
			rte_pktmbuf_free_seg(b->received[i].buffers[k]);
	memory_free(b);
}

static bool refill_buffers(struct packet_buffers *b, struct received *r)
{
	while (r->n_missing > 0) {
		struct rte_mbuf *m = rte_pktmbuf_alloc(b->pool);
		if (m == nullptr)
			return false;
		r->buffers[--r->n_missing] = m;
		const size_t n_before = r->n_missing == 0 ? HEADER_BYTES : 0;
		r->parts[r->n_missing] = (struct iovec){ .iov_base = rte_pktmbuf_mtod(m, uint8_t *) - n_before,
			                                     .iov_len = n_before + FRAME_ORDINARY_BYTES };
	}
	return true;
}

// Refills the buffers of up to n messages. Returns how many messages have room for a frame of any size.
static uint16_t make_ready(struct packet_buffers *b, uint16_t n)
{
	for (uint16_t i = 0; i < n; i++) {
		if (!refill_buffers(b, &b->received[i]))
			return i;
		b->in[i].msg_hdr.msg_controllen = sizeof b->received[i].control;
	}
	return n;
}

// Takes the buffers that hold a message's frame, and links them into a chain.
static struct rte_mbuf *take_chain(struct received *r, uint32_t n_bytes)
{
	struct rte_mbuf *head = r->buffers[0];
	head->pkt_len = n_bytes;
	for (;;) {
		struct rte_mbuf *m = r->buffers[r->n_missing++];
		m->data_len = (uint16_t)(n_bytes < FRAME_ORDINARY_BYTES ? n_bytes : FRAME_ORDINARY_BYTES);
		n_bytes -= m->data_len;
		if (n_bytes == 0 || r->n_missing == CHAIN)
			break;
		m->next = r->buffers[r->n_missing];
	}
	head->nb_segs = (uint16_t)r->n_missing;
	return head;
}

// ---- From the VM ----

// Returns the EtherType of a frame's tag. A provider's tag (IEEE 802.1ad) has another EtherType than a VLAN's.
static uint16_t type_of_tag(const struct tpacket_auxdata *aux)
{
	return (aux->tp_status & TP_STATUS_VLAN_TPID_VALID) != 0 ? aux->tp_vlan_tpid : ETHER_VLAN;
}

// Returns the tag that must go back into the frame, or NULL. The kernel has stripped the tag, which belongs in the
// frame unless it names the port's VLAN. Some NICs and switches give an uplink's untagged frames a priority tag, which
// has VLAN 0 and counts as no tag.
static const struct tpacket_auxdata *tag_to_keep(const struct packet_port *p, const struct tpacket_auxdata *aux)
{
	if ((aux->tp_status & TP_STATUS_VLAN_VALID) == 0)
		return nullptr;
	const bool is_own = p->vlan != 0 || (p->is_uplink && (aux->tp_vlan_tci & VLAN_ID_MASK) == 0);
	return is_own && type_of_tag(aux) == ETHER_VLAN ? nullptr : aux;
}

static const struct tpacket_auxdata *find_tag(const struct packet_port *p, const struct msghdr *h)
{
	const struct cmsghdr *c = CMSG_FIRSTHDR(h);
	if (c == nullptr || c->cmsg_level != SOL_PACKET || c->cmsg_type != PACKET_AUXDATA)
		return nullptr;
	return tag_to_keep(p, (const struct tpacket_auxdata *)CMSG_DATA(c));
}

static void put_tag(struct rte_mbuf *m, const struct tpacket_auxdata *aux)
{
	const uint16_t ether_type = type_of_tag(aux);
	m->data_off -= TAG_BYTES; // into the headroom
	m->data_len += TAG_BYTES;
	m->pkt_len += TAG_BYTES;
	uint8_t *frame = rte_pktmbuf_mtod(m, uint8_t *);
	memmove(frame, frame + TAG_BYTES, 2 * MAC_BYTES);
	store16(frame + 2 * MAC_BYTES, be16_from(ether_type));
	store16(frame + 2 * MAC_BYTES + 2, be16_from(aux->tp_vlan_tci));
}

// This flag marks a frame that cannot pass whole, until it is cut. hash.usr then holds the offset of the innermost TCP
// or UDP header, or 0 if the kernel has not given it. A reassembled datagram has the flag, too, but no segment size.
#define TO_CUT RTE_MBUF_F_TX_UDP_SEG

static bool is_to_cut(const struct rte_mbuf *m)
{
	return (m->ol_flags & TO_CUT) != 0;
}

static bool read_gso(const struct rte_mbuf *m, struct gso *g)
{
	*g = (struct gso){ .frame_bytes = m->pkt_len,
		               .segment_bytes = m->tso_segsz,
		               .l4_off = (uint16_t)m->hash.usr,
		               .protocol = frame_is_large(m) ? IP_PROTO_TCP : IP_PROTO_UDP };
	if (g->l4_off == 0)
		g->l4_off = gso_find_l4(g, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len);
	return gso_read(g, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len) &&
	       (uint32_t)g->headers_bytes + g->segment_bytes <= FRAME_ORDINARY_BYTES;
}

// Marks a frame that has a segment size as a large frame, or as a frame to cut. Returns false if it can be neither.
static bool mark_segmented(struct rte_mbuf *m, const struct virtio_net_hdr *h, bool is_tcp)
{
	struct parsed ip;
	struct gso gso;
	if (frame_read_headers(m, &ip) != DROP_NONE || !frame_may_have_segments(&ip, h->gso_size))
		return false;
	m->tso_segsz = h->gso_size;
	if (is_tcp) {
		m->ol_flags |= RTE_MBUF_F_TX_TCP_SEG;
		if (ip.protocol == IP_PROTO_TCP || large_frame_is_in_tunnel(m))
			return true;
	}
	m->ol_flags |= TO_CUT;
	m->hash.usr = (h->flags & VIRTIO_NET_HDR_F_NEEDS_CSUM) != 0 ? h->csum_start : 0;
	return read_gso(m, &gso);
}

static bool read_datagram(const struct rte_mbuf *m, struct refragment *r)
{
	*r = (struct refragment){ .frame_bytes = m->pkt_len, .id = (uint32_t)rte_rand() };
	return refragment_read(r, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len);
}

static bool mark_reassembled(const struct packet_port *p, struct rte_mbuf *m, const struct virtio_net_hdr *h)
{
	if (p->longest_frame == 0 || m->pkt_len <= p->longest_frame || h->gso_type != VIRTIO_NET_HDR_GSO_NONE ||
	    (h->flags & VIRTIO_NET_HDR_F_NEEDS_CSUM) != 0 || !read_datagram(m, &(struct refragment){}))
		return false;
	m->ol_flags |= TO_CUT;
	m->tso_segsz = 0;
	return true;
}

// Turns a frame, as the kernel describes it, into the form that frame_port.h promises. Returns false if that is
// impossible.
static bool complete_frame(struct rte_mbuf *m, const struct virtio_net_hdr *h, const struct tpacket_auxdata *tag)
{
	const uint8_t gso_type = h->gso_type & (uint8_t)~VIRTIO_NET_HDR_GSO_ECN;
	if (__builtin_expect(gso_type == VIRTIO_NET_HDR_GSO_NONE, 1)) {
		if (m->nb_segs > 1)
			return false;
		if ((h->flags & VIRTIO_NET_HDR_F_NEEDS_CSUM) != 0 && !frame_complete_checksum(m, h->csum_start, h->csum_offset))
			return false;
		if (__builtin_expect(tag != nullptr, 0))
			put_tag(m, tag);
		return true;
	}
	const bool is_tcp = gso_type == VIRTIO_NET_HDR_GSO_TCPV4 || gso_type == VIRTIO_NET_HDR_GSO_TCPV6;
	return tag == nullptr && (is_tcp || gso_type == GSO_UDP_L4) && mark_segmented(m, h, is_tcp);
}

// Copies the frame's headers, and n more bytes from `off` on, into a new buffer. Returns NULL if no buffer is left.
static struct rte_mbuf *copy_part(const struct rte_mbuf *large, uint32_t headers_bytes, uint32_t off, uint32_t n,
                                  struct rte_mempool *pool)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
	if (m == nullptr)
		return nullptr;
	uint8_t *packet = (uint8_t *)rte_pktmbuf_append(m, (uint16_t)(headers_bytes + n));
	uint8_t *to = packet + headers_bytes;
	memcpy(packet, rte_pktmbuf_mtod(large, uint8_t *), headers_bytes);
	const void *payload = rte_pktmbuf_read(large, off, n, to);
	if (payload != to)
		memcpy(to, payload, n);
	return m;
}

static struct rte_mbuf *cut_segment(struct packet_port *p, const struct rte_mbuf *large)
{
	const struct gso *g = &p->gso;
	if (p->n_cut == 0)
		(void)read_gso(large, &p->gso); // it succeeded when the frame arrived
	struct rte_mbuf *m = copy_part(large, g->headers_bytes, g->headers_bytes + p->n_cut * g->segment_bytes,
	                               gso_payload_bytes(g, p->n_cut), p->port.pool);
	if (m != nullptr)
		gso_finish(g, rte_pktmbuf_mtod(m, uint8_t *), p->n_cut);
	return m;
}

static struct rte_mbuf *cut_fragment(struct packet_port *p, const struct rte_mbuf *large)
{
	const struct refragment *r = &p->datagram;
	if (p->n_cut == 0)
		(void)read_datagram(large, &p->datagram);
	struct rte_mbuf *m = copy_part(large, r->headers_bytes, r->payload_off + p->n_cut * REFRAGMENT_PAYLOAD_BYTES,
	                               refragment_payload_bytes(r, p->n_cut), p->port.pool);
	if (m != nullptr)
		refragment_finish(r, rte_pktmbuf_mtod(m, uint8_t *), p->n_cut);
	return m;
}

static struct rte_mbuf *next_left(struct packet_port *p)
{
	struct rte_mbuf *m = p->left[p->left_first];
	if (is_to_cut(m)) {
		const bool has_segments = m->tso_segsz != 0;
		struct rte_mbuf *packet = has_segments ? cut_segment(p, m) : cut_fragment(p, m);
		if (packet == nullptr || ++p->n_cut < (has_segments ? p->gso.n_packets : p->datagram.n_fragments))
			return packet;
		p->n_cut = 0;
		rte_pktmbuf_free(m);
		m = packet;
	}
	p->left_first++;
	p->n_left--;
	return m;
}

static uint16_t give_left(struct packet_port *p, struct rte_mbuf **frames, uint16_t n)
{
	uint16_t n_given = 0;
	while (n_given < n && p->n_left > 0 && (frames[n_given] = next_left(p)) != nullptr)
		n_given++;
	return n_given;
}

// The frames of one receive call.
struct taken {
	struct rte_mbuf **frames;
	uint16_t n;
	bool has_cut;
};

// Takes or refuses a frame that has the kernel's header in front of it.
static void accept_frame(struct packet_port *p, struct taken *t, struct rte_mbuf *m, const struct tpacket_auxdata *tag)
{
	struct virtio_net_hdr header;
	memcpy(&header, rte_pktmbuf_mtod(m, uint8_t *) - HEADER_BYTES, HEADER_BYTES);
	if (m->pkt_len > ETH_BYTES && (mark_reassembled(p, m, &header) || complete_frame(m, &header, tag))) {
		t->has_cut |= is_to_cut(m);
		t->frames[t->n++] = m;
		return;
	}
	rte_pktmbuf_free(m);
	counter_add(&p->port.counters.rx_refused, 1);
}

// Returns how many frames have left the socket's queue.
static uint16_t read_queue(struct packet_port *p, struct taken *t, uint16_t n)
{
	struct packet_buffers *b = p->buffers;
	const uint16_t n_ready = make_ready(b, n);
	const int n_received = n_ready == 0 ? 0 : recvmmsg(p->port.fd, b->in, n_ready, MSG_DONTWAIT, nullptr);
	if (n_received < 0) {
		const bool is_refused = errno == EINVAL; // the kernel cannot describe the frame's offloads
		p->is_empty = errno == EAGAIN;
		counter_add(&p->port.counters.rx_refused, is_refused);
		return is_refused;
	}
	for (int i = 0; i < n_received; i++) {
		const struct mmsghdr *message = &b->in[i];
		if (message->msg_len > HEADER_BYTES && (message->msg_hdr.msg_flags & MSG_TRUNC) == 0)
			accept_frame(p, t, take_chain(&b->received[i], message->msg_len - HEADER_BYTES),
			             find_tag(p, &message->msg_hdr));
		else
			counter_add(&p->port.counters.rx_refused, 1);
	}
	return (uint16_t)n_received;
}

// Copies a frame out of its slot in the ring. Returns false if no buffer is left, and the frame then stays in its slot.
static bool read_slot(struct packet_port *p, struct taken *t, const struct tpacket2_hdr *slot)
{
	if (slot->tp_snaplen < slot->tp_len) {
		counter_add(&p->n_unqueued, 1);
		return true;
	}
	struct rte_mbuf *m = rte_pktmbuf_alloc(p->port.pool);
	if (m == nullptr)
		return false;
	const struct tpacket_auxdata aux = { .tp_status = slot->tp_status,
		                                 .tp_vlan_tci = slot->tp_vlan_tci,
		                                 .tp_vlan_tpid = slot->tp_vlan_tpid };
	m->pkt_len = m->data_len = (uint16_t)slot->tp_snaplen;
	memcpy(rte_pktmbuf_mtod(m, uint8_t *) - HEADER_BYTES, (const uint8_t *)slot + slot->tp_mac - HEADER_BYTES,
	       HEADER_BYTES + slot->tp_snaplen);
	accept_frame(p, t, m, tag_to_keep(p, &aux));
	return true;
}

// Reads the socket's queue, with one retry: a link that was down leaves an error in the socket, which fails one call.
static uint16_t read_long_frames(struct packet_port *p, struct taken *t, uint16_t n)
{
	const uint16_t n_read = read_queue(p, t, n);
	return n_read > 0 ? n_read : read_queue(p, t, n);
}

static void read_ring(struct packet_port *p, struct taken *t, uint16_t n)
{
	for (uint32_t i = 0; t->n < n && i < PACKET_RING_SLOTS; i++) { // a flood of refused frames must not hold the worker
		const struct tpacket2_hdr *slot = packet_ring_peek(&p->ring, 0);
		p->is_empty = slot == nullptr;
		if (slot == nullptr)
			return;
		const uint16_t n_queued = packet_ring_count_queued(&p->ring, (uint16_t)(n - t->n));
		const uint16_t n_read = n_queued > 0 ? read_long_frames(p, t, n_queued) : read_slot(p, t, slot);
		if (n_read == 0)
			return;
		packet_ring_release(&p->ring, n_read);
	}
}

static uint16_t receive(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	struct packet_port *p = (struct packet_port *)port;
	struct taken t = { .frames = frames };
	if (__builtin_expect(p->n_left > 0, 0))
		return give_left(p, frames, n);
	p->is_empty = false;
	if (p->ring.slots != nullptr)
		read_ring(p, &t, n < BATCH ? n : BATCH);
	else
		(void)read_queue(p, &t, n < BATCH ? n : BATCH);
	if (__builtin_expect(!t.has_cut, 1))
		return t.n;
	p->is_empty = false;
	memcpy(p->left, frames, t.n * sizeof *frames);
	p->left_first = 0;
	p->n_left = t.n;
	return give_left(p, frames, n);
}

static bool may_sleep(struct frame_port *port)
{
	return ((struct packet_port *)port)->is_empty;
}

// ---- To the VM ----

// Parses the packet's headers, behind an outer header if the port takes tunnels. Returns true if the packet is TCP.
static bool read_packet_headers(const struct packet_port *p, const struct rte_mbuf *m, struct parsed *ret_ip)
{
	if (frame_read_headers(m, ret_ip) != DROP_NONE)
		return false;
	if (p->port.takes_tunnels && ip_protocol_is_tunnel(ret_ip->protocol)) {
		const uint8_t *frame = rte_pktmbuf_mtod(m, const uint8_t *);
		const enum drop_reason reason = ret_ip->protocol == IP_PROTO_IP6
		                                    ? parse_ip6(frame, m->pkt_len, ret_ip->l4_off, ret_ip)
		                                    : parse_ip4(frame, m->pkt_len, ret_ip->l4_off, ret_ip);
		if (reason != DROP_NONE)
			return false;
	}
	return ret_ip->protocol == IP_PROTO_TCP;
}

// Writes the virtio header that describes a large frame to the kernel. Returns false if the kernel could not take the
// frame.
static bool describe_large_frame(const struct packet_port *p, struct rte_mbuf *m, struct virtio_net_hdr *ret_header)
{
	struct parsed ip;
	if (!read_packet_headers(p, m, &ip))
		return false;
	const struct tcp_header *tcp = rte_pktmbuf_mtod_offset(m, const struct tcp_header *, ip.l4_off);
	frame_write_pseudo_sum(m, &ip);
	*ret_header = (struct virtio_net_hdr){
		.flags = VIRTIO_NET_HDR_F_NEEDS_CSUM,
		.gso_type = ip.is_ip6 ? VIRTIO_NET_HDR_GSO_TCPV6 : VIRTIO_NET_HDR_GSO_TCPV4,
		.hdr_len = (uint16_t)(ip.l4_off + (tcp->data_offset >> 4) * 4),
		.gso_size = m->tso_segsz,
		.csum_start = ip.l4_off,
		.csum_offset = offsetof(struct tcp_header, checksum),
	};
	if ((tcp->flags & TCP_CWR) != 0)
		ret_header->gso_type |= VIRTIO_NET_HDR_GSO_ECN;
	return true;
}

// The tag goes between a frame's first part and the rest of it. Returns where the next part of the frame begins.
static struct iovec *lay_tag(struct packet_port *p, struct rte_mbuf *m, struct virtio_net_hdr *header,
                             struct iovec *parts)
{
	uint8_t *frame = rte_pktmbuf_mtod(m, uint8_t *);
	*parts++ = (struct iovec){ .iov_base = frame, .iov_len = 2 * MAC_BYTES };
	*parts++ = (struct iovec){ .iov_base = p->tag, .iov_len = sizeof p->tag };
	*parts++ = (struct iovec){ .iov_base = frame + 2 * MAC_BYTES, .iov_len = m->data_len - 2 * MAC_BYTES };
	if (header->gso_type != VIRTIO_NET_HDR_GSO_NONE) {
		header->hdr_len += TAG_BYTES;
		header->csum_start += TAG_BYTES;
	}
	return parts;
}

// Lays frames out for one system call; returns how many there was room for.
static uint16_t lay_out(struct packet_port *p, struct rte_mbuf **frames, uint16_t n)
{
	struct packet_buffers *b = p->buffers;
	const uint32_t n_more = p->vlan != 0 ? 3 : 1; // beside the frame's own
	uint32_t n_parts = 0;
	for (uint16_t i = 0; i < n; i++) {
		struct rte_mbuf *m = frames[i];
		if (i == BATCH || n_parts + n_more + m->nb_segs > SENT_PARTS)
			return i;
		b->sent[i] = (struct virtio_net_hdr){};
		if (frame_is_large(m) && !describe_large_frame(p, m, &b->sent[i]))
			b->sent[i].gso_type = UINT8_MAX; // which the kernel refuses
		struct iovec *parts = &b->sent_parts[n_parts];
		b->out[i].msg_hdr = (struct msghdr){ .msg_iov = parts, .msg_iovlen = n_more + m->nb_segs };
		*parts++ = (struct iovec){ .iov_base = &b->sent[i], .iov_len = sizeof b->sent[i] };
		n_parts += n_more + m->nb_segs;
		if (p->vlan != 0) {
			parts = lay_tag(p, m, &b->sent[i], parts);
			m = m->next;
		}
		for (; m != nullptr; m = m->next)
			*parts++ = (struct iovec){ .iov_base = rte_pktmbuf_mtod(m, void *), .iov_len = m->data_len };
	}
	return n;
}

// A tap does not charge its queue to the socket, so a full queue would look like a refusal.
static bool is_refusal(const struct packet_port *p, int cause)
{
	return !(p->is_tap && cause == ENOBUFS) && packet_sender_is_refusal(p->port.fd, cause);
}

// Cuts a large frame of IP in IP, which the kernel has refused whole, and sends its packets. Returns false if the frame
// is of another kind, or if the kernel did not take all packets.
static bool send_cut(struct packet_port *p, const struct rte_mbuf *m)
{
	struct large_cut cut;
	struct rte_mbuf *packets[BATCH];
	if (!frame_is_large(m) || !large_cut_begin(&cut, m, p->port.pool) || cut.segments.outer_off == 0)
		return false;
	for (uint16_t n; (n = large_cut_next(&cut, p->port.pool, packets, BATCH)) > 0;) {
		const int n_sent = sendmmsg(p->port.fd, p->buffers->out, lay_out(p, packets, n), MSG_DONTWAIT);
		rte_pktmbuf_free_bulk(packets, n);
		if (n_sent != n)
			return false;
	}
	return cut.segments.n_left == 0;
}

// Sends the messages that lay_out has prepared, with one retry: ENETDOWN may be left over from a link that was down.
static int send_laid(struct packet_port *p, uint16_t n)
{
	const int n_sent = sendmmsg(p->port.fd, p->buffers->out, n, MSG_DONTWAIT);
	return n_sent < 0 && errno == ENETDOWN ? sendmmsg(p->port.fd, p->buffers->out, n, MSG_DONTWAIT) : n_sent;
}

static uint16_t send_frames(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	struct packet_port *p = (struct packet_port *)port;
	uint16_t n_taken = 0;
	while (n_taken < n) {
		const uint16_t n_laid = lay_out(p, frames + n_taken, (uint16_t)(n - n_taken));
		const int n_sent = n_laid == 0 ? 0 : send_laid(p, n_laid);
		if (n_sent > 0) {
			n_taken = (uint16_t)(n_taken + n_sent);
		} else if (n_laid == 0 || is_refusal(p, errno)) {
			if (port->takes_tunnels || !send_cut(p, frames[n_taken]))
				counter_add(&port->counters.tx_refused, 1);
			n_taken++;
		} else {
			break;
		}
	}
	rte_pktmbuf_free_bulk(frames, n_taken);
	return n_taken;
}

// ---- The device ----

// Runs an ioctl on the port's interface, which it names in the request.
static bool query_interface(const struct packet_port *p, unsigned long what, struct ifreq *ret_answer)
{
	memcpy(ret_answer->ifr_name, p->interface, sizeof p->interface);
	return ioctl(p->port.fd, what, ret_answer) == 0;
}

static uint16_t mtu_of(uint32_t mtu)
{
	return (uint16_t)(mtu < FRAME_ORDINARY_BYTES - ETH_BYTES ? mtu : FRAME_ORDINARY_BYTES - ETH_BYTES);
}

static bool look_at_port(struct frame_port *port)
{
	struct packet_port *p = (struct packet_port *)port;
	struct ifreq answer;
	struct tpacket_stats stats; // since they were read before
	socklen_t n = sizeof stats;
	if (getsockopt(port->fd, SOL_PACKET, PACKET_STATISTICS, &stats, &n) == 0)
		p->n_dropped += stats.tp_drops;
	counter_add(&port->counters.rx_missed, p->n_dropped + counter_read(&p->n_unqueued) - port->counters.rx_missed);
	if (!query_interface(p, SIOCGIFINDEX, &answer) || answer.ifr_ifindex != p->link_index)
		return false;
	if (query_interface(p, SIOCGIFFLAGS, &answer)) {
		const bool is_up = (answer.ifr_flags & IFF_UP) != 0;
		port->has_carrier = is_up && (answer.ifr_flags & IFF_RUNNING) != 0;
		port->trouble = !is_up || port->has_carrier ? nullptr : PORT_NO_CARRIER;
	}
	if (query_interface(p, SIOCGIFMTU, &answer))
		port->mtu = mtu_of((uint32_t)answer.ifr_mtu);
	return true;
}

static void close_port(struct frame_port *port)
{
	struct packet_port *p = (struct packet_port *)port;
	rte_pktmbuf_free_bulk(&p->left[p->left_first], p->n_left);
	packet_ring_fini(&p->ring);
	if (port->fd >= 0)
		close(port->fd);
	memory_free(p);
}

static const struct frame_port_ops packet_port_ops = {
	.receive = receive, .send = send_frames, .sleep = may_sleep, .look = look_at_port, .close = close_port
};

// Opens a packet socket on the link. `ring` may be NULL. Returns the descriptor, or returns -1 and sets errno.
static int open_socket(int link_index, uint16_t vlan, struct packet_ring *ring)
{
	const int one = 1;
	const int bytes = SOCKET_BYTES;
	const struct sockaddr_ll addr = { .sll_family = AF_PACKET,
		                              .sll_protocol = htons(ETH_P_ALL),
		                              .sll_ifindex = link_index };
	// NICs also filter by a list of VLANs, and the port's VLAN is not in that list.
	const struct packet_mreq all = { .mr_ifindex = link_index, .mr_type = PACKET_MR_PROMISC };
	SCOPED_FD int fd = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); // nothing comes before bind
	if (fd < 0)
		return -1;
	if (setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes) != 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes); // unprivileged: as much as allowed
	if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes) != 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
	if (setsockopt(fd, SOL_PACKET, PACKET_VNET_HDR, &one, sizeof one) != 0 ||
	    setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &one, sizeof one) != 0 ||
	    setsockopt(fd, SOL_PACKET, PACKET_AUXDATA, &one, sizeof one) != 0)
		return -1;
	if (ring != nullptr && packet_ring_init(ring, fd) != 0)
		return -1;
	if (vlan != 0 && setsockopt(fd, SOL_PACKET, PACKET_ADD_MEMBERSHIP, &all, sizeof all) != 0)
		return -1;
	if (vlan != 0 && packet_vlan_select(fd, vlan) != 0)
		return -1;
	if (bind(fd, (const struct sockaddr *)&addr, sizeof addr) != 0)
		return -1;
	return fd_take(&fd);
}

// Makes the kernel drop all frames of the VM, and only then sets the link up, so that none reaches the kernel's stack.
static int prepare_link(struct netlink *nl, const char *interface, const struct netlink_link *link, struct error *err)
{
	netlink_write_sysctl("ipv6", interface, "disable_ipv6", "1");
	TRY(netlink_drop_received(nl, link->index, true, err));
	TRY(netlink_set_all_multicast(nl, link->index, err)); // a device that filters by address lacks the VM's groups
	return link->is_up ? 0 : netlink_set_up(nl, link->index, true, err);
}

static int open_port(struct packet_buffers *b, struct netlink *nl, const char *interface, bool has_ring,
                     struct frame_port **ret_port, struct error *err)
{
	struct packet_vlan vlan;
	TRY(packet_vlan_find(nl, interface, &vlan, err));
	if (vlan.id == 0) // the new socket takes all frames
		kernel_claim_ingress(vlan.link.index, 0);
	if (prepare_link(nl, vlan.interface, &vlan.link, err) != 0)
		return error_prefix(err, "%s: ", vlan.interface);
	struct packet_port *p = memory_array(1, sizeof *p);
	if (p == nullptr)
		return error_set(err, ERR_NO_MEMORY, "%s: out of memory for a port", interface);
	*p = (struct packet_port){
		.port = { .ops = &packet_port_ops,
		          .pool = b->pool,
		          .n_queues = 1,
		          .mtu = mtu_of(vlan.link.mtu),
		          .wants_large = true },
		.buffers = b,
		.link_index = (int)vlan.link.index,
		.vlan = vlan.id,
		.is_tap = vlan.link.is_tun,
		.is_uplink = has_ring,
		.tag = { ETHER_VLAN >> 8, ETHER_VLAN & 0xff, (uint8_t)(vlan.id >> 8), (uint8_t)vlan.id },
	};
	p->port.fd = open_socket(p->link_index, vlan.id, has_ring ? &p->ring : nullptr);
	if (p->port.fd < 0) {
		const int code = error_set(err, ERR_IO, "%s: no packet socket: %s", interface, strerror(errno));
		close_port(&p->port);
		return code;
	}
	memcpy(p->port.mac.bytes, vlan.link.mac, sizeof p->port.mac.bytes);
	text_copy(p->interface, sizeof p->interface, vlan.interface);
	(void)look_at_port(&p->port);
	*ret_port = &p->port;
	return 0;
}

int packet_port_open(struct packet_buffers *b, struct netlink *nl, const char *interface, struct frame_port **ret_port,
                     struct error *err)
{
	return open_port(b, nl, interface, false, ret_port, err);
}

int packet_port_open_uplink(struct packet_buffers *b, struct netlink *nl, const char *interface,
                            struct frame_port **ret_port, struct error *err)
{
	return open_port(b, nl, interface, true, ret_port, err);
}

void packet_port_cut_datagrams(struct frame_port *port, uint32_t mtu)
{
	((struct packet_port *)port)->longest_frame = ETH_BYTES + mtu_of(mtu);
}

int packet_port_take_tunnels(struct frame_port *port, struct netlink *nl, struct error *err)
{
	struct packet_port *p = (struct packet_port *)port;
	if (p->vlan != 0)
		return error_set(err, ERR_INVALID, "%s: not in a VLAN", p->interface);
	const int code = packet_tunnel_add(nl, (uint32_t)p->link_index, port->fd, err);
	port->takes_tunnels = code == 0;
	return code;
}

void packet_port_give_back(struct netlink *nl, const char *interface)
{
	struct packet_vlan vlan;
	struct error err;
	if (packet_vlan_find(nl, interface, &vlan, &err) != 0)
		return;
	(void)!netlink_drop_received(nl, vlan.link.index, false, &err);
	packet_tunnel_remove(nl, vlan.link.index);
}
