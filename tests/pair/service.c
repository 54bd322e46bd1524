#include "tests/pair/service.h"

#include "tests/pair/clients.h"
#include "tests/pair/frames.h"
#include "tests/pair/lan.h"

void service_on_frame(struct server *s, const uint8_t *frame, uint32_t n)
{
	struct parsed p;
	struct test_frame answer;
	frame_answer_neighbor(s, frame, n);
	if (test_parse(frame, n, &p) != DROP_NONE || p.dst_port != htons(SERVICE_PORT))
		return;
	const struct ip_addr dst = frame_dst(frame);
	const uint8_t flags = p.tcp_flags & (TCP_SYN | TCP_FIN);
	if (!ip_addr_equal(&dst, &s->addrs[p.is_ip6]))
		return;
	if (!s->has_service)
		clients_on_refused(s, frame);
	if (p.protocol == IP_PROTO_UDP)
		answer = frame_answer_udp(s, frame, &p, s->has_service);
	else if (flags != 0)
		answer = frame_answer_tcp(s, frame, &p, TCP_ACK | (s->has_service ? flags : TCP_RST));
	else
		return;
	lan_send(s, test_data(&answer), answer.len);
}
