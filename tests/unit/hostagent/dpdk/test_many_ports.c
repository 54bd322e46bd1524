// A host with a thousand VMs that are silent, on veth pairs in a private network namespace: they cost next to nothing, and each is there when it
// speaks.
#include <check.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "common/packet/arp.h"
#include "hostagent/core/path/agent.h"
#include "hostagent/dpdk/data_plane.h"
#include "tests/support/hang.h"
#include "tests/support/packet_builder.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/common/dpdk/netns.h"
#include "tests/unit/hostagent/flow_block.h"

#define N_VMS 1000
#define N_FLOWS 4096
#define WINDOW_MS 2000 // what is measured
#define WINDOWS_MAX 8 // until one is quiet: the kernel has work left from making the interfaces
#define LOOKUPS_MAX 2 // for each port and second: 2 % of a core where a lookup takes 10 us
#define OPEN_MS 60000

static struct node_config node = { .name = "host1",
	                               .uplink_interface = "up0",
	                               .uplink_driver = "af_packet",
	                               .tap = "host0",
	                               .n_gateways = 1,
	                               .mtu = 1600 };
static struct data_plane *dp;
static struct store store;
static struct snat *snat;
static void *block;

static uint64_t now_ms(void)
{
	struct timespec t;
	clock_gettime(CLOCK_BOOTTIME, &t);
	return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static void make_network(void)
{
	FILE *batch = popen("ip -batch -", "w");
	ck_assert_ptr_nonnull(batch);
	fprintf(batch, "link add up0 type veth peer name gw0\nlink set gw0 mtu 1600 up\nlink set up0 mtu 1600 up\n");
	for (int i = 0; i < N_VMS; i++)
		fprintf(batch, "link add vm%d type veth peer name p%d\nlink set p%d up\n", i, i, i);
	ck_assert_int_eq(pclose(batch), 0);
}

static void apply(struct change c)
{
	ck_assert_int_eq(store_apply(&store, &c), 0);
	change_fini(&c);
	store.version++;
}

static void start(void)
{
	struct error err = { 0 };
	const struct snat_limits limits = snat_limits_default(N_FLOWS);
	const struct mono_time now = mono_from_us(now_ms() * 1000);
	struct data_plane_config config = { .node = &node, .max_vms = N_VMS, .n_workers = 1, .mss = 1440 };
	node.address = (struct ip_prefix){ .addr = test_addr("10.0.0.101"), .bits = 24 };
	node.gateways[0] = test_addr("10.0.0.1");
	block = flow_block_create(N_FLOWS);
	flow_table_init(&config.shards[0].flows, block, N_FLOWS, TEST_SEED, TEST_OWNER, test_handles(), now);
	ck_assert_int_eq(snat_create(&limits, TEST_SEED, now.us, now, &snat, &err), 0);
	config.shards[0].snat = snat;
	ck_assert_msg(data_plane_start(&config, &dp, &err) == 0, "%s", err.text);
}

START_TEST(a_host_has_room_for_a_thousand_vms)
{
	struct agent_config *config;
	struct error err = { 0 };
	make_network();
	start();
	store_init(&store);
	apply(test_put_node(OBJECT_HOST, "host1", "10.0.0.101"));
	for (int i = 0; i < N_VMS; i++) {
		char dip[32];
		char interface[16];
		snprintf(dip, sizeof dip, "10.1.%d.%d", i / 200, 1 + i % 200);
		snprintf(interface, sizeof interface, "vm%d", i);
		apply(test_put_dip(dip, "host1", interface));
	}
	ck_assert_msg(agent_config_create(&store, "host1", N_VMS, test_handles(), NULL, &config, &err) == 0, "%s",
	              err.text);
	agent_config_destroy(data_plane_set_config(dp, config));
	const uint64_t end = now_ms() + OPEN_MS;
	for (uint16_t i = 0; i < N_VMS; i++) {
		// The kernel says later that an interface has its carrier.
		while (data_plane_port_state(dp, i) != VM_PORT_OPEN && now_ms() < end)
			(void)data_plane_tend_ports(dp);
		ck_assert_int_eq(data_plane_port_state(dp, i), VM_PORT_OPEN);
	}
}
END_TEST

// The yardstick for this machine's speed: the processor time of one question to the kernel about each interface.
static uint64_t cpu_us_of_lookups(void)
{
	const uint64_t before = clock_us(CLOCK_PROCESS_CPUTIME_ID);
	int n_found = 0;
	for (int i = 0; i < N_VMS; i++) {
		char interface[16];
		snprintf(interface, sizeof interface, "p%d", i);
		n_found += if_nametoindex(interface) != 0;
	}
	ck_assert_int_eq(n_found, N_VMS);
	return clock_us(CLOCK_PROCESS_CPUTIME_ID) - before;
}

// The cost of a port in lookups a second. Like the control thread, it looks at the interfaces each second.
static double measure_window(void)
{
	uint64_t used_us = 0;
	uint64_t lookups_us = 0;
	for (int i = 0; i < WINDOW_MS / 1000; i++) {
		const uint64_t before = clock_us(CLOCK_PROCESS_CPUTIME_ID);
		(void)data_plane_tend_ports(dp);
		(void)poll(NULL, 0, 1000);
		used_us += clock_us(CLOCK_PROCESS_CPUTIME_ID) - before;
		lookups_us += cpu_us_of_lookups();
	}
	const double cost = (double)used_us / (double)lookups_us;
	printf("%d idle ports: %.2f %% of a core, or %.1f lookups a second each\n", N_VMS, (double)used_us / 10 / WINDOW_MS,
	       cost);
	return cost;
}

START_TEST(a_silent_vm_costs_a_few_system_calls_a_second)
{
	double cost = LOOKUPS_MAX;
	for (int i = 0; i < WINDOWS_MAX && cost >= LOOKUPS_MAX; i++)
		cost = measure_window();
	ck_assert_double_lt(cost, LOOKUPS_MAX);
}
END_TEST

// The gateway answers for all addresses.
START_TEST(each_of_them_is_heard_when_it_speaks)
{
	for (int i = 0; i < N_VMS; i += N_VMS / 10) {
		char interface[16];
		char dip[32];
		uint8_t answer[128];
		snprintf(interface, sizeof interface, "p%d", i);
		snprintf(dip, sizeof dip, "10.1.%d.%d", i / 200, 1 + i % 200);
		const int fd = netns_raw_socket(interface);
		const struct mac mac = { { 2, 0, 0, 1, (uint8_t)(i / 200), (uint8_t)(1 + i % 200) } }; // of test_put_dip
		struct test_frame ask = test_arp(ARP_REQUEST, &mac, dip, &TEST_MAC_B, "10.1.0.254", &TEST_MAC_B);
		ck_assert_int_eq(send(fd, test_data(&ask), ask.len, 0), (ssize_t)ask.len);
		struct pollfd p = { .fd = fd, .events = POLLIN };
		ck_assert_msg(poll(&p, 1, HANG_MS) == 1, "%s gets no answer", interface);
		ck_assert_int_gt(recv(fd, answer, sizeof answer, 0), 0);
		close(fd);
	}
}
END_TEST

int main(void)
{
	if (!netns_enter())
		return SKIPPED_EXIT;
	netns_silence();
	Suite *suite = suite_create("many ports");
	TCase *tc = tcase_create("many ports");
	tcase_set_timeout(tc, 120);
	tcase_add_test(tc, a_host_has_room_for_a_thousand_vms);
	tcase_add_test(tc, a_silent_vm_costs_a_few_system_calls_a_second);
	tcase_add_test(tc, each_of_them_is_heard_when_it_speaks);
	suite_add_tcase(suite, tc);
	SRunner *runner = srunner_create(suite);
	srunner_set_fork_status(runner, CK_NOFORK);
	srunner_run_all(runner, CK_ENV);
	const int n_failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	data_plane_stop(dp);
	snat_destroy(snat);
	free(block);
	store_fini(&store);
	return n_failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
