// The interfaces of pools, on real veths and with the maps of a mux's filters.
#include "common/bpf/loader/link_routes.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <net/if.h>

#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "mux/bpf/builds.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/common/dpdk/netns.h"

static const struct node_config node = { .uplink_interface = "up0" };
static struct manager_link *const no_leader;
static struct node_troubles troubles = { .link = &no_leader };
static struct filter_set filter_set;
static struct pool_links links;
static struct store store;
static struct error err;

static void begin(void)
{
	links = (struct pool_links){ .node = &node, .filter_set = &filter_set, .is_mux = true };
	store_init(&store);
	ck_assert_int_eq(netlink_open(&links.nl, &err), 0);
	ck_assert_int_eq(filter_set_init(&filter_set, &mux_filters, &(struct shared_settings){ 0 }, 0, &err), 0);
}

static void end(void)
{
	netlink_close(links.nl);
	pool_links_fini(&links);
	filter_set_fini(&filter_set);
	store_fini(&store);
}

static void update(void)
{
	ck_assert_msg(pool_links_read(&links, &store, &err) == 0 && pool_links_publish(&links, &err) == 0, "%s", err.text);
	pool_links_report(&links, &troubles);
}

static struct vip_links links_of(const char *address)
{
	const struct ip_addr vip = test_addr(address);
	return pool_links_of_vip(&links, store_lookup_vip(&store, &vip));
}

// Both names may be NULL.
static struct vip_links announce_on(const char *address, const char *first, const char *second)
{
	struct vip_config *vip = test_empty_vip(address);
	const struct ip_addr addr = vip->vip;
	struct advertisement *a = memory_array(1, sizeof *a);
	*a = (struct advertisement){ .interfaces = memory_array(2, sizeof *a->interfaces), .by = ADVERTISE_SEGMENT };
	if (first != NULL)
		(void)text_copy(a->interfaces[a->n_interfaces++].name, NAME_BYTES, first);
	if (second != NULL)
		(void)text_copy(a->interfaces[a->n_interfaces++].name, NAME_BYTES, second);
	vip->announced = (struct vip_announcement){ a, 1, .is_by_pool = true, .on_segment = true };
	struct change change = test_put_vip(vip);
	ck_assert(store_apply(&store, &change) == 0 && pool_links_follow_vip(&links, &store, &addr));
	update();
	return links_of(address);
}

static bool is_reported(const char *name)
{
	return trouble_lookup(troubles.list.items, troubles.list.n, TROUBLE_INTERFACE_UNUSABLE, name) != NULL;
}

static const char *name_of(struct vip_links found)
{
	ck_assert_int_eq(__builtin_popcount(found.usable), 1);
	return found.usable == SHARED_UPLINK_BIT ? "up0" : links.published[__builtin_ctz(found.usable)].name;
}

START_TEST(without_names_a_vip_follows_its_subnet_and_falls_back_to_the_uplink)
{
	begin();
	ck_assert_str_eq(name_of(announce_on("10.9.0.9", NULL, NULL)), "dmz0");
	ck_assert_str_eq(name_of(announce_on("fd09::9", NULL, NULL)), "dmz0");
	ck_assert_str_eq(name_of(announce_on("10.8.0.9", NULL, NULL)), "up0");
	ck_assert(links_of("10.8.0.9").is_impaired && !links_of("10.9.0.9").is_impaired);
	netns_run("ip address add 10.8.0.1/24 dev dmz0 label dmz0:1");
	pool_links_notify(&links);
	update();
	ck_assert(links.must_notify);
	ck_assert_str_eq(name_of(links_of("10.8.0.9")), "dmz0");
	netns_run("ip address add 10.8.0.2/16 dev up0");
	update();
	ck_assert_str_eq(name_of(links_of("10.8.0.9")), "up0");
	end();
}

START_TEST(an_unusable_interface_is_reported_unless_it_is_a_name_for_other_machines)
{
	begin();
	for (const char *const *name = (const char *[]){ "absent", "lo", "down0", "cut0", "port0", NULL }; *name; name++)
		ck_assert(announce_on("10.9.0.9", *name, NULL).usable == 0 && is_reported(*name) && troubles.list.n == 1);
	ck_assert(!announce_on("10.9.0.9", "absent", "dmz0").is_impaired && troubles.list.n == 0);
	ck_assert(announce_on("10.9.0.9", "cut0", "dmz0").is_impaired && is_reported("cut0"));
	ck_assert_str_eq(name_of(links_of("10.9.0.9")), "dmz0");
	store_fini(&store);
	store_init(&store);
	ck_assert(pool_links_prune(&links, &store));
	update();
	ck_assert(links.n_uses == 0 && troubles.list.n == 0);
	end();
}

START_TEST(an_interface_beyond_the_limit_waits_for_a_free_number)
{
	char vip[LINK_NAME_BYTES];
	begin();
	for (int i = 1; i < SHARED_LINKS_MAX; i++) {
		(void)text_format(vip, sizeof vip, "10.1.0.%d", i);
		(void)announce_on(vip, vip, "up0");
	}
	ck_assert_uint_eq(troubles.list.n, 0);
	ck_assert(announce_on("10.9.0.9", "dmz0", NULL).usable == 0 && is_reported("dmz0"));
	(void)announce_on(vip, "up0", NULL);
	ck_assert(links_of("10.9.0.9").usable == 1u << (SHARED_LINKS_MAX - 1) && troubles.list.n == 0);
	end();
}

static struct shared_route route_to(uint32_t set, const char *address)
{
	const struct ip_addr to = test_addr(address);
	const struct shared_link_prefix key = { SHARED_LINKS_MAX + 128, set, shared_addr_of(&to) };
	struct shared_route route = { 0 };
	(void)bpf_map_lookup_elem(bpf_object__find_map_fd_by_name(filter_set.object, "link_routes"), &key, &route);
	return route;
}

START_TEST(a_vips_packets_take_the_best_route_of_its_own_interfaces)
{
	const uint32_t up = if_nametoindex("up0");
	const uint32_t dmz = if_nametoindex("dmz0");
	const struct netlink_route routes[] = { { .link_index = dmz, .metric = 2000 },
		                                    { .link_index = up, .metric = 1 },
		                                    { { test_addr("10.9.0.0"), 24 }, .link_index = dmz } };
	struct route_facts facts = { .uplink = up, .n_routes = 3, .routes = routes };
	struct link_routes copy = { 0 };
	begin();
	const uint32_t one = announce_on("10.9.0.9", "dmz0", NULL).usable;
	const uint32_t both = announce_on("10.9.0.8", "dmz0", "up0").usable;
	ck_assert_int_eq(link_routes_update(&copy, &links, &facts, &err), 0);
	ck_assert(route_to(one, "2001:db8::1").exit == dmz && route_to(both, "2001:db8::1").exit == 0);
	ck_assert(route_to(both, "10.9.0.50").exit == dmz && route_to(one, "192.0.2.1").exit == 0);
	ck_assert(route_to(one, "10.9.0.1").arrival == dmz && route_to(0, "fd09::1").arrival == dmz);
	facts.n_routes = 2;
	ck_assert(link_routes_update(&copy, &links, &facts, &err) == 0 && route_to(both, "10.9.0.50").exit == 0);
	memory_free(copy.items);
	end();
}

START_TEST(too_many_routes_are_an_error_that_keeps_the_last_copy)
{
	enum { N_SETS = SHARED_LINKS_MAX / 2, N_ROUTES = SHARED_LINK_ROUTES_MAX / N_SETS };
	static struct netlink_route routes[N_ROUTES];
	struct route_facts facts = { .n_routes = N_ROUTES - 1, .routes = routes }; // each set also gets an IPv4 default
	struct link_routes copy = { 0 };
	char vip[LINK_NAME_BYTES];
	begin();
	for (int i = 1; i <= N_SETS; i++) {
		(void)text_format(vip, sizeof vip, "10.1.0.%d", i);
		(void)announce_on(vip, vip, "dmz0");
	}
	links.n_subnets = 0;
	for (uint32_t i = 0; i < N_ROUTES; i++)
		routes[i] = (struct netlink_route){ { ip_addr_from_v4(i), 32 }, .link_index = if_nametoindex("dmz0") };
	ck_assert_int_eq(link_routes_update(&copy, &links, &facts, &err), 0);
	facts.n_routes++;
	ck_assert(link_routes_update(&copy, &links, &facts, &err) == ERR_LIMIT && copy.n == SHARED_LINK_ROUTES_MAX);
	memory_free(copy.items);
	end();
}

int main(void)
{
	const TTest *const tests[] = { without_names_a_vip_follows_its_subnet_and_falls_back_to_the_uplink,
		                           an_unusable_interface_is_reported_unless_it_is_a_name_for_other_machines,
		                           an_interface_beyond_the_limit_waits_for_a_free_number,
		                           a_vips_packets_take_the_best_route_of_its_own_interfaces,
		                           too_many_routes_are_an_error_that_keeps_the_last_copy };
	if (!netns_enter())
		return SKIPPED_EXIT;
	netns_run("ip link add up0 up type veth peer name dmz0 && ip link set dmz0 up");
	netns_run("ip link add cut0 up type veth peer name down0");
	netns_run("ip link add br0 type bridge && ip link add port0 up master br0 type veth");
	netns_run("ip address add 10.9.0.1/24 dev dmz0 && ip address add fd09::1/64 dev dmz0 nodad");
	netns_wait_carrier("dmz0");
	return suite_run("pool-links", tests, sizeof tests / sizeof *tests);
}
