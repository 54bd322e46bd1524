// Planning, taking and returning NICs in a made-up /sys. tests/lab/test_pci_uplink.py has a real kernel.
#include <rte_config.h>
#include <stdlib.h>
#include <string.h>

#include "common/dpdk/card/card_setup.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/netns.h"

#define NIC "0000:3b:00.0"
#define OTHER "0000:3b:00.1"
#define DEVICE "sys/bus/pci/devices/" NIC
#define PAGES "sys/devices/system/node/node1/hugepages/hugepages-2048kB/nr_hugepages"

static const char machine[] =
	"s=sys/devices/system; mkdir -p proc run $s/cpu $(dirname " PAGES "); echo 100 > " PAGES "; "
	"echo 0-7 > $s/cpu/online; echo 2-5 > $s/node/node1/cpulist; echo 'MemAvailable: 2000000 kB' > proc/meminfo";
// Two ports in one IOMMU group, on the second of two NUMA nodes.
static const char card[] =
	"p=sys/bus/pci; g=$PWD/sys/kernel/iommu_groups/7; mkdir -p $g/devices $p/drivers/igb $p/drivers/vfio-pci; "
	"for f in 0 1; do d=$p/devices/0000:3b:00.$f; mkdir -p $d/net/made-up$f; ln -s $PWD/$d $g/devices; "
	"ln -s $g $d/iommu_group; ln -s ../../drivers/igb $d/driver; echo 1 > $d/numa_node; "
	"echo 0x8086 > $d/vendor; echo 0x1521 > $d/device; echo 0x020000 > $d/class; done; : > $p/drivers/igb/unbind";

static char root[32];
static struct error err;

static void in_tree(const char *script)
{
	netns_run("set -e; cd %s; %s", root, script);
}

static void begin(void)
{
	strcpy(root, "/tmp/ananta-setup-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(root));
	in_tree(machine);
	in_tree(card);
	netns_run("mkdir -p $(dirname %s%s); ln -s %s %s%s", root, RTE_EAL_PMD_PATH, RTE_EAL_PMD_PATH, root,
	          RTE_EAL_PMD_PATH);
}

static void end(void)
{
	netns_run("rm -r %s", root);
}

static void expect_plan(const char *list, const char *field, const char *words)
{
	char text[2048] = "";
	json_t *plan = card_setup_plan(root, list, "ananta-mux");
	(void)json_dumpb(json_object_get(plan, field), text, sizeof text - 1, 0);
	ck_assert_msg(strstr(text, words) != NULL, "%s: want %s, got %s", field, words, text);
	json_decref(plan);
}

START_TEST(the_plan_asks_for_nothing_that_taking_provides)
{
	begin();
	expect_plan(NIC "," OTHER, "missing", "[]");
	expect_plan(NIC "," OTHER, "interfaces", "[\"made-up0\", \"made-up1\"]");
	in_tree("test ! -e " DEVICE "/driver_override; test $(cat " PAGES ") = 100");
	end();
}
END_TEST

START_TEST(the_worker_gets_a_cpu_of_the_nics_node_and_an_isolated_one_if_there_is_any)
{
	begin();
	expect_plan(NIC, "eal", "\"0@4,1@5\"");
	expect_plan(NIC, "warnings", "isolcpus=5");
	in_tree("echo 3,7 > sys/devices/system/cpu/isolated");
	expect_plan(NIC, "eal", "\"0@5,1@3\"");
	expect_plan(NIC, "warnings", "[]");
	end();
}
END_TEST

START_TEST(the_plan_names_what_is_missing)
{
	static const struct {
		const char *change;
		const char *words;
	} cases[] = {
		{ ":", OTHER " is in the same IOMMU group" },
		{ "rm " DEVICE "/iommu_group", "no IOMMU" },
		{ "rmdir sys/bus/pci/drivers/vfio-pci", "no module vfio-pci" },
		{ "echo 0x010802 > " DEVICE "/class", "is not a NIC" },
		{ "echo 0x1 > " DEVICE "/vendor", "no DPDK driver" },
		{ "rm -r " DEVICE "/net", "in another network namespace" },
		{ "ln -sfn ../../drivers/vfio-pci " DEVICE "/driver; echo 1 > " DEVICE "/enable", "another program uses" },
		{ "echo 0x15b3 > " DEVICE "/vendor; echo 0x1017 > " DEVICE "/device", "no verbs device" },
		{ "echo 'MemAvailable: 1100000 kB' > proc/meminfo", "1074 MB are available" },
		{ "rm " PAGES, "no hugepages" },
		{ "echo 2 > sys/devices/system/cpu/online", "a CPU of its own" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		begin();
		in_tree(cases[i].change);
		expect_plan(NIC, "missing", cases[i].words);
		end();
	}
}
END_TEST

START_TEST(taking_can_be_repeated_and_returning_undoes_it)
{
	begin();
	in_tree("cd sys/bus/pci; touch drivers/vfio-pci/" NIC "; ln -sfn ../../drivers/vfio-pci devices/" OTHER "/driver");
	for (int i = 0; i < 2; i++)
		ck_assert_msg(card_setup_take(root, NIC "," OTHER, "ananta-mux", &err) == 0, "%s", err.text);
	in_tree("test $(cat " PAGES ") = 612; cd sys/bus/pci; grep -q vfio-pci devices/" NIC "/driver_override; "
	        "grep -q " NIC " drivers/igb/unbind; grep -q " NIC " drivers_probe");
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(card_setup_return(root, NIC "," OTHER, &err), 0);
	in_tree("test $(cat " PAGES ") = 100; test -z \"$(cat " DEVICE "/driver_override)$(ls run)\"; "
	        "test ! -e sys/bus/pci/devices/" OTHER "/driver_override"); // the operator has bound that one
	end();
}
END_TEST

START_TEST(a_nic_with_a_bifurcated_driver_stays_with_the_kernel)
{
	begin();
	in_tree("cd " DEVICE "; echo 0x15b3 > vendor; echo 0x1017 > device; mkdir infiniband_verbs");
	expect_plan(NIC, "missing", "[]");
	ck_assert_int_eq(card_setup_take(root, NIC, "ananta-mux", &err), 0);
	in_tree("test $(cat " PAGES ") = 612; test ! -e " DEVICE "/driver_override");
	end();
}
END_TEST

START_TEST(another_device_at_the_address_is_not_taken)
{
	begin();
	in_tree("echo 0x010802 > " DEVICE "/class");
	ck_assert_int_eq(card_setup_take(root, NIC, "ananta-mux", &err), ERR_NOT_FOUND);
	in_tree("test $(cat " PAGES ") = 100; test ! -e " DEVICE "/driver_override");
	end();
}
END_TEST

SUITE_MAIN("card setup", the_plan_asks_for_nothing_that_taking_provides,
           the_worker_gets_a_cpu_of_the_nics_node_and_an_isolated_one_if_there_is_any, the_plan_names_what_is_missing,
           taking_can_be_repeated_and_returning_undoes_it, a_nic_with_a_bifurcated_driver_stays_with_the_kernel,
           another_device_at_the_address_is_not_taken)
