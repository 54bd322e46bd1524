#include "tests/pair/service.h"

#include "tests/pair/clients.h"
#include "tests/pair/connections.h"
#include "tests/pair/lan.h"

enum socket_state { UNKNOWN, OPEN, RESET };

static uint8_t sockets[N_SERVERS][OPEN_PORTS_END];

void service_forget(const struct server *s)
{
	memset(sockets[s - servers], UNKNOWN, sizeof sockets[0]);
}

bool service_has_accepted(const struct server *s, uint16_t port)
{
	return sockets[s - servers][port] != UNKNOWN;
}

// Returns the flags of the answer to a segment, or 0 if it needs none.
static uint8_t answer_segment(const struct server *s, const struct parsed *p)
{
	const uint16_t port = ntohs(p->src_port);
	uint8_t short_one = OPEN;
	uint8_t *state = port < OPEN_PORTS_END ? &sockets[s - servers][port] : &short_one;
	const uint8_t flags = p->tcp_flags & (TCP_SYN | TCP_FIN | TCP_PSH);
	if ((p->tcp_flags & TCP_RST) != 0 && *state == OPEN)
		*state = RESET;
	if ((flags & TCP_SYN) != 0 && s->has_service)
		*state = OPEN;
	if (flags == 0)
		return 0;
	return TCP_ACK | (s->has_service && *state == OPEN ? flags : TCP_RST);
}

void service_on_frame(struct server *s, const uint8_t *frame, uint32_t n)
{
	struct parsed p;
	struct test_frame answer;
	frame_answer_neighbor(s, frame, n);
	if (test_parse(frame, n, &p) != DROP_NONE || p.dst_port != htons(SERVICE_PORT))
		return;
	const struct ip_addr dst = frame_dst(frame);
	if (!ip_addr_equal(&dst, &s->addrs[p.is_ip6]))
		return;
	const uint8_t flags = p.protocol == IP_PROTO_TCP ? answer_segment(s, &p) : 0;
	if (!s->has_service && ntohs(p.src_port) >= OPEN_PORTS_END)
		clients_on_refused(s, frame);
	if (p.protocol == IP_PROTO_UDP)
		answer = frame_answer_udp(s, frame, &p, s->has_service);
	else if (flags != 0)
		answer = frame_answer_tcp(s, frame, &p, flags);
	else
		return;
	lan_send(s, test_data(&answer), answer.len);
}
