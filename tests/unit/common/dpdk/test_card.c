// common/dpdk/card: what --probe says, from made-up facts; and that the facts are read from a made-up /sys, and from interfaces of a private
// network namespace.
#include <rte_config.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/dpdk/card/card.h"
#include "common/dpdk/card/card_facts.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/netns.h"

static const struct card_program MUX = { "ananta-mux", .n_workers_max = 16, .mtu = 1600, .mtu_min = 1520 };
static const struct card_program AGENT = { "ananta-agent", .n_workers_max = 1, .mtu = 1600, .mtu_min = 1520 };

// An interface of a card with 4 of 8 queues, which nobody else uses.
static struct card_facts interface_facts(void)
{
	return (struct card_facts){
		.link = { .name = "eth1",
		          .exists = true,
		          .is_ethernet = true,
		          .is_up = true,
		          .has_carrier = true,
		          .driver = "igb",
		          .mtu = 1500,
		          .mtu_max = 9216,
		          .n_queues = 4,
		          .n_combined_max = 8 },
		.machine = { .has_af_xdp = true },
	};
}

// A card that DPDK can have at once.
static struct card_facts pci_facts(void)
{
	return (struct card_facts){
		.is_pci = true,
		.pci = { .address = "0000:3b:00.0",
		         .vendor = 0x8086,
		         .device = 0x1521,
		         .exists = true,
		         .is_network = true,
		         .kernel_driver = "vfio-pci",
		         .dpdk_driver = "net_e1000_igb",
		         .module = "vfio-pci",
		         .has_iommu = true },
		.machine = { .has_module = true, .free_hugepages_mb = 2048 },
	};
}

static bool says(const struct card_report *r, enum card_line_kind kind, const char *text)
{
	for (uint32_t i = 0; i < r->n_lines; i++)
		if (r->lines[i].kind == kind && strstr(r->lines[i].text, text) != NULL)
			return true;
	return false;
}

static void assert_says(const struct card_facts *facts, const struct card_program *program, enum card_line_kind kind,
                        const char *text)
{
	struct card_report r;
	card_check(facts, program, &r);
	if (!says(&r, kind, text))
		for (uint32_t i = 0; i < r.n_lines; i++)
			fprintf(stderr, "%d %s\n", r.lines[i].kind, r.lines[i].text);
	ck_assert_msg(says(&r, kind, text), "nothing says \"%s\"", text);
	ck_assert_uint_eq(r.n_missing > 0, kind == CARD_MISSING);
}

static uint32_t count(const struct card_report *r, enum card_line_kind kind)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < r->n_lines; i++)
		n += r->lines[i].kind == kind;
	return n;
}

START_TEST(a_free_interface_is_driven_by_af_xdp_and_nothing_is_missing)
{
	struct card_report r;
	const struct card_facts f = interface_facts();
	card_check(&f, &MUX, &r);
	ck_assert_uint_eq(r.n_missing, 0);
	ck_assert_uint_eq(count(&r, CARD_WARNING), 0);
	ck_assert(r.has_uplink);
	ck_assert_str_eq(r.interface, "eth1");
	ck_assert_str_eq(r.driver, "af_xdp");
	ck_assert_uint_eq(r.mtu, 0);
	ck_assert(says(&r, CARD_FACT, "up to 4"));
	ck_assert(says(&r, CARD_FACT, "`ethtool -L eth1 combined N`, up to 8"));
	card_check(&f, &AGENT, &r);
	ck_assert(says(&r, CARD_FACT, "queues: 1"));
	ck_assert(!says(&r, CARD_FACT, "ethtool -L"));
}
END_TEST

START_TEST(what_keeps_an_interface_from_being_an_uplink_is_named)
{
	struct card_facts f = interface_facts();
	f.link.exists = false;
	assert_says(&f, &MUX, CARD_MISSING, "there is no interface eth1");
	f = interface_facts();
	f.link.is_ethernet = false;
	assert_says(&f, &MUX, CARD_MISSING, "not an Ethernet interface");
	f = interface_facts();
	strcpy(f.link.master, "br0");
	assert_says(&f, &MUX, CARD_MISSING, "`ip link set eth1 nomaster`");
}
END_TEST

START_TEST(an_interface_with_the_machines_addresses_is_warned_of)
{
	struct card_facts f = interface_facts();
	strcpy(f.link.addresses, "10.0.0.5, 2001:db8::5");
	assert_says(&f, &AGENT, CARD_WARNING, "(10.0.0.5, 2001:db8::5). ananta-agent takes over the interface");
	f = pci_facts();
	f.link = interface_facts().link;
	strcpy(f.link.addresses, "10.0.0.5");
	assert_says(&f, &MUX, CARD_WARNING, "10.0.0.5");
}
END_TEST

START_TEST(af_packet_is_the_way_where_af_xdp_is_none)
{
	struct card_report r;
	struct card_facts f = interface_facts();
	f.machine.has_af_xdp = false;
	card_check(&f, &MUX, &r);
	ck_assert_str_eq(r.driver, "af_packet");
	ck_assert(says(&r, CARD_FACT, "up to 16")); // the kernel spreads
	f = interface_facts();
	strcpy(f.link.driver, "e1000e");
	card_check(&f, &MUX, &r);
	ck_assert_str_eq(r.driver, "af_packet");
	ck_assert(says(&r, CARD_FACT, "the driver e1000e is not known to have"));
	strcpy(f.link.driver, "802.1Q VLAN Support");
	card_check(&f, &MUX, &r);
	ck_assert_str_eq(r.driver, "af_packet");
	ck_assert(says(&r, CARD_FACT, "\"vlan\""));
}
END_TEST

START_TEST(auto_is_the_fastest_driver_that_works)
{
	static const struct {
		const char *kernel_driver;
		uint32_t link_mtu, mtu, n_queues;
		const char *driver, *why;
	} cases[] = {
		{ "igb", 1500, 1600, 4, "af_xdp", "has native XDP" },
		{ "igb", 1500, 1600, 5, "af_packet", "5 workers, and the interface has 4" },
		{ "igb", 1700, 1600, 1, "af_xdp", "has native XDP" },
		{ "igb", 1701, 1600, 1, "af_packet", "the MTU is 1701" },
		{ "igb", 3000, 3000, 1, "af_xdp", "has native XDP" },
		{ "igb", 1500, 3001, 1, "af_packet", "the MTU is 3001" },
		{ "igb", 9000, 1600, 1, "af_packet", "the MTU is 9000" },
		{ "veth", 1500, 1600, 1, "af_packet", "faster" },
		{ "bonding", 1500, 1600, 1, "af_packet", "on a bond" },
		{ "macvlan", 1500, 1500, 1, "af_packet", "needs native XDP" },
		{ "802.1Q VLAN Support", 1500, 1500, 1, "af_packet", "needs native XDP" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct card_facts f = interface_facts();
		snprintf(f.link.driver, sizeof f.link.driver, "%s", cases[i].kernel_driver);
		f.link.mtu = cases[i].link_mtu;
		const struct card_choice c = card_choose(&f, cases[i].mtu, cases[i].n_queues);
		ck_assert_msg(strcmp(c.driver, cases[i].driver) == 0 && strstr(c.why, cases[i].why) != NULL, "%zu: %s: %s", i,
		              c.driver, c.why);
	}
}
END_TEST

START_TEST(an_interface_with_jumbo_frames_gets_their_mtu)
{
	struct card_report r;
	struct card_facts f = interface_facts();
	f.link.mtu = 9216;
	card_check(&f, &MUX, &r);
	ck_assert_uint_eq(r.mtu, 9000);
	assert_says(&f, &MUX, CARD_FACT, "driven by AF_PACKET: the MTU is 9216");
}
END_TEST

START_TEST(an_interface_that_cannot_carry_the_usual_mtu_gets_its_own)
{
	struct card_report r;
	struct card_facts f = interface_facts();
	f.link.mtu_max = 1550;
	card_check(&f, &MUX, &r);
	ck_assert_uint_eq(r.mtu, 1550);
	ck_assert_uint_eq(count(&r, CARD_WARNING), 0);
	f.link.mtu_max = 1500;
	assert_says(&f, &MUX, CARD_WARNING, "1500 bytes at most");
	f.link.mtu_max = 0; // not known
	card_check(&f, &MUX, &r);
	ck_assert_uint_eq(r.mtu, 0);
	strcpy(f.link.driver, "macvlan");
	card_check(&f, &MUX, &r);
	ck_assert_uint_eq(r.mtu, 1500);
}
END_TEST

START_TEST(a_card_that_dpdk_can_have_is_driven_by_its_address)
{
	struct card_report r;
	const struct card_facts f = pci_facts();
	card_check(&f, &MUX, &r);
	ck_assert_uint_eq(r.n_missing, 0);
	ck_assert_uint_eq(count(&r, CARD_WARNING), 0);
	ck_assert(r.has_uplink);
	ck_assert_str_eq(r.interface, "");
	ck_assert_str_eq(r.device, "0000:3b:00.0");
	ck_assert(says(&r, CARD_FACT, "net_e1000_igb"));
}
END_TEST

START_TEST(what_a_card_lacks_is_named_with_its_remedy)
{
	struct card_report r;
	struct card_facts f = pci_facts();
	f.pci.exists = false;
	assert_says(&f, &MUX, CARD_MISSING, "no PCI device 0000:3b:00.0");
	f = pci_facts();
	f.pci.is_network = false;
	assert_says(&f, &MUX, CARD_MISSING, "not a NIC");
	f = pci_facts();
	strcpy(f.pci.dpdk_driver, "");
	strcpy(f.pci.interface, "eth1");
	assert_says(&f, &MUX, CARD_MISSING,
	            "(8086:1521). Name its interface, which the kernel drives: `ananta-mux --probe eth1`");
	f = pci_facts();
	strcpy(f.pci.kernel_driver, "igb");
	assert_says(&f, &MUX, CARD_MISSING,
	            "bound to igb and must be bound to vfio-pci: `driverctl set-override 0000:3b:00.0 vfio-pci`");
	f = pci_facts();
	strcpy(f.pci.kernel_driver, "");
	f.machine.has_module = false;
	assert_says(&f, &MUX, CARD_MISSING, "no module vfio-pci");
	f = pci_facts();
	f.pci.has_iommu = false;
	assert_says(&f, &MUX, CARD_MISSING, "no IOMMU");
	f.pci.takes_uio = true;
	card_check(&f, &MUX, &r);
	ck_assert(says(&r, CARD_FACT, "`driverctl set-override 0000:3b:00.0 uio_pci_generic`"));
	strcpy(f.pci.kernel_driver, "uio_pci_generic");
	f.machine.has_module = false; // vfio-pci
	card_check(&f, &MUX, &r);
	ck_assert_uint_eq(r.n_missing, 0);
	f = pci_facts();
	f.pci.has_iommu = false;
	f.machine.allows_no_iommu = true;
	assert_says(&f, &MUX, CARD_WARNING, "without an IOMMU");
	f = pci_facts();
	strcpy(f.pci.neighbor, "0000:3b:00.1");
	assert_says(&f, &MUX, CARD_MISSING, "0000:3b:00.1 is in the same IOMMU group");
	f = pci_facts();
	f.machine.free_hugepages_mb = 100;
	assert_says(&f, &MUX, CARD_MISSING, "100 MB are free and 1024 are needed: `sysctl vm.nr_hugepages=512`");
	f = pci_facts();
	strcpy(f.pci.firmware, "/lib/firmware/x.fw");
	assert_says(&f, &MUX, CARD_WARNING, "/lib/firmware/x.fw");
}
END_TEST

START_TEST(a_card_that_is_shared_with_the_kernel_keeps_the_kernels_driver)
{
	struct card_report r;
	struct card_facts f = pci_facts();
	strcpy(f.pci.module, "");
	strcpy(f.pci.kernel_driver, "mlx5_core");
	f.pci.has_iommu = false;
	card_check(&f, &MUX, &r);
	ck_assert_uint_eq(r.n_missing, 0);
	strcpy(f.pci.kernel_driver, "");
	assert_says(&f, &MUX, CARD_MISSING, "also needs its kernel driver");
}
END_TEST

// ---- reading

#define TREE                                                                                                        \
	"set -e; cd %s; d=sys/devices/pci0000:3a; for f in 0 1; do mkdir -p $d/0000:3b:00.$f sys/bus/pci/devices; "     \
	"ln -s ../../../../$d/0000:3b:00.$f sys/bus/pci/devices/0000:3b:00.$f; echo 0x8086 > $d/0000:3b:00.$f/vendor; " \
	"echo 0x1521 > $d/0000:3b:00.$f/device; echo 0x020000 > $d/0000:3b:00.$f/class; "                               \
	"ln -s ../../../bus/pci/drivers/igb $d/0000:3b:00.$f/driver; done"

// `root`: a template of mkdtemp(3).
static void make_tree(char *root)
{
	ck_assert_ptr_nonnull(mkdtemp(root));
	netns_run(TREE, root);
	netns_run("cd %s/sys; g=kernel/iommu_groups/7/devices; mkdir -p $g bus/pci/drivers/vfio-pci; "
	          "for f in 0 1; do ln -s ../../../../devices/pci0000:3a/0000:3b:00.$f $g/0000:3b:00.$f; "
	          "ln -s ../../../kernel/iommu_groups/7 devices/pci0000:3a/0000:3b:00.$f/iommu_group; done",
	          root);
	netns_run("cd %s/sys; h=kernel/mm/hugepages; mkdir -p $h/hugepages-2048kB $h/hugepages-1048576kB; "
	          "echo 10 > $h/hugepages-2048kB/free_hugepages; echo 1 > $h/hugepages-1048576kB/free_hugepages",
	          root);
	netns_run("mkdir -p %s%s; cd %s%s; printf '\\177ELF\\0PMD_INFO_STRING= {\"name\": \"net_other\", \"kmod\": \"* "
	          "vfio-pci\", "
	          "\"pci_ids\": [[32902, 5, 65535, 65535]]}\\0' > librte_net_other.so.23",
	          root, RTE_EAL_PMD_PATH, root, RTE_EAL_PMD_PATH);
	netns_run("cd %s%s; printf 'PMD_INFO_STRING= {}\\0PMD_INFO_STRING= {\"name\": \"net_mine\", \"kmod\": \"* igb_uio "
	          "| vfio-pci\", "
	          "\"pci_ids\": [[32902, 4, 65535, 65535], [32902, 5409, 65535, 65535]]}\\0/lib/firmware/a.fw\\0"
	          "/lib/firmware/b.fw\\0' > librte_net_mine.so.23",
	          root, RTE_EAL_PMD_PATH);
}

START_TEST(facts_of_a_card_are_read_from_the_files_of_the_machine)
{
	char root[] = "/tmp/ananta-card-XXXXXX";
	struct card_facts f;
	make_tree(root);
	card_facts_read(root, "3b:00.0", &f);
	ck_assert(f.is_pci && f.pci.exists && f.pci.is_network && f.pci.has_iommu);
	ck_assert_str_eq(f.pci.address, "0000:3b:00.0");
	ck_assert_uint_eq(f.pci.vendor, 0x8086);
	ck_assert_uint_eq(f.pci.device, 0x1521);
	ck_assert_str_eq(f.pci.kernel_driver, "igb");
	ck_assert_str_eq(f.pci.neighbor, "0000:3b:00.1");
	ck_assert_str_eq(f.pci.dpdk_driver, "net_mine");
	ck_assert_str_eq(f.pci.module, "vfio-pci");
	ck_assert_str_eq(f.pci.firmware, "/lib/firmware/b.fw");
	ck_assert(f.machine.has_module);
	ck_assert(!f.machine.allows_no_iommu);
	ck_assert_uint_eq(f.machine.free_hugepages_mb, 1044);
	netns_run("mkdir -p %s/lib/firmware; touch %s/lib/firmware/a.fw", root, root); // of another card of this driver
	card_facts_read(root, "0000:3b:00.0", &f);
	ck_assert_str_eq(f.pci.firmware, "");
	netns_run("rm -r %s%s; ln -s %s %s%s", root, RTE_EAL_PMD_PATH, RTE_EAL_PMD_PATH, root, RTE_EAL_PMD_PATH);
	card_facts_read(root, "0000:3b:00.0", &f); // by DPDK's own drivers
	ck_assert_str_eq(f.pci.dpdk_driver, "net_e1000_igb");
	ck_assert_str_eq(f.pci.module, "vfio-pci");
	ck_assert(f.pci.takes_uio);
	card_facts_read(root, "0000:3b:00.7", &f);
	ck_assert(f.is_pci && !f.pci.exists);
	netns_run("rm -r %s", root);
}
END_TEST

START_TEST(facts_of_an_interface_are_read_from_the_kernel)
{
	struct card_facts f;
	netns_run("ip link add dv0 type veth peer name dv1; ip link set dv0 mtu 1400 up; ip addr add 10.0.0.5/24 dev dv0; "
	          "ip link add br0 type bridge; ip link set dv1 master br0");
	card_facts_read("", "dv0", &f);
	ck_assert(!f.is_pci && f.link.exists && f.link.is_ethernet && f.link.is_up && !f.link.has_carrier);
	ck_assert_str_eq(f.link.driver, "veth");
	ck_assert_str_eq(f.link.addresses, "10.0.0.5");
	ck_assert_str_eq(f.link.master, "");
	ck_assert_uint_eq(f.link.mtu, 1400);
	ck_assert_uint_eq(f.link.n_combined_max, 1);
	ck_assert(f.machine.has_af_xdp);
	netns_run("seq -f 'address add 10.0.1.%%g/32 dev dv0' 20 | ip -batch -");
	card_facts_read("", "dv0", &f);
	ck_assert_ptr_nonnull(strstr(f.link.addresses, "..."));
	card_facts_read("", "dv1", &f);
	ck_assert(f.link.exists && !f.link.is_up);
	ck_assert_str_eq(f.link.master, "br0");
	card_facts_read("", "lo", &f);
	ck_assert(f.link.exists && !f.link.is_ethernet);
	card_facts_read("", "dv0-and-some-more-than-fits", &f);
	ck_assert(!f.link.exists);
	netns_run("ip link del dv0; ip link del br0");
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		a_free_interface_is_driven_by_af_xdp_and_nothing_is_missing,
		what_keeps_an_interface_from_being_an_uplink_is_named,
		an_interface_with_the_machines_addresses_is_warned_of,
		af_packet_is_the_way_where_af_xdp_is_none,
		auto_is_the_fastest_driver_that_works,
		an_interface_with_jumbo_frames_gets_their_mtu,
		an_interface_that_cannot_carry_the_usual_mtu_gets_its_own,
		a_card_that_dpdk_can_have_is_driven_by_its_address,
		what_a_card_lacks_is_named_with_its_remedy,
		a_card_that_is_shared_with_the_kernel_keeps_the_kernels_driver,
		facts_of_a_card_are_read_from_the_files_of_the_machine,
		facts_of_an_interface_are_read_from_the_kernel,
	};
	return netns_enter() ? suite_run("card", tests, sizeof tests / sizeof *tests) : SKIPPED_EXIT;
}
