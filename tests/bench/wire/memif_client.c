#include "tests/bench/wire/memif_client.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define COOKIE 0x3E31F20
#define VERSION (2 << 8)
#define NAME "wire-bench"

enum { RING_NO_INTERRUPTS = 1, RING_TO_SERVER = 1, RETRY_MS = 10 };

enum message_type { ACK = 1, HELLO, INIT, ADD_REGION, ADD_RING, CONNECT, CONNECTED, DISCONNECT };

struct message {
	uint16_t type;
	union {
		struct {
			uint16_t version;
			uint32_t id;
			uint8_t mode; // 0: Ethernet
			char secret[24];
			char name[32];
		} __attribute__((packed)) init;
		struct {
			uint16_t index;
			uint64_t n_bytes;
		} __attribute__((packed)) add_region;
		struct {
			uint16_t flags;
			uint16_t index;
			uint16_t region;
			uint32_t offset;
			uint8_t log2_slots;
			uint16_t private_bytes;
		} __attribute__((packed)) add_ring;
		char connect[32];
		struct {
			uint32_t code;
			char text[96];
		} __attribute__((packed)) disconnect;
		uint8_t bytes[126];
	};
} __attribute__((packed));

_Static_assert(sizeof(struct message) == 128, "as the protocol has it");

// ---- messages ----

static int send_message(const struct memif_client *c, const struct message *m, int fd)
{
	union {
		struct cmsghdr header;
		char bytes[CMSG_SPACE(sizeof fd)];
	} control = { 0 };
	struct iovec part = { .iov_base = (void *)m, .iov_len = sizeof *m };
	struct msghdr h = { .msg_iov = &part, .msg_iovlen = 1 };
	if (fd >= 0) {
		h.msg_control = control.bytes;
		h.msg_controllen = sizeof control.bytes;
		struct cmsghdr *cmsg = CMSG_FIRSTHDR(&h);
		cmsg->cmsg_len = CMSG_LEN(sizeof fd);
		cmsg->cmsg_level = SOL_SOCKET;
		cmsg->cmsg_type = SCM_RIGHTS;
		memcpy(CMSG_DATA(cmsg), &fd, sizeof fd);
	}
	return sendmsg(c->socket, &h, MSG_NOSIGNAL) == (ssize_t)sizeof *m ? 0 : ERR_IO;
}

static int expect(const struct memif_client *c, enum message_type type, struct error *err)
{
	struct message m = { 0 };
	ssize_t n = recv(c->socket, &m, sizeof m, 0);
	if (n == (ssize_t)sizeof m && m.type == type)
		return 0;
	if (n == (ssize_t)sizeof m && m.type == DISCONNECT)
		return error_set(err, ERR_IO, "memif: refused: %.90s", m.disconnect.text);
	return error_set(err, ERR_IO, "memif: the server does not answer as it should");
}

static int ask(const struct memif_client *c, const struct message *m, int fd, enum message_type answer,
               struct error *err)
{
	if (send_message(c, m, fd) != 0)
		return error_set(err, ERR_IO, "memif: %s", strerror(errno));
	return expect(c, answer, err);
}

// ---- memory: all rings, then all buffers ----

static size_t ring_bytes(void)
{
	return sizeof(struct memif_ring) + MEMIF_SLOTS * sizeof(struct memif_slot);
}

static struct memif_ring *ring_at(const struct memif_client *c, uint32_t i)
{
	return (struct memif_ring *)(c->memory + i * ring_bytes());
}

static uint8_t *make_ring(struct memif_client *c, uint32_t i)
{
	struct memif_ring *ring = ring_at(c, i);
	const size_t frames = c->n_rings * ring_bytes() + (size_t)i * MEMIF_SLOTS * MEMIF_FRAME_BYTES;
	ring->cookie = COOKIE;
	ring->flags = RING_NO_INTERRUPTS;
	for (uint32_t k = 0; k < MEMIF_SLOTS; k++)
		ring->slots[k] = (struct memif_slot){ .length = MEMIF_FRAME_BYTES,
			                                  .offset = (uint32_t)(frames + (size_t)k * MEMIF_FRAME_BYTES) };
	return c->memory + frames;
}

static int make_memory(struct memif_client *c, struct error *err)
{
	c->n_bytes = c->n_rings * (ring_bytes() + (size_t)MEMIF_SLOTS * MEMIF_FRAME_BYTES);
	c->memory_fd = memfd_create(NAME, MFD_ALLOW_SEALING | MFD_CLOEXEC);
	if (c->memory_fd < 0 || fcntl(c->memory_fd, F_ADD_SEALS, F_SEAL_SHRINK) != 0 ||
	    ftruncate(c->memory_fd, (off_t)c->n_bytes) != 0)
		return error_set(err, ERR_IO, "memif: no shared memory: %s", strerror(errno));
	c->memory = mmap(NULL, c->n_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, c->memory_fd, 0);
	if (c->memory == MAP_FAILED)
		return error_set(err, ERR_NO_MEMORY, "memif: no memory for %zu bytes", c->n_bytes);
	for (uint32_t i = 0; i < c->n_queues; i++) {
		struct memif_queue *q = &c->queues[i];
		q->out = ring_at(c, i);
		q->out_frames = make_ring(c, i);
		q->in = ring_at(c, c->n_queues + i);
		q->in_frames = make_ring(c, c->n_queues + i);
	}
	return 0;
}

// ---- connecting ----

static int add_ring(struct memif_client *c, uint32_t i, struct error *err)
{
	const bool is_out = i < c->n_queues;
	struct message m = { .type = ADD_RING };
	m.add_ring.flags = is_out ? RING_TO_SERVER : 0;
	m.add_ring.index = (uint16_t)(is_out ? i : i - c->n_queues);
	m.add_ring.offset = (uint32_t)(i * ring_bytes());
	m.add_ring.log2_slots = MEMIF_SLOTS_LOG2;
	c->interrupts[i] = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	return ask(c, &m, c->interrupts[i], ACK, err);
}

// The server has set all heads and tails to 0.
static void offer_all(struct memif_client *c)
{
	for (uint32_t i = 0; i < c->n_queues; i++) {
		c->queues[i].in->flags = RING_NO_INTERRUPTS;
		atomic_store_explicit(&c->queues[i].in->head, MEMIF_SLOTS, memory_order_release);
	}
}

static int greet(struct memif_client *c, struct error *err)
{
	struct message init = { .type = INIT, .init = { .version = VERSION, .name = NAME } };
	struct message region = { .type = ADD_REGION, .add_region = { .n_bytes = c->n_bytes } };
	struct message connect = { .type = CONNECT, .connect = NAME };
	int code = expect(c, HELLO, err);
	if (code == 0)
		code = ask(c, &init, -1, ACK, err);
	if (code == 0)
		code = ask(c, &region, c->memory_fd, ACK, err);
	for (uint32_t i = 0; i < c->n_rings && code == 0; i++)
		code = add_ring(c, i, err);
	return code == 0 ? ask(c, &connect, -1, CONNECTED, err) : code;
}

static int try_connect(struct memif_client *c, const char *path, struct error *err)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	strncpy(address.sun_path, path, sizeof address.sun_path - 1);
	c->socket = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	int code = make_memory(c, err);
	if (code == 0 && connect(c->socket, (const struct sockaddr *)&address, sizeof address) != 0)
		code = error_set(err, ERR_IO, "memif: nobody serves %s: %s", path, strerror(errno));
	return code == 0 ? greet(c, err) : code;
}

// A server refuses until its port is started.
int memif_client_connect(struct memif_client *c, const char *path, uint32_t n_queues, uint32_t timeout_ms,
                         struct error *err)
{
	int code = ERR_IO;
	for (uint32_t ms = 0; code != 0 && ms < timeout_ms; ms += RETRY_MS) {
		*c = (struct memif_client){ .socket = -1, .memory_fd = -1, .n_queues = n_queues };
		c->n_rings = 2 * n_queues;
		code = try_connect(c, path, err);
		if (code == 0)
			break;
		memif_client_close(c);
		nanosleep(&(struct timespec){ .tv_nsec = RETRY_MS * 1000000 }, NULL);
	}
	if (code == 0)
		offer_all(c);
	return code;
}

void memif_client_close(struct memif_client *c)
{
	for (uint32_t i = 0; i < c->n_rings; i++)
		if (c->interrupts[i] > 0)
			close(c->interrupts[i]);
	if (c->socket >= 0)
		close(c->socket);
	if (c->memory != NULL && c->memory != MAP_FAILED)
		munmap(c->memory, c->n_bytes);
	if (c->memory_fd >= 0)
		close(c->memory_fd);
	*c = (struct memif_client){ .socket = -1, .memory_fd = -1 };
}
