#include "common/dpdk/port_io.h"

#include <rte_version.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/long_work.h"

struct port_io port_ios[RTE_MAX_ETHPORTS];
struct link_ports *port_io_links;

int port_io_init(const struct dpdk_port *port, uint16_t vlan, struct error *err)
{
	struct port_io *io = &port_ios[port->id];
	io->is_device = port->driver == DPDK_DEVICE;
	struct rte_eth_dev_info info;
	io->counts_missed_by_queue =
		rte_eth_dev_info_get(port->id, &info) == 0 && strcmp(info.driver_name, "net_ixgbe") == 0;
	if (port->driver != DPDK_AF_PACKET)
		return 0;
	io->senders = memory_array(port->n_queues, sizeof *io->senders);
	if (io->senders == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory for a port");
	for (; io->n_senders < port->n_queues; io->n_senders++) {
		TRY(packet_sender_init(&io->senders[io->n_senders], port->interface, vlan, err));
	}
	return 0;
}

void port_io_fini(uint16_t port)
{
	struct port_io *io = &port_ios[port];
	for (uint16_t i = 0; i < io->n_senders; i++)
		packet_sender_fini(&io->senders[i]);
	memory_free(io->senders);
	*io = (struct port_io){ .senders = nullptr };
}

bool port_io_prepare_large(uint16_t port, uint16_t queue, struct rte_mbuf *frame)
{
	if (port == PORT_IO_LINKS) {
		const uint16_t last = link_ports_id(port_io_links, link_ports_count(port_io_links) - 1);
		port = link_ports_id(port_io_links, 0);
		if (!offload_cuts_alike(&port_ios[port].offload.plan, &port_ios[last].offload.plan))
			return false;
	}
	return !port_io_is_paused(port) && offload_prepare(&port_ios[port].offload, port, queue, frame);
}

struct offload_counters port_io_read_offloads(uint16_t port)
{
	struct offload_counters sum = {};
	if (port != PORT_IO_LINKS)
		offload_add_counters(&port_ios[port].offload, &sum);
	for (uint32_t link = 0; port == PORT_IO_LINKS && link < link_ports_count(port_io_links); link++)
		offload_add_counters(&port_ios[link_ports_id(port_io_links, link)].offload, &sum);
	return sum;
}

struct port_io_dropped port_io_give_up(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	struct port_io_dropped dropped = {};
	uint32_t refused_bytes = n > 0 ? frames[0]->pkt_len : 0;
	for (uint16_t i = 0; i < n; i++) {
		const uint32_t n_bytes = frames[i]->pkt_len;
		if (n_bytes < refused_bytes) {
			if (port_io_send(port, queue, &frames[i], 1) == 1)
				continue;
			refused_bytes = n_bytes;
		}
		dropped.n++;
		dropped.n_bytes += n_bytes;
		rte_pktmbuf_free(frames[i]);
	}
	return dropped;
}

void port_io_pause(uint16_t port, struct dpdk_rcu *rcu)
{
	atomic_store(&port_ios[port].is_paused, true);
	dpdk_rcu_synchronize(rcu);
}

void port_io_resume(uint16_t port)
{
	port_ios[port].counters.resets++;
	atomic_store(&port_ios[port].is_paused, false);
}

void port_io_count_refused(uint16_t port, uint64_t n)
{
	port_ios[port].counters.tx_refused += n;
}

// A driver's counter may start from 0 again after a reset.
static uint64_t take_growth(uint64_t *before, uint64_t now)
{
	const uint64_t growth = now >= *before ? now - *before : now;
	*before = now;
	return growth;
}

// Since DPDK 25.11, only the extended statistics have the counters of queues. They cost more to read.
static uint64_t sum_queue_errors(uint16_t port, const struct rte_eth_stats *stats)
{
	uint64_t sum = 0;
#if RTE_VERSION < RTE_VERSION_NUM(25, 11, 0, 0)
	for (int queue = 0; queue < RTE_ETHDEV_QUEUE_STAT_CNTRS; queue++)
		sum += stats->q_errors[queue];
#else
	for (unsigned queue = 0;; queue++) {
		char name[RTE_ETH_XSTATS_NAME_SIZE];
		uint64_t id;
		uint64_t n_errors;
		text_format(name, sizeof name, "rx_q%u_errors", queue);
		if (rte_eth_xstats_get_id_by_name(port, name, &id) != 0 ||
		    rte_eth_xstats_get_by_id(port, &id, &n_errors, 1) != 1)
			break;
		sum += n_errors;
	}
#endif
	return sum;
}

// Reads the NIC's statistics. On some NICs this is a slow command to the firmware.
static bool read_nic_stats(uint16_t port, struct rte_eth_stats *ret_stats)
{
	long_work_begin();
	const int code = rte_eth_stats_get(port, ret_stats);
	if (code == 0 && port_ios[port].counts_missed_by_queue)
		ret_stats->imissed += sum_queue_errors(port, ret_stats);
	long_work_end();
	return code == 0;
}

static struct port_io_counters read_queues(struct frame_port *first)
{
	struct port_io_counters sum = {};
	for (struct frame_port *queue = first; queue != nullptr; queue = queue->next_queue) {
		(void)frame_port_look(queue);
		sum.rx_missed += counter_read(&queue->counters.rx_missed);
		sum.tx_refused += counter_read(&queue->counters.tx_refused);
	}
	return sum;
}

static struct port_io_counters read_one(uint16_t port, struct frame_port *frames)
{
	if (frames != nullptr)
		return read_queues(frames);
	struct port_io *io = &port_ios[port];
	struct rte_eth_stats stats;
	if (!port_io_is_paused(port) && read_nic_stats(port, &stats)) {
		io->counters.rx_errors += take_growth(&io->of_driver.rx_errors, stats.ierrors);
		io->counters.rx_missed += take_growth(&io->of_driver.rx_missed, stats.imissed);
		if (io->is_device) // the other drivers also count a full ring as an error
			io->counters.tx_refused += take_growth(&io->of_driver.tx_refused, stats.oerrors);
	}
	struct port_io_counters sum = io->counters;
	for (uint16_t i = 0; i < io->n_senders; i++)
		sum.tx_refused += counter_read(&io->senders[i].n_refused);
	return sum;
}

struct port_io_counters port_io_read_counters(uint16_t port, struct frame_port *frames)
{
	if (port != PORT_IO_LINKS || frames != nullptr)
		return read_one(port, frames);
	const struct port_io_counters a = read_one(link_ports_id(port_io_links, 0), nullptr);
	if (link_ports_count(port_io_links) == 1)
		return a;
	const struct port_io_counters b = read_one(link_ports_id(port_io_links, 1), nullptr);
	return (struct port_io_counters){ .rx_missed = a.rx_missed + b.rx_missed,
		                              .rx_errors = a.rx_errors + b.rx_errors,
		                              .tx_refused = a.tx_refused + b.tx_refused,
		                              .resets = a.resets + b.resets };
}
