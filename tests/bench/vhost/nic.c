#include "tests/bench/vhost/nic.h"

#include <linux/vhost_types.h>
#include <linux/virtio_config.h>
#include <linux/virtio_net.h>
#include <netinet/if_ether.h>
#include <netinet/ip.h>
#include <poll.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum { RX, TX, N_RINGS };
enum { PAGE_BYTES = 4096, SLOT_BYTES = 1600, NEVER = 0x8000 };

// The requests of QEMU's vhost-user protocol.
enum request {
	GET_FEATURES = 1,
	SET_FEATURES = 2,
	SET_OWNER = 3,
	SET_MEM_TABLE = 5,
	SET_VRING_NUM = 8,
	SET_VRING_ADDR = 9,
	SET_VRING_BASE = 10,
	SET_VRING_KICK = 12,
	SET_VRING_CALL = 13,
};

#define BIT(n) (1ull << (n))
#define PLAIN_FEATURES (BIT(VIRTIO_F_VERSION_1) | BIT(VIRTIO_RING_F_EVENT_IDX) | BIT(VIRTIO_NET_F_MRG_RXBUF))
#define OFFLOAD_FEATURES                                                                   \
	(BIT(VIRTIO_NET_F_CSUM) | BIT(VIRTIO_NET_F_GUEST_CSUM) | BIT(VIRTIO_NET_F_HOST_TSO4) | \
	 BIT(VIRTIO_NET_F_HOST_TSO6) | BIT(VIRTIO_NET_F_GUEST_TSO4) | BIT(VIRTIO_NET_F_GUEST_TSO6))

struct slot {
	struct virtio_net_hdr_v1 virtio;
	struct ether_header ethernet;
	uint8_t payload[SLOT_BYTES - sizeof(struct virtio_net_hdr_v1) - ETH_BYTES];
};

// The device uses buffers in order, so descriptor i and slot i always belong to entry i.
struct ring {
	struct vring vring;
	struct slot *slots;
	uint16_t next; // the entry that the driver fills or reads next
	int kick_fd;
	int call_fd;
};

struct nic {
	struct nic_config config;
	uint64_t features;
	uint8_t *memory;
	size_t n_bytes;
	struct ring rings[N_RINGS];
};

// ---- vhost-user ----

// Passes `fd` along, unless it is -1.
static bool send_request(int socket_fd, enum request request, void *body, uint32_t n_bytes, int fd)
{
	uint32_t header[] = { request, 1, n_bytes };
	struct iovec parts[] = { { header, sizeof header }, { body, n_bytes } };
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof fd)] = "";
	struct msghdr message = { .msg_iov = parts, .msg_iovlen = 2 };
	if (fd >= 0) {
		message.msg_control = control;
		message.msg_controllen = sizeof control;
		struct cmsghdr *rights = CMSG_FIRSTHDR(&message);
		*rights =
			(struct cmsghdr){ .cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS };
		memcpy(CMSG_DATA(rights), &fd, sizeof fd);
	}
	return sendmsg(socket_fd, &message, MSG_NOSIGNAL) == (ssize_t)(sizeof header + n_bytes);
}

// Returns 0 if the device does not answer.
static uint64_t query_features(int socket_fd)
{
	uint32_t reply[5];
	if (!send_request(socket_fd, GET_FEATURES, NULL, 0, -1))
		return 0;
	if (recv(socket_fd, reply, sizeof reply, MSG_WAITALL) != sizeof reply)
		return 0;
	return reply[3] | (uint64_t)reply[4] << 32;
}

static bool announce_ring(int socket_fd, const struct ring *r, uint32_t ring_idx)
{
	uint64_t index = ring_idx;
	struct vhost_vring_state size = { ring_idx, r->vring.num };
	struct vhost_vring_state base = { ring_idx, 0 };
	struct vhost_vring_addr places = { .index = ring_idx,
		                               .desc_user_addr = (uintptr_t)r->vring.desc,
		                               .used_user_addr = (uintptr_t)r->vring.used,
		                               .avail_user_addr = (uintptr_t)r->vring.avail };
	return send_request(socket_fd, SET_VRING_CALL, &index, sizeof index, r->call_fd) &&
	       send_request(socket_fd, SET_VRING_NUM, &size, sizeof size, -1) &&
	       send_request(socket_fd, SET_VRING_BASE, &base, sizeof base, -1) &&
	       send_request(socket_fd, SET_VRING_ADDR, &places, sizeof places, -1) &&
	       send_request(socket_fd, SET_VRING_KICK, &index, sizeof index, r->kick_fd);
}

// The answer to the last query shows that the device has handled all requests before it.
static bool negotiate(struct nic *nic, int socket_fd, int memory_fd)
{
	const uint64_t wanted = PLAIN_FEATURES | (nic->config.wants_offloads ? OFFLOAD_FEATURES : 0);
	uint64_t table[] = { 1, 0, nic->n_bytes, (uintptr_t)nic->memory, 0 }; // one region, at guest address 0
	nic->features = query_features(socket_fd) & wanted;
	return (nic->features & PLAIN_FEATURES) == PLAIN_FEATURES && send_request(socket_fd, SET_OWNER, NULL, 0, -1) &&
	       send_request(socket_fd, SET_FEATURES, &nic->features, sizeof nic->features, -1) &&
	       send_request(socket_fd, SET_MEM_TABLE, table, sizeof table, memory_fd) &&
	       announce_ring(socket_fd, &nic->rings[RX], RX) && announce_ring(socket_fd, &nic->rings[TX], TX) &&
	       query_features(socket_fd) != 0;
}

// ---- memory ----

static size_t whole_pages(size_t n_bytes)
{
	return (n_bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

static void init_ring(struct nic *nic, uint32_t ring_idx)
{
	const uint32_t size = nic->config.ring_size;
	const size_t start = ring_idx * nic->n_bytes / N_RINGS;
	const size_t slots_start = start + whole_pages(vring_size(size, PAGE_BYTES));
	struct ring *r = &nic->rings[ring_idx];
	vring_init(&r->vring, size, nic->memory + start, PAGE_BYTES);
	r->slots = (struct slot *)(nic->memory + slots_start);
	r->kick_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	r->call_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	for (uint32_t i = 0; i < size; i++) {
		r->vring.avail->ring[i] = (uint16_t)i;
		r->vring.desc[i] = (struct vring_desc){ .addr = slots_start + i * sizeof(struct slot),
			                                    .len = sizeof(struct slot),
			                                    .flags = ring_idx == RX ? VRING_DESC_F_WRITE : 0 };
	}
	r->vring.avail->idx = ring_idx == RX ? (uint16_t)size : 0;
	vring_used_event(&r->vring) = NEVER;
}

struct nic *nic_create(int socket_fd, const struct nic_config *config)
{
	const size_t n_bytes = N_RINGS * (whole_pages(vring_size(config->ring_size, PAGE_BYTES)) +
	                                  whole_pages(config->ring_size * sizeof(struct slot)));
	const int memory_fd = memfd_create("guest", MFD_CLOEXEC);
	if (memory_fd < 0)
		return NULL;
	void *memory = MAP_FAILED;
	struct nic *nic = malloc(sizeof *nic);
	if (nic != NULL && ftruncate(memory_fd, (off_t)n_bytes) == 0)
		memory = mmap(NULL, n_bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, memory_fd, 0);
	if (memory == MAP_FAILED) {
		free(nic);
		close(memory_fd);
		return NULL;
	}
	*nic = (struct nic){ .config = *config, .memory = memory, .n_bytes = n_bytes };
	init_ring(nic, RX);
	init_ring(nic, TX);
	if (!negotiate(nic, socket_fd, memory_fd)) {
		nic_destroy(nic);
		nic = NULL;
	}
	close(memory_fd);
	return nic;
}

void nic_destroy(struct nic *nic)
{
	for (const struct ring *r = nic->rings; r < nic->rings + N_RINGS; r++) {
		close(r->kick_fd);
		close(r->call_fd);
	}
	munmap(nic->memory, nic->n_bytes);
	free(nic);
}

bool nic_has_offloads(const struct nic *nic)
{
	return (nic->features & BIT(VIRTIO_NET_F_CSUM)) != 0;
}

void nic_set_peer(struct nic *nic, const struct mac *mac)
{
	nic->config.peer_mac = *mac;
}

// ---- sending ----

static uint16_t used_idx(const struct ring *r)
{
	return __atomic_load_n(&r->vring.used->idx, __ATOMIC_ACQUIRE);
}

uint32_t nic_count_waiting(const struct nic *nic)
{
	return (uint16_t)(nic->rings[TX].next - used_idx(&nic->rings[TX]));
}

uint32_t nic_count_free(const struct nic *nic)
{
	return nic->config.ring_size - nic_count_waiting(nic);
}

static struct slot *put_frame(struct nic *nic, uint16_t ether_type, const void *payload, uint32_t n_bytes)
{
	struct ring *r = &nic->rings[TX];
	const uint32_t i = r->next++ & (r->vring.num - 1);
	struct slot *s = &r->slots[i];
	s->virtio = (struct virtio_net_hdr_v1){ .flags = 0 };
	memcpy(s->ethernet.ether_dhost, &nic->config.peer_mac, MAC_BYTES);
	memcpy(s->ethernet.ether_shost, &nic->config.own_mac, MAC_BYTES);
	s->ethernet.ether_type = be16_from(ether_type);
	memcpy(s->payload, payload, n_bytes);
	r->vring.desc[i].len = (uint32_t)offsetof(struct slot, payload) + n_bytes;
	return s;
}

void nic_put(struct nic *nic, const struct nic_packet *packet)
{
	const uint16_t n_bytes = be16_to(load16(packet->bytes + offsetof(struct iphdr, tot_len)));
	struct slot *s = put_frame(nic, ETHER_IP4, packet->bytes, n_bytes);
	if (!nic_has_offloads(nic))
		return;
	s->virtio.flags = VIRTIO_NET_HDR_F_NEEDS_CSUM;
	s->virtio.csum_start = ETH_BYTES + IP4_BYTES;
	s->virtio.csum_offset = offsetof(struct tcp_header, checksum);
}

void nic_flush(struct nic *nic)
{
	struct ring *r = &nic->rings[TX];
	const uint16_t flushed = r->vring.avail->idx;
	vring_used_event(&r->vring) = r->next + NEVER;
	__atomic_store_n(&r->vring.avail->idx, r->next, __ATOMIC_SEQ_CST);
	if (vring_need_event(__atomic_load_n(&vring_avail_event(&r->vring), __ATOMIC_SEQ_CST), r->next, flushed))
		(void)eventfd_write(r->kick_fd, 1);
}

void nic_await_taken(struct nic *nic, uint32_t n_left, int timeout_ms)
{
	struct ring *r = &nic->rings[TX];
	eventfd_t n_calls;
	(void)eventfd_read(r->call_fd, &n_calls);
	__atomic_store_n(&vring_used_event(&r->vring), (uint16_t)(r->next - n_left - 1), __ATOMIC_SEQ_CST);
	if (nic_count_waiting(nic) > n_left)
		(void)poll(&(struct pollfd){ .fd = r->call_fd, .events = POLLIN }, 1, timeout_ms);
}

// ---- receiving ----

static void answer_arp(struct nic *nic, const uint8_t *payload)
{
	struct ether_arp arp;
	memcpy(&arp, payload, sizeof arp);
	if (arp.arp_op != be16_from(ARPOP_REQUEST) || load32(arp.arp_tpa) != nic->config.address)
		return;
	if (nic_count_free(nic) == 0) // the device asks again
		return;
	arp.arp_op = be16_from(ARPOP_REPLY);
	memcpy(arp.arp_tha, arp.arp_sha, sizeof arp.arp_tha);
	memcpy(arp.arp_tpa, arp.arp_spa, sizeof arp.arp_tpa);
	memcpy(arp.arp_sha, &nic->config.own_mac, sizeof arp.arp_sha);
	store32(arp.arp_spa, nic->config.address);
	(void)put_frame(nic, ETHERTYPE_ARP, &arp, sizeof arp);
	nic_flush(nic);
}

static bool is_load(const struct slot *s)
{
	const uint8_t protocol = s->payload[offsetof(struct iphdr, protocol)];
	if (s->ethernet.ether_type != be16_from(ETHER_IP4))
		return false;
	return protocol == IPPROTO_TCP || protocol == IPPROTO_IPIP || protocol == IPPROTO_GRE;
}

void nic_receive(struct nic *nic, struct nic_inbox *inbox)
{
	struct ring *r = &nic->rings[RX];
	const uint16_t end = used_idx(r);
	if (r->next == end)
		return;
	for (; r->next != end; r->next++) {
		const struct slot *s = &r->slots[r->next & (r->vring.num - 1)];
		if (s->ethernet.ether_type == be16_from(ETHERTYPE_ARP))
			answer_arp(nic, s->payload);
		if (!is_load(s))
			continue;
		if (inbox->n < inbox->capacity)
			memcpy(&inbox->items[inbox->n], s->payload, sizeof *inbox->items);
		inbox->n++;
	}
	vring_used_event(&r->vring) = end + NEVER;
	__atomic_store_n(&r->vring.avail->idx, (uint16_t)(end + r->vring.num), __ATOMIC_RELEASE);
}
