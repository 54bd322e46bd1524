#include "common/dpdk/packet_sender.h"

#include <errno.h>
#include <linux/if_packet.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/counter.h"
#include "common/io/os/scoped.h"
#include "common/packet/vlan.h"

enum { BATCH = 32, SOCKET_BYTES = 2 << 20, ADDRESSES_BYTES = 2 * MAC_BYTES };

int packet_sender_init(struct packet_sender *s, const char *interface, uint16_t vlan, struct error *err)
{
	const int one = 1;
	const int bytes = SOCKET_BYTES;
	const struct sockaddr_ll addr = { .sll_family = AF_PACKET, .sll_ifindex = (int)if_nametoindex(interface) };
	SCOPED_FD int fd = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); // protocol 0 receives nothing
	if (fd < 0 || setsockopt(fd, SOL_PACKET, PACKET_QDISC_BYPASS, &one, sizeof one) != 0 ||
	    bind(fd, (const struct sockaddr *)&addr, sizeof addr) != 0)
		return error_set(err, ERR_IO, "%s: no packet socket: %s", interface, strerror(errno));
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes);
	*s = (struct packet_sender){ .fd = fd_take(&fd), .vlan = vlan };
	return 0;
}

void packet_sender_fini(struct packet_sender *s)
{
	close(s->fd);
}

// A full queue gives ENOBUFS, but so does a drop by a filter or a veth. A queue that we have filled still holds frames
// of this socket.
bool packet_sender_is_refusal(int fd, int cause)
{
	int n_queued_bytes;
	if (cause == ENOBUFS)
		return ioctl(fd, SIOCOUTQ, &n_queued_bytes) == 0 && n_queued_bytes == 0;
	return cause == EMSGSIZE || cause == EINVAL;
}

// Sends n frames with sendmmsg, and returns its result.
static int send_batch(const struct packet_sender *s, struct rte_mbuf **frames, unsigned n)
{
	struct mmsghdr messages[BATCH];
	struct iovec parts[BATCH][3];
	be16 tag[] = { be16_from(ETHER_VLAN), be16_from(s->vlan) };
	for (unsigned i = 0; i < n; i++) {
		uint8_t *frame = rte_pktmbuf_mtod(frames[i], uint8_t *);
		const size_t n_bytes = frames[i]->data_len;
		parts[i][0] = (struct iovec){ .iov_base = frame, .iov_len = s->vlan != 0 ? ADDRESSES_BYTES : n_bytes };
		parts[i][1] = (struct iovec){ .iov_base = tag, .iov_len = sizeof tag };
		parts[i][2] = (struct iovec){ .iov_base = frame + ADDRESSES_BYTES, .iov_len = n_bytes - ADDRESSES_BYTES };
		messages[i].msg_hdr = (struct msghdr){ .msg_iov = parts[i], .msg_iovlen = s->vlan != 0 ? 3 : 1 };
	}
	return sendmmsg(s->fd, messages, n, MSG_DONTWAIT);
}

uint16_t packet_sender_send(struct packet_sender *s, struct rte_mbuf **frames, uint16_t n)
{
	unsigned n_taken = 0;
	while (n_taken < n) {
		const int n_sent = send_batch(s, frames + n_taken, n - n_taken < BATCH ? n - n_taken : BATCH);
		if (n_sent > 0) {
			n_taken += (unsigned)n_sent;
		} else if (packet_sender_is_refusal(s->fd, errno)) {
			counter_add(&s->n_refused, 1);
			n_taken++;
		} else {
			break;
		}
	}
	rte_pktmbuf_free_bulk(frames, n_taken);
	return (uint16_t)n_taken;
}
