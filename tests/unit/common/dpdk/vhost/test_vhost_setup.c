// Ports of vhost-user at their limits, with the agent's default heap. The test plays QEMU. Its rings have no eventfds, since a test may
// not get the 36,000 descriptors of 1,000 real cards.
#include <poll.h>
#include <rte_malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/dpdk/eal.h"
#include "common/dpdk/vhost/packed_ring.h"
#include "common/dpdk/vhost/setup.h"
#include "common/dpdk/vhost_port.h"
#include "common/io/os/clock.h"
#include "tests/support/hang.h"
#include "tests/support/suite.h"

enum {
	GET_FEATURES = 1,
	SET_FEATURES = 2,
	SET_MEM_TABLE = 5,
	SET_NUM = 8,
	SET_ADDR,
	SET_BASE,
	SET_KICK = 12,
	SET_CALL
};
enum { GET_PROTOCOL_FEATURES = 15, SET_MTU = 20, POSTCOPY_LISTEN = 29, POSTCOPY_END };
enum { NO_FD = 0x100, RING_BYTES = 1 << 20, MEMORY_BYTES = 3 * RING_BYTES, BASE = 1 << 30, PROTOCOL_PAGEFAULT = 8 };

#define FEATURES (1ull << 3 | 1ull << 15 | 1ull << 22 | 1ull << 32) // MTU, mergeable buffers, queues, virtio 1
#define PACKED_RINGS (1ull << 34)

struct card {
	uint32_t n_pairs;
	uint32_t n_rx;
	uint32_t n_tx;
	uint64_t features;
	uint32_t n_more_regions;
};

struct vm {
	struct sockaddr_un addr;
	struct frame_port *port;
	int listener;
	int fd;
};

static const struct card usual = { .n_pairs = 8, .n_rx = 1024, .n_tx = 256 };
static const struct card largest = { .n_pairs = 128, .n_rx = 1024, .n_tx = 1024 };

static struct dpdk_eal eal;
static struct dpdk_rcu rcu;
static char dir[] = "/tmp/test-vhost-XXXXXX";
static int memory_fd; // of all VMs: one receive ring, one transmit ring, and buffers
static uint8_t script[1 << 16]; // messages that are not sent yet
static size_t script_bytes;

static int open_port(struct vm *vm, struct error *err)
{
	const struct vhost_port_config config = {
		.path = vm->addr.sun_path, .pool = eal.frame_pool, .rcu = &rcu, .events_fd = -1
	};
	return vhost_port_open(&config, &vm->port, err);
}

static struct vm vm_create(void)
{
	static unsigned n_vms;
	struct vm vm = { .addr.sun_family = AF_UNIX, .listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0) };
	snprintf(vm.addr.sun_path, sizeof vm.addr.sun_path, "%s/%u", dir, n_vms++);
	ck_assert_int_eq(bind(vm.listener, (struct sockaddr *)&vm.addr, sizeof vm.addr), 0);
	ck_assert_int_eq(listen(vm.listener, 1), 0);
	ck_assert_int_eq(open_port(&vm, NULL), 0);
	vm.fd = accept(vm.listener, NULL, NULL);
	ck_assert_int_ge(vm.fd, 0);
	return vm;
}

static void vm_destroy(struct vm *vm)
{
	frame_port_close(vm->port);
	close(vm->fd);
	close(vm->listener);
	unlink(vm->addr.sun_path);
}

static void add(uint32_t request, const uint64_t *words, uint32_t n)
{
	const uint32_t header[] = { request, 1, n * 8 };
	memcpy(script + script_bytes, header, sizeof header);
	memcpy(script + script_bytes + sizeof header, words, header[2]);
	script_bytes += sizeof header + header[2];
}

static void add_word(uint32_t request, uint64_t word)
{
	add(request, &word, 1);
}

// With so many copies of the memory's descriptor. The port may have hung up.
static void flush(const struct vm *vm, uint32_t n_fds)
{
	alignas(struct cmsghdr) char control[CMSG_SPACE(16 * sizeof(int))] = { 0 };
	struct cmsghdr *c = (struct cmsghdr *)control;
	struct iovec part = { script, script_bytes };
	*c = (struct cmsghdr){ .cmsg_len = CMSG_LEN(n_fds * sizeof(int)),
		                   .cmsg_level = SOL_SOCKET,
		                   .cmsg_type = SCM_RIGHTS };
	for (uint32_t i = 0; i < n_fds; i++)
		memcpy(control + CMSG_LEN(i * sizeof(int)), &memory_fd, sizeof(int));
	const struct msghdr message = {
		.msg_iov = &part, .msg_iovlen = 1, .msg_control = c, .msg_controllen = c->cmsg_len
	};
	(void)sendmsg(vm->fd, &message, MSG_NOSIGNAL);
	script_bytes = 0;
}

static void share_memory(const struct vm *vm, struct card card)
{
	const uint32_t n = 1 + card.n_more_regions;
	uint64_t table[1 + 4 * 16] = { n };
	for (uint64_t i = 0; i < n; i++)
		memcpy(table + 1 + 4 * i, (uint64_t[]){ i * MEMORY_BYTES, MEMORY_BYTES, BASE + i * MEMORY_BYTES, 0 }, 32);
	add_word(SET_FEATURES, FEATURES | card.features);
	flush(vm, 0);
	add(SET_MEM_TABLE, table, 1 + 4 * n);
	flush(vm, n);
}

static void start_rings(const struct vm *vm, struct card card)
{
	for (uint64_t i = 0; i < 2 * card.n_pairs; i++) {
		const uint64_t at = BASE + i % 2 * RING_BYTES;
		add_word(SET_NUM, i | (uint64_t)(i % 2 ? card.n_tx : card.n_rx) << 32);
		add(SET_ADDR, (uint64_t[]){ i, at, at + 0xa0000, at + 0x80000, 0 }, 5);
		add_word(SET_CALL, i | NO_FD);
		add_word(SET_KICK, i | NO_FD);
	}
	flush(vm, 0);
}

// The answer comes when all earlier messages are handled. UINT64_MAX: the port has hung up.
static uint64_t ask(const struct vm *vm, uint32_t request)
{
	uint8_t answer[20];
	add(request, &(uint64_t){ 0 }, 0);
	flush(vm, 0);
	ck_assert_int_eq(poll(&(struct pollfd){ .fd = vm->fd, .events = POLLIN }, 1, HANG_MS), 1);
	return recv(vm->fd, answer, sizeof answer, MSG_WAITALL) == sizeof answer ? load64(answer + 12) : UINT64_MAX;
}

static bool works(const struct vm *vm, struct card card)
{
	return ask(vm, GET_FEATURES) != UINT64_MAX && frame_port_look(vm->port) && vm->port->has_carrier &&
	       vm->port->n_queues == card.n_pairs;
}

static bool start(const struct vm *vm, struct card card)
{
	share_memory(vm, card);
	start_rings(vm, card);
	return works(vm, card);
}

static void check_trouble(const struct vm *vm, const char *part)
{
	for (const uint64_t end = clock_ms(CLOCK_MONOTONIC) + HANG_MS; clock_ms(CLOCK_MONOTONIC) < end; usleep(1000))
		if (frame_port_look(vm->port) && vm->port->trouble != NULL && strstr(vm->port->trouble, part) != NULL)
			return;
	ck_abort_msg("trouble is \"%s\", not \"%s\"", vm->port->trouble, part);
}

START_TEST(a_thousand_vms_get_a_port_although_large_cards_came_first)
{
	enum { N_LARGE = 23 };
	static struct vm vms[1000];
	struct error err = { 0 };
	for (uint32_t i = 0; i <= N_LARGE; i++) {
		vms[i] = vm_create();
		ck_assert_int_eq(start(&vms[i], largest), i < N_LARGE);
	}
	check_trouble(&vms[N_LARGE], "memory for large NICs is used up");
	vm_destroy(&vms[N_LARGE]);
	vm_destroy(&vms[0]);
	vms[0] = vm_create();
	ck_assert(start(&vms[0], largest));

	for (uint32_t i = N_LARGE; i < 1000; i++) {
		vms[i] = vm_create();
		share_memory(&vms[i], usual);
	}
	for (uint32_t i = N_LARGE; i < 1000; i++)
		start_rings(&vms[i], usual);
	for (uint32_t i = N_LARGE; i < 1000; i++)
		ck_assert_msg(works(&vms[i], usual), "VM %u", i);
	struct vm further = { 0 };
	snprintf(further.addr.sun_path, sizeof further.addr.sun_path, "%s/further", dir);
	ck_assert_int_eq(open_port(&further, &err), ERR_LIMIT);
	ck_assert_str_eq(err.text, "1000 vhost-user ports are already open");
	for (uint32_t i = 0; i < 1000; i++)
		vm_destroy(&vms[i]);
}
END_TEST

START_TEST(a_card_beyond_the_largest_is_told_so)
{
	struct vm vm = vm_create();
	ck_assert(!start(&vm, (struct card){ .n_pairs = 8, .n_rx = 32768, .n_tx = 32768 }));
	check_trouble(&vm, "the NIC is too large");
	vm_destroy(&vm);
}
END_TEST

// The last test: the heap stays full, since DPDK would write to every page that is freed.
START_TEST(a_full_heap_is_named)
{
	uint32_t n = 0;
	struct vm vm = vm_create();
	for (size_t n_bytes = 1 << 30; n_bytes >= 1 << 16; n_bytes /= 2)
		while (rte_malloc(NULL, n_bytes, 0) != NULL)
			ck_assert_uint_lt(++n, 256);
	ck_assert(!start(&vm, largest));
	check_trouble(&vm, "DPDK is out of memory");
	vm_destroy(&vm);
}
END_TEST

START_TEST(a_lack_of_descriptors_is_named_while_some_are_left)
{
	struct rlimit limit;
	struct vm vm = vm_create();
	ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ (rlim_t)vm.fd + VHOST_SPARE_FDS / 2, limit.rlim_max }),
	                 0);
	ck_assert(!start(&vm, usual));
	check_trouble(&vm, "out of file descriptors");
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
	vm_destroy(&vm);
}
END_TEST

START_TEST(memory_has_up_to_eight_regions)
{
	struct card card = usual;
	for (card.n_more_regions = 7; card.n_more_regions <= 8; card.n_more_regions++) {
		struct vm vm = vm_create();
		ck_assert_int_eq(start(&vm, card), card.n_more_regions == 7);
		vm_destroy(&vm);
	}
}
END_TEST

START_TEST(a_vm_is_served_only_when_post_copy_has_brought_all_its_pages)
{
	struct vm vm = vm_create();
	ck_assert_int_eq(ask(&vm, GET_PROTOCOL_FEATURES) >> PROTOCOL_PAGEFAULT & 1, vhost_setup_can_postcopy());
	add(POSTCOPY_LISTEN, &(uint64_t){ 0 }, 0);
	ck_assert_uint_ne(ask(&vm, GET_FEATURES), UINT64_MAX);
	check_trouble(&vm, "post-copy");
	ck_assert_uint_eq(ask(&vm, POSTCOPY_END), 0);
	ck_assert(start(&vm, usual));
	vm_destroy(&vm);
}
END_TEST

START_TEST(a_packed_ring_goes_on_where_the_last_agent_stopped_with_an_mtu_of_9000)
{
	enum { N_USED = 5, FRAME_BYTES = ETH_BYTES + 9000, VIRTIO_HEADER_BYTES = 12 };
	struct rte_mbuf *frames[2];
	struct vring_packed_desc *tx = mmap(NULL, RING_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, memory_fd, RING_BYTES);
	for (uint32_t i = 0; i < N_USED; i++)
		tx[i].flags = PACKED_AVAIL | PACKED_USED;
	tx[N_USED] = (struct vring_packed_desc){ .addr = 2 * RING_BYTES,
		                                     .len = VIRTIO_HEADER_BYTES + FRAME_BYTES,
		                                     .flags = PACKED_AVAIL };
	struct vm vm = vm_create();
	add_word(SET_MTU, 9000);
	ck_assert(start(&vm, (struct card){ .n_pairs = 1, .n_rx = 256, .n_tx = 256, .features = PACKED_RINGS }));
	ck_assert_uint_eq(vm.port->mtu, 9000);
	ck_assert_uint_eq(frame_port_receive(vm.port, frames, 2), 1);
	ck_assert_uint_eq(frames[0]->data_len, FRAME_BYTES);
	rte_pktmbuf_free(frames[0]);
	vm_destroy(&vm);
	munmap(tx, RING_BYTES);
}
END_TEST

int main(void)
{
	static struct node_config node;
	const TTest *const tests[] = {
		a_card_beyond_the_largest_is_told_so,
		a_lack_of_descriptors_is_named_while_some_are_left,
		memory_has_up_to_eight_regions,
		a_vm_is_served_only_when_post_copy_has_brought_all_its_pages,
		a_packed_ring_goes_on_where_the_last_agent_stopped_with_an_mtu_of_9000,
		a_thousand_vms_get_a_port_although_large_cards_came_first,
		a_full_heap_is_named,
	};
	const struct dpdk_eal_config config = {
		.program = "test-vhost-setup", .node = &node, .n_workers = 1, .n_frame_buffers = 512, .n_vhost_ports = 1024
	};
	struct error err = { 0 };
	struct rlimit limit;
	snprintf(node.name, sizeof node.name, "%d", getpid());
	memory_fd = memfd_create("vm", 0);
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0 ||
	    setrlimit(RLIMIT_NOFILE, &(struct rlimit){ limit.rlim_max, limit.rlim_max }) != 0 ||
	    ftruncate(memory_fd, MEMORY_BYTES) != 0 || mkdtemp(dir) == NULL || dpdk_eal_start(&config, &eal, &err) != 0 ||
	    dpdk_rcu_init(&rcu, 1) != 0) {
		fprintf(stderr, "cannot start: %s\n", err.text);
		return EXIT_FAILURE;
	}
	setenv("CK_FORK", "no", 1); // one EAL
	if (suite_run("vhost-setup", tests, sizeof tests / sizeof *tests) != EXIT_SUCCESS)
		_exit(EXIT_FAILURE); // a port may be open still
	rmdir(dir);
	dpdk_rcu_fini(&rcu);
	dpdk_eal_stop(&eal);
	return EXIT_SUCCESS;
}
