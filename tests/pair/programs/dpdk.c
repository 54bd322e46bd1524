// DPDK without its EAL: buffers from the heap, a fiber as the worker, and ports on the model's veths.
#include <rte_ring_elem.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/dpdk/node_ports.h"
#include "common/dpdk/poller.h"
#include "common/dpdk/port_io.h"
#include "tests/pair/lan.h"
#include "tests/pair/programs/replace.h"

enum { BUFFER_BYTES = RTE_PKTMBUF_HEADROOM + FRAME_ORDINARY_BYTES };

// ---- Buffers ----

static int allocate_buffers(struct rte_mempool *pool, void **buffers, unsigned n)
{
	for (unsigned i = 0; i < n; i++) {
		struct rte_mbuf *m = pool->pool_data;
		if (m != NULL)
			pool->pool_data = m->next;
		else
			m = aligned_alloc(RTE_CACHE_LINE_SIZE, sizeof *m + BUFFER_BYTES);
		CHECK(m != NULL);
		*m = (struct rte_mbuf){ .buf_addr = m + 1, .buf_len = BUFFER_BYTES, .pool = pool, .nb_segs = 1, .refcnt = 1 };
		buffers[i] = m;
	}
	return 0;
}

static int free_buffers(struct rte_mempool *pool, void *const *buffers, unsigned n)
{
	for (unsigned i = 0; i < n; i++) {
		((struct rte_mbuf *)buffers[i])->next = pool->pool_data;
		pool->pool_data = buffers[i];
	}
	return 0;
}

static struct {
	struct rte_mempool pool;
	struct rte_pktmbuf_pool_private sizes;
} heap = { .sizes.mbuf_data_room_size = BUFFER_BYTES };

REPLACE(dpdk_eal_start, int, const struct dpdk_eal_config *config, struct dpdk_eal *ret_eal, struct error *err)
{
	rte_mempool_ops_table.ops[0] = (struct rte_mempool_ops){ .enqueue = free_buffers, .dequeue = allocate_buffers };
	*ret_eal = (struct dpdk_eal){ .pool = &heap.pool, .frame_pool = &heap.pool, .n_workers = 1 };
	return 0;
}

SKIP(dpdk_eal_stop, struct dpdk_eal *eal);

REPLACE(rte_ring_create_elem, struct rte_ring *, const char *name, unsigned item_bytes, unsigned n, int socket,
        unsigned flags)
{
	struct rte_ring *ring = aligned_alloc(RTE_CACHE_LINE_SIZE, (size_t)rte_ring_get_memsize_elem(item_bytes, n));
	CHECK(ring != NULL && rte_ring_init(ring, name, n, flags) == 0);
	return ring;
}

REPLACE(rte_ring_free, void, struct rte_ring *ring)
{
	free(ring);
}

// ---- The worker ----

static lcore_function_t *worker_main;
static struct fiber *worker;

static void run_lcore(void *arg)
{
	worker_main(arg);
}

REPLACE(rte_eal_remote_launch, int, lcore_function_t *run, void *arg, unsigned lcore)
{
	worker_main = run;
	worker = fiber_start(current_process, run_lcore, arg);
	return 0;
}

REPLACE(rte_eal_wait_lcore, int, unsigned lcore)
{
	fiber_join(worker);
	return 0;
}

REPLACE(dpdk_poller_linger, enum idling_step, struct dpdk_poller *p)
{
	return p->idle_polls == 0 ? IDLING_POLL : IDLING_SLEEP;
}

// ---- Ports ----

static struct frame_port ports[N_LINKS];

static uint16_t receive_frames(struct frame_port *p, struct rte_mbuf **frames, uint16_t n_max)
{
	uint16_t n = 0;
	for (struct lan_frame *f; n < n_max && (f = lan_receive((enum link)(p - ports))) != NULL; n++) {
		frames[n] = rte_pktmbuf_alloc(p->pool);
		memcpy(rte_pktmbuf_append(frames[n], (uint16_t)f->native.skb.len), f->bytes, f->native.skb.len);
		lan_free(f);
	}
	return n;
}

static uint16_t send_frames(struct frame_port *p, struct rte_mbuf **frames, uint16_t n)
{
	for (uint16_t i = 0; i < n; i++) {
		lan_send_from_worker((enum link)(p - ports), rte_pktmbuf_mtod(frames[i], uint8_t *), frames[i]->data_len);
		rte_pktmbuf_free(frames[i]);
	}
	return n;
}

static bool always_true(struct frame_port *p)
{
	return true;
}

static void close_port(struct frame_port *p)
{
	lan_set_reader((enum link)(p - ports), 0);
	close(p->fd);
}

static struct frame_port *open_port(enum link link)
{
	static const struct frame_port_ops ops = { receive_frames, send_frames, always_true, always_true, close_port };
	ports[link] =
		(struct frame_port){ &ops, &heap.pool, eventfd(0, 0), .n_queues = 1, .mtu = LAN_MTU, .has_carrier = true };
	lan_set_reader(link, ports[link].fd);
	return &ports[link];
}

// The tap stays paused, since the machine's own traffic does not pass a program on a shared uplink.
REPLACE(node_ports_open, int, struct node_ports *p, const struct node_config *node, uint16_t n_queues,
        const struct dpdk_eal *eal, struct error *err)
{
	const struct server *s = current_process->server;
	*p = (struct node_ports){ .uplink_frames =
		                          open_port(current_process == process_of(s, PROGRAM_MUX) ? LINK_MUX : LINK_AGENT) };
	p->uplink = (struct dpdk_port){ .driver = DPDK_AF_PACKET,
		                            .mtu = LAN_MTU,
		                            .n_queues = 1,
		                            .mac = s->mac,
		                            .n_fds = 1,
		                            .fds = { p->uplink_frames->fd },
		                            .pool = eal->pool };
	p->tap = p->uplink;
	p->tap.id = 1;
	port_ios[p->tap.id].is_paused = true;
	return 0;
}

REPLACE(node_ports_close, void, struct node_ports *p)
{
	frame_port_close(p->uplink_frames);
}

REPLACE(packet_port_open, int, struct packet_buffers *b, struct netlink *nl, const char *interface,
        struct frame_port **ret_port, struct error *err)
{
	*ret_port = open_port(LINK_SELF);
	return 0;
}

SUCCEED(node_ports_take_tunnels, struct node_ports *p, struct netlink *nl, struct error *err);
