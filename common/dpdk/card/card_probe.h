// `--probe INTERFACE|PCI` of muxes and agents: what card_check() says, for people on standard error, and on standard output the part of the
// configuration that drives the card, as JSON.
#pragma once

#include "common/io/node/node_config.h"
#include "common/io/os/program.h"

#define CARD_PROBE_FLAG                                                           \
	{                                                                             \
		.name = "probe", .value = "INTERFACE|PCI",                                \
		.help = "check a NIC for use as the uplink, and print its configuration", \
	}

// Runs `--probe` for an interface or a PCI address. `n_workers_max` is the program's limit. Returns the exit status,
// which is 0 if the NIC can be used without any change to the machine.
int card_probe(const char *what, const char *program, uint32_t n_workers_max);

// Replaces the driver "auto" by the one that card_choose picks on this machine, and logs why. Call it before DPDK
// starts.
void card_choose_driver(struct node_config *node, uint32_t n_queues);
