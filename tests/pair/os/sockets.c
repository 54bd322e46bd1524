#include "tests/pair/os/sockets.h"

#include <linux/netlink.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/check.h"
#include "tests/pair/os/descriptors.h"
#include "tests/pair/os/interpose.h"
#include "tests/pair/os/processes.h"

#define RTO_US (200 * MS_US)
#define SYN_RTO_US SECOND_US
#define RTO_MAX_US (120 * SECOND_US)

enum { FIRST_EPHEMERAL_PORT = 32768, EPHEMERAL_PORTS = 28000 };

union address {
	sa_family_t family;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
	struct sockaddr_un un;
};

// One write. In a stream, an empty chunk is the FIN.
struct chunk {
	STAILQ_ENTRY(chunk) link;
	union address from;
	size_t n;
	size_t n_read;
	uint8_t bytes[];
};

STAILQ_HEAD(chunks, chunk);

enum socket_state { SOCKET_IDLE, SOCKET_LISTENING, SOCKET_CONNECTING, SOCKET_CONNECTED, SOCKET_AT_SERVICE };

struct socket {
	TAILQ_ENTRY(socket) link;
	struct server *server;
	struct server *remote_server;
	struct descriptor *descriptor; // NULL: closed, or not yet accepted
	struct socket *listener; // until it is accepted
	struct socket *peer; // NULL: the other end is gone
	enum socket_state state;
	bool is_datagram;
	int error;
	union address local;
	union address remote;
	struct chunks received;
	struct chunks unsent;
	uint64_t rto_us; // 0: no retransmission is due
	uint64_t retransmit_us;
};

static TAILQ_HEAD(, socket) sockets = TAILQ_HEAD_INITIALIZER(sockets);

static uint32_t n_connects;

#define EACH_SOCKET(s) \
	for (struct socket *s = TAILQ_FIRST(&sockets), *next; s != NULL && (next = TAILQ_NEXT(s, link), true); s = next)

// ---- Addresses ----

static union address read_address(const void *raw, socklen_t n)
{
	union address a;
	memset(&a, 0, sizeof a);
	memcpy(&a, raw, MIN(n, sizeof a));
	return a;
}

static int write_address(const union address *a, void *raw, socklen_t *n)
{
	if (raw == NULL)
		return 0;
	*n = MIN(*n, a->family == AF_INET ? sizeof a->v4 : sizeof a->v6);
	if (a->family == AF_NETLINK)
		*n = sizeof(struct sockaddr_nl);
	memcpy(raw, a, *n);
	return 0;
}

static struct server *route_to(const struct socket *s, const union address *to)
{
	struct ip_addr addr = ip_addr_from_v4(to->v4.sin_addr.s_addr);
	if (to->family == AF_UNIX)
		return s->server;
	if (to->family == AF_INET6)
		memcpy(&addr, &to->v6.sin6_addr, sizeof addr);
	return server_at(&addr);
}

static void choose_source(struct socket *s)
{
	static uint32_t n_ports;
	if (s->local.family == AF_UNIX)
		return;
	if (s->local.family == AF_INET)
		s->local.v4.sin_addr.s_addr = ip_addr_to_v4(&s->server->addrs[0]);
	else
		memcpy(&s->local.v6.sin6_addr, &s->server->addrs[1], sizeof s->local.v6.sin6_addr);
	if (s->local.v4.sin_port == 0)
		s->local.v4.sin_port = htons(FIRST_EPHEMERAL_PORT + n_ports++ % EPHEMERAL_PORTS);
}

static bool is_bound_to(const struct socket *s, const union address *a)
{
	if (a->family == AF_UNIX)
		return memcmp(&s->local.un, &a->un, sizeof a->un) == 0;
	return s->local.family == a->family && s->local.v4.sin_port == a->v4.sin_port;
}

static struct socket *find_receiver(const struct socket *from)
{
	EACH_SOCKET (s) {
		const bool receives = from->is_datagram ? s->is_datagram : s->state == SOCKET_LISTENING;
		if (receives && s->server == from->remote_server && is_bound_to(s, &from->remote))
			return s;
	}
	return NULL;
}

static bool has_path(const struct socket *s)
{
	const struct process *receiver = s->peer != NULL && s->peer->descriptor != NULL ? s->peer->descriptor->owner : NULL;
	if (receiver != NULL && s->local.family != AF_UNIX && world_us < receiver->deaf_until_us)
		return false;
	if (s->remote_server == s->server)
		return true;
	return s->remote_server != NULL && server_is_connected(s->server) && server_is_connected(s->remote_server);
}

// ---- Life ----

static struct socket *create_socket(struct server *server)
{
	struct socket *s = calloc(1, sizeof *s);
	CHECK(s != NULL);
	s->server = server;
	STAILQ_INIT(&s->received);
	STAILQ_INIT(&s->unsent);
	TAILQ_INSERT_TAIL(&sockets, s, link);
	return s;
}

static void drop_chunk(struct chunks *list)
{
	struct chunk *c = STAILQ_FIRST(list);
	STAILQ_REMOVE_HEAD(list, link);
	free(c);
}

static void destroy_socket(struct socket *s)
{
	if (s->peer != NULL)
		s->peer->peer = NULL;
	STAILQ_CONCAT(&s->received, &s->unsent);
	while (!STAILQ_EMPTY(&s->received))
		drop_chunk(&s->received);
	TAILQ_REMOVE(&sockets, s, link);
	free(s);
}

static void pair_up(struct socket *a, struct socket *b)
{
	a->state = b->state = SOCKET_CONNECTED;
	a->peer = b;
	b->peer = a;
	a->remote_server = b->server;
	b->remote_server = a->server;
	b->local = a->remote;
	b->remote = a->local;
}

void sockets_forget(const struct server *server)
{
	EACH_SOCKET (s)
		if (s->server == server)
			destroy_socket(s);
}

// ---- Transmission ----

static void append_chunk(struct chunks *list, const struct socket *from, const void *bytes, size_t n)
{
	struct chunk *c = malloc(sizeof *c + n);
	CHECK(c != NULL);
	*c = (struct chunk){ .from = from->local, .n = n };
	memcpy(c->bytes, bytes, n);
	STAILQ_INSERT_TAIL(list, c, link);
}

uint32_t sockets_take_n_connects(void)
{
	const uint32_t n = n_connects;
	n_connects = 0;
	return n;
}

static void deliver_syn(struct socket *s)
{
	n_connects++;
	struct socket *listener = find_receiver(s);
	if (listener != NULL) {
		pair_up(s, create_socket(listener->server));
		s->peer->listener = listener;
		descriptor_notify(listener->descriptor);
	} else if (s->remote.v4.sin_port == htons(SERVICE_PORT) && s->remote_server->has_service) {
		s->state = SOCKET_AT_SERVICE;
	} else {
		s->state = SOCKET_IDLE;
		s->error = ECONNREFUSED;
	}
	descriptor_notify(s->descriptor);
}

static void back_off(struct socket *s)
{
	const uint64_t first_us = s->state == SOCKET_CONNECTING ? SYN_RTO_US : RTO_US;
	s->rto_us = MIN(MAX(2 * s->rto_us, first_us), RTO_MAX_US);
	s->retransmit_us = world_us + s->rto_us;
	fiber_wake(&sockets);
}

static void transmit(struct socket *s)
{
	if (s->rto_us != 0 && s->retransmit_us > world_us)
		return;
	if (!has_path(s)) {
		back_off(s);
		return;
	}
	s->rto_us = 0;
	if (s->state == SOCKET_CONNECTING) {
		deliver_syn(s);
	} else if (s->state == SOCKET_AT_SERVICE) { // it echoes
		STAILQ_CONCAT(&s->received, &s->unsent);
		descriptor_notify(s->descriptor);
	} else if (s->peer != NULL) {
		STAILQ_CONCAT(&s->peer->received, &s->unsent);
		descriptor_notify(s->peer->descriptor);
	} else {
		s->error = ECONNRESET;
		descriptor_notify(s->descriptor);
	}
	if (s->descriptor == NULL)
		destroy_socket(s);
}

static void run_retransmissions(void *unused)
{
	for (;;) {
		uint64_t next_us = NEVER;
		EACH_SOCKET (s)
			if (s->rto_us != 0)
				transmit(s);
		EACH_SOCKET (s)
			if (s->rto_us != 0)
				next_us = MIN(next_us, s->retransmit_us);
		fiber_wait(&sockets, next_us);
	}
}

void sockets_start(void)
{
	fiber_start(NULL, run_retransmissions, NULL);
}

static void send_fin(struct socket *s)
{
	append_chunk(&s->unsent, s, "", 0);
	transmit(s);
}

static void send_datagram(struct socket *s, const void *bytes, size_t n)
{
	struct socket *receiver = find_receiver(s);
	if (receiver == NULL || !has_path(s))
		return;
	append_chunk(&receiver->received, s, bytes, n);
	descriptor_notify(receiver->descriptor);
}

// ---- As a descriptor ----

static struct socket *find_unaccepted(const struct socket *listener)
{
	EACH_SOCKET (s)
		if (s->listener == listener)
			return s;
	return NULL;
}

static uint32_t poll_socket(struct descriptor *d)
{
	const struct socket *s = d->socket;
	if (s->error != 0)
		return EPOLLIN | EPOLLOUT | EPOLLERR | EPOLLHUP;
	if (s->state == SOCKET_LISTENING)
		return find_unaccepted(s) != NULL ? EPOLLIN : 0;
	if (s->state == SOCKET_CONNECTING)
		return 0;
	return STAILQ_EMPTY(&s->received) ? EPOLLOUT : EPOLLIN | EPOLLOUT;
}

static ssize_t read_socket(struct descriptor *d, void *bytes, size_t n_max)
{
	struct socket *s = d->socket;
	struct chunk *c = STAILQ_FIRST(&s->received);
	if (c == NULL)
		return fail_with(s->error != 0 ? s->error : EAGAIN);
	const size_t n = MIN(n_max, c->n - c->n_read);
	if (bytes != NULL)
		memcpy(bytes, c->bytes + c->n_read, n);
	c->n_read += n;
	if (s->is_datagram || (n > 0 && c->n_read == c->n))
		drop_chunk(&s->received);
	return (ssize_t)n;
}

static ssize_t write_socket(struct descriptor *d, const void *bytes, size_t n)
{
	struct socket *s = d->socket;
	if (s->is_datagram) {
		send_datagram(s, bytes, n);
	} else if (s->error != 0 || s->state < SOCKET_CONNECTED) {
		return fail_with(EPIPE);
	} else if (n > 0) {
		append_chunk(&s->unsent, s, bytes, n);
		transmit(s);
	}
	return (ssize_t)n;
}

static void close_socket(struct descriptor *d)
{
	struct socket *s = d->socket;
	s->descriptor = NULL;
	for (struct socket *waiting; s->state == SOCKET_LISTENING && (waiting = find_unaccepted(s)) != NULL;) {
		waiting->listener = NULL;
		send_fin(waiting);
	}
	if (s->state == SOCKET_CONNECTED)
		send_fin(s);
	else
		destroy_socket(s);
}

static int open_socket(struct socket *s)
{
	static const struct descriptor_ops ops = { poll_socket, read_socket, write_socket, close_socket };
	const int fd = descriptor_open(&ops);
	s->descriptor = descriptor_of(fd);
	s->descriptor->socket = s;
	return fd;
}

static struct socket *socket_of(int fd)
{
	return descriptor_of(fd)->socket;
}

// ---- System calls ----

// Netlink and raw sockets never receive, and cannot send.
INTERPOSE(int, socket, int family, int type)
{
	struct socket *s = create_socket(current_process != NULL ? current_process->server : NULL);
	s->local.family = (sa_family_t)family;
	s->is_datagram = (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) == SOCK_DGRAM;
	return open_socket(s);
}

INTERPOSE(int, pipe2, int fds[2])
{
	fds[0] = os_socket(AF_UNIX, SOCK_STREAM);
	fds[1] = os_socket(AF_UNIX, SOCK_STREAM);
	pair_up(socket_of(fds[0]), socket_of(fds[1]));
	return 0;
}

INTERPOSE(int, socketpair, int family, int type, int protocol, int fds[2])
{
	return os_pipe2(fds);
}

INTERPOSE(int, bind, int fd, const void *address, socklen_t n)
{
	const union address a = read_address(address, n);
	socket_of(fd)->local = a;
	if (a.family == AF_UNIX && a.un.sun_path[0] == '/')
		return close(open(a.un.sun_path, O_CREAT | O_WRONLY, 0600));
	return 0;
}

INTERPOSE(int, listen, int fd)
{
	socket_of(fd)->state = SOCKET_LISTENING;
	return 0;
}

INTERPOSE(int, accept4, int fd, void *address, socklen_t *n)
{
	struct socket *s = find_unaccepted(socket_of(fd));
	if (s == NULL)
		return fail_with(EAGAIN);
	s->listener = NULL;
	write_address(&s->remote, address, n);
	return open_socket(s);
}

INTERPOSE(int, connect, int fd, const void *address, socklen_t n)
{
	struct socket *s = socket_of(fd);
	s->remote = read_address(address, n);
	s->remote_server = route_to(s, &s->remote);
	choose_source(s);
	if (s->is_datagram)
		return 0;
	s->state = SOCKET_CONNECTING;
	if (s->remote.family == AF_UNIX) {
		deliver_syn(s);
		return s->error == 0 ? 0 : fail_with(ENOENT);
	}
	transmit(s);
	return fail_with(EINPROGRESS);
}

INTERPOSE(int, shutdown, int fd)
{
	send_fin(socket_of(fd));
	return 0;
}

INTERPOSE(int, getsockname, int fd, void *address, socklen_t *n)
{
	return write_address(&socket_of(fd)->local, address, n);
}

INTERPOSE(int, getpeername, int fd, void *address, socklen_t *n)
{
	return write_address(&socket_of(fd)->remote, address, n);
}

INTERPOSE(int, getsockopt, int fd, int level, int name, void *value, const socklen_t *n)
{
	memset(value, 0, *n);
	if (level == SOL_SOCKET && name == SO_ERROR)
		*(int *)value = socket_of(fd)->error;
	return 0;
}

INTERPOSE(ssize_t, send, int fd, const void *bytes, size_t n)
{
	return write_socket(descriptor_of(fd), bytes, n);
}

INTERPOSE(ssize_t, sendto, int fd, const void *bytes, size_t n, int flags, const void *address, socklen_t n_address)
{
	if (socket_of(fd)->is_datagram && address != NULL)
		os_connect(fd, address, n_address);
	return os_send(fd, bytes, n);
}

INTERPOSE(ssize_t, recv, int fd, void *bytes, size_t n, int flags)
{
	const struct chunk *c = STAILQ_FIRST(&socket_of(fd)->received);
	if ((flags & MSG_PEEK) == 0 || c == NULL)
		return read_socket(descriptor_of(fd), bytes, n);
	n = MIN(n, c->n - c->n_read);
	memcpy(bytes, c->bytes + c->n_read, n);
	return (ssize_t)n;
}

INTERPOSE(ssize_t, recvfrom, int fd, void *bytes, size_t n, int flags, void *address, socklen_t *n_address)
{
	const struct chunk *c = STAILQ_FIRST(&socket_of(fd)->received);
	if (c != NULL)
		write_address(&c->from, address, n_address);
	return os_recv(fd, bytes, n, flags);
}
