// card-bench: the generator and the baseline of tests/bench/card, which starts it.
//
//   card-bench --probe NIC
//   card-bench generate CONFIG    runs a trial for each line "MAC FRAME_BYTES ADDED_BYTES PPS MS"
//   card-bench reflect CONFIG     returns each frame to its sender, and prints its counters for each line
//
// CONFIG is a mux's, so the port is set up in the same way. Answers are lines of JSON. The program ends with its standard input.
#include <inttypes.h>
#include <linux/if_packet.h>
#include <poll.h>
#include <rte_launch.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/dpdk/card/card_probe.h"
#include "common/dpdk/port_io.h"
#include "tests/bench/nic/generator.h"

enum { BURST = 32, IDLE_POLLS = 100000, IDLE_US = 100, CONFIG_BYTES = 65536, LINE_BYTES = 128, ARP_POLL_MS = 5 };

struct reflector {
	alignas(64) const struct dpdk_port *port;
	uint16_t queue;
	atomic_bool is_stopping;
	uint64_t received;
	uint64_t unsent;
};

static uint16_t reflect_burst(struct reflector *r)
{
	struct rte_mbuf *frames[BURST];
	const uint16_t n_received = port_io_receive(r->port->id, r->queue, frames, BURST);
	uint16_t n = 0;
	for (uint16_t i = 0; i < n_received; i++) {
		struct eth_header *eth = rte_pktmbuf_mtod(frames[i], struct eth_header *);
		if (memcmp(&eth->dst, &r->port->mac, MAC_BYTES) != 0) {
			rte_pktmbuf_free(frames[i]);
			continue;
		}
		eth->dst = eth->src;
		eth->src = r->port->mac;
		frames[n++] = frames[i];
	}
	const uint16_t n_sent = n > 0 ? port_io_send(r->port->id, r->queue, frames, n) : 0;
	rte_pktmbuf_free_bulk(frames + n_sent, (unsigned)n - n_sent);
	counter_add(&r->received, n);
	counter_add(&r->unsent, (uint64_t)n - n_sent);
	return n;
}

static int run_reflector(void *arg)
{
	struct reflector *r = arg;
	for (uint64_t n_idle = 0; !atomic_load_explicit(&r->is_stopping, memory_order_relaxed);) {
		n_idle = reflect_burst(r) > 0 ? 0 : n_idle + 1;
		if (n_idle > IDLE_POLLS)
			usleep(IDLE_US);
	}
	return 0;
}

static void reflect(const struct dpdk_eal *eal, const struct dpdk_port *port)
{
	struct reflector reflectors[DPDK_WORKERS_MAX];
	const uint16_t n_queues = port->n_queues;
	char line[LINE_BYTES];
	for (uint16_t q = 0; q < n_queues; q++) {
		reflectors[q] = (struct reflector){ .port = port, .queue = q };
		rte_eal_remote_launch(run_reflector, &reflectors[q], eal->workers[q]);
	}
	while (fgets(line, sizeof line, stdin) != NULL) {
		uint64_t received = 0;
		uint64_t unsent = port_io_read_counters(port->id, NULL).tx_refused;
		for (uint16_t q = 0; q < n_queues; q++) {
			received += counter_read(&reflectors[q].received);
			unsent += counter_read(&reflectors[q].unsent);
		}
		printf("{\"received\": %" PRIu64 ", \"unsent\": %" PRIu64 "}\n", received, unsent);
	}
	for (uint16_t q = 0; q < n_queues; q++)
		atomic_store(&reflectors[q].is_stopping, true);
	rte_eal_mp_wait_lcore();
}

static bool parse_trial(const char *line, uint32_t mtu, struct trial *t)
{
	char mac[RTE_ETHER_ADDR_FMT_SIZE];
	return sscanf(line, "%17s %u %u %u %u", mac, &t->frame_bytes, &t->added_bytes, &t->pps, &t->ms) == 5 &&
	       rte_ether_unformat_addr(mac, (void *)&t->to) == 0 &&
	       t->frame_bytes >= RTE_ETHER_MIN_LEN - RTE_ETHER_CRC_LEN && t->frame_bytes <= mtu + ETH_BYTES;
}

// DPDK 22.11 does not report what an AF_PACKET socket drops. The kernel resets that counter at each reading.
static uint64_t read_missed(const struct dpdk_port *port, uint64_t *n_socket_drops)
{
	for (uint32_t i = 0; port->driver == DPDK_AF_PACKET && i < port->n_fds; i++) {
		struct tpacket_stats stats;
		if (getsockopt(port->fds[i], SOL_PACKET, PACKET_STATISTICS, &stats, &(socklen_t){ sizeof stats }) == 0)
			*n_socket_drops += stats.tp_drops;
	}
	return *n_socket_drops + port_io_read_counters(port->id, NULL).rx_missed;
}

static int generate(const struct generator *g, struct error *err)
{
	char line[LINE_BYTES];
	uint64_t n_socket_drops = 0;
	for (struct trial trial = { .tag = 1 };; trial.tag++) {
		while (poll(&(struct pollfd){ .fd = STDIN_FILENO, .events = POLLIN }, 1, ARP_POLL_MS) == 0)
			generator_idle(g);
		if (fgets(line, sizeof line, stdin) == NULL)
			return 0;
		if (!parse_trial(line, g->port->mtu, &trial))
			return error_set(err, ERR_INVALID, "expected MAC FRAME_BYTES ADDED_BYTES PPS MS, got %s", line);
		const uint64_t missed = read_missed(g->port, &n_socket_drops);
		const struct trial_counts c = generator_run(g, &trial);
		printf("{\"sent\": %" PRIu64 ", \"returned\": %" PRIu64 ", \"missed\": %" PRIu64 "}\n", c.sent, c.returned,
		       read_missed(g->port, &n_socket_drops) - missed);
	}
}

static int read_config(const char *path, struct node_config *node, uint64_t *n_workers, struct error *err)
{
	json_t *root;
	struct json_reader r;
	if (json_read_file(path, CONFIG_BYTES, &root, err) != 0)
		return err->code;
	json_reader_init(&r, root, "", err);
	node_config_read(node, &r);
	json_reader_u64_or(&r, "workers", 1, DPDK_WORKERS_MAX, n_workers);
	json_decref(root);
	return err->code;
}

static int run(const char *path, bool is_generator, struct error *err)
{
	struct node_config node;
	struct dpdk_eal eal;
	struct dpdk_port_config config;
	struct dpdk_port port;
	uint64_t n_workers = 1;
	if (read_config(path, &node, &n_workers, err) != 0)
		return err->code;
	const struct dpdk_eal_config wish = {
		.program = "card-bench", .node = &node, .n_workers = (uint32_t)n_workers, .n_ports_max = 2
	};
	card_choose_driver(&node, wish.n_workers);
	if (dpdk_eal_start(&wish, &eal, err) != 0 ||
	    dpdk_port_config_of_uplink(&node, (uint16_t)n_workers, eal.pool, &config, err) != 0)
		return err->code;
	config.accepts_fewer_queues = true;
	while (dpdk_port_open(&port, &config, err) != 0)
		if (!dpdk_port_fall_back(&config, err))
			return err->code;
	const uint8_t *m = port.mac.bytes;
	printf("{\"mac\": \"" RTE_ETHER_ADDR_PRT_FMT "\", \"queues\": %u}\n", m[0], m[1], m[2], m[3], m[4], m[5],
	       port.n_queues);
	int code = 0;
	if (is_generator)
		code = generate(&(struct generator){ .eal = &eal, .port = &port, .address = ip_addr_to_v4(&node.address.addr) },
		                err);
	else
		reflect(&eal, &port);
	dpdk_port_close(&port);
	dpdk_eal_stop(&eal);
	return code;
}

int main(int argc, char **argv)
{
	struct error err = { 0 };
	const char *mode = argc == 3 ? argv[1] : "";
	if (strcmp(mode, "--probe") == 0)
		return card_probe(argv[2], "ananta-mux", DPDK_WORKERS_MAX);
	if (strcmp(mode, "generate") != 0 && strcmp(mode, "reflect") != 0) {
		fprintf(stderr, "card-bench is a part of tests/bench/card: run that instead\n");
		return 2;
	}
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (run(argv[2], strcmp(mode, "generate") == 0, &err) == 0)
		return 0;
	fprintf(stderr, "card-bench: %s\n", err.text);
	return 1;
}
