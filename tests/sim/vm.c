// What VMs do: a TCP server that answers what it is asked, a UDP server likewise, and a RST for what is no connection here.
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/path/agent.h"
#include "tests/sim/locators.h"
#include "tests/sim/networks.h"
#include "tests/sim/sim.h"
#include "tests/sim/writers.h"

#define SYN_TIMEOUTS_MAX 6

static void update_timer(struct sim *s, uint32_t half);

// ---- Halves ----

uint32_t half_find(const struct sim *s, uint32_t connection, uint32_t vm)
{
	uint32_t i = s->connections[connection].first_half;
	while (i != NONE && s->halves[i].vm != vm)
		i = s->halves[i].next;
	return i;
}

uint32_t half_new(struct sim *s, uint32_t connection, uint32_t vm)
{
	uint32_t i = s->free_half;
	if (i != NONE) {
		s->free_half = s->halves[i].next;
	} else {
		if (s->n_halves == s->halves_capacity) {
			s->halves_capacity = s->halves_capacity == 0 ? 1024 : s->halves_capacity * 2;
			s->halves = memory_resize(s->halves, s->halves_capacity, sizeof *s->halves);
			CHECK(s->halves != NULL && s->halves_capacity <= EVENT_INDEX_MASK);
		}
		i = s->n_halves++;
	}
	struct connection *c = &s->connections[connection];
	s->halves[i] = (struct half){ .connection = connection, .vm = vm, .next = c->first_half, .is_used = true };
	c->first_half = i;
	return i;
}

void half_free(struct sim *s, uint32_t half)
{
	struct half *h = &s->halves[half];
	uint32_t *at = &s->connections[h->connection].first_half;
	if (h->vm == NONE)
		server_remove(s, half);
	while (*at != half)
		at = &s->halves[*at].next;
	*at = h->next;
	*h = (struct half){ .next = s->free_half };
	s->free_half = half;
}

// ---- Sending ----

static struct datagram answer_to(const struct sim *s, const struct datagram *d, uint32_t vm)
{
	return (struct datagram){ .src = vm_address(s, vm),
		                      .dst = d->src,
		                      .src_port = d->dst_port,
		                      .dst_port = d->src_port,
		                      .protocol = d->protocol };
}

static void write_and_send(struct sim *s, uint32_t connection, uint32_t vm, const struct datagram *d,
                           const struct content *content)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	struct mac mac = vm_mac(vm);
	struct sim_packet *p = packet_take(s);
	if (s->connections[connection].is_inner) {
		p->outbound = connection;
		p->answerer = vm;
		inner_on_sent(s, p);
	}
	packet_write(s, p, d, content, &gateway, &mac);
	host_from_vm(s, vm, p);
}

static struct content content_of(uint32_t connection, uint32_t vm, uint32_t number)
{
	struct content content = { .connection = connection, .vm = (uint16_t)vm, .number = number };
	content_seal(&content);
	return content;
}

static struct datagram datagram_of(const struct sim *s, const struct half *h)
{
	bool is_inner = s->connections[h->connection].is_inner;
	return (struct datagram){ .src = vm_address(s, h->vm),
		                      .dst = is_inner ? h->peer : connection_address(h->connection),
		                      .src_port = be16_from(VM_TCP_PORT),
		                      .dst_port = is_inner ? h->peer_port : connection_port(h->connection),
		                      .protocol = IP_PROTO_TCP };
}

static void send_segment(struct sim *s, const struct half *h, const struct tcp_segment *segment, uint32_t number)
{
	bool is_server = h->vm == NONE;
	uint32_t vm = s->connections[h->connection].vm;
	struct datagram d = is_server ? server_datagram(h) : datagram_of(s, h);
	struct content content = content_of(h->connection, is_server ? vm : h->vm, number);
	d.tcp = *segment;
	TRACE(s, h->connection, "        %s %u sends %s seq %u ack %u, %u bytes", is_server ? "server" : "VM",
	      is_server ? h->server : h->vm, trace_flags(segment->flags), segment->seq, segment->ack, segment->n_bytes);
	if (is_server)
		server_send(s, h->connection, &d, segment->n_bytes > 0 ? &content : NULL);
	else
		write_and_send(s, h->connection, h->vm, &d, segment->n_bytes > 0 ? &content : NULL);
}

static void send_all(struct sim *s, uint32_t half)
{
	struct tcp_segment segment;
	while (tcp_next_segment(&s->halves[half].tcp, s->now_us, &segment)) {
		const struct half *h = &s->halves[half];
		send_segment(s, h, &segment, tcp_segment_number(h->tcp.iss, segment.seq));
	}
	update_timer(s, half);
}

// ---- Time ----

static void update_timer(struct sim *s, uint32_t half)
{
	struct half *h = &s->halves[half];
	uint64_t at = h->tcp.timeout_us;
	if (at == 0 || (h->event_us != 0 && h->event_us <= at))
		return;
	h->event_us = at;
	sim_at(s, at, EVENT_HALF, half);
}

void vm_on_event(struct sim *s, uint32_t half)
{
	struct half *h = &s->halves[half];
	if (!h->is_used || h->event_us != s->now_us)
		return;
	h->event_us = 0;
	bool is_lost = s->now_us - h->tcp.progress_us > 2 * us_of(s->options.patience_s) ||
	               (h->tcp.state == TCP_SYN_RCVD && h->tcp.n_timeouts >= SYN_TIMEOUTS_MAX);
	if (is_lost) {
		half_free(s, half);
		return;
	}
	tcp_on_timeout(&h->tcp, s->now_us);
	send_all(s, half);
}

void vm_forget(struct sim *s, uint32_t vm)
{
	for (uint32_t i = 0; i < s->n_halves; i++)
		if (s->halves[i].is_used && s->halves[i].vm == vm)
			half_free(s, i);
	for (uint32_t i = 0; i < s->n_begun; i++)
		if (s->connections[i].vm == vm || (s->connections[i].is_inner && s->connections[i].called == vm))
			client_lost_vm(s, i);
}

// ---- Receiving ----

void half_on_segment(struct sim *s, uint32_t half, const struct datagram *d)
{
	struct half *h = &s->halves[half];
	uint32_t connection = h->connection;
	uint32_t outcome = tcp_on_segment(&h->tcp, &d->tcp, s->now_us);
	if (outcome & TCP_RESET) {
		bool is_its_own = h->vm == NONE || connection_answerer(&s->connections[connection]) == h->vm;
		half_free(s, half);
		if (is_its_own)
			client_break(s, connection, CAUSE_VM_RESET);
		return;
	}
	if (h->tcp.state == TCP_OPEN && d->tcp.flags == TCP_ACK && d->tcp.seq - h->tcp.rcv_nxt >= TCP_WINDOW_BYTES)
		h->tcp.owes_ack = true; // a keep-alive (RFC 9293 section 3.10.7.4)
	if (outcome & TCP_REFUSE) {
		struct tcp_segment refusal = tcp_refusal(&d->tcp);
		send_segment(s, h, &refusal, 0);
	}
	if (outcome & TCP_DATA) {
		struct content content;
		memcpy(&content, d->data, sizeof content);
		uint32_t vm = h->vm == NONE ? s->connections[connection].vm : h->vm;
		if (content.connection != connection || content.vm != vm || content.number != h->tcp.n_in - 1)
			client_break(s, connection, CAUSE_WRONG_VM);
		h->tcp.n_out += content.n_asked;
		writers_on_data(s, h->vm);
	}
	const struct connection *c = &s->connections[connection];
	const bool closes_first = (outcome & TCP_DATA) && c->is_closed_by_vm && c->n_requests == 0;
	if ((outcome & TCP_PEER_FINISHED) || closes_first)
		h->tcp.wants_fin = true;
	if ((outcome & TCP_CLOSED_BOTH) && !c->is_closed_by_vm)
		half_free(s, half);
	else
		send_all(s, half);
}

void half_accept(struct sim *s, uint32_t half, const struct tcp_segment *syn)
{
	struct half *h = &s->halves[half];
	uint64_t iss = hash_mix64(s->options.seed ^ ((uint64_t)h->connection << 20 | h->vm));
	tcp_accept(&h->tcp, (uint32_t)iss + syn->seq, syn, s->now_us);
	send_all(s, half);
}

static void on_tcp(struct sim *s, uint32_t connection, uint32_t vm, const struct datagram *d)
{
	TRACE(s, connection, "        VM %u gets %s seq %u ack %u, %u bytes", vm, trace_flags(d->tcp.flags), d->tcp.seq,
	      d->tcp.ack, d->tcp.n_bytes);
	uint32_t half = half_find(s, connection, vm);
	if (half != NONE && s->halves[half].tcp.state == TCP_DONE && tcp_flags_begin(d->tcp.flags)) {
		half_accept(s, half, &d->tcp);
	} else if (half != NONE) {
		half_on_segment(s, half, d);
	} else if (tcp_flags_begin(d->tcp.flags)) {
		half = half_new(s, connection, vm);
		s->halves[half].peer = d->src;
		s->halves[half].peer_port = d->src_port;
		half_accept(s, half, &d->tcp);
	} else if (!(d->tcp.flags & TCP_RST)) {
		struct tcp_segment refusal = tcp_refusal(&d->tcp);
		send_segment(s, &(struct half){ .connection = connection, .vm = vm, .peer = d->src, .peer_port = d->src_port },
		             &refusal, 0);
	}
}

static void on_udp(struct sim *s, uint32_t connection, uint32_t vm, const struct datagram *d)
{
	struct content asked;
	if (d->data == NULL)
		return;
	memcpy(&asked, d->data, sizeof asked);
	struct datagram answer = answer_to(s, d, vm);
	struct content content = content_of(connection, vm, asked.number);
	TRACE(s, connection, "        VM %u answers request %u", vm, asked.number);
	if (asked.connection != connection)
		client_break(s, connection, CAUSE_DAMAGED);
	write_and_send(s, connection, vm, &answer, &content);
}

void vm_on_packet(struct sim *s, uint32_t vm, struct sim_packet *p)
{
	struct datagram d;
	CHECK(vm < s->options.n_dips);
	if (!s->vms[vm].is_alive) { // it is detached, and its agent has not heard of it
		s->stats.lost++;
		packet_give_back(s, p);
		return;
	}
	networks_on_arrival(s, vm, p);
	locators_on_arrival(s, vm, p);
	bool is_call = p->outbound != NONE && s->connections[p->outbound].is_inner && p->answerer == NONE;
	if (p->outbound != NONE && !is_call) {
		client_on_reply(s, vm, p);
		return;
	}
	bool is_whole = packet_read(packet_frame(p), p->len, &d);
	uint32_t connection = p->outbound;
	if (is_call)
		inner_on_arrival(s, p);
	else
		connection = packet_connection(p);
	CHECK(connection < s->n_begun);
	bool is_ours = is_whole && d.dst_port == be16_from(d.protocol == IP_PROTO_TCP ? VM_TCP_PORT : VM_UDP_PORT);
	if (!is_ours)
		client_break(s, connection, CAUSE_DAMAGED);
	else if (d.protocol == IP_PROTO_TCP)
		on_tcp(s, connection, vm, &d);
	else
		on_udp(s, connection, vm, &d);
	packet_give_back(s, p);
}
