// Where a program's threads and memory go, on machines that a directory describes.
#include <stdlib.h>

#include "common/base/text.h"
#include "common/dpdk/card/card_numa.h"
#include "common/dpdk/memory_policy.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/netns.h"

static char root[32];

// eth0 is on node 0, which has this CPU. eth1 and eth2 are on node 1.
static void make_machine(int cpu)
{
	(void)text_copy(root, sizeof root, "/tmp/ananta-numa-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(root));
	netns_run("d=%s/sys/devices/system/node; mkdir -p $d/node0 $d/node1; echo %d > $d/node0/cpulist; echo 4-6,9,12-13 "
	          "> $d/node1/cpulist",
	          root, cpu);
	netns_run("d=%s/sys/bus/pci/devices/0000:3b:00.0; mkdir -p $d; echo 1 > $d/numa_node", root);
	for (int i = 0; i < 4; i++)
		netns_run("d=%s/sys/class/net/eth%d/device; mkdir -p $d; echo %d > $d/numa_node", root, i, i == 3 ? -1 : i > 0);
	netns_run("cd %s/sys/class/net && for l in bond0:eth1 bond0:eth2 bond1:eth0 bond1:eth1 vlan:bond0; do "
	          "mkdir -p ${l%%:*}; ln -s ../${l#*:} ${l%%:*}/lower_${l#*:}; done",
	          root);
}

START_TEST(a_card_has_its_node_and_a_bond_the_one_that_its_cards_share)
{
	static const struct {
		const char *card;
		int node;
	} cases[] = { { "eth0", 0 },       { "eth1", 1 }, { "eth3", -1 },        { "bond0", 1 },
		          { "bond1", -1 },     { "vlan", 1 }, { "0000:3b:00.0", 1 }, { "3B:00.0,mprq_en=1", 1 },
		          { "net_memif0", -1 } };
	make_machine(0);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		ck_assert_msg(card_numa_read(root, cases[i].card).node == cases[i].node, "%s", cases[i].card);
	const struct card_numa numa = card_numa_read(root, "eth1");
	ck_assert(CPU_COUNT(&numa.cpus) == 6 && CPU_ISSET(9, &numa.cpus) && CPU_ISSET(13, &numa.cpus));
	netns_run("rm -r %s", root);
}
END_TEST

static cpu_set_t cpus_of(unsigned mask)
{
	cpu_set_t cpus;
	CPU_ZERO(&cpus);
	for (int i = 0; i < 8; i++)
		if ((mask >> i & 1) != 0)
			CPU_SET(i, &cpus);
	return cpus;
}

START_TEST(the_operators_choice_goes_first)
{
	static const struct {
		const char *what;
		const char *eal;
		unsigned allowed;
		bool has_policy;
		unsigned want_cpus; // 0: as they are
		int want_memory;
	} cases[] = {
		{ "no choice", "--in-memory", 0xff, false, 0xf0, 1 },
		{ "some CPUs of each node", "", 0x3c, false, 0x30, 1 },
		{ "too few of the NIC's", "", 0x1f, false, 0, 1 },
		{ "CPUs of another node", "", 0x0f, false, 0, -1 },
		{ "lcores", "--lcores=0@0,1@4", 0xff, false, 0, 1 },
		{ "memory by eal", "--socket-mem=1024,0", 0xff, false, 0xf0, -1 },
		{ "memory by policy", "", 0xff, true, 0xf0, -1 },
	};
	static struct node_config node = { .n_eal_args = 1 };
	const struct card_numa card = { .node = 1, .cpus = cpus_of(0xf0) };
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		(void)text_copy(node.eal_args[0], sizeof node.eal_args[0], cases[i].eal);
		const struct card_numa_start start = { &node, 2, cpus_of(cases[i].allowed), cases[i].has_policy };
		const struct card_numa_plan plan = card_numa_plan(&card, &start);
		const cpu_set_t got = plan.moves_threads ? plan.cpus : cpus_of(0);
		const cpu_set_t want = cpus_of(cases[i].want_cpus);
		ck_assert_msg(CPU_EQUAL(&got, &want) && plan.memory_node == cases[i].want_memory, "%s", cases[i].what);
	}
}
END_TEST

START_TEST(the_program_moves_to_the_cpus_of_its_card)
{
	static const struct node_config node = { .uplink_interface = "eth0" };
	const int cpu = sched_getcpu();
	cpu_set_t cpus;
	make_machine(cpu);
	const bool has_policy = memory_policy_read().mode != MPOL_DEFAULT;
	card_numa_place(root, &node, 0);
	ck_assert_int_eq(sched_getaffinity(0, sizeof cpus, &cpus), 0);
	ck_assert(CPU_COUNT(&cpus) == 1 && CPU_ISSET(cpu, &cpus));
	ck_assert(has_policy || memory_policy_preferred() == 0 || !memory_policy_prefer(0)); // containers may forbid it
	netns_run("rm -r %s", root);
}
END_TEST

START_TEST(the_longest_list_of_cpus_is_read_and_printed_whole)
{
	char text[CPUS_TEXT_BYTES];
	make_machine(0);
	netns_run("seq -s, 0 %d > %s/sys/devices/system/node/node1/cpulist", CPU_SETSIZE - 1, root);
	const struct card_numa numa = card_numa_read(root, "eth1");
	ck_assert_int_eq(CPU_COUNT(&numa.cpus), CPU_SETSIZE);
	ck_assert_int_eq(strcmp(cpus_format(&numa.cpus, text), numa.cpu_list), 0);
	netns_run("rm -r %s", root);
}
END_TEST

SUITE_MAIN("card numa", a_card_has_its_node_and_a_bond_the_one_that_its_cards_share, the_operators_choice_goes_first,
           the_program_moves_to_the_cpus_of_its_card, the_longest_list_of_cpus_is_read_and_printed_whole)
