#include "tests/unit/common/dpdk/ring_port.h"

#include <rte_eal.h>
#include <rte_eth_ring.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/check.h"

bool ring_port_start_eal(const char *program, const char *lcores)
{
	char name[64];
	char of_lcores[64];
	char prefix[96];
	snprintf(name, sizeof name, "%s", program);
	snprintf(of_lcores, sizeof of_lcores, "--lcores=%s", lcores);
	snprintf(prefix, sizeof prefix, "--file-prefix=%s", program);
	char *arguments[] = {
		name, "--no-huge", "--no-shconf", "--no-pci", "-m", "64", "--log-level=4", of_lcores, prefix
	};
	return rte_eal_init(sizeof arguments / sizeof *arguments, arguments) >= 0;
}

struct rte_ring *ring_port_create_ring(const char *name)
{
	return rte_ring_create(name, RING_PORT_FRAMES + 1, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
}

bool ring_port_open(const char *name, struct rte_ring *const *received, struct rte_ring *const *sent, uint16_t n,
                    struct rte_mempool *pool, uint16_t *ret_port)
{
	const struct rte_eth_conf conf = { 0 };
	const int id = rte_eth_from_rings(name, (struct rte_ring **)received, n, (struct rte_ring **)sent, n, 0);
	if (id < 0 || rte_eth_dev_configure((uint16_t)id, n, n, &conf) != 0)
		return false;
	*ret_port = (uint16_t)id;
	for (uint16_t q = 0; q < n; q++)
		if (rte_eth_rx_queue_setup(*ret_port, q, 64, SOCKET_ID_ANY, NULL, pool) != 0 ||
		    rte_eth_tx_queue_setup(*ret_port, q, 64, SOCKET_ID_ANY, NULL) != 0)
			return false;
	return rte_eth_dev_start(*ret_port) == 0;
}

static uint32_t limits_bytes[RTE_MAX_ETHPORTS];

static uint16_t stop_at_long(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t n, void *user)
{
	uint16_t i = 0;
	while (i < n && frames[i]->pkt_len <= limits_bytes[port])
		i++;
	return i;
}

void ring_port_refuse(uint16_t port, uint32_t most_bytes)
{
	if (limits_bytes[port] == 0)
		CHECK(rte_eth_add_tx_callback(port, 0, stop_at_long, NULL) != NULL);
	limits_bytes[port] = most_bytes != 0 ? most_bytes : UINT32_MAX;
}

struct ring_vm {
	struct frame_port port;
	struct rte_ring *received;
	struct rte_ring *sent;
};

static uint16_t vm_receive(struct frame_port *p, struct rte_mbuf **frames, uint16_t n)
{
	return (uint16_t)rte_ring_dequeue_burst(((struct ring_vm *)p)->received, (void **)frames, n, NULL);
}

static uint16_t vm_send(struct frame_port *p, struct rte_mbuf **frames, uint16_t n)
{
	return (uint16_t)rte_ring_enqueue_burst(((struct ring_vm *)p)->sent, (void **)frames, n, NULL);
}

static bool vm_sleep(struct frame_port *p)
{
	return false;
}

static bool vm_look(struct frame_port *p)
{
	return true;
}

static void vm_close(struct frame_port *p)
{
	free(p);
}

struct frame_port *ring_port_create_vm(struct rte_ring *received, struct rte_ring *sent)
{
	static const struct frame_port_ops ops = {
		.receive = vm_receive, .send = vm_send, .sleep = vm_sleep, .look = vm_look, .close = vm_close
	};
	struct ring_vm *vm = calloc(1, sizeof *vm);
	CHECK(vm != NULL);
	*vm = (struct ring_vm){ .port = { .ops = &ops, .fd = -1, .n_queues = 1, .mtu = 1500, .has_carrier = true },
		                    .received = received,
		                    .sent = sent };
	return &vm->port;
}

void ring_port_put(struct rte_ring *ring, struct rte_mempool *pool, const struct test_frame *frame)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
	CHECK(m != NULL);
	memcpy(rte_pktmbuf_append(m, (uint16_t)frame->len), frame->buf + frame->offset, frame->len);
	CHECK(rte_ring_enqueue(ring, m) == 0);
}

bool ring_port_take(struct rte_ring *ring, struct test_frame *ret_frame)
{
	struct rte_mbuf *m;
	if (rte_ring_dequeue(ring, (void **)&m) != 0)
		return false;
	*ret_frame = (struct test_frame){ .offset = TEST_HEADROOM, .len = m->data_len };
	memcpy(test_data(ret_frame), rte_pktmbuf_mtod(m, void *), m->data_len);
	rte_pktmbuf_free(m);
	return true;
}

int ring_port_run(const char *suite_name, const TTest *const *tests, size_t n, void (*teardown)(void))
{
	Suite *suite = suite_create(suite_name);
	TCase *tcase = tcase_create(suite_name);
	tcase_set_timeout(tcase, 120);
	tcase_add_checked_fixture(tcase, NULL, teardown);
	for (size_t i = 0; i < n; i++)
		tcase_add_test(tcase, tests[i]);
	suite_add_tcase(suite, tcase);
	SRunner *runner = srunner_create(suite);
	srunner_set_fork_status(runner, CK_NOFORK);
	srunner_run_all(runner, CK_ENV);
	const int n_failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	if (n_failed > 0)
		_exit(EXIT_FAILURE); // workers may still run
	rte_eal_cleanup();
	return EXIT_SUCCESS;
}
