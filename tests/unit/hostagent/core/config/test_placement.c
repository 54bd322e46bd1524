// Which shard serves a VM, and which one gets a frame from the uplink.
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

static struct agent_fixture f;
static uint32_t n_shards;

static void place(void)
{
	struct agent_config *c;
	ck_assert_int_eq(agent_config_create(&f.store, f.host, AGENT_PORTS_MAX, f.handles, f.config, &c, NULL), 0);
	agent_config_place(c, f.config, n_shards);
	agent_config_destroy(f.config);
	f.agent.config = f.config = c;
}

static void change(struct change c)
{
	ck_assert_int_eq(store_apply(&f.store, &c), 0);
	change_fini(&c);
	place();
}

static void begin(uint32_t n)
{
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	agent_config_place(f.config, NULL, n_shards = n);
}

static uint32_t shard_of(const char *addr)
{
	return agent_config_shard_of(f.config, addr_handles_give(f.handles, test_addr(addr).bytes));
}

static uint32_t steered(struct test_frame frame)
{
	return steering_find_shard(&f.agent, test_data(&frame), frame.len);
}

static struct test_frame datagram_to(const char *addr, uint16_t port)
{
	return test_udp(&(struct test_tuple){ .src = addr, .dst = addr, .dst_port = port }, NULL, 8);
}

static uint32_t steered_tunnel(const char *from, const char *to)
{
	const struct test_frame inner = datagram_to("203.0.113.10", 53);
	return steered(fixture_encapsulate(from, to, &inner));
}

START_TEST(a_new_vm_takes_the_emptiest_shard_and_the_others_stay)
{
	begin(2);
	ck_assert(shard_of("10.1.1.11") == 0 && shard_of("10.1.1.12") == 1 && shard_of(fixture_ip6("10.1.1.12")) == 1);
	change(test_put_dip("10.1.1.3", "host1", "vm3"));
	change(test_put_dip("10.1.1.4", "host1", "vm4"));
	change(test_put_dip("10.1.1.5", "host1", "vm5"));
	change(test_delete(OBJECT_DIP, "10.1.1.4"));
	change(test_delete(OBJECT_DIP, "10.1.1.3"));
	ck_assert_uint_eq(shard_of("10.1.1.5"), 0);
	change(test_put_dip("10.1.1.6", "host1", "vm6"));
	ck_assert(shard_of("10.1.1.5") == 0 && shard_of("10.1.1.6") == 1);
	fixture_fini(&f);
}
END_TEST

START_TEST(the_most_vms_are_spread_evenly_over_the_most_shards)
{
	uint32_t n_vms[AGENT_WORKERS_MAX] = { 0 };
	begin(AGENT_WORKERS_MAX);
	for (uint32_t i = 2; i < AGENT_PORTS_MAX; i++) {
		char dip[16];
		ck_assert(text_format(dip, sizeof dip, "10.7.%u.%u", i / 200, 1 + i % 200));
		struct change c = test_put_dip(dip, "host1", dip);
		ck_assert_int_eq(store_apply(&f.store, &c), 0);
	}
	place();
	for (uint32_t port = 0; port < AGENT_PORTS_MAX; port++)
		ck_assert_uint_le(++n_vms[f.config->shard_of_port[port]], AGENT_PORTS_MAX / AGENT_WORKERS_MAX);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_dip_takes_its_shard_to_a_new_port_but_not_to_one_in_use)
{
	struct change joins = test_put_dip("10.1.1.12", "host1", "vm1");
	memcpy(joins.dip.mac, &FIXTURE_VM1_MAC, MAC_BYTES);
	begin(3);
	change(test_put_dip("10.1.1.12", "host1", "vnet7"));
	ck_assert_uint_eq(shard_of("10.1.1.12"), 1);
	change(joins);
	ck_assert(shard_of("10.1.1.11") == 0 && shard_of("10.1.1.12") == 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(the_machine_itself_is_on_the_hosts_shard)
{
	fixture_init(&f, 64);
	fixture_share(&f);
	agent_config_place(f.config, NULL, 3);
	ck_assert(shard_of("10.0.0.21") == HOST_SHARD && shard_of("10.1.1.11") == 1 && shard_of("10.1.1.12") == 2);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_has_one_shard_before_it_comes_while_it_is_here_and_after_it_has_left)
{
	static const struct {
		const char *host;
		struct dip_move move;
	} steps[] = {
		{ "host2", { .number = 1, .other_host = "host1", .other_interface = "vm3", .is_incoming = true } },
		{ "host1", { .number = 2, .other_host = "host2", .first_host = "host2" } },
		{ "host2", { .number = 3, .first_host = "host1" } },
	};
	begin(3);
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		struct change c = test_put_dip("10.1.2.13", steps[i].host, "vm3");
		c.dip.via = test_addr("2001:db8:9::13");
		c.dip.move = steps[i].move;
		change(c);
		ck_assert_uint_eq(steered(datagram_to("10.1.2.13", 53)), 2);
		ck_assert_uint_eq(steered_tunnel(fixture_ip6("10.0.0.31"), "2001:db8:9::13"), 2);
		ck_assert_uint_eq(steered_tunnel("10.1.2.13", "10.0.0.21"), 2);
		ck_assert_uint_eq(steered_tunnel("10.0.0.31", "10.0.0.21"), HOST_SHARD);
	}
	fixture_fini(&f);
}
END_TEST

START_TEST(the_outside_address_is_steered_by_blocks_of_ports)
{
	struct change host = test_put_node(OBJECT_HOST, "host1", "10.0.0.21");
	struct change dip = test_put_dip("10.1.1.12", "host1", "vm2");
	host.node.outside = (struct outside){ .addrs = { test_addr("192.0.2.200") }, .n_ports = OUTSIDE_PORTS_MIN };
	dip.dip.outside_slot = OUTSIDE_SLOTS_MAX;
	begin(2);
	change(host);
	change(dip);
	for (uint32_t i = 0; i <= OUTSIDE_PORTS_MIN; i++)
		ck_assert_uint_eq(steered(datagram_to("192.0.2.200", (uint16_t)(UINT16_MAX - i))), i < OUTSIDE_PORTS_MIN);
	fixture_fini(&f);
}
END_TEST

START_TEST(the_flows_of_a_vm_that_has_left_are_on_the_shard_of_its_block)
{
	struct change host = test_put_node(OBJECT_HOST, "host1", "10.0.0.21");
	struct change leaver = test_put_dip("10.1.1.12", "host1", "vm2");
	struct change next = test_put_dip("10.1.1.11", "host1", "vm1");
	host.node.outside = (struct outside){ .addrs = { test_addr("192.0.2.200") }, .n_ports = OUTSIDE_PORTS_MIN };
	leaver.dip.outside_slot = next.dip.outside_slot = 1;
	begin(2);
	change(host);
	change(leaver);
	(void)text_copy(leaver.dip.move.other_host, NAME_BYTES, "host2");
	dip_info_switch(&leaver.dip, "host2", 1);
	leaver.dip.move.other_interface[0] = '\0';
	change(leaver);
	ck_assert(shard_of("10.1.1.12") == 1 && steered(datagram_to("192.0.2.200", OUTSIDE_FIRST_PORT)) == 1);
	change(next);
	ck_assert_uint_eq(shard_of("10.1.1.11"), 0);
	ck_assert(shard_of("10.1.1.12") == 0 && steered(datagram_to("192.0.2.200", OUTSIDE_FIRST_PORT)) == 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(neighbor_discovery_for_a_dip_is_the_hosts)
{
	begin(2);
	const struct test_tuple t = { .src = "fe80::1", .dst = fixture_ip6("10.1.1.12") };
	ck_assert_uint_eq(steered(test_icmp(&t, ICMP6_ECHO, 0, 0, 0, NULL, 16)), 1);
	ck_assert_uint_eq(steered(test_icmp(&t, ICMP6_NEIGHBOR_SOLICITATION, 0, 0, 0, NULL, 16)), HOST_SHARD);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent placement", a_new_vm_takes_the_emptiest_shard_and_the_others_stay,
           the_most_vms_are_spread_evenly_over_the_most_shards,
           a_dip_takes_its_shard_to_a_new_port_but_not_to_one_in_use, the_machine_itself_is_on_the_hosts_shard,
           a_vm_has_one_shard_before_it_comes_while_it_is_here_and_after_it_has_left,
           the_outside_address_is_steered_by_blocks_of_ports,
           the_flows_of_a_vm_that_has_left_are_on_the_shard_of_its_block, neighbor_discovery_for_a_dip_is_the_hosts)
