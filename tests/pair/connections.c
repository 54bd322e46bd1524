#include "tests/pair/connections.h"

#include "common/base/check.h"
#include "common/base/text.h"
#include "tests/pair/clients.h"
#include "tests/pair/lan.h"

enum { FIRST_PORT = 1024, N_TRANSMISSIONS = 3 };

#define RETRANSMIT_US (200 * MS_US)

static struct open_connection connections[VIPS_MAX][OPEN_PER_VIP];

#define EACH_CONNECTION(c, v) \
	for (struct open_connection *c = connections[(v)-vips]; c < connections[(v)-vips] + OPEN_PER_VIP; c++)

const struct open_connection *connections_of(const struct vip *v)
{
	return connections[v - vips];
}

static void send_segment(const struct vip *v, const struct open_connection *c, uint8_t flags)
{
	char src[IP_ADDR_TEXT_BYTES];
	const struct test_tuple tuple = { clients_format_address(v, c->port, src), v->address, c->port, VIP_TCP_PORT,
		                              .src_mac = &router_mac };
	clients_send(v, test_tcp(&tuple, flags, NULL, (flags & TCP_PSH) != 0));
}

static bool is_open(const struct open_connection *c)
{
	return c->server != NULL && !c->is_reset;
}

void connections_send(const struct vip *v)
{
	EACH_CONNECTION(c, v)
	{
		c->is_answered = false;
		if (is_open(c))
			send_segment(v, c, TCP_ACK | TCP_PSH);
	}
}

// Returns the number of connections that still wait for an answer, and sends their segments again.
static uint32_t retransmit(void)
{
	uint32_t n = 0;
	EACH_VIP (v)
		EACH_CONNECTION(c, v)
	if (is_open(c) && !c->is_answered) {
		send_segment(v, c, TCP_ACK | TCP_PSH);
		n++;
	}
	return n;
}

void connections_try(void)
{
	EACH_VIP (v)
		connections_send(v);
	fiber_sleep(CLIENTS_ANSWER_US);
	for (int i = 1; i < N_TRANSMISSIONS && retransmit() > 0; i++)
		fiber_sleep(RETRANSMIT_US);
}

void connections_renew(void)
{
	static uint16_t next_port = FIRST_PORT;
	EACH_VIP (v)
		EACH_CONNECTION(c, v)
		{
			if (c->is_answered && c < connections[v - vips] + OPEN_PER_VIP / 2)
				continue;
			CHECK(next_port < OPEN_PORTS_END);
			*c = (struct open_connection){ .port = next_port++ };
			send_segment(v, c, TCP_SYN);
		}
	fiber_sleep(CLIENTS_ANSWER_US);
}

// Each open connection sends ten times a second, so two writers take turns much more often than this.
#define TURN_US SECOND_US

static struct writers {
	const struct server *last;
	uint64_t first_turn_us; // of the present series
	uint64_t last_turn_us;
	uint64_t longest_us;
} writers[VIPS_MAX];

void connections_on_write(const struct server *by, const struct vip *v)
{
	struct writers *w = &writers[v - vips];
	if (by == w->last)
		return;
	if (world_us - w->last_turn_us > TURN_US)
		w->first_turn_us = world_us;
	w->last = by;
	w->last_turn_us = world_us;
	if (world_us - w->first_turn_us > w->longest_us)
		w->longest_us = world_us - w->first_turn_us;
}

uint64_t connections_take_overlap_us(const struct vip *v)
{
	const uint64_t us = writers[v - vips].longest_us;
	writers[v - vips].longest_us = 0;
	trace("clients: %s had two writers for %u ms", v->name, (unsigned)(us / MS_US));
	return us;
}

void connections_on_segment(const struct server *from, const struct vip *v, const uint8_t *frame,
                            const struct parsed *p)
{
	EACH_CONNECTION(c, v)
	{
		if (c->port != ntohs(p->dst_port))
			continue;
		if ((p->tcp_flags & TCP_RST) != 0 && is_open(c))
			trace("clients: %s resets port %u of %s, which is open at %s", from->name, c->port, v->name,
			      c->server->name);
		c->is_reset |= (p->tcp_flags & TCP_RST) != 0;
		c->is_answered = !c->is_reset;
		if ((p->tcp_flags & TCP_SYN) == 0)
			return;
		c->server = &servers[from - servers];
		clients_send(v, frame_answer_tcp(NULL, frame, p, TCP_ACK));
	}
}
