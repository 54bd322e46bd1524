// Packet ports on veths and a tap in a private network namespace. The VM is a raw socket that speaks of offloads as a card does, or the kernel's
// own TCP at both ends.
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <poll.h>
#include <rte_hash_crc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <linux/if_packet.h>

#include "common/dpdk/eal.h"
#include "common/dpdk/packet_port.h"
#include "common/dpdk/packet_vlan.h"
#include "common/dpdk/sockets/packet_ring.h"
#include "common/packet/checksum.h"
#include "common/packet/encap.h"
#include "common/packet/vlan.h"
#include "tests/support/hang.h"
#include "tests/support/packet_builder.h"
#include "tests/unit/common/dpdk/netns.h"

enum {
	N_BUFFERS = 1023,
	LARGE_PAYLOAD = 64000,
	GSO_UDP_L4 = 5, // VIRTIO_NET_HDR_GSO_UDP_L4
	IP4_TCP = ETH_BYTES + IP4_TCP_BYTES,
	IP6_TCP = ETH_BYTES + IP6_TCP_BYTES,
};

static struct node_config node = { .name = "test" };
static struct dpdk_eal eal;
static struct packet_buffers *buffers;
static struct netlink *nl;
static bool opens_uplinks;
static uint32_t n_receive_calls;

// Takes the place of libc's function, to count the port's calls.
int recvmmsg(int fd, struct mmsghdr *messages, unsigned n, int flags, struct timespec *tmo)
{
	n_receive_calls++;
	return (int)syscall(SYS_recvmmsg, fd, messages, n, flags, tmo);
}

static const struct test_tuple to_ip4 = { .src = "10.9.0.2", .dst = "10.9.0.1", .src_port = 1000, .dst_port = 80 };
static const struct test_tuple to_ip6 = { .src = "fd00::2", .dst = "fd00::1", .src_port = 1000, .dst_port = 80 };

// A frame as a card hands it over.
struct card_frame {
	struct virtio_net_hdr header;
	uint8_t data[FRAME_LARGE_BYTES];
	uint32_t len;
};

static uint64_t now_ms(void)
{
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static struct frame_port *open_port(const char *interface)
{
	struct frame_port *port;
	struct error err = { 0 };
	ck_assert_msg((opens_uplinks ? packet_port_open_uplink : packet_port_open)(buffers, nl, interface, &port, &err) ==
	                  0,
	              "%s", err.text);
	return port;
}

static void make_veth(void)
{
	netns_run("ip link add pv0 type veth peer name pv1; ip link set pv1 up; ip link set pv0 up");
	netns_wait_carrier("pv0");
	netns_wait_carrier("pv1");
}

// The VM's end.
static int open_card(const char *interface)
{
	const int one = 1;
	const int bytes = 4 << 20;
	const int fd = netns_raw_socket(interface);
	ck_assert_int_eq(setsockopt(fd, SOL_PACKET, PACKET_VNET_HDR, &one, sizeof one), 0);
	ck_assert_int_eq(setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &one, sizeof one), 0);
	ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes), 0);
	return fd;
}

static void card_sends(int fd, const struct card_frame *f)
{
	struct iovec parts[2] = { { .iov_base = (void *)&f->header, .iov_len = sizeof f->header },
		                      { .iov_base = (void *)f->data, .iov_len = f->len } };
	const struct msghdr message = { .msg_iov = parts, .msg_iovlen = 2 };
	ck_assert_msg(sendmsg(fd, &message, 0) == (ssize_t)(sizeof f->header + f->len), "%s", strerror(errno));
}

// False: nothing came in time.
static bool card_receives(int fd, struct card_frame *ret_frame, int timeout_ms)
{
	struct iovec parts[2] = { { .iov_base = &ret_frame->header, .iov_len = sizeof ret_frame->header },
		                      { .iov_base = ret_frame->data, .iov_len = sizeof ret_frame->data } };
	struct msghdr message = { .msg_iov = parts, .msg_iovlen = 2 };
	struct pollfd p = { .fd = fd, .events = POLLIN };
	if (poll(&p, 1, timeout_ms) != 1)
		return false;
	const ssize_t n = recvmsg(fd, &message, 0);
	ck_assert_int_gt(n, (ssize_t)sizeof ret_frame->header);
	ret_frame->len = (uint32_t)n - (uint32_t)sizeof ret_frame->header;
	return true;
}

// As many frames of the port as there should be, within the time.
static uint16_t receive(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	uint16_t n_received = 0;
	for (uint64_t end = now_ms() + HANG_MS; n_received < n && now_ms() < end;)
		n_received = (uint16_t)(n_received + frame_port_receive(port, frames + n_received, (uint16_t)(n - n_received)));
	return n_received;
}

static struct rte_mbuf *receive_one(struct frame_port *port)
{
	struct rte_mbuf *m;
	ck_assert_uint_eq(receive(port, &m, 1), 1);
	return m;
}

static struct card_frame *whole(const struct test_frame *f)
{
	static struct card_frame frame;
	memset(&frame.header, 0, sizeof frame.header);
	memcpy(frame.data, f->buf + f->offset, f->len);
	frame.len = f->len;
	return &frame;
}

// The same with the sum of the pseudo header in its checksum field, for whoever comes to complete it.
static struct card_frame *partial(const struct test_frame *f)
{
	struct card_frame *frame = whole(f);
	struct parsed ip;
	ck_assert_int_eq(test_parse(frame->data, frame->len, &ip), DROP_NONE);
	const uint16_t offset = ip.protocol == IP_PROTO_TCP ? 16 : 6;
	const uint32_t n = (uint32_t)ip.l3_off + ip.l3_bytes - ip.l4_off;
	const uint8_t *l3 = frame->data + ip.l3_off;
	const uint32_t sum = ip.is_ip6
	                         ? checksum_pseudo_ip6(l3 + 8, n, ip.protocol)
	                         : checksum_add(l3 + 12, 8, (uint32_t)be16_from(ip.protocol) + be16_from((uint16_t)n));
	store16(frame->data + ip.l4_off + offset, checksum_fold(sum));
	frame->header.flags = VIRTIO_NET_HDR_F_NEEDS_CSUM;
	frame->header.csum_start = ip.l4_off;
	frame->header.csum_offset = offset;
	return frame;
}

// Gives a frame as much payload as a large one has.
static struct card_frame *large(const struct test_frame *f, uint8_t gso_type, uint16_t segment_bytes,
                                uint32_t n_payload)
{
	static struct test_frame headers;
	headers = *f;
	struct card_frame *frame = whole(&headers);
	for (uint32_t i = 0; i < n_payload; i++)
		frame->data[f->len + i] = (uint8_t)(i * 7 + i / 256);
	frame->len += n_payload;
	uint8_t *l3 = frame->data + ETH_BYTES;
	const bool is_ip6 = test_is_ip6(f);
	const uint32_t l3_bytes = frame->len - ETH_BYTES;
	store16(l3 + (is_ip6 ? 4 : 2), be16_from((uint16_t)(is_ip6 ? l3_bytes - IP6_BYTES : l3_bytes)));
	if (!is_ip6) {
		store16(l3 + 10, 0);
		store16(l3 + 10, checksum_compute(l3, IP4_BYTES));
	}
	const uint16_t l4_off = (uint16_t)(ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES));
	frame->header = (struct virtio_net_hdr){
		.flags = VIRTIO_NET_HDR_F_NEEDS_CSUM,
		.gso_type = gso_type,
		.gso_size = segment_bytes,
		.hdr_len = (uint16_t)f->len,
		.csum_start = l4_off,
		.csum_offset = gso_type == GSO_UDP_L4 ? 6 : 16,
	};
	if (gso_type == GSO_UDP_L4)
		store16(frame->data + l4_off + 4, be16_from((uint16_t)(frame->len - l4_off)));
	return frame;
}

static void expect_right_checksums(const struct rte_mbuf *m)
{
	const char *what = "";
	ck_assert_msg(test_checksums_ok(rte_pktmbuf_mtod(m, const uint8_t *), m->pkt_len, &what), "%s", what);
}

// ---- From the VM ----

START_TEST(partial_checksums_of_ordinary_frames_are_completed)
{
	char payload[1200];
	memset(payload, 'x', sizeof payload);
	make_veth();
	struct frame_port *port = open_port("pv0");
	const int card = open_card("pv1");
	const struct test_tuple *const tuples[] = { &to_ip4, &to_ip6 };
	for (size_t i = 0; i < 2; i++)
		for (uint32_t n = 0; n < sizeof payload; n += 399) {
			const struct test_frame frames[] = { test_tcp(tuples[i], TCP_ACK, payload, n),
				                                 test_udp(tuples[i], payload, n) };
			for (size_t k = 0; k < 2; k++) {
				card_sends(card, partial(&frames[k]));
				struct rte_mbuf *m = receive_one(port);
				ck_assert_uint_eq(m->pkt_len, frames[k].len);
				ck_assert(!frame_is_large(m));
				expect_right_checksums(m);
				ck_assert_mem_eq(rte_pktmbuf_mtod(m, void *), frames[k].buf + frames[k].offset, frames[k].len);
				rte_pktmbuf_free(m);
			}
		}
	frame_port_close(port);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

// RFC 9260 appendix A, computed bit by bit.
static uint32_t crc32c(const uint8_t *data, uint32_t n)
{
	uint32_t crc = UINT32_MAX;
	for (uint32_t i = 0; i < n; i++) {
		crc ^= data[i];
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (crc & 1 ? 0x82f63b78 : 0);
	}
	return ~crc;
}

START_TEST(the_checksum_of_sctp_is_another_one)
{
	uint8_t sctp[45] = { 0x12, 0x34, 0x56, 0x78 }; // ports, tag, checksum, chunks
	memset(sctp + 12, 0x5a, sizeof sctp - 12);
	const struct test_frame f = test_ip_proto(&to_ip4, 132, sctp, sizeof sctp);
	struct card_frame *frame = whole(&f);
	frame->header = (struct virtio_net_hdr){ .flags = VIRTIO_NET_HDR_F_NEEDS_CSUM, .csum_start = 34, .csum_offset = 8 };
	make_veth();
	struct frame_port *port = open_port("pv0");
	const int card = open_card("pv1");
	card_sends(card, frame);
	struct rte_mbuf *m = receive_one(port);
	const uint32_t want = crc32c(sctp, sizeof sctp);
	ck_assert_mem_eq(rte_pktmbuf_mtod_offset(m, uint8_t *, 34 + 8), &want, sizeof want);
	rte_pktmbuf_free(m);
	frame_port_close(port);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

START_TEST(large_frames_come_and_go_whole)
{
	static struct card_frame sent;
	static struct card_frame received;
	const struct test_frame headers[] = { test_tcp(&to_ip4, TCP_ACK, "", 0), test_tcp(&to_ip6, TCP_ACK, "", 0) };
	netns_run("ip link add pw0 type veth peer name pw1; ip link set pw1 up; ip link set pw0 up");
	make_veth();
	struct frame_port *ports[] = { open_port("pv0"), open_port("pw0") };
	const int cards[] = { open_card("pv1"), open_card("pw1") };
	for (uint8_t is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const uint8_t type = is_ip6 ? VIRTIO_NET_HDR_GSO_TCPV6 : VIRTIO_NET_HDR_GSO_TCPV4;
		sent = *large(&headers[is_ip6], type, 1400, LARGE_PAYLOAD);
		card_sends(cards[0], &sent);
		struct rte_mbuf *m = receive_one(ports[0]);
		ck_assert(frame_is_large(m));
		ck_assert_uint_eq(m->tso_segsz, 1400);
		ck_assert_uint_eq(m->pkt_len, sent.len);
		ck_assert_uint_eq(frame_port_send(ports[1], &m, 1), 1);
		ck_assert(card_receives(cards[1], &received, HANG_MS));
		ck_assert_uint_eq(received.len, sent.len);
		ck_assert_uint_eq(received.header.gso_type, type);
		ck_assert_uint_eq(received.header.gso_size, 1400);
		ck_assert_uint_eq(received.header.flags, VIRTIO_NET_HDR_F_NEEDS_CSUM);
		ck_assert_uint_eq(received.header.csum_start, sent.header.csum_start);
		const uint32_t l4_off = sent.header.csum_start;
		const uint32_t n = sent.len - l4_off;
		const uint8_t *l3 = sent.data + ETH_BYTES;
		const uint32_t sum = is_ip6
		                         ? checksum_pseudo_ip6(l3 + 8, n, IP_PROTO_TCP)
		                         : checksum_add(l3 + 12, 8, (uint32_t)be16_from(IP_PROTO_TCP) + be16_from((uint16_t)n));
		ck_assert_uint_eq(load16(received.data + l4_off + 16), checksum_fold(sum));
		memcpy(received.data + l4_off + 16, sent.data + l4_off + 16, 2);
		ck_assert_mem_eq(received.data, sent.data, sent.len);
	}
	for (size_t i = 0; i < 2; i++) {
		frame_port_close(ports[i]);
		close(cards[i]);
	}
	netns_run("ip link del pv0; ip link del pw0");
}
END_TEST

// In front of a frame that was received, as a mux writes it.
static void put_outer(struct rte_mbuf *m, bool is_ip6)
{
	static const uint8_t from[16] = { 0xfd, 1 }, to[16] = { 0xfd, 2 };
	const uint16_t n = is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t inner_bytes = m->pkt_len - ETH_BYTES;
	uint8_t *frame = (uint8_t *)rte_pktmbuf_prepend(m, n);
	ck_assert_ptr_nonnull(frame);
	memmove(frame, frame + n, ETH_BYTES);
	if (is_ip6) {
		encap_write_ip6(frame + ETH_BYTES, from, to, inner_bytes, true, ip6_begin(0, 0));
		return;
	}
	struct encap_template t;
	encap_template_init(&t, be32_from(0x0a000001), be32_from(0x0a000002));
	encap_write_ip4(frame + ETH_BYTES, &t, ip4_begin(0, inner_bytes), ENCAP_COUNTED);
}

// One packet of a frame that the kernel has cut: headers, checksums and the payload's next bytes.
static void expect_packet(const struct card_frame *f, bool is_ip6, uint32_t idx, const uint8_t *payload, uint32_t n)
{
	const uint32_t outer_bytes = is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t headers_bytes = outer_bytes + (is_ip6 ? IP6_TCP : IP4_TCP);
	const uint8_t *outer = f->data + ETH_BYTES;
	const char *what = "";
	ck_assert_uint_eq(f->len, headers_bytes + n);
	ck_assert_mem_eq(f->data + headers_bytes, payload, n);
	ck_assert_uint_eq(be16_to(load16(outer + (is_ip6 ? 4 : 2))), f->len - ETH_BYTES - (is_ip6 ? IP6_BYTES : 0));
	ck_assert_uint_eq(be16_to(load16(outer + (is_ip6 ? 2 : 4))), is_ip6 ? 0 : ENCAP_COUNTED + idx);
	ck_assert(is_ip6 || checksum_compute(outer, IP4_BYTES) == 0);
	struct card_frame inner = { .len = f->len - outer_bytes };
	memcpy(inner.data, f->data, ETH_BYTES);
	memcpy(inner.data + ETH_BYTES, outer + outer_bytes, inner.len - ETH_BYTES);
	ck_assert_msg(test_checksums_ok(inner.data, inner.len, &what), "%s", what);
}

START_TEST(large_frames_leave_whole_in_a_tunnel_and_the_kernel_can_cut_them)
{
	enum { SEGMENT = 1400, PAYLOAD = 10 * SEGMENT + 100 };
	static struct card_frame sent;
	static struct card_frame received;
	const struct test_frame headers[] = { test_tcp(&to_ip4, TCP_ACK, "", 0), test_tcp(&to_ip6, TCP_ACK, "", 0) };
	struct error err = { 0 };
	netns_run("ip link add pw0 type veth peer name pw1; ip link set pw1 up; ip link set pw0 up");
	make_veth();
	struct frame_port *from = open_port("pv0"), *to = open_port("pw0");
	const int card = open_card("pv1"), other = open_card("pw1");
	ck_assert_msg(packet_port_take_tunnels(to, nl, &err) == 0, "%s", err.text);
	for (uint32_t i = 0; i < 4; i++) {
		const bool is_ip6 = i % 2 != 0, is_cut = i >= 2;
		const uint32_t outer_bytes = is_ip6 ? IP6_BYTES : IP4_BYTES;
		if (i == 2)
			netns_run("ethtool -K pw0 tx off > /dev/null");
		sent = *large(&headers[is_ip6], is_ip6 ? VIRTIO_NET_HDR_GSO_TCPV6 : VIRTIO_NET_HDR_GSO_TCPV4, SEGMENT, PAYLOAD);
		card_sends(card, &sent);
		struct rte_mbuf *m = receive_one(from);
		put_outer(m, is_ip6);
		ck_assert_uint_eq(frame_port_send(to, &m, 1), 1);
		const uint8_t *payload = sent.data + (is_ip6 ? IP6_TCP : IP4_TCP);
		for (uint32_t n = 0, idx = 0; is_cut && n < PAYLOAD; n += SEGMENT, idx++) {
			ck_assert(card_receives(other, &received, HANG_MS));
			expect_packet(&received, is_ip6, idx, payload + n, PAYLOAD - n < SEGMENT ? PAYLOAD - n : SEGMENT);
		}
		if (is_cut)
			continue;
		ck_assert(card_receives(other, &received, HANG_MS));
		ck_assert_uint_eq(received.len, sent.len + outer_bytes);
		ck_assert_uint_eq(received.header.gso_size, SEGMENT);
		ck_assert_uint_eq(received.header.csum_start, sent.header.csum_start + outer_bytes);
		ck_assert_mem_eq(received.data + received.len - PAYLOAD, payload, PAYLOAD);
	}
	ck_assert(!card_receives(other, &received, 0));
	frame_port_close(from);
	frame_port_close(to);
	close(card);
	close(other);
	netns_run("ip link del pv0; ip link del pw0");
}
END_TEST

START_TEST(a_vm_gets_the_packets_of_a_large_frame_of_ip_in_ip)
{
	enum { SEGMENT = 1400, N_PACKETS = 40 };
	static struct card_frame received;
	const struct test_frame headers = test_tcp(&to_ip6, TCP_ACK, "", 0);
	make_veth();
	struct frame_port *port = open_port("pv0");
	const int card = open_card("pv1");
	const struct card_frame *sent = large(&headers, VIRTIO_NET_HDR_GSO_TCPV6, SEGMENT, N_PACKETS * SEGMENT);
	card_sends(card, sent);
	struct rte_mbuf *m = receive_one(port);
	put_outer(m, true);
	ck_assert_uint_eq(frame_port_send(port, &m, 1), 1);
	ck_assert_uint_eq(port->counters.tx_refused, 0);
	for (uint32_t i = 0; i < N_PACKETS; i++) {
		ck_assert(card_receives(card, &received, HANG_MS));
		expect_packet(&received, true, i, sent->data + IP6_TCP + i * SEGMENT, SEGMENT);
	}
	frame_port_close(port);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

// From another host, in a tunnel, as an uplink gets them: the kernel merges them for everybody.
START_TEST(packets_in_tunnels_that_the_kernel_merged_are_a_large_frame)
{
	enum { N_PACKETS = 8, PAYLOAD = 1000 };
	const struct test_tuple outer = { .src = "192.0.2.2", .dst = "192.0.2.1" };
	make_veth();
	netns_run("ethtool -K pv1 tso off && ethtool -K pv0 gro on");
	netns_run("cd /sys/class/net/pv0 && echo 100000000 > gro_flush_timeout && echo 100 > napi_defer_hard_irqs");
	struct frame_port *port = open_port("pv0");
	const int fd = open_card("pv1");
	for (uint32_t i = 0; i < N_PACKETS; i++) {
		struct test_frame inner = test_tcp(&to_ip4, TCP_ACK, NULL, PAYLOAD);
		struct ip4_header *ip = (struct ip4_header *)(test_data(&inner) + ETH_BYTES);
		struct tcp_header *tcp = (struct tcp_header *)(ip + 1);
		ip->id = be16_from((uint16_t)(1 + i));
		tcp->seq = be32_from(1 + i * PAYLOAD);
		test_fix_checksums(&inner);
		const struct test_frame f = test_ipip(&outer, &inner);
		card_sends(fd, whole(&f));
	}
	struct rte_mbuf *m = receive_one(port);
	ck_assert(frame_is_large(m));
	ck_assert_uint_eq(m->tso_segsz, PAYLOAD);
	ck_assert_uint_eq(m->pkt_len, IP4_BYTES + IP4_TCP + N_PACKETS * PAYLOAD);
	rte_pktmbuf_free(m);
	close(fd);
	frame_port_close(port);
	netns_run("ip link del pv0");
}
END_TEST

START_TEST(large_frames_of_udp_are_cut)
{
	static uint8_t payload[LARGE_PAYLOAD];
	const struct test_frame headers[] = { test_udp(&to_ip4, "", 0), test_udp(&to_ip6, "", 0) };
	const struct test_frame after = test_udp(&to_ip4, "after", 5);
	make_veth();
	struct frame_port *port = open_port("pv0");
	const int card = open_card("pv1");
	for (size_t i = 0; i < 2; i++) {
		const struct card_frame *sent = large(&headers[i], GSO_UDP_L4, 1200, LARGE_PAYLOAD - 1);
		const uint32_t header_bytes = headers[i].len;
		uint32_t n_bytes = 0;
		memcpy(payload, sent->data + header_bytes, LARGE_PAYLOAD - 1);
		card_sends(card, sent);
		card_sends(card, whole(&after));
		struct rte_mbuf *frames[55];
		ck_assert_uint_eq(receive(port, frames, 55), 55);
		for (uint32_t k = 0; k < 54; k++) {
			const uint32_t n = k < 53 ? 1200 : (LARGE_PAYLOAD - 1) % 1200;
			ck_assert_uint_eq(frames[k]->data_len, header_bytes + n);
			ck_assert_mem_eq(rte_pktmbuf_mtod_offset(frames[k], uint8_t *, header_bytes), payload + n_bytes, n);
			expect_right_checksums(frames[k]);
			n_bytes += n;
		}
		ck_assert_uint_eq(n_bytes, LARGE_PAYLOAD - 1);
		ck_assert_mem_eq(rte_pktmbuf_mtod_offset(frames[54], uint8_t *, 42), "after", 5);
		rte_pktmbuf_free_bulk(frames, 55);
	}
	frame_port_close(port);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

// The kernel takes tags out of frames: without this a VM's tagged frame would come like one without.
START_TEST(a_frame_with_a_tag_keeps_it)
{
	const struct test_frame f = test_tcp(&to_ip4, TCP_SYN, "", 0);
	struct card_frame *frame = partial(&f);
	memmove(frame->data + 16, frame->data + 12, frame->len - 12);
	store16(frame->data + 12, be16_from(0x8100));
	store16(frame->data + 14, be16_from(42));
	frame->len += 4;
	frame->header.csum_start += 4;
	make_veth();
	struct frame_port *port = open_port("pv0");
	const int card = open_card("pv1");
	card_sends(card, frame);
	struct rte_mbuf *m = receive_one(port);
	ck_assert_uint_eq(m->pkt_len, f.len + 4);
	ck_assert_uint_eq(load32(rte_pktmbuf_mtod_offset(m, uint8_t *, 12)), be32_from(0x8100002a));
	ck_assert_mem_eq(rte_pktmbuf_mtod_offset(m, uint8_t *, 16), f.buf + f.offset + 12, f.len - 12);
	rte_pktmbuf_free(m);
	frame_port_close(port);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

// ---- VLANs of a trunk ----

// The frame with the tag of a VLAN, as the VM's card hands it over.
static struct card_frame *in_vlan(struct card_frame *frame, uint16_t vlan)
{
	memmove(frame->data + 16, frame->data + 12, frame->len - 12);
	store16(frame->data + 12, be16_from(ETHER_VLAN));
	store16(frame->data + 14, be16_from(vlan));
	frame->len += VLAN_TAG_BYTES;
	if (frame->header.flags != 0)
		frame->header.csum_start = (uint16_t)(frame->header.csum_start + VLAN_TAG_BYTES);
	if (frame->header.gso_type != VIRTIO_NET_HDR_GSO_NONE)
		frame->header.hdr_len = (uint16_t)(frame->header.hdr_len + VLAN_TAG_BYTES);
	return frame;
}

START_TEST(each_vlan_of_a_trunk_is_a_port_of_its_own)
{
	const struct test_frame f = test_tcp(&to_ip4, TCP_ACK, "hello", 5);
	static const uint16_t vlans[] = { 100, 200 };
	static struct card_frame back;
	struct rte_mbuf *none;
	make_veth();
	struct frame_port *ports[] = { open_port("pv0.100"), open_port("pv0.200") };
	const int card = open_card("pv1");
	for (size_t i = 0; i < 2; i++) {
		const int in_this = open_card("pv1");
		ck_assert_int_eq(packet_vlan_select(in_this, vlans[i]), 0);
		for (size_t is_large = 0; is_large < 2; is_large++) {
			struct card_frame *sent = is_large ? large(&f, VIRTIO_NET_HDR_GSO_TCPV4, 1400, LARGE_PAYLOAD) : partial(&f);
			const uint32_t len = sent->len;
			const uint16_t csum_start = sent->header.csum_start;
			card_sends(card, in_vlan(sent, vlans[i]));
			struct rte_mbuf *m = receive_one(ports[i]);
			ck_assert_uint_eq(frame_port_receive(ports[1 - i], &none, 1), 0);
			ck_assert_uint_eq(m->pkt_len, len);
			ck_assert_uint_eq(frame_is_large(m), is_large);
			ck_assert_uint_eq(load16(rte_pktmbuf_mtod_offset(m, uint8_t *, 12)), be16_from(ETHER_IP4));
			ck_assert_uint_eq(frame_port_send(ports[i], &m, 1), 1);
			ck_assert(card_receives(in_this, &back, HANG_MS)); // with this tag, which the kernel has beside the frame
			ck_assert_uint_eq(back.len, len);
			ck_assert_uint_eq(back.header.gso_size, is_large ? 1400 : 0);
			ck_assert_uint_eq(back.header.csum_start, is_large ? csum_start : 0);
			ck_assert_mem_eq(back.data + f.len - 5, "hello", 5);
		}
		close(in_this);
	}
	card_sends(card, whole(&f)); // untagged: nobody's
	struct card_frame *of_provider = in_vlan(whole(&f), 100);
	store16(of_provider->data + 12, be16_from(0x88a8));
	card_sends(card, of_provider); // another network's 100
	struct rte_mbuf *foreign = receive_one(ports[0]);
	ck_assert_uint_eq(load16(rte_pktmbuf_mtod_offset(foreign, uint8_t *, 12)), be16_from(0x88a8));
	rte_pktmbuf_free(foreign);
	card_sends(card, in_vlan(whole(&f), 100));
	rte_pktmbuf_free(receive_one(ports[0]));
	ck_assert_uint_eq(frame_port_receive(ports[0], &none, 1), 0);
	frame_port_close(ports[0]);
	frame_port_close(ports[1]);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

START_TEST(a_name_with_a_vlan_needs_its_interface_and_a_right_number)
{
	static const char *const names[] = { "pv0.0", "pv0.4095", "pv0.x", "pv0.", "nix.100", ".100" };
	struct frame_port *port;
	struct error err;
	make_veth();
	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		ck_assert_msg(packet_port_open(buffers, nl, names[i], &port, &err) == ERR_NOT_FOUND, "%s", names[i]);
	netns_run("ip link set pv0 name pv0.100"); // that is meant, and untagged
	port = open_port("pv0.100");
	const int card = open_card("pv1");
	const struct test_frame f = test_tcp(&to_ip4, TCP_ACK, "", 0);
	card_sends(card, whole(&f));
	rte_pktmbuf_free(receive_one(port));
	frame_port_close(port);
	close(card);
	netns_run("ip link del pv0.100");
}
END_TEST

// ---- The kernel ----

static void expect_silence(int fd, const char *what)
{
	static struct card_frame frame;
	while (card_receives(fd, &frame, 100)) {
		char text[256];
		const be16 type = frame_ether_type(frame.data);
		if (type != be16_from(ETHER_IP4) && type != be16_from(ETHER_ARP))
			continue;
		ck_abort_msg("the kernel %s: %s", what, test_format(frame.data, frame.len, text, sizeof text));
	}
}

// The host forwards between its interfaces, and the VM's has an address: the kernel would answer it and pass its packets on.
START_TEST(the_kernel_neither_answers_nor_forwards_what_a_vm_sends)
{
	struct error err = { 0 };
	struct netlink_link link;
	make_veth();
	netns_run("ip link add out0 type veth peer name out1; ip link set out1 up; ip link set out0 up");
	netns_run(
		"sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0; sysctl -qw net.ipv4.conf.pv0.rp_filter=0");
	netns_run("ip addr add 10.9.0.1/24 dev pv0; ip addr add 10.8.0.1/24 dev out0");
	netns_run("ip neigh add 10.8.0.9 lladdr 02:00:00:00:00:09 dev out0; ip neigh add 10.9.0.2 lladdr 02:00:00:00:00:01 "
	          "dev pv0");
	const int card = open_card("pv1");
	const int out = open_card("out1");
	struct frame_port *port = open_port("pv0");
	struct test_tuple answered = to_ip4;
	answered.dst_mac = &port->mac;
	struct test_tuple forwarded = answered;
	forwarded.dst = "10.8.0.9";
	const struct test_frame frames[] = { test_arp(1, &TEST_MAC_A, "10.9.0.2", &TEST_MAC_B, "10.9.0.1", &port->mac),
		                                 test_icmp(&answered, ICMP_ECHO, 0, 1, 1, "", 0),
		                                 test_tcp(&answered, TCP_SYN, "", 0), test_udp(&forwarded, "x", 1) };
	for (size_t i = 0; i < 4; i++) {
		card_sends(card, whole(&frames[i]));
		rte_pktmbuf_free(receive_one(port));
	}
	expect_silence(card, "answered the VM");
	expect_silence(out, "forwarded the VM's packet");
	// Once it is the kernel's again, it does both: the test would see it.
	static struct card_frame frame;
	frame_port_close(port);
	ck_assert_int_eq(netlink_get_link(nl, "pv0", &link, &err), 0);
	packet_port_give_back(nl, "pv0");
	card_sends(card, whole(&frames[1]));
	ck_assert(card_receives(card, &frame, HANG_MS));
	card_sends(card, whole(&frames[3]));
	ck_assert(card_receives(out, &frame, HANG_MS));
	close(card);
	close(out);
	netns_run("ip link del pv0; ip link del out0; sysctl -qw net.ipv4.ip_forward=0");
}
END_TEST

// ---- The device ----

static int open_tap(const char *name)
{
	struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR };
	const int fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC | O_NONBLOCK);
	memcpy(request.ifr_name, name, strlen(name) + 1);
	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(ioctl(fd, TUNSETIFF, &request), 0);
	return fd;
}

// The kernel tells of a carrier some time after it changed.
static void wait_carrier(struct frame_port *port, bool has_carrier)
{
	const uint64_t end = now_ms() + HANG_MS;
	do {
		ck_assert(frame_port_look(port));
	} while (port->has_carrier != has_carrier && now_ms() < end);
	ck_assert(port->has_carrier == has_carrier);
}

START_TEST(a_tap_is_served_before_during_and_after_its_vm)
{
	const struct test_frame syn = test_tcp(&to_ip4, TCP_SYN, "", 0);
	struct rte_mbuf *m;
	netns_run("ip tuntap add dev pt0 mode tap");
	struct frame_port *port = open_port("pt0");
	wait_carrier(port, false);
	for (int i = 0; i < 2; i++) {
		const int vm = open_tap("pt0");
		wait_carrier(port, true);
		const struct card_frame *frame = partial(&syn);
		ck_assert_int_gt(write(vm, frame, sizeof frame->header + frame->len), 0);
		m = receive_one(port);
		expect_right_checksums(m);
		ck_assert_uint_eq(frame_port_send(port, &m, 1), 1);
		static struct card_frame received;
		struct pollfd p = { .fd = vm, .events = POLLIN };
		ck_assert_int_eq(poll(&p, 1, HANG_MS), 1);
		ck_assert_int_eq(read(vm, &received, sizeof received), (int)(sizeof received.header + syn.len));
		ck_assert_mem_eq(received.data, syn.buf + syn.offset, syn.len);
		close(vm);
		wait_carrier(port, false);
	}
	frame_port_close(port);
	netns_run("ip link del pt0");
}
END_TEST

START_TEST(a_port_tells_of_a_new_mtu_and_that_its_interface_is_another_one)
{
	make_veth();
	struct frame_port *port = open_port("pv0");
	ck_assert(frame_port_look(port));
	ck_assert_uint_eq(port->mtu, 1500);
	netns_run("ip link set pv0 mtu 9000; ip link set pv1 mtu 9000");
	ck_assert(frame_port_look(port));
	ck_assert_uint_eq(port->mtu, 9000);
	netns_run("ip link del pv0");
	ck_assert(!frame_port_look(port));
	make_veth();
	ck_assert(!frame_port_look(port));
	frame_port_close(port);
	netns_run("ip link del pv0");
}
END_TEST

START_TEST(what_the_kernel_sends_there_itself_does_not_come_back)
{
	const struct test_frame own = test_udp(&to_ip4, "own", 3);
	const struct test_frame theirs = test_udp(&to_ip4, "other", 5);
	make_veth();
	struct frame_port *port = open_port("pv0");
	const int kernel = open_card("pv0"), card = open_card("pv1");
	card_sends(kernel, whole(&own));
	card_sends(card, whole(&theirs));
	struct rte_mbuf *m = receive_one(port);
	ck_assert_uint_eq(m->data_len, theirs.len);
	rte_pktmbuf_free(m);
	frame_port_close(port);
	close(kernel);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

START_TEST(a_frame_that_is_longer_than_the_mtu_stops_no_other)
{
	static struct card_frame received;
	char payload[1600] = "";
	const struct test_frame frames[] = { test_udp(&to_ip4, "1", 1), test_udp(&to_ip4, payload, sizeof payload),
		                                 test_udp(&to_ip4, "2", 1) };
	struct rte_mbuf *mbufs[3];
	make_veth();
	struct frame_port *port = open_port("pv0");
	const int card = open_card("pv1");
	for (size_t i = 0; i < 3; i++) {
		mbufs[i] = rte_pktmbuf_alloc(eal.pool);
		memcpy(rte_pktmbuf_append(mbufs[i], (uint16_t)frames[i].len), frames[i].buf + frames[i].offset, frames[i].len);
	}
	ck_assert_uint_eq(frame_port_send(port, mbufs, 3), 3);
	ck_assert_uint_eq(port->counters.tx_refused, 1);
	for (size_t i = 0; i < 3; i += 2) {
		ck_assert(card_receives(card, &received, HANG_MS));
		ck_assert_mem_eq(received.data, frames[i].buf + frames[i].offset, frames[i].len);
	}
	frame_port_close(port);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

START_TEST(buffers_come_back)
{
	const struct test_frame headers = test_udp(&to_ip4, "", 0);
	struct rte_mbuf *m;
	make_veth();
	struct frame_port *port = open_port("pv0");
	const int card = open_card("pv1");
	ck_assert_uint_eq(frame_port_receive(port, &m, 1), 0);
	const uint32_t n_before = rte_mempool_in_use_count(eal.frame_pool);
	card_sends(card, large(&headers, GSO_UDP_L4, 1200, LARGE_PAYLOAD));
	rte_pktmbuf_free(receive_one(port)); // the others are left to the port
	frame_port_close(port);
	port = open_port("pv0");
	ck_assert_uint_eq(frame_port_receive(port, &m, 1), 0);
	ck_assert_uint_eq(rte_mempool_in_use_count(eal.frame_pool), n_before);
	frame_port_close(port);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

// ---- The ring of an uplink ----

struct wire {
	struct frame_port *port;
	int card;
};

static struct wire open_wire(void)
{
	make_veth();
	netns_run("ip link set pv0 mtu 9000; ip link set pv1 mtu 9000");
	n_receive_calls = 0;
	return (struct wire){ .port = open_port("pv0"), .card = open_card("pv1") };
}

static void close_wire(struct wire w)
{
	frame_port_close(w.port);
	close(w.card);
	netns_run("ip link del pv0");
}

static const struct card_frame *frame_of_length(uint32_t n_bytes)
{
	const struct test_frame headers = test_tcp(&to_ip4, TCP_ACK, "", 0);
	struct card_frame *f = large(&headers, VIRTIO_NET_HDR_GSO_TCPV4, 1400, n_bytes - IP4_TCP);
	if (n_bytes <= FRAME_ORDINARY_BYTES)
		f->header = (struct virtio_net_hdr){ 0 };
	return f;
}

static void expect_and_free(struct rte_mbuf *m, uint32_t n_bytes)
{
	static uint8_t copy[FRAME_LARGE_BYTES];
	ck_assert(m->pkt_len == n_bytes &&
	          memcmp(rte_pktmbuf_read(m, 0, n_bytes, copy), frame_of_length(n_bytes)->data, n_bytes) == 0);
	rte_pktmbuf_free(m);
}

START_TEST(an_uplink_needs_a_system_call_only_for_each_run_of_long_frames)
{
	const uint32_t lengths[] = { 60, 1554, 64000, 9000, 30000, 61, 1614, 20000, 62 };
	enum { N = sizeof lengths / sizeof *lengths };
	struct rte_mbuf *frames[N];
	const struct wire w = open_wire();
	for (uint32_t i = 0; i < N; i++)
		card_sends(w.card, frame_of_length(lengths[i]));
	ck_assert_uint_eq(receive(w.port, frames, N), N);
	for (uint32_t i = 0; i < N; i++)
		expect_and_free(frames[i], lengths[i]);
	ck_assert_uint_eq(frame_port_receive(w.port, frames, N), 0);
	ck_assert(frame_port_sleep(w.port));
	ck_assert_uint_eq(n_receive_calls, 2);
	close_wire(w);
}
END_TEST

START_TEST(frames_around_the_size_of_a_slot_arrive_whole)
{
	const struct wire w = open_wire();
	for (uint32_t n = PACKET_RING_SLOT_BYTES - 128; n <= PACKET_RING_SLOT_BYTES; n++) {
		card_sends(w.card, frame_of_length(n));
		expect_and_free(receive_one(w.port), n);
	}
	close_wire(w);
}
END_TEST

// Returns how many frames were missed.
static uint32_t flood(struct wire w, uint32_t n, uint32_t n_bytes)
{
	const uint64_t n_missed_before = w.port->counters.rx_missed;
	for (uint32_t i = 0; i < n; i++)
		card_sends(w.card, frame_of_length(n_bytes));
	for (struct rte_mbuf *m; frame_port_receive(w.port, &m, 1) == 1; n--)
		expect_and_free(m, n_bytes);
	ck_assert(frame_port_look(w.port));
	ck_assert_uint_eq(w.port->counters.rx_missed - n_missed_before, n);
	return n;
}

START_TEST(a_full_ring_or_queue_counts_its_losses_and_recovers)
{
	const struct wire w = open_wire();
	ck_assert_uint_gt(flood(w, 200, 64000), 0);
	ck_assert_uint_eq(flood(w, PACKET_RING_SLOTS + 3, 60), 3);
	ck_assert_uint_eq(flood(w, 2, 50000), 0);
	close_wire(w);
}
END_TEST

START_TEST(a_link_that_was_down_delays_no_long_frame)
{
	struct rte_mbuf *m;
	const struct wire w = open_wire();
	card_sends(w.card, frame_of_length(64000));
	netns_run("ip link set pv0 down; ip link set pv0 up");
	ck_assert_uint_eq(frame_port_receive(w.port, &m, 1), 1);
	expect_and_free(m, 64000);
	close_wire(w);
}
END_TEST

START_TEST(a_link_that_was_down_sends_at_once)
{
	const struct wire w = open_wire();
	card_sends(w.card, frame_of_length(60));
	netns_run("ip link set pv0 down; ip link set pv0 up");
	netns_wait_carrier("pv0");
	struct rte_mbuf *m = receive_one(w.port);
	ck_assert_uint_eq(frame_port_send(w.port, &m, 1), 1);
	close_wire(w);
}
END_TEST

START_TEST(an_uplink_takes_a_priority_tag_for_no_tag)
{
	const struct test_frame f = test_tcp(&to_ip4, TCP_SYN, "", 0);
	make_veth();
	struct frame_port *port = open_port("pv0");
	const int card = open_card("pv1");
	card_sends(card, in_vlan(partial(&f), 5 << 13));
	struct rte_mbuf *m = receive_one(port);
	ck_assert_uint_eq(m->pkt_len, f.len);
	ck_assert_mem_eq(rte_pktmbuf_mtod(m, uint8_t *), f.buf + f.offset, f.len);
	rte_pktmbuf_free(m);
	frame_port_close(port);
	close(card);
	netns_run("ip link del pv0");
}
END_TEST

static void use_uplinks(void)
{
	opens_uplinks = true;
}

static TCase *uplink_tests(void)
{
	TCase *tc = tcase_create("uplink");
	tcase_add_unchecked_fixture(tc, use_uplinks, NULL);
	tcase_add_test(tc, partial_checksums_of_ordinary_frames_are_completed);
	tcase_add_test(tc, packets_in_tunnels_that_the_kernel_merged_are_a_large_frame);
	tcase_add_test(tc, large_frames_of_udp_are_cut);
	tcase_add_test(tc, a_frame_with_a_tag_keeps_it);
	tcase_add_test(tc, each_vlan_of_a_trunk_is_a_port_of_its_own);
	tcase_add_test(tc, an_uplink_takes_a_priority_tag_for_no_tag);
	tcase_add_test(tc, an_uplink_needs_a_system_call_only_for_each_run_of_long_frames);
	tcase_add_test(tc, frames_around_the_size_of_a_slot_arrive_whole);
	tcase_add_test(tc, a_full_ring_or_queue_counts_its_losses_and_recovers);
	tcase_add_test(tc, a_link_that_was_down_delays_no_long_frame);
	tcase_add_test(tc, a_link_that_was_down_sends_at_once);
	return tc;
}

int main(void)
{
	if (!netns_enter())
		return SKIPPED_EXIT;
	netns_silence();
	struct dpdk_eal_config config = {
		.program = "test-packet-port", .node = &node, .n_workers = 1, .n_ports_max = 1, .n_frame_buffers = N_BUFFERS
	};
	struct error err = { 0 };
	snprintf(node.name, sizeof node.name, "%d", getpid());
	if (dpdk_eal_start(&config, &eal, &err) != 0 || netlink_open(&nl, &err) != 0) {
		fprintf(stderr, "%s\n", err.text);
		return EXIT_FAILURE;
	}
	buffers = packet_buffers_create(eal.frame_pool);
	Suite *suite = suite_create("packet port");
	TCase *tc = tcase_create("packet port");
	tcase_set_timeout(tc, 60);
	tcase_add_test(tc, partial_checksums_of_ordinary_frames_are_completed);
	tcase_add_test(tc, the_checksum_of_sctp_is_another_one);
	tcase_add_test(tc, large_frames_come_and_go_whole);
	tcase_add_test(tc, large_frames_leave_whole_in_a_tunnel_and_the_kernel_can_cut_them);
	tcase_add_test(tc, packets_in_tunnels_that_the_kernel_merged_are_a_large_frame);
	tcase_add_test(tc, a_vm_gets_the_packets_of_a_large_frame_of_ip_in_ip);
	tcase_add_test(tc, large_frames_of_udp_are_cut);
	tcase_add_test(tc, a_frame_with_a_tag_keeps_it);
	tcase_add_test(tc, each_vlan_of_a_trunk_is_a_port_of_its_own);
	tcase_add_test(tc, a_name_with_a_vlan_needs_its_interface_and_a_right_number);
	tcase_add_test(tc, the_kernel_neither_answers_nor_forwards_what_a_vm_sends);
	tcase_add_test(tc, a_tap_is_served_before_during_and_after_its_vm);
	tcase_add_test(tc, a_port_tells_of_a_new_mtu_and_that_its_interface_is_another_one);
	tcase_add_test(tc, what_the_kernel_sends_there_itself_does_not_come_back);
	tcase_add_test(tc, a_frame_that_is_longer_than_the_mtu_stops_no_other);
	tcase_add_test(tc, buffers_come_back);
	suite_add_tcase(suite, tc);
	suite_add_tcase(suite, uplink_tests());
	SRunner *runner = srunner_create(suite);
	srunner_set_fork_status(runner, CK_NOFORK);
	srunner_run_all(runner, CK_ENV);
	const int n_failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	if (n_failed > 0)
		_exit(EXIT_FAILURE);
	packet_buffers_destroy(buffers);
	netlink_close(nl);
	dpdk_eal_stop(&eal);
	return EXIT_SUCCESS;
}
