// What other programs take from the network configuration comes back: against a real kernel, in a private network namespace.
#include <check.h>
#include <linux/bpf.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/bgp/routes.h"
#include "common/io/netlink/kernel_repair.h"
#include "common/io/node/kernel_watch.h"
#include "common/io/os/log.h"
#include "common/io/os/long_work.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/common/dpdk/netns.h"

#define N_ROUTES 50000
#define N_VMS 1024
#define OK(call) ck_assert_msg((call) == 0, "%s", err.text)
#define RUN_UNTIL(condition) \
	while (!(condition))     \
	run_once()

static const struct routes_config config = { .interface = "vip0", .table = 100 };
static uv_loop_t loop;
static struct error err;
static struct netlink *nl;
static struct manager_link *no_link;
static struct node_troubles troubles = { .link = &no_link };
static struct routes routes;
static struct routed_vip vips[N_ROUTES];
static uint32_t n_vips = 2;
static uint32_t n_route_checks;
static uint32_t n_slices;
static struct kernel_watch *watch;
static volatile sig_atomic_t is_told_to_stop;

static int restore_routes(void *user, struct error *e)
{
	n_route_checks++;
	return routes_set(&routes, vips, n_vips, ROUTES_PROTOCOL_SERVING, e);
}

static void on_work(bool begins, void *user)
{
	static int depth;
	n_slices += begins && depth == 0;
	depth += begins ? 1 : -1;
}

static void run_once(void)
{
	long_work_observe(on_work, NULL);
	uv_run(&loop, UV_RUN_ONCE);
	long_work_observe(NULL, NULL);
}

static bool has_trouble(const char *what)
{
	return trouble_lookup_word(troubles.list.items, troubles.list.n, what, "kernel") != NULL;
}

// A new watch has no rest to wait for.
static void watch_anew(void)
{
	const struct kernel_watch_parts parts = {
		.tap = "tap0", .troubles = &troubles, .routes = &routes.watched, .restore_routes = restore_routes
	};
	kernel_watch_destroy(watch);
	troubles.list.n = n_slices = n_route_checks = 0;
	OK(kernel_watch_create(&loop, &parts, &watch, &err));
	for (uint32_t i = 0; i < kernel_claims_get()->n_links; i++)
		kernel_claims_get()->links[i].needs_check = false; // only a notification may lead to a repair
}

static int load_program(enum bpf_prog_type type, int verdict)
{
	const struct bpf_insn steps[] = { { .code = BPF_ALU64 | BPF_MOV | BPF_K, .imm = verdict },
		                              { .code = BPF_JMP | BPF_EXIT } };
	union bpf_attr attr;
	memset(&attr, 0, sizeof attr);
	attr.prog_type = type;
	attr.insn_cnt = 2;
	attr.insns = (uintptr_t)steps;
	attr.license = (uintptr_t) "";
	return (int)syscall(SYS_bpf, BPF_PROG_LOAD, &attr, sizeof attr);
}

static void set_up_node(void)
{
	netns_run("ip link set lo up && ip link add tap0 address 02:00:00:00:00:01 type veth peer name up0 && ip link set "
	          "up0 up && ip link set tap0 up && "
	          "ip addr replace fe80::ff:fe00:1/64 dev tap0 nodad");
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct ip_prefix addr = { test_addr(is_ip6 ? "2001:db8::31" : "10.0.0.31"), is_ip6 ? 64 : 24 };
		const struct netlink_route route = { .dst.addr = test_addr(is_ip6 ? "::" : "0.0.0.0"),
			                                 .gateway = test_addr(is_ip6 ? "2001:db8::1" : "10.0.0.1"),
			                                 .has_gateway = true,
			                                 .link_index = if_nametoindex("tap0"),
			                                 .table = NETLINK_TABLE_MAIN,
			                                 .metric = 4096,
			                                 .protocol = NETLINK_PROTOCOL_STATIC };
		OK(netlink_add_addr(nl, route.link_index, &addr, &err));
		OK(netlink_add_route(nl, &route, &err));
	}
	const uint32_t uplink = if_nametoindex("up0");
	OK(netlink_drop_received(nl, uplink, true, &err));
	OK(netlink_set_all_multicast(nl, uplink, &err));
	OK(netlink_put_egress_program(nl, uplink, load_program(BPF_PROG_TYPE_SCHED_CLS, 0), &err));
	OK(netlink_put_xdp(nl, uplink, load_program(BPF_PROG_TYPE_XDP, XDP_PASS), false, &err));
	kernel_repair_keep_xdp("up0");
	vips[0].vip = test_addr("2001:db8:5::1");
	for (uint32_t i = 1; i < N_ROUTES; i++)
		vips[i].vip = ip_addr_from_v4(be32_from(0xc6120000 + i));
	OK(routes_init(&routes, nl, &config, &err));
	OK(restore_routes(NULL, &err));
}

#define HAS_DEFAULTS "ip route | grep -q 'default via' && ip -6 route | grep -q 'default via'"
#define HAS_VIPS "test $(ip route show table all proto 200 | grep -c vip0) = 2"
#define DROPS "tc filter show dev up0 ingress | grep -q '6 0 0 2'"

START_TEST(each_change_is_undone_and_told)
{
	static const char *const rows[][2] = {
		{ "ip route flush table 100", HAS_VIPS },
		{ "ip -6 route flush table 100", HAS_VIPS },
		{ "ip route replace blackhole 198.18.0.1 table 100", HAS_VIPS },
		{ "ip link set vip0 down", HAS_VIPS },
		{ "ip link del vip0", HAS_VIPS },
		{ "ip addr flush dev tap0", HAS_DEFAULTS },
		{ "ip -6 addr flush dev tap0", "ip addr show tap0 | grep -q fe80::ff:fe00:1" },
		{ "echo 1 > /proc/sys/net/ipv6/conf/tap0/disable_ipv6", HAS_DEFAULTS },
		{ "ip route flush dev tap0 && ip -6 route flush dev tap0", HAS_DEFAULTS },
		{ "ip route flush table local dev tap0", "ip route get 10.0.0.31 | grep -q local" },
		{ "ip -6 route flush table local dev tap0", "ip route get 2001:db8::31 | grep -q local" },
		{ "ip link set tap0 down", HAS_DEFAULTS },
		{ "ip link set tap0 mtu 1000 address 02:00:00:00:00:02",
		  "ip -o link show tap0 | grep -q 'mtu 1500.*00:01 ' && " HAS_DEFAULTS },
		{ "tc filter del dev up0 ingress", DROPS },
		{ "tc filter replace dev up0 ingress prio 1 handle 1 bpf da bytecode '1,6 0 0 0'", DROPS },
		{ "tc qdisc del dev up0 clsact", DROPS " && tc filter show dev up0 egress | grep -q ananta" },
		{ "ip link set up0 allmulticast off", "ip link show up0 | grep -q ALLMULTI" },
		{ "ip link set up0 xdp off", "ip link show up0 | grep -q prog/xdp" },
	};
	set_up_node();
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		watch_anew();
		netns_run("%s", rows[i][0]);
		RUN_UNTIL(troubles.list.n > 0);
		ck_assert_msg(!has_trouble("network-broken"), "%s: %s", rows[i][0],
		              troubles.list.items[troubles.list.n - 1].cause);
		netns_run("%s", rows[i][1]);
		ck_assert_uint_eq(routes_present(&routes, routes.counts.n_routes), 2);
	}
	RUN_UNTIL(troubles.list.n == 0);
	ck_assert_uint_eq(kernel_watch_repairs(watch), 1); // its own writes have led to no other
}
END_TEST

START_TEST(what_others_add_and_what_was_given_back_is_left_alone)
{
	watch_anew();
	OK(netlink_drop_received(nl, if_nametoindex("up0"), false, &err));
	netns_run("ip addr add 192.0.2.1/24 dev tap0 && ip route add blackhole 192.0.2.9 table 100 && ip route replace "
	          "default via 10.0.0.2 metric 4096");
	RUN_UNTIL(n_slices > 0 && !kernel_claims_lookup(if_nametoindex("tap0"))->needs_check);
	ck_assert(troubles.list.n == 0 && n_route_checks == 0);
	netns_run("! " DROPS);
}
END_TEST

START_TEST(routes_that_cannot_come_back_are_not_counted_until_they_do)
{
	watch_anew();
	netns_run("ip link del vip0 && ip link add vip0 type bridge");
	RUN_UNTIL(has_trouble("network-broken"));
	ck_assert_uint_eq(routes_present(&routes, routes.counts.n_routes), 0);
	netns_run("ip link del vip0");
	RUN_UNTIL(!has_trouble("network-broken"));
	netns_run(HAS_VIPS);
}
END_TEST

START_TEST(at_the_limits_own_routes_cost_no_check_and_lost_notifications_lose_nothing)
{
	netns_run("seq 1000 %d | sed 's/.*/link add vm& index & type veth peer name vm1& index 1&/' | ip -batch -",
	          1000 + N_VMS / 2 - 1);
	for (uint32_t i = 0; i < N_VMS; i++)
		OK(netlink_drop_received(nl, 1000 + i / 2 + i % 2 * 10000, true, &err));
	watch_anew();
	n_vips = N_ROUTES;
	OK(routes_set(&routes, vips, n_vips, ROUTES_PROTOCOL_SERVING, &err));
	netns_run("tc filter del dev vm1500 ingress");
	RUN_UNTIL(kernel_watch_repairs(watch) == 1);
	ck_assert(n_route_checks == 0 && n_slices <= 2);

	watch_anew();
	netns_run("ip route flush table 100 && tc filter del dev vm1511 ingress"); // more than the socket holds
	RUN_UNTIL(netlink_has_filter(nl, 1511, false) && n_route_checks > 0 && routes.watched.n_lost == 0);
	netns_run("test $(ip route show table all proto 200 | wc -l) = %d", N_ROUTES);
}
END_TEST

static void on_signal(int number)
{
	is_told_to_stop = 1;
}

START_TEST(the_tap_gets_a_loose_filter_whenever_it_would_be_strict_and_that_is_no_trouble)
{
	static const char *const interfaces[] = { "tap0", "all" };
	for (size_t i = 0; i < sizeof interfaces / sizeof *interfaces; i++) {
		netns_run("sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.tap0.rp_filter=0");
		watch_anew();
		netns_run("sysctl -qw net.ipv4.conf.%s.rp_filter=1", interfaces[i]);
		netns_run("ip link set up0 allmulticast off"); // its repair shows that the watch has seen both changes
		RUN_UNTIL(troubles.list.n > 0);
		ck_assert_int_eq(netlink_read_sysctl("ipv4", "tap0", "rp_filter"), 2);
		ck_assert_ptr_nonnull(strstr(troubles.list.items[0].cause, "restored the link settings of up0, which"));
	}
}
END_TEST

START_TEST(without_its_tap_the_program_stops)
{
	(void)signal(SIGTERM, on_signal);
	netns_run("ip link del tap0"); // the watch still listens after the overflow
	RUN_UNTIL(is_told_to_stop);
}
END_TEST

int main(void)
{
	if (!netns_enter())
		return SKIPPED_EXIT;
	if (netlink_open(&nl, NULL) != 0 || uv_loop_init(&loop) != 0)
		return EXIT_FAILURE;
	log_set_level(LOG_ERROR + 1);
	alarm(120); // without forks libcheck has no timeout
	Suite *suite = suite_create("kernel watch");
	TCase *tc = tcase_create("in order");
	tcase_add_test(tc, each_change_is_undone_and_told);
	tcase_add_test(tc, the_tap_gets_a_loose_filter_whenever_it_would_be_strict_and_that_is_no_trouble);
	tcase_add_test(tc, what_others_add_and_what_was_given_back_is_left_alone);
	tcase_add_test(tc, routes_that_cannot_come_back_are_not_counted_until_they_do);
	tcase_add_test(tc, at_the_limits_own_routes_cost_no_check_and_lost_notifications_lose_nothing);
	tcase_add_test(tc, without_its_tap_the_program_stops);
	suite_add_tcase(suite, tc);
	SRunner *runner = srunner_create(suite);
	srunner_set_fork_status(runner, CK_NOFORK);
	srunner_run_all(runner, CK_NORMAL);
	const int n_failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	kernel_watch_destroy(watch);
	uv_run(&loop, UV_RUN_DEFAULT);
	routes_fini(&routes);
	netlink_close(nl);
	return n_failed == 0 && uv_loop_close(&loop) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
