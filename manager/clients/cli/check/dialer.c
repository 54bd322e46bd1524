#include "manager/clients/cli/check/dialer.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "common/io/os/scoped.h"
#include "manager/clients/cli/check/evidence.h"
#include "manager/clients/cli/shell/socket_addr.h"

#define RESEND_US 1000000 // a datagram is sent again after this time, as the first SYN is

static void settle_connection(struct dialer *d, uint32_t i, enum check_outcome outcome, int error)
{
	d->check->connections[i].outcome = outcome;
	d->check->connections[i].error = error;
	if (d->fds[i] >= 0)
		close(d->fds[i]);
	d->fds[i] = -1;
}

// Finds the local address toward the VIP by connecting a UDP socket, which only looks up the route. Returns errno, or
// 0.
static int find_local(struct check *c)
{
	union socket_addr a = socket_addr_of(&c->vip, c->port);
	socklen_t size = sizeof a;
	SCOPED_FD const int fd = socket(a.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return errno;
	if (connect(fd, &a.any, size) != 0)
		return errno;
	if (getsockname(fd, &a.any, &size) != 0)
		return errno;
	if (a.any.sa_family == AF_INET)
		c->local = ip_addr_from_v4(a.v4.sin_addr.s_addr);
	else
		memcpy(c->local.bytes, &a.v6.sin6_addr, sizeof c->local.bytes);
	return 0;
}

void dialer_init(struct dialer *d, struct check *c)
{
	const bool is_tcp = c->protocol == IPPROTO_TCP;
	const int error = find_local(c);
	d->check = c;
	atomic_init(&d->is_done, false);
	for (uint32_t i = 0; i < c->n; i++) {
		union socket_addr a = socket_addr_of(&c->local, 0);
		socklen_t size = sizeof a;
		const int mss = evidence_mss(c, i);
		const int fd =
			error != 0 ? -1
					   : socket(a.any.sa_family, (is_tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
		d->fds[i] = fd;
		if (fd < 0 || bind(fd, &a.any, size) != 0 || getsockname(fd, &a.any, &size) != 0 ||
		    (is_tcp && setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &mss, sizeof mss) != 0))
			settle_connection(d, i, CHECK_NOT_SENT, error != 0 ? error : errno);
		else
			c->connections[i].local_port = ntohs(a.v4.sin_port); // both families have it there
	}
}

static void send_request(struct dialer *d, uint32_t i)
{
	const struct check *c = d->check;
	const union socket_addr vip = socket_addr_of(&c->vip, c->port);
	uint8_t datagram[EVIDENCE_DATAGRAM_BYTES];
	evidence_write_datagram(c, i, datagram);
	if ((connect(d->fds[i], &vip.any, sizeof vip) != 0 && errno != EINPROGRESS) ||
	    (c->protocol == IPPROTO_UDP && send(d->fds[i], datagram, sizeof datagram, 0) < 0))
		settle_connection(d, i, errno == ECONNREFUSED ? CHECK_REFUSED : CHECK_NOT_SENT, errno);
}

static void read_outcome(struct dialer *d, uint32_t i)
{
	int error = 0;
	socklen_t size = sizeof error;
	if (getsockopt(d->fds[i], SOL_SOCKET, SO_ERROR, &error, &size) != 0)
		error = errno;
	if (error == 0 || error == ECONNRESET || error == EPIPE) // the last two come after the handshake
		settle_connection(d, i, CHECK_CONNECTED, 0);
	else if (error == ECONNREFUSED)
		settle_connection(d, i, CHECK_REFUSED, error);
	else
		settle_connection(d, i, error == ETIMEDOUT ? CHECK_TIMED_OUT : CHECK_UNREACHABLE, error);
}

void dialer_run(struct dialer *d)
{
	struct check *c = d->check;
	const bool is_udp = c->protocol == IPPROTO_UDP;
	const bool shows_progress = isatty(STDERR_FILENO);
	struct pollfd polled[CHECK_COUNT_MAX];
	uint64_t began_us[CHECK_COUNT_MAX];
	uint32_t n_begun = 0;
	for (uint32_t n_done = 0; n_done < c->n;) {
		const uint64_t before_us = clock_us(CLOCK_MONOTONIC);
		if (n_begun == 0 || (n_begun < c->n && before_us - began_us[n_begun - 1] >= DIALER_PACE_MS * 1000ull)) {
			if (d->fds[n_begun] >= 0)
				send_request(d, n_begun);
			began_us[n_begun++] = before_us;
		}
		for (uint32_t i = 0; i < n_begun; i++)
			polled[i] = (struct pollfd){ .fd = d->fds[i], .events = is_udp ? POLLIN : POLLOUT };
		(void)poll(polled, n_begun, DIALER_PACE_MS);
		const uint64_t now_us = clock_us(CLOCK_MONOTONIC);
		n_done = 0;
		for (uint32_t i = 0; i < n_begun; i++) {
			struct check_connection *k = &c->connections[i];
			if (d->fds[i] < 0) {
				n_done++;
				continue;
			}
			const bool is_due = is_udp && k->time_us / RESEND_US != (now_us - began_us[i]) / RESEND_US;
			k->time_us = now_us - began_us[i];
			if (polled[i].revents != 0)
				read_outcome(d, i);
			else if (before_us - began_us[i] >= c->timeout_ms * 1000ull)
				settle_connection(d, i, CHECK_TIMED_OUT, 0);
			else if (is_due && k->time_us < c->timeout_ms * 1000ull)
				send_request(d, i);
		}
		if (shows_progress)
			fprintf(stderr, "\r%u of %u connections are done\033[K", n_done, c->n);
	}
	if (shows_progress)
		fputs("\r\033[K", stderr);
	atomic_store(&d->is_done, true);
}
