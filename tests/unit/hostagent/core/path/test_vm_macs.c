// What the worker notes of VMs' MACs, when frames come from others than the configured one.
#include <string.h>

#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

static const struct mac vm1 = { { 0x02, 0x00, 0x00, 0x01, 0x01, 0x0b } };
static const struct mac other = { { 0x52, 0x54, 0x00, 0x00, 0x00, 0x01 } };
static const struct mac third = { { 0x52, 0x54, 0x00, 0x00, 0x00, 0x02 } };

static struct agent_fixture f;

static void send_arp(const struct mac *mac)
{
	struct test_frame arp = test_arp(ARP_REQUEST, mac, "10.1.1.11", &TEST_MAC_B, "10.1.1.1", &TEST_MAC_B);
	(void)fixture_outbound(&f, 0, &arp);
}

static bool sees(const struct mac *mac)
{
	struct mac seen;
	return vm_macs_other(&f.agent.vm_macs, 0, &seen) && memcmp(&seen, mac, sizeof seen) == 0;
}

START_TEST(the_first_other_mac_is_noted_and_no_group)
{
	static const struct mac group = { { 0x53 } };
	fixture_init(&f, 64);
	send_arp(&group);
	ck_assert_uint_eq(f.agent.vm_macs.n_notes, 0);
	send_arp(&other);
	send_arp(&third);
	ck_assert(sees(&other));
	ck_assert_uint_eq(f.agent.vm_macs.n_notes, 1); // one that makes up MACs makes no work
	vm_macs_forget(&f.agent.vm_macs, 0);
	ck_assert(!sees(&other));
	send_arp(&third);
	ck_assert(sees(&third));
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_that_speaks_with_its_own_mac_may_pass_on_others)
{
	fixture_init(&f, 64);
	send_arp(&other);
	ck_assert(vm_macs_is_doubtful(&f.agent.vm_macs, 0));
	send_arp(&vm1);
	ck_assert(!sees(&other));
	ck_assert(!vm_macs_is_doubtful(&f.agent.vm_macs, 0));
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_that_gets_another_mac_in_the_configuration_is_asked)
{
	fixture_init(&f, 64);
	send_arp(&vm1);
	ck_assert(!vm_macs_is_doubtful(&f.agent.vm_macs, 0));
	vm_macs_change(&f.agent.vm_macs, 0);
	ck_assert(vm_macs_is_doubtful(&f.agent.vm_macs, 0));
	send_arp(&vm1);
	ck_assert(!vm_macs_is_doubtful(&f.agent.vm_macs, 0));
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_has_some_seconds_to_answer)
{
	fixture_init(&f, 64);
	for (int i = 0; i < VM_MACS_ASKED; i++) {
		ck_assert(!vm_macs_was_asked(&f.agent.vm_macs, 0));
		vm_macs_note_asked(&f.agent.vm_macs, 0);
	}
	ck_assert(vm_macs_was_asked(&f.agent.vm_macs, 0));
	vm_macs_note_asked(&f.agent.vm_macs, 0);
	ck_assert(vm_macs_was_asked(&f.agent.vm_macs, 0));
	fixture_fini(&f);
}
END_TEST

static bool is_asked(const char *dip)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	return vm_macs_write_query(&f.agent.vm_macs, f.agent.config, &(struct agent_dip){ .dip = test_addr(dip) }, &vm1,
	                           frame) > 0;
}

START_TEST(the_agent_asks_from_an_address_so_that_no_guest_sees_a_rivals_probe)
{
	enum { ARP_SENDER_OFF = ETH_BYTES + 14 };
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	const struct ip_addr shared = test_addr("10.1.1.100");
	fixture_init(&f, 64);
	ck_assert_uint_gt(vm_macs_write_probe(f.agent.config, 0, &shared, frame), 0);
	ck_assert_uint_eq(load32(frame + ARP_SENDER_OFF), test_ip4("169.254.0.1"));
	fixture_fini(&f);
}
END_TEST

START_TEST(a_running_vm_changes_its_mac_and_changes_it_back)
{
	fixture_init(&f, 64);
	send_arp(&vm1);
	for (int change = 0; change < 2; change++) {
		send_arp(&other);
		for (int i = 0; i < VM_MACS_ASKED; i++) {
			ck_assert(!vm_macs_was_asked(&f.agent.vm_macs, 0) && is_asked("10.1.1.11") && is_asked("2001:db8::11"));
			vm_macs_end_round(&f.agent.vm_macs, 0, 2, 0, 0);
			send_arp(&other);
		}
		ck_assert(sees(&other) && vm_macs_was_asked(&f.agent.vm_macs, 0));
		send_arp(&vm1);
		ck_assert(!sees(&other) && !is_asked("10.1.1.11"));
	}
	ck_assert_uint_eq(f.agent.vm_macs.n_notes, 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vm_that_only_receives_is_asked_and_an_idle_or_busy_one_is_not)
{
	fixture_init(&f, 64);
	for (uint64_t i = 0; i < 10; i++) {
		vm_macs_end_round(&f.agent.vm_macs, 0, 0, i < 5 ? i : 5, i < 5 ? i : 5);
		ck_assert(!is_asked("10.1.1.11"));
	}
	for (uint64_t i = 1; i <= VM_MACS_DEAF; i++) {
		vm_macs_end_round(&f.agent.vm_macs, 0, 0, 5, 5 + i);
		ck_assert(is_asked("10.1.1.11") == (i == VM_MACS_DEAF));
	}
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("VMs' MACs", the_agent_asks_from_an_address_so_that_no_guest_sees_a_rivals_probe,
           a_running_vm_changes_its_mac_and_changes_it_back,
           a_vm_that_only_receives_is_asked_and_an_idle_or_busy_one_is_not, the_first_other_mac_is_noted_and_no_group,
           a_vm_that_speaks_with_its_own_mac_may_pass_on_others,
           a_vm_that_gets_another_mac_in_the_configuration_is_asked, a_vm_has_some_seconds_to_answer)
