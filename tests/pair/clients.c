#include "tests/pair/clients.h"

#include "common/base/text.h"
#include "common/packet/arp.h"
#include "tests/pair/connections.h"
#include "tests/pair/lan.h"

#define STEADY_US (100 * MS_US)

enum { FIRST_PORT = OPEN_PORTS_END, N_PORTS = 50000 };

static struct outcome outcomes[VIPS_MAX];
static bool is_trying;

void clients_send(const struct vip *v, struct test_frame f)
{
	const struct server *holder = outcomes[v - vips].holder;
	if (holder == NULL)
		return;
	memcpy(test_data(&f), &holder->mac, MAC_BYTES);
	lan_send(NULL, test_data(&f), f.len);
}

// The model asks only to see who answers. A real router with an entry would not have asked, so it keeps that entry.
static void learn_neighbor(const struct server *from, struct ip_addr addr, bool is_answer)
{
	const struct vip *v = vip_at(&addr);
	if (v == NULL)
		return;
	struct outcome *o = &outcomes[v - vips];
	o->is_claimed_by[from - servers] |= is_answer;
	if (o->holder == from || (is_answer && o->holder != NULL))
		return;
	trace("router: %s moves to %s", v->name, from->name);
	o->holder = from;
	o->last_move_us = world_us;
	if (o->n_moves++ == 0)
		o->first_move_us = world_us;
}

static void on_packet(const struct server *from, const uint8_t *frame, const struct parsed *p)
{
	const struct ip_addr src = frame_src(frame);
	const struct vip *v = vip_at(&src);
	if (v == NULL)
		return;
	if ((p->tcp_flags & (TCP_PSH | TCP_FIN)) != 0)
		connections_on_write(from, v);
	if (ntohs(p->dst_port) < OPEN_PORTS_END) {
		connections_on_segment(from, v, frame, p);
		return;
	}
	if (p->protocol == IP_PROTO_UDP || (p->tcp_flags & TCP_FIN) != 0)
		outcomes[v - vips].n_served_by[from - servers]++;
	if ((p->tcp_flags & (TCP_SYN | TCP_FIN)) != 0)
		clients_send(v, frame_answer_tcp(NULL, frame, p, TCP_ACK));
	if ((p->tcp_flags & TCP_SYN) != 0)
		clients_send(v, frame_answer_tcp(NULL, frame, p, TCP_ACK | TCP_FIN));
}

void clients_on_frame(const struct server *from, const uint8_t *frame, uint32_t n)
{
	const bool is_unicast = memcmp(frame, &router_mac, MAC_BYTES) == 0;
	struct arp_info arp;
	struct nd_info nd;
	struct parsed p;
	frame_answer_neighbor(NULL, frame, n);
	if (frame_is_arp(frame) && arp_parse(frame, n, &arp) == DROP_NONE) {
		learn_neighbor(from, ip_addr_from_v4(arp.sender_ip), is_unicast);
	} else if (frame_parse_nd(frame, n, &nd)) {
		if (nd.type == ICMP6_NEIGHBOR_ADVERTISEMENT && (is_unicast || nd.is_override))
			learn_neighbor(from, *(const struct ip_addr *)nd.target, is_unicast);
	} else if (test_parse(frame, n, &p) == DROP_NONE) {
		on_packet(from, frame, &p);
	}
}

static void solicit(const struct vip *v)
{
	uint8_t frame[ND_FRAME_BYTES_MAX];
	if (ip_addr_is_v4(&v->addr)) {
		arp_write_request(frame, &router_mac, ip_addr_to_v4(&router_addrs[0]), ip_addr_to_v4(&v->addr), NULL);
		lan_send(NULL, frame, ARP_FRAME_BYTES);
	} else {
		nd_write_solicitation(frame, &router_mac, router_addrs[1].bytes, v->addr.bytes, NULL);
		lan_send(NULL, frame, ND_SOLICITATION_BYTES);
	}
}

// The last byte of a client's address tells its VIP.
void clients_on_refused(const struct server *by, const uint8_t *frame)
{
	const int i = frame_src(frame).bytes[15] % VIPS_MAX;
	if (outcomes[i].n_refused_by[by - servers]++ == 0)
		trace("clients: %s reaches the stopped service of %s", vips[i].name, by->name);
}

const char *clients_format_address(const struct vip *v, uint32_t number, char buf[IP_ADDR_TEXT_BYTES])
{
	const uint32_t host = (1 + number % CLIENTS_PER_PORT) * VIPS_MAX + (uint32_t)(v - vips);
	(void)text_format(buf, IP_ADDR_TEXT_BYTES, ip_addr_is_v4(&v->addr) ? "198.51.100.%u" : "2001:db8:c::%x", host);
	return buf;
}

static void start_client(const struct vip *v)
{
	static uint32_t n_started[VIPS_MAX];
	const uint32_t n = n_started[v - vips]++;
	char src[IP_ADDR_TEXT_BYTES];
	struct test_tuple tuple = { clients_format_address(v, n, src), v->address, FIRST_PORT + n % N_PORTS, VIP_TCP_PORT,
		                        .src_mac = &router_mac };
	outcomes[v - vips].n_tried += 1 + v->has_udp;
	clients_send(v, test_tcp(&tuple, TCP_SYN, NULL, 0));
	tuple.dst_port = VIP_UDP_PORT;
	if (v->has_udp)
		clients_send(v, test_udp(&tuple, NULL, 1));
}

static uint32_t count_unserved(const struct outcome *o)
{
	return o->n_tried - o->n_served_by[0] - o->n_served_by[1];
}

static void run_steady_clients(void *unused)
{
	uint32_t n_unserved[VIPS_MAX] = { 0 };
	for (;;) {
		EACH_VIP (v) {
			const uint32_t n = count_unserved(&outcomes[v - vips]);
			if (n > n_unserved[v - vips])
				trace("clients: %s has not served the last one", v->name);
			n_unserved[v - vips] = n;
			if (is_trying)
				continue;
			start_client(v);
			connections_send(v);
		}
		fiber_sleep(STEADY_US);
	}
}

void clients_start_steady(void)
{
	fiber_start(NULL, run_steady_clients, NULL);
}

static void take_outcomes(struct outcome ret_outcomes[VIPS_MAX])
{
	memcpy(ret_outcomes, outcomes, sizeof outcomes);
	for (struct outcome *o = outcomes; o < outcomes + VIPS_MAX; o++)
		*o = (struct outcome){ .holder = o->holder };
}

void clients_try(struct outcome ret_meanwhile[VIPS_MAX], struct outcome ret_outcomes[VIPS_MAX])
{
	is_trying = true;
	take_outcomes(ret_meanwhile);
	EACH_VIP (v)
		solicit(v);
	fiber_sleep(CLIENTS_ANSWER_US);
	EACH_VIP (v)
		for (int i = 0; i < CLIENTS_PER_PORT; i++)
			start_client(v);
	fiber_sleep(CLIENTS_ANSWER_US);
	take_outcomes(ret_outcomes);
	connections_try();
	is_trying = false;
}
