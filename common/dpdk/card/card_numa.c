#include "common/dpdk/card/card_numa.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "common/dpdk/memory_policy.h"
#include "common/io/os/log.h"
#include "common/io/os/scoped.h"

enum { LOWER_LEVELS_MAX = 4 };

// ---- The NIC's node ----

// Reads the first line of a file, without its newline. Leaves "" if there is no such file.
static void read_line(const char *directory, const char *file, char *line, int size)
{
	char path[PATH_MAX];
	text_format(path, sizeof path, "%s/%s", directory, file);
	SCOPED_PTR(fclose) FILE *f = fopen(path, "re");
	if (f == nullptr || fgets(line, size, f) == nullptr)
		line[0] = '\0';
	line[strcspn(line, "\n")] = '\0';
}

static int read_node(const char *directory, const char *file)
{
	char line[16];
	read_line(directory, file, line, sizeof line);
	const unsigned long node = strtoul(line, nullptr, 10);
	return line[0] != '\0' && node < MEMORY_NODES_MAX ? (int)node : CARD_NUMA_NONE;
}

static int node_of_interface(const char *directory, int n_levels)
{
	char pattern[PATH_MAX];
	glob_t lower;
	int node = read_node(directory, "device/numa_node");
	if (node == CARD_NUMA_NONE)
		node = read_node(directory, "device/../numa_node"); // virtio's device lies below the PCI device
	text_format(pattern, sizeof pattern, "%s/lower_*", directory);
	if (node != CARD_NUMA_NONE || n_levels == 0 || glob(pattern, 0, nullptr, &lower) != 0)
		return node;
	for (size_t i = 0; i < lower.gl_pathc; i++) {
		const int below = node_of_interface(lower.gl_pathv[i], n_levels - 1);
		node = i == 0 || below == node ? below : CARD_NUMA_NONE;
	}
	globfree(&lower);
	return node;
}

static void add_cpus(cpu_set_t *cpus, char *list)
{
	while (*list >= '0' && *list <= '9') {
		const unsigned long first = strtoul(list, &list, 10);
		const unsigned long last = *list == '-' ? strtoul(list + 1, &list, 10) : first;
		for (unsigned long cpu = first; cpu <= last && cpu < CPU_SETSIZE; cpu++)
			CPU_SET(cpu, cpus);
		list += *list == ',';
	}
}

cpu_set_t card_numa_read_cpus(const char *root, const char *kind)
{
	char directory[PATH_MAX];
	char list[CPUS_TEXT_BYTES];
	cpu_set_t cpus = {};
	text_format(directory, sizeof directory, "%s/sys/devices/system/cpu", root);
	read_line(directory, kind, list, sizeof list);
	add_cpus(&cpus, list);
	return cpus;
}

struct card_numa card_numa_read(const char *root, const char *card)
{
	struct card_numa numa = {};
	char directory[PATH_MAX];
	unsigned domain, bus, slot, function;
	const bool has_domain = sscanf(card, "%x:%x:%x.%x", &domain, &bus, &slot, &function) == 4;
	if (has_domain || sscanf(card, "%x:%x.%x", &bus, &slot, &function) == 3) {
		text_format(directory, sizeof directory, "%s/sys/bus/pci/devices/%04x:%02x:%02x.%x", root,
		            has_domain ? domain : 0, bus, slot, function);
		numa.node = read_node(directory, "numa_node");
	} else {
		text_format(directory, sizeof directory, "%s/sys/class/net/%s", root, card);
		numa.node = node_of_interface(directory, LOWER_LEVELS_MAX);
	}
	text_format(directory, sizeof directory, "%s/sys/devices/system/node/node%d", root, numa.node);
	read_line(directory, "cpulist", numa.cpu_list, sizeof numa.cpu_list);
	add_cpus(&numa.cpus, numa.cpu_list);
	return numa;
}

// ---- The program's place ----

struct card_numa_plan card_numa_plan(const struct card_numa *card, const struct card_numa_start *start)
{
	struct card_numa_plan plan = { .memory_node = CARD_NUMA_NONE,
		                           .threads_text = "anywhere",
		                           .memory_text = "anywhere" };
	if (card->node == CARD_NUMA_NONE)
		return plan;
	CPU_AND(&plan.cpus, &card->cpus, &start->allowed);
	const uint32_t n_cpus = (uint32_t)CPU_COUNT(&plan.cpus);
	const bool names_cpus = node_config_names_lcores(start->node);
	const bool is_elsewhere = !names_cpus && n_cpus == 0;
	if (names_cpus) {
		plan.threads_text = "as eal says";
	} else if (is_elsewhere) {
		plan.threads_text = "on other nodes: no CPU of the NIC's node is allowed";
	} else if (n_cpus < start->n_threads && !CPU_EQUAL(&plan.cpus, &start->allowed)) {
		plan.threads_text = "anywhere: the NIC's node has too few CPUs";
	} else {
		plan.moves_threads = true;
		plan.threads_text = "on the NIC's node";
	}
	if (node_config_has_eal_arg(start->node, "--socket-mem") || node_config_has_eal_arg(start->node, "--numa-mem")) {
		plan.memory_text = "as eal says";
	} else if (start->has_memory_policy) {
		plan.memory_text = "as the memory policy says";
	} else if (is_elsewhere) {
		plan.memory_text = "with the threads";
	} else {
		plan.memory_node = card->node;
		plan.memory_text = "on the NIC's node";
	}
	return plan;
}

void card_numa_place(const char *root, const struct node_config *node, uint32_t n_workers)
{
	const char *name = node->uplink_device[0] != '\0' ? node->uplink_device : node->uplink_interface;
	const struct card_numa card = card_numa_read(root, name);
	struct card_numa_start start = { .node = node,
		                             .n_threads = n_workers + 1,
		                             .has_memory_policy = memory_policy_read().mode != MPOL_DEFAULT };
	(void)cpus_read_allowed(&start.allowed);
	struct card_numa_plan plan = card_numa_plan(&card, &start);
	if (plan.moves_threads && sched_setaffinity(0, sizeof plan.cpus, &plan.cpus) != 0)
		plan.threads_text = "anywhere: the kernel refused the node";
	if (plan.memory_node != CARD_NUMA_NONE && !memory_policy_prefer(plan.memory_node))
		plan.memory_text = "anywhere: the kernel refused the node";
	if (card.node == CARD_NUMA_NONE)
		log_info("numa", "node=none");
	else
		log_info("numa", "node=%d threads=\"%s\" memory=\"%s\" cpus=%s", card.node, plan.threads_text, plan.memory_text,
		         card.cpu_list);
}

void card_numa_print(const char *card)
{
	const struct card_numa numa = card_numa_read("", card);
	if (numa.node == CARD_NUMA_NONE)
		fprintf(stderr, "NUMA: %s belongs to no single node, so threads and memory may be anywhere\n", card);
	else
		fprintf(stderr, "NUMA node %d (CPUs %s): threads and memory stay there, unless you place them yourself\n",
		        numa.node, numa.cpu_list);
}
