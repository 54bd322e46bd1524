// Prepares the machine for DPDK's own drivers, and undoes that. `anantactl join` and `reset` call these options.
//
// Nothing of it outlasts a boot, so the program's unit repeats --take-nics before each start. Notes in
// CARD_SETUP_NOTES say what was changed, and --return-nics undoes only that.
// `list` has one or two PCI addresses, with a comma. `root` is a prefix for all paths, and is "" except in tests.
#pragma once

#include <jansson.h>

#include "common/io/os/program.h"

#define CARD_SETUP_NOTES "/run/ananta-nics"

#define CARD_SETUP_FLAG(flag_name, flag_help)                          \
	{                                                                  \
		.name = (flag_name), .value = "PCI[,PCI]", .help = (flag_help) \
	}
#define CARD_PLAN_FLAG CARD_SETUP_FLAG("plan-nics", "print as JSON what --take-nics lacks, and the arguments for DPDK")
#define CARD_TAKE_FLAG CARD_SETUP_FLAG("take-nics", "bind NICs for DPDK's own drivers, and reserve hugepages")
#define CARD_RETURN_FLAG CARD_SETUP_FLAG("return-nics", "undo --take-nics")

// Returns { "missing": [sentences], "warnings": [sentences], "interfaces": [the kernel's, or ""], "eal": [arguments],
// "worker_cpu": N }. It changes nothing.
json_t *card_setup_plan(const char *root, const char *list, const char *program);

// Reserves CARD_MEMORY_MB of hugepages on the first NIC's NUMA node, and binds the NICs. It can be repeated.
NODISCARD int card_setup_take(const char *root, const char *list, const char *program, struct error *err);
NODISCARD int card_setup_return(const char *root, const char *list, struct error *err);

// Runs the one of the three flags that was given, in the order above. Returns false if none was.
bool card_setup_run(const struct program_flag flags[3], const char *program, int *ret_status);
