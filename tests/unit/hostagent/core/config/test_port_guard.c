// Which interfaces of a host no VM can have, and what the operator reads.
#include "hostagent/core/config/port_guard.h"

#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

#define FACTS(of, in, under) .name = (of), .interface = (in), .master = (under)

static const struct host_interfaces host = { .uplink = "eth0", .tap = "host0" };

START_TEST(interfaces_of_the_host_itself_are_refused_with_the_cause)
{
	static const struct {
		struct port_facts facts;
		const char *addr;
		const char *want; // NULL: a VM may have it
	} rows[] = {
		{ { FACTS("vnet0", "vnet0", "") }, NULL, NULL },
		{ { FACTS("vnet0.100", "vnet0", "") }, NULL, NULL },
		{ { FACTS("vnet0", "vnet0", "virbr0") }, NULL, NULL },
		{ { FACTS("eth0", "eth0", "") }, NULL, "eth0 is the host's own uplink" },
		{ { FACTS("eth0.100", "eth0", "") }, NULL, "eth0 is the host's uplink: add eth0.100 with `ip link`" },
		{ { FACTS("eth0.100", "eth0.100", "") }, NULL, NULL }, // the kernel's own VLAN interface
		{ { FACTS("eth1", "eth1", "eth0") }, NULL, "eth1 belongs to eth0, the host's own uplink" },
		{ { FACTS("host0", "host0", "") }, NULL, "host0 is the host's own tap" },
		{ { FACTS("ananta-mux", "ananta-mux", "") }, NULL, "ananta-mux is part of a shared uplink" },
		{ { FACTS("lo", "lo", ""), .is_loopback = true }, "192.0.2.1", "lo is the host's loopback" },
		{ { FACTS("br0", "br0", ""), .is_bridge = true }, NULL, "br0 is a bridge: attach the VM's own interface" },
		{ { FACTS("eth1", "eth1", "") }, "192.0.2.7", "eth1 has an address of the host, 192.0.2.7" },
		{ { FACTS("fifteen-letters", "fifteen-letters", "") },
		  "2001:db8:1111:2222:3333:4444:5555:6666",
		  "fifteen-letters has an address of the host, 2001:db8:1111:2222:3333:4444:5555:6666" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char buf[CAUSE_BYTES];
		struct port_facts facts = rows[i].facts;
		if (rows[i].addr != NULL)
			facts.addr = test_addr(rows[i].addr);
		const char *got = port_guard_judge(&host, &facts, buf);
		ck_assert_msg((got == NULL) == (rows[i].want == NULL) && (got == NULL || strcmp(got, rows[i].want) == 0),
		              "%s: \"%s\"", facts.name, got != NULL ? got : "may be attached");
	}
}
END_TEST

START_TEST(an_uplink_without_an_interface_is_no_interface)
{
	const struct host_interfaces pci = { .uplink = "", .tap = "host0" };
	const struct port_facts facts = { FACTS("vnet0", "vnet0", "") };
	char buf[CAUSE_BYTES];
	ck_assert_ptr_null(port_guard_judge(&pci, &facts, buf));
}
END_TEST

START_TEST(the_second_routed_link_is_refused_too)
{
	const struct host_interfaces routed = { .uplink = "eth0", .second_link = "eth1", .tap = "host0" };
	const struct port_facts facts = { FACTS("eth1", "eth1", "") };
	char buf[CAUSE_BYTES];
	ck_assert_pstr_eq(port_guard_judge(&routed, &facts, buf), "eth1 is the host's own uplink");
}
END_TEST

SUITE_MAIN("port_guard", the_second_routed_link_is_refused_too,
           interfaces_of_the_host_itself_are_refused_with_the_cause, an_uplink_without_an_interface_is_no_interface)
