// The loads of tests/bench/small-site in which every packet begins a flow. Each packet comes from another address of
// 100.64.0.0/10, which must be local in the sender's namespace.
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "common/base/text.h"
#include "common/io/os/clock.h"
#include "common/packet/checksum.h"
#include "common/packet/headers.h"

enum { FIRST_CLIENT = 0x64400000, N_CLIENTS = 1 << 22, CLIENT_PORT = 1000, N_OPEN = 32, LOST_AFTER_US = 20000 };

static const char USAGE[] =
	"usage: clients-bench answer PORT                      returns each datagram to its sender\n"
	"       clients-bench ask ADDRESS PORT SECONDS         keeps 32 datagrams under way, and counts the answers\n"
	"       clients-bench flood ADDRESS PORT SECONDS RATE  sends so many SYNs a second, and counts them\n";

struct sender {
	int fd;
	struct sockaddr_in to;
	uint32_t client;
	uint64_t began_us;
	uint64_t end_us;
};

static long checked(long result, const char *what)
{
	if (result < 0) {
		perror(what);
		exit(EXIT_FAILURE);
	}
	return result;
}

[[noreturn]] static void exit_with_usage(void)
{
	fputs(USAGE, stderr);
	exit(2);
}

static uint64_t number(const char *text, uint64_t most)
{
	uint64_t value;
	if (!text_parse_u64(text, 1, most, &value))
		exit_with_usage();
	return value;
}

static int bound_socket(uint16_t port)
{
	const int fd = (int)checked(socket(AF_INET, SOCK_DGRAM, 0), "socket");
	const struct sockaddr_in any = { .sin_family = AF_INET, .sin_port = htons(port) };
	checked(bind(fd, (const struct sockaddr *)&any, sizeof any), "bind");
	return fd;
}

// The first client follows the clock, so that a later run uses other clients unless the rate exceeds 250,000 a second.
static struct sender sender_of(char **arguments)
{
	struct sender s = { .to = { .sin_family = AF_INET, .sin_port = htons((uint16_t)number(arguments[1], UINT16_MAX)) },
		                .began_us = clock_us(CLOCK_MONOTONIC) };
	if (inet_pton(AF_INET, arguments[0], &s.to.sin_addr) != 1)
		exit_with_usage();
	s.end_us = s.began_us + number(arguments[2], 600) * 1000000;
	s.client = (uint32_t)(s.began_us / 4);
	s.fd = (int)checked(socket(AF_INET, SOCK_RAW, IPPROTO_RAW), "raw socket");
	return s;
}

// The kernel completes the IP header. A datagram has 12 bytes of payload, and no checksum.
static void send_as_next_client(struct sender *s, uint8_t protocol)
{
	struct {
		struct ip4_header ip;
		union {
			struct tcp_header tcp;
			struct udp_header udp;
		};
	} p = { .ip = { .version_ihl = 0x45,
		            .fragment = be16_from(IP4_DONT_FRAGMENT),
		            .ttl = 64,
		            .protocol = protocol,
		            .src = be32_from(FIRST_CLIENT + s->client++ % N_CLIENTS),
		            .dst = s->to.sin_addr.s_addr },
		    .tcp = { .src_port = be16_from(CLIENT_PORT), .dst_port = s->to.sin_port } };
	if (protocol == IP_PROTO_UDP) {
		p.udp.length = be16_from(sizeof p.tcp);
	} else {
		p.tcp.data_offset = sizeof p.tcp / 4 << 4;
		p.tcp.flags = TCP_SYN;
		p.tcp.window = UINT16_MAX;
		const uint32_t rest = (uint32_t)be16_from(IP_PROTO_TCP) + be16_from(sizeof p.tcp);
		const uint8_t *addrs = (const uint8_t *)&p + offsetof(struct ip4_header, src);
		p.tcp.checksum = (be16)~checksum_fold(checksum_add(addrs, 2 * sizeof(be32) + sizeof p.tcp, rest));
	}
	checked(sendto(s->fd, &p, sizeof p, 0, (const struct sockaddr *)&s->to, sizeof s->to), "sendto");
}

[[noreturn]] static void answer(uint16_t port)
{
	const int fd = bound_socket(port);
	for (;;) {
		char payload[64];
		struct sockaddr_in client;
		socklen_t n_client = sizeof client;
		const long n = checked(recvfrom(fd, payload, sizeof payload, 0, (struct sockaddr *)&client, &n_client), "recv");
		checked(sendto(fd, payload, (size_t)n, 0, (struct sockaddr *)&client, n_client), "sendto");
	}
}

static uint64_t ask(struct sender s)
{
	const int fd = bound_socket(CLIENT_PORT);
	const struct timeval timeout = { .tv_usec = LOST_AFTER_US };
	checked(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout), "setsockopt");
	uint64_t n_answers = 0;
	for (uint32_t n_open = 0; clock_us(CLOCK_MONOTONIC) < s.end_us;) {
		for (; n_open < N_OPEN; n_open++)
			send_as_next_client(&s, IP_PROTO_UDP);
		char payload[64];
		const bool is_answered = recv(fd, payload, sizeof payload, 0) > 0;
		n_answers += is_answered;
		n_open = is_answered ? n_open - 1 : 0;
	}
	return n_answers;
}

static uint64_t flood(struct sender s, uint64_t rate)
{
	uint64_t n_sent = 0;
	for (uint64_t now_us = s.began_us; now_us < s.end_us; now_us = clock_us(CLOCK_MONOTONIC)) {
		for (; n_sent < (now_us - s.began_us) * rate / 1000000; n_sent++)
			send_as_next_client(&s, IP_PROTO_TCP);
		clock_sleep(1);
	}
	return n_sent;
}

int main(int argc, char **argv)
{
	if (argc == 3 && strcmp(argv[1], "answer") == 0)
		answer((uint16_t)number(argv[2], UINT16_MAX));
	const bool asks = argc == 5 && strcmp(argv[1], "ask") == 0;
	if (!asks && (argc != 6 || strcmp(argv[1], "flood") != 0))
		exit_with_usage();
	const struct sender s = sender_of(argv + 2);
	const uint64_t n = asks ? ask(s) : flood(s, number(argv[5], 1000000));
	printf("%.0f\n", (double)n * 1e6 / (double)(clock_us(CLOCK_MONOTONIC) - s.began_us)); // a second
	return EXIT_SUCCESS;
}
