// The backend of tests/bench/machine-cost. It does as little as a server can, so that it hides no cost of the filters.
// It inherits two non-blocking sockets: a TCP listener as standard input, and a UDP socket as standard output.
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/check.h"

enum { LISTENER = STDIN_FILENO, DATAGRAMS = STDOUT_FILENO, MAX_EVENTS = 64, MAX_BYTES = 1 << 18 };

// A request begins with this header, which client.py writes.
struct header {
	uint32_t request_bytes;
	uint32_t answer_bytes;
	uint32_t is_last;
};

static union {
	struct header header;
	char bytes[MAX_BYTES];
} buffer;

static void watch_socket(int epoll, int fd)
{
	struct epoll_event event = { .events = EPOLLIN, .data.fd = fd };
	CHECK(epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0);
}

static void accept_connections(int epoll)
{
	for (;;) {
		const int fd = accept4(LISTENER, NULL, NULL, SOCK_CLOEXEC);
		if (fd < 0)
			return;
		watch_socket(epoll, fd);
	}
}

static void echo_datagrams(void)
{
	for (;;) {
		struct sockaddr_storage client;
		socklen_t size = sizeof client;
		const ssize_t n = recvfrom(DATAGRAMS, buffer.bytes, MAX_BYTES, 0, (struct sockaddr *)&client, &size);
		if (n < 0)
			return;
		(void)sendto(DATAGRAMS, buffer.bytes, (size_t)n, 0, (struct sockaddr *)&client, size);
	}
}

// Returns whether the connection stays open.
static bool answer_request(int fd)
{
	const ssize_t n = recv(fd, buffer.bytes, MAX_BYTES, 0);
	const struct header header = buffer.header;
	if (n < (ssize_t)sizeof header || header.request_bytes > MAX_BYTES || header.answer_bytes > MAX_BYTES)
		return false;
	const ssize_t missing = (ssize_t)header.request_bytes - n;
	if (missing > 0 && recv(fd, buffer.bytes, (size_t)missing, MSG_WAITALL) != missing)
		return false;
	if (send(fd, buffer.bytes, header.answer_bytes, MSG_NOSIGNAL) < 0)
		return false;
	return header.is_last == 0;
}

int main(void)
{
	const int epoll = epoll_create1(EPOLL_CLOEXEC);
	watch_socket(epoll, LISTENER);
	watch_socket(epoll, DATAGRAMS);
	for (;;) {
		struct epoll_event events[MAX_EVENTS];
		const int n = epoll_wait(epoll, events, MAX_EVENTS, -1);
		for (int i = 0; i < n; i++) {
			const int fd = events[i].data.fd;
			if (fd == LISTENER)
				accept_connections(epoll);
			else if (fd == DATAGRAMS)
				echo_datagrams();
			else if (!answer_request(fd))
				close(fd);
		}
	}
}
