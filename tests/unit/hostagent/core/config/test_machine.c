// The configuration of a host whose own address is a DIP. tests/golden/agent-server.golden has its packets.
#include "common/base/memory.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define MACHINE "10.0.0.21"

static struct agent_fixture f;

static void begin(void)
{
	fixture_init(&f, 64);
	fixture_share(&f);
}

START_TEST(a_change_of_the_vms_leaves_the_machine_its_flows)
{
	begin();
	struct agent_config *next;
	uint32_t cursor = 0;
	struct change vm = test_put_dip("10.1.1.13", "host1", "vm3");
	ck_assert_int_eq(store_apply(&f.store, &vm), 0);
	ck_assert_int_eq(agent_config_create(&f.store, f.host, 4, f.handles, f.config, &next, NULL), 0);
	ck_assert(addr_ref_is_none(agent_config_next_gone(f.config, next, &cursor)));
	agent_config_destroy(next);
	fixture_fini(&f);
}
END_TEST

START_TEST(the_machine_gets_the_only_port_before_a_vm_with_a_lower_address)
{
	begin();
	struct agent_config *c;
	fixture_change(&f, test_put_dip("10.0.0.5", "host1", "vm3"));
	ck_assert_int_eq(agent_config_create(&f.store, f.host, 1, f.handles, NULL, &c, NULL), 0);
	ck_assert(agent_config_is_machine(c, addr_ref_of_ip4(test_ip4(MACHINE))));
	ck_assert_int_eq(c->dips[0].problem, DIP_NO_PORT_LEFT);
	agent_config_destroy(c);
	fixture_fini(&f);
}
END_TEST

START_TEST(snat_and_whole_vips_from_before_the_host_joined_are_left_out)
{
	begin();
	const struct ip_addr machine = test_addr(MACHINE);
	struct vip_config *whole = test_empty_vip("203.0.113.50");
	struct vip_config *snat = fixture_service("203.0.113.51", MACHINE);
	whole->vm.dip = machine;
	memory_free(snat->snat_dips);
	snat->snat_dips = memory_copy(&machine, sizeof machine);
	snat->n_snat_dips = 1;
	fixture_change(&f, test_put_valid_vip(whole));
	fixture_change(&f, test_put_vip(snat));
	ck_assert_uint_eq(f.config->wholes.n, 0);
	ck_assert_uint_eq(f.config->n_snats, 0);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("machine", a_change_of_the_vms_leaves_the_machine_its_flows,
           the_machine_gets_the_only_port_before_a_vm_with_a_lower_address,
           snat_and_whole_vips_from_before_the_host_joined_are_left_out)
