// Starts and stops without a leader. VM vmN has 10.1.0.N, and the store has it at vnetN.
#include <string.h>

#include "common/model/shared_names.h"
#include "common/model/walls/declared_policy.h"
#include "hostagent/core/config/deferred.h"
#include "tests/support/suite.h"
#include "tests/support/wall_builder.h"

static struct store store;
static struct change_list list;

static struct change step_of(enum move_step step, uint32_t vm, uint32_t interface)
{
	struct dip_info dip = { .dip = ip_addr_from_v4(be32_from(0x0a010000 + vm)) };
	(void)text_format(dip.vm, sizeof dip.vm, "vm%u", vm);
	struct change c = change_of_step(&dip, "host1", step);
	(void)text_format(c.dip.interface, sizeof c.dip.interface, "vnet%u", interface);
	return c;
}

static void receive_snapshot(void)
{
	store_fini(&store);
	for (uint32_t vm = 1; vm <= 2; vm++) {
		struct change put = step_of(MOVE_NONE, vm, vm);
		put.dip.outside_slot = (uint16_t)vm;
		ck_assert_int_eq(store_apply(&store, &put), 0);
	}
}

static int add(struct change c)
{
	struct change_list command = { 0 };
	ck_assert_int_eq(change_list_append(&command, &c), 0);
	const int code = deferred_add(&list, &command);
	change_list_fini(&command);
	return code;
}

static void assert_attached(const char *wanted)
{
	char text[4 * NAME_BYTES] = "";
	ck_assert_int_eq(deferred_apply(&list, &store), 0);
	for (uint32_t i = 0; i < store.dips.n; i++)
		(void)text_format(text + strlen(text), sizeof text - strlen(text), "%s@%s ", store_dip(&store, i)->vm,
		                  store_dip(&store, i)->interface);
	ck_assert_str_eq(text, wanted);
}

static void end(void)
{
	change_list_fini(&list);
	store_fini(&store);
}

START_TEST(only_a_known_vm_starts_without_a_leader)
{
	struct change c[2] = { step_of(MOVE_START, 3, 3), test_put_policy("10.1.0.1", "shop", "") };
	struct change_list command = { .n = 1, .items = c };
	receive_snapshot();
	ck_assert(!deferred_admits(&store, &command));
	c[0].dip.move.may_defer = true;
	ck_assert(deferred_admits(&store, &command));
	struct change bare = { .key = c[0].key, .dip.dip = c[0].dip.dip };
	ck_assert_int_eq(store_apply(&store, &bare), 0);
	ck_assert_msg(deferred_admits(&store, &command), "hosts that translate keep the address of a stopped VM");
	c[0].dip.dip = store_dip(&store, 0)->dip;
	ck_assert_msg(!deferred_admits(&store, &command), "the address is another VM's");
	c[0] = step_of(MOVE_NONE, 1, 3);
	ck_assert(!deferred_admits(&store, &command));
	c[0] = step_of(MOVE_START, 1, 3);
	ck_assert(deferred_admits(&store, &command));
	command.n = 2;
	ck_assert_msg(!deferred_admits(&store, &command), "it asks for other walls");
	change_fini(&c[1]);
	end();
}
END_TEST

START_TEST(vms_that_swapped_their_interfaces_never_get_each_others_packets)
{
	ck_assert(add(step_of(MOVE_START, 2, 1)) == 0 && add(step_of(MOVE_START, 1, 2)) == 0);
	assert_attached("");
	receive_snapshot();
	assert_attached("vm1@vnet2 vm2@vnet1 ");
	end();
}
END_TEST

START_TEST(an_attachment_yields_only_to_a_vm_that_has_its_interface_for_certain)
{
	struct change start = step_of(MOVE_START, 2, 1);
	receive_snapshot();
	ck_assert_int_eq(add(start), 0);
	assert_attached("vm1@vnet1 ");
	start.dip.move.takes_interface = true;
	ck_assert_int_eq(add(start), 0);
	assert_attached("vm2@vnet1 ");
	ck_assert(list.n == 2 && list.items[1].dip.move.step == MOVE_STOP && strcmp(list.items[1].dip.vm, "vm1") == 0);
	end();
}
END_TEST

START_TEST(a_vm_comes_back_as_it_was_and_its_clone_cannot_stop_it)
{
	struct change stop = step_of(MOVE_STOP, 1, 1);
	receive_snapshot();
	const struct dip_info before = *store_dip(&store, 0);
	ck_assert_int_eq(add(stop), 0);
	assert_attached("vm2@vnet2 ");
	(void)text_copy(stop.dip.vm, sizeof stop.dip.vm, "clone");
	ck_assert(add(step_of(MOVE_START, 1, 1)) == 0 && add(stop) == 0);
	assert_attached("vm1@vnet1 vm2@vnet2 ");
	ck_assert(list.n == 2 && dip_info_equal(&before, store_dip(&store, 0)));
	end();
}
END_TEST

START_TEST(a_full_list_takes_only_changes_of_its_vms)
{
	for (uint32_t vm = 1; vm < DEFERRED_MAX; vm++) {
		struct change c = step_of(MOVE_STOP, vm, vm);
		ck_assert_int_eq(change_list_append(&list, &c), 0);
	}
	ck_assert_int_eq(add(step_of(MOVE_STOP, DEFERRED_MAX, 0)), 0);
	ck_assert_int_eq(add(step_of(MOVE_STOP, DEFERRED_MAX + 1, 0)), ERR_LIMIT);
	ck_assert(add(step_of(MOVE_START, 1, 1)) == 0 && list.n == DEFERRED_MAX);
	end();
}
END_TEST

// A step of vm1 that names a network instead of an address.
static struct change member_step_of(enum move_step step, const char *network, uint32_t interface)
{
	struct change c = step_of(step, 1, interface);
	c.key.addr = c.dip.dip = (struct ip_addr){ { 0 } };
	c.dip.move.network = network_id("shop", network);
	return c;
}

START_TEST(a_step_that_names_a_network_means_all_addresses_of_the_vm_there)
{
	struct network prod = { .id = network_id("shop", "prod"), .n_subnets = 1, .n_blocks = 1 };
	ck_assert(ip_prefix_parse("192.168.0.0/24", prod.subnets, NULL) == 0 &&
	          ip_prefix_parse("10.1.0.0/24", prod.blocks, NULL) == 0);
	struct change network = { .key = object_key_of(OBJECT_NETWORK, &prod), .network = network_clone(&prod) };
	struct change second = step_of(MOVE_NONE, 3, 1);
	struct change start = member_step_of(MOVE_START, "prod", 5);
	struct change other = member_step_of(MOVE_START, "test", 6);
	memcpy(second.dip.vm, "vm1", sizeof "vm1");
	receive_snapshot();
	ck_assert(store_apply(&store, &network) == 0 && store_apply(&store, &second) == 0);
	ck_assert(deferred_admits(&store, &(struct change_list){ 1, 1, &start }));
	ck_assert(!deferred_admits(&store, &(struct change_list){ 1, 1, &other }));
	ck_assert_int_eq(add(member_step_of(MOVE_STOP, "prod", 0)), 0);
	assert_attached("vm2@vnet2 ");
	ck_assert(add(start) == 0 && add(other) == 0 && list.n == 2);
	assert_attached("vm1@vnet5 vm2@vnet2 vm1@vnet5 ");
	struct change namesake = member_step_of(MOVE_START, "test", 5);
	namesake.dip.move.takes_interface = true;
	ck_assert_int_eq(add(namesake), 0);
	assert_attached("vm2@vnet2 ");
	end();
}
END_TEST

START_TEST(after_a_reboot_only_the_machine_and_the_vms_that_start_again_are_attached)
{
	struct change machine = step_of(MOVE_NONE, 3, 3);
	struct change expected = step_of(MOVE_NONE, 4, 4);
	struct change successor = step_of(MOVE_START, 1, 1);
	strcpy(machine.dip.interface, SHARED_MACHINE_PORT);
	strcpy(expected.dip.host, "host2");
	expected.dip.move = (struct dip_move){ .other_host = "host1", .other_interface = "vnet7", .is_incoming = true };
	receive_snapshot();
	ck_assert(store_apply(&store, &machine) == 0 && store_apply(&store, &expected) == 0);
	ck_assert_int_eq(deferred_stop_all(&store, "host1"), 0);
	ck_assert_str_eq(dip_info_interface_on(store_lookup_dip(&store, &expected.key.addr), "host1"), "");
	strcpy(successor.dip.vm, "other");
	successor.dip.move.takes_interface = successor.dip.move.may_defer = true;
	ck_assert(add(successor) == 0 && add(step_of(MOVE_START, 2, 5)) == 0);
	assert_attached("vm2@vnet5 vm3@" SHARED_MACHINE_PORT " vm4@vnet4 ");
	ck_assert_uint_eq(store_dip(&store, 0)->outside_slot, 2);
	end();
}
END_TEST

START_TEST(after_a_reboot_a_vm_of_the_same_name_must_also_name_the_same_policy)
{
	static const char *const tenants[] = { "bank", NULL, "shop" };
	struct change policy = test_put_policy("10.1.0.1", "shop", "");
	struct change put = step_of(MOVE_NONE, 1, 1);
	put.dip.declared = declared_policy_hash(policy.policy);
	policy.policy->egress_pps = 1000; // as `dip set` does
	ck_assert(store_apply(&store, &put) == 0 && store_apply(&store, &policy) == 0);
	ck_assert_int_eq(deferred_stop_all(&store, "host1"), 0);
	for (size_t i = 0; i < 3; i++) {
		struct change start = step_of(MOVE_START, 1, 1);
		start.dip.move.clears_omitted = true;
		ck_assert_int_eq(add(start), 0);
		if (tenants[i] != NULL) {
			policy = test_put_policy("10.1.0.1", tenants[i], "");
			ck_assert_int_eq(change_list_append(&list, &policy), 0);
		}
		ck_assert_int_eq(deferred_admits(&store, &list), i == 2);
		assert_attached(i == 2 ? "vm1@vnet1 " : "");
	}
	end();
}
END_TEST

SUITE_MAIN("deferred", only_a_known_vm_starts_without_a_leader,
           vms_that_swapped_their_interfaces_never_get_each_others_packets,
           an_attachment_yields_only_to_a_vm_that_has_its_interface_for_certain,
           a_vm_comes_back_as_it_was_and_its_clone_cannot_stop_it, a_full_list_takes_only_changes_of_its_vms,
           a_step_that_names_a_network_means_all_addresses_of_the_vm_there,
           after_a_reboot_only_the_machine_and_the_vms_that_start_again_are_attached,
           after_a_reboot_a_vm_of_the_same_name_must_also_name_the_same_policy)
