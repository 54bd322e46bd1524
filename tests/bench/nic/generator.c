#include "tests/bench/nic/generator.h"

#include <rte_cycles.h>
#include <rte_launch.h>

#include "common/dpdk/port_io.h"
#include "common/packet/arp.h"
#include "common/packet/checksum.h"

enum { BURST = 32, N_VIPS = 16, SERVICE_PORT = 9, LINGER_MS = 200 };

// RFC 2544 reserves 198.18.0.0/15 for benchmarks.
#define FIRST_VIP RTE_IPV4(198, 18, 1, 1)
#define FIRST_CLIENT RTE_IPV4(198, 19, 0, 0)

struct headers {
	struct eth_header eth;
	struct ip4_header ip;
	struct udp_header udp;
} PACKED;

struct sender {
	alignas(64) const struct generator *g;
	struct trial trial;
	uint16_t queue;
	struct trial_counts counts;
};

static void write_frame(const struct sender *s, struct rte_mbuf *m, uint16_t flow)
{
	const uint32_t n_bytes = s->trial.frame_bytes;
	uint8_t *frame = (uint8_t *)rte_pktmbuf_append(m, (uint16_t)n_bytes);
	struct headers h = {
		.eth = { .dst = s->trial.to, .src = s->g->port->mac, .ether_type = be16_from(ETHER_IP4) },
		.ip = { .version_ihl = 0x45,
		        .total_length = be16_from((uint16_t)(n_bytes - ETH_BYTES)),
		        .ttl = 64,
		        .protocol = IP_PROTO_UDP,
		        .src = be32_from(FIRST_CLIENT + flow),
		        .dst = be32_from(FIRST_VIP + flow % N_VIPS) },
		.udp = { .src_port = be16_from((uint16_t)(1024 + flow % 50021)),
		         .dst_port = be16_from(SERVICE_PORT),
		         .length = be16_from((uint16_t)(n_bytes - ETH_BYTES - IP4_BYTES)) },
	};
	h.ip.checksum = checksum_compute(&h.ip, IP4_BYTES);
	memcpy(frame, &h, sizeof h);
	store32(frame + n_bytes - sizeof s->trial.tag, s->trial.tag);
}

static void send_burst(struct sender *s, uint16_t n)
{
	struct rte_mbuf *frames[BURST];
	if (n == 0 || rte_pktmbuf_alloc_bulk(s->g->eal->pool, frames, n) != 0)
		return;
	for (uint16_t i = 0; i < n; i++)
		write_frame(s, frames[i], (uint16_t)(s->counts.sent + i));
	const uint16_t n_sent = port_io_send(s->g->port->id, s->queue, frames, n);
	rte_pktmbuf_free_bulk(frames + n_sent, (unsigned)n - n_sent);
	s->counts.sent += n_sent;
}

// True: the port has taken the buffer.
static bool answer_arp(const struct sender *s, struct rte_mbuf *m)
{
	uint8_t *frame = rte_pktmbuf_mtod(m, uint8_t *);
	struct arp_info arp;
	if (m->data_len < ARP_FRAME_BYTES || frame_ether_type(frame) != be16_from(ETHER_ARP) ||
	    arp_parse(frame, m->data_len, &arp) != DROP_NONE || arp.operation != ARP_REQUEST ||
	    arp.target_ip != s->g->address)
		return false;
	arp_write_reply(frame, &s->g->port->mac);
	return port_io_send(s->g->port->id, s->queue, &m, 1) == 1;
}

static bool is_returned(const struct sender *s, const struct rte_mbuf *m)
{
	const uint8_t *frame = rte_pktmbuf_mtod(m, const uint8_t *);
	return m->data_len >= ETH_BYTES && m->data_len == s->trial.frame_bytes + s->trial.added_bytes &&
	       memcmp(frame, &s->g->port->mac, MAC_BYTES) == 0 &&
	       load32(frame + m->data_len - sizeof s->trial.tag) == s->trial.tag;
}

// It takes more than a turn sends, so that receiving catches up.
static void receive_burst(struct sender *s)
{
	struct rte_mbuf *frames[2 * BURST];
	const uint16_t n = port_io_receive(s->g->port->id, s->queue, frames, RTE_DIM(frames));
	for (uint16_t i = 0; i < n; i++) {
		s->counts.returned += is_returned(s, frames[i]);
		if (!answer_arp(s, frames[i]))
			rte_pktmbuf_free(frames[i]);
	}
}

static int run_sender(void *arg)
{
	struct sender *s = arg;
	const uint64_t hz = rte_get_tsc_hz();
	const uint64_t sending = hz * s->trial.ms / 1000;
	const double per_tick = (double)s->trial.pps / s->g->port->n_queues / (double)hz;
	const uint64_t began = rte_rdtsc();
	for (uint64_t ticks = 0; ticks < sending + hz * LINGER_MS / 1000; ticks = rte_rdtsc() - began) {
		const uint64_t n_due = s->trial.pps == 0 ? BURST : (uint64_t)((double)ticks * per_tick) - s->counts.sent;
		if (ticks < sending)
			send_burst(s, n_due < BURST ? (uint16_t)n_due : BURST);
		receive_burst(s);
	}
	return 0;
}

struct trial_counts generator_run(const struct generator *g, const struct trial *trial)
{
	struct sender senders[DPDK_WORKERS_MAX];
	struct trial_counts sum = { 0 };
	const uint16_t n_queues = g->port->n_queues;
	for (uint16_t q = 0; q < n_queues; q++) {
		senders[q] = (struct sender){ .g = g, .trial = *trial, .queue = q };
		rte_eal_remote_launch(run_sender, &senders[q], g->eal->workers[q]);
	}
	rte_eal_mp_wait_lcore();
	for (uint16_t q = 0; q < n_queues; q++) {
		sum.sent += senders[q].counts.sent;
		sum.returned += senders[q].counts.returned;
	}
	return sum;
}

void generator_idle(const struct generator *g)
{
	for (uint16_t q = 0; q < g->port->n_queues; q++)
		receive_burst(&(struct sender){ .g = g, .queue = q });
}
